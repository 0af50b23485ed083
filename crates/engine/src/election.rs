//! Waits for the next leader after a failure that an election may have caused.
//!
//! The answer does not show that cause: a deposed leader says 500 `internal error`, and the election
//! may be over by then. So each such answer earns a few more tries, while the cluster has a leader.

use std::time::Duration;

use baoctl_checks::context::{Context, Error, Readiness, Result, ask_all};
use baoctl_core::model::StorageKind;

/// Tries of a call on a cluster that has a leader before each.
const TRIES: u32 = 6;
/// Time for two elections with OpenBao's default `performance_multiplier`.
const LIMIT: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Leadership {
    Elected,
    Electing,
    /// Too few members are unsealed on Raft: no wait helps.
    NoMajority,
}

/// Returns true if an election may have caused the error of this try, once a member leads.
pub(super) async fn outlast_election(ctx: &Context, error: &Error, attempt: u32) -> bool {
    let member = match error {
        _ if attempt >= TRIES => return false,
        Error::Node(it) | Error::Platform(baoctl_platform::Error::Node(it))
            if it.is_transient() || it.is_between_leaders() =>
        {
            it.node()
        }
        // These count only while the election shows.
        Error::Refused { .. } | Error::Preflight { .. } => None,
        _ => return false,
    };
    // A scratch node is in neither cluster.
    let source = ctx.of_source();
    let has_member =
        |it: &&Context| member.is_none_or(|name| it.platform.members().iter().any(|it| it == name));
    let Some(ctx) = [ctx, &source].into_iter().find(has_member) else {
        return false;
    };
    match observe_leadership(ctx).await {
        Ok(Leadership::Electing) => {}
        Ok(Leadership::Elected) if member.is_some() => {}
        _ => return false,
    }
    // A deposed leader and the standbys learn of the next one some seconds late.
    tokio::time::sleep(Duration::from_secs(attempt.into())).await;
    let observe = async || {
        let found = observe_leadership(ctx).await?;
        let is_over = found != Leadership::Electing;
        Ok(Readiness::ready_if(is_over, found, "none leads"))
    };
    let found = ctx.wait_for("the next leader", LIMIT, PAUSE, observe).await;
    matches!(found, Ok(Leadership::Elected))
}

async fn observe_leadership(ctx: &Context) -> Result<Leadership> {
    let members = ctx.running().await?;
    // The leader of a target's only member may be on another machine.
    let is_alone = ctx.platform.members().len() == 1;
    let ask = async |member: &String| {
        let node = ctx.node(member).ok()?;
        let is_unsealed = match node.seal_status().await {
            Ok(status) => !status.sealed && status.storage_type == StorageKind::Raft.name(),
            Err(error) => error.is_other_seal(),
        };
        is_unsealed.then_some(())?;
        let leader = node.leader().await;
        Some(leader.is_ok_and(|it| it.is_self || is_alone && !it.leader_address.is_empty()))
    };
    let answers = ask_all(members.iter().map(ask).collect()).await;
    let unsealed: Vec<bool> = answers.into_iter().flatten().flatten().collect();
    Ok(if unsealed.contains(&true) {
        Leadership::Elected
    } else if 2 * unsealed.len() > ctx.platform.members().len() {
        Leadership::Electing
    } else {
        Leadership::NoMajority
    })
}

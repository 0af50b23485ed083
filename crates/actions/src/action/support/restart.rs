//! Restarts a member whose process is in a state that nothing else ends.

use super::closed_services::reclaim_services;
use super::cluster::{ELECTION_LIMIT, start_and_unseal};
use super::rolling::{await_write, read_voters, step_down};
use super::voters::read_raft_id;
use crate::action::prelude::*;
use baoctl_bao::Node;
use baoctl_checks::context::ADD_MEMBERS;
use baoctl_platform::Release;
use baoctl_platform::standbys::ConsistentReads;

/// Time after the first unseal of a new member within which a second one shows.
pub const SECOND_UNSEAL: Duration = Duration::from_secs(2);

/// Time for a restarted member to label its pod.
const LABEL_LIMIT: Duration = Duration::from_secs(30);

/// Restarts and unseals a member that has its data, and notes why.
pub async fn restart_member(
    ctx: &Context,
    member: &str,
    why: &str,
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    ctx.ensure_keeps_store(member).await?;
    ctx.note(Level::Info, format!("{member} {why}: restarting it"));
    ctx.platform.restart_server(member, armed).await?;
    start_and_unseal(ctx, &[member.to_owned()], keys, armed).await
}

/// Restarts each member that was unsealed twice, while all others have the last write.
///
/// No run can keep an unseal hook from doing that: see [`RaftLog`]. Such a leader ignores
/// `sys/step-down`, so clients wait for one election.
pub async fn restart_twice_unsealed(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let (mut members, leader) = (ctx.platform.members(), ctx.find_leader().await);
    members.sort_by_key(|it| Some(it) == leader.as_ref());
    for member in &members {
        if !RaftLog::read(ctx, member).await.is_unsealed_twice() {
            continue;
        }
        let (node, _) = await_write(ctx, &members, &keys.token, armed).await?;
        if members.len() > 2 || has_majority_without(ctx, node.as_ref(), member).await? {
            restart_member(ctx, member, UNSEALED_TWICE, keys, armed).await?;
            await_write(ctx, &members, &keys.token, armed).await?;
            await_own_reads(ctx, member, keys).await;
            ctx.note(
                Level::Info,
                format!("{member} has restarted, and is in order"),
            );
        } else {
            let next = Remark::task("run `baoctl repair` once three voters are healthy");
            ctx.note(Level::Warn, format!("{next}: {member} {UNSEALED_TWICE}"));
        }
    }
    Ok(())
}

/// Restarts the members that ran before `scale` gave the release `disable_standby_reads`.
///
/// A leader does not show if it has the setting, so a repeated action restarts them again.
pub async fn restart_for_reads(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let reads = ConsistentReads::of(ctx.platform.as_ref());
    if reads.is_none_or(|it| it.was_set) || !ctx.has_action(ADD_MEMBERS) {
        return Ok(());
    }
    let mut earlier = ctx.platform.members();
    earlier.truncate(ctx.fact::<Release>()?.replicas as usize);
    for member in order_restarts(ctx, earlier).await? {
        let why = "runs without `disable_standby_reads`";
        restart_voter(ctx, &member, why, keys, armed).await?;
    }
    Ok(())
}

/// Gives the Services of a repaired cluster their endpoints again, if need be by restarts.
pub async fn cure_services(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    // The Services of an unfinished run are as that run needs them.
    if !ctx.is_repair() || ctx.is_overwrite() || ctx.inputs.history.waiting.is_some() {
        return Ok(());
    }
    reclaim_services(ctx, armed).await?;
    let unregistered = ctx.platform.list_unregistered().await?;
    if unregistered.is_empty() {
        return Ok(());
    }
    for member in order_restarts(ctx, unregistered).await? {
        let why = "runs without `service_registration`, so the leader's Service cannot find it";
        restart_voter(ctx, &member, why, keys, armed).await?;
        let has_label = async || {
            let is_registered = !ctx.platform.list_unregistered().await?.contains(&member);
            Ok(Readiness::ready_if(is_registered, (), "it has no label"))
        };
        let (what, pause) = (format!("{member} to label its pod"), Duration::from_secs(1));
        if ctx
            .wait_for(&what, LABEL_LIMIT, pause, has_label)
            .await
            .is_err()
        {
            // The restarts of the others would not help either.
            let task = "let its ServiceAccount get and patch pods";
            ctx.note(
                Level::Warn,
                format!("{member} does not label its pod: {task}"),
            );
            break;
        }
    }
    Ok(())
}

/// Returns the members with the leader last, so that clients wait for one election only.
async fn order_restarts(ctx: &Context, mut members: Vec<String>) -> Result<Vec<String>> {
    let leader = ctx.find_leader().await;
    members.sort_by_key(|it| Some(it) == leader.as_ref());
    Ok(members)
}

/// Restarts a healthy member, while each has the last write before and after. A leader steps down first.
async fn restart_voter(
    ctx: &Context,
    member: &str,
    why: &str,
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    let members = ctx.platform.members();
    let (leader, _) = await_write(ctx, &members, &keys.token, armed).await?;
    if leader.name() == member && members.len() > 1 {
        step_down(ctx, member, keys, armed).await?;
        await_write(ctx, &members, &keys.token, armed).await?;
    }
    restart_member(ctx, member, why, keys, armed).await?;
    await_own_reads(ctx, member, keys).await;
    await_write(ctx, &members, &keys.token, armed)
        .await
        .map(drop)
}

/// True if the other healthy voters are a majority. One that has just joined does not vote yet.
async fn has_majority_without(ctx: &Context, node: &dyn Node, member: &str) -> Result<bool> {
    let id = read_raft_id(ctx, member).await?;
    let mut voters = read_voters(ctx, node).await?;
    voters.retain(|it| it["status"] == "leader" || it["status"] == "voter");
    let others = voters.iter().filter(|it| it["id"] != *id);
    Ok(2 * others.filter(|it| it["healthy"] == true).count() > voters.len())
}

/// Waits a moment for a restarted standby, which redirects until it has set up its mounts.
async fn await_own_reads(ctx: &Context, member: &str, keys: &Keys) {
    let observe = async || {
        let answer = ctx.node(member)?.lookup_self(&keys.token).await;
        Ok(Readiness::ready_if(answer.is_ok(), (), "it does not"))
    };
    let (limit, pause) = (ELECTION_LIMIT, Duration::from_millis(250));
    let _ = ctx
        .wait_for(&format!("{member} to serve"), limit, pause, observe)
        .await;
}

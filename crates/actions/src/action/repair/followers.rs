//! Examines the members of a cluster that has a leader.

use super::diagnosis::check_gone;
use super::evidence::blame_follower;
use super::list_lost_machines;
use super::sealed_entries::try_seal;
use super::stores::save_store;
use crate::action::prelude::*;
use crate::action::support::opening::save_member;
use crate::action::support::seal_opening::{ScratchSeal, SealTrial};
use crate::action::support::voters::read_raft_id;
use baoctl_bao::Node;
use baoctl_checks::check::SnapshotFile;
use baoctl_core::files::remove_file;

/// Lists the members of `--gone` that have data and are no peers, and refuses other such members.
///
/// A Job may have initialised an empty member, or machines that were given up have returned.
pub(super) async fn check_peers(
    ctx: &Context,
    leader: &dyn Node,
    found: &Diagnosis,
) -> Result<Vec<String>> {
    let (keys, file, mut strays) = (
        ctx.find_source_keys().await?,
        ctx.file(CLUSTER_SNAPSHOT),
        Vec::new(),
    );
    let peers = leader.raft_configuration(&keys.token).await?.servers;
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        let id = read_raft_id(ctx, member).await?;
        if peers.iter().any(|it| it.node_id == id) || found.stored_ids.contains_key(name) {
            continue;
        }
        if ctx.list_gone().contains(name) {
            strays.push(name.clone());
        } else if save_store(ctx, member, &file).await? {
            remove_file(&file)?;
            let flag = format_gone(&[name]);
            let why = format!(
                "{name} has data, and is no peer of {}: it was removed, or one of them is in another cluster. If its data \
                 is the wrong one, add {flag}: a snapshot of it is kept",
                leader.name()
            );
            return Err(Error::with_remedy(Remedy::RepairWith(vec![flag]), why));
        }
    }
    Ok(strays)
}

/// Adds the followers that run, and yet are not healthy or have damaged entries. Returns the leader's flaw.
pub(super) async fn examine_followers(
    ctx: &Context,
    leader: &dyn Node,
    found: &mut Diagnosis,
    armed: &Armed,
) -> Result<Option<String>> {
    let (keys, mut of_leader) = (ctx.find_source_keys().await?, None);
    let mut seal = ScratchSeal::new(Some(armed));
    let known: Vec<_> = found
        .broken
        .keys()
        .chain(found.stored_ids.values())
        .cloned()
        .collect();
    let health = observe_member_health(ctx, leader, &keys.token, &known).await?;
    let is_peer = |it: &String| health.up.contains(it) || health.down.contains(it);
    check_gone(ctx, found, is_peer)?;
    for name in list_lost_machines(ctx, found) {
        let is_up = health.up.contains(&name);
        ensure!(!is_up, "{name} is not gone: it follows the leader");
    }
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        let id = read_raft_id(ctx, member).await?;
        let fault = if known.contains(name) {
            // One that waits for others starts with its own store, once they have joined.
            let fault = found.broken.remove(name);
            fault
                .filter(|it| *it != Breakage::NotTried)
                .map(String::from)
        } else if health.up.contains(&id) {
            let saved = save_member(ctx, member, &keys).await;
            saved.iter().try_for_each(SnapshotFile::require_no_panic)?;
            match saved {
                Ok(snapshot) => match try_seal(ctx, (name, &snapshot), &mut seal).await {
                    // A member that starts again would stay sealed.
                    Some(SealTrial::Fails(why)) if member == leader.name() => bail!("{why}"),
                    trial => {
                        snapshot.find_flaw_with(&keys, trial.and_then(SealTrial::into_barrier))?
                    }
                },
                // A standby may give none. The run ends with a test of each.
                Err(error) => matches!(error, Error::Storage(_)).then(|| error.to_string()),
            }
        } else {
            let symptom = format!("{name} does not follow the leader");
            Some(blame_follower(ctx, member, &symptom, armed).await?)
        };
        if member == leader.name() {
            of_leader = fault;
        } else {
            found
                .broken
                .extend(fault.map(|it| (name.clone(), it.into())));
        }
    }
    remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
    Ok(of_leader)
}

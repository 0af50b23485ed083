//! Restarts a member whose process is in a state that nothing else ends.

use super::cluster::{ELECTION_LIMIT, start_and_unseal};
use super::rolling::{await_write, find_leader, read_voters, step_down};
use super::voters::read_raft_id;
use crate::action::prelude::*;
use crate::bao::Node;
use crate::context::ADD_MEMBERS;
use crate::platform::Release;
use crate::platform::standbys::ConsistentReads;

/// Time after the first unseal of a new member within which a second one shows.
pub const SECOND_UNSEAL: Duration = Duration::from_secs(2);

/// Restarts and unseals a member that has its data, and notes why.
pub async fn restart_member(
    ctx: &Context,
    member: &str,
    why: &str,
    keys: &Keys,
    armed: &Armed,
) -> Result<()> {
    ctx.note(Level::Info, format!("{member} {why}: restarting it"));
    ctx.platform.restart_server(member, armed).await?;
    start_and_unseal(ctx, &[member.to_owned()], keys, armed).await
}

/// Restarts each member that was unsealed twice, while all others have the last write.
///
/// No run can keep an unseal hook from doing that: see [`RaftLog`]. Such a leader ignores
/// `sys/step-down`, so clients wait for one election.
pub async fn restart_twice_unsealed(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let (mut members, leader) = (ctx.platform.members(), find_leader(ctx).await?);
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
        } else {
            let next = "to do: run `baoctl repair` once three voters are healthy";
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
    let (members, leader) = (ctx.platform.members(), find_leader(ctx).await?);
    let mut earlier = members.clone();
    earlier.truncate(ctx.fact::<Release>()?.replicas as usize);
    earlier.sort_by_key(|it| Some(it) == leader.as_ref());
    for member in &earlier {
        if await_write(ctx, &members, &keys.token, armed)
            .await?
            .0
            .name()
            == member
        {
            step_down(ctx, member, keys, armed).await?;
            await_write(ctx, &members, &keys.token, armed).await?;
        }
        restart_member(
            ctx,
            member,
            "runs without `disable_standby_reads`",
            keys,
            armed,
        )
        .await?;
        await_own_reads(ctx, member, keys).await;
    }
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

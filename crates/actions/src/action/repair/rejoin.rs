//! Lets members join the leader without their old Raft files.

use futures_util::future::join_all;

use super::leader::{await_leader, connect_leader};
use super::quorum::replace_lost_store;
use super::small_cures::open_members;
use super::{broken_label, is_recovery, list_lost_machines};
use crate::action::prelude::*;
use crate::action::support::cluster::{
    await_status, join_and_unseal, report_to_leader, start_and_unseal, unseal_node,
};
use crate::action::support::peers::remove_follower;
use crate::action::support::promotion::await_promotion;
use crate::action::support::restart::{SECOND_UNSEAL, cure_services, restart_twice_unsealed};
use crate::action::support::rolling::start_and_open;
use crate::action::support::voters::{find_remaining_members, read_raft_id};
use baoctl_core::model::counted;

/// Time for `retry_join` to find the leader, if the configuration has it.
const RETRY_JOIN: Duration = Duration::from_secs(15);
/// Time for the members to get the data, and for autopilot to promote them.
const VOTE_LIMIT: Duration = Duration::from_mins(5);

async fn is_peer(ctx: &Context, id: &str, keys: &Keys) -> Result<bool> {
    let leader = await_leader(ctx).await?;
    let peers = leader.raft_configuration(&keys.token).await?;
    Ok(peers.servers.iter().any(|it| it.node_id == id))
}

/// Removes a peer. One that forgets its log while it votes could elect a leader that lacks writes.
async fn remove_peer(ctx: &Context, id: &str, keys: &Keys, armed: &Armed) -> Result<()> {
    let leader = await_leader(ctx).await?;
    if is_peer(ctx, id, keys).await? {
        find_remaining_members(ctx, leader.as_ref(), &keys.token, &[id.to_owned()]).await?;
    }
    remove_follower(ctx, leader.as_ref(), id, armed).await
}

/// Starts a member without its old files, and brings it into the cluster unless it is there.
async fn join(ctx: &Context, member: &str, keys: &Keys, armed: &Armed) -> Result<()> {
    ctx.platform.start_server(member, armed).await?;
    let (node, what) = (ctx.node(member)?, format!("{member} to find its leader"));
    let (node, named) = (node.as_ref(), ctx.inputs.cluster_address.clone());
    let limit = named
        .as_ref()
        .map_or(RETRY_JOIN, |_| Duration::from_secs(1));
    let joined = await_status(ctx, node, &what, limit, |it| it.initialized).await;
    if joined.is_ok() {
        unseal_node(ctx, node, keys, armed).await?;
    } else {
        let address = await_leader(ctx).await?.leader().await?.leader_address;
        let own = ClusterAddress::new(address, None);
        join_and_unseal(ctx, node, &named.unwrap_or(own), keys, armed).await?;
    }
    report_to_leader(node).await;
    let id = read_raft_id(ctx, member).await?;
    let is_peer = is_peer(ctx, &id, keys).await?;
    ensure!(is_peer, "{member} is unsealed, and no peer of the leader");
    Ok(())
}

/// True if a member leads, or has joined on an empty store that it had already.
async fn join_if_empty(
    ctx: &Context,
    member: &str,
    was_emptied: bool,
    armed: &Armed,
) -> Result<bool> {
    let (keys, label) = (&ctx.find_source_keys().await?, broken_label(ctx));
    let aside = async || ctx.platform.volume(member).await.map(|it| it.raft_aside);
    let is_empty = was_emptied || aside().await?.iter().any(|it| it.contains(&label));
    // A join that was interrupted cannot be completed, and starts again.
    Ok(await_leader(ctx).await?.name() == member
        || is_empty && join(ctx, member, keys, armed).await.is_ok())
}

/// Lets these members join. Those that a recovery has emptied join side by side, if they can start so.
async fn replace_members(
    ctx: &Context,
    members: &[&String],
    was_emptied: bool,
    armed: &Armed,
) -> Result<()> {
    let is_together = was_emptied && !ctx.platform.has_ordered_start().await?;
    for group in members.chunks(if is_together { usize::MAX } else { 1 }) {
        let joins = group
            .iter()
            .map(|it| join_if_empty(ctx, it, was_emptied, armed));
        for (member, has_joined) in group.iter().zip(join_all(joins).await) {
            if !has_joined? {
                replace_member(ctx, member, armed).await?;
            }
        }
    }
    Ok(())
}

/// Removes a member from the cluster, empties it, and lets it join. The others must keep a majority.
async fn replace_member(ctx: &Context, member: &str, armed: &Armed) -> Result<()> {
    let (keys, label) = (&ctx.find_source_keys().await?, broken_label(ctx));
    let stored = ctx
        .fact::<Diagnosis>()?
        .stored_ids
        .remove(&ctx.platform.node_id(member)?);
    for id in stored.into_iter().chain([read_raft_id(ctx, member).await?]) {
        remove_peer(ctx, &id, keys, armed).await?;
    }
    ctx.platform.restart_empty(member, &label, armed).await?;
    join(ctx, member, keys, armed).await
}

/// Starts and unseals the members. One with another seal than the data votes, but tells no status.
async fn open_all(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let members = ctx.platform.members();
    if ctx.find_coming_seal().is_none() {
        return start_and_unseal(ctx, &members, keys, armed).await;
    }
    for member in &members {
        start_and_open(ctx, member, keys, armed).await?;
    }
    Ok(())
}

pub(super) async fn rejoin_members(ctx: &Context, armed: &Armed) -> Result<Outcome> {
    let (found, keys) = (ctx.fact::<Diagnosis>()?, ctx.find_source_keys().await?);
    let (members, was_emptied) = (ctx.platform.members(), is_recovery(ctx, &found));
    if was_emptied {
        replace_lost_store(ctx, armed).await?;
        ctx.platform.start_server(&members[0], armed).await?;
        start_and_unseal(ctx, &members[..1], &keys, armed).await?;
    }
    // Voters may have restarted since an earlier process.
    if (found.has_leader || ctx.earlier_intents() > 0)
        && ctx.inputs.cluster_address.is_none()
        && connect_leader(ctx).await?.is_none()
    {
        open_members(ctx, &[].into(), armed).await?;
    }
    for id in &list_lost_machines(ctx, &found) {
        remove_peer(ctx, id, &keys, armed).await?;
    }
    let mut joining = Vec::new();
    for (member, name) in members.iter().zip(&found.members) {
        let is_seed = was_emptied && *member == members[0];
        if !is_seed && (!found.has_leader || found.broken.contains_key(name)) {
            joining.push(member);
        }
    }
    replace_members(ctx, &joining, was_emptied, armed).await?;
    let (mut ids, joined) = (Vec::new(), joining.len());
    for member in &members {
        ids.push(read_raft_id(ctx, member).await?);
    }
    // With several members, the comparison does this once all vote.
    if members.len() == 1 {
        tokio::time::sleep(SECOND_UNSEAL).await;
        restart_twice_unsealed(ctx, &keys, armed).await?;
        Box::pin(cure_services(ctx, &keys, armed)).await?;
    }
    let observe = async || {
        open_all(ctx, &keys, armed).await?;
        let leader = await_leader(ctx).await?;
        let health = leader.autopilot_state(&keys.token).await?;
        let mut peers = leader.raft_configuration(&keys.token).await?.servers;
        let all = counted(peers.len(), "peer");
        peers.retain(|peer| {
            let state = health.get(&peer.node_id);
            state.is_some_and(|it| it.healthy && (peer.voter || it.is_meant_not_to_vote()))
        });
        let voters = peers.iter().filter(|it| it.voter).count();
        let seen = format!("healthy voters: {voters} of {all}");
        let is_ready = |id: &String| peers.iter().any(|it| it.node_id == *id);
        let holds = ids.iter().all(is_ready);
        Ok(Readiness::ready_if(holds, (leader, seen.clone()), seen))
    };
    let wait = ("the members to vote", VOTE_LIMIT);
    let (leader, seen) = await_promotion(ctx, wait, observe, armed).await?;
    let mut source: Source = ctx.fact()?;
    source.cluster_id = match leader.seal_status().await {
        Err(_) if ctx.find_coming_seal().is_some() => found.cluster_id.clone(),
        status => status?.cluster_id,
    }
    .unwrap_or_default();
    let result = Achievement(if ctx.is_overwrite() {
        format!("the snapshot is restored; {seen}")
    } else {
        format!("{seen}; {joined} joined again")
    });
    Ok(Evidence::new(&result.0).with(&source).with(&result).into())
}

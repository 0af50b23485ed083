//! Makes an empty server a member of a cluster on other machines.
//!
//! The cluster serves clients all the while. The new member votes some seconds after it has all
//! entries. Until then nothing depends on it, and it can be restarted.

use super::prelude::*;
use super::support::cluster::{join_and_unseal, rollback_label, unseal_node};
use super::support::peers::remove_follower;
use super::support::release::{apply_switch, start_dependents};
use super::support::restart::{SECOND_UNSEAL, restart_member, restart_twice_unsealed};
use super::support::voters::{advance_index, await_applied_index, find_remaining_members};
use baoctl_bao::{Node, RaftServer};
use baoctl_platform::{PreviousRelease, RaftSwitch};

/// See [`super::ActionSpec::JoinCluster`].
pub struct JoinCluster;

/// Returns this server as the cluster knows it; `None` if it is no member.
async fn find_member(ctx: &Context) -> Result<Option<RaftServer>> {
    let own = ctx.fact::<JoiningServer>()?.node_id;
    let token = ctx.find_source_keys().await?.token;
    let cluster = ctx.connect_joined_cluster()?;
    let members = cluster.raft_configuration(&token).await?.servers;
    Ok(members.into_iter().find(|member| member.node_id == own))
}

/// Observes whether this server votes, and can be read.
async fn observe_member(ctx: &Context) -> Result<Readiness<Evidence>> {
    let not_yet = |why: &str| Ok(Readiness::NotYet(why.to_owned()));
    let first = ctx.first()?;
    if ctx.platform.instance(&first).await?.is_none() {
        return not_yet("it is down");
    }
    let status = ctx.node(&first)?.seal_status().await?;
    let cluster_id = ctx.fact::<JoiningServer>()?.cluster_id;
    if status.sealed || status.cluster_id != Some(cluster_id) {
        return not_yet("it is sealed, or in no cluster");
    }
    let token = ctx.find_source_keys().await?.token;
    let health = ctx
        .connect_joined_cluster()?
        .autopilot_state(&token)
        .await?;
    match find_member(ctx).await? {
        None => not_yet("the cluster does not know it"),
        Some(it) if !it.voter => not_yet("it does not vote yet"),
        Some(it) if !health.get(&it.node_id).is_some_and(|it| it.healthy) => {
            not_yet("it is not healthy yet")
        }
        Some(it) => {
            let summary = format!("{} votes, one of {} members", it.node_id, health.len());
            Ok(Readiness::Ready(Evidence::new(summary)))
        }
    }
}

/// Removes this server from the members of the cluster, if it is one.
async fn remove_member(ctx: &Context, armed: &Armed) -> Result<()> {
    let id = ctx.fact::<JoiningServer>()?.node_id;
    let token = ctx.find_source_keys().await?.token;
    let cluster = ctx.connect_joined_cluster()?;
    if find_member(ctx).await?.is_none() {
        // A process that has just died may have removed it.
        return remove_follower(ctx, &cluster, &id, armed).await;
    }
    find_remaining_members(ctx, &cluster, &token, std::slice::from_ref(&id)).await?;
    let own = ctx.node(&ctx.first()?)?;
    // Without its leader the cluster would serve again only after half a minute.
    if own.leader().await.is_ok_and(|it| it.is_self) {
        own.step_down(&token, armed).await?;
        let observe = async || {
            let now = own.leader().await?;
            let has_other = !now.is_self && !now.leader_address.is_empty();
            Ok(Readiness::ready_if(has_other, (), "no other leader yet"))
        };
        let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(200));
        let what = "another member to lead";
        ctx.wait_for(what, limit, pause, observe).await?;
    }
    remove_follower(ctx, &cluster, &id, armed).await
}

/// Starts the server on Raft, and brings it into the cluster unless it is there.
async fn start_member(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let (first, cluster) = (ctx.first()?, ctx.cluster()?);
    let node = ctx.node(&first)?;
    // An interrupted join has left a challenge that its process took along.
    ctx.platform.restart_server(&first, armed).await?;
    if node.seal_status().await?.initialized {
        return unseal_node(ctx, node.as_ref(), keys, armed).await;
    }
    if ctx.earlier_intents() > 0 {
        // The cluster may have accepted a member that got none of its entries.
        remove_member(ctx, armed).await?;
        let label = format!("interrupted-join-{}", ctx.run);
        ctx.platform.restart_empty(&first, &label, armed).await?;
    }
    join_and_unseal(ctx, node.as_ref(), cluster, keys, armed).await
}

/// Returns the change that lets this server store all that the cluster does.
fn raft_switch(ctx: &Context) -> RaftSwitch {
    let joining = ctx.find::<JoiningServer>();
    RaftSwitch::new(1, joining.and_then(|it| it.max_entry_size))
}

/// Restarts a member that reads nothing from its own store.
///
/// That happens if it was unsealed while it received its first entries: `read-only post-unseal
/// setup failed`.
async fn ensure_own_reads(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let first = ctx.first()?;
    let (node, cluster) = (ctx.node(&first)?, ctx.connect_joined_cluster()?);
    let index = advance_index(&cluster, &keys.token, armed).await?;
    await_applied_index(ctx, node.as_ref(), index).await?;
    if !ctx.has_standby_reads(&first).await? {
        return Ok(());
    }
    let (file, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.as_ref());
    let saved = node.save_snapshot(&keys.token, &file, meter).await;
    let _ = std::fs::remove_file(&file);
    match saved {
        Err(baoctl_bao::Error::Redirected { .. }) => {
            restart_member(ctx, &first, "redirects reads to the leader", keys, armed).await
        }
        saved => Ok(saved.map(drop)?),
    }
}

#[async_trait]
impl Action for JoinCluster {
    fn title(&self, _: &Context) -> String {
        "start the server on Raft and join the cluster".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, at) = (ctx.first()?, &ctx.cluster()?.api);
        let mut calls = ctx.platform.switch_calls(&raft_switch(ctx)).await?;
        calls.extend(calls![
            "{first}: restart; PUT sys/storage/raft/join, sys/unseal",
            "{at}: GET sys/storage/raft/configuration until {first} votes",
        ]);
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.platform.release().await?.storage != StorageKind::Raft {
            return Ok(Observation::Pending);
        }
        Observation::from_readiness(observe_member(ctx).await)
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let cluster = ctx.cluster()?;
        let status = connect_cluster(cluster)?.seal_status().await?;
        let expected = ctx.fact::<JoiningServer>()?.cluster_id;
        ensure!(
            status.storage_type == StorageKind::Raft.name() && status.cluster_id == Some(expected),
            "{} is sealed, on {} storage or in another cluster: only an unsealed cluster on Raft \
             accepts members",
            cluster.api,
            status.storage_type
        );
        let keys = ctx.find_source_keys().await?;
        apply_switch(ctx, &raft_switch(ctx), &armed).await?;
        // After an earlier attempt it may have the entries and not vote yet.
        let is_member = matches!(observe_member(ctx).await, Ok(Readiness::Ready(_)))
            || ctx.earlier_intents() > 0 && is_unsealed_member(ctx).await?;
        if !is_member {
            start_member(ctx, &keys, &armed).await?;
        }
        tokio::time::sleep(SECOND_UNSEAL).await;
        restart_twice_unsealed(ctx, &keys, &armed).await?;
        ensure_own_reads(ctx, &keys, &armed).await?;
        start_dependents(ctx, &armed).await?;
        let what = "this server to vote, which takes some 15 s";
        let (limit, pause) = (Duration::from_mins(3), Duration::from_millis(250));
        let observe = async || observe_member(ctx).await;
        Ok(ctx.wait_for(what, limit, pause, observe).await?.into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, at) = (ctx.first()?, &ctx.cluster()?.api);
        let own = ctx.fact::<JoiningServer>()?;
        let mut calls = calls![
            "{first}: PUT sys/step-down if it leads",
            "{at}: PUT sys/storage/raft/remove-peer",
            "{first}: stop, move its Raft files aside",
            "write the old configuration back",
        ];
        calls.extend(calls![if own.was_running => "{first}: start"]);
        Ok(calls)
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let (first, before): (_, PreviousRelease) = (ctx.first()?, ctx.fact()?);
        let status = ctx.connect_joined_cluster()?.seal_status().await?;
        // If the cluster itself was rolled back, it has no members any more.
        if status.storage_type == StorageKind::Raft.name() {
            remove_member(ctx, &armed).await?;
        }
        let (platform, label) = (&ctx.platform, rollback_label(ctx));
        let moved = platform.stop_and_move_raft_aside(std::slice::from_ref(&first), &label, &armed);
        moved.await?;
        let meter = ctx.meter.as_ref();
        platform.switch_back(&before, meter, &armed).await?;
        if ctx.fact::<JoiningServer>()?.was_running {
            platform.start_server(&first, &armed).await?;
            start_dependents(ctx, &armed).await?;
        }
        Ok(format!("{first} is no member of the cluster, and as before").into())
    }
}

/// True if the server is unsealed, in the cluster and known to it.
///
/// A call that fails is no verdict: to restart a voter may stop a cluster of two.
async fn is_unsealed_member(ctx: &Context) -> Result<bool> {
    let first = ctx.first()?;
    if ctx.platform.instance(&first).await?.is_none() {
        return Ok(false);
    }
    let status = ctx.node(&first)?.seal_status().await?;
    Ok(!status.sealed && find_member(ctx).await?.is_some())
}

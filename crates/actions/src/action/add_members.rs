//! Adds members to a cluster that has its data, and removes them again.

use super::prelude::*;
use super::support::cluster::{
    ELECTION_LIMIT, call_each, clear_followers, start_and_unseal, start_majority,
};
use super::support::peers::remove_next_peer;
use super::support::release::{
    apply_switch, is_switched, keep_reconcilers_suspended, note_manual_steps, raft_switch,
    route_clients,
};
use super::support::voters::{count_voters, find_remaining_members};
use baoctl_bao::RaftServer;
use baoctl_platform::{PreviousRelease, Release, ReleaseChange};

/// See [`super::ActionSpec::AddMembers`].
pub struct AddMembers;

/// Returns the members that the release did not have before the run.
fn new_members(ctx: &Context) -> Result<Vec<String>> {
    let existing = ctx.fact::<Release>()?.replicas as usize;
    Ok(ctx.platform.members().into_iter().skip(existing).collect())
}

/// Returns the leader. Without one, it unseals the members that have joined, then starts all.
async fn ensure_leader(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<String> {
    if let Some(leader) = ctx.find_active_member().await? {
        return Ok(leader);
    }
    let joined = ctx.find_members(|it| it.initialized).await?;
    start_and_unseal(ctx, &joined, keys, armed).await?;
    match tokio::time::timeout(ELECTION_LIMIT, ctx.await_active_member()).await {
        Ok(leader) => leader,
        Err(_) => start_majority(ctx, armed).await,
    }
}

/// Removes these members from the Raft configuration, one after the other.
///
/// Each removal needs a majority of the voters, so no server may stop before it.
async fn remove_peers(ctx: &Context, members: &[String], armed: &Armed) -> Result<()> {
    let keys = ctx.find_source_keys().await?;
    let is_new = |peer: &RaftServer| members.iter().any(|member| peer.is_of(member));
    let remove = async || {
        let leader = ctx.node(&ensure_leader(ctx, &keys, armed).await?)?;
        remove_next_peer(leader.as_ref(), is_new, &keys.token, armed).await
    };
    let observe = async || match remove().await {
        // Another member becomes the leader.
        Err(error) if matches!(error.status(), Some(500 | 503)) => {
            Ok(Readiness::NotYet(error.to_string()))
        }
        removed => removed,
    };
    let what = "the new members to leave the cluster";
    let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(500));
    ctx.wait_for(what, limit, pause, observe).await
}

#[async_trait]
impl Action for AddMembers {
    fn title(&self, ctx: &Context) -> String {
        format!("scale the release to {}", count_voters(ctx.replicas))
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let switch = raft_switch(ctx, ctx.replicas);
        Ok(ctx.platform.switch_calls(&switch).await?)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_scaled = is_switched(ctx, ctx.replicas).await?;
        let are_started = ctx.platform.has_controller()
            || ctx.running().await?.len() >= ctx.platform.members().len();
        let summary = format!("new: {}", new_members(ctx)?.join(", "));
        Ok(Observation::done_if(is_scaled && are_started, summary))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        keep_reconcilers_suspended(ctx, &armed).await?;
        let switch = raft_switch(ctx, ctx.replicas);
        note_manual_steps(ctx, ReleaseChange::SwitchToRaft(&switch)).await?;
        apply_switch(ctx, &switch, &armed).await?;
        let summary = format!("new: {}", new_members(ctx)?.join(", "));
        Ok(Evidence::new(summary).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let (new, before) = (new_members(ctx)?, ctx.fact::<PreviousRelease>()?);
        let revision = before.revision;
        let remove = |member| format!("leader: PUT sys/storage/raft/remove-peer, {member}");
        let mut calls: Vec<String> = new.iter().map(remove).collect();
        calls.extend(call_each(&new, "stop"));
        calls.push(format!("change the release back to revision {revision}"));
        calls.extend(call_each(&new, "move its Raft files aside"));
        Ok(calls)
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let (new, before) = (new_members(ctx)?, ctx.fact::<PreviousRelease>()?);
        keep_reconcilers_suspended(ctx, &armed).await?;
        let keys = ctx.find_source_keys().await?;
        let leader = ctx.node(&ensure_leader(ctx, &keys, &armed).await?)?;
        let remaining = find_remaining_members(ctx, leader.as_ref(), &keys.token, &new).await?;
        // The undo of `route-to-first` lets them reach all remaining members again.
        route_clients(ctx, remaining.into_iter().next(), &armed).await?;
        remove_peers(ctx, &new, &armed).await?;
        // One may join until it stops. If it votes by then, it has to run again for its removal.
        for _ in 0..2 {
            for member in new.iter().rev() {
                ctx.platform.stop_server(member, &armed).await?;
            }
            remove_peers(ctx, &new, &armed).await?;
        }
        note_manual_steps(ctx, ReleaseChange::SwitchBack).await?;
        let meter = ctx.meter.as_ref();
        ctx.platform.switch_back(&before, meter, &armed).await?;
        clear_followers(ctx, &new, &armed).await;
        Ok(format!("{} left the cluster", new.join(", ")).into())
    }
}

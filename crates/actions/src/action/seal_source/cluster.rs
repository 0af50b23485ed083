//! A cluster in another release: all its members stop, and a rollback starts them.

use super::server::prepare_source;
use super::shared::{
    check_can_seal, describe_reads, end_outage, evidence, observe_unsealed, read_member,
};
use crate::action::prelude::*;
use crate::action::support::cluster::{call_each, outage_end_mark, start_majority};
use crate::action::support::sealed_copy::copy_before_seal;
use baoctl_checks::check::find_source_reconcilers;

pub(super) struct StopCluster;

async fn describe_stopped(ctx: &Context) -> Result<Evidence> {
    let members = ctx.platform.members().join(", ");
    evidence(ctx, format!("stopped: {members}")).await
}

#[async_trait]
impl Action for StopCluster {
    fn title(&self, ctx: &Context) -> String {
        let members = ctx.platform.members().join(", ");
        format!("stop {members}: the outage starts")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let stops = call_each(&ctx.platform.members(), "stop");
        Ok([describe_reads(ctx)?, stops].concat())
    }

    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        let leader = if ctx.state.is_in_outage() {
            ctx.find_active_member().await?
        } else {
            Some(ctx.await_active_member().await?)
        };
        read_member(ctx, leader).await
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !ctx.state.is_in_outage() {
            return observe_unsealed(ctx).await;
        }
        // Members that are down for another reason come back.
        let is_done = ctx.find::<SealedSource>().is_some() && ctx.running().await?.is_empty();
        let found = describe_stopped(ctx).await?;
        Ok(Observation::from_evidence(is_done.then_some(found)))
    }

    async fn apply(&self, target: &Context, armed: Armed) -> Result<Outcome> {
        let ctx = &target.of_source();
        let members = ctx.platform.members();
        if !ctx.state.is_in_outage() || ctx.running().await?.len() >= members.len() {
            check_can_seal(target, members.len()).await?;
            check_source_can_stop(target).await?;
            ctx.mark(Mark::OutageStarted).await?;
        }
        ctx.stop_members(&armed).await?;
        Ok(describe_stopped(ctx).await?.into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let start = "start, PUT sys/unseal with the old key";
        Ok(call_each(&ctx.platform.members(), start))
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let source: Source = ctx.fact()?;
        prepare_source(ctx, &ctx.first()?, source.storage, &armed).await?;
        let end = outage_end_mark(ctx, &ctx.platform.members(), Some(&source.cluster_id)).await?;
        let leader = start_majority(ctx, &armed).await?;
        end_outage(ctx, &leader, end, &armed).await?;
        Ok(format!("{leader} leads the source again, with its data as it was").into())
    }
}

/// Refuses to stop a source that something would start again, or of which a member would stay.
async fn check_source_can_stop(ctx: &Context) -> Result<()> {
    // On Raft it has no migration lock.
    if let Some(found) = find_source_reconcilers(ctx).await?.first() {
        bail!(
            "{found} would start the source again, beside the new cluster. Nothing was stopped: suspend it \
             ({}), then resume",
            found.command
        );
    }
    let ctx = &ctx.of_source();
    if ctx.has_external_storage() {
        return copy_before_seal(ctx).await.map(drop);
    }
    let (leader, token) = (
        ctx.await_active_member().await?,
        ctx.find_source_keys().await?.token,
    );
    let configuration = ctx.node(&leader)?.raft_configuration(&token).await?;
    let (peers, members) = (configuration.servers.len(), ctx.platform.members().len());
    ensure!(
        peers == members,
        "the source has {peers} Raft peers, and baoctl would stop {members} members: its release was scaled \
         meanwhile. Nothing was stopped. Resume, so that baoctl counts them again"
    );
    Ok(())
}

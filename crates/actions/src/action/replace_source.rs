//! Replaces the source's process by one on Raft, after a last check of its data.

use super::prelude::*;
use super::support::auto_unseal::await_own_unseal;
use super::support::cluster::{await_cluster_id, describe_clear, voter_processes};
use super::support::new_cluster::is_serving;
use super::support::release::{check_switch_holds, start_dependents};
use super::support::source::{
    check_replaced_source, check_source_is_unchanged, check_store_is_newest, take_source_off_raft,
};

/// See [`super::ActionSpec::ReplaceSource`].
pub struct ReplaceSource;

/// Says what an offline run has made of the data.
fn describe_result(ctx: &Context) -> Result<Achievement> {
    let entries = ctx.fact::<SealedCopy>()?.entries;
    let tried = match ctx.auto_seal() {
        _ if ctx.lacks_keys() => "no unseal was tried",
        Some(_) => "the seal opens the data",
        None => "your keys open the data",
    };
    let copied = format!("{entries} entries are on Raft, compared byte for byte");
    Ok(Achievement(format!("{copied}; {tried}")))
}

fn describe_handover(result: &Achievement) -> Evidence {
    Evidence::new("the server uses the store at its next start").with(result)
}

/// Returns true if the Raft storage has the data before a server starts on it.
fn has_migrated_data(ctx: &Context) -> bool {
    ctx.find::<RestoredVoters>().is_some()
}

/// After a migration, the evidence records the process: a later one may have served clients.
async fn evidence(ctx: &Context, first: &str) -> Result<Evidence> {
    let evidence = Evidence::new(format!("{first} reports Raft storage"));
    if !has_migrated_data(ctx) {
        return Ok(evidence);
    }
    Ok(evidence.with(&voter_processes(ctx).await?))
}

/// Starts a server that unseals itself, and ends the outage when it leads.
async fn start_and_serve(ctx: &Context, first: &str, armed: &Armed) -> Result<()> {
    ctx.platform.restart_server(first, armed).await?;
    await_own_unseal(ctx, ctx.node(first)?.as_ref()).await?;
    ctx.await_active_member().await?;
    await_cluster_id(ctx, first, &ctx.fact::<Source>()?.cluster_id).await?;
    ctx.end_outage(Mark::OutageEnded).await?;
    start_dependents(ctx, armed).await
}

#[async_trait]
impl Action for ReplaceSource {
    fn title(&self, ctx: &Context) -> String {
        if ctx.is_offline() {
            return "leave the Raft store ready for the server".to_owned();
        }
        let first = ctx.first().unwrap_or_default();
        format!("restart {first} on Raft storage")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![if !ctx.is_offline() =>
            "{first}: GET sys/seal-status; compare the data directory with the sealed copy",
            "{first}: stop, then start with the changed release",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.is_offline() {
            return Ok(Observation::of_fact(ctx, describe_handover));
        }
        let first = ctx.first()?;
        if ctx.platform.instance(&first).await?.is_none() {
            return Ok(Observation::Pending);
        }
        let status = ctx.node(&first)?.seal_status().await?;
        if status.storage_type != "raft" {
            return Ok(Observation::Pending);
        }
        // Raft storage beside a data directory is empty, unless this run migrated into it.
        Ok(if status.initialized == has_migrated_data(ctx) {
            let mut evidence = evidence(ctx, &first).await?;
            let is_sealed = status.sealed || !status.initialized;
            if let Some(task) = check_replaced_source(ctx, is_sealed).await? {
                evidence.summary = task;
            }
            Observation::Done(evidence)
        } else if status.initialized {
            Observation::Conflict(format!(
                "{first} is already initialised on Raft, and not by this run: find out whose data \
                 it is"
            ))
        } else {
            let why = format!("the migrated Raft files of {first} are gone");
            return Err(Error::conflict(Remedy::RollBack, why));
        })
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        let timings = estimate.timings;
        let reads_again = timings.staged.is_none() || !timings.ends_source_first;
        let reading = if reads_again { timings.manifest } else { 0.0 };
        estimate.add(timings.end + timings.start, reading);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let first = ctx.first()?;
        check_switch_holds(ctx).await?;
        if ctx.is_offline() && has_migrated_data(ctx) {
            return Ok(describe_handover(&describe_result(ctx)?).into());
        } else if has_migrated_data(ctx) {
            check_store_is_newest(ctx).await?;
        } else {
            check_source_is_unchanged(ctx).await?;
        }
        ctx.meter
            .waiting(&format!("{first} to stop, and to start on Raft"));
        if !self.serves_clients_in(ctx) {
            ctx.platform.restart_server(&first, &armed).await?;
        } else if let Err(error) = start_and_serve(ctx, &first, &armed).await {
            if !is_serving(ctx).await? {
                // Its store then shows whether it has served, which decides about a rollback.
                ctx.platform.stop_server(&first, &armed).await?;
            }
            return Err(error);
        }
        Ok(evidence(ctx, &first).await?.into())
    }

    fn serves_clients_in(&self, ctx: &Context) -> bool {
        ctx.auto_seal().is_some() || ctx.is_offline()
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        if !ctx.is_temporary_cluster() {
            // It was cleared together with all other members, before any other undo.
            return Ok(Vec::new());
        }
        Ok(describe_clear(ctx))
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        take_source_off_raft(ctx, &armed).await?;
        Ok(format!("{} does not run on Raft", ctx.first()?).into())
    }
}

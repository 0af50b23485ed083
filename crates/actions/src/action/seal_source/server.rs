//! A single server that serves: it is sealed, and a rollback unseals it.

use super::shared::{
    check_can_seal, copy_and_test_seal, describe_reads, end_outage, evidence, observe_unsealed,
    read_member, with_stop,
};
use crate::action::prelude::*;
use crate::action::support::abandoned_data::check_source_is_still_empty;
use crate::action::support::cluster::{
    await_status, clear_followers, clear_raft_files, outage_end_mark, unseal_node,
};
use crate::action::support::source::{is_data_as_copied, record_unseen_service};
use crate::action::support::staged_copy::{
    ends_source_first, name_sealed_archive, settle_staged_copy, stages_store,
};
use baoctl_core::model::SilentMeter;
use baoctl_storage::SourceState;

/// Two equal manifests at this distance show that nothing writes any more.
const QUIET: Duration = Duration::from_secs(5);

pub(super) struct SealServer;

#[async_trait]
impl Action for SealServer {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.first().unwrap_or_default();
        format!("seal {first}: the outage starts")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, mut calls) = (ctx.first()?, describe_reads(ctx)?);
        calls.extend(calls![if stages_store(ctx) =>
            "{first}: copy the data again, and put an unfinished Raft store of it on the volume"
        ]);
        if ctx.auto_seal().is_some_and(|it| it.lacks_token) {
            calls.push(format!("{first}: stop"));
            return Ok(calls);
        }
        calls.push(format!("{first}: PUT sys/seal"));
        with_stop(ctx, calls)
    }

    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        let first = ctx.first()?;
        let is_sealed = ctx.node(&first)?.seal_status().await?.sealed;
        read_member(ctx, (!is_sealed).then_some(first)).await
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if !ctx.state.is_in_outage() {
            return observe_unsealed(ctx).await;
        }
        let first = ctx.first()?;
        // A stopped server writes nothing either. After a seal without an answer the server may
        // still write while it drains: `apply` waits for that.
        let is_done = ctx.platform.instance(&first).await?.is_none()
            || ctx.node(&first)?.seal_status().await?.sealed
                && ctx.find::<SealedSource>().is_some();
        if !is_done {
            return Ok(Observation::Pending);
        }
        Ok(Observation::Done(
            evidence(ctx, format!("{first} is sealed")).await?,
        ))
    }

    async fn apply(&self, target: &Context, armed: Armed) -> Result<Outcome> {
        let ctx = &target.of_source();
        let first = ctx.first()?;
        let node = ctx.node(&first)?;
        let mut has_answered = false;
        if !ctx.state.is_in_outage() || !node.seal_status().await?.sealed {
            check_can_seal(target, 1).await?;
            if ctx.find::<AbandonedData>().is_none() {
                copy_and_test_seal(ctx, &armed).await?;
            }
            check_source_is_still_empty(ctx).await?;
            let (token, lacks_token) = (
                ctx.find_source_keys().await?.token,
                ctx.lacks_token().await?,
            );
            ctx.mark(Mark::OutageStarted).await?;
            if lacks_token {
                ctx.platform.stop_server(&first, &armed).await?;
                return Ok(evidence(ctx, format!("{first} is stopped")).await?.into());
            }
            match node.seal(&token, &armed).await {
                Ok(()) => has_answered = true,
                Err(error) if error.is_outcome_unknown() => {
                    let (what, limit) = ("the source to be sealed", Duration::from_mins(2));
                    await_status(ctx, node.as_ref(), what, limit, |it| it.sealed).await?;
                }
                Err(error) => {
                    ctx.mark(Mark::OutageCancelled).await?;
                    return Err(error.into());
                }
            }
        }
        end_writes(ctx, &first, has_answered, &armed).await?;
        Ok(evidence(ctx, format!("{first} is sealed")).await?.into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        let unseal = ctx.auto_seal().map_or(
            "PUT sys/unseal with the old key",
            |_| "restart if it is sealed",
        );
        Ok(calls![
            "{first}: if it is down, compare the data directory with the sealed copy, and start on \
             the old storage",
            "{first}: {unseal}",
            "each follower: move its Raft files aside, if it has some",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let (first, source) = (ctx.first()?, ctx.fact::<Source>()?);
        let node = ctx.node(&first)?;
        prepare_source(ctx, &first, source.storage, &armed).await?;
        // A server on its old storage may have been unsealed and have written. Nothing was
        // restored, so its data is the newest there is.
        let mut served = format!("{first} serves from {} storage", ctx.source_storage()?);
        let end =
            outage_end_mark(ctx, std::slice::from_ref(&first), Some(&source.cluster_id)).await?;
        if ctx.platform.instance(&first).await?.is_none() {
            if !ctx.state.keeps_writes()
                && let Some(entries) = check_data_is_as_sealed(ctx, &first).await?
            {
                served = format!("{served}; its {entries} entries are unchanged since the seal");
            }
            ctx.platform.start_server(&first, &armed).await?;
        } else if ctx.platform.stops_sealed_source() && node.seal_status().await.is_err() {
            // Something else has started it, perhaps while it could not run.
            ctx.platform.restart_server(&first, &armed).await?;
        } else if ctx.auto_seal().is_some() && node.seal_status().await.is_ok_and(|it| it.sealed) {
            // It unseals itself only at its start, and then has the release's configuration.
            check_release_has_storage(ctx, source.storage).await?;
            ctx.platform.restart_server(&first, &armed).await?;
        }
        // A container gets another address with each start.
        let node = ctx.node(&first)?;
        let old = ctx.find_source_keys().await?;
        unseal_node(ctx, node.as_ref(), &old, &armed).await?;
        ctx.await_active_member().await?;
        end_outage(ctx, &first, end, &armed).await?;
        if ctx.state.count_intents("switch-to-raft") > 0 {
            clear_followers(ctx, &ctx.followers(), &armed).await;
        }
        if stages_store(ctx)
            && let Err(error) = discard_staged_store(ctx, &first, &armed).await
        {
            let left = "the store that was written ahead is left over, and no server reads it";
            ctx.note(Level::Warn, format!("{left}: {error}"));
        }
        Ok(served.into())
    }
}

async fn discard_staged_store(ctx: &Context, first: &str, armed: &Armed) -> Result<()> {
    settle_staged_copy(ctx).await?;
    Ok(ctx.platform.discard_migration(first, armed).await?)
}

/// Makes sure that the server which gets the old key runs on the old storage.
///
/// A source that was only sealed needs nothing of the release.
pub(super) async fn prepare_source(
    ctx: &Context,
    first: &str,
    storage: StorageKind,
    armed: &Armed,
) -> Result<()> {
    let (status, name) = (
        ctx.node(first)?.seal_status().await.ok(),
        ctx.source_storage()?,
    );
    if status.as_ref().is_some_and(|it| it.storage_type == name) {
        return Ok(());
    }
    check_release_has_storage(ctx, storage).await?;
    if let Some(status) = status {
        ensure!(
            !status.initialized && !ctx.origin().is_apart(),
            "{first} still runs on {} storage: stop it, then roll back again",
            status.storage_type
        );
        // It restarted by itself after the switch.
        record_unseen_service(ctx).await?;
        clear_raft_files(ctx, armed).await?;
    }
    Ok(())
}

async fn check_release_has_storage(ctx: &Context, storage: StorageKind) -> Result<()> {
    ensure!(
        ctx.platform.release().await?.storage == storage,
        "the release is not configured for {} storage",
        storage.name()
    );
    Ok(())
}

/// Refuses to start a source whose data changed; returns its number of entries.
///
/// `None` if the data was not copied yet, cannot be read, or was served since.
async fn check_data_is_as_sealed(ctx: &Context, first: &str) -> Result<Option<u64>> {
    // Another copy of an external storage could set its lock again.
    let copied = ctx
        .find::<SealedCopy>()
        .filter(|_| !ctx.has_external_storage());
    let Some(copied) = copied.filter(|_| !ctx.state.is_source_serving_again()) else {
        return Ok(None);
    };
    let is_unchanged = match is_data_as_copied(ctx).await {
        Ok(is_unchanged) => is_unchanged,
        Err(error) => {
            let why = "cannot compare the data directory with the sealed copy";
            ctx.note(
                Level::Warn,
                format!("{why}: {error}. Starting {first} on it"),
            );
            return Ok(None);
        }
    };
    ensure!(
        is_unchanged,
        "the data directory of {first} changed after the seal, and no server runs on it. The \
         sealed data is in {}. If a server made the changes, start {first} on the data directory \
         and roll back again: baoctl then keeps them",
        name_sealed_archive(ctx).await
    );
    Ok(Some(copied.entries))
}

/// Makes sure that the sealed source writes nothing more.
///
/// A server that has answered the seal has ended all requests. One that is stopped writes nothing
/// either, and its data is complete even if something unsealed it until then.
async fn end_writes(ctx: &Context, first: &str, has_answered: bool, armed: &Armed) -> Result<()> {
    if ends_source_first(ctx) {
        Ok(ctx.platform.stop_server(first, armed).await?)
    } else if has_answered {
        Ok(())
    } else {
        await_quiet_data(ctx, first).await
    }
}

/// Waits until two manifests are equal.
///
/// After a seal without an answer the server may still write.
async fn await_quiet_data(ctx: &Context, first: &str) -> Result<()> {
    let read = async || {
        let state = SourceState::Live;
        ctx.platform.data_manifest(first, state, &SilentMeter).await
    };
    let mut before = read().await?;
    for _ in 0..24 {
        ctx.meter.waiting("the data directory to stop changing");
        tokio::time::sleep(QUIET).await;
        let now = read().await?;
        if now == before {
            return Ok(());
        }
        before = now;
    }
    bail!("the data of the sealed source keeps changing: find out what writes to it, then resume")
}

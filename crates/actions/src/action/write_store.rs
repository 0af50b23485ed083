//! Writes the sealed copy as the Raft store of the first member, which starts on it.
//!
//! The store is compared with the source before it gets to the volume, so no server ever finds one
//! that is incomplete.

use super::prelude::*;
use super::support::data_keys::split_mount_tables;
use super::support::new_cluster::is_serving;
use super::support::parity::exact::check_written_store;
use super::support::release::check_switch_holds;
use super::support::run_files::{SealedCopyFiles, WRITTEN_STORE};
use super::support::sealed_copy::ensure_sealed_copy;
use super::support::served_store::{check_store_has_not_served, has_led_on_store};
use super::support::source::{
    check_copy_is_newest, check_source_is_sealed, check_source_is_unchanged, describe_new_store,
    discard_new_store,
};
use super::support::staged_copy::stages_store;
use baoctl_core::files::remove_file;
use baoctl_storage::barrier::offline::StoredCopy;

/// See [`super::ActionSpec::WriteStore`].
pub struct WriteStore;

const WRITTEN: &str = "written to";

/// Stops the member unless it runs on data: since the switch it may have started on an empty store.
///
/// A controller does that by itself with a member that was down, perhaps in a moment.
async fn stop_if_empty(ctx: &Context, member: &str, armed: &Armed) -> Result<()> {
    let may_start = match ctx.platform.instance(member).await? {
        Some(_) => !ctx.reports(member, |it| it.initialized).await?,
        None => ctx.platform.has_controller(),
    };
    if may_start {
        ctx.platform.stop_server(member, armed).await?;
    }
    Ok(())
}

/// True if a server leads on the source's data in a Raft store, or has done so unseen.
async fn has_taken_store(ctx: &Context) -> Result<bool> {
    if ctx.is_offline() {
        return has_led_on_store(ctx);
    }
    is_serving(ctx).await
}

/// Writes the store on this machine: from its draft, or else from the whole sealed copy.
async fn write_store(ctx: &Context, first: &str, has_draft: bool) -> Result<ExactCopy> {
    if has_draft {
        match write_and_compare(ctx, first, true).await {
            Err(error) if !error.is_transient() => {
                let why = "writing the whole store, in place of the one that was written ahead";
                ctx.note(Level::Warn, format!("{why}: {error}"));
            }
            written => return written,
        }
    }
    ensure_sealed_copy(ctx).await?;
    write_and_compare(ctx, first, false).await
}

async fn write_and_compare(ctx: &Context, first: &str, has_draft: bool) -> Result<ExactCopy> {
    let voter = ctx.platform.identify_voter(first).await?;
    let tables = StoredCopy::Snapshot(SealedCopyFiles::of(ctx).locate_keys());
    let edits = split_mount_tables(ctx, tables).await?;
    let (files, out, written) = (
        SealedCopyFiles::of(ctx),
        ctx.file(WRITTEN_STORE),
        edits.clone(),
    );
    blocking(move || {
        if has_draft {
            return files
                .staged
                .finish_store(&files.values, &written, voter, &out);
        }
        baoctl_storage::write_edited_store(&files.snapshot, &written, &[voter], &out)
    })
    .await?;
    check_written_store(ctx, &ctx.file(WRITTEN_STORE), edits).await
}

#[async_trait]
impl Action for WriteStore {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.first().unwrap_or_default();
        format!("write the data as the Raft store of {first}")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, store) = (ctx.first()?, ctx.file(WRITTEN_STORE));
        let store = store.display();
        if stages_store(ctx) {
            return Ok(calls![
                "{first}: GET sys/seal-status",
                "add the changes to the unfinished store, read it again, and compare every entry with the sealed source",
                "{first}: move other Raft files aside, send the changes, and put the store in place as vault.db",
            ]);
        }
        Ok(calls![
            "{first}: GET sys/seal-status; compare the data directory with the sealed copy",
            "write {store}, read it again, and compare every entry with the sealed source",
            "{first}: move other Raft files aside, and put the store in place as vault.db",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        // Only a whole store that was compared gets in place, and a server may have started on it.
        let is_written = ctx.find::<RestoredVoters>().is_some()
            || ctx.earlier_intents() > 0 && has_taken_store(ctx).await?;
        let evidence = is_written.then(|| describe_new_store(ctx, WRITTEN));
        Ok(Observation::from_evidence(evidence.transpose()?))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        let timings = estimate.timings;
        if let Some(pass) = timings.staged {
            return estimate.add(0.0, 2.0 * (pass + timings.read_entry));
        }
        let writing = timings.store.unwrap_or(timings.copy);
        estimate.add(0.0, timings.manifest.max(writing + timings.convert / 2.0));
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let (first, store) = (ctx.first()?, ctx.file(WRITTEN_STORE));
        check_switch_holds(ctx).await?;
        check_store_has_not_served(ctx).await?;
        stop_if_empty(ctx, &first, &armed).await?;
        let has_draft = ctx.fact::<SealedCopy>()?.sha256.is_none()
            && SealedCopyFiles::of(ctx).staged.has_draft();
        let check = async {
            if ctx.origin().is_apart() {
                // `stop-source` reads the data of another release again.
                check_copy_is_newest(ctx).await
            } else if has_draft && !ctx.state.was_done_earlier("copy-sealed-data") {
                // The data was read a moment ago. `replace-source` or `archive-sealed-data` reads it again.
                check_source_is_sealed(ctx).await
            } else {
                check_source_is_unchanged(ctx).await
            }
        };
        let write = write_store(ctx, &first, has_draft);
        // Both only read the volume, and clients wait.
        let (unchanged, exact) = tokio::join!(check, write);
        let exact = unchanged.and(exact)?;
        let (run, meter) = (ctx.run.to_string(), ctx.meter.as_ref());
        ctx.platform
            .place_raft_store(&first, &store, &run, meter, &armed)
            .await?;
        remove_file(&store)?;
        // One that started meanwhile has opened other files.
        stop_if_empty(ctx, &first, &armed).await?;
        Ok(describe_new_store(ctx, WRITTEN)?.with(&exact).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "{first}: remove an unfinished store; stop; move its Raft files aside"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        discard_new_store(ctx, &armed).await
    }
}

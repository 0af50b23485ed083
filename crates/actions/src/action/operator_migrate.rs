//! Runs `bao operator migrate` from the source's data directory into Raft storage beside it.
//!
//! The data directory keeps its migration lock meanwhile: `bao` reads it through links that leave
//! the lock out, and its own lock is beside them. It writes into a directory that no server reads.
//! At the end `vault.db` and `raft/` move from there into place, and are compared with the
//! source: `bao` also exits with 0 when a signal ends it halfway.

use super::prelude::*;
use super::support::parity::exact::check_migrated_store;
use super::support::release::check_switch_holds;
use super::support::run_files::SealedCopyFiles;
use super::support::sealed_copy::ensure_sealed_copy;
use super::support::served_store::check_store_has_not_served;
use super::support::source::{check_source_is_unchanged, describe_new_store, discard_new_store};
use baoctl_core::model::Unit;

/// See [`super::ActionSpec::OperatorMigrate`].
pub struct OperatorMigrate;

/// Seconds until `bao operator migrate` has started, as measured.
const START: f64 = 1.4;
/// Entries that it writes in a second, as measured.
const ENTRIES_PER_SECOND: f64 = 3_600.0;
/// Time to read the new store through a helper pod, as a part of the time to write it.
const REMOTE_READ: f64 = 0.5;
const MIGRATED: &str = "migrated into";

#[async_trait]
impl Action for OperatorMigrate {
    fn title(&self, ctx: &Context) -> String {
        let first = ctx.first().unwrap_or_default();
        format!("migrate the data of {first} to Raft storage on its volume")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "{first}: GET sys/seal-status; compare the data directory with the sealed copy",
            "{first}: stop, and keep it from starting",
            "{first}: bao operator migrate, from the data directory into one beside it",
            "{first}: move vault.db and raft/ from there into place",
            "{first}: read vault.db, and compare every entry with the sealed source",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        // Files of a killed run may be half of the data: only a migration that is known to have
        // ended counts.
        let migrated = ctx.find::<RestoredVoters>();
        let evidence = migrated.map(|_| describe_new_store(ctx, MIGRATED));
        Ok(Observation::from_evidence(evidence.transpose()?))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        let timings = estimate.timings;
        // Entries are far fewer than 2^52.
        #[allow(clippy::cast_precision_loss)]
        let work = timings.entries as f64 / ENTRIES_PER_SECOND;
        let server = timings.migrator + START + work;
        estimate.add(server, timings.manifest + timings.convert);
        if timings.migrator > 0.0 {
            estimate.add(0.0, REMOTE_READ * (timings.migrator + work));
        }
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let first = ctx.first()?;
        check_switch_holds(ctx).await?;
        check_store_has_not_served(ctx).await?;
        check_source_is_unchanged(ctx).await?;
        let copied: SealedCopy = ctx.fact()?;
        // The comparison reads only its lists, so clients do not wait for the hash of its snapshot.
        if !SealedCopyFiles::of(ctx).are_complete(&copied) {
            ensure_sealed_copy(ctx).await?;
        }
        ctx.meter.total(Unit::Entries, copied.entries);
        let (run, meter) = (ctx.run.to_string(), ctx.meter.as_ref());
        ctx.platform
            .run_operator_migrate(&first, &run, meter, &armed)
            .await?;
        let exact = check_migrated_store(ctx, &first).await;
        if exact.is_err() {
            // After a reboot, a script could unseal the server on this store.
            let label = format!("unverified-{run}");
            if let Err(error) = ctx.platform.move_raft_aside(&first, &label, &armed).await {
                let note =
                    format!("do not start {first}: its new store is still in place: {error}");
                ctx.note(Level::Warn, note);
            }
        }
        Ok(describe_new_store(ctx, MIGRATED)?.with(&exact?).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "{first}: end a running migration and remove its files",
            "{first}: stop; move its Raft files aside",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        discard_new_store(ctx, &armed).await
    }
}

//! Makes the snapshot that is restored out of the operator's.
//!
//! It has all entries, with the trial restore's `core/raft/tls` in place of its own. The server
//! replaces a Raft TLS keyring after 24 hours, and a snapshot may be a month old: voters that start
//! one after the other would lose each other. The trial's keyring is new.

use super::prelude::*;
use super::support::run_files::SealedCopyFiles;
use super::support::snapshot::prepare_snapshot;
use super::support::trial::check_trial_age;
use baoctl_checks::context::last_copy::keep_newer_copies;
use baoctl_storage::input::FoundSnapshot;

/// See [`super::ActionSpec::PrepareSnapshot`].
pub struct PrepareSnapshot;

#[async_trait]
impl Action for PrepareSnapshot {
    fn title(&self, _: &Context) -> String {
        "add the trial restore's Raft TLS keyring to the snapshot".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (from, to) = (&ctx.given_snapshot()?.path, ctx.file("final.snap"));
        let (from, to) = (from.display(), to.display());
        Ok(calls![
            "read {from}, and check that it is unchanged",
            "write {to}, with the trial restore's core/raft/tls in place of its own",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let copied = SealedCopyFiles::find_complete(ctx);
        Ok(Observation::from_evidence(copied.as_ref().map(evidence)))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        check_trial_age(ctx)?;
        let copied = prepare_snapshot(ctx).await?;
        let path = ctx.given_snapshot()?.path.clone();
        let meter = ctx.meter.clone();
        let given = blocking(move || FoundSnapshot::open(&path, meter.as_ref())).await?;
        let given_up = Box::pin(keep_newer_copies(ctx, &given.path)).await?;
        Ok(evidence(&copied).with(&given_up).into())
    }
}

fn evidence(copied: &SealedCopy) -> Evidence {
    let summary = format!(
        "{} entries are ready to be restored, not counting the Raft TLS keyring, which is replaced",
        copied.entries
    );
    Evidence::new(summary).with(copied)
}

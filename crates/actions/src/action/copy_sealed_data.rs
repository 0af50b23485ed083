//! Copies the sealed data directory, checks the copy against its manifest and converts it.

use super::prelude::*;
use super::support::data_keys::is_keyring_resave;
use super::support::run_files::SealedCopyFiles;
use super::support::sealed_copy::{
    can_old_keys_open, changed_entries, describe_snapshot, ensure_files, make_sealed_copy,
};
use super::support::source::{check_source_is_sealed, read_manifest};
use super::support::staged_copy::{copy_changes, stages_store};
use super::support::trial::{TrialData, raft_tls_of, run_trial_restore};
use baoctl_checks::context::own_lock::find_own_lock;
use baoctl_storage::SourceState;

/// See [`super::ActionSpec::CopySealedData`].
pub struct CopySealedData {
    /// Put the trial restore's `core/raft/tls` into the snapshot.
    pub include_raft_tls: bool,
}

#[async_trait]
impl Action for CopySealedData {
    fn title(&self, _: &Context) -> String {
        "copy the sealed data, check the copy and convert it".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (first, files) = (ctx.of_source().first()?, SealedCopyFiles::of(ctx));
        let (tar, snapshot) = (files.archive.display(), files.snapshot.display());
        let mut calls = if ctx.origin().is_on_raft() {
            let members = ctx.of_source().platform.members().join(", ");
            calls![
                "{members}: copy `vault.db`",
                "convert the copy with the last write to {snapshot}",
            ]
        } else if stages_store(ctx) {
            let changes = files.staged.changes.display();
            calls![
                "{first}: read the manifest of the data directory (path, size, SHA-256)",
                "{first}: copy the keys, the tables and each changed file to {changes}",
                "convert those files, checking each against the manifest",
            ]
        } else {
            calls![
                "{first}: read the manifest of the data directory (path, size, SHA-256)",
                "{first}: copy the data directory to {tar}",
                "convert the copy to {snapshot}, checking each file against the manifest",
            ]
        };
        calls.extend(calls![
            "compare the seal's keys with those of the trial restore; if they changed, repeat the \
             trial restore with this copy",
        ]);
        if self.include_raft_tls {
            calls.extend(calls![
                "add the trial restore's Raft TLS keyring (core/raft/tls)"
            ]);
        }
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let copied = SealedCopyFiles::find_complete(ctx);
        Ok(Observation::from_evidence(copied.as_ref().map(evidence)))
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.has_raft_tls = self.include_raft_tls;
        let timings = estimate.timings;
        let whole = timings.copy + timings.convert;
        let copying = timings
            .staged
            .map_or(whole, |pass| pass + timings.read_entry);
        estimate.add(0.0, timings.manifest + copying);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        check_source_is_sealed(ctx).await?;
        let (mut copied, seal_material) = match copy_changes(ctx, self.include_raft_tls).await? {
            Some(staged) => staged,
            None => make_sealed_copy(ctx, self.include_raft_tls, None).await?,
        };
        // A database can end a list early without an error. In place, `write-store` copies again itself.
        let is_copied_again = ctx.has_action("write-store") && !ctx.origin().is_apart();
        if ctx.has_external_storage() && !is_copied_again {
            let second = read_manifest(ctx, SourceState::Sealed).await?;
            ensure!(
                Some(second.sha256()) == copied.manifest_digest,
                "two copies of the storage differ: stop what writes to it, then resume"
            );
        }
        let trial: TrialResult = ctx.fact()?;
        let changed = changed_entries(&trial.seal_material, &seal_material);
        if changed.is_empty() {
            return Ok(evidence(&copied).into());
        }
        let trial = if is_only_resaved(ctx, &trial, &changed).await? {
            TrialResult {
                seal_material,
                ..trial
            }
        } else {
            let why = "changed since the trial restore: repeating it with the sealed copy";
            ctx.note(Level::Info, format!("{} {why}", changed.join(", ")));
            copied = ensure_files(ctx, copied).await?;
            repeat_trial_restore(ctx, &trial, &copied, &armed).await?
        };
        Ok(evidence(&copied).with(&trial).into())
    }
}

fn evidence(copied: &SealedCopy) -> Evidence {
    let entries = copied.entries;
    Evidence::new(format!("{entries} entries copied, verified and converted")).with(copied)
}

/// Returns true if the server only saved its keyring again, with the same data keys.
///
/// A server that is written to does that every few minutes.
async fn is_only_resaved(ctx: &Context, trial: &TrialResult, changed: &[&str]) -> Result<bool> {
    // The seal has opened the root key, which is the same and opens each keyring.
    Ok(is_keyring_resave(changed)
        && (ctx.auto_seal().is_some() || can_old_keys_open(ctx, trial).await? == Some(true)))
}

/// Repeats the trial with the sealed copy. Its Raft TLS keyring and its age stay the first one's.
async fn repeat_trial_restore(
    ctx: &Context,
    trial: &TrialResult,
    copied: &SealedCopy,
    armed: &Armed,
) -> Result<TrialResult> {
    let (files, raft_tls) = (SealedCopyFiles::of(ctx), raft_tls_of(trial)?);
    let data = if ctx.origin().is_on_raft() {
        TrialData::Snapshot(describe_snapshot(ctx, copied))
    } else {
        TrialData::SealedArchive(files.archive, find_own_lock(ctx).await?)
    };
    let repeated = run_trial_restore(ctx, data, raft_tls, Timings::default(), armed).await;
    let repeated = repeated.map_err(|error| {
        Error::with_remedy(
            Remedy::RollBack,
            format!("the trial restore of the sealed copy failed: {error}"),
        )
    })?;
    Ok(TrialResult {
        seal_material: repeated.result.seal_material,
        decrypted: repeated.result.decrypted,
        ..trial.clone()
    })
}

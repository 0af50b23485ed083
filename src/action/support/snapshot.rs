//! The operator's snapshot, and the snapshot that is restored in its place.

use std::fs::File;

use super::opening::has_retired_key;
use super::run_files::{SealedCopyFiles, convert_options, open_and_remove};
use super::trial::raft_tls_of;
use crate::action::prelude::*;
use crate::files::hash_file;
use crate::model::SilentMeter;
use crate::storage::barrier::SHAMIR_KEY;
use crate::storage::convert::edit_snapshot;
use crate::storage::input::FoundSnapshot;
use crate::storage::snapshot::RAFT_TLS;
use crate::storage::{
    self, AUDIT_TABLES, Conversion, ConvertOptions, EntryFilter, PLUGIN_CATALOG, SnapshotReader,
    SourceState,
};

/// Rewrites the operator's snapshot with the `core/raft/tls` of the trial restore.
pub async fn prepare_snapshot(ctx: &Context) -> Result<SealedCopy> {
    let snapshot = ctx.fact::<Snapshot>()?.with_given_path(ctx);
    let snapshot = blocking(move || snapshot.unpack_unchanged()).await?;
    let raft_tls = raft_tls_of(&ctx.fact::<TrialResult>()?)?;
    let keys = Keys::of_source(ctx).await?;
    let mut edits = ctx.platform.protect_copy(&snapshot.path, &keys).await?;
    edits.extend(ctx.leave_out_damage());
    edits.extend(ctx.add_made_token()?);
    if has_retired_key(ctx, &snapshot.path, &keys).await? {
        // Without the entry a leader keeps the key that it was unsealed with.
        edits.insert(SHAMIR_KEY.to_owned(), None);
    }
    if raft_tls.is_none() {
        // The first leader makes a new one.
        edits.insert(RAFT_TLS.to_owned(), None);
    }
    let (edited, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.clone());
    let options = convert_options(ctx, SourceState::Sealed);
    let open = move || {
        let original = snapshot.read()?;
        if edits.is_empty() {
            return Ok(original);
        }
        edit_snapshot(original, &edits, &edited, &options, meter.as_ref())?;
        open_and_remove(&edited)
    };
    let made = convert_snapshot(ctx, raft_tls, open).await?;
    Ok(SealedCopy {
        manifest_digest: None,
        sha256: made.archive.sha256,
        // The added keyring is no entry of the source.
        entries: made.entries - u64::from(made.grafted),
        grafted: made.grafted,
    })
}

/// Converts a snapshot of the source into the one that is restored, with this Raft TLS keyring.
pub async fn convert_snapshot(
    ctx: &Context,
    raft_tls: Option<Vec<u8>>,
    open: impl FnOnce() -> Result<SnapshotReader<File>> + Send + 'static,
) -> Result<Conversion> {
    let options = ConvertOptions {
        filter: ctx.fact::<Source>()?.entry_filter(),
        raft_tls,
        write_values: true,
        ..convert_options(ctx, SourceState::Sealed)
    };
    let (out, meter) = (SealedCopyFiles::of(ctx).snapshot, ctx.meter.clone());
    blocking(move || -> Result<_> {
        let made = storage::rewrite_snapshot(open()?, &out, &options, meter.as_ref())?;
        Ok(made)
    })
    .await
}

impl SealedCopy {
    /// Describes the converted data of a source whose manifest has this digest.
    pub fn of(made: &Conversion, manifest_digest: String) -> Self {
        Self {
            manifest_digest: Some(manifest_digest),
            sha256: made.archive.sha256.clone(),
            entries: made.data.entries,
            grafted: made.grafted,
        }
    }
}

impl Source {
    /// Leaves out what the new cluster cannot use: audit devices that the release does not declare, and
    /// the plugins of HashiCorp Vault.
    pub fn entry_filter(&self) -> EntryFilter {
        let audit = AUDIT_TABLES.into_iter().filter(|_| self.without_audit);
        let plugins = self.of_vault.then_some(PLUGIN_CATALOG);
        EntryFilter::Without(audit.chain(plugins).collect())
    }
}

impl Snapshot {
    /// Replaces the path with the one that this process was given.
    ///
    /// On another machine the file may be elsewhere.
    #[must_use]
    pub(crate) fn with_given_path(mut self, ctx: &Context) -> Self {
        if let Some(from) = &ctx.snapshot {
            self.path.clone_from(&from.path);
        }
        self
    }

    /// Opens the file, and refuses one that changed since the preflight checks.
    pub(crate) fn open_unchanged(&self) -> Result<SnapshotReader<File>> {
        Ok(self.unpack_unchanged()?.read()?)
    }

    /// Removes its packings, with the same refusal.
    pub(crate) fn unpack_unchanged(&self) -> Result<FoundSnapshot> {
        let cause = match FoundSnapshot::open(&self.path, &SilentMeter) {
            Ok(found) if hash_file(&found.path)? == self.sha256 => return Ok(found),
            Err(storage::Error::File(error)) => bail!(
                "{error}. If the snapshot has another path on this machine, name it: `baoctl \
                 resume --from-snapshot FILE`"
            ),
            Ok(_) => String::new(),
            Err(error) => format!(" ({error})"),
        };
        bail!(
            "{} is not the file that was checked{cause}: put that one back and resume, or start a new run \
             with this one",
            self.path.display()
        )
    }
}

//! The operator's snapshot, and the snapshot that is restored in its place.

use std::fs::File;

use super::opening::has_retired_key;
use super::run_files::{SealedCopyFiles, convert_options, open_and_remove};
use super::trial::raft_tls_of;
use crate::action::prelude::*;
use baoctl_storage::barrier::SHAMIR_KEY;
use baoctl_storage::convert::edit_snapshot;
use baoctl_storage::snapshot::RAFT_TLS;
use baoctl_storage::{Conversion, ConvertOptions, SnapshotReader, SourceState};

/// Rewrites the operator's snapshot with the `core/raft/tls` of the trial restore.
pub async fn prepare_snapshot(ctx: &Context) -> Result<SealedCopy> {
    let snapshot = ctx.fact::<Snapshot>()?.with_given_path(ctx);
    let snapshot = blocking(move || snapshot.unpack_unchanged()).await?;
    let raft_tls = raft_tls_of(&ctx.fact::<TrialResult>()?)?;
    let keys = ctx.find_source_keys().await?;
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
        sha256: Some(made.archive.sha256),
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
        let made = baoctl_storage::rewrite_snapshot(open()?, &out, &options, meter.as_ref())?;
        Ok(made)
    })
    .await
}

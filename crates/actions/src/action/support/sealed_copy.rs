//! The copy of the sealed data directory, converted into the snapshot that is restored.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::data_keys::{data_key_fingerprints, split_mount_tables};
use super::parity::exact::check_converted_snapshot;
use super::run_files::{SealedCopyFiles, convert_options, count_source, hash_run_file};
use super::sealed_conversion::{CopyAndKeys, choose_sealed_options, convert_archive, require_lock};
use super::snapshot::prepare_snapshot;
use super::source::read_manifest;
use super::source_cluster::copy_newest_store;
use super::staged_copy::{archive_staged_copy, stages_store};
use crate::action::prelude::*;
use baoctl_checks::check::{require_all_rows, require_complete_source};
use baoctl_storage::barrier::offline::StoredCopy;
use baoctl_storage::convert::edit_snapshot;
use baoctl_storage::{DigestList, SnapshotReader, SourceState};

/// Returns the sealed copy with its snapshot; makes it again if its files are gone or damaged.
///
/// They may also be on another machine. The sealed data is still on the volume, or the operator's
/// snapshot where it was.
pub async fn ensure_sealed_copy(ctx: &Context) -> Result<SealedCopy> {
    ensure_files(ctx, ctx.fact()?).await
}

/// Does that for a copy that the journal may not have yet.
pub async fn ensure_files(ctx: &Context, copied: SealedCopy) -> Result<SealedCopy> {
    let files = SealedCopyFiles::of(ctx);
    if files.are_complete(&copied) && files.snapshot.is_file() {
        let sha256 = Some(hash_run_file(&files.snapshot).await?);
        if copied.sha256.is_none() || copied.sha256 == sha256 {
            return Ok(SealedCopy { sha256, ..copied });
        }
    }
    match archive_staged_copy(ctx, &copied).await {
        Ok(Some(archived)) => return Ok(archived),
        Ok(None) => {}
        Err(error) => ctx.note(Level::Detail, format!("in the staged copy: {error}")),
    }
    let path = files.snapshot.display();
    let note = format!("{path} is gone or damaged: making it again");
    ctx.note(Level::Warn, note);
    let Some(manifest) = &copied.manifest_digest else {
        return prepare_snapshot(ctx).await;
    };
    let trial: TrialResult = ctx.fact()?;
    let (copied, seal_material) = make_sealed_copy(ctx, copied.grafted, Some(manifest)).await?;
    let changed = changed_entries(&trial.seal_material, &seal_material);
    ensure!(
        changed.is_empty(),
        Remedy::RollBack,
        "the trial restore is no longer valid: {} changed since",
        changed.join(", ")
    );
    Ok(copied)
}

/// Returns the snapshot of the sealed copy, for a scratch node.
pub fn describe_snapshot(ctx: &Context, copied: &SealedCopy) -> Snapshot {
    Snapshot {
        path: SealedCopyFiles::of(ctx).snapshot,
        sha256: copied.sha256.clone().unwrap_or_default(),
    }
}

/// Returns the snapshot to restore, compared with the source. Its child namespaces have Raft's tables.
pub async fn prepare_restore(ctx: &Context) -> Result<(PathBuf, ExactCopy)> {
    let mut path = SealedCopyFiles::of(ctx).snapshot;
    let edits = split_mount_tables(ctx, StoredCopy::Snapshot(path.clone())).await?;
    if !edits.is_empty() {
        let sealed = std::mem::replace(&mut path, ctx.file(CLUSTER_SNAPSHOT));
        let (edits, out, meter) = (edits.clone(), path.clone(), ctx.meter.clone());
        let options = convert_options(ctx, SourceState::Sealed);
        let open = move || SnapshotReader::open(&sealed);
        blocking(move || edit_snapshot(open()?, &edits, &out, &options, meter.as_ref())).await?;
    }
    let exact = check_converted_snapshot(ctx, &path, edits).await?;
    Ok((path, exact))
}

/// Returns true if the available old keys open the data keys of the sealed copy.
///
/// `None` if this tool could not read the data keys.
pub async fn can_old_keys_open(ctx: &Context, trial: &TrialResult) -> Result<Option<bool>> {
    if trial.data_keys.is_empty() {
        return Ok(None);
    }
    let old = ctx.find_source_keys().await?;
    let now = data_key_fingerprints(ctx, &old, SealedCopyFiles::of(ctx).locate_keys()).await?;
    let is_same = |(term, key): (&u32, &String)| now.get(term) == Some(key);
    Ok(Some(trial.data_keys.iter().all(is_same)))
}

/// Copies and converts the whole sealed data directory.
///
/// `expected` is the digest of the manifest that the data directory must still have.
pub async fn make_sealed_copy(
    ctx: &Context,
    include_raft_tls: bool,
    expected: Option<&str>,
) -> Result<CopyAndKeys> {
    let ctx = &ctx.of_source();
    let first = ctx.first()?;
    let mut options = choose_sealed_options(ctx, include_raft_tls)?;
    if ctx.origin().is_on_raft() {
        return copy_newest_store(ctx, options.raft_tls, expected).await;
    }
    ctx.meter.waiting("the copy of the sealed data directory");
    let files = SealedCopyFiles::of(ctx);
    let check = |manifest: &DigestList, kept: &str| {
        ensure!(
            expected.is_none_or(|expected| manifest.sha256() == expected),
            "something wrote to the data directory of {first} after the seal. {kept}"
        );
        Ok(())
    };
    let copy = async {
        if expected.is_some() {
            let archive = files.archive.display();
            let kept = format!("Nothing was copied; the sealed data is in {archive}");
            check(&read_manifest(ctx, SourceState::Sealed).await?, &kept)?;
        }
        archive_again(ctx, SourceState::Sealed, &files.archive).await
    };
    // Clients wait. The copy of another storage runs a program on it, which needs the lock in place.
    let (migration_lock, manifest) = if ctx.source_storage()? == StorageKind::File.name() {
        let (lock, manifest) = tokio::join!(require_lock(ctx), copy);
        (lock?, manifest?)
    } else {
        (require_lock(ctx).await?, copy.await?)
    };
    check(&manifest, "Find out what writes to it")?;
    if !ctx.origin().is_served() {
        Box::pin(require_complete_source(ctx, &manifest, false)).await?;
    } else if expected.is_none() {
        require_all_rows(ctx, &manifest, SourceState::Sealed).await?;
    }
    options.data.migration_lock = migration_lock;
    convert_archive(ctx, manifest, options).await
}

/// Archives the source's data directory before the seal, and returns the archive.
///
/// During the outage only the changes are left to copy.
pub async fn copy_before_seal(ctx: &Context) -> Result<PathBuf> {
    let files = SealedCopyFiles::of(ctx);
    files.staged.remove()?;
    let to = if stages_store(ctx) {
        files.staged.archive
    } else {
        files.archive
    };
    let manifest = archive_again(ctx, SourceState::Live, &to).await?;
    Box::pin(require_complete_source(ctx, &manifest, true)).await?;
    if ctx.has_external_storage() {
        require_all_rows(ctx, &manifest, SourceState::Live).await?;
        ctx.check_no_other_servers().await?;
    }
    Ok(to)
}

/// Archives the data directory from the newest archive on this machine and what changed since.
async fn archive_again(ctx: &Context, phase: SourceState, to: &Path) -> Result<Arc<DigestList>> {
    let (platform, first, meter) = (&ctx.platform, ctx.first()?, count_source(ctx));
    let phase = ctx.choose_read(phase).await?;
    let staged = SealedCopyFiles::of(ctx).staged.archive;
    let backup = ctx.find::<Backup>().map(|it| it.archive);
    // Another machine than the one that made them has none.
    let base = [Some(to.to_owned()), Some(staged), backup]
        .into_iter()
        .flatten()
        .find(|it| it.is_file());
    Ok(platform
        .copy_data(&first, phase, base.as_deref(), to, &*meter)
        .await?)
}

/// Returns the keys of the entries that differ.
pub fn changed_entries<'a>(
    before: &'a BTreeMap<String, String>,
    now: &'a BTreeMap<String, String>,
) -> Vec<&'a str> {
    let keys: BTreeSet<&str> = before
        .keys()
        .chain(now.keys())
        .map(String::as_str)
        .collect();
    let is_changed = |key: &&str| before.get(*key) != now.get(*key);
    keys.into_iter().filter(is_changed).collect()
}

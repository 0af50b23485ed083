//! The copy of the sealed data directory, converted into the snapshot that is restored.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use super::data_keys::{data_key_fingerprints, split_mount_tables};
use super::parity::exact::check_converted_snapshot;
use super::run_files::{
    SealedCopyFiles, convert_options, count_source, hash_run_file, open_run_file,
};
use super::snapshot::prepare_snapshot;
use super::source::read_manifest;
use super::source_cluster::copy_newest_store;
use super::trial::raft_tls_of;
use crate::action::prelude::*;
use baoctl_checks::check::{require_all_rows, require_complete_source};
use baoctl_checks::context::own_lock::find_own_lock;
use baoctl_storage::barrier::offline::StoredCopy;
use baoctl_storage::convert::edit_snapshot;
use baoctl_storage::{ConvertOptions, DataSource, DigestList, SnapshotReader, SourceState};

/// Returns the sealed copy; makes it again if its files are gone or damaged.
///
/// They may also be on another machine. The sealed data is still on the volume, or the operator's
/// snapshot where it was.
pub async fn ensure_sealed_copy(ctx: &Context) -> Result<SealedCopy> {
    let copied: SealedCopy = ctx.fact()?;
    let files = SealedCopyFiles::of(ctx);
    if files.are_complete(&copied) && hash_run_file(&files.snapshot).await? == copied.sha256 {
        return Ok(copied);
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
    let now = data_key_fingerprints(ctx, &old, SealedCopyFiles::of(ctx).snapshot).await?;
    let is_same = |(term, key): (&u32, &String)| now.get(term) == Some(key);
    Ok(Some(trial.data_keys.iter().all(is_same)))
}

/// Copies and converts the sealed data directory.
///
/// Also returns the digests of the entries that bind keys and data. `expected` is the digest of the
/// manifest that the data directory must still have.
pub async fn make_sealed_copy(
    ctx: &Context,
    include_raft_tls: bool,
    expected: Option<&str>,
) -> Result<(SealedCopy, BTreeMap<String, String>)> {
    let ctx = &ctx.of_source();
    let first = ctx.first()?;
    let trial: TrialResult = ctx.fact()?;
    let raft_tls = raft_tls_of(&trial)?.filter(|_| include_raft_tls);
    if ctx.origin().is_on_raft() {
        return copy_newest_store(ctx, raft_tls, expected).await;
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
        archive_again(ctx, SourceState::Sealed).await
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
    let meter = count_source(ctx);

    let filter = ctx.fact::<Source>()?.entry_filter();
    let mut options = convert_options(ctx, SourceState::Sealed);
    options.data.migration_lock = migration_lock;
    let (conversion, manifest_digest) = blocking(move || -> Result<_> {
        let digest = manifest.save(&files.manifest)?;
        let data = DataSource::Tar(Box::new(open_run_file(&files.archive)?));
        let options = ConvertOptions {
            filter,
            raft_tls,
            manifest: Some(&manifest),
            write_values: true,
            ..options
        };
        let conversion =
            baoctl_storage::convert_data(data, &files.snapshot, &options, meter.as_ref())?;
        let values = conversion.values.as_ref().map(|(path, _)| path);
        ensure!(
            values == Some(&files.values),
            "the conversion wrote no digests"
        );
        Ok((conversion, digest))
    })
    .await?;
    ensure!(
        ctx.fact::<Source>()?.namespaces > 0 || conversion.data.child_namespaces.is_empty(),
        Remedy::RollBack,
        "child namespaces were created after the preflight checks, and this run cannot migrate \
         them"
    );
    let copied = SealedCopy::of(&conversion, manifest_digest);
    Ok((copied, conversion.seal_material))
}

/// Returns the migration lock of this run; `None` if it is in an external storage.
async fn require_lock(ctx: &Context) -> Result<Option<Vec<u8>>> {
    let lock = find_own_lock(ctx).await?;
    ensure!(
        lock.is_some() || ctx.find::<StorageLock>().is_some(),
        "the migration lock is not in the data directory"
    );
    Ok(lock)
}

/// Archives the source's data directory before the seal.
///
/// During the outage only the changes are left to copy.
pub async fn copy_before_seal(ctx: &Context) -> Result<()> {
    let manifest = archive_again(ctx, SourceState::Live).await?;
    Box::pin(require_complete_source(ctx, &manifest, true)).await?;
    if ctx.has_external_storage() {
        require_all_rows(ctx, &manifest, SourceState::Live).await?;
        ctx.check_no_other_servers().await?;
    }
    Ok(())
}

/// Archives the data directory from the newest archive on this machine and what changed since.
async fn archive_again(ctx: &Context, phase: SourceState) -> Result<Arc<DigestList>> {
    let (platform, first, meter) = (&ctx.platform, ctx.first()?, count_source(ctx));
    let phase = ctx.choose_read(phase).await?;
    let to = SealedCopyFiles::of(ctx).archive;
    let backup = ctx.find::<Backup>().map(|it| it.archive);
    // Another machine than the one that made them has none.
    let base = [Some(to.clone()), backup]
        .into_iter()
        .flatten()
        .find(|it| it.is_file());
    Ok(platform
        .copy_data(&first, phase, base.as_deref(), &to, &*meter)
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

//! Compares the new store with the sealed source, before any server is unsealed on it.
//!
//! Nothing can have written to either, so every difference is a defect of the copy.

use std::collections::BTreeSet;
use std::path::Path;

use super::mount_paths;
use crate::action::prelude::*;
use crate::action::support::run_files::SealedCopyFiles;
use baoctl_core::files::remove_file;
use baoctl_storage::barrier::offline::{EntryEdits, is_of_mount_table};
use baoctl_storage::changes::Changes;
use baoctl_storage::key::TEMP_SUFFIX;
use baoctl_storage::raft_store::read_store;
use baoctl_storage::snapshot::{RAFT_TLS, SnapshotDigests, merge_digests};
use baoctl_storage::{Digest, DigestList, DigestReader, DigestSource, SnapshotReader};

const NEXT: &str = "No server was unsealed on it, and nothing is lost: `baoctl resume` copies the \
                    data again, and `baoctl rollback` undoes the run";

/// Refuses the Raft store of a stopped member unless it has exactly the source's entries.
pub async fn check_migrated_store(ctx: &Context, member: &str) -> Result<ExactCopy> {
    ctx.meter.waiting("the entries of the new store");
    let (scratch, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.as_ref());
    let listed = ctx.platform.list_raft_store(member, &scratch, meter);
    let entries = listed.await?;
    let check = prepare_check(ctx, format!("the new store of {member}"), BTreeSet::new())?;
    blocking(move || check(&mut entries.digests())).await
}

/// Refuses the store on an offline server's volume unless it has exactly the source's entries.
///
/// Only `write-store` knows the mount tables that it has encrypted again, and has compared those.
pub async fn check_placed_store(ctx: &Context, entries: DigestList) -> Result<ExactCopy> {
    let mut edited = BTreeSet::new();
    if ctx.fact::<Source>()?.namespaces > 0 {
        let values = SealedCopyFiles::of(ctx).values;
        let sealed = blocking(move || DigestList::load(&values)).await?;
        let keys = sealed.keys().chain(entries.keys());
        edited.extend(keys.filter(|it| is_of_mount_table(it)));
    }
    let check = prepare_check(ctx, "the store on the volume".to_owned(), edited)?;
    blocking(move || check(&mut entries.digests())).await
}

/// Refuses a store on this machine unless it has exactly the source's entries, with these edits.
pub(in crate::action) async fn check_written_store(
    ctx: &Context,
    store: &Path,
    edits: EntryEdits,
) -> Result<ExactCopy> {
    let (name, store) = (store.display().to_string(), store.to_owned());
    let check = prepare_check(ctx, name.clone(), edits.keys().cloned().collect())?;
    blocking(move || {
        if !edits.is_empty() {
            read_store(&store, |entries| check_edits(&name, entries, &edits))?;
        }
        read_store(&store, check)
    })
    .await
}

/// Refuses entries that lack one of the edits.
fn check_edits(name: &str, entries: &mut dyn DigestSource, edits: &EntryEdits) -> Result<()> {
    let (mut found, mut key) = (DigestList::default(), String::new());
    while let Some(digest) = entries.next_digest(&mut key)? {
        if edits.contains_key(&key) {
            found.push(&key, digest)?;
        }
    }
    for (key, value) in edits {
        let is_right = found.get(key) == value.as_deref().map(Digest::of);
        ensure!(
            is_right,
            "{name} does not have {key} as baoctl made it. {NEXT}"
        );
    }
    Ok(())
}

/// Refuses the snapshot to restore unless it has exactly the source's entries, with these edits.
///
/// A server checks the sums in a snapshot before it replaces its store with the entries.
pub(in crate::action) async fn check_converted_snapshot(
    ctx: &Context,
    path: &Path,
    edits: EntryEdits,
) -> Result<ExactCopy> {
    let (name, path) = (path.display().to_string(), path.to_owned());
    let check = prepare_check(ctx, name.clone(), edits.keys().cloned().collect())?;
    blocking(move || {
        let open = || SnapshotReader::open(&path).map(SnapshotDigests);
        if !edits.is_empty() {
            check_edits(&name, &mut open()?, &edits)?;
        }
        check(&mut open()?)
    })
    .await
}

/// Returns the test for the keys that a copy must have as the source has them.
pub(in crate::action) fn choose_compared(ctx: &Context) -> Result<impl Fn(&str) -> bool + use<>> {
    let filter = ctx.fact::<Source>()?.entry_filter();
    let has_keyring = ctx.fact::<SealedCopy>()?.grafted;
    Ok(move |key: &str| filter.keeps(key) && !(has_keyring && key == RAFT_TLS))
}

/// Returns the comparison with the source but for the `edited` keys, for a thread that may block.
fn prepare_check(
    ctx: &Context,
    name: String,
    edited: BTreeSet<String>,
) -> Result<impl FnOnce(&mut dyn DigestSource) -> Result<ExactCopy> + use<>> {
    let (files, copied) = (SealedCopyFiles::of(ctx), ctx.fact::<SealedCopy>()?);
    let is_copied = choose_compared(ctx)?;
    let compared = move |key: &str| is_copied(key) && !edited.contains(key);
    let mounts = mount_paths(&ctx.find::<Configuration>().unwrap_or_default());
    Ok(move |found: &mut dyn DigestSource| {
        let mut compare = || {
            if copied.manifest_digest.is_some()
                && let Some(key) = find_unconverted(&files, &compared)?
            {
                bail!("{name} differs from the sealed source: {key} is missing. {NEXT}");
            }
            let mut source = DigestReader::open(&files.values)?;
            let changes = Changes::find(&mut source, found, &mounts, &compared)?;
            ensure!(
                changes.by_mount.is_empty(),
                "{name} differs from the sealed source: {changes}. {NEXT}"
            );
            let entries = changes.identical;
            Ok(ExactCopy { entries })
        };
        // The defect may be in these files. The next attempt makes them again.
        compare().inspect_err(|_| drop(remove_file(&files.snapshot)))
    })
}

/// Finds an entry that the conversion dropped: only the manifest, made beside the data, has it.
fn find_unconverted(
    files: &SealedCopyFiles,
    compared: &dyn Fn(&str) -> bool,
) -> Result<Option<String>> {
    let (mut manifest, mut values) = (
        DigestReader::open(&files.manifest)?,
        DigestReader::open(&files.values)?,
    );
    let mut dropped = None;
    merge_digests(&mut manifest, &mut values, &mut |key, file, value| {
        // A server reads neither an empty file nor half of a write.
        let is_entry = file.is_some_and(|it| it.bytes > 0) && !key.ends_with(TEMP_SUFFIX);
        if is_entry && value.is_none() && compared(key) {
            dropped.get_or_insert_with(|| key.to_owned());
        }
    })?;
    Ok(dropped)
}

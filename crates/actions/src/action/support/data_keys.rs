//! The keys that encrypt the data, opened with the old unseal shares.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::action::prelude::*;
use baoctl_storage::SnapshotReader;
use baoctl_storage::barrier::offline::{EntryEdits, StoredCopy};
use baoctl_storage::barrier::{Barrier, KEYRING, ROOT_KEY, UNSEAL_KEYS};

/// Returns a fingerprint of each data key by its term, salted with the run's id.
///
/// Empty if this tool cannot read the keyring, which says nothing about the shares.
pub async fn data_key_fingerprints(
    ctx: &Context,
    old: &Keys,
    snapshot: PathBuf,
) -> Result<BTreeMap<u32, String>> {
    if old.shares.is_empty() {
        return Ok(BTreeMap::new());
    }
    let threshold = ctx.fact::<Source>()?.threshold as usize;
    let shares = old.decode_shares();
    let entries = blocking(move || -> Result<_> {
        let mut entries = BTreeMap::new();
        SnapshotReader::open(&snapshot)?.for_each(|key, value| {
            if [UNSEAL_KEYS, KEYRING].contains(&key) {
                entries.insert(key.to_owned(), value.to_vec());
            }
            Ok(())
        })?;
        Ok(entries)
    })
    .await?;
    let entry = |key| entries.get(key).map_or_default(Vec::as_slice);
    let barrier = Barrier::open(&shares, threshold, entry(UNSEAL_KEYS), entry(KEYRING));
    let found = barrier.map(|barrier| barrier.fingerprints(ctx.run.as_bytes()));
    Ok(found.unwrap_or_else(|error| {
        ctx.note(Level::Detail, format!("cannot read the data keys: {error}"));
        BTreeMap::new()
    }))
}

/// Returns the edits without which child namespaces of this copy would break on Raft.
pub(in crate::action) async fn split_mount_tables(
    ctx: &Context,
    copy: StoredCopy,
) -> Result<EntryEdits> {
    // A snapshot has rows already.
    if ctx.fact::<Source>()?.namespaces == 0
        || ctx.find::<Snapshot>().is_some()
        || ctx.origin().is_on_raft()
    {
        return Ok(EntryEdits::new());
    }
    let shares = ctx.find_source_keys().await?.decode_shares();
    blocking(move || copy.open(&shares)?.split_tables()).await
}

/// Returns true if a server writes all these entries when it saves its keyring.
pub fn is_keyring_resave(changed: &[&str]) -> bool {
    changed.iter().all(|key| [KEYRING, ROOT_KEY].contains(key))
}

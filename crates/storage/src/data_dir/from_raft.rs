//! Makes the files of a data directory from a Raft snapshot.

use std::path::Path;

use super::entry::encode;
use super::pack::append_file;
use crate::barrier::offline::{EntryEdits, OfflineError, Result, StoredCopy};
use crate::key::{key_to_path, split};
use crate::{Digest, DigestList, EntryFilter, StorageError};
use baoctl_core::files::{PrivateFile, file_error};

/// The tables that only a server on Raft uses, and the locks.
const OF_RAFT: [&str; 6] = [
    "core/initialize-lock",
    "core/leader",
    "core/lock",
    "core/migration",
    "core/raft",
    "raftchunking",
];

/// Returns the manifest of an edited snapshot's files, and archives those that `base` lacks.
pub fn archive_changes(
    snapshot: &StoredCopy,
    edits: &EntryEdits,
    base: &DigestList,
    to: &Path,
) -> Result<DigestList> {
    let failed = |error| StorageError::from(file_error("write", to)(error));
    let mut tar = tar::Builder::new(PrivateFile::create(to).map_err(StorageError::from)?);
    let (mut manifest, filter) = (DigestList::default(), EntryFilter::Without(OF_RAFT.into()));
    let mut add = |key: &str, value: &[u8]| -> Result<()> {
        let path = key_to_path(key).ok().filter(|_| is_usable(key));
        let path = path.ok_or_else(|| OfflineError::Unfit(key.to_owned()))?;
        let file = encode(value);
        let digest = Digest::of(&file);
        // The `tar` of BusyBox refuses an archive without a file.
        if base.get(key) != Some(digest) || manifest.is_empty() {
            append_file(&mut tar, path.as_ref(), &file).map_err(failed)?;
        }
        Ok(manifest.push(key, digest)?)
    };
    snapshot.for_each(|key, value| match edits.get(key) {
        None if filter.keeps(key) => add(key, value),
        _ => Ok(()),
    })?;
    for (key, value) in edits {
        value.iter().try_for_each(|value| add(key, value))?;
    }
    manifest.sort()?;
    let archive = tar.into_inner().map_err(failed)?;
    archive.publish().map_err(StorageError::from)?;
    Ok(manifest)
}

/// True if a server on file storage can read and write this key. It writes `_NAME.temp` first.
fn is_usable(key: &str) -> bool {
    !key.contains("..") && split(key).1.len() <= 249 && key.split('/').all(|it| it.len() <= 255)
}

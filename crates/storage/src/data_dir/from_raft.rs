//! Makes the files of a data directory from a Raft snapshot.

use std::collections::BTreeMap;
use std::path::Path;

use super::entry::encode;
use super::pack::append_file;
use crate::barrier::offline::{EntryEdits, OfflineError, Result, StoredCopy};
use crate::key::{key_to_path, split, strip_issuer_file, to_file_key};
use crate::shamir::Secret;
use crate::{Digest, DigestList, EntryFilter, StorageError};
use baoctl_core::files::{PrivateFile, file_error};

/// The most entries that a refusal names.
const MAX_NAMED: usize = 10;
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
///
/// `keys` serve only to name the secrets that fit into no file.
pub fn archive_changes(
    snapshot: &StoredCopy,
    keys: &[Secret],
    edits: &EntryEdits,
    base: &DigestList,
    to: &Path,
) -> Result<DigestList> {
    let failed = |error| StorageError::from(file_error("write", to)(error));
    let mut tar = tar::Builder::new(PrivateFile::create(to).map_err(StorageError::from)?);
    let (mut manifest, filter) = (DigestList::default(), EntryFilter::Without(OF_RAFT.into()));
    let mut add = |key: &str, value: &[u8]| -> Result<()> {
        let Some(path) = find_file(key) else {
            return Err(OfflineError::Unfit(name_unfit(snapshot, keys, &filter)?));
        };
        let file = encode(value);
        let digest = Digest::of(&file);
        // The `tar` of BusyBox refuses an archive without a file.
        if base.get(key) != Some(digest) || manifest.is_empty() {
            append_file(&mut tar, path.as_ref(), &file).map_err(failed)?;
        }
        Ok(manifest.push(key, digest)?)
    };
    // Two keys may have the file of an issuer. The server's own is the later one.
    let mut issuers = BTreeMap::new();
    snapshot.for_each(|key, value| match edits.get(key) {
        None if strip_issuer_file(to_file_key(key)).is_some() => {
            issuers.insert(to_file_key(key).to_owned(), value.to_vec());
            Ok(())
        }
        None if filter.keeps(key) => add(key, value),
        _ => Ok(()),
    })?;
    issuers
        .iter()
        .try_for_each(|(key, value)| add(key, value))?;
    for (key, value) in edits {
        value.iter().try_for_each(|value| add(key, value))?;
    }
    manifest.sort()?;
    let archive = tar.into_inner().map_err(failed)?;
    archive.publish().map_err(StorageError::from)?;
    Ok(manifest)
}

/// Returns the file of a key that a server on file storage can use. It writes `_NAME.temp` first.
fn find_file(key: &str) -> Option<String> {
    let is_usable = !key.contains("..")
        && split(key).1.len() <= 249
        && key.split('/').all(|it| it.len() <= 255);
    key_to_path(key).ok().filter(|_| is_usable)
}

/// Lists the entries that fit into no file, by the paths of clients as far as the keys open them.
fn name_unfit(snapshot: &StoredCopy, keys: &[Secret], filter: &EntryFilter) -> Result<String> {
    let (open, mut names, mut more) = (snapshot.open(keys).ok(), Vec::new(), 0);
    snapshot.for_each(|key, value| {
        if !filter.keeps(key) || find_file(key).is_some() {
            return Ok(());
        }
        if names.len() < MAX_NAMED {
            let name = open.as_ref().and_then(|it| it.name_entry(key, value));
            names.push(format!("{:?}", name.as_deref().unwrap_or(key)));
        } else {
            more += 1;
        }
        Ok(())
    })?;
    names.extend((more > 0).then(|| format!("and {more} more")));
    Ok(names.join(", "))
}

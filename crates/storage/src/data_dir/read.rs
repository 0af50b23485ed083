//! Reads a data directory from either source.

use std::sync::mpsc::sync_channel;
use std::thread;

use super::chunk::{Chunk, Detail};
use super::tarball::read_archive;
use super::types::{DataSource, DataSummary, Entry, ReadOptions, Skipped};
use super::walk::DirectoryReader;
use crate::digests::{Digest, DigestList};
use crate::error::{Result, StorageError};
use baoctl_core::model::Meter;

/// Reads every file of a data directory and passes it to `each`.
///
/// A directory is read in ascending order of the keys, an archive in its own order and without a
/// check for duplicate keys. `hash` requests the digest of each file besides that of its value.
pub fn read(
    source: DataSource<'_>,
    options: &ReadOptions,
    hash: bool,
    meter: &dyn Meter,
    each: &mut dyn FnMut(&Entry<'_>) -> Result<()>,
) -> Result<DataSummary> {
    let mut summary = DataSummary::default();
    let take = |chunk: Chunk| -> Result<()> {
        for entry in chunk.entries() {
            match entry.value {
                Ok((_, digest)) => {
                    summary.entries += 1;
                    summary.oversized.add_oversized(entry.key, digest.bytes);
                    add_child_namespace(&mut summary.child_namespaces, entry.key);
                }
                Err(reason) => summary.skipped.push(Skipped {
                    key: entry.key.to_owned(),
                    reason,
                }),
            }
            each(&entry)?;
        }
        chunk.count(meter);
        Ok(())
    };
    let detail = if hash { Detail::Digest } else { Detail::None };
    thread::scope(|scope| {
        let (out, chunks) = sync_channel(2);
        let reader = scope.spawn(move || {
            let mut send = |chunk: Chunk| out.send(chunk).map_err(|_| StorageError::cancelled());
            match source {
                DataSource::Directory(root) => {
                    DirectoryReader::new(root, options, detail).read(&mut send)
                }
                DataSource::Copy(copy) => copy.read(options, detail, &mut send),
                DataSource::Tar(stream) => read_archive(stream, options, detail, &mut send),
            }
        });
        chunks.into_iter().try_for_each(take)?;
        crate::join(reader)
    })?;
    Ok(summary)
}

/// Creates the manifest of a data directory: key, size and SHA-256 of each file.
///
/// It lists every file that is read, including empty ones and unfinished writes, which a conversion
/// skips. It omits files of a running server (`core/lock`), the migration lock, and files of
/// another storage backend.
pub fn create_manifest(
    source: DataSource<'_>,
    options: &ReadOptions,
    meter: &dyn Meter,
) -> Result<(DigestList, DataSummary)> {
    list_digests(source, options, true, meter, |entry| entry.file)
}

/// Returns the digests of all values as a sorted list.
pub fn entries(
    source: DataSource<'_>,
    options: &ReadOptions,
    meter: &dyn Meter,
) -> Result<(DigestList, DataSummary)> {
    let digest = |entry: &Entry<'_>| entry.value.ok().map(|(_, digest)| digest);
    list_digests(source, options, false, meter, digest)
}

fn list_digests(
    source: DataSource<'_>,
    options: &ReadOptions,
    hash: bool,
    meter: &dyn Meter,
    digest: impl Fn(&Entry<'_>) -> Option<Digest>,
) -> Result<(DigestList, DataSummary)> {
    let mut list = DigestList::default();
    let summary = read(source, options, hash, meter, &mut |entry| {
        digest(entry).map_or(Ok(()), |digest| list.push(entry.key, digest))
    })?;
    list.sort()?;
    Ok((list, summary))
}

/// Adds the child namespace of a key to a sorted list of ids.
///
/// The key is `namespaces/<id>/...` or `core/namespaces/<id>`.
pub(crate) fn add_child_namespace(ids: &mut Vec<String>, key: &str) {
    let rest = key
        .strip_prefix("namespaces/")
        .or_else(|| key.strip_prefix("core/namespaces/"));
    if let Some(id) = rest.and_then(|rest| rest.split('/').next())
        && let Err(index) = ids.binary_search_by(|known| known.as_str().cmp(id))
    {
        ids.insert(index, id.to_owned());
    }
}

//! Decoded files that are passed between threads.

use super::entry::decode;
use super::types::{Entry, ReadOptions, SkipReason, SourceState};
use crate::digests::Digest;
use crate::error::{DataFileProblem, Result, StorageError};
use crate::key::{MAX_VALUE_BYTES, TEMP_SUFFIX, key_to_path};
use baoctl_core::model::{Meter, Unit};

/// The size of a full chunk in bytes. It limits the memory for large values.
const FULL: usize = 1 << 19;

/// The files of a full chunk. It limits the memory for small and skipped ones.
const FULL_FILES: usize = 4096;

const LOCK: &str = "core/lock";
const MIGRATION: &str = "core/migration";

/// What is kept of each file besides its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    None,
    /// Its digest.
    Digest,
    /// Its digest and its bytes.
    Content,
    /// Its digest, and no value: a file that is not decoded takes half the time.
    OnlyDigest,
}

/// Files that are decoded into one buffer.
#[derive(Debug, Default)]
pub(super) struct Chunk {
    data: Vec<u8>,
    /// The files one after the other, with [`Detail::Content`].
    contents: Vec<u8>,
    files: Vec<FileRecord>,
    /// Bytes of the files that were read.
    pub bytes: u64,
}

#[derive(Debug)]
struct FileRecord {
    key: String,
    file: Option<Digest>,
    /// The digest of the value and its end in the buffer.
    value: Result<(Digest, usize), SkipReason>,
}

/// True if a top-level name does not belong to file storage.
pub(super) fn is_foreign(top: &str) -> bool {
    matches!(top, "vault.db" | "raft" | "file-aside" | "lost+found")
        || top.starts_with("raft-aside-")
        || top.starts_with(".baoctl")
}

/// True if a key holds the state of a running server instead of data.
pub(super) fn is_ignored(key: &str) -> bool {
    key == LOCK
}

/// True if a file is skipped without reading it.
pub(super) fn is_unfinished(key: &str, phase: SourceState) -> bool {
    phase == SourceState::Live && key.ends_with(TEMP_SUFFIX)
}

/// Refuses a file that is too large for an entry.
pub(super) const fn check_size(bytes: u64) -> Result<(), DataFileProblem> {
    if bytes > MAX_VALUE_BYTES {
        return Err(DataFileProblem::TooLarge(bytes));
    }
    Ok(())
}

impl Chunk {
    pub(super) fn is_full(&self) -> bool {
        self.data.len() + self.contents.len() >= FULL || self.files.len() >= FULL_FILES
    }

    /// Reports its files as progress.
    pub(super) fn count(&self, meter: &dyn Meter) {
        meter.advance(Unit::Entries, self.files.len() as u64);
        meter.advance(Unit::Bytes, self.bytes);
    }

    /// Adds a file that is not read.
    pub(super) fn skip(&mut self, key: String, reason: SkipReason) {
        self.files.push(FileRecord {
            key,
            file: None,
            value: Err(reason),
        });
    }

    /// Adds a file, and decides by its contents whether it is an entry.
    pub(super) fn add(
        &mut self,
        key: String,
        content: &[u8],
        options: &ReadOptions,
        detail: Detail,
    ) -> Result<()> {
        let at = |problem| {
            let path = key_to_path(&key).unwrap_or_else(|_| key.clone());
            StorageError::data_file(path, problem)
        };
        self.bytes += content.len() as u64;
        let start = self.data.len();
        let value = if content.is_empty() {
            Err(SkipReason::Empty)
        } else if key == MIGRATION {
            if options.migration_lock.as_deref() != Some(content) {
                return Err(at(DataFileProblem::ForeignMigration));
            }
            self.skip(key, SkipReason::MigrationLock);
            return Ok(());
        } else if detail == Detail::OnlyDigest {
            Ok((Digest::of(&[]), start))
        } else {
            match decode(content, &mut self.data) {
                Ok(()) => Ok((Digest::of(&self.data[start..]), self.data.len())),
                Err(_) if key.ends_with(TEMP_SUFFIX) => Err(SkipReason::TemporaryUnreadable),
                Err(problem) => return Err(at(problem)),
            }
        };
        let file = (detail != Detail::None).then(|| Digest::of(content));
        if detail == Detail::Content {
            self.contents.extend_from_slice(content);
        }
        self.files.push(FileRecord { key, file, value });
        Ok(())
    }

    /// Returns key, digest and bytes of the files that were read with [`Detail::Content`].
    pub(super) fn contents(&self) -> impl Iterator<Item = (&str, Digest, &[u8])> {
        let mut rest = self.contents.as_slice();
        self.files.iter().filter_map(move |file| {
            let content = rest.split_off(..usize::try_from(file.file?.bytes).ok()?)?;
            Some((file.key.as_str(), file.file?, content))
        })
    }

    /// Returns the files in the order in which they were added.
    pub(super) fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let mut start = 0;
        self.files.iter().map(move |file| Entry {
            key: &file.key,
            file: file.file,
            value: file.value.map(|(digest, end)| {
                let value = &self.data[start..end];
                start = end;
                (value, digest)
            }),
        })
    }
}

//! Sorts entries by key, with their values in a temporary file.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::digests::Digest;
use super::error::{Result, StorageError};
use super::key_index::KeyIndex;
use baoctl_core::files::file_error;

/// Each value follows its length (8 bytes, little-endian) and SHA-256.
const HEADER: usize = 40;
/// Reading ahead helps only if the entries were added in order.
const READ_AHEAD: usize = 1 << 18;
const READ_ONE: usize = 1 << 12;

/// Collects entries. Only the keys stay in memory.
pub(crate) struct ExternalSorter {
    file: BufWriter<File>,
    directory: PathBuf,
    offset: u64,
    keys: KeyIndex<u64>,
}

impl ExternalSorter {
    pub(crate) fn create(directory: &Path) -> Result<Self> {
        let file = tempfile::tempfile_in(directory)
            .map_err(file_error("make a temporary file in", directory))?;
        Ok(Self {
            file: BufWriter::with_capacity(1 << 20, file),
            directory: directory.to_owned(),
            offset: 0,
            keys: KeyIndex::default(),
        })
    }

    pub(crate) fn push(&mut self, key: &str, value: &[u8], digest: Digest) -> Result<()> {
        self.keys.push(key, self.offset)?;
        self.file
            .write_all(&digest.bytes.to_le_bytes())
            .and_then(|()| self.file.write_all(&digest.sha256))
            .and_then(|()| self.file.write_all(value))
            .map_err(file_error("write a temporary file in", &self.directory))?;
        self.offset += (HEADER + value.len()) as u64;
        Ok(())
    }

    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// Sorts the entries and makes them readable.
    pub(crate) fn sorted(mut self) -> Result<Sorted> {
        let is_in_order = self.keys.is_sorted();
        let read_ahead = if is_in_order { READ_AHEAD } else { READ_ONE };
        self.keys.sort()?;
        let directory = self.directory;
        let failed = file_error("write a temporary file in", &directory);
        let file = self.file.into_inner();
        Ok(Sorted {
            file: file.map_err(|error| failed(error.into_error()))?,
            directory,
            keys: self.keys,
            next: 0,
            end: self.offset,
            window: Vec::new(),
            window_at: 0,
            read_ahead,
        })
    }
}

/// The entries of an [`ExternalSorter`] in ascending order of their keys.
pub(crate) struct Sorted {
    file: File,
    directory: PathBuf,
    keys: KeyIndex<u64>,
    next: usize,
    end: u64,
    window: Vec<u8>,
    window_at: u64,
    read_ahead: usize,
}

impl Sorted {
    /// Stores the next key in `key` and returns its digest and value.
    pub(crate) fn next(&mut self, key: &mut String) -> Result<Option<(Digest, &[u8])>> {
        let Some(offset) = self.keys.at(self.next, key) else {
            return Ok(None);
        };
        self.next += 1;
        let start = self.fill(offset, HEADER)?;
        let (length, sha256) = self.window[start..start + HEADER].split_at(8);
        let bytes = u64::from_le_bytes(length.try_into().unwrap_or_default());
        let sha256 = sha256.try_into().unwrap_or_default();
        let length = usize::try_from(bytes).map_err(|_| StorageError::TooManyKeys)?;
        let start = self.fill(offset + HEADER as u64, length)?;
        let value = &self.window[start..start + length];
        Ok(Some((Digest { bytes, sha256 }, value)))
    }

    /// Buffers `length` bytes at `offset` and returns their position in the buffer.
    fn fill(&mut self, offset: u64, length: usize) -> Result<usize> {
        let within = offset
            .checked_sub(self.window_at)
            .and_then(|within| usize::try_from(within).ok());
        if let Some(start) = within.filter(|start| start + length <= self.window.len()) {
            return Ok(start);
        }
        let rest = usize::try_from(self.end - offset).unwrap_or(usize::MAX);
        self.window.resize(length.max(self.read_ahead).min(rest), 0);
        self.window_at = offset;
        self.file
            .read_exact_at(&mut self.window, offset)
            .map_err(file_error("read a temporary file in", &self.directory))?;
        Ok(0)
    }
}

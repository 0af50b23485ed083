//! Turns the members of an archive into entries.

use std::io;

use super::chunk::{Chunk, Detail, check_size, is_foreign, is_ignored, is_unfinished};
use super::types::{ReadOptions, SkipReason};
use crate::error::{DataFileProblem, Result, StorageError};
use crate::key::path_to_key;

/// A member of an archive that is no directory.
pub struct Member<'a> {
    pub path: &'a [u8],
    /// Its kind, unless it is a file.
    pub special: Option<&'static str>,
    pub size: u64,
    /// Its offset in the archive, and its number from 1.
    pub position: (u64, u64),
    /// Writes its contents, up to a number of bytes. It can be called once.
    pub copy: &'a mut dyn FnMut(&mut dyn io::Write, u64) -> io::Result<u64>,
}

pub type MemberVisitor<'a> = &'a mut dyn FnMut(Member<'_>) -> Result<()>;

/// Returns a member's path without `./` or `/` in front.
pub(super) fn strip_start(mut path: &[u8]) -> &[u8] {
    while let Some(rest) = path.strip_prefix(b"./").or(path.strip_prefix(b"/")) {
        path = rest;
    }
    path
}

/// Collects members in chunks.
pub(super) struct MemberReader<'a> {
    options: &'a ReadOptions,
    detail: Detail,
    each: &'a mut dyn FnMut(Chunk) -> Result<()>,
    chunk: Chunk,
    buffer: Vec<u8>,
    /// The last name that was left out: a directory is named once.
    left_out: Vec<u8>,
}

impl<'a> MemberReader<'a> {
    pub(super) fn new(
        options: &'a ReadOptions,
        detail: Detail,
        each: &'a mut dyn FnMut(Chunk) -> Result<()>,
    ) -> Self {
        Self {
            options,
            detail,
            each,
            chunk: Chunk::default(),
            buffer: Vec::new(),
            left_out: Vec::new(),
        }
    }

    /// Names a file or directory that is not read.
    pub(super) fn leave_out(&mut self, path: &[u8]) -> Result<()> {
        let name = String::from_utf8_lossy(path);
        if self.left_out != path && !is_foreign(name.trim_end_matches('/')) {
            path.clone_into(&mut self.left_out);
            self.chunk.skip(name.into_owned(), SkipReason::Unknown);
        }
        self.pass_on_if_full()
    }

    /// Adds a member by its path in the data directory.
    #[expect(clippy::needless_pass_by_value, reason = "it can be read once")]
    pub(super) fn add(&mut self, path: &[u8], member: Member<'_>) -> Result<()> {
        let refuse = |problem| StorageError::data_file(String::from_utf8_lossy(path), problem);
        let name = std::str::from_utf8(path).map_err(|_| refuse(DataFileProblem::NotUtf8))?;
        if is_foreign(name.split('/').next().unwrap_or_default()) {
            return Ok(());
        }
        if let Some(kind) = member.special {
            return Err(refuse(DataFileProblem::NotAFile(kind)));
        }
        match path_to_key(name)? {
            None => self.chunk.skip(name.to_owned(), SkipReason::Unknown),
            Some(key) if is_ignored(&key) => {}
            Some(key) if is_unfinished(&key, self.options.phase) => {
                self.chunk.skip(key, SkipReason::Temporary);
            }
            Some(key) => {
                let (size, (offset, files)) = (member.size, member.position);
                let broken = |problem| StorageError::broken(problem, offset, files);
                check_size(size).map_err(refuse)?;
                self.buffer.clear();
                let read =
                    (member.copy)(&mut self.buffer, u64::MAX).map_err(|error| {
                        match error.kind() {
                            io::ErrorKind::Unsupported => {
                                refuse(DataFileProblem::NoCopy(error.to_string()))
                            }
                            _ => broken(error.to_string()),
                        }
                    })?;
                if read != size {
                    return Err(broken(format!("{key} has {read} of {size} bytes")));
                }
                self.chunk
                    .add(key, &self.buffer, self.options, self.detail)?;
            }
        }
        self.pass_on_if_full()
    }

    fn pass_on_if_full(&mut self) -> Result<()> {
        if self.chunk.is_full() {
            (self.each)(std::mem::take(&mut self.chunk))?;
        }
        Ok(())
    }

    /// Passes on the last chunk.
    pub(super) fn finish(self) -> Result<()> {
        (self.each)(self.chunk)
    }
}

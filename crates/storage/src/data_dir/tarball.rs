//! Reads an archive of a data directory, which may be truncated anywhere.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};

use super::chunk::{Chunk, Detail};
use super::members::{Member, MemberReader, MemberVisitor, strip_start};
use super::types::ReadOptions;
use crate::error::{Result, StorageError};

const BLOCK: usize = 512;
/// Bytes of the headers of one member. The `tar` crate keeps them in memory.
const MAX_HEADERS: u64 = 1 << 20;

/// The bytes of an archive.
pub(super) enum TarInput<'a> {
    /// Members that are left out are not even read.
    File(BufReader<File>),
    Stream(BufReader<Box<dyn Read + 'a>>),
}

impl<'a> TarInput<'a> {
    pub(super) fn stream(stream: impl Read + 'a) -> Self {
        Self::Stream(BufReader::with_capacity(1 << 18, Box::new(stream)))
    }
}

impl Read for TarInput<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::File(file) => file.read(into),
            Self::Stream(stream) => stream.read(into),
        }
    }
}

/// Counts bytes and remembers whether the end was reached: the `tar` crate accepts a truncated
/// stream.
struct Counted<'a> {
    inner: TarInput<'a>,
    offset: u64,
    ended: bool,
    /// The offset before which the next member's contents must begin.
    limit: &'a Cell<u64>,
}

impl Read for Counted<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.offset > self.limit.get() {
            return Err(io::Error::other(
                "the header of a file is larger than the limit of 1 MiB",
            ));
        }
        let read = self.inner.read(into)?;
        self.offset += read as u64;
        self.ended |= read == 0 && !into.is_empty();
        Ok(read)
    }
}

impl Seek for Counted<'_> {
    /// Skips forwards, which is all that the `tar` crate does.
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let SeekFrom::Current(bytes @ 0..) = to else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        let length = bytes.unsigned_abs();
        match &mut self.inner {
            TarInput::File(file) => file.seek_relative(bytes)?,
            TarInput::Stream(stream) => {
                if io::copy(&mut stream.take(length), &mut io::sink())? < length {
                    return Err(io::Error::other("it ends within a file"));
                }
            }
        }
        self.offset += length;
        Ok(self.offset)
    }
}

/// Reads the files of an archive in its own order.
pub(super) fn read_archive(
    stream: impl Read,
    options: &ReadOptions,
    detail: Detail,
    each: &mut dyn FnMut(Chunk) -> Result<()>,
) -> Result<()> {
    let mut reader = MemberReader::new(options, detail, each);
    for_each(TarInput::stream(stream), &mut |member| {
        reader.add(member.path, member)
    })?;
    reader.finish()
}

/// Calls `each` with every member that is no directory, and checks the end of the archive.
pub(super) fn for_each(input: TarInput<'_>, each: MemberVisitor<'_>) -> Result<()> {
    let limit = Cell::new(MAX_HEADERS);
    let mut archive = tar::Archive::new(Counted {
        inner: input,
        offset: 0,
        ended: false,
        limit: &limit,
    });
    let (mut offset, mut files) = (0, 0);
    let broken = |error: &io::Error, offset, files| {
        // Such an error quotes the header, which may be any bytes.
        if error.to_string().starts_with("numeric field") {
            return StorageError::broken("a header is damaged", offset, files);
        }
        StorageError::broken(error, offset, files)
    };
    let members = archive.entries_with_seek();
    for member in members.map_err(|it| broken(&it, 0, 0))? {
        let mut member = member.map_err(|it| broken(&it, offset, files))?;
        let (kind, size) = (member.header().entry_type(), member.size());
        offset = member.raw_file_position();
        limit.set(offset.saturating_add(size).saturating_add(MAX_HEADERS));
        // `git archive` begins with a header for all members.
        if kind.is_dir() || kind.is_pax_global_extensions() {
            continue;
        }
        files += 1;
        let path = member.path_bytes().into_owned();
        each(Member {
            path: strip_start(&path),
            special: match kind {
                _ if kind.is_file() || kind.is_contiguous() || kind.is_gnu_sparse() => None,
                _ if kind.is_symlink() => Some("symbolic link"),
                _ if kind.is_hard_link() => Some("hard link"),
                _ => Some("special file"),
            },
            size,
            position: (offset, files),
            copy: &mut |into, most| io::copy(&mut (&mut member).take(most), into),
        })?;
    }
    limit.set(u64::MAX);
    check_end(archive.into_inner(), files)
}

/// Checks the end marker and that only zeros follow.
///
/// The archive stopped at its end or at a first zero block, so a second
/// one must follow.
fn check_end(mut stream: Counted<'_>, files: u64) -> Result<()> {
    let fail = |problem: &str, offset| Err(StorageError::broken(problem, offset, files));
    if stream.ended {
        return fail("it ends without the end-of-archive marker", stream.offset);
    }
    let mut after = 0;
    let mut buffer = [0; 16 * BLOCK];
    loop {
        let offset = stream.offset;
        let read = match stream.read(&mut buffer) {
            Ok(0) => break,
            Ok(read) => read,
            Err(failure) if failure.kind() == io::ErrorKind::Interrupted => continue,
            Err(failure) => return fail(&failure.to_string(), offset),
        };
        if buffer[..read].iter().any(|byte| *byte != 0) {
            return fail("data after the end-of-archive marker", offset);
        }
        after += read;
    }
    if after < BLOCK {
        return fail("its end-of-archive marker is truncated", stream.offset);
    }
    Ok(())
}

//! Reads the members of a snapshot: plain USTAR without any extension, up to the last byte.

use std::io::{self, BufRead, BufReader, Read};

use flate2::bufread::GzDecoder;

use crate::data_dir::has_checksum;
use crate::error::{Result, StorageError};

const BLOCK: usize = 512;
const BLOCK64: u64 = 512;

/// Reads a gzip of a tar member by member.
pub(super) struct TarReader<R: Read> {
    gzip: BufReader<GzDecoder<BufReader<R>>>,
    offset: u64,
    /// Unread bytes of the current member, without padding.
    left: u64,
    padding: u64,
    part: String,
    /// The time in the last header, in seconds since 1970.
    pub(super) modified: u64,
}

impl<R: Read> TarReader<R> {
    pub(super) fn new(stream: R) -> Self {
        let gzip = GzDecoder::new(BufReader::with_capacity(1 << 18, stream));
        Self {
            gzip: BufReader::with_capacity(1 << 16, gzip),
            offset: 0,
            left: 0,
            padding: 0,
            part: "first header".to_owned(),
            modified: 0,
        }
    }

    pub(super) fn error(&self, problem: impl Into<String>) -> StorageError {
        StorageError::Archive {
            part: self.part.clone(),
            offset: self.offset,
            problem: problem.into(),
        }
    }

    fn failed(&self, error: &io::Error) -> StorageError {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => self.error("the archive is truncated"),
            io::ErrorKind::InvalidInput | io::ErrorKind::InvalidData => {
                self.error(format!("the gzip is damaged: {error}"))
            }
            _ => self.error(format!("reading failed: {error}")),
        }
    }

    /// Returns name and size of the next member, or `None` at the end. The current one must have
    /// been read.
    pub(super) fn next(&mut self) -> Result<Option<(String, u64)>> {
        self.skip_padding()?;
        "next header".clone_into(&mut self.part);
        let start = self.offset;
        let mut block = [0; BLOCK];
        self.read_exact(&mut block)?;
        if block == [0; BLOCK] {
            self.check_end()?;
            return Ok(None);
        }
        self.offset = start;
        let header = tar::Header::from_byte_slice(&block);
        if !has_checksum(&block) {
            return Err(self.error("the tar header's checksum is wrong"));
        }
        if header.as_ustar().is_none() || !header.entry_type().is_file() {
            return Err(self.error("not the USTAR header of a plain file"));
        }
        let name = String::from_utf8_lossy(&header.path_bytes()).into_owned();
        let size = header
            .entry_size()
            .map_err(|error| self.error(format!("the size of {name}: {error}")))?;
        self.offset = start + BLOCK64;
        self.part.clone_from(&name);
        self.modified = header.mtime().unwrap_or_default();
        self.left = size;
        self.padding = size.wrapping_neg() % BLOCK64;
        Ok(Some((name, size)))
    }

    /// Returns the buffered part of the current member; empty at its end.
    pub(super) fn chunk(&mut self) -> Result<&[u8]> {
        if self.left == 0 {
            return Ok(&[]);
        }
        // Filled first and borrowed afterwards, so that the error can borrow.
        fill(&mut self.gzip).map_err(|error| self.failed(&error))?;
        if self.gzip.buffer().is_empty() {
            return Err(self.error("the archive is truncated"));
        }
        let most = usize::try_from(self.left).unwrap_or(usize::MAX);
        let buffer = self.gzip.buffer();
        Ok(&buffer[..buffer.len().min(most)])
    }

    pub(super) fn consume(&mut self, bytes: usize) {
        self.gzip.consume(bytes);
        self.offset += bytes as u64;
        self.left -= bytes as u64;
    }

    /// Returns the whole current member, which may have at most `most` bytes.
    pub(super) fn read_all(&mut self, most: u64) -> Result<Vec<u8>> {
        let left = self.left;
        if left > most {
            let problem = format!("it has {left} bytes, more than the limit of {most}");
            return Err(self.error(problem));
        }
        let mut content = Vec::new();
        loop {
            let chunk = self.chunk()?;
            if chunk.is_empty() {
                return Ok(content);
            }
            content.extend_from_slice(chunk);
            let taken = chunk.len();
            self.consume(taken);
        }
    }

    fn read_exact(&mut self, into: &mut [u8]) -> Result<()> {
        self.gzip.read_exact(into).map_err(|it| self.failed(&it))?;
        self.offset += into.len() as u64;
        Ok(())
    }

    fn skip_padding(&mut self) -> Result<()> {
        let mut block = [0; BLOCK];
        let padding = usize::try_from(self.padding).unwrap_or(BLOCK);
        self.padding = 0;
        self.read_exact(&mut block[..padding])?;
        if block.iter().any(|byte| *byte != 0) {
            return Err(self.error("its padding is not zero"));
        }
        Ok(())
    }

    /// Checks the end of the archive.
    ///
    /// The end marker needs a second block, only zeros may follow it, and nothing may follow the
    /// gzip.
    fn check_end(&mut self) -> Result<()> {
        "end marker".clone_into(&mut self.part);
        let mut block = [0; BLOCK];
        self.read_exact(&mut block)?;
        if block != [0; BLOCK] {
            return Err(self.error("the second block of the end marker is missing"));
        }
        loop {
            fill(&mut self.gzip).map_err(|error| self.failed(&error))?;
            let buffer = self.gzip.buffer();
            if buffer.iter().any(|byte| *byte != 0) {
                return Err(self.error("data after the end marker"));
            }
            if buffer.is_empty() {
                break;
            }
            let read = buffer.len();
            self.offset += read as u64;
            self.gzip.consume(read);
        }
        fill(self.gzip.get_mut().get_mut()).map_err(|error| self.failed(&error))?;
        if !self.gzip.get_ref().get_ref().buffer().is_empty() {
            return Err(self.error("data after the end of the gzip"));
        }
        Ok(())
    }
}

fn fill(reader: &mut impl BufRead) -> io::Result<()> {
    loop {
        match reader.fill_buf() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            done => return done.map(|_| ()),
        }
    }
}

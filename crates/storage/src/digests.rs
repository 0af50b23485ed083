//! Sorted lists of key, length and SHA-256: manifests of a data directory, and the values of a
//! snapshot.
//!
//! The text form has one line per key, `<sha256 in hex>  <bytes>  <key>`, in ascending order of the
//! keys' bytes, and a last line `# <number> entries`, which reveals a truncated list. Like
//! `sha256sum` it writes a backslash, line feed or carriage return in a key as `\\`, `\n` or `\r`.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;

use aws_lc_rs::digest::SHA256;

use super::error::{Result, StorageError};
use super::key_index::KeyIndex;
use super::snapshot::merge_digests;
use baoctl_core::files::{HashingWriter, PrivateFile, file_error};

/// Length and SHA-256 of a file or a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Digest {
    /// Length in bytes.
    pub bytes: u64,
    /// SHA-256 of the bytes.
    pub sha256: [u8; 32],
}

impl Digest {
    /// Computes the digest of `content`.
    pub fn of(content: &[u8]) -> Self {
        // Unlike `sha2`, this has fast code for processors without SHA instructions too.
        let mut sha256 = [0; 32];
        sha256.copy_from_slice(aws_lc_rs::digest::digest(&SHA256, content).as_ref());
        let bytes = content.len() as u64;
        Self { bytes, sha256 }
    }
}

/// A source of keys and digests in ascending order.
pub trait DigestSource {
    /// Stores the next key in `key` and returns its digest, or `None` at the end.
    fn next_digest(&mut self, key: &mut String) -> Result<Option<Digest>>;
}

/// A list in memory.
///
/// An entry takes about 52 bytes besides its key, whose directory is shared with its neighbours.
pub type DigestList = KeyIndex<Digest>;

impl DigestList {
    /// Iterates over the list.
    pub fn digests(&self) -> DigestIter<'_> {
        DigestIter {
            list: self,
            next: 0,
        }
    }

    /// Iterates over the keys with their digests.
    pub fn entries(&self) -> impl Iterator<Item = (String, Digest)> {
        (0..self.len()).filter_map(|index| {
            let mut key = String::new();
            self.at(index, &mut key).map(|digest| (key, digest))
        })
    }

    /// Writes the text form and returns its SHA-256 in hex.
    pub fn write_to(&self, out: impl Write) -> io::Result<String> {
        let mut lines = DigestWriter::new(out);
        let mut key = String::new();
        for index in 0..self.len() {
            if let Some(digest) = self.at(index, &mut key) {
                lines.write_line(&key, digest)?;
            }
        }
        lines.finish()
    }

    /// Writes the text form to a private file and returns its SHA-256 in hex.
    pub fn save(&self, path: &Path) -> Result<String> {
        let mut file = PrivateFile::create(path)?;
        let written = self.write_to(&mut file);
        let digest = written.map_err(file_error("write", path))?;
        file.publish()?;
        Ok(digest)
    }

    /// Reads the text form.
    pub fn read_from(text: impl BufRead) -> Result<Self> {
        Self::collect(&mut DigestReader::new(text))
    }

    /// Reads a source to its end.
    pub fn collect(source: &mut dyn DigestSource) -> Result<Self> {
        let mut list = Self::default();
        let mut key = String::new();
        while let Some(digest) = source.next_digest(&mut key)? {
            list.push(&key, digest)?;
        }
        Ok(list)
    }

    /// Reads a file that [`save`](Self::save) wrote.
    pub fn load(path: &Path) -> Result<Self> {
        Self::collect(&mut DigestReader::open(path)?)
    }

    /// Returns the SHA-256 of the text form in hex.
    pub fn sha256(&self) -> String {
        // A sink does not fail.
        self.write_to(io::sink()).unwrap_or_default()
    }

    /// Describes the first differences between this list and a newer one of the same source.
    pub fn differences(&self, now: &Self, most: usize) -> Result<Vec<String>> {
        let mut found = Vec::new();
        let (mut older, mut newer) = (self.digests(), now.digests());
        merge_digests(&mut older, &mut newer, &mut |key, was, is| {
            found.push(match (was, is) {
                _ if was == is || found.len() >= most => return,
                (_, None) => format!("{key} is gone"),
                (None, _) => format!("{key} is new"),
                (Some(was), Some(is)) if was.bytes != is.bytes => {
                    format!("{key} had {} bytes, has {}", was.bytes, is.bytes)
                }
                _ => format!("{key} has other contents"),
            });
        })?;
        Ok(found)
    }
}

impl PartialEq for DigestList {
    fn eq(&self, other: &Self) -> bool {
        let (mut a, mut b) = (String::new(), String::new());
        self.len() == other.len()
            && (0..self.len())
                .all(|index| self.at(index, &mut a) == other.at(index, &mut b) && a == b)
    }
}

impl Eq for DigestList {}

/// An iterator over a [`DigestList`].
#[derive(Debug)]
pub struct DigestIter<'a> {
    list: &'a DigestList,
    next: usize,
}

impl DigestSource for DigestIter<'_> {
    fn next_digest(&mut self, key: &mut String) -> Result<Option<Digest>> {
        self.next += 1;
        Ok(self.list.at(self.next - 1, key))
    }
}

/// Writes the text form line by line.
pub struct DigestWriter<W> {
    out: HashingWriter<W>,
    entries: u64,
    line: Vec<u8>,
}

impl<W: Write> DigestWriter<W> {
    pub fn new(out: W) -> Self {
        Self {
            out: HashingWriter::new(out),
            entries: 0,
            line: Vec::new(),
        }
    }

    pub fn write_line(&mut self, key: &str, digest: Digest) -> io::Result<()> {
        let mut hexed = [0; 64];
        hex::encode_to_slice(digest.sha256, &mut hexed).map_err(io::Error::other)?;
        self.line.clear();
        self.line.extend_from_slice(&hexed);
        write!(self.line, "  {}  ", digest.bytes)?;
        if key.contains(['\\', '\n', '\r']) {
            let escaped = key.replace('\\', r"\\");
            let escaped = escaped.replace('\n', r"\n").replace('\r', r"\r");
            self.line.extend_from_slice(escaped.as_bytes());
        } else {
            self.line.extend_from_slice(key.as_bytes());
        }
        self.line.push(b'\n');
        self.entries += 1;
        self.out.write_all(&self.line)
    }

    /// Writes the last line and returns the SHA-256 of all lines in hex.
    pub fn finish(mut self) -> io::Result<String> {
        writeln!(self.out, "# {} entries", self.entries)?;
        self.out.finish().map(|(_, sha256)| sha256)
    }
}

/// Reads the text form line by line, and checks its order and completeness.
#[derive(Debug)]
pub struct DigestReader<R> {
    text: R,
    line: String,
    number: u64,
    last: String,
    finished: bool,
}

impl DigestReader<BufReader<File>> {
    /// Opens a file with the text form.
    pub fn open(path: &Path) -> Result<Self> {
        let file = File::open(path).map_err(file_error("open", path))?;
        Ok(Self::new(BufReader::with_capacity(1 << 18, file)))
    }
}

impl<R: BufRead> DigestReader<R> {
    /// Reads from `text`.
    pub fn new(text: R) -> Self {
        Self {
            text,
            line: String::new(),
            number: 0,
            last: String::new(),
            finished: false,
        }
    }

    fn error(&self, problem: impl Into<String>) -> StorageError {
        let (line, problem) = (self.number, problem.into());
        StorageError::List { line, problem }
    }

    fn read_line(&mut self) -> Result<bool> {
        self.number += 1;
        self.line.clear();
        match self.text.read_line(&mut self.line) {
            Ok(0) => Ok(false),
            Ok(_) if self.line.pop() == Some('\n') => Ok(true),
            Ok(_) => Err(self.error("the line is truncated")),
            Err(error) => Err(self.error(error.to_string())),
        }
    }
}

impl<R: BufRead> DigestSource for DigestReader<R> {
    fn next_digest(&mut self, key: &mut String) -> Result<Option<Digest>> {
        if self.finished {
            return Ok(None);
        }
        if !self.read_line()? {
            return Err(self.error("the list is truncated: its last line is missing"));
        }
        if let Some(count) = self.line.strip_prefix("# ") {
            let count = count.strip_suffix(" entries");
            if count.and_then(|it| it.parse().ok()) != Some(self.number - 1) {
                return Err(self.error("its last line does not give the number of lines before it"));
            }
            if self.read_line()? {
                return Err(self.error("more lines after the last"));
            }
            self.finished = true;
            return Ok(None);
        }
        let digest =
            parse(&self.line, key).ok_or_else(|| self.error("not `<sha256>  <bytes>  <key>`"))?;
        if self.number > 1 && self.last >= *key {
            return Err(self.error(format!("the key {key} is not above the one before it")));
        }
        self.last.clone_from(key);
        Ok(Some(digest))
    }
}

fn parse(line: &str, key: &mut String) -> Option<Digest> {
    let mut parts = line.splitn(3, "  ");
    let mut sha256 = [0; 32];
    hex::decode_to_slice(parts.next()?, &mut sha256).ok()?;
    let bytes = parts.next()?.parse().ok()?;
    key.clear();
    let text = parts.next()?;
    let (plain, escaped) = text.split_at(text.find('\\').unwrap_or(text.len()));
    key.push_str(plain);
    let mut letters = escaped.chars();
    while let Some(letter) = letters.next() {
        key.push(match letter {
            '\\' => match letters.next()? {
                '\\' => '\\',
                'n' => '\n',
                'r' => '\r',
                _ => return None,
            },
            letter => letter,
        });
    }
    Some(Digest { bytes, sha256 })
}

#[cfg(test)]
mod tests;

//! Reads and writes the messages of `state.bin`.

use std::io::Read;

use prost::encoding::encode_varint;
use prost::length_delimiter_len;

use super::members::TarReader;
use crate::error::{Result, StorageError};
use crate::key::{MAX_KEY_BYTES, MAX_VALUE_BYTES};
use baoctl_core::files::StreamHasher;

/// Tag of the key: field 1, length-delimited.
const KEY: u8 = 0x0a;
/// Tag of the value: field 2, length-delimited.
const VALUE: u8 = 0x12;

/// Appends the message of one entry. As in protobuf, an empty value is omitted.
pub(super) fn put_entry(key: &str, value: &[u8], into: &mut Vec<u8>) {
    encode_varint(message_length(key.len(), value.len()) as u64, into);
    put_field(KEY, key.as_bytes(), into);
    if !value.is_empty() {
        put_field(VALUE, value, into);
    }
}

/// Returns the encoded length of an entry, given the lengths of key and value.
pub(crate) fn entry_length(key: usize, value: usize) -> usize {
    let message = message_length(key, value);
    length_delimiter_len(message) + message
}

fn message_length(key: usize, value: usize) -> usize {
    let field = |length: usize| 1 + length_delimiter_len(length) + length;
    field(key) + if value == 0 { 0 } else { field(value) }
}

fn put_field(tag: u8, content: &[u8], into: &mut Vec<u8>) {
    into.push(tag);
    encode_varint(content.len() as u64, into);
    into.extend_from_slice(content);
}

/// Reads messages, and accepts only well-formed ones in strictly ascending order.
#[derive(Debug, Default)]
pub(super) struct StateReader {
    /// `None` if the checksum of the gzip has to do.
    hasher: Option<StreamHasher>,
    /// Offset in `state.bin`, and the start of the current entry.
    offset: u64,
    start: u64,
    size: u64,
    index: u64,
    key: String,
    last: String,
    value: Vec<u8>,
    key_read: bool,
}

impl StateReader {
    pub(super) fn new(size: u64, hashes: bool) -> Self {
        Self {
            hasher: hashes.then(StreamHasher::default),
            size,
            ..Self::default()
        }
    }

    pub(super) fn entries(&self) -> u64 {
        self.index
    }

    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// Returns the SHA-256 of all messages in hex, once.
    pub(super) fn take_sha256(&mut self) -> std::io::Result<Option<String>> {
        let hasher = self.hasher.as_mut().map(std::mem::take);
        hasher.map(StreamHasher::finish).transpose()
    }

    fn hash(&mut self, bytes: &[u8]) {
        if let Some(hasher) = &mut self.hasher {
            hasher.update(bytes);
        }
    }

    pub(super) fn entry(&self) -> (&str, &[u8]) {
        (&self.key, &self.value)
    }

    fn error(&self, problem: impl Into<String>) -> StorageError {
        StorageError::Entry {
            index: self.index,
            key: self.key_read.then(|| self.key.clone()),
            offset: self.start,
            problem: problem.into(),
        }
    }

    /// Reads the next message; returns false at the end.
    pub(super) fn advance<R: Read>(&mut self, from: &mut TarReader<R>) -> Result<bool> {
        if self.offset == self.size {
            return Ok(false);
        }
        self.start = self.offset;
        self.key_read = false;
        let end = self.length(from, self.size, "message")?;
        if self.varint(from, end)? != u64::from(KEY) {
            return Err(self.error("the first field is not the key"));
        }
        let key_end = self.length(from, end, "key")?;
        let key_bytes = key_end - self.offset;
        if key_bytes == 0 || key_bytes > MAX_KEY_BYTES as u64 {
            return Err(self.error(format!(
                "a key of {key_bytes} bytes; Raft storage accepts 1 to {MAX_KEY_BYTES}"
            )));
        }
        let mut key = std::mem::take(&mut self.last).into_bytes();
        std::mem::swap(&mut self.last, &mut self.key);
        key.clear();
        self.bytes(from, key_end, &mut key)?;
        self.key = String::from_utf8(key).map_err(|_| self.error("the key is not UTF-8"))?;
        self.key_read = true;
        if self.index > 0 && self.key <= self.last {
            let order = if self.key == self.last {
                "the same key as"
            } else {
                "not above"
            };
            return Err(self.error(format!("{order} the entry before it ({})", self.last)));
        }
        let mut value = std::mem::take(&mut self.value);
        value.clear();
        if self.offset < end {
            let tag = self.varint(from, end)?;
            if tag == u64::from(KEY) {
                return Err(self.error("two keys"));
            }
            if tag != u64::from(VALUE) {
                let problem = format!("unknown field {} of type {}", tag >> 3, tag & 7);
                return Err(self.error(problem));
            }
            let value_end = self.length(from, end, "value")?;
            self.bytes(from, value_end, &mut value)?;
            if self.offset < end {
                return Err(self.error("more than a key and a value"));
            }
        }
        self.value = value;
        self.index += 1;
        Ok(true)
    }

    /// Reads a length that must fit before `end`, and returns where its bytes end.
    fn length<R: Read>(&mut self, from: &mut TarReader<R>, end: u64, what: &str) -> Result<u64> {
        let length = self.varint(from, end)?;
        let left = end - self.offset;
        if length > left {
            return Err(self.error(format!("a {what} of {length} bytes, but only {left} left")));
        }
        Ok(self.offset + length)
    }

    fn varint<R: Read>(&mut self, from: &mut TarReader<R>, end: u64) -> Result<u64> {
        let mut value = 0_u64;
        for shift in (0..64).step_by(7) {
            let next = (self.offset != end).then(|| from.chunk()).transpose()?;
            let Some(&[byte, ..]) = next else {
                return Err(self.error("a number is truncated"));
            };
            self.hash(&[byte]);
            self.offset += 1;
            from.consume(1);
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                if (shift == 63 && byte > 1) || (shift > 0 && byte == 0) {
                    break;
                }
                return Ok(value);
            }
        }
        Err(self.error("a number is not a canonical varint"))
    }

    /// Appends the bytes before `end`. Memory grows with the received data, not with the claimed
    /// length.
    fn bytes<R: Read>(
        &mut self,
        from: &mut TarReader<R>,
        end: u64,
        into: &mut Vec<u8>,
    ) -> Result<()> {
        let start = self.offset;
        while self.offset < end {
            // A size that is only claimed shows as a truncation first.
            if end - start > MAX_VALUE_BYTES && self.offset - start > 1 << 20 {
                return Err(self.error("its value is larger than the limit of 256 MiB"));
            }
            let most = usize::try_from(end - self.offset).unwrap_or(usize::MAX);
            let chunk = from.chunk()?;
            let chunk = &chunk[..chunk.len().min(most)];
            if chunk.is_empty() {
                return Err(self.error("it is truncated"));
            }
            into.extend_from_slice(chunk);
            let taken = chunk.len();
            self.hash(chunk);
            self.offset += taken as u64;
            from.consume(taken);
        }
        Ok(())
    }
}

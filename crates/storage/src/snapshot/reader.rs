//! Reads a snapshot entry by entry and verifies it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use sha2::{Digest as _, Sha256};

use super::members::TarReader;
use super::meta::Meta;
use super::state::{StateReader, entry_length};
use crate::error::Result;
use baoctl_core::files::file_error;
use baoctl_core::model::{Meter, Unit};

const META: &str = "meta.json";
const STATE: &str = "state.bin";
const SUMS: &str = "SHA256SUMS";
const SEALED_SUMS: &str = "SHA256SUMS.sealed";

/// The maximum size of the small members in bytes; real ones are far smaller.
const SMALL: u64 = 1 << 20;

/// Reads the entries of a snapshot one by one.
///
/// The snapshot is verified only when [`next_entry`](Self::next_entry) has returned `None`: all
/// checksums, sizes and end markers are correct then, and [`meta`](Self::meta) is available.
pub struct SnapshotReader<R: Read> {
    archive: TarReader<R>,
    state: Option<StateReader>,
    meta: Option<Meta>,
    /// The contents of the members that were read, by name; empty for `state.bin`.
    members: BTreeMap<String, Vec<u8>>,
    finished: bool,
    hashes: bool,
}

impl<R: Read> std::fmt::Debug for SnapshotReader<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SnapshotReader after {} entries", self.entries())
    }
}

impl SnapshotReader<File> {
    /// Opens a snapshot file.
    pub fn open(path: &Path) -> Result<Self> {
        let file = File::open(path).map_err(file_error("open", path))?;
        Ok(Self::new(file))
    }

    /// Opens a file of the run that was verified before. The CRC-32 of its gzip shows later damage.
    pub(crate) fn open_again(path: &Path) -> Result<Self> {
        Ok(Self {
            hashes: false,
            ..Self::open(path)?
        })
    }
}

impl<R: Read> SnapshotReader<R> {
    /// Reads a snapshot from a stream, with its own buffer.
    pub fn new(stream: R) -> Self {
        Self {
            archive: TarReader::new(stream),
            state: None,
            meta: None,
            members: BTreeMap::new(),
            finished: false,
            hashes: true,
        }
    }

    /// Returns the next entry, or `None` when the whole snapshot is read and verified.
    pub fn next_entry(&mut self) -> Result<Option<(&str, &[u8])>> {
        while !self.finished {
            if let Some(state) = &mut self.state
                && state.advance(&mut self.archive)?
            {
                break;
            }
            self.read_member()?;
        }
        let entry = self.state.as_ref().map(StateReader::entry);
        Ok(entry.filter(|_| !self.finished))
    }

    /// Returns the next entry like [`next_entry`](Self::next_entry), and counts its bytes.
    ///
    /// The number of entries is unknown before the end, and would add to that of an earlier pass.
    pub fn next_counted(&mut self, meter: &dyn Meter) -> Result<Option<(&str, &[u8])>> {
        let Some((key, value)) = self.next_entry()? else {
            return Ok(None);
        };
        let length = entry_length(key.len(), value.len()) as u64;
        if self.entries() == 1 {
            meter.total(Unit::Bytes, self.state_bytes());
        }
        meter.advance(Unit::Bytes, length);
        Ok(self.state.as_ref().map(StateReader::entry))
    }

    /// Calls `each` with every key and value, then returns the metadata of the verified snapshot.
    pub fn for_each(mut self, mut each: impl FnMut(&str, &[u8]) -> Result<()>) -> Result<Meta> {
        while let Some((key, value)) = self.next_entry()? {
            each(key, value)?;
        }
        self.verified_meta()
    }

    /// Returns the metadata after the last entry.
    pub(super) fn verified_meta(&self) -> Result<Meta> {
        match &self.meta {
            Some(meta) if self.finished => Ok(meta.clone()),
            _ => Err(self.archive.error("it is not read to its end")),
        }
    }

    /// The metadata, once it was read.
    pub fn meta(&self) -> Option<&Meta> {
        self.meta.as_ref()
    }

    /// Returns the time at which a server has saved it. A copy of the file keeps that.
    pub fn saved_at(&self) -> Option<jiff::Timestamp> {
        let seconds = i64::try_from(self.archive.modified).ok();
        jiff::Timestamp::from_second(seconds.filter(|it| *it > 0)?).ok()
    }

    /// `SHA256SUMS`, once it was read.
    pub fn sums(&self) -> Option<&[u8]> {
        self.members.get(SUMS).map(Vec::as_slice)
    }

    /// `SHA256SUMS.sealed`, once it was read; only snapshots that a server saved have it.
    pub fn sealed_sums(&self) -> Option<&[u8]> {
        self.members.get(SEALED_SUMS).map(Vec::as_slice)
    }

    /// Number of entries read so far.
    pub fn entries(&self) -> u64 {
        self.state.as_ref().map_or(0, StateReader::entries)
    }

    /// Length of `state.bin` in bytes, once it was reached.
    pub fn state_bytes(&self) -> u64 {
        self.state.as_ref().map_or(0, StateReader::size)
    }

    fn read_member(&mut self) -> Result<()> {
        let Some((name, size)) = self.archive.next()? else {
            self.check_members().map_err(|it| self.archive.error(it))?;
            self.finished = true;
            return Ok(());
        };
        if ![META, STATE, SUMS, SEALED_SUMS].contains(&name.as_str()) {
            return Err(self.archive.error("unknown member"));
        }
        if self.members.contains_key(&name) {
            return Err(self.archive.error("the member occurs twice"));
        }
        let mut content = Vec::new();
        if name == STATE {
            self.state = Some(StateReader::new(size, self.hashes));
        } else {
            content = self.archive.read_all(SMALL)?;
        }
        if name == META {
            let meta = serde_json::from_slice(&content);
            self.meta = Some(meta.map_err(|error| self.archive.error(error.to_string()))?);
        }
        self.members.insert(name, content);
        Ok(())
    }

    /// Checks that all members exist and match each other.
    fn check_members(&mut self) -> Result<(), String> {
        let sums = self.members.get(SUMS);
        let (Some(meta), Some(state), Some(sums)) = (&self.meta, &mut self.state, sums) else {
            return Err(
                "a member is missing: a snapshot needs meta.json, state.bin and SHA256SUMS".into(),
            );
        };
        if meta.size != state.size() {
            let (expected, size) = (meta.size, state.size());
            let problem = format!("meta.json says {expected} bytes of state.bin, there are {size}");
            return Err(problem);
        }
        let mut unlisted = BTreeMap::from([
            (META, Some(hex::encode(Sha256::digest(&self.members[META])))),
            (STATE, state.take_sha256().map_err(|it| it.to_string())?),
        ]);
        for line in String::from_utf8_lossy(sums).lines() {
            let (sum, name) = line.split_once("  ").unwrap_or((line, ""));
            let problem = match unlisted.remove(name) {
                Some(Some(actual)) if actual != sum => {
                    format!("the SHA-256 of {name} is {actual}, SHA256SUMS says {sum:?}")
                }
                Some(_) => continue,
                None => format!("SHA256SUMS has an unexpected line: {line:?}"),
            };
            return Err(problem);
        }
        match unlisted.first_key_value() {
            Some((name, _)) => Err(format!("SHA256SUMS does not list {name}")),
            None => Ok(()),
        }
    }
}

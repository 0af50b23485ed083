//! Input and output types for reading a data directory.

use std::fmt;
use std::io::Read;
use std::path::Path;

use crate::bounded::{KeySize, TruncatedList};
use crate::digests::Digest;
use crate::key::TEMP_SUFFIX;

/// The location of a data directory.
pub enum DataSource<'a> {
    /// The directory in the `storage "file"` stanza of the server.
    Directory(&'a Path),
    /// An uncompressed tar archive of its contents; a leading `./` is ignored.
    Tar(Box<dyn Read + Send + 'a>),
    /// A copy as people keep it.
    Copy(&'a super::DataCopy),
}

/// The state of the server that owns a data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceState {
    /// The server runs: files change, and unfinished writes are skipped.
    Live,
    /// The server is sealed: nothing may change. A complete `_x.temp` is the entry `x.temp`, as the
    /// server lists it.
    Sealed,
}

/// Options of reading a data directory.
#[derive(Debug, Clone)]
pub struct ReadOptions {
    /// The state of the server.
    pub phase: SourceState,
    /// The contents of the migration lock that this run wrote. The lock is skipped; any other one
    /// is an error.
    pub migration_lock: Option<Vec<u8>>,
}

impl ReadOptions {
    /// Options without a migration lock.
    pub const fn new(phase: SourceState) -> Self {
        Self {
            phase,
            migration_lock: None,
        }
    }
}

/// One file, in the order of the source; a directory is read in ascending order of the keys.
#[derive(Debug)]
pub struct Entry<'a> {
    /// The storage key.
    pub key: &'a str,
    /// The digest of the file, if it was read and digests of files are requested.
    pub file: Option<Digest>,
    /// The decoded value and its digest, or the reason why it was skipped.
    pub value: Result<(&'a [u8], Digest), SkipReason>,
}

/// The reason why a file is not an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SkipReason {
    /// An empty file, which the server ignores.
    Empty,
    /// An unfinished write of a running server.
    Temporary,
    /// A write that was never finished.
    TemporaryUnreadable,
    /// Removed by the running server between listing and reading.
    Vanished,
    /// The migration lock of this run.
    MigrationLock,
    /// No server wrote it, for example an audit log. The key is its path.
    Unknown,
}

impl fmt::Display for SkipReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Empty => "it is empty, so the server ignores it",
            Self::Temporary | Self::TemporaryUnreadable => "an unfinished write",
            Self::Vanished => "the server removed it meanwhile",
            Self::MigrationLock => "the migration lock of this run",
            Self::Unknown => "no server wrote it",
        })
    }
}

/// A skipped file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Skipped {
    /// The key of the file.
    pub key: String,
    /// The reason.
    pub reason: SkipReason,
}

/// The contents of a data directory.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DataSummary {
    /// Number of entries.
    pub entries: u64,
    /// Skipped files.
    pub skipped: TruncatedList<Skipped>,
    /// Ids of child namespaces in ascending order.
    pub child_namespaces: Vec<String>,
    /// Entries above the default `max_entry_size` of Raft
    /// ([`MAX_ENTRY_BYTES`](crate::key::MAX_ENTRY_BYTES)).
    pub oversized: TruncatedList<KeySize>,
}

impl DataSummary {
    /// Names the empty files and those that no server wrote; `None` if there are none.
    pub fn describe_left_out(&self) -> Option<String> {
        let describe = |reason, what: &str| {
            let skipped = self.skipped.first.iter();
            let found = skipped.filter(|it| it.reason == reason && !it.key.ends_with(TEMP_SUFFIX));
            let mut names: Vec<&str> = found.map(|it| it.key.as_str()).collect();
            // The list is cut across all reasons, so it gives no count for one.
            let is_cut = self.skipped.total > self.skipped.first.len() as u64;
            let more = match names.len().saturating_sub(10) {
                _ if is_cut => ", and perhaps more".to_owned(),
                0 => String::new(),
                more => format!(", and {more} more"),
            };
            names.truncate(10);
            (!names.is_empty()).then(|| format!("left out {what}: {}{more}", names.join(", ")))
        };
        let parts = [
            describe(SkipReason::Empty, "the entries whose files are empty"),
            describe(SkipReason::Unknown, "what the server did not write"),
        ];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

//! The copy of the journal in the cluster. Another machine can resume the run from it.
//!
//! The copy has the same bytes as the file, checksums included.

use std::io::Write;
use std::path::Path;

use async_trait::async_trait;

use super::error::{Error, Result};
use super::file::{cut, is_torn_start, read_bytes};
use super::lock::Lock;
use super::scan::{Scan, Tail, scan, scan_run};
use super::state::State;
use crate::files::{self, file_error};

/// Why a call to the copy failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JournalCopyError {
    /// Another process has taken over the run: this one must not act any more.
    #[error("{holder} has taken over the run")]
    TakenOver {
        /// The other process, as far as it is known.
        holder: String,
    },
    /// The copy has records that the journal lacks: another process continued the run.
    #[error("the journal copy in the cluster has other records: {why}")]
    Diverged {
        /// The difference.
        why: String,
    },
    /// A part of the copy was removed.
    #[error("the journal copy in the cluster ends at byte {held}")]
    Truncated {
        /// The length of the copy in bytes.
        held: u64,
    },
    /// The copy is unreachable or refused the call. A push may have arrived.
    #[error("{why}")]
    Unavailable {
        /// Why.
        why: String,
    },
}

impl JournalCopyError {
    /// True when the run must stop: another try cannot help.
    pub const fn is_final(&self) -> bool {
        matches!(self, Self::TakenOver { .. } | Self::Diverged { .. })
    }
}

/// Stores a copy of the journal for one process at a time.
///
/// A call may be cancelled. Its effect is then unknown, and the next push starts at the same byte.
#[async_trait]
pub trait JournalCopy: Send + Sync {
    /// Appends `lines`, which the journal has from byte `at` to its end.
    ///
    /// Fails with [`JournalCopyError::Diverged`] when the copy has other or more bytes there, and
    /// with [`JournalCopyError::TakenOver`] when another process owns the run.
    async fn push(&self, at: u64, lines: &[u8]) -> std::result::Result<(), JournalCopyError>;

    /// Checks that this process still owns the run.
    async fn check(&self) -> std::result::Result<(), JournalCopyError>;

    /// Waits until another process takes over the run.
    async fn lost(&self) -> JournalCopyError {
        std::future::pending().await
    }
}

/// Reads the state of a run from the bytes of a copy.
pub fn parse_copy(bytes: &[u8]) -> Result<State> {
    Ok(scan_copy(bytes)?.state)
}

fn scan_copy(bytes: &[u8]) -> Result<Scan> {
    scan_run(Path::new("in the cluster"), bytes)
}

/// Adds the records of the copy that the journal at `path` (mode 0600) lacks. They are on disk on
/// return.
///
/// A torn last line of the copy is ignored. A file with other records is not changed.
pub fn restore_from_copy(path: &Path, copy: &[u8]) -> Result<()> {
    let copied = scan_copy(copy)?;
    let mut copy = copy[..copied.good].to_vec();
    if copied.tail == Tail::NoLineEnd {
        copy.push(b'\n');
    }
    let mut file = files::open_private(path)?;
    let _lock = Lock::take(&file, path)?;
    let bytes = read_bytes(&mut file, path)?;
    let there = scan(path, &bytes)?;
    if there.lines.is_empty() && !is_torn_start(&bytes) {
        return Err(Error::Exists(path.to_owned()));
    }
    let known = &bytes[..there.good];
    // The last line of the file may lack its line end.
    if known.starts_with(&copy[..copy.len() - 1]) {
        return Ok(());
    }
    let Some(more) = copy.strip_prefix(known) else {
        let both = known.iter().zip(&copy);
        let same = both.take_while(|(one, other)| one == other);
        return Err(Error::Diverged {
            path: path.to_owned(),
            same: same.filter(|(byte, _)| **byte == b'\n').count() as u64,
        });
    };
    cut(&file, path, there.good)?;
    // After a crash the next try completes a torn line.
    let saved = file.write_all(more).and_then(|()| file.sync_data());
    saved.map_err(file_error("write", path))?;
    Ok(files::sync_parent(path)?)
}

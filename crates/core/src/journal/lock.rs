//! The lock on a journal's file, and the note beside it that names the holder.

use std::fmt;
use std::fs::{File, TryLockError};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use itertools::Itertools;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::error::{Error, Result};
use crate::files::{file_error, if_exists, write_private};

/// Attempts to take the lock while others only test it, each for an instant.
const TRIES: u32 = 2000;
const BETWEEN_TRIES: Duration = Duration::from_millis(5);

/// The process that writes to a journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// Process id.
    pub pid: u32,
    /// The machine's name.
    pub host: String,
    /// The user's name, or number.
    pub user: String,
    /// When it took the lock.
    pub since: Timestamp,
    /// The program and its first argument. Others may hold secrets.
    pub command: String,
}

/// The user's name, or number.
fn user() -> String {
    let name = std::env::var("USER").ok();
    name.filter(|name| !name.is_empty())
        .unwrap_or_else(|| match rustix::process::getuid() {
            id if id.is_root() => "root".to_owned(),
            id => id.as_raw().to_string(),
        })
}

fn host() -> String {
    sysinfo::System::host_name().unwrap_or_else(|_| "unknown host".to_owned())
}

/// Returns `user@host` of this process.
pub fn user_and_host() -> String {
    format!("{}@{}", user(), host())
}

impl Holder {
    fn this_process() -> Self {
        let words = std::env::args_os().take(2);
        Self {
            pid: std::process::id(),
            host: host(),
            user: user(),
            since: super::clock::now(),
            command: words.map(|it| it.display().to_string()).join(" "),
        }
    }

    /// Reads the note beside the journal at `path`.
    ///
    /// It is valid only while the journal [is locked](is_locked): a killed process leaves its note
    /// behind.
    pub fn read(path: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(note(path)).ok()?).ok()
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "`{}` (process {} of {} on {}, since {:.0})",
            self.command, self.pid, self.user, self.host, self.since
        )
    }
}

/// True while a process writes to the journal at `path`.
pub fn is_locked(path: &Path) -> Result<bool> {
    let Some(file) = if_exists(File::open(path)).map_err(file_error("open", path))? else {
        return Ok(false);
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(false),
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(error)) => Err(file_error("lock", path)(error).into()),
    }
}

/// The held lock. Dropping it removes the note, then unlocks.
#[derive(Debug)]
pub(super) struct Lock {
    file: File,
    note: PathBuf,
}

impl Lock {
    /// Takes the lock on `file`, which was opened at `path`.
    pub(super) fn take(file: &File, path: &Path) -> Result<Self> {
        let file = file.try_clone().map_err(file_error("lock", path))?;
        for attempt in 1.. {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::Error(error)) => {
                    return Err(file_error("lock", path)(error).into());
                }
                Err(TryLockError::WouldBlock) => {
                    // A test shares the lock, a writer does not.
                    if attempt == TRIES || file.try_lock_shared().is_err() {
                        let (path, holder) = (path.to_owned(), Holder::read(path));
                        return Err(Error::Locked { path, holder });
                    }
                    file.unlock().map_err(file_error("unlock", path))?;
                    std::thread::sleep(BETWEEN_TRIES);
                }
            }
        }
        // A lock on a removed file protects nothing.
        let ours = file.metadata().map_err(file_error("check", path))?;
        let there = if_exists(std::fs::metadata(path)).map_err(file_error("check", path))?;
        if there.is_none_or(|it| (it.dev(), it.ino()) != (ours.dev(), ours.ino())) {
            return Err(Error::Replaced(path.to_owned()));
        }
        let note = note(path);
        let lock = Self { file, note };
        lock.write_note();
        Ok(lock)
    }

    /// Names this process as the holder. A rollback must start on a full disk too, without that.
    pub(super) fn write_note(&self) {
        let holder = serde_json::json!(Holder::this_process()).to_string();
        if write_private(&self.note, holder.as_bytes()).is_err() {
            let _ = std::fs::remove_file(&self.note);
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Neither matters if it fails: a note without a lock is ignored, and closing the file
        // unlocks it.
        let _ = std::fs::remove_file(&self.note);
        let _ = self.file.unlock();
    }
}

fn note(path: &Path) -> PathBuf {
    path.with_added_extension("holder")
}

//! The journal's file: one writer, one `fsync` per record.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::error::{Error, Result};
use super::lock::Lock;
use super::record::{ActionId, Header, Record};
use super::scan::{Tail, scan, scan_run};
use super::state::State;
use super::{clock, line};
use crate::files::{self, file_error};
use crate::journal::Armed;

/// Bytes that the disk keeps free for further records: enough for a rollback after it has filled up.
const RESERVE: usize = 256 << 10;

/// A journal that is open for writing, which holds its lock.
#[derive(Debug)]
pub struct Journal {
    file: File,
    path: PathBuf,
    state: Arc<State>,
    crc: u32,
    /// Bytes of whole records.
    length: usize,
    /// The length up to which this process has reserved room.
    reserved: usize,
    poisoned: Option<String>,
    // The last field, so that it is dropped last.
    lock: Lock,
}

impl Journal {
    /// Creates a journal (mode 0600) with its first record. Both are on disk on return.
    ///
    /// A file without a whole record is overwritten: its process was killed before anything
    /// happened.
    pub fn create(path: &Path, header: Header) -> Result<Self> {
        let file = files::open_private(path)?;
        let mut journal = Self::lock(path, file)?;
        let bytes = read_bytes(&mut journal.file, path)?;
        // An empty scan is not enough: other bytes belong to another file.
        if !scan(path, &bytes).is_ok_and(|scan| scan.lines.is_empty() && is_torn_start(&bytes)) {
            return Err(Error::Exists(path.to_owned()));
        }
        cut(&journal.file, path, 0)?;
        let mode = Permissions::from_mode(0o600);
        let protected = journal.file.set_permissions(mode);
        protected.map_err(file_error("protect", path))?;
        journal.append(Record::Started(header))?;
        files::sync_parent(path)?;
        Ok(journal)
    }

    /// Opens a journal for writing.
    ///
    /// Locks and verifies it, and cuts off a torn last line.
    pub fn open(path: &Path) -> Result<Self> {
        let file = OpenOptions::new().read(true).append(true).open(path);
        let mut journal = Self::lock(path, file.map_err(|error| opening_error(path, error))?)?;
        let bytes = read_bytes(&mut journal.file, path)?;
        let scan = scan_run(path, &bytes)?;
        journal.state = Arc::new(scan.state);
        journal.crc = scan.crc;
        journal.length = scan.good;
        match scan.tail {
            Tail::Whole => {}
            Tail::NoLineEnd => {
                let completed = journal.file.write_all(b"\n");
                completed.map_err(file_error("complete", path))?;
                journal.length += 1;
            }
            Tail::Torn => cut(&journal.file, path, scan.good)?,
        }
        // A process that was killed before its own `fsync` may have written the last lines.
        let synced = journal.file.sync_data();
        synced.map_err(file_error("sync", path))?;
        files::sync_parent(path)?;
        Ok(journal)
    }

    /// Appends a record and returns its number. It is on disk on return.
    ///
    /// After a failed write or `fsync` the file's content is unknown: no more records are accepted.
    pub fn append(&mut self, record: Record) -> Result<u64> {
        self.append_with(record, &BTreeMap::new())
    }

    /// Appends a record with facts that belong to no action.
    pub fn append_with(
        &mut self,
        record: Record,
        run_facts: &BTreeMap<String, Value>,
    ) -> Result<u64> {
        let path = || self.path.clone();
        if let Some(why) = self.poisoned.clone() {
            return Err(Error::Poisoned { path: path(), why });
        }
        let unwritable = |why| Error::Unwritable { path: path(), why };
        let seq = self.state.records() + 1;
        let bytes = line::encode(seq, clock::now(), &record, run_facts, self.crc)
            .map_err(|error| unwritable(error.to_string()))?;
        drop(record);
        // The state adds what will be read back, so that a live run and its replay cannot differ.
        let written = line::decode(&bytes[..bytes.len() - 1], seq, self.crc, &self.state)
            .map_err(|error| unwritable(format!("the record would not read back: {error:?}")))?;
        let checked = self.state.check(seq, &written.record);
        checked.map_err(|source| Error::Order {
            path: path(),
            line: seq,
            source,
        })?;
        self.write_again_if_removed()?;
        self.reserve_room(self.length + bytes.len());
        let saved = self.file.write_all(&bytes);
        if let Err(error) = saved.and_then(|()| self.file.sync_data()) {
            self.poisoned = Some(error.to_string());
            return Err(file_error("write", &self.path)(error).into());
        }
        let state = Arc::make_mut(&mut self.state);
        state.add(seq, written.time, &written.record);
        state.add_run_facts(&written.run_facts);
        self.crc = written.crc;
        self.length += bytes.len();
        Ok(seq)
    }

    /// Records that an action is about to act.
    ///
    /// Only this and the next two make an [`Armed`]: nothing acts without a record on
    /// disk.
    pub fn intend(
        &mut self,
        step: &str,
        action: usize,
        kind: &str,
        calls: Vec<String>,
        facts: BTreeMap<String, Value>,
        serves_clients: bool,
    ) -> Result<Armed> {
        let seq = self.append(Record::Intent {
            action: ActionId::new(step, action, kind),
            calls,
            facts,
            serves_clients,
        })?;
        Ok(Armed::by_record(seq))
    }

    /// Records that the effect of an action is about to be undone.
    pub fn intend_undo(
        &mut self,
        step: &str,
        action: usize,
        kind: &str,
        calls: Vec<String>,
    ) -> Result<Armed> {
        let action = ActionId::new(step, action, kind);
        let seq = self.append(Record::Undoing { action, calls })?;
        Ok(Armed::by_record(seq))
    }

    /// Records that an action is about to be undone, outside of a rollback.
    pub fn intend_withdrawal(
        &mut self,
        action: ActionId,
        calls: Vec<String>,
        why: String,
    ) -> Result<Armed> {
        let seq = self.append(Record::Withdrawing { action, calls, why })?;
        Ok(Armed::by_record(seq))
    }

    /// Records the consent to a trial outside of any action, which changes only a scratch node.
    pub fn intend_trial(&mut self, step: &str, what: &str, approved_by: String) -> Result<Armed> {
        let (step, question) = (step.to_owned(), what.to_owned());
        let seq = self.append(Record::Confirmed {
            step,
            question,
            approved_by,
        })?;
        Ok(Armed::by_record(seq))
    }

    /// The state of the run.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The state as it is now. Later records do not change it.
    pub fn snapshot(&self) -> Arc<State> {
        self.state.clone()
    }

    /// Reads the bytes of the file from `at` on: whole lines that are on disk.
    pub fn lines(&self, at: u64) -> Result<Vec<u8>> {
        let start = usize::try_from(at).unwrap_or(usize::MAX);
        let mut lines = vec![0; self.length.saturating_sub(start)];
        let read = self.file.read_exact_at(&mut lines, at);
        read.map_err(file_error("read", &self.path))?;
        Ok(lines)
    }

    /// The path of the journal.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Gives the records their file again if that was removed, perhaps with its directory.
    fn write_again_if_removed(&mut self) -> Result<()> {
        let path = self.path.clone();
        if self
            .file
            .metadata()
            .map_err(file_error("check", &path))?
            .nlink()
            > 0
        {
            return Ok(());
        } else if path.exists() {
            return Err(Error::Replaced(path));
        }
        files::create_run_directory(files::directory_of(&path))?;
        files::write_private(&path, &self.lines(0)?)?;
        *self = Self::open(&path)?;
        // The old lock has taken the note with it.
        self.lock.write_note();
        Ok(())
    }

    /// Lets the file system allocate blocks beyond this length. Not each one can, and none has to.
    fn reserve_room(&mut self, length: usize) {
        if length + RESERVE > self.reserved {
            self.reserved = length + 2 * RESERVE;
            #[cfg(target_os = "linux")]
            let _ = rustix::fs::fallocate(
                &self.file,
                rustix::fs::FallocateFlags::KEEP_SIZE,
                0,
                self.reserved as u64,
            );
        }
    }

    fn lock(path: &Path, file: File) -> Result<Self> {
        Ok(Self {
            lock: Lock::take(&file, path)?,
            file,
            path: path.to_owned(),
            state: Arc::default(),
            crc: 0,
            length: 0,
            reserved: 0,
            poisoned: None,
        })
    }
}

/// Cuts a torn line off the journal at `path`.
pub(super) fn cut(file: &File, path: &Path, length: usize) -> Result<()> {
    let cut = file.set_len(length as u64);
    Ok(cut.map_err(file_error("cut a torn line off", path))?)
}

/// Reads the state of a run without the lock: another process may be writing.
pub fn read(path: &Path) -> Result<State> {
    Ok(scan_run(path, &read_file(path)?)?.state)
}

/// Reads every record with its time, in order, without the lock.
pub fn records(path: &Path) -> Result<Vec<(Timestamp, Record)>> {
    let lines = scan(path, &read_file(path)?)?.lines.into_iter();
    Ok(lines.map(|line| (line.time, line.record)).collect())
}

fn read_file(path: &Path) -> Result<Vec<u8>> {
    let mut file = File::open(path).map_err(|error| opening_error(path, error))?;
    read_bytes(&mut file, path)
}

fn opening_error(path: &Path, error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::NotFound => Error::Missing(path.to_owned()),
        _ => file_error("open", path)(error).into(),
    }
}

/// Reads as many bytes as the file has now. A device under its name has no end.
pub(super) fn read_bytes(file: &mut File, path: &Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.metadata()
        .and_then(|is| file.take(is.len()).read_to_end(&mut bytes))
        .map_err(file_error("read", path))?;
    Ok(bytes)
}

/// True when the bytes can be the start of a first line. A hole in the file reads as zeros.
pub(super) fn is_torn_start(bytes: &[u8]) -> bool {
    const START: &[u8] = b"{\"seq\":1,";
    let length = bytes.len().min(START.len());
    bytes[..length] == START[..length] || bytes.iter().all(|byte| *byte == 0)
}

#[cfg(test)]
mod tests;

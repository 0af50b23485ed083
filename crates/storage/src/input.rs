//! The reader of every command that takes data: a snapshot, a Raft store or a data directory.
//!
//! Each may lie in a directory, in archives and compressions, or come from a pipe. The same input
//! always gives the same snapshot, byte for byte, so a run can open it again and compare digests.

mod kind;
mod search;
mod terminal;
mod unpack;

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::TempDir;

use self::kind::FileKind;
use self::unpack::Unpacker;
use super::{
    ConvertOptions, DataCopy, ReadOptions, Result, SnapshotReader, SourceState, convert_data,
};
use baoctl_core::files::{PrivateFile, create_scratch, file_error};
use baoctl_core::model::Meter;

/// The file of a Raft store.
pub(super) const STORE: &str = "vault.db";

/// The data to read of a migrated volume, which has both until the cleanup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Preference {
    DataDirectory,
    Store,
}

/// The data that an operator has named. It can be read several times.
pub enum Input {
    Snapshot(FoundSnapshot),
    Data(DataCopy),
}

/// A snapshot without any packing. If it is a temporary file, that goes with this value.
pub struct FoundSnapshot {
    pub path: PathBuf,
    /// True if it was made of a store or a data directory, so that no server has sealed it.
    pub is_converted: bool,
    /// Lines for the operator: what was read, and what was not.
    pub notes: Vec<String>,
    directory: Option<Arc<TempDir>>,
}

/// True for an archive or a compressed file, other than a snapshot.
pub(super) fn is_archive(path: &Path) -> bool {
    matches!(FileKind::of_file(path), Ok(FileKind::Packed(_)))
}

impl Input {
    /// Opens a file, a directory, a pipe, or `-` for standard input.
    pub fn open(path: &Path, preference: Preference) -> Result<Self> {
        Self::open_in(path, preference, &std::env::temp_dir())
    }

    /// Opens it with its temporary files in `scratch`.
    pub fn open_in(path: &Path, preference: Preference, scratch: &Path) -> Result<Self> {
        Unpacker::new(path, preference, scratch).open()
    }

    /// Lists the lines for the operator.
    pub fn list_notes(&self) -> Vec<String> {
        let beside = "warning: this reads the old file storage, not the vault.db beside it. For that, name the file vault.db";
        match self {
            Self::Snapshot(found) => found.notes.clone(),
            Self::Data(copy) => Vec::from_iter(copy.has_store.then(|| beside.to_owned())),
        }
    }

    /// Returns the snapshot, and converts a data directory for that.
    pub fn into_snapshot(self, meter: &dyn Meter) -> Result<FoundSnapshot> {
        let mut notes = self.list_notes();
        let copy = match self {
            Self::Snapshot(found) => return Ok(found),
            Self::Data(copy) => copy,
        };
        let directory = create_scratch()?;
        let path = directory.path().join("converted");
        let options = ConvertOptions::new(ReadOptions::new(SourceState::Sealed), directory.path());
        let made = convert_data(copy.source(), &path, &options, meter)?;
        notes.extend(
            made.data
                .describe_left_out()
                .map(|it| format!("warning: {it}")),
        );
        Ok(FoundSnapshot {
            path,
            is_converted: true,
            notes,
            directory: Some(directory),
        })
    }
}

impl FoundSnapshot {
    /// Opens any input as the snapshot to restore.
    pub fn open(path: &Path, meter: &dyn Meter) -> Result<Self> {
        Input::open(path, Preference::Store)?.into_snapshot(meter)
    }

    /// True if its file goes with this value.
    pub const fn is_temporary(&self) -> bool {
        self.directory.is_some()
    }

    /// Returns a reader, which may outlive this value.
    pub fn read(&self) -> Result<SnapshotReader<File>> {
        SnapshotReader::open(&self.path)
    }

    /// Copies it to a private file, which is whole or missing.
    pub fn save(&self, to: &Path) -> Result<()> {
        let mut copy = PrivateFile::create(to)?;
        let copied = File::open(&self.path).and_then(|mut it| std::io::copy(&mut it, &mut copy));
        copied.map_err(file_error("write", to))?;
        Ok(copy.publish()?)
    }
}

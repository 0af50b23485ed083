//! The stores on the first member's volume, which may hold more than the configured one.

pub mod offline;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use async_trait::async_trait;
use serde::Serialize;

use self::offline::OfflineVolume;
use super::Result;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_storage::DigestList;
use baoctl_storage::barrier::KEYRING;

/// Directories beside the configured one that charts, images and guides give to a store.
pub const USUAL_NAMES: [&str; 4] = ["data", "file", "pebbledb", "raft"];

/// A store on a volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FoundStore {
    pub storage: StorageKind,
    pub directory: PathBuf,
    /// True for a data directory that a run has locked or fenced: no server starts on it.
    #[serde(skip)]
    pub is_locked: bool,
}

impl fmt::Display for FoundStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (storage, directory) = (self.storage.name(), self.directory.display());
        write!(f, "data of {storage} storage in {directory}")
    }
}

/// The source's data directory, if the release is configured for a `pebbledb` store instead.
#[derive(Debug, Default)]
pub struct SourceDirectory(Mutex<Option<PathBuf>>);

impl SourceDirectory {
    pub fn get(&self) -> Option<PathBuf> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Lets all later calls of [`super::Volumes`] take the entries from there. Raft files do not move.
    pub fn set(&self, directory: Option<PathBuf>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = directory;
    }
}

/// Finds the stores of a member, and keeps a `pebbledb` store that is not the source.
#[async_trait]
pub trait Stores: Send + Sync {
    /// Returns the directory of the storage stanza.
    async fn locate_storage(&self, member: &str) -> Result<PathBuf>;
    /// Lists the stores in that directory, one level below and above it, and under a usual name beside it.
    async fn list_stores(&self, member: &str) -> Result<Vec<FoundStore>>;
    /// Hashes a listed store on `pebbledb` or Raft as a data directory. No server may run on it.
    ///
    /// The list is empty for a store without entries, and `None` if the platform cannot read it.
    async fn hash_unused_store(
        &self,
        member: &str,
        store: &FoundStore,
        meter: &dyn Meter,
    ) -> Result<Option<DigestList>>;
    /// False for a listed store on `pebbledb` or Raft that was never initialised. No server may run on it.
    async fn has_keyring(
        &self,
        member: &str,
        store: &FoundStore,
        meter: &dyn Meter,
    ) -> Result<bool> {
        let entries = self.hash_unused_store(member, store, meter).await?;
        Ok(entries.is_none_or(|it| it.get(KEYRING).is_some()))
    }
    /// Returns the volume of an offline server; `None` for any other.
    fn offline(&self) -> Option<&dyn OfflineVolume> {
        None
    }
    /// Returns the choice of the source.
    fn source_directory(&self) -> &SourceDirectory;
    /// Hashes the configured `pebbledb` store as a data directory.
    async fn hash_store(&self, member: &str, meter: &dyn Meter) -> Result<DigestList>;
    /// Archives that store as a data directory.
    async fn archive_store(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()>;
    /// Writes the migration lock of that store, which need not exist yet.
    async fn lock_store(&self, member: &str, lock: &[u8], armed: &Armed) -> Result<()>;
    /// Removes that lock.
    async fn unlock_store(&self, member: &str, armed: &Armed) -> Result<()>;
}

//! A source on `pebbledb`, read as the files that it would have on file storage.
//!
//! The files are made in the helper pod beside the volume. The store and Raft use the
//! same directory, so it holds the files of both.

use super::access::DataDirectory;
use super::listing::MIGRATION_LOCK;
use super::{convert_store, read_file, require_data};
use crate::KubernetesPlatform;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_platform::pebbledb::PEBBLEDB_LOCK;
use baoctl_platform::{Result, bail};
use baoctl_storage::key::key_to_path;

impl KubernetesPlatform {
    /// True if a member keeps its data in a `pebbledb` store.
    ///
    /// Once the release is on Raft, the migration lock in the store shows it.
    pub(crate) async fn is_on_pebbledb(&self, member: &str) -> Result<bool> {
        if self.volumes.source.get().is_some() {
            return Ok(false);
        }
        let read = || async {
            let lock = read_file(self.volumes.open(member).await?, PEBBLEDB_LOCK).await;
            lock.map(|lock| lock.is_some())
        };
        self.source_on_pebbledb.get_or_try_init(read).await.copied()
    }

    /// Opens a member's data as files of `storage "file"`.
    pub(crate) async fn open_data(&self, member: &str, meter: &dyn Meter) -> Result<DataDirectory> {
        self.layout.ordinal(member)?;
        if self.is_external {
            Ok(self.open_storage_copy())
        } else if self.is_on_pebbledb(member).await? {
            convert_store(&self.volumes, member, meter).await
        } else {
            require_data(member, self.volumes.open_source(member).await?)
        }
    }

    /// Removes the helper pod after a member's volume was read.
    ///
    /// It would keep the volume on its node. One with a converted store stays as long as the
    /// release is on `pebbledb`. A dry run removes none: it may be another run's.
    pub(crate) async fn remove_unneeded_helper(&self, member: &str) -> Result<()> {
        if self.options.observe_only {
            return Ok(());
        }
        let has_converted_store = member == self.layout.member(0)
            && self.source_on_pebbledb.get() == Some(&true)
            && self.server_config().await?.kind()? == StorageKind::Pebbledb;
        if has_converted_store {
            return Ok(());
        }
        self.volumes.remove_helper(member).await
    }

    /// Returns a further file that gets the migration lock of a data directory.
    ///
    /// From 0.30 on the chart's default is a store there, which would start empty. A store that the
    /// release is configured for has a lock of its own.
    pub(crate) async fn locate_second_lock(
        &self,
        member: &str,
        key: &str,
    ) -> Result<Option<String>> {
        let has_one = key == MIGRATION_LOCK
            && self.volumes.source.get().is_none()
            && !self.is_on_pebbledb(member).await?;
        Ok(has_one.then(|| format!("{}/{PEBBLEDB_LOCK}", StorageKind::Pebbledb.name())))
    }

    /// Returns the path of an entry's file in the data directory.
    ///
    /// In a store only the migration lock has one.
    pub(crate) async fn entry_path(&self, member: &str, key: &str) -> Result<String> {
        self.layout.ordinal(member)?;
        if !self.is_on_pebbledb(member).await? {
            return Ok(key_to_path(key)?);
        }
        if key == MIGRATION_LOCK {
            return Ok(PEBBLEDB_LOCK.to_owned());
        }
        bail!("the entry {key} of a pebbledb store has no file of its own")
    }
}

/// True if the source of a release on this storage is on `pebbledb`; `None` on Raft.
pub(crate) const fn kept_in_store(kind: StorageKind) -> Option<bool> {
    match kind {
        StorageKind::File => Some(false),
        StorageKind::Pebbledb => Some(true),
        StorageKind::Raft => None,
    }
}

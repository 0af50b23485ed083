//! The stores around the data directory of a server on this machine.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use duplicate::duplicate_item;

use super::machine::Machine;
use super::pebbledb::{convert_store, hash_unused_store};
use super::platform::LocalPlatform;
use super::relay::blocking;
use super::volume::{RAFT, has_store, is_foreign, names};
use super::{data_dir, fence};
use crate::host::HostPlatform;
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_platform::stores::USUAL_NAMES;
use baoctl_platform::stores::offline::OfflineVolume;
use baoctl_platform::{FoundStore, PEBBLEDB_LOCK, Result, SourceDirectory, Stores};
use baoctl_storage::data_dir::{is_foreign_lock, store_contents};
use baoctl_storage::{DigestList, SourceState};

/// Lists the stores at the top of one directory.
fn find_stores(directory: &Path) -> Vec<FoundStore> {
    let has = |name: &str| directory.join(name).is_file();
    let mut names = names(directory).unwrap_or_default().into_iter();
    let has_manifest = names.any(|it| it.starts_with("MANIFEST-"));
    let files = fence::locate_files(directory);
    let is_closed = fence::is_raised(directory) || has_run_lock(&files);
    let kinds = [
        (StorageKind::File, files.join("core/_keyring").is_file()),
        (StorageKind::Pebbledb, has_manifest && !has(PEBBLEDB_LOCK)),
        (StorageKind::Raft, has(RAFT[0])),
    ];
    let found = kinds.into_iter().filter(|it| it.1);
    found
        .map(|it| FoundStore {
            storage: it.0,
            directory: directory.to_owned(),
            is_locked: it.0 == StorageKind::File && is_closed,
        })
        .collect()
}

fn has_run_lock(files: &Path) -> bool {
    let lock = files.join("core/_migration");
    lock.is_file() && !std::fs::read(lock).is_ok_and(|it| is_foreign_lock(&it))
}

#[duplicate_item(AnyMachine; [LocalPlatform]; [HostPlatform])]
#[async_trait]
impl Stores for AnyMachine {
    async fn locate_storage(&self, member: &str) -> Result<PathBuf> {
        let node = self.files(member)?;
        let is_store = self.is_configured_for_pebbledb()?;
        let directory = if is_store { node.store() } else { node.data() };
        Ok(directory.components().collect())
    }

    async fn list_stores(&self, member: &str) -> Result<Vec<FoundStore>> {
        let own = self.locate_storage(member).await?;
        let above = own.parent().unwrap_or(&own);
        let below = names(&own)?
            .into_iter()
            .filter(|it| it == RAFT[1] || !is_foreign(it));
        let mut all: BTreeSet<PathBuf> = below.map(|it| own.join(it)).collect();
        all.extend(USUAL_NAMES.map(|it| above.join(it)));
        all.retain(|it| !it.is_symlink());
        all.extend([above.to_owned(), own.clone()]);
        Ok(all.iter().flat_map(|it| find_stores(it)).collect())
    }

    async fn hash_unused_store(
        &self,
        _: &str,
        store: &FoundStore,
        meter: &dyn Meter,
    ) -> Result<Option<DigestList>> {
        let directory = &store.directory;
        if store.storage == StorageKind::Pebbledb {
            let (program, work) = (self.program(), self.directory());
            return hash_unused_store(&program, directory, work, meter)
                .await
                .map(Some);
        } else if !has_store(directory) {
            return Ok(Some(DigestList::default()));
        }
        let file = directory.join(RAFT[0]);
        blocking(meter, move |_| {
            Ok(Some(store_contents::hash_as_files(&file)?))
        })
        .await
    }

    fn offline(&self) -> Option<&dyn OfflineVolume> {
        self.offline_volume()
    }

    fn source_directory(&self) -> &SourceDirectory {
        self.chosen_source()
    }

    async fn hash_store(&self, member: &str, meter: &dyn Meter) -> Result<DigestList> {
        let data = convert_store(&self.program(), &self.files(member)?, meter).await?;
        let hash = move |relay: &_| data_dir::manifest(&data, SourceState::Live, None, relay);
        blocking(meter, hash).await
    }

    async fn archive_store(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        let data = convert_store(&self.program(), &self.files(member)?, meter).await?;
        let to = to.to_owned();
        blocking(meter, move |relay| data_dir::archive(&data, &to, relay)).await
    }

    async fn lock_store(&self, member: &str, lock: &[u8], _: &Armed) -> Result<()> {
        let (store, owner) = (self.files(member)?.store(), self.owner_model(member)?);
        if names(&store)?.is_empty() {
            files::create_private_directory(&store)?;
            files::copy_owner(&owner, &store)?;
        }
        let file = store.join(PEBBLEDB_LOCK);
        files::write_private(&file, lock)?;
        Ok(files::copy_owner(&owner, &file)?)
    }

    async fn unlock_store(&self, member: &str, _: &Armed) -> Result<()> {
        let file = self.files(member)?.store().join(PEBBLEDB_LOCK);
        files::remove_file(&file)?;
        Ok(files::remove_file(&file.with_added_extension("temp"))?)
    }
}

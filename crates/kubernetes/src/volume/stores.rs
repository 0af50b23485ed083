//! The stores around the data directory on a member's volume.

use std::path::{Path, PathBuf};

use async_trait::async_trait;
use itertools::Itertools;

use super::listing::{Listing, parse_manifest};
use super::{
    MANIFEST, REMOVE_ENTRY, WRITE_ENTRY, archive, change_data, convert_store, list_files,
    require_data,
};
use crate::KubernetesPlatform;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_platform::stores::USUAL_NAMES;
use baoctl_platform::{FoundStore, PEBBLEDB_LOCK, Result, SourceDirectory, Stores, bail};
use baoctl_storage::data_dir::is_foreign_lock;
use baoctl_storage::{DigestList, SourceState};

const LIST_STORES: &str = include_str!("scripts/list_stores.sh");
pub(super) const FIND_KEYRING: &str = include_str!("scripts/find_keyring.sh");

fn parse_store(line: &str) -> Option<FoundStore> {
    let (name, directory) = line.split_once(' ')?;
    let (name, is_locked) = match name.split_once('=') {
        Some((name, lock)) => (name, !is_foreign_lock(lock.as_bytes())),
        None => (name, false),
    };
    let all = [StorageKind::File, StorageKind::Pebbledb, StorageKind::Raft];
    Some(FoundStore {
        storage: all.into_iter().find(|it| it.name() == name)?,
        directory: directory.into(),
        is_locked,
    })
}

#[async_trait]
impl Stores for KubernetesPlatform {
    async fn locate_storage(&self, _: &str) -> Result<PathBuf> {
        Ok(Path::new(&self.volumes.data_path()).components().collect())
    }

    async fn list_stores(&self, member: &str) -> Result<Vec<FoundStore>> {
        let Some(data) = self.volumes.open(member).await? else {
            return Ok(Vec::new());
        };
        let own = self.locate_storage(member).await?;
        let above = own.parent().unwrap_or(&own);
        let first = [own.clone(), PEBBLEDB_LOCK.into(), above.to_owned()];
        let args = first
            .into_iter()
            .chain(USUAL_NAMES.map(|it| above.join(it)));
        let args: Vec<String> = args.map(|it| it.display().to_string()).collect();
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        let output = data.shell.run(LIST_STORES, &args).await?;
        let output = String::from_utf8_lossy(&output);
        Ok(output.lines().unique().filter_map(parse_store).collect())
    }

    async fn hash_unused_store(
        &self,
        _: &str,
        _: &FoundStore,
        _: &dyn Meter,
    ) -> Result<Option<DigestList>> {
        Ok(None)
    }

    async fn has_keyring(&self, member: &str, store: &FoundStore, _: &dyn Meter) -> Result<bool> {
        let data = require_data(member, self.volumes.open(member).await?)?;
        let directory = store.directory.display().to_string();
        Ok(data.shell.run(FIND_KEYRING, &[&directory]).await? != b"none\n")
    }

    fn source_directory(&self) -> &SourceDirectory {
        &self.volumes.source
    }

    async fn hash_store(&self, member: &str, meter: &dyn Meter) -> Result<DigestList> {
        let data = convert_store(&self.volumes, member, meter).await?;
        let (out, exit) = list_files(&data, MANIFEST, meter).await?;
        match parse_manifest(&out, SourceState::Live, &exit)? {
            Listing::Complete(list) => Ok(list),
            Listing::Changed(_, what) => bail!("cannot read the converted store: {what}"),
        }
    }

    async fn archive_store(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        archive::write(
            &convert_store(&self.volumes, member, meter).await?,
            to,
            meter,
        )
        .await
    }

    async fn lock_store(&self, member: &str, lock: &[u8], armed: &Armed) -> Result<()> {
        let data = require_data(member, self.volumes.open(member).await?)?;
        let length = lock.len().to_string();
        data.change(WRITE_ENTRY, &[PEBBLEDB_LOCK, &length], lock, armed)
            .await
    }

    async fn unlock_store(&self, member: &str, armed: &Armed) -> Result<()> {
        change_data(&self.volumes, member, REMOVE_ENTRY, PEBBLEDB_LOCK, armed).await?;
        // A helper pod that stays would keep the volume on its node.
        self.volumes.remove_helper(member).await
    }
}

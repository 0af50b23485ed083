//! The inventory of the first volume: each store on it, whatever a journal says.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{Context, Result, Source, fact};
use baoctl_core::journal::State;
use baoctl_core::model::StorageKind;
use baoctl_platform::{FoundStore, Platform};

/// A data directory that the release has left for a `pebbledb` store, in it or one level below.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LeftBehind {
    pub files: PathBuf,
    pub store: PathBuf,
}

impl LeftBehind {
    /// Lets a platform read the source that the checks of a run have chosen.
    pub fn give_to(platform: &dyn Platform, state: &State) {
        let other = fact::<Source>(state).and_then(|it| it.other_cluster);
        if let Some((stores, left)) = platform.stores().zip(other.and(fact::<Self>(state))) {
            stores.source_directory().set(Some(left.files));
        }
    }
}

/// The stores on the first member's volume.
#[derive(Debug, Default)]
pub struct VolumeStores {
    /// The store of the storage stanza, which may not exist.
    configured: Option<FoundStore>,
    pub has_configured: bool,
    /// The other stores on which a server would start.
    pub others: Vec<FoundStore>,
    /// The data directories with the lock of a run, also behind the fence.
    pub locked: Vec<FoundStore>,
}

impl VolumeStores {
    pub async fn observe(ctx: &Context) -> Result<Self> {
        let Some(stores) = ctx.platform.stores() else {
            return Ok(Self::default());
        };
        let first = ctx.first()?;
        let own = FoundStore {
            storage: ctx.platform.release().await?.storage,
            directory: stores.locate_storage(&first).await?,
            is_locked: false,
        };
        let all = stores.list_stores(&first).await?.into_iter();
        let (locked, mut others): (Vec<_>, Vec<_>) = all.partition(|it| it.is_locked);
        let has_configured = others.contains(&own);
        // Raft files in that directory have checks of their own. A server that was empty before a
        // restore or a join leaves its `pebbledb` store there.
        let is_known = |it: &FoundStore| match it.storage {
            StorageKind::Raft => it.directory == own.directory,
            StorageKind::Pebbledb => ctx.inputs.history.is_moved,
            StorageKind::File => false,
        };
        others.retain(|it| *it != own && !is_known(it));
        Ok(Self {
            configured: Some(own),
            has_configured,
            others,
            locked,
        })
    }

    /// Finds a data directory in whose place the release has a `pebbledb` store.
    pub(crate) fn find_left_behind(&self) -> Option<LeftBehind> {
        let own = self
            .configured
            .as_ref()
            .filter(|it| it.storage == StorageKind::Pebbledb)?;
        let has_files = |at: &&std::path::Path| {
            self.others
                .iter()
                .any(|it| it.storage == StorageKind::File && it.directory == *at)
        };
        Some(LeftBehind {
            files: own
                .directory
                .ancestors()
                .take(2)
                .find(has_files)?
                .to_owned(),
            store: own.directory.clone(),
        })
    }

    /// Takes from the others a Raft store in whose directory the release has a `pebbledb` store.
    pub(crate) fn take_raft_above(&mut self) -> Option<FoundStore> {
        let own = self
            .configured
            .as_ref()
            .filter(|it| it.storage == StorageKind::Pebbledb)?;
        let is_above = |it: &FoundStore| {
            it.storage == StorageKind::Raft && own.directory.parent() == Some(&it.directory)
        };
        let at = self.others.iter().position(is_above)?;
        Some(self.others.remove(at))
    }

    /// Takes the source of a rescue from the others. Without a directory, that is the configured one.
    pub(crate) fn remove_source(&mut self, directory: Option<PathBuf>) {
        let directory = directory.or(self.configured.clone().map(|it| it.directory));
        self.others.retain(|it| {
            it.storage != StorageKind::File || Some(&it.directory) != directory.as_ref()
        });
    }
}

impl Context {
    /// Returns both directories if the other cluster of this run is a server on `pebbledb`.
    pub fn left_behind(&self) -> Option<LeftBehind> {
        self.other_cluster().and(self.find())
    }
}

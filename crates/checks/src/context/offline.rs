//! A run beside the data of a server that baoctl neither starts nor sees.

use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::last_copy::CopyContents;
use super::{Context, Fact, Result};
use baoctl_core::model::StorageKind;
use baoctl_platform::stores::offline::{FILE_ASIDE, OfflineState, OfflineVolume, RaftStore};

/// Marks a run with `--config`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfflineRun {
    /// True if the data has unseal shares, and the run started without them.
    pub lacks_keys: bool,
}

impl Context {
    /// True if baoctl knows the server only by its configuration and its data.
    pub fn is_offline(&self) -> bool {
        self.platform.is_offline()
    }

    /// Returns the volume of an offline server; `None` for any other.
    pub fn offline_volume(&self) -> Option<&dyn OfflineVolume> {
        self.platform.stores()?.offline()
    }

    /// Reads that volume. Second files do not count once their writes are given up.
    pub fn read_offline_state(&self) -> Result<Option<OfflineState>> {
        let state = self.offline_volume().map(OfflineVolume::read_state);
        let mut state = state.transpose()?;
        if let Some(state) = state.as_mut().filter(|it| it.files.is_some()) {
            state.second_files.take_if(|_| self.gives_up_second_files());
        }
        Ok(state)
    }

    /// True if the operator has given up the writes of this storage.
    pub(crate) fn gives_up(&self, storage: StorageKind) -> bool {
        self.inputs.given_up_storage.as_deref() == Some(storage.name())
    }

    /// True if the operator has given up the files behind a fence that is gone.
    pub fn gives_up_second_files(&self) -> bool {
        self.inputs.given_up_storage.as_deref() == Some(FILE_ASIDE)
    }

    /// True if this run may move the files that an earlier one has closed, in place of that run.
    ///
    /// The lock in the place of the Raft store shows that they lack no write.
    pub(crate) fn can_take_over_files(&self) -> Result<bool> {
        let state = self.read_offline_state()?;
        Ok(
            state
                .is_some_and(|it| it.raft == RaftStore::Locked || self.gives_up(StorageKind::Raft)),
        )
    }

    /// True for the server of one machine, which has a configuration file and no release.
    pub fn is_on_host(&self) -> bool {
        self.is_offline() || self.platform.target().platform == "host"
    }

    /// True if the run moves the data without opening it.
    pub fn lacks_keys(&self) -> bool {
        self.find::<OfflineRun>().is_some_and(|it| it.lacks_keys)
    }

    /// Tells all later calls on this context whether an offline run lacks the shares that open the data.
    pub fn set_offline_run(&self, lacks_keys: bool) {
        let fact = json!(OfflineRun { lacks_keys });
        self.add_facts([(OfflineRun::NAME.to_owned(), fact)].into());
    }

    /// Lists the entries of an offline server's Raft store; `None` if it has none.
    pub async fn read_offline_store(&self) -> Result<Option<CopyContents>> {
        let first = self.first()?;
        let directory = match self.platform.stores() {
            Some(stores) => stores.locate_storage(&first).await?,
            None => return Ok(None),
        };
        if !directory.join("vault.db").is_file() {
            return Ok(None);
        }
        // A store on this machine is read without a copy.
        let (copy, meter) = (Path::new(""), self.meter.as_ref());
        let entries = self.platform.list_raft_store(&first, copy, meter).await?;
        Ok(Some(CopyContents { entries, index: 0 }))
    }
}

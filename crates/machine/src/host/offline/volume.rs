//! Reads what the volume of an offline server holds, whatever its journals say.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::{Access, access};
use rustix::io::Errno;
use uuid::Uuid;

use super::WORK;
use crate::host::configuration::Configuration;
use crate::host::offline_server::NAME;
use crate::host::platform::HostPlatform;
use crate::local::{Machine, RAFT, fence, has_store};
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::StorageKind;
use baoctl_platform::Result;
use baoctl_platform::config::ApiAddress;
use baoctl_platform::stores::offline::{OfflineState, OfflineVolume, RaftStore};
use baoctl_storage::StoreLabel;
use baoctl_storage::data_dir::{STORES, decode, is_foreign_lock, store_contents};
use baoctl_storage::key::key_to_path;
use baoctl_storage::raft_store::{CLUSTER, read_transaction};

const LOCK: &str = "core/_migration";

fn find_files(directory: PathBuf) -> Option<PathBuf> {
    Some(directory).filter(|it| it.join("core/_keyring").is_file())
}

fn read_identity(directory: &Path) -> Result<Option<String>> {
    let file = files::read_if_exists(&directory.join(key_to_path(CLUSTER)?))?;
    let mut value = Vec::new();
    let is_read = file.is_some_and(|it| decode(&it, &mut value).is_ok());
    Ok(is_read.then(|| StoreLabel::identify(&value)))
}

fn read_raft_store(data: &Path) -> RaftStore {
    let file = data.join(RAFT[0]);
    if fence::is_raft_locked(data) {
        return RaftStore::Locked;
    } else if !has_store(data) {
        return RaftStore::Missing;
    }
    match (StoreLabel::read(&file), store_contents::has_led(&file)) {
        (Ok(None), _) => RaftStore::Empty,
        (Ok(Some(label)), Ok(has_led)) => RaftStore::Found { label, has_led },
        (Err(error), _) | (_, Err(error)) => RaftStore::Unreadable(error.to_string()),
    }
}

/// Reads a variable of the server, which overrules its configuration.
fn read_variable(name: &str) -> Option<String> {
    let read = |prefix| std::env::var(format!("{prefix}_{name}")).ok();
    ["BAO", "VAULT"]
        .into_iter()
        .filter_map(read)
        .find(|it| !it.is_empty())
}

/// True if an entry was written or deleted below this path since that time, or if that is unknown.
fn has_changed_since(path: &Path, time: SystemTime) -> bool {
    let Ok(found) = path.symlink_metadata() else {
        return false;
    };
    // `bao operator migrate` removes its lock from that directory when it ends.
    let is_later = found.modified().map_or(true, |it| it > time) && !path.ends_with("core");
    let mut below = fs::read_dir(path).into_iter().flatten().flatten();
    is_later || below.any(|it| has_changed_since(&it.path(), time))
}

impl OfflineVolume for HostPlatform {
    fn read_state(&self) -> Result<OfflineState> {
        let config = Configuration::read(&self.installation)?;
        let data = self.installation.locate_data(&config.parsed.path)?;
        let (place, is_fenced) = (fence::locate_files(&data), fence::is_raised(&data));
        let lock = files::read_if_exists(&place.join(LOCK))?;
        let address = read_variable("CLUSTER_ADDR").or(config.parsed.cluster_addr.clone());
        let missing_address = if address.is_none() {
            Some("cluster_addr = \"https://127.0.0.1:8201\"")
        } else {
            let is_missing = config.api_address(&self.installation) == ApiAddress::Missing;
            is_missing.then_some("api_addr = \"http://127.0.0.1:8200\"")
        };
        let log = data.join(RAFT[1]).join("raft.db");
        // A server takes an empty file for a new log.
        let has_log = log.metadata().is_ok_and(|it| it.len() > 0);
        let is_denied =
            |it: &PathBuf| access(it, Access::READ_OK | Access::WRITE_OK) == Err(Errno::ACCESS);
        Ok(OfflineState {
            missing_address,
            has_damaged_log: has_log && read_transaction(&log).is_none(),
            denied_file: [data.join(RAFT[0]), log].into_iter().find(is_denied),
            identity: read_identity(&place)?,
            files: find_files(place),
            second_files: find_files(data.join(fence::ASIDE)).filter(|_| !is_fenced),
            is_fenced,
            lock: lock.filter(|it| !is_foreign_lock(it)),
            raft: read_raft_store(&data),
            has_journals: self.directory() == data.join(WORK),
            configured: config.parsed.kind()?,
            is_manual: self.is_manual(&config)?,
            node_id: read_variable("RAFT_NODE_ID").or(config.parsed.node_id),
            directory: data.components().collect(),
        })
    }

    /// The times of files show a deletion, which no comparison does. They never speak for the store.
    fn may_have_left_store(&self) -> bool {
        let Ok(state) = self.read_state() else {
            return true;
        };
        let has_led = matches!(state.raft, RaftStore::Found { has_led: true, .. });
        // The first server on a store makes the log's directory, and later ones add nothing to it.
        let log = state.directory.join(RAFT[1]).metadata();
        let mut areas = STORES.into_iter().filter(|it| *it != "audit");
        let is_later = |time| areas.any(|it| has_changed_since(&state.directory.join(it), time));
        state.configured != StorageKind::Raft
            || !has_led
            || log.and_then(|it| it.modified()).map_or(true, is_later)
    }

    fn close_files(&self, lock: &[u8], _: &Armed) -> Result<()> {
        let core = self.files(NAME)?.file_data().join("core");
        let file = core.with_file_name(LOCK);
        files::write_private(&file, lock)?;
        Ok(files::copy_owner(&core, &file)?)
    }

    fn repeat_switch(&self, _: &Armed) -> Result<()> {
        self.write_recorded_switch()
    }

    fn prepare_new_run(&self, _: &Armed) -> Result<()> {
        let data = self.files(NAME)?.data();
        if fence::is_raised(&data) {
            fence::raise(&data)?;
        }
        self.record_switch(None)
    }

    fn keep_second_files(&self, _: &Armed) -> Result<Option<PathBuf>> {
        let state = self.read_state()?;
        let Some(second) = state.second_files.filter(|_| state.files.is_some()) else {
            return Ok(None);
        };
        let kept = second.with_file_name(format!("{WORK}-{}-{}", fence::ASIDE, Uuid::now_v7()));
        files::rename(&second, &kept)?;
        Ok(Some(kept))
    }
}

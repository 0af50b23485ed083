//! The snapshots of a target that `baoctl` knows of, which a repair compares with the stores.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Result;
use super::last_copy::{find_newer_file, list_run_directories};
use baoctl_core::files::{read_if_exists, write_private};
use baoctl_platform::{Platform, Repairs};
use baoctl_storage::raft_store::CLUSTER;
use baoctl_storage::{SnapshotReader, StoreLabel};

/// The snapshot from before the first change of a run.
pub const BACKUP_SNAPSHOT: &str = "backup.snap";
/// The snapshot from right before a new version leads.
pub const RETURN_POINT: &str = "before-upgrade.snap";
/// The store of each member, as a repair has found it.
pub const MEMBER_STORES: [&str; 5] = [
    "member-0.snap",
    "member-1.snap",
    "member-2.snap",
    "member-3.snap",
    "member-4.snap",
];
/// The file in the target's run directory that lists what `baoctl backup` has saved.
const RECORD: &str = "backups.json";
/// The number of snapshots in that list.
const RECORDED: usize = 20;

/// A snapshot, which may have been moved since.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KnownBackup {
    pub path: PathBuf,
    pub index: u64,
    pub saved_at: Timestamp,
    /// See [`StoreLabel::identity`].
    pub identity: String,
    /// The Raft ids of the peers that it names.
    pub peers: Vec<String>,
}

impl KnownBackup {
    /// Reads the beginning of a snapshot; `None` if it is none.
    pub fn read(path: &Path) -> Option<Self> {
        let (mut snapshot, mut identity) = (SnapshotReader::open(path).ok()?, None);
        while identity.is_none() || snapshot.meta().is_none() {
            match snapshot.next_entry().ok()? {
                Some((CLUSTER, value)) => identity = Some(StoreLabel::identify(value)),
                Some(_) => {}
                None => break,
            }
        }
        let meta = snapshot.meta()?;
        let modified = || path.metadata().ok()?.modified().ok()?.try_into().ok();
        Some(Self {
            path: std::path::absolute(path).ok()?,
            index: meta.index,
            saved_at: snapshot.saved_at().or_else(modified)?,
            identity: identity?,
            peers: meta.list_peers().into_iter().map(|it| it.id).collect(),
        })
    }

    /// Adds a snapshot to the list of a target.
    pub fn record(run_dir: &Path, snapshot: &Path) -> Result<()> {
        let all = Self::read(snapshot).into_iter().chain(read_record(run_dir));
        let text = serde_json::json!(all.take(RECORDED).collect::<Vec<_>>()).to_string();
        Ok(write_private(&run_dir.join(RECORD), text.as_bytes())?)
    }

    /// Returns the newest file of `backup` or of its schedule that this machine still has.
    pub fn find_newest(platform: &dyn Platform) -> Option<PathBuf> {
        let recorded = read_record(platform.run_dir())
            .into_iter()
            .map(|it| it.path);
        let scheduled = platform
            .repairs()
            .and_then(Repairs::locate_scheduled_snapshot);
        let add_time = |it: PathBuf| Some((it.metadata().ok()?.modified().ok()?, it));
        Some(recorded.chain(scheduled).filter_map(add_time).max()?.1)
    }

    /// Returns the file with the newest data, for members that have none: a run may have saved it.
    pub(crate) fn find_best(platform: &dyn Platform) -> Option<PathBuf> {
        let backup = Self::find_newest(platform);
        find_newer_file(platform.run_dir(), backup.as_deref()).or(backup)
    }

    /// Lists the recorded snapshots of a target, and those with these names that its runs have saved.
    pub fn list(run_dir: &Path, names: &[&str]) -> Vec<Self> {
        let directories = list_run_directories(run_dir).into_iter();
        let files = directories.flat_map(|it| names.iter().map(move |name| it.join(name)));
        files
            .filter_map(|it| Self::read(&it))
            .chain(read_record(run_dir))
            .collect()
    }
}

fn read_record(run_dir: &Path) -> Vec<KnownBackup> {
    let text = read_if_exists(&run_dir.join(RECORD)).ok().flatten();
    serde_json::from_slice(&text.unwrap_or_default()).unwrap_or_default()
}

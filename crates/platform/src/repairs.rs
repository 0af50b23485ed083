//! What a platform shows and does after an accident: Raft files, backups, and a release that was set back.

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::Result;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, SilentMeter};

/// The store and the log of a member, as files on this machine. Either may be missing.
#[derive(Debug)]
pub struct RaftFiles {
    pub store: PathBuf,
    pub log: PathBuf,
    /// True if they are copies, which go with this value.
    is_copy: bool,
}

impl RaftFiles {
    /// The endings of the copies beside a snapshot.
    pub const COPIES: [&str; 2] = ["db", "log"];

    /// Names the files in a data directory.
    pub fn in_directory(data: &Path) -> Self {
        Self {
            store: data.join("vault.db"),
            log: data.join("raft/raft.db"),
            is_copy: false,
        }
    }

    /// Names the copies beside a file.
    pub fn beside(file: &Path) -> Self {
        let [store, log] = Self::COPIES.map(|it| file.with_added_extension(it));
        Self {
            store,
            log,
            is_copy: true,
        }
    }

    /// Returns their length in bytes.
    pub(crate) fn measure(&self) -> u64 {
        let files = [&self.store, &self.log].into_iter();
        files.flat_map(|it| it.metadata()).map(|it| it.len()).sum()
    }
}

impl Drop for RaftFiles {
    fn drop(&mut self) {
        if self.is_copy {
            let _ = [&self.store, &self.log].map(std::fs::remove_file);
        }
    }
}

/// The way from a release that has old values again to the one that its data needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReturnToRaft {
    /// What it was set back to, if it is still on Raft: `1 member`.
    pub old_value: Option<String>,
    /// The revision to return to, if the platform numbers them.
    pub revision: Option<u64>,
    /// The type of the seal that it returns to, if it is still on Raft.
    pub seal: Option<String>,
    /// What has set it back.
    pub cause: String,
    /// The members that it had on Raft, if the platform knows that.
    pub replicas: Option<u32>,
    /// What [`Repairs::return_to_raft`] does; `None` if only the operator can.
    pub call: Option<String>,
    /// What the operator has to change, so that it does not happen again.
    pub task: String,
}

/// What the members of a revision on Raft start with.
#[derive(Debug, Clone)]
pub struct RaftRevision {
    pub replicas: u32,
    pub version: String,
    /// The type of the seal.
    pub seal: String,
    /// How the release returns to it.
    pub plan: ReturnToRaft,
}

/// The parts of a platform that a survey and a repair need.
#[async_trait]
pub trait Repairs: Send + Sync {
    /// Returns a member's own files, if this machine has them.
    fn locate_raft_files(&self, member: &str) -> Option<RaftFiles>;
    /// Returns the files of a member that does not write. Copies lie beside the given file.
    async fn fetch_raft_files(
        &self,
        member: &str,
        _beside: &Path,
        _: &dyn Meter,
    ) -> Result<RaftFiles> {
        let files = self.locate_raft_files(member);
        files.ok_or_else(|| super::refused!("cannot find the data directory of {member}"))
    }
    /// Returns the length of the store and the log of a running member, in bytes.
    async fn measure_raft_files(&self, member: &str) -> Result<u64> {
        let files = self.fetch_raft_files(member, Path::new(""), &SilentMeter);
        Ok(files.await?.measure())
    }
    /// Returns the newest snapshot of a schedule that saves to this machine.
    fn locate_scheduled_snapshot(&self) -> Option<PathBuf> {
        None
    }
    /// Lists the newest snapshot of each schedule. One that is elsewhere is copied, unless it is older than `age`.
    async fn fetch_scheduled_snapshots(
        &self,
        _age: Duration,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<Vec<PathBuf>> {
        Ok(Vec::from_iter(self.locate_scheduled_snapshot()))
    }
    /// Says how a release that was set back to its old storage returns to Raft.
    async fn plan_return_to_raft(&self) -> Result<ReturnToRaft>;
    /// Lists the revisions since the release is on Raft, the one in force first. Not each platform has them.
    async fn list_raft_revisions(&self) -> Result<Vec<RaftRevision>> {
        Ok(Vec::new())
    }
    /// Makes the call of a plan. Running servers stay as they are.
    async fn return_to_raft(&self, plan: &ReturnToRaft, armed: &Armed) -> Result<()>;
}

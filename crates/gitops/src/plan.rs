//! What Git is to get of a run, whatever its command.

use std::path::PathBuf;

use uuid::Uuid;

use super::update::prepare_update;
use super::{Branch, Change, LiveRelease, Release, Result, Update, prepare_move};
use baoctl_platform::TriedTarget;
use baoctl_platform::standbys::ConsistentReads;

/// What the servers become in a checkout: storage, members, version, seal and key.
#[derive(Clone)]
pub struct GitPlan {
    pub root: PathBuf,
    pub release: Release,
    /// The change of a release that is on Raft already. `None` moves it there.
    pub update: Option<Update>,
    /// What the run has repaired for its members.
    pub tried: Option<TriedTarget>,
    /// The changes for consistent reads; `None` if standbys answer reads.
    pub reads: Option<ConsistentReads>,
    /// The server's chart, to render the changed values with.
    pub chart: Option<String>,
    /// The release as it runs, if its cluster was asked.
    pub live: Option<LiveRelease>,
    /// Keeps to the part that is harmless before the move.
    pub network_only: bool,
}

impl GitPlan {
    /// Returns the whole move to Raft.
    pub const fn new(root: PathBuf, release: Release) -> Self {
        Self {
            root,
            release,
            update: None,
            tried: None,
            reads: None,
            chart: None,
            live: None,
            network_only: false,
        }
    }

    /// Prepares the change of the checkout.
    pub fn prepare(&self) -> Result<Change> {
        match &self.update {
            Some(update) => prepare_update(&self.root, &self.release, update),
            None => prepare_move(self),
        }
    }

    /// Names the branch of that change, and writes its message.
    pub fn name_branch(&self, change: &Change, run: Option<Uuid>) -> Branch {
        match (&self.update, run) {
            (Some(it), Some(run)) => Branch::of_update(&self.release, &it.servers, change, run),
            _ => Branch::new(&self.release, change, self.network_only, run),
        }
    }
}

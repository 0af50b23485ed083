//! What the operation of a run tells its actions and checks.

use super::{Context, Source};
use baoctl_core::model::StorageKind;

/// The place that the data of a run comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataOrigin {
    /// The storage of the first member, which serves clients.
    Server,
    /// The same storage, if no server served it when the run started.
    StoppedServer,
    /// The data directory of a server in another release.
    OtherRelease,
    /// The stores of a cluster on Raft in another release.
    RaftRelease,
    /// A snapshot that the operator named.
    Snapshot,
    /// A cluster that keeps it: the target's own, or the one that it joins.
    Cluster,
}

impl DataOrigin {
    /// True if the target gets the data from outside: its members hold none before the run.
    pub const fn is_apart(self) -> bool {
        match self {
            Self::OtherRelease | Self::RaftRelease | Self::Snapshot => true,
            Self::Server | Self::StoppedServer | Self::Cluster => false,
        }
    }

    /// True if the source is another release, which stays beside the target.
    pub const fn is_other_release(self) -> bool {
        match self {
            Self::OtherRelease | Self::RaftRelease => true,
            Self::Server | Self::StoppedServer | Self::Snapshot | Self::Cluster => false,
        }
    }

    /// True if the data is in Raft stores, and is copied as a snapshot.
    pub const fn is_on_raft(self) -> bool {
        match self {
            Self::RaftRelease | Self::Cluster => true,
            Self::Server | Self::StoppedServer | Self::OtherRelease | Self::Snapshot => false,
        }
    }

    /// True if a server with the data answers before the run changes anything.
    pub const fn is_served(self) -> bool {
        match self {
            Self::Server | Self::OtherRelease | Self::RaftRelease | Self::Cluster => true,
            Self::StoppedServer | Self::Snapshot => false,
        }
    }
}

/// Preflight checks that apply together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckGroup {
    /// Those of the platform, for a run that takes the unseal key from its hook.
    Platform,
    /// Those of the platform, for a run that leaves the unseal key where it is.
    PlatformWithKey,
    /// The Git repository, if one is named.
    Repository,
    /// A server that moves to Raft in its release.
    Source,
    /// A server that moves here from another release.
    OtherRelease,
    /// The snapshot to restore, and the empty members.
    Snapshot,
    /// A cluster that gets more members.
    NewMembers,
    /// An empty server, and the cluster that it joins.
    JoiningServer,
    /// A server that stays on its storage.
    Server,
    /// A cluster with broken members, or without a quorum.
    Repair,
    /// A cluster whose data a snapshot replaces. It may be broken.
    Overwrite,
    /// A cluster that gets another version, seal or keys, with its platform.
    Request,
}

impl Context {
    /// Returns where the data comes from: what the operation says, and preflight has found there.
    pub fn origin(&self) -> DataOrigin {
        let source = self.find::<Source>().unwrap_or_default();
        match (self.planned_origin, source.storage) {
            (DataOrigin::Server, StorageKind::Raft) => DataOrigin::Cluster,
            (DataOrigin::Server, _) if source.was_down => DataOrigin::StoppedServer,
            (DataOrigin::OtherRelease, StorageKind::Raft) => DataOrigin::RaftRelease,
            (planned, _) => planned,
        }
    }
}

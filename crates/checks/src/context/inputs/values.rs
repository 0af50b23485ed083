//! The types of inputs, and their texts in a journal.

use std::path::{Path, PathBuf};

use duplicate::duplicate_item;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::table::Recorded;
use crate::context::{ClusterAddress, Request};
use baoctl_platform::Schedule;
use baoctl_platform::standbys::ConsistentReads;

/// A snapshot that the operator named.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotSource {
    /// Its file.
    pub path: PathBuf,
    /// Id of the cluster that it must come from, if that is known.
    pub cluster_id: Option<String>,
}

/// A checkout that the operator named.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepositorySource {
    /// Its directory.
    pub path: PathBuf,
    /// The directory of the release's cluster in it, if it has several.
    pub cluster: Option<PathBuf>,
    /// The branch that the run started on, and that its change is for.
    pub branch: Option<String>,
}

/// What the other runs of a target say of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct RunHistory {
    /// The cluster that they have left.
    pub cluster_id: Option<String>,
    /// True if one that is in force has left this very target on Raft.
    pub is_moved: bool,
    /// The version of the last upgrade in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The one in force that has written the migration lock.
    pub migration: Option<Uuid>,
    /// The unfinished run that waits for a repair.
    pub waiting: Option<WaitingRun>,
}

/// A run that a repair interrupts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct WaitingRun {
    pub id: Uuid,
    /// Its command.
    pub name: String,
    /// The command that ends it.
    pub next: String,
    /// The file with the shares that it has put in force.
    pub new_shares: Option<PathBuf>,
    /// The seal that it has given the release, unless it is rolled back.
    pub new_seal: Option<String>,
}

fn write_path(path: &Path) -> String {
    path.display().to_string()
}

impl Recorded<1> for bool {
    fn read([text]: [Option<&str>; 1]) -> Self {
        text.is_some()
    }

    fn write(&self) -> [Option<String>; 1] {
        [self.then(|| "yes".to_owned())]
    }
}

#[duplicate_item(Type; [String]; [Uuid])]
impl Recorded<1> for Option<Type> {
    fn read([text]: [Option<&str>; 1]) -> Self {
        text?.parse().ok()
    }

    fn write(&self) -> [Option<String>; 1] {
        [self.as_ref().map(Type::to_string)]
    }
}

impl Recorded<1> for Option<PathBuf> {
    fn read([text]: [Option<&str>; 1]) -> Self {
        text.map(PathBuf::from)
    }

    fn write(&self) -> [Option<String>; 1] {
        [self.as_deref().map(write_path)]
    }
}

impl Recorded<1> for Vec<String> {
    fn read([text]: [Option<&str>; 1]) -> Self {
        text.map_or_default(|it| it.split(',').map(str::to_owned).collect())
    }

    fn write(&self) -> [Option<String>; 1] {
        [(!self.is_empty()).then(|| self.join(","))]
    }
}

#[duplicate_item(Type; [Option<Request>]; [Option<Schedule>]; [Option<ConsistentReads>]; [RunHistory])]
impl Recorded<1> for Type {
    fn read([text]: [Option<&str>; 1]) -> Self {
        text.map_or_default(|it| serde_json::from_str(it).unwrap_or_default())
    }

    fn write(&self) -> [Option<String>; 1] {
        [(*self != Self::default()).then(|| serde_json::json!(self).to_string())]
    }
}

impl Recorded<2> for Option<SnapshotSource> {
    fn read([path, cluster_id]: [Option<&str>; 2]) -> Self {
        Some(SnapshotSource {
            path: path?.into(),
            cluster_id: cluster_id.map(str::to_owned),
        })
    }

    fn write(&self) -> [Option<String>; 2] {
        self.as_ref()
            .map_or_default(|it| [Some(write_path(&it.path)), it.cluster_id.clone()])
    }
}

impl Recorded<2> for Option<ClusterAddress> {
    fn read([api, certificate]: [Option<&str>; 2]) -> Self {
        Some(ClusterAddress {
            api: api?.to_owned(),
            certificate: certificate.map(str::to_owned),
        })
    }

    fn write(&self) -> [Option<String>; 2] {
        self.clone()
            .map_or_default(|it| [Some(it.api), it.certificate])
    }
}

impl Recorded<3> for Option<RepositorySource> {
    fn read([path, cluster, branch]: [Option<&str>; 3]) -> Self {
        Some(RepositorySource {
            path: path?.into(),
            cluster: cluster.map(PathBuf::from),
            branch: branch.map(str::to_owned),
        })
    }

    fn write(&self) -> [Option<String>; 3] {
        self.as_ref().map_or_default(|it| {
            let cluster = it.cluster.as_deref().map(write_path);
            [Some(write_path(&it.path)), cluster, it.branch.clone()]
        })
    }
}

//! `meta.json` of a snapshot.

use serde::{Deserialize, Serialize};

/// The metadata of a snapshot. Source: `raft.SnapshotMeta` of hashicorp/raft.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Meta {
    /// Format version, 1.
    pub version: u64,
    /// `bolt-snapshot`.
    #[serde(rename = "ID")]
    pub id: String,
    /// The last Raft index in the snapshot.
    pub index: u64,
    /// Term of that index.
    pub term: u64,
    /// Replaced by `configuration`; null.
    pub peers: Option<serde_json::Value>,
    /// The cluster at that index. A forced restore keeps the configuration of the target.
    pub configuration: Configuration,
    /// The Raft index of the configuration.
    pub configuration_index: u64,
    /// Length of `state.bin` in bytes.
    pub size: u64,
}

/// The members of a Raft cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Configuration {
    /// The members, null if there are none.
    pub servers: Option<Vec<Server>>,
}

/// A member of a Raft cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Server {
    /// 0 for a voter, 1 for a non-voter.
    pub suffrage: u64,
    /// The node id.
    #[serde(rename = "ID")]
    pub id: String,
    /// Cluster address, `host:port`.
    pub address: String,
}

/// The id of a snapshot that baoctl made of a server's store.
const OF_STORE: &str = "raft-store";

impl Meta {
    /// Returns metadata of a snapshot that is made of the store of a stopped server.
    pub fn of_store(index: u64, size: u64) -> Self {
        Self {
            id: OF_STORE.to_owned(),
            index,
            ..Self::converted(size)
        }
    }

    /// True for such a snapshot.
    pub fn is_of_store(&self) -> bool {
        self.id == OF_STORE
    }

    /// Lists the members of its cluster; none if it was made of a store without them.
    pub fn list_peers(&self) -> Vec<Server> {
        let is_made_up =
            self.is_of_store() && self.configuration == Self::converted(0).configuration;
        let servers = self.configuration.servers.clone();
        servers.filter(|_| !is_made_up).unwrap_or_default()
    }

    /// Returns metadata that a server accepts for a converted snapshot.
    ///
    /// A restore ignores the member in it.
    pub fn converted(size: u64) -> Self {
        Self {
            version: 1,
            id: "bolt-snapshot".to_owned(),
            index: 100,
            term: 2,
            peers: None,
            configuration: Configuration {
                servers: Some(vec![Server {
                    suffrage: 0,
                    id: "openbao-0".to_owned(),
                    address: "127.0.0.1:8201".to_owned(),
                }]),
            },
            configuration_index: 1,
            size,
        }
    }
}

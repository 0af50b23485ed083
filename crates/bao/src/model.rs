//! The API responses that baoctl reads. Unknown fields are ignored, because servers add some with
//! every version.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize};

/// `GET sys/seal-status`, which needs no token and works while sealed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the server's own fields")]
pub struct SealStatus {
    /// The type of the seal; `shamir` for unseal shares.
    #[serde(rename = "type")]
    pub kind: String,
    /// True if the storage is initialised; on a Raft follower, if it knows of an initialised
    /// cluster.
    pub initialized: bool,
    /// True if the server is sealed.
    pub sealed: bool,
    /// Shares needed to unseal.
    pub t: u32,
    /// Total number of shares.
    pub n: u32,
    /// Shares received in the current attempt.
    pub progress: u32,
    /// The server's version, for example `2.6.2`.
    #[serde(deserialize_with = "baoctl_core::model::read_version")]
    pub version: String,
    /// True during a seal migration.
    #[serde(default)]
    pub migration: bool,
    /// True if the unseal key is a recovery key (auto-unseal).
    #[serde(default)]
    pub recovery_seal: bool,
    /// The storage backend of the running process: `file`, `raft`.
    #[serde(default)]
    pub storage_type: String,
    /// The cluster's name, only while unsealed.
    #[serde(default)]
    pub cluster_name: Option<String>,
    /// The cluster's id, only while unsealed.
    #[serde(default)]
    pub cluster_id: Option<String>,
}

/// `GET sys/health` by its status code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Health {
    /// 200: unsealed and active.
    Active,
    /// 429: unsealed standby.
    Standby,
    /// 501: not initialised.
    Uninitialized,
    /// 503: sealed.
    Sealed,
    /// Any other code.
    Other(u16),
}

/// `GET sys/leader`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    /// True if this node leads; a standby omits it.
    #[serde(default)]
    pub is_self: bool,
    /// The leader's `api_addr`, empty if there is none.
    #[serde(default)]
    pub leader_address: String,
    /// The Raft index that this node has applied; only Raft storage has one.
    pub raft_applied_index: u64,
}

/// `GET auth/token/lookup-self`, without the token itself, which the response repeats.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct TokenDetails {
    /// `service` or `batch`.
    #[serde(rename = "type", default)]
    pub kind: String,
    /// The names of its policies, without those of its entity.
    #[serde(default)]
    pub policies: Vec<String>,
    /// Remaining lifetime in seconds, rounded; also 0 if it does not expire.
    #[serde(default)]
    pub ttl: u64,
    /// Expiration time in RFC 3339, if it expires.
    #[serde(default)]
    pub expire_time: Option<String>,
    /// True if it can be renewed.
    #[serde(default)]
    pub renewable: bool,
    /// Remaining number of uses, 0 for any number.
    #[serde(default)]
    pub num_uses: i64,
    /// True if it is not revoked together with a parent token.
    #[serde(default)]
    pub orphan: bool,
}

impl TokenDetails {
    /// Returns the remaining lifetime; `None` if the token does not expire.
    pub fn time_left(&self) -> Option<Duration> {
        self.expire_time
            .as_ref()
            .map(|_| Duration::from_secs(self.ttl))
    }
}

/// One row of `sys/mounts` or `sys/auth`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The engine or auth method, for example `kv`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The mount's uuid, the first part of its storage prefix `logical/<uuid>/`.
    #[serde(default)]
    pub uuid: String,
    /// Its accessor.
    #[serde(default)]
    pub accessor: String,
    /// True if it is not replicated to other clusters.
    #[serde(default)]
    pub local: bool,
    /// Engine options, for example `version: "2"`.
    #[serde(default)]
    pub options: Option<BTreeMap<String, String>>,
}

/// One row of `sys/audit`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditDevice {
    /// The type of the device, for example `file`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its options, for example `file_path`.
    #[serde(default, deserialize_with = "null_as_default")]
    pub options: BTreeMap<String, String>,
}

/// Reads null as the default: servers and container engines write an empty list or map like that.
pub fn null_as_default<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    value: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(value)?.unwrap_or_default())
}

/// `GET sys/storage/raft/configuration`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftConfiguration {
    /// The peers.
    pub servers: Vec<RaftServer>,
}

/// One Raft peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftServer {
    /// The Raft node id.
    pub node_id: String,
    /// Its cluster address, host and port.
    pub address: String,
    /// True if it leads.
    pub leader: bool,
    /// True if it votes; a new peer does not during the stabilization time of autopilot.
    pub voter: bool,
}

impl RaftServer {
    /// True for the server of this member, whose id or host is its name.
    pub fn is_of(&self, member: &str) -> bool {
        let host = self.address.split(['.', ':']).next();
        self.node_id == member || host == Some(member)
    }
}

/// One server of `GET sys/storage/raft/autopilot/state`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoterState {
    /// The Raft node id.
    pub id: String,
    /// True if autopilot considers it healthy.
    pub healthy: bool,
    /// `leader`, `voter` or `non-voter`.
    pub status: String,
    /// The last Raft index that it is known to have.
    #[serde(default)]
    pub last_index: u64,
    /// `non-voter` for one that was demoted, or has joined as such.
    #[serde(default)]
    pub node_type: String,
}

impl VoterState {
    /// True if autopilot never promotes it.
    pub fn is_meant_not_to_vote(&self) -> bool {
        self.node_type == "non-voter"
    }
}

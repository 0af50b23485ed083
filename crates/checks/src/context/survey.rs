//! What can be seen of a cluster on Raft, as plain data. `None` is what could not be seen.

mod last_words;
mod observe;
mod old_values;
mod set_back;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

pub use self::observe::FOLLOW_LIMIT;
pub use self::set_back::{find_set_back, is_set_back};
use super::ClientAnswer;
use baoctl_bao::{RaftServer, SealStatus, VoterState};
use baoctl_core::model::{StorageKind, fits_tag, strip_scheme};
use baoctl_platform::ReturnToRaft;
use baoctl_storage::StoreLabel;

/// The release and the members of a target, or of several machines.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Survey {
    /// Set if the release has its old storage again, or other values that the data on Raft has outgrown.
    pub(crate) set_back: Option<ReturnToRaft>,
    /// The cluster that the earlier runs of the target have left.
    pub(crate) cluster_of_runs: Option<String>,
    /// True if more members may run on other machines.
    pub is_partial: bool,
    /// True if each member is the server of a machine of its own.
    pub(crate) is_on_hosts: bool,
    pub members: Vec<MemberSurvey>,
    /// The id of the cluster whose leader on another machine the operator has named.
    pub named_cluster: Option<String>,
    /// What a leader says of its peers. It needs a token.
    pub(crate) view: Option<LeaderView>,
    /// The newest snapshot of `backup` or of its schedule that this machine has.
    pub(crate) newest_backup: Option<PathBuf>,
    /// Where members that are all empty have a store in another directory, in words.
    pub(crate) left_stores: Vec<String>,
}

/// The peers as their leader sees them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LeaderView {
    pub(crate) cluster_id: Option<String>,
    pub(crate) peers: Vec<RaftServer>,
    /// One that did not reach the leader's Raft index in time is not healthy here.
    pub(crate) states: BTreeMap<String, VoterState>,
}

/// One member.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberSurvey {
    /// Its name on its platform.
    pub member: String,
    /// Its name in messages and for `--gone`.
    pub name: String,
    pub process: ProcessState,
    /// True if it gives no answer in time, not even an error.
    pub is_hung: bool,
    pub status: Option<SealStatus>,
    /// The version that it starts with.
    pub next_version: String,
    /// The Raft id and the cluster address that it is configured for.
    pub(crate) raft_id: Option<String>,
    pub address: Option<String>,
    /// The address that Raft has for it, if that leads elsewhere.
    pub(crate) other_address: Option<String>,
    /// The Raft index that it has applied.
    pub index: Option<u64>,
    /// True if Raft on this member knows a leader. It needs a token.
    pub has_quorum: Option<bool>,
    /// What a client gets from it, if it is unsealed.
    pub answer: ClientAnswer,
    /// True if it is active while Raft follows another member. It needs a token.
    pub(crate) is_false_leader: bool,
    /// True if it has reached the leader's Raft index in time.
    pub follows: Option<bool>,
    pub(crate) has_raft_files: Option<bool>,
    pub store: Option<StoreLabel>,
    /// True if its store does not open, by its file, or where that is out of reach by its server's log.
    pub has_damaged_store: bool,
    pub free_bytes: Option<u64>,
    /// The connections from its machine to the cluster port of each other peer.
    pub connections: Vec<Connection>,
}

/// The state of a member's server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProcessState {
    #[default]
    Down,
    /// It runs, and gave this error instead of an answer.
    Silent(String),
    /// It runs, and may well serve: what has failed is the question.
    Unknown {
        error: String,
        cure: String,
    },
    Empty,
    Sealed,
    /// It is unsealed, and has this address as that of the last leader.
    Standby(String),
    Active,
}

/// A try to connect to a peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    pub peer: String,
    pub address: String,
    pub result: ConnectionResult,
}

/// The answer of a port. Only an unsealed server listens on its cluster port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConnectionResult {
    Open,
    Refused,
    NoAnswer,
}

impl Survey {
    /// Joins the surveys of several machines. `is_partial` says that one of them did not answer.
    pub fn join(all: impl IntoIterator<Item = Self>, is_partial: bool) -> Self {
        let mut joined = Self {
            is_partial,
            is_on_hosts: true,
            ..Self::default()
        };
        for own in all {
            // A restore reads the file on the first machine.
            if joined.members.is_empty() {
                joined.newest_backup = own.newest_backup;
            }
            joined.set_back = joined.set_back.or(own.set_back);
            joined.cluster_of_runs = joined.cluster_of_runs.or(own.cluster_of_runs);
            joined.members.extend(own.members);
            joined.left_stores.extend(own.left_stores);
        }
        joined
    }
}

impl MemberSurvey {
    pub const fn is_unsealed(&self) -> bool {
        matches!(
            self.process,
            ProcessState::Standby(_) | ProcessState::Active
        )
    }

    /// True if it is unsealed on Raft, and so listens on its cluster port.
    pub fn is_on_raft(&self) -> bool {
        self.is_unsealed() && self.find_old_storage().is_none()
    }

    /// Returns the storage that it runs on, unless that is Raft.
    pub fn find_old_storage(&self) -> Option<&str> {
        let storage = self.status.as_ref().map(|it| &*it.storage_type);
        storage.filter(|it| *it != StorageKind::Raft.name())
    }

    /// Returns the version that it runs, if a restart would start another.
    pub(crate) fn find_outgoing_version(&self) -> Option<&str> {
        let now = &self.status.as_ref()?.version;
        (!fits_tag(now, &self.next_version)).then_some(now)
    }

    /// True if it is known to have no data on Raft, not even a damaged store.
    pub fn is_empty(&self) -> bool {
        match self.process {
            ProcessState::Empty => self.find_old_storage().is_none(),
            ProcessState::Down => self.has_raft_files == Some(false),
            _ => false,
        }
    }

    /// Returns the Raft index of its server, or else that of its store.
    pub(crate) fn find_index(&self) -> Option<u64> {
        let stored = self.store.as_ref().map(|it| it.index);
        self.index.or(stored).filter(|it| *it > 0)
    }

    /// Returns the id of its cluster on Raft, if it is unsealed.
    pub fn cluster_id(&self) -> Option<&String> {
        let status = self
            .status
            .as_ref()
            .filter(|_| self.find_old_storage().is_none());
        status?.cluster_id.as_ref()
    }

    /// Finds it among peers: by its id, or else by its address.
    pub(crate) fn find_in<'a, T>(
        &self,
        peers: &'a [T],
        fields: fn(&T) -> (&str, &str),
    ) -> Option<&'a T> {
        let has_id = |it: &&T| Some(fields(it).0) == self.raft_id.as_deref();
        let has_address = |it: &&T| {
            self.address
                .as_ref()
                .is_some_and(|own| is_same_address(own, fields(it).1))
        };
        let by_id = peers.iter().find(has_id);
        by_id.or_else(|| peers.iter().find(has_address))
    }

    /// Finds it among the peers of a leader.
    pub(crate) fn find_peer<'a>(&self, view: &'a LeaderView) -> Option<&'a RaftServer> {
        self.find_in(&view.peers, |it| (&it.node_id, &it.address))
    }
}

/// True if two cluster addresses have one port, and one host with more or less of its domain.
pub(crate) fn is_same_address(one: &str, other: &str) -> bool {
    let split = |it| strip_scheme(it).rsplit_once(':').unwrap_or_default();
    let [(one, port), (other, other_port)] = [one, other].map(split);
    let mut labels = one.split('.').zip(other.split('.'));
    port == other_port && labels.all(|(one, other)| one.eq_ignore_ascii_case(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_the_same_with_a_scheme_or_a_longer_domain() {
        let stored = "bao-0.internal:8201";
        assert!(is_same_address(stored, "https://bao-0.internal:8201/"));
        assert!(is_same_address(stored, "BAO-0.internal.vault.svc:8201"));
        assert!(!is_same_address(stored, "bao-1.internal:8201"));
        assert!(!is_same_address(stored, "bao-0.internal:8202"));
        assert!(!is_same_address("10.0.0.1:8201", "10.0.0.11:8201"));
    }
}

//! The types and defaults of the parameters of actions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use baoctl_core::model::Impact;

/// The impact of a program, as its runbook declares it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DeclaredImpact {
    /// Changes nothing that must be undone: a check, a message.
    Read,
    /// Changes something that can be undone.
    Change,
    /// Interrupts the service, or needs it interrupted.
    Outage,
}

impl DeclaredImpact {
    pub(super) const fn to_impact(self) -> Impact {
        match self {
            Self::Read => Impact::Read,
            Self::Change => Impact::Change,
            Self::Outage => Impact::Outage,
        }
    }
}

pub(super) const fn five_minutes() -> u32 {
    300
}

pub(super) const fn ten_minutes() -> u32 {
    600
}

/// The members that an action applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Members {
    /// The first member, which was the source.
    First,
    /// All members but the first.
    Followers,
    /// All members.
    All,
}

/// The end of a round of restarts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RollTo {
    /// Only the leader is outdated.
    Followers,
    /// A member that has restarted leads.
    NewLeader,
    /// No member is outdated.
    All,
}

/// An unseal key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Key {
    /// The key of the source.
    Old,
    /// The key of the temporary cluster.
    Temporary,
    /// The key of a new cluster without the old data.
    New,
}

pub use baoctl_checks::context::{ADD_MEMBERS, JOIN_CLUSTER, STORE_KEYS};

/// The kind of action that stops a cluster which runs without the old data.
pub const STOP_OTHER_CLUSTER: &str = "stop-other-cluster";

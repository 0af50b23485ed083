//! Facts of the comparisons.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The new store had exactly the source's entries before its first unseal.
#[derive(Debug, serde::Serialize, Deserialize)]
pub(crate) struct ExactCopy {
    /// Number of entries.
    pub entries: u64,
}

/// The changes between the copy of the data and the comparison of the voters.
#[derive(Debug, Default, serde::Serialize, Deserialize)]
pub(crate) struct LaterChanges {
    /// Those on the leader.
    pub by_mount: BTreeMap<String, crate::storage::changes::MountChanges>,
    /// Followers that gave no snapshot, and had applied the leader's Raft index.
    pub by_index: Vec<String>,
}

impl super::Fact for ExactCopy {
    const NAME: &'static str = "exact-copy";
    const FROM: &'static str = "restore` or `operator-migrate";
}

impl super::Fact for LaterChanges {
    const NAME: &'static str = "later-changes";
    const FROM: &'static str = "compare-entries";
}

//! A restore over a cluster that has data. It examines and rejoins the members as a repair does.

use std::collections::BTreeMap;
use std::path::PathBuf;

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::Context;
use baoctl_storage::changes::MountChanges;

/// The kind of action that marks such a run.
pub const PLAN_OVERWRITE: &str = "plan-overwrite";
/// The kind of action that its consent is for.
pub const GIVE_UP_DATA: &str = "give-up-data";

/// The kind of action that stops its members.
pub const SAVE_LAST_WRITES: &str = "save-last-writes";

/// The comparison of a snapshot with the data that it replaces.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct OverwritePlan {
    /// What has changed since the snapshot.
    pub by_mount: BTreeMap<String, MountChanges>,
    /// Why today's data is not verified, if it is not.
    pub flaw: Option<String>,
    /// True if today's shares or seal open the restored data, whatever the snapshot had.
    pub keeps_keys: bool,
}

impl OverwritePlan {
    /// Says that the keys change with the data, if they do.
    pub fn describe_other_keys(&self) -> Option<&'static str> {
        (!self.keeps_keys).then_some(
            "the shares or recovery keys of the snapshot come into force, even if they were retired, and any others stop working",
        )
    }

    /// Says what the restore does to each mount, the one with the largest loss first.
    pub fn list_changes(&self) -> Vec<String> {
        let describe = |(mount, it): (&String, &MountChanges)| {
            let counts = [
                (it.added, "lost"),
                (it.changed, "set back"),
                (it.removed, "brought back"),
            ];
            let counts = counts.into_iter().filter(|it| it.0 > 0);
            let counts = counts
                .map(|(count, how)| format!("{count} {how}"))
                .join(", ");
            format!("entries of {}: {counts}", mount.escape_debug())
        };
        let all = self.by_mount.iter();
        all.sorted_by_key(|it| std::cmp::Reverse(it.1.added + it.1.changed))
            .map(describe)
            .collect()
    }
}

impl Context {
    pub fn is_overwrite(&self) -> bool {
        self.has_action(PLAN_OVERWRITE)
    }

    /// True if all members stop and get a new store, even if one leads.
    ///
    /// A new token needs that too: no listener of a member makes one.
    pub fn rewrites_cluster(&self) -> bool {
        self.is_overwrite() || self.is_repair() && self.inputs.token_out.is_some()
    }

    /// Returns the file for data that this run gives up. No command removes it.
    pub fn name_given_up(&self, what: &str) -> PathBuf {
        let name = format!("given-up-{}-{what}.snap", self.run);
        self.platform.run_dir().join(name)
    }

    /// Returns that file for the data from before a restore.
    pub fn name_overwritten(&self) -> PathBuf {
        self.name_given_up("before-restore")
    }
}

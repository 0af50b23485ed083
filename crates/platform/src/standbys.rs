//! Standbys that forward reads to their leader, so that clients read their own writes.

use std::path::Path;
use std::sync::OnceLock;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::{Platform, Result};
use baoctl_core::model::{Meter, parse_version};

/// The input of a run with its [`ConsistentReads`], and the flag that names this default.
pub const CONSISTENT_READS: &str = "consistent-reads";
/// The flag that lets standbys answer reads, and the input of a run that has it.
pub const STANDBY_READS: &str = "standby-reads";
/// The check of standbys for which [`forwards_rekey`] holds, as `--accept` names it.
pub const OPEN_REKEY: &str = "raft-open-rekey";
/// What a server does if [`drops_setting`] is true, and the cure.
pub const DROPPED: &str =
    "ignores `disable_standby_reads`, because it starts with a directory or with several files";
pub const ONE_FILE: &str =
    "start each server with one `-config=FILE`, or with OpenBao 2.6.6 or later";

/// The changes for consistent reads. They are decided once, so the release and Git get the same.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConsistentReads {
    /// The change that keeps sealed members out of the Services.
    pub services: Option<ReadyServices>,
    /// The reason why the Services keep them.
    pub obstacle: Option<String>,
    /// True if the release had `disable_standby_reads` before the run.
    pub was_set: bool,
    /// True if an earlier run has made the changes, and only Git may lack them.
    pub is_inherited: bool,
}

/// Services that lead only to ready pods, and what the readiness probe needs for that.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReadyServices {
    pub probe_path: Option<String>,
    /// The probe's delay and period, in seconds.
    pub probe_delay: Option<i32>,
    pub probe_period: Option<i32>,
    /// True if the chart's Service for the UI exists.
    pub has_ui: bool,
}

impl ConsistentReads {
    /// Returns those that the platform makes with each switch.
    pub fn of(platform: &dyn Platform) -> Option<&Self> {
        platform.standbys()?.wanted_reads().get()
    }

    /// Lets the platform make them with each switch.
    pub fn give_to(self, platform: &dyn Platform) {
        if let Some(standbys) = platform.standbys() {
            standbys.wanted_reads().get_or_init(|| self);
        }
    }
}

/// The reads and the stores of a platform's standbys.
#[async_trait]
pub trait Standbys: Send + Sync {
    /// Returns the changes that the run adds to each switch.
    fn wanted_reads(&self) -> &OnceLock<ConsistentReads>;
    /// True if servers that start now have `disable_standby_reads`.
    async fn forwards_reads(&self) -> Result<bool>;
    /// True if servers start with a directory as their configuration, or with several files.
    fn merges_configurations(&self) -> bool {
        false
    }
    /// Saves the store of a running member as a snapshot without sealed checksums.
    ///
    /// Fails if the member writes during each copy: such a copy may mix several states.
    async fn save_running_store(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()>;
    /// Saves its entries however busy it is: see [`save_entries`](crate::live_store::save_entries).
    async fn save_live_entries(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()>;
}

/// True if the release has `disable_standby_reads`.
pub async fn forwards_reads(platform: &dyn Platform) -> Result<bool> {
    match platform.standbys() {
        Some(standbys) => standbys.forwards_reads().await,
        None => Ok(false),
    }
}

/// True if servers of this version drop `disable_standby_reads` at their start (openbao/openbao#3432).
pub fn drops_setting(platform: &dyn Platform, version: &str) -> bool {
    drops_merged_setting(version)
        && platform
            .standbys()
            .is_some_and(Standbys::merges_configurations)
}

fn drops_merged_setting(version: &str) -> bool {
    matches!(parse_version(version)[..], [2, 5, ..] | [2, 6, 0..3, ..])
}

/// True if a standby of this version forwards `sys/rekey` past its listener (GHSA-h8fh-pmch-cjww).
///
/// The leader's cluster port answers it from 2.5.4 on. 2.6.6 and 2.7.3 have the fix.
pub fn forwards_rekey(version: &str) -> bool {
    matches!(
        parse_version(version)[..],
        [2, 5, (4..), ..] | [2, 6, 0..6, ..] | [2, 7, 0..3, ..]
    )
}

/// True for a version whose standbys forward every read. It only warns of the unknown setting.
pub fn predates_standby_reads(version: &str) -> bool {
    matches!(parse_version(version)[..], [0 | 1, _, ..] | [2, 0..5, ..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_of_standbys_ends_with_its_patch() {
        for (version, drops, forwards) in [
            ("2.4.4", false, false),
            ("2.5.3", true, false),
            ("2.5.4", true, true),
            ("2.6.0-beta20260622", true, true),
            ("2.6.2", true, true),
            ("2.6.3", false, true),
            ("2.6.5", false, true),
            ("2.6.6", false, false),
            ("2.7.2", false, true),
            ("2.7.3", false, false),
            ("2.8.0", false, false),
        ] {
            let found = (drops_merged_setting(version), forwards_rekey(version));
            assert_eq!(found, (drops, forwards), "{version}");
        }
    }
}

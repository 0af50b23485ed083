//! Data that the journal, the events and the checks share.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The impact of an action, weakest first.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Impact {
    /// Reads only.
    Read,
    /// Makes a reversible change while clients are served.
    Change,
    /// Interrupts the service, or runs while it is interrupted.
    Outage,
    /// Must not be repeated without observing its effect first.
    Once,
}

/// The kind of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// Changes the target.
    Live,
    /// Changes nothing and prints each call.
    DryRun,
    /// Changes a server that the run created itself.
    Rehearsal,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Stable identifier, for example `server-storage`.
    pub id: String,
    /// The heading that it is shown under: the first word of `id`.
    pub group: String,
    /// The result.
    pub status: CheckStatus,
    /// The observation.
    pub message: String,
    /// The next step, empty if there is none.
    pub hint: String,
}

/// The hint of a hazard: without a change by hand, the merge may harm servers, data or clients.
pub const RESOLVE_HAZARD: &str = "a hazard: resolve it by hand before you merge the change";

impl Finding {
    /// True if it must be resolved before a merge in Git.
    pub fn is_hazard(&self) -> bool {
        self.hint == RESOLVE_HAZARD
    }

    /// A check that passed.
    pub fn pass(id: &str, message: impl Into<String>) -> Self {
        Self::new(id, CheckStatus::Pass, message.into(), String::new())
    }

    /// A check that passed with a warning.
    pub fn warn(id: &str, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(id, CheckStatus::Warn, message.into(), hint.into())
    }

    /// A check that failed.
    pub fn fail(id: &str, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(id, CheckStatus::Fail, message.into(), hint.into())
    }

    /// A check that could not be made.
    pub fn unchecked(id: &str, why: impl std::fmt::Display) -> Self {
        let hint = "repeat the command. `baoctl docs policy` and `baoctl docs rbac` have the rights that it needs";
        let message = format!("not checked: {why}");
        Self::new(id, CheckStatus::Unchecked, message, hint.to_owned())
    }

    /// Gives it another hint.
    #[must_use]
    pub fn with_hint(self, hint: impl Into<String>) -> Self {
        let hint = hint.into();
        Self { hint, ..self }
    }

    /// Gives it another identifier, with the group of that.
    #[must_use]
    pub fn with_id(self, id: &str) -> Self {
        Self::new(id, self.status, self.message, self.hint)
    }

    fn new(id: &str, status: CheckStatus, message: String, hint: String) -> Self {
        let (group, _) = id.split_once('-').unwrap_or((id, ""));
        Self {
            id: id.to_owned(),
            group: group.to_owned(),
            status,
            message,
            hint,
        }
    }
}

/// The result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CheckStatus {
    /// No problem.
    Pass,
    /// A run can start, but the operator should know.
    Warn,
    /// A run must not start.
    Fail,
    /// The check could not be made. A run can start, but no command vouches for its subject.
    Unchecked,
    /// The check does not apply.
    Skip,
}

impl CheckStatus {
    /// True if a run starts, and its question names the finding.
    pub const fn is_warning(self) -> bool {
        matches!(self, Self::Warn | Self::Unchecked)
    }
}

/// The result of an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ActionStatus {
    /// It made its change.
    Done,
    /// Its effect existed before.
    AlreadyDone,
    /// It does not apply to this platform.
    NotApplicable,
    /// A dry run observed it and changed nothing.
    WouldRun,
}

/// The state of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepStatus {
    /// Not started.
    Pending,
    /// Started, not finished.
    Running,
    /// Finished.
    Done,
    /// Outside `--from`/`--until`.
    Skipped,
    /// Observed by a dry run.
    Planned,
}

/// A failed run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The step that failed, if any.
    pub step: Option<String>,
    /// The error.
    pub message: String,
    /// The failed checks, if checks failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<Finding>,
    /// The changes that the run had made, and who serves clients.
    pub changed: String,
    /// Commands to type next, most useful first.
    pub next: Vec<String>,
    /// The exit code of the process.
    pub exit_code: u8,
    /// True if the run cannot succeed any more, and the source still has all data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_rollback: bool,
    /// Where the run has left the servers; `None` if there is no run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<FailureOutcome>,
}

/// The state in which a failed run has left the servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureOutcome {
    /// Servers and data are as before the run.
    Unchanged,
    /// The run has changed them, and no outage is known.
    Changed,
    /// Every change is undone.
    RolledBack,
    /// Clients are not served.
    ClientsDown,
}

/// Numbers of entries by class; see `storage::Parity`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParityCounts {
    /// Same key, same bytes.
    pub identical: u64,
    /// Tables that the server stores in another layout on Raft, compared through the API.
    pub rewritten: u64,
    /// Created by the server on Raft.
    pub new: u64,
    /// Updated by the server since the first unseal: tokens, leases, engines that write by
    /// themselves.
    pub volatile: u64,
    /// Added or changed by clients after the migration.
    #[serde(default)]
    pub written: u64,
    /// Deleted by clients after the migration.
    #[serde(default)]
    pub deleted: u64,
    /// Expired leases.
    pub expired: u64,
    /// In the source but not in the cluster; must be 0.
    pub missing: u64,
    /// Different without a reason; must be 0.
    pub unexplained: u64,
}

//! The records of a journal. `docs/journal-format.md` describes them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use uuid::Uuid;

use crate::model::Remark;
use crate::model::{ActionStatus, Failure, Mode, ParityCounts, Target};

/// The version of the format that this tool writes, and the newest that it reads.
pub const FORMAT: u32 = 1;

/// The step that removes the leftovers of a run. It is in no runbook.
pub const CLEANUP: &str = "cleanup";

/// The step that returns the release to Flux or Argo CD.
pub const LAND: &str = "land";

/// The kind of its action, which is in no runbook.
pub const RETURN_TO_SOURCE: &str = "return-to-source";

/// The kind of the action that a cleanup runs before it removes anything.
pub const KEEP_SNAPSHOT: &str = "keep-snapshot";

/// The first record: the run and its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// Version of the journal's format.
    pub format: u32,
    /// Version of the tool that began the run.
    pub baoctl: String,
    /// The run's id.
    pub run: Uuid,
    /// Kind of run. A dry run keeps no journal.
    pub mode: Mode,
    /// The runbook at the start of the run.
    pub runbook: RunbookText,
    /// The release that is migrated.
    pub target: Target,
    /// The server's address.
    pub server: String,
    /// Flags of the run, without secrets.
    pub inputs: BTreeMap<String, String>,
    /// The longest outage that the operator agreed to, in milliseconds.
    pub max_outage_ms: Option<u64>,
}

/// The whole text of a runbook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunbookText {
    /// Its `name`.
    pub name: String,
    /// The file it was read from; `None` for a built-in one.
    pub file: Option<PathBuf>,
    /// SHA-256 of the text, hex.
    pub sha256: String,
    /// The YAML.
    pub text: String,
}

/// An action of a run, as its records name it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionId {
    /// The step's id.
    pub step: String,
    /// The action's index in the step, from 0.
    #[serde(rename = "action")]
    pub index: usize,
    /// Its kind.
    pub kind: String,
}

impl ActionId {
    /// Names the action `index` of a step.
    pub fn new(step: &str, index: usize, kind: &str) -> Self {
        Self {
            step: step.to_owned(),
            index,
            kind: kind.to_owned(),
        }
    }
}

impl fmt::Display for ActionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { step, index, kind } = self;
        write!(f, "action {index} (`{kind}`) of step `{step}`")
    }
}

/// A moment within an action that later actions or the report rely on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mark {
    /// Clients are not served from now on.
    OutageStarted,
    /// A member serves clients again.
    OutageEnded,
    /// A member served clients before this process did anything for it.
    ///
    /// The outage ended at some time since the last record of the previous process.
    OutageFoundEnded,
    /// The source refused to be sealed: it serves as before.
    OutageCancelled,
    /// Every voter has received the whole restore, and only the leader's waiting is left.
    RestoreReceived,
    /// The tables of the child namespaces are where a server on Raft reads them.
    ///
    /// The server may be restarted from now on.
    NamespacesMoved,
    /// Autopilot may watch new members for a shorter time from now on.
    StabilizationShortened,
    /// That time is as before.
    StabilizationRestored,
}

/// The writes of clients to the new cluster that a rollback loses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostWrites {
    /// Why clients may have written.
    pub why: String,
    /// The new cluster's entries compared with the source's; `None` where they could not be
    /// counted.
    pub entries: Option<ParityCounts>,
    /// The file that a snapshot of the new cluster is saved to first.
    pub export: Option<PathBuf>,
}

/// One record: the content of one line.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "record", rename_all = "kebab-case")]
pub enum Record {
    /// The run begins.
    Started(Header),
    /// Another process continues the run.
    Resumed {
        /// Version of the tool that continues.
        baoctl: String,
        /// Its process id.
        pid: u32,
        /// The changed runbook that was accepted, in force from this record on.
        runbook: Option<RunbookText>,
        /// The new limit of the outage in milliseconds, when it was changed.
        max_outage_ms: Option<u64>,
        /// True when the run only removes its leftovers from this record on.
        cleanup: bool,
    },
    /// The operator agreed to a question.
    Confirmed {
        /// The step's id.
        step: String,
        /// The question.
        question: String,
        /// The user, the host and the way: `user@host at the terminal`.
        approved_by: String,
    },
    /// An action is about to act. On disk before anything happens.
    Intent {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// The calls it is about to make.
        calls: Vec<String>,
        /// Facts that cannot be read any more once the action has acted, by name.
        facts: BTreeMap<String, Value>,
        /// Clients may be served by the new cluster from now on.
        serves_clients: bool,
    },
    /// An action succeeded.
    Result {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// The result.
        status: ActionStatus,
        /// Time it took.
        seconds: f64,
        /// Its effect, in words.
        summary: Remark,
        /// Facts for later actions, by name.
        facts: BTreeMap<String, Value>,
        /// Clients may be served by the new cluster.
        serves_clients: bool,
    },
    /// An action failed. Its effect is unknown until it is observed.
    Failed {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// Why, without secrets.
        why: String,
    },
    /// A guard kept an action from acting: its intent had no effect.
    Refused {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// Why, without secrets.
        why: String,
    },
    /// A moment within an action.
    Mark {
        /// The moment.
        mark: Mark,
    },
    /// The run returns to an earlier step. The results of `steps` are dropped.
    Rewound {
        /// The step that found the reason.
        from: String,
        /// The step to continue with.
        to: String,
        /// `to` and all steps that follow it in the runbook.
        steps: Vec<String>,
        /// Why.
        why: String,
    },
    /// An action is about to be undone, to run again later. Its result and facts are dropped.
    Withdrawing {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// The calls it is about to make.
        calls: Vec<String>,
        /// Why.
        why: String,
    },
    /// An action is undone: the run stands as if it had never acted.
    Withdrawn {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// Its effect, in words.
        summary: Remark,
    },
    /// A process of the run failed, with what it printed last.
    Stopped(Failure),
    /// The last step is done.
    Finished,
    /// The run only undoes what it did from this record on.
    RollingBack {
        /// The writes that the operator agreed to lose, where clients may have written.
        lost_writes: Option<LostWrites>,
        /// Why.
        why: String,
    },
    /// The effect of an action is about to be undone. On disk before anything happens.
    Undoing {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// The calls it is about to make.
        calls: Vec<String>,
    },
    /// The effect of an action is undone.
    Undone {
        /// The action.
        #[serde(flatten)]
        action: ActionId,
        /// Its effect, in words.
        summary: Remark,
    },
    /// Every effect is undone.
    RolledBack,
}

/// Converts a duration to the journal's milliseconds.
pub fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

impl Record {
    /// The record with which this process, of this version of baoctl, continues a run.
    pub fn resumed(
        version: &str,
        runbook: Option<RunbookText>,
        max_outage: Option<Duration>,
        cleanup: bool,
    ) -> Self {
        Self::Resumed {
            baoctl: version.to_owned(),
            pid: std::process::id(),
            runbook,
            max_outage_ms: max_outage.map(millis),
            cleanup,
        }
    }
}

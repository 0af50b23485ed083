//! The events of a run. [`Event::VERSION`] is the version of their JSON form.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize, Serializer};

use super::Question;
use crate::model::Remark;
use crate::model::{
    ActionStatus, Failure, Finding, Impact, Mode, ParityCounts, StepStatus, Target, Unit,
};

/// One event.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum Event {
    /// The head of a run: the first event.
    Banner(Banner),
    /// The plan with its progress.
    Plan(Plan),
    /// The run has stopped after the step of `--until`.
    Reached {
        /// The step's id.
        step: String,
        /// The estimate of the outage, once there is one.
        expected: Option<OutageEstimate>,
    },
    /// A step begins.
    StepStarted {
        /// The step's id.
        step: String,
        /// Its title.
        title: String,
        /// The strongest effect of its actions.
        impact: Impact,
        /// Its number, from 1.
        index: usize,
        /// Number of steps.
        of: usize,
    },
    /// An action begins.
    ActionStarted {
        /// The step's id.
        step: String,
        /// The action's kind.
        action: String,
        /// Its title.
        title: String,
    },
    /// Each call that an action makes, or in a dry run would make.
    Calls {
        /// The step's id.
        step: String,
        /// The action's kind.
        action: String,
        /// One line per call.
        calls: Vec<String>,
    },
    /// A line that a command of the runbook printed. It may hold secrets: it is shown and never
    /// stored.
    Output {
        /// The step's id.
        step: String,
        /// The line.
        line: String,
    },
    /// The progress of the running action.
    Progress {
        /// The step's id.
        step: String,
        /// The action's kind.
        action: String,
        /// The unit that is counted.
        unit: Unit,
        /// Done so far.
        done: u64,
        /// The total, if known.
        total: Option<u64>,
    },
    /// The condition that the running action waits for.
    Waiting {
        /// The step's id.
        step: String,
        /// The action's kind.
        action: String,
        /// The last observation, for example `2 of 3 voters, openbao-2 not voting yet`.
        what: String,
    },
    /// The run waits for an answer.
    Asked {
        /// The number of the question in this process.
        number: u32,
        /// The question.
        question: Question,
    },
    /// A question is answered, or needs no answer any more.
    Answered {
        /// The number of the question, if it was asked.
        #[serde(skip_serializing_if = "Option::is_none")]
        number: Option<u32>,
        /// The question.
        question: String,
        /// The answer and its source, for example `answered by --yes`.
        answer: String,
    },
    /// The result of one preflight check.
    Check(Finding),
    /// A message.
    Note {
        /// Its level.
        level: Level,
        /// The line.
        message: String,
    },
    /// An action succeeded.
    ActionFinished {
        /// The step's id.
        step: String,
        /// The action's kind.
        action: String,
        /// The result.
        status: ActionStatus,
        /// Time it took.
        seconds: f64,
        /// Its effect, in words.
        summary: Remark,
    },
    /// A step is done.
    StepFinished {
        /// The step's id.
        step: String,
        /// The result.
        status: StepStatus,
        /// Time it took.
        seconds: f64,
    },
    /// Clients are not served from now on.
    OutageStarted,
    /// A member serves clients again.
    OutageEnded {
        /// Length of the outage; an upper bound where `at_least` is given.
        seconds: f64,
        /// A lower bound, where its end was not observed.
        #[serde(skip_serializing_if = "Option::is_none")]
        at_least: Option<f64>,
    },
    /// An idempotent call failed and is tried again.
    Retry {
        /// The step's id.
        step: String,
        /// The action's kind.
        action: String,
        /// The number of the failed try, from 1.
        attempt: u32,
        /// Why.
        why: String,
    },
    /// The run returns to an earlier step.
    Rewound {
        /// From this step.
        from: String,
        /// To this one.
        to: String,
        /// Why.
        why: String,
    },
    /// The run failed.
    Failed(Failure),
    /// The run is rolled back.
    RolledBack(RolledBack),
    /// The run is finished: the last event.
    Summary(Summary),
    /// The process of the run ends. Only terminals of other processes get it.
    Exited {
        /// Its exit code.
        code: u8,
    },
}

impl Event {
    /// Version of the JSON form; a field that is removed or changes meaning raises it.
    pub const VERSION: u32 = 1;
}

/// An event with its time: a line of `--json`, of `log.jsonl`, and between a run and its terminals.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TimedEvent {
    /// [`Event::VERSION`].
    pub version: u32,
    /// The time at which it happened.
    #[serde(serialize_with = "serialize_millis")]
    pub time: Timestamp,
    /// The event.
    #[serde(flatten)]
    pub event: Event,
}

impl TimedEvent {
    /// Adds the time to an event.
    pub fn new(time: Timestamp, event: &Event) -> Self {
        Self {
            version: Event::VERSION,
            time,
            event: event.clone(),
        }
    }

    /// Returns the event as a line of JSON, without its end.
    pub fn to_line(&self) -> String {
        // Events hold only strings, numbers and maps with string keys, which always serialise.
        serde_json::to_string(self).unwrap_or_default()
    }
}

fn serialize_millis<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&format_args!("{time:.3}"))
}

/// The result of a rollback.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RolledBack {
    /// The state of the service after the rollback.
    pub now: String,
    /// Why the run was rolled back.
    pub why: String,
    /// Length of the outage; `None` when there was none. An upper bound where the next is given.
    pub outage_seconds: Option<f64>,
    /// A lower bound, where its end was not observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage_at_least: Option<f64>,
    /// The leftovers of the run and manual steps, a sentence each.
    pub leftovers: Vec<Remark>,
}

/// The head of a run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Banner {
    /// This tool's version.
    pub baoctl: String,
    /// The run's id.
    pub run: String,
    /// Kind of run.
    pub mode: Mode,
    /// The runbook's name.
    pub runbook: String,
    /// The target of the run.
    pub target: Target,
    /// Flags that name the target in other commands, for example ` --context prod --namespace vault`.
    pub flags: String,
    /// The server's address as seen from this machine.
    pub server: String,
    /// Where the unseal keys come from: a file, a flag or a Secret.
    pub keys: String,
    /// The path of the journal; `None` in a dry run.
    pub journal: Option<String>,
    /// True when an earlier run is resumed.
    pub resumed: bool,
}

/// The plan of a run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Plan {
    /// Its steps in order.
    pub steps: Vec<PlannedStep>,
    /// Estimated outage, when there is something to estimate it from.
    pub outage_seconds: Option<f64>,
    /// Seconds since the outage started, when the run resumes in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage_so_far: Option<f64>,
    /// The first step with an action that must not be repeated blindly.
    pub once_from: Option<String>,
    /// Remarks, for example that a runbook with a shorter outage exists.
    pub notes: Vec<String>,
}

/// An estimated outage, from the times of the trial restore.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct OutageEstimate {
    /// Its length in seconds.
    pub seconds: f64,
    /// The seconds of it that the server takes: starts, init, restore, elections.
    pub server: f64,
}

/// One step of a plan.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PlannedStep {
    /// The step's id.
    pub id: String,
    /// Its title.
    pub title: String,
    /// The strongest effect of its actions.
    pub impact: Impact,
    /// Its status.
    pub status: StepStatus,
    /// Until when it can be rolled back, in words.
    pub rollback: String,
    /// Its actions.
    pub actions: Vec<PlannedAction>,
}

/// One action of a plan.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PlannedAction {
    /// The action's kind.
    pub kind: String,
    /// Its title.
    pub title: String,
    /// Its impact.
    pub impact: Impact,
    /// True when the journal has its result.
    pub done: bool,
}

/// The level of a note.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// Shown with `-v`.
    Detail,
    /// Shown unless the output is quiet.
    Info,
    /// Always shown, as a warning.
    Warn,
}

/// One step of a summary.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StepSummary {
    /// The step's id.
    pub id: String,
    /// The result.
    pub status: StepStatus,
    /// Time it took, over all its executions.
    pub seconds: f64,
}

/// The end of a run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Summary {
    /// Why the run is no success, although it has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flaw: Option<String>,
    /// Entries in the source.
    pub entries: u64,
    /// Parity of the last comparison, the worst over all voters.
    pub parity: ParityCounts,
    /// The names of the compared voters.
    pub compared: Vec<String>,
    /// Length of the outage, from the seal of the source to the first active node.
    ///
    /// `None` when there was no outage. An upper bound where the next is given.
    pub outage_seconds: Option<f64>,
    /// A lower bound, where its end was not observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outage_at_least: Option<f64>,
    /// True if clients were not served when the run started: it ended their outage.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_down: bool,
    /// The outage by action, seconds each, in order of time.
    pub outage_parts: Vec<(String, f64)>,
    /// The estimate before the outage, where there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<OutageEstimate>,
    /// Each step.
    pub steps: Vec<StepSummary>,
    /// The leftovers of the run and manual steps, a sentence each.
    pub leftovers: Vec<Remark>,
    /// The path of the report.
    pub report: String,
    /// The path of the journal.
    pub journal: String,
    /// Further results by name, for example of a rehearsal.
    pub facts: BTreeMap<String, String>,
}

//! The released error of a run. It has no remedy.

use std::time::Duration;

use crate::context;
use crate::engine::error::{ANSWER_LIMIT, Error as Internal, describe_signal, describe_subject};
use crate::event::Confirmation;

/// The result of a run.
pub type Result<T> = std::result::Result<T, Error>;

/// The error that ended a run. The journal has what was done until then.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the message explains the fields")]
pub enum Error {
    /// `--from` or `--until` names a step that the runbook does not have.
    #[error("runbook `{runbook}` has no step `{given}`; its steps are {}", steps.join(", "))]
    NoSuchStep {
        runbook: String,
        given: String,
        steps: Vec<String>,
    },
    /// `--from` skips a step that is not done.
    #[error("cannot start at step `{from}`: the step `{missing}` before it is not done")]
    OutOfOrder { missing: String, from: String },
    /// `--until` names a step before the one that `--from` names.
    #[error("--until `{until}` comes before --from `{from}`: there is nothing to run")]
    EmptyRange { from: String, until: String },
    /// The operator declined.
    #[error("you declined {}", describe_subject(step.as_deref()))]
    Declined { step: Option<String> },
    /// There is no terminal to ask on, and no flag answers the question.
    #[error(
        "{} needs a confirmation, and there is no terminal to ask on",
        describe_subject(step.as_deref())
    )]
    Unanswered {
        step: Option<String>,
        confirmation: Confirmation,
    },
    /// An answer did not come in time while clients were down.
    #[error("{} had no answer for {} min while clients were down", describe_subject(step.as_deref()), ANSWER_LIMIT.as_secs() / 60)]
    NoAnswer { step: Option<String> },
    /// A signal stopped the run.
    #[error("stopped by {} {}", describe_signal(*signal), if *midway {
        "during an action. `baoctl resume` finds out if it took effect"
    } else {
        "between two actions. Nothing is half done"
    })]
    Interrupted { signal: i32, midway: bool },
    /// An action observed a state that it must not change.
    #[error("{step}: {kind}: {why}")]
    Conflict {
        step: String,
        kind: String,
        why: String,
    },
    /// An action failed.
    #[error("{step}: {kind}: {source}")]
    Action {
        step: String,
        kind: String,
        source: context::Error,
    },
    /// An action succeeded, and its effect cannot be observed.
    #[error("{step}: {kind} succeeded, but its effect is missing: {found}")]
    EffectMissing {
        step: String,
        kind: String,
        found: String,
    },
    /// The outage took longer than the operator agreed to.
    #[error("the outage exceeds --max-outage {}s{}", budget.as_secs_f64(), if *back {
        ". The run is rolled back"
    } else {
        ""
    })]
    OutageTooLong { budget: Duration, back: bool },
    /// The estimate of the outage is longer than the operator agreed to.
    #[error(
        "estimated outage {expected:.1}s exceeds --max-outage {}s. The outage was not started",
        budget.as_secs_f64()
    )]
    EstimateTooLong { expected: f64, budget: Duration },
    /// A run that is being rolled back cannot be resumed.
    #[error("this run is being rolled back and cannot be resumed")]
    RollingBack,
    /// A rollback would lose the writes of clients.
    #[error("{why}: a rollback would lose what clients wrote since")]
    WouldLoseWrites { why: String },
    /// The old data cannot be served any more.
    #[error("cannot roll back: {source}")]
    CannotRollBack { source: context::Error },
    /// The writes of clients could not be counted or saved.
    #[error("cannot save the new cluster: {source}. Nothing was changed")]
    ExportFailed { source: context::Error },
    /// The leftovers of the run are removed.
    #[error(
        "cannot roll back: `baoctl cleanup` has removed the old data, or has started to remove it"
    )]
    CleanedUp,
    /// The run had no effect, or all of it is undone.
    #[error("there is nothing to roll back")]
    NothingToRollBack,
    /// Another process has taken over the run.
    #[error("{holder} has taken over the run, so this process stopped")]
    TakenOver { holder: String },
    /// The journal's copy in the cluster has records that the file lacks.
    #[error(
        "{why}. Another machine has continued the run, and this journal is out of date: nothing \
         was done"
    )]
    Diverged { why: String },
    /// The intent of an action could not be copied into the cluster.
    #[error(
        "{step}: {kind} was not started: cannot record it in the journal copy in the cluster \
         ({why})"
    )]
    CopyUnavailable {
        step: String,
        kind: String,
        why: String,
    },
    /// The journal could not be written.
    #[error(transparent)]
    Journal(#[from] crate::journal::Error),
}

impl Error {
    /// The step in which the run ended.
    pub fn step(&self) -> Option<&str> {
        match self {
            Self::Declined { step } | Self::NoAnswer { step } | Self::Unanswered { step, .. } => {
                step.as_deref()
            }
            Self::Conflict { step, .. }
            | Self::Action { step, .. }
            | Self::EffectMissing { step, .. }
            | Self::CopyUnavailable { step, .. } => Some(step),
            _ => None,
        }
    }
}

impl From<Internal> for Error {
    fn from(error: Internal) -> Self {
        match error {
            Internal::NoSuchStep {
                runbook,
                given,
                steps,
            } => Self::NoSuchStep {
                runbook,
                given,
                steps,
            },
            Internal::OutOfOrder { missing, from } => Self::OutOfOrder { missing, from },
            Internal::EmptyRange { from, until } => Self::EmptyRange { from, until },
            Internal::Declined { step } => Self::Declined { step },
            Internal::Unanswered { step, confirmation } => Self::Unanswered { step, confirmation },
            Internal::NoAnswer { step } => Self::NoAnswer { step },
            Internal::Interrupted { signal, midway } => Self::Interrupted { signal, midway },
            Internal::Conflict {
                step, kind, why, ..
            } => Self::Conflict { step, kind, why },
            Internal::Action { step, kind, source } => Self::Action {
                step,
                kind,
                source: source.into(),
            },
            Internal::EffectMissing { step, kind, found } => {
                Self::EffectMissing { step, kind, found }
            }
            Internal::OutageTooLong { budget, back } => Self::OutageTooLong { budget, back },
            Internal::EstimateTooLong { expected, budget } => {
                Self::EstimateTooLong { expected, budget }
            }
            Internal::RollingBack => Self::RollingBack,
            Internal::WouldLoseWrites { why } => Self::WouldLoseWrites { why },
            Internal::CannotRollBack { source } => Self::CannotRollBack {
                source: source.into(),
            },
            Internal::ExportFailed { source } => Self::ExportFailed {
                source: source.into(),
            },
            Internal::CleanedUp => Self::CleanedUp,
            Internal::NothingToRollBack => Self::NothingToRollBack,
            Internal::TakenOver { holder } => Self::TakenOver { holder },
            Internal::Diverged { why } => Self::Diverged { why },
            Internal::CopyUnavailable { step, kind, why } => {
                Self::CopyUnavailable { step, kind, why }
            }
            Internal::Journal(it) => Self::Journal(it),
        }
    }
}

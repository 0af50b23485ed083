//! The errors that end a run.

use std::time::Duration;

use baoctl_checks::context::{self, Remedy};
use baoctl_core::event::Confirmation;

/// The longest wait for an answer while clients are down. Then the run rolls back.
pub(super) const ANSWER_LIMIT: Duration = Duration::from_mins(5);
/// The longest such wait after a failure that another try will hardly cure.
pub(super) const HOPELESS_LIMIT: Duration = Duration::from_secs(30);

/// The result of a run.
pub type Result<T> = std::result::Result<T, Error>;

/// The error that ended a run. The journal has what was done until then.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// `--from` or `--until` names a step that the runbook does not have.
    #[error("runbook `{runbook}` has no step `{given}`; its steps are {}", steps.join(", "))]
    NoSuchStep {
        /// The runbook's name.
        runbook: String,
        /// The given step.
        given: String,
        /// The steps of the runbook.
        steps: Vec<String>,
    },
    /// `--from` skips a step that is not done.
    #[error("cannot start at step `{from}`: the step `{missing}` before it is not done")]
    OutOfOrder {
        /// The step that is not done.
        missing: String,
        /// The step that `--from` names.
        from: String,
    },
    /// `--until` names a step before the one that `--from` names.
    #[error("--until `{until}` comes before --from `{from}`: there is nothing to run")]
    EmptyRange {
        /// The step that `--from` names.
        from: String,
        /// The step that `--until` names.
        until: String,
    },
    /// The operator declined.
    #[error("you declined {}", describe_subject(step.as_deref()))]
    Declined {
        /// The step; `None` for a rollback.
        step: Option<String>,
    },
    /// There is no terminal to ask on, and no flag answers the question.
    #[error(
        "{} needs a confirmation, and there is no terminal to ask on",
        describe_subject(step.as_deref())
    )]
    Unanswered {
        /// The step; `None` for a rollback.
        step: Option<String>,
        /// The confirmation that is missing.
        confirmation: Confirmation,
    },
    /// An answer did not come in time while clients were down.
    #[error("{} had no answer for {} min while clients were down", describe_subject(step.as_deref()), ANSWER_LIMIT.as_secs() / 60)]
    NoAnswer {
        /// The step; `None` for a rollback.
        step: Option<String>,
    },
    /// A signal stopped the run.
    #[error("stopped by {} {}", describe_signal(*signal), if *midway {
        "during an action. `baoctl resume` finds out if it took effect"
    } else {
        "between two actions. Nothing is half done"
    })]
    Interrupted {
        /// The signal's number.
        signal: i32,
        /// True when it stopped an action.
        midway: bool,
    },
    /// An action observed a state that it must not change.
    #[error("{step}: {kind}: {why}")]
    Conflict {
        /// The step.
        step: String,
        /// The action's kind.
        kind: String,
        /// The observed state.
        why: String,
        /// The cure.
        remedy: Remedy,
    },
    /// An action failed.
    #[error("{step}: {kind}: {source}")]
    Action {
        /// The step.
        step: String,
        /// The action's kind.
        kind: String,
        /// Why.
        source: context::Error,
    },
    /// An action succeeded, and its effect cannot be observed.
    #[error("{step}: {kind} succeeded, but its effect is missing: {found}")]
    EffectMissing {
        /// The step.
        step: String,
        /// The action's kind.
        kind: String,
        /// The observed state.
        found: String,
    },
    /// The outage took longer than the operator agreed to.
    #[error("the outage exceeds --max-outage {}s{}", budget.as_secs_f64(), if *back {
        ". The run is rolled back"
    } else {
        ""
    })]
    OutageTooLong {
        /// The longest outage that was agreed to.
        budget: Duration,
        /// True when the run was rolled back.
        back: bool,
    },
    /// The estimate of the outage is longer than the operator agreed to.
    #[error(
        "estimated outage {expected:.1}s exceeds --max-outage {}s. The outage was not started",
        budget.as_secs_f64()
    )]
    EstimateTooLong {
        /// The estimate in seconds.
        expected: f64,
        /// The longest outage that was agreed to.
        budget: Duration,
    },
    /// A run that is being rolled back cannot be resumed.
    #[error("this run is being rolled back and cannot be resumed")]
    RollingBack,
    /// A rollback would lose the writes of clients.
    #[error("{why}: a rollback would lose what clients wrote since")]
    WouldLoseWrites {
        /// The reason to assume that clients have written.
        why: String,
    },
    /// The old data cannot be served any more.
    #[error("cannot roll back: {source}")]
    CannotRollBack {
        /// Why.
        source: context::Error,
    },
    /// The writes of clients could not be counted or saved.
    #[error("cannot save the new cluster: {source}. Nothing was changed")]
    ExportFailed {
        /// Why.
        source: context::Error,
    },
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
    TakenOver {
        /// The other process, as far as it is known.
        holder: String,
    },
    /// The journal's copy in the cluster has records that the file lacks.
    #[error(
        "{why}. Another machine has continued the run, and this journal is out of date: nothing \
         was done"
    )]
    Diverged {
        /// The difference.
        why: String,
    },
    /// The intent of an action could not be copied into the cluster.
    #[error(
        "{step}: {kind} was not started: cannot record it in the journal copy in the cluster \
         ({why})"
    )]
    CopyUnavailable {
        /// The step.
        step: String,
        /// The action's kind.
        kind: String,
        /// Why.
        why: String,
    },
    /// The journal could not be written.
    #[error(transparent)]
    Journal(#[from] baoctl_core::journal::Error),
}

pub(super) fn describe_subject(step: Option<&str>) -> String {
    step.map_or("the rollback".to_owned(), |it| format!("the step `{it}`"))
}

pub(super) const fn describe_signal(signal: i32) -> &'static str {
    match signal {
        1 => "SIGHUP (the terminal is gone)",
        2 => "Ctrl-C",
        15 => "SIGTERM",
        _ => "a signal",
    }
}

impl Error {
    /// Creates the error of a signal. `midway` is true if it stopped an action.
    pub(super) const fn interrupted(signal: i32, midway: bool) -> Self {
        Self::Interrupted { signal, midway }
    }

    /// Returns the cure of an action's failure. Any other error has one by its variant alone.
    pub fn remedy(&self) -> Remedy {
        match self {
            Self::Action { source, .. } | Self::CannotRollBack { source } => source.remedy(),
            Self::Conflict { remedy, .. } => remedy.clone(),
            // Something starts or unseals the source again.
            Self::EffectMissing { kind, .. } if kind == "seal-source" => Remedy::ByHandOrRollBack,
            _ => Remedy::Resume,
        }
    }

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

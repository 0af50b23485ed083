//! The interfaces to the outside of a run: an observer and an operator.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::Event;
use crate::model::Impact;

/// Receives the events of a run in order. It must not block for long.
pub trait Observer: Send + Sync {
    /// Receives one event.
    fn observe(&self, event: &Event);
}

/// The kind of answer that a question needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Confirmation {
    /// `y` or `n`; `--yes` answers it.
    YesNo,
    /// `y` or `n` at the terminal: no flag answers it.
    InPerson,
    /// This name, typed; of the flags only `--confirm-outage NAME` answers it.
    TypeName(String),
}

/// A question to the operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Question {
    /// The step's id.
    pub step: String,
    /// Its strongest effect.
    pub impact: Impact,
    /// The question.
    pub text: String,
    /// The consequences of a yes, one line each.
    pub consequences: Vec<String>,
    /// The kind of answer.
    pub confirmation: Confirmation,
}

/// The way in which a question was approved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApprovedBy {
    /// By a person at the terminal.
    Person,
    /// By this flag.
    Flag(&'static str),
    /// By a rehearsal, on its own servers.
    Rehearsal,
    /// By the consent to the outage, which covers a rollback without an answer.
    Consent,
}

impl fmt::Display for ApprovedBy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Person => f.write_str("at the terminal"),
            Self::Flag(flag) => write!(f, "with {flag}"),
            Self::Rehearsal => f.write_str("in a rehearsal"),
            Self::Consent => f.write_str("in the consent to the outage"),
        }
    }
}

/// An operator's answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// The operator agreed.
    Approved(ApprovedBy),
    /// The operator declined.
    Declined,
    /// Ctrl-C instead of an answer.
    Interrupted,
    /// There is no terminal to ask on, and no flag answers the question.
    Unanswered,
}

/// Answers the questions of a run.
#[async_trait]
pub trait Operator: Send + Sync {
    /// Asks a question and waits for the answer.
    async fn ask(&self, question: &Question) -> Answer;

    /// True if a person may answer, even if not at once.
    fn can_wait(&self) -> bool {
        false
    }

    /// True if a failure in the outage rolls the run back at once, because no person can decide.
    fn wants_rollback_on_failure(&self) -> bool {
        false
    }
}

/// Approves everything: for a rehearsal on its own servers.
#[derive(Debug, Clone, Copy)]
pub struct AutoApprove;

#[async_trait]
impl Operator for AutoApprove {
    async fn ask(&self, _: &Question) -> Answer {
        Answer::Approved(ApprovedBy::Rehearsal)
    }
}

/// Passes each event to several observers.
#[derive(Default, Clone)]
pub struct Fanout(pub Vec<Arc<dyn Observer>>);

impl Observer for Fanout {
    fn observe(&self, event: &Event) {
        for observer in &self.0 {
            observer.observe(event);
        }
    }
}

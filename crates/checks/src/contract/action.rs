//! The interface between an action and the engine.

use std::collections::BTreeMap;

use async_trait::async_trait;
use serde_json::Value;

use crate::context::{Context, EstimateBuilder, Fact, Readiness, Result};
use baoctl_core::event::Confirmation;
use baoctl_core::journal::Armed;
use baoctl_core::model::Remark;

/// One action of a step.
///
/// The engine observes, asks for a confirmation, records the intent, applies, observes again and
/// records the result. A resumed run starts with [`Action::observe`], never with an earlier plan.
#[async_trait]
pub trait Action: Send + Sync {
    /// Returns true if the action applies to this platform.
    fn applies(&self, _: &Context) -> bool {
        true
    }

    /// True if the run has found that clients are served throughout, whatever its impact allows.
    fn keeps_clients_served(&self, _: &Context) -> bool {
        false
    }

    /// Returns a missing requirement of the action, for example a program.
    ///
    /// The engine asks every action before the first one acts.
    async fn lacks(&self, _: &Context) -> Result<Option<String>> {
        Ok(None)
    }

    /// True for user commands and pauses.
    ///
    /// A dry run does not observe them, but does observe the actions behind one that only reads.
    fn is_foreign(&self) -> bool {
        false
    }

    /// True if the run continues after its failure.
    fn is_optional(&self) -> bool {
        false
    }

    /// Returns the name by which `--approve` answers its question.
    fn approval_name(&self) -> Option<&str> {
        None
    }

    /// Runs a program of the operator outside the steps, with these further variables.
    ///
    /// That is in a rollback, or after a failure. It may run more than once.
    async fn run_aside(&self, _: &Context, _: &[(&str, String)]) -> Result<Remark> {
        Ok("nothing to run".into())
    }

    /// Runs the `undo` of such a program.
    async fn undo_aside(&self, _: &Context, _: &[(&str, String)]) -> Result<Remark> {
        Ok("nothing to undo".into())
    }

    /// Returns the question to ask right before it acts, and how it must be answered.
    fn asks(&self, _: &Context) -> Option<(&str, Confirmation)> {
        None
    }

    /// Returns a description of the action for the operator. It is shown while the action runs.
    fn title(&self, ctx: &Context) -> String;

    /// Lists the calls that it would make, one per line. It changes nothing.
    async fn describe(&self, ctx: &Context) -> Result<Vec<String>>;

    /// Observes the live state.
    async fn observe(&self, ctx: &Context) -> Result<Observation>;

    /// Reads facts that are unreadable after the action.
    ///
    /// These facts are recorded with its intent: they survive a crash while it acts.
    async fn read_before(&self, _: &Context) -> Result<Evidence> {
        Ok(Evidence::default())
    }

    /// Adds its duration to the estimated outage.
    fn estimate(&self, _: &mut EstimateBuilder) {}

    /// Returns true if the new cluster may serve clients once it has started.
    ///
    /// From there on no run rolls back by itself.
    fn serves_clients(&self) -> bool {
        false
    }

    /// Returns that for this run: a server that unseals itself serves as soon as it starts.
    fn serves_clients_in(&self, _: &Context) -> bool {
        self.serves_clients()
    }

    /// Acts. It consumes the token, so nothing it started may continue after its end.
    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome>;

    /// Describes the likely cause if it reports success and its effect is not there.
    fn explain_missing_effect(&self) -> &'static str {
        "the server does not show it"
    }

    /// Says what it means for clients, a line each, if that is not the outage of a migration.
    fn describe_consequences(&self, _: &Context) -> Vec<String> {
        Vec::new()
    }

    /// Returns why its result is too old for the outage. A resumed run then undoes and repeats it.
    fn explain_outdated(&self, _: &Context) -> Option<String> {
        None
    }

    /// Returns why its effect must not stay when the run stops before the outage.
    ///
    /// The run then undoes it, and a resumed run repeats it.
    fn explain_harm_of_stop(&self) -> Option<&'static str> {
        None
    }

    /// Refuses a rollback that cannot undo it. Returns why the undo loses writes of clients, if it does.
    async fn check_undo(&self, _: &Context) -> Result<Option<String>> {
        Ok(None)
    }

    /// Lists the calls that would undo its effect, one per line.
    ///
    /// The list is empty if there is nothing to undo.
    /// A rollback undoes the last action first: each finds the effects of later ones gone.
    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Undoes its effect, also a partial one, and returns the result for people.
    async fn undo(&self, _: &Context, _: Armed) -> Result<Remark> {
        Ok("nothing to undo".into())
    }
}

/// The state of an action's effect.
#[derive(Debug, Clone, PartialEq)]
pub enum Observation {
    /// The effect is absent: act.
    Pending,
    /// The effect is present.
    Done(Evidence),
    /// An earlier attempt left a state that can be cleared after a typed confirmation.
    Redo(String),
    /// The state is not this run's: do not act.
    Conflict(String),
    /// The action has no effect here, for this reason.
    NotApplicable(String),
}

impl Observation {
    /// Returns `Done` if there is evidence of the effect, else `Pending`.
    pub fn from_evidence(found: Option<Evidence>) -> Self {
        found.map_or(Self::Pending, Self::Done)
    }

    /// Returns `Done` with the evidence of a fact if that is recorded, else `Pending`.
    pub fn of_fact<F: Fact>(ctx: &Context, evidence: impl FnOnce(&F) -> Evidence) -> Self {
        Self::from_evidence(ctx.find().as_ref().map(evidence))
    }

    /// Returns `Done` if the awaited condition holds, else `Pending`. A transient failure counts as
    /// pending.
    pub fn from_readiness(observed: Result<Readiness<Evidence>>) -> Result<Self> {
        match observed {
            Ok(Readiness::Ready(evidence)) => Ok(Self::Done(evidence)),
            Ok(Readiness::NotYet(_)) => Ok(Self::Pending),
            Err(error) if error.is_transient() => Ok(Self::Pending),
            Err(error) => Err(error),
        }
    }

    /// Returns `Done` with this summary if `is_done`, else `Pending`.
    pub fn done_if(is_done: bool, summary: impl Into<Remark>) -> Self {
        Self::from_evidence(is_done.then(|| Evidence::new(summary)))
    }
}

/// The end of an action.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// Its effect is present.
    Done(Evidence),
    /// It cleared a failed attempt: the run returns to an earlier step.
    Rewind {
        /// The step's id.
        to: String,
        /// The reason.
        why: String,
    },
}

/// The result of an action: a summary for people, and facts for later actions. Never a secret.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Evidence {
    /// One line for people.
    pub summary: Remark,
    /// Facts by name.
    pub facts: BTreeMap<String, Value>,
}

impl Evidence {
    /// Creates evidence without facts.
    pub fn new(summary: impl Into<Remark>) -> Self {
        Self {
            summary: summary.into(),
            facts: BTreeMap::new(),
        }
    }

    /// Adds a fact.
    #[must_use]
    pub fn with<F: Fact>(mut self, fact: &F) -> Self {
        let value = serde_json::to_value(fact).unwrap_or(Value::Null);
        self.facts.insert(F::NAME.to_owned(), value);
        self
    }

    /// Adds a fact if there is one.
    #[must_use]
    pub fn with_optional<F: Fact>(self, fact: Option<F>) -> Self {
        fact.into_iter().fold(self, |it, fact| it.with(&fact))
    }
}

impl From<Evidence> for Outcome {
    fn from(evidence: Evidence) -> Self {
        Self::Done(evidence)
    }
}

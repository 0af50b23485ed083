//! The steps of a runbook with the actions that carry them out.

use std::ops::RangeInclusive;

use futures_util::future::BoxFuture;

use super::{Error, Result};
use baoctl_checks::context::{self, Context, EstimateBuilder, Remedy, Timings};
use baoctl_checks::contract::{
    Action, ActionKind, ManualStep, Observation, Operation, Progress, Property, Service, Started,
};
use baoctl_core::earlier;
use baoctl_core::event::{Confirmation, Question};
use baoctl_core::journal::{ActionId, Record, State};
use baoctl_core::model::{Impact, StepStatus, UNTIL_ACTION};

/// Measured cost of each action beside its own work. `PAUSE` is in seconds, `READS` in reads of an
/// entry.
const PAUSE: f64 = 0.02;
const READS: f64 = 4.0;

/// The steps in order.
pub struct ExecutionPlan {
    /// The runbook's name.
    pub name: String,
    /// Its steps.
    pub steps: Vec<Step>,
    /// The actions after the last step, in order.
    pub after_run: Vec<ClosingAction>,
    /// The actions whose undo follows the last undo of a rollback, in order.
    pub after_rollback: Vec<ClosingAction>,
    /// The operator's programs outside the steps.
    pub hooks: OuterHooks,
    operation: &'static dyn Operation,
}

/// The operator's programs that run outside the steps.
#[derive(Default)]
pub struct OuterHooks {
    /// Those before the outage of a rollback.
    pub before_outage: Vec<StepAction>,
    /// Those after it.
    pub after_outage: Vec<StepAction>,
    pub on_failure: Vec<StepAction>,
}

/// An action that ends a run or a rollback, if it is due by then.
pub struct ClosingAction {
    pub action: StepAction,
    /// When it is due, as the rest of a sentence. `None` for always.
    pub condition: Option<&'static str>,
    pub is_due: Box<Predicate>,
}

type Predicate = dyn Fn(&Context) -> BoxFuture<'_, bool> + Send + Sync;

/// One step.
pub struct Step {
    /// Its id.
    pub id: String,
    /// Its title.
    pub title: String,
    /// Until when it can be rolled back, in words.
    pub rollback: String,
    /// Manual steps of the operator.
    pub manual: Vec<ManualStep>,
    /// Its actions in order.
    pub actions: Vec<StepAction>,
}

/// One action with its position in the plan.
pub struct StepAction {
    /// The id of its step.
    pub step: String,
    /// Its index in the step, from 0.
    pub index: usize,
    /// Its kind.
    pub kind: &'static str,
    /// Its impact.
    pub impact: Impact,
    /// What holds for each action of its kind.
    pub details: ActionKind,
    /// Its implementation.
    pub inner: Box<dyn Action>,
}

impl ExecutionPlan {
    /// Creates a plan that ends with its last step.
    pub fn new(name: &str, steps: Vec<Step>, operation: &'static dyn Operation) -> Self {
        Self {
            name: name.to_owned(),
            steps,
            after_run: Vec::new(),
            after_rollback: Vec::new(),
            hooks: OuterHooks::default(),
            operation,
        }
    }

    /// Marks actions that do not apply on this platform as harmless. The run does not ask about
    /// them.
    #[must_use]
    pub fn fit_to(mut self, ctx: &Context) -> Self {
        for action in self.steps.iter_mut().flat_map(|step| &mut step.actions) {
            if !action.inner.applies(ctx) || action.lacks_server(ctx) {
                action.impact = Impact::Read;
            } else if ctx.is_offline() && action.impact == Impact::Outage {
                // No client is served.
                action.impact = Impact::Change;
            }
        }
        self
    }

    /// Iterates over the actions of all steps.
    pub fn actions(&self) -> impl DoubleEndedIterator<Item = &StepAction> {
        self.steps.iter().flat_map(|step| &step.actions)
    }

    /// Iterates over the operator's programs and pauses after the run.
    pub(super) fn list_last_hooks(&self) -> impl Iterator<Item = &StepAction> {
        let last = self.after_run.iter().map(|it| &it.action);
        last.filter(|it| it.inner.is_foreign())
    }

    /// Iterates over the actions of all steps, and then over those hooks.
    pub fn list_with_last_hooks(&self) -> impl Iterator<Item = &StepAction> {
        self.actions().chain(self.list_last_hooks())
    }

    /// Returns the index of a step by any of its names, or an error that names the steps.
    pub(super) fn find_step(&self, id: &str) -> Result<usize> {
        let kinds = |step: &Step| step.actions.iter().map(|it| it.kind).collect();
        let steps = Vec::from_iter(self.steps.iter().map(|it| (it.id.as_str(), kinds(it))));
        // A single voter has no followers to unseal: its wait is in the next step.
        let of_voters = || {
            self.position("restore")
                .filter(|_| id == "unseal" && self.position("join").is_some())
        };
        let found = earlier::find_step(id, &steps).or_else(of_voters);
        let of_action = || {
            let kind = id.strip_prefix(UNTIL_ACTION)?;
            self.position(&self.actions().find(|it| it.kind == kind)?.step)
        };
        found.or_else(of_action).ok_or_else(|| Error::NoSuchStep {
            runbook: self.name.clone(),
            given: id.to_owned(),
            steps: self.steps.iter().map(|step| step.id.clone()).collect(),
        })
    }

    /// Estimates the outage from measured parts; `None` where the runbook has no outage.
    pub fn estimate(&self, timings: Timings) -> Option<EstimateBuilder> {
        let mut estimate = EstimateBuilder::new(timings);
        for action in self.actions() {
            if estimate.is_whole() {
                break;
            }
            action.inner.estimate(&mut estimate);
            estimate.add(0.0, PAUSE + READS * timings.read_entry);
        }
        estimate.is_whole().then_some(estimate)
    }

    /// Returns the impact of a step.
    pub fn impact(&self, id: &str) -> Option<Impact> {
        Some(self.steps[self.position(id)?].impact())
    }

    /// True when the plan has an action of this kind.
    pub fn has(&self, kind: &str) -> bool {
        self.actions().any(|action| action.kind == kind)
    }

    /// Returns what a run of the plan means.
    pub fn operation(&self) -> &'static dyn Operation {
        self.operation
    }

    /// Returns how far a run of the plan has come.
    pub fn progress<'a>(&self, state: &'a State) -> Progress<'a> {
        let started = self.actions().filter_map(|action| {
            let known = state.action(&action.step, action.index)?;
            (known.intents > 0).then_some(Started {
                kind: action.kind,
                impact: action.impact,
                is_harmless: action.details.has(Property::Harmless),
                is_undone: known.undone,
            })
        });
        let started = started.collect();
        Progress { state, started }
    }

    /// True if the source was down before the run, which so begins no outage.
    pub fn starts_without_clients(&self, state: &State) -> bool {
        self.operation().service_before(state) == Service::Down
    }

    /// True after the action that the operator's consent to the outage is for.
    pub(super) fn has_point_of_consent_passed(&self, state: &State) -> bool {
        let consent = self.operation().profile().consent;
        let mut actions = self.actions();
        actions.any(|action| consent == Some(action.kind) && action.is_done(state))
    }

    /// Returns the index of a step, from 0.
    pub fn position(&self, id: &str) -> Option<usize> {
        self.steps.iter().position(|step| step.id == id)
    }
}

impl Step {
    /// True when every action of the step has a result.
    pub fn is_done(&self, state: &State) -> bool {
        self.actions.iter().all(|action| action.is_done(state))
    }

    /// Returns the progress of the step.
    pub fn status(&self, state: &State) -> StepStatus {
        if self.is_done(state) {
            StepStatus::Done
        } else if self.actions.iter().any(|action| action.is_done(state)) {
            StepStatus::Running
        } else {
            StepStatus::Pending
        }
    }

    /// Returns the strongest impact of the step's actions.
    pub fn impact(&self) -> Impact {
        let impacts = self.actions.iter().map(|action| action.impact);
        impacts.max().unwrap_or(Impact::Read)
    }
}

impl StepAction {
    /// Creates the action at this index of a step.
    pub fn new(step: &str, index: usize, details: ActionKind, inner: Box<dyn Action>) -> Self {
        Self {
            step: step.to_owned(),
            index,
            kind: details.name,
            impact: details.impact,
            details,
            inner,
        }
    }

    /// True when the action has a result.
    pub fn is_done(&self, state: &State) -> bool {
        state.is_done(&self.step, self.index)
    }

    /// Returns its step and its kind, as errors and events name it.
    pub(super) fn names(&self) -> (String, String) {
        (self.step.clone(), self.kind.to_owned())
    }

    /// Creates the error of a failed call.
    pub fn failed(&self, source: context::Error) -> Error {
        let (step, kind) = self.names();
        match source {
            context::Error::Conflict { why, remedy } => Error::Conflict {
                step,
                kind,
                why,
                remedy,
            },
            source => Error::Action { step, kind, source },
        }
    }

    /// True if it needs a running server, and the run starts none.
    pub(super) fn lacks_server(&self, ctx: &Context) -> bool {
        ctx.is_offline() && self.details.has(Property::ForServer)
    }

    /// Observes the state of its effect.
    pub(super) async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if self.lacks_server(ctx) {
            let why = "left out: the run starts no server".to_owned();
            return Ok(Observation::NotApplicable(why));
        }
        let observed = self.inner.observe(ctx).await;
        observed.map_err(|source| self.failed(source))
    }

    /// Creates the error of a state that the action must not change.
    pub(super) fn conflict(&self, why: String) -> Error {
        self.failed(context::Error::conflict(Remedy::ByHand, why))
    }

    /// Creates a question about the action, with one consequence.
    pub(super) fn question(&self, text: &str, effect: &str, by: Confirmation) -> Question {
        Question {
            step: self.step.clone(),
            impact: self.impact,
            text: text.to_owned(),
            consequences: vec![effect.to_owned()],
            confirmation: by,
        }
    }

    /// Returns the action's name in the journal.
    pub(super) fn id(&self) -> ActionId {
        ActionId::new(&self.step, self.index, self.kind)
    }

    /// Creates the record of an action that did not act: its intent does not count.
    pub(super) fn refused(&self, why: String) -> Record {
        let action = self.id();
        Record::Refused { action, why }
    }
}

/// The steps to run: `--from` and `--until`, both inclusive.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StepRange {
    /// The first step; `None` for the first of the runbook.
    pub from: Option<String>,
    /// The last step; `None` for the last of the runbook.
    pub until: Option<String>,
}

impl StepRange {
    /// Returns the kind of action that ends the range, if that is a round on several machines.
    pub fn find_end_of_round(&self) -> Option<&str> {
        self.until.as_ref()?.strip_prefix(UNTIL_ACTION)
    }

    /// Resolves the range to indexes. Every step before it must be done.
    pub fn find_steps(&self, plan: &ExecutionPlan, state: &State) -> Result<RangeInclusive<usize>> {
        let find = |id: &Option<String>, default: usize| match id {
            None => Ok(default),
            Some(id) => plan.find_step(id),
        };
        let from = find(&self.from, 0)?;
        let until = find(&self.until, plan.steps.len().saturating_sub(1))?;
        let id = |index: usize| plan.steps[index].id.clone();
        if until < from {
            let (from, until) = (id(from), id(until));
            return Err(Error::EmptyRange { from, until });
        }
        match plan.steps[..from].iter().find(|step| !step.is_done(state)) {
            None => Ok(from..=until),
            Some(missing) => Err(Error::OutOfOrder {
                missing: missing.id.clone(),
                from: id(from),
            }),
        }
    }
}

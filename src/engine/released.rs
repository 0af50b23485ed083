//! The released items of this layer, as they were. Each converts to its form in `internal`.

mod error;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

pub use self::error::{Error, Result};
use super::{
    ExecutionPlan, Interrupt, JournalReplicator, RollbackOptions, RunOutcome, SharedJournal,
    StepRange, internal,
};
use crate::context::{Context, RunArguments};
use crate::event::{Observer, Operator, Plan};
use crate::journal::State;
use crate::model::Failure;

/// Runs a plan.
pub struct Engine {
    /// The plan.
    pub plan: ExecutionPlan,
    /// The steps to run.
    pub range: StepRange,
    /// The context of the actions, without the state of the run.
    pub ctx: Context,
    /// The journal. `None` is a dry run: without a journal no action can be armed.
    pub journal: Option<SharedJournal>,
    /// Replicates the journal, so that another machine can continue the run.
    pub replicator: Option<JournalReplicator>,
    /// Receives every event.
    pub observer: Arc<dyn Observer>,
    /// Answers the questions.
    pub operator: Arc<dyn Operator>,
    /// Stops the run.
    pub interrupt: Interrupt,
    /// The name that the operator types to confirm an outage.
    pub confirmation_name: String,
}

impl Engine {
    pub(crate) fn to_internal(&self) -> internal::Engine<'_> {
        let mut engine = internal::Engine {
            plan: &self.plan,
            ctx: (&self.ctx).into(),
            range: self.range.clone(),
            journal: self.journal.clone(),
            replicator: self.replicator.clone(),
            observer: self.observer.clone(),
            operator: self.operator.clone(),
            interrupt: self.interrupt.clone(),
            confirmation_name: self.confirmation_name.clone(),
        };
        engine.ctx.arguments = RunArguments::of_run(&engine.state());
        engine
    }

    /// Runs the steps of the range that are not done.
    pub async fn run(&mut self) -> Result<RunOutcome> {
        Ok(self.to_internal().run().await?)
    }

    /// Checks the requirements of all remaining actions, and returns the steps of the range.
    pub async fn check_requirements(&self) -> Result<RangeInclusive<usize>> {
        Ok(self.to_internal().check_requirements().await?)
    }

    /// Undoes the actions of the run, the last one first.
    pub async fn roll_back(&mut self, options: &RollbackOptions) -> Result<RunOutcome> {
        Ok(self.to_internal().roll_back(options).await?)
    }

    /// Lists the leftovers, asks, and removes them.
    pub async fn clean_up(&mut self, dry_run: bool) -> Result<RunOutcome> {
        Ok(self.to_internal().clean_up(dry_run).await?)
    }

    /// Returns the release to its source. Nothing is recorded if no reconciler waits for that.
    pub async fn land(&mut self) -> Result<RunOutcome> {
        Ok(self.to_internal().land().await?)
    }

    /// Records the failure of this process, unless another process has taken over the run.
    pub async fn record_end(&self, error: &Error, failure: &Failure) {
        if !matches!(error, Error::TakenOver { .. } | Error::Diverged { .. }) {
            self.to_internal().record_stop(failure).await;
        }
    }
}

impl ExecutionPlan {
    /// Marks actions that do not apply on this platform as harmless.
    #[must_use]
    pub fn for_target(self, ctx: &Context) -> Self {
        self.fit_to(&ctx.into())
    }
}

impl StepRange {
    /// Resolves the range to indexes. Every step before it must be done.
    pub fn resolve(&self, plan: &ExecutionPlan, state: &State) -> Result<RangeInclusive<usize>> {
        Ok(self.find_steps(plan, state)?)
    }
}

/// Describes a plan and its progress.
pub fn describe_plan(
    plan: &ExecutionPlan,
    ctx: &Context,
    state: Option<&State>,
    outage_seconds: Option<f64>,
    notes: Vec<String>,
) -> Plan {
    internal::describe_plan(plan, &ctx.into(), state, outage_seconds, notes)
}

/// Returns an error when the estimate of the outage already exceeds a new limit.
pub fn check_max_outage(
    plan: &ExecutionPlan,
    state: &State,
    range: &StepRange,
    limit: Duration,
) -> Option<Error> {
    internal::check_max_outage(plan, state, range, limit).map(Into::into)
}

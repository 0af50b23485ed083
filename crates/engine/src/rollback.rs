//! The records and the trial with which a rollback starts.

use std::path::PathBuf;

use super::confirm::describe_approval;
use super::execution_plan::StepAction;
use super::{Engine, Error, Result};
use baoctl_checks::context::{self, Context};
use baoctl_core::event::{ApprovedBy, Level, Question};
use baoctl_core::journal::{self, Armed, LostWrites, Mark, Record};

/// Options of a rollback.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RollbackOptions {
    /// Only list the calls.
    pub dry_run: bool,
    /// Accept the loss of what clients wrote to the new cluster.
    pub lose_writes: bool,
    /// Save a snapshot of the new cluster in this file, and then lose the writes.
    pub export: Option<PathBuf>,
    /// The reason of a rollback that the operator agreed to before the outage: there is no question.
    pub overrun: Option<String>,
}

/// Describes why the run is rolled back.
fn describe_reason(options: &RollbackOptions, by: &str) -> String {
    let overrun = options.overrun.clone();
    overrun.unwrap_or_else(|| format!("requested by {by}"))
}

impl Engine<'_> {
    /// Records the decision, and the start of its outage. A failure is one of the `first` undo.
    pub async fn record_rollback(
        &self,
        options: &RollbackOptions,
        (question, by): (Question, ApprovedBy),
        loss: Option<LostWrites>,
        first: &StepAction,
    ) -> Result<()> {
        let used = self.find_used_addresses().await;
        // The first undo would not start, and the journal would have an outage that never was.
        self.stop_if_interrupted()?;
        // Such a rollback runs in the process of the run itself.
        if options.overrun.is_none() {
            self.record_resumed(false)?;
        }
        self.record_approval(question, by)?;
        let has_served = loss.is_some();
        let start = Record::RollingBack {
            lost_writes: loss,
            why: describe_reason(options, &describe_approval(by)),
        };
        self.record_with(start, &used)?;
        let state = self.state();
        let has_source = !self.plan.starts_without_clients(&state);
        if has_served && has_source && !state.is_in_outage() && !state.is_source_serving_again() {
            let marked = self.observing_context().mark(Mark::OutageStarted).await;
            marked.map_err(|source| first.failed(source))?;
        }
        Ok(())
    }

    /// Records the start of a rollback that has nothing to undo.
    pub fn record_empty_rollback(&self, options: &RollbackOptions) -> Result<()> {
        if self.state().ended_at().is_some() {
            self.record_resumed(false)?;
        }
        self.record(Record::RollingBack {
            lost_writes: None,
            why: describe_reason(options, &journal::user_and_host()),
        })
    }

    /// Runs a trial before the cluster stops. If that fails, a finished run stays finished.
    pub async fn try_first(
        &self,
        what: &str,
        by: ApprovedBy,
        trial: impl AsyncFnOnce(&Context, &Armed) -> context::Result<()>,
    ) -> Result<()> {
        let ctx = &self.observing_context();
        let has_ended = self.state().ended_at().is_some();
        if has_ended {
            self.record_resumed(false)?;
        }
        let armed = self
            .journal()
            .map(|mut it| it.intend_trial(&ctx.step, what, describe_approval(by)));
        let Some(armed) = armed.transpose()? else {
            return Ok(());
        };
        self.note(Level::Info, format!("before anything stops: {what}"));
        let tested = trial(ctx, &armed).await;
        if has_ended {
            self.record(Record::Finished)?;
        }
        tested.map_err(|source| Error::CannotRollBack { source })
    }
}

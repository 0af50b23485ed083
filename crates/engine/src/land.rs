//! The return of a migrated release to Flux or Argo CD.

use tokio::time::Instant;

use super::execution_plan::StepAction;
use super::replicate::IntentKind;
use super::{Engine, Error, Result, RunOutcome};
use baoctl_checks::context::Context;
use baoctl_checks::contract::{Evidence, Observation, Outcome};
use baoctl_core::event::Level;
use baoctl_core::journal::Record;
use baoctl_core::model::ActionStatus;

impl Engine<'_> {
    /// Returns the release to its source. Nothing is recorded if no reconciler waits for that.
    pub async fn land(&mut self) -> Result<RunOutcome> {
        self.run_replicated(Box::pin(self.return_release())).await
    }

    async fn return_release(&self) -> Result<RunOutcome> {
        for action in self.plan.actions() {
            let ctx = self.context(action);
            match self.observe_state(action, &ctx, 1).await? {
                Observation::Pending => {}
                Observation::Done(Evidence { summary, .. }) => {
                    self.note(Level::Info, summary.to_string());
                    continue;
                }
                Observation::NotApplicable(why)
                | Observation::Conflict(why)
                | Observation::Redo(why) => {
                    self.note(Level::Info, why);
                    continue;
                }
            }
            self.record_resumed(false)?;
            self.show_start(action, action.inner.title(&ctx));
            let state = self.state();
            let mut end = Record::Finished;
            let result = if state.is_rolling_back() && !state.is_cleaning_up() {
                end = Record::RolledBack;
                self.return_after_rollback(action, &ctx).await
            } else {
                self.run_action(action, ctx).await.map(drop)
            };
            match result {
                // The action has ended by itself, so its outcome is known.
                Err(Error::Action { source, .. }) if self.interrupt.raised(1).is_some() => {
                    self.note(Level::Warn, source.to_string());
                    self.record(action.refused(source.to_string()))?;
                }
                // The rollback is as complete as it was.
                Err(error @ Error::Action { .. }) if matches!(end, Record::RolledBack) => {
                    return self.record(end).and(Err(error));
                }
                result => result?,
            }
            self.record(end)?;
        }
        // The sync may have moved clients or routes to another Service.
        if let (Some(action), None) = (self.plan.actions().last(), self.interrupt.raised(1)) {
            self.test_landed_addresses(action).await?;
        }
        Ok(RunOutcome::Landed)
    }

    /// Records the return as an undo, that of the suspension: a run that rolls back does nothing else.
    async fn return_after_rollback(&self, action: &StepAction, ctx: &Context) -> Result<()> {
        let (started, failed) = (Instant::now(), |source| action.failed(source));
        let calls = action.inner.describe(ctx).await.map_err(failed)?;
        let armed = self.arm(action, calls, IntentKind::Undo).await?;
        let outcome = tokio::select! {
            returned = action.inner.apply(ctx, armed) => returned.map_err(failed)?,
            signal = self.interrupt.wait(2) => return Err(Error::interrupted(signal, true)),
        };
        let summary = match outcome {
            Outcome::Done(evidence) => evidence.summary,
            Outcome::Rewind { why, .. } => why.into(),
        };
        self.show_result(action, ActionStatus::Done, started, &summary);
        let action = action.id();
        self.record(Record::Undone { action, summary })
    }
}

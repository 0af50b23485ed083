//! Undoes single actions before the outage, so that the run does them again later.

use super::execution_plan::StepAction;
use super::replicate::IntentKind;
use super::{Engine, Error, Result};
use baoctl_checks::contract::{Observation, Property};
use baoctl_core::event::Level;
use baoctl_core::journal::Record;
use baoctl_core::model::{ActionStatus, Impact};

impl Engine<'_> {
    /// Withdraws the actions whose results are too old, and returns the first step to repeat.
    ///
    /// The program that this process has `skipped` stays so.
    pub(super) async fn withdraw_outdated(
        &self,
        skipped: Option<&StepAction>,
    ) -> Result<Option<usize>> {
        let mut first = None;
        for action in self.list_withdrawable() {
            let repeats = action.details.has(Property::BeforeOutage)
                && skipped.is_none_or(|it| it.id() != action.id());
            let repeated = repeats.then(|| "the outage has not started".to_owned());
            if let Some(why) =
                repeated.or_else(|| action.inner.explain_outdated(&self.context(action)))
            {
                self.withdraw(action, why).await?;
                first = self.plan.position(&action.step);
            }
        }
        Ok(first)
    }

    /// Withdraws the effects that would harm the source while the run is stopped.
    ///
    /// A failure is only a warning: the error of the run, and its `changed:`, say more.
    pub(super) async fn withdraw_before_stop(&self) {
        for action in self.list_withdrawable() {
            let Some(why) = action.inner.explain_harm_of_stop() else {
                continue;
            };
            let withdraw = async {
                match self.observe_state(action, &self.context(action), 2).await? {
                    Observation::Done(_) => self.withdraw(action, why.to_owned()).await,
                    _ => Ok::<(), Error>(()),
                }
            };
            if let Err(error) = withdraw.await {
                self.note(Level::Warn, format!("cannot undo {error}"));
            }
        }
    }

    /// Lists the actions that have acted, the last one first. None once the old server is stopped.
    fn list_withdrawable(&self) -> Vec<&StepAction> {
        let state = self.state();
        let has_stopped_server = |it: &StepAction| {
            let result = state.result(&it.step, it.index);
            it.impact > Impact::Change
                && !it.inner.is_foreign()
                && result.is_some_and(|it| it.status != ActionStatus::NotApplicable)
        };
        if self.journal.is_none()
            || state.is_rolling_back()
            || state.ended_at().is_some()
            || state.outage_started_at().is_some()
            || self.plan.actions().any(has_stopped_server)
        {
            return Vec::new();
        }
        let has_acted = |it: &&StepAction| {
            let known = state.action(&it.step, it.index);
            // Its check may have found nothing to do.
            known.is_some_and(|known| known.intents > 0 || it.details.has(Property::BeforeOutage))
        };
        self.plan.actions().rev().filter(has_acted).collect()
    }

    async fn withdraw(&self, action: &StepAction, why: String) -> Result<()> {
        let calls = action.inner.describe_undo(&self.context(action));
        let calls = calls.map_err(|source| action.failed(source))?;
        let undo = async || {
            let intent = IntentKind::Withdraw(why.clone());
            let armed = self.arm(action, calls.clone(), intent).await?;
            let undone = action.inner.undo(&self.context(action), armed).await;
            undone.map_err(|source| action.failed(source))
        };
        let summary = self.retry(action, 2, undo).await?;
        self.note(Level::Info, format!("{why}: {summary}"));
        let action = action.id();
        self.record(Record::Withdrawn { action, summary })
    }
}

//! The removal of the leftovers of a run that has ended.

use super::{Engine, Error, Result, RunOutcome};
use baoctl_checks::contract::Observation;
use baoctl_core::event::{Confirmation, Level, Question};
use baoctl_core::journal::{CLEANUP, Record};
use baoctl_core::model::Impact;

impl Engine<'_> {
    /// Lists the leftovers, asks, and removes them.
    ///
    /// Nothing is recorded before the answer, so that a no leaves the run as it was.
    pub async fn clean_up(&mut self, dry_run: bool) -> Result<RunOutcome> {
        if dry_run {
            return self.remove_leftovers(true).await;
        }
        self.run_replicated(Box::pin(self.remove_leftovers(false)))
            .await
    }

    async fn remove_leftovers(&self, dry_run: bool) -> Result<RunOutcome> {
        let mut remaining = Vec::new();
        for action in self.plan.actions() {
            let ctx = self.context(action);
            match self.observe_state(action, &ctx, 1).await? {
                Observation::Pending | Observation::Redo(_) => {
                    let calls = action.inner.describe(&ctx).await;
                    for call in calls.map_err(|source| action.failed(source))? {
                        self.note(Level::Info, call);
                    }
                    remaining.push(action);
                }
                Observation::Conflict(why) => return Err(action.conflict(why)),
                Observation::Done(_) | Observation::NotApplicable(_) => {}
            }
        }
        if dry_run {
            return Ok(RunOutcome::Planned);
        }
        let state = self.state();
        if remaining.is_empty() {
            if !state.is_cleaning_up() {
                self.record_resumed(true)?;
            }
            // Also after a kill between the last removal and its last record.
            if self.state().ended_at().is_none() {
                self.record(Record::Finished)?;
            }
            return Ok(RunOutcome::CleanedUp);
        }
        let question = Question {
            step: CLEANUP.to_owned(),
            impact: Impact::Once,
            text: if state.is_rolling_back() {
                "remove the leftovers of the run".to_owned()
            } else {
                "remove the leftovers of the run: a rollback is impossible after that".to_owned()
            },
            consequences: vec!["the cleanup deletes these leftovers permanently".to_owned()],
            confirmation: Confirmation::TypeName(self.confirmation_name.clone()),
        };
        let by = self.ask_operator(&question, Some(CLEANUP)).await?;
        self.record_resumed(true)?;
        self.record_approval(question, by)?;
        for action in remaining {
            self.stop_if_interrupted()?;
            let ctx = self.context(action);
            self.show_start(action, action.inner.title(&ctx));
            let outcome = self.run_action(action, ctx).await;
            // The operator has just learnt that the keys fail, and may need the rollback.
            if matches!(outcome, Err(Error::Action { .. })) && self.state().can_cancel_cleanup() {
                self.record(Record::Finished)?;
            }
            outcome?;
        }
        self.record(Record::Finished)?;
        Ok(RunOutcome::CleanedUp)
    }
}

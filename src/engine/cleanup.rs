//! The removal of the leftovers of a run that has ended.

use super::RunOutcome;
use super::execution_plan::{ExecutionPlan, Step, number_actions};
use super::{Engine, Error, Result};
use crate::action::cleanup::{
    CheckNewCluster, KeepLastCopies, KeepSnapshot, RemoveDataCopies, RemoveEarlierCopies,
    RemoveLeftovers, RemoveMovedRaftFiles, RemoveSourceData,
};
use crate::action::{Action, ActionSpec};
use crate::action::{DeleteRetiredKeys, Observation, RemoveKept};
use crate::event::{Confirmation, Level, Question};
use crate::journal::{CLEANUP, KEEP_SNAPSHOT, Record};
use crate::model::Impact;

/// The parts of a cleanup.
pub(crate) struct CleanupScope {
    /// True if the source's data stays, or there is none.
    pub(crate) keeps_data: bool,
    /// `None` if the run has left no cluster.
    pub(crate) snapshot: Option<KeepSnapshot>,
    pub(crate) last_copies: KeepLastCopies,
    pub(crate) secrets: RunSecrets,
    /// True if another run may need what the platform counts as leftovers.
    pub(crate) keeps_leftovers: bool,
    pub(crate) earlier_copies: Option<RemoveEarlierCopies>,
}

/// The owner of the Secrets with stashed and temporary keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RunSecrets {
    Own,
    /// The run's own, and a later run has changed the keys.
    Retired,
    OfOtherRun,
}

impl ExecutionPlan {
    /// Creates the plan that removes the leftovers of a run, with the source's data unless it has to stay.
    pub fn cleanup(keeps_data: bool) -> Self {
        Self::cleanup_of(CleanupScope {
            keeps_data,
            snapshot: Some(KeepSnapshot::default()),
            last_copies: KeepLastCopies::new([].into(), !keeps_data, None),
            secrets: RunSecrets::Own,
            keeps_leftovers: false,
            earlier_copies: None,
        })
    }

    pub(crate) fn cleanup_of(scope: CleanupScope) -> Self {
        let keys = ActionSpec::DeleteTemporaryKeys {};
        let mut actions: Vec<(&str, Impact, Box<dyn Action>)> = Vec::new();
        if !scope.keeps_data {
            actions.push(("still-serves", Impact::Read, Box::new(CheckNewCluster)));
        }
        let mut add = |kind, action: Box<dyn Action>| actions.push((kind, Impact::Change, action));
        if let Some(snapshot) = scope.snapshot {
            add(KEEP_SNAPSHOT, Box::new(snapshot));
        }
        add("keep-last-copies", Box::new(scope.last_copies));
        if !scope.keeps_data {
            add("remove-source-data", Box::new(RemoveSourceData));
        }
        add("remove-aside", Box::new(RemoveMovedRaftFiles));
        match scope.secrets {
            RunSecrets::Own => add(keys.kind(), keys.build(1)),
            RunSecrets::Retired => add(keys.kind(), Box::new(DeleteRetiredKeys)),
            RunSecrets::OfOtherRun => {}
        }
        if !scope.keeps_leftovers {
            add("remove-leftovers", Box::new(RemoveLeftovers));
        }
        add("remove-copies", Box::new(RemoveDataCopies));
        add("remove-kept", Box::new(RemoveKept));
        if let Some(copies) = scope.earlier_copies {
            add("remove-earlier-copies", Box::new(copies));
        }
        Self {
            name: CLEANUP.to_owned(),
            steps: vec![Step {
                id: CLEANUP.to_owned(),
                title: "Remove the leftovers of the run".to_owned(),
                rollback: "none".to_owned(),
                manual: Vec::new(),
                actions: number_actions(CLEANUP, actions),
            }],
        }
    }
}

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
                self.record(Record::resumed(None, None, true))?;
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
            consequences: vec!["what it removes is deleted for good".to_owned()],
            confirmation: Confirmation::TypeName(self.confirmation_name.clone()),
        };
        let by = self.ask_operator(&question, Some(CLEANUP)).await?;
        self.record(Record::resumed(None, None, true))?;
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

//! The rollback that takes the new cluster's data back to the source.

use super::execution_plan::StepAction;
use super::{Engine, Error, Result};
use super::{RollbackOptions, RunOutcome};
use crate::action::KeepWrites;
use crate::action::lost_writes::check_no_other_members;
use crate::context::Context;
use crate::context::DATA_ACTIONS;
use crate::journal::{KEEP_WRITES, LostWrites};
use crate::model::Impact;

/// The other kinds of action whose undo stops the members.
const STOPPING: [&str; 3] = ["switch-to-raft", "init", "replace-source"];

impl Engine<'_> {
    /// Returns the command that keeps the writes, if this run's rollback can.
    pub(crate) fn suggest_keeping(&self) -> Option<&'static str> {
        match KeepWrites::check_run(&self.observing_context()) {
            Ok(true) => Some("rollback --keep-writes --seal-key-file FILE"),
            Ok(false) => Some("rollback --keep-writes"),
            Err(_) => None,
        }
    }

    /// Rolls back without a loss. The context must be one of [`Context::keep_writes`].
    pub(crate) async fn keep_writes(&self, keep: &KeepWrites, dry_run: bool) -> Result<RunOutcome> {
        let work = Box::pin(self.undo_keeping(keep, dry_run));
        if dry_run {
            return work.await;
        }
        self.run_replicated(work).await
    }

    async fn undo_keeping(&self, keep: &KeepWrites, dry_run: bool) -> Result<RunOutcome> {
        let options = &RollbackOptions {
            dry_run,
            ..RollbackOptions::default()
        };
        if self.find_client_writes().await?.is_none() {
            return self.undo_run(options).await;
        }
        let ctx = self.observing_context();
        let own = StepAction {
            impact: Impact::Outage,
            ..self.action_at_end(1, KEEP_WRITES, Box::new(keep.clone()))
        };
        let fails = |source| Error::CannotRollBack { source };
        let (mut actions, mut serves) = (self.actions_to_undo(), false);
        if !ctx.find_action(KEEP_WRITES).is_some_and(|it| it.1.undone) {
            serves = keep.check_servers(&ctx).await.map_err(fails)?;
            if !dry_run {
                check_no_other_members(&ctx).await.map_err(fails)?;
            }
            let stops = |kind| STOPPING.contains(&kind) || DATA_ACTIONS.contains(&kind);
            let at = actions.iter().position(|it| stops(it.0.kind));
            let calls = own.inner.describe_undo(&ctx).map_err(fails)?;
            actions.insert(at.unwrap_or(0), (&own, calls));
        }
        if serves {
            keep.run_trial(&ctx, None).await.map_err(fails)?;
        }
        if dry_run {
            return Ok(self.show_undos(actions).await);
        }
        if !actions.is_empty() {
            let question = self
                .rollback_question(&actions, Some(&LostWrites::kept()))
                .await;
            let by = self.ask_operator(&question, None).await?;
            if serves {
                let what = "write a copy of today's data beside the old data, and test the keys on a scratch node";
                let trial = async |ctx: &Context, armed: &_| keep.run_trial(ctx, Some(armed)).await;
                self.try_first(what, by, trial).await?;
            }
            self.record_rollback(options, (question, by), Some(LostWrites::kept()), &own)
                .await?;
        }
        self.undo_actions(&actions).await?;
        self.return_repository().await?;
        self.finish_rollback().await?;
        Ok(RunOutcome::RolledBack)
    }
}

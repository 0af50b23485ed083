//! The rollback that takes the new cluster's data back to the source.

use super::Rollback;
use crate::plan;
use baoctl_actions::action::KeepWrites;
use baoctl_actions::action::lost_writes::check_no_other_members;
use baoctl_checks::context::{Context, DATA_ACTIONS};
use baoctl_core::journal::{KEEP_WRITES, LostWrites};
use baoctl_engine::{Error, Result, RollbackOptions, RunOutcome};

/// The other kinds of action whose undo stops the members.
const STOPPING: [&str; 3] = ["switch-to-raft", "init", "replace-source"];

impl Rollback<'_> {
    /// Returns the command that keeps the writes, if this run's rollback can.
    pub(crate) fn suggest_keeping(&self) -> Option<&'static str> {
        match KeepWrites::check_run(&self.engine.observing_context()) {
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
        self.engine.run_replicated(work).await
    }

    async fn undo_keeping(&self, keep: &KeepWrites, dry_run: bool) -> Result<RunOutcome> {
        let options = &RollbackOptions {
            dry_run,
            ..RollbackOptions::default()
        };
        if self.find_client_writes().await?.is_none() {
            return self.undo_run(options).await;
        }
        let ctx = self.engine.observing_context();
        let own = plan::keep_writes(self.engine.plan, keep.clone());
        let fails = |source| Error::CannotRollBack { source };
        let (mut actions, mut serves) = (self.engine.actions_to_undo(), false);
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
            return self.show_plan(actions).await;
        }
        if !actions.is_empty() {
            let question = self
                .rollback_question(&actions, Some(&LostWrites::kept()))
                .await;
            let by = self.engine.ask_operator(&question, None).await?;
            if serves {
                let what = "write a copy of the current data beside the old data, and test the keys on a scratch node";
                let trial = async |ctx: &Context, armed: &_| keep.run_trial(ctx, Some(armed)).await;
                self.engine.try_first(what, by, trial).await?;
            }
            let kept = Some(LostWrites::kept());
            let decide = self
                .engine
                .record_rollback(options, (question, by), kept, &own);
            Box::pin(self.engine.start_after_hooks(&actions, by, decide)).await?;
        }
        self.engine.undo_actions(&actions).await?;
        self.engine.finish_rollback().await?;
        Ok(RunOutcome::RolledBack)
    }
}

//! The actions outside the runbook that keep a rollback possible, and that take it to Git.

use super::execution_plan::StepAction;
use super::{Engine, Result};
use crate::action::{KEEP_REVISIONS, KeepRevisions, RETURN_REPOSITORY, ReturnRepository};

impl Engine<'_> {
    /// Copies the revisions that the rollback needs, where another tool may remove them.
    pub(super) async fn keep_revisions(&self) -> Result<()> {
        let action = self.action_at_end(3, KEEP_REVISIONS, Box::new(KeepRevisions));
        let ctx = self.context(&action);
        if self.journal.is_some() && !action.is_done(&ctx.state) && KeepRevisions::applies(&ctx) {
            self.show_start(&action, action.inner.title(&ctx));
            self.run_action(&action, ctx).await?;
        }
        Ok(())
    }

    /// Returns the undo in Git, unless the run's change cannot be there, or that is done.
    pub(super) fn find_repository_undo(&self) -> Option<StepAction> {
        let action = self.action_at_end(4, RETURN_REPOSITORY, Box::new(ReturnRepository));
        let state = self.state();
        // The run commits near its end, and `land` only after that.
        let last = self.plan.actions().last();
        let may_be_merged = state.count_intents("write-repository") > 0
            || last.is_some_and(|it| state.action(&it.step, it.index).is_some());
        let is_done = state
            .action(&action.step, action.index)
            .is_some_and(|it| it.undone);
        let has_change = !self.plan.operation().profile().keeps_release();
        (self.ctx.repository.is_some() && has_change && may_be_merged && !is_done).then_some(action)
    }

    /// Commits the undo of the run's change, once clients are served again.
    pub(super) async fn return_repository(&self) -> Result<()> {
        let Some(action) = self.find_repository_undo() else {
            return Ok(());
        };
        self.undo_and_record(&action).await
    }
}

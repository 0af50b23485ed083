//! Runs the actions that end a run or its rollback.

use super::execution_plan::ClosingAction;
use super::{Engine, Result};
use baoctl_core::event::Level;

impl Engine<'_> {
    /// Runs the actions after the last step, unless the run had ended before.
    pub(super) async fn close_run(&self) -> Result<()> {
        if self.state().has_ended_before() {
            return Ok(());
        }
        for closing in &self.plan.after_run {
            let action = &closing.action;
            if action.is_done(&self.state()) || !self.is_due(closing, self.journal.is_none()).await
            {
                continue;
            }
            self.stop_if_interrupted()?;
            let ctx = self.context(action);
            self.show_start(action, action.inner.title(&ctx));
            match &self.journal {
                None => self.preview_action(action, &ctx, &mut false).await?,
                Some(_) => self.run_action(action, ctx).await?,
            };
        }
        self.note(Level::Detail, "no step is left".to_owned());
        Ok(())
    }

    /// Runs the undos after the last one of a rollback. A dry run only shows their calls.
    pub(super) async fn close_rollback(&self, dry_run: bool) -> Result<()> {
        for closing in &self.plan.after_rollback {
            let (action, state) = (&closing.action, self.state());
            let is_undone = state
                .action(&action.step, action.index)
                .is_some_and(|it| it.undone);
            if is_undone || !self.is_due(closing, dry_run).await {
                continue;
            }
            if dry_run {
                let calls = action.inner.describe_undo(&self.context(action));
                self.show_calls(action, calls.map_err(|source| action.failed(source))?);
            } else {
                self.undo_and_record(action).await?;
            }
        }
        Ok(())
    }

    /// True if the action is due now. A dry run names one that may only become due.
    async fn is_due(&self, closing: &ClosingAction, dry_run: bool) -> bool {
        let is_due = (closing.is_due)(&self.context(&closing.action)).await;
        if let Some(condition) = closing.condition.filter(|_| dry_run && !is_due) {
            self.note(
                Level::Info,
                format!("{} follows only if {condition}", closing.action.kind),
            );
        }
        is_due
    }
}

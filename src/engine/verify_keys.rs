//! The actions that end each operation, after the last step of its runbook.

use super::execution_plan::StepAction;
use super::{Engine, Result};
use crate::action::Action;
use crate::action::{EndToken, FollowSchedule, VerifyKeys};
use crate::context::MadeToken;
use crate::event::Level;
use crate::journal::{END_TOKEN, FOLLOW_SCHEDULE, VERIFY_KEYS};
use crate::model::Impact;

/// The step of that action. A step of the runbook may have the same id.
const END: &str = "end";

impl Engine<'_> {
    pub(super) fn closing_action(&self) -> StepAction {
        let own = self.plan.actions().filter(|it| it.step == END);
        StepAction {
            step: END.to_owned(),
            index: own.map(|it| it.index + 1).max().unwrap_or_default(),
            kind: VERIFY_KEYS,
            impact: Impact::Change,
            inner: Box::new(VerifyKeys),
        }
    }

    /// Returns an action of the last step. `offset` is its lasting place in the journal.
    pub(super) fn action_at_end(
        &self,
        offset: usize,
        kind: &'static str,
        inner: Box<dyn Action>,
    ) -> StepAction {
        let closing = self.closing_action();
        StepAction {
            index: closing.index + offset,
            kind,
            inner,
            ..closing
        }
    }

    /// Fits a schedule of backups to the end of the run or of its rollback, if the target has one.
    pub(super) async fn follow_schedule(&self) -> Result<()> {
        let action = self.action_at_end(6, FOLLOW_SCHEDULE, Box::new(FollowSchedule));
        let (ctx, state) = (self.context(&action), self.state());
        let is_done = if state.is_rolling_back() {
            state.action(END, action.index).is_some_and(|it| it.undone)
        } else {
            action.is_done(&state) || state.has_ended_before()
        };
        if is_done
            || !self.plan.operation().profile().changes_members()
            || FollowSchedule::list_jobs(&ctx).await.is_empty()
        {
            return Ok(());
        } else if state.is_rolling_back() {
            return self.undo_and_record(&action).await;
        }
        self.show_start(&action, action.inner.title(&ctx));
        match &self.journal {
            None => self
                .preview_action(&action, &ctx, &mut false)
                .await
                .map(drop),
            Some(_) => self.run_action(&action, ctx).await.map(drop),
        }
    }

    /// Ends the token that the run has made, if there is one.
    pub(super) async fn end_token(&self) -> Result<()> {
        let action = self.action_at_end(5, END_TOKEN, Box::new(EndToken));
        let ctx = self.context(&action);
        if ctx.find::<MadeToken>().is_some() && !action.is_done(&ctx.state) {
            self.show_start(&action, action.inner.title(&ctx));
            self.run_action(&action, ctx).await?;
        }
        Ok(())
    }

    /// Shows that the operator's keys open each member's data, unless the run had ended before.
    pub(super) async fn verify_keys(&self) -> Result<()> {
        let (action, state) = (self.closing_action(), self.state());
        let is_operation = self.plan.operation().profile().changes_members();
        if !is_operation || action.is_done(&state) || state.has_ended_before() {
            return Ok(());
        }
        self.stop_if_interrupted()?;
        self.keep_revisions().await?;
        let ctx = self.context(&action);
        self.show_start(&action, action.inner.title(&ctx));
        match &self.journal {
            None => self.preview_action(&action, &ctx, &mut false).await?,
            Some(_) => self.run_action(&action, ctx).await?,
        };
        self.note(Level::Detail, "no step is left".to_owned());
        Ok(())
    }

    /// Does the same after a rollback that has restarted the members of a cluster on Raft.
    pub(super) async fn verify_keys_after_rollback(&self) -> Result<()> {
        let (action, state) = (self.closing_action(), self.state());
        let has_restarted = ["set-version", "add-seal"].map(|it| state.count_intents(it)) != [0, 0];
        let is_done = state.action(END, action.index).is_some_and(|it| it.undone);
        if has_restarted && !is_done {
            self.undo_and_record(&action).await?;
        }
        Ok(())
    }
}

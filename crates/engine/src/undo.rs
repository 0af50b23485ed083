//! Undoes actions, the last one first, and serves clients even if some of that fails.

use tokio::time::Instant;

use super::execution_plan::StepAction;
use super::replicate::IntentKind;
use super::{Engine, Error, Result, RunOutcome};
use baoctl_checks::contract::{Property, Service, UndoRole};
use baoctl_core::event::Level;
use baoctl_core::journal::Record;
use baoctl_core::model::{ActionStatus, Remark, show_waits};

/// An action, with the calls that undo it.
pub type Undo<'a> = (&'a StepAction, Vec<String>);

fn list_actions<'a>(undos: &[Undo<'a>]) -> Vec<&'a StepAction> {
    undos.iter().map(|it| it.0).collect()
}

impl Engine<'_> {
    /// Shows the calls of a dry run.
    pub async fn show_undos(&self, actions: Vec<Undo<'_>>) -> Result<RunOutcome> {
        for hook in self.list_before_rollback(&actions) {
            let calls = hook.inner.describe(&self.context(hook)).await;
            self.show_calls(hook, calls.map_err(|source| hook.failed(source))?);
        }
        for (action, calls) in actions {
            self.show_calls(action, calls);
        }
        self.close_rollback(true).await?;
        Ok(RunOutcome::Planned)
    }

    /// Returns the actions to undo, the last one first, with the calls that undo them.
    pub fn actions_to_undo(&self) -> Vec<Undo<'_>> {
        let state = self.state();
        let (mut left, mut is_past_undone) = (Vec::new(), false);
        for action in self.plan.list_with_last_hooks() {
            let Some(known) = state.action(&action.step, action.index) else {
                continue;
            };
            // An interrupted rollback has dealt with every ordered action after one that is undone.
            // What is in place by now may be what it has returned.
            let is_ordered = action.details.undo.is_ordered();
            is_past_undone |= is_ordered && known.undone;
            if known.intents == 0 || known.undone || is_ordered && is_past_undone {
                continue;
            }
            let calls = action.inner.describe_undo(&self.context(action)).ok();
            left.extend(calls.filter(|it| !it.is_empty()).map(|it| (action, it)));
        }
        left.reverse();
        left
    }

    /// Undoes the actions, and returns the first failure at the end.
    ///
    /// While clients wait, the operator's programs come last: one may hang until its timeout.
    pub async fn undo_actions(&self, actions: &[Undo<'_>]) -> Result<()> {
        let mut late = Vec::new();
        let own = self
            .undo_in_order(list_actions(actions), Some(&mut late))
            .await;
        match &own {
            _ if late.is_empty() => own,
            Ok(()) | Err(Error::Action { .. }) if own.is_ok() || !self.state().is_in_outage() => {
                own.and(self.undo_in_order(late, None).await)
            }
            // The source may need one of those programs to start.
            Err(Error::Action { source, .. }) if !source.is_transient() => {
                self.undo_in_order(self.list_remaining(actions), None).await
            }
            _ => own,
        }
    }

    /// Lists those of these undos that a later rollback would have. The plan lacks that of `--keep-writes`.
    fn list_remaining<'a>(&self, undos: &[Undo<'a>]) -> Vec<&'a StepAction> {
        let (state, left) = (self.state(), self.actions_to_undo());
        let mut all = list_actions(undos);
        all.retain(|action| {
            let is_same = |it: &StepAction| std::ptr::eq(it, *action);
            if self.plan.list_with_last_hooks().any(is_same) {
                return left.iter().any(|it| is_same(it.0));
            }
            let known = state.action(&action.step, action.index);
            !known.is_some_and(|it| it.undone)
        });
        all
    }

    /// True if clients wait for one of these undos.
    async fn keeps_clients_waiting(&self, remaining: &[&StepAction]) -> bool {
        let (state, ctx) = (self.state(), self.context(remaining[0]));
        state.is_in_outage()
            && !self.plan.starts_without_clients(&state)
            && remaining.iter().any(|it| it.details.undo.is_ordered())
            && !self.safeguards.is_serving(&ctx).await.unwrap_or(false)
    }

    /// Undoes the actions in their order, but for the programs that it can put off into `late`.
    ///
    /// After an ordered undo has failed, the others run only until the source serves. They are not
    /// recorded as undone, so that the next rollback repeats them in order.
    async fn undo_in_order<'a>(
        &self,
        actions: Vec<&'a StepAction>,
        mut late: Option<&mut Vec<&'a StepAction>>,
    ) -> Result<()> {
        let (mut first_failure, mut is_in_order) = (None, true);
        for (at, action) in actions.iter().enumerate() {
            self.stop_if_interrupted()?;
            if let Some(late) = &mut late
                && action.is_program()
                && (!late.is_empty() || self.keeps_clients_waiting(&actions[at..]).await)
            {
                late.push(action);
                continue;
            }
            if !is_in_order && !self.can_serve_source(&actions[at..]).await {
                break;
            }
            let role = action.details.undo;
            match self.undo_action(action).await {
                Ok(_) if role.is_ordered() && !is_in_order && role != UndoRole::Essential => {}
                Ok(summary) => {
                    let action = action.id();
                    self.record(Record::Undone { action, summary })?;
                }
                Err(Error::Action { source, .. }) if self.may_fail_in_rollback(action) => {
                    let (action, summary) = (action.id(), format!("its undo has failed: {source}"));
                    self.note(Level::Warn, format!("{source}. The rollback continues"));
                    let summary = Remark::task(summary);
                    self.record(Record::Undone { action, summary })?;
                }
                Err(error @ Error::Action { .. }) if role != UndoRole::Essential => {
                    self.note(Level::Warn, format!("cannot undo {error}"));
                    first_failure.get_or_insert(error);
                    is_in_order &= !role.is_ordered();
                    let ctx = self.context(action);
                    if role != UndoRole::Leftover
                        && self.safeguards.is_serving(&ctx).await.unwrap_or(true)
                    {
                        // Clients keep the server that they have.
                        break;
                    }
                }
                Err(error) => return Err(error),
            }
        }
        first_failure.map_or(Ok(()), Err)
    }

    /// True if the first of these undos safely leads towards a source that serves.
    async fn can_serve_source(&self, remaining: &[&StepAction]) -> bool {
        let opens = |it: &&StepAction| it.details.undo == UndoRole::OpensSource;
        let ctx = self.context(remaining[0]);
        let before = self.plan.operation().service_before(&ctx.state);
        if !matches!(before, Service::Source | Service::OtherRelease)
            || !remaining.iter().any(opens)
        {
            return false;
        }
        // Two servers must never take writes for the same data.
        !opens(&remaining[0]) || self.safeguards.is_stopped(&ctx).await.unwrap_or(false)
    }

    /// Undoes one action, and returns the result for people.
    pub(super) async fn undo_action(&self, action: &StepAction) -> Result<Remark> {
        let started = Instant::now();
        let ctx = self.context(action);
        let lead = if action.details.has(Property::ServesRollback) {
            ""
        } else {
            "undo: "
        };
        self.show_start(action, format!("{lead}{}", action.inner.title(&ctx)));
        let calls = action.inner.describe_undo(&ctx);
        let calls = calls.map_err(|source| action.failed(source))?;
        self.show_calls(action, calls.clone());
        // An undo may be repeated: a source that the migration lock keeps from starting has a
        // container only now and then.
        let undo = async || {
            let armed = self.arm(action, calls.clone(), IntentKind::Undo).await?;
            let undone = show_waits(ctx.meter.clone(), action.inner.undo(&ctx, armed)).await;
            undone.map_err(|source| action.failed(source))
        };
        let summary = self.retry(action, 2, undo).await?;
        self.show_result(action, ActionStatus::Done, started, &summary);
        Ok(summary)
    }

    /// Undoes an action outside the runbook, and records that.
    pub(super) async fn undo_and_record(&self, action: &StepAction) -> Result<()> {
        let summary = self.undo_action(action).await?;
        let action = action.id();
        self.record(Record::Undone { action, summary })
    }
}

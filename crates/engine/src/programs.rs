//! The operator's programs and pauses: those that may fail, and those that run outside the steps.

use tokio::time::Instant;

use super::confirm::describe_approval;
use super::execution_plan::StepAction;
use super::run::StepOutcome;
use super::{Engine, Error, Result, Undo};
use baoctl_checks::context::{self, Context, RollbackHooks, fact};
use baoctl_checks::contract::{Evidence, Observation, UndoRole};
use baoctl_core::event::{ApprovedBy, Event, Level, Question};
use baoctl_core::journal::{ActionState, Armed, Record};
use baoctl_core::model::{ActionStatus, Impact, Remark};

const SKIP: &str = "--skip";

/// What the flags of this process say about programs and pauses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GivenAnswers {
    /// True with `--skip`.
    pub skips: bool,
    /// The names of the pauses that `--approve` answers.
    pub approved: Vec<String>,
    /// The person behind that approval.
    pub approver: Option<String>,
}

impl StepAction {
    /// True for a program of the runbook.
    pub fn is_program(&self) -> bool {
        self.details.undo == UndoRole::Foreign
    }

    fn interrupts_clients(&self) -> bool {
        self.details.impact >= Impact::Outage && !self.is_program()
    }
}

impl Engine<'_> {
    /// Passes the program at which the run has stopped, and returns it.
    pub(super) fn skip_failed_program(&self) -> Result<Option<&StepAction>> {
        let state = self.state();
        let has_failed = |it: &&StepAction| {
            let known = state.action(&it.step, it.index);
            it.is_program() && known.is_some_and(ActionState::is_open)
        };
        let Some(action) = self.plan.list_with_last_hooks().find(has_failed) else {
            self.note(
                Level::Warn,
                format!("{SKIP}: no program has failed, so none is left out"),
            );
            return Ok(None);
        };
        let by = describe_approval(ApprovedBy::Flag(SKIP));
        self.pass(action, &format!("was skipped by {by}"), Instant::now())?;
        Ok(Some(action))
    }

    /// Continues after the failure of an optional action.
    pub(super) fn pass_if_optional(
        &self,
        action: &StepAction,
        error: Error,
        started: Instant,
    ) -> Result<StepOutcome> {
        match error {
            Error::Action { source, .. } if action.inner.is_optional() => self.pass(
                action,
                &format!("is optional, and has failed: {source}"),
                started,
            ),
            Error::EffectMissing { .. } if action.inner.is_optional() => {
                self.pass(action, "is optional, and its check still fails", started)
            }
            error => Err(error),
        }
    }

    fn pass(&self, action: &StepAction, why: &str, started: Instant) -> Result<StepOutcome> {
        let why = format!("\"{}\" {why}", action.inner.title(&self.ctx));
        self.note(Level::Warn, why.clone());
        self.finish_action(
            action,
            ActionStatus::NotApplicable,
            started,
            Evidence::new(why),
        )
    }

    /// True if a rollback continues although this action has failed in it.
    pub(super) fn may_fail_in_rollback(&self, action: &StepAction) -> bool {
        action.is_program() && (self.answers.skips || action.inner.is_optional())
    }

    /// Records the answer to a named pause, if `--approve` gives it.
    pub(super) fn approve_by_name(&self, action: &StepAction, question: &Question) -> Result<bool> {
        let name = action.inner.approval_name();
        let Some(name) = name.filter(|name| self.answers.approved.iter().any(|it| it == name))
        else {
            return Ok(false);
        };
        let mut by = format!(
            "{} {name}",
            describe_approval(ApprovedBy::Flag("--approve"))
        );
        if let Some(approver) = &self.answers.approver {
            by = format!("{approver}, through {by}");
        }
        self.observer.observe(&Event::Answered {
            number: None,
            question: question.text.clone(),
            answer: format!("approved by {by}"),
        });
        self.record(Record::Confirmed {
            step: question.step.clone(),
            question: question.text.clone(),
            approved_by: by,
        })?;
        Ok(true)
    }

    /// Lists the programs to run before these undos: none unless they begin an outage.
    pub(super) fn list_before_rollback(&self, undos: &[Undo<'_>]) -> &[StepAction] {
        let state = self.state();
        let is_new = !state.is_in_outage() && !state.has_started_undo();
        if is_new && undos.iter().any(|it| it.0.interrupts_clients()) {
            &self.plan.hooks.before_outage
        } else {
            &[]
        }
    }

    /// Runs the programs before the outage of a rollback, then `start`. Undoes them if it does not start.
    pub async fn start_after_hooks(
        &self,
        undos: &[Undo<'_>],
        by: ApprovedBy,
        start: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let started = match self.run_before_rollback(undos, by).await {
            Ok(()) => start.await,
            refused => refused,
        };
        if started.is_err() && !self.state().is_rolling_back() {
            Box::pin(self.undo_before_rollback(by)).await;
        }
        started
    }

    /// Runs the programs before the outage of a rollback. A failure or a missing program refuses it.
    async fn run_before_rollback(&self, undos: &[Undo<'_>], by: ApprovedBy) -> Result<()> {
        let hooks = self.list_before_rollback(undos);
        for action in undos
            .iter()
            .map(|it| it.0)
            .chain(hooks)
            .filter(|it| it.is_program())
        {
            if let Some(why) = self.find_lack(action).await? {
                let (program, how) = (action.inner.title(&self.ctx), format!("cannot run: {why}"));
                let source = context::Error::Program { program, how };
                return Err(Error::CannotRollBack { source });
            }
        }
        for hook in hooks {
            self.record_hook_if_it_acts(hook, by).await?;
            let run = async |_: &Context, _: &Armed| self.run_in_rollback(hook, 1).await;
            let ended = self.try_first(&hook.inner.title(&self.ctx), by, run).await;
            self.stop_if_interrupted()?;
            match ended {
                Err(Error::CannotRollBack { source }) if self.may_fail_in_rollback(hook) => {
                    self.note(Level::Warn, format!("{source}. The rollback continues"));
                }
                ended => ended?,
            }
        }
        Ok(())
    }

    /// Records that a program before the outage of a rollback is about to change something.
    async fn record_hook_if_it_acts(&self, hook: &StepAction, by: ApprovedBy) -> Result<()> {
        if hook.impact == Impact::Read {
            return Ok(());
        }
        let ctx = self.context(hook);
        let observed = tokio::select! {
            observed = hook.inner.observe(&ctx) => observed,
            signal = self.interrupt.wait(1) => return Err(Error::interrupted(signal, false)),
        };
        if let Ok(Observation::Done(_) | Observation::NotApplicable(_)) = observed {
            return Ok(());
        }
        let mut acted: RollbackHooks = fact(&self.state()).unwrap_or_default();
        let title = hook.inner.title(&ctx);
        acted.0.insert(hook.index, title.clone());
        self.record_hooks(hook, format!("\"{title}\" has work to do"), by, &acted)
    }

    /// Records those programs. A finished run stays finished.
    fn record_hooks(
        &self,
        hook: &StepAction,
        question: String,
        by: ApprovedBy,
        acted: &RollbackHooks,
    ) -> Result<()> {
        let has_ended = self.state().ended_at().is_some();
        if has_ended {
            self.record_resumed(false)?;
        }
        let confirmed = Record::Confirmed {
            step: hook.step.clone(),
            question,
            approved_by: describe_approval(by),
        };
        self.record_with(confirmed, acted)?;
        if has_ended {
            self.record(Record::Finished)?;
        }
        Ok(())
    }

    /// Undoes the programs before a rollback that does not start, the last one first.
    ///
    /// The journal keeps the names of those without an `undo`, or whose `undo` fails.
    async fn undo_before_rollback(&self, by: ApprovedBy) {
        let mut acted: RollbackHooks = fact(&self.state()).unwrap_or_default();
        for hook in self.plan.hooks.before_outage.iter().rev() {
            let ctx = self.context(hook);
            let has_undo = hook
                .inner
                .describe_undo(&ctx)
                .is_ok_and(|it| !it.is_empty());
            if !has_undo || !acted.0.contains_key(&hook.index) {
                continue;
            }
            let (title, variables) = (format!("undo: {}", hook.inner.title(&ctx)), in_rollback());
            let undo = hook.inner.undo_aside(&ctx, &variables);
            let recorded = match self.await_aside(&title, undo, 2).await {
                Ok(summary) => {
                    self.note(Level::Info, format!("{title}: {summary}"));
                    acted.0.remove(&hook.index);
                    self.record_hooks(hook, title, by, &acted)
                }
                Err(source) => Err(hook.failed(source)),
            };
            if let Err(error) = recorded {
                self.note(Level::Warn, format!("cannot undo {error}"));
            }
        }
    }

    /// Runs the programs after the outage that a rollback has ended. A failure only warns.
    pub(super) async fn run_after_rollback(&self) -> Result<()> {
        let state = self.state();
        let is_undone =
            |it: &StepAction| state.action(&it.step, it.index).is_some_and(|it| it.undone);
        let had_outage = self
            .plan
            .actions()
            .any(|it| it.interrupts_clients() && is_undone(it));
        if !had_outage || state.is_in_outage() || self.plan.starts_without_clients(&state) {
            return Ok(());
        }
        for hook in &self.plan.hooks.after_outage {
            self.record(Record::Confirmed {
                step: hook.step.clone(),
                question: hook.inner.title(&self.ctx),
                approved_by: describe_approval(ApprovedBy::Consent),
            })?;
            if let Err(why) = self.run_in_rollback(hook, 2).await {
                self.note(Level::Warn, why.to_string());
            }
        }
        Ok(())
    }

    async fn run_in_rollback(&self, hook: &StepAction, signals: u32) -> context::Result<()> {
        self.run_aside(hook, &in_rollback(), signals).await
    }

    /// Runs the programs of `on-failure`. They need no journal, whose disk may be what has failed.
    pub async fn run_on_failure(&self, variables: &[(&str, String)]) {
        for hook in &self.plan.hooks.on_failure {
            if let Err(why) = self.run_aside(hook, variables, 2).await {
                self.note(Level::Warn, format!("on-failure: {why}"));
            }
        }
    }

    /// Runs a program outside the steps. This number of signals stops it.
    async fn run_aside(
        &self,
        hook: &StepAction,
        variables: &[(&str, String)],
        signals: u32,
    ) -> context::Result<()> {
        let (ctx, started) = (self.context(hook), Instant::now());
        let title = hook.inner.title(&ctx);
        self.show_start(hook, title.clone());
        let run = hook.inner.run_aside(&ctx, variables);
        let summary = self.await_aside(&title, run, signals).await?;
        self.show_result(hook, ActionStatus::Done, started, &summary);
        Ok(())
    }

    /// Waits for such a program, or for this number of signals.
    async fn await_aside(
        &self,
        title: &str,
        program: impl Future<Output = context::Result<Remark>>,
        signals: u32,
    ) -> context::Result<Remark> {
        tokio::select! {
            ended = program => ended,
            _ = self.interrupt.wait(signals) => Err(context::Error::Program {
                program: title.to_owned(),
                how: "was stopped by a signal".to_owned(),
            }),
        }
    }
}

/// Returns the variable that tells a program of the outage that it runs for a rollback.
fn in_rollback() -> [(&'static str, String); 1] {
    [("BAOCTL_ROLLBACK", true.to_string())]
}

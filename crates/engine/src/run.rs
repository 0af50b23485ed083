//! The loop over the steps and actions that are not done yet.

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;

use super::execution_plan::{ExecutionPlan, Step, StepAction, StepRange};
use super::meter::ActionMeter;
use super::replicate::JournalReplicator;
use super::{Error, GivenAnswers, Interrupt, Result, RollbackOptions, Safeguards};
use baoctl_checks::context::Context;
use baoctl_checks::contract::{ManualStep, Property};
use baoctl_core::event::{Event, Level, Observer, Operator};
use baoctl_core::journal::{Journal, Record, State};
use baoctl_core::model::{Impact, StepStatus};

/// A journal that the engine shares with the marks of its actions.
pub type SharedJournal = Arc<Mutex<Journal>>;

/// Locks the journal, also after a panic of another thread.
pub fn lock_journal(journal: &SharedJournal) -> MutexGuard<'_, Journal> {
    journal.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a plan.
pub struct Engine<'plan> {
    /// The plan.
    pub plan: &'plan ExecutionPlan,
    /// The steps to run.
    pub range: StepRange,
    /// The context of the actions, without the state of the run.
    pub ctx: Context,
    /// The journal. `None` is a dry run: without a journal no action can be armed.
    pub journal: Option<SharedJournal>,
    /// Replicates the journal, so that another machine can continue the run.
    pub replicator: Option<JournalReplicator>,
    /// Guards the clients and their data.
    pub safeguards: &'static dyn Safeguards,
    /// Receives every event.
    pub observer: Arc<dyn Observer>,
    /// Answers the questions.
    pub operator: Arc<dyn Operator>,
    /// Answers that only programs and pauses take.
    pub answers: GivenAnswers,
    /// Stops the run.
    pub interrupt: Interrupt,
    /// The name that the operator types to confirm an outage.
    pub confirmation_name: String,
    /// The version of this program, for the journal.
    pub version: &'static str,
}

/// The end of a run without an error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunOutcome {
    /// Every step of the runbook is done.
    Finished,
    /// The last step of the range is done, and others remain.
    Reached(String),
    /// A dry run is complete.
    Planned,
    /// Every action is undone.
    RolledBack,
    /// The leftovers of the run are removed.
    CleanedUp,
    /// Flux or Argo CD manages the release again, if one did.
    Landed,
}

/// The next step after an action or a step.
pub(super) enum StepOutcome {
    Continue,
    /// The earlier step with this index.
    RewindTo(usize),
}

impl Engine<'_> {
    /// Runs the steps of the range that are not done.
    pub async fn run(&mut self) -> Result<RunOutcome> {
        self.run_replicated(Box::pin(async {
            match self.run_within_limit().await {
                Err(Error::Interrupted { .. }) if self.interrupt.take_rollback() => {
                    self.safeguards
                        .roll_back(self, &RollbackOptions::default())
                        .await
                }
                end @ Err(Error::TakenOver { .. } | Error::Diverged { .. }) => end,
                end => {
                    Box::pin(self.withdraw_before_stop()).await;
                    end
                }
            }
        }))
        .await
    }

    /// Runs the steps once. With `skips` it first passes the program that has failed.
    pub(super) async fn run_steps(&self, skips: bool) -> Result<RunOutcome> {
        if self.state().is_rolling_back() {
            return Err(Error::RollingBack);
        }
        let range = self.check_requirements().await?;
        let skipped = if skips {
            self.skip_failed_program()?
        } else {
            None
        };
        let repeated = Box::pin(self.withdraw_outdated(skipped)).await?;
        let mut next = repeated.map_or(*range.start(), |it| it.min(*range.start()));
        // A dry run observes until an action would have changed something.
        let mut is_observing = true;
        while next <= *range.end() {
            next = match self.run_step(next, &mut is_observing).await? {
                StepOutcome::Continue => next + 1,
                StepOutcome::RewindTo(earlier) => earlier,
            };
        }
        if next == self.plan.steps.len() {
            Box::pin(self.close_run()).await?;
        }
        if self.journal.is_none() {
            return Ok(RunOutcome::Planned);
        }
        if next < self.plan.steps.len() {
            let last = &self.plan.steps[*range.end()];
            return Ok(RunOutcome::Reached(last.id.clone()));
        }
        self.finish_run().await?;
        Ok(RunOutcome::Finished)
    }

    /// Checks the requirements of all remaining actions, and returns the steps of the range.
    ///
    /// It is done before the first action acts, not during an outage.
    pub async fn check_requirements(&self) -> Result<RangeInclusive<usize>> {
        let state = self.state();
        let range = self.range.find_steps(self.plan, &state)?;
        let steps = &self.plan.steps[range.clone()];
        let hooks = self
            .plan
            .list_last_hooks()
            .chain(&self.plan.hooks.on_failure);
        let hooks = hooks.filter(|_| !state.has_ended_before());
        let actions = steps.iter().flat_map(|step| &step.actions).chain(hooks);
        for action in actions.filter(|it| !it.is_done(&state)) {
            if let Some(why) = self.find_lack(action).await? {
                return Err(action.conflict(why));
            }
        }
        Ok(range)
    }

    /// Returns the missing requirement of an action for which a command is refused.
    ///
    /// A missing program must not keep clients waiting, and `--skip` accepts it. It fails at its turn then.
    pub(super) async fn find_lack(&self, action: &StepAction) -> Result<Option<String>> {
        if action.is_program() && (self.answers.skips || self.state().is_in_outage()) {
            return Ok(None);
        }
        let missing = action.inner.lacks(&self.context(action)).await;
        missing.map_err(|source| action.failed(source))
    }

    pub(super) fn journal(&self) -> Option<MutexGuard<'_, Journal>> {
        self.journal.as_ref().map(lock_journal)
    }

    async fn run_step(&self, index: usize, is_observing: &mut bool) -> Result<StepOutcome> {
        let step = &self.plan.steps[index];
        if step.is_done(&self.state()) {
            return Ok(StepOutcome::Continue);
        }
        self.stop_if_interrupted()?;
        self.observer.observe(&Event::StepStarted {
            step: step.id.clone(),
            title: step.title.clone(),
            impact: self.label_step(step),
            index: index + 1,
            of: self.plan.steps.len(),
        });
        // The summary at a terminal lists those after the outage.
        let is_in_summary = self.operator.can_wait() && self.state().outage_ended_at().is_some();
        for what in self.list_manual_steps(step).filter(|_| !is_in_summary) {
            self.note(Level::Info, format!("manual step: {what}"));
        }
        self.run_until_limit(async {
            self.pause_if_requested(step).await?;
            self.confirm_step(index).await
        })
        .await?;
        // The wait for the operator is no time of the step.
        let started = Instant::now();
        for action in &step.actions {
            if action.is_done(&self.state()) {
                continue;
            }
            self.stop_if_interrupted()?;
            self.enforce_max_outage(action).await?;
            let ctx = self.context(action);
            self.show_start(action, action.inner.title(&ctx));
            let outcome = match &self.journal {
                None => self.preview_action(action, &ctx, is_observing).await?,
                Some(_) => self.run_action(action, ctx).await?,
            };
            if let StepOutcome::RewindTo(_) = outcome {
                return Ok(outcome);
            }
        }
        self.observer.observe(&Event::StepFinished {
            step: step.id.clone(),
            status: if self.journal.is_some() {
                StepStatus::Done
            } else {
                StepStatus::Planned
            },
            seconds: started.elapsed().as_secs_f64(),
        });
        Ok(StepOutcome::Continue)
    }

    /// Returns the impact of a step, as far as the run knows by now.
    pub(super) fn label_step(&self, step: &Step) -> Impact {
        let label = |action: &StepAction| {
            if action.inner.keeps_clients_served(&self.context(action)) {
                return action.impact.min(Impact::Change);
            }
            action.impact
        };
        step.actions.iter().map(label).max().unwrap_or(Impact::Read)
    }

    /// Lists what the operator has to do in a step.
    pub(super) fn list_manual_steps(&self, step: &Step) -> impl Iterator<Item = &'static str> {
        let (platform, has_git) = (
            self.ctx.platform.target().platform,
            self.ctx.inputs.repository.is_some(),
        );
        let commits = has_git
            && self
                .plan
                .actions()
                .any(|it| it.details.has(Property::Commits));
        let open = step
            .manual
            .iter()
            .filter(move |it| !commits || **it != ManualStep::UpdateGit);
        open.filter_map(move |it| it.instruction(&platform))
    }

    /// Creates the context of an action, with the current state of the run.
    pub fn context(&self, action: &StepAction) -> Context {
        let mut ctx = self.ctx.clone();
        self.replicate_marks(&mut ctx);
        ctx.step.clone_from(&action.step);
        ctx.action_index = action.index;
        let meter = ActionMeter::new(&action.step, action.kind, self.observer.clone());
        ctx.meter = Arc::new(meter);
        ctx.interrupt = self.interrupt.clone();
        if self.journal.is_some() {
            ctx.state = self.state();
            ctx.reset_facts();
        }
        ctx
    }

    /// Creates the context of an observation outside of any action.
    pub fn observing_context(&self) -> Context {
        self.context(&self.plan.steps[0].actions[0])
    }

    pub(super) fn stop_if_interrupted(&self) -> Result<()> {
        match self.interrupt.raised(1) {
            Some(signal) => Err(Error::interrupted(signal, false)),
            None => Ok(()),
        }
    }

    /// Returns the state of the run; that of the context without a journal.
    pub fn state(&self) -> Arc<State> {
        self.journal()
            .map_or_else(|| self.ctx.state.clone(), |journal| journal.snapshot())
    }

    pub fn note(&self, level: Level, message: String) {
        self.observer.observe(&Event::Note { level, message });
    }

    pub(super) fn rewind(&self, from: &str, to: String, why: String) -> Result<StepOutcome> {
        let index = self.plan.find_step(&to)?;
        let repeated = self.plan.steps[index..].iter();
        self.record(Record::Rewound {
            from: from.to_owned(),
            to: to.clone(),
            why: why.clone(),
            steps: repeated.map(|step| step.id.clone()).collect(),
        })?;
        self.observer.observe(&Event::Rewound {
            from: from.to_owned(),
            to,
            why,
        });
        Ok(StepOutcome::RewindTo(index))
    }
}

//! A run rolls itself back if its outage exceeds `--max-outage`, or fails with no person to ask.
//!
//! It does so only as long as no client can have written to the new cluster.

use std::time::Duration;

use tokio::time::Instant;

use super::error::HOPELESS_LIMIT;
use super::execution_plan::{ExecutionPlan, Step, StepAction, StepRange};
use super::{Engine, Error, Result, RollbackOptions, RunOutcome};
use baoctl_checks::context::{AttachTime, Remedy, Timings, fact};
use baoctl_core::event::{Confirmation, Level, OutageEstimate};
use baoctl_core::journal::State;
use baoctl_core::model::Impact;

/// The time between two checks of the limit.
const PAUSE: Duration = Duration::from_millis(50);

/// The time between two tries of the rollback, and the time after which it fails.
///
/// An API server that restarts is away for less.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
const RETRY_LIMIT: Duration = Duration::from_mins(10);

/// Estimates the outage of a plan, once the trial restore has measured its parts.
pub fn estimate_outage(plan: &ExecutionPlan, state: &State) -> Option<OutageEstimate> {
    let estimate = estimate_time_to_serve(plan, state);
    estimate.filter(|_| !plan.starts_without_clients(state))
}

/// Estimates the time from the seal of the source until the new cluster serves.
pub(super) fn estimate_time_to_serve(
    plan: &ExecutionPlan,
    state: &State,
) -> Option<OutageEstimate> {
    let timings = fact::<Timings>(state)?;
    let mut estimate = plan.estimate(timings)?;
    // Followers that start during the outage get their disks one after another.
    let attach = fact::<AttachTime>(state).unwrap_or_default();
    estimate.server += attach.seconds * f64::from(estimate.members.saturating_sub(1));
    Some(OutageEstimate {
        seconds: estimate.seconds(),
        server: estimate.server,
    })
}

/// Estimates the outage, unless it has started.
pub(super) fn estimate_next_outage(plan: &ExecutionPlan, state: &State) -> Option<OutageEstimate> {
    let is_next = state.outage_started_at().is_none();
    is_next.then(|| estimate_outage(plan, state)).flatten()
}

/// Refuses to start an outage whose estimate exceeds the limit.
pub(super) fn check_estimate(
    plan: &ExecutionPlan,
    state: &State,
    impact: Impact,
    limit: Option<Duration>,
) -> Result<()> {
    let expected = estimate_next_outage(plan, state).map(|it| it.seconds);
    match limit.zip(expected) {
        Some((budget, expected)) if impact >= Impact::Outage && expected > budget.as_secs_f64() => {
            Err(Error::EstimateTooLong { expected, budget })
        }
        _ => Ok(()),
    }
}

/// Returns an error when the estimate of the outage already exceeds a new limit.
///
/// A limit that was recorded would keep every later process from starting the outage.
pub fn check_max_outage(
    plan: &ExecutionPlan,
    state: &State,
    range: &StepRange,
    limit: Duration,
) -> Option<Error> {
    let steps = &plan.steps[range.find_steps(plan, state).ok()?];
    let impact = steps.iter().map(Step::impact).max()?;
    check_estimate(plan, state, impact, Some(limit)).err()
}

impl Engine<'_> {
    /// Runs the steps. Rolls back as the operator agreed to: when the outage exceeds the limit, when an action fails in it,
    /// or when a question in it gets no answer.
    pub(super) async fn run_within_limit(&self) -> Result<RunOutcome> {
        let mut skips = self.answers.skips;
        let why = loop {
            let why = match self.run_steps(std::mem::take(&mut skips)).await {
                Err(why) if self.must_roll_back(&why) => break why,
                Err(why) if self.needs_operator(&why) => why,
                end => return end,
            };
            let answer = tokio::select! {
                answer = self.run_until_limit(self.confirm_retry(&why)) => answer,
                () = tokio::time::sleep(HOPELESS_LIMIT), if why.remedy().is_hopeless() => break why,
            };
            match answer {
                Ok(()) => {}
                Err(late @ (Error::NoAnswer { .. } | Error::OutageTooLong { .. })) => {
                    self.note(Level::Warn, late.to_string());
                    break why;
                }
                Err(Error::Declined { .. }) => return Err(why),
                Err(other) => return Err(other),
            }
        };
        let message = format!("{why}. Rolling back, as you agreed");
        self.note(Level::Warn, message);
        let options = RollbackOptions {
            overrun: Some(why.to_string()),
            ..RollbackOptions::default()
        };
        match self.retry_rollback(&options).await {
            // It has not started, so the cause of the failure is still what the operator needs.
            Err(error @ (Error::WouldLoseWrites { .. } | Error::CannotRollBack { .. }))
                if !self.state().is_rolling_back() =>
            {
                self.note(Level::Warn, format!("the run does not roll back: {error}"));
                return Err(why);
            }
            end => end?,
        }
        Err(match why {
            Error::OutageTooLong { budget, .. } => Error::OutageTooLong { budget, back: true },
            why => why,
        })
    }

    /// Retries the rollback: clients wait, and the operator may be away.
    ///
    /// The fault that made the run fail may also make the first tries fail.
    async fn retry_rollback(&self, options: &RollbackOptions) -> Result<()> {
        let deadline = Instant::now() + RETRY_LIMIT;
        loop {
            let is_last_try = self.state().is_source_serving_again();
            let Err(error) = self.safeguards.roll_back(self, options).await else {
                return Ok(());
            };
            let can_retry = match &error {
                Error::Action { source, .. } => source.is_transient(),
                Error::CopyUnavailable { .. } => true,
                _ => false,
            };
            if !can_retry || is_last_try || Instant::now() > deadline {
                return Err(error);
            }
            let message = format!("the rollback failed, trying again: {error}");
            self.note(Level::Warn, message);
            tokio::select! {
                () = tokio::time::sleep(RETRY_PAUSE) => {}
                signal = self.interrupt.wait(1) => return Err(Error::interrupted(signal, false)),
            }
        }
    }

    /// True when the run must roll back by itself after this error.
    ///
    /// A decision of the operator is not overruled.
    fn must_roll_back(&self, why: &Error) -> bool {
        match why {
            Error::OutageTooLong { .. } | Error::NoAnswer { .. } => true,
            Error::Action { .. }
            | Error::EffectMissing { .. }
            | Error::CopyUnavailable { .. }
            | Error::Conflict {
                remedy: Remedy::RollBack,
                ..
            } => {
                // Shares that do not fit would not unseal the source either.
                let has_shares = !matches!(why.remedy(), Remedy::OtherKeys | Remedy::OtherShares);
                let is_agreed = self.state().max_outage().is_some()
                    || has_shares && self.operator.wants_rollback_on_failure();
                is_agreed && self.can_roll_back_unasked()
            }
            _ => false,
        }
    }

    /// True when this error leaves clients without a server, and a person may decide what to do.
    fn needs_operator(&self, why: &Error) -> bool {
        let has_failed = matches!(
            why,
            Error::Action { .. }
                | Error::Conflict { .. }
                | Error::EffectMissing { .. }
                | Error::CopyUnavailable { .. }
        );
        has_failed && self.operator.can_wait() && self.can_roll_back_unasked()
    }

    /// True while clients are down and cannot have written to the new cluster.
    pub(super) fn can_roll_back_unasked(&self) -> bool {
        let state = self.state();
        state.is_in_outage() && !state.may_have_client_writes() && !state.is_rolling_back()
    }

    /// Returns the limit once the outage exceeds it.
    fn exceeded_limit(&self) -> Option<Duration> {
        let state = self.state();
        let budget = state.max_outage()?;
        let lasted = state.ongoing_outage()?;
        (!state.is_rolling_back() && lasted > budget).then_some(budget)
    }

    /// Fails when the outage exceeds the limit. A run that cannot roll back by itself continues.
    fn check_limit(&self) -> Result<()> {
        match self.exceeded_limit() {
            Some(budget) if !self.state().may_have_client_writes() => Err(Error::OutageTooLong {
                budget,
                back: false,
            }),
            _ => Ok(()),
        }
    }

    /// Waits until [`Engine::check_limit`] fails.
    pub(super) async fn wait_for_limit(&self) -> Error {
        loop {
            if let Err(error) = self.check_limit() {
                return error;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Ends the work when the outage exceeds the limit: a question may wait for ever.
    pub(super) async fn run_until_limit(
        &self,
        work: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        tokio::select! {
            done = work => done,
            error = self.wait_for_limit() => Err(error),
        }
    }

    /// Checks the limit between two actions. Asks when the run cannot roll back by itself any more.
    pub(super) async fn enforce_max_outage(&self, action: &StepAction) -> Result<()> {
        let Some(budget) = self.exceeded_limit() else {
            return Ok(());
        };
        self.check_limit()?;
        let seconds = budget.as_secs_f64();
        let text = format!("the outage exceeds --max-outage {seconds}s: continue?");
        let risk = "clients may have written to the new cluster: a rollback could lose that";
        let question = action.question(&text, risk, Confirmation::YesNo);
        self.ask(question).await
    }
}

//! One action: observe, record the intent, apply, observe again, record the result.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::election::outlast_election;
use super::execution_plan::StepAction;
use super::replicate::IntentKind;
use super::run::{Engine, StepOutcome};
use super::{Error, Result};
use baoctl_checks::context::{self, Context, Readiness};
use baoctl_checks::contract::{Evidence, Observation, Outcome};
use baoctl_core::event::Event;
use baoctl_core::journal::{Phase, Record};
use baoctl_core::model::Remark;
use baoctl_core::model::{ActionStatus, Impact, show_waits};

/// Tries of an observation, of an undo, and of an action. More of them do not help.
const TRIES: u32 = 3;
/// Time in which a call arrives whose connection broke, or never.
const ARRIVAL: Duration = Duration::from_secs(10);
/// Time for the effect of an action to show. It covers an election.
const EFFECT_LIMIT: Duration = Duration::from_secs(30);

impl Engine<'_> {
    /// Shows what an action would do, in a dry run.
    ///
    /// It observes only until an action would have changed something.
    pub(super) async fn preview_action(
        &self,
        action: &StepAction,
        ctx: &Context,
        is_observing: &mut bool,
    ) -> Result<StepOutcome> {
        let started = Instant::now();
        let lacks_server = action.lacks_server(ctx);
        if !lacks_server {
            self.describe_action(action, ctx).await?;
        }
        let is_own = !action.inner.is_foreign();
        let is_idle = lacks_server || !action.inner.applies(ctx);
        let observation = if is_own && (*is_observing || is_idle) {
            action.observe(ctx).await?
        } else {
            Observation::Pending
        };
        let (status, summary) = match observation {
            Observation::Done(evidence) => {
                ctx.add_facts(evidence.facts);
                (ActionStatus::AlreadyDone, evidence.summary)
            }
            Observation::NotApplicable(why) => (ActionStatus::NotApplicable, why.into()),
            Observation::Pending | Observation::Redo(_) => {
                *is_observing &= !is_own && action.impact == Impact::Read;
                (ActionStatus::WouldRun, Remark::default())
            }
            Observation::Conflict(why) => return Err(action.conflict(why)),
        };
        self.show_result(action, status, started, &summary);
        Ok(StepOutcome::Continue)
    }

    /// Runs an action: observes, records the intent, applies, and observes again.
    pub(super) async fn run_action(
        &self,
        action: &StepAction,
        ctx: Context,
    ) -> Result<StepOutcome> {
        let started = Instant::now();
        let tried = show_waits(ctx.meter.clone(), Box::pin(self.try_action(action, ctx)));
        let ended = tokio::select! {
            biased;
            ended = tried => ended,
            // Its `check` may hang too, and so may its process of an earlier try.
            error = self.wait_for_limit(), if action.is_program() => Err(error),
        };
        ended.or_else(|error| self.pass_if_optional(action, error, started))
    }

    async fn try_action(&self, action: &StepAction, mut ctx: Context) -> Result<StepOutcome> {
        let started = Instant::now();
        let is_read = action.impact == Impact::Read;
        let mut attempt = 1;
        loop {
            match self.observe_state(action, &ctx, 1).await? {
                Observation::Done(evidence) => {
                    let is_open = ctx.earlier_intents() > 0;
                    if is_read && !is_open {
                        // The observation was all there was to do.
                        let nothing = IntentKind::Apply(BTreeMap::new());
                        self.arm(action, Vec::new(), nothing).await?;
                    }
                    let status = if is_read || is_open {
                        ActionStatus::Done
                    } else {
                        ActionStatus::AlreadyDone
                    };
                    return self.finish_action(action, status, started, evidence);
                }
                Observation::NotApplicable(why) => {
                    let (status, why) = (ActionStatus::NotApplicable, Evidence::new(why));
                    return self.finish_action(action, status, started, why);
                }
                Observation::Conflict(why) => return Err(action.conflict(why)),
                Observation::Redo(why) => {
                    self.run_until_limit(self.confirm_redo(action, why)).await?;
                }
                Observation::Pending => {}
            }
            self.confirm_action(action, &ctx).await?;
            let calls = self.describe_action(action, &ctx).await?;
            let read = async || {
                let before = action.inner.read_before(&ctx).await;
                before.map_err(|source| action.failed(source))
            };
            let before = self.retry(action, 1, read).await?;
            let intent = IntentKind::Apply(before.facts);
            let armed = self.arm(action, calls, intent).await?;
            let applied = tokio::select! {
                applied = action.inner.apply(&ctx, armed) => applied,
                signal = self.interrupt.wait(if is_read { 1 } else { 2 }) => {
                    return Err(Error::interrupted(signal, !is_read));
                }
                error = self.wait_for_limit() => return Err(error),
            };
            let source = match applied {
                Ok(Outcome::Done(evidence)) => {
                    self.confirm_effect(action, &evidence).await?;
                    return self.finish_action(action, ActionStatus::Done, started, evidence);
                }
                Ok(Outcome::Rewind { to, why }) => return self.rewind(&action.step, to, why),
                Err(source) => source,
            };
            self.record_failure(action, &source)?;
            self.cancel_cutover(action, &ctx).await?;
            ctx = self.context(action);
            let is_own = !action.inner.is_foreign();
            let was_election = is_own
                && tokio::select! {
                    biased;
                    found = Box::pin(outlast_election(&ctx, &source, attempt)) => found,
                    _ = self.interrupt.wait(1) => false,
                    _ = self.wait_for_limit() => false,
                };
            let has_tries = was_election || attempt < TRIES;
            if !has_tries || !self.can_retry(action, &ctx, &source, was_election).await {
                return Err(action.failed(source));
            }
            self.show_retry(action, attempt, &source);
            attempt += 1;
        }
    }

    /// Shows the calls that an action is about to make, and returns them.
    async fn describe_action(&self, action: &StepAction, ctx: &Context) -> Result<Vec<String>> {
        let describe = async || {
            let calls = action.inner.describe(ctx).await;
            calls.map_err(|source| action.failed(source))
        };
        let calls = self.retry(action, 1, describe).await?;
        self.show_calls(action, calls.clone());
        Ok(calls)
    }

    fn record_failure(&self, action: &StepAction, source: &context::Error) -> Result<()> {
        let why = source.to_string();
        let is_refusal = matches!(source, context::Error::Refused { .. });
        self.record(if is_refusal && action.impact == Impact::Once {
            action.refused(why)
        } else {
            let action = action.id();
            Record::Failed { action, why }
        })
    }

    /// Withdraws the intent of a failed action that was to serve clients and unsealed no member.
    ///
    /// A rollback then loses nothing. The open intent of a killed process stays.
    async fn cancel_cutover(&self, action: &StepAction, ctx: &Context) -> Result<()> {
        let is_cutover = action.inner.serves_clients_in(ctx)
            && self.state().phase() == Phase::Cutover
            && self.context(action).earlier_intents() > ctx.earlier_intents();
        if is_cutover
            && self
                .safeguards
                .has_stayed_sealed(ctx)
                .await
                .unwrap_or(false)
        {
            let why = "all members stayed sealed, so no client was served";
            self.record(action.refused(why.to_owned()))?;
        }
        Ok(())
    }

    /// True when a failed action may be tried again, beginning with an observation.
    ///
    /// That is so after a transient failure or an election, when the Kubernetes API was away, or
    /// when the leftovers of the try are safe to clear.
    async fn can_retry(
        &self,
        action: &StepAction,
        ctx: &Context,
        source: &context::Error,
        was_election: bool,
    ) -> bool {
        let was_api_away = ctx.outlast_api_failure().await;
        let is_transient = was_api_away || was_election || source.is_transient();
        match action.impact {
            Impact::Read | Impact::Change | Impact::Outage => is_transient,
            // Nothing was done: leftovers are not of this try.
            Impact::Once if matches!(source, context::Error::Refused { .. }) => is_transient,
            Impact::Once => {
                if source.may_have_effect() && !was_api_away {
                    // A call on its way could still arrive.
                    tokio::time::sleep(ARRIVAL).await;
                }
                match self.observe_state(action, ctx, 2).await {
                    Ok(Observation::Redo(_) | Observation::Done(_)) => true,
                    Ok(Observation::Pending) => is_transient || source.may_have_effect(),
                    _ => false,
                }
            }
        }
    }

    /// Observes the state of an action's effect. This number of signals stops it.
    pub(super) async fn observe_state(
        &self,
        action: &StepAction,
        ctx: &Context,
        signals: u32,
    ) -> Result<Observation> {
        self.retry(action, signals, async || action.observe(ctx).await)
            .await
    }

    /// Repeats a call after transient failures and elections. This number of signals stops it.
    ///
    /// Tries while the Kubernetes API is away do not count.
    pub(super) async fn retry<T>(
        &self,
        action: &StepAction,
        signals: u32,
        call: impl AsyncFn() -> Result<T>,
    ) -> Result<T> {
        let mut attempt = 1;
        loop {
            let ask = async {
                let answer = call().await;
                let Err(Error::Action { source, .. }) = &answer else {
                    return (answer, false, false);
                };
                let was_api_away = source.is_transient() && self.ctx.outlast_api_failure().await;
                let ctx = self.context(action);
                let repeats = was_api_away
                    || source.is_transient() && attempt < TRIES
                    || !action.inner.is_foreign()
                        && Box::pin(outlast_election(&ctx, source, attempt)).await;
                (answer, repeats, was_api_away)
            };
            let (answer, repeats, was_api_away) = tokio::select! {
                answer = ask => answer,
                signal = self.interrupt.wait(signals) => {
                    return Err(Error::interrupted(signal, signals > 1));
                }
            };
            match answer {
                Err(Error::Action { source, .. }) if repeats => {
                    self.show_retry(action, attempt, &source);
                    attempt += u32::from(!was_api_away);
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                answer => return answer,
            }
        }
    }

    /// Observes the effect of an action that reports success. One that only reads has none.
    async fn confirm_effect(&self, action: &StepAction, evidence: &Evidence) -> Result<()> {
        if action.impact == Impact::Read {
            return Ok(());
        }
        // As a resumed run would observe it, with the facts that the action found.
        let after = self.context(action);
        after.add_facts(evidence.facts.clone());
        // A member that does not answer, or an election, may hide the effect for a moment.
        let observe = async || {
            Ok(match action.inner.observe(&after).await? {
                Observation::Pending => Readiness::NotYet("not there yet".to_owned()),
                found => Readiness::Ready(found),
            })
        };
        let what = format!("the effect of {}", action.kind);
        let pause = Duration::from_secs(1);
        let wait = async || match after.wait_for(&what, EFFECT_LIMIT, pause, &observe).await {
            Err(context::Error::Stuck { what: awaited, .. }) if awaited == what => {
                Ok(Observation::Pending)
            }
            Err(context::Error::Conflict { why, .. }) => Ok(Observation::Conflict(why)),
            observed => observed.map_err(|source| action.failed(source)),
        };
        // The action has acted: the first signal does not stop it.
        let found = match self.retry(action, 2, wait).await? {
            Observation::Done(_) | Observation::NotApplicable(_) => return Ok(()),
            Observation::Conflict(why) | Observation::Redo(why) => why,
            Observation::Pending => action.inner.explain_missing_effect().to_owned(),
        };
        let (step, kind) = action.names();
        Err(Error::EffectMissing { step, kind, found })
    }

    /// Shows and records the result of an action.
    pub(super) fn finish_action(
        &self,
        action: &StepAction,
        status: ActionStatus,
        started: Instant,
        evidence: Evidence,
    ) -> Result<StepOutcome> {
        // No later process would accept the journal.
        for (name, value) in &evidence.facts {
            context::check_fact(name, value).map_err(|source| action.failed(source))?;
        }
        self.show_result(action, status, started, &evidence.summary);
        self.record(Record::Result {
            action: action.id(),
            status,
            seconds: started.elapsed().as_secs_f64(),
            summary: evidence.summary,
            facts: evidence.facts,
            serves_clients: action.inner.serves_clients_in(&self.context(action)),
        })?;
        Ok(StepOutcome::Continue)
    }

    pub(super) fn show_start(&self, action: &StepAction, title: String) {
        self.observer.observe(&Event::ActionStarted {
            step: action.step.clone(),
            action: action.kind.to_owned(),
            title,
        });
    }

    pub(super) fn show_calls(&self, action: &StepAction, calls: Vec<String>) {
        self.observer.observe(&Event::Calls {
            step: action.step.clone(),
            action: action.kind.to_owned(),
            calls,
        });
    }

    fn show_retry(&self, action: &StepAction, attempt: u32, source: &context::Error) {
        self.observer.observe(&Event::Retry {
            step: action.step.clone(),
            action: action.kind.to_owned(),
            attempt,
            why: source.to_string(),
        });
    }

    pub(super) fn show_result(
        &self,
        action: &StepAction,
        status: ActionStatus,
        started: Instant,
        summary: &Remark,
    ) {
        self.observer.observe(&Event::ActionFinished {
            step: action.step.clone(),
            action: action.kind.to_owned(),
            status,
            seconds: started.elapsed().as_secs_f64(),
            summary: summary.clone(),
        });
    }
}

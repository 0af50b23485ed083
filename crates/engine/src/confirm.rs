//! The questions to the operator, before a step and within an action.

use super::consent::{list_all_warnings, list_fitting_warnings};
use super::error::{ANSWER_LIMIT, HOPELESS_LIMIT};
use super::execution_plan::{Step, StepAction};
use super::max_outage::{check_estimate, estimate_next_outage, estimate_time_to_serve};
use super::run::Engine;
use super::{Error, Result, fact};
use baoctl_checks::context::RunInputs;
use baoctl_checks::context::{CTRL_C, Checks, Context, DataOrigin, Fact, Source};
use baoctl_checks::contract::Property;
use baoctl_core::event::{Answer, ApprovedBy, Confirmation, Question};
use baoctl_core::journal::{self, Record, State};
use baoctl_core::model::Impact;

/// Describes who agreed, and how.
pub(super) fn describe_approval(by: ApprovedBy) -> String {
    format!("{} {by}", journal::user_and_host())
}

impl Engine<'_> {
    /// Asks before a step, by the strongest impact of its remaining actions.
    ///
    /// The consent to the outage covers all planned steps after it: no question is open while clients
    /// are down. Programs of the runbook that run later have their own questions.
    pub(super) async fn confirm_step(&self, index: usize) -> Result<()> {
        if self.journal.is_none() || self.is_covered_by_next(index) {
            return Ok(());
        }
        let (step, state) = (&self.plan.steps[index], self.state());
        let consent = self.plan.operation().profile().consent;
        let is_idle =
            |it: &StepAction| Some(it.kind) == consent && !it.inner.applies(&self.context(it));
        // A repair that finds nothing broken has nothing to ask.
        let has_consent =
            self.plan.has_point_of_consent_passed(&state) || step.actions.iter().any(is_idle);
        let remaining = step.actions.iter().filter(|it| !it.is_done(&state));
        let impact = |action: &StepAction| {
            let is_covered = has_consent && (state.is_in_outage() || !action.inner.is_foreign());
            if is_covered {
                Impact::Read
            } else {
                action.impact
            }
        };
        let impact = remaining.map(impact).max().unwrap_or(Impact::Read);
        check_estimate(self.plan, &state, impact, state.max_outage())?;
        let is_down = self.plan.starts_without_clients(&state);
        // Without an outage of the operation itself, only a program of the runbook interrupts clients.
        let needs_consent = !has_consent && consent.is_some();
        let is_point = step.actions.iter().any(|it| Some(it.kind) == consent);
        let asks_consent = needs_consent && (is_point || impact > Impact::Change);
        let confirmation = match impact {
            Impact::Read => return Ok(()),
            Impact::Change => Confirmation::YesNo,
            // There is no outage to agree to.
            Impact::Outage | Impact::Once if is_down && needs_consent => Confirmation::YesNo,
            Impact::Outage | Impact::Once => Confirmation::TypeName(self.confirmation_name.clone()),
        };
        let steps = &self.plan.steps;
        let (number, of) = (index + 1, steps.len());
        let text = format!("step {number} of {of}, {}: {}", step.id, step.title);
        if asks_consent && state.is_confirmed_in_last_process(&step.id, &text) {
            return Ok(());
        }
        let time_to_serve = estimate_time_to_serve(self.plan, &state);
        let own = step
            .actions
            .iter()
            .flat_map(|it| it.inner.describe_consequences(&self.context(it)));
        let mut consequences: Vec<String> = own.collect();
        let (has_outage, is_attended) = (consequences.is_empty(), self.operator.can_wait());
        consequences
            .extend(has_outage.then(|| self.describe_service(&state, impact, needs_consent)));
        if asks_consent && has_outage && !state.is_in_outage() {
            let seconds = time_to_serve.map(|it| it.seconds);
            let ctx = self.context(&step.actions[0]);
            consequences.extend(self.safeguards.warn_of_outage(&ctx, seconds).await);
        }
        let downgrade = fact::<Source>(&state).and_then(|it| it.downgrade);
        if let Some(version) = downgrade.filter(|_| asks_consent) {
            consequences.push(format!(
                "the release is downgraded to OpenBao {version}, which this data needs"
            ));
        }
        if asks_consent {
            let closing = self.plan.after_run.iter().map(|it| &it.action);
            consequences
                .extend(closing.flat_map(|it| it.inner.describe_consequences(&self.context(it))));
        }
        let unfinished = steps[..index].last().filter(|it| !it.is_done(&state));
        consequences.extend(unfinished.map(|it| format!("the rest of step {} runs first", it.id)));
        let until = self.find_last_step();
        let later = steps[..=until].iter().skip(index + 1);
        // The summary at a terminal lists them.
        let manual = later.clone().filter(|_| !is_attended);
        let manual = manual.flat_map(|step| self.list_manual_steps(step));
        let later: Vec<&str> = later.map(|step| step.id.as_str()).collect();
        let mut rollback = &step.rollback;
        if asks_consent && !later.is_empty() {
            let later = later.join(", ");
            consequences.push(format!("baoctl then continues without questions: {later}"));
            let limit = self.describe_rollback_limit(&state);
            consequences.extend(limit.filter(|_| !is_down && has_outage));
            consequences.extend(manual.map(|it| format!("manual step afterwards: {it}")));
            // The consent covers this step, too.
            rollback = &steps[until].rollback;
        }
        consequences.push(format!("rollback: {rollback}"));
        if asks_consent {
            self.add_warnings(&state, &mut consequences);
        }
        self.ask(Question {
            step: step.id.clone(),
            impact: impact.min(self.label_step(step)),
            text,
            consequences,
            confirmation,
        })
        .await
    }

    /// Returns the index of the step after which this process stops.
    fn find_last_step(&self) -> usize {
        let until = self.range.until.as_deref();
        let until = until.and_then(|id| self.plan.find_step(id).ok());
        until.unwrap_or(self.plan.steps.len() - 1)
    }

    /// True if the consent of the next step stands for the question of this one.
    ///
    /// A person then answers once, and need not return after the trials. The harmless ones come before
    /// that question, which quotes what they measure.
    fn is_covered_by_next(&self, index: usize) -> bool {
        if !self.operator.can_wait() || index >= self.find_last_step() {
            return false;
        }
        let (state, consent) = (self.state(), self.plan.operation().profile().consent);
        let (step, next) = (&self.plan.steps[index], &self.plan.steps[index + 1]);
        // The consent shows what a diagnosis has found, and a program may change anything.
        let stands_alone = |it: &StepAction| {
            it.impact > Impact::Change
                || it.details.has(Property::Diagnosis)
                || it.inner.is_foreign()
        };
        let mut remaining = step.actions.iter().filter(|it| !it.is_done(&state));
        next.actions.iter().any(|it| Some(it.kind) == consent)
            && !self.plan.has_point_of_consent_passed(&state)
            && !remaining.any(stands_alone)
    }

    /// Asks for the consent of the next step, before the first change that it stands for.
    async fn confirm_early(&self, action: &StepAction) -> Result<()> {
        let is_change = action.impact > Impact::Read && !action.details.has(Property::Harmless);
        match self.plan.position(&action.step) {
            Some(index) if is_change && self.is_covered_by_next(index) => {
                Box::pin(self.confirm_step(index + 1)).await
            }
            _ => Ok(()),
        }
    }

    /// Adds what the run does to earlier ones and, before the outage, the warnings of the checks.
    fn add_warnings(&self, state: &State, consequences: &mut Vec<String>) {
        consequences.extend(RunInputs::of_run(state).earlier_rollbacks);
        if state.is_in_outage() {
            return;
        }
        let checks = fact::<Checks>(state).map_or_default(|it| it.0);
        let were_shown = !state.was_done_earlier(Checks::FROM);
        consequences.extend(if self.operator.can_wait() {
            list_fitting_warnings(&checks, consequences, were_shown)
        } else {
            list_all_warnings(&checks)
        });
    }

    /// Says what a step of this impact means for clients.
    fn describe_service(&self, state: &State, impact: Impact, needs_consent: bool) -> String {
        let is_down = self.plan.starts_without_clients(state);
        let time_to_serve = estimate_time_to_serve(self.plan, state);
        match impact {
            _ if self.ctx.is_offline() => {
                "baoctl starts no server: you do that afterwards".to_owned()
            }
            _ if is_down && !state.may_have_client_writes() => match time_to_serve {
                Some(expected) if impact > Impact::Change => format!(
                    "the server is down already; clients are served again after about {:.0}s",
                    expected.seconds
                ),
                _ => "the server is down already: clients are not served yet".to_owned(),
            },
            _ if self.ctx.origin() == DataOrigin::Snapshot && !state.may_have_client_writes() => {
                "the members are empty, and serve no clients yet".to_owned()
            }
            Impact::Read | Impact::Change => "clients are served as before".to_owned(),
            _ if !needs_consent => "this program may interrupt clients".to_owned(),
            _ => match estimate_next_outage(self.plan, state) {
                None => "clients are not served until the new cluster is ready".to_owned(),
                Some(expected) => format!(
                    "clients are not served for about {:.0}s, as measured in the trial restore",
                    expected.seconds
                ),
            },
        }
    }

    /// Says when the run rolls back by itself.
    fn describe_rollback_limit(&self, state: &State) -> Option<String> {
        let when = match state.max_outage() {
            Some(limit) => format!(
                "if it fails, or if clients are down for more than {}s",
                limit.as_secs_f64()
            ),
            None if self.operator.can_wait() => format!(
                "if it needs you and gets no answer for {} min ({} s if a server cannot start or join)",
                ANSWER_LIMIT.as_secs() / 60,
                HOPELESS_LIMIT.as_secs()
            ),
            None if self.operator.wants_rollback_on_failure() => "if it fails".to_owned(),
            None => return None,
        };
        Some(format!(
            "baoctl rolls back {when}, unless clients may have written to the new cluster"
        ))
    }

    pub(super) async fn ask(&self, question: Question) -> Result<()> {
        let by = self.ask_operator(&question, Some(&question.step)).await?;
        self.record_approval(question, by)
    }

    /// Records the approval of a question.
    pub(super) fn record_approval(&self, question: Question, by: ApprovedBy) -> Result<()> {
        self.record(Record::Confirmed {
            step: question.step,
            question: question.text,
            approved_by: describe_approval(by),
        })
    }

    /// Asks the operator. Records nothing. An error names the step; `None` is the rollback.
    pub async fn ask_operator(
        &self,
        question: &Question,
        step: Option<&str>,
    ) -> Result<ApprovedBy> {
        let mut question = question.clone();
        // No client is served, so there is no outage to confirm.
        if self.ctx.is_offline() && matches!(question.confirmation, Confirmation::TypeName(_)) {
            question.confirmation = Confirmation::YesNo;
        }
        let answer = tokio::select! {
            answer = self.operator.ask(&question) => answer,
            signal = self.interrupt.wait(1) => return Err(Error::interrupted(signal, false)),
            () = self.wait_for_answer_limit() => {
                return Err(Error::NoAnswer { step: step.map(str::to_owned) });
            }
        };
        let step = step.map(str::to_owned);
        match answer {
            Answer::Approved(by) => Ok(by),
            Answer::Interrupted => Err(Error::interrupted(CTRL_C, false)),
            Answer::Declined => Err(Error::Declined { step }),
            Answer::Unanswered => Err(Error::Unanswered {
                step,
                confirmation: question.confirmation.clone(),
            }),
        }
    }

    /// Waits as long as an answer may take. Without an outage, or after writes of clients, that is for ever.
    async fn wait_for_answer_limit(&self) {
        if !self.can_roll_back_unasked() {
            return std::future::pending().await;
        }
        tokio::time::sleep(ANSWER_LIMIT).await;
    }

    /// Asks before a step if the operator requested a pause.
    pub(super) async fn pause_if_requested(&self, step: &Step) -> Result<()> {
        if !self.interrupt.take_pause() {
            return Ok(());
        }
        self.ask(Question {
            step: step.id.clone(),
            impact: self.label_step(step),
            text: format!("paused before step {}: continue?", step.id),
            consequences: vec![self.describe_wait().to_owned()],
            confirmation: Confirmation::InPerson,
        })
        .await
    }

    /// Asks whether to try again after a failure that leaves clients without a server.
    pub(super) async fn confirm_retry(&self, why: &Error) -> Result<()> {
        let wait = if why.remedy().is_hopeless() {
            format!(
                "clients are not served until you answer. After {} s without an answer, the run \
                 rolls back",
                HOPELESS_LIMIT.as_secs()
            )
        } else {
            self.describe_wait().to_owned()
        };
        self.ask(Question {
            step: why.step().unwrap_or_default().to_owned(),
            impact: Impact::Outage,
            text: format!("{why}. Try again?"),
            consequences: vec![
                wait,
                "with n the run stops, and you can resume it or roll it back".to_owned(),
            ],
            confirmation: Confirmation::InPerson,
        })
        .await
    }

    /// Says what waits for the answer to a question within the run.
    fn describe_wait(&self) -> &'static str {
        match (self.state().is_in_outage(), self.can_roll_back_unasked()) {
            (false, _) => "the run waits for your answer",
            (true, false) => "clients are not served until you answer",
            (true, true) => {
                "clients are not served until you answer. After 5 min without an answer, the run \
                 rolls back"
            }
        }
    }

    /// Asks the question of the action itself, unless it was already approved.
    pub(super) async fn confirm_action(&self, action: &StepAction, ctx: &Context) -> Result<()> {
        self.confirm_early(action).await?;
        if action.details.has(Property::LeadsToOutage) {
            // `prepare-followers` may have added to the estimate since the step started.
            let state = self.state();
            check_estimate(self.plan, &state, Impact::Outage, state.max_outage())?;
        }
        let Some((text, confirmation)) = action.inner.asks(ctx) else {
            return Ok(());
        };
        let state = self.state();
        if state.is_confirmed(&action.step, text) {
            return Ok(());
        }
        let mut question = action.question(text, self.describe_wait(), confirmation);
        if self.approve_by_name(action, &question)? {
            return Ok(());
        }
        let flag = action
            .inner
            .approval_name()
            .map(|it| format!("`--approve {it}` answers it"));
        question.consequences.extend(flag);
        self.ask(question).await
    }

    /// Asks before an action clears the leftovers of an earlier try.
    pub(super) async fn confirm_redo(&self, action: &StepAction, why: String) -> Result<()> {
        let (step, kind) = (&action.step, action.kind);
        let text = format!("step {step}: repeat `{kind}` after an earlier try?");
        let confirmation = Confirmation::TypeName(self.confirmation_name.clone());
        self.ask(action.question(&text, &why, confirmation)).await
    }
}

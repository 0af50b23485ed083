//! Runs a session to its end, and shows its plan, its events and its outcome.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;

use super::failure::describe_failure;
use super::members::{
    MemberStatus, contradict_journal, describe_service, has_leader_elsewhere,
    observe_closed_services, observe_service,
};
use super::next_command::continue_command;
use super::outcome::{
    choose_exit, find_is_served, find_outcome, is_fault, run_on_failure, survey_service,
};
use super::rehearsal::finish_rehearsal;
use super::signals::count_signals;
use super::{
    ChainRun, CommandError, Exit, OrExit, Result, RunCommand, RunIo, RunSession, last_keys,
};
use crate::attach::{self, FlagAnswers, Host};
use crate::report::{
    describe_cleanup, describe_mark, describe_rollback, judge_addresses, summarize, write_report,
};
use baoctl_actions::operation::{self, Service};
use baoctl_checks::context::{Context, Marker, Remedy};
use baoctl_core::event::{AutoApprove, Banner, Event, Level, Observer, Operator};
use baoctl_core::journal::State;
use baoctl_core::model::{Failure, Mode, StorageKind};
use baoctl_engine::{Engine, Error, RunOutcome, SharedJournal, lock_journal};

impl RunSession {
    /// Carries out the command, shows its progress and returns the exit code.
    ///
    /// Every failure is an event, so that each terminal, JSON and the log have it.
    pub async fn run(self, host: &Host) -> Exit {
        match self.connect(host) {
            Ok(()) => Box::pin(self.run_connected(host)).await,
            Err(error) => show_error(host, error),
        }
    }

    /// Leaves the terminal, and opens the log and the socket. A process does that once.
    fn connect(&self, host: &Host) -> Result<()> {
        if attach::is_run_process() {
            attach::leave_terminal()?;
        }
        if self.journal.is_some() {
            host.open(self.target.platform.run_dir())?;
        }
        count_signals(host);
        Ok(())
    }

    /// Carries out a further command of a process.
    pub(crate) async fn run_connected(self, host: &Host) -> Exit {
        let exit = self.try_run(host).await;
        exit.unwrap_or_else(|error| show_error(host, error))
    }

    async fn try_run(mut self, host: &Host) -> Result<Exit> {
        let observer: Arc<dyn Observer> = Arc::new(host.clone());
        let operator: Arc<dyn Operator> = if self.mode == Mode::Rehearsal {
            Arc::new(AutoApprove)
        } else {
            host.operator(FlagAnswers {
                yes: self.options.yes,
                confirm_outage: self.options.confirm_outage.clone(),
                no_rollback: self.options.no_rollback,
            })
        };
        let plan = self.create_plan();
        let mut engine = self.create_engine(
            &plan,
            &RunIo {
                interrupt: host.interrupt(),
                observer: observer.clone(),
                operator,
            },
        );
        if let Some(journal) = &self.journal {
            engine.ctx.marker = show_marks(engine.ctx.marker, journal.clone(), observer.clone());
        }
        self.show_plan(&engine, self.describe_keys().await);
        if let Some(message) = self.describe_chain() {
            host.note(Level::Warn, message);
        }
        let outcome = self.carry_out(&mut engine).await;
        let is_cleaned_up = matches!(outcome, Ok(RunOutcome::CleanedUp));
        let exit = match outcome {
            Ok(outcome) => self.show_outcome(&engine, &outcome).await,
            Err(error) => Ok(self.show_failure(&engine, &error).await),
        };
        if let Some(journal) = &self.journal {
            if self.read_state(State::ended_at).is_some() {
                last_keys::forget(&self.target.journal);
            }
            // The journal is what counts: the report can be written from it again.
            let _ = write_report(lock_journal(journal).path());
        }
        if let Some(lock) = self.cluster_lock.take() {
            let is_needed = |it: &ChainRun| it.id != self.run && it.has_finished();
            let is_last = is_cleaned_up && !self.chain.list_uncleaned().any(is_needed);
            let left = if is_last || self.read_state(State::is_refused) {
                lock.remove(is_last).await
            } else {
                lock.release(self.read_state(State::is_in_outage)).await
            };
            if let Err(message) = left {
                host.note(Level::Warn, message);
            }
        }
        exit
    }

    /// Says what the command means for the other runs of the target.
    fn describe_chain(&self) -> Option<String> {
        match self.command {
            RunCommand::Resume => {
                let said = self.options.inputs.earlier_rollbacks.as_ref();
                said.filter(|_| !self.is_resumed).cloned()
            }
            RunCommand::CleanUp { .. } => self.describe_cleanup_of_chain(),
            RunCommand::RollBack(_) => {
                let run = self.chain.selected().filter(|it| !it.is_newest)?;
                let later = match self.chain.list_finished_after(run.id).next() {
                    Some(last) => format!("keys and seal stay as after {last}"),
                    None => "no later run has left a change".to_owned(),
                };
                Some(format!("this rolls back {run}: {later}"))
            }
            RunCommand::Land(_) => None,
        }
    }

    fn show_plan(&self, engine: &Engine<'_>, keys: String) {
        let (target, is_dry_run) = (&self.target, self.command.is_dry_run());
        let path = |_: &SharedJournal| target.journal.display().to_string();
        engine.observer.observe(&Event::Banner(Banner {
            baoctl: crate::VERSION.to_owned(),
            run: self.run.to_string(),
            mode: if is_dry_run { Mode::DryRun } else { self.mode },
            runbook: engine.plan.name.clone(),
            target: target.platform.target(),
            flags: target.flags.0.clone(),
            server: target.platform.address(),
            keys,
            journal: self.journal.as_ref().map(path),
            resumed: self.is_resumed,
        }));
        // A rollback and a cleanup list what they do themselves.
        if self.command != RunCommand::Resume {
            return;
        }
        let state = self.state();
        let state = state.as_deref();
        let estimate = state.and_then(|state| baoctl_engine::estimate_outage(engine.plan, state));
        let mut notes = if self.is_resumed {
            state.and_then(describe_max_outage).into_iter().collect()
        } else {
            Vec::from_iter(self.runbook.warnings.iter().map(ToString::to_string))
        };
        let trial = engine.plan.actions().find(|it| it.kind == "trial-restore");
        let will_estimate =
            estimate.is_none() && engine.plan.has("seal-source") && !engine.ctx.is_offline();
        if let Some(trial) =
            trial.filter(|it| will_estimate && !state.is_some_and(|state| it.is_done(state)))
        {
            let end = engine.plan.actions().find(|it| it.inner.serves_clients());
            let end = end.map_or_else(String::new, |it| {
                format!(". The outage ends in step {}", it.step)
            });
            let step = &trial.step;
            notes.insert(
                0,
                format!("step {step} estimates the outage before you confirm it{end}"),
            );
        }
        let seconds = estimate.map(|estimate| estimate.seconds);
        let plan = baoctl_engine::describe_plan(engine.plan, &engine.ctx, state, seconds, notes);
        engine.observer.observe(&Event::Plan(plan));
    }

    async fn show_outcome(&self, engine: &Engine<'_>, outcome: &RunOutcome) -> Result<Exit> {
        let path = &self.target.journal;
        let show = |event: &Event| engine.observer.observe(event);
        let note = |level, message| show(&Event::Note { level, message });
        match outcome {
            RunOutcome::Finished => {
                let facts = match &self.target.local {
                    Some(local) if self.mode == Mode::Rehearsal => {
                        let status = self.target.command("status");
                        finish_rehearsal(local, &engine.observer, engine.plan, self.run)
                            .await
                            .or_exit(Exit::Failed, &[&status])?
                    }
                    _ => BTreeMap::new(),
                };
                let state = self.state().unwrap_or_default();
                let summary = summarize(engine.plan, &state, path, facts);
                let exit = match &summary.flaw {
                    Some(flaw) => {
                        run_on_failure(engine, &format!("the run has ended, but {flaw}"), None)
                            .await;
                        Exit::Failed
                    }
                    None => judge_configuration(&engine.ctx, StorageKind::Raft),
                };
                show(&Event::Summary(summary));
                return Ok(exit);
            }
            RunOutcome::RolledBack => {
                let members = self.observe_service(engine).await;
                let contradiction =
                    self.read_state(|state| contradict_journal(engine.plan, state, &members));
                let contradiction = contradiction.or_else(|| describe_closed_files(&engine.ctx));
                let exit =
                    if contradiction.is_none() && self.read_state(judge_addresses).is_passed() {
                        judge_configuration(&engine.ctx, StorageKind::File)
                    } else {
                        Exit::Failed
                    };
                let describe = |state: &State| describe_rollback(state, path, contradiction);
                self.read_state(|state| show(&Event::RolledBack(describe(state))));
                return Ok(exit);
            }
            RunOutcome::CleanedUp => {
                self.read_state(|state| note(Level::Info, describe_cleanup(state)));
                let foreign = self.describe_remaining_copies();
                for message in itertools::chain(self.describe_other_leftovers(), foreign) {
                    note(Level::Info, message);
                }
            }
            RunOutcome::Landed => {
                let signal = engine.interrupt.raised(1).and_then(|it| it.try_into().ok());
                return Ok(signal.map_or(Exit::Done, Exit::Signal));
            }
            RunOutcome::Planned => {
                let wait = self.read_state(|state| describe_grace(&self.command, state));
                let message = format!("dry run: nothing was changed{}", wait.unwrap_or_default());
                note(Level::Info, message);
            }
            RunOutcome::Reached(step) if self.options.range.find_end_of_round().is_some() => {
                note(
                    Level::Info,
                    format!("after step `{step}`, this machine waits for the others"),
                );
            }
            RunOutcome::Reached(step) => {
                let inputs = self.read_state(|state| self.unrecorded_inputs(Some(state)));
                let resume = continue_command(&self.repeat_command(), &inputs);
                let resume = self.target.flags.command(&resume);
                let expected =
                    self.read_state(|state| baoctl_engine::estimate_outage(engine.plan, state));
                show(&Event::Reached {
                    step: step.clone(),
                    expected,
                });
                let is_ahead = self.read_state(State::outage_started_at).is_none();
                if let Some(estimate) = expected.filter(|_| is_ahead) {
                    note(
                        Level::Info,
                        format!("estimated outage: {:.1} s", estimate.seconds),
                    );
                }
                // A rehearsal has no clients.
                if self.mode == Mode::Live
                    && (self.read_state(State::is_in_outage)
                        || self.survey_service(engine).await == Some(false))
                {
                    let message = format!(
                        "clients are down: the run stopped after step `{step}` (--until). Next: `{resume}`. Until \
                         then --max-outage has no effect"
                    );
                    note(Level::Warn, message);
                    return Ok(Exit::StoppedInOutage);
                }
                let message = format!("stopped after step `{step}` (--until); next: `{resume}`");
                note(Level::Info, message);
            }
        }
        Ok(Exit::Done)
    }

    /// Shows the failure and records it, unless the command changes nothing.
    async fn show_failure(&self, engine: &Engine<'_>, error: &Error) -> Exit {
        let members = self.observe_service(engine).await;
        let (mut failure, mut exit) =
            describe_failure(self, engine, self.state().as_deref(), error);
        let (plan, mut reach) = (self.plan_of_run(engine), (Ok(Vec::new()), false));
        let is_followed = self.chain.list_finished_after(self.run).next().is_some();
        if is_followed && matches!(self.command, RunCommand::CleanUp { .. }) {
            // The journal of this run does not know who serves today.
            failure.changed = "the servers are as the later runs left them".into();
        } else if !members.is_empty() {
            let follows = has_leader_elsewhere(&engine.ctx, &members).await;
            let closed = observe_closed_services(engine.ctx.platform.as_ref()).await;
            let lines =
                self.read_state(|state| describe_service(&plan, state, &members, &closed, follows));
            failure.changed = lines.join("; ");
            reach = (closed, follows);
        }
        let state = self.state().unwrap_or_default();
        let is_served = match find_is_served(&plan, &state, &members, (&reach.0, reach.1)) {
            None => self.survey_service(engine).await,
            known => known,
        };
        let outcome = find_outcome(&plan, &state, is_served);
        if exit == Exit::Failed {
            exit = choose_exit(&self.command, error, outcome);
        }
        (failure.outcome, failure.exit_code) = (Some(outcome), exit.code());
        if is_fault(error) && !self.command.is_dry_run() {
            run_on_failure(engine, &failure.message, is_served).await;
        }
        let is_of_servers = matches!(
            error.remedy(),
            Remedy::Resume | Remedy::FindOut | Remedy::ByHand | Remedy::ByHandOrRollBack
        );
        if is_of_servers
            && matches!(
                error,
                Error::Action { .. } | Error::Conflict { .. } | Error::CannotRollBack { .. }
            )
        {
            Box::pin(self.offer_repair(&engine.ctx, &mut failure)).await;
        }
        if error.remedy() == Remedy::OtherToken {
            self.offer_token(&engine.ctx, &mut failure);
        }
        engine.observer.observe(&Event::Failed(failure.clone()));
        if !self.command.is_dry_run() {
            engine.record_end(error, &failure).await;
            if error.remedy().needs_other_keys() {
                last_keys::forget(&self.target.journal);
            }
        }
        exit
    }

    /// Asks the members who serves clients.
    async fn observe_service(&self, engine: &Engine<'_>) -> Vec<MemberStatus> {
        let (plan, state) = (self.plan_of_run(engine), self.state().unwrap_or_default());
        Box::pin(observe_service(&plan, &state, &engine.observing_context())).await
    }

    async fn survey_service(&self, engine: &Engine<'_>) -> Option<bool> {
        let (plan, ctx) = (self.plan_of_run(engine), engine.observing_context());
        Box::pin(survey_service(&plan, &ctx)).await
    }
}

/// Shows an error as an event, and returns its exit code.
pub(crate) fn show_error(host: &Host, error: CommandError) -> Exit {
    host.observe(&Event::Failed(Failure {
        needs_rollback: false,
        outcome: None,
        step: None,
        message: error.message,
        checks: Vec::new(),
        changed: String::new(),
        next: error.next,
        exit_code: error.exit.code(),
    }));
    error.exit
}

/// Says from when on a cleanup is accepted, if that is not yet.
fn describe_grace(command: &RunCommand, state: &State) -> Option<String> {
    let RunCommand::CleanUp { grace, .. } = command else {
        return None;
    };
    let from = state.ended_at()?.checked_add(*grace).ok()?;
    let is_later = !state.is_cleaning_up() && from > Timestamp::now();
    is_later.then(|| format!("; `baoctl cleanup` removes this from {from:.0} on (--grace)"))
}

/// Describes the limit of the outage, and how much of it is used.
pub fn describe_max_outage(state: &State) -> Option<String> {
    let is_active = state.ended_at().is_none() && !state.is_rolling_back();
    let limit = state.max_outage().filter(|_| is_active)?.as_secs_f64();
    if operation::of_run(state).service_before(state) == Service::Down {
        return Some("--max-outage has no effect: the server was down already".to_owned());
    }
    match state.ongoing_outage() {
        Some(lasted) => Some(format!(
            "the outage has lasted {:.0} s of {limit} s (--max-outage)",
            lasted.as_secs_f64()
        )),
        None if state.outage_started_at().is_none() => Some(format!(
            "the outage may take {limit} s at most (--max-outage)"
        )),
        None => None,
    }
}

/// Shows each mark as an event once it is recorded.
fn show_marks(record: Marker, journal: SharedJournal, observer: Arc<dyn Observer>) -> Marker {
    Arc::new(move |mark| {
        record(mark)?;
        if let Some(event) = describe_mark(mark, lock_journal(&journal).state()) {
            observer.observe(&event);
        }
        Ok(())
    })
}

/// Asks for an edit while the configuration of an offline server lacks the storage that has its data.
fn judge_configuration(ctx: &Context, storage: StorageKind) -> Exit {
    let name = storage.name();
    let wait = format!("do not start the server before its configuration has `storage \"{name}\"`");
    let (message, exit) = match ctx.read_offline_state() {
        Ok(Some(state)) if state.configured != storage => (wait, Exit::NeedsEdit),
        Ok(_) => return Exit::Done,
        Err(error) => (
            format!("{wait}. baoctl cannot check that: {error}"),
            Exit::Failed,
        ),
    };
    ctx.note(Level::Warn, message);
    exit
}

/// Names the files of an offline server that another run has closed, and that a rollback has left so.
fn describe_closed_files(ctx: &Context) -> Option<String> {
    let state = ctx.read_offline_state().ok()??;
    let files = state.files.as_ref().filter(|_| state.are_files_closed())?;
    Some(format!(
        "but no server starts on it: an earlier run has closed the data in {}. `baoctl migrate-raft` names the ways on",
        files.display()
    ))
}

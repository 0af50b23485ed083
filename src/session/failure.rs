//! Describes a failed run: the error, the changes, the next commands and the exit code.

use itertools::Itertools;

use super::next_command::{
    continue_command, hooks_flag, replace_runbook, start_command, trial_command, with_other_keys,
};
use super::serving::{blocks_new_run, describe_changes};
use super::{Exit, RunCommand, RunSession, join_flags};
use crate::rollback::Rollback;
use baoctl_actions::action::OTHER_MIGRATIONS;
use baoctl_actions::action::has_property;
use baoctl_actions::operation::{RunKind, command_of};
use baoctl_checks::context::RunInputs;
use baoctl_checks::context::{self, DataOrigin, Remedy};
use baoctl_checks::contract::Property;
use baoctl_core::event::Confirmation;
use baoctl_core::journal::{self, Phase, State};
use baoctl_core::model::{Failure, Finding, Impact, Mode, quote};
use baoctl_engine::{Engine, Error};

const PREFLIGHT: &str = "preflight";
const WAYS_TO_LOSE_WRITES: [&str; 2] = ["rollback --export FILE", "rollback --lose-writes"];
const REHEARSE_AGAIN: &str =
    "the same rehearsal with --discard    # its servers have ended; --keep lets them run on";
const STILL_SERVES: &str = "still-serves";
const ABANDON_DATA: &str = "abandon-data";

/// Describes why the run failed and what to do next. `state` is the journal's; `None` before there is one.
pub(super) fn describe_failure(
    session: &RunSession,
    engine: &Engine<'_>,
    state: Option<&State>,
    error: &Error,
) -> (Failure, Exit) {
    let has_changes = state.is_some_and(|state| engine.plan.progress(state).has_changes());
    let exit = exit_of(error, has_changes);
    let failure = Failure {
        step: error.step().map(str::to_owned),
        message: error.to_string(),
        checks: failed_checks(error).to_vec(),
        changed: describe_changes(&session.plan_of_run(engine), state),
        next: match &session.target.local {
            Some(local) if local.ends_with_command() && failed_checks(error).is_empty() => {
                vec![REHEARSE_AGAIN.to_owned()]
            }
            _ => next_commands(session, engine, state, error, exit),
        },
        exit_code: exit.code(),
        needs_rollback: error.remedy() == Remedy::RollBack,
        outcome: None,
    };
    (failure, exit)
}

/// Returns the error of the action that failed, if one did.
fn action_error(error: &Error) -> Option<&context::Error> {
    match error {
        Error::Action { source, .. } => Some(source),
        _ => None,
    }
}

fn failed_checks(error: &Error) -> &[Finding] {
    match action_error(error) {
        Some(context::Error::Preflight { failed, .. }) => failed,
        _ => &[],
    }
}

/// Returns the commands to type next, the most useful first.
fn next_commands(
    session: &RunSession,
    engine: &Engine<'_>,
    state: Option<&State>,
    error: &Error,
    exit: Exit,
) -> Vec<String> {
    let command = |words: &str| session.complete_command(words);
    let (inputs, status) = (session.current_inputs(state), command("status"));
    let unrecorded = session.unrecorded_inputs(state);
    let on_run = |words: &str| command(&continue_command(words, &unrecorded));
    let in_outage = state.is_some_and(State::is_in_outage);
    let is_rolling_back = state.is_some_and(|state| state.phase() == Phase::RollingBack);
    let is_open_restore = engine.ctx.origin() == DataOrigin::Snapshot
        && state.is_some_and(|it| it.ended_at().is_none() && !is_rolling_back);
    let repeat =
        |change: fn(&RunInputs) -> RunInputs| command(&retry_command(session, state, change));
    let (again, other_keys) = (repeat(RunInputs::clone), repeat(with_other_keys));
    // Once clients are down, the next process must not stop early.
    let until = session.options.range.until.clone();
    let until = until.filter(|_| !in_outage && !is_rolling_back);
    let resume = format!("{again}{}", join_flags([("until", until.clone())]));
    let start = |remedy| start_again(session, state, &remedy);
    let resume_with = |flags: &str| vec![format!("{resume} {flags}")];
    let lose_writes = || WAYS_TO_LOSE_WRITES.map(on_run).to_vec();
    let keep_writes = || Vec::from_iter(Rollback::of(engine).suggest_keeping().map(on_run));
    let mut next: Vec<String> = match (error, error.remedy()) {
        (Error::NoSuchStep { .. }, _) => vec![format!("baoctl runbook show {}", engine.plan.name)],
        (Error::OutOfOrder { missing, .. }, _) => resume_with(&format!("--from {missing}")),
        _ if let Some(all) = list_flags_for_own(engine, error) => {
            all.iter().map(|it| format!("{resume}{it}")).collect()
        }
        (Error::Unanswered { step, confirmation }, _) => {
            let asked = step
                .clone()
                .filter(|it| is_asked_alone(session, engine, it, confirmation));
            let until = asked.or(until);
            vec![answer_command(session, &again, until, confirmation)]
        }
        (Error::Diverged { .. } | Error::TakenOver { .. }, _) => resume_with("--from-cluster"),
        (Error::EstimateTooLong { .. }, _) => {
            resume_with("--max-outage TIME    # with a longer time")
        }
        (Error::OutageTooLong { back: true, .. }, _) => restart_commands(session, &inputs, state),
        (Error::RollingBack, _) => vec![on_run("rollback")],
        (Error::WouldLoseWrites { .. }, _) | (_, Remedy::KeepWrites) => {
            [keep_writes(), lose_writes(), vec![command("report")]].concat()
        }
        (Error::ExportFailed { .. }, _) | (_, Remedy::LeaveCluster) => lose_writes(),
        (_, remedy) if remedy.has_own_commands() => cure_commands(session, state, &remedy),
        (_, Remedy::RollBackRun(run)) => {
            let words = continue_command(&format!("rollback {run}"), &inputs);
            vec![session.target.flags.command(&words)]
        }
        (Error::Action { kind, .. }, it) if has_property(kind, Property::Diagnosis) => start(it),
        _ if !failed_checks(error).is_empty() => cure_commands(session, state, &error.remedy()),
        (_, Remedy::OtherKeys) => vec![other_keys],
        (_, Remedy::Serve) => vec![command("check"), resume],
        (_, Remedy::SealKey) => keep_writes(),
        // No repair starts beside a rollback that has started.
        (_, Remedy::Repair) if !is_rolling_back => [
            vec![command(&continue_command("repair", &inputs)), again],
            lose_writes(),
        ]
        .concat(),
        (Error::CannotRollBack { .. }, _) if engine.ctx.keeps_writes() => itertools::chain(
            Rollback::of(engine).suggest_keeping().map(|_| again),
            lose_writes(),
        )
        .collect(),
        (Error::CannotRollBack { .. }, _) if is_open_restore => vec![on_run("resume")],
        (Error::CannotRollBack { .. } | Error::CleanedUp, _) => vec![command("report")],
        (Error::Conflict { kind, .. }, _) if kind == ABANDON_DATA => {
            lose_or_migrate_commands(session, state)
        }
        // The operator adds what is missing, then repeats the command.
        (Error::Conflict { kind, .. }, _) if has_property(kind, Property::Unchecked) => {
            state.map(|_| resume).into_iter().collect()
        }
        (Error::Conflict { kind, .. }, _) if kind == STILL_SERVES => {
            vec![format!("{resume}    # when all members serve again")]
        }
        _ if exit == Exit::Preflight => vec![check_command(session, &inputs)],
        _ if exit == Exit::Locked => vec![command("status")],
        (_, Remedy::OtherShares) if is_rolling_back => vec![format!(
            "{other_keys}    # with the shares of the data that returns, not newer ones"
        )],
        (_, Remedy::OtherShares) => vec![
            format!("{other_keys}    # with the right shares"),
            format!("{resume}    # after you correct the keys where they are stored"),
        ],
        (_, Remedy::OtherToken) => vec![format!(
            "{other_keys}    # with the same shares and a token that may make the call ({})",
            context::token::POLICY
        )],
        // The run has rolled itself back.
        (_, Remedy::RollBack) if state.is_some_and(|it| it.ended_at().is_some()) => vec![again],
        // Only the rollback below helps.
        (_, Remedy::RollBack) if in_outage && !is_rolling_back => Vec::new(),
        (_, Remedy::RollBack) if !is_rolling_back => vec![on_run("rollback")],
        (_, Remedy::RepairAgain | Remedy::GiveUp) => vec![on_run("rollback")],
        _ => vec![resume],
    };
    if in_outage && !is_rolling_back && !matches!(session.command, RunCommand::RollBack(_)) {
        next.push(on_run("rollback"));
    }
    if state.is_some() && !next.contains(&status) {
        next.push(status);
    }
    next
}

/// True if the answer must end with this step: while clients are served, a flag must not approve more.
fn is_asked_alone(
    session: &RunSession,
    engine: &Engine<'_>,
    step: &str,
    by: &Confirmation,
) -> bool {
    !engine.state().is_in_outage()
        && matches!(by, Confirmation::TypeName(_))
        && session.command == RunCommand::Resume
        && engine.plan.impact(step) < Some(Impact::Outage)
}

/// Lists the flags of each way past a program or a named pause of the operator, if one has stopped the run.
fn list_flags_for_own(engine: &Engine<'_>, error: &Error) -> Option<Vec<String>> {
    if let Some(name) = find_open_pause(engine, error) {
        return Some(vec![format!(" --approve {name}")]);
    }
    let flags: &[&str] = match error {
        _ if !is_of_program(error) || engine.state().phase() == Phase::RolledBack => return None,
        _ if !engine.ctx.directory.is_dir() => &[" --runbook FILE"],
        Error::Conflict { .. } => return None,
        _ => &["", " --skip    # without that program"],
    };
    Some(flags.iter().map(|it| (*it).to_owned()).collect())
}

/// True if a program of the runbook has failed, or is missing.
pub(super) fn is_of_program(error: &Error) -> bool {
    match error {
        Error::Action { kind, .. }
        | Error::Conflict { kind, .. }
        | Error::EffectMissing { kind, .. } => kind == "command",
        Error::CannotRollBack { source } => matches!(source, context::Error::Program { .. }),
        _ => false,
    }
}

/// Returns the name of the pause at which the run has stopped.
fn find_open_pause<'a>(engine: &'a Engine<'_>, error: &Error) -> Option<&'a str> {
    let state = engine.state();
    let next = engine
        .plan
        .list_with_last_hooks()
        .find(|it| !it.is_done(&state))?;
    let Error::Unanswered { confirmation, .. } = error else {
        return None;
    };
    let is_asked = next.inner.asks(&engine.ctx)?.1 == *confirmation;
    next.inner
        .approval_name()
        .filter(|_| is_asked && *confirmation == Confirmation::InPerson)
}

/// Returns the commands for data that a reseed would abandon: give it up, or migrate it.
fn lose_or_migrate_commands(session: &RunSession, state: Option<&State>) -> Vec<String> {
    let lose = retry_command(session, state, |inputs| RunInputs {
        lose_data: true,
        ..inputs.clone()
    });
    let mut kept = session.current_inputs(state);
    (kept.lose_data, kept.sops_file) = (false, None);
    let migrate = replace_runbook(&session.runbook, command_of(RunKind::Migrate).runbook);
    let migrate = migrate.map(|runbook| start_command(&runbook, &kept));
    let commands = itertools::chain([lose], migrate);
    commands.map(|it| session.complete_command(&it)).collect()
}

/// Returns the command of a new run, after one that has failed in its diagnosis.
fn start_again(session: &RunSession, state: Option<&State>, remedy: &Remedy) -> Vec<String> {
    let mut next = cure_commands(session, state, remedy);
    next.truncate(1);
    next
}

/// Returns the command that tries again from the state of the run, with changed inputs.
fn retry_command(
    session: &RunSession,
    state: Option<&State>,
    change: fn(&RunInputs) -> RunInputs,
) -> String {
    let unrecorded = change(&session.unrecorded_inputs(state));
    let start = start_command(&session.runbook, &change(&session.current_inputs(state)));
    match (&session.command, state.map(State::phase)) {
        (RunCommand::Resume, None) if session.mode == Mode::DryRun => format!("{start} --dry-run"),
        (RunCommand::Resume, None | Some(Phase::RolledBack)) => {
            format!("{start}{}", limit_flag(session, state))
        }
        // `resume` would mean the run that waits for this repair.
        (RunCommand::Resume, _)
            if session.chain.waiting.is_some() && !state.is_some_and(blocks_new_run) =>
        {
            start
        }
        (RunCommand::Resume, Some(Phase::RollingBack)) => continue_command("rollback", &unrecorded),
        _ => continue_command(&session.repeat_command(), &unrecorded),
    }
}

/// Returns the run's `--max-outage` for a new run.
fn limit_flag(session: &RunSession, state: Option<&State>) -> String {
    let limit = state.map_or(session.options.max_outage, State::max_outage);
    let limit = limit.map(|it| format!("{}s", it.as_secs_f64()));
    join_flags([("max-outage", limit)])
}

/// Returns the commands after an outage that was too long.
fn restart_commands(
    session: &RunSession,
    inputs: &RunInputs,
    state: Option<&State>,
) -> Vec<String> {
    let (target, runbook) = (&session.target, &session.runbook);
    let start = target.command(&start_command(runbook, inputs));
    let mut next = vec![
        target.command("report"),
        format!("{start} --max-outage TIME    # with a longer time"),
    ];
    let default = command_of(RunKind::Migrate).runbook;
    let route = runbook.base().unwrap_or(&runbook.runbook.name);
    if OTHER_MIGRATIONS.contains(&route)
        && let Some(fast) = replace_runbook(runbook, default)
    {
        let fast = target.command(&start_command(&fast, inputs));
        let limit = limit_flag(session, state);
        next.push(format!("{fast}{limit}    # with a shorter outage"));
    }
    next
}

/// Returns the command that answers a question, and ends after the step `until`.
fn answer_command(
    session: &RunSession,
    resume: &str,
    until: Option<String>,
    confirmation: &Confirmation,
) -> String {
    let until = join_flags([("until", until)]);
    match confirmation {
        Confirmation::TypeName(name) => {
            format!("{resume} --yes --confirm-outage {}{until}", quote(name))
        }
        Confirmation::InPerson => {
            format!("{resume}{until}    # at a terminal, to answer the question")
        }
        Confirmation::YesNo => {
            let given = join_flags([("confirm-outage", session.options.confirm_outage.clone())]);
            format!("{resume} --yes{given}{until}")
        }
    }
}

/// Returns the cure of failed checks or the operator's command again, and the checks alone.
fn cure_commands(session: &RunSession, state: Option<&State>, remedy: &Remedy) -> Vec<String> {
    let (target, mut inputs) = (&session.target, session.current_inputs(state));
    let until = join_flags([("until", session.options.range.until.clone())]);
    let dry_run = if session.mode == Mode::DryRun {
        " --dry-run"
    } else {
        ""
    };
    let limit = limit_flag(session, state);
    let hooks = hooks_flag(&session.runbook);
    let first = |kind: RunKind| {
        let words = format!("{}{hooks}{dry_run}", command_of(kind).usage());
        vec![target.command(&continue_command(&words, &inputs))]
    };
    match remedy {
        Remedy::Migrate => return first(RunKind::Migrate),
        Remedy::RepairWith(flags) => {
            let start = start_command(&session.runbook, &inputs);
            let with = |flag| target.command(&format!("{start}{dry_run} {flag}"));
            return flags.iter().map(with).collect();
        }
        Remedy::Restore => {
            let flag = "--from-backup FILE    # your newest snapshot".to_owned();
            let repair = cure_commands(session, state, &Remedy::RepairWith(vec![flag]));
            return [repair, vec!["baoctl docs restore".to_owned()]].concat();
        }
        Remedy::NewerSnapshot(path) => {
            if let Some(snapshot) = &mut inputs.snapshot {
                snapshot.path.clone_from(path);
            }
            let newer = format!("{}{dry_run}", start_command(&session.runbook, &inputs));
            let older = cure_commands(session, state, &Remedy::lose_writes());
            return [vec![target.command(&newer)], older].concat();
        }
        Remedy::RepairPlainly => return first(RunKind::Repair),
        Remedy::Repair => {
            let repair = continue_command(&format!("repair{hooks}{dry_run}"), &inputs);
            let again = format!(
                "{}{limit}{until}{dry_run}",
                start_command(&session.runbook, &inputs)
            );
            return vec![target.command(&repair), target.command(&again)];
        }
        Remedy::RotateKeys => return first(RunKind::RotateKeys),
        Remedy::OtherRunbook(name) if let Some(other) = replace_runbook(&session.runbook, name) => {
            // The step of --until may have another name there.
            let start = format!("{}{limit}{dry_run}", start_command(&other, &inputs));
            let mut next = [start, trial_command("check", &other, &inputs)];
            next.rotate_left(usize::from(!until.is_empty()));
            return next.iter().dedup().map(|it| target.command(it)).collect();
        }
        Remedy::OtherKeys => inputs = with_other_keys(&inputs),
        _ => {}
    }
    let check = check_command(session, &inputs);
    if session.mode == Mode::Rehearsal {
        return vec![check];
    }
    let start = start_command(&session.runbook, &inputs);
    let again = target.command(&format!("{start}{limit}{until}{dry_run}"));
    [again, check].into_iter().dedup().collect()
}

/// Returns the command that repeats the checks alone.
fn check_command(session: &RunSession, inputs: &RunInputs) -> String {
    let has_snapshot = inputs.snapshot.is_some();
    let has_keys = inputs.keys_file.is_some() || inputs.keys_flag.is_some();
    let inputs = if has_snapshot && !has_keys {
        &with_other_keys(inputs)
    } else {
        inputs
    };
    let command = if session.mode == Mode::Rehearsal && has_snapshot {
        // A rehearsal makes empty members of its own for the snapshot.
        trial_command("rehearse", &session.runbook, inputs) + " --discard"
    } else {
        trial_command("check", &session.runbook, inputs)
    };
    session.target.command(&command)
}

/// Returns the exit code of an error. `has_changes` is true if the run may have changed something.
fn exit_of(error: &Error, has_changes: bool) -> Exit {
    match error {
        Error::NoSuchStep { .. } | Error::OutOfOrder { .. } | Error::EmptyRange { .. } => {
            Exit::Usage
        }
        Error::Declined { .. } | Error::NoAnswer { .. } | Error::Unanswered { .. } => {
            Exit::Declined
        }
        Error::Interrupted { signal, .. } => Exit::Signal(u8::try_from(*signal).unwrap_or(2)),
        Error::TakenOver { .. } | Error::Journal(journal::Error::Locked { .. }) => Exit::Locked,
        _ if matches!(error.remedy(), Remedy::OtherToken | Remedy::GrantAccess) => {
            Exit::NotAuthorised
        }
        Error::CannotRollBack { .. }
        | Error::RollingBack
        | Error::WouldLoseWrites { .. }
        | Error::ExportFailed { .. }
        | Error::CleanedUp
        | Error::NothingToRollBack
        | Error::EstimateTooLong { .. } => Exit::Preflight,
        Error::Action { kind, .. }
            if kind == PREFLIGHT || has_property(kind, Property::Diagnosis) =>
        {
            Exit::Preflight
        }
        Error::Conflict { .. } if !has_changes => Exit::Preflight,
        _ if error.remedy() == Remedy::FindOut => Exit::Unknown,
        _ => Exit::Failed,
    }
}

#[cfg(test)]
mod tests;

//! Checks before a run starts or continues. Each refuses with the command to type next; none changes anything.

use std::fs::{File, TryLockError};
use std::path::PathBuf;

use super::chain::{Chain, ChainRun};
use super::next_command::start_command;
use super::runbook::load_recorded;
use super::{CommandError, Exit, OpenTarget, Result, RunCommand, RunOptions};
use baoctl_actions::operation::{self, OldData};
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::RunInputs;
use baoctl_core::files::file_error;
use baoctl_core::journal::{self, Header, State};
use baoctl_core::model::{Impact, Target, quote};
use baoctl_engine::{ExecutionPlan, StepRange};
use baoctl_kubernetes::DriverKind;

/// Refuses steps that the runbook does not have, or that the run cannot start with.
pub fn check_range(runbook: &Loaded, range: &StepRange, state: Option<&State>) -> Result<()> {
    let plan = crate::plan::of_runbook(&runbook.runbook);
    let Err(error) = range.find_steps(&plan, state.unwrap_or(&State::default())) else {
        return check_round(&plan, range);
    };
    let next = match (&error, &runbook.file) {
        (baoctl_engine::Error::OutOfOrder { missing, .. }, _) => {
            format!("the same command with --from {missing}, or without --from")
        }
        (_, Some(file)) => format!("baoctl runbook validate {}", quote(&file.to_string_lossy())),
        (_, None) => format!("baoctl runbook show {}", plan.name),
    };
    Exit::Usage.refuse(error, next)
}

/// Refuses a runbook that would not let this machine wait for the others at the end of a round.
fn check_round(plan: &ExecutionPlan, range: &StepRange) -> Result<()> {
    let mut rest = plan
        .actions()
        .skip_while(|it| Some(it.kind) != range.find_end_of_round());
    if let Some(last) = rest.next()
        && let Some(next) = rest.find(|it| it.impact > Impact::Read && !it.inner.is_foreign())
        && next.step == last.step
    {
        let why = format!(
            "each machine must do `{}` before any does `{}`, and step `{}` has both",
            last.kind, next.kind, last.step
        );
        return Exit::Usage.refuse(
            why,
            "the same command, once the runbook has a step for each",
        );
    }
    Ok(())
}

/// Refuses a limit that the estimated outage exceeds, before the journal records it.
pub(super) fn check_max_outage(
    plan: &ExecutionPlan,
    state: &State,
    options: &RunOptions,
    target: &OpenTarget,
) -> Result<()> {
    let exceeds = |limit| baoctl_engine::check_max_outage(plan, state, &options.range, limit);
    let next = ["resume --max-outage TIME    # with a longer time", "status"];
    match options.max_outage.and_then(exceeds) {
        Some(error) => Err(target.error(Exit::Preflight, error, &next)),
        None => Ok(()),
    }
}

/// Refuses flags of `reseed` for a run that keeps the data.
pub(super) fn check_reseed_flags(runbook: &Loaded, options: &RunOptions) -> Result<()> {
    let given = options.inputs.lose_data || options.inputs.sops_file.is_some();
    if !given || operation::of(&runbook.runbook).profile().old_data == OldData::Abandoned {
        return Ok(());
    }
    let why = format!(
        "--lose-data and --sops-file are only for `baoctl reseed`, and this run follows `{}`",
        runbook.runbook.name
    );
    Exit::Usage.refuse(why, "the same command without them")
}

/// Refuses a journal of another target or another driver.
///
/// Only the driver that changed the release knows how to continue or to roll back.
pub(super) fn check_target(
    target: &OpenTarget,
    (header, recorded): (&Header, &Target),
    state: &State,
    command: &RunCommand,
) -> Result<()> {
    if !recorded.is_same(&target.platform.target()) {
        let why = format!(
            "the journal {} belongs to {} in {}, not to this target",
            target.journal.display(),
            recorded.release,
            recorded.context
        );
        return Err(target.error(Exit::Preflight, why, &["status"]));
    }
    let driver = |inputs: &RunInputs| {
        let name = inputs.driver.clone();
        name.unwrap_or_else(|| DriverKind::Helm.name().to_owned())
    };
    let (started, now) = (
        driver(&RunInputs::read(&header.inputs)),
        driver(&target.inputs),
    );
    let uses_driver = state.ended_at().is_none() || *command != RunCommand::Resume;
    if target.kubernetes.is_some() && uses_driver && started != now {
        let why = format!("the run was started with --driver {started}, not with --driver {now}");
        return Exit::Preflight.refuse(why, "the same command without --driver");
    }
    Ok(())
}

/// Returns the run to take over from the cluster.
pub(super) fn find_copied_run<'a>(target: &OpenTarget, chain: &'a Chain) -> Result<&'a ChainRun> {
    if target.kubernetes.is_none() {
        let why = "--from-cluster is only for Kubernetes; local servers have no journal copy";
        return Err(target.error(Exit::Usage, why, &["resume"]));
    }
    copied_run(target)?;
    let has_copies = chain.copies.iter().any(|it| !it.is_empty());
    chain.selected().filter(|_| has_copies).ok_or_else(|| {
        let why = "the cluster has no journal copy of a run";
        target.error(Exit::Usage, why, &["status"])
    })
}

/// Returns the run in the cluster's journal copy.
///
/// A copy that cannot be read is an error: a new run would replace it, and it may belong to a run that must be resumed.
pub(super) fn copied_run(target: &OpenTarget) -> Result<Option<State>> {
    match &target.journal_copy {
        Ok(None) => Ok(None),
        Ok(Some(copied)) => parse_copy(target, &copied.bytes),
        Err(error) => {
            let why = format!(
                "cannot read the journal copy in the cluster: {error}. Nothing was changed"
            );
            Err(target.error(Exit::of_status(error.status()), why, &["status"]))
        }
    }
}

pub(super) fn parse_copy(target: &OpenTarget, bytes: &[u8]) -> Result<Option<State>> {
    match journal::parse_copy(bytes) {
        Ok(state) => Ok(Some(state)),
        // Its process ended before the first record: that run changed nothing.
        Err(journal::Error::Empty { .. }) => Ok(None),
        Err(error) => {
            let why = format!(
                "cannot read the journal copy in the cluster: {error}. A newer baoctl may have written it. Nothing was changed"
            );
            Err(target.error(Exit::Preflight, why, &["status"]))
        }
    }
}

/// Refuses to observe a source that a run has sealed: what that shows would mislead.
pub fn check_no_outage(target: &OpenTarget) -> Result<()> {
    let Some(state) = target.state().filter(State::is_in_outage) else {
        return Ok(());
    };
    if state.is_rolling_back() {
        let why = "a rollback has stopped in its outage: finish it first";
        return Err(target.error(Exit::Preflight, why, &["rollback", "status"]));
    }
    let why = "an unfinished run has sealed the source: resume it or roll it back first";
    Err(target.error(Exit::Preflight, why, &["resume", "rollback", "status"]))
}

/// Locks the run directory until the file is dropped.
///
/// Journals have locks of their own. This one keeps two runs with differently named journals off one target.
pub(crate) fn lock_run_dir(target: &OpenTarget) -> Result<File> {
    let path = target.platform.run_dir().join("target.lock");
    let mut options = File::options();
    let options = options.create(true).truncate(false).write(true);
    let file = options.open(&path).map_err(file_error("lock", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            let why = "another process runs a migration of this target, with another journal";
            Err(target.error(Exit::Locked, why, &["status"]))
        }
        Err(TryLockError::Error(error)) => Err(file_error("lock", &path)(error).into()),
    }
}

/// Refuses a journal that another process writes to.
pub fn check_unlocked(target: &OpenTarget) -> Result<()> {
    check_journal_unlocked(target, target.journal.clone())
}

pub(super) fn check_journal_unlocked(target: &OpenTarget, path: PathBuf) -> Result<()> {
    match journal::is_locked(&path) {
        Ok(false) => Ok(()),
        Ok(true) => {
            let holder = journal::Holder::read(&path);
            let error = journal::Error::Locked { path, holder };
            Err(journal_error(&error, target))
        }
        Err(error) => Err(target.error(Exit::Failed, error, &["resume"])),
    }
}

/// Adds exit code and next command to an error of the journal.
pub(super) fn journal_error(error: &journal::Error, target: &OpenTarget) -> CommandError {
    let (exit, next): (_, &[&str]) = match error {
        journal::Error::Locked { .. } => (Exit::Locked, &["attach", "status"]),
        journal::Error::Missing(_) | journal::Error::Empty(_) => (Exit::Usage, &["migrate-raft"]),
        _ => (Exit::Failed, &["status"]),
    };
    target.error(exit, error, next)
}

/// Refuses a command that does not fit the state of the run.
pub(crate) fn check_command(
    command: &RunCommand,
    state: &State,
    target: &OpenTarget,
) -> Result<()> {
    let refuse = |why: &str, next: &str| Err(target.error(Exit::Preflight, why, &[next]));
    let rolling_back = state.is_rolling_back();
    match (command, state.ended_at()) {
        (RunCommand::RollBack(_), _) if state.is_cleaning_up() => {
            refuse(&baoctl_engine::Error::CleanedUp.to_string(), "report")
        }
        (RunCommand::CleanUp { .. }, _) if state.is_cleaning_up() => Ok(()),
        (RunCommand::CleanUp { .. }, None) => refuse(
            "the run has not ended: finish it before you clean up",
            if rolling_back { "rollback" } else { "resume" },
        ),
        (RunCommand::CleanUp { grace, dry_run }, Some(ended)) => {
            if *dry_run || grace.is_zero() || jiff::Timestamp::now().duration_since(ended) >= *grace
            {
                return Ok(());
            }
            let kept = if rolling_back {
                "the Raft files that the rollback moved aside, and their keys"
            } else if operation::of_run(state).profile().replaces_data() {
                "the old data directory, which a rollback needs"
            } else {
                "its snapshot from before the change"
            };
            let why = format!(
                "the run ended at {ended:.0}, less than {grace:#} ago: baoctl still keeps {kept}"
            );
            let next = ["cleanup --grace 0s    # without waiting", "status"];
            Err(target.error(Exit::Preflight, why, &next))
        }
        (RunCommand::Land(_), None) if rolling_back && !state.is_cleaning_up() => {
            refuse("the rollback has not ended: finish it first", "rollback")
        }
        (RunCommand::Land(_), None) if state.has_started_landing() => Ok(()),
        (RunCommand::Land(_), None) => refuse("the run has not ended: finish it first", "resume"),
        (RunCommand::Resume, None) if state.is_cleaning_up() => refuse(
            "the run has ended, and a cleanup has started: finish that",
            "cleanup",
        ),
        (RunCommand::Resume, None) if rolling_back => {
            refuse(&baoctl_engine::Error::RollingBack.to_string(), "rollback")
        }
        (RunCommand::Resume | RunCommand::RollBack(_), Some(_)) if rolling_back => {
            let runbook = state.runbook().map(load_recorded).transpose()?;
            let again = runbook.map(|it| start_command(&it, &RunInputs::of_run(state)));
            let next = [again.as_deref().unwrap_or("migrate-raft"), "history"];
            let why = "this run has ended with a rollback: start a new one, or name an earlier run";
            Err(target.error(Exit::Preflight, why, &next))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_ends_with_its_action_whatever_the_steps_are_called() {
        let mut runbook = Loaded::named("upgrade").unwrap();
        runbook.runbook.steps[1].id = "own".to_owned();
        let range = StepRange {
            from: None,
            until: Some("action:try-change".to_owned()),
        };
        let plan = crate::plan::of_runbook(&runbook.runbook);
        assert_eq!(range.find_steps(&plan, &State::default()).unwrap(), 0..=1);
        assert_eq!(check_range(&runbook, &range, None), Ok(()));

        let restarts = runbook.runbook.steps.remove(2).actions;
        runbook.runbook.steps[1].actions.extend(restarts);
        assert_eq!(
            check_range(&runbook, &range, None).unwrap_err().exit,
            Exit::Usage
        );
    }
}

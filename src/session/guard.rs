//! Checks before a run starts or continues. Each refuses with the command to type next; none changes anything.

use std::fmt::Display;
use std::fs::{File, TryLockError};
use std::path::PathBuf;

use super::next_command::{continue_command, start_command};
use super::runbook::load_recorded;
use super::serving::blocks_new_run;
use super::{CommandError, Exit, OpenTarget, Result, RunCommand, RunOptions};
use crate::check;
use crate::context::SnapshotSource;
use crate::engine::{self, ExecutionPlan, StepRange};
use crate::files::file_error;
use crate::journal::{self, Header, State};
use crate::model::{StorageKind, quote};
use crate::operation::{self, OldData};
use crate::platform::SecretName;
use crate::platform::kubernetes::DriverKind;
use crate::runbook::Loaded;

/// Input that names the driver of a run on Kubernetes.
pub const DRIVER: &str = "driver";

/// Refuses steps that the runbook does not have, or that the run cannot start with.
pub fn check_range(runbook: &Loaded, range: &StepRange, state: Option<&State>) -> Result<()> {
    let plan = ExecutionPlan::new(&runbook.runbook);
    let Err(error) = range.resolve(&plan, state.unwrap_or(&State::default())) else {
        return Ok(());
    };
    let next = match (&error, &runbook.file) {
        (engine::Error::OutOfOrder { missing, .. }, _) => {
            format!("the same command with --from {missing}, or without --from")
        }
        (_, Some(file)) => format!("baoctl runbook validate {}", quote(&file.to_string_lossy())),
        (_, None) => format!("baoctl runbook show {}", plan.name),
    };
    Err(CommandError::new(Exit::Usage, error).hint(next))
}

/// Refuses a limit that the estimated outage exceeds, before the journal records it.
pub(super) fn check_max_outage(
    plan: &ExecutionPlan,
    state: &State,
    options: &RunOptions,
    target: &OpenTarget,
) -> Result<()> {
    let exceeds = |limit| engine::check_max_outage(plan, state, &options.range, limit);
    let next = ["resume --max-outage TIME    # with a longer time", "status"];
    match options.max_outage.and_then(exceeds) {
        Some(error) => Err(target.error(Exit::Preflight, error, &next)),
        None => Ok(()),
    }
}

/// Refuses flags of `reseed` for a run that keeps the data.
pub(super) fn check_reseed_flags(runbook: &Loaded, options: &RunOptions) -> Result<()> {
    let given = options.lose_data || options.sops_file.is_some();
    if !given || operation::of(&runbook.runbook).profile().old_data == OldData::Abandoned {
        return Ok(());
    }
    let why = format!(
        "--lose-data and --sops-file are only for `baoctl reseed`, and this run follows `{}`",
        runbook.runbook.name
    );
    Err(CommandError::new(Exit::Usage, why).hint("the same command without them"))
}

/// Refuses a journal of another target or another driver.
///
/// Only the driver that changed the release knows how to continue or to roll back.
pub(super) fn check_target(
    target: &OpenTarget,
    header: &Header,
    state: &State,
    command: &RunCommand,
) -> Result<()> {
    let recorded = &header.target;
    if !recorded.is_same(&target.platform.target()) {
        let why = format!(
            "the journal {} belongs to {} in {}, not to this target",
            target.journal.display(),
            recorded.release,
            recorded.context
        );
        return Err(target.error(Exit::Preflight, why, &["status"]));
    }
    let driver = |inputs: &super::Inputs| {
        let name = inputs.get(DRIVER).cloned();
        name.unwrap_or_else(|| DriverKind::Helm.name().to_owned())
    };
    let (started, now) = (driver(&header.inputs), driver(&target.inputs));
    let uses_driver = state.ended_at().is_none() || *command != RunCommand::Resume;
    if target.kubernetes.is_some() && uses_driver && started != now {
        let why = format!("the run was started with --driver {started}, not with --driver {now}");
        return Err(
            CommandError::new(Exit::Preflight, why).hint("the same command without --driver")
        );
    }
    Ok(())
}

/// Refuses a new run that does not fit the end of the last one.
pub(super) async fn check_last_run(
    target: &OpenTarget,
    runbook: &Loaded,
    options: &RunOptions,
) -> Result<()> {
    match operation::of(&runbook.runbook).profile().old_data {
        OldData::Kept => check_needs_no_journal(target, options),
        OldData::Replaced | OldData::Abandoned | OldData::Absent => {
            check_not_migrated(target, options.snapshot.as_ref()).await
        }
    }
}

/// True for a finished run that has changed the servers.
fn has_finished(state: &State) -> bool {
    let has_ended = state.ended_at().is_some() && !state.is_rolling_back();
    has_ended && operation::of_run(state).profile().marker.is_some()
}

/// Refuses a new run on a release that a run has already moved to Raft.
///
/// The journal of that run is needed to roll it back, from this machine or another one. A snapshot may be restored once
/// the members have lost their data.
async fn check_not_migrated(target: &OpenTarget, snapshot: Option<&SnapshotSource>) -> Result<()> {
    let is_same_target = |state: &State| {
        let header = state.header();
        header.is_some_and(|header| header.target.is_same(&target.platform.target()))
    };
    let copied = copied_run(target)?;
    let own = target.state().filter(has_finished).filter(is_same_target);
    if own.is_none() && !copied.as_ref().is_some_and(has_finished) {
        return Ok(());
    }
    if let Some(snapshot) = snapshot {
        let cluster_id = snapshot.cluster_id.as_deref().unwrap_or_default();
        // A member that does not answer may have data.
        let data = check::find_existing_data(target.platform.as_ref(), cluster_id).await;
        let data = data.unwrap_or_else(|error| vec![error.to_string()]);
        if data.is_empty() {
            return Ok(());
        }
        let why = format!(
            "baoctl restores a snapshot only into members without data, and the cluster of the \
             last run still exists: {}",
            data.join("; ")
        );
        return Err(target.error(Exit::Preflight, why, &["status"]));
    }
    let release = target.platform.release().await;
    if !release.is_ok_and(|release| release.storage == StorageKind::Raft) {
        return Ok(());
    }
    if own.is_some() {
        let why = "this release is already migrated: it runs on Raft";
        return Err(target.error(Exit::Preflight, why, &["report", "status"]));
    }
    let why = "another machine or work directory has already migrated this release. baoctl keeps \
               the journal of that run, because a rollback needs it";
    let next = [
        "status",
        "rollback --from-cluster",
        "cleanup --from-cluster",
    ];
    Err(target.error(Exit::Preflight, why, &next))
}

/// Refuses a new run while the last run could be rolled back: it would replace its journal.
fn check_needs_no_journal(target: &OpenTarget, options: &RunOptions) -> Result<()> {
    let can_return = |state: &State| has_finished(state) && !state.is_cleaning_up();
    let own = target.state().is_some_and(|state| can_return(&state));
    let from_cluster = if own { "" } else { " --from-cluster" };
    if !own && !copied_run(target)?.as_ref().is_some_and(can_return) {
        return Ok(());
    }
    let why = "a new run would replace the journal of the last one, by which its changes can still be rolled back or \
               written to Git: clean up first";
    // The keys that the last run has recorded may have moved since.
    let keys = options.inputs(&super::Inputs::new());
    let cleanup = continue_command(&format!("cleanup --grace 0s{from_cluster}"), &keys);
    let next = [&*format!("{cleanup} --dry-run"), &cleanup];
    Err(target.error(Exit::Preflight, why, &next))
}

/// Returns the run to take over from the cluster.
pub(super) fn find_copied_run(target: &OpenTarget) -> Result<State> {
    if target.kubernetes.is_none() {
        let why = "--from-cluster is only for Kubernetes; local servers have no journal copy";
        return Err(target.error(Exit::Usage, why, &["resume"]));
    }
    copied_run(target)?.ok_or_else(|| {
        let why = "the cluster has no journal copy of a run";
        target.error(Exit::Usage, why, &["status"])
    })
}

/// Returns the run in the cluster's journal copy.
///
/// A copy that cannot be read is an error: a new run would replace it, and it may belong to a run that must be resumed.
fn copied_run(target: &OpenTarget) -> Result<Option<State>> {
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

fn parse_copy(target: &OpenTarget, bytes: &[u8]) -> Result<Option<State>> {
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

/// Refuses a new run if that of the journal copy has to end first.
pub(super) fn check_copied_run(target: &OpenTarget, copy: &[u8]) -> Result<()> {
    let Some(state) = parse_copy(target, copy)? else {
        return Ok(());
    };
    let next = ["resume --from-cluster", "status"];
    check_has_ended(target, &state, "the cluster", &next)
}

/// Refuses a new run while an earlier one has changes that must be finished or undone.
fn check_has_ended(
    target: &OpenTarget,
    state: &State,
    location: impl Display,
    next: &[&str],
) -> Result<()> {
    if !blocks_new_run(state) {
        return Ok(());
    }
    let runbook = state.header().map_or("", |header| &header.runbook.name);
    let why = format!(
        "an unfinished run of `{runbook}` has its journal in {location}; a second run could destroy data"
    );
    Err(target.error(Exit::Preflight, why, next))
}

/// Refuses a new run while Secrets of the last one exist.
///
/// Only the journal of that run tells which servers their keys open.
pub(super) async fn check_no_leftover_keys(target: &OpenTarget) -> Result<()> {
    if target.state().and_then(|state| state.ended_at()).is_none() {
        return Ok(());
    }
    for name in [SecretName::Stash, SecretName::Temporary] {
        if matches!(target.platform.secret(name).await, Ok(Some(_))) {
            let why = "the last run left Secrets with keys; clean up before you start a new run";
            let next = ["cleanup --grace 0s --dry-run", "cleanup --grace 0s"];
            return Err(target.error(Exit::Preflight, why, &next));
        }
    }
    Ok(())
}

/// Refuses to continue from a journal that is behind the copy in the cluster.
pub(super) fn check_journal_is_current(target: &OpenTarget) -> Result<()> {
    let copied = target.journal_copy.as_ref().ok().and_then(Option::as_ref);
    let (Some(copied), Ok(own)) = (copied, std::fs::read(&target.journal)) else {
        return Ok(());
    };
    if copied.bytes.len() <= own.len() || !copied.bytes.starts_with(&own) {
        return Ok(());
    }
    let why = format!(
        "this run was resumed on another machine: {} is behind the journal copy in the cluster",
        target.journal.display()
    );
    Err(target.error(Exit::Preflight, why, &["resume --from-cluster", "status"]))
}

/// Refuses to observe a source that a run has sealed: what that shows would mislead.
pub fn check_no_outage(target: &OpenTarget) -> Result<()> {
    if !target.state().is_some_and(|state| state.is_in_outage()) {
        return Ok(());
    }
    let why = "an unfinished run has sealed the source: resume it or roll it back first";
    Err(target.error(Exit::Preflight, why, &["resume", "rollback", "status"]))
}

/// Locks the run directory until the file is dropped.
///
/// Journals have locks of their own. This one keeps two runs with differently named journals off one target.
pub(super) fn lock_run_dir(target: &OpenTarget) -> Result<File> {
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
    let path = target.journal.clone();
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

/// An earlier run whose journal a new run archives: one that ended, or changed nothing.
pub(super) struct PreviousRun {
    archive: PathBuf,
    /// Describes the run if it could still be resumed.
    resumable: Option<String>,
}

impl PreviousRun {
    /// Finds the run that the journal belongs to. Refuses a new run if that one has to end first.
    pub(super) fn find(target: &OpenTarget) -> Result<Option<Self>> {
        check_unlocked(target)?;
        let path = &target.journal;
        let state = match journal::read(path) {
            Ok(state) => state,
            Err(journal::Error::Missing { .. } | journal::Error::Empty { .. }) => return Ok(None),
            Err(error) => return Err(target.error(Exit::Preflight, error, &["status"])),
        };
        let Some(header) = state.header() else {
            return Ok(None);
        };
        let next: &[&str] = if state.is_cleaning_up() {
            &["cleanup", "status"]
        } else if state.is_rolling_back() {
            &["rollback", "status"]
        } else {
            &["resume", "rollback", "status"]
        };
        check_has_ended(target, &state, path.display(), next)?;
        let last = state.spans().iter().rfind(|span| span.ok);
        let resumable = last.filter(|_| state.ended_at().is_none()).map(|last| {
            let (run, runbook, step) = (header.run, &header.runbook.name, &last.action.step);
            format!("run {run} of `{runbook}` reached step {step}")
        });
        Ok(Some(Self {
            archive: path.with_file_name(format!("journal-{}.jsonl", header.run)),
            resumable,
        }))
    }

    /// True if the run could still be resumed.
    pub(super) const fn is_resumable(&self) -> bool {
        self.resumable.is_some()
    }

    /// Says what a new run does to this one, if it could still be resumed.
    pub(super) fn describe(&self, target: &OpenTarget, dry_run: bool) -> Option<String> {
        let (run, archive) = (self.resumable.as_ref()?, self.archive.display());
        Some(if dry_run {
            let resume = target.command("resume");
            format!("{run}; `{resume}` continues it. A new run archives its journal as {archive}")
        } else {
            format!("{run}; its journal is archived as {archive}")
        })
    }

    /// Renames the journal after its run.
    pub(super) fn archive(&self, target: &OpenTarget) -> Result<()> {
        let renamed = std::fs::rename(&target.journal, &self.archive);
        Ok(renamed.map_err(file_error("archive the journal as", &self.archive))?)
    }
}

/// Adds exit code and next command to an error of the journal.
pub(super) fn journal_error(error: &journal::Error, target: &OpenTarget) -> CommandError {
    let (exit, next) = match error {
        journal::Error::Locked { .. } => {
            return target.error(Exit::Locked, error, &["attach", "status"]);
        }
        journal::Error::Missing { .. } | journal::Error::Empty { .. } => {
            (Exit::Usage, "migrate-raft")
        }
        _ => (Exit::Failed, "status"),
    };
    target.error(exit, error, &[next])
}

/// Refuses a command that does not fit the state of the run.
pub(super) fn check_command(
    command: &RunCommand,
    state: &State,
    target: &OpenTarget,
) -> Result<()> {
    let refuse = |why: &str, next: &str| Err(target.error(Exit::Preflight, why, &[next]));
    let rolling_back = state.is_rolling_back();
    match (command, state.ended_at()) {
        (RunCommand::RollBack(_), _) if state.is_cleaning_up() => {
            refuse(&engine::Error::CleanedUp.to_string(), "report")
        }
        (RunCommand::CleanUp { .. }, _) if state.is_cleaning_up() => Ok(()),
        (RunCommand::CleanUp { .. }, None) => refuse(
            "the run has not ended: finish it before you clean up",
            if rolling_back { "rollback" } else { "resume" },
        ),
        (RunCommand::CleanUp { grace, dry_run }, Some(ended)) => {
            if *dry_run || jiff::Timestamp::now().duration_since(ended) >= *grace {
                return Ok(());
            }
            let kept = if rolling_back {
                "the Raft files that the rollback moved aside, and their keys"
            } else {
                "the old data directory, which a rollback needs"
            };
            let why = format!(
                "the run ended at {ended:.0}, less than {grace:#} ago: baoctl still keeps {kept}"
            );
            let next = ["cleanup --grace 0s    # without waiting", "status"];
            Err(target.error(Exit::Preflight, why, &next))
        }
        (RunCommand::Land(_), None) if state.has_started_landing() => Ok(()),
        (RunCommand::Land(_), None) => refuse("the run has not ended: finish it first", "resume"),
        (RunCommand::Land(_), Some(_)) if rolling_back => refuse(
            "this run has ended with a rollback, so its source in Git is right as it is",
            "status",
        ),
        (RunCommand::Resume, None) if state.is_cleaning_up() => refuse(
            "the run has ended, and a cleanup has started: finish that",
            "cleanup",
        ),
        (RunCommand::Resume, None) if rolling_back => {
            refuse(&engine::Error::RollingBack.to_string(), "rollback")
        }
        (RunCommand::Resume | RunCommand::RollBack(_), Some(_)) if rolling_back => {
            let runbook = state.runbook().map(load_recorded).transpose()?;
            let again = runbook.zip(state.header());
            let again = again.map(|(runbook, header)| start_command(&runbook, &header.inputs));
            refuse(
                "this run has ended with a rollback: start a new one",
                again.as_deref().unwrap_or("migrate-raft"),
            )
        }
        _ => Ok(()),
    }
}

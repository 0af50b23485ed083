//! Starts and reopens runs: checks first, then the locks, then the journal.

use std::fs::File;
use std::sync::Arc;

use super::cluster_lock::ClusterLock;
use super::failure::describe_failure;
use super::guard::{
    PreviousRun, check_command, check_copied_run, check_journal_is_current, check_last_run,
    check_max_outage, check_no_leftover_keys, check_range, check_reseed_flags, check_target,
    find_copied_run, journal_error, lock_run_dir,
};
use super::last_keys;
use super::runbook::{load_for_resume, load_recorded};
use super::{
    CommandError, Exit, OpenTarget, OrExit, Result, RunCommand, RunIo, RunOptions, RunSession,
};
use crate::context::check_facts;
use crate::engine::{ExecutionPlan, Interrupt};
use crate::event::{AutoApprove, Fanout};
use crate::journal::{Header, Journal, State};
use crate::model::Mode;
use crate::operation;
use crate::platform::kubernetes::Earlier;
use crate::runbook::Loaded;
use crate::ui;

/// Locks that a run holds on its target until it ends.
#[derive(Default)]
pub(super) struct Locks {
    pub(super) run_dir: Option<File>,
    pub(super) cluster: Option<ClusterLock>,
}

impl RunSession {
    /// Starts a new run: checks and locks the target, then creates the journal. A dry run only gets the checks.
    pub async fn start(
        target: OpenTarget,
        runbook: Loaded,
        mode: Mode,
        options: RunOptions,
    ) -> Result<Self> {
        check_last_run(&target, &runbook, &options).await?;
        check_no_leftover_keys(&target).await?;
        let previous = PreviousRun::find(&target)?;
        let is_dry_run = mode == Mode::DryRun;
        let replaced = previous.as_ref();
        let replaced = replaced.and_then(|previous| previous.describe(&target, is_dry_run));
        let mut session = Self::new(target, runbook, mode, options);
        Box::pin(session.replace_refused_token()).await;
        let target = &session.target;
        if is_dry_run {
            // A real run checks this under the lock.
            if let Ok(Some(copied)) = &target.journal_copy {
                check_copied_run(target, &copied.bytes)?;
            }
        } else {
            if previous.as_ref().is_some_and(PreviousRun::is_resumable) {
                session.check_requirements().await?;
            }
            session.locks.run_dir = Some(lock_run_dir(target)?);
            session.locks.cluster =
                ClusterLock::acquire(target, session.run, Earlier::Replace).await?;
            if let Some(previous) = previous {
                previous.archive(target)?;
            }
        }
        if let Some(replaced) = replaced {
            ui::print_note(&replaced);
        }
        if !is_dry_run {
            let created = session.create_journal();
            created.map_err(|error| journal_error(&error, &session.target))?;
        }
        session.replicator = session.locks.cluster.as_ref().map(ClusterLock::replicator);
        Ok(session)
    }

    /// Refuses a run whose actions lack a requirement, for example a program.
    ///
    /// It is called before the run replaces one that could be resumed.
    async fn check_requirements(&self) -> Result<()> {
        let engine = self.engine(&RunIo {
            observer: Arc::new(Fanout::default()),
            operator: Arc::new(AutoApprove),
            interrupt: Interrupt::default(),
        });
        let ready = engine.check_requirements().await;
        ready.map(drop).map_err(|error| {
            let (failure, exit) = describe_failure(self, &engine, None, &error);
            CommandError {
                message: failure.message,
                exit,
                next: failure.next,
            }
        })
    }

    /// Reopens the target's run to resume it, roll it back or clean up after it.
    ///
    /// `from_cluster` takes the run over from another machine, by the journal copy in the cluster.
    pub async fn open(
        target: OpenTarget,
        command: RunCommand,
        mut options: RunOptions,
        from_cluster: bool,
    ) -> Result<Self> {
        let mut cluster = None;
        if from_cluster {
            // The other process keeps the run if this command cannot continue it.
            let copied = find_copied_run(&target)?;
            choose_runbook(&target, &copied, &command, &options)?;
            cluster = Some(ClusterLock::take_over(&target, options.yes).await?);
        } else {
            check_journal_is_current(&target)?;
        }
        let journal = Journal::open(&target.journal);
        let journal = journal.map_err(|error| journal_error(&error, &target))?;
        let run_dir = lock_run_dir(&target)?;
        let state = journal.state();
        let (runbook, header) = choose_runbook(&target, state, &command, &options)?;
        let is_dry_run = command.is_dry_run();
        last_keys::share(&target.journal, (state, header), &mut options, is_dry_run);
        options.add_recorded(header, &target)?;
        let run = header.run;
        if cluster.is_none() && !is_dry_run {
            cluster = ClusterLock::acquire(&target, run, Earlier::Keep).await?;
        }
        let status = target.command("status");
        let session = Self::reopen(target, journal, runbook, command, options);
        let mut session = session.or_exit(Exit::Failed, &[&status])?;
        session.replicator = cluster.as_ref().map(ClusterLock::replicator);
        session.locks = Locks {
            run_dir: Some(run_dir),
            cluster,
        };
        Ok(session)
    }
}

/// Returns the runbook to follow, if this command may continue the run, and the run's header.
fn choose_runbook<'a>(
    target: &OpenTarget,
    state: &'a State,
    command: &RunCommand,
    options: &RunOptions,
) -> Result<(Loaded, &'a Header)> {
    let Some(header) = state.header() else {
        let why = "the journal has no first record";
        return Err(CommandError::new(Exit::Failed, why));
    };
    check_facts(state).map_err(|error| target.error(Exit::Preflight, error, &["status"]))?;
    check_target(target, header, state, command)?;
    check_command(command, state, target)?;
    let recorded = state.runbook().unwrap_or(&header.runbook);
    if *command != RunCommand::Resume {
        // A rollback undoes what was done, even if the file was edited since.
        return Ok((load_recorded(recorded)?, header));
    }
    let runbook = load_for_resume(recorded, state, options.accept_changed_runbook, target)?;
    check_range(&runbook, &options.range, Some(state))?;
    check_kind(&runbook, &load_recorded(recorded)?)?;
    let plan = ExecutionPlan::new(&runbook.runbook);
    check_max_outage(&plan, state, options, target)?;
    check_reseed_flags(&runbook, options)?;
    Ok((runbook, header))
}

/// Refuses an edited runbook that has become one of another kind.
fn check_kind(runbook: &Loaded, recorded: &Loaded) -> Result<()> {
    let [now, before] = [runbook, recorded].map(|it| operation::of(&it.runbook).profile());
    if now == before {
        return Ok(());
    }
    let why = format!(
        "the edited runbook {}, and this run of `baoctl {}` {}",
        now.purpose, before.command.name, before.purpose
    );
    Err(CommandError::new(Exit::Usage, why).hint("undo the edit, or roll this run back first"))
}

//! Starts and reopens runs: checks first, then the locks, then the journal.

use std::sync::Arc;

use super::chain::{Chain, ChainRun, Choice, Purpose};
use super::chain_guard::{
    check_is_current, check_new_run, check_others_have_ended, check_selected,
};
use super::cluster_lock::ClusterLock;
use super::failure::describe_failure;
use super::guard::{
    check_command, check_journal_unlocked, check_max_outage, check_range, check_reseed_flags,
    check_target, copied_run, find_copied_run, journal_error, lock_run_dir,
};
use super::runbook::{check_approvals, load_for_resume, load_recorded, move_file};
use super::{
    CommandError, Exit, OpenTarget, OrExit, Result, RunCommand, RunIo, RunOptions, RunSession,
    last_keys,
};
use crate::ui;
use baoctl_actions::operation::{self, RunKind, command_of};
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::check_facts;
use baoctl_core::event::{AutoApprove, Fanout};
use baoctl_core::journal::{self, Header, Journal, State};
use baoctl_core::model::Mode;
use baoctl_engine::Interrupt;

impl RunSession {
    /// Starts a new run: checks and locks the target, then creates the journal. A dry run only gets the checks.
    pub async fn start(
        target: OpenTarget,
        runbook: Loaded,
        mode: Mode,
        options: RunOptions,
    ) -> Result<Self> {
        Self::check_hooks(&runbook, &target)?;
        check_approvals(&runbook, &options)?;
        copied_run(&target)?;
        Box::pin(super::check_journal_is_not_lost(&target)).await?;
        let mut chain = Chain::of(&target).await?;
        check_chain_unlocked(&target, &chain)?;
        let profile = operation::of(&runbook.runbook).profile();
        let is_repair = profile.is_started_by(command_of(RunKind::Repair).name);
        chain.waiting = chain
            .summarize()
            .waiting
            .filter(|_| is_repair)
            .map(|it| it.id);
        match journal::read(&target.journal) {
            Ok(_) | Err(journal::Error::Missing(_) | journal::Error::Empty(_)) => {}
            Err(error) => return Err(target.error(Exit::Preflight, error, &["status"])),
        }
        // A run in the cluster may have a process, which its lock tells.
        let unfinished = chain.find_unfinished();
        if mode == Mode::DryRun || unfinished.is_some_and(|it| it.newer_copy.is_none()) {
            check_others_have_ended(&target, &chain)?;
        }
        check_new_run(&target, &chain, profile, &options).await?;
        let mut session = Self::new(target, runbook, mode, options);
        (session.run, session.chain) = (chain.next_id(), chain);
        Box::pin(session.replace_refused_token()).await;
        if is_repair {
            Box::pin(session.add_history()).await;
        }
        let replaced = session
            .describe_replaced()
            .filter(|_| session.chain.waiting.is_none());
        if mode != Mode::DryRun {
            if replaced.is_some() {
                session.check_requirements().await?;
            }
            session.lock_for_start().await?;
        }
        let (chain, inputs) = (&session.chain, &mut session.options.inputs);
        inputs.parent = chain.list_in_force().next_back().map(|it| it.id);
        inputs.earlier_rollbacks = chain.describe_new_run(profile);
        if let Some(replaced) = replaced {
            ui::print_note(&replaced);
        }
        if mode != Mode::DryRun {
            let created = session.create_journal();
            created.map_err(|error| journal_error(&error, &session.target))?;
            if let Some(snapshot) = &session.options.inputs.snapshot {
                session.chain.copy_back(&snapshot.path)?;
            }
        }
        session.replicator = session.cluster_lock.as_ref().map(ClusterLock::replicator);
        Ok(session)
    }

    /// Takes the locks, and checks the chain again: another run may have started meanwhile.
    async fn lock_for_start(&mut self) -> Result<()> {
        let (target, chain) = (&self.target, &mut self.chain);
        self.run_dir_lock = Some(lock_run_dir(target)?);
        chain.repair().map_err(|it| journal_error(&it, target))?;
        self.run = chain.next_id();
        self.cluster_lock = ClusterLock::acquire(target, chain, self.run).await?;
        check_others_have_ended(target, chain)?;
        chain.import().map_err(|it| journal_error(&it, target))?;
        chain.close_others(&target.platform.target());
        Ok(())
    }

    /// Says what this run does to the one before, if that could still be resumed.
    fn describe_replaced(&self) -> Option<String> {
        let is_open = |it: &&ChainRun| it.is_newest && !it.has_ended() && it.newer_copy.is_none();
        let run = self.chain.runs.last().filter(is_open)?;
        let step = &run.state.spans().iter().rfind(|it| it.ok)?.action.step;
        let archive = self.chain.link_of(run.id);
        let archive = archive.display();
        let run = format!("run {} of `{}` reached step {step}", run.id, run.runbook());
        Some(if self.mode == Mode::DryRun {
            let resume = self.target.command("resume");
            format!("{run}; `{resume}` continues it. A new run archives its journal as {archive}")
        } else {
            format!("{run}; its journal is archived as {archive}")
        })
    }

    /// Refuses a run whose actions lack a requirement, for example a program.
    ///
    /// It is called before the run replaces one that could be resumed.
    async fn check_requirements(&self) -> Result<()> {
        let plan = self.create_plan();
        let engine = self.create_engine(
            &plan,
            &RunIo {
                observer: Arc::new(Fanout::default()),
                operator: Arc::new(AutoApprove),
                interrupt: Interrupt::default(),
            },
        );
        let ready = engine.check_requirements().await;
        ready.map(drop).map_err(|error| {
            let (failure, exit) = describe_failure(self, &engine, None, &error);
            CommandError::new(exit, failure.message).hints(failure.next)
        })
    }

    /// Reopens the target's run to resume it, roll it back or clean up after it.
    ///
    /// `from_cluster` takes the run over from another machine, by the journal copy in the cluster.
    pub async fn open(
        target: OpenTarget,
        command: RunCommand,
        options: RunOptions,
        from_cluster: bool,
    ) -> Result<Self> {
        let mut chain = Chain::of(&target).await?;
        chain.select(&Choice::default()).or_exit(Exit::Usage, &[])?;
        Self::open_selected((target, chain), command, options, from_cluster).await
    }

    /// Reopens the selected run of a chain.
    pub(crate) async fn open_selected(
        (mut target, mut chain): (OpenTarget, Chain),
        command: RunCommand,
        mut options: RunOptions,
        from_cluster: bool,
    ) -> Result<Self> {
        check_chain_unlocked(&target, &chain)?;
        let run_dir = lock_run_dir(&target)?;
        Box::pin(super::check_journal_is_not_lost(&target)).await?;
        chain.repair().map_err(|it| journal_error(&it, &target))?;
        // Only a flag changes the decision of an earlier process.
        if matches!(&command, RunCommand::RollBack(it) if !it.lose_writes && it.export.is_none())
            && chain.selected().is_some_and(|it| it.state.keeps_writes())
        {
            chain.keep.get_or_insert_default();
        }
        let mut cluster = None;
        if from_cluster {
            // The other process keeps the run if this command cannot continue it.
            let copied = find_copied_run(&target, &chain)?;
            check_selected(&target, &chain, &command)?;
            choose_runbook((&target, &chain), &copied.state, &command, &options)?;
            let run = copied.id;
            cluster = Some(ClusterLock::take_over(&target, &mut chain, run, options.yes).await?);
        } else {
            check_is_current(&target, &chain, &command)?;
            check_selected(&target, &chain, &command)?;
        }
        chain.selected_journal().clone_into(&mut target.journal);
        let journal = Journal::open(&target.journal);
        let journal = journal.map_err(|error| journal_error(&error, &target))?;
        let state = journal.state();
        let (runbook, header) = choose_runbook((&target, &chain), state, &command, &options)?;
        let is_dry_run = command.is_dry_run();
        if command.purpose() == Purpose::RollBack && !is_dry_run {
            chain.forget_refused_command();
        }
        last_keys::share(&target.journal, (state, header), &mut options, is_dry_run);
        let has_keys_file = options.inputs.keys_file.is_some();
        options.add_recorded(header, &target)?;
        let run = header.run;
        if cluster.is_none() && !is_dry_run {
            cluster = ClusterLock::acquire(&target, &chain, run).await?;
        }
        let status = target.command("status");
        let session = Self::reopen(target, journal, runbook, command, options);
        let mut session = session.or_exit(Exit::Failed, &[&status])?;
        session.replicator = cluster.as_ref().map(ClusterLock::replicator);
        session.chain = chain;
        session.use_later_keys(has_keys_file);
        session.run_dir_lock = Some(run_dir);
        session.cluster_lock = cluster;
        Ok(session)
    }
}

impl RunCommand {
    /// Returns the use that it makes of a run.
    pub(crate) const fn purpose(&self) -> Purpose {
        match self {
            Self::Resume => Purpose::Continue,
            Self::RollBack(_) => Purpose::RollBack,
            Self::CleanUp { .. } => Purpose::CleanUp,
            Self::Land(_) => Purpose::Land,
        }
    }
}

/// Refuses a target if another process writes to any of its journals.
fn check_chain_unlocked(target: &OpenTarget, chain: &Chain) -> Result<()> {
    let open = chain.runs.iter().filter(|it| !it.is_closed());
    let mut journals = open.map(|it| &it.journal).chain([&chain.journal]);
    journals.try_for_each(|it| check_journal_unlocked(target, it.clone()))
}

/// Returns the runbook to follow, if this command may continue the run, and the run's header.
fn choose_runbook<'a>(
    (target, chain): (&OpenTarget, &Chain),
    state: &'a State,
    command: &RunCommand,
    options: &RunOptions,
) -> Result<(Loaded, &'a Header)> {
    let Some(header) = state.header() else {
        let why = "the journal has no first record";
        return Err(CommandError::new(Exit::Failed, why));
    };
    check_facts(state).map_err(|error| target.error(Exit::Preflight, error, &["status"]))?;
    let servers = chain.find(header.run).and_then(|it| it.target.as_ref());
    check_target(
        target,
        (header, servers.unwrap_or(&header.target)),
        state,
        command,
    )?;
    check_command(command, state, target)?;
    let recorded = &move_file(state.runbook().unwrap_or(&header.runbook), options, target)?;
    if *command != RunCommand::Resume {
        // A rollback undoes what was done, even if the file was edited since.
        return Ok((load_recorded(recorded)?, header));
    }
    let runbook = load_for_resume(recorded, state, options.accept_changed_runbook, target)?;
    check_range(&runbook, &options.range, Some(state))?;
    check_approvals(&runbook, options)?;
    check_kind(&runbook, &load_recorded(recorded)?)?;
    let plan = crate::plan::of_runbook(&runbook.runbook);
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
    Exit::Usage.refuse(why, "undo the edit, or roll this run back first")
}

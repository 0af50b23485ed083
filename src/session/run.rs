//! A run of a runbook on a target: its options, journal and engine.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use jiff::SignedDuration;
use uuid::Uuid;

use super::cluster_lock::ClusterLock;
use super::hints::WholeCommands;
use super::{Chain, CleanupOptions, OpenTarget};
use crate::rollback::ClusterSafeguards;
use baoctl_actions::operation;
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::{Context, Keys, Marker, RunInputs};
use baoctl_core::event::{Fanout, Observer, Operator};
use baoctl_core::journal::{self, Header, Journal, Record, RunbookText, State};
use baoctl_core::model::{Mode, RemoteCaller};
use baoctl_engine::{
    Engine, ExecutionPlan, GivenAnswers, Interrupt, JournalReplicator, RollbackOptions, RunOutcome,
    SharedJournal, StepRange, lock_journal,
};

/// Options of a run, as the operator gave them to this process.
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct RunOptions {
    /// The options that the journal records, and that actions see.
    pub inputs: RunInputs,
    /// Steps to run.
    pub range: StepRange,
    /// The longest outage that the operator accepts.
    pub max_outage: Option<Duration>,
    /// True if a failure in the outage stops a run without a terminal, instead of rolling it back.
    pub no_rollback: bool,
    /// Keys that only this process has, used instead of a file or the release's Secret.
    pub keys: Option<Keys>,
    /// The token of the operator's shell, for keys that have none.
    pub cli_token: Option<baoctl_bao::CliToken>,
    /// Continue without the `sops` file that the run was started with.
    pub no_sops_file: bool,
    /// Continue with a runbook that was edited after the run started.
    pub accept_changed_runbook: bool,
    /// The new place of the runbook's file.
    pub moved_runbook: Option<PathBuf>,
    /// Answers for programs and pauses.
    pub answers: GivenAnswers,
    /// Answers questions about changes that can be rolled back.
    pub yes: bool,
    /// Answers questions about outages, by the name of the namespace.
    pub confirm_outage: Option<String>,
}

/// A command for a run that has a journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunCommand {
    /// Run the remaining steps.
    Resume,
    /// Return to the old storage.
    RollBack(RollbackOptions),
    /// Remove the leftovers of the run.
    CleanUp {
        /// List the leftovers only.
        dry_run: bool,
        /// The least time since the end of the run.
        grace: SignedDuration,
    },
    /// Return the release to Flux or Argo CD, and watch it for this time.
    Land(Duration),
}

impl RunCommand {
    /// True if the command changes nothing.
    pub const fn is_dry_run(&self) -> bool {
        matches!(
            self,
            Self::RollBack(RollbackOptions { dry_run: true, .. })
                | Self::CleanUp { dry_run: true, .. }
        )
    }
}

/// Listener, operator and signals of a run.
#[derive(Clone)]
pub struct RunIo {
    /// Gets every event.
    pub observer: Arc<dyn Observer>,
    /// Answers questions.
    pub operator: Arc<dyn Operator>,
    /// Stops the run.
    pub interrupt: Interrupt,
}

/// A run of a runbook on a target. Without a journal it can only observe.
pub struct RunSession {
    /// The target.
    pub target: OpenTarget,
    /// The runbook.
    pub runbook: Loaded,
    /// The command to carry out.
    pub command: RunCommand,
    /// Options of this process.
    pub options: RunOptions,
    /// Kind of run.
    pub mode: Mode,
    /// Id of the run.
    pub run: Uuid,
    /// The journal; `None` in a dry run.
    pub journal: Option<SharedJournal>,
    /// Copies the journal to the cluster during the run.
    pub replicator: Option<JournalReplicator>,
    /// True if an earlier process started the run.
    pub(super) is_resumed: bool,
    /// The locks that the run holds on its target until it ends.
    pub(super) run_dir_lock: Option<std::fs::File>,
    pub(super) cluster_lock: Option<ClusterLock>,
    /// The runs of the target when this process got the locks.
    pub(super) chain: Chain,
    pub(crate) cleanup: CleanupOptions,
}

impl RunSession {
    /// Creates a new run that has no journal yet.
    pub fn new(target: OpenTarget, runbook: Loaded, mode: Mode, mut options: RunOptions) -> Self {
        options.inputs = target.inputs.clone().or(options.inputs);
        Self {
            target,
            runbook,
            command: RunCommand::Resume,
            options,
            mode,
            run: Uuid::now_v7(),
            journal: None,
            replicator: None,
            is_resumed: false,
            run_dir_lock: None,
            cluster_lock: None,
            chain: Chain::default(),
            cleanup: CleanupOptions::default(),
        }
    }

    /// Creates the journal. From now on the run may act.
    pub fn create_journal(&mut self) -> journal::Result<()> {
        let platform = &self.target.platform;
        let inputs = &mut self.options.inputs;
        inputs.operation = RemoteCaller::find().and_then(|it| it.operation);
        inputs.refused_token = self
            .options
            .cli_token
            .as_ref()
            .and_then(|it| it.replaces.clone());
        let header = Header {
            format: journal::FORMAT,
            baoctl: crate::VERSION.to_owned(),
            run: self.run,
            mode: self.mode,
            runbook: RunbookText::from(&self.runbook),
            target: platform.target(),
            server: platform.address(),
            inputs: inputs.write(),
            max_outage_ms: self.options.max_outage.map(journal::millis),
        };
        let path = &self.target.journal;
        let journal = if self.chain.runs.is_empty() {
            Journal::create(path, header)?
        } else if self.chain.waiting.is_some() {
            let create = |next: &std::path::Path| Journal::create(next, header).map(drop);
            self.target.journal = self.chain.nest(self.run, create)?;
            Journal::open(&self.target.journal)?
        } else {
            self.chain
                .push(|next| Journal::create(next, header).map(drop))?;
            Journal::open(path)?
        };
        self.journal = Some(Arc::new(Mutex::new(journal)));
        Ok(())
    }

    /// Continues the run of a journal, by its own runbook or an edited one.
    ///
    /// A resumed run records that here. A rollback or a cleanup records itself after the operator agreed to it.
    pub fn reopen(
        target: OpenTarget,
        mut journal: Journal,
        runbook: Loaded,
        command: RunCommand,
        options: RunOptions,
    ) -> journal::Result<Self> {
        let mut session = Self::new(target, runbook, Mode::Live, options);
        if let Some(header) = journal.state().header() {
            (session.run, session.mode) = (header.run, header.mode);
        }
        if command == RunCommand::Resume {
            let recorded = journal.state().runbook();
            let is_edited = recorded.is_some_and(|text| {
                (&text.sha256, &text.file) != (&session.runbook.sha256, &session.runbook.file)
            });
            let edited = is_edited.then(|| RunbookText::from(&session.runbook));
            journal.append(Record::resumed(
                crate::VERSION,
                edited,
                session.options.max_outage,
                false,
            ))?;
        }
        session.command = command;
        session.is_resumed = true;
        session.journal = Some(Arc::new(Mutex::new(journal)));
        Ok(session)
    }

    /// Creates the context for the actions and checks of the run.
    pub(crate) fn create_context(&self, observer: Arc<dyn Observer>) -> Context {
        let (options, platform) = (&self.options, self.target.platform.clone());
        let observer = Arc::new(WholeCommands(observer, self.target.flags.clone()));
        let ctx = Context {
            inputs: Box::new(RunInputs {
                keys_file: self.target.find_keys_file(options),
                ..options.inputs.clone()
            }),
            keys_given: options.keys.clone(),
            cli_token: options.cli_token.clone(),
            directory: self.runbook.directory(),
            marker: self.marker(),

            source: self.target.source.clone(),
            ..Context::new(platform, observer, self.run, self.count_voters())
        };
        operation::inform(&self.runbook.runbook, ctx)
    }

    /// Creates the function that records marks of actions in the journal.
    fn marker(&self) -> Marker {
        let Some(journal) = self.journal.clone() else {
            return Arc::new(|_| Ok(()));
        };
        Arc::new(move |mark| {
            let recorded = lock_journal(&journal).append(Record::Mark { mark });
            recorded.map(drop).map_err(|error| error.to_string())
        })
    }

    /// Creates the plan of the command.
    pub fn create_plan(&self) -> ExecutionPlan {
        let plan = match self.command {
            RunCommand::CleanUp { .. } => self.plan_cleanup(),
            RunCommand::Land(watch) => crate::plan::of_landing(&self.runbook.runbook, watch),
            _ => crate::plan::of_runbook(&self.runbook.runbook),
        };
        plan.fit_to(&self.create_context(Arc::new(Fanout::default())))
    }

    /// Creates the engine of this process.
    pub fn create_engine<'plan>(&self, plan: &'plan ExecutionPlan, io: &RunIo) -> Engine<'plan> {
        let ctx = self.create_context(io.observer.clone());
        Engine {
            plan,
            range: self.options.range.clone(),
            observer: ctx.observer.clone(),
            ctx,
            journal: self.journal.clone(),
            replicator: self.replicator.clone(),
            safeguards: &ClusterSafeguards,
            operator: io.operator.clone(),
            answers: self.options.answers.clone(),
            interrupt: io.interrupt.clone(),
            confirmation_name: self.target.platform.target().namespace,
            version: crate::VERSION,
        }
    }

    /// Returns the plan of the runbook. The engine of a cleanup or a landing has another one.
    pub(super) fn plan_of_run(&self, engine: &Engine<'_>) -> ExecutionPlan {
        crate::plan::of_runbook(&self.runbook.runbook).fit_to(&engine.ctx)
    }

    /// Carries out the command.
    pub async fn carry_out(&self, engine: &mut Engine<'_>) -> baoctl_engine::Result<RunOutcome> {
        match &self.command {
            RunCommand::Resume => engine.run().await,
            RunCommand::RollBack(options) => Box::pin(self.roll_back(engine, options)).await,
            RunCommand::CleanUp { dry_run, .. } => engine.clean_up(*dry_run).await,
            RunCommand::Land(_) => engine.land().await,
        }
    }

    /// Returns the journal's state, if there is a journal.
    pub(super) fn state(&self) -> Option<Arc<State>> {
        Some(lock_journal(self.journal.as_ref()?).snapshot())
    }

    /// Reads the journal's state; the default without a journal.
    pub(super) fn read_state<T: Default>(&self, read: impl FnOnce(&State) -> T) -> T {
        self.state().map_or_else(T::default, |state| read(&state))
    }
}

//! Flags of the commands that start or reopen a run, and the run itself.

mod flags;
mod plain;
mod unseal;

use self::flags::RunArgs;
pub(super) use self::plain::PlainArgs;
use self::unseal::unseal_only;
use super::args::{
    OutputArgs, RepositoryArgs, RunbookArgs, StepArgs, add_cluster_id, parse_voters,
};
use super::backup::resume_schedule;
use super::command_line::print_command;
use super::interview::KeysNeed;
use super::offline::{OfflineWork, check_resume, prepare_migration};
use super::reads::choose_reads;
use super::target::{PlatformKind, TargetArgs};
use crate::attach::Host;
use crate::session::{
    CleanupOptions, CommandError, Exit, OpenTarget, OrExit, Result, RunCommand, RunOptions,
    RunSession, blocks_new_run, check_range, load_runbook_of, show_error,
};
use baoctl_actions::operation::{RunKind, command_of};
use baoctl_checks::context::{Request, RunInputs};
use baoctl_core::journal::State;
use baoctl_core::model::Mode;
use baoctl_engine::StepRange;
use baoctl_platform::standbys::{CONSISTENT_READS, STANDBY_READS};
use baoctl_platform::stores::offline::FILE_ASIDE;

/// The commands that change a cluster on Raft as it is.
pub(super) const ON_RAFT: [&str; 5] = [
    "repair",
    "restart",
    "migrate-seal",
    "rotate-keys",
    "upgrade",
];

/// Flags of every command that starts a run.
#[derive(Debug, clap::Args)]
pub struct StartArgs {
    #[command(flatten)]
    pub(super) target: TargetArgs,
    #[command(flatten)]
    pub(super) runbook: RunbookArgs,
    /// True for `repair --only-unseal`.
    #[arg(skip)]
    pub(super) only_unseals: bool,
    /// Print each call and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    steps: StepArgs,
    #[command(flatten)]
    run: RunArgs,
}

impl StartArgs {
    /// Returns the output, unless it is a dry run.
    pub(super) fn live_output(&self) -> Option<OutputArgs> {
        (!self.dry_run).then(|| self.run.output.clone())
    }

    /// Starts a migration. With `--config` it continues one that is unfinished, and skips one that is done.
    pub(super) async fn start_migration(self, kind: RunKind, mut own: RunInputs) -> Result<Exit> {
        let (output, given_up) = (&self.run.output, own.given_up_storage.clone());
        self.run.keys.show_in_commands()?;
        // Those files are out of the way before the run starts.
        own.given_up_storage.take_if(|it| it == FILE_ASIDE);
        match Box::pin(prepare_migration(
            &self.target,
            output,
            given_up,
            self.dry_run,
        ))
        .await?
        {
            OfflineWork::Nothing => Ok(Exit::Done),
            OfflineWork::Resume if !self.dry_run => {
                let options = RunOptions {
                    range: self.steps.range(),
                    answers: self.steps.answers(),
                    ..RunOptions::default()
                };
                let run = ReopenArgs {
                    target: self.target,
                    from_cluster: false,
                    run: self.run,
                };
                run.reopen(RunCommand::Resume, options).await
            }
            OfflineWork::Start | OfflineWork::Resume => self.start(kind, own).await,
        }
    }

    /// Names the server of this machine. Refuses flags of a release on Kubernetes.
    pub(super) fn on_host(mut self) -> Result<Self> {
        if self.target.kind() == PlatformKind::Kubernetes {
            let why = "a release on Kubernetes gets members by its number of replicas";
            return Err(CommandError::new(Exit::Usage, why));
        }
        self.target.platform = Some(PlatformKind::Host);
        Ok(self)
    }

    /// Starts a run of this kind and runs it to its end. `own` has the inputs of the command itself.
    pub(super) async fn start(self, kind: RunKind, own: RunInputs) -> Result<Exit> {
        // A run is large, and so is a future that holds one.
        Box::pin(self.start_with(kind, |_| Ok(own))).await
    }

    /// Starts a run that changes a cluster on Raft. It has as many voters as the release has members.
    pub(super) async fn start_request(
        mut self,
        kind: RunKind,
        repository: RepositoryArgs,
        own: RunInputs,
        request: impl AsyncFnOnce(&OpenTarget) -> Result<Request>,
    ) -> Result<Exit> {
        let target = self.count_members(command_of(kind).name).await?;
        let own = RunInputs {
            request: Some(request(&target).await?),
            repository: repository.source()?,
            ..own
        };
        drop(target);
        self.start(kind, own).await
    }

    /// Gives the run as many voters as the release has members. Returns the target to observe.
    pub(super) async fn count_members(&mut self, command: &str) -> Result<OpenTarget> {
        if self.steps.max_outage.is_some() {
            let why = format!("`baoctl {command}` has no outage that --max-outage could limit");
            return Exit::Usage.refuse(why, "the same command without it");
        }
        let gives_up = self.runbook.standby_reads && command != command_of(RunKind::Upgrade).name;
        if self.runbook.consistent_reads || gives_up {
            let flag = if gives_up {
                STANDBY_READS
            } else {
                CONSISTENT_READS
            };
            let why = format!("`baoctl {command}` keeps the reads as they are: leave out --{flag}");
            return Exit::Usage.refuse(why, "baoctl docs consistent-reads");
        }
        let (target, chain) = Box::pin(self.target.open_with(true, blocks_new_run, None)).await?;
        let status = target.command("status");
        let members = Box::pin(target.count_members(&chain)).await;
        let members = members.or_exit(Exit::Failed, &[&status])?;
        let voters = parse_voters(&members.to_string())
            .map_err(|why| format!("the release has {members} members, and {why}"));
        self.runbook.voters = Some(voters.or_exit(Exit::Preflight, &[&status])?);
        Ok(target)
    }

    /// Starts a run with inputs that depend on the target.
    pub(super) async fn start_with(
        mut self,
        kind: RunKind,
        own: impl FnOnce(&OpenTarget) -> Result<RunInputs>,
    ) -> Result<Exit> {
        let command = command_of(kind);
        if let (Some(next), PlatformKind::Host) = (command.on_host, self.target.kind()) {
            let why = format!("`baoctl {}` works on Kubernetes only", command.name);
            return Exit::Usage.refuse(why, next);
        }
        let is_named = self.runbook.runbook.is_some();
        self.runbook
            .split_extension(command.kind, self.target.kind())?;
        let named = self.runbook.runbook.as_deref();
        let named = self.target.runbook(command.kind, named);
        let runbook = self
            .runbook
            .set_voters(load_runbook_of(command.kind, named)?)?;
        let range = self.steps.range();
        check_range(&runbook, &range, None)?;
        // A wrong hook is refused before the first question.
        let runbook = self.runbook.extend(runbook)?;
        let members = runbook.runbook.replicas;
        let opened = self
            .target
            .open_with(self.dry_run, blocks_new_run, Some(members));
        let (mut target, chain) = opened.await?;
        let is_repair = kind == RunKind::Repair;
        let interrupts = is_repair && chain.summarize().waiting.is_some();
        if interrupts {
            target.inputs.vault = None;
        }
        let mut own = own(&target)?;
        let has_own_flags = own != RunInputs::default();
        own.snapshot = add_cluster_id(own.snapshot, (&target, &chain));
        let own = RunOptions {
            range,
            max_outage: self.steps.max_outage,
            no_rollback: self.steps.no_rollback,
            answers: self.steps.answers(),
            ..self.runbook.add_to(own).into()
        };
        // The run refuses to start beside an unfinished one, whatever the answers are.
        let is_free = chain.find_unfinished().is_none();
        let need = if is_free || interrupts {
            KeysNeed::OfServer
        } else {
            KeysNeed::None
        };
        let mut options = self.run.options(&target, own, need).await?;
        if !ON_RAFT.contains(&command.name) && kind != RunKind::Overwrite {
            let wanted = self.runbook.describe_cluster(&runbook);
            Box::pin(choose_reads(&target, &chain, wanted, &mut options.inputs)).await?;
        }
        print_command();
        let is_plain = !has_own_flags && !is_named && options.range == StepRange::default();
        let may_unseal = is_repair && is_plain && !self.run.output.json;
        if !self.dry_run
            && (may_unseal || self.only_unseals)
            && let Some(exit) =
                Box::pin(unseal_only(&target, &chain, &options, self.only_unseals)).await?
        {
            return Ok(exit);
        }
        let mode = if self.dry_run {
            Mode::DryRun
        } else {
            Mode::Live
        };
        let session = RunSession::start(target, runbook, mode, options).await?;
        let output = self.run.output;
        Box::pin(output.host(async |host| Ok(session.run(host).await))).await
    }
}

/// Flags of every command that reopens a run.
#[derive(Debug, clap::Args)]
pub struct ReopenArgs {
    #[command(flatten)]
    pub(super) target: TargetArgs,
    /// Take over a run that was started on another machine, with the journal copy in the Kubernetes cluster
    #[arg(long)]
    from_cluster: bool,
    #[command(flatten)]
    run: RunArgs,
}

impl ReopenArgs {
    /// Returns the output, unless it is a dry run.
    pub(super) fn live_output(&self, dry_run: bool) -> Option<OutputArgs> {
        (!dry_run).then(|| self.run.output.clone())
    }

    /// Returns the output.
    pub(super) const fn output(&self) -> &OutputArgs {
        &self.run.output
    }

    /// Reopens the run and carries out the command. `own` has the options of the command itself.
    pub(super) async fn reopen(self, command: RunCommand, own: RunOptions) -> Result<Exit> {
        Box::pin(self.reopen_each(command, own, CleanupOptions::default(), &[])).await
    }

    /// Carries out the command on the chosen run, then on each of the `others`, until one fails.
    pub(super) async fn reopen_each(
        mut self,
        command: RunCommand,
        own: RunOptions,
        cleanup: CleanupOptions,
        others: &[String],
    ) -> Result<Exit> {
        self.target.choice.purpose = command.purpose();
        let (is_resumed, is_dry_run) = (command == RunCommand::Resume, command.is_dry_run());
        let continues = |state: &State| !is_resumed || state.ended_at().is_none();
        let found = self.target.open_run(is_dry_run, continues).await?;
        if is_resumed && found.1.has_open_schedule() {
            let options = self.run.options(&found.0, own, KeysNeed::None).await?;
            let resume = async |host: &Host| resume_schedule(found.0, options, host).await;
            return Box::pin(self.run.output.host(resume)).await;
        }
        if is_resumed {
            Box::pin(check_resume(&self.target, &self.run.output)).await?;
        }
        let has_ended = found.0.state().is_some_and(|it| it.ended_at().is_some());
        let need = match command {
            RunCommand::Land(_) => KeysNeed::None,
            RunCommand::Resume if has_ended => KeysNeed::None,
            _ => KeysNeed::OfRun,
        };
        let options = self.run.options(&found.0, own, need).await?;
        if !matches!(command, RunCommand::Land(_)) {
            print_command();
        }
        let open = async |found, from_cluster| -> Result<RunSession> {
            let opened =
                RunSession::open_selected(found, command.clone(), options.clone(), from_cluster);
            let mut session = Box::pin(opened).await?;
            session.cleanup = cleanup;
            session.options.show_in_commands();
            Ok(session)
        };
        let session = open(found, self.from_cluster).await?;
        let mut target = self.target.clone();
        let run_all = async |host: &Host| {
            let mut exit = Box::pin(session.run(host)).await;
            for name in others {
                if exit != Exit::Done {
                    break;
                }
                target.choice.name = Some(name.clone());
                let next =
                    async { open(target.open_run(is_dry_run, continues).await?, false).await };
                exit = match next.await {
                    Ok(session) => Box::pin(session.run_connected(host)).await,
                    Err(error) => show_error(host, error),
                };
            }
            Ok(exit)
        };
        self.run.output.host(run_all).await
    }
}

//! Flags that several commands share.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;

use super::paths::{absolute, check_readable};
use super::reads::WantedCluster;
use crate::attach::{self, Host, Viewer};
use crate::session::{Chain, CommandError, Exit, OpenTarget, OrExit, Result, load_runbook};
use crate::ui::{self, Clock, Output};
use baoctl_actions::operation::{RunKind, command_of, kind_of};
use baoctl_actions::runbook::{Extension, Loaded};
use baoctl_checks::context::{JOIN_CLUSTER, RepositorySource, RunInputs, SnapshotSource, Source};
use baoctl_engine::{GivenAnswers, StepRange, fact};
use baoctl_storage::input::Preference;

/// Prints a document that may be saved in a file: a cut-off one is an error.
pub(super) fn print_document(text: &str) -> Result<Exit> {
    let printed = ui::print_text(text).context("cannot write the output");
    printed.or_exit(Exit::Failed, &["the same command with another output file"])?;
    Ok(Exit::Done)
}

/// Form of the output.
#[derive(Debug, Clone, Args)]
pub struct OutputArgs {
    /// Print one JSON object per line instead of text
    #[arg(long)]
    pub(super) json: bool,
    /// Print only failures and the summary
    #[arg(short, long, conflicts_with = "verbose")]
    pub(super) quiet: bool,
    /// Print each call and more details
    #[arg(short, long, action = clap::ArgAction::Count)]
    verbose: u8,
}

impl OutputArgs {
    /// Opens the output.
    pub(super) fn open(&self) -> Output {
        self.open_with(ui::system_clock())
    }

    /// Opens an output that also lists the checks that pass, unless it is quiet.
    pub(super) fn open_in_detail(&self) -> Output {
        let verbose = (!self.quiet).into();
        Output::detect(self.json, self.quiet, verbose, ui::system_clock())
    }

    fn open_with(&self, clock: Clock) -> Output {
        let command = std::env::args_os().nth(1).unwrap_or_default();
        Output::detect(self.json, self.quiet, self.verbose, clock)
            .with_command(&command.to_string_lossy())
    }

    /// Opens the output of a run of another process.
    pub(super) fn viewer(&self) -> Viewer {
        Viewer::new(|clock| self.open_with(clock))
    }

    /// Does the work of a run, and shows it in this process or at the terminal that started it.
    pub(super) async fn host(&self, run: impl AsyncFnOnce(&Host) -> Result<Exit>) -> Result<Exit> {
        let host = if attach::is_run_process() {
            Host::at_terminal(attach::first_terminal()?)?
        } else {
            Host::in_process(self.viewer())
        };
        let result = run(&host).await;
        host.finish(result.as_ref().ok().map(|exit| exit.code()));
        result
    }
}

/// The runbook to follow, and the cluster that it makes.
#[derive(Debug, Clone, Default, Args)]
pub struct RunbookArgs {
    /// Follow another runbook: a name that `baoctl runbook list` prints, or a file with your own steps
    #[arg(long, value_name = "NAME|FILE")]
    pub(super) runbook: Option<String>,
    /// Add the hooks of that file to this built-in runbook, whatever its `extends` says
    #[arg(long, value_name = "NAME", requires = "runbook")]
    pub(super) extends: Option<String>,
    /// The hooks of that file, if it has no steps.
    #[arg(skip)]
    pub(super) extension: Option<Box<Extension>>,
    /// Members of the cluster afterwards: 1, 3 or 5 [default: as the runbook says, 3]. A single one has no failover: clients
    /// wait while it restarts
    #[arg(long, value_name = "N", value_parser = parse_voters)]
    pub(super) voters: Option<u32>,
    /// Let standbys answer reads, which relieves the leader. Right after a write, clients may then get 404 or the old value.
    /// See `baoctl docs consistent-reads`
    #[arg(long)]
    pub(super) standby_reads: bool,
    /// Let clients read their own writes, which is the default
    #[arg(long, hide = true, conflicts_with = "standby_reads")]
    pub(super) consistent_reads: bool,
    /// Move or restore the data although the release declares no audit device, and the source has some
    #[arg(long)]
    lose_audit: bool,
    /// Continue although this check finds a risk, or cannot be made. Its message says what you must then do yourself
    #[arg(long, value_name = "CHECK", value_delimiter = ',')]
    accept: Vec<String>,
}

impl RunbookArgs {
    /// Returns the flags that only name this file.
    pub(super) fn of_file(file: String) -> Self {
        Self {
            runbook: Some(file),
            ..Self::default()
        }
    }

    /// Adds the flags that give something up to the inputs of a run.
    pub(super) fn add_to(&self, inputs: RunInputs) -> RunInputs {
        RunInputs {
            allows_standby_reads: self.standby_reads,
            loses_audit: self.lose_audit,
            accepted: self.accept.clone(),
            ..inputs
        }
    }

    /// Returns the cluster that this runbook makes with these flags.
    pub(super) fn describe_cluster(&self, loaded: &Loaded) -> WantedCluster {
        let plan = crate::plan::of_runbook(&loaded.runbook);
        WantedCluster {
            members: loaded.runbook.replicas,
            joins: plan.has(JOIN_CLUSTER),
            allows_standby_reads: self.standby_reads,
        }
    }

    /// Sets the number of voters of the loaded runbook, if there is one.
    pub(super) fn set_voters(&self, loaded: Loaded) -> Result<Loaded> {
        let Some(voters) = self.voters else {
            return Ok(loaded);
        };
        loaded.with_voters(voters).map_err(|error| {
            let name = &loaded.runbook.name;
            let why = format!("the runbook `{name}` is not for --voters {voters}:\n{error}");
            CommandError::new(Exit::Usage, why).hint(
                "the same command without --voters, or with a runbook whose actions name no number",
            )
        })
    }
}

/// The Git repository that gets the change of the release.
#[derive(Debug, Clone, Default, Args)]
pub struct RepositoryArgs {
    /// Checkout of the Git repository that Flux or Argo CD reads. The run checks first that it can change it, and commits the
    /// change to a new branch at its end; see `baoctl land`
    #[arg(long, value_name = "DIR")]
    repo: Option<PathBuf>,
    /// Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod
    #[arg(long, value_name = "DIR", requires = "repo")]
    cluster_dir: Option<PathBuf>,
}

impl RepositoryArgs {
    /// Returns the repository, if one is named.
    pub(super) fn source(self) -> Result<Option<RepositorySource>> {
        let path = absolute("--repo", self.repo.as_deref())?;
        Ok(path.map(|path| RepositorySource {
            branch: baoctl_gitops::current_branch(&path),
            path,
            cluster: self.cluster_dir,
        }))
    }
}

/// Parses a number of voters. An even one survives no more failures than one voter less.
pub(super) fn parse_voters(given: &str) -> std::result::Result<u32, String> {
    let voters = given.parse().ok().filter(|it| [1, 3, 5].contains(it));
    voters.ok_or_else(|| "a cluster has 1, 3 or 5 voters".to_owned())
}

/// Steps to run, and the limit of the outage.
#[derive(Debug, Clone, Default, Args)]
pub struct StepArgs {
    /// First step to run, if those before it are done. `baoctl runbook show` prints the steps
    #[arg(long, value_name = "STEP")]
    from: Option<String>,
    /// Last step to run
    #[arg(long, value_name = "STEP")]
    until: Option<String>,
    /// Limit of the outage, for example 60s. baoctl does not start an outage whose estimate exceeds it. If clients are still down
    /// after that time, it rolls back, and they wait for that too
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub(super) max_outage: Option<Duration>,
    /// Without a terminal, stop after a failure in the outage and leave clients waiting, instead of rolling back
    #[arg(long, conflicts_with = "max_outage", hide_short_help = true)]
    pub(super) no_rollback: bool,
    /// Answer yes to the pause with this name in your runbook
    #[arg(long, value_name = "NAME")]
    approve: Vec<String>,
    /// Record this person as the one who has approved, beside the user of this process
    #[arg(long, value_name = "WHO", requires = "approve")]
    approver: Option<String>,
}

impl StepArgs {
    /// Returns the answers to named pauses.
    pub(super) fn answers(&self) -> GivenAnswers {
        GivenAnswers {
            skips: false,
            approved: self.approve.clone(),
            approver: self.approver.clone(),
        }
    }

    /// Returns the steps to run.
    pub(super) fn range(&self) -> StepRange {
        StepRange {
            from: self.from.clone(),
            until: self.until.clone(),
        }
    }
}

/// Parses a time like `90s`, `2m` or `1m 30s`.
pub(super) fn parse_duration(given: &str) -> std::result::Result<Duration, String> {
    let parsed = given.parse::<jiff::SignedDuration>().ok();
    let parsed = parsed.and_then(|parsed| Duration::try_from(parsed).ok());
    parsed.ok_or_else(|| "write a time as 90s, 2m or 1m 30s".to_owned())
}

/// Flags of commands that try a snapshot instead of a server's data.
#[derive(Debug, Clone, Default, Args)]
pub struct SnapshotArgs {
    /// Use this Raft snapshot instead of a server's data, in any form that `restore` takes
    #[arg(long, value_name = "FILE")]
    pub(super) from_snapshot: Option<PathBuf>,
    /// Id of the cluster that the snapshot must come from, as `bao status` shows it [default: that
    /// of the target's last run]
    #[arg(long, value_name = "ID", requires = "from_snapshot")]
    cluster_id: Option<String>,
}

impl SnapshotArgs {
    /// Returns the operation that the command means without a runbook.
    pub(super) fn kind(&self) -> RunKind {
        let snapshot = self.from_snapshot.as_ref();
        snapshot.map_or(RunKind::Migrate, |_| RunKind::Restore)
    }

    /// Loads the runbook to try. It restores a snapshot exactly if one is given.
    pub(super) fn load_runbook(&self, name_or_file: Option<&str>) -> Result<Loaded> {
        let snapshot = self.from_snapshot.as_ref();
        let loaded = load_runbook(name_or_file.unwrap_or(command_of(self.kind()).runbook))?;
        let name = &loaded.runbook.name;
        let kind = kind_of(&loaded.runbook);
        let command = command_of(kind);
        let (why, next) = match kind {
            RunKind::Restore if snapshot.is_some() => return Ok(loaded),
            RunKind::Migrate | RunKind::Reseed | RunKind::Scale | RunKind::Repair
                if snapshot.is_none() =>
            {
                return Ok(loaded);
            }
            RunKind::Restore => (
                "restores a snapshot: name it with --from-snapshot FILE",
                "the same command with --from-snapshot FILE, or with another runbook",
            ),
            RunKind::Migrate | RunKind::Reseed | RunKind::Scale | RunKind::Repair => (
                "restores no snapshot: leave out --from-snapshot",
                "the same command without --from-snapshot, or with --runbook restore-direct",
            ),
            RunKind::Vault => (
                "moves the data of a HashiCorp Vault",
                "baoctl check --vault RELEASE",
            ),
            RunKind::Join => (
                "needs a cluster on another machine",
                "baoctl join ADDRESS --dry-run",
            ),
            RunKind::MigrateSeal
            | RunKind::RotateKeys
            | RunKind::Upgrade
            | RunKind::Restart
            | RunKind::Overwrite
            | RunKind::Schedule => (
                "needs the arguments of its command",
                &*format!("baoctl {} --dry-run", command.usage()),
            ),
        };
        Exit::Usage.refuse(format!("the runbook `{name}` {why}"), next)
    }

    /// Returns the snapshot for a new run, which keeps that of a pipe.
    pub(super) fn source_in(&self, run_dir: &Path) -> Result<Option<SnapshotSource>> {
        let Some(pipe) = self
            .from_snapshot
            .as_deref()
            .filter(|it| super::paths::is_stream(it))
        else {
            return self.source();
        };
        let kept = super::input::prepare_restore(pipe, Preference::Store, run_dir)?;
        find_snapshot(Some(&kept), self.cluster_id.clone())
    }

    /// Returns the snapshot, if one is named.
    pub(super) fn source(&self) -> Result<Option<SnapshotSource>> {
        find_snapshot(self.from_snapshot.as_deref(), self.cluster_id.clone())
    }
}

/// Returns the snapshot of `--from-snapshot`. Refuses a file that cannot be opened.
pub(super) fn find_snapshot(
    file: Option<&Path>,
    cluster_id: Option<String>,
) -> Result<Option<SnapshotSource>> {
    let Some(file) = file else { return Ok(None) };
    if super::paths::is_stream(file) {
        let why = "--from-snapshot: this command keeps no copy of a pipe. Save it first: `COMMAND > saved.snap`";
        return Exit::Usage.refuse(why, "the same command with --from-snapshot saved.snap");
    }
    let path = check_readable("--from-snapshot", file)?;
    Ok(Some(SnapshotSource { path, cluster_id }))
}

/// Adds the cluster of the target's last run to a snapshot that names none.
pub(super) fn add_cluster_id(
    snapshot: Option<SnapshotSource>,
    (target, chain): (&OpenTarget, &Chain),
) -> Option<SnapshotSource> {
    let last_run = || {
        let state = target.state()?;
        let source = fact::<Source>(&state).map(|source| source.cluster_id);
        // A run that was refused has observed no source, but it has the id from the run before.
        source.or_else(|| RunInputs::of_run(&state).snapshot?.cluster_id)
    };
    let mut snapshot = snapshot?;
    // A repair learns the id only from the cluster that it has repaired.
    let known = || last_run().filter(|it| !it.is_empty());
    let earlier = || chain.summarize().cluster_id;
    snapshot.cluster_id = snapshot.cluster_id.or_else(known).or_else(earlier);
    Some(snapshot)
}

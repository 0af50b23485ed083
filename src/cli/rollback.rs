//! `baoctl rollback`.

use std::path::PathBuf;

use super::paths::{absolute, check_readable};
use super::run::ReopenArgs;
use super::snapshot::read_seal_key;
use super::target::PlatformKind;
use crate::session::{Exit, Result, RunCommand, RunOptions};
use baoctl_actions::action::KeepWrites;
use baoctl_checks::context::RepositorySource;
use baoctl_engine::RollbackOptions;

/// Undo the newest run: return to the old storage, members, seal or version
///
/// It works until `baoctl cleanup`; `baoctl history` says for which runs. The old storage or version lacks what clients
/// wrote since: --keep-writes takes that along to the old storage, --export and --lose-writes do
/// not. Raft files are moved aside and kept. You can stop a rollback at any time: the same command
/// continues it.
///
/// A repeated command never goes further back: name an earlier run, once the later ones are undone. After a refused
/// command it changes nothing, unless you name a run.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl rollback --context prod -n vault --dry-run
  baoctl rollback --context prod -n vault

  # Clients used the new cluster: keep what they wrote
  baoctl rollback --context prod -n vault --keep-writes
  # Or return to the old data, and save the new cluster first
  baoctl rollback --context prod -n vault --export before-rollback.snap

  # After the rollback of `scale`, that of the migration before it
  baoctl rollback migrate-raft --context prod -n vault --export last.snap")]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct Args {
    /// Run from `baoctl history`: its id, or its command [default: the newest]
    #[arg(value_name = "RUN")]
    #[arg(default_value_if("keep_writes", "true", "migrate-raft"))]
    name: Option<String>,
    /// Print each call and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Undo `migrate-raft` with today's data and keys, so that no write is lost. It works after
    /// `rotate-keys`, `migrate-seal`, `scale` and `repair`, but not after `upgrade`
    #[arg(long, conflicts_with_all = ["export", "lose_writes"])]
    keep_writes: bool,
    /// File or pipe with the key of a `static` seal, for --keep-writes
    #[arg(long, value_name = "FILE", requires = "keep_writes")]
    seal_key_file: Option<PathBuf>,
    /// Save a Raft snapshot of the new cluster to this file first. The old server lacks what
    /// clients wrote since. If they write until the members stop, FILE.last has that too
    #[arg(long, value_name = "FILE")]
    export: Option<PathBuf>,
    /// Accept the loss of what clients wrote to the new cluster, and save nothing
    #[arg(long, conflicts_with = "export")]
    lose_writes: bool,
    /// Checkout of the Git repository that Flux or Argo CD reads. If it has the change of the run, the rollback commits its
    /// undo to a new branch [default: that of the run]
    #[arg(long, value_name = "DIR")]
    repo: Option<PathBuf>,
    /// Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod
    #[arg(long, value_name = "DIR", requires = "repo")]
    cluster_dir: Option<PathBuf>,
    /// Continue if a program of your runbook fails
    #[arg(long)]
    skip: bool,
    /// New path of the run's own runbook, with its programs beside it
    #[arg(long, value_name = "FILE")]
    runbook: Option<PathBuf>,
    #[command(flatten)]
    pub(super) run: ReopenArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    let mut keep = KeepWrites::default();
    if let Some(file) = args.seal_key_file {
        keep.seal_key = Some((file.clone(), read_seal_key(&file)?.to_vec().into()));
    }
    args.run.target.choice.keep = args.keep_writes.then_some(keep);
    args.run.target.choice.name = args.name;
    args.run.target.accepts_set_back = args.lose_writes;
    let command = RunCommand::RollBack(RollbackOptions {
        dry_run: args.dry_run,
        lose_writes: args.lose_writes,
        export: absolute("--export", args.export.as_deref())?,
        overrun: None,
    });
    let mut options = RunOptions {
        moved_runbook: args
            .runbook
            .map(|it| check_readable("--runbook", &it))
            .transpose()?,
        ..RunOptions::default()
    };
    options.answers.skips = args.skip;
    if let Some(path) = absolute("--repo", args.repo.as_deref())? {
        let next = "the same command without --repo";
        if args.run.target.kind() != PlatformKind::Kubernetes {
            return Exit::Usage.refuse("--repo is only for a release on Kubernetes", next);
        }
        if !path.is_dir() {
            return Exit::Usage.refuse(format!("--repo: {} is no directory", path.display()), next);
        }
        let (cluster, branch) = (args.cluster_dir, None);
        options.inputs.repository = Some(RepositorySource {
            path,
            cluster,
            branch,
        });
    }
    args.run.reopen(command, options).await
}

//! `baoctl rollback`.

use std::path::PathBuf;

use super::args::absolute;
use super::run::ReopenArgs;
use crate::engine::RollbackOptions;
use crate::session::{Exit, Result, RunCommand, RunOptions};

/// Undo the newest run: return to the old storage, members, seal or version
///
/// It works after every step until `baoctl cleanup`. The old storage or version lacks what clients
/// wrote since: baoctl counts these writes, and asks you for --export or --lose-writes. Raft files
/// are moved aside and kept. You can stop a rollback at any time: the same command continues it.
///
/// A repeated command never goes further back: name an earlier run, once the later ones are undone.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl rollback --context prod -n vault --dry-run
  baoctl rollback --context prod -n vault

  # Clients used the new cluster: save it first
  baoctl rollback --context prod -n vault --export before-rollback.snap

  # After the rollback of `scale`, that of the migration before it
  baoctl rollback migrate-raft --context prod -n vault --export last.snap")]
pub struct Args {
    /// Run from `baoctl history`: its id, or its command [default: the newest]
    #[arg(value_name = "RUN")]
    name: Option<String>,
    /// Print each call and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Save a Raft snapshot of the new cluster to this file first. The old server lacks what
    /// clients wrote since. If they write until the members stop, FILE.last has that too
    #[arg(long, value_name = "FILE")]
    export: Option<PathBuf>,
    /// Accept the loss of what clients wrote to the new cluster, and save nothing
    #[arg(long, conflicts_with = "export")]
    lose_writes: bool,
    #[command(flatten)]
    pub(super) run: ReopenArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    args.run.target.choice.name = args.name;
    args.run.target.accepts_set_back = args.lose_writes;
    let command = RunCommand::RollBack(RollbackOptions {
        dry_run: args.dry_run,
        lose_writes: args.lose_writes,
        export: absolute("--export", args.export.as_deref())?,
        overrun: None,
    });
    args.run.reopen(command, RunOptions::default()).await
}

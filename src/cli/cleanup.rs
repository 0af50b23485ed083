//! `baoctl cleanup`.

use jiff::SignedDuration;

use super::run::ReopenArgs;
use crate::session::{Exit, Result, RunCommand, RunOptions};

/// Remove the old data and everything else that an ended run left behind
///
/// After that, a rollback is impossible. It refuses while a member is down or sealed, and removes only what it lists: files
/// of the old data directory that are unchanged since the old server was sealed, Raft files that were moved aside, and the
/// run's own copies of data and keys. Your unseal keys stay, and so does the old data directory after a rollback. You can
/// stop it at any time: the same command continues.
///
/// After `rotate-keys` or `migrate-seal`, the run's snapshot stays unless today's shares or seal open the data.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # List what it would remove, then remove it
  baoctl cleanup --context prod -n vault --dry-run
  baoctl cleanup --context prod -n vault")]
pub struct Args {
    /// List what would be removed, and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Least time since the end of the run, for example 90m or 3d
    #[arg(long, value_name = "TIME", default_value = "24h")]
    grace: SignedDuration,
    #[command(flatten)]
    pub(super) run: ReopenArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let command = RunCommand::CleanUp {
        dry_run: args.dry_run,
        grace: args.grace,
    };
    args.run.reopen(command, RunOptions::default()).await
}

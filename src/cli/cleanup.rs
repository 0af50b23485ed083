//! `baoctl cleanup`.

use std::time::SystemTime;

use jiff::SignedDuration;

use super::run::ReopenArgs;
use crate::session::{
    CleanupOptions, CommandError, Exit, Result, RunCommand, RunOptions, check_command,
};

/// Remove the old data and everything else that an ended run left behind
///
/// After that, a rollback is impossible. It refuses while a member is down or sealed, and removes only what it lists: files
/// of the old data directory that are unchanged since the old server was sealed, Raft files that were moved aside, and the
/// run's own copies of data and keys. Your unseal keys stay, and so does the old data directory after a rollback. You can
/// stop it at any time: the same command continues.
///
/// First it saves `latest.snap`, and decrypts it with today's shares or seal. A copy with writes that this lacks stays, and
/// so do the keys for it. No other command needs a cleanup before it.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # List what it would remove, then remove it
  baoctl cleanup --context prod -n vault --dry-run
  baoctl cleanup --context prod -n vault

  # The old storage alone, or what any run has left
  baoctl cleanup migrate-raft --context prod -n vault
  baoctl cleanup --all --context prod -n vault")]
pub struct Args {
    /// Run from `baoctl history`: its id, or its command [default: the newest]
    #[arg(value_name = "RUN")]
    name: Option<String>,
    /// Clean up each run that has ended, the oldest first. It also removes the copies of runs from before the first member
    /// lost its volume, once a new snapshot of the same cluster has each of their entries unchanged
    #[arg(long, conflicts_with = "name")]
    all: bool,
    /// Keep no snapshot of the cluster, and do not require today's keys
    #[arg(long)]
    no_snapshot: bool,
    /// List what would be removed, and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Least time since the end of the run, for example 90m or 3d
    #[arg(long, value_name = "TIME", default_value = "24h")]
    grace: SignedDuration,
    #[command(flatten)]
    pub(super) run: ReopenArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    let command = RunCommand::CleanUp {
        dry_run: args.dry_run,
        grace: args.grace,
    };
    let cleanup = CleanupOptions {
        drops_snapshot: args.no_snapshot,
        all_since: args.all.then(SystemTime::now),
    };
    let mut names = Vec::from_iter(args.name);
    if args.all {
        let (target, chain) = Box::pin(args.run.target.open_run(true, |_| true)).await?;
        for run in chain.list_uncleaned() {
            // No run is cleaned up while another is too young.
            check_command(&command, &run.state, &target).map_err(|error| {
                let next = ["cleanup --all --grace 0s    # without waiting", "history"];
                let next = next.map(|it| target.flags.command(it));
                CommandError::new(error.exit, format!("{run}: {error}")).hints(next)
            })?;
            names.push(run.id.to_string());
        }
    }
    args.run.target.choice.name = names.first().cloned();
    let others = names.get(1..).unwrap_or_default();
    let own = RunOptions::default();
    Box::pin(args.run.reopen_each(command, own, cleanup, others)).await
}

//! `baoctl repair`.

mod unseal;

use std::path::PathBuf;

pub(super) use self::unseal::unseal_only;
use super::args::absolute;
use super::join::read_address;
use super::run::StartArgs;
use crate::operation::RunKind;
use crate::session::{Exit, Result, RunOptions};

/// Repair a broken member or a lost quorum
///
/// It takes the smallest cure that helps: it unseals, restarts, or returns a release to Raft. Members that stay broken join
/// again without their Raft files. Without a leader all members stop, and the cluster continues from the most advanced store
/// and its log. No file is removed. It also works inside another run that is unfinished.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl repair --context prod -n vault
  baoctl repair --host bao-1,bao-2,bao-3 --keys-file keys.json

  # Two of three machines are lost for good
  baoctl repair --host bao-2 --gone bao-1,bao-3 --keys-file keys.json")]
pub struct Args {
    /// On one machine of several, without --host: API of the leader, for example `https://bao-1:8200`
    #[arg(conflicts_with = "host")]
    address: Option<String>,
    /// Certificate of that leader (PEM), if no known authority signed it: a file, or its text
    #[arg(long, value_name = "FILE|PEM", requires = "address")]
    certificate: Option<String>,
    /// Confirm that these members never return with their data, and give up what only they have
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    gone: Vec<String>,
    /// Continue from this snapshot, if the quorum is lost and each store is older
    #[arg(long, value_name = "FILE", conflicts_with = "lose_writes")]
    from_backup: Option<PathBuf>,
    /// Continue from the best store, although a backup or another storage has newer writes
    #[arg(long)]
    lose_writes: bool,
    /// Continue from the best store without its damaged entries
    #[arg(long)]
    lose_entries: bool,
    /// Unseal this machine's server, and start no run
    #[arg(long, hide = true, conflicts_with = "host")]
    only_unseal: bool,
    #[command(flatten)]
    pub(super) start: StartArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let (mut start, mut options) = (args.start, RunOptions::default());
    if let Some(api) = args.address {
        start = start.on_host()?;
        options.cluster_address = Some(read_address(api, args.certificate)?);
    }
    start.arguments.gone = args.gone;
    start.arguments.backup = absolute("--from-backup", args.from_backup.as_deref())?;
    start.arguments.loses_writes = args.lose_writes;
    start.arguments.loses_entries = args.lose_entries;
    (start.only_unseals, start.target.judges_set_back) = (args.only_unseal, true);
    start.count_members(RunKind::Repair.command()).await?;
    start.start(RunKind::Repair, options).await
}

//! `baoctl repair`.

use super::join::read_address;
use super::run::StartArgs;
use crate::operation::RunKind;
use crate::session::{Exit, Result, RunOptions};

/// Repair a broken member or a lost quorum
///
/// It first starts and unseals each member. If there is a leader, the Raft files of broken members move aside, and they join
/// again. If there is none, all members stop, and the cluster continues from the most advanced store. No file is removed.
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
    start.count_members(RunKind::Repair.command()).await?;
    start.start(RunKind::Repair, options).await
}

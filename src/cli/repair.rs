//! `baoctl repair`.

use std::fs::File;
use std::path::{Path, PathBuf};

use super::input::{keep_snapshot, open_input, refuse_input};
use super::join::read_address;
use super::paths::absolute;
use super::paths::is_stream;
use super::restore::check_token_file;
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::{RunKind, command_of};
use baoctl_checks::context::RunInputs;
use baoctl_storage::input::{Input, Preference};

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
    /// Continue from this snapshot or copy of a Raft volume, if the quorum is lost and each store is older
    #[arg(long, value_name = "FILE", overrides_with = "from_backup")]
    from_backup: Option<PathBuf>,
    /// Continue from the best store, although a backup or another storage has newer writes
    #[arg(long)]
    lose_writes: bool,
    /// Continue from the best store without its damaged entries
    #[arg(long)]
    lose_entries: bool,
    /// Make a root token with the shares or recovery keys, and keep it in this new private file. All members restart for
    /// that [default: make one only for a lost quorum if you give none, and revoke it at the end]
    #[arg(long, value_name = "FILE")]
    token_out: Option<PathBuf>,
    /// Unseal this machine's server, and start no run
    #[arg(long, hide = true, conflicts_with = "host")]
    only_unseal: bool,
    #[command(flatten)]
    pub(super) start: StartArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let (mut start, mut inputs) = (args.start, RunInputs::default());
    if let Some(api) = args.address {
        start = start.on_host()?;
        inputs.cluster_address = Some(read_address(api, args.certificate)?);
    }
    inputs.token_out = args
        .token_out
        .as_deref()
        .map(check_token_file)
        .transpose()?;
    inputs.gone = args.gone;
    inputs.loses_writes = args.lose_writes;
    inputs.loses_entries = args.lose_entries;
    (start.only_unseals, start.target.judges_set_back) = (args.only_unseal, true);
    let target = start
        .count_members(command_of(RunKind::Repair).name)
        .await?;
    let backup = args
        .from_backup
        .map(|it| unpack_backup(it, target.platform.run_dir()));
    inputs.backup = absolute("--from-backup", backup.transpose()?.as_deref())?;
    drop(target);
    start.start(RunKind::Repair, inputs).await
}

/// Returns the plain snapshot of `--from-backup`. Of several machines, only one has that file.
fn unpack_backup(given: PathBuf, run_dir: &Path) -> Result<PathBuf> {
    if !given.exists() && !is_stream(&given) {
        return Ok(given);
    }
    let input = open_input(&given, Preference::Store);
    let Input::Snapshot(found) = input.map_err(|it| refuse_input(Exit::Preflight, it))? else {
        let why = format!(
            "{} has no snapshot and no Raft store. Only `restore` takes a data directory",
            given.display()
        );
        return Exit::Preflight.refuse(why, "baoctl docs restore");
    };
    if !found.is_temporary() {
        return Ok(found.path);
    }
    let kept = keep_snapshot(&found, run_dir)?;
    // The consent shows this time as the age of the data.
    if let Ok(time) = given.metadata().and_then(|it| it.modified()) {
        File::open(&kept)?.set_modified(time)?;
    }
    Ok(kept)
}

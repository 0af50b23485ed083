//! `baoctl restore`.

use std::path::{Path, PathBuf};

use super::input::{check_input, prepare_restore};
use super::join::read_address;
use super::run::StartArgs;
use crate::session::{Exit, OpenTarget, Result, blocks_new_run};
use baoctl_actions::operation::{RunKind, command_of};
use baoctl_checks::check::find_existing_data;
use baoctl_checks::context::RunInputs;
use baoctl_checks::context::SnapshotSource;
use baoctl_storage::input::Preference;

/// Restore a Raft snapshot or a data directory
///
/// Use it after the loss of a cluster or of a server on file storage. It refuses members that have
/// data, unless you give --overwrite. Try a snapshot first: `baoctl rehearse --from-snapshot FILE --keys-file KEYS`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Restore with the keys of the unseal Secret, or of a file
  baoctl restore nightly.snap --context prod -n vault
  baoctl restore nightly.snap --context prod -n vault --keys-file keys.json

  # On new machines: the first gets the data, and the others join it
  baoctl restore nightly.snap --host bao-1,bao-2,bao-3 --keys-file keys.json

  # The cluster runs, but a mount was deleted
  baoctl restore nightly.snap --overwrite --context prod -n vault

  # Only the snapshot and the shares are left
  baoctl restore nightly.snap --context prod -n vault --ask-keys --token-out root-token

  # Only a copy of the data directory is left, as a directory or an archive
  baoctl restore --from-directory data.tar.gz --context prod -n vault")]
pub struct Args {
    /// A snapshot or a copy of a Raft volume, also in a tar, gzip, zstd or zip file; a pipe, or `-` for standard input
    #[arg(required_unless_present_any = ["from_directory", "follow"])]
    file: Option<PathBuf>,
    /// Restore this data directory of a stopped server on file storage: a directory, or a tar, gzip, zstd or zip
    /// file, with the data at any depth
    #[arg(long, value_name = "DIR|ARCHIVE", conflicts_with = "file")]
    from_directory: Option<PathBuf>,
    /// Id of the cluster that the snapshot must come from, as `bao status` shows it [default: that
    /// of the target's last run]
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// Replace the data of a cluster on Raft. It first saves that data, lists by mount what would go, and asks. All members
    /// restart, and a rollback returns their data
    #[arg(long, conflicts_with = "from_directory")]
    overwrite: bool,
    /// With --overwrite: confirm that these members never return with their data
    #[arg(
        long,
        value_name = "NAME,…",
        value_delimiter = ',',
        requires = "overwrite"
    )]
    gone: Vec<String>,
    /// Get the data from the server at this address, which has the snapshot by this run
    #[arg(long, hide = true, num_args = 2, value_names = ["RUN", "ADDRESS"])]
    #[arg(conflicts_with_all = ["file", "host", "from_directory"])]
    follow: Vec<String>,
    /// Certificate of that server
    #[arg(long, hide = true, requires = "follow")]
    certificate: Option<String>,
    /// Restore the snapshot without its damaged entries
    #[arg(long)]
    lose_entries: bool,
    /// Restore the snapshot although an earlier run has a copy with newer writes. That copy stays as `given-up-…`
    #[arg(long, conflicts_with = "overwrite")]
    lose_writes: bool,
    /// Make a root token with the shares or recovery keys, and keep it in this new private file [default: make one only if
    /// yours does not fit the snapshot, and revoke it at the end]
    #[arg(long, value_name = "FILE")]
    token_out: Option<PathBuf>,
    #[command(flatten)]
    pub(super) start: StartArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    if let [run, address] = &args.follow[..] {
        let inputs = RunInputs {
            cluster_address: Some(read_address(address.clone(), args.certificate)?),
            overwrite: Some(run.clone()),
            ..RunInputs::default()
        };
        args.start
            .count_members(command_of(RunKind::Overwrite).name)
            .await?;
        return args.start.start(RunKind::Overwrite, inputs).await;
    }
    let token_out = args.token_out.as_deref().map(check_token_file);
    let mut own = RunInputs {
        loses_writes: args.lose_writes,
        loses_entries: args.lose_entries,
        token_out: token_out.transpose()?,
        ..RunInputs::default()
    };
    let (option, given) = match (&args.file, &args.from_directory) {
        (_, Some(directory)) => ("--from-directory", directory.as_path()),
        (file, None) => ("the snapshot", file.as_deref().unwrap_or(Path::new(""))),
    };
    let (path, cluster_id) = (check_input(option, given)?, args.cluster_id);
    let preference = args
        .from_directory
        .map_or(Preference::Store, |_| Preference::DataDirectory);
    let mut kind = RunKind::Restore;
    if args.overwrite && has_data(&args.start).await? {
        kind = RunKind::Overwrite;
        args.start.count_members("restore --overwrite").await?;
        own.overwrite = Some("yes".to_owned());
        own.gone = args.gone;
    }
    let inputs = |target: &OpenTarget| {
        let path = prepare_restore(&path, preference, target.platform.run_dir())?;
        Ok(RunInputs {
            snapshot: Some(SnapshotSource { path, cluster_id }),
            ..own
        })
    };
    Box::pin(args.start.start_with(kind, inputs)).await
}

/// True if a member has data, or does not say.
async fn has_data(start: &StartArgs) -> Result<bool> {
    let (target, _) = Box::pin(start.target.open_with(true, blocks_new_run, None)).await?;
    Ok(!find_existing_data(target.platform.as_ref(), "")
        .await
        .is_ok_and(|it| it.is_empty()))
}

/// Returns the absolute path of `--token-out`, if a new file can be created there.
pub(super) fn check_token_file(given: &Path) -> Result<PathBuf> {
    let path = std::path::absolute(given)?;
    let why = if given == Path::new("-") {
        "baoctl prints no token".to_owned()
    } else if path.symlink_metadata().is_ok() {
        "it exists, and baoctl replaces no file".to_owned()
    } else if let Some(why) = baoctl_core::files::explain_tracked(&path) {
        why
    } else if let Err(error) = tempfile::tempfile_in(baoctl_core::files::directory_of(&path)) {
        error.to_string()
    } else {
        return Ok(path);
    };
    Exit::Usage.refuse(
        format!("--token-out {}: {why}", given.display()),
        "the same command with --token-out NEW_FILE",
    )
}

//! `baoctl restore`.

use std::path::{Path, PathBuf};

use super::args::check_readable;
use super::run::StartArgs;
use crate::context::{CONVERTED_DIRECTORY, SnapshotSource};
use crate::operation::RunKind;
use crate::session::{Exit, OpenTarget, OrExit, Result, RunOptions};
use crate::storage::{self, ConvertOptions, DataCopy, ReadOptions, SourceState};
use crate::ui::{self, Progress};

/// Restore a Raft snapshot or a data directory into a release without data
///
/// Use it after the loss of a cluster or of a server on file storage. It refuses members that have
/// data. Try a snapshot first: `baoctl rehearse --from-snapshot FILE --keys-file KEYS`.
/// It does not work on hosts.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Restore with the keys of the unseal Secret, or of a file
  baoctl restore nightly.snap --context prod -n vault
  baoctl restore nightly.snap --context prod -n vault --keys-file keys.json

  # Only a copy of the data directory is left, as a directory or an archive
  baoctl restore --from-directory data.tar.gz --context prod -n vault")]
pub struct Args {
    /// The snapshot, as `bao operator raft snapshot save` writes it
    #[arg(required_unless_present = "from_directory")]
    file: Option<PathBuf>,
    /// Restore this data directory of a stopped server on file storage: a directory, or a tar, gzip, zstd or zip
    /// file, with the data at any depth
    #[arg(long, value_name = "DIR|ARCHIVE", conflicts_with = "file")]
    from_directory: Option<PathBuf>,
    /// Id of the cluster that the snapshot must come from, as `bao status` shows it [default: that
    /// of the target's last run]
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// Restore the snapshot without its damaged entries
    #[arg(long)]
    lose_entries: bool,
    #[command(flatten)]
    pub(super) start: StartArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    args.start.arguments.loses_entries = args.lose_entries;
    let (option, given) = match (&args.file, &args.from_directory) {
        (_, Some(directory)) => ("--from-directory", directory.as_path()),
        (file, None) => ("the snapshot", file.as_deref().unwrap_or(Path::new(""))),
    };
    let mut path = check_readable(option, given)?;
    let cluster_id = args.cluster_id;
    let is_directory = args.from_directory.is_some() || DataCopy::is_at(&path);
    let options = |target: &OpenTarget| {
        if is_directory {
            path = convert(&path, target)?;
        }
        Ok(RunOptions {
            snapshot: Some(SnapshotSource { path, cluster_id }),
            ..RunOptions::default()
        })
    };
    Box::pin(args.start.start_with(RunKind::Restore, options)).await
}

/// Converts a data directory to a snapshot among the files of the run.
fn convert(path: &Path, target: &OpenTarget) -> Result<PathBuf> {
    let run_dir = target.platform.run_dir();
    let out = run_dir.join(CONVERTED_DIRECTORY);
    let next = ["the same command with another copy"];
    let options = ConvertOptions::new(ReadOptions::new(SourceState::Sealed), run_dir);
    let progress = Progress::new("convert the data directory");
    let converted = DataCopy::open(path, run_dir)
        .and_then(|copy| storage::convert_data(copy.source(), &out, &options, &progress));
    drop(progress);
    let why = |error: storage::Error| format!("cannot restore {}: {error}", path.display());
    let converted = converted.map_err(why).or_exit(Exit::Usage, &next)?;
    if let Some(left_out) = converted.data.describe_left_out() {
        ui::print_note(&format!("warning: {left_out}"));
    }
    Ok(out)
}

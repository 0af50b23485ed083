//! `baoctl reseed`.

use std::path::PathBuf;

use super::paths::absolute;
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::RunInputs;

/// Replace a server with an empty Raft cluster that has new keys
///
/// For servers that Jobs fill. The runbook `reseed` runs the Jobs `vault-config` and `vault-seed` again: name yours in a copy
/// of it. The old data and keys are kept for a rollback until `baoctl cleanup`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl reseed --context prod -n vault --dry-run
  baoctl reseed --context prod -n vault --lose-data

  # Also write the new keys to a file in Git
  baoctl reseed --context prod -n vault --lose-data --sops-file secrets/unseal.yaml")]
pub struct Args {
    /// Accept the loss of the source's data. Without this flag, baoctl refuses a source with data
    #[arg(long)]
    lose_data: bool,
    /// Also write the new keys to this file (.json or .yaml), encrypted by `sops` as your `.sops.yaml` says
    #[arg(long, value_name = "FILE")]
    sops_file: Option<PathBuf>,
    #[command(flatten)]
    pub(super) start: StartArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let inputs = RunInputs {
        lose_data: args.lose_data,
        sops_file: absolute("--sops-file", args.sops_file.as_deref())?,
        ..RunInputs::default()
    };
    args.start.start(RunKind::Reseed, inputs).await
}

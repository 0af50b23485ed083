//! `baoctl resume`.

use std::path::PathBuf;

use super::args::{StepArgs, find_snapshot};
use super::paths::{absolute, check_readable};
use super::run::ReopenArgs;
use crate::session::{Exit, Result, RunCommand, RunOptions};
use baoctl_checks::context::RunInputs;
use baoctl_engine::GivenAnswers;

/// Continue a run that failed or was stopped
///
/// It observes the servers first, and repeats no action that already took effect.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl resume --context prod -n vault

  # The first machine is gone
  baoctl resume --context prod -n vault --from-cluster")]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct Args {
    /// Continue with the runbook as it was edited after the run started
    #[arg(long)]
    accept_changed_runbook: bool,
    /// Continue with the run's own backup alone, although that of Velero or a VolumeSnapshot failed
    #[arg(long)]
    accept_single_backup: bool,
    /// Continue without the program of your runbook that has failed
    #[arg(long)]
    skip: bool,
    /// New path of the run's own runbook, with its programs beside it
    #[arg(long, value_name = "FILE")]
    runbook: Option<PathBuf>,
    #[command(flatten)]
    steps: StepArgs,
    #[command(flatten)]
    pub(super) run: ReopenArgs,
    /// New path of the snapshot, if it was moved
    #[arg(long, value_name = "FILE", help_heading = "Runs of `baoctl restore`")]
    from_snapshot: Option<PathBuf>,
    /// Accept the loss of the source's data
    #[arg(long, help_heading = "Runs of `baoctl reseed`")]
    lose_data: bool,
    /// Write the new keys to this file, encrypted by `sops`
    #[arg(long, value_name = "FILE", help_heading = "Runs of `baoctl reseed`")]
    sops_file: Option<PathBuf>,
    /// Write the new keys to no `sops` file
    #[arg(
        long,
        conflicts_with = "sops_file",
        help_heading = "Runs of `baoctl reseed`"
    )]
    no_sops_file: bool,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let inputs = RunInputs {
        snapshot: find_snapshot(args.from_snapshot.as_deref(), None)?,
        lose_data: args.lose_data,
        sops_file: absolute("--sops-file", args.sops_file.as_deref())?,
        single_backup: args.accept_single_backup,
        ..RunInputs::default()
    };
    let options = RunOptions {
        range: args.steps.range(),
        max_outage: args.steps.max_outage,
        no_rollback: args.steps.no_rollback,
        no_sops_file: args.no_sops_file,
        moved_runbook: args
            .runbook
            .map(|it| check_readable("--runbook", &it))
            .transpose()?,
        answers: GivenAnswers {
            skips: args.skip,
            ..args.steps.answers()
        },
        accept_changed_runbook: args.accept_changed_runbook,
        ..inputs.into()
    };
    args.run.reopen(RunCommand::Resume, options).await
}

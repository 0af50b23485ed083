//! `baoctl scale`.

use super::args::RepositoryArgs;
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::RunInputs;

/// Add members to a release on Raft, up to three or five voters
///
/// The cluster serves clients all the time. New members join it, are unsealed with its own keys and get the data from the
/// leader; then every entry is compared. `baoctl rollback` returns to the former members.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Show each call, change nothing
  baoctl scale --context prod -n vault --voters 3 --dry-run

  # From one member to three, or from three to five
  baoctl scale --context prod -n vault --voters 3
  baoctl scale --context prod -n vault --voters 5")]
pub struct Args {
    #[command(flatten)]
    pub(super) start: StartArgs,
    #[command(flatten)]
    repository: RepositoryArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let inputs = RunInputs {
        repository: args.repository.source()?,
        ..RunInputs::default()
    };
    args.start.start(RunKind::Scale, inputs).await
}

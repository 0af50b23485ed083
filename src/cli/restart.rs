//! `baoctl restart`.

use super::args::RepositoryArgs;
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::{Request, RunInputs};

/// Restart a cluster on Raft, one member at a time
///
/// Use it after a change of the configuration, or of the chart's values. A scratch server first opens a harmless copy with
/// them. Each member is unsealed and has caught up before the next one restarts, and the leader is the last. For another
/// version use `baoctl upgrade`, and for another seal `baoctl migrate-seal`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl restart --context prod -n vault
  baoctl restart --context prod -n vault --until trial    # restarts no member
  baoctl restart --host bao-1,bao-2,bao-3 --keys-file keys.json")]
pub struct Args {
    #[command(flatten)]
    pub(super) start: StartArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let (repository, inputs) = (RepositoryArgs::default(), RunInputs::default());
    let request = async |_: &_| Ok(Request::Restart);
    args.start
        .start_request(RunKind::Restart, repository, inputs, request)
        .await
}

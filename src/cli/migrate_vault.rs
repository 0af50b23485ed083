//! `baoctl migrate-vault`.

use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::RunInputs;

/// Move a HashiCorp Vault to an empty release of OpenBao beside it
///
/// Install the `openbao` chart in the namespace of the Vault first, and do not initialise it. While
/// the Vault serves, on any storage, baoctl tests your keys on a copy of its data and starts three
/// empty members. Then it stops the Vault, copies its data, and opens the new cluster with the same
/// keys. The Vault stays as it was: `baoctl rollback` starts it again.
///
/// It also moves an OpenBao that cannot change in place, because a Deployment runs it.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Show what cannot move, and change nothing
  baoctl check --vault vault --context prod -n vault --keys-file keys.json

  # Test keys and data now, and start the outage later with `baoctl resume`
  baoctl migrate-vault --context prod -n vault --keys-file keys.json --until record-keys

  # Releases with other names
  baoctl migrate-vault --vault secrets --release bao --context prod -n vault --keys-file keys.json")]
pub struct Args {
    /// Release of the Vault, as `helm list` names it, or the name of a Deployment
    #[arg(long, value_name = "RELEASE", default_value = "vault")]
    vault: String,
    /// Let the Services of the Vault lead to OpenBao afterwards, so that clients keep their address
    #[arg(long)]
    take_services: bool,
    #[command(flatten)]
    pub(super) start: StartArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    args.start.target.vault = Some(args.vault);
    let inputs = RunInputs {
        take_services: args.take_services,
        ..RunInputs::default()
    };
    args.start.start(RunKind::Vault, inputs).await
}

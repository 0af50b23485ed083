//! `baoctl upgrade`.

use super::args::RepositoryArgs;
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::Request;
use baoctl_checks::context::RunInputs;

/// Upgrade a cluster on Raft, one member at a time
///
/// The new version first opens a harmless copy. Mounts, auth methods and seals that it lacks are refused. Once it has led,
/// `baoctl rollback` restores the snapshot from right before that. For a systemd unit, install the package first and do not
/// restart the server. A container of Compose is created again; for another one the run prints the commands.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl upgrade --to VERSION --context prod -n vault --dry-run
  baoctl upgrade --to VERSION --context prod -n vault --repo ~/platform

  # After the package is installed on each machine
  baoctl upgrade --to VERSION --host bao-1,bao-2,bao-3 --keys-file keys.json")]
pub struct Args {
    /// Version of OpenBao in three numbers, best its newest patch. The image keeps its registry and the suffix of its tag
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    to: String,
    /// Image of that version, with its tag, if its name does not follow from the present one
    #[arg(long, value_name = "IMAGE", value_parser = parse_image)]
    image: Option<String>,
    #[command(flatten)]
    pub(super) start: StartArgs,
    #[command(flatten)]
    repository: RepositoryArgs,
}

fn parse_version(given: &str) -> std::result::Result<String, String> {
    let version = given.strip_prefix('v').unwrap_or(given);
    let numbers: Option<Vec<u32>> = version.split('.').map(|it| it.parse().ok()).collect();
    match numbers.as_deref() {
        Some([major, minor, patch]) => Ok(format!("{major}.{minor}.{patch}")),
        _ => Err("write three numbers: MAJOR.MINOR.PATCH".to_owned()),
    }
}

fn parse_image(given: &str) -> std::result::Result<String, &'static str> {
    let image = regex::Regex::new(r"^[a-z0-9][\w./:-]*:\w[\w.-]*(@sha256:[0-9a-f]{64})?$");
    let is_image = image.is_ok_and(|it| it.is_match(given));
    let given = is_image.then(|| given.to_owned());
    given.ok_or("write an image with its tag, for example openbao/openbao-ubi:VERSION")
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let inputs = RunInputs {
        image: args.image,
        ..RunInputs::default()
    };
    let request = async |_: &_| Ok(Request::Version(args.to));
    args.start
        .start_request(RunKind::Upgrade, args.repository, inputs, request)
        .await
}

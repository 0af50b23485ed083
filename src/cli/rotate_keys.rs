//! `baoctl rotate-keys`.

use std::path::PathBuf;

use super::args::RepositoryArgs;
use super::paths::{absolute, check_readable};
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::RunInputs;
use baoctl_checks::context::{KeyRequest, Request};
use baoctl_core::model::counted;

/// Replace the unseal or recovery keys of a cluster on Raft by new shares
///
/// The old shares stay valid until the server has verified the new ones, as they are read back from their file. With
/// --encrypt-to the run stops before that, and `baoctl resume` takes the shares that their holders have decrypted.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl rotate-keys --shares 5 --threshold 3 --out keys.json --context prod -n vault

  # One file for each holder, then their decrypted shares
  baoctl rotate-keys --shares 3 --threshold 2 --out shares --encrypt-to ana.asc,ben.asc,cem.age \\
    --context prod -n vault
  baoctl resume --context prod -n vault --ask-keys")]
pub struct Args {
    /// Number of new shares
    #[arg(long, visible_alias = "key-shares", value_name = "N", value_parser = clap::value_parser!(u32).range(1..=255))]
    shares: u32,
    /// Number of them that is needed to unseal
    #[arg(long, visible_alias = "key-threshold", value_name = "N")]
    threshold: u32,
    /// New private file for the shares, which --keys-file reads. With --encrypt-to a new directory
    #[arg(long, value_name = "PATH", default_value = "openbao-keys.json")]
    out: PathBuf,
    /// Public key of each holder, for PGP or age: one file for each share
    #[arg(long, value_name = "FILE,…", value_delimiter = ',', requires = "out")]
    encrypt_to: Vec<PathBuf>,
    #[command(flatten)]
    pub(super) start: StartArgs,
    #[command(flatten)]
    repository: RepositoryArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let (shares, threshold, holders) = (args.shares, args.threshold, args.encrypt_to.len());
    if !(shares.min(2)..=shares).contains(&threshold) {
        let why = format!(
            "--threshold {threshold} does not fit {}: it is at most their number, and at least 2 of several",
            counted(shares, "share")
        );
        return Exit::Usage.refuse(why, "the same command with --shares 5 --threshold 3");
    }
    if holders > 0 && holders != shares as usize {
        let why = format!(
            "--encrypt-to names {} for {}",
            counted(holders, "public key"),
            counted(shares, "share")
        );
        return Exit::Usage.refuse(why, "the same command with one public key for each share");
    }
    let check = |it: &PathBuf| check_readable("--encrypt-to", it);
    let keys = KeyRequest {
        shares,
        threshold,
        out: absolute("--out", Some(&args.out))?.unwrap_or_default(),
        holders: args.encrypt_to.iter().map(check).collect::<Result<_>>()?,
    };
    let request = async |_: &_| Ok(Request::Keys(keys));
    args.start
        .start_request(
            RunKind::RotateKeys,
            args.repository,
            RunInputs::default(),
            request,
        )
        .await
}

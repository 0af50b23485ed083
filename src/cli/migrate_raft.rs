//! `baoctl migrate-raft`.

use super::args::RepositoryArgs;
use super::run::StartArgs;
use crate::session::{Exit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::RunInputs;
use baoctl_platform::stores::offline::FILE_ASIDE;

/// Move a server from file storage to a Raft cluster
///
/// It has nine steps: snapshot, record-keys, apply, init, join, unseal, restore, verify, land. While clients are served, it
/// tests your keys on a copy of the data. Then it asks you to type the namespace, and the outage starts. Clients return in
/// the step init. You can stop it at any time: `baoctl resume` continues, `baoctl rollback` returns to the old storage.
///
/// At a terminal it asks for what the flags do not say: the server and its keys. With --yes, with --json or without a
/// terminal it asks for neither.
///
/// A server with auto-unseal keeps its seal, and needs no recovery keys: see `baoctl docs auto-unseal`.
///
/// It also moves the data of a server that does not run, for example because OpenBao 2.7 stopped it with `unknown storage
/// type file`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Choose the server, and answer the questions
  baoctl migrate-raft

  # The server of this machine, in systemd or a container
  sudo baoctl migrate-raft --platform host --keys-file keys.json

  # A stopped server, from a container of its own image: no root, and the command can be repeated
  baoctl migrate-raft --config /openbao/config

  # Show each call, change nothing
  baoctl migrate-raft --context prod -n vault --dry-run

  # Test keys and data now, and start the outage later with `baoctl resume`
  baoctl migrate-raft --context prod -n vault --until record-keys

  # One member instead of three, on a cluster with a single node; `baoctl scale` adds others later
  baoctl migrate-raft --context prod -n vault --voters 1

  # A release that kubectl applies: stop its pipeline first, and change your manifests afterwards
  baoctl migrate-raft --context prod -n vault --force-conflicts")]
pub struct Args {
    #[command(flatten)]
    pub(super) start: StartArgs,
    /// Continue with the run's own backup alone, although Velero or a driver with VolumeSnapshots could make another
    #[arg(long)]
    accept_single_backup: bool,
    /// If two stores on the volume differ: continue without the writes of this one, which is kept
    #[arg(long, value_name = "STORAGE", value_parser = ["file", "pebbledb", "raft", FILE_ASIDE])]
    #[arg(conflicts_with = "source")]
    lose_writes_of: Option<String>,
    /// Move this release, which is on PostgreSQL, to the empty release that --release names
    #[arg(long, value_name = "RELEASE", conflicts_with = "repo")]
    source: Option<String>,
    /// Let the Services of that release lead to the new one afterwards
    #[arg(long, requires = "source")]
    take_services: bool,
    #[command(flatten)]
    repository: RepositoryArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    let inputs = RunInputs {
        repository: args.repository.source()?,
        single_backup: args.accept_single_backup,
        take_services: args.take_services,
        given_up_storage: args.lose_writes_of,
        ..RunInputs::default()
    };
    let kind = args
        .source
        .as_ref()
        .map_or(RunKind::Migrate, |_| RunKind::Vault);
    args.start.target.vault = args.source;
    args.start.start_migration(kind, inputs).await
}

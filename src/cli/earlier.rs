//! Flags and commands of release 565e4f8 that have other names today. The help does not show them.

use std::path::PathBuf;

use super::args::{absolute, find_snapshot};
use super::status::find_lock_holder;
use super::target::TargetArgs;
use crate::operation::RunKind;
use crate::session::{Exit, Result, RunOptions};
use crate::ui;

/// Flags with which `migrate-raft` does what `restore` and `reseed` do.
#[derive(Debug, clap::Args)]
pub(super) struct MigrateArgs {
    #[arg(long, hide = true, conflicts_with_all = ["lose_data", "sops_file"])]
    from_snapshot: Option<PathBuf>,
    #[arg(long, hide = true, requires = "from_snapshot")]
    cluster_id: Option<String>,
    #[arg(long, hide = true)]
    lose_data: bool,
    #[arg(long, hide = true)]
    sops_file: Option<PathBuf>,
}

impl MigrateArgs {
    /// Returns the kind of run that the flags mean, and its options.
    pub(super) fn translate(self, has_runbook: bool) -> Result<(RunKind, RunOptions)> {
        let options = RunOptions {
            lose_data: self.lose_data,
            sops_file: absolute("--sops-file", self.sops_file.as_deref())?,
            snapshot: find_snapshot(self.from_snapshot.as_deref(), self.cluster_id)?,
            ..RunOptions::default()
        };
        let kind = if options.snapshot.is_some() {
            RunKind::Restore
        } else if options.lose_data || options.sops_file.is_some() {
            if !has_runbook {
                let why = "--lose-data and --sops-file are only for `baoctl reseed`";
                return Exit::Usage.refuse(why, "the same command without them");
            }
            RunKind::Reseed
        } else {
            RunKind::Migrate
        };
        Ok((kind, options))
    }
}

/// Show who runs the migration
#[derive(Debug, clap::Parser)]
pub(super) enum Lock {
    /// Show the process that runs the migration, as `baoctl status` does
    Show(TargetArgs),
    /// Fail if a process runs the migration. A lock ends with its process, so none is removed
    Break(TargetArgs),
}

pub(super) async fn run(lock: Lock) -> Result<Exit> {
    let (Lock::Show(target) | Lock::Break(target)) = &lock;
    let target = target.open(true, None).await?;
    match (find_lock_holder(&target).await, lock) {
        (None, _) => ui::print_line("no process holds the lock"),
        (Some(holder), Lock::Show(_)) => ui::print_line(&format!("held by {holder}")),
        (Some(holder), Lock::Break(_)) => {
            let why = format!(
                "{holder} holds the lock until it ends: two runs must not act on one server"
            );
            return Err(target.error(Exit::Locked, why, &["attach", "status"]));
        }
    }
    Ok(Exit::Done)
}

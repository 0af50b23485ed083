//! Tests a saved snapshot with the checks of `restore`.

use std::path::PathBuf;

use super::{BackupSource, describe_error, read_snapshot};
use crate::action::open_with_seal;
use crate::check::{DECRYPTS, SnapshotFile};
use crate::context::internal::Error;
use crate::event::{Event, Level};
use crate::journal::Armed;
use crate::model::{CheckStatus, Finding};
use crate::session::{Result, lock_run_dir};
use crate::storage::barrier::Barrier;

impl BackupSource<'_> {
    /// Shows each check, and returns the worst result. Only a snapshot that passes is verified.
    pub(super) async fn verify(&self, path: PathBuf) -> Result<CheckStatus> {
        let (ctx, file) = (self.health.ctx, read_snapshot(path).await?);
        let finding = self.health.judge_backup(&self.member, &file, &self.keys);
        let of_keys = finding.status;
        ctx.observer.observe(&Event::Check(finding));
        let barrier = match of_keys {
            CheckStatus::Fail => return Ok(of_keys),
            _ if file.has_auto_seal() => Box::pin(self.open_on_scratch(&file)).await,
            _ => file.open(&self.keys).ok().map(|it| it.barrier),
        };
        let Some(barrier) = barrier else {
            return Ok(CheckStatus::Warn);
        };
        match file.require_contents(ctx, &barrier, &self.version).await {
            Ok((_, true)) => Ok(of_keys),
            Ok((_, false)) => Ok(CheckStatus::Warn),
            Err(Error::Preflight { .. }) => Ok(CheckStatus::Fail),
            Err(error) => Err(describe_error(error)),
        }
    }

    /// Returns the data keys of a snapshot with auto-unseal, or warns. No failure costs the file.
    async fn open_on_scratch(&self, file: &SnapshotFile) -> Option<Barrier> {
        let ctx = self.health.ctx;
        let warn = |why: &str, hint: &str| {
            let finding = Finding::warn(DECRYPTS, format!("not checked: {why}"), hint);
            ctx.observer.observe(&Event::Check(finding));
            None
        };
        // A target has one scratch server.
        let (Ok(_lock), false) = (lock_run_dir(self.target), self.has_remote_run) else {
            return warn(
                "a run may be using the scratch server",
                "repeat the command once that has ended",
            );
        };
        ctx.note(
            Level::Info,
            "opening a harmless copy on a scratch server with the seal",
        );
        match open_with_seal(ctx, file, &Armed::for_backup()).await {
            Ok(None) => warn(
                "the seal opens the snapshot, but its entries need the recovery keys or a root token without expiry",
                "give them with --keys-file or --keys-command",
            ),
            Ok(barrier) => barrier,
            Err(error) => warn(&error.to_string(), "correct that, and repeat the command"),
        }
    }
}

//! Keeps the last snapshot that the earlier keys open, until today's keys have opened the data again.
//!
//! Days may lie between a run and its cleanup, and a running server does not miss a lost key.

use crate::action::prelude::*;
use crate::action::support::change_trial::test_start;
use crate::action::support::opening::{is_closed_to, save_member};
use crate::action::support::rolling::find_leader_or_first;
use crate::action::support::rotation::find_new_shares;
use crate::action::support::run_files::BACKUP_SNAPSHOT;
use crate::check::SnapshotFile;
use crate::files::{file_error, sync_parent};
use crate::platform::ServerChange;

/// True if the run has changed the keys that open the data, and its snapshot is still there.
pub(super) fn needs_test(ctx: &Context) -> bool {
    let changes_keys = match ctx.request {
        Some(Request::Seal(..)) => true,
        Some(Request::Keys(_)) => ctx.auto_seal().is_none(),
        Some(Request::Version(_)) | None => false,
    };
    let has_changed = ctx.find::<Achievement>().is_some() && !ctx.state.is_rolling_back();
    changes_keys && has_changed && ctx.file(BACKUP_SNAPSHOT).is_file()
}

/// Saves a snapshot of the cluster. Refuses shares that do not open it.
async fn save_opened(ctx: &Context) -> Result<SnapshotFile> {
    let mut keys = Keys::find_old(ctx).await?;
    if ctx.find::<NewShares>().is_some() {
        // They may have been handed out, or replaced by hand.
        keys.shares = find_new_shares(ctx)
            .await
            .map_or(keys.shares, |it| it.shares);
    }
    let member = find_leader_or_first(ctx).await?;
    let file = save_member(ctx, &member, &keys).await?;
    ensure!(
        !is_closed_to(&file, &keys),
        "the shares at hand do not open the snapshot of {member}"
    );
    Ok(file)
}

/// Tests today's keys. Without them it gives the snapshot a name that no cleanup or run touches.
///
/// Shares may be with their holders, so only a seal that fails is an error.
pub(super) async fn test_or_keep(ctx: &Context, armed: &Armed) -> Result<()> {
    let backup = ctx.file(BACKUP_SNAPSHOT);
    let why = match save_opened(ctx).await {
        Ok(file) if file.seal().is_none_or(|it| it.is_shamir()) => return Ok(()),
        Ok(SnapshotFile { path, sha256, .. }) => {
            let (snapshot, change) = (Snapshot { path, sha256 }, ServerChange::default());
            return match test_start(ctx, snapshot, &change, armed).await {
                Err(error) if !error.is_transient() => bail!(
                    "a new server does not open the data with the seal, so {} stays: the keys from before the run \
                     open it. Restart no member. Repair the seal, then clean up again. Cause: {error}",
                    backup.display()
                ),
                opened => opened,
            };
        }
        Err(error) => error,
    };
    let kept = ctx.file(&format!("kept-{}.snap", ctx.run));
    std::fs::rename(&backup, &kept).map_err(file_error("rename", &backup))?;
    sync_parent(&kept)?;
    let kept = kept.display();
    ctx.note(
        Level::Warn,
        format!(
            "today's keys were not shown to open the data ({why}). So {kept} stays, which the keys from before the \
             run open: remove it once you have today's keys, and a snapshot that they open"
        ),
    );
    Ok(())
}

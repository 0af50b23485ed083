//! Tests a saved snapshot with the checks of `restore`.

use std::path::PathBuf;

use super::opening::read_file;
use super::seal_opening::open_with_seal;
use crate::action::prelude::*;
use crate::check::{DECRYPTS, SnapshotFile, judge_snapshot};
use crate::event::Event;
use crate::model::{CheckStatus, Finding};
use crate::storage::barrier::Barrier;

/// Shows each check of a member's snapshot, and returns the worst result. Only one that passes is verified.
///
/// Without `armed`, a run may be using the scratch node that auto-unseal needs.
pub(crate) async fn verify_backup(
    ctx: &Context,
    path: PathBuf,
    (member, version): (&str, &str),
    keys: &Keys,
    armed: Option<&Armed>,
) -> Result<CheckStatus> {
    let file = read_file(ctx, path).await?;
    let finding = judge_snapshot(member, &file, keys, "`baoctl check`");
    let of_keys = finding.status;
    ctx.observer.observe(&Event::Check(finding));
    let barrier = match of_keys {
        CheckStatus::Fail => return Ok(of_keys),
        _ if file.has_auto_seal() => Box::pin(open_on_scratch(ctx, &file, armed)).await,
        _ => file.open(keys).ok().map(|it| it.barrier),
    };
    let Some(barrier) = barrier else {
        return Ok(CheckStatus::Warn);
    };
    match file.require_contents(ctx, &barrier, version).await {
        Ok((_, true)) => Ok(of_keys),
        Ok((_, false)) => Ok(CheckStatus::Warn),
        Err(Error::Preflight { .. }) => Ok(CheckStatus::Fail),
        Err(error) => Err(error),
    }
}

/// Returns the data keys of a snapshot with auto-unseal, or warns. No failure costs the file.
async fn open_on_scratch(
    ctx: &Context,
    file: &SnapshotFile,
    armed: Option<&Armed>,
) -> Option<Barrier> {
    let warn = |why: &str, hint: &str| {
        let finding = Finding::warn(DECRYPTS, format!("not checked: {why}"), hint);
        ctx.observer.observe(&Event::Check(finding));
        None
    };
    let Some(armed) = armed else {
        return warn(
            "a run may be using the scratch server",
            "repeat the command once that has ended",
        );
    };
    ctx.note(
        Level::Info,
        "opening a harmless copy on a scratch server with the seal",
    );
    match open_with_seal(ctx, file, armed).await {
        Ok(None) => warn(
            "the seal opens the snapshot, but its entries need the recovery keys or a root token without expiry",
            "give them with --keys-file or --keys-command",
        ),
        Ok(barrier) => barrier,
        Err(error) => warn(&error.to_string(), "correct that, and repeat the command"),
    }
}

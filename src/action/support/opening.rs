//! Opens the snapshots of running members with the operator's shares, and repairs `core/shamir-kek`.

use std::path::{Path, PathBuf};

use super::rolling::{Pass, await_spokesman, find_leader};
use crate::action::RollTo;
use crate::action::prelude::*;
use crate::check::SnapshotFile;
use crate::files::remove_file;
use crate::platform::ServerChange;
use crate::storage::barrier::{BarrierError, SHAMIR_KEY};

/// Reads a snapshot to its end.
pub async fn read_file(ctx: &Context, path: PathBuf) -> Result<SnapshotFile> {
    let meter = ctx.meter.clone();
    blocking(move || SnapshotFile::read(&path, meter.as_ref())).await
}

/// Saves a snapshot of a member as [`CLUSTER_SNAPSHOT`], and reads it. The caller removes the file.
pub async fn save_member(ctx: &Context, member: &str, keys: &Keys) -> Result<SnapshotFile> {
    let (node, path) = (ctx.node(member)?, ctx.file(CLUSTER_SNAPSHOT));
    ctx.meter.waiting(&format!("the snapshot of {member}"));
    node.save_snapshot(&keys.token, &path, ctx.meter.as_ref())
        .await?;
    read_file(ctx, path).await
}

/// Reads a snapshot of a member, and keeps no file.
pub async fn read_member(ctx: &Context, member: &str, keys: &Keys) -> Result<SnapshotFile> {
    let read = save_member(ctx, member, keys).await;
    remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
    read
}

/// True if a snapshot has unseal shares, and these are not them.
pub fn is_closed_to(snapshot: &SnapshotFile, keys: &Keys) -> bool {
    matches!(snapshot.open(keys), Err(BarrierError::WrongShares(_)))
}

/// True if the operator's shares open this file, and its `core/shamir-kek` has another key.
pub async fn has_retired_key(ctx: &Context, file: &Path, keys: &Keys) -> Result<bool> {
    Ok(!keys.shares.is_empty() && {
        let opened = read_file(ctx, file.to_owned()).await?.open(keys);
        opened.is_ok_and(|it| it.has_retired_key)
    })
}

/// Refuses shares that would not unseal a member, before one stops: they may have been rotated.
///
/// A cluster that gives no snapshot is no reason to refuse: the restart may be what repairs it.
pub async fn check_shares_are_valid(ctx: &Context, keys: &Keys) -> Result<()> {
    let member = find_leader(ctx).await?.unwrap_or(ctx.first()?);
    let snapshot = read_member(ctx, &member, keys).await;
    ensure!(
        !snapshot.is_ok_and(|it| is_closed_to(&it, keys)),
        "the shares do not open the snapshot of {member}, so a member would stay sealed after its restart. No member \
         was stopped: give today's shares with --keys-file"
    );
    Ok(())
}

/// Writes today's key into `core/shamir-kek`, after a migration to shares that has left another there.
///
/// The members have `sys/raw` only with this `change`, whose pass has this `name`.
pub async fn repair_shamir_key(
    ctx: &Context,
    (name, change): (&str, &ServerChange),
    armed: &Armed,
) -> Result<()> {
    let keys = Keys::find_old(ctx).await?;
    let snapshot = read_member(ctx, &await_spokesman(ctx).await?, &keys).await;
    let opened = match snapshot {
        // A standby whose leader is on another machine, which does the same.
        Err(Error::Node(crate::bao::Error::Redirected { .. })) => None,
        snapshot => snapshot?.open(&keys).ok(),
    };
    let Some(opened) = opened.filter(|it| it.has_retired_key) else {
        return Ok(());
    };
    let pass = Pass::open(ctx, name, change).await?;
    pass.run(RollTo::All, armed).await?;
    let node = ctx.node(&await_spokesman(ctx).await?)?;
    let written = node.write_raw(&keys.token, SHAMIR_KEY, &opened.key, armed);
    match written.await {
        Ok(()) => {
            let done = format!("`{SHAMIR_KEY}` had the key of retired shares, and has today's now");
            ctx.note(Level::Info, done);
        }
        // The members do not have `sys/raw`. The end of the run finds the entry, and names the cure.
        Err(error) if error.status() == Some(404) => {}
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

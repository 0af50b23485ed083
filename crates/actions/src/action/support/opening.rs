//! Opens the snapshots of running members with the operator's shares.

use std::path::{Path, PathBuf};

use super::run_files::{LEADER_SNAPSHOT, without_meter};
use crate::action::prelude::*;
use baoctl_checks::check::SnapshotFile;
use baoctl_core::files::remove_file;
use baoctl_core::model::name_wait;
use baoctl_storage::barrier::BarrierError;

/// Reads a snapshot to its end.
pub async fn read_file(ctx: &Context, path: PathBuf) -> Result<SnapshotFile> {
    let meter = ctx.meter.clone();
    blocking(move || SnapshotFile::read(&path, meter.as_ref())).await
}

/// Saves a snapshot of a member as [`CLUSTER_SNAPSHOT`], and reads it. The caller removes the file.
///
/// Of a standby that gives none it reads the store, so the file is for tests, and no backup.
pub async fn save_member(ctx: &Context, member: &str, keys: &Keys) -> Result<SnapshotFile> {
    save_member_as(ctx, member, keys, CLUSTER_SNAPSHOT).await
}

async fn save_member_as(
    ctx: &Context,
    member: &str,
    keys: &Keys,
    file: &str,
) -> Result<SnapshotFile> {
    let (node, path) = (ctx.node(member)?, ctx.file(file));
    if ctx.is_offline() {
        ctx.save_running_store(member, &path).await?;
        return read_file(ctx, path).await;
    }
    ctx.meter.waiting(&format!("the snapshot of {member}"));
    let saved = node.save_snapshot(&keys.token, &path, ctx.meter.as_ref());
    match saved.await {
        Err(baoctl_bao::Error::Redirected { .. }) => ctx.save_live_entries(member, &path).await?,
        saved => drop(saved?),
    }
    read_file(ctx, path).await
}

/// Reads a snapshot of a member, and keeps no file.
pub async fn read_member(ctx: &Context, member: &str, keys: &Keys) -> Result<SnapshotFile> {
    let read = save_member(ctx, member, keys).await;
    remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
    read
}

/// Reads a snapshot of each member. The caller removes that of the first, [`LEADER_SNAPSHOT`].
///
/// The leader takes longest, so the others are read meanwhile, one at a time.
pub async fn read_members(
    ctx: &Context,
    members: &[String],
    keys: &Keys,
) -> Vec<Result<SnapshotFile>> {
    let Some((leader, followers)) = members.split_first() else {
        return Vec::new();
    };
    let read_leader = save_member_as(ctx, leader, keys, LEADER_SNAPSHOT);
    let read_followers = async {
        let (silent, mut files) = (without_meter(ctx), Vec::new());
        for member in followers {
            let what = format!("the snapshot of {member}");
            files.push(name_wait(what, read_member(&silent, member, keys)).await);
        }
        files
    };
    let (first, mut files) = tokio::join!(read_leader, read_followers);
    files.insert(0, first);
    files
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
pub async fn check_shares_are_valid(ctx: &Context, member: &str, keys: &Keys) -> Result<()> {
    let snapshot = read_member(ctx, member, keys).await;
    ensure!(
        !snapshot.is_ok_and(|it| is_closed_to(&it, keys)),
        Remedy::OtherKeys,
        "the shares do not open the snapshot of {member}, so a member would stay sealed after its restart. No member \
         was stopped: give today's shares with --keys-file"
    );
    Ok(())
}

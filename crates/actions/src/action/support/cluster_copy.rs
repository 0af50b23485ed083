//! Snapshots of a cluster that serves.

use std::path::Path;

use super::rolling::{await_spokesman, has_remote_voters};
use super::run_files::{
    BACKUP_SNAPSHOT, SealedCopyFiles, convert_options, hash_run_file, open_and_remove,
};
use super::stopwatch::Stopwatch;
use crate::action::prelude::*;
use baoctl_core::files::remove_file;
use baoctl_storage::{SnapshotReader, SourceState};

/// Saves a snapshot of a member's store, and reads it to its end. Returns its entries and bytes.
pub async fn save_verified_snapshot(
    ctx: &Context,
    member: &str,
    token: &SecretString,
    to: &Path,
) -> Result<(u64, u64)> {
    let node = ctx.node(member)?;
    let bytes = ctx.save_cluster(node.as_ref(), token, to).await?;
    let (path, meter) = (to.to_owned(), ctx.meter.clone());
    let verified =
        blocking(move || baoctl_storage::verify(SnapshotReader::open(&path)?, meter.as_ref()))
            .await?;
    Ok((verified.entries, bytes))
}

/// Backs up a cluster that serves.
pub async fn back_up_cluster(ctx: &Context) -> Result<Backup> {
    let leader = if has_remote_voters(ctx) {
        await_spokesman(ctx).await?
    } else {
        ctx.await_active_member().await?
    };
    let keys = ctx.find_source_keys().await?;
    let archive = ctx.file(BACKUP_SNAPSHOT);
    let mut watch = Stopwatch::start();
    let (entries, bytes) = save_verified_snapshot(ctx, &leader, &keys.token, &archive).await?;
    let copy = watch.lap();
    Ok(Backup {
        sha256: hash_run_file(&archive).await?,
        archive,
        entries,
        bytes,
        // The stores of a source on Raft are copied over the same connection, and read twice.
        timings: Timings {
            entries,
            copy,
            convert: copy,
            ..Timings::default()
        },
    })
}

/// Writes the digests of the leader's entries, with which each member is compared.
///
/// Returns the number of entries.
pub async fn list_leader_entries(ctx: &Context, leader: &str, token: &SecretString) -> Result<u64> {
    let (path, meter) = (ctx.file(CLUSTER_SNAPSHOT), ctx.meter.clone());
    let node = ctx.node(leader)?;
    node.save_snapshot(token, &path, meter.as_ref()).await?;
    let out = SealedCopyFiles::of(ctx).snapshot;
    let mut options = convert_options(ctx, SourceState::Sealed);
    options.write_values = true;
    blocking(move || -> Result<u64> {
        let snapshot = open_and_remove(&path)?;
        let read = baoctl_storage::rewrite_snapshot(snapshot, &out, &options, meter.as_ref())?;
        // It has no Raft index, so no later command could tell whether it is the newest copy.
        remove_file(&out)?;
        Ok(read.entries)
    })
    .await
}

//! Snapshots of a cluster that serves.

use std::path::Path;

use super::rolling::{await_spokesman, has_remote_voters};
use super::run_files::{BACKUP_SNAPSHOT, hash_run_file};
use super::stopwatch::Stopwatch;
use crate::action::prelude::*;
use baoctl_storage::SnapshotReader;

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

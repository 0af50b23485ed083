//! Tells a release that has its old configuration again from one that was rolled back, or never moved.

use super::observe::LOG_LINES;
use super::old_values::find_old_values;
use super::{MemberSurvey, Survey};
use crate::context::{Context, Result, own_lock};
use baoctl_bao::SealStatus;
use baoctl_core::model::StorageKind;
use baoctl_platform::ReturnToRaft;

/// The words of a server that finds the migration lock, on file storage and on `pebbledb`.
const LOCKED: [&str; 2] = ["migration in progress", "moved-to-raft"];

/// Says how a release that has old values again returns to those that its data needs.
pub async fn find_set_back(ctx: &Context) -> Result<Option<ReturnToRaft>> {
    let mut members = Vec::new();
    if ctx.platform.has_controller() {
        members = Survey::observe_servers(ctx).await?.members;
    }
    find_set_back_of(ctx, &members).await
}

/// Does that for members that are observed already.
pub(super) async fn find_set_back_of(
    ctx: &Context,
    members: &[MemberSurvey],
) -> Result<Option<ReturnToRaft>> {
    match ctx.platform.repairs() {
        Some(repairs) if is_set_back(ctx).await? => Ok(Some(repairs.plan_return_to_raft().await?)),
        _ if ctx.platform.release().await?.storage != StorageKind::Raft => Ok(None),
        _ => Box::pin(find_old_values(ctx, members)).await,
    }
}

/// True if the release is on its old storage, and the current data on Raft.
///
/// A rollback moves the Raft files aside and removes the migration lock, be it by hand.
pub async fn is_set_back(ctx: &Context) -> Result<bool> {
    let release = ctx.platform.release().await?;
    if release.storage == StorageKind::Raft {
        return Ok(false);
    }
    let (first, history) = (ctx.first()?, &ctx.inputs.history);
    let runs = ctx.platform.instance(&first).await?.is_some();
    let status = if runs {
        ctx.node(&first)?.seal_status().await.ok()
    } else {
        None
    };
    let is_on_raft =
        |it: &SealStatus| it.initialized && it.storage_type == StorageKind::Raft.name();
    if status.as_ref().is_some_and(is_on_raft) {
        return Ok(true);
    }
    let volume = if runs || !ctx.platform.has_controller() {
        ctx.platform.volume(&first).await.ok()
    } else {
        None
    };
    let Some(volume) = volume else {
        let log = ctx.read_log(&first, LOG_LINES).await;
        let is_locked = log
            .iter()
            .any(|it| LOCKED.iter().any(|words| it.contains(words)));
        return Ok(history.is_moved || is_locked && history.cluster_id.is_some());
    };
    let has_lock = async || own_lock::has_lock_of_run(ctx).await;
    if volume.raft_files {
        return Ok(history.is_moved || has_lock().await?);
    } else if !history.is_moved && !has_left_raft(ctx).await {
        return Ok(false);
    }
    // The first member has lost its Raft files too, perhaps with its whole volume. Other members may have the data.
    match status {
        Some(status) => {
            let ids = status.cluster_id.as_ref().zip(history.cluster_id.as_ref());
            Ok(!status.initialized || ids.is_some_and(|(own, moved)| own != moved))
        }
        None if release.storage_name() == StorageKind::File.name() && !volume.file_data => Ok(true),
        None => has_lock().await,
    }
}

/// True if runs on another first volume have left a cluster, and this very release was on Raft.
async fn has_left_raft(ctx: &Context) -> bool {
    let repairs = ctx.platform.repairs();
    match repairs.filter(|_| ctx.inputs.history.cluster_id.is_some()) {
        Some(repairs) if ctx.platform.has_controller() => {
            let plan = repairs.plan_return_to_raft().await;
            plan.is_ok_and(|it| it.replicas.is_some())
        }
        _ => false,
    }
}

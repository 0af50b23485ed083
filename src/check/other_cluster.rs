//! Finds a cluster on Raft that runs beside a data directory which was never moved.

use super::{Findings, stopped_server};
use crate::bao::SealStatus;
use crate::context::internal::{Context, Result};
use crate::context::{OtherCluster, Survey, own_lock};
use crate::model::StorageKind;

pub(super) const LEFT_BEHIND: &str = "data-left-behind";

/// Finds the cluster of a release that was switched to Raft without its data.
///
/// `None` if the release is on its old storage, or if its data was moved, or if the runbook cannot
/// stop such a cluster.
pub(super) async fn find(ctx: &Context, findings: &mut Findings) -> Result<Option<OtherCluster>> {
    let id = LEFT_BEHIND;
    let release = ctx.platform.release().await?;
    if release.storage != StorageKind::Raft || !ctx.stops_other_cluster {
        return Ok(None);
    }
    let first = ctx.first()?;
    let volume = findings.read_volume(ctx, &first, id).await?;
    let read_lock = || ctx.platform.read_entry(&first, own_lock::KEY);
    if !volume.is_some_and(|volume| volume.file_data) || read_lock().await?.is_some() {
        return Ok(None);
    }
    let (replicas, members) = (release.replicas as usize, ctx.platform.members().len());
    if replicas > members {
        let why = format!(
            "the new cluster has {replicas} members, and this run would save only {members}"
        );
        let hint = format!("use --voters {replicas}");
        findings.fail(id, why, hint);
    }
    let (other, does) = if find_serving_clusters(ctx).await?.is_empty() {
        (OtherCluster::Down, "serves no clients yet")
    } else {
        (OtherCluster::Serving, "serves clients")
    };
    let why = format!(
        "the release was switched to Raft without this data, which is intact. A new cluster {does}"
    );
    let hint = format!(
        "`baoctl migrate-raft`, with the same flags, saves what the new cluster holds, stops it, and moves this data to Raft. If you have moved it by hand, do not run that. Of the old data, {}",
        super::stores::describe_removal(StorageKind::File)
    );
    findings.warn(id, why, hint);
    Ok(Some(other))
}

/// Checks the data directory that the cluster runs beside.
pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<Option<SealStatus>> {
    let status = stopped_server::check_data(ctx, true, findings).await?;
    if let Some(id) = status.as_ref().and_then(|it| it.cluster_id.as_ref())
        && find_serving_clusters(ctx).await?.contains(id)
    {
        let why = format!("the members serve this data from Raft already, as cluster {id}");
        let hint = "there is nothing to migrate. To serve the old state of the data again: `baoctl docs roll-back-by-hand`";
        findings.fail(LEFT_BEHIND, why, hint);
    }
    Ok(status)
}

/// Returns the id of the cluster that each unsealed member serves.
async fn find_serving_clusters(ctx: &Context) -> Result<Vec<String>> {
    let members = Survey::observe_servers(ctx).await?.members.into_iter();
    Ok(members.filter_map(|it| it.status?.cluster_id).collect())
}

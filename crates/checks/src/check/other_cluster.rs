//! Finds a cluster on Raft that has taken the place of the operator's data.

use super::unused_stores::{OTHER_STORE, ask};
use super::{Findings, stopped_server};
use crate::context::{Context, HandCopy, LeftBehind, OtherCluster, Result, Survey, own_lock};
use baoctl_bao::SealStatus;
use baoctl_core::model::{Finding, StorageKind};
use baoctl_platform::stores::offline::RaftStore;

pub(super) const LEFT_BEHIND: &str = "data-left-behind";

/// Does not vouch for another cluster than the one that the target's runs have left.
///
/// A script may have initialised it on empty volumes, where nothing else shows the loss.
pub fn check_cluster_of_runs(ctx: &Context, served: Option<&str>, findings: &mut Findings) {
    let both = served.zip(ctx.inputs.history.cluster_id.as_deref());
    if let Some((served, left)) = both.filter(|(served, left)| served != left) {
        let why = format!(
            "whether clients get their data: it is that of cluster {served}, and the last run has left cluster {left}"
        );
        let hint = "if the old data is lost, restore its newest snapshot: `baoctl docs restore`";
        findings.add(Finding::unchecked("data-cluster", why).with_hint(hint));
    }
}

/// Finds the cluster of a release that was switched to Raft without its data.
///
/// `None` if the release is on its old storage, or if its data was moved, or if the runbook cannot
/// stop such a cluster.
pub(super) async fn find(ctx: &Context, findings: &mut Findings) -> Result<Option<OtherCluster>> {
    let id = LEFT_BEHIND;
    let release = ctx.platform.release().await?;
    let is_on_raft = release.storage == StorageKind::Raft;
    // Whichever storage an offline server has in its configuration, it may have run on the other.
    if !(is_on_raft || ctx.is_offline()) || !ctx.stops_other_cluster {
        return Ok(None);
    }
    let first = ctx.first()?;
    let volume = super::read_volume(ctx, &first, id, findings).await?;
    if !volume.is_some_and(|it| it.file_data && (is_on_raft || it.raft_files))
        || own_lock::has_lock_of_run(ctx).await?
    {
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
    Ok(Some(if find_serving_clusters(ctx).await?.is_empty() {
        OtherCluster::Down
    } else {
        OtherCluster::Serving
    }))
}

/// Checks the data directory that the cluster runs beside, and whether the cluster has its data.
///
/// [`LEFT_BEHIND`] fails if the cluster has a whole copy of it.
pub(super) async fn check(
    ctx: &Context,
    other: OtherCluster,
    findings: &mut Findings,
) -> Result<Option<SealStatus>> {
    // A `pebbledb` store was compared when the source was chosen.
    if ctx.find::<LeftBehind>().is_some() {
        return stopped_server::check_data(ctx, true, findings).await;
    }
    let copy = Box::pin(compare_store(ctx)).await;
    let status = stopped_server::check_data(ctx, true, findings).await?;
    let (id, serving) = (LEFT_BEHIND, find_serving_clusters(ctx).await?);
    let cluster = status.as_ref().and_then(|it| it.cluster_id.as_ref());
    let moves = "`baoctl migrate-raft`, with the same flags, saves what the new cluster holds, stops it, and moves \
                 this data to Raft";
    let has_moved = "there is nothing to migrate. To serve the old state of the data again: `baoctl docs roll-back-by-hand`";
    if let Some(copy) = copy {
        let why = format!("the volume has a data directory of file storage. The Raft store {copy}");
        match ctx.choose_store(&copy, StorageKind::Raft) {
            Some(StorageKind::File) => findings.warn(id, why, moves),
            Some(_) => findings.fail(id, "the members have this data on Raft already", has_moved),
            None if copy.is_incomplete => ask(OTHER_STORE, why, StorageKind::Raft, findings),
            None => ask(id, why, StorageKind::Raft, findings),
        }
    } else if let Some(cluster) = cluster.filter(|it| serving.contains(it)) {
        let why = format!(
            "the members serve cluster {cluster} from Raft already, and its store was not compared with this data"
        );
        let hint = "if you have moved the data by hand, keep the data directory: `baoctl docs moved-by-hand`";
        findings.fail(id, why, hint);
    } else if ctx.is_offline() && !ctx.platform.volume(&ctx.first()?).await?.raft_files {
        findings.pass(
            id,
            "the configuration is on Raft already, and no server has started on it",
        );
    } else if ctx
        .read_offline_state()?
        .is_some_and(|it| !matches!(it.raft, RaftStore::Found { .. }))
    {
        findings.pass(
            id,
            "the Raft files on the volume have no data, and move aside",
        );
    } else {
        let does = match other {
            OtherCluster::Down => "serves no clients yet",
            OtherCluster::Serving => "serves clients",
        };
        let why = format!(
            "the release was switched to Raft without this data, which is intact. A new cluster {does}"
        );
        findings.warn(id, why, moves);
    }
    Ok(status)
}

/// Compares the first member's store with the data directory; `None` unless it is a copy of that.
///
/// If the store cannot be read now, `stop-other-cluster` compares it before it moves any file.
async fn compare_store(ctx: &Context) -> Option<HandCopy> {
    let entries = ctx.hash_store(ctx.platform.stores()?, StorageKind::Raft);
    ctx.compare_copy(&entries.await.ok()?).await.ok()?
}

/// Returns the id of the cluster that each unsealed member serves.
async fn find_serving_clusters(ctx: &Context) -> Result<Vec<String>> {
    let members = Survey::observe_servers(ctx).await?.members.into_iter();
    Ok(members.filter_map(|it| it.status?.cluster_id).collect())
}

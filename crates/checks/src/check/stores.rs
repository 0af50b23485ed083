//! Chooses the source among the stores of a volume.

use serde_json::json;

use super::other_cluster::{self, LEFT_BEHIND};
use super::unused_stores::{OTHER_STORE, check_before_move, check_copies_of_source};
use super::{Findings, stopped_server};
use crate::context::{
    Context, Error, Fact, HandCopy, LeftBehind, OtherCluster, Result, Survey, VolumeStores,
};
use baoctl_bao::SealStatus;
use baoctl_core::model::StorageKind;
use baoctl_platform::Stores;
use baoctl_storage::barrier::KEYRING;

/// The contents of a `pebbledb` store, compared with the data directory beside it.
enum StoreContents {
    Empty,
    /// A copy of the data directory. Either may have changed since.
    Copy(HandCopy),
    /// Such a copy, which only a run can compare.
    Moved,
    /// So many entries of another cluster.
    Other(usize),
    /// Only a run can read it.
    Unknown,
}

/// Chooses the data that a migration moves. Returns the cluster that has taken its place.
pub(super) async fn choose_source(
    ctx: &Context,
    findings: &mut Findings,
) -> Result<Option<OtherCluster>> {
    let Some(stores) = ctx
        .platform
        .stores()
        .filter(|_| !ctx.has_external_storage())
    else {
        return other_cluster::find(ctx, findings).await;
    };
    let mut found = match VolumeStores::observe(ctx).await {
        // The check of the entries says so.
        Err(Error::Platform(baoctl_platform::Error::NotInDryRun(_))) => VolumeStores::default(),
        found => found?,
    };
    if let Some(raft) = found.take_raft_above() {
        let why =
            format!("the volume has {raft}, and the release was switched to pebbledb without it");
        let hint = "if a server ever served from it, it is your data: `baoctl repair` or the last values on Raft bring it \
                    back. Only if none did, move `vault.db` and `raft/` off the volume";
        findings.fail(OTHER_STORE, why, hint);
    }
    let left = found.find_left_behind().filter(|_| ctx.stops_other_cluster);
    let source = stores.source_directory();
    source.set(left.clone().map(|it| it.files));
    let release = ctx.platform.release().await?;
    let (configured, version) = (release.storage, release.version);
    let status = match configured {
        StorageKind::File => None,
        _ => Survey::observe_servers(ctx)
            .await?
            .members
            .into_iter()
            .next()
            .and_then(|it| it.status),
    };
    if status
        .as_ref()
        .is_some_and(|it| it.storage_type == StorageKind::File.name())
        && (!found.has_configured || configured == StorageKind::Pebbledb)
    {
        let why = format!(
            "{} still runs on file storage, but its next start is on {} storage, without {}",
            ctx.first()?,
            configured.name(),
            if found.has_configured {
                "today's data"
            } else {
                "the data"
            }
        );
        let hint = "do not restart it. Give the release its old configuration and version again, on Kubernetes with \
                    `helm rollback`, then migrate: `baoctl docs rescue`";
        findings.fail(LEFT_BEHIND, why, hint);
        return Ok(None);
    }
    // The tag of an image need not be a version.
    let lacks_storage = !ctx.platform.has_controller() && !configured.is_served_by(&version);
    if let Some(left) = left.as_ref().filter(|_| lacks_storage) {
        let why = format!(
            "the server is configured for pebbledb storage, which OpenBao {version} does not have"
        );
        let hint = format!(
            "keep this version, and serve the old data first: configure file storage in {}, restart, unseal, and migrate",
            left.files.display()
        );
        findings.fail(LEFT_BEHIND, why, hint);
        return Ok(None);
    }
    let other = match left {
        Some(left) if found.has_configured => {
            let contents = Box::pin(compare_store(ctx, stores, status.as_ref())).await?;
            judge_store(ctx, &left, &contents, status.as_ref(), findings)
        }
        Some(left) => judge_store(ctx, &left, &StoreContents::Empty, None, findings),
        None => other_cluster::find(ctx, findings).await?,
    };
    match other {
        Some(_) => found.remove_source(source.get()),
        None => source.set(None),
    }
    let is_source = other.is_none() && found.has_configured && configured == StorageKind::Pebbledb;
    let moved = is_source.then_some(configured);
    if moved.is_none() && (other.is_some() || configured == StorageKind::File) {
        Box::pin(check_copies_of_source(ctx, stores, &mut found, findings)).await?;
    }
    Box::pin(check_before_move(ctx, &found, moved, findings)).await?;
    Ok(other)
}

/// Compares the store with the data directory. A dry run may know only the ids of their clusters.
async fn compare_store(
    ctx: &Context,
    stores: &dyn Stores,
    status: Option<&SealStatus>,
) -> Result<StoreContents> {
    if status.is_some_and(|it| !it.initialized) {
        return Ok(StoreContents::Empty);
    }
    let entries = match stores.hash_store(&ctx.first()?, ctx.meter.as_ref()).await {
        Err(baoctl_platform::Error::NotInDryRun(_)) => {
            let mut unshown = Findings::default();
            let old = stopped_server::check_data(ctx, true, &mut unshown).await?;
            let id = old.and_then(|it| it.cluster_id);
            let is_moved = id.is_some() && status.is_some_and(|it| it.cluster_id == id);
            return Ok(if is_moved {
                StoreContents::Moved
            } else {
                StoreContents::Unknown
            });
        }
        entries => entries?,
    };
    if entries.get(KEYRING).is_none() {
        return Ok(StoreContents::Empty);
    }
    let copy = ctx.compare_copy(&entries).await?;
    Ok(copy.map_or(StoreContents::Other(entries.len()), StoreContents::Copy))
}

/// Makes the data directory the source, unless the store has its data and may count.
fn judge_store(
    ctx: &Context,
    left: &LeftBehind,
    contents: &StoreContents,
    status: Option<&SealStatus>,
    findings: &mut Findings,
) -> Option<OtherCluster> {
    let takes_files = |it| ctx.choose_store(it, StorageKind::Pebbledb) == Some(StorageKind::File);
    let state = match contents {
        StoreContents::Copy(copy) if takes_files(copy) => copy.to_string(),
        StoreContents::Copy(_) | StoreContents::Moved => return None,
        StoreContents::Empty => "is empty".to_owned(),
        StoreContents::Other(entries) => {
            format!("was initialised as another cluster, and has {entries} entries")
        }
        StoreContents::Unknown => {
            "only a run can read: if it has this data already, the run moves the store instead"
                .to_owned()
        }
    };
    let (files, store) = (left.files.display(), left.store.display());
    let why = format!(
        "the data of file storage in {files} is intact, and no server uses it. The release was switched to a pebbledb \
         store in {store}, which {state}"
    );
    let hint = "`baoctl migrate-raft`, with the same flags, stops that server, keeps its store, and moves the old data \
                to Raft. To move the store instead: `baoctl docs rescue`";
    findings.warn(LEFT_BEHIND, why, hint);
    ctx.add_facts([(LeftBehind::NAME.to_owned(), json!(left))].into());
    Some(if status.is_some_and(|it| !it.sealed) {
        OtherCluster::Serving
    } else {
        OtherCluster::Down
    })
}

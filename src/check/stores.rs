//! Chooses the source among the stores of a volume, and names the others.

use std::sync::Arc;

use serde_json::json;

use super::other_cluster::{self, LEFT_BEHIND};
use super::{Findings, stopped_server};
use crate::bao::SealStatus;
use crate::context::internal::{Context, Error, Result};
use crate::context::sealed_source::{SALT, read_value};
use crate::context::{Fact, LeftBehind, OtherCluster, Survey, VolumeStores};
use crate::event::Fanout;
use crate::model::StorageKind;
use crate::platform::{self, Stores};
use crate::storage::barrier::KEYRING;
use crate::storage::{Digest, data_dir};

pub(super) const OTHER_STORE: &str = "data-other-store";

/// The contents of a `pebbledb` store, compared with the data directory beside it.
enum StoreContents {
    Empty,
    /// The same data, which was moved there and may have changed since.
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
        Err(Error::Platform(platform::Error::NotInDryRun(_))) => VolumeStores::default(),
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
            "install 2.7 and migrate. Or serve the old data first: configure file storage in {}, restart and unseal",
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
    warn_of_others(&found, "which this run does not move", findings);
    Ok(other)
}

/// Names each store that is not the source.
pub(super) fn warn_of_others(found: &VolumeStores, fate: &str, findings: &mut Findings) {
    for store in &found.others {
        let hint = format!(
            "if it has secrets that you need: `baoctl docs rescue`. Otherwise {}",
            describe_removal(store.storage)
        );
        findings.warn(
            OTHER_STORE,
            format!("the volume also has {store}, {fate}"),
            hint,
        );
    }
}

/// Says which files to take from a store's directory, which may also hold the store in use.
pub(super) fn describe_removal(storage: StorageKind) -> String {
    let files = match storage {
        StorageKind::File => format!("its directories {}", data_dir::STORES.join(", ")),
        StorageKind::Raft => "its vault.db, raft/raft.db and raft/snapshots".to_owned(),
        StorageKind::Pebbledb => {
            "its files *.sst, *.blob, [0-9]*.log, CURRENT, MANIFEST-*, OPTIONS-* and marker.*"
                .to_owned()
        }
    };
    format!("move only {files} off the volume: the store in use may lie among the other files")
}

/// Compares without keys: the salt is written once, and no two clusters encrypt it to the same bytes.
async fn compare_store(
    ctx: &Context,
    stores: &dyn Stores,
    status: Option<&SealStatus>,
) -> Result<StoreContents> {
    if status.is_some_and(|it| !it.initialized) {
        return Ok(StoreContents::Empty);
    }
    let entries = match stores.hash_store(&ctx.first()?, ctx.meter.as_ref()).await {
        Err(platform::Error::NotInDryRun(_)) => {
            let mut unshown = Findings::new(Arc::new(Fanout::default()));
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
    let salt = read_value(ctx, SALT)
        .await?
        .map(|it| Digest::of(&data_dir::encode(&it)));
    Ok(match entries.get(KEYRING) {
        None => StoreContents::Empty,
        Some(_) if salt.is_some() && entries.get(SALT) == salt => StoreContents::Moved,
        Some(_) => StoreContents::Other(entries.len()),
    })
}

/// Makes the data directory the source, unless the store has its data.
fn judge_store(
    ctx: &Context,
    left: &LeftBehind,
    contents: &StoreContents,
    status: Option<&SealStatus>,
    findings: &mut Findings,
) -> Option<OtherCluster> {
    let state = match contents {
        StoreContents::Moved => return None,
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

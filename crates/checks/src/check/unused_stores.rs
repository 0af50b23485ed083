//! Names the stores on a volume that no server uses, and compares a data directory with its copy.

use super::Findings;
use crate::context::{Context, Error, HandCopy, LOSE_WRITES_OF, Remedy, Result, VolumeStores};
use baoctl_core::model::{Finding, StorageKind};
use baoctl_platform::{FoundStore, Stores};
use baoctl_storage::barrier::KEYRING;
use baoctl_storage::data_dir::STORES;

pub(super) const OTHER_STORE: &str = "data-other-store";
const GUIDE: &str = "`baoctl docs moved-by-hand`";

/// Names each store that a migration does not move. It fails for one that may have later writes.
///
/// `source` is the storage of the store that moves, if that may be a copy of a data directory.
pub(super) async fn check_before_move(
    ctx: &Context,
    found: &VolumeStores,
    source: Option<StorageKind>,
    findings: &mut Findings,
) -> Result<()> {
    for store in &found.others {
        let copy = match compare(ctx, store, source).await {
            Err(Error::Platform(baoctl_platform::Error::NotInDryRun(_))) => None,
            copy => copy?,
        };
        match copy.as_ref().zip(source) {
            Some((copy, source)) if ctx.choose_store(copy, source) != Some(source) => {
                let why = describe(store, source, copy);
                let is_in_reach = found
                    .find_left_behind()
                    .is_some_and(|it| it.files == store.directory);
                if is_in_reach && ctx.stops_other_cluster {
                    ask(OTHER_STORE, why, source, findings);
                } else {
                    let hint = format!(
                        "if the data directory counts, configure the server for it again, and migrate. If the \
                         store counts, give `migrate-raft` the flag --{LOSE_WRITES_OF} file: {GUIDE}"
                    );
                    findings.fail(OTHER_STORE, why, hint);
                }
            }
            _ => warn(
                store,
                "which this run does not move",
                copy.as_ref(),
                findings,
            ),
        }
    }
    Ok(())
}

/// Refuses a data directory as the source while a copy of it may have later writes.
///
/// It takes such a copy from the other stores. A source that serves has what its clients see.
pub(super) async fn check_copies_of_source(
    ctx: &Context,
    stores: &dyn Stores,
    found: &mut VolumeStores,
    findings: &mut Findings,
) -> Result<()> {
    let (first, given_up) = (ctx.first()?, ctx.inputs.given_up_storage.as_deref());
    let is_copy = |it: &&FoundStore| it.storage != StorageKind::File && !ctx.gives_up(it.storage);
    let copies: Vec<FoundStore> = found.others.iter().filter(is_copy).cloned().collect();
    if copies.is_empty() || ctx.reports(&first, |it| !it.sealed).await.unwrap_or(false) {
        return Ok(());
    }
    for store in copies {
        let why = match stores
            .hash_unused_store(&first, &store, ctx.meter.as_ref())
            .await
        {
            Ok(Some(entries)) if entries.get(KEYRING).is_some() => {
                let counts = |it: &HandCopy| it.choose_after_return(store.storage, given_up);
                match ctx.compare_copy(&entries).await? {
                    Some(copy) if counts(&copy) != Some(StorageKind::File) => copy.to_string(),
                    _ => continue,
                }
            }
            Ok(_) => continue,
            Err(error) => format!("has entries, and cannot be compared with it: {error}"),
        };
        let (name, directory) = (store.storage.name(), store.directory.display());
        let flag = format!("--{LOSE_WRITES_OF} {name}");
        let hint = format!(
            "if a server has served from that store, it has the later writes: configure the server for it again. \
             With {flag}, `migrate-raft` moves the data directory, and keeps the store: {GUIDE}"
        );
        findings.remedy = Some(Remedy::RepairWith(vec![format!(
            "{flag}    # the data directory counts"
        )]));
        let why = format!("beside the data directory, the {name} store in {directory} {why}");
        findings.fail(OTHER_STORE, why, hint);
        found.others.retain(|it| *it != store);
    }
    Ok(())
}

/// Names each store beside that of a cluster on Raft.
///
/// It fails if a move by hand has left secrets behind. A run has compared both stores before its move.
/// `cluster` is the id of the cluster in use.
pub(super) async fn check_beside_raft(
    ctx: &Context,
    found: &VolumeStores,
    cluster: Option<&String>,
    findings: &mut Findings,
) {
    let raft = found.has_configured.then_some(StorageKind::Raft);
    for store in &found.others {
        match compare(ctx, store, raft).await.ok().flatten() {
            Some(copy) if copy.lacks_secrets && !ctx.inputs.history.is_moved => {
                let hint = format!(
                    "clients wrote those entries after the copy, or have deleted them from Raft since. Keep the \
                     data directory until you know which: {GUIDE}"
                );
                findings.fail(OTHER_STORE, describe(store, StorageKind::Raft, &copy), hint);
            }
            None if may_have_right_data(ctx, store, cluster).await => {
                let why = format!(
                    "whether clients get their data: the volume also has {store}, which no server uses"
                );
                let hint = "if that store has the right data, configure the server for it again: `baoctl docs rescue`. \
                            Otherwise move it off the volume";
                findings.add(Finding::unchecked(OTHER_STORE, why).with_hint(hint));
            }
            copy => warn(store, "which no server uses", copy.as_ref(), findings),
        }
    }
}

/// True if the members may have left this store for an empty or an older one.
///
/// A run has named each store beside its source, but one on Raft may be a later state of its cluster.
async fn may_have_right_data(ctx: &Context, store: &FoundStore, cluster: Option<&String>) -> bool {
    let is_of_runs = cluster.is_some() && cluster == ctx.inputs.history.cluster_id.as_ref();
    match (store.storage, ctx.platform.stores().zip(ctx.first().ok())) {
        (StorageKind::File | StorageKind::Pebbledb, _) if is_of_runs => false,
        (StorageKind::File, _) | (_, None) => true,
        (_, Some((stores, first))) => {
            let has_keyring = stores.has_keyring(&first, store, ctx.meter.as_ref());
            has_keyring.await.unwrap_or(true)
        }
    }
}

/// Fails with the question which of a data directory and its copy on `store` counts.
pub(super) fn ask(id: &str, why: String, store: StorageKind, findings: &mut Findings) {
    let (flag, store) = (format!("--{LOSE_WRITES_OF}"), store.name());
    let hint = format!(
        "either may have the later writes, so say which one counts. With {flag} {store}, `migrate-raft` moves the \
         data directory; with {flag} file, the {store} store counts. The other one is kept: {GUIDE}"
    );
    findings.remedy = Some(Remedy::RepairWith(vec![
        format!("{flag} {store}    # the data directory counts"),
        format!("{flag} file    # the {store} store counts"),
    ]));
    findings.fail(id, why, hint);
}

fn describe(files: &FoundStore, store: StorageKind, copy: &HandCopy) -> String {
    format!(
        "the volume also has {files}. The {} store {copy}",
        store.name()
    )
}

/// Compares the configured store with another one; `None` unless it is a copy of that data directory.
async fn compare(
    ctx: &Context,
    other: &FoundStore,
    configured: Option<StorageKind>,
) -> Result<Option<HandCopy>> {
    let both = ctx.platform.stores().zip(configured);
    let Some((stores, configured)) = both.filter(|_| other.storage == StorageKind::File) else {
        return Ok(None);
    };
    let entries = Box::pin(ctx.hash_store(stores, configured)).await?;
    ctx.compare_copy_with(stores, &other.directory, &entries)
        .await
}

/// Names a store. Only one whose writes are all in the store in use may leave the volume.
fn warn(store: &FoundStore, fate: &str, copy: Option<&HandCopy>, findings: &mut Findings) {
    let hint = match copy {
        Some(copy) if copy.has_all() => format!(
            "the store in use has all its writes. Move only its directories {} off the volume: the store in use may \
             lie among the other files",
            STORES.join(", ")
        ),
        Some(copy) => format!("keep it. The store in use {copy}: {GUIDE}"),
        None => {
            "keep it: it may have secrets that the store in use lacks. See `baoctl docs rescue`"
                .to_owned()
        }
    };
    findings.warn(
        OTHER_STORE,
        format!("the volume also has {store}, {fate}"),
        hint,
    );
}

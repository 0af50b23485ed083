//! The trial restore of a copy on a scratch node, opened with the old keys.
//!
//! The copy is inert: it has no mounts, auth methods, audit devices or leases, so that the node
//! revokes and rotates nothing.

use std::collections::BTreeMap;
use std::path::PathBuf;

use futures_util::{TryStreamExt, stream};

use super::cluster::{await_status, unseal_node};
use super::data_keys::data_key_fingerprints;
use super::run_files::open_run_file;
use super::stopwatch::Stopwatch;
use crate::action::prelude::*;
use crate::bao::{Health, Node};
use crate::model::Unit;
use crate::storage::{
    self, ConvertOptions, DataSource, EntryFilter, ReadOptions, SnapshotReader, SourceState,
};

/// Entries that are decrypted at the same time.
const PARALLEL_READS: usize = 16;
/// Age up to which a trial is valid.
///
/// The server replaces a Raft TLS keyring after 24 hours.
const MAX_AGE: Duration = Duration::from_hours(12);
/// Entries outside the barrier, and one that the raw endpoint answers with a 400.
const UNREADABLE: [&str; 9] = [
    "core/cluster/local/info",
    // Of HashiCorp Vault.
    "core/cluster/local/name",
    "core/hsm/barrier-unseal-keys",
    "core/keyring",
    "core/raft/tls",
    // These two stay behind when an auto-unseal is migrated to a Shamir seal.
    "core/recovery-config",
    "core/recovery-key",
    "core/seal-config",
    "core/shamir-kek",
];

/// The data of a trial restore.
pub enum TrialData {
    /// A copy of the data directory.
    Archive {
        /// The copy, a tar.
        tar: PathBuf,
        /// Options for reading it.
        options: ReadOptions,
        /// A Raft TLS keyring to add.
        ///
        /// The scratch node leads only if the old key opens it too.
        raft_tls: Option<Vec<u8>>,
    },
    /// A snapshot of the source.
    Snapshot {
        /// Its file.
        snapshot: Snapshot,
        /// See [`TrialData::Archive`].
        raft_tls: Option<Vec<u8>>,
    },
}

/// Refuses a trial whose Raft TLS keyring the server may soon replace.
pub fn check_trial_age(trial: &TrialResult) -> Result<()> {
    let age = jiff::Timestamp::now().duration_since(trial.at);
    ensure!(
        age.unsigned_abs() <= MAX_AGE,
        "the trial restore is {} hours old, too old for the outage: the server may replace its \
         Raft TLS keyring after 24. Nothing was sealed. Roll back and start a new run, which \
         repeats the trial",
        age.as_hours()
    );
    Ok(())
}

/// Opens a copy with the old keys on a scratch node, and removes the node.
///
/// After a crash the next attempt removes the node. `timings` are those of the copy; the ones of
/// the scratch node are added.
pub async fn run_trial_restore(
    ctx: &Context,
    data: TrialData,
    timings: Timings,
    armed: &Armed,
) -> Result<(TrialResult, Timings)> {
    let restored = restore_on_scratch_node(ctx, data, timings, armed).await;
    let discarded = ctx.platform.discard_scratch(armed).await;
    let restored = restored?;
    discarded?;
    Ok(restored)
}

async fn restore_on_scratch_node(
    ctx: &Context,
    data: TrialData,
    mut timings: Timings,
    armed: &Armed,
) -> Result<(TrialResult, Timings)> {
    let source: Source = ctx.fact()?;
    let old = Keys::find_old(ctx).await?;
    let inert = ctx.file("trial-inert.snap");
    let (seal_material, entries) = convert_inert_copy(ctx, data, inert.clone()).await?;

    let mut watch = Stopwatch::start();
    let version = source.downgrade.as_deref();
    let node = ctx.platform.start_scratch(version, armed).await?;
    let node = node.as_ref();
    timings.start = watch.lap();
    (timings.end, timings.migrator) = ctx.platform.estimate_overhead(timings.start);
    ctx.meter.waiting("the scratch node to initialise");
    let temporary = node.init(1, 1, armed).await?;
    timings.init = watch.lap();
    unseal_node(ctx, node, &temporary, armed).await?;
    await_scratch_leader(ctx, node).await?;
    timings.lead = watch.lap();
    let meter = ctx.meter.as_ref();
    node.restore_snapshot(&temporary.token, &inert, meter, armed)
        .await?;
    let what = "the scratch node to seal itself after the restore";
    await_status(ctx, node, what, Duration::from_mins(2), |it| it.sealed).await?;
    timings.restore = watch.lap();
    unseal_node(ctx, node, &old, armed).await?;
    await_scratch_leader(ctx, node).await?;
    timings.reopen = watch.lap();
    if source.namespaces > 0 {
        timings.namespaces = 2.0 * (timings.start + timings.reopen);
    }

    check_cluster_id(node, &source).await?;
    // A token that is not root has a lease, and the copy has no leases: the server refuses it. With
    // the leases the node would act on them.
    let needed = node.seal_status().await?.t;
    let shares = old.split_into(needed).unwrap_or_default();
    let token = node.generate_root(&shares, armed).await?;
    let decrypted = decrypt_entries(ctx, node, &token, entries).await?;
    let snapshot = ctx.file("trial.snap");
    node.save_snapshot(&token, &snapshot, meter).await?;
    let raft_tls = blocking(move || -> Result<_> {
        let found = storage::read_raft_tls(SnapshotReader::open(&snapshot)?)?;
        let _ = std::fs::remove_file(&snapshot);
        Ok(found)
    })
    .await?;
    let Some(raft_tls) = raft_tls else {
        bail!(
            "the scratch node has no Raft TLS keyring (core/raft/tls), which a restore into three \
             voters needs"
        );
    };
    let trial = TrialResult {
        at: jiff::Timestamp::now(),
        decrypted,
        seal_material,
        data_keys: data_key_fingerprints(ctx, &old, inert).await?,
        raft_tls: hex::encode(raft_tls),
    };
    Ok((trial, timings))
}

/// Refuses a scratch node that does not serve the source's data.
pub async fn check_cluster_id(node: &dyn Node, source: &Source) -> Result<()> {
    let cluster_id = node.seal_status().await?.cluster_id.unwrap_or_default();
    ensure!(
        cluster_id == source.cluster_id,
        "the scratch node reports cluster {cluster_id}, the source {}: the copy is from another \
         cluster",
        source.cluster_id
    );
    Ok(())
}

/// Converts the data into an inert snapshot.
///
/// Returns digests of the entries that bind keys and data, and the keys of all entries.
pub async fn convert_inert_copy(
    ctx: &Context,
    data: TrialData,
    out: PathBuf,
) -> Result<(BTreeMap<String, String>, Vec<String>)> {
    let (scratch, meter) = (ctx.platform.run_dir().to_owned(), ctx.meter.clone());
    blocking(move || -> Result<_> {
        let inert = |read, raft_tls| ConvertOptions {
            filter: EntryFilter::Inert,
            raft_tls,
            ..ConvertOptions::new(read, &scratch)
        };
        let converted = match data {
            TrialData::Archive {
                tar,
                options,
                raft_tls,
            } => {
                let data = DataSource::Tar(Box::new(open_run_file(&tar)?));
                storage::convert_data(data, &out, &inert(options, raft_tls), meter.as_ref())?
            }
            TrialData::Snapshot { snapshot, raft_tls } => {
                let options = inert(ReadOptions::new(SourceState::Sealed), raft_tls);
                storage::rewrite_snapshot(snapshot.open()?, &out, &options, meter.as_ref())?
            }
        };
        let mut keys = Vec::new();
        SnapshotReader::open(&out)?.for_each(|key, _| {
            keys.push(key.to_owned());
            Ok(())
        })?;
        Ok((converted.seal_material, keys))
    })
    .await
}

/// Waits until the scratch node is active.
pub async fn await_scratch_leader(ctx: &Context, node: &dyn Node) -> Result<()> {
    let observe = async || {
        Ok(match node.health().await? {
            Health::Active => Readiness::Ready(()),
            other => Readiness::NotYet(format!("{other:?}").to_lowercase()),
        })
    };
    let (limit, pause) = (Duration::from_mins(1), Duration::from_millis(100));
    let what = "the scratch node to lead";
    ctx.wait_for(what, limit, pause, observe).await
}

/// Reads every entry through the barrier, and returns how many there are.
async fn decrypt_entries(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    mut keys: Vec<String>,
) -> Result<u64> {
    ctx.meter.total(Unit::Entries, keys.len() as u64);
    keys.retain(|key| !UNREADABLE.contains(&key.as_str()));
    let count = keys.len() as u64;
    stream::iter(keys.into_iter().map(Ok::<_, Error>))
        .try_for_each_concurrent(PARALLEL_READS, |key| async move {
            let length = node.raw_length(token, &key).await?;
            ctx.meter.advance(Unit::Entries, 1);
            ensure!(
                length.is_some(),
                "the entry {key} is in the copy, but the scratch node does not find it"
            );
            Ok(())
        })
        .await?;
    Ok(count)
}

/// Returns the Raft TLS keyring of the trial.
pub fn raft_tls_of(trial: &TrialResult) -> Result<Vec<u8>> {
    let found = hex::decode(&trial.raft_tls);
    found.map_err(|error| {
        Error::refused(format!(
            "cannot read the Raft TLS keyring of the trial restore: {error}"
        ))
    })
}

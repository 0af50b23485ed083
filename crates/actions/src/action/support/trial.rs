//! The trial restore of a copy on a scratch node, opened with the old keys or the seal.
//!
//! The copy is inert: the node loads the real tables, but finds no data of a mount, no audit device
//! and no lease. So it revokes and rotates nothing.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::data_keys::{data_key_fingerprints, split_mount_tables};
use super::made_token::keep_made_token;
use super::opening::{has_retired_key, read_file};
use super::run_files::{STORE_SNAPSHOT, convert_options, count_source, open_run_file};
use super::scratch_keys::{
    find_own_root_token, make_root_token, make_token_by_recovery, read_data_keys,
};
use super::scratch_node::{
    lead_on_store, read_failure_to_lead, restore_with_shares, start_on_store,
};
use crate::action::prelude::*;
use baoctl_bao::Node;
use baoctl_checks::check::open_keyring_of;
use baoctl_core::files::remove_file;
use baoctl_platform::scratch::{ScratchOptions, ScratchStore};
use baoctl_storage::barrier::contents::SnapshotContents;
use baoctl_storage::barrier::offline::StoredCopy;
use baoctl_storage::{DataSource, EntryFilter, SnapshotReader, SourceState};

/// Pods that end during an outage without a token: the source, and the helper beside its volume.
const STOPS_WITHOUT_TOKEN: f64 = 2.0;
/// Mean seconds for which a single voter without a Raft TLS keyring waits before it leads.
const ELECTION_TIMEOUT: f64 = 1.5;
/// Age up to which a trial is valid.
///
/// The server replaces a Raft TLS keyring after 24 hours.
const MAX_AGE: Duration = Duration::from_hours(12);
/// Age from which a resumed run repeats the trial. It leaves time to reach the seal.
const REPEAT_AGE: Duration = Duration::from_hours(11);

/// The data of a trial restore.
pub enum TrialData {
    /// A tar of the data directory, made while its server ran.
    LiveArchive(PathBuf),
    /// A tar of the sealed data directory, and the migration lock in it.
    SealedArchive(PathBuf, Option<Vec<u8>>),
    /// A snapshot of the source.
    Snapshot(Snapshot),
}

impl TrialData {
    /// Returns the run's backup, or the operator's snapshot.
    pub fn of_source(ctx: &Context) -> Result<Self> {
        Ok(match ctx.origin() {
            DataOrigin::Snapshot => Self::Snapshot(ctx.fact::<Snapshot>()?.with_given_path(ctx)),
            origin if origin.is_on_raft() => Self::Snapshot(ctx.fact::<Backup>()?.into_snapshot()),
            _ => Self::LiveArchive(ctx.fact::<Backup>()?.archive),
        })
    }
}

/// A Raft TLS keyring to add to the data. The scratch node leads only if the old key opens it too.
type RaftTls = Option<Vec<u8>>;

/// What a trial has found out.
pub struct FinishedTrial {
    pub result: TrialResult,
    pub timings: Timings,
    /// The source with its cluster id.
    pub source: Source,
    /// The entries of the snapshot to restore, if they were decrypted.
    pub contents: Option<CheckedContents>,
    /// The token that was made for the restored cluster.
    pub made_token: Option<MadeToken>,
}

/// Refuses a trial whose Raft TLS keyring the server may soon replace.
pub fn check_trial_age(ctx: &Context) -> Result<()> {
    let age = jiff::Timestamp::now().duration_since(ctx.fact::<TrialResult>()?.at);
    if age.unsigned_abs() <= MAX_AGE {
        return Ok(());
    }
    let why = format!(
        "the trial restore is {} hours old, too old for the outage: the server may replace its \
         Raft TLS keyring after 24",
        age.as_hours()
    );
    ensure!(can_repeat_trial(ctx), Remedy::RollBack, "{why}");
    bail!("{why}. Nothing was sealed, and `baoctl resume` repeats the trial")
}

/// Returns why a resumed run repeats the trial, if it does.
pub fn explain_outdated_trial(ctx: &Context) -> Option<String> {
    let age = jiff::Timestamp::now().duration_since(ctx.find::<TrialResult>()?.at);
    let hours = age.as_hours();
    (age.unsigned_abs() > REPEAT_AGE && can_repeat_trial(ctx))
        .then(|| format!("the trial restore is {hours} hours old, so the run repeats it"))
}

/// True while nothing has used the trial's keyring, and no server was stopped.
fn can_repeat_trial(ctx: &Context) -> bool {
    ctx.state.outage_started_at().is_none()
        && ctx.find::<SealedCopy>().is_none()
        && !ctx.find::<StoppedCluster>().is_some_and(|it| it.is_saved)
}

/// Opens a copy with the old keys on a scratch node, and removes the node.
///
/// After a crash the next attempt removes the node. `timings` are those of the copy; the ones of
/// the scratch node are added.
pub async fn run_trial_restore(
    ctx: &Context,
    data: TrialData,
    raft_tls: RaftTls,
    timings: Timings,
    armed: &Armed,
) -> Result<FinishedTrial> {
    let restored = match open_on_scratch_node(ctx, data, raft_tls, timings, armed).await {
        Err(error) => Err(explain_failure(ctx, error).await),
        restored => restored,
    };
    let discarded = ctx.platform.discard_scratch(armed).await;
    let restored = restored?;
    discarded?;
    Ok(restored)
}

/// Says what it means for a source that serves if the scratch node opens its data, and cannot lead.
async fn explain_failure(ctx: &Context, error: Error) -> Error {
    let is_served = ctx.origin().is_served() && !ctx.state.is_in_outage();
    let has_cause = error.is_transient() || error.remedy() == Remedy::RollBack;
    if !is_served || has_cause || matches!(error, Error::WrongKey { .. }) {
        return error;
    }
    let Some(line) = read_failure_to_lead(ctx).await else {
        return error;
    };
    let why = format!(
        "no server can lead on the stored data: {line}. Do not restart or seal the source, which serves from memory. \
         Let it write its tables again, then start a new run: `baoctl docs damaged-data`"
    );
    Error::with_remedy(Remedy::RollBack, why)
}

/// Undoes a trial that was interrupted.
pub async fn undo_trial(ctx: &Context, armed: &Armed) -> Result<Remark> {
    ctx.platform.discard_scratch(armed).await?;
    Ok("no scratch node is left".into())
}

/// Removes the scratch node and its copy.
pub async fn remove_scratch(ctx: &Context, armed: &Armed) -> Result<()> {
    ctx.platform.discard_scratch(armed).await?;
    Ok(remove_file(&ctx.file(STORE_SNAPSHOT))?)
}

async fn open_on_scratch_node(
    ctx: &Context,
    data: TrialData,
    raft_tls: RaftTls,
    mut timings: Timings,
    armed: &Armed,
) -> Result<FinishedTrial> {
    let mut source: Source = ctx.fact()?;
    let old = ctx.find_source_keys().await?;
    let inert = ctx.file("trial-inert.snap");
    let has_shares = ctx.auto_seal().is_none() && !ctx.lacks_keys();
    // The checks could not open such a snapshot. Its damage must not keep the node from starting.
    let unchecked = ctx.find::<Snapshot>().filter(|_| !has_shares);
    let filter = unchecked
        .as_ref()
        .map_or(EntryFilter::Inert, |_| EntryFilter::for_tokens());
    let seal_material = convert_copy(ctx, data, raft_tls.clone(), filter, &inert).await?;
    // A restore leaves the entry out. A server that is down cannot rotate: the end of the run names the cure.
    if ctx.origin().is_served() && !ctx.has_action(STORE_KEYS) {
        ensure!(
            !has_retired_key(ctx, &inert, &old).await?,
            "on Raft this data would have a fault: {}. Rotate the source's shares (`bao operator rotate-keys`, or \
             `rekey` before 2.4), which repairs it, then start a new run",
            baoctl_checks::check::RETIRED_KEY[0]
        );
    }
    let (node, store_tls) = if has_shares {
        open_with_shares(ctx, &inert, raft_tls, &mut timings, armed).await?
    } else {
        let node = start_on_store(ctx, &inert, &mut timings, armed).await?;
        timings.reopen = timings.lead;
        (node, None)
    };
    let node = node.as_ref();
    (timings.end, timings.migrator) = ctx.platform.estimate_overhead(timings.start);
    if ctx.platform.has_controller() && ctx.lacks_token().await? {
        timings.end *= STOPS_WITHOUT_TOKEN;
    }
    if !ctx.lacks_keys() {
        source.cluster_id = check_cluster_id(node, &source).await?;
    }
    let mut token = if ctx.lacks_keys() {
        None
    } else if has_shares {
        Some(make_root_token(node, &old, armed).await?)
    } else {
        find_own_root_token(node, &old).await
    };
    let mut contents = ctx.find::<CheckedContents>();
    if let Some(snapshot) = unchecked {
        let is_wanted = ctx.inputs.token_out.is_some();
        if token.is_none() || is_wanted {
            token = make_token_by_recovery(ctx, node, armed).await?;
            ensure!(
                token.is_some() || !is_wanted,
                Remedy::OtherKeys,
                "--token-out needs the recovery keys of the snapshot: give them, or start again without that flag"
            );
        }
        if let Some(token) = &token {
            contents = Some(check_through_node(ctx, node, token, snapshot).await?);
        }
        // `trial-store` tries a store with all entries.
        timings.store = None;
    }
    let mut result = TrialResult {
        at: jiff::Timestamp::now(),
        decrypted: 0,
        seal_material,
        data_keys: data_key_fingerprints(ctx, &old, inert.clone()).await?,
        raft_tls: String::new(),
    };
    let mut made_token = None;
    if let Some(token) = token {
        result.decrypted = match &contents {
            Some(contents) => contents.decrypted,
            None => decrypt_entries(ctx, node, &token, inert.clone()).await?,
        };
        let saved = ctx.file("trial.snap");
        let needs_token = contents.as_ref().is_some_and(|it| it.needs_token);
        if needs_token || store_tls.is_none() {
            node.save_snapshot(&token, &saved, ctx.meter.as_ref())
                .await?;
        }
        if needs_token {
            made_token = keep_made_token(ctx, &token, [inert, saved.clone()]).await?;
        }
        result.raft_tls = hex::encode(if let Some(tried) = store_tls {
            tried
        } else {
            // `trial-store` measures a store that has this keyring.
            timings.store = None;
            read_raft_tls(saved.clone()).await?
        });
        remove_file(&saved)?;
    }
    Ok(FinishedTrial {
        result,
        timings,
        source,
        contents,
        made_token,
    })
}

/// True if the run writes the Raft store itself, and so needs no trial of the server's restore.
pub fn writes_store(ctx: &Context) -> bool {
    ctx.has_action("write-store")
}

/// Lets a scratch node lead on the copy as the run will give it to a member.
///
/// On a written store it also returns the Raft TLS keyring of that. If the store fails, the server
/// restores the copy: that shows whether the fault is in the data or the set-up, or else leaves it
/// to `trial-store`.
async fn open_with_shares(
    ctx: &Context,
    copy: &Path,
    raft_tls: RaftTls,
    timings: &mut Timings,
    armed: &Armed,
) -> Result<(Arc<dyn Node>, RaftTls)> {
    let raft_tls = match raft_tls {
        _ if !writes_store(ctx) => None,
        None => make_raft_tls(ctx, copy).await?,
        given => given,
    };
    if let Some(raft_tls) = raft_tls {
        let store = ScratchStore {
            snapshot: copy,
            raft_tls: Some(&raft_tls),
        };
        let mut measured = *timings;
        match lead_on_store(ctx, ScratchOptions::on(store), &mut measured, armed).await {
            Ok(node) => {
                *timings = measured;
                timings.reopen = measured.lead + ELECTION_TIMEOUT;
                return Ok((node, Some(raft_tls)));
            }
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => ctx.note(Level::Detail, format!("on a written store: {error}")),
        }
    }
    Ok((restore_with_shares(ctx, copy, timings, armed).await?, None))
}

/// Makes a Raft TLS keyring for a copy; `None` if baoctl does not open that with the shares.
pub async fn make_raft_tls(ctx: &Context, copy: &Path) -> Result<RaftTls> {
    let (copy, keys) = (copy.to_owned(), ctx.find_source_keys().await?);
    let barrier = blocking(move || open_keyring_of(&copy, &keys)).await?;
    Ok(barrier
        .ok()
        .as_ref()
        .and_then(baoctl_storage::make_raft_tls))
}

/// Refuses a backup with a mount table that cannot be split, which must not show up in the outage.
pub async fn check_tables_split(ctx: &Context) -> Result<()> {
    if let Some(backup) = ctx.find::<Backup>() {
        split_mount_tables(ctx, StoredCopy::Archive(backup.archive)).await?;
    }
    Ok(())
}

/// Checks the entries of a snapshot with the data keys of the scratch node.
async fn check_through_node(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    snapshot: Snapshot,
) -> Result<CheckedContents> {
    let snapshot = snapshot.with_given_path(ctx);
    let input = blocking(move || snapshot.unpack_unchanged()).await?;
    let file = read_file(ctx, input.path.clone()).await?;
    let Some(barrier) = read_data_keys(node, token, &file).await? else {
        return Ok(CheckedContents {
            needs_token: true,
            ..CheckedContents::default()
        });
    };
    let version = node.seal_status().await?.version;
    Ok(file.require_contents(ctx, &barrier, &version).await?.0)
}

/// Lets a scratch node open the keyring of this data with the seal, and removes the node.
pub async fn test_seal(
    ctx: &Context,
    data: TrialData,
    raft_tls: RaftTls,
    armed: &Armed,
) -> Result<()> {
    let snapshot = ctx.file(STORE_SNAPSHOT);
    convert_copy(ctx, data, raft_tls, EntryFilter::for_seal(), &snapshot).await?;
    let opened = start_on_store(ctx, &snapshot, &mut Timings::default(), armed).await;
    remove_scratch(ctx, armed).await?;
    opened.map(drop)
}

/// Returns the Raft TLS keyring in a snapshot of the scratch node.
async fn read_raft_tls(snapshot: PathBuf) -> Result<Vec<u8>> {
    let found = blocking(move || baoctl_storage::read_raft_tls(SnapshotReader::open(&snapshot)?));
    let why = "the scratch node has no Raft TLS keyring (core/raft/tls), which a restore into three voters needs";
    found.await?.ok_or_else(|| Error::refused(why))
}

/// Returns the cluster of the scratch node. Refuses another one than the source's, if that is known.
pub async fn check_cluster_id(node: &dyn Node, source: &Source) -> Result<String> {
    let cluster_id = node.seal_status().await?.cluster_id.unwrap_or_default();
    ensure!(
        cluster_id == source.cluster_id || source.cluster_id.is_empty(),
        "the scratch node reports cluster {cluster_id}, the source {}: the copy is from another \
         cluster",
        source.cluster_id
    );
    Ok(cluster_id)
}

/// Converts the data into a snapshot for a scratch node.
///
/// Returns digests of the entries that bind keys and data.
pub async fn convert_copy(
    ctx: &Context,
    data: TrialData,
    raft_tls: RaftTls,
    filter: EntryFilter,
    out: &Path,
) -> Result<BTreeMap<String, String>> {
    let (out, edits) = (out.to_owned(), ctx.leave_out_damage());
    let mut options = convert_options(ctx, SourceState::Sealed);
    let meter = match data {
        TrialData::Snapshot(_) => ctx.meter.clone(),
        _ => count_source(ctx),
    };
    (options.filter, options.raft_tls) = (filter, raft_tls);
    blocking(move || -> Result<_> {
        let converted = match data {
            TrialData::LiveArchive(tar) => {
                options.data.phase = SourceState::Live;
                let data = DataSource::Tar(Box::new(open_run_file(&tar)?));
                baoctl_storage::convert_data(data, &out, &options, meter.as_ref())?
            }
            TrialData::SealedArchive(tar, lock) => {
                options.data.migration_lock = lock;
                let data = DataSource::Tar(Box::new(open_run_file(&tar)?));
                baoctl_storage::convert_data(data, &out, &options, meter.as_ref())?
            }
            TrialData::Snapshot(snapshot) => baoctl_storage::convert::edit_snapshot(
                snapshot.open_unchanged()?,
                &edits,
                &out,
                &options,
                meter.as_ref(),
            )?,
        };
        Ok(converted.seal_material)
    })
    .await
}

/// Decrypts every entry of the copy with the data keys of the scratch node, and returns their number.
///
/// It is 0 if the keyring has a format that baoctl does not know.
async fn decrypt_entries(
    ctx: &Context,
    node: &dyn Node,
    token: &SecretString,
    copy: PathBuf,
) -> Result<u64> {
    let file = read_file(ctx, copy.clone()).await?;
    let Some(barrier) = read_data_keys(node, token, &file).await? else {
        return Ok(0);
    };
    let found = blocking(move || SnapshotContents::read(&copy, &barrier)).await?;
    ensure!(
        found.damaged.is_empty(),
        Remedy::RollBack,
        "the keys open the data, but {}. Write it again or put its file back, then start a new run: \
         `baoctl docs damaged-data`",
        describe_damage(&found.damaged)
    );
    Ok(found.decrypted)
}

/// Returns the Raft TLS keyring of the trial; `None` if it got none.
pub fn raft_tls_of(trial: &TrialResult) -> Result<Option<Vec<u8>>> {
    let found = hex::decode(&trial.raft_tls).map_err(|error| {
        Error::refused(format!(
            "cannot read the Raft TLS keyring of the trial restore: {error}"
        ))
    })?;
    Ok(Some(found).filter(|it| !it.is_empty()))
}

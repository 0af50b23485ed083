//! Saves and judges the stores of members that have no leader, and so do not write.

use std::path::{Path, PathBuf};

use jiff::Timestamp;

use super::sealed_entries::mark_known_damage;
use crate::action::RETURN_POINT;
use crate::action::prelude::*;
use crate::action::support::opening::read_file;
use crate::action::support::run_files::{BACKUP_SNAPSHOT, GIVEN_SNAPSHOT, MEMBER_STORES};
use baoctl_checks::check::list_damage;
use baoctl_checks::context::EXAMINE_MEMBERS;
use baoctl_core::files::{file_error, remove_file};
use baoctl_core::model::counted;
use baoctl_platform::RaftFiles;
use baoctl_storage::raft_store::read_transaction;
use baoctl_storage::{
    SavedStore, StorageError, StoreLabel, find_index_beyond, save_replayed_store,
};

/// A store that is saved as a snapshot.
pub(super) type Saved = (SavedStore, StoreDetails);

/// Refuses to continue without a store that may have the last writes.
fn refuse_unread(name: &str, error: Error) -> Error {
    if error.is_transient() {
        return error;
    }
    let flag = format_gone(&[name]);
    let why = format!(
        "cannot read the store of {name}: {error}. To continue without its writes, add {flag}"
    );
    Error::with_remedy(
        Remedy::RepairWith(vec![flag + "    # without its writes"]),
        why,
    )
}

/// Returns a member's files on this machine; `None` if it has none, or its platform gives none.
pub(super) async fn fetch_files(
    ctx: &Context,
    member: &str,
    beside: &Path,
) -> Result<Option<RaftFiles>> {
    match ctx.platform.repairs() {
        Some(repairs) if ctx.platform.volume(member).await?.raft_files => Ok(Some(
            repairs
                .fetch_raft_files(member, beside, ctx.meter.as_ref())
                .await?,
        )),
        _ => Ok(None),
    }
}

/// Saves a store with its log, or with one of `others`; `None` if it is missing, empty or damaged.
pub(super) async fn save_files(
    ctx: &Context,
    member: &str,
    files: Option<&RaftFiles>,
    others: &[PathBuf],
    out: &Path,
) -> Result<Option<Saved>> {
    let Some(RaftFiles { store, log, .. }) = files else {
        if !ctx.platform.volume(member).await?.raft_files {
            return Ok(None);
        }
        return match ctx
            .platform
            .save_moved_store(member, ".", out, ctx.meter.as_ref())
            .await
        {
            Err(baoctl_platform::Error::Storage(StorageError::RaftStore { .. })) => Ok(None),
            saved => Ok(saved?.map(|it| (it, StoreDetails::default()))),
        };
    };
    if matches!(store.try_exists(), Ok(false)) {
        return Ok(None);
    }
    ctx.meter.waiting(&format!("the store of {member}"));
    let (store, log, others, out) = (store.clone(), log.clone(), others.to_vec(), out.to_owned());
    let save = move || {
        let Some(found) = save_replayed_store(&store, &log, &others, &out)? else {
            return Ok(None);
        };
        let details = StoreDetails {
            term: found.term,
            without_vote: found.without_vote,
            written_at: found.written_at,
            label: StoreLabel::read(&store)?.unwrap_or_default(),
            replayed: found.replayed,
            log_problem: found.log_problem,
            unreplayed_index: found.unreplayed_index,
            ..StoreDetails::default()
        };
        Ok(Some((found.saved, details)))
    };
    blocking(move || match save() {
        Err(StorageError::RaftStore { .. }) => Ok(None),
        saved => saved,
    })
    .await
}

/// Saves the store of one member. False if it has none, or a damaged one.
pub(super) async fn save_store(ctx: &Context, member: &str, out: &Path) -> Result<bool> {
    let files = fetch_files(ctx, member, out).await?;
    Ok(save_files(ctx, member, files.as_ref(), &[], out)
        .await?
        .is_some())
}

/// Tests each entry of a saved store.
async fn judge_store(ctx: &Context, mut store: MemberStore) -> Result<MemberStore> {
    let (file, keys) = (ctx.file(&store.file), ctx.find_source_keys().await?);
    if !ctx.is_overwrite() {
        read_file(ctx, file.clone()).await?.require_no_panic()?;
    }
    (store.flaw, store.details.damaged) = blocking(move || list_damage(&file, &keys, None)).await?;
    store.details.next_version = ctx.platform.release().await?.version;
    Ok(store)
}

/// Saves each store that can be read, but those that the operator has given up.
///
/// The file of `--from-backup` counts as one more store. What this process has saved stays, unless a file has changed.
pub(super) async fn read_stores(ctx: &Context, found: &mut Diagnosis) -> Result<()> {
    let (platform, mut members) = (&ctx.platform, Vec::new());
    for (member, file) in platform.members().into_iter().zip(MEMBER_STORES) {
        let name = platform.node_id(&member)?;
        if !ctx.list_gone().contains(&name) {
            let files = fetch_files(ctx, &member, &ctx.file(file)).await;
            members.push((
                files.map_err(|it| refuse_unread(&name, it))?,
                member,
                name,
                file,
            ));
        }
    }
    let files = || members.iter().filter_map(|it| it.0.as_ref());
    let transactions = files().flat_map(|it| [&it.store, &it.log].map(|it| read_transaction(it)));
    let before = std::mem::replace(&mut found.transactions, transactions.collect());
    let is_own = !ctx.state.was_done_earlier(EXAMINE_MEMBERS);
    if is_own && !before.is_empty() && before == found.transactions {
        return Ok(());
    }
    // The log of a member whose store is lost may have the last writes. Some damage shows only in the first pass.
    let lost = files().filter(|it| !matches!(StoreLabel::read(&it.store), Ok(Some(_))));
    let logs = lost.map(|it| it.log.clone()).filter(|it| it.exists());
    let (mut logs, mut stores): (Vec<PathBuf>, _) = (logs.collect(), Vec::new());
    for is_last in [false, true] {
        let mut lost = Vec::new();
        stores.clear();
        for (files, member, name, file) in &members {
            let saved = save_files(ctx, member, files.as_ref(), &logs, &ctx.file(file)).await;
            match saved.map_err(|it| refuse_unread(name, it))? {
                Some(saved) => stores.push((saved, name, file)),
                None => lost.extend(
                    files
                        .as_ref()
                        .map(|it| it.log.clone())
                        .filter(|it| it.exists()),
                ),
            }
        }
        if is_last || lost == logs {
            break;
        }
        logs = lost;
    }
    let mut judged = Vec::new();
    for ((saved, details), name, file) in stores {
        let store = MemberStore {
            member: name.clone(),
            file: (*file).to_owned(),
            index: saved.index,
            peers: name_peers(ctx, saved.members),
            flaw: None,
            details,
        };
        judged.push(judge_store(ctx, store).await?);
    }
    if let Some(mut backup) = read_given_backup(ctx).await? {
        let ahead = logs
            .iter()
            .filter_map(|it| find_index_beyond(it, backup.index));
        backup.details.unreplayed_index = ahead.max();
        judged.push(backup);
    }
    let earlier = found
        .stores
        .iter()
        .flat_map(|it| &it.details.damage_digests);
    let earlier: Vec<String> = earlier.cloned().collect();
    for store in &mut judged {
        mark_known_damage(ctx, store, &earlier).await?;
    }
    found.stores = judged;
    Ok(())
}

/// Pods without `setNodeId` have random ids, which are lost with their volumes.
fn name_peers(ctx: &Context, ids: Vec<String>) -> Vec<String> {
    let members = ctx.platform.members();
    if ctx.platform.has_controller() && ids.len() == members.len() {
        members
    } else {
        ids
    }
}

/// Takes a snapshot in the run's directory for the store of a member.
pub(super) async fn read_snapshot(ctx: &Context, member: &str, file: &str) -> Result<MemberStore> {
    let path = ctx.file(file);
    let found = KnownBackup::read(&path);
    let found =
        found.ok_or_else(|| Error::refused("the file is no snapshot of a cluster on Raft"))?;
    let mut store = MemberStore {
        member: ctx.platform.node_id(member)?,
        file: file.to_owned(),
        index: found.index,
        peers: name_peers(ctx, found.peers),
        ..MemberStore::default()
    };
    store.details.label.identity = found.identity;
    judge_store(ctx, store).await
}

/// Copies the file of `--from-backup`, so that no later backup displaces it during the run.
async fn read_given_backup(ctx: &Context) -> Result<Option<MemberStore>> {
    let copy = ctx.file(GIVEN_SNAPSHOT);
    // Of several machines, one has it.
    let Some(file) = ctx
        .inputs
        .backup
        .as_ref()
        .filter(|it| it.is_file() || copy.is_file())
    else {
        return Ok(None);
    };
    if file.is_file() {
        copy_file(file, &copy)?;
    }
    let mut store = read_snapshot(ctx, &ctx.first()?, GIVEN_SNAPSHOT).await?;
    store.details.backup = Some(file.display().to_string());
    store.details.written_at = KnownBackup::read(file).map(|it| it.saved_at);
    Ok(Some(store))
}

/// Copies a file to a private one, which is whole or missing.
pub(super) fn copy_file(from: &Path, to: &Path) -> Result<()> {
    let mut source = std::fs::File::open(from).map_err(file_error("read", from))?;
    let mut copy = baoctl_core::files::PrivateFile::create(to)?;
    std::io::copy(&mut source, &mut copy).map_err(file_error("write", to))?;
    Ok(copy.publish()?)
}

/// Lists the snapshots that `backup`, its schedules and earlier runs have saved.
pub(super) async fn list_backups(
    ctx: &Context,
    found: &Diagnosis,
    armed: &Armed,
) -> Result<Vec<KnownBackup>> {
    let names = ["latest.snap", BACKUP_SNAPSHOT, RETURN_POINT];
    let mut backups = KnownBackup::list(ctx.platform.run_dir(), &names);
    // An earlier repair may have saved a store that is lost by now.
    let is_of_today = |it: &KnownBackup| {
        MEMBER_STORES
            .iter()
            .any(|name| it.path.ends_with(ctx.file(name)))
            || found.stores.iter().any(|store| store.index == it.index)
    };
    let mut saved = KnownBackup::list(ctx.platform.run_dir(), &MEMBER_STORES);
    saved.retain(|it| !is_of_today(it));
    backups.extend(saved);
    let Some((repairs, store)) = ctx.platform.repairs().zip(found.find_newest()) else {
        return Ok(backups);
    };
    let since = store.details.written_at.unwrap_or_default();
    let age = Timestamp::now().duration_since(since).unsigned_abs();
    match repairs
        .fetch_scheduled_snapshots(age, ctx.meter.as_ref(), armed)
        .await
    {
        Ok(files) => {
            for backup in files.iter().filter_map(|it| KnownBackup::read(it)) {
                if backup.index <= store.index
                    && backup.path.parent() == Some(ctx.platform.run_dir())
                {
                    remove_file(&backup.path)?;
                } else {
                    backups.push(backup);
                }
            }
        }
        Err(error) => {
            let why = format!("the scheduled snapshots are not compared with the stores: {error}");
            ensure!(
                ctx.inputs.loses_writes || ctx.inputs.backup.is_some(),
                "{why}. One of them may have later writes: correct that, or add --lose-writes"
            );
            ctx.note(Level::Warn, why);
        }
    }
    Ok(backups)
}

/// Names the members with their Raft index.
pub(super) fn describe_stores(stores: &[MemberStore]) -> String {
    let describe = |it: &MemberStore| {
        let name = it.details.backup.as_ref().unwrap_or(&it.member);
        format!(", {name} at Raft index {}", it.index)
    };
    let each: String = stores.iter().map(describe).collect();
    format!("{} saved{each}", counted(stores.len(), "store"))
}

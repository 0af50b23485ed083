//! The snapshot from right before a new version leads, which the rollback of an upgrade restores.

use std::path::{Path, PathBuf};

use super::cluster::rollback_label;
use super::opening::{is_closed_to, read_file};
use super::rolling::{await_spokesman, has_remote_voters, read_voters};
use super::run_files::{WRITTEN_STORE, hash_run_file};
use crate::action::prelude::*;
use baoctl_core::files::remove_file;
use baoctl_core::model::ParityCounts;
use baoctl_storage::barrier::offline::{EntryEdits, split_namespace};
use baoctl_storage::snapshot::merge_digests;
use baoctl_storage::{SnapshotDigests, SnapshotReader, StoreVoter};

pub use baoctl_checks::context::RETURN_POINT;

/// Returns the version of the leader, wherever it runs.
pub async fn read_leading_version(ctx: &Context) -> Result<String> {
    let member = await_spokesman(ctx).await?;
    let node = ctx.node(&member)?;
    if !has_remote_voters(ctx) || ctx.find_leader().await.is_some() {
        return Ok(node.seal_status().await?.version);
    }
    let voters = read_voters(ctx, node.as_ref()).await?;
    let leader = voters.iter().find(|it| it["status"] == "leader");
    let version = leader.and_then(|it| it["version"].as_str());
    Ok(version.unwrap_or_default().to_owned())
}

/// True if the old version can no longer lead on the data.
///
/// An old leader disproves that. Without any leader, an unsealed majority proves it.
pub async fn is_passed(ctx: &Context) -> Result<bool> {
    let (members, mut unsealed) = (ctx.platform.members(), 0);
    for member in ctx.running().await? {
        unsealed += usize::from(ctx.node(&member)?.leader().await.is_ok());
    }
    if unsealed <= members.len() / 2 {
        return Ok(ctx.find::<Achievement>().is_some() && !ctx.state.is_restore_received());
    }
    match read_leading_version(ctx).await {
        Ok(version) => Ok(version != ctx.fact::<Source>()?.version),
        Err(Error::Stuck { .. }) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Returns the last snapshot of the old version. Refuses one that is gone or changed.
pub async fn find_snapshot(ctx: &Context) -> Result<Snapshot> {
    let first = ctx.fact::<Backup>()?.into_snapshot();
    let mut snapshot = ctx.find::<ReturnPoint>().map_or(first, |it| it.0);
    // Another machine has its own directory.
    let name = snapshot.path.file_name().unwrap_or_default();
    snapshot.path = ctx.run_dir().join(name);
    let found = hash_run_file(&snapshot.path).await;
    ensure!(
        found.is_ok_and(|it| it == snapshot.sha256),
        "the snapshot from before the upgrade is missing or changed: put it back as {} (SHA-256 {})",
        snapshot.path.display(),
        snapshot.sha256
    );
    Ok(snapshot)
}

/// Refuses a rollback whose members would stay sealed on that snapshot.
pub async fn check_shares_open(ctx: &Context) -> Result<()> {
    let path = find_snapshot(ctx).await?.path;
    let snapshot = read_file(ctx, path.clone()).await?;
    ensure!(
        !is_closed_to(&snapshot, &ctx.find_source_keys().await?),
        Remedy::OtherKeys,
        "the available shares do not open {}: they were changed since the upgrade, and the members would stay sealed. \
         Nothing was stopped. Give the shares from before the upgrade with --keys-file",
        path.display()
    );
    Ok(())
}

/// Refuses a rollback that could not give each member that snapshot.
pub async fn check_volumes_answer(ctx: &Context) -> Result<()> {
    for member in ctx.platform.members() {
        if let Err(error) = ctx.platform.volume(&member).await {
            bail!(
                Remedy::Repair,
                "cannot reach the volume of {member}, which has to get the snapshot: {error}. Nothing was stopped"
            );
        }
    }
    Ok(())
}

/// Returns to the step that saved that snapshot, if the old version has served since without this process.
pub async fn renew_if_outdated(ctx: &Context) -> Result<Option<Outcome>> {
    const SAVE: &str = "save-return-point";
    let is_old = ctx.state.was_done_earlier(SAVE) || ctx.earlier_intents() > 0;
    let saved = ctx.find_action(SAVE);
    let Some((step, _)) = saved.filter(|it| is_old && it.1.result.is_some()) else {
        return Ok(None);
    };
    let has_served = read_leading_version(ctx).await? == ctx.fact::<Source>()?.version;
    Ok(has_served.then(|| Outcome::Rewind {
        to: step.clone(),
        why: "the old version has served since its last snapshot: saving that again".to_owned(),
    }))
}

/// Counts what the cluster has and that snapshot lacks.
pub async fn count_lost_writes(ctx: &Context, leader: &str) -> Result<ParityCounts> {
    let (before, now) = (find_snapshot(ctx).await?.path, ctx.file(CLUSTER_SNAPSHOT));
    let token = ctx.find_source_keys().await?.token;
    ctx.node(leader)?
        .save_snapshot(&token, &now, ctx.meter.as_ref())
        .await?;
    count_changes(ctx, before).await
}

/// Counts the differences of [`CLUSTER_SNAPSHOT`] from an earlier snapshot, and removes that file.
pub async fn count_changes(ctx: &Context, before: PathBuf) -> Result<ParityCounts> {
    let now = ctx.file(CLUSTER_SNAPSHOT);
    blocking(move || -> Result<ParityCounts> {
        let [left, right] = [&before, &now].map(|it| SnapshotReader::open(it).map(SnapshotDigests));
        remove_file(&now)?;
        let mut counts = ParityCounts::default();
        merge_digests(&mut left?, &mut right?, &mut |key, before, now| {
            let own = split_namespace(key).1;
            let of_clients = own.starts_with("logical/") || own.starts_with("auth/");
            *match now {
                _ if now == before => &mut counts.identical,
                _ if !of_clients => &mut counts.volatile,
                Some(_) => &mut counts.written,
                None => &mut counts.deleted,
            } += 1;
        })?;
        Ok(counts)
    })
    .await
}

/// Stops all members, and gives each the store of that snapshot. Their Raft files move aside.
pub async fn place_stores(ctx: &Context, armed: &Armed) -> Result<()> {
    let (snapshot, store) = (find_snapshot(ctx).await?.path, ctx.file(WRITTEN_STORE));
    let (members, label) = (ctx.platform.members(), rollback_label(ctx));
    let write = async || {
        let (from, to) = (snapshot.clone(), store.clone());
        blocking(move || write_store(&from, &to)).await
    };
    write().await?;
    for member in members.iter().rev() {
        ctx.platform.stop_server(member, armed).await?;
    }
    for member in &members {
        // A platform may take the file itself.
        if !store.exists() {
            write().await?;
        }
        ctx.platform
            .place_raft_store(member, &store, &label, ctx.meter.as_ref(), armed)
            .await?;
    }
    remove_file(&store)?;
    ctx.mark(Mark::RestoreReceived).await
}

/// Writes the store of a snapshot with the voters that it names, so that no member has to join.
fn write_store(snapshot: &Path, to: &Path) -> Result<()> {
    let mut reader = SnapshotReader::open(snapshot)?;
    reader.next_entry()?;
    let servers = reader.meta().map(|it| it.configuration.servers.clone());
    let mut voters = Vec::new();
    for server in servers.flatten().unwrap_or_default() {
        let (id, address) = (server.id, server.address);
        voters.push(StoreVoter { id, address });
    }
    ensure!(!voters.is_empty(), "{} names no voters", snapshot.display());
    baoctl_storage::write_edited_store(snapshot, &EntryEdits::new(), &voters, to)?;
    Ok(())
}

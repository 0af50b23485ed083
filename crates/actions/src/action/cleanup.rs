//! Removes the leftovers of an ended run.
//!
//! Exactly what is listed, and nothing of a running server.

mod last_copies;
mod last_snapshot;
mod lost_volume;
mod source_data;

pub use self::last_copies::{KeepLastCopies, RunFate};
pub use self::last_snapshot::KeepSnapshot;
pub use self::lost_volume::RemoveEarlierCopies;
pub use self::source_data::RemoveSourceData;

use std::path::{Path, PathBuf};

use indicatif::HumanBytes;

use super::prelude::*;
use super::support::entry_paths::SOURCE_PATHS;
use super::support::key_files::WRITTEN_KEYS;
use super::support::return_point::RETURN_POINT;
use super::support::rolling::OUTDATED;
use super::support::run_files::{
    BACKUP_SNAPSHOT, GIVEN_SNAPSHOT, JOB_SNAPSHOT, LEADER_SNAPSHOT, MEMBER_STORES, RETURNED_FILES,
    STORE_SNAPSHOT, WRITTEN_STORE,
};
use super::support::served_store::find_offline_obstacle;
use super::support::voters::observe_voters;
use baoctl_checks::context::last_copy::find_run_in;
use baoctl_core::files::remove_file;
use baoctl_core::model::counted;
use baoctl_platform::RaftFiles;
use baoctl_storage::staged::STAGED_FILES;

/// Checks that the new cluster serves with all voters: afterwards no rollback is possible.
pub struct CheckNewCluster;

/// Removes the Raft files that this run and earlier ones moved aside.
pub struct RemoveMovedRaftFiles;

/// Removes the run's temporary pods, Jobs and servers.
pub struct RemoveLeftovers;

/// Removes the copies of the data in the run's directory.
pub struct RemoveDataCopies;

/// Copies of the data in the run's directory, as ciphertext.
pub const COPIES: [&str; 12] = [
    CLUSTER_SNAPSHOT,
    LEADER_SNAPSHOT,
    "joined.snap",
    "cluster-before.snap",
    "cluster-after.snap",
    CONVERTED_DIRECTORY,
    "backup.tar",
    BACKUP_SNAPSHOT,
    "trial-inert.snap",
    "final.tar",
    "final.snap",
    JOB_SNAPSHOT,
];
/// Copies that only a killed process leaves.
const STORES: [&str; 8] = [
    RETURNED_FILES,
    STORE_SNAPSHOT,
    "trial-store.snap.db",
    WRITTEN_STORE,
    "trial.snap",
    "lost.snap",
    "backup-again.tar",
    baoctl_platform::CHANGED_FILES,
];
/// Files of a run that changes a cluster on Raft.
const OF_REQUESTS: [&str; 4] = [
    RETURN_POINT,
    OUTDATED,
    WRITTEN_KEYS,
    baoctl_platform::KEPT_SETTINGS,
];
/// Lists of the entries in those copies.
const LISTS: [&str; 4] = [
    "final.snap.values",
    "final.manifest",
    "watch.values",
    SOURCE_PATHS,
];

const SERVES: &str = "the new cluster serves";
const NO_MOVED_FILES: &str = "no Raft files were moved aside";
const NO_LEFTOVERS: &str = "the run's temporary pods, Jobs and servers are gone";

/// Returns why the source's data must stay, if it must.
///
/// It may go when every member is an unsealed voter of the cluster that the run ended with.
async fn find_service_obstacle(ctx: &Context) -> Result<Option<String>> {
    let expected = match ctx.find::<NewCluster>() {
        Some(cluster) => cluster.cluster_id,
        None => ctx.fact::<Source>()?.cluster_id,
    };
    if ctx.platform.release().await?.storage != StorageKind::Raft {
        return Ok(Some("the release is not configured for Raft".to_owned()));
    }
    if ctx.is_offline() {
        return find_offline_obstacle(ctx).await;
    }
    for member in ctx.platform.members() {
        if ctx.platform.instance(&member).await?.is_none() {
            let hint = ctx.platform.diagnosis_hint(&member);
            return Ok(Some(format!("{member} is down ({hint})")));
        }
        let status = ctx.node(&member)?.seal_status().await?;
        let found = status.cluster_id.clone().unwrap_or_default();
        let problem = if status.storage_type != "raft" {
            format!("is on {} storage", status.storage_type)
        } else if status.sealed {
            let hint = baoctl_platform::describe_unseal(ctx.platform.as_ref(), &member, &status)?;
            format!("is sealed ({hint})")
        } else if found != expected {
            format!("is in cluster {found}, not in {expected}")
        } else {
            continue;
        };
        return Ok(Some(format!("{member} {problem}")));
    }
    // After an election the new leader knows only later who is healthy.
    let observe = async || observe_voters(ctx, ctx.replicas).await;
    let (what, limit) = ("all voters to be healthy", Duration::from_secs(15));
    let pause = Duration::from_secs(1);
    match ctx.wait_for(what, limit, pause, observe).await {
        Ok(_) => Ok(None),
        Err(Error::Stuck { last, .. }) => Ok(Some(last)),
        Err(error) => Err(error),
    }
}

#[async_trait]
impl Action for CheckNewCluster {
    fn title(&self, _: &Context) -> String {
        "check that the new cluster serves with all its voters".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let voters = ctx.replicas;
        if ctx.is_offline() {
            return Ok(calls![
                "read the Raft store: a server must have become active on it"
            ]);
        }
        Ok(calls![
            "each member: GET sys/seal-status; leader: {voters} voters, all healthy"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(match find_service_obstacle(ctx).await? {
            None => Observation::Done(Evidence::new(SERVES)),
            Some(why) => Observation::Conflict(format!("{why}: nothing was removed")),
        })
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        Ok(Evidence::new(SERVES).into())
    }
}

/// A member, and a directory on its volume with Raft files that were moved aside.
type MovedFiles = (String, String);

/// Lists the directories with Raft files that were moved aside.
///
/// First those of this run and earlier ones, which no other cleanup removes, then all others.
async fn list_moved_files(ctx: &Context) -> Result<(Vec<MovedFiles>, Vec<MovedFiles>)> {
    let mut all = Vec::new();
    for member in ctx.platform.members() {
        let directories = ctx.platform.volume(&member).await?.raft_aside;
        all.extend(directories.into_iter().map(|it| (member.clone(), it)));
    }
    // The id of a run contains its start time.
    let is_ended = |directory: &str| find_run_in(directory).is_some_and(|run| run <= ctx.run);
    let is_kept = |it: &MovedFiles| last_copies::name_kept_store(ctx, it).exists();
    Ok(all
        .into_iter()
        .partition(|it| is_ended(&it.1) && !is_kept(it)))
}

#[async_trait]
impl Action for RemoveMovedRaftFiles {
    fn title(&self, _: &Context) -> String {
        "remove the Raft files that this run and earlier ones moved aside".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let (removed, kept) = list_moved_files(ctx).await?;
        let own = ctx.run.to_string();
        let mut calls = Vec::new();
        for (member, directory) in removed {
            let is_own = directory.contains(&own);
            let from = if is_own { "" } else { ", of an earlier run" };
            calls.extend(calls!["{member}: remove the directory {directory}{from}"]);
        }
        for moved in kept {
            let why = if last_copies::name_kept_store(ctx, &moved).exists() {
                "has writes of its own"
            } else {
                "is from a later run or from none"
            };
            let (member, directory) = moved;
            calls.extend(calls!["{member}: keep {directory}, which {why}"]);
        }
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let (removed, _) = list_moved_files(ctx).await?;
        Ok(Observation::done_if(removed.is_empty(), NO_MOVED_FILES))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let (removed, _) = list_moved_files(ctx).await?;
        let platform = &ctx.platform;
        for (member, from) in &removed {
            platform.remove_raft_aside(member, from, &armed).await?;
        }
        Ok(Evidence::new(format!("directories removed: {}", removed.len())).into())
    }
}

/// Lists the leftovers in the target, and in the release of a source that is apart.
async fn find_leftovers(ctx: &Context) -> Result<Vec<String>> {
    let mut found = ctx.platform.leftovers().await?;
    if let Some(source) = &ctx.source {
        found.extend(source.leftovers().await?);
    }
    Ok(found)
}

#[async_trait]
impl Action for RemoveLeftovers {
    fn title(&self, _: &Context) -> String {
        "remove the run's temporary pods, Jobs and servers".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let leftovers = find_leftovers(ctx).await?;
        Ok(leftovers.iter().map(|it| format!("remove {it}")).collect())
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let leftovers = find_leftovers(ctx).await?;
        Ok(Observation::done_if(leftovers.is_empty(), NO_LEFTOVERS))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        for platform in std::iter::once(&ctx.platform).chain(&ctx.source) {
            platform.remove_leftovers(&armed).await?;
        }
        Ok(Evidence::new(NO_LEFTOVERS).into())
    }
}

fn list_copies(ctx: &Context) -> Vec<PathBuf> {
    list_copies_in(&ctx.run_dir())
}

/// Lists the files of a run that its cleanup removes.
pub fn list_copies_in(directory: &Path) -> Vec<PathBuf> {
    let names = itertools::chain!(
        COPIES,
        STORES,
        STAGED_FILES,
        MEMBER_STORES,
        [GIVEN_SNAPSHOT, MADE_TOKEN],
        OF_REQUESTS,
        LISTS
    );
    let stores = MEMBER_STORES.into_iter().chain([CLUSTER_SNAPSHOT]);
    let raft_files = stores.flat_map(|name| RaftFiles::COPIES.map(|it| format!("{name}.{it}")));
    let names = names.map(str::to_owned).chain(raft_files);
    let paths = names.flat_map(|name| [directory.join(&name), directory.join(name + ".temp")]);
    let all = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let inputs = all.filter(|it| it.file_name().to_string_lossy().starts_with(KEPT_INPUT));
    paths
        .chain(inputs.map(|it| it.path()))
        .filter(|path| path.is_file())
        .collect()
}

fn describe_removal(copies: &[PathBuf]) -> Vec<String> {
    let describe = |path: &PathBuf| {
        let bytes = path.metadata().map_or(0, |meta| meta.len());
        format!("remove {}, {}", path.display(), HumanBytes(bytes))
    };
    copies.iter().map(describe).collect()
}

fn remove_copies(copies: &[PathBuf]) -> Result<Outcome> {
    for path in copies {
        remove_file(path)?;
    }
    Ok(Evidence::new(format!("{} removed", counted(copies.len(), "file"))).into())
}

#[async_trait]
impl Action for RemoveDataCopies {
    fn title(&self, ctx: &Context) -> String {
        let directory = ctx.run_dir();
        format!("remove the copies of the data in {}", directory.display())
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(describe_removal(&list_copies(ctx)))
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let summary = "this machine has no copy of the data";
        Ok(Observation::done_if(list_copies(ctx).is_empty(), summary))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        remove_copies(&list_copies(ctx))
    }
}

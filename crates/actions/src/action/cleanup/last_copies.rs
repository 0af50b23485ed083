//! Keeps each copy that a cleanup would remove, unless what stays has all its writes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

use uuid::Uuid;

use super::last_snapshot::{path_of_latest, read_time_of_latest};
use super::{MovedFiles, list_moved_files};
use crate::action::prelude::*;
use crate::action::support::last_writes::last_export;
use crate::action::support::run_files::{
    SealedCopyFiles, convert_options, count_source, open_run_file,
};
use crate::action::support::staged_copy::settle_staged_copy;
use baoctl_bao::Node;
use baoctl_checks::check::open_keyring_of;
use baoctl_checks::context::last_copy::{
    CopyContents, Descent, Remaining, find_run_in, list_lasting_files, name_run_snapshots,
};
use baoctl_core::files::{remove_file, rename};
use baoctl_core::journal::LostWrites;
use baoctl_core::model::counted;
use baoctl_storage::barrier::contents::SnapshotContents;
use baoctl_storage::{DataSource, SourceState, StorageError};

/// The snapshot of a sealed source.
const SEALED: &str = "final.snap";

/// What the journal of a run says of the stores that it has moved aside.
#[derive(Debug, Clone)]
pub struct RunFate {
    /// How today's data is related to the cluster that it has changed.
    pub descent: Descent,
    /// True if the target may have continued without the writes in those stores.
    pub may_abandon: bool,
    /// The decision of its rollback about those writes.
    pub lost_writes: Option<LostWrites>,
}

/// Reads the copies that go, and gives each that has writes of its own a name that no command removes.
pub struct KeepLastCopies {
    /// The runs that have a journal on this machine.
    runs: BTreeMap<Uuid, RunFate>,
    /// True if this cleanup removes the source's data.
    removes_source: bool,
    /// A `latest.snap` from after this time has today's data.
    since: SystemTime,
    has_judged: AtomicBool,
}

/// Returns the snapshot of a store that stays on its volume. No cleanup reads or removes that again.
pub(super) fn name_kept_store(ctx: &Context, (member, directory): &MovedFiles) -> PathBuf {
    let name = format!("kept-{member}-{directory}.snap");
    ctx.platform.run_dir().join(name)
}

/// Lists the run's snapshots that may be the last ones of their data.
fn list_own_snapshots(ctx: &Context) -> Vec<PathBuf> {
    // The operator has the original, or has given the data up.
    let is_abandoned = ctx.has_stored_keys() && !ctx.state.is_rolling_back();
    if ctx.origin().is_apart() || is_abandoned {
        return Vec::new();
    }
    let sealed = (ctx.origin() != DataOrigin::Cluster).then_some(SEALED);
    let names = sealed.into_iter().chain(name_run_snapshots());
    let files = names.map(|it| ctx.file(it));
    files.filter(|it| it.is_file()).collect()
}

/// Reads the data of an unsealed member on Raft, if there is one.
async fn read_cluster(ctx: &Context) -> Result<Option<CopyContents>> {
    let serves = |it: &baoctl_bao::SealStatus| !it.sealed && it.storage_type == "raft";
    let members = ctx.find_members(serves).await?;
    let leader = ctx
        .find_active_member()
        .await?
        .filter(|it| members.contains(it));
    let Some(member) = leader.or(members.first().cloned()) else {
        return Ok(None);
    };
    let file = ctx.file(CLUSTER_SNAPSHOT);
    if ctx.save_served_data(&member, &file).await.is_err() {
        ctx.save_running_store(&member, &file).await?;
    }
    CopyContents::read(&file).await.map(Some)
}

/// Reads the data on the old storage, if it is there. Damage that the shares at hand show is an error.
async fn read_old_storage(ctx: &Context) -> Result<Option<CopyContents>> {
    let first = ctx.first()?;
    let volume = ctx.platform.volume(&first).await?;
    if !volume.file_data && !volume.pebbledb_data {
        return Ok(None);
    }
    let (tar, file) = (ctx.file("backup-again.tar"), ctx.file(CLUSTER_SNAPSHOT));
    ctx.platform
        .archive_data(&first, &tar, &*count_source(ctx))
        .await?;
    let (options, meter) = (convert_options(ctx, SourceState::Live), count_source(ctx));
    let keys = ctx.find_source_keys().await.ok();
    blocking(move || -> Result<_> {
        let data = DataSource::Tar(Box::new(open_run_file(&tar)?));
        remove_file(&tar)?;
        baoctl_storage::convert_data(data, &file, &options, meter.as_ref())?;
        if let Some(keys) = keys
            && let Ok(barrier) = open_keyring_of(&file, &keys)?
        {
            let damaged = SnapshotContents::read(&file, &barrier)?.damaged;
            ensure!(damaged.is_empty(), "{}", describe_damage(&damaged));
        }
        CopyContents::read_now(&file).map(Some)
    })
    .await
}

/// True if the run's source is in another release, in a database or on another machine, and is there.
async fn has_unread_source(ctx: &Context) -> Result<bool> {
    if let Some(cluster) = &ctx.inputs.cluster_address {
        let status = connect_cluster(cluster)?.seal_status().await?;
        return Ok(status.initialized && ctx.state.is_rolling_back());
    }
    Ok(ctx.origin().is_apart() && ctx.state.is_rolling_back()
        || ctx.origin().is_other_release()
        || ctx.has_external_storage())
}

/// Treats data that cannot be read as data that does not stay.
fn count_if_read<T: Default>(ctx: &Context, what: &str, read: Result<T>) -> Result<T> {
    remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
    match read {
        Err(error) if !error.is_transient() => {
            let why = format!("{what} does not count as a copy that stays: {error}");
            ctx.note(Level::Warn, why);
            Ok(T::default())
        }
        read => read,
    }
}

/// Reads `latest.snap`, and the files that no command removes.
pub(super) async fn read_lasting(ctx: &Context) -> Result<Remaining> {
    let mut files = vec![path_of_latest(ctx)];
    files.extend(list_lasting_files(ctx.platform.run_dir()));
    blocking(move || -> Result<_> { Ok(Remaining::read(&files)) }).await
}

/// Renames those snapshots of a run that must stay, and returns their new names.
pub(super) async fn keep_snapshots(
    ctx: &Context,
    (run, descent): (Uuid, Descent),
    files: Vec<PathBuf>,
    stays: &mut Remaining,
) -> Result<Vec<String>> {
    let (mut copies, mut kept) = (Vec::new(), Vec::new());
    for file in files {
        match CopyContents::read(&file).await {
            Ok(copy) => copies.push((file, copy)),
            // A damaged file is no copy.
            Err(Error::Storage(_)) => {}
            Err(error) => return Err(error),
        }
    }
    copies.sort_by_key(|it| std::cmp::Reverse(it.1.index));
    for (from, copy) in copies {
        if !stays.covers(&copy, descent)? {
            let name = from.file_name().unwrap_or_default().display();
            let to = ctx.platform.run_dir().join(format!("kept-{run}-{name}"));
            // Only the archive of a data directory has its child namespaces as a server takes them.
            if from.with_extension("tar").is_file() {
                rename(&from.with_extension("tar"), &to.with_extension("tar"))?;
            }
            rename(&from, &to)?;
            kept.push(to.display().to_string());
        }
        stays.add(copy, Some(run));
    }
    Ok(kept)
}

/// Tells the operator why these copies stay.
pub(super) fn name_kept(ctx: &Context, kept: &[String]) {
    for name in kept {
        let why = "it has writes that no remaining copy was shown to have. Read it with `baoctl snapshot list`, \
                   and remove it yourself";
        ctx.note(Level::Warn, format!("{name} stays: {why}"));
    }
}

impl KeepLastCopies {
    pub fn new(
        runs: BTreeMap<Uuid, RunFate>,
        removes_source: bool,
        since: Option<SystemTime>,
    ) -> Self {
        Self {
            runs,
            removes_source,
            since: since.unwrap_or_else(SystemTime::now),
            has_judged: AtomicBool::new(false),
        }
    }

    async fn read_remaining(&self, ctx: &Context) -> Result<Remaining> {
        let mut remaining = read_lasting(ctx).await?;
        remaining.has_unread_source = has_unread_source(ctx).await.unwrap_or(false);
        for (run, fate) in &self.runs {
            let exports = fate.lost_writes.iter().flat_map(|it| &it.export);
            for file in exports
                .flat_map(|it| [it.clone(), last_export(it)])
                .collect::<Vec<_>>()
            {
                if let Ok(copy) = CopyContents::read(&file).await {
                    remaining.add(copy, Some(*run));
                }
            }
        }
        if read_time_of_latest(ctx) >= Some(self.since) {
            return Ok(remaining);
        }
        let mut today = count_if_read(ctx, "the cluster", read_cluster(ctx).await)?;
        if let Some(cluster) = today.take() {
            remaining.add(cluster, None);
        }
        if !self.removes_source && !ctx.has_external_storage() {
            today = count_if_read(ctx, "the old storage", read_old_storage(ctx).await)?;
        }
        if let Some(old) = today {
            remaining.add(old, None);
        }
        Ok(remaining)
    }

    /// Returns how today's data is related to a store that a run has moved aside.
    ///
    /// `None` if the operator has given its writes up. An export counts only while it is there.
    fn find_descent(&self, ctx: &Context, run: Uuid) -> Option<Descent> {
        let Some(fate) = self.runs.get(&run) else {
            return Some(Descent::Branch(run));
        };
        // Of several machines, the first one has decided.
        let has_followed = run == ctx.run && ctx.inputs.cluster_address.is_some();
        match &fate.lost_writes {
            Some(loss) if *loss == LostWrites::kept() => Some(Descent::Settled),
            Some(loss) if loss.export.is_none() => None,
            _ if has_followed && ctx.state.is_rolling_back() => Some(Descent::Settled),
            _ if fate.may_abandon => Some(Descent::Branch(run)),
            _ => Some(fate.descent),
        }
    }

    /// Saves the moved stores that must stay, and names them.
    async fn keep_stores(&self, ctx: &Context, stays: &Remaining) -> Result<Vec<String>> {
        let (mut kept, file) = (Vec::new(), ctx.file(CLUSTER_SNAPSHOT));
        for moved in list_moved_files(ctx).await?.0 {
            let (member, directory) = &moved;
            let run = find_run_in(directory).unwrap_or_default();
            if let Some(descent) = self.find_descent(ctx, run)
                && let Some(copy) =
                    CopyContents::save_store(ctx, (member, directory), &file).await?
                && !stays.covers(&copy, descent)?
            {
                let to = name_kept_store(ctx, &moved);
                rename(&file, &to)?;
                let to = to.display();
                kept.push(format!("{directory} of {member}, saved as {to}"));
            }
            remove_file(&file)?;
        }
        Ok(kept)
    }
}

#[async_trait]
impl Action for KeepLastCopies {
    fn title(&self, _: &Context) -> String {
        "keep each copy that has writes which exist nowhere else".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "first read each store and snapshot below, and keep any with writes that exist nowhere else"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_done = self.has_judged.load(Ordering::Relaxed)
            || list_own_snapshots(ctx).is_empty()
                && !SealedCopyFiles::of(ctx).staged.has_archives()
                && list_moved_files(ctx).await?.0.is_empty();
        Ok(Observation::done_if(
            is_done,
            "the cleanup removes no such copy",
        ))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        match settle_staged_copy(ctx).await {
            // A damaged file is no copy.
            Err(Error::Storage(error)) if !matches!(error, StorageError::File(_)) => {}
            settled => settled?,
        }
        let mut stays = Box::pin(self.read_remaining(ctx)).await?;
        let fate = self.runs.get(&ctx.run);
        let own = (ctx.run, fate.map_or(Descent::Earlier, |it| it.descent));
        let mut kept = keep_snapshots(ctx, own, list_own_snapshots(ctx), &mut stays).await?;
        kept.extend(self.keep_stores(ctx, &stays).await?);
        self.has_judged.store(true, Ordering::Relaxed);
        if kept.is_empty() {
            return Ok(Evidence::new("the remaining data has every write of these copies").into());
        }
        name_kept(ctx, &kept);
        let count = counted(kept.len(), "file");
        Ok(Evidence::new(format!("kept {count}: {}", kept.join("; "))).into())
    }
}

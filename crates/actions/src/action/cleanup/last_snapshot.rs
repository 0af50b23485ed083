//! Saves a snapshot that today's keys open, before a cleanup removes any other copy of the data.
//!
//! Days may lie between a run and its cleanup, and a running server misses neither a lost key nor
//! an entry that its disk has damaged.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

use crate::action::prelude::*;
use crate::action::support::cluster::ELECTION_LIMIT;
use crate::action::support::keys::current_keys;
use crate::action::support::opening::{is_closed_to, read_file};
use crate::action::support::return_point::RETURN_POINT;
use crate::action::support::rotation::find_new_shares;
use crate::action::support::run_files::BACKUP_SNAPSHOT;
use crate::action::support::seal_opening::{NEEDS_ROOT, ScratchSeal, SealTrial};
use baoctl_checks::check::SnapshotFile;
use baoctl_core::files::{remove_file, rename};
use baoctl_core::journal::State;
use baoctl_storage::barrier::Barrier;
use baoctl_storage::barrier::contents::SnapshotContents;

/// The snapshot that outlasts the runs of a target.
const LATEST: &str = "latest.snap";

/// Keeps a snapshot of the cluster.
#[derive(Default)]
pub struct KeepSnapshot {
    /// The last later run that has changed the seal or the keys. The context has its request.
    pub later_keys: Option<Arc<State>>,
    /// True if the run has left a cluster on Raft, whatever has become of that.
    pub had_cluster: bool,
    /// When the target last got other data. A snapshot from before that is not replaced.
    pub data_since: Option<SystemTime>,
    /// True if this cleanup removes the source's data.
    pub removes_source: bool,
    /// True if the operator wants none, nor that of an earlier cleanup.
    pub is_unwanted: bool,
    /// A snapshot that was kept after this time is new enough.
    pub fresh_since: Option<SystemTime>,
    /// True once this process has tested the data, and kept no snapshot of it.
    pub has_tested: AtomicBool,
}

pub(super) fn path_of_latest(ctx: &Context) -> PathBuf {
    ctx.platform.run_dir().join(LATEST)
}

/// Returns the run's newest copy that `baoctl restore` takes.
fn find_own_copy(ctx: &Context) -> Option<PathBuf> {
    let files = [RETURN_POINT, BACKUP_SNAPSHOT, "final.tar", "final.snap"];
    let chosen = ctx.find::<ChosenStore>().and_then(|it| it.0);
    let chosen = chosen.as_ref().map(|it| it.file.as_str());
    let mut files = files.into_iter().chain(chosen).map(|it| ctx.file(it));
    files.find(|it| it.is_file())
}

/// Saves a snapshot of the cluster. Refuses shares that do not open it.
async fn save_opened(ctx: &Context) -> Result<(SnapshotFile, Keys)> {
    let mut keys = current_keys(ctx).await?;
    if ctx.find::<NewShares>().is_some() && !ctx.state.is_rolling_back() {
        // They may have been handed out, or replaced by hand.
        keys.shares = find_new_shares(ctx)
            .await
            .map_or(keys.shares, |it| it.shares);
    }
    let member = ctx.find_leader_or_first().await?;
    let path = ctx.file(CLUSTER_SNAPSHOT);
    if ctx.is_offline() {
        ctx.save_running_store(&member, &path).await?;
    } else {
        let node = ctx.node(&member)?;
        ctx.save_cluster(node.as_ref(), &keys.token, &path).await?;
    }
    let file = read_file(ctx, path).await?;
    ensure!(
        file.has_auto_seal() || !keys.shares.is_empty() && !is_closed_to(&file, &keys),
        "the shares at hand do not open the snapshot of {member}"
    );
    Ok((file, keys))
}

/// Returns why no cluster serves from a release on Raft, if none does.
async fn find_outage(ctx: &Context) -> Result<Option<String>> {
    if ctx.is_offline() || ctx.platform.release().await?.storage != StorageKind::Raft {
        return Ok(None);
    }
    let unsealed = ctx.find_members(|it| !it.sealed).await?;
    let observe = async || {
        let mut has_leader = ctx.find_active_member().await?.is_some();
        // The leader of a host may be on another machine.
        if !has_leader && ctx.platform.stops_sealed_source() {
            let token = ctx.find_source_keys().await.map(|it| it.token);
            let (node, token) = (ctx.node(&ctx.first()?)?, token.unwrap_or_default());
            has_leader = ask_quorum(node.as_ref(), &token).await != Some(false);
        }
        Ok(Readiness::ready_if(has_leader, (), "no member leads"))
    };
    if unsealed.is_empty() {
        return Ok(Some("no member is unsealed".to_owned()));
    }
    let pause = Duration::from_secs(1);
    match ctx
        .wait_for("a leader", ELECTION_LIMIT, pause, observe)
        .await
    {
        Err(Error::Stuck { last, .. }) => Ok(Some(last)),
        found => found.map(|()| None),
    }
}

/// Opens a snapshot with the seal that the release has today, whatever the run knew of it.
async fn open_with_todays_seal(ctx: &Context, file: &SnapshotFile, armed: &Armed) -> SealTrial {
    let mut plain = ctx.clone();
    (plain.state, plain.planned_origin) = (Arc::default(), DataOrigin::Cluster);
    plain.reset_facts();
    plain.observe_auto_seal().await;
    ScratchSeal::new(Some(armed)).open(&plain, file).await
}

/// Refuses a snapshot with an entry that does not decrypt: an older copy may be the last with its value.
async fn check_entries(ctx: &Context, file: &SnapshotFile, barrier: Barrier) -> Result<()> {
    let path = file.path.clone();
    let damaged = blocking(move || SnapshotContents::read(&path, &barrier))
        .await?
        .damaged;
    let older =
        find_own_copy(ctx).map_or("an older copy".to_owned(), |it| it.display().to_string());
    ensure!(
        damaged.is_empty(),
        Remedy::Serve,
        "the cluster is no verified copy of its data: {}. Nothing was removed. `baoctl snapshot get` may read \
         that secret from {older}: save it, then run `baoctl repair`",
        describe_damage(&damaged)
    );
    Ok(())
}

/// Gives the run's own copy a name that no cleanup or run touches.
///
/// Without such a copy, the source's data is the last one that was verified.
fn keep_own_copy(ctx: &Context, why: &Error, removes_source: bool) -> Result<String> {
    let kept = ctx.platform.run_dir().join(format!("kept-{}", ctx.run));
    let names = ["snap", "tar"].map(|it| kept.with_extension(it));
    let mut found = names.into_iter().find(|it| it.exists());
    if let (None, Some(own)) = (&found, find_own_copy(ctx)) {
        let to = kept.with_extension(own.extension().unwrap_or_default());
        rename(&own, found.insert(to))?;
    }
    ensure!(
        found.is_some() || !removes_source,
        Remedy::OtherKeys,
        "today's keys were not shown to open the data ({why}), and this machine has no copy of the run: \
         nothing was removed. Give the keys, or do without that test by --no-snapshot"
    );
    let result = found.map_or_else(
        || "This machine has no copy of the run to keep: save a snapshot yourself".to_owned(),
        |it| format!(
            "So {} stays, which the keys from before the run open: remove it once you have today's \
             keys, and a snapshot that they open",
            it.display()
        ),
    );
    let message = format!("today's keys were not shown to open the data ({why}). {result}");
    ctx.note(Level::Warn, &message);
    Ok(message)
}

pub(super) fn read_time_of_latest(ctx: &Context) -> Option<SystemTime> {
    path_of_latest(ctx).metadata().ok()?.modified().ok()
}

impl KeepSnapshot {
    fn has_other_data(&self, ctx: &Context) -> bool {
        read_time_of_latest(ctx).is_some_and(|saved| Some(saved) < self.data_since)
    }

    /// Keeps a snapshot of data that a later run has replaced. Otherwise the file may go.
    fn keep_other_data(&self, ctx: &Context) -> Result<()> {
        if self.has_other_data(ctx) {
            let latest = path_of_latest(ctx);
            let kept = latest.with_file_name(format!("kept-{}-earlier.snap", ctx.run));
            rename(&latest, &kept)?;
            let kept = kept.display();
            let message = format!("{kept} has the data from before a later run replaced it");
            ctx.note(Level::Warn, message);
        }
        Ok(())
    }

    /// Refuses damage that the keys at hand show, and removes the snapshot of an earlier cleanup.
    async fn keep_none(&self, ctx: &Context, today: &Context, armed: &Armed) -> Result<()> {
        if let Ok((file, keys)) = save_opened(today).await {
            let barrier = if file.has_auto_seal() {
                let opened = open_with_todays_seal(today, &file, armed).await;
                opened.into_barrier()
            } else {
                file.open(&keys).ok().map(|it| it.barrier)
            };
            if let Some(barrier) = barrier {
                check_entries(ctx, &file, barrier).await?;
            }
        }
        self.keep_other_data(ctx)?;
        Ok(remove_file(&path_of_latest(ctx))?)
    }

    /// Shares may be with their holders, so only damage and a seal that fails are errors.
    async fn keep(&self, ctx: &Context, today: &Context, armed: &Armed) -> Result<String> {
        let (file, keys) = match save_opened(today).await {
            Ok(opened) => opened,
            Err(why) => return keep_own_copy(ctx, &why, self.removes_source),
        };
        let barrier = if file.has_auto_seal() {
            match open_with_todays_seal(today, &file, armed).await {
                SealTrial::Fails(error) => bail!(
                    "a new server does not open the data with the seal, so {} stays: the keys from before the run \
                     open it. Restart no member. Repair the seal, then clean up again. Cause: {error}",
                    find_own_copy(ctx)
                        .unwrap_or_else(|| "the old data".into())
                        .display()
                ),
                SealTrial::Opens(Some(barrier)) => Ok(barrier),
                SealTrial::Opens(None) => Err(Error::refused(format!(
                    "the seal opens it, but not its entries: {NEEDS_ROOT}"
                ))),
                SealTrial::Untried(why) => Err(Error::refused(why)),
            }
        } else {
            let opened = file.open(&keys).map(|it| it.barrier);
            opened.map_err(|why| Error::refused(why.to_string()))
        };
        let latest = path_of_latest(ctx);
        match barrier {
            Ok(barrier) => check_entries(ctx, &file, barrier).await?,
            // A file that is not verified replaces no other.
            Err(why) if latest.exists() => return keep_own_copy(ctx, &why, self.removes_source),
            Err(why) => drop(keep_own_copy(ctx, &why, self.removes_source)?),
        }
        self.keep_other_data(ctx)?;
        rename(&file.path, &latest)?;
        let keys = if file.has_auto_seal() {
            "needs today's seal"
        } else {
            "today's shares open"
        };
        let origin = if file.is_of_store {
            ". It is a standby's store: restore the snapshot of the leader's machine"
        } else {
            ""
        };
        Ok(format!("kept {}, which {keys}{origin}", latest.display()))
    }
}

#[async_trait]
impl Action for KeepSnapshot {
    fn title(&self, _: &Context) -> String {
        let title = if self.is_unwanted {
            "keep no snapshot"
        } else {
            "keep a snapshot that the current keys open"
        };
        title.to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let latest = path_of_latest(ctx);
        let replaces = latest.exists() && !self.has_other_data(ctx);
        let verb = if replaces { "replace" } else { "keep" };
        let latest = latest.display();
        Ok(if self.is_unwanted {
            calls!["remove {latest}"]
        } else {
            calls![
                "{verb} {latest}: a new snapshot for today's shares or seal; if that fails, the run's own copy stays"
            ]
        })
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let saved = read_time_of_latest(ctx);
        let is_over = ctx.state.is_cleaning_up() && ctx.state.ended_at().is_some();
        if !self.is_unwanted
            && let Some(kept) = ctx.find::<KeptSnapshot>()
        {
            return Ok(Observation::Done(Evidence::new(&kept.0).with(&kept)));
        }
        let is_fresh = self.fresh_since.is_some() && saved >= self.fresh_since;
        let is_needless = is_over
            || is_fresh
            || self.has_tested.load(Ordering::Relaxed)
            || !self.had_cluster && ctx.platform.release().await?.storage != StorageKind::Raft;
        if is_needless && !(self.is_unwanted && saved.is_some()) {
            return Ok(Observation::done_if(true, "no new snapshot is needed"));
        }
        match find_outage(ctx).await? {
            Some(why) => Err(Error::conflict(
                Remedy::Serve,
                format!(
                    "no cluster serves ({why}), so a copy of the run may be the last one: nothing was removed"
                ),
            )),
            None => Ok(Observation::Pending),
        }
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let mut today = ctx.clone();
        if let Some(state) = &self.later_keys {
            today.run = state.header().map_or(ctx.run, |it| it.run);
            (today.state, today.planned_origin) = (state.clone(), DataOrigin::Cluster);
        }
        if self.is_unwanted {
            let tested = self.keep_none(ctx, &today, &armed).await;
            remove_file(&today.file(CLUSTER_SNAPSHOT))?;
            self.has_tested.store(tested.is_ok(), Ordering::Relaxed);
            return tested.map(|()| Evidence::new("no snapshot is kept").into());
        }
        let kept = self.keep(ctx, &today, &armed).await;
        remove_file(&today.file(CLUSTER_SNAPSHOT))?;
        let kept = KeptSnapshot(kept?);
        Ok(Evidence::new(&kept.0).with(&kept).into())
    }
}

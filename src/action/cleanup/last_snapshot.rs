//! Saves a snapshot that today's keys open, before a cleanup removes any other copy of the data.
//!
//! Days may lie between a run and its cleanup, and a running server does not miss a lost key.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use crate::action::prelude::*;
use crate::action::support::change_trial::test_start;
use crate::action::support::keys::current_keys;
use crate::action::support::opening::{is_closed_to, save_member};
use crate::action::support::return_point::RETURN_POINT;
use crate::action::support::rolling::find_leader_or_first;
use crate::action::support::rotation::find_new_shares;
use crate::action::support::run_files::BACKUP_SNAPSHOT;
use crate::check::SnapshotFile;
use crate::files::{remove_file, rename};
use crate::journal::State;
use crate::platform::internal::ServerChange;

/// The snapshot that outlasts the runs of a target.
const LATEST: &str = "latest.snap";

/// Keeps a snapshot of the cluster.
#[derive(Default)]
pub(crate) struct KeepSnapshot {
    /// The last later run that has changed the seal or the keys. The context has its request.
    pub(crate) later_keys: Option<Arc<State>>,
    /// True if another run has changed the seal since a copy that goes was made.
    pub(crate) has_other_seal: bool,
    /// True if the run has left a cluster on Raft, whatever has become of that.
    pub(crate) had_cluster: bool,
    /// When the target last got other data. A snapshot from before that is not replaced.
    pub(crate) data_since: Option<SystemTime>,
    /// True if the operator wants none, nor that of an earlier cleanup.
    pub(crate) is_unwanted: bool,
    /// A snapshot that was kept after this time is new enough.
    pub(crate) fresh_since: Option<SystemTime>,
}

fn path_of_latest(ctx: &Context) -> PathBuf {
    ctx.platform.run_dir().join(LATEST)
}

/// Returns the run's newest copy that `baoctl restore` takes.
fn find_own_copy(ctx: &Context) -> Option<PathBuf> {
    let files = [RETURN_POINT, BACKUP_SNAPSHOT, "final.tar", "final.snap"];
    let mut files = files.into_iter().map(|it| ctx.file(it));
    files.find(|it| it.is_file())
}

/// Saves a snapshot of the cluster. Refuses shares that do not open it.
async fn save_opened(ctx: &Context) -> Result<SnapshotFile> {
    let mut keys = current_keys(ctx).await?;
    if ctx.find::<NewShares>().is_some() && !ctx.state.is_rolling_back() {
        // They may have been handed out, or replaced by hand.
        keys.shares = find_new_shares(ctx)
            .await
            .map_or(keys.shares, |it| it.shares);
    }
    let member = find_leader_or_first(ctx).await?;
    let file = save_member(ctx, &member, &keys).await?;
    ensure!(
        file.has_auto_seal() || !keys.shares.is_empty() && !is_closed_to(&file, &keys),
        "the shares at hand do not open the snapshot of {member}"
    );
    Ok(file)
}

/// Gives the run's own copy a name that no cleanup or run touches.
fn keep_own_copy(ctx: &Context, why: &Error) -> Result<String> {
    let kept = ctx.platform.run_dir().join(format!("kept-{}", ctx.run));
    let names = ["snap", "tar"].map(|it| kept.with_extension(it));
    let mut found = names.into_iter().find(|it| it.exists());
    if let (None, Some(own)) = (&found, find_own_copy(ctx)) {
        let to = kept.with_extension(own.extension().unwrap_or_default());
        rename(&own, found.insert(to))?;
    }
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

    /// Shares may be with their holders, so only a seal that fails is an error.
    async fn keep(&self, ctx: &Context, today: &Context, armed: &Armed) -> Result<String> {
        let file = match save_opened(today).await {
            Ok(file) => file,
            Err(why) => return keep_own_copy(ctx, &why),
        };
        // Otherwise the copies that go need the same seal.
        let request = ctx.find::<CheckedCluster>().map(|it| it.request);
        let has_new_seal = self.has_other_seal
            || matches!(request, Some(Request::Seal(..))) && !ctx.state.is_rolling_back();
        if file.has_auto_seal() && has_new_seal {
            match test_start(today, file.to_snapshot(), &ServerChange::default(), armed).await {
                Err(error) if !error.is_transient() => bail!(
                    "a new server does not open the data with the seal, so {} stays: the keys from before the run \
                     open it. Restart no member. Repair the seal, then clean up again. Cause: {error}",
                    find_own_copy(ctx)
                        .unwrap_or_else(|| "the old data".into())
                        .display()
                ),
                opened => opened?,
            }
        }
        let latest = path_of_latest(ctx);
        if self.has_other_data(ctx) {
            let kept = latest.with_file_name(format!("kept-{}-earlier.snap", ctx.run));
            rename(&latest, &kept)?;
            let kept = kept.display();
            let message = format!("{kept} has the data from before a later run replaced it");
            ctx.note(Level::Warn, message);
        }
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
            "keep a snapshot that today's keys open"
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
        if self.is_unwanted {
            return Ok(Observation::done_if(saved.is_none(), "no snapshot is kept"));
        }
        if let Some(kept) = ctx.find::<KeptSnapshot>() {
            return Ok(Observation::Done(Evidence::new(&kept.0).with(&kept)));
        }
        let is_over = ctx.state.is_cleaning_up() && ctx.state.ended_at().is_some();
        let is_fresh = self.fresh_since.is_some() && saved >= self.fresh_since;
        let is_needless = is_over
            || is_fresh
            || !self.had_cluster && ctx.platform.release().await?.storage != StorageKind::Raft;
        let summary = "no new snapshot is needed";
        Ok(Observation::done_if(is_needless, summary))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        if self.is_unwanted {
            remove_file(&path_of_latest(ctx))?;
            return Ok(Evidence::new("no snapshot is kept").into());
        }
        let mut today = ctx.clone();
        if let Some(state) = &self.later_keys {
            today.run = state.header().map_or(ctx.run, |it| it.run);
            (today.state, today.planned_origin) = (state.clone(), DataOrigin::Cluster);
        }
        let kept = self.keep(ctx, &today, &armed).await;
        remove_file(&today.file(CLUSTER_SNAPSHOT))?;
        let kept = KeptSnapshot(kept?);
        Ok(Evidence::new(&kept.0).with(&kept).into())
    }
}

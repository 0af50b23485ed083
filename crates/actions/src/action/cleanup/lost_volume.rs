//! Removes the copies of runs that ended before the first member lost its volume.
//!
//! That volume identifies the target, so those runs can have no cleanup of their own.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use uuid::Uuid;

use super::last_copies::{keep_snapshots, name_kept, read_lasting};
use super::last_snapshot::read_time_of_latest;
use super::{describe_removal, list_copies_in, remove_copies};
use crate::action::prelude::*;
use baoctl_checks::context::last_copy::{Descent, name_run_snapshots};

/// Removes them if their cluster still serves, and a new snapshot of it has each of their entries.
///
/// Raft indexes prove nothing here: after that loss, an older backup may have been restored by hand.
pub struct RemoveEarlierCopies {
    /// The id, the cluster id and the directory of each run.
    pub runs: Vec<(Uuid, String, PathBuf)>,
    /// The snapshot must be newer than this.
    pub since: SystemTime,
}

impl RemoveEarlierCopies {
    /// Lists the runs of the cluster that serves, with their directories.
    async fn list_runs(&self, ctx: &Context) -> Result<Vec<(Uuid, &Path)>> {
        // Before the question, the snapshot is still to come.
        if ctx.state.is_cleaning_up() && read_time_of_latest(ctx) < Some(self.since) {
            return Ok(Vec::new());
        }
        let Some(leader) = ctx.find_leader().await else {
            return Ok(Vec::new());
        };
        let today = ctx.node(&leader)?.seal_status().await?.cluster_id;
        let own = self.runs.iter().filter(|it| Some(&it.1) == today.as_ref());
        Ok(own.map(|it| (it.0, it.2.as_path())).collect())
    }

    async fn list(&self, ctx: &Context) -> Result<Vec<PathBuf>> {
        let runs = self.list_runs(ctx).await?;
        Ok(runs.iter().flat_map(|it| list_copies_in(it.1)).collect())
    }
}

#[async_trait]
impl Action for RemoveEarlierCopies {
    fn title(&self, _: &Context) -> String {
        "remove the copies from before the first member lost its volume".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(describe_removal(&self.list(ctx).await?))
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_done = self.list(ctx).await?.is_empty();
        Ok(Observation::done_if(is_done, "no such copy can be removed"))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let (mut stays, mut copies) = (read_lasting(ctx).await?, Vec::new());
        for (run, directory) in self.list_runs(ctx).await? {
            let files = name_run_snapshots().map(|it| directory.join(it));
            let files = files.filter(|it| it.is_file()).collect();
            let kept = keep_snapshots(ctx, (run, Descent::Branch(run)), files, &mut stays).await?;
            name_kept(ctx, &kept);
            copies.extend(list_copies_in(directory));
        }
        remove_copies(&copies)
    }
}

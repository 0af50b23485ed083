//! Compares the runs of an offline server with its volume, which may have changed between two commands.

use super::{Chain, ChainRun};
use baoctl_checks::context::own_lock::encode_lock_of;
use baoctl_platform::Platform;
use baoctl_platform::stores::offline::{OfflineState, OfflineVolume};

impl Chain {
    /// Lets the disks decide which runs belong to an offline server, and which of them still hold.
    pub(crate) fn ask_volume(&mut self, platform: &dyn Platform) {
        let volume = platform.stores().and_then(|it| it.offline());
        // The command itself reports a volume that cannot be read.
        if let Some(Ok(state)) = volume.map(OfflineVolume::read_state) {
            self.volume = Some((platform.target(), state));
            self.reload();
        }
    }

    /// Marks the runs by what [`Self::ask_volume`] has read.
    pub(super) fn fit_to_volume(&mut self) {
        let Some((target, state)) = &self.volume else {
            return;
        };
        for run in &mut self.runs {
            let is_offline = run
                .target
                .as_ref()
                .is_some_and(|it| it.platform == target.platform);
            let has_lock = state.lock == Some(encode_lock_of(run.id));
            if is_offline && (state.has_journals || has_lock) {
                run.target = Some(target.clone());
            }
            if run.target.as_ref().is_some_and(|it| it.is_same(target)) {
                run.overtaken = explain_overtaken(run, state, has_lock);
            }
        }
    }
}

/// Returns why the volume is not as a run has left it, if it is not.
fn explain_overtaken(
    run: &ChainRun,
    volume: &OfflineState,
    has_lock: bool,
) -> Option<&'static str> {
    let is_done = |kind| run.state.results_of(kind).next().is_some();
    let is_fenced = volume.is_fenced && (has_lock || volume.lock.is_none());
    if run.state.is_rolling_back() {
        None
    } else if is_done("write-migration-lock") && !is_fenced {
        Some("its fence is gone from the volume")
    } else if is_done("write-store") && !volume.may_have_own_store() {
        Some("the Raft store that it wrote is gone")
    } else {
        let is_behind = !run.has_ended() && run.state.count_intents("write-store") == 0;
        (is_behind && volume.has_served_from_raft())
            .then_some("its journal is older than the volume")
    }
}

//! Repairs inside an unfinished run.
//!
//! The run that waits stays the newest and keeps its files. The repair gets a directory in `runs`
//! at once, and an id just before that run's: it has ended first.

use uuid::Uuid;

use super::{Chain, ChainRun};
use baoctl_checks::context::{
    Achievement, NewCluster, Request, RunHistory, RunInputs, Source, WaitingRun, fact,
};
use baoctl_core::journal::{self, Phase};

/// The number of ids before a run that its repairs may take.
const ROOM: u128 = 1000;

impl ChainRun {
    /// Returns the run that has waited for this repair.
    pub(crate) fn find_waiting(&self) -> Option<Uuid> {
        Some(RunInputs::of_run(&self.state).history.waiting?.id)
    }

    /// Returns the id of the cluster that it has changed or made.
    fn cluster_id(&self) -> Option<String> {
        let new = fact::<NewCluster>(&self.state).map(|it| it.cluster_id);
        let id = new.or_else(|| Some(fact::<Source>(&self.state)?.cluster_id));
        id.filter(|it| !it.is_empty())
    }

    /// Returns the seal that it has given the release, unless it is rolled back.
    fn find_new_seal(&self) -> Option<String> {
        let is_set = self.state.count_intents("add-seal") > 0 && !self.state.is_rolling_back();
        match self.request()? {
            baoctl_checks::context::Request::Seal(seal, _) if is_set => Some(seal.kind),
            _ => None,
        }
    }

    /// True if a cluster on Raft has today's data, and stays whatever ends this run.
    pub(crate) fn can_wait(&self) -> bool {
        let is_on_raft = !self.profile.replaces_data() || self.state.phase() == Phase::Serving;
        let repairs_itself = self.profile.keeps_release() && !self.profile.keeps_state();
        is_on_raft && self.profile.marker.is_some() && !repairs_itself
    }

    pub(crate) fn is_repair(&self) -> bool {
        self.profile.is_started_by("repair")
    }

    /// True for a repair that has brought all voters back, and so cures no fault of today.
    pub(crate) fn is_spent_repair(&self) -> bool {
        self.is_repair()
            && !self.state.is_cleaning_up()
            && fact::<Achievement>(&self.state).is_some()
    }
}

impl Chain {
    /// Says what the runs know of the target. They may have been on a first volume that is lost.
    pub(crate) fn summarize(&self) -> RunHistory {
        let waiting = self.find_unfinished().filter(|it| it.can_wait());
        let finished = self
            .runs
            .iter()
            .filter(|it| it.has_finished() && !self.is_superseded(it));
        let next = |run: &ChainRun| match (run.state.is_cleaning_up(), run.state.is_rolling_back())
        {
            (true, _) => "cleanup",
            (false, true) => "rollback",
            (false, false) => "resume",
        };
        let has_locked = |it: &&ChainRun| it.state.count_intents("write-migration-lock") > 0;
        let find_version = |it: &ChainRun| match it.request()? {
            Request::Version(version) => Some(version),
            _ => None,
        };
        RunHistory {
            version: self.list_in_force().rev().find_map(find_version),
            cluster_id: finished.chain(waiting).rev().find_map(ChainRun::cluster_id),
            is_moved: self.list_in_force().next().is_some() || waiting.is_some(),
            migration: self.list_in_force().rfind(has_locked).map(|it| it.id),
            waiting: waiting.map(|it| WaitingRun {
                id: it.id,
                name: it.name().to_owned(),
                next: next(it).to_owned(),
                new_shares: None,
                new_seal: it.find_new_seal(),
            }),
        }
    }

    /// Returns the id of the next repair inside a run.
    pub(super) fn next_id_before(&self, waiting: Uuid) -> Uuid {
        let last = self.runs.iter().rfind(|it| it.id < waiting);
        let next = last.map_or(0, |it| it.id.as_u128() + 1);
        Uuid::from_u128(next.max(waiting.as_u128().saturating_sub(ROOM)))
    }

    /// Returns the last repair inside a run.
    pub(crate) fn find_repair_in(&self, run: &ChainRun) -> Option<&ChainRun> {
        let last = self.runs.iter().rfind(|it| it.id < run.id);
        last.filter(|it| !run.has_ended() && it.find_waiting() == Some(run.id))
    }

    /// Returns the repair inside a run that has a process.
    pub(super) fn find_running_repair(&self) -> Option<&ChainRun> {
        let repair = self.find_repair_in(self.find_unfinished()?);
        repair.filter(|it| journal::is_locked(&it.journal).unwrap_or(false))
    }

    /// Lets a run continue on the first volume that a repair inside it has given the same cluster.
    pub(super) fn adopt_targets(&mut self) {
        let mut adopted = Vec::new();
        for repair in self
            .runs
            .iter()
            .filter(|it| it.has_changes || it.has_finished())
        {
            let waiting = repair.find_waiting().and_then(|it| self.find(it));
            let is_same = |it: &&ChainRun| {
                repair
                    .cluster_id()
                    .is_none_or(|own| Some(own) == it.cluster_id())
            };
            adopted.extend(
                waiting
                    .filter(is_same)
                    .map(|it| (it.id, repair.target.clone())),
            );
        }
        for (id, target) in adopted {
            for run in self.runs.iter_mut().filter(|it| it.id == id) {
                run.target.clone_from(&target);
            }
        }
    }
}

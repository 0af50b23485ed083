//! The runs of a target, the oldest first, and what each can still undo.
//!
//! The chain stores nothing of its own: it is read from the journals.

mod choice;
mod directory;
mod refused;
mod run;
mod volume;
mod waiting;

use std::path::{Path, PathBuf};

use itertools::Itertools;
use uuid::Uuid;

pub(crate) use self::choice::{Choice, Purpose};
pub(crate) use self::refused::RefusedCommand;
pub(crate) use self::run::ChainRun;
pub(super) use self::run::OTHER_VOLUME;
use super::OpenTarget;
use baoctl_actions::action::KeepWrites;
use baoctl_actions::operation::Profile;
use baoctl_core::model::Target;
use baoctl_kubernetes::read_earlier_copies;
use baoctl_platform::stores::offline::OfflineState;

/// The runs of a target.
#[derive(Default)]
pub(crate) struct Chain {
    /// The target's run directory.
    directory: PathBuf,
    /// The journal of the newest run.
    pub(super) journal: PathBuf,
    /// The journal copies in the cluster.
    pub(super) copies: Vec<Vec<u8>>,
    pub(crate) runs: Vec<ChainRun>,
    /// The run that the command acts on.
    selected: Option<Uuid>,
    /// True if the operator has named it.
    is_named: bool,
    /// Set if its rollback keeps writes.
    pub(super) keep: Option<KeepWrites>,
    /// The unfinished run inside which a repair is about to start.
    pub(super) waiting: Option<Uuid>,
    /// An offline server, and what its volume holds.
    volume: Option<(Target, OfflineState)>,
}

/// Why a run cannot be rolled back now.
pub(crate) enum RollbackObstacle<'a> {
    /// This later run must be rolled back first.
    LaterRun(&'a ChainRun),
    /// It never can, for this reason.
    Final(String),
}

impl Chain {
    /// Reads the chain of a target whose `journal` is that of the newest run.
    pub(super) async fn of(target: &OpenTarget) -> super::Result<Self> {
        let mut copies = Vec::new();
        if let (Some(platform), Ok(copied)) = (&target.kubernetes, &target.journal_copy) {
            let read = read_earlier_copies(platform.cluster(), platform.release_name()).await;
            copies = read
                .map_err(|it| target.error(super::Exit::of_status(it.status()), it, &["status"]))?;
            copies.extend(copied.as_ref().map(|it| it.bytes.clone()));
        }
        let mut chain = Self::read(target.platform.run_dir(), &target.journal, copies);
        chain.ask_volume(target.platform.as_ref());
        chain.close_others(&target.platform.target());
        Ok(chain)
    }

    /// Leaves out the runs on another server of the same name.
    pub(super) fn close_others(&mut self, target: &Target) {
        for run in &mut self.runs {
            let is_other = run.target.as_ref().is_some_and(|it| !it.is_same(target));
            run.is_foreign = is_other || run.overtaken.is_some();
        }
    }

    pub(super) fn find(&self, id: Uuid) -> Option<&ChainRun> {
        self.runs.iter().find(|it| it.id == id)
    }

    /// Returns the run that the command acts on.
    pub(crate) fn selected(&self) -> Option<&ChainRun> {
        self.find(self.selected?)
    }

    /// Returns the journal that the command acts on.
    pub(crate) fn selected_journal(&self) -> &Path {
        self.selected().map_or(&self.journal, |it| &it.journal)
    }

    /// Returns an id after all others, even if this clock is behind: the ids order the runs.
    pub(super) fn next_id(&self) -> Uuid {
        if let Some(waiting) = self.waiting {
            return self.next_id_before(waiting);
        }
        let last = self.runs.last().map_or(0, |it| it.id.as_u128());
        Uuid::now_v7().max(Uuid::from_u128(last.saturating_add(1)))
    }

    /// Returns the runs that passed their checks, and that a command can still act on.
    pub(super) fn list_accepted(&self) -> impl DoubleEndedIterator<Item = &ChainRun> {
        let runs = self.runs.iter();
        runs.filter(|it| !it.is_closed() && !it.state.is_refused())
    }

    fn list_later(&self, run: &ChainRun) -> impl Iterator<Item = &ChainRun> {
        let id = run.id;
        self.runs.iter().filter(move |it| it.id > id)
    }

    /// Lists the runs after this one that have finished, the newest first.
    pub(super) fn list_finished_after(&self, id: Uuid) -> impl Iterator<Item = &ChainRun> {
        let newest_first = self.runs.iter().rev();
        newest_first.filter(move |it| it.id > id && it.has_finished())
    }

    /// Returns the oldest of the runs that this one builds on whose rollback has started.
    fn find_undone_ancestor(&self, run: &ChainRun) -> Option<&ChainRun> {
        let parent = self.find(run.parent()?).filter(|it| it.id < run.id)?;
        let own = parent.state.is_rolling_back().then_some(parent);
        self.find_undone_ancestor(parent).or(own)
    }

    /// True if the cluster of a finished run has returned to the old storage with its writes.
    fn has_left_raft(&self, run: &ChainRun) -> bool {
        run.has_finished() && self.find_undone_ancestor(run).is_some()
    }

    /// True if the target has got other data, or another storage, since this run.
    pub(super) fn is_superseded(&self, run: &ChainRun) -> bool {
        self.list_later(run).any(ChainRun::replaces_data) || self.has_left_raft(run)
    }

    /// Lists the runs whose changes the servers are meant to have, the oldest first.
    pub(crate) fn list_in_force(&self) -> impl DoubleEndedIterator<Item = &ChainRun> {
        let runs = self.runs.iter();
        runs.filter(|it| it.has_finished() && !it.is_foreign && !self.is_superseded(it))
    }

    /// Returns the run that must end before any other acts.
    ///
    /// A repair inside another run comes first. An unfinished cleanup of an earlier run is none: it may wait for the rollback of a later one.
    pub(crate) fn find_unfinished(&self) -> Option<&ChainRun> {
        let may_wait = |run: &ChainRun| run.state.is_cleaning_up() && !run.is_newest;
        let is_open = |it: &&ChainRun| (it.is_newest || !it.is_closed()) && !it.has_ended();
        let runs = self.runs.iter().filter(is_open);
        let runs = runs.filter(|it| it.has_changes && it.overtaken.is_none() && !may_wait(it));
        runs.max_by_key(|it| it.find_waiting().is_some())
    }

    /// Lists the runs that have leftovers to clean up.
    pub(crate) fn list_uncleaned(&self) -> impl Iterator<Item = &ChainRun> {
        self.runs.iter().filter(|it| it.needs_cleanup())
    }

    /// Lists the runs on another first volume that still have copies of the data.
    pub(super) fn list_foreign_with_copies(&self) -> impl Iterator<Item = &ChainRun> {
        self.runs.iter().filter(|it| it.has_foreign_copies())
    }

    /// Names the copies of those runs that a cleanup has left. They may be the last of their server.
    pub(super) fn describe_foreign_copies(&self) -> Option<String> {
        let directories = self
            .list_foreign_with_copies()
            .filter_map(|it| it.journal.parent());
        let paths = directories.map(Path::display).join(", ");
        let why = "their runs were on a volume that is gone";
        (!paths.is_empty())
            .then(|| format!("copies of the data stay in {paths}, until you remove them: {why}"))
    }

    /// Returns what keeps a run from its rollback, as far as the journals show.
    pub(crate) fn find_obstacle(&self, run: &ChainRun) -> Option<RollbackObstacle<'_>> {
        let is_whole = self.runs.iter().any(|it| it.is_newest);
        let missing = (!is_whole).then_some("the journal of the newest run is missing or damaged");
        let own = run.explain_no_rollback().or(missing).map(str::to_owned);
        let own = own.map(RollbackObstacle::Final);
        own.or_else(|| self.find_later_obstacle(run, false))
    }

    /// True if neither a run itself nor a later one rules out `rollback --keep-writes`.
    pub(crate) fn can_keep_writes(&self, run: &ChainRun) -> bool {
        let is_whole = self.runs.iter().any(|it| it.is_newest);
        is_whole
            && run.explain_no_rollback().is_none()
            && self.find_later_obstacle(run, true).is_none()
    }

    /// Runs are rolled back from the newest on: each undo expects the servers as its run left them.
    ///
    /// A migration that `keeps_writes` takes along what later runs did, but for another version.
    pub(super) fn find_later_obstacle(
        &self,
        run: &ChainRun,
        keeps_writes: bool,
    ) -> Option<RollbackObstacle<'_>> {
        if self.has_left_raft(run) {
            let why = "the migration before it is rolled back";
            return Some(RollbackObstacle::Final(why.to_owned()));
        }
        let mut obstacle = None;
        for later in self.list_later(run) {
            let is_taken_along =
                keeps_writes && later.has_finished() && !later.profile.loses_writes();
            let why = match later.explain_no_rollback() {
                _ if later.replaces_data() => "it has given the target other data",
                _ if later.has_finished() && later.profile.keeps_state() => continue,
                _ if is_taken_along && run.profile.is_started_by("migrate-raft") => continue,
                Some(why) if later.has_finished() || later.error.is_some() => why,
                None if later.has_finished() || !later.has_ended() => {
                    obstacle = Some(RollbackObstacle::LaterRun(later));
                    continue;
                }
                _ => continue,
            };
            return Some(RollbackObstacle::Final(format!(
                "{later} follows it, and {why}"
            )));
        }
        obstacle
    }

    /// Names the runs before this id that can still be rolled back; `None` if there are none.
    pub(super) fn name_reversible(&self, before: Uuid) -> Option<String> {
        let is_final = |it| matches!(self.find_obstacle(it), Some(RollbackObstacle::Final(_)));
        let runs = self.list_in_force().filter(|it| it.id < before);
        Some(runs.filter(|it| !is_final(it)).join(", ")).filter(|it| !it.is_empty())
    }

    /// Says what a new run of this operation does to the rollbacks of earlier ones.
    pub(super) fn describe_new_run(&self, profile: &Profile) -> Option<String> {
        let marker = profile.marker.filter(|_| !profile.keeps_state());
        let names = marker.and(self.name_reversible(Uuid::max()))?;
        let replaces = profile
            .replaces_data()
            .then_some("it gives the target other data");
        let why = profile.explain_no_rollback().or(replaces);
        Some(match why {
            Some(why) => format!(
                "this run ends the rollback of {names}: {why}. Old data and snapshots stay until \
                 `baoctl cleanup`. `baoctl docs roll-back` says when --keep-writes still works"
            ),
            None => format!("a rollback of {names} needs the rollback of this run first"),
        })
    }
}

#[cfg(test)]
mod tests;

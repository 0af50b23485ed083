//! Fits the cleanup of a run to the other runs of its chain.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use itertools::Itertools;
use uuid::Uuid;

use super::chain::ChainRun;
use super::{RunCommand, RunSession};
use crate::plan::{self, CleanupScope, RunSecrets};
use baoctl_actions::action::cleanup::{KeepLastCopies, KeepSnapshot, RemoveEarlierCopies, RunFate};
use baoctl_actions::operation::{self, OldData};
use baoctl_checks::context::last_copy::Descent;
use baoctl_checks::context::{GivenUpFiles, Request, Source, fact};
use baoctl_core::journal::State;
use baoctl_engine::ExecutionPlan;

/// The operator's choices for a cleanup.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CleanupOptions {
    /// True if no snapshot stays.
    pub(crate) drops_snapshot: bool,
    /// The start of a command that cleans up all runs. One snapshot serves them all.
    pub(crate) all_since: Option<SystemTime>,
}

impl RunSession {
    /// Lists the runs in force after this one, if this is its cleanup.
    fn list_later(&self) -> impl DoubleEndedIterator<Item = &ChainRun> {
        let is_cleanup = matches!(self.command, RunCommand::CleanUp { .. });
        let runs = self.chain.list_in_force();
        runs.filter(move |it| is_cleanup && it.id > self.run)
    }

    /// Returns the last of those that has changed the seal or the keys.
    fn find_later_keys(&self) -> Option<&ChainRun> {
        let changes_keys =
            |it: &&ChainRun| matches!(it.request(), Some(Request::Seal(..) | Request::Keys(_)));
        self.list_later().rfind(changes_keys)
    }

    /// Lets the cleanup of an earlier run find keys where the later ones did.
    pub(super) fn use_later_keys(&mut self, has_own_file: bool) {
        if let Some(request) = self.find_later_keys().and_then(ChainRun::request) {
            self.options.inputs.request = Some(request);
        }
        let last = self.list_later().next_back().filter(|_| !has_own_file);
        if let Some(file) = last.map(|it| it.inputs().keys_file) {
            self.options.inputs.keys_file = file;
        }
    }

    /// Returns the voters that the actions expect.
    pub(super) fn count_voters(&self) -> u32 {
        let today = self.list_later().next_back().and_then(|it| it.voters);
        today.unwrap_or(self.runbook.runbook.replicas)
    }

    /// Creates the plan that removes what this run has left, and no other needs.
    pub(super) fn plan_cleanup(&self) -> ExecutionPlan {
        let (chain, profile) = (&self.chain, operation::of(&self.runbook.runbook).profile());
        let (own, later_keys) = (chain.selected(), self.find_later_keys());
        // A later migration may have the same files as its source, and Secrets of the same names.
        let is_superseded = own.is_some_and(|it| chain.is_superseded(it));
        let is_rolled_back = self.read_state(State::is_rolling_back);
        let mut others = chain.list_uncleaned().filter(|it| it.id != self.run);
        let follows_move = others.any(|it| it.has_finished() && it.profile.replaces_data());
        let had_cluster = own.is_some_and(ChainRun::has_finished);
        let earlier_copies = self.plan_earlier_copies().filter(|_| had_cluster);
        let last_move = chain.runs.iter().rfind(|it| it.replaces_data());
        let is_current = !(is_superseded || is_rolled_back && profile.replaces_data());
        let keeps_data = !is_current || matches!(profile.old_data, OldData::Absent | OldData::Kept);
        let snapshot = KeepSnapshot {
            removes_source: !keeps_data,
            later_keys: later_keys.map(|it| Arc::new(it.state.clone())),
            had_cluster,
            data_since: last_move.and_then(|it| it.state.started_at()).map(|it| {
                SystemTime::UNIX_EPOCH + Duration::from_millis(it.as_millisecond().unsigned_abs())
            }),
            is_unwanted: self.cleanup.drops_snapshot,
            fresh_since: self.cleanup.all_since,
            ..KeepSnapshot::default()
        };
        plan::of_cleanup(CleanupScope {
            keeps_data,
            last_copies: KeepLastCopies::new(
                self.list_fates(),
                !keeps_data,
                self.cleanup.all_since,
            ),
            snapshot: (is_current || had_cluster).then_some(snapshot),
            secrets: match later_keys {
                _ if is_superseded || follows_move && !profile.replaces_data() => {
                    RunSecrets::OfOtherRun
                }
                Some(_) => RunSecrets::Retired,
                None => RunSecrets::Own,
            },
            keeps_leftovers: is_superseded || follows_move && !had_cluster,
            earlier_copies,
        })
    }

    /// Says of each run what became of the stores that it has moved aside.
    fn list_fates(&self) -> BTreeMap<Uuid, RunFate> {
        // These begin the Raft index again, once the operator has decided about the later writes.
        let restarts = |it: &&ChainRun| {
            let has_compared = fact::<GivenUpFiles>(&it.state).is_some();
            it.state.lost_writes().is_some()
                || it.has_finished() && it.replaces_data() && has_compared
        };
        let restarted = self.chain.runs.iter().filter(restarts);
        let restarted = restarted
            .filter_map(|it| it.state.ended_at().or(it.state.last_at()))
            .max();
        let find_descent = |run: &ChainRun| {
            let is_new_data =
                |it: &ChainRun| it.id > run.id && it.has_finished() && it.replaces_data();
            if run.state.started_at() < restarted {
                Descent::Settled
            } else if self.chain.runs.iter().any(is_new_data) {
                Descent::Branch(run.id)
            } else {
                Descent::Earlier
            }
        };
        let describe = |run: &ChainRun| RunFate {
            descent: find_descent(run),
            may_abandon: run.profile.loses_writes()
                && (run.replaces_data() || run.state.is_rolling_back()),
            lost_writes: run.state.lost_writes().cloned(),
        };
        let known = self.chain.runs.iter().filter(|it| it.error.is_none());
        known.map(|it| (it.id, describe(it))).collect()
    }

    /// Lets `--all` take along the runs on a lost first volume, unless other data has replaced theirs.
    fn plan_earlier_copies(&self) -> Option<RemoveEarlierCopies> {
        let since = self
            .cleanup
            .all_since
            .filter(|_| !self.cleanup.drops_snapshot)?;
        let locate = |run: &ChainRun| {
            let source: Source = fact(&run.state)?;
            Some((run.id, source.cluster_id, run.journal.parent()?.to_owned()))
        };
        let earlier = self.chain.list_foreign_with_copies();
        let earlier = earlier.filter(|it| it.has_finished() && !self.chain.is_superseded(it));
        let runs: Vec<_> = earlier.filter_map(locate).collect();
        (!runs.is_empty()).then_some(RemoveEarlierCopies { runs, since })
    }

    /// Says which other rollbacks this cleanup ends, or which of all runs is next.
    pub(super) fn describe_cleanup_of_chain(&self) -> Option<String> {
        let own = self.chain.selected()?;
        if self.cleanup.all_since.is_some() {
            let more = self.chain.list_uncleaned().filter(|it| it.id > own.id);
            let more = more.count();
            return Some(format!(
                "this is the cleanup of {own}; later runs to clean up: {more}"
            ));
        }
        let names = self.chain.name_reversible(self.run);
        let names = names.filter(|_| own.has_finished())?;
        Some(format!(
            "this cleanup also ends the rollback of {names}, which needs the rollback of this run first"
        ))
    }

    /// Names the copies of runs on a lost first volume, once this command can no longer remove them.
    pub(super) fn describe_remaining_copies(&self) -> Option<String> {
        let is_followed = self.cleanup.all_since.is_some()
            && self.chain.list_uncleaned().any(|it| it.id > self.run);
        self.chain
            .describe_foreign_copies()
            .filter(|_| !is_followed)
    }

    /// Names the other runs with leftovers, unless this command removes those too.
    pub(super) fn describe_other_leftovers(&self) -> Option<String> {
        let mut others = self.chain.list_uncleaned().filter(|it| it.id != self.run);
        let names = others.join(", ");
        let all = self.target.flags.command("cleanup --all");
        (!names.is_empty() && self.cleanup.all_since.is_none())
            .then(|| format!("the leftovers of {names} stay: `{all}` removes them"))
    }
}

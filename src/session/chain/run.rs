//! One run of a chain, as its journal describes it.

use std::fmt;
use std::path::PathBuf;

use uuid::Uuid;

use baoctl_actions::action::cleanup::list_copies_in;
use baoctl_actions::operation::{self, Profile};
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::RunInputs;
use baoctl_checks::context::{CheckedCluster, Request, fact};
use baoctl_core::journal::State;
use baoctl_core::model::Target;
use baoctl_engine::ExecutionPlan;

/// Why a run on another first volume or data directory has no rollback.
pub(in crate::session) const OTHER_VOLUME: &str =
    "the first member has another volume or data directory than in that run";

/// A run of a chain.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub(crate) struct ChainRun {
    pub(crate) id: Uuid,
    /// Empty if there is an `error`.
    pub(crate) state: State,
    /// Why the journal cannot be read.
    pub(crate) error: Option<String>,
    /// The path of the journal on this machine.
    pub(crate) journal: PathBuf,
    /// The copy in the cluster, if that has records which this machine lacks.
    pub(crate) newer_copy: Option<Vec<u8>>,
    pub(crate) profile: &'static Profile,
    pub(crate) voters: Option<u32>,
    /// The servers that it acts on. A repair inside it may have changed their first volume.
    pub(crate) target: Option<Target>,
    /// True if it did more than check, back up and restore on trial.
    pub(super) has_changes: bool,
    pub(crate) is_newest: bool,
    /// True if it ran on another server of the same name, or is overtaken.
    pub(super) is_foreign: bool,
    /// Why the volume of an offline server is not as the run has left it.
    pub(crate) overtaken: Option<&'static str>,
    /// True if an earlier version has kept nothing of it but the journal.
    pub(super) is_archived: bool,
}

impl ChainRun {
    pub(super) fn new(id: Uuid, state: State, journal: PathBuf) -> Self {
        let loaded = state.runbook().and_then(|it| Loaded::recorded(it).ok());
        let plan = loaded
            .as_ref()
            .map(|it| crate::plan::of_runbook(&it.runbook));
        let operation = plan.as_ref().map(ExecutionPlan::operation);
        let operation = operation.unwrap_or_else(|| operation::of_run(&state));
        Self {
            id,
            error: None,
            journal,
            newer_copy: None,
            profile: operation.profile(),
            voters: loaded.map(|it| it.runbook.replicas),
            target: state.header().map(|it| it.target.clone()),
            has_changes: plan.is_none_or(|it| it.progress(&state).has_changed_target()),
            is_newest: false,
            is_foreign: false,
            overtaken: None,
            is_archived: false,
            state,
        }
    }

    pub(crate) fn inputs(&self) -> RunInputs {
        RunInputs::of_run(&self.state)
    }

    /// Returns the run whose result this one has started from.
    pub(crate) fn parent(&self) -> Option<Uuid> {
        self.inputs().parent
    }

    pub(crate) fn request(&self) -> Option<Request> {
        self.inputs().request
    }

    pub(crate) fn runbook(&self) -> &str {
        self.state.runbook().map_or("unknown", |it| &it.name)
    }

    /// Returns its command, or the name of a runbook without an operation.
    pub(crate) fn name(&self) -> &str {
        let command = self.profile.marker.map(|_| self.profile.command.name);
        command.unwrap_or_else(|| self.runbook())
    }

    pub(crate) const fn has_ended(&self) -> bool {
        self.state.ended_at().is_some()
    }

    /// True if it has changed the servers, reached its end, and was not rolled back.
    pub(crate) const fn has_finished(&self) -> bool {
        let has_ended = self.has_ended() || self.state.is_cleaning_up();
        has_ended && !self.state.is_rolling_back() && self.profile.marker.is_some()
    }

    pub(crate) fn replaces_data(&self) -> bool {
        self.profile.replaces_data() && (self.has_changes || self.has_finished())
    }

    /// True if it changed nothing, and a later run took its place.
    fn is_abandoned(&self) -> bool {
        !(self.is_newest || self.has_changes || self.has_ended() || self.state.is_cleaning_up())
    }

    /// True if no command can act on it.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_foreign || self.is_archived || self.error.is_some() || self.is_abandoned()
    }

    /// True if its copies of the data move with its journal. The next run replaces those of others.
    pub(crate) const fn owns_copies(&self) -> bool {
        (self.has_ended() || self.state.is_cleaning_up()) && self.profile.marker.is_some()
    }

    /// True if it ran on another first volume, and this machine has its copies of the data.
    pub(crate) fn has_foreign_copies(&self) -> bool {
        let directory = self.journal.parent().filter(|_| self.is_foreign);
        directory.is_some_and(|it| !list_copies_in(it).is_empty())
    }

    pub(crate) fn needs_cleanup(&self) -> bool {
        // A cleanup that has started reopens the run.
        let is_due = self.has_ended() != self.state.is_cleaning_up();
        // Another machine removes only its own files.
        let has_files = |it| self.has_ended() && !list_copies_in(it).is_empty();
        let is_due = is_due || self.journal.parent().is_some_and(has_files);
        is_due && !self.is_closed() && (self.is_newest || self.owns_copies())
    }

    /// Names its state in one word.
    pub(crate) fn status(&self) -> &'static str {
        let has_ended = self.has_ended() || self.state.is_cleaning_up();
        match (has_ended, self.state.is_rolling_back()) {
            _ if self.error.is_some() => "unreadable",
            _ if self.state.is_refused() => "refused",
            _ if self.is_abandoned() => "abandoned",
            (true, true) => "rolled-back",
            (true, false) => "finished",
            (false, true) => "rolling-back",
            (false, false) => "unfinished",
        }
    }

    /// Returns why it has no rollback, whatever follows it.
    pub(crate) fn explain_no_rollback(&self) -> Option<&'static str> {
        let state = &self.state;
        let voters = fact::<CheckedCluster>(state).map(|it| it.voters);
        let has_remote_voters = voters > self.voters.map(|it| it as usize);
        Some(if self.error.is_some() {
            "its journal cannot be read"
        } else if self.is_foreign {
            self.overtaken.unwrap_or(OTHER_VOLUME)
        } else if state.is_refused() || self.is_abandoned() {
            "it has changed nothing"
        } else if state.is_rolling_back() && self.has_ended() {
            "it is rolled back"
        } else if state.is_cleaning_up() {
            "it is cleaned up"
        } else if self.is_archived {
            "only its journal is left"
        } else if !self.has_finished() {
            return None;
        } else if has_remote_voters && matches!(self.request(), Some(Request::Seal(..))) {
            "several machines return to a seal only by another `migrate-seal`"
        } else {
            return self.profile.explain_no_rollback();
        })
    }
}

impl fmt::Display for ChainRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` ({})", self.name(), self.id)
    }
}

//! How far a run has come, by its journal alone.

use crate::journal::{Phase, State};
use crate::model::Impact;

const COMMAND: &str = "command";

/// An action that has an intent.
pub(crate) struct Started {
    pub(crate) kind: &'static str,
    pub(crate) impact: Impact,
    pub(crate) is_harmless: bool,
    pub(crate) is_undone: bool,
}

/// The state of a run, with the actions that it has started.
pub(crate) struct Progress<'a> {
    pub(crate) state: &'a State,
    pub(crate) started: Vec<Started>,
}

impl Progress<'_> {
    fn changes(&self) -> impl Iterator<Item = &Started> {
        self.started.iter().filter(|it| it.impact > Impact::Read)
    }

    /// True if an action started that can change something.
    pub(crate) fn has_changes(&self) -> bool {
        self.changes().next().is_some()
    }

    /// True if the run did more than back up and restore on trial.
    pub(crate) fn has_changed_target(&self) -> bool {
        self.changes().any(|it| !it.is_harmless)
    }

    /// The same, apart from the programs of the runbook.
    pub(crate) fn has_changed_target_itself(&self) -> bool {
        let mut own = self.changes().filter(|it| it.kind != COMMAND);
        own.any(|it| !it.is_harmless)
    }

    /// True if a program of the runbook may have changed something, and is not undone.
    pub(crate) fn has_command_changes(&self) -> bool {
        self.changes().any(|it| it.kind == COMMAND && !it.is_undone)
    }

    /// True if the run has opened its cluster to clients. `at_cutover` holds while it does that.
    pub(crate) fn is_cluster_open(&self, at_cutover: bool) -> bool {
        let state = self.state;
        match state.phase() {
            Phase::Serving => true,
            Phase::Cutover => at_cutover,
            // The rollback was agreed to and has not undone anything yet.
            Phase::RollingBack => state.may_have_client_writes() && !state.has_started_undo(),
            Phase::Preparing | Phase::Outage | Phase::RolledBack => false,
        }
    }

    /// Describes a run that has changed no server.
    pub(crate) fn describe_no_change(&self) -> &'static str {
        if platform_of(self.state) == "kubernetes" && self.state.spans().iter().any(|it| it.ok) {
            "nothing on the server; the run has a journal, with a copy and a Lease in the namespace"
        } else {
            "nothing on the server; the run has a journal"
        }
    }
}

/// Returns the name of the run's platform.
pub(crate) fn platform_of(state: &State) -> &str {
    state.header().map_or("", |it| &it.target.platform)
}

//! How far a run has come, by its journal alone.

use baoctl_core::journal::{Phase, State};
use baoctl_core::model::Impact;

const COMMAND: &str = "command";

/// An action that has an intent.
pub struct Started {
    pub kind: &'static str,
    pub impact: Impact,
    pub is_harmless: bool,
    pub is_undone: bool,
}

/// The state of a run, with the actions that it has started.
pub struct Progress<'a> {
    pub state: &'a State,
    pub started: Vec<Started>,
}

impl Progress<'_> {
    fn changes(&self) -> impl Iterator<Item = &Started> {
        self.started.iter().filter(|it| it.impact > Impact::Read)
    }

    /// True if an action started that can change something.
    pub fn has_changes(&self) -> bool {
        self.changes().next().is_some()
    }

    /// True if the run did more than back up and restore on trial.
    pub fn has_changed_target(&self) -> bool {
        self.changes().any(|it| !it.is_harmless)
    }

    /// The same, apart from the programs of the runbook.
    pub fn has_changed_target_itself(&self) -> bool {
        let mut own = self.changes().filter(|it| it.kind != COMMAND);
        own.any(|it| !it.is_harmless)
    }

    /// True if a program of the runbook may have changed something, and is not undone.
    pub fn has_command_changes(&self) -> bool {
        self.changes().any(|it| it.kind == COMMAND && !it.is_undone)
    }

    /// True if the run has opened its cluster to clients. `at_cutover` holds while it does that.
    pub fn is_cluster_open(&self, at_cutover: bool) -> bool {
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
    pub fn describe_no_change(&self) -> &'static str {
        if platform_of(self.state) == "kubernetes" && self.state.spans().iter().any(|it| it.ok) {
            "nothing on the server; the run has a journal, with a copy and a Lease in the namespace"
        } else {
            "nothing on the server; the run has a journal"
        }
    }
}

/// Returns the name of the run's platform.
pub fn platform_of(state: &State) -> &str {
    state.header().map_or("", |it| &it.target.platform)
}

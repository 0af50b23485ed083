//! Tells from the journal alone what a run has changed and who serves clients.

use itertools::Itertools;

use baoctl_actions::operation::Service;
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::{RollbackHooks, fact};
use baoctl_core::journal::State;
use baoctl_engine::ExecutionPlan;

/// Returns who serves clients, by the journal.
pub(super) fn find_service(plan: &ExecutionPlan, state: &State) -> Service {
    plan.operation().service(&plan.progress(state))
}

/// Describes what the run changed and where that leaves the clients.
pub fn describe_changes(plan: &ExecutionPlan, state: Option<&State>) -> String {
    let Some(state) = state.filter(|state| state.header().is_some()) else {
        return "nothing".to_owned();
    };
    let run = plan.progress(state);
    let mut words = plan.operation().describe_changes(&run).to_owned();
    if run.has_command_changes() {
        words.push_str(". Commands of the runbook may have changed more");
    }
    let hooks = fact::<RollbackHooks>(state).unwrap_or_default().0;
    if !hooks.is_empty() && !state.is_rolling_back() {
        let titles = hooks.values().join("\", \"");
        return format!(
            "{words}. A rollback that did not start has run \"{titles}\": undo that yourself"
        );
    }
    words
}

/// True if the run must end before another one may start on the same target.
pub fn blocks_new_run(state: &State) -> bool {
    let recorded = state.runbook().and_then(|text| Loaded::recorded(text).ok());
    let plan = recorded.map(|loaded| crate::plan::of_runbook(&loaded.runbook));
    let changed = plan.is_none_or(|plan| plan.progress(state).has_changed_target());
    state.header().is_some() && state.ended_at().is_none() && changed
}

//! Tells from the journal alone what a run has changed and who serves clients.

use crate::action::{ADD_MEMBERS, JOIN_CLUSTER, STORE_KEYS};
use crate::context::Source;
use crate::engine::{ExecutionPlan, StepAction, fact, had_no_clients, has_other_cluster};
use crate::journal::{ActionState, Phase, State};
use crate::model::Impact;
use crate::runbook::Loaded;

const PREPARE_FOLLOWERS: &str = "prepare-followers";
/// Kinds of action that leave server and release as they were.
const HARMLESS: [&str; 2] = ["trial-restore", PREPARE_FOLLOWERS];
const COMMAND: &str = "command";

/// True if the new cluster serves clients, by the journal.
pub(super) fn is_raft_serving(plan: &ExecutionPlan, state: &State) -> bool {
    if plan.has(ADD_MEMBERS) {
        // It served when it was checked, and does all the time.
        return fact::<Source>(state).is_some();
    }
    match state.phase() {
        Phase::Serving => true,
        Phase::Cutover => plan.restores_snapshot() || had_no_clients(state),
        // The rollback was agreed to and has not undone anything yet.
        Phase::RollingBack => state.may_have_client_writes() && !state.has_started_undo(),
        Phase::Preparing | Phase::Outage | Phase::RolledBack => false,
    }
}

/// True if the run may have changed something and the source serves clients, by the journal.
pub(super) fn is_source_serving(plan: &ExecutionPlan, state: &State) -> bool {
    let may_serve = match state.phase() {
        Phase::RolledBack => true,
        Phase::Preparing | Phase::RollingBack => !state.is_in_outage() && has_changes(plan, state),
        Phase::Outage | Phase::Cutover | Phase::Serving => false,
    };
    let had_server = !plan.restores_snapshot() && !plan.has(JOIN_CLUSTER) && !had_no_clients(state);
    may_serve && had_server && !is_raft_serving(plan, state)
}

/// Describes what the run changed and where that leaves the clients.
pub fn describe_changes(plan: &ExecutionPlan, state: Option<&State>) -> String {
    let Some((state, header)) = state.and_then(|state| Some((state, state.header()?))) else {
        return "nothing".to_owned();
    };
    let words = if plan.restores_snapshot() {
        describe_restore(plan, state)
    } else if plan.has(ADD_MEMBERS) {
        describe_scaling(state)
    } else if plan.has(JOIN_CLUSTER) && has_changes(plan, state) {
        describe_join(state)
    } else if is_raft_serving(plan, state) {
        if state.count_intents(STORE_KEYS) > 0 {
            "the new cluster serves the data that your Jobs have written so far; the old data and \
             the old keys are unchanged"
        } else {
            "the new cluster serves the old data to clients"
        }
    } else if is_source_serving(plan, state) {
        describe_source(plan, state)
    } else if had_no_clients(state) && has_changed_target(plan, state) {
        "clients are not served, as before the run; the data directory and the old keys are unchanged, with a copy of each"
    } else if state.is_in_outage() && has_other_cluster(state) {
        "clients are not served; the old data directory is unchanged, and so is what the stopped cluster held"
    } else if state.is_in_outage() {
        "clients are not served; the data of the source and the old keys are unchanged, with a copy of each"
    } else if header.target.platform == "kubernetes" {
        "nothing on the server; the run has a journal, with a copy and a Lease in the namespace"
    } else {
        "nothing on the server; the run has a journal"
    };
    let own_command = any_started(plan, state, |action, state| {
        action.impact > Impact::Read && action.kind == COMMAND && !state.undone
    });
    if own_command {
        return format!("{words}. Commands of the runbook may have changed more");
    }
    words.to_owned()
}

/// Describes what a run changed while the source serves.
fn describe_source(plan: &ExecutionPlan, state: &State) -> &'static str {
    let changed = any_started(plan, state, |action, _| {
        changes_target(action) && action.kind != COMMAND
    });
    if has_other_cluster(state) {
        "the cluster that ran before the run serves as before, without the old data"
    } else if state.phase() == Phase::RollingBack {
        "the source serves from its old storage, but the rollback is not complete: after a restart \
         it may not serve"
    } else if state.is_rolling_back() {
        "all changes are rolled back: the source serves from its old storage as before"
    } else if changed {
        "the source serves as before, but its unseal key may be stashed: after a restart its hook would not unseal it"
    } else if state.count_intents(PREPARE_FOLLOWERS) > 0 {
        "the source serves as before; the run made only its own files, its scratch node and the followers' empty PVCs"
    } else {
        "the source serves as before; the run made only its own files and its scratch node"
    }
}

/// Describes the changes of a run that adds members.
fn describe_scaling(state: &State) -> &'static str {
    if state.phase() == Phase::RolledBack {
        "all changes are rolled back: the cluster has its former members and all its data"
    } else if state.ended_at().is_some() {
        "the cluster serves its data with all its members"
    } else if state.count_intents(ADD_MEMBERS) > 0 {
        "the cluster serves its data as before; new members may have joined it"
    } else {
        "the cluster serves its data as before, with its former members"
    }
}

/// Describes the changes of a run that joins a cluster.
fn describe_join(state: &State) -> &'static str {
    if state.phase() == Phase::RolledBack {
        "all changes are rolled back: this server is as before, and the cluster serves without it"
    } else if state.ended_at().is_some() {
        "this server is a voter of the cluster"
    } else {
        "the cluster serves clients; this server may be a member of it"
    }
}

/// Describes the changes of a run that restores a snapshot.
fn describe_restore(plan: &ExecutionPlan, state: &State) -> &'static str {
    if state.phase() == Phase::RolledBack {
        "all changes are rolled back: no member has data, as before"
    } else if is_raft_serving(plan, state) {
        "the members serve the data of the snapshot, and clients may use it"
    } else if has_changed_target(plan, state) {
        "the members serve no clients yet; the snapshot and the old keys are unchanged"
    } else if has_changes(plan, state) {
        "no member was changed; the run made only its own files and its scratch node"
    } else {
        "no member was changed; the run has a journal"
    }
}

/// True if the run did more than back up and restore on trial.
fn has_changed_target(plan: &ExecutionPlan, state: &State) -> bool {
    any_started(plan, state, |action, _| changes_target(action))
}

fn changes_target(action: &StepAction) -> bool {
    action.impact > Impact::Read && !HARMLESS.contains(&action.kind)
}

/// True if the run must end before another one may start on the same target.
pub fn blocks_new_run(state: &State) -> bool {
    let recorded = state.runbook().and_then(|text| Loaded::recorded(text).ok());
    let changed = recorded
        .is_none_or(|loaded| has_changed_target(&ExecutionPlan::new(&loaded.runbook), state));
    state.header().is_some() && state.ended_at().is_none() && changed
}

/// True if an action started that can change something.
pub(super) fn has_changes(plan: &ExecutionPlan, state: &State) -> bool {
    any_started(plan, state, |action, _| action.impact > Impact::Read)
}

fn any_started(
    plan: &ExecutionPlan,
    state: &State,
    counts: impl Fn(&StepAction, &ActionState) -> bool,
) -> bool {
    plan.actions().any(|action| {
        let state = state.action(&action.step, action.index);
        state.is_some_and(|state| state.intents > 0 && counts(action, state))
    })
}

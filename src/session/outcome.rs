//! Tells a script where a failed run has left the servers: by a field, the exit code and `on-failure`.

use std::time::Duration;

use super::failure::is_of_program;
use super::members::{ClosedServices, MemberStatus, find_serving};
use super::serving::find_service;
use super::{Exit, RunCommand};
use baoctl_actions::operation::Service;
use baoctl_checks::context::{Context, Diagnosis, Keys, Survey, diagnose};
use baoctl_checks::contract::UndoRole;
use baoctl_core::journal::{Phase, State};
use baoctl_core::model::{FailureOutcome, Impact};
use baoctl_engine::{Engine, Error, ExecutionPlan, StepAction};

/// Returns whether clients are served, by the members or else by the journal; `None` if neither says.
pub(super) fn find_is_served(
    plan: &ExecutionPlan,
    state: &State,
    members: &[MemberStatus],
    (closed, has_leader_elsewhere): (&ClosedServices, bool),
) -> Option<bool> {
    let service = find_service(plan, state);
    if members.is_empty() {
        return (state.is_in_outage() || service == Service::Down).then_some(false);
    }
    let has_server = if state.is_in_outage() {
        // An active member may be the temporary cluster.
        find_serving(state, members).is_some()
    } else {
        service == Service::OtherRelease
            || has_leader_elsewhere
            || members.iter().any(MemberStatus::is_active)
    };
    let fails = members.iter().any(|it| it.answer.find_failure().is_some());
    Some(has_server && !fails && !closed.as_ref().is_ok_and(|it| !it.is_empty()))
}

/// Returns whether a cluster serves that a run has started to mend; `None` for other runs, and if nothing tells.
pub(super) async fn survey_service(plan: &ExecutionPlan, ctx: &Context) -> Option<bool> {
    if find_service(plan, &ctx.state) != Service::AnyMember || !has_changed(plan, &ctx.state) {
        return None;
    }
    let keys = ctx.find_source_keys().await.ok().filter(Keys::has_token);
    let survey = Survey::observe(ctx, keys.as_ref().map(|it| &it.token), Duration::ZERO);
    let survey = Box::pin(survey).await.ok()?;
    let situation = diagnose(&survey, &ctx.list_gone());
    let had_leader = ctx.find::<Diagnosis>().is_none_or(|it| it.has_leader);
    let may_lead_elsewhere = survey.is_partial && had_leader && !situation.has_leader;
    situation.is_served().filter(|_| !may_lead_elsewhere)
}

/// True if a run has started to change servers or data.
fn has_changed(plan: &ExecutionPlan, state: &State) -> bool {
    plan.list_with_last_hooks().any(|it: &StepAction| {
        let is_copy = it.details.undo == UndoRole::Leftover || it.kind == "back-up-volume";
        let known = state.action(&it.step, it.index);
        it.impact > Impact::Read && !is_copy && known.is_some_and(|it| it.intents > 0)
    })
}

/// Returns the state in which a run has left the servers.
pub(super) fn find_outcome(
    plan: &ExecutionPlan,
    state: &State,
    is_served: Option<bool>,
) -> FailureOutcome {
    let is_changed = has_changed(plan, state);
    if is_served == Some(false) && (is_changed || !plan.starts_without_clients(state)) {
        FailureOutcome::ClientsDown
    } else if state.phase() == Phase::RolledBack {
        FailureOutcome::RolledBack
    } else if is_changed {
        FailureOutcome::Changed
    } else {
        FailureOutcome::Unchanged
    }
}

/// Returns the exit code of a failure that has none of its own.
pub(super) fn choose_exit(command: &RunCommand, error: &Error, outcome: FailureOutcome) -> Exit {
    match (command, outcome) {
        (RunCommand::Resume | RunCommand::RollBack(_), FailureOutcome::ClientsDown) => {
            Exit::StoppedInOutage
        }
        (RunCommand::Resume, FailureOutcome::RolledBack) => Exit::RolledBack,
        (RunCommand::Resume, FailureOutcome::Unchanged) if is_of_program(error) => Exit::Preflight,
        _ => Exit::Failed,
    }
}

/// True for an error that is neither the operator's decision nor the refusal of a command.
pub(super) const fn is_fault(error: &Error) -> bool {
    matches!(
        error,
        Error::Action { .. }
            | Error::Conflict { .. }
            | Error::EffectMissing { .. }
            | Error::OutageTooLong { .. }
            | Error::EstimateTooLong { .. }
            | Error::NoAnswer { .. }
            | Error::CopyUnavailable { .. }
            | Error::Journal(_)
    )
}

/// Runs the programs of `on-failure`. A dry run runs none.
pub(super) async fn run_on_failure(engine: &Engine<'_>, reason: &str, is_served: Option<bool>) {
    if engine.journal.is_none() || engine.plan.hooks.on_failure.is_empty() {
        return;
    }
    let is_served = match is_served {
        Some(known) => known,
        None => engine.observing_context().find_leader().await.is_some(),
    };
    let variables = [
        ("BAOCTL_FAILURE", reason.replace('\0', "")),
        ("BAOCTL_CLIENTS_SERVED", is_served.to_string()),
    ];
    Box::pin(engine.run_on_failure(&variables)).await;
}

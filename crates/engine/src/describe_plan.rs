//! The plan as it is shown, with the progress of the run.

use super::{ExecutionPlan, Step, StepAction};
use baoctl_checks::context::Context;
use baoctl_core::event::{Plan, PlannedAction, PlannedStep};
use baoctl_core::journal::State;
use baoctl_core::model::Impact;

/// Describes a plan and its progress.
pub fn describe_plan(
    plan: &ExecutionPlan,
    ctx: &Context,
    state: Option<&State>,
    outage_seconds: Option<f64>,
    notes: Vec<String>,
) -> Plan {
    let nothing = State::default();
    let state = state.unwrap_or(&nothing);
    let action = |action: &StepAction| PlannedAction {
        kind: action.kind.to_owned(),
        title: action.inner.title(ctx),
        impact: action.impact,
        done: action.is_done(state),
    };
    let step = |step: &Step| PlannedStep {
        id: step.id.clone(),
        title: step.title.clone(),
        impact: step.impact(),
        status: step.status(state),
        rollback: step.rollback.clone(),
        actions: step.actions.iter().map(action).collect(),
    };
    let once = plan.steps.iter().find(|it| it.impact() == Impact::Once);
    Plan {
        steps: plan.steps.iter().map(step).collect(),
        outage_seconds,
        outage_so_far: state.ongoing_outage().map(|lasted| lasted.as_secs_f64()),
        once_from: once.map(|step| step.id.clone()),
        notes,
    }
}

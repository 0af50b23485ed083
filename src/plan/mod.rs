//! Makes the whole plan of a run, of a cleanup and of a landing, from the table of actions.
//!
//! The engine carries out what is in a plan, and knows no action by itself.

mod cleanup;
mod closing;
mod outline;

use std::time::Duration;

pub(crate) use self::cleanup::{CLEANUP_TITLE, CleanupScope, RunSecrets, of_cleanup};
pub(crate) use self::closing::keep_writes;
pub(crate) use self::outline::describe_added_actions;
use baoctl_actions::action::ReturnToSource;
use baoctl_actions::operation;
use baoctl_actions::runbook::{self, Moment, PlacedAction, Runbook};
use baoctl_checks::contract::{Action, ActionKind, Property};
use baoctl_core::journal::{LAND, RETURN_TO_SOURCE};
use baoctl_core::model::Impact;
use baoctl_engine::{ExecutionPlan, OuterHooks, Step, StepAction};

/// The title of the step of a landing.
pub(crate) const LANDING_TITLE: &str = "Return the release to Flux or Argo CD";

/// Creates the plan of a runbook. That of a single voter has nothing that is only for followers.
pub fn of_runbook(runbook: &Runbook) -> ExecutionPlan {
    let (all, voters) = (runbook.list_actions(), runbook.replicas);
    let steps = runbook.steps.iter().map(|it| plan_step(it, &all, voters));
    let mut steps: Vec<Step> = steps.filter(|it| !it.actions.is_empty()).collect();
    // Once a member serves, another switch only adds members.
    let actions = steps.iter_mut().flat_map(|step| &mut step.actions);
    let later = actions.skip_while(|it| !it.inner.serves_clients());
    for action in later.filter(|it| it.kind == "switch-to-raft") {
        action.impact = Impact::Change;
    }
    let mut plan = ExecutionPlan::new(&runbook.name, steps, operation::of(runbook));
    plan.after_run = closing::list_after_run(&plan);
    plan.after_rollback = closing::list_after_rollback(&plan);
    let at = |moment| all.iter().filter(move |it| it.moment == Some(moment));
    let last = at(Moment::AfterRun).map(|it| closing::always(plan_action(it, voters)));
    plan.after_run.extend(last);
    // Only the journal's steps have pauses. A step of this name keeps the output of a rollback apart.
    let programs = |moment, step| {
        let hooks = at(moment).map(|it| plan_action(&PlacedAction { step, ..*it }, voters));
        hooks.filter(StepAction::is_program).collect()
    };
    plan.hooks = OuterHooks {
        before_outage: programs(Moment::BeforeOutage, "rollback"),
        after_outage: programs(Moment::AfterOutage, "rollback"),
        on_failure: programs(Moment::Failure, "on-failure"),
    };
    plan
}

fn plan_action(placed: &PlacedAction<'_>, voters: u32) -> StepAction {
    let (spec, step) = (placed.action, placed.step);
    let mut action = StepAction::new(step, placed.index, spec.to_kind(), spec.build(voters));
    if action.is_program() && placed.moment == Some(Moment::BeforeOutage) {
        action.details.properties = &[Property::Unchecked, Property::BeforeOutage];
    }
    action
}

fn plan_step(step: &runbook::Step, all: &[PlacedAction<'_>], voters: u32) -> Step {
    let actions = all
        .iter()
        .filter(|it| it.step == step.id && it.moment < Some(Moment::AfterRun))
        .filter(|it| voters > 1 || !it.action.needs_followers())
        .map(|it| plan_action(it, voters));
    Step {
        id: step.id.clone(),
        title: step.title.clone(),
        rollback: step.rollback.clone(),
        manual: step.manual.clone(),
        actions: actions.collect(),
    }
}

/// Creates the plan that returns the release of a finished run to Flux or Argo CD.
pub(crate) fn of_landing(runbook: &Runbook, watch: Duration) -> ExecutionPlan {
    // Its action follows those of a step of the runbook with the same name.
    let index = runbook.step(LAND).map_or(0, |step| step.actions.len());
    let kind = ActionKind::new(RETURN_TO_SOURCE, Impact::Change);
    let action: Box<dyn Action> = Box::new(ReturnToSource { watch });
    let actions = vec![StepAction::new(LAND, index, kind, action)];
    of_one_step(
        LAND,
        LANDING_TITLE,
        "`baoctl rollback` suspends them",
        actions,
    )
}

/// Creates the plan of a run whose runbook cannot be read.
pub(crate) fn without_steps() -> ExecutionPlan {
    ExecutionPlan::new("", Vec::new(), operation::PLAIN)
}

fn of_one_step(id: &str, title: &str, rollback: &str, actions: Vec<StepAction>) -> ExecutionPlan {
    let step = Step {
        id: id.to_owned(),
        title: title.to_owned(),
        rollback: rollback.to_owned(),
        manual: Vec::new(),
        actions,
    };
    ExecutionPlan::new(id, vec![step], operation::PLAIN)
}

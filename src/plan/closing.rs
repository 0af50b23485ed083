//! The actions that end a run or its rollback.
//!
//! They are in no runbook, so that recorded runbooks and those of users get them too. In a journal
//! they follow the actions of the step `end`, each at a lasting offset.

use std::future::ready;

use futures_util::FutureExt;

use baoctl_actions::action::{
    ADD_MEMBERS, EndToken, FollowSchedule, GuardRelease, KEEP_REVISIONS, KeepRevisions, KeepWrites,
    RETURN_REPOSITORY, ReturnRepository, SaveValues, VerifyKeys,
};
use baoctl_actions::runbook::{END, MAX_ACTIONS};
use baoctl_checks::context::{Context, MadeToken};
use baoctl_checks::contract::{Action, ActionKind, Property, UndoRole};
use baoctl_core::journal::KEEP_WRITES;
use baoctl_core::model::Impact;
use baoctl_engine::{ClosingAction, ExecutionPlan, StepAction};

/// A kind of closing action, and its offset in the journal.
struct Slot(usize, ActionKind);

const VERIFY: Slot = Slot(0, serving_rollback("verify-keys"));
const KEEP: Slot = Slot(
    1,
    ActionKind {
        impact: Impact::Outage,
        undo: UndoRole::Essential,
        ..serving_rollback(KEEP_WRITES)
    },
);
const REVISIONS: Slot = Slot(3, ActionKind::new(KEEP_REVISIONS, Impact::Change));
const REPOSITORY: Slot = Slot(4, ActionKind::new(RETURN_REPOSITORY, Impact::Change));
const TOKEN: Slot = Slot(5, ActionKind::new("end-token", Impact::Change));
const SCHEDULE: Slot = Slot(6, serving_rollback("follow-schedule"));
const GUARD: Slot = Slot(7, serving_rollback("guard-release"));
const VALUES: Slot = Slot(8, ActionKind::new("save-values", Impact::Change));

const fn serving_rollback(name: &'static str) -> ActionKind {
    ActionKind {
        properties: &[Property::ServesRollback],
        ..ActionKind::new(name, Impact::Change)
    }
}

impl Slot {
    fn place(&self, plan: &ExecutionPlan, action: impl Action + 'static) -> StepAction {
        let own = plan
            .actions()
            .filter(|it| it.step == END && it.index < MAX_ACTIONS);
        let first = own.map(|it| it.index + 1).max().unwrap_or_default();
        StepAction::new(END, first + self.0, self.1, Box::new(action))
    }
}

/// Lists the actions that follow the last step of a plan.
pub(super) fn list_after_run(plan: &ExecutionPlan) -> Vec<ClosingAction> {
    let mut all = Vec::new();
    if plan.operation().profile().changes_members() {
        let (action, condition) = (
            REVISIONS.place(plan, KeepRevisions),
            "helm may remove the revisions that a rollback needs",
        );
        all.push(due_if(action, Some(condition), KeepRevisions::is_needed));
        all.extend(guard_release(plan, false));
        if ["switch-to-raft", ADD_MEMBERS, "set-version", "add-seal"]
            .iter()
            .any(|it| plan.has(it))
        {
            let condition = "helm deploys the release, and --repo names no checkout";
            all.push(due_if(
                VALUES.place(plan, SaveValues),
                Some(condition),
                SaveValues::is_needed,
            ));
        }
        all.push(due_if(VERIFY.place(plan, VerifyKeys), None, |ctx| {
            !ctx.is_offline()
        }));
        all.push(follow_schedule(plan, false));
    }
    let (action, condition) = (TOKEN.place(plan, EndToken), "the run has made a root token");
    all.push(due_if(action, Some(condition), |ctx| {
        ctx.find::<MadeToken>().is_some()
    }));
    all
}

/// Lists the actions that follow the last undo of a plan's rollback.
pub(super) fn list_after_rollback(plan: &ExecutionPlan) -> Vec<ClosingAction> {
    const RESTARTING: [&str; 2] = ["set-version", "add-seal"];
    let (profile, mut all) = (plan.operation().profile(), Vec::new());
    if RESTARTING.iter().any(|it| plan.has(it)) {
        let has_restarted =
            |ctx: &Context| RESTARTING.iter().any(|it| ctx.state.count_intents(it) > 0);
        let (action, condition) = (
            VERIFY.place(plan, VerifyKeys),
            "the run has changed the version or the seal",
        );
        all.push(due_if(action, Some(condition), has_restarted));
    }
    if !profile.keeps_release() {
        all.push(return_repository(plan));
    }
    if profile.changes_members() {
        all.extend(guard_release(plan, true));
        all.push(follow_schedule(plan, true));
    }
    all
}

/// Returns the undo of `--keep-writes`, which comes before the first one that stops members.
pub(crate) fn keep_writes(plan: &ExecutionPlan, keep: KeepWrites) -> StepAction {
    KEEP.place(plan, keep)
}

/// Returns an action that is due at the end of each run.
pub(super) fn always(action: StepAction) -> ClosingAction {
    due_if(action, None, |_| true)
}

fn due_if(
    action: StepAction,
    condition: Option<&'static str>,
    is_due: impl Fn(&Context) -> bool + Send + Sync + 'static,
) -> ClosingAction {
    ClosingAction {
        action,
        condition,
        is_due: Box::new(move |ctx| ready(is_due(ctx)).boxed()),
    }
}

fn follow_schedule(plan: &ExecutionPlan, is_of_rollback: bool) -> ClosingAction {
    ClosingAction {
        action: SCHEDULE.place(plan, FollowSchedule),
        condition: Some("the backup job has to be updated for the changed servers"),
        is_due: Box::new(move |ctx| {
            Box::pin(async move {
                // The dry run of a rollback cannot tell yet.
                ctx.state.is_rolling_back() == is_of_rollback
                    && !FollowSchedule::list_jobs(ctx).await.is_empty()
            })
        }),
    }
}

/// Returns the guard of a repair, or of a plan that sets the storage or the members. Its rollback lifts that guard.
fn guard_release(plan: &ExecutionPlan, is_of_rollback: bool) -> Option<ClosingAction> {
    // Only the rollback of new members leaves a cluster to guard.
    let is_repair = plan.has("examine-members");
    let has_guard =
        plan.has(ADD_MEMBERS) || !is_of_rollback && (is_repair || plan.has("switch-to-raft"));
    has_guard.then(|| ClosingAction {
        action: GUARD.place(plan, GuardRelease),
        condition: Some("the release is on Kubernetes, and on Raft"),
        is_due: Box::new(move |ctx| {
            Box::pin(async move {
                let has_changed = !is_of_rollback || ctx.state.count_intents(ADD_MEMBERS) > 0;
                // A run that waits for this repair has yet to change the release.
                let is_settled = !is_repair || ctx.inputs.history.waiting.is_none();
                has_changed && is_settled && GuardRelease::is_needed(ctx).await
            })
        }),
    })
}

fn return_repository(plan: &ExecutionPlan) -> ClosingAction {
    let last = plan
        .actions()
        .rfind(|it| it.index < MAX_ACTIONS)
        .map(|it| (it.step.clone(), it.index));
    // The run commits near its end, and `land` only after that.
    let may_be_merged = move |ctx: &Context| {
        let is_reached = |(step, index): &(String, usize)| ctx.state.action(step, *index).is_some();
        let has_committed = ctx.state.count_intents("write-repository") > 0;
        ctx.inputs.repository.is_some() && (has_committed || last.as_ref().is_some_and(is_reached))
    };
    let condition = "--repo names a checkout that may have the run's change";
    due_if(
        REPOSITORY.place(plan, ReturnRepository),
        Some(condition),
        may_be_merged,
    )
}

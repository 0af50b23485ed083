//! The plan that removes the leftovers of a run.

use baoctl_actions::action::cleanup::{
    CheckNewCluster, KeepLastCopies, KeepSnapshot, RemoveDataCopies, RemoveEarlierCopies,
    RemoveLeftovers, RemoveMovedRaftFiles, RemoveSourceData,
};
use baoctl_actions::action::{ActionSpec, DeleteRetiredKeys, RemoveKept};
use baoctl_checks::contract::{Action, ActionKind, OldData, Profile};
use baoctl_core::journal::{CLEANUP, KEEP_SNAPSHOT};
use baoctl_core::model::Impact;
use baoctl_engine::{ExecutionPlan, StepAction};

/// The title of the step of a cleanup.
pub(crate) const CLEANUP_TITLE: &str = "Remove the leftovers of the run";

/// The parts of a cleanup.
pub(crate) struct CleanupScope {
    /// True if the source's data stays, or there is none.
    pub(crate) keeps_data: bool,
    /// `None` if the run has left no cluster.
    pub(crate) snapshot: Option<KeepSnapshot>,
    pub(crate) last_copies: KeepLastCopies,
    pub(crate) secrets: RunSecrets,
    /// True if another run may need what the platform counts as leftovers.
    pub(crate) keeps_leftovers: bool,
    pub(crate) earlier_copies: Option<RemoveEarlierCopies>,
}

/// The owner of the Secrets with stashed and temporary keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RunSecrets {
    Own,
    /// The run's own, and a later run has changed the keys.
    Retired,
    OfOtherRun,
}

impl CleanupScope {
    /// Returns the widest scope that a finished run of an operation has.
    pub(super) fn of_whole_run(profile: &Profile) -> Self {
        let keeps_data = matches!(profile.old_data, OldData::Absent | OldData::Kept);
        Self {
            keeps_data,
            snapshot: Some(KeepSnapshot::default()),
            last_copies: KeepLastCopies::new([].into(), !keeps_data, None),
            secrets: RunSecrets::Own,
            keeps_leftovers: false,
            earlier_copies: None,
        }
    }
}

/// Creates the plan that removes the leftovers of a run.
pub(crate) fn of_cleanup(scope: CleanupScope) -> ExecutionPlan {
    let keys = ActionSpec::DeleteTemporaryKeys {};
    let mut actions: Vec<(&str, Impact, Box<dyn Action>)> = Vec::new();
    if !scope.keeps_data {
        actions.push(("still-serves", Impact::Read, Box::new(CheckNewCluster)));
    }
    let mut add = |kind, action: Box<dyn Action>| actions.push((kind, Impact::Change, action));
    if let Some(snapshot) = scope.snapshot {
        add(KEEP_SNAPSHOT, Box::new(snapshot));
    }
    add("keep-last-copies", Box::new(scope.last_copies));
    if !scope.keeps_data {
        add("remove-source-data", Box::new(RemoveSourceData));
    }
    add("remove-aside", Box::new(RemoveMovedRaftFiles));
    match scope.secrets {
        RunSecrets::Own => add(keys.kind(), keys.build(1)),
        RunSecrets::Retired => add(keys.kind(), Box::new(DeleteRetiredKeys)),
        RunSecrets::OfOtherRun => {}
    }
    if !scope.keeps_leftovers {
        add("remove-leftovers", Box::new(RemoveLeftovers));
    }
    add("remove-copies", Box::new(RemoveDataCopies));
    add("remove-kept", Box::new(RemoveKept));
    if let Some(copies) = scope.earlier_copies {
        add("remove-earlier-copies", Box::new(copies));
    }
    let place = |(index, (kind, impact, action))| {
        StepAction::new(CLEANUP, index, ActionKind::new(kind, impact), action)
    };
    let actions = actions.into_iter().enumerate().map(place).collect();
    super::of_one_step(CLEANUP, CLEANUP_TITLE, "none", actions)
}

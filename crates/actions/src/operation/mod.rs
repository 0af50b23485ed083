//! What a run means, one file per operation. The layers above ask it, and infer nothing.
//!
//! A runbook names its operation, so a journal records nothing more than the runbook.

mod join;
mod keys;
mod migrate;
mod overwrite;
mod plain;
mod repair;
mod request;
mod reseed;
mod restart;
mod restore;
mod scale;
mod schedule;
mod seal;
mod source;
mod upgrade;
mod vault;

pub(crate) use baoctl_checks::contract::{Command, Operation, Progress};
pub use baoctl_checks::contract::{OldData, Profile, RunKind, Service};
pub use repair::FILES_ASIDE;
pub use reseed::is_cluster_of_run;

use crate::action::{ActionSpec, STOP_OTHER_CLUSTER};
use crate::runbook::{Loaded, Runbook};
use baoctl_checks::context::{ChildNamespaces, Context};
use baoctl_core::journal::State;

/// Returns the kind of a runbook.
pub fn kind_of(runbook: &Runbook) -> RunKind {
    of(runbook).profile().command.kind
}

fn of_kind(kind: RunKind) -> &'static dyn Operation {
    match kind {
        RunKind::Migrate => &migrate::MIGRATE,
        RunKind::Vault => &vault::VAULT,
        RunKind::Restore => &restore::Restore,
        RunKind::Reseed => &reseed::RESEED,
        RunKind::Scale => &scale::Scale,
        RunKind::Join => &join::Join,
        RunKind::MigrateSeal => &seal::MigrateSeal,
        RunKind::RotateKeys => &keys::RotateKeys,
        RunKind::Upgrade => &upgrade::Upgrade,
        RunKind::Restart => &restart::Restart,
        RunKind::Repair => &repair::Repair,
        RunKind::Overwrite => &overwrite::Overwrite,
        RunKind::Schedule => &schedule::ScheduleBackups,
    }
}

/// Returns the command that starts runs of this kind.
pub const fn command_of(kind: RunKind) -> &'static Command {
    match kind {
        RunKind::Migrate => &migrate::COMMAND,
        RunKind::Vault => &vault::COMMAND,
        RunKind::Restore => &restore::COMMAND,
        RunKind::Reseed => &reseed::COMMAND,
        RunKind::Scale => &scale::COMMAND,
        RunKind::Join => &join::COMMAND,
        RunKind::MigrateSeal => &seal::COMMAND,
        RunKind::RotateKeys => &keys::COMMAND,
        RunKind::Upgrade => &upgrade::COMMAND,
        RunKind::Restart => &restart::COMMAND,
        RunKind::Repair => &repair::COMMAND,
        RunKind::Overwrite => &overwrite::COMMAND,
        RunKind::Schedule => &schedule::COMMAND,
    }
}

/// The operation of a plan that changes no member.
pub const PLAIN: &dyn Operation = &plain::Plain;

/// Returns the operation of a runbook. Without the field `operation`, its actions decide.
pub fn of(runbook: &Runbook) -> &'static dyn Operation {
    let guess = || RunKind::of_actions(|kind| has(runbook, kind));
    runbook.operation.or_else(guess).map_or(PLAIN, of_kind)
}

/// Returns the operation of a recorded run; by its actions if its runbook cannot be read.
pub fn of_run(state: &State) -> &'static dyn Operation {
    match state.runbook().map(Loaded::recorded) {
        Some(Ok(loaded)) => of(&loaded.runbook),
        _ => RunKind::of_actions(|kind| state.count_intents(kind) > 0).map_or(PLAIN, of_kind),
    }
}

fn has(runbook: &Runbook, kind: &str) -> bool {
    list_kinds(runbook).any(|it| it == kind)
}

fn list_kinds(runbook: &Runbook) -> impl Iterator<Item = &'static str> {
    let actions = runbook.steps.iter().flat_map(|step| &step.actions);
    actions.map(ActionSpec::kind)
}

/// Tells the actions and checks of a run what its runbook means.
pub fn inform(runbook: &Runbook, ctx: Context) -> Context {
    let profile = of(runbook).profile();
    Context {
        planned_origin: profile.origin,
        checks: profile.checks,
        kinds: list_kinds(runbook).collect(),
        children: find_children(runbook),
        stops_other_cluster: has(runbook, STOP_OTHER_CLUSTER),
        ..ctx
    }
}

/// Returns how a runbook treats child namespaces.
fn find_children(runbook: &Runbook) -> ChildNamespaces {
    match of(runbook).profile().old_data {
        OldData::Replaced if has(runbook, "operator-migrate") => ChildNamespaces::Broken,
        OldData::Replaced => ChildNamespaces::Moved,
        OldData::Abandoned | OldData::Absent | OldData::Kept => ChildNamespaces::LeftBehind,
    }
}

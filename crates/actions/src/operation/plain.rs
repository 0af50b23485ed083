//! A runbook without a migration: it checks, backs up and runs programs, on any storage.

use super::{OldData, Operation, Profile, Progress, migrate};
use baoctl_checks::context::{CheckGroup, DataOrigin};
use baoctl_core::journal::State;

pub(super) struct Plain;

impl Operation for Plain {
    fn profile(&self) -> &'static Profile {
        &Profile {
            purpose: "moves no data",
            command: &migrate::COMMAND,
            marker: None,
            origin: DataOrigin::Server,
            checks: &[CheckGroup::Server],
            consent: None,
            starts_raft: None,
            old_data: OldData::Kept,
        }
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        run.describe_no_change()
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "the server stays on its storage, with all its data"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the server is on its storage as before"
    }
}

//! `baoctl backup --schedule`: the platform gets a job that saves snapshots, or loses it.

use super::{Command, Operation, Profile, Progress, RunKind};
use baoctl_core::journal::State;

pub(super) const COMMAND: Command = Command {
    runbook: "schedule-backups",
    ..Command::of_request(RunKind::Schedule, "backup")
};

const UNCHANGED: &str = "the members and their snapshots are as before";

pub(super) struct ScheduleBackups;

impl Operation for ScheduleBackups {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                checks: &[],
                ..Profile::of_request("schedules backups", &COMMAND)
            }
        }
    }

    fn describe_changes(&self, _: &Progress<'_>) -> &'static str {
        "only the job that saves snapshots, and its login"
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        UNCHANGED
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        UNCHANGED
    }
}

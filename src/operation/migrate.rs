//! `baoctl migrate-raft`: a server, running or stopped, moves to Raft in its release.

use super::{Command, OldData, Operation, Profile, Progress, RunKind, Service, source};
use crate::context::{CheckGroup, DataOrigin};
use crate::journal::State;

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Migrate,
    name: "migrate-raft",
    arguments: "",
    runbook: "migrate-raft",
    checked_by: Some("migrate-raft"),
    on_host: None,
};

pub(super) struct Migrate;

impl Operation for Migrate {
    fn profile(&self) -> &'static Profile {
        &Profile {
            purpose: "moves the data of a server",
            command: &COMMAND,
            marker: Some("seal-source"),
            origin: DataOrigin::Server,
            checks: &[
                CheckGroup::Platform,
                CheckGroup::Repository,
                CheckGroup::Source,
            ],
            consent: Some("seal-source"),
            starts_raft: Some("switch-to-raft"),
            old_data: OldData::Replaced,
        }
    }

    fn service_before(&self, state: &State) -> Service {
        source::service_before(state)
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        source::service(run, source::service_before(run.state))
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        source::describe_changes(run, source::MOVED)
    }

    fn announce_rollback(&self, state: &State, loses_writes: bool) -> &'static str {
        source::announce_rollback(state, loses_writes)
    }

    fn describe_rollback(&self, state: &State) -> &'static str {
        source::describe_rollback(state)
    }

    fn list_leftovers(&self, state: &State) -> Vec<String> {
        [source::describe_old_data(state)]
            .into_iter()
            .chain(super::request::suggest_next(state))
            .collect()
    }

    fn lasting_task(&self, _: &State) -> Option<&'static str> {
        None
    }
}

/// Returns a built-in runbook with a shorter outage than the named one.
pub(crate) fn faster_runbook(name: &str) -> Option<&'static str> {
    (name == COMMAND.runbook).then_some("migrate-raft-direct")
}

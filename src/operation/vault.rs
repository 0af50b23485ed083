//! `baoctl migrate-vault`: a HashiCorp Vault moves to an empty release beside it.

use super::{Command, OldData, Operation, Profile, Progress, RunKind, Service, source};
use crate::action::STOP_SOURCE;
use crate::context::{CheckGroup, DataOrigin, Source, fact};
use crate::journal::State;
use crate::model::StorageKind;

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Vault,
    name: "migrate-vault",
    arguments: " --vault RELEASE",
    runbook: "migrate-vault",
    checked_by: Some("migrate-vault"),
    on_host: None,
};

pub(super) struct Vault;

impl Operation for Vault {
    fn profile(&self) -> &'static Profile {
        &Profile {
            purpose: "moves the data of a HashiCorp Vault",
            command: &COMMAND,
            marker: Some(STOP_SOURCE),
            origin: DataOrigin::OtherRelease,
            checks: &[
                CheckGroup::Platform,
                CheckGroup::Repository,
                CheckGroup::OtherRelease,
            ],
            consent: Some("seal-source"),
            starts_raft: Some("switch-to-raft"),
            old_data: OldData::Replaced,
        }
    }

    fn service_before(&self, _: &State) -> Service {
        Service::OtherRelease
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        source::service(run, Service::OtherRelease)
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
        let stopped = "the old Vault, stopped, with its data: `baoctl rollback` starts it again. \
                       Uninstall its release when you need no rollback";
        let all = [stopped].into_iter().chain(self.lasting_task(state));
        all.map(str::to_owned).collect()
    }

    fn lasting_task(&self, state: &State) -> Option<&'static str> {
        // No lock keeps a source on Raft from starting.
        (fact::<Source>(state)?.storage == StorageKind::Raft).then_some(
            "to do: keep the old Vault at 0 replicas, in Git too, until you uninstall it: if it \
             starts, it revokes leases that the new cluster uses",
        )
    }
}

//! `baoctl migrate-vault`: a HashiCorp Vault moves to an empty release beside it.

use super::source::{self, SourceOperation};
use super::{Command, Profile, RunKind, Service, migrate};
use baoctl_checks::context::{CheckGroup, DataOrigin, ExternalStorage, Source, fact};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;
use baoctl_core::model::StorageKind;

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Vault,
    name: "migrate-vault",
    runbook: "migrate-vault",
    checked_by: Some("migrate-vault"),
    on_host: None,
};

pub(super) const VAULT: SourceOperation = SourceOperation {
    profile: &Profile {
        purpose: "moves the data of a HashiCorp Vault",
        command: &COMMAND,
        marker: Some(COMMAND.kind.marker()),
        origin: DataOrigin::OtherRelease,
        checks: &[
            CheckGroup::Platform,
            CheckGroup::Repository,
            CheckGroup::OtherRelease,
        ],
        ..migrate::PROFILE
    },
    service_before: |_| Service::OtherRelease,
    served: source::MOVED,
    list_leftovers,
    lasting_task,
};

fn list_leftovers(state: &State) -> Vec<Remark> {
    let stopped = "the old server, stopped, with its data: `baoctl rollback` starts it again. \
                   Uninstall its release when you need no rollback";
    let all = [stopped.into()].into_iter().chain(lasting_task(state));
    let external = fact::<ExternalStorage>(state).map(|it| it.describe_leftover(state));
    all.chain(external.map(Remark::from)).collect()
}

fn lasting_task(state: &State) -> Option<Remark> {
    // No lock keeps a source on Raft from starting.
    (fact::<Source>(state)?.storage == StorageKind::Raft).then_some(Remark::task(
        "keep the old Vault at 0 replicas, in Git too, until you uninstall it: if it \
         starts, it revokes leases that the new cluster uses. Its chart may ignore a value of 0: \
         see `baoctl docs vault`",
    ))
}

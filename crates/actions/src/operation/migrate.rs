//! `baoctl migrate-raft`: a server, running or stopped, moves to Raft in its release.

use super::source::{self, SourceOperation};
use super::{Command, OldData, Profile, RunKind};
use baoctl_checks::context::{AutoSeal, CheckGroup, DataOrigin, ExternalStorage, OfflineRun, fact};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Migrate,
    name: "migrate-raft",
    runbook: "migrate-raft",
    checked_by: Some("migrate-raft"),
    on_host: None,
};

pub(super) const PROFILE: Profile = Profile {
    purpose: "moves the data of a server",
    command: &COMMAND,
    marker: Some(COMMAND.kind.marker()),
    origin: DataOrigin::Server,
    checks: &[
        CheckGroup::Platform,
        CheckGroup::Repository,
        CheckGroup::Source,
    ],
    consent: Some("seal-source"),
    starts_raft: Some("switch-to-raft"),
    old_data: OldData::Replaced,
};

pub(super) const MIGRATE: SourceOperation = SourceOperation {
    profile: &PROFILE,
    service_before: source::service_before,
    served: source::MOVED,
    list_leftovers,
    lasting_task: |_| None,
};

fn list_leftovers(state: &State) -> Vec<Remark> {
    let external = fact::<ExternalStorage>(state).map(|it| it.describe_leftover(state));
    let mut leftovers = vec![
        external
            .unwrap_or_else(|| source::describe_old_data(state))
            .into(),
    ];
    // On Raft an election follows the unseal.
    let wait = "an unseal script must wait for 200 from sys/health before it writes";
    leftovers.extend(fact::<AutoSeal>(state).is_none().then(|| wait.into()));
    // Those commands need the running server.
    let is_offline = fact::<OfflineRun>(state).is_some();
    leftovers.extend(super::request::suggest_next(state).filter(|_| !is_offline));
    leftovers
}

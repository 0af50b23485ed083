//! `baoctl reseed`: an empty cluster with new keys replaces a server.

use super::source::{self, SourceOperation};
use super::{Command, OldData, Profile, RunKind, migrate};
use baoctl_checks::context::{STORE_KEYS, Source, fact};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Reseed,
    name: "reseed",
    runbook: "reseed",
    checked_by: Some("migrate-raft"),
    on_host: Some("the same command with --context NAME --namespace NAME"),
};

pub(super) const RESEED: SourceOperation = SourceOperation {
    profile: &Profile {
        purpose: "starts an empty cluster with new keys",
        command: &COMMAND,
        marker: Some(COMMAND.kind.marker()),
        old_data: OldData::Abandoned,
        ..migrate::PROFILE
    },
    service_before: source::service_before,
    served: "the new cluster serves the data that your Jobs have written so far; the old \
             data and the old keys are unchanged",
    list_leftovers,
    lasting_task: |_| None,
};

fn list_leftovers(state: &State) -> Vec<Remark> {
    let to_do = Remark::task(
        "write the new keys to the source of the unseal Secret (Git, SOPS, an \
                 operator that syncs it) before you resume that source: it would restore the \
                 old ones",
    );
    let keys = "the old keys, which alone open the old data, and a copy of the new ones, in \
                Secrets of the run until `baoctl cleanup` removes them";
    vec![to_do, keys.into(), source::describe_old_data(state).into()]
}

/// True for the id of the cluster that a run makes: that of the old data, or any with new keys.
pub fn is_cluster_of_run(state: &State, id: Option<&String>) -> bool {
    let old = fact::<Source>(state).map(|source| source.cluster_id);
    state.count_intents(STORE_KEYS) > 0 || id == old.as_ref()
}

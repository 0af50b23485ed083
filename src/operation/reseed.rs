//! `baoctl reseed`: an empty cluster with new keys replaces a server.

use super::{Command, OldData, Operation, Profile, Progress, RunKind, Service, source};
use crate::context::{CheckGroup, DataOrigin, STORE_KEYS, Source, fact};
use crate::journal::State;

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Reseed,
    name: "reseed",
    arguments: "",
    runbook: "reseed",
    checked_by: Some("migrate-raft"),
    on_host: Some("the same command with --context NAME --namespace NAME"),
};

pub(super) struct Reseed;

impl Operation for Reseed {
    fn profile(&self) -> &'static Profile {
        &Profile {
            purpose: "starts an empty cluster with new keys",
            command: &COMMAND,
            marker: Some(STORE_KEYS),
            origin: DataOrigin::Server,
            checks: &[
                CheckGroup::Platform,
                CheckGroup::Repository,
                CheckGroup::Source,
            ],
            consent: Some("seal-source"),
            starts_raft: Some("switch-to-raft"),
            old_data: OldData::Abandoned,
        }
    }

    fn service_before(&self, state: &State) -> Service {
        source::service_before(state)
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        source::service(run, source::service_before(run.state))
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        let served = "the new cluster serves the data that your Jobs have written so far; the old \
                      data and the old keys are unchanged";
        source::describe_changes(run, served)
    }

    fn announce_rollback(&self, state: &State, loses_writes: bool) -> &'static str {
        source::announce_rollback(state, loses_writes)
    }

    fn describe_rollback(&self, state: &State) -> &'static str {
        source::describe_rollback(state)
    }

    fn list_leftovers(&self, state: &State) -> Vec<String> {
        let to_do = "to do: write the new keys to the source of the unseal Secret (Git, SOPS, an \
                     operator that syncs it) before you resume that source: it would restore the \
                     old ones";
        let keys = "the old keys, which alone open the old data, and a copy of the new ones, in \
                    Secrets of the run until `baoctl cleanup` removes them";
        vec![to_do.into(), keys.into(), source::describe_old_data(state)]
    }

    fn lasting_task(&self, _: &State) -> Option<&'static str> {
        None
    }
}

/// True for the id of the cluster that a run makes: that of the old data, or any with new keys.
pub(crate) fn is_cluster_of_run(state: &State, id: Option<&String>) -> bool {
    let old = fact::<Source>(state).map(|source| source.cluster_id);
    state.count_intents(STORE_KEYS) > 0 || id == old.as_ref()
}

//! `baoctl scale`: a cluster gets more members, and serves all the time.

use super::{Command, OldData, Operation, Profile, Progress, RunKind, Service};
use baoctl_checks::context::{ADD_MEMBERS, CheckGroup, DataOrigin, Source, fact};
use baoctl_core::journal::{Phase, State};

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Scale,
    name: "scale",
    runbook: "scale",
    checked_by: Some("migrate-raft"),
    on_host: Some(
        "baoctl migrate-raft --host MACHINE,MACHINE,MACHINE --keys-file FILE    # a voter on each",
    ),
};

pub(super) struct Scale;

impl Operation for Scale {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                purpose: "adds members to a cluster",
                command: &COMMAND,
                marker: Some(COMMAND.kind.marker()),
                origin: DataOrigin::Cluster,
                checks: &[
                    CheckGroup::PlatformWithKey,
                    CheckGroup::Repository,
                    CheckGroup::NewMembers,
                ],
                consent: None,
                starts_raft: Some(ADD_MEMBERS),
                old_data: OldData::Kept,
            }
        }
    }

    fn service_before(&self, state: &State) -> Service {
        // It served when it was checked.
        fact::<Source>(state).map_or(Service::None, |_| Service::Raft)
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        if run.state.phase() == Phase::RolledBack {
            "all changes are rolled back: the cluster has its former members and all its data"
        } else if run.state.ended_at().is_some() {
            "the cluster serves its data with all its members"
        } else if run.state.count_intents(ADD_MEMBERS) > 0 {
            "the cluster serves its data as before; new members may have joined it"
        } else {
            "the cluster serves its data as before, with its former members"
        }
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "the new members leave the cluster, which keeps all its data. If one of them leads, \
         clients wait some seconds for another leader"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the former members serve, with all data"
    }
}

//! `baoctl join`: an empty server becomes a member of a cluster on other machines.

use super::{Command, OldData, Operation, Profile, Progress, RunKind, Service};
use baoctl_checks::context::{CheckGroup, DataOrigin, JOIN_CLUSTER};
use baoctl_core::journal::{Phase, State};

pub(super) const COMMAND: Command = Command {
    runbook: "join-host",
    ..Command::of_request(RunKind::Join, "join")
};

pub(super) struct Join;

impl Operation for Join {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                purpose: "lets a server join a cluster",
                command: &COMMAND,
                marker: Some(COMMAND.kind.marker()),
                origin: DataOrigin::Cluster,
                checks: &[CheckGroup::Platform, CheckGroup::JoiningServer],
                consent: None,
                starts_raft: Some(JOIN_CLUSTER),
                old_data: OldData::Absent,
            }
        }
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        if run.is_cluster_open(false) {
            Service::Raft
        } else {
            Service::None
        }
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        if !run.has_changes() {
            run.describe_no_change()
        } else if run.state.phase() == Phase::RolledBack {
            "all changes are rolled back: this server is as before, and the cluster serves without it"
        } else if run.state.ended_at().is_some() {
            "this server is a voter of the cluster"
        } else {
            "the cluster serves clients; this server may be a member of it"
        }
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "the cluster serves as before, with one voter less"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "this server is as before, and the cluster serves without it"
    }
}

//! `baoctl restore --overwrite`: a snapshot replaces the data of a cluster on Raft.

use super::repair::{FILES_ASIDE, Repair};
use super::restore::Restore;
use super::{Command, Operation, Profile, Progress, RunKind, Service};
use baoctl_checks::context::{CheckGroup, GIVE_UP_DATA, OverwritePlan, SAVE_LAST_WRITES, fact};
use baoctl_core::journal::{Phase, State};
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command {
    runbook: "restore-over",
    ..Command::of_request(RunKind::Overwrite, "restore")
};

pub(super) struct Overwrite;

impl Operation for Overwrite {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                checks: &[CheckGroup::Overwrite],
                consent: Some(GIVE_UP_DATA),
                ..Profile::of_request("overwrites the data of a cluster", &COMMAND)
            }
        }
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        if run.state.is_rolling_back() {
            return Service::AnyMember;
        }
        Repair.service(run)
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        if run.state.phase() == Phase::RolledBack {
            self.describe_rollback(run.state)
        } else if self.service(run) == Service::Raft {
            "the members serve the data of the snapshot"
        } else if run.state.count_intents(SAVE_LAST_WRITES) == 0 {
            "no member was stopped, and no store replaced"
        } else {
            "members may be stopped or empty; each keeps its Raft files from before the restore"
        }
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "the members stop, and start again with their data from before the restore"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the members have their data from before the restore"
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        let repeat = Remark::task(
            "repeat the revocations since the snapshot, and test credentials that the server has rotated since",
        );
        let has_other_keys = fact::<OverwritePlan>(state).is_some_and(|it| !it.keeps_keys);
        let rotate = Remark::task(
            "only the keys of the snapshot work now. If they were retired, replace them with `baoctl rotate-keys`",
        );
        [
            Vec::from_iter(has_other_keys.then(|| rotate.clone())),
            vec![repeat.clone()],
            Restore.list_leftovers(state),
            vec![Remark::from(FILES_ASIDE)],
        ]
        .concat()
    }
}

//! `baoctl repair`: broken members join again, if need be after a recovery of the quorum.

use super::{Command, Operation, Profile, Progress, RunKind, Service};
use crate::context::{Achievement, CheckGroup, ChosenStore, EXAMINE_MEMBERS, MemberStore, fact};
use crate::journal::State;

pub(super) const COMMAND: Command = Command::of_request(RunKind::Repair, "repair");

pub(super) struct Repair;

impl Operation for Repair {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                checks: &[CheckGroup::Server],
                consent: Some("save-stores"),
                ..Profile::of_request("repairs a cluster", &COMMAND, EXAMINE_MEMBERS)
            }
        }
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        fact::<Achievement>(run.state).map_or(Service::None, |_| Service::Raft)
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        if self.service(run) == Service::Raft {
            "the members are voters of one cluster"
        } else if run.state.count_intents("save-stores") == 0 {
            "no member was stopped, and no store replaced"
        } else if run.state.ended_at().is_some() {
            self.describe_rollback(run.state)
        } else {
            "members may be stopped or empty; no Raft file is removed"
        }
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "no write is lost: the old stores return only if the repaired cluster has never served"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the repair has ended, and lost no write; `baoctl check` says who serves"
    }

    fn list_leftovers(&self, state: &State) -> Vec<String> {
        let Some(ChosenStore(chosen)) = fact(state) else {
            return Vec::new();
        };
        let loss = chosen.map(|MemberStore { member, index, file, .. }| {
            format!(
                "to do: repeat the last writes and revocations if they are missing: the cluster continues from Raft index \
                 {index} of {member}, saved as {file}"
            )
        });
        let aside = "Raft files that were moved aside on their volumes, until `baoctl cleanup` removes them";
        loss.into_iter().chain([aside.to_owned()]).collect()
    }
}

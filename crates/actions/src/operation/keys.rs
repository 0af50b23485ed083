//! `baoctl rotate-keys`: a cluster on Raft gets new unseal or recovery keys.

use super::{Command, Operation, Profile, Progress, RunKind, Service, request};
use baoctl_checks::context::{Achievement, AutoSeal, RetiredShares, fact};
use baoctl_core::journal::{Phase, State};
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command::of_request(RunKind::RotateKeys, "rotate-keys");

pub(super) struct RotateKeys;

impl Operation for RotateKeys {
    fn profile(&self) -> &'static Profile {
        const { &Profile::of_request("replaces the keys of a cluster", &COMMAND) }
    }

    fn service_before(&self, state: &State) -> Service {
        request::service(state)
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        let state = run.state;
        if state.phase() == Phase::RolledBack {
            "all changes are rolled back"
        } else if state.count_intents("make-keys") == 0 {
            "no member was changed"
        } else if fact::<Achievement>(state).is_some() {
            "the new shares are in force"
        } else if state.count_intents("activate-keys") > 0 {
            "the new shares may be in force: keep both them and the old ones"
        } else {
            "the old shares are still the valid ones"
        }
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "the old shares stay the valid ones, and the unused new ones are removed"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the old shares are the valid ones"
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        let mut leftovers = request::list_leftovers(state);
        leftovers.extend(fact::<RetiredShares>(state).map(|it| {
            let file = it.0.display();
            format!("the old shares, which were only in the unseal Secret: {file}").into()
        }));
        leftovers.extend(self.lasting_task(state));
        leftovers
    }

    fn lasting_task(&self, state: &State) -> Option<Remark> {
        Some(match fact::<AutoSeal>(state) {
            Some(_) => Remark::task(
                "hand out the new shares. Keep the old ones: a cluster that is restored from an older snapshot has them as its recovery keys",
            ),
            None => Remark::task(
                "hand out the new shares. Keep the old shares while you keep older snapshots, which need them",
            ),
        })
    }
}

//! `baoctl upgrade`: a cluster on Raft gets a newer version, one member at a time.

use super::{Command, Operation, Profile, Progress, RunKind, Service, request};
use baoctl_checks::context::{Achievement, ReturnPoint, fact};
use baoctl_core::journal::{Phase, State};
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command::of_request(RunKind::Upgrade, "upgrade");

pub(super) struct Upgrade;

impl Operation for Upgrade {
    fn profile(&self) -> &'static Profile {
        const { &Profile::of_request("upgrades a cluster", &COMMAND) }
    }

    fn service_before(&self, state: &State) -> Service {
        request::service(state)
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        let state = run.state;
        if state.phase() == Phase::RolledBack {
            "all changes are rolled back"
        } else if state.count_intents("set-version") == 0 {
            "no member was changed"
        } else if state.is_rolling_back() {
            "the rollback is not complete: members may run either version"
        } else if fact::<Achievement>(state).is_some() {
            "the members run the new version"
        } else {
            "members may run either version; once the new one has led, only the snapshot leads back"
        }
    }

    fn announce_rollback(&self, _: &State, loses_writes: bool) -> &'static str {
        if loses_writes {
            "all members stop, and start the old version on the snapshot. Their Raft files are moved aside, not removed"
        } else {
            "the upgraded members restart on the old version, one at a time, and nothing is lost"
        }
    }

    fn describe_rollback(&self, state: &State) -> &'static str {
        if state.count_intents("set-version") == 0 {
            "the run has changed no member"
        } else if state.lost_writes().is_some() {
            "the old version serves the data of the snapshot from before the upgrade"
        } else {
            "the old version serves, with all data"
        }
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        let mut leftovers = request::list_leftovers(state);
        leftovers.extend(fact::<ReturnPoint>(state).map(|it| {
            // The list of the run's copies has their directory, which a later run changes.
            let name = it.0.path.file_name().unwrap_or_default().display();
            format!("the snapshot that a rollback restores: {name}").into()
        }));
        leftovers
    }
}

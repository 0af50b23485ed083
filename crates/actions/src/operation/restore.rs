//! `baoctl restore`: empty members get the data of a snapshot. There is no old data to return to.

use super::{Command, OldData, Operation, Profile, Progress, RunKind, Service};
use crate::action::stash_unseal_key::EMPTY_SECRET;
use baoctl_checks::context::{CheckGroup, CheckedContents, DataOrigin, EndedToken, fact};
use baoctl_core::journal::{Phase, State};
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command {
    kind: RunKind::Restore,
    name: "restore",
    runbook: "restore-direct",
    checked_by: Some("restore-direct"),
    on_host: None,
};

pub(super) struct Restore;

impl Operation for Restore {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                purpose: "restores a snapshot",
                command: &COMMAND,
                marker: Some(COMMAND.kind.marker()),
                origin: DataOrigin::Snapshot,
                checks: &[
                    CheckGroup::Platform,
                    CheckGroup::Repository,
                    CheckGroup::Snapshot,
                ],
                consent: Some("prepare-snapshot"),
                starts_raft: Some("switch-to-raft"),
                old_data: OldData::Replaced,
            }
        }
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        if run.is_cluster_open(true) {
            Service::Raft
        } else {
            Service::None
        }
    }

    fn describe_changes(&self, run: &Progress<'_>) -> &'static str {
        if run.state.phase() == Phase::RolledBack {
            "all changes are rolled back: no member has data, as before"
        } else if run.is_cluster_open(true) {
            "the members serve the data of the snapshot, and clients may use it"
        } else if run.has_changed_target() {
            "the members serve no clients yet; the snapshot and the old keys are unchanged"
        } else if run.has_changes() {
            "no member was changed; the run made only its own files and its scratch node"
        } else {
            "no member was changed; the run has a journal"
        }
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        let mut tasks = fact::<CheckedContents>(state)
            .unwrap_or_default()
            .list_tasks();
        tasks.extend(super::repair::list_given_up_files(state));
        tasks.extend(fact::<EndedToken>(state).map(|it| it.0));
        let mut stashes = state.results_of("stash-unseal-key");
        if stashes.any(|it| it.summary.text == EMPTY_SECRET) {
            tasks.push(Remark::task(
                "write the snapshot's shares into the unseal Secret, one per line in the field `unseal-key`. That field \
                 is empty, so a member that restarts stays sealed",
            ));
        }
        tasks
    }

    fn announce_rollback(&self, _: &State, _: bool) -> &'static str {
        "no member has data, as before the run; the snapshot is unchanged"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "no member holds any data, as before"
    }
}

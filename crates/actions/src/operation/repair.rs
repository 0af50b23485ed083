//! `baoctl repair`: broken members join again, if need be after a recovery of the quorum.

use super::{Command, Operation, Profile, Progress, RunKind, Service};
use baoctl_checks::context::{
    Achievement, CheckGroup, ChosenStore, Diagnosis, EndedToken, GivenUpFiles, RunInputs,
    describe_damage, fact,
};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;

pub(super) const COMMAND: Command = Command::of_request(RunKind::Repair, "repair");

/// The leftover of each run that replaces the stores of members.
pub const FILES_ASIDE: &str =
    "Raft files that were moved aside on their volumes, until `baoctl cleanup` removes them";

pub(super) struct Repair;

impl Operation for Repair {
    fn profile(&self) -> &'static Profile {
        const {
            &Profile {
                checks: &[CheckGroup::Repair],
                consent: Some("save-stores"),
                ..Profile::of_request("repairs a cluster", &COMMAND)
            }
        }
    }

    fn service(&self, run: &Progress<'_>) -> Service {
        fact::<Achievement>(run.state).map_or(Service::AnyMember, |_| Service::Raft)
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
        "the old stores return only if the repaired cluster has never served, so that cluster's writes stay"
    }

    fn describe_rollback(&self, _: &State) -> &'static str {
        "the repair has ended, and a cluster that has served keeps its stores; `baoctl check` shows which members serve"
    }

    fn list_leftovers(&self, state: &State) -> Vec<Remark> {
        let found: Diagnosis = fact(state).unwrap_or_default();
        let mut lines = Vec::from_iter(found.task.map(Remark::task));
        lines.extend(RunInputs::of_run(state).history.waiting.map(|it| {
            let untested = it.new_seal.map_or(
                "",
                |_| ". The members are not compared, because their seals may differ",
            );
            Remark::task(format!(
                "end the run of `{}` that has waited: `baoctl {}`{untested}",
                it.name, it.next
            ))
        }));
        let Some(ChosenStore(chosen)) = fact(state) else {
            return lines;
        };
        if let Some(store) = chosen {
            let (name, index, file, damaged) = (
                store.name(),
                store.index,
                &store.file,
                &store.details.damaged,
            );
            lines.extend((!found.rewrites_leader).then(|| Remark::task(format!("repeat the last writes and revocations if they are missing: the cluster continues from Raft index \
                 {index} of {name}, saved as {file}"
            ))));
            lines.extend((!damaged.is_empty()).then(|| {
                Remark::task(format!(
                    "write again what {name} has lost: {}",
                    describe_damage(damaged)
                ))
            }));
        }
        lines.extend(fact::<EndedToken>(state).map(|it| it.0));
        lines.extend(list_given_up_files(state));
        lines.push(FILES_ASIDE.into());
        lines
    }
}

/// Lists the files in which the data from before the run stays.
pub(super) fn list_given_up_files(state: &State) -> Vec<Remark> {
    let mut lines = Vec::new();
    let GivenUpFiles(files) = fact(state).unwrap_or_default();
    lines.extend(files.iter().map(|it| match it.rsplit_once('.') {
            Some((_, "snap")) => format!(
                "the replaced data stays in {it} until you remove that file; `baoctl snapshot get` reads it"
            ),
            _ => format!("the replaced Raft log stays in {it} until you remove that file"),
        }).map(Remark::from));
    lines
}

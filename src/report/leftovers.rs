//! The leftovers and manual steps of a run that has ended.

use std::path::Path;

use itertools::Itertools;

use baoctl_actions::action::cleanup::COPIES;
use baoctl_actions::action::last_writes::last_export;
use baoctl_actions::action::{OUTPUT_DIRECTORY, RETURN_POINT, RETURN_REPOSITORY};
use baoctl_actions::operation;
use baoctl_actions::runbook::{Loaded, ManualStep, Step};
use baoctl_checks::context::{
    AutoSeal, BackupJobs, FollowedSchedule, InRepository, KeptSnapshot, LostData, ReleaseGuard,
    RunInputs, SavedValues, SnapshotJobs, Source, StoppedCluster, SuspendedReconcilers,
    SyncedClients, TestedAddresses, UnchangedValues, UnkeptRevision, VerifiedBackups, VerifiedKeys,
    fact,
};
use baoctl_core::event::RolledBack;
use baoctl_core::journal::{RETURN_TO_SOURCE, State};
use baoctl_core::model::Remark;
use baoctl_core::model::{ActionStatus, Mode, quote};
use baoctl_platform::PreviousRelease;

/// Describes the end of a cleanup.
pub fn describe_cleanup(state: &State) -> String {
    let end = if state.is_rolling_back() {
        ""
    } else {
        "; a rollback is no longer possible"
    };
    format!("the leftovers of the run are removed{end}")
}

/// Describes the end of a rollback, and what the servers contradict in the journal.
pub fn describe_rollback(
    state: &State,
    journal: &Path,
    contradiction: Option<String>,
) -> RolledBack {
    let now = operation::of_run(state).describe_rollback(state);
    let unserved = fact::<TestedAddresses>(state).and_then(|it| it.join_names(false));
    let unserved = unserved.map(|it| format!("but these addresses did not pass their test: {it}"));
    let contradiction = contradiction.or(unserved);
    RolledBack {
        now: contradiction.map_or_else(|| now.to_owned(), |it| format!("{now}, {it}")),
        why: state.rollback_reason().to_owned(),
        outage_seconds: state.outage_seconds(),
        outage_at_least: state.outage_at_least(),
        leftovers: list_leftovers(state, journal),
    }
}

/// Lists leftovers and manual steps, a sentence each, the most urgent first.
pub(super) fn list_leftovers(state: &State, journal: &Path) -> Vec<Remark> {
    let Some(header) = state.header() else {
        return Vec::new();
    };
    let directory = journal.parent().unwrap_or(Path::new("."));
    let names = COPIES.into_iter().chain([RETURN_POINT]);
    let copies = names.filter(|it| directory.join(it).is_file()).join(", ");
    if header.mode == Mode::Rehearsal && copies.is_empty() {
        // It removes its servers with their data.
        return Vec::new();
    }
    let mut leftovers = list_tasks_of_undos(state);
    // These may be the cure for an address that fails, so they stay before it.
    let undone = if state.is_rolling_back() {
        leftovers.len()
    } else {
        0
    };
    let operation = operation::of_run(state);
    // No server ran on Raft before the release was switched to it. Lost writes are in such files.
    let starts_raft = operation.profile().starts_raft;
    let has_files_aside =
        starts_raft.is_some_and(|it| state.count_intents(it) > 0) || state.lost_writes().is_some();
    if !state.is_cleaning_up() && !state.is_rolling_back() {
        leftovers = list_migration_leftovers(state, &header.target.platform);
        leftovers.extend(operation.list_leftovers(state));
        leftovers.extend(
            fact::<FollowedSchedule>(state)
                .map(|it| it.0)
                .filter(Remark::is_task),
        );
    } else if !state.is_cleaning_up() && has_files_aside {
        leftovers.push(operation::FILES_ASIDE.into());
    } else if !state.is_rolling_back() {
        leftovers.extend(operation.lasting_task(state));
    }
    if let Some(verified) = fact::<VerifiedKeys>(state).filter(|_| !state.is_rolling_back()) {
        leftovers.splice(..0, verified.tasks);
    }
    let is_unaudited = fact::<Source>(state).is_some_and(|it| it.without_audit);
    if is_unaudited && RunInputs::of_run(state).loses_audit && !state.is_rolling_back() {
        let task = "nothing is audited any more: add an `audit` stanza, and restart each member";
        leftovers.insert(0, Remark::task(task));
    }
    if let Some(tested) = fact::<TestedAddresses>(state).filter(|_| !state.is_cleaning_up()) {
        let problems = tested.list_problems();
        leftovers.splice(
            undone..undone,
            problems.map(|(_, it)| Remark::task(format!("{} ({})", it.message, it.hint))),
        );
    }
    let export = state.lost_writes().and_then(|it| it.export.as_deref());
    if let Some(last) = export.map(last_export).filter(|it| it.is_file()) {
        let last = last.display();
        let task = Remark::task(format!(
            "read the lost writes from {last}, which has more than the export"
        ));
        leftovers.insert(0, task);
    }
    leftovers
        .extend(export.map(|it| format!("what clients wrote since, in {}", it.display()).into()));
    leftovers.extend(fact::<KeptSnapshot>(state).map(|it| it.0.into()));
    if !copies.is_empty() {
        let directory = directory.display();
        leftovers.push(Remark::kept(format!(
            "encrypted copies of the data in {directory}: {copies}"
        )));
    }
    let output = directory.join(OUTPUT_DIRECTORY);
    if output.is_dir() {
        leftovers.push(
            format!(
                "output of the runbook's programs, which may hold secrets, in {}",
                output.display()
            )
            .into(),
        );
    }
    if header.target.platform == "kubernetes" && !state.is_cleaning_up() {
        let lock = "Lease and journal copy in the namespace, until `baoctl cleanup` removes them";
        leftovers.push(Remark::kept(lock));
        let values = "values that you saved after the run are outdated: do not deploy them";
        leftovers.extend(state.lost_writes().map(|_| values.into()));
    }
    leftovers
}

/// Lists the tasks that a rollback has left, but for those that `land` has done since.
fn list_tasks_of_undos(state: &State) -> Vec<Remark> {
    let undos = state.undo_summaries();
    let has_landed = undos.iter().any(|it| it.0 == RETURN_TO_SOURCE);
    let of_git = ["suspend-automation", RETURN_REPOSITORY];
    let open = undos
        .iter()
        .filter(|it| !has_landed || !of_git.contains(&&*it.0));
    // Git is undone last, and its task comes before those that need the merge.
    let summaries = open.rev().map(|it| it.1.clone());
    summaries.filter(Remark::is_task).unique().collect()
}

/// Returns the result of the run's commit to Git, if it had a repository.
pub(super) fn find_commit(state: &State) -> Option<&str> {
    let mut results = state.results_of("write-repository");
    let result = results.find(|it| it.status != ActionStatus::NotApplicable)?;
    Some(&result.summary.text)
}

/// Returns the task of a run whose source took writes that the new cluster lacks.
pub(super) fn find_missed_writes(state: &State) -> Option<Remark> {
    let readers = ["replace-source", "archive-sealed-data"].into_iter();
    let mut summaries = readers
        .flat_map(|it| state.results_of(it))
        .map(|it| &it.summary);
    summaries.find(|it| it.is_task()).cloned()
}

/// Lists what the operator does so that an offline server serves again.
fn list_offline_tasks(state: &State) -> Vec<Remark> {
    let previous: Option<PreviousRelease> = fact(state);
    let file = previous.as_ref().and_then(PreviousRelease::changed_file);
    let is_manual = previous.as_ref().is_some_and(PreviousRelease::is_manual);
    let start = match fact::<AutoSeal>(state) {
        Some(_) => "start the server, or restart one that still runs",
        None => "start the server, or restart one that still runs, and unseal it",
    };
    let tasks = match file {
        Some(file) if is_manual => vec![
            format!(
                "change {file}, which baoctl cannot write: `baoctl migrate-raft` prints the change again"
            ),
            format!("then {start}"),
        ],
        Some(file) => vec![
            start.to_owned(),
            format!("put the changed {file} into its source (Git, Ansible, a template)"),
        ],
        None => vec![start.to_owned()],
    };
    tasks.into_iter().map(Remark::task).collect()
}

/// Lists the leftovers and manual steps of a run that was not rolled back.
fn list_migration_leftovers(state: &State, platform: &str) -> Vec<Remark> {
    // Manual steps from before the outage are done.
    let is_after_outage = |step: &&Step| {
        let result = state.result(&step.id, 0);
        // Without an outage, those from the restore on.
        let opened = state.actions().values().filter(|it| it.serves_clients);
        let opened = || opened.filter_map(|it| Some(it.result.as_ref()?.at)).min();
        let ended = state.outage_ended_at().or_else(opened);
        result.zip(ended).is_some_and(|(it, ended)| it.at > ended)
    };
    let runbook = state.runbook().and_then(|it| Loaded::recorded(it).ok());
    let steps = runbook.iter().flat_map(|it| &it.runbook.steps);
    let manual = steps.filter(is_after_outage).flat_map(|it| &it.manual);
    let committed = find_commit(state);
    let values = fact::<SavedValues>(state).and_then(|it| it.0);
    let has_landed = state.results_of(RETURN_TO_SOURCE).next().is_some();
    let is_unchanged = fact::<UnchangedValues>(state).is_some();
    let are_values_settled = committed.is_some() || values.is_some() || has_landed || is_unchanged;
    let manual = manual
        .filter(|it| **it != ManualStep::UpdateGit || !are_values_settled)
        .filter_map(|step| step.instruction(platform))
        .map(Remark::task);
    // Writes that the new cluster lacks come first.
    let missed = find_missed_writes(state).into_iter();
    let mut leftovers: Vec<Remark> = missed.chain(manual).collect();
    leftovers.extend(values);
    leftovers.extend(
        fact::<ReleaseGuard>(state)
            .map(|it| it.0)
            .filter(Remark::is_task),
    );
    let branch = committed.filter(|_| fact::<InRepository>(state).is_none() && !has_landed);
    leftovers.extend(branch.map(|it| Remark::task(format!("the change in Git: {it}"))));
    let previous = fact(state).filter(|_| platform == "host");
    leftovers.extend(previous.as_ref().and_then(PreviousRelease::changed_file).map(|file| {
        Remark::task(format!("put the changed {file} into its source (Git, Ansible, a template): with the old file the server does not find its data. Print it with `sudo cat {}`", quote(file)))
    }));
    if platform == "offline" {
        leftovers.extend(list_offline_tasks(state));
    }
    let downgrade = fact::<Source>(state).and_then(|it| it.downgrade);
    leftovers.extend(downgrade.map(|version| {
        Remark::task(format!("the release now runs OpenBao {version}. Read `baoctl docs rescue` before you upgrade it again"))
    }));
    leftovers.extend(fact::<UnkeptRevision>(state).and_then(|it| it.0));
    let suspended: Option<SuspendedReconcilers> = fact(state).filter(|_| !has_landed);
    leftovers.extend(suspended.into_iter().flat_map(|it| it.reminders));
    if state.count_intents("back-up-volume") > 0 {
        let backup = "the backup of the volume by Velero or a VolumeSnapshot, named after the run: delete it yourself";
        leftovers.push(backup.into());
    }
    let synced: Option<SyncedClients> = fact(state);
    let problems = synced.into_iter().flat_map(|it| it.problems);
    let jobs = fact::<BackupJobs>(state).unwrap_or_default().problems;
    let snapshots = fact::<VerifiedBackups>(state).unwrap_or_default().problems;
    let backups = jobs.into_iter().chain(snapshots);
    leftovers.extend(backups.map(Remark::task));
    let has_moved = state.count_intents("switch-to-raft") > 0;
    let has_no_jobs = fact::<BackupJobs>(state).is_none() && fact::<SnapshotJobs>(state).is_none();
    if has_moved && has_no_jobs && ["kubernetes", "host"].contains(&platform) {
        let offer =
            Remark::task("unless a job saves snapshots, set one up: `baoctl backup --schedule`");
        leftovers.push(offer);
    }
    leftovers.extend(problems.map(|(client, problem)| {
        Remark::task(format!("find out why {client} is not healthy: {problem}"))
    }));
    if let Some(file) = fact::<StoppedCluster>(state).and_then(|it| it.snapshot) {
        leftovers.push(format!(
            "what the cluster held that the run stopped, in {}: `baoctl docs rescue` says how to \
             read it. Keep its keys: if the run has stashed one, `baoctl cleanup` deletes that",
            file.display()
        ).into());
    }
    leftovers.extend(fact::<LostData>(state).map(|lost| lost.describe().into()));
    leftovers
}

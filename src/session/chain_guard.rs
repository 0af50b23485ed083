//! Checks of a command against the other runs of its target. None changes anything.

use super::chain::{Chain, RefusedCommand, RollbackObstacle};
use super::next_command::continue_command;
use super::{Exit, OpenTarget, Result, RunCommand, RunOptions};
use baoctl_actions::operation::Profile;
use baoctl_checks::check;
use baoctl_checks::context::SnapshotSource;
use baoctl_core::model::{StorageKind, quote};
use baoctl_platform::{SecretName, SuspendedBy};

/// Refuses a new run that does not fit the runs before it.
pub(super) async fn check_new_run(
    target: &OpenTarget,
    chain: &Chain,
    profile: &Profile,
    options: &RunOptions,
) -> Result<()> {
    if profile.replaces_data() {
        check_not_migrated(target, chain, options.inputs.snapshot.as_ref()).await?;
    } else if !profile.keeps_release() {
        check_has_landed(target, chain, options).await?;
    }
    // A change of a cluster on Raft neither reads nor writes those Secrets.
    if profile.replaces_data() || profile.marker.is_none() {
        check_no_leftover_keys(target, chain).await?;
    }
    Ok(())
}

/// Refuses to act while another run has changes that must be finished or undone.
pub(super) fn check_others_have_ended(target: &OpenTarget, chain: &Chain) -> Result<()> {
    let own = chain.waiting.or(chain.selected().map(|it| it.id));
    let Some(run) = chain.find_unfinished().filter(|it| Some(it.id) != own) else {
        return Ok(());
    };
    let (mut location, state) = (run.journal.display().to_string(), &run.state);
    let next: &[&str] = if run.newer_copy.is_some() {
        "the cluster".clone_into(&mut location);
        &["resume --from-cluster", "status"]
    } else if state.is_cleaning_up() {
        &["cleanup", "status"]
    } else if state.is_rolling_back() {
        &["rollback", "status"]
    } else if run.is_spent_repair() {
        &[
            "resume",
            "rollback    # if a member has broken since; it keeps all stores",
            "status",
        ]
    } else {
        &["resume", "rollback", "status"]
    };
    let why = format!(
        "an unfinished run of `{}` has its journal in {location}; a second run could destroy data",
        run.runbook()
    );
    Err(target.error_of(run, why, next))
}

/// Refuses a command on the selected run that later runs rule out.
pub(super) fn check_selected(
    target: &OpenTarget,
    chain: &Chain,
    command: &RunCommand,
) -> Result<()> {
    let Some(run) = chain.selected() else {
        return Ok(());
    };
    let refuse = |why: String| Err(target.error(Exit::Preflight, why, &["history"]));
    if let (RunCommand::RollBack(_), Some((refused, earlier))) =
        (command, chain.find_refused_command())
    {
        let why = RefusedCommand::explain(&refused, earlier);
        // A script that follows the first hint must not undo that run.
        let named = format!("rollback {}    # only if you mean that run", earlier.id);
        let error = target.error(Exit::Preflight, why, &["history"]);
        return Err(error.hint(target.flags.command(&named)));
    }
    if let Some(why) = run.explain_no_rollback().filter(|_| run.is_closed()) {
        let by_disks = run
            .overtaken
            .map(|_| "migrate-raft    # goes by what the volume holds");
        let next = Vec::from_iter(by_disks.into_iter().chain(["history"]));
        let why = format!("no command can act on {run}: {why}");
        return Err(target.error(Exit::Preflight, why, &next));
    }
    if !chain.runs.iter().any(|it| it.is_newest) {
        let journal = chain.journal.display();
        return refuse(format!(
            "the newest run's journal is not {journal}: name it with --journal"
        ));
    }
    check_others_have_ended(target, chain)?;
    // Only --keep-writes reopens a run that finished ones follow, unless they are restarts.
    let is_followed = matches!(command, RunCommand::RollBack(_))
        && chain.list_finished_after(run.id).next().is_some();
    let obstacle = chain.find_later_obstacle(run, chain.keep.is_some());
    match (command, obstacle) {
        (RunCommand::CleanUp { .. }, _) | (_, None) => Ok(()),
        _ if !is_followed && (!run.has_ended() || run.state.is_rolling_back()) => Ok(()),
        (RunCommand::RollBack(_), Some(RollbackObstacle::Final(why))) => {
            let can_keep = chain.find_later_obstacle(run, true).is_none();
            let next = &["rollback --keep-writes", "history"][usize::from(!can_keep)..];
            Err(target.error_of(run, format!("cannot roll back {run}: {why}"), next))
        }
        (RunCommand::RollBack(_), Some(RollbackObstacle::LaterRun(later))) => {
            let why = format!("{later} follows {run}: roll that back first");
            if chain.keep.is_some() && later.profile.loses_writes() {
                return refuse(format!(
                    "{why}. That can lose writes: it has no --keep-writes"
                ));
            }
            let next = ["rollback", "rollback --dry-run"][usize::from(command.is_dry_run())];
            Err(target.error_of(later, why, &[next, "history"]))
        }
        (RunCommand::Land(_), _) if chain.find_last_change().is_some_and(|it| it.id == run.id) => {
            Ok(())
        }
        (_, Some(_)) => refuse(format!("a later run has started since {run}")),
    }
}

/// Refuses to continue from journals that are behind their copies in the cluster.
pub(super) fn check_is_current(
    target: &OpenTarget,
    chain: &Chain,
    command: &RunCommand,
) -> Result<()> {
    let newer = chain.runs.iter().rfind(|it| it.newer_copy.is_some());
    let Some(run) = newer else {
        return Ok(());
    };
    let state = if chain.journal.exists() {
        format!(
            "{} is behind the journal copy in the cluster",
            run.journal.display()
        )
    } else {
        "its journal is not here, but the cluster has a copy".to_owned()
    };
    let why = format!("{run} was started or resumed on another machine: {state}");
    let mut error = target.error(Exit::Preflight, why, &["resume --from-cluster", "history"]);
    if *command != RunCommand::Resume {
        "the same command with --from-cluster".clone_into(&mut error.next[0]);
    }
    Err(error)
}

/// Refuses a new run while Git lacks the change of the last one: `land` writes that of one run.
async fn check_has_landed(target: &OpenTarget, chain: &Chain, options: &RunOptions) -> Result<()> {
    let last = chain.find_last_change();
    let Some(last) = last.filter(|it| it.has_finished() && !it.state.is_cleaning_up()) else {
        return Ok(());
    };
    // The checks of the run report automation that cannot be read.
    let all = target.platform.find_automation().await.unwrap_or_default();
    let mut reconcilers = all.iter().filter(|it| it.reconciles);
    let Some(waiting) = reconcilers.find(|it| it.suspended == Some(SuspendedBy::Run)) else {
        return Ok(());
    };
    let why = format!(
        "the change of {last} still has to reach Git: {waiting} is suspended until then. If Git has \
         it, you can also resume that yourself: {}",
        waiting.command
    );
    let repository = last.inputs().repository.map_or("DIR".into(), |it| it.path);
    let land = format!("land --repo {}", quote(&repository.to_string_lossy()));
    let land = continue_command(&land, &options.inputs);
    Err(target.error(Exit::Preflight, why, &[&land, "history"]))
}

/// Refuses to move a release again that runs on Raft by an earlier run.
///
/// A snapshot may be restored once the members have lost their data.
async fn check_not_migrated(
    target: &OpenTarget,
    chain: &Chain,
    snapshot: Option<&SnapshotSource>,
) -> Result<()> {
    let Some(last) = chain.list_in_force().next_back() else {
        return Ok(());
    };
    if let Some(snapshot) = snapshot {
        let cluster_id = snapshot.cluster_id.as_deref().unwrap_or_default();
        // A member that does not answer may have data.
        let data = check::find_existing_data(target.platform.as_ref(), cluster_id).await;
        let data = data.unwrap_or_else(|error| vec![error.to_string()]);
        if data.is_empty() {
            return Ok(());
        }
        let why = format!(
            "without --overwrite, baoctl restores a snapshot only into members without data, and the cluster of the \
             last run still exists: {}",
            data.join("; ")
        );
        let ctx = target.survey(chain, &RunOptions::default());
        if let Some((verdict, repair)) =
            Box::pin(check::find_way_past_data(&ctx, &snapshot.path)).await
        {
            let why = format!("{why}. But {verdict}");
            return Err(target.error(Exit::Preflight, why, &[&repair, "check"]));
        }
        let file = quote(&snapshot.path.to_string_lossy());
        let overwrite = format!("restore {file} --overwrite    # lists what would go, and asks");
        let error = target.error(Exit::Preflight, why, &[&overwrite, "status"]);
        return Err(error.hint(format!(
            "baoctl snapshot get {file} PATH --keys-file FILE    # reads one secret"
        )));
    }
    let release = target.platform.release().await;
    if !release.is_ok_and(|release| release.storage == StorageKind::Raft) {
        return Ok(());
    }
    if let [member] = &target.platform.members()[..]
        && last.voters == Some(1)
        && target
            .platform
            .volume(member)
            .await
            .is_ok_and(|it| !it.raft_files)
    {
        let why =
            format!("{last} has migrated this release, but the Raft store of {member} is gone");
        let next = ["check", "restore FILE    # with the newest snapshot"];
        return Err(target.error(Exit::Preflight, why, &next));
    } else if last.newer_copy.is_none() {
        let why = "this release is already migrated: it runs on Raft";
        return Err(target.error(Exit::Preflight, why, &["report", "status"]));
    }
    let why = "another machine or work directory has already migrated this release. baoctl keeps \
               the journal of that run, because a rollback needs it";
    let next = [
        "status",
        &format!("rollback {} --from-cluster", last.id),
        "cleanup --from-cluster",
    ];
    Err(target.error(Exit::Preflight, why, &next))
}

/// Refuses a new run while Secrets of an earlier one exist.
///
/// Only the journal of that run tells which servers their keys open.
async fn check_no_leftover_keys(target: &OpenTarget, chain: &Chain) -> Result<()> {
    let owner = chain.list_accepted().rfind(|it| it.profile.replaces_data());
    let Some(run) = owner.filter(|it| it.has_ended()) else {
        return Ok(());
    };
    for name in [SecretName::Stash, SecretName::Temporary] {
        if matches!(target.platform.secret(name).await, Ok(Some(_))) {
            let why = format!("{run} left Secrets with keys; clean up before you start a new run");
            let next = ["cleanup --grace 0s --dry-run", "cleanup --grace 0s"];
            return Err(target.error_of(run, why, &next));
        }
    }
    Ok(())
}

//! `baoctl land`.

use std::path::PathBuf;
use std::time::Duration;

use super::args::{parse_duration, parse_voters, print_document};
use super::run::ReopenArgs;
use super::target::DEFAULT_VOTERS;
use serde_json::json;
use uuid::Uuid;

use super::paths::absolute;
use crate::session::{Exit, OrExit, Purpose, Result, RunCommand, recorded_voters};
use crate::ui;
use baoctl_checks::check::{read_live, wanted_update};
use baoctl_checks::context::RunInputs;
use baoctl_checks::context::{RepositorySource, Source};
use baoctl_core::journal::{self, State};
use baoctl_engine::fact;
use baoctl_gitops::{Branch, Change, GitPlan, LiveRelease, Release, Update};
use baoctl_platform::standbys::ConsistentReads;

/// The time that a dry run waits for the cluster.
const LIVE_LIMIT: Duration = Duration::from_secs(20);
const STILL_IN_GIT: &str =
    "the run was rolled back, but Git has its change, which Flux or Argo CD would apply again";

/// Write the change of the last run to Git, then let Flux or Argo CD manage the release again
///
/// It finds the release's values, the variable with its replicas, network policies, node firewalls, clients' addresses and
/// Jobs in the repository, and commits their change to a new branch. Your working tree stays as it is. Merge the branch only
/// after the migration: earlier, Flux would start an empty server.
///
/// After `upgrade`, `migrate-seal` or `rotate-keys` it commits only their change: the image tag, the seal, or the encrypted
/// unseal Secret.
///
/// If the commit has hazards, it exits with 5, and the pull request is a draft.
///
/// Once it is merged, pull and repeat the command. It compares the release in Git with the one that runs, lets Flux or
/// Argo CD manage the release again, and watches until they have applied Git. Then it tests the addresses of clients.
///
/// After a rollback it does the same with the commit that undoes the change. It exits with 5 until that is merged, unless
/// it shows or publishes the commit.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # Show the whole change at any time
  baoctl land --repo ~/platform -n vault --dry-run

  # Before the migration: let the members reach each other, which changes nothing else
  baoctl land --repo ~/platform -n vault --network-only --pull-request

  # After it
  baoctl land --repo ~/platform --context prod -n vault --pull-request

  # After the merge and `git pull`: Flux or Argo CD manages the release again
  baoctl land --repo ~/platform --context prod -n vault")]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct Args {
    /// Checkout of the repository
    #[arg(long, value_name = "DIR", default_value = ".")]
    repo: PathBuf,
    /// Directory or file of this Kubernetes cluster, if the repository has several, for example clusters/prod [default: the one with
    /// the name of the context]
    #[arg(long, value_name = "DIR")]
    cluster_dir: Option<PathBuf>,
    /// Members of the cluster: 1, 3 or 5 [default: those of the run, or else 3]
    #[arg(long, value_name = "N", value_parser = parse_voters)]
    voters: Option<u32>,
    /// Chart of the server, to verify the changed values with `helm template`: REPO/NAME, oci://…, or a path [default: the one
    /// in the repository, if there is one]
    #[arg(long, value_name = "CHART")]
    render_chart: Option<String>,
    /// Change only network policies and node firewalls, which is harmless before the migration
    #[arg(long)]
    network_only: bool,
    /// Print the difference, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Push the branch to `origin`
    #[arg(long)]
    push: bool,
    /// Push the branch, and open a pull request with `gh` or `glab`
    #[arg(long)]
    pull_request: bool,
    /// Time to keep watching the release once Flux or Argo CD has applied Git, for example 90s or 15m
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    watch: Duration,
    #[command(flatten)]
    run: ReopenArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    args.run.target.choice.purpose = Purpose::Land;
    if let Some(exit) = land_in_git(&args).await? {
        return Ok(exit);
    }
    let command = RunCommand::Land(args.watch);
    let path = absolute("--repo", Some(&args.repo))?;
    let inputs = RunInputs {
        repository: path.map(|path| RepositorySource {
            path,
            cluster: args.cluster_dir,
            branch: None,
        }),
        ..RunInputs::default()
    };
    args.run.reopen(command, inputs.into()).await
}

/// Changes the repository. Returns `None` if it has everything, and the cluster is next.
async fn land_in_git(args: &Args) -> Result<Option<Exit>> {
    let is_harmless = args.network_only || args.dry_run;
    let state = find_run(args)?;
    let has_moved = |it: &State| it.ended_at().is_some() || it.has_started_landing();
    let is_undone = !args.network_only && state.as_ref().is_some_and(State::is_rolling_back);
    let update = find_update(args, state.as_ref()).await?;
    if !is_harmless && !is_undone && !state.as_ref().is_some_and(has_moved) {
        return refuse_unfinished(update.is_some());
    }
    let (name, namespace) = args.run.target.release_and_namespace()?;
    let source: Source = state.as_ref().and_then(fact).unwrap_or_default();
    let recorded = state.as_ref().and_then(recorded_voters);
    let is_other = |own: &u32| !is_harmless && args.voters.is_some_and(|it| it != *own);
    if let Some(own) = recorded.filter(is_other) {
        let why =
            format!("the run has left the release with {own} voters, and Git must have the same");
        return Err(why).or_exit(Exit::Usage, &["the same command without --voters"]);
    }
    let release = Release {
        name,
        namespace,
        replicas: args.voters.or(recorded).unwrap_or(DEFAULT_VOTERS),
        max_entry_size: source.max_entry_size,
        version: find_version(args, source.downgrade).await?,
        cluster: args.cluster_dir.clone(),
        context: args.run.target.context.clone().unwrap_or_default(),
    };
    if !args.dry_run {
        baoctl_gitops::check_is_current(&args.repo).or_exit(Exit::Usage, &[])?;
    }
    let shown = ui::Progress::new("render the repository as Flux does, and compare");
    let mut plan = GitPlan {
        update,
        tried: state.as_ref().and_then(fact),
        reads: match &state {
            Some(state) => RunInputs::of_run(state).reads,
            // A dry run before the migration shows what that does by default.
            None => Some(ConsistentReads::default()),
        },
        chart: args.render_chart.clone(),
        network_only: args.network_only,
        ..GitPlan::new(args.repo.clone(), release)
    };
    let run = state.as_ref().and_then(State::header).map(|it| it.run);
    if let Some(run) = run.filter(|_| is_undone) {
        if let Some((change, branch)) = prepare_return(args, plan.clone(), run).await? {
            drop(shown);
            return publish_return(args, &change, branch).map(Some);
        }
        if !args.dry_run {
            return Ok(None);
        }
    }
    let mut doubt = None;
    if plan.update.is_none() && !args.network_only && args.run.target.context.is_some() {
        (plan.live, doubt) = find_live(args).await?;
    }
    // On a thread of its own, so that a signal stops the command.
    let (change, plan) = baoctl_core::model::spawn_blocking(move || (plan.prepare(), plan)).await?;
    drop(shown);
    let with_doubt = |why| {
        doubt
            .iter()
            .fold(format!("{why}"), |all, it| format!("{all}\n{it}"))
    };
    let mut change = change.map_err(with_doubt).or_exit(Exit::Usage, &[])?;
    change.notes.extend(doubt);
    if change.is_empty() {
        let result = if args.network_only {
            "found nothing to change for the network of the release"
        } else {
            change.describe_empty()
        };
        print_change(args, &change, None, result, "")?;
        let has_ended = is_harmless || args.run.target.context.is_none();
        return Ok(has_ended.then_some(Exit::Done));
    }
    if args.dry_run {
        print_change(args, &change, None, "dry run: nothing was changed", "")?;
        return Ok(Some(Exit::Done));
    }
    let branch = plan.name_branch(&change, run);
    publish(args, &change, branch).await.map(Some)
}

/// Prints a change that is committed. A script must not go on to merge one with hazards.
fn print_commit(
    args: &Args,
    change: &Change,
    branch: &Branch,
    result: &str,
    next: &str,
) -> Result<Exit> {
    print_change(args, change, Some(branch), result, next)?;
    Ok(if change.has_hazards() {
        Exit::Preflight
    } else {
        Exit::Done
    })
}

/// Reads the release as it runs. A dry run needs no cluster, and gets a note instead.
async fn find_live(args: &Args) -> Result<(Option<LiveRelease>, Option<String>)> {
    let read = Box::pin(async {
        let (target, _) = args.run.target.open_run(true, |_| true).await?;
        read_live(target.platform.as_ref())
            .await
            .or_exit(Exit::Failed, &[])
    });
    if !args.dry_run {
        return Ok((read.await?, None));
    }
    let note =
        "not compared with the running release, which baoctl cannot read: `baoctl status` says why";
    Ok(match tokio::time::timeout(LIVE_LIMIT, read).await {
        Ok(Ok(live)) => (live, None),
        _ => (None, Some(note.to_owned())),
    })
}

/// Says what follows a commit, on a line of its own.
fn describe_merge(change: &Change) -> String {
    match change.name_tool() {
        Some(tool) => format!("\nmerge it before {tool} applies the release again"),
        None => "\nmerge it and pull. Then `baoctl land` lets Flux or Argo CD manage the release again, and says if \
                 Argo CD needs a sync first".to_owned(),
    }
}

/// Prepares the undo of a run that is rolled back; `None` if the checkout does not have its change.
///
/// The cluster does not show that while the parent of what makes the release is suspended.
async fn prepare_return(args: &Args, plan: GitPlan, run: Uuid) -> Result<Option<(Change, Branch)>> {
    let (target, _) = args.run.target.open_run(true, |_| true).await?;
    let now = target.platform.release().await.or_exit(Exit::Failed, &[])?;
    let prepare = move || {
        let has_change = baoctl_gitops::has_undone_change(&plan, &now).or_exit(Exit::Usage, &[])?;
        let prepared = has_change
            .then(|| baoctl_gitops::prepare_return(&plan, run))
            .transpose();
        let prepared =
            prepared.map_err(|why| format!("{STILL_IN_GIT}. baoctl cannot undo it: {why}"));
        prepared.or_exit(
            Exit::Preflight,
            &["`git revert` that commit and push, then the same command"],
        )
    };
    baoctl_core::model::spawn_blocking(prepare).await?
}

/// Commits that undo unless the rollback has, and publishes it as the flags say.
fn publish_return(args: &Args, change: &Change, mut branch: Branch) -> Result<Exit> {
    if args.dry_run {
        print_change(args, change, None, "dry run: nothing was changed", "")?;
        return Ok(Exit::Done);
    }
    (branch.push, branch.pull_request) = (args.push, args.pull_request);
    let commit = || baoctl_gitops::commit(&args.repo, change, &branch).or_exit(Exit::Failed, &[]);
    if args.push || args.pull_request {
        return print_commit(args, change, &branch, &commit()?, &describe_merge(change));
    }
    if !baoctl_gitops::has_branch(&args.repo, &branch.name).or_exit(Exit::Usage, &[])? {
        commit()?;
    }
    let why = change.add_verdict(
        &format!("{STILL_IN_GIT}. Branch {} undoes it", branch.name),
        "",
    );
    let next = [
        "merge that branch, or `git revert` the change, and push; then the same command",
        "the same command with --pull-request    # publishes the branch",
        "the same command with --dry-run    # shows it",
    ];
    Err(why).or_exit(Exit::Preflight, &next)
}

/// Commits the change to its branch, and publishes that as the flags say.
async fn publish(args: &Args, change: &Change, mut branch: Branch) -> Result<Exit> {
    branch.push = args.push;
    branch.pull_request = args.pull_request;
    let exists = baoctl_gitops::has_branch(&args.repo, &branch.name).or_exit(Exit::Usage, &[])?;
    if !args.network_only && !exists {
        // Merged into the directory of another cluster, the change would start an empty server there.
        let (target, _) = args.run.target.open_run(true, |_| true).await?;
        let maker = target.platform.find_maker().await;
        if let Some(maker) = maker.or_exit(Exit::Failed, &[])? {
            baoctl_gitops::compare_maker(&args.repo, change, &maker)
                .or_exit(Exit::Preflight, &[])?;
        }
    }
    let result = baoctl_gitops::commit(&args.repo, change, &branch);
    if let Some(why) = result
        .as_ref()
        .err()
        .filter(|_| exists && args.run.output().json)
    {
        // A script needs the name of the branch that the run has made.
        print_change(args, change, Some(&branch), &why.to_string(), "")?;
    }
    let result = result.or_exit(Exit::Failed, &[])?;
    let next = if args.network_only {
        ""
    } else {
        &describe_merge(change)
    };
    print_commit(args, change, &branch, &result, next)
}

/// Refuses to commit the change of a run that has not ended.
fn refuse_unfinished(is_update: bool) -> Result<Option<Exit>> {
    let dry_run = "the same command with --dry-run    # shows the change";
    if is_update {
        let why = "the last run of this release has not ended, so Git must not get its change";
        return Err(why).or_exit(Exit::Preflight, &[dry_run]);
    }
    let why = "found no finished migration of this release on this machine, and the change would start an empty server \
               once it is merged";
    let next = [
        "the same command with --context NAME    # finds the run",
        dry_run,
        "the same command with --network-only    # is harmless before the migration",
    ];
    Err(why).or_exit(Exit::Preflight, &next)
}

/// Returns what the run has changed, if it is one of `upgrade`, `migrate-seal` or `rotate-keys`.
async fn find_update(args: &Args, state: Option<&State>) -> Result<Option<Update>> {
    let request = state.and_then(|it| RunInputs::of_run(it).request);
    let Some((request, state)) = request.zip(state).filter(|_| !args.network_only) else {
        return Ok(None);
    };
    let (target, _) = args.run.target.open_run(true, |_| true).await?;
    let update = wanted_update(target.platform.as_ref(), &request, state).await;
    update.map(Some).or_exit(Exit::Failed, &[])
}

/// Returns the version that the run set, unless the release was upgraded since: there is no return.
async fn find_version(args: &Args, downgrade: Option<String>) -> Result<Option<String>> {
    let Some(version) = downgrade else {
        return Ok(None);
    };
    let (target, _) = args.run.target.open_run(true, |_| true).await?;
    let release = target.platform.release().await.or_exit(Exit::Failed, &[])?;
    Ok((release.version == version).then_some(version))
}

/// Prints the difference, what the operator has to look at, and the result.
fn print_change(
    args: &Args,
    change: &Change,
    branch: Option<&Branch>,
    result: &str,
    next: &str,
) -> Result<()> {
    let (output, result) = (args.run.output(), &change.add_verdict(result, next));
    if output.json {
        let repository = json!({
            "branch": branch.map(|it| &it.name),
            "diff": change.diff,
            "changes": change.titles,
            "by_hand": change.notes,
            "hazards": change.hazards,
            "result": result,
        });
        ui::print_json(&json!({"version": 1, "repository": repository}));
        return Ok(());
    }
    if !output.quiet {
        print_document(&change.diff)?;
        for title in &change.titles {
            ui::print_note(&format!("change: {title}"));
        }
    }
    for task in change.list_tasks() {
        ui::print_note(&task);
    }
    ui::print_note(result);
    Ok(())
}

/// Reads the journal of the run, if the flags name a cluster.
fn find_run(args: &Args) -> Result<Option<State>> {
    if args.run.target.context.is_none() {
        return Ok(None);
    }
    let (chain, _) = args.run.target.find_chain()?;
    Ok(journal::read(chain.selected_journal()).ok())
}

//! `baoctl check`.

use std::fs::File;
use std::sync::Arc;

use super::args::{OutputArgs, RepositoryArgs, RunbookArgs, SnapshotArgs, add_cluster_id};
use super::keys::KeysArgs;
use super::offline::{OfflineWork, find_work};
use super::reads::{choose_reads, keep_reads};
use super::target::TargetArgs;
use crate::session::{
    Chain, ChainRun, CommandError, Exit, OpenTarget, Result, RunSession, blocks_new_run,
    check_journal_is_not_lost, check_no_outage, load_runbook_of, lock_run_dir,
};
use baoctl_actions::action::{check_next_start, check_sealed_entries};
use baoctl_actions::operation::RunKind;
use baoctl_actions::runbook::Loaded;
use baoctl_checks::check::{AddressTest, HealthCheck};
use baoctl_checks::context::{Context, DataOrigin, RunInputs};
use baoctl_checks::{check, context};
use baoctl_core::event::{Event, Fanout, Level};
use baoctl_core::journal::Armed;
use baoctl_core::model::{CheckStatus, Finding, Mode};
use baoctl_engine::StepRange;

/// Run the preflight checks, or check the health of a cluster on Raft
///
/// It changes no server and no data. For a cluster on Raft, the first line says whether clients are served. It is healthy if no check fails and each entry decrypts, which takes a token and the shares, or with auto-unseal a scratch server. With --runbook it gets the checks of that runbook instead.
#[derive(Debug, clap::Args)]
#[command(mut_arg("repo", |it| it.help("Checkout of the Git repository that Flux or Argo CD reads, to compare it with the release")))]
#[command(after_help = "\
Examples:
  baoctl check --context prod -n vault

  # The server of this machine, in systemd or a container
  sudo baoctl check --platform host --keys-file keys.json

  # Before `baoctl restore FILE`
  baoctl check --context prod -n vault --from-snapshot FILE

  # Before `baoctl migrate-vault`
  baoctl check --vault vault --context prod -n vault --keys-file keys.json

  # The servers of `baoctl rehearse --source-only`
  baoctl check")]
pub struct Args {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    runbook: RunbookArgs,
    /// Check the move of this other release to the target: a HashiCorp Vault, or an OpenBao on PostgreSQL
    #[arg(long, value_name = "RELEASE", conflicts_with = "from_snapshot")]
    #[arg(visible_alias = "source")]
    vault: Option<String>,
    /// For a cluster on Raft: pass without the keys that decrypt its entries, and start no scratch server
    #[arg(long)]
    skip_entries: bool,
    #[command(flatten)]
    snapshot: SnapshotArgs,
    #[command(flatten)]
    repository: RepositoryArgs,
    #[command(flatten)]
    keys: KeysArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// Loads the runbook whose checks are made.
fn choose_runbook(args: &mut Args) -> Result<Loaded> {
    let kind = args
        .vault
        .as_ref()
        .map_or(args.snapshot.kind(), |_| RunKind::Vault);
    args.runbook.split_extension(kind, args.target.kind())?;
    let named = args.runbook.runbook.as_deref();
    let runbook = if args.vault.is_some() {
        load_runbook_of(RunKind::Vault, named)?
    } else {
        let named = args.target.runbook(args.snapshot.kind(), named);
        args.snapshot.load_runbook(named)?
    };
    args.runbook.extend(args.runbook.set_voters(runbook)?)
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    let work = Box::pin(find_work(&args.target, &args.output)).await?;
    if matches!(work, OfflineWork::Nothing) {
        return Ok(Exit::Done);
    }
    let is_named = args.runbook.runbook.is_some();
    let runbook = choose_runbook(&mut args)?;
    args.target.vault = args.vault;
    let snapshot = args.snapshot.source()?;
    let names_run = is_named || snapshot.is_some() || args.target.vault.is_some();
    let members = runbook.runbook.replicas;
    args.target.judges_set_back = !names_run;
    let opened = args.target.open_with(true, blocks_new_run, Some(members));
    let (target, chain) = opened.await?;
    Box::pin(check_journal_is_not_lost(&target)).await?;
    let history = chain.summarize();
    if names_run || history.waiting.is_none() {
        check_no_outage(&target)?;
    }
    let inputs = RunInputs {
        // `check` lacks this flag of the run that is yet to be resumed.
        given_up_storage: chain
            .find_unfinished()
            .and_then(|it| it.inputs().given_up_storage),
        snapshot: add_cluster_id(snapshot, (&target, &chain)),
        repository: args.repository.source()?,
        ..RunInputs::default()
    };
    let options = args.keys.add_to(inputs.into(), &target).await?;
    let mut session = RunSession::new(target, runbook.clone(), Mode::DryRun, options);
    session.replace_refused_token().await;
    let mut unshown = session.create_context(Arc::new(Fanout::default()));
    unshown.inputs.history.clone_from(&history);
    unshown.observe_auto_seal().await;
    // The preflight checks report what cannot be read.
    if !names_run
        && !unshown.is_offline()
        && Box::pin(check::has_moved(&unshown)).await.unwrap_or(false)
    {
        let output = args.output.open_in_detail();
        let mut ctx = session.create_context(output.observer());
        ctx.inputs.history = history;
        return Box::pin(check_health(
            &args.target,
            (&session.target, &chain),
            ctx,
            args.skip_entries,
        ))
        .await;
    }
    session.options.inputs = args.runbook.add_to(session.options.inputs);
    let wanted = args.runbook.describe_cluster(&runbook);
    Box::pin(choose_reads(
        &session.target,
        &chain,
        wanted,
        &mut session.options.inputs,
    ))
    .await?;
    let all = StepRange::default();
    let chosen = args.runbook.choose_route(runbook, &session.target, &all);
    session.runbook = chosen.await?;
    let output = args.output.open();
    let ctx = session.create_context(output.observer());
    ctx.observe_auto_seal().await;
    if let Some(origin) = ctx.find_token_origin().await {
        ctx.note(Level::Info, format!("uses the token of {origin}"));
    }
    let plan = crate::plan::of_runbook(&session.runbook.runbook);
    let failed = |error| describe_error(&session.target, error);
    let (mut checked, _) = check::run_preflight(&ctx).await.map_err(failed)?;
    for action in plan.steps.iter().flat_map(|step| &step.actions) {
        if let Some(why) = action.inner.lacks(&ctx).await.map_err(failed)? {
            check::fail_requirement(&ctx, why, &mut checked);
        }
    }
    // Before a restore or a rescue no server has clients.
    let source = ctx.of_source();
    if ctx.inputs.snapshot.is_none() && !source.running().await.is_ok_and(|it| it.is_empty()) {
        checked
            .findings
            .extend(check_addresses(&source, &chain, AddressTest::Preflight).await);
    }
    let (level, message, exit) = judge(&checked.findings);
    if exit == Exit::Done && plan.has("trial-restore") {
        let untried = "checks start no server: the run tries the new one before the outage, \
                       and `--until test-keys` stops after that";
        ctx.note(Level::Info, untried);
    }
    ctx.note(level, message);
    Ok(exit)
}

/// Checks a cluster on Raft, and ends with the commands that apply to it.
async fn check_health(
    flags: &TargetArgs,
    (first, chain): (&OpenTarget, &Chain),
    ctx: Context,
    skips_entries: bool,
) -> Result<Exit> {
    let failed = |error| describe_error(first, error);
    let replicas = first.count_members(chain).await.map_err(failed)?.max(1);
    let opened = flags.open_with(true, blocks_new_run, Some(replicas));
    let (target, chain) = opened.await?;
    keep_reads(&target, &chain).await;
    let ctx = &Context {
        platform: target.platform.clone(),
        replicas,
        kinds: Vec::new(),
        planned_origin: DataOrigin::Cluster,
        ..ctx
    };
    let health = HealthCheck {
        ctx,
        command: &|it| target.command(it),
    };
    let mut report = health.run().await.map_err(failed)?;
    let is_skipped = skips_entries && report.lacks_entries();
    if report.lacks_entries() && !skips_entries {
        let tested = Box::pin(check_entries(&health, (&target, &chain))).await;
        report.findings.extend(tested.map_err(failed)?);
        if report
            .findings
            .iter()
            .any(|it| it.status == CheckStatus::Fail)
        {
            let repair = ("to repair it", target.command("repair"));
            report.next = Vec::from_iter(report.has_damage().then_some(repair));
        }
    }
    let unfinished = chain.find_unfinished();
    if report.needs_trial() && !skips_entries {
        // An unfinished run has changed the configuration itself.
        let lock = lock_scratch_server(&target, &chain).filter(|_| unfinished.is_none());
        let armed = lock.is_some().then(Armed::for_backup);
        let tried = Box::pin(check_next_start(ctx, &report.unloaded, armed.as_ref())).await;
        let finding = tried.map_err(failed)?;
        ctx.observer.observe(&Event::Check(finding.clone()));
        report.next.retain(|_| finding.status != CheckStatus::Fail);
        report.findings.push(finding);
    }
    if report.is_served {
        let tested = check_addresses(ctx, &chain, AddressTest::Health).await;
        report.findings.extend(tested);
    }
    let is_undecided = report.is_undecided();
    let (findings, next) = (&report.findings, &mut report.next);
    let (level, counts, exit) = judge(findings);
    if unfinished.is_some_and(ChainRun::is_spent_repair) && exit != Exit::Done && !next.is_empty() {
        next.insert(
            0,
            (
                "to end the unfinished repair, which keeps all stores",
                target.command("rollback"),
            ),
        );
    } else if let Some(run) = unfinished {
        next.retain(|_| exit != Exit::Done && run.can_wait());
        next.push(("for the unfinished run", target.command("status")));
    } else if exit == Exit::Done && chain.list_uncleaned().any(ChainRun::has_finished) {
        next.push(("when you need no rollback", target.command("cleanup --all")));
    }
    if chain.has_open_schedule() {
        next.push((
            "for the unfinished schedule of backups",
            target.command("resume"),
        ));
    }
    let verdict = match exit {
        Exit::Done if is_skipped => "no check fails, but the entries were not checked",
        Exit::Done => "the cluster is healthy",
        _ if is_undecided => "could not check the cluster's health",
        _ => "the cluster is not healthy",
    };
    ctx.note(level, format!("{verdict}: {counts}"));
    for (why, command) in next {
        ctx.note(Level::Info, format!("next, {why}: `{command}`"));
    }
    Ok(exit)
}

/// Tests the entries that no shares have opened: with auto-unseal, a scratch server gives their keys.
async fn check_entries(
    health: &HealthCheck<'_>,
    (target, chain): (&OpenTarget, &Chain),
) -> context::Result<Vec<Finding>> {
    let ctx = health.ctx;
    let why = if ctx.auto_seal().is_none() {
        "they need today's unseal shares, and a snapshot"
    } else if ctx.find_coming_seal().is_some() {
        "a change of the seal is unfinished"
    } else if let Some(_lock) = lock_scratch_server(target, chain) {
        return check_sealed_entries(health, &Armed::for_backup()).await;
    } else {
        "a run may be using the scratch server"
    };
    let finding = HealthCheck::describe_untested_entries(&why);
    ctx.observer.observe(&Event::Check(finding.clone()));
    Ok(vec![finding])
}

/// Locks the target's only scratch server; `None` if a run may be using it.
fn lock_scratch_server(target: &OpenTarget, chain: &Chain) -> Option<File> {
    let newest = chain.runs.last();
    let has_remote_run = newest.is_some_and(|it| it.newer_copy.is_some() && !it.has_ended());
    (!has_remote_run).then(|| lock_run_dir(target).ok())?
}

/// Tests today's addresses, and until its cleanup those that the newest run has recorded.
async fn check_addresses(ctx: &Context, chain: &Chain, occasion: AddressTest) -> Vec<Finding> {
    let newest = chain.list_uncleaned().find(|it| it.is_newest);
    let used = newest
        .and_then(|it| context::fact(&it.state))
        .unwrap_or_default();
    let tested = Box::pin(check::test_addresses(ctx, &used, occasion)).await;
    tested.0.into_iter().map(|it| it.1).collect()
}

fn describe_error(target: &OpenTarget, error: context::Error) -> CommandError {
    target.error(Exit::of_status(error.status()), error, &["status"])
}

fn judge(findings: &[Finding]) -> (Level, String, Exit) {
    let is_failed = |finding: &&Finding| finding.status == CheckStatus::Fail;
    match findings.iter().filter(is_failed).count() {
        0 => (Level::Info, check::summarize(findings), Exit::Done),
        failed => {
            let message = format!("{failed} of {} checks failed", findings.len());
            (Level::Warn, message, Exit::Preflight)
        }
    }
}

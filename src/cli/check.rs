//! `baoctl check`.

mod health;
mod preflight;
mod stopped;

use std::sync::Arc;

use self::health::check_health;
use self::preflight::check_before_run;
use self::stopped::check_stopped;
use super::args::{OutputArgs, RepositoryArgs, RunbookArgs, SnapshotArgs, add_cluster_id};
use super::keys::KeysArgs;
use super::offline::{OfflineWork, find_work};
use super::reads::choose_reads;
use super::target::TargetArgs;
use crate::session::{
    Chain, CommandError, Exit, OpenTarget, Result, RunSession, blocks_new_run,
    check_journal_is_not_lost, check_no_outage, load_runbook_of,
};
use baoctl_actions::operation::RunKind;
use baoctl_actions::runbook::Loaded;
use baoctl_checks::check::AddressTest;
use baoctl_checks::context::{Context, DataOrigin, RunInputs};
use baoctl_checks::{check, context};
use baoctl_core::event::{Fanout, Level};
use baoctl_core::model::{Finding, Mode, Verdict};

/// Run the preflight checks, or check the health of a cluster on Raft
///
/// It changes no server and no data. For a cluster on Raft, the first line says whether clients are served. It is healthy if each check was made, none fails and each entry decrypts, which takes a token and the shares, or with auto-unseal a scratch server. With --runbook it gets the checks of that runbook instead.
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
    /// For a server on Raft: pass without the keys that decrypt its entries. A damaged entry then goes unnoticed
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
    let runbook = args.runbook.set_voters(runbook)?;
    // A wrong hook is refused before any server is asked.
    args.runbook.extend(runbook.clone())?;
    Ok(runbook)
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    args.keys.show_in_commands()?;
    let work = Box::pin(find_work(&args.target, &args.output)).await?;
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
    session.options.inputs = args.runbook.add_to(session.options.inputs);
    session.replace_refused_token().await;
    if matches!(work, OfflineWork::Nothing) {
        let output = args.output.open_in_detail();
        let mut ctx = session.create_context(output.observer());
        ctx.inputs.history = history;
        ctx.planned_origin = DataOrigin::Cluster;
        return Box::pin(check_stopped(
            (&session.target, &chain),
            ctx,
            args.skip_entries,
        ))
        .await;
    }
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
    let wanted = args.runbook.describe_cluster(&runbook);
    Box::pin(choose_reads(
        &session.target,
        &chain,
        wanted,
        &mut session.options.inputs,
    ))
    .await?;
    session.runbook = args.runbook.extend(runbook)?;
    RunSession::check_hooks(&session.runbook, &session.target)?;
    let output = args.output.open();
    let ctx = session.create_context(output.observer());
    Box::pin(check_before_run(&session, &chain, ctx, names_run)).await
}

/// Names the flag with which the command passes without the checks that it could not make.
fn offer_accept(ctx: &Context, verdict: &Verdict) {
    if let Some(flag) = verdict.find_missing_flag() {
        let offer = format!("to pass without the checks that were not made, add {flag}");
        ctx.note(Level::Info, offer);
    }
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

const fn judge(verdict: &Verdict) -> (Level, Exit) {
    if verdict.is_passed() {
        (Level::Info, Exit::Done)
    } else {
        (Level::Warn, Exit::Preflight)
    }
}

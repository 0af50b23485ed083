//! `baoctl check`.

use super::args::{OutputArgs, RunbookArgs, SnapshotArgs, add_cluster_id};
use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::context::Keys;
use crate::engine::{ExecutionPlan, StepRange};
use crate::event::{Event, Level, Observer};
use crate::model::{CheckStatus, Finding, Mode};
use crate::session::{Exit, Result, RunKind, RunOptions, RunSession, check_no_outage};
use crate::{check, context};

/// Run the preflight checks, and change nothing
#[derive(Debug, clap::Args)]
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
    /// Check the move of this release of HashiCorp Vault to the target, for `baoctl migrate-vault`
    #[arg(long, value_name = "RELEASE", conflicts_with = "from_snapshot")]
    vault: Option<String>,
    #[command(flatten)]
    snapshot: SnapshotArgs,
    #[command(flatten)]
    keys: KeysArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    let named = args.runbook.runbook.as_deref();
    let runbook = if args.vault.is_some() {
        RunKind::Vault.load(named)?
    } else {
        let named = args.target.runbook(RunKind::Migrate, named);
        args.snapshot.load_runbook(named)?
    };
    let runbook = args.runbook.set_voters(runbook)?;
    args.target.vault = args.vault;
    let snapshot = args.snapshot.source()?;
    let target = args.target.open(true, Some(&runbook)).await?;
    check_no_outage(&target)?;
    let all = StepRange::default();
    let runbook = args.runbook.choose_route(runbook, &target, &all).await?;
    let options = RunOptions {
        snapshot: add_cluster_id(snapshot, &target),
        ..RunOptions::default()
    };
    let options = args.keys.add_to(options, &target).await?;
    let plan = ExecutionPlan::new(&runbook.runbook);
    let mut session = RunSession::new(target, runbook, Mode::DryRun, options);
    session.replace_refused_token().await;
    let output = args.output.open();
    let ctx = session.context(output.observer());
    let failed = |error: context::Error| {
        let exit = Exit::of_status(error.status());
        session.target.error(exit, error, &["status"])
    };
    ctx.observe_auto_seal().await;
    if let Some(origin) = Keys::find_token_origin(&ctx).await {
        ctx.note(Level::Info, format!("uses the token of {origin}"));
    }
    let mut checked = check::run_checks(&ctx).await.map_err(failed)?;
    for action in plan.steps.iter().flat_map(|step| &step.actions) {
        if let Some(why) = action.inner.lacks(&ctx).await.map_err(failed)? {
            check::add_missing_requirement(&ctx, why, &mut checked);
        }
    }
    let findings = &checked.findings;
    let is_failed = |finding: &&Finding| finding.status == CheckStatus::Fail;
    let (level, message, exit) = match findings.iter().filter(is_failed).count() {
        0 => (Level::Info, check::summarize(findings), Exit::Done),
        failed => {
            let message = format!("{failed} of {} checks failed", findings.len());
            (Level::Warn, message, Exit::Preflight)
        }
    };
    if exit == Exit::Done && plan.has("trial-restore") {
        let untried = "checks start no server: the run tries the new one before the outage, \
                       and `--until test-keys` stops after that";
        ctx.note(Level::Info, untried);
    }
    output.observe(&Event::Note { level, message });
    Ok(exit)
}

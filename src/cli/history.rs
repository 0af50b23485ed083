//! `baoctl history`.

use serde_json::{Value, json};

use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::rollback::RollbackVerdict;
use crate::session::{Chain, ChainRun, Exit, Purpose, Result, RollbackObstacle, RunOptions};
use crate::ui;
use baoctl_actions::operation;

/// List the runs of a server, and what each can still undo
///
/// `report`, `rollback` and `cleanup` take a run from this list: by its id, the start or the end of
/// that, or by its command. It calls a rollback possible only after the checks that the rollback makes
/// before its question. They read the old data, and need the keys.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl history --context prod -n vault
  baoctl history --context prod -n vault --json")]
pub struct Args {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    keys: KeysArgs,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let chain = args.target.read_history().await?;
    let mut checked = Vec::new();
    for run in &chain.runs {
        let mut verdict = None;
        if run.has_finished() && chain.find_obstacle(run).is_none() {
            let result = Box::pin(check_rollback(&args, run)).await;
            verdict = Some(result.unwrap_or_else(|it| RollbackVerdict::Unchecked(it.to_string())));
        }
        checked.push((run, verdict));
    }
    if args.json {
        let describe = |(run, verdict): (_, Option<_>)| describe_run(&chain, run, verdict.as_ref());
        let runs: Vec<Value> = checked.into_iter().map(describe).collect();
        let schedule = chain.find_schedule().map(|it| json!({"run": it.id, "status": it.status(), "journal": it.journal.to_string_lossy()}));
        ui::print_json(&json!({"version": 1, "runs": runs, "schedule": schedule}));
    } else if chain.runs.is_empty() {
        ui::print_line("no run");
    } else {
        let heading = format_row(["RUN", "STARTED", "COMMAND", "STATUS", "LEFTOVERS"]);
        let is_narrow = ui::is_result_on_terminal();
        ui::print_line(&(heading + if is_narrow { "" } else { "  ROLLBACK" }));
        for (run, verdict) in checked {
            let started = run.state.started_at().map(|it| format!("{it:.0}"));
            let (id, started) = (run.id.to_string(), started.unwrap_or_default());
            let has_leftovers = run.needs_cleanup() || run.has_foreign_copies();
            let leftovers = if has_leftovers { "kept" } else { "-" };
            let rollback = describe_rollback(&chain, run, verdict.as_ref());
            let (command, status) = (run.name(), run.status());
            let row = format_row([&id, &started, command, status, leftovers]);
            if is_narrow {
                ui::print_line(row.trim_end());
                ui::print_wrapped("  rollback: ", &rollback);
            } else {
                ui::print_line(&format!("{row}  {rollback}"));
            }
        }
    }
    if let Some(run) = chain.find_schedule().filter(|_| !args.json) {
        let (status, journal) = (run.status(), run.journal.display());
        ui::print_line(&format!(
            "\nthe last `backup --schedule` is {status}: {journal}"
        ));
    }
    Ok(Exit::Done)
}

async fn check_rollback(args: &Args, run: &ChainRun) -> Result<RollbackVerdict> {
    if run.newer_copy.is_some() {
        return Ok(RollbackVerdict::Unchecked(
            "another machine has its files".to_owned(),
        ));
    }
    let mut flags = args.target.clone();
    (flags.choice.name, flags.choice.purpose) = (Some(run.id.to_string()), Purpose::RollBack);
    let (target, _) = flags.open_run(true, |_| true).await?;
    let options = args.keys.add_to(RunOptions::default(), &target).await?;
    run.check_rollback(target, options).await
}

fn format_row([id, started, command, status, leftovers]: [&str; 5]) -> String {
    format!("{id:<36}  {started:<20}  {command:<13}  {status:<12}  {leftovers:<9}")
}

fn describe_rollback(chain: &Chain, run: &ChainRun, verdict: Option<&RollbackVerdict>) -> String {
    let state = &run.state;
    let loses_writes =
        state.may_have_client_writes() || run.has_finished() && run.profile.loses_writes();
    let lead = match verdict {
        Some(RollbackVerdict::Possible) => "possible".to_owned(),
        Some(RollbackVerdict::Refused(why)) => return format!("not now: {why}"),
        Some(RollbackVerdict::Unchecked(why)) => format!("not checked: {why}"),
        None => "`rollback --dry-run` checks it".to_owned(),
    };
    match chain.find_obstacle(run) {
        Some(RollbackObstacle::Final(why)) if chain.can_keep_writes(run) => {
            format!("only with --keep-writes: {why}")
        }
        Some(RollbackObstacle::Final(why)) => format!("no: {why}"),
        Some(RollbackObstacle::LaterRun(later)) => {
            format!("after the rollback of `{}`", later.name())
        }
        None if loses_writes && run.name() == "migrate-raft" => {
            format!("{lead}; it loses what clients wrote since, unless --keep-writes applies")
        }
        None if loses_writes => format!("{lead}; it loses what clients wrote since"),
        None => format!(
            "{lead}; then {}",
            operation::of_run(state).describe_rollback(state)
        ),
    }
}

/// Describes a run for `--json`.
pub(super) fn describe_run(
    chain: &Chain,
    run: &ChainRun,
    verdict: Option<&RollbackVerdict>,
) -> Value {
    let obstacle = chain.find_obstacle(run);
    let after = match obstacle {
        Some(RollbackObstacle::LaterRun(later)) => Some(later.id),
        _ => None,
    };
    json!({
        "run": run.id,
        "parent": run.parent(),
        "command": run.profile.command.name,
        "runbook": run.runbook(),
        "status": run.status(),
        "started_at": run.state.started_at(),
        "ended_at": run.state.ended_at(),
        "needs_cleanup": run.needs_cleanup(),
        "can_roll_back": obstacle.is_none() && !matches!(verdict, Some(RollbackVerdict::Refused(_))),
        "rollback_checked": matches!(verdict, Some(RollbackVerdict::Possible | RollbackVerdict::Refused(_))),
        "roll_back_first": after,
        "rollback": describe_rollback(chain, run, verdict),
        "journal": run.newer_copy.is_none().then(|| run.journal.to_string_lossy()),
        "journal_error": run.error,
    })
}

//! `baoctl history`.

use serde_json::{Value, json};

use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::operation;
use crate::session::{Chain, ChainRun, Exit, Result, RollbackObstacle};
use crate::ui;

/// List the runs of a server, and what each can still undo
///
/// `report`, `rollback` and `cleanup` take a run from this list: by its id, the start or the end of
/// that, or by its command. It shows what the journals say; `rollback --dry-run` also asks the
/// servers.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    _keys: KeysArgs,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let chain = args.target.read_history().await?;
    if args.json {
        let describe = |run| describe_run(&chain, run);
        let runs: Vec<Value> = chain.runs.iter().map(describe).collect();
        ui::print_json(&json!({"version": 1, "runs": runs}));
    } else if chain.runs.is_empty() {
        ui::print_line("no run");
    } else {
        print_row([
            "RUN",
            "STARTED",
            "COMMAND",
            "STATUS",
            "LEFTOVERS",
            "ROLLBACK",
        ]);
        for run in &chain.runs {
            let started = run.state.started_at().map(|it| format!("{it:.0}"));
            let (id, started) = (run.id.to_string(), started.unwrap_or_default());
            let leftovers = if run.needs_cleanup() { "kept" } else { "-" };
            let rollback = describe_rollback(&chain, run);
            let (command, status) = (run.name(), run.status());
            print_row([&id, &started, command, status, leftovers, &rollback]);
        }
    }
    Ok(Exit::Done)
}

fn print_row([id, started, command, status, leftovers, rollback]: [&str; 6]) {
    ui::print_line(&format!(
        "{id:<36}  {started:<20}  {command:<13}  {status:<12}  {leftovers:<9}  {rollback}"
    ));
}

fn describe_rollback(chain: &Chain, run: &ChainRun) -> String {
    let state = &run.state;
    let loses_writes =
        state.may_have_client_writes() || run.has_finished() && run.profile.loses_writes();
    match chain.find_obstacle(run) {
        Some(RollbackObstacle::Final(why)) => format!("no: {why}"),
        Some(RollbackObstacle::LaterRun(later)) => format!("after that of `{}`", later.name()),
        None if loses_writes && run.name() == "migrate-raft" => {
            "possible; it loses what clients wrote since, unless --keep-writes applies".to_owned()
        }
        None if loses_writes => "possible; it loses what clients wrote since".to_owned(),
        None => format!(
            "possible; then {}",
            operation::of_run(state).describe_rollback(state)
        ),
    }
}

/// Describes a run for `--json`.
pub(super) fn describe_run(chain: &Chain, run: &ChainRun) -> Value {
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
        "can_roll_back": obstacle.is_none(),
        "roll_back_first": after,
        "rollback": describe_rollback(chain, run),
        "journal": run.newer_copy.is_none().then(|| run.journal.to_string_lossy()),
        "journal_error": run.error,
    })
}

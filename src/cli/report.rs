//! `baoctl report`.

use std::collections::BTreeMap;

use serde_json::json;

use super::args::print_document;
use super::history::describe_run;
use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::session::{Exit, OrExit, Result, load_recorded};
use crate::{report, ui};
use baoctl_checks::context::check_facts;
use baoctl_core::journal;

/// Print the report of a run as Markdown
///
/// It lists each action with its time, the comparison of the data, and your remaining manual steps.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl report --context prod -n vault > report.md
  baoctl report migrate-raft --context prod -n vault")]
pub struct Args {
    /// Run from `baoctl history`: its id, or its command [default: the newest]
    #[arg(value_name = "RUN")]
    name: Option<String>,
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    _keys: KeysArgs,
    /// Print one JSON object: the run as in `baoctl history`, its summary, and the Markdown
    #[arg(long)]
    json: bool,
}

pub(super) fn run(mut args: Args) -> Result<Exit> {
    args.target.choice.name = args.name;
    let (chain, flags) = args.target.find_chain()?;
    let journal = chain.selected_journal();
    let status = flags.command("status");
    let state = journal::read(journal).or_exit(Exit::Failed, &[&status])?;
    check_facts(&state).or_exit(Exit::Failed, &[&status])?;
    let report = report::format_report(journal).or_exit(Exit::Failed, &[&status])?;
    if !args.json {
        return print_document(&report);
    }
    let run = chain.runs.iter().find(|it| it.journal == journal);
    let has_finished = run.is_some_and(|it| it.status() == "finished");
    let runbook = state.runbook().filter(|_| has_finished);
    let runbook = runbook.map(load_recorded).transpose()?;
    let plan = runbook.map(|it| crate::plan::of_runbook(&it.runbook));
    let summary = plan.map(|it| report::summarize(&it, &state, journal, BTreeMap::new()));
    let run = run.map(|it| describe_run(&chain, it, None));
    ui::print_json(&json!({"version": 1, "run": run, "summary": summary, "markdown": report}));
    Ok(Exit::Done)
}

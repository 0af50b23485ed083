//! `baoctl attach`, and the terminal of a run that this command starts.

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Child;

use super::args::OutputArgs;
use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::attach::{self, Ended};
use crate::session::{CommandError, Exit, OrExit, Result, describe_changes};
use baoctl_actions::runbook::Loaded;
use baoctl_core::files::JOURNAL;
use baoctl_core::journal;

/// Show the run that another terminal started, and answer its questions
///
/// Ctrl-C offers to stop the run, to pause it before the next step, to roll it back, or to close only this view.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl attach --context prod -n vault")]
pub struct Args {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    _keys: KeysArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let (run_dir, flags) = args.target.find_run_dir()?;
    let stream = attach::connect(&run_dir).map_err(|error| {
        let why = describe_last_run(&run_dir)
            .unwrap_or_else(|| format!("no run is active in {}: {error}", run_dir.display()));
        CommandError::new(Exit::Usage, why).hint(flags.command("status"))
    })?;
    follow(&args.output, stream, None).await
}

/// Says how the last run in a run directory ended; `None` if its journal cannot be read.
fn describe_last_run(run_dir: &Path) -> Option<String> {
    let state = journal::read(&run_dir.join(JOURNAL)).ok()?;
    let runbook = Loaded::recorded(state.runbook()?).ok()?.runbook;
    let end = match state.ended_at() {
        Some(_) => "finished",
        None => "stopped before its end",
    };
    let changes = describe_changes(&crate::plan::of_runbook(&runbook), Some(&state));
    Some(format!(
        "no run is active. The last one has {end}; {changes}"
    ))
}

/// Starts this command again as a process that needs no terminal, and shows it here.
pub(super) async fn start(output: &OutputArgs) -> Result<Exit> {
    let (stream, child) = attach::start_run_process().or_exit(Exit::Failed, &[])?;
    follow(output, stream, Some(child)).await
}

async fn follow(output: &OutputArgs, stream: UnixStream, started: Option<Child>) -> Result<Exit> {
    let mut viewer = output.viewer();
    match viewer.follow(stream, started).await? {
        Ended::Exited(code) => Ok(Exit::OfRun(code)),
        Ended::Detached => Ok(Exit::Detached),
        Ended::Lost => {
            let why = "the process of the run ended unexpectedly. If the outage had started, clients \
                       are still not served";
            let next = ["resume", "rollback", "status"].map(|command| viewer.command(command));
            Err(CommandError::new(Exit::Unknown, why).hints(next))
        }
    }
}

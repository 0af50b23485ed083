//! What `--config` changes about a command: it can be repeated at any time.

use clap::ArgMatches;

use super::args::OutputArgs;
use super::target::TargetArgs;
use crate::session::{CommandError, Exit, OrExit, Result, RunOptions};
use baoctl_checks::check::find_nothing_to_move;
use baoctl_core::event::{Event, Level};

/// The commands that need no server.
pub(super) const COMMANDS: [&str; 9] = [
    "check",
    "migrate-raft",
    "status",
    "attach",
    "resume",
    "rollback",
    "history",
    "report",
    "cleanup",
];

/// What `migrate-raft` has to do.
pub(super) enum OfflineWork {
    Start,
    Resume,
    Nothing,
}

/// Refuses `--config` for a command that needs a server.
pub(super) fn check_command(matches: &ArgMatches) -> Result<()> {
    match matches.subcommand() {
        Some((name, given))
            if !COMMANDS.contains(&name) && matches!(given.try_contains_id("config"), Ok(true)) =>
        {
            let why =
                format!("`baoctl {name}` needs the running server, which --config does not reach");
            Exit::Usage.refuse(why, "baoctl docs platforms")
        }
        _ => Ok(()),
    }
}

/// Finds out what there is to do. If that is nothing, it says why.
pub(super) async fn find_work(flags: &TargetArgs, output: &OutputArgs) -> Result<OfflineWork> {
    if flags.config.is_empty() {
        return Ok(OfflineWork::Start);
    }
    let (platform, target, chain) = flags.open_server(true, true)?;
    if let Some(run) = chain.find_unfinished() {
        // A new run is refused with the command that ends a rollback.
        if run.state.is_rolling_back() {
            return Ok(OfflineWork::Start);
        } else if !run.state.is_cleaning_up() {
            return Ok(OfflineWork::Resume);
        }
    }
    let ctx = target.observe(&RunOptions::default());
    let is_on_raft = platform.is_on_raft().or_exit(Exit::Usage, &[])?;
    let found = find_nothing_to_move(&ctx, is_on_raft).await;
    let found = found.map_err(|it| CommandError::new(Exit::Preflight, it))?;
    let Some(why) = found else {
        return Ok(OfflineWork::Start);
    };
    let change = platform
        .describe_missing_switch()
        .or_exit(Exit::Failed, &[])?;
    let output = output.open();
    let notes = [(Level::Info, format!("{why}: nothing to move"))].into_iter();
    for (level, message) in notes.chain(change.map(|it| (Level::Warn, it))) {
        output.observer().observe(&Event::Note { level, message });
    }
    Ok(OfflineWork::Nothing)
}

//! `baoctl report`.

use super::args::print_document;
use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::context::check_facts;
use crate::session::{Exit, OrExit, Result};
use crate::{journal, report};

/// Print the report of a run as Markdown
///
/// It lists each action with its time, the comparison of the data, and your remaining manual steps.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    _keys: KeysArgs,
}

pub(super) fn run(args: &Args) -> Result<Exit> {
    let (journal, flags) = args.target.find_journal()?;
    let status = flags.command("status");
    let state = journal::read(&journal).or_exit(Exit::Failed, &[&status])?;
    check_facts(&state).or_exit(Exit::Failed, &[&status])?;
    let report = report::format_report(&journal).or_exit(Exit::Failed, &[&status])?;
    print_document(&report)
}

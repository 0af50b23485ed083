//! The flags with which a command that tests a snapshot passes without a test.

use clap::Args;

use crate::session::{CommandError, Exit, Result};
use baoctl_checks::check::HealthCheck;
use baoctl_core::model::format_accept;

/// The checks that the operator does without.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct AcceptArgs {
    /// Pass without the keys that decrypt the entries. A damaged entry then goes unnoticed
    #[arg(long)]
    skip_entries: bool,
    /// Pass although this check warns, or could not be made
    #[arg(long, value_name = "CHECK", value_delimiter = ',')]
    accept: Vec<String>,
}

impl AcceptArgs {
    pub fn list(&self) -> Vec<String> {
        list_accepted(&self.accept, self.skip_entries)
    }
}

/// Lists the checks of `--accept`, and those that `--skip-entries` stands for.
pub(super) fn list_accepted(named: &[String], skips_entries: bool) -> Vec<String> {
    let of_entries = HealthCheck::ENTRY_CHECKS
        .into_iter()
        .filter(|_| skips_entries);
    of_entries
        .map(str::to_owned)
        .chain(named.to_vec())
        .collect()
}

/// Fails unless each of the checks that a saved snapshot has not passed is accepted.
pub(super) fn require_verified(unpassed: &[String], accepted: &[String]) -> Result<Exit> {
    let mut open = unpassed.to_vec();
    open.retain(|it| !accepted.contains(it));
    if open.is_empty() {
        return Ok(Exit::Done);
    }
    let flag = if open
        .iter()
        .all(|it| HealthCheck::ENTRY_CHECKS.contains(&it.as_str()))
    {
        "--skip-entries".to_owned()
    } else {
        format_accept(&open)
    };
    let why = format!(
        "the snapshot is saved, but not verified: it has not passed {}",
        open.join(", ")
    );
    Err(CommandError::new(Exit::Preflight, why).hints([
        "the same command, once you have done what the hint of that check says".to_owned(),
        format!("the same command with {flag}    # passes without it"),
    ]))
}

//! The report of a run and its last event, both written from the journal.

mod flaw;
mod leftovers;
mod log;
mod markdown;
mod outcome;
mod summary;

use std::path::{Path, PathBuf};

use jiff::Timestamp;

pub(crate) use flaw::judge_addresses;
pub use leftovers::{describe_cleanup, describe_rollback};
pub use summary::summarize;

use baoctl_actions::runbook::{Loaded, Runbook};
use baoctl_core::event::Event;
use baoctl_core::files::write_private;
use baoctl_core::journal::{self, Mark, Record, State};
use baoctl_engine::ExecutionPlan;

/// The history of a run, for the sections of its report.
struct RunHistory<'a> {
    path: &'a Path,
    records: &'a [(Timestamp, Record)],
    state: &'a State,
    /// The runbook in force; `None` when this version cannot read it.
    runbook: Option<&'a Runbook>,
    plan: &'a ExecutionPlan,
}

/// Formats the report of a run as Markdown, from its journal.
pub fn format_report(path: &Path) -> journal::Result<String> {
    let state = journal::read(path)?;
    let records = journal::records(path)?;
    let recorded = state.runbook().and_then(|text| Loaded::recorded(text).ok());
    let runbook = recorded.as_ref().map(|loaded| &loaded.runbook);
    let run = RunHistory {
        path,
        records: &records,
        state: &state,
        runbook,
        plan: &runbook.map_or_else(crate::plan::without_steps, crate::plan::of_runbook),
    };
    let mut out = String::new();
    outcome::write_header(&mut out, &run);
    outcome::write_outcome(&mut out, &run);
    markdown::write_table(&mut out, "\n### Checksums", summary::list_checksums(&state));
    log::write_log(&mut out, &run);
    Ok(out)
}

/// Describes a mark as an event, from the state after it.
pub fn describe_mark(mark: Mark, state: &State) -> Option<Event> {
    Some(match mark {
        Mark::OutageStarted => Event::OutageStarted,
        Mark::OutageEnded | Mark::OutageFoundEnded => Event::OutageEnded {
            seconds: state.outage_seconds().unwrap_or_default(),
            at_least: state.outage_at_least(),
        },
        Mark::OutageCancelled => Event::OutageEnded {
            seconds: 0.0,
            at_least: None,
        },
        Mark::RestoreReceived
        | Mark::NamespacesMoved
        | Mark::StabilizationShortened
        | Mark::StabilizationRestored => return None,
    })
}

/// The path of the report beside a journal.
fn report_beside(journal: &Path) -> PathBuf {
    journal.with_file_name("report.md")
}

/// Writes the report beside the journal, with mode 0600 like all files of a run.
pub fn write_report(path: &Path) -> journal::Result<()> {
    let text = format_report(path)?;
    Ok(write_private(&report_beside(path), text.as_bytes())?)
}

#[cfg(test)]
mod tests;

//! The head of a report, and how the run ended.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::RunHistory;
use super::leftovers::describe_rollback;
use super::markdown::{code, escape, line, row, write_section, write_table};
use super::summary::summarize;
use crate::ui::blocks::{describe_uncompared, was_compared};
use crate::ui::sink::format_date_time;
use crate::ui::{text, theme};
use baoctl_actions::action::list_kinds_with;
use baoctl_checks::context::{LaterChanges, SyncedClients, TestedAddresses};
use baoctl_checks::contract::Property;
use baoctl_core::event::{RolledBack, Summary};
use baoctl_core::journal::{Record, State};
use baoctl_core::model::Failure;
use baoctl_engine::fact;

pub(super) fn write_header(out: &mut String, run: &RunHistory<'_>) {
    let state = run.state;
    let Some(header) = state.header() else {
        return;
    };
    let target = &header.target;
    let date = |at: Option<Timestamp>| at.map_or_else(String::new, format_date_time);
    let last_at = state.last_at().filter(|_| state.ended_at().is_none());
    let rows = [
        ("mode", theme::describe_mode(header.mode).0.to_owned()),
        ("platform", target.platform.clone()),
        ("context", target.context.clone()),
        ("server", header.server.clone()),
        ("namespace", target.namespace.clone()),
        ("release", target.release.clone()),
        ("target UID", target.uid.clone()),
        ("run", header.run.to_string()),
        ("baoctl", header.baoctl.clone()),
        ("journal", run.path.display().to_string()),
        ("started", date(state.started_at())),
        ("ended", date(state.ended_at())),
        ("last entry", date(last_at)),
    ];
    let title = escape(&format!("{} of {}", header.runbook.name, target.namespace));
    let rows = rows.into_iter().filter(|(_, value)| !value.is_empty());
    write_table(out, &format!("# {title}"), rows);
}

pub(super) fn write_outcome(out: &mut String, run: &RunHistory<'_>) {
    line(out, "\n## Outcome\n");
    let mut records = run.records.iter().rev().map(|(_, record)| record);
    let is_ended = run.state.ended_at().is_some();
    if is_ended && run.state.is_rolling_back() {
        let failure = records.find_map(|record| match record {
            Record::Stopped(failure) => Some(failure),
            _ => None,
        });
        let end = describe_rollback(run.state, run.path, None);
        write_rollback(out, &end, failure);
    } else if is_ended {
        let summary = summarize(run.plan, run.state, run.path, BTreeMap::new());
        write_summary(out, &summary, run.state);
        let clients: Option<SyncedClients> = fact(run.state);
        let failures = clients.map_or_else(Vec::new, |it| it.failures);
        write_list(out, "Failures of clients", &failures);
    } else {
        for record in records {
            match record {
                Record::Stopped(failure) => return write_failure(out, failure),
                // A later process has continued after any failure.
                Record::Intent { .. } | Record::Result { .. } | Record::Undoing { .. } => break,
                _ => {}
            }
        }
        line(out, "The run had not ended when this report was written.");
    }
    if let Some(TestedAddresses(tested)) = fact(run.state).filter(|_| is_ended) {
        let lines: Vec<String> = tested.into_iter().map(|it| it.1.message).collect();
        write_list(out, "Addresses of clients", &lines);
    }
}

fn write_rollback(out: &mut String, end: &RolledBack, failure: Option<&Failure>) {
    line(out, &format!("**Rolled back:** {}.", escape(&end.now)));
    if !end.why.is_empty() {
        line(out, &format!("\nWhy: {}.", escape(&end.why)));
    }
    if let Some(failure) = failure {
        let why = escape(&failure.message);
        line(out, &format!("\nThe run had failed before: {why}"));
    }
    if let Some(most) = end.outage_seconds {
        let outage = text::format_outage(most, end.outage_at_least);
        line(out, &format!("\n### Outage\n\n{outage}."));
    }
    write_list(out, "Leftovers", &end.leftovers);
}

fn write_list(out: &mut String, heading: &str, items: &[impl ToString]) {
    let item = |it: String| format!("- {}\n", escape(&it));
    let lines: String = items.iter().map(|it| item(it.to_string())).collect();
    write_section(out, &format!("\n### {heading}\n"), &lines);
}

fn write_failure(out: &mut String, failure: &Failure) {
    let step = failure.step.as_deref();
    let step = step.map_or_else(String::new, |step| format!(" in step {}", escape(step)));
    let (exit, message) = (failure.exit_code, escape(&failure.message));
    let failed = format!("**Failed**{step} (exit code {exit}): {message}\n");
    line(out, &failed);
    for check in &failure.checks {
        let found = match check.hint.as_str() {
            "" => format!("{}: {}", check.id, check.message),
            hint => format!("{}: {} ({hint})", check.id, check.message),
        };
        line(out, &format!("- {}", escape(&found)));
    }
    if !failure.checks.is_empty() {
        line(out, "");
    }
    line(out, &format!("Changed: {}\n", escape(&failure.changed)));
    if !failure.next.is_empty() {
        line(out, "Next:\n");
        code(out, &failure.next, "");
    }
}

fn write_changes(out: &mut String, changes: &LaterChanges) {
    let mut rows = String::new();
    for (mount, it) in &changes.by_mount {
        let [added, altered, removed] = [it.added, it.changed, it.removed].map(|it| it.to_string());
        row(&mut rows, &[&escape(mount), &added, &altered, &removed]);
    }
    let heading = "\n### Changed since the copy\n\n| Mount | Added | Changed | Removed |\n|---|---:|---:|---:|";
    write_section(out, heading, &rows);
}

fn write_summary(out: &mut String, summary: &Summary, state: &State) {
    if was_compared(summary) {
        write_comparison(out, summary);
        write_changes(out, &fact::<LaterChanges>(state).unwrap_or_default());
    } else {
        let data = describe_uncompared(summary);
        line(out, &format!("**Done.** The data was {data}."));
    }
    write_outage(out, summary, state);
    write_list(out, "Leftovers", &summary.leftovers);
    write_table(out, "\n### Facts", &summary.facts);
}

fn write_outage(out: &mut String, summary: &Summary, state: &State) {
    line(out, "\n### Outage\n");
    let Some(total) = summary.outage_seconds else {
        let mut with_all_stopped = list_kinds_with(Property::PlacesStore);
        let none = if summary.was_down {
            "The server was down before the run, and serves again."
        } else if with_all_stopped.any(|kind| state.count_intents(kind) > 0) {
            "Clients were not served while the members were stopped. That time is not measured."
        } else {
            "None."
        };
        return line(out, none);
    };
    line(out, "| Part | Time |\n|---|---:|");
    for (part, seconds) in &summary.outage_parts {
        row(out, &[&escape(part), &text::format_seconds(*seconds)]);
    }
    let all = text::format_outage(total, summary.outage_at_least);
    line(out, &format!("| **all** | **{all}** |"));
    if let Some(expected) = summary.expected {
        let expected = text::format_estimate(expected, total, summary.outage_at_least);
        line(out, &format!("\nEstimated: {expected}."));
    }
}

fn write_comparison(out: &mut String, summary: &Summary) {
    let (entries, parity) = (summary.entries, &summary.parity);
    let verdict = if parity.missing == 0 && parity.unexplained == 0 {
        "**Done.** Nothing is missing and every difference is explained."
    } else {
        "**Done, but the data differs:** see the parity table."
    };
    let compared = match summary.compared.join(", ").as_str() {
        "" => "baoctl compared the Raft store itself, without a server.".to_owned(),
        voters => format!(
            "Voters compared, each by a snapshot of its own store: {}.",
            escape(voters)
        ),
    };
    let must_be_zero = |number: u64| match number {
        0 => "0".to_owned(),
        number => format!("**{number}**, must be 0"),
    };
    let all = [
        parity.identical,
        parity.rewritten,
        parity.new,
        parity.volatile,
        parity.written,
        parity.deleted,
        parity.expired,
        parity.missing,
        parity.unexplained,
    ];
    let all: u64 = all.iter().sum();
    let comparison = format!(
        "{verdict} Entries in the source: {entries}.

{compared}

### Parity

| Class | Entries | Meaning |
|---|---:|---|
| identical | {} | same key, same bytes |
| rewritten | {} | stored in another layout on Raft, both counted; compared through the API |
| new | {} | made by the server on Raft |
| volatile | {} | added or changed by the server itself: tokens, leases, engines that write by themselves |
| written | {} | added or changed by clients after the outage |
| deleted | {} | deleted by clients after the outage |
| expired | {} | expired leases and their tokens |
| missing | {} | in the source and not in the cluster |
| unexplained | {} | different for no known reason |
| **all** | **{all}** | the {entries} entries of the source, and those that only the cluster has |",
        parity.identical,
        parity.rewritten,
        parity.new,
        parity.volatile,
        parity.written,
        parity.deleted,
        parity.expired,
        must_be_zero(parity.missing),
        must_be_zero(parity.unexplained),
    );
    line(out, &comparison);
}

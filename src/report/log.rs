//! The sections of a report that follow the records: steps, checks, actions and notes.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::RunHistory;
use super::leftovers::{describe_cleanup, find_commit};
use super::markdown::{code, escape, line, row, write_section};
use crate::plan::{CLEANUP_TITLE, LANDING_TITLE};
use crate::rollback::describe_lost_writes;
use crate::ui::sink::format_time;
use crate::ui::{text, theme};
use baoctl_actions::runbook::ManualStep;
use baoctl_checks::context::{Checks, Fact};
use baoctl_core::journal::{ActionId, CLEANUP, LAND, Mark, Record, State};
use baoctl_core::model::{ActionStatus, Finding, Impact, StepStatus};
use baoctl_engine::{Step, StepAction};

/// Writes all sections that follow the records.
pub(super) fn write_log(out: &mut String, run: &RunHistory<'_>) {
    let mut log = Log::default();
    for (number, (at, record)) in (1..).zip(run.records) {
        // The whole file was verified before: every record follows.
        let _ = log.state.apply(number, *at, record);
        log.add(run, *at, record);
    }
    write_steps(out, run, &log.times);
    let checks = "\n## Checks\n\n| Check | Group | Result | Found | To do |\n|---|---|---|---|---|";
    write_section(out, checks, &log.checks);
    line(out, "\n## What was done");
    out.push_str(&log.actions);
    write_section(out, "\n## Notes and warnings\n", &log.notes);
}

/// The times of the first and the last record of a step.
type Times = BTreeMap<String, (Timestamp, Timestamp)>;

#[derive(Default)]
struct Log {
    /// The state after the current record.
    state: State,
    /// The step of the last action.
    step: Option<String>,
    times: Times,
    checks: String,
    actions: String,
    notes: String,
}

impl Log {
    fn add(&mut self, run: &RunHistory<'_>, at: Timestamp, record: &Record) {
        match record {
            Record::Resumed { baoctl, .. } => {
                self.add_note(at, &format!("resumed by baoctl {baoctl}"));
            }
            Record::Confirmed {
                question,
                approved_by,
                ..
            } => self.add_note(at, &format!("confirmed by {approved_by}: {question}")),
            Record::Intent { action, calls, .. } => {
                self.start_step(run, at, &action.step);
                self.add_calls(at, &action.kind, calls);
            }
            Record::Result {
                action,
                status,
                seconds,
                summary,
                facts,
                ..
            } => {
                self.start_step(run, at, &action.step);
                let checks = facts.get(Checks::NAME).cloned().map(serde_json::from_value);
                if let Some(Ok(Checks(checks))) = checks {
                    self.add_checks(&checks);
                }
                let title = find_title(run, action).unwrap_or(&action.kind);
                let how = match status {
                    ActionStatus::Done => format!("done in {}", text::format_seconds(*seconds)),
                    status => theme::describe_action(&action.kind, *status).to_owned(),
                };
                let colon = if summary.text.is_empty() { "" } else { ": " };
                let done = format!(
                    "{}: {how}{colon}{}",
                    escape(title),
                    escape(&summary.to_string())
                );
                self.add_action(at, &done);
            }
            Record::Failed { action, why } | Record::Refused { action, why } => {
                self.add_warning(at, &format!("{} failed: {why}", action.kind));
            }
            Record::Stopped(failure) => {
                self.add_checks(&failure.checks);
                self.add_action(at, &format!("**stopped**: {}", escape(&failure.message)));
            }
            Record::Mark { mark } => self.add_mark(at, *mark),
            Record::Rewound { from, to, why, .. } => {
                let [from, to, why] = [from, to, why].map(|text| escape(text));
                self.add_action(at, &format!("rewound from {from} to {to}: {why}"));
            }
            Record::RollingBack { lost_writes, why } => {
                let mut reasons = vec![format!("rolling back: {why}")];
                reasons.extend(lost_writes.iter().flat_map(describe_lost_writes));
                self.add_warning(at, &reasons.join("; "));
            }
            Record::Undoing { action, calls } => {
                self.add_calls(at, &format!("undo {}", action.kind), calls);
            }
            Record::Withdrawing { action, calls, why } => {
                self.add_action(at, &escape(why));
                self.add_calls(at, &format!("undo {}", action.kind), calls);
            }
            Record::Undone { action, summary } | Record::Withdrawn { action, summary } => {
                let undone = format!("undo {}: {summary}", action.kind);
                self.add_action(at, &escape(&undone));
            }
            Record::Finished if self.state.is_cleaning_up() => {
                self.add_note(at, &describe_cleanup(&self.state));
            }
            Record::Started(_) | Record::RolledBack | Record::Finished => {}
        }
    }

    fn add_mark(&mut self, at: Timestamp, mark: Mark) {
        let text = match mark {
            Mark::OutageStarted => "**the outage started**",
            Mark::OutageEnded | Mark::OutageFoundEnded => {
                let seconds = self.state.outage_seconds().unwrap_or_default();
                let outage = text::format_outage(seconds, self.state.outage_at_least());
                &format!("**the outage ended** after {outage}")
            }
            Mark::OutageCancelled => "**the outage was cancelled**: the source serves as before",
            Mark::RestoreReceived
            | Mark::NamespacesMoved
            | Mark::StabilizationShortened
            | Mark::StabilizationRestored => return,
        };
        self.add_action(at, text);
    }

    /// Starts the section of a step, unless the last action was in the same one.
    fn start_step(&mut self, run: &RunHistory<'_>, at: Timestamp, step: &str) {
        let times = self.times.entry(step.to_owned()).or_insert((at, at));
        times.1 = at;
        if self.step.as_deref() == Some(step) {
            return;
        }
        self.step = Some(step.to_owned());
        let heading = |title: &str| format!("\n### {}: {}\n", escape(step), escape(title));
        let plan = run.plan;
        let own = match step {
            CLEANUP => Some(CLEANUP_TITLE),
            LAND if plan.position(LAND).is_none() => Some(LANDING_TITLE),
            _ => None,
        };
        if let Some(own) = own {
            line(&mut self.actions, &heading(own));
        }
        let Some(index) = plan.position(step) else {
            return;
        };
        line(&mut self.actions, &heading(&plan.steps[index].title));
        let header = run.state.header();
        let platform = header.map_or("", |header| &header.target.platform);
        let manual = plan.steps[index].manual.iter();
        let manual =
            manual.filter(|it| **it != ManualStep::UpdateGit || find_commit(run.state).is_none());
        for instruction in manual.filter_map(|it| it.instruction(platform)) {
            self.add_note(at, &format!("manual step: {instruction}"));
        }
    }

    fn add_action(&mut self, at: Timestamp, text: &str) {
        line(&mut self.actions, &format!("- {} {text}", format_time(at)));
    }

    fn add_calls(&mut self, at: Timestamp, kind: &str, calls: &[String]) {
        if !calls.is_empty() {
            self.add_action(at, &format!("{}: calls\n", escape(kind)));
            code(&mut self.actions, calls, "  ");
        }
    }

    fn add_note(&mut self, at: Timestamp, text: &str) {
        let note = format!("- {} {}", format_time(at), escape(text));
        line(&mut self.notes, &note);
    }

    fn add_warning(&mut self, at: Timestamp, text: &str) {
        let warning = format!("- {} **Warning:** {}", format_time(at), escape(text));
        line(&mut self.notes, &warning);
    }

    fn add_checks(&mut self, checks: &[Finding]) {
        for check in checks {
            let status = theme::describe_check(check.status);
            let [id, group, message, hint] =
                [&check.id, &check.group, &check.message, &check.hint].map(|text| escape(text));
            row(&mut self.checks, &[&id, &group, status, &message, &hint]);
        }
    }
}

/// Returns the title that the runbook gives to a command or a pause.
fn find_title<'a>(run: &RunHistory<'a>, action: &ActionId) -> Option<&'a str> {
    run.runbook?
        .find_action(&action.step, action.index)?
        .own_title()
}

fn write_steps(out: &mut String, run: &RunHistory<'_>, times: &Times) {
    let mut rows = String::new();
    for (index, step) in run.plan.steps.iter().enumerate() {
        let times = times.get(&step.id);
        let status = match step.status(run.state) {
            _ if times.is_some() && run.state.is_rolling_back() => "rolled back",
            StepStatus::Pending if times.is_some() => theme::describe_step(StepStatus::Running),
            status => theme::describe_step(status),
        };
        let ended = times.filter(|_| step.is_done(run.state) || run.state.is_rolling_back());
        let time = |at: Option<Timestamp>| at.map_or_else(String::new, format_time);
        let seconds = run.state.step_seconds(&step.id);
        let cells: [&str; _] = [
            &(index + 1).to_string(),
            &format!("{}: {}", escape(&step.id), escape(&step.title)),
            theme::describe_impact(find_impact(run.state, step)).0,
            status,
            &time(times.map(|(started, _)| *started)),
            &time(ended.map(|(_, ended)| *ended)),
            &ended.map_or_else(String::new, |_| text::format_seconds(seconds)),
        ];
        row(&mut rows, &cells);
    }
    let heading = "\n## Steps\n\n| # | Step | Impact | Status | Started (UTC) | Ended (UTC) | Time |\n|---:|---|---|---|---|---|---:|";
    write_section(out, heading, &rows);
}

/// Finds the strongest impact of the actions that were needed on this platform.
fn find_impact(state: &State, step: &Step) -> Impact {
    let impact = |action: &StepAction| {
        let result = state.result(&step.id, action.index);
        let is_needed = result.is_none_or(|it| it.status != ActionStatus::NotApplicable);
        is_needed.then_some(action.impact)
    };
    let impacts = step.actions.iter().filter_map(impact);
    impacts.max().unwrap_or(Impact::Read)
}

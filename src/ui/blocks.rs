//! Groups of lines: the banner, the plan, and the end of a run.

use super::line::{Line, Text};
use super::output::Verbosity;
use super::summary::{Page, format_leftovers};
use super::text::{self, format_count, format_seconds};
use super::theme::{Role, Theme, describe_impact, describe_mode, describe_step};
use baoctl_core::event::{Banner, Level, Plan, PlannedAction, PlannedStep, RolledBack, Summary};
use baoctl_core::model::{Failure, Impact, ParityCounts, StepStatus};

/// Columns of a number, an impact and the blanks in the list of planned steps.
const PLAN_COLUMNS: usize = 15;

/// Makes a line for each row. A terminal shows the label of several rows once.
pub(super) fn format_rows<'a>(rows: impl IntoIterator<Item = (&'a str, Text)>) -> Vec<Line> {
    let mut last = "";
    let line = |(label, text)| {
        let shown = if label == last { "" } else { label };
        last = label;
        Line::new(label, Text::new(Role::Dim, format!("  {shown:<10} ")), text)
    };
    rows.into_iter().map(line).collect()
}

/// Names the runbook and its target. `command` is the one that this process was started with.
pub(super) fn format_banner(banner: &Banner, command: &str, is_brief: bool) -> Vec<Line> {
    let target = &banner.target;
    let label = match target.platform.as_str() {
        "local" => "directory",
        "host" => "machine",
        "offline" => "data",
        _ => "context",
    };
    let journal = banner.journal.as_deref();
    let (mode, role) = describe_mode(banner.mode);
    let name = match command {
        "rollback" => format!("rollback of {}", banner.runbook),
        "land" | "cleanup" => banner.runbook.clone(),
        _ if banner.resumed => format!("{} (resumed)", banner.runbook),
        _ => banner.runbook.clone(),
    };
    let title = Text::new(Role::Strong, name)
        .and(Role::None, ", ")
        .and(role, mode);
    let mut lines = vec![Line::new("runbook", "", title)];
    if is_brief {
        let mut name = Text::new(Role::Strong, &target.release);
        if target.platform == "kubernetes" {
            name = name
                .and(Role::None, " in namespace ")
                .and(Role::Strong, &target.namespace);
        }
        let name = name
            .and(Role::None, format!(", {label} "))
            .and(Role::Strong, &target.context);
        lines.extend(format_rows([
            ("target", name),
            ("keys", banner.keys.as_str().into()),
        ]));
        return lines;
    }
    let mut rows = vec![(label, Text::new(Role::Strong, &target.context))];
    match target.platform.as_str() {
        "offline" => {}
        "host" => rows.push(("service", Text::new(Role::Strong, &target.release))),
        _ => rows.extend([
            ("namespace", Text::new(Role::Strong, &target.namespace)),
            ("release", target.release.as_str().into()),
        ]),
    }
    if !banner.server.is_empty() {
        rows.push(("server", banner.server.as_str().into()));
    }
    rows.extend([
        ("keys", banner.keys.as_str().into()),
        ("run", banner.run.as_str().into()),
        ("journal", journal.unwrap_or("none in a dry run").into()),
        ("baoctl", banner.baoctl.as_str().into()),
    ]);
    lines.extend(format_rows(rows));
    lines
}

/// Lists the steps that are not done, with their impact and their rollback.
///
/// A brief plan has the rollback of the last step alone.
pub(super) fn format_plan(plan: &Plan, theme: Theme, is_brief: bool) -> Vec<Line> {
    let of = plan.steps.len();
    let steps = (1..).zip(&plan.steps);
    let steps = steps.filter(|(_, step)| step.status != StepStatus::Done);
    let impacts: Vec<Impact> = steps.clone().map(|(_, step)| step.impact).collect();
    let title = match of - impacts.len() {
        0 => format!("{of} steps"),
        done => format!("{of} steps, {done} done"),
    };
    let lead = Text::new(Role::Strong, "Plan: ");
    let mut lines = vec![Line::new("plan", lead, Text::new(Role::Strong, title)).after_gap()];
    let ids = plan.steps.iter().map(|it| it.id.len()).max().unwrap_or(0);
    let mut last_rollback = "";
    for (index, step) in steps {
        let topic = format!("plan {index}/{of} {}", step.id);
        let lead = Text::new(Role::Dim, format!("  {index:>2} "))
            .and(Role::Strong, format!("{:<ids$}  ", step.id));
        lines.push(format_step(step, &topic, lead));
        // Most steps are rolled back like the one before.
        if !step.rollback.is_empty() && step.rollback != last_rollback {
            last_rollback = &step.rollback;
            let text = Text::new(Role::Dim, format!("rollback: {}", step.rollback));
            let line = Line::new(topic, " ".repeat(PLAN_COLUMNS + ids), text);
            lines.extend((!is_brief).then_some(line));
        }
        lines.extend(step.actions.iter().map(|it| format_action(step, it)));
    }
    lines.push(Line::new("plan", "  ", explain_impacts(&impacts, theme)).after_gap());
    if is_brief && !last_rollback.is_empty() {
        lines.push(Line::new("plan", "  Rollback: ", last_rollback));
    }
    let has_outage = impacts.iter().any(|impact| *impact >= Impact::Outage);
    let estimate = plan
        .outage_seconds
        .filter(|_| has_outage || plan.outage_so_far.is_some());
    let estimate = estimate.map(|seconds| format!("about {}", format_seconds(seconds)));
    let estimate = estimate.map(|it| Text::from("Estimated outage: ").and(Role::Strong, it));
    let text = match (estimate, plan.outage_so_far.map(format_seconds)) {
        (Some(text), Some(time)) => {
            Some(text.and(Role::Alarm, format!("; it has lasted {time} so far")))
        }
        (None, Some(time)) => Some(Text::new(
            Role::Alarm,
            format!("The outage has lasted {time} so far"),
        )),
        (text, None) => text,
    };
    lines.extend(text.map(|it| Line::new("plan", "  ", it)));
    let lead = Text::new(Role::Accent, theme.symbol("  › ", "  > "));
    let note = |note: &String| Line::new("plan", lead.clone(), note.as_str());
    lines.extend(plan.notes.iter().map(note));
    lines
}

/// Makes the line of a step that is not done.
fn format_step(step: &PlannedStep, topic: &str, lead: Text) -> Line {
    let (word, role) = describe_impact(step.impact);
    let topic = Text::from(format!("{topic} (")).and(role, word);
    let status = match step.status {
        StepStatus::Pending | StepStatus::Planned => String::new(),
        status => format!(" ({})", describe_step(status)),
    };
    let text = Text::from(step.title.as_str()).and(Role::Dim, status);
    let lead = lead.and(role, format!("{word:<6}  "));
    Line::new(topic.and(Role::None, ")"), lead, text)
}

/// Makes the line of a planned action, which is shown with `-v`.
fn format_action(step: &PlannedStep, action: &PlannedAction) -> Line {
    let (word, role) = describe_impact(action.impact);
    let done = if action.done { ", done" } else { "" };
    let text = Text::from(format!("{} (", action.title)).and(role, word);
    let line = Line::new(
        format!("plan {}/{}", step.id, action.kind),
        Text::new(Role::Dim, format!("     {}: ", action.kind)),
        text.and(Role::None, format!("{done})")),
    );
    line.at_verbosity(Verbosity::Verbose)
}

fn explain_impacts(used: &[Impact], theme: Theme) -> Text {
    let meanings = [
        (Impact::Read, "changes nothing"),
        (Impact::Change, "starts no outage"),
        (Impact::Outage, "clients are not served"),
        (Impact::Once, "never repeated without a check"),
    ];
    let mut text = Text::default();
    for (impact, meaning) in meanings.iter().filter(|(impact, _)| used.contains(impact)) {
        let (word, role) = describe_impact(*impact);
        if !text.is_empty() {
            text = text.and(Role::Dim, theme.separator());
        }
        text = text.and(role, word).and(Role::Dim, format!(": {meaning}"));
    }
    text
}

fn describe_failure(failure: &Failure) -> String {
    let Some(step) = &failure.step else {
        return failure.message.clone();
    };
    let own = failure.message.strip_prefix(&format!("{step}: "));
    format!("step {step}: {}", own.unwrap_or(&failure.message))
}

/// Says in a log that the run failed.
pub(super) fn format_failure_for_log(failure: &Failure) -> Line {
    let message = describe_failure(failure);
    let message = format!("{message} (exit code {})", failure.exit_code);
    let line = Line::for_log_only(Text::new(Role::Alarm, "failed"), message);
    line.at_verbosity(Verbosity::Quiet)
}

/// Says what failed, what was changed, and what to type next.
pub(super) fn format_failure(failure: &Failure) -> Vec<Line> {
    let message = describe_failure(failure);
    let mut lines = format_error(&message, &failure.changed, &failure.next);
    lines[0] = lines[0].clone().after_gap();
    lines
}

/// Formats an error: what failed, what was changed, and the next commands.
pub(super) fn format_error<T: AsRef<str>>(message: &str, changed: &str, next: &[T]) -> Vec<Line> {
    let lead = Text::new(Role::Alarm, "error: ");
    let mut lines = vec![Line::for_terminal_only(lead, message)];
    if !changed.is_empty() {
        let lead = Text::new(Role::Warn, "changed: ");
        lines.push(Line::for_terminal_only(lead, changed));
    }
    for (index, command) in next.iter().enumerate() {
        let label = if index == 0 { "next:" } else { "or:" };
        let lead = Text::new(Role::Accent, format!("{label:<9}"));
        let command = Text::new(Role::Strong, command.as_ref());
        lines.push(Line::for_terminal_only(lead, command).unwrapped());
    }
    lines
}

/// Returns true when the data was compared. Other runs have zeros as well.
pub(crate) fn was_compared(summary: &Summary) -> bool {
    !summary.compared.is_empty() || summary.parity != ParityCounts::default()
}

/// The name of the summary's fact about the comparison of the new store with the source.
pub(crate) const EXACT_COPY: &str = "before the first unseal";
/// The fact that heads the summary of a run that moves no entries.
pub(crate) const RESULT: &str = "result";

/// Says what holds of the data where the members were not compared.
pub(crate) fn describe_uncompared(summary: &Summary) -> &'static str {
    if summary.facts.contains_key(EXACT_COPY) {
        "compared before the server started, not afterwards"
    } else {
        "not compared in this run"
    }
}

/// The facts that say only what went well.
pub(crate) const ANSWERING: &str = "addresses that answer";
pub(crate) const OPENING: &str = "it opens";

/// A row of a summary.
pub(super) struct SummaryRow {
    pub(super) label: &'static str,
    pub(super) text: Text,
    /// True if it holds nothing to act on.
    pub(super) is_routine: bool,
}

/// Formats a note. The lines of a difference in it stay as they are: the operator may copy them.
pub(super) fn format_note(level: Level, message: &str, theme: Theme) -> Vec<Line> {
    let (detail, info) = (theme.symbol("  · ", "  - "), theme.symbol("  › ", "  > "));
    let warning = Text::new(Role::Warn, "warning");
    let (topic, role, mark, verbosity) = match level {
        Level::Detail => ("detail".into(), Role::Dim, detail, Verbosity::Verbose),
        Level::Info => ("note".into(), Role::Accent, info, Verbosity::Normal),
        Level::Warn => (warning, Role::Warn, "  ! ", Verbosity::Quiet),
    };
    let with_change = message.split_once('\n').filter(|it| it.1.contains("@@ -"));
    let (text, change) = with_change.unwrap_or((message, ""));
    let first = Line::new(topic, Text::new(role, mark), text);
    let change = change
        .lines()
        .map(|it| Line::new("change", "    ", it).unwrapped());
    let lines = std::iter::once(first).chain(change);
    lines.map(|it| it.at_verbosity(verbosity)).collect()
}

/// Says in one line how a finished run ended.
pub(super) fn format_result(summary: &Summary, theme: Theme) -> Line {
    let parity = &summary.parity;
    let (mark, role) = if parity.missing == 0 && parity.unexplained == 0 && summary.flaw.is_none() {
        (theme.tick(), Role::Good)
    } else {
        (theme.cross(), Role::Alarm)
    };
    let data = if was_compared(summary) {
        let (missing, unexplained) = (parity.missing, parity.unexplained);
        format!("{missing} missing, {unexplained} unexplained")
    } else {
        describe_uncompared(summary).to_owned()
    };
    let least = summary.outage_at_least;
    let outage = match summary.outage_seconds {
        Some(seconds) => format!("outage {}", text::format_outage(seconds, least)),
        None if summary.was_down => "the server was down before the run and serves again".into(),
        None => "no outage".to_owned(),
    };
    let entries = format_count(summary.entries);
    let flaw = summary.flaw.as_ref();
    let word = flaw.map_or("Done: ".to_owned(), |it| {
        format!("The run has ended, but {it}: ")
    });
    let lead = Text::new(role, format!("{mark} ")).and(Role::Strong, word);
    // A runbook that moves no data has no entries to count.
    let end = if summary.entries == 0 && !was_compared(summary) {
        Text::from("the run is complete")
    } else {
        Text::from(format!("{entries} entries, ")).and(role, data)
    };
    let end = match summary.facts.get(RESULT) {
        Some(result) => Text::new(Role::Strong, result),
        None => end.and(Role::Strong, format!(", {outage}")),
    };
    Line::new(if flaw.is_some() { "ended" } else { "done" }, lead, end)
        .after_gap()
        .at_verbosity(Verbosity::Quiet)
}

/// Says how a finished run ended, the most important part first. Its report has the details too.
pub(super) fn format_summary(summary: &Summary, theme: Theme, is_detailed: bool) -> Vec<Line> {
    let rows = list_summary_rows(summary, theme, is_detailed).into_iter();
    let leftovers = summary
        .leftovers
        .iter()
        .map(|it| ("remaining", it.to_string().into()));
    let mut lines = vec![format_result(summary, theme)];
    lines.extend(format_rows(
        rows.map(|it| (it.label, it.text)).chain(leftovers),
    ));
    let files = [("report", &summary.report), ("journal", &summary.journal)];
    let files = files.map(|(label, path)| (label, path.as_str().into()));
    lines.extend(format_rows(files).into_iter().map(Line::unwrapped));
    lines
}

/// Lists what a run has found. The details are its counts and its times.
pub(super) fn list_summary_rows(
    summary: &Summary,
    theme: Theme,
    is_detailed: bool,
) -> Vec<SummaryRow> {
    let mut rows = Vec::new();
    if was_compared(summary) {
        rows.push(("entries", format_parity(&summary.parity, theme).into()));
    }
    // An offline run compares the store itself, and has no members.
    if !summary.compared.is_empty() {
        let names = summary.compared.join(", ");
        let members = format!("{names}, each compared by its own snapshot");
        rows.push(("members", members.into()));
    }
    rows.extend(format_outage_parts(&summary.outage_parts));
    if let (Some(estimate), Some(seconds)) = (summary.expected, summary.outage_seconds) {
        let estimate = text::format_estimate(estimate, seconds, summary.outage_at_least);
        rows.push(("estimate", estimate.into()));
    }
    let steps = summary.steps.iter().map(|step| match step.status {
        StepStatus::Done => format!("{} {}", step.id, format_seconds(step.seconds)),
        status => format!("{} {}", step.id, describe_step(status)),
    });
    let steps = steps.collect::<Vec<_>>().join(theme.separator());
    if !steps.is_empty() {
        rows.push(("steps", steps.into()));
    }
    rows.retain(|it| is_detailed || it.0 == "members");
    let rows = rows
        .into_iter()
        .map(|(label, text)| (label, text, label != "members"));
    let facts = summary.facts.iter().filter(|(name, _)| *name != RESULT);
    let facts = facts.map(|(name, value)| {
        let is_routine = [EXACT_COPY, ANSWERING, OPENING].contains(&name.as_str());
        ("result", format!("{name}: {value}").into(), is_routine)
    });
    let row = |(label, text, is_routine)| SummaryRow {
        label,
        text,
        is_routine,
    };
    rows.chain(facts).map(row).collect()
}

/// Lists the classes of entries that are not empty, after their sum: it has the cluster's own too.
fn format_parity(parity: &ParityCounts, theme: Theme) -> String {
    let classes = [
        (parity.identical, "identical"),
        (parity.rewritten, "rewritten"),
        (parity.new, "new"),
        (parity.volatile, "volatile"),
        (parity.written, "written"),
        (parity.deleted, "deleted"),
        (parity.expired, "expired"),
    ];
    let sum = classes.iter().map(|it| it.0).sum::<u64>();
    let classes = classes.into_iter().filter(|(number, _)| *number > 0);
    let classes = classes.map(|(number, class)| format!("{} {class}", format_count(number)));
    let classes = classes.collect::<Vec<_>>().join(theme.separator());
    format!(
        "{} in the source or the cluster: {classes}",
        format_count(sum)
    )
}

/// Lists the parts of the outage with their time and share.
fn format_outage_parts(parts: &[(String, f64)]) -> impl Iterator<Item = (&'static str, Text)> {
    let names = parts.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let total: f64 = parts.iter().map(|(_, seconds)| seconds).sum();
    parts.iter().map(move |(name, seconds)| {
        let time = format_seconds(*seconds);
        let share = if total > 0.0 { seconds / total } else { 0.0 } * 100.0;
        let text = format!("{name:<names$} {time:>12} {share:>3.0} %");
        ("outage", text.into())
    })
}

/// Says that a run was rolled back, with the reason and the leftovers. A `page` numbers its tasks.
pub(super) fn format_rollback(end: &RolledBack, theme: Theme, page: Option<Page<'_>>) -> Vec<Line> {
    let lead = Text::new(Role::Good, format!("{} ", theme.tick()));
    let lead = lead.and(Role::Strong, "rolled back: ");
    let line = Line::new("rolled back", lead, end.now.as_str());
    let mut lines = vec![line.after_gap().at_verbosity(Verbosity::Quiet)];
    let mut rows = Vec::from_iter((!end.why.is_empty()).then(|| ("why", end.why.as_str().into())));
    let outage = |seconds| text::format_outage(seconds, end.outage_at_least).into();
    rows.extend(end.outage_seconds.map(|it| ("outage", outage(it))));
    let leftovers = end.leftovers.iter().filter(|_| page.is_none());
    rows.extend(leftovers.map(|it| ("remaining", it.to_string().into())));
    lines.extend(format_rows(rows));
    lines.extend(
        page.into_iter()
            .flat_map(|it| format_leftovers(&end.leftovers, it)),
    );
    lines
}

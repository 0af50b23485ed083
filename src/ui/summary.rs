//! The last screen of a run at a terminal: the result, the tasks, and what else fits.

use super::blocks::{format_rows, list_summary_rows};
use super::line::{Line, Text};
use super::theme::{Role, Theme};
use baoctl_core::event::Summary;
use baoctl_core::model::{Invocation, Remark, RemarkKind};

/// Lines of a screen, without that of the shell's prompt.
pub(super) const SCREEN: usize = 23;
/// The parts of an outage that are named.
const LONG_PARTS: usize = 4;

/// The terminal that a last screen is made for.
#[derive(Clone, Copy)]
pub(super) struct Page<'a> {
    pub(super) theme: Theme,
    pub(super) width: usize,
    /// The flags that name the target.
    pub(super) flags: &'a str,
}

impl Page<'_> {
    /// Counts the lines that these take.
    pub(super) fn count(self, lines: &[Line]) -> usize {
        let formatted = lines
            .iter()
            .filter_map(|it| it.format_for_terminal(self.theme, self.width));
        let height = |line: &str| {
            console::measure_text_width(line)
                .div_ceil(self.width)
                .max(1)
        };
        formatted
            .map(|it| it.split('\n').map(height).sum::<usize>())
            .sum()
    }
}

/// Follows the line with the result. Only what went well, advice and files give way to the screen's size.
pub(super) fn format_brief_summary(
    result: &Line,
    summary: &Summary,
    page: Page<'_>,
    has_timings: bool,
) -> Vec<Line> {
    // The folded steps have their times, and short parts of the outage are of no interest.
    let mut brief = summary.clone();
    brief.steps.clear();
    brief.outage_parts = merge_short_parts(&summary.outage_parts);
    let mut rows = list_summary_rows(&brief, page.theme, has_timings);
    let (mut advice, report) = (list_advice(&summary.leftovers), summary.report.as_str());
    loop {
        let mut lines = vec![result.clone()];
        lines.extend(format_rows(
            rows.iter().map(|it| (it.label, it.text.clone())),
        ));
        lines.extend(format_leftovers(&summary.leftovers, page));
        let mut last = format_rows(advice.iter().map(|it| ("later", Text::from(*it))));
        last.extend(
            format_rows([("report", report.into())])
                .into_iter()
                .map(Line::unwrapped),
        );
        last[0] = last[0].clone().after_gap();
        lines.extend(last);
        if page.count(&lines) <= SCREEN {
            return lines;
        }
        match rows.iter().rposition(|it| it.is_routine) {
            Some(index) => drop(rows.remove(index)),
            // The upgrade comes last, and is what most have migrated for.
            None if !advice.is_empty() => advice = advice.split_off(1),
            None => return lines,
        }
    }
}

/// Returns the longest parts of an outage, and the sum of the others.
fn merge_short_parts(parts: &[(String, f64)]) -> Vec<(String, f64)> {
    let mut parts = parts.to_vec();
    parts.sort_by(|one, other| other.1.total_cmp(&one.1));
    if parts.len() > LONG_PARTS + 1 {
        let others = parts.split_off(LONG_PARTS);
        parts.push(("the others".to_owned(), others.iter().map(|it| it.1).sum()));
    }
    parts
}

fn list_advice(leftovers: &[Remark]) -> Vec<&str> {
    leftovers.iter().flat_map(Remark::list_advice).collect()
}

/// Lists the remarks, then the numbered tasks. The files of the run are for the report.
pub(super) fn format_leftovers(leftovers: &[Remark], page: Page<'_>) -> Vec<Line> {
    let remarks = leftovers.iter().filter(|it| it.kind == RemarkKind::Plain);
    let mut lines: Vec<Line> = remarks
        .flat_map(|it| format_rows([("note", it.text.as_str().into())]))
        .collect();
    let tasks = leftovers.iter().filter(|it| it.is_task());
    for (number, task) in (1..).zip(tasks) {
        if number == 1 {
            lines.push(Line::for_terminal_only("", Text::new(Role::Strong, "To do:")).after_gap());
        }
        let (text, command) = split_command(task, page.flags);
        lines.push(Line::for_terminal_only(
            Text::new(Role::Strong, format!("{number:>3}. ")),
            text,
        ));
        let command = command.map(|it| Text::new(Role::Accent, it));
        lines.extend(command.map(|it| Line::for_terminal_only("       ", it).unwrapped()));
    }
    lines
}

/// Returns the text of a task, and its first command with the flags of the target.
fn split_command(task: &Remark, flags: &str) -> (String, Option<String>) {
    let Some(command) = task.command() else {
        return (task.text.clone(), None);
    };
    let text = task
        .text
        .strip_suffix(&format!(" `{command}`"))
        .unwrap_or(&task.text);
    // Within the sentence, the target would only be said twice.
    let short = command.split_once(flags).filter(|_| !flags.is_empty());
    let short = short
        .or(command.split_once(" --host "))
        .map_or(command, |it| it.0);
    (
        text.replacen(command, short, 1),
        Some(Invocation::current().complete(command, flags)),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_of_a_task_gets_the_target_once() {
        let own =
            |command: &str| Some(Invocation::default().format(&command["baoctl ".len()..], ""));
        for (task, text, command) in [
            ("save: `baoctl backup`", "save:", own("baoctl backup -n v")),
            (
                "`a.hcl`: `baoctl land` it",
                "`a.hcl`: `baoctl land` it",
                own("baoctl land -n v"),
            ),
            (
                "run `baoctl repair -n v`",
                "run",
                Some("baoctl repair -n v".to_owned()),
            ),
            (
                "read `baoctl docs keys`",
                "read",
                Some("baoctl docs keys".to_owned()),
            ),
            (
                "merge it before you run `land`. Read it with `git show b`",
                "merge it before you run `land`. Read it with",
                Some("git show b".to_owned()),
            ),
            ("hand out `keys.json`", "hand out `keys.json`", None),
        ] {
            assert_eq!(
                split_command(&Remark::task(task), " -n v"),
                (text.to_owned(), command)
            );
        }
    }
}

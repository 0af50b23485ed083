//! The warnings of the checks in the question before an outage.

use baoctl_checks::check::is_for_consent;
use baoctl_core::model::{Finding, counted};

/// Lines of a screen of 100 by 24 for the consequences, and columns of each.
const LINES: usize = 19;
const COLUMNS: usize = 94;

fn count_lines(consequence: &str) -> usize {
    textwrap::wrap(consequence, COLUMNS).len()
}

fn describe(finding: &Finding) -> String {
    if finding.is_hazard() {
        return format!("hazard of the merge: {}", finding.message);
    }
    format!("warning of {}: {}", finding.id, finding.message)
}

fn list_warnings(checks: &[Finding]) -> impl Iterator<Item = &Finding> {
    checks.iter().filter(|it| it.status.is_warning())
}

/// Lists every warning, for a log.
pub(super) fn list_all_warnings(checks: &[Finding]) -> Vec<String> {
    list_warnings(checks).map(describe).collect()
}

/// Lists the warnings for a terminal, beside the `others` of the question, and counts the rest.
///
/// Hazards are always listed. The other warnings are listed if this terminal has not shown them, as far as
/// they fit on one screen.
pub(super) fn list_fitting_warnings(
    checks: &[Finding],
    others: &[String],
    were_shown: bool,
) -> Vec<String> {
    let (hazards, rest): (Vec<_>, Vec<_>) =
        list_warnings(checks).partition(|it| is_for_consent(it));
    let mut lines: Vec<String> = hazards.into_iter().map(describe).collect();
    // One line is for the count.
    let mut used = 1 + others
        .iter()
        .chain(&lines)
        .map(|it| count_lines(it))
        .sum::<usize>();
    let mut left = rest.len();
    for line in rest.into_iter().map(describe).filter(|_| !were_shown) {
        if used + count_lines(&line) <= LINES {
            used += count_lines(&line);
            left -= 1;
            lines.push(line);
        }
    }
    let place = if were_shown { "see above, or" } else { "see" };
    let count = counted(
        left,
        if lines.is_empty() {
            "warning"
        } else {
            "more warning"
        },
    );
    lines.extend((left > 0).then(|| format!("{count} of the checks: {place} `baoctl report`")));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::RESOLVE_HAZARD;

    fn warnings(count: usize, hint: &str) -> Vec<Finding> {
        let warn = |it| Finding::warn("repository-change", format!("number {it}"), hint);
        (0..count).map(warn).collect()
    }

    #[test]
    fn warnings_that_do_not_fit_are_counted_and_no_hazard_is_among_them() {
        let others = vec!["x ".repeat(60); 4];
        let checks = [warnings(30, "look"), warnings(2, RESOLVE_HAZARD)].concat();
        let lines = list_fitting_warnings(&checks, &others, false);
        assert_eq!(lines.len(), LINES - 8);
        assert_eq!(
            lines[10],
            "22 more warnings of the checks: see `baoctl report`"
        );
        let shown = list_fitting_warnings(&checks, &others, true);
        assert_eq!(shown.len(), 3);
        assert_eq!(shown[0], "hazard of the merge: number 0");
        assert!(shown[2].starts_with("30 more warnings"), "{shown:?}");
        let hazards = warnings(30, RESOLVE_HAZARD);
        assert_eq!(list_fitting_warnings(&hazards, &others, true).len(), 30);
    }
}

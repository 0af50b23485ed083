//! The last screen of a dry run at a terminal: what the run would change.

use super::line::{Line, Text};
use super::summary::{Page, SCREEN};
use super::theme::{Role, describe_impact};
use baoctl_core::event::{Event, Plan, PlannedStep};
use baoctl_core::model::{ActionStatus, Impact, counted};

/// The steps of a dry run, with the actions that would change something.
pub(super) struct PlannedChanges {
    steps: Vec<(PlannedStep, Vec<String>)>,
    warnings: usize,
    /// The warnings that must be resolved before a merge.
    hazards: usize,
    /// True if the action that is shown has listed a call.
    has_calls: bool,
}

impl PlannedChanges {
    pub(super) fn new(plan: &Plan) -> Self {
        let steps = plan.steps.iter().map(|it| (it.clone(), Vec::new()));
        Self {
            steps: steps.collect(),
            warnings: 0,
            hazards: 0,
            has_calls: false,
        }
    }

    /// Notes an action that would run, or a warning.
    pub(super) fn observe(&mut self, event: &Event) {
        match event {
            Event::Check(finding) if finding.status.is_warning() => {
                self.warnings += 1;
                self.hazards += usize::from(finding.is_hazard());
            }
            Event::ActionStarted { .. } => self.has_calls = false,
            Event::Calls { calls, .. } => self.has_calls = !calls.is_empty(),
            Event::ActionFinished {
                step,
                action,
                status,
                ..
            } => {
                let known: Vec<String> = self.steps.iter().flat_map(|it| it.1.clone()).collect();
                let Some((step, titles)) = self.steps.iter_mut().find(|it| it.0.id == *step) else {
                    return;
                };
                // A step may have several actions of a kind.
                if let Some(index) = step.actions.iter().position(|it| it.kind == *action) {
                    let action = step.actions.remove(index);
                    let changes = *status == ActionStatus::WouldRun && action.impact > Impact::Read;
                    // Two programs with one title are two changes.
                    let is_new = action.kind == "command" || !known.contains(&action.title);
                    titles.extend((changes && self.has_calls && is_new).then_some(action.title));
                }
            }
            _ => {}
        }
    }

    /// Lists the changes by step. The longest lists are cut until all fit on a screen.
    pub(super) fn format(&self, page: Page<'_>) -> Vec<Line> {
        let longest = self.steps.iter().map(|it| it.1.len()).max().unwrap_or(0);
        let mut screens = (1..=longest.max(1)).rev().map(|it| self.format_cut(it));
        let fitting = screens.find(|it| page.count(it) <= SCREEN);
        fitting.unwrap_or_else(|| self.format_cut(1))
    }

    fn format_cut(&self, most: usize) -> Vec<Line> {
        let steps: Vec<_> = self.steps.iter().filter(|it| !it.1.is_empty()).collect();
        let title = if steps.is_empty() {
            "The run would change nothing."
        } else {
            "The run would:"
        };
        let mut lines =
            vec![Line::for_terminal_only("", Text::new(Role::Strong, title)).after_gap()];
        let width = steps.iter().map(|it| it.0.id.len()).max().unwrap_or(0);
        for (step, titles) in steps {
            let (word, role) = describe_impact(step.impact);
            let lead = Text::new(Role::Strong, format!("  {:<width$}  ", step.id));
            let mut text = titles[..titles.len().min(most)].join("; ");
            if titles.len() > most {
                text = format!("{text}; and {} more", titles.len() - most);
            }
            lines.push(Line::for_terminal_only(
                lead.and(role, format!("{word:<6}  ")),
                text,
            ));
        }
        let above = match self.warnings {
            0 => "Each call stands above.".to_owned(),
            count if self.hazards > 0 => format!(
                "Each call and {} stand above, with {}.",
                counted(count, "warning"),
                counted(self.hazards, "hazard")
            ),
            count => format!("Each call and {} stand above.", counted(count, "warning")),
        };
        lines.push(Line::for_terminal_only(
            "",
            format!("{above} To do it, leave out --dry-run."),
        ));
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::Theme;
    use baoctl_core::model::{Finding, RESOLVE_HAZARD};

    #[test]
    fn last_screen_counts_the_hazards_among_the_warnings() {
        let mut changes = PlannedChanges {
            steps: Vec::new(),
            warnings: 0,
            hazards: 0,
            has_calls: false,
        };
        for hint in [RESOLVE_HAZARD, "read it"] {
            changes.observe(&Event::Check(Finding::warn(
                "repository-change",
                "found",
                hint,
            )));
        }
        let last = changes
            .format_cut(1)
            .pop()
            .unwrap()
            .format_for_terminal(Theme::PLAIN, 100);
        assert!(
            last.unwrap()
                .contains("2 warnings stand above, with 1 hazard.")
        );
    }
}

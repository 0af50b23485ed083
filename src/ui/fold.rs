//! Folds each step of a run to one line and its warnings, at a terminal.

use super::line::{Line, Text};
use super::live::show_heading;
use super::screen::{LiveLine, Screen};
use super::text::{clean_line, format_short_seconds, shorten};
use super::theme::{Role, Theme};
use baoctl_core::event::{Event, Level, Plan};
use baoctl_core::model::Finding;

/// Decides which lines of a run a terminal shows.
pub(super) struct Fold {
    screen: Screen,
    theme: Theme,
    /// Columns of the longest id of a step.
    id_width: usize,
    step: Option<RunningStep>,
    /// The lines of this step that only a failure shows.
    details: Vec<Line>,
    /// The warnings after the last step, each with its text. The summary repeats most.
    last_warnings: Option<Vec<(String, Vec<Line>)>>,
}

struct RunningStep {
    /// Its number and id, for example `3/9 switch`.
    name: String,
    title: String,
    is_last: bool,
    /// Its moving line, until a lasting one takes its place.
    heading: Option<LiveLine>,
}

impl Fold {
    pub(super) fn new(plan: &Plan, screen: Screen, theme: Theme) -> Self {
        Self {
            screen,
            theme,
            id_width: plan.steps.iter().map(|it| it.id.len()).max().unwrap_or(0),
            step: None,
            details: Vec::new(),
            last_warnings: None,
        }
    }

    /// Returns the moving line of the running step.
    pub(super) fn heading(&self) -> Option<&LiveLine> {
        self.step.as_ref()?.heading.as_ref()
    }

    /// Keeps lines for a failure.
    pub(super) fn hide(&mut self, lines: Vec<Line>) {
        self.details.extend(lines);
    }

    /// Returns what is shown of the lines of an event.
    pub(super) fn filter(&mut self, event: &Event, lines: Vec<Line>) -> Vec<Line> {
        match event {
            Event::StepStarted {
                step,
                title,
                index,
                of,
                ..
            } => {
                let name = format!("{index}/{of} {step:<width$}", width = self.id_width);
                let (title, is_last) = (clean_line(title), index == of);
                let heading = format!("  {}  {:7}  {title}", clean_line(&name), "");
                let heading = Some(show_heading(&self.screen, self.theme, &heading));
                let is_first = self.step.is_none();
                self.step = Some(RunningStep {
                    name,
                    title,
                    is_last,
                    heading,
                });
                self.details.clear();
                Vec::from_iter(is_first.then(|| Line::for_terminal_only("", "")))
            }
            Event::StepFinished { seconds, .. } => {
                let line = self.show_step((self.theme.tick(), Role::Good), Some(*seconds));
                if self.step.as_ref().is_some_and(|it| it.is_last) {
                    self.last_warnings = Some(Vec::new());
                }
                self.details.clear();
                line.into_iter().collect()
            }
            Event::Summary(summary) => {
                let mut warnings = self.last_warnings.take().unwrap_or_default();
                warnings.retain(|(text, _)| {
                    !summary
                        .leftovers
                        .iter()
                        .any(|it| it.to_string().contains(text))
                });
                self.details.clear();
                warnings
                    .into_iter()
                    .flat_map(|it| it.1)
                    .chain(lines)
                    .collect()
            }
            Event::OutageStarted | Event::OutageEnded { .. } => lines,
            // The difference of a configuration is for `--dry-run` and `-v`.
            Event::Note {
                level: Level::Info,
                message,
            } if message.contains('\n') => {
                self.hide(lines);
                Vec::new()
            }
            Event::ActionFinished { .. } => {
                self.hide(lines);
                Vec::new()
            }
            Event::Note {
                level: Level::Warn,
                message,
            }
            | Event::Check(Finding { message, .. })
                if self.last_warnings.is_some() =>
            {
                self.last_warnings
                    .get_or_insert_default()
                    .push((message.clone(), lines));
                Vec::new()
            }
            _ => self.show_below_step(lines),
        }
    }

    /// Returns the lines with that of their step before them, unless that is shown already.
    pub(super) fn show_below_step(&mut self, lines: Vec<Line>) -> Vec<Line> {
        if !lines.iter().any(Line::is_usual_at_terminal) {
            return Vec::new();
        }
        let step = self.show_step(("!", Role::Warn), None);
        step.into_iter().chain(lines).collect()
    }

    /// Returns all that is hidden of a step that does not finish.
    pub(super) fn unfold(&mut self) -> Vec<Line> {
        let step = self.show_step((self.theme.cross(), Role::Bad), None);
        let warnings = self.last_warnings.take().into_iter().flatten();
        let lines = step.into_iter().chain(self.details.drain(..));
        lines.chain(warnings.flat_map(|it| it.1)).collect()
    }

    /// Replaces the moving line of the step by a lasting one, once.
    fn show_step(&mut self, (mark, role): (&str, Role), seconds: Option<f64>) -> Option<Line> {
        let step = self.step.as_mut()?;
        step.heading.take()?;
        let time = seconds.map_or_else(String::new, format_short_seconds);
        let lead = Text::new(role, format!("{mark} "))
            .and(Role::Strong, &step.name)
            .and(Role::Dim, format!("  {time:>7}  "));
        let width = self.screen.width().saturating_sub(step.name.len() + 13);
        let title = shorten(&step.title, width, self.theme);
        Some(Line::for_terminal_only(lead, title).unwrapped())
    }
}

//! Turns the events of a run into lines.

use std::time::{Duration, Instant};

use jiff::Timestamp;

use super::changes::PlannedChanges;
use super::fold::Fold;
use super::line::{Line, Text};
use super::live::{LEAD, RunningAction, show_outage, show_served};
use super::output::Verbosity;
use super::screen::{LiveLine, Screen};
use super::sink::{Clock, format_time};
use super::summary::{Page, format_brief_summary};
use super::theme::{self, Role, Theme};
use super::{blocks, text};
use baoctl_core::event::{Event, Plan, Summary};
use baoctl_core::model::Remark;
use baoctl_core::model::{ActionStatus, CheckStatus, Finding, Mode, StepStatus, counted};

/// Time after which a log says that an action has started. Most have ended by then.
const A_WHILE: Duration = Duration::from_secs(2);

/// Waits that are unusual. Images, trial members and Jobs take a minute on a busy cluster.
const PATIENCE: Duration = Duration::from_mins(2);
const PATIENCE_IN_OUTAGE: Duration = Duration::from_secs(30);

/// Makes the lines of a run, and shows the moving ones at a terminal.
pub(super) struct Renderer {
    theme: Theme,
    clock: Clock,
    screen: Option<Screen>,
    has_live_lines: bool,
    is_verbose: bool,
    /// Time without progress after which a hint is given.
    patience: Duration,
    mode: Option<Mode>,
    estimate: Option<f64>,
    /// False if clients may be down although the run has announced no outage.
    reports_outages: bool,
    /// Group of the last check, when nothing was printed since.
    check_group: Option<String>,
    /// The checks that passed since the last other line, counted by group.
    passed: Vec<(String, usize)>,
    running: Vec<RunningAction>,
    service: Option<LiveLine>,
    /// The command that this process was started with.
    pub(super) command: String,
    /// The flags that name the target.
    flags: String,
    /// The tasks that were left for the last screen.
    tasks: Vec<Remark>,
    fold: Option<Fold>,
    changes: Option<PlannedChanges>,
}

impl Renderer {
    pub(super) fn new(
        theme: Theme,
        clock: Clock,
        screen: Option<Screen>,
        verbosity: Verbosity,
    ) -> Self {
        Self {
            theme,
            clock,
            screen,
            has_live_lines: verbosity > Verbosity::Quiet,
            is_verbose: verbosity == Verbosity::Verbose,
            patience: PATIENCE,
            passed: Vec::new(),
            mode: None,
            estimate: None,
            reports_outages: true,
            check_group: None,
            running: Vec::new(),
            service: None,
            command: String::new(),
            flags: String::new(),
            tasks: Vec::new(),
            fold: None,
            changes: None,
        }
    }

    /// Returns the lines of an event.
    pub(super) fn render(&mut self, event: &Event) -> Vec<Line> {
        let mut lines = match event {
            Event::Check(_) | Event::Progress { .. } | Event::Waiting { .. } => Vec::new(),
            _ => self.end_checks(),
        };
        match event {
            Event::Failed(_) => self.changes = None,
            _ => self.changes.iter_mut().for_each(|it| it.observe(event)),
        }
        let own = self.render_event(event);
        match &mut self.fold {
            Some(fold) if !matches!(event, Event::Plan(_)) => lines.extend(fold.filter(event, own)),
            _ => lines.extend(own),
        }
        lines
    }

    /// Returns the terminal, if it shows the run in brief.
    fn page(&self) -> Option<Page<'_>> {
        let screen = self.screen.as_ref();
        let screen = screen.filter(|_| self.has_live_lines && !self.is_verbose)?;
        Some(Page {
            theme: self.theme,
            width: screen.width(),
            flags: &self.flags,
        })
    }

    fn render_plan(&mut self, plan: &Plan) -> Vec<Line> {
        self.estimate = plan.outage_seconds;
        // `repair` and `restore --overwrite` examine members that may be down, and stop others.
        let mut actions = plan.steps.iter().flat_map(|it| &it.actions);
        self.reports_outages = !actions.any(|it| it.kind == "examine-members");
        match plan.outage_so_far {
            Some(seconds) => self.begin_outage(Duration::from_secs_f64(seconds.max(0.0))),
            None => self.end_outage(),
        }
        let is_brief = self.page().is_some();
        if self.mode == Some(Mode::DryRun) {
            self.changes = is_brief.then(|| PlannedChanges::new(plan));
        } else {
            let screen = self.screen.clone().filter(|_| is_brief);
            self.fold = screen.map(|it| Fold::new(plan, it, self.theme));
        }
        blocks::format_plan(plan, self.theme, is_brief)
    }

    fn render_summary(&mut self, summary: &Summary) -> Vec<Line> {
        // The timings are what a rehearsal is for.
        let is_detailed = self.is_verbose || self.mode == Some(Mode::Rehearsal);
        let result = blocks::format_result(summary, self.theme);
        let lines = match self.page() {
            Some(page) => format_brief_summary(&result, summary, page, is_detailed),
            None => blocks::format_summary(summary, self.theme, is_detailed),
        };
        self.remove_moving_lines()
            .into_iter()
            .chain(lines)
            .collect()
    }

    /// Returns a line for each group of checks that passed.
    fn end_checks(&mut self) -> Vec<Line> {
        self.check_group = None;
        let tick = self.theme.tick();
        let line = |(group, count): (String, usize)| {
            let lead =
                Text::new(Role::Good, format!("  {tick} ")).and(Role::Strong, format!("{group}: "));
            let text = format!("{} passed", counted(count, "check"));
            Line::new(format!("checks of {group}"), lead, text)
        };
        let lines = self.passed.drain(..).map(line).collect();
        match &mut self.fold {
            Some(fold) => fold.hide(lines),
            None => return lines,
        }
        Vec::new()
    }

    fn render_event(&mut self, event: &Event) -> Vec<Line> {
        let theme = self.theme;
        let line = match event {
            Event::Banner(banner) => {
                self.mode = Some(banner.mode);
                self.flags.clone_from(&banner.flags);
                return blocks::format_banner(banner, &self.command, self.page().is_some());
            }
            Event::Plan(plan) => return self.render_plan(plan),
            Event::Check(finding) => return self.render_check(finding),
            Event::Failed(failure) => {
                let tasks = self
                    .page()
                    .map(|it| super::summary::format_leftovers(&self.tasks, it));
                let failure = blocks::format_failure_for_log(failure);
                return self.end_with(tasks.into_iter().flatten().chain([failure]));
            }
            Event::RolledBack(end) => {
                self.tasks.clear();
                return self.end_with(blocks::format_rollback(end, theme, self.page()));
            }
            Event::Summary(summary) => return self.render_summary(summary),
            Event::StepStarted {
                step,
                title,
                impact,
                index,
                of,
            } => {
                let (word, role) = theme::describe_impact(*impact);
                let lead = Text::new(Role::Dim, format!("[{index}/{of}] "))
                    .and(Role::Strong, step)
                    .and(role, format!("  {word}  "));
                let topic = Text::from(format!("step {index}/{of} {step} (")).and(role, word);
                Line::new(topic.and(Role::None, ")"), lead, title.as_str()).after_gap()
            }
            Event::StepFinished {
                step,
                status,
                seconds,
            } => {
                let end = match status {
                    StepStatus::Done => format!("done in {}", text::format_seconds(*seconds)),
                    status => theme::describe_step(*status).to_owned(),
                };
                let lead = Text::new(Role::Dim, format!("  {step} "));
                Line::new(format!("step {step}"), lead, Text::new(Role::Dim, end))
            }
            Event::Rewound { from, to, why } => {
                let lead = Text::new(Role::Warn, theme.symbol("  ↩ rewind ", "  < rewind "));
                let text = format!("from step {from} to step {to}: {why}");
                Line::new(Text::new(Role::Warn, "rewind"), lead, text)
            }
            Event::Note { level, message } => return blocks::format_note(*level, message, theme),
            Event::OutageStarted => {
                self.begin_outage(self.age());
                let at = format_time((self.clock)());
                let lead = Text::new(Role::Alarm, theme.symbol("● outage ", "* outage "));
                let text = format!("started at {at} UTC: clients are not served");
                Line::new("outage", lead, Text::new(Role::Alarm, text))
            }
            Event::OutageEnded { seconds, at_least } => {
                self.end_outage();
                let outage = text::format_outage(*seconds, *at_least);
                let lead = Text::new(Role::Good, theme.symbol("● outage ", "* outage "));
                let text = format!("ended after {outage}: the server is active");
                Line::new("outage", lead, Text::new(Role::Good, text))
            }
            Event::Output { step, line } => {
                let lead = format!("{:LEAD$}{}", "", theme.symbol("│ ", "| "));
                let lead = Text::new(Role::Dim, lead);
                Line::new(format!("output of {step}"), lead, line.as_str())
            }
            Event::ActionStarted { .. }
            | Event::Calls { .. }
            | Event::Progress { .. }
            | Event::Waiting { .. }
            | Event::Retry { .. }
            | Event::ActionFinished { .. } => return self.render_action(event),
            // Questions are asked on stderr, and a note says where a run has stopped.
            Event::Asked { .. }
            | Event::Answered { .. }
            | Event::Reached { .. }
            | Event::Exited { .. } => return vec![],
        };
        vec![line]
    }

    fn render_action(&mut self, event: &Event) -> Vec<Line> {
        let theme = self.theme;
        match event {
            Event::ActionStarted {
                step,
                action,
                title,
            } => {
                let id = format!("{step}/{action}");
                let screen = self.screen.as_ref().filter(|_| self.has_live_lines);
                let screen = screen.map(|it| (it, self.fold.as_ref().and_then(Fold::heading)));
                let started = Instant::now().checked_sub(self.age());
                let mut action = RunningAction::new(id, title, theme, screen, started);
                let line = self.is_verbose.then(|| announce(&mut action));
                self.running.push(action);
                line.into_iter().flatten().collect()
            }
            Event::Calls {
                step,
                action,
                calls,
            } => {
                let verbosity = match self.mode {
                    Some(Mode::DryRun) => Verbosity::Normal,
                    _ => Verbosity::Verbose,
                };
                let topic = format!("{step}/{action} calls");
                let lead = format!("{:LEAD$}{}", "", theme.symbol("→ ", "> "));
                let lead = Text::new(Role::Accent, lead);
                let line = |call: &String| Line::new(topic.as_str(), lead.clone(), call.as_str());
                let calls = calls.iter().map(line);
                calls.map(|line| line.at_verbosity(verbosity)).collect()
            }
            Event::Progress {
                step,
                action,
                unit,
                done,
                total,
            } => {
                let now = (self.clock)();
                let running = self.find_running(step, action);
                let text = running.and_then(|it| it.set_progress(*unit, *done, *total, now));
                let line = |text| Line::for_log_only(format!("{step}/{action} progress"), text);
                text.map(line).into_iter().collect()
            }
            Event::Waiting { step, action, what } => {
                let running = self.find_running(step, action);
                let is_new = running.is_some_and(|running| running.set_waiting(what));
                let line = || Line::for_log_only(format!("{step}/{action} waiting"), what.as_str());
                is_new.then(line).into_iter().collect()
            }
            Event::Retry {
                step,
                action,
                attempt,
                why,
            } => {
                if let Some(running) = self.find_running(step, action) {
                    running.stall.record_progress(Instant::now());
                }
                let lead = Text::new(Role::Warn, theme.symbol("  ↻ ", "  ~ "));
                let text = format!("attempt {attempt} failed, trying again: {why}");
                vec![Line::new(format!("{step}/{action}"), lead, text)]
            }
            Event::ActionFinished {
                step,
                action,
                status,
                seconds,
                summary,
            } => {
                let id = format!("{step}/{action}");
                let index = self.running.iter().position(|running| running.id == id);
                // Dropping it removes its bar.
                let title = index.map_or(action.clone(), |index| self.running.remove(index).title);
                // The last screen lists the tasks.
                let is_task = self.page().is_some() && summary.is_task();
                let summary = if is_task {
                    self.tasks.push(summary.clone());
                    "see the tasks at the end"
                } else {
                    &summary.to_string()
                };
                let line = finished_action(&id, title, (*status, *seconds), summary, theme);
                vec![match status {
                    ActionStatus::NotApplicable => line.at_verbosity(Verbosity::Verbose),
                    _ => line,
                }]
            }
            _ => Vec::new(),
        }
    }

    fn render_check(&mut self, finding: &Finding) -> Vec<Line> {
        // A skipped check with a reason says what is not known.
        let is_silent = finding.status == CheckStatus::Skip && finding.message.is_empty();
        if !self.is_verbose && (finding.status == CheckStatus::Pass || is_silent) {
            match self.passed.iter_mut().find(|it| it.0 == finding.group) {
                _ if is_silent => {}
                Some((_, count)) => *count += 1,
                None => self.passed.push((finding.group.clone(), 1)),
            }
            return Vec::new();
        }
        let (symbol, role, verbosity) = match finding.status {
            CheckStatus::Pass => (self.theme.tick(), Role::Good, Verbosity::Normal),
            CheckStatus::Warn => ("!", Role::Warn, Verbosity::Quiet),
            CheckStatus::Fail => (self.theme.cross(), Role::Bad, Verbosity::Quiet),
            CheckStatus::Unchecked => ("?", Role::Warn, Verbosity::Quiet),
            CheckStatus::Skip => (self.theme.dash(), Role::Dim, Verbosity::Normal),
        };
        let mut lines = Vec::new();
        if self.check_group.as_ref() != Some(&finding.group) {
            let heading = Text::new(Role::Strong, format!("  {}", finding.group));
            lines.push(Line::for_terminal_only(heading, "").at_verbosity(verbosity));
            self.check_group = Some(finding.group.clone());
        }
        let text = match finding.message.as_str() {
            "" if finding.status == CheckStatus::Skip => format!("{} is not needed", finding.id),
            "" => finding.id.clone(),
            message => message.to_owned(),
        };
        let topic = format!("check {}", finding.id);
        let result = Text::from(format!("{topic}: "));
        let result = result.and(role, theme::describe_check(finding.status));
        let lead = Text::new(role, format!("    {symbol} "));
        lines.push(Line::new(result, lead, text).at_verbosity(verbosity));
        if !finding.hint.is_empty() {
            let hint = Text::new(Role::Dim, format!("hint: {}", finding.hint));
            lines.push(Line::new(topic, "      ", hint).at_verbosity(verbosity));
        }
        lines
    }

    /// Names in a log each action that takes a while, with a hint if it makes no progress.
    pub(super) fn hints(&mut self) -> Vec<Line> {
        let now = Instant::now();
        let lead = Text::new(Role::Warn, self.theme.symbol("  ⋯ ", "  . "));
        let hint = |running: &mut RunningAction| {
            let hint = running.stall.hint_when_due(now, self.patience)?;
            Some(Line::new(running.id.as_str(), lead.clone(), hint))
        };
        let is_slow = |it: &&mut RunningAction| it.started.elapsed() >= A_WHILE;
        let slow = self.running.iter_mut().filter(is_slow);
        let mut lines: Vec<Line> = slow.filter_map(announce).collect();
        lines.extend(self.running.iter_mut().filter_map(hint));
        match &mut self.fold {
            Some(fold) => fold.show_below_step(lines),
            None => lines,
        }
    }

    /// Begins or ends a time in which the events of the run wait unread.
    pub(super) fn set_unseen(&mut self, is_unseen: bool) {
        for running in &mut self.running {
            running.stall.set_unseen(is_unseen, Instant::now());
        }
    }

    /// Removes the running actions without a trace: they have not failed.
    pub(super) fn leave_run(&mut self) {
        self.running.clear();
        self.fold = None;
    }

    /// Removes the moving lines, and shows what was held back for the end.
    pub(super) fn end_run(&mut self) -> Vec<Line> {
        let running = self.remove_moving_lines();
        let mut lines = self.fold.take().map_or_else(Vec::new, |mut it| it.unfold());
        lines.extend(running);
        let changes = self.changes.take().zip(self.page());
        lines.extend(changes.into_iter().flat_map(|(it, page)| it.format(page)));
        lines
    }

    /// Removes the moving lines. An action that still runs leaves a line that says so.
    fn remove_moving_lines(&mut self) -> Vec<Line> {
        let theme = self.theme;
        self.service = None;
        if let Some(screen) = &self.screen {
            screen.set_outage(None);
        }
        let line = |running: RunningAction| {
            let seconds = running.started.elapsed().as_secs_f64();
            let lead = action_lead((theme.cross(), Role::Bad), Some(seconds));
            Line::for_terminal_only(lead, running.title.as_str())
        };
        let mut lines = self.end_checks();
        lines.extend(self.running.drain(..).map(line));
        lines
    }

    /// Removes the moving lines and adds the last ones.
    fn end_with(&mut self, last: impl IntoIterator<Item = Line>) -> Vec<Line> {
        self.end_run().into_iter().chain(last).collect()
    }

    /// Returns the time since the event that is shown: a terminal that attaches later shows old ones.
    fn age(&self) -> Duration {
        let age = Timestamp::now().duration_since((self.clock)());
        Duration::try_from(age).unwrap_or_default()
    }

    fn begin_outage(&mut self, elapsed: Duration) {
        self.patience = PATIENCE_IN_OUTAGE;
        let Some(screen) = &self.screen else { return };
        screen.set_outage(Instant::now().checked_sub(elapsed));
        // The old line is removed before the new one is added.
        self.service = None;
        if self.has_live_lines {
            self.service = Some(show_outage(screen, self.theme, elapsed, self.estimate));
        }
    }

    fn end_outage(&mut self) {
        self.patience = PATIENCE;
        let Some(screen) = &self.screen else { return };
        screen.set_outage(None);
        self.service = None;
        // Other runs have no clients.
        if self.has_live_lines && self.mode == Some(Mode::Live) {
            self.service = Some(show_served(screen, self.theme, self.reports_outages));
        }
    }

    fn find_running(&mut self, step: &str, action: &str) -> Option<&mut RunningAction> {
        let id = format!("{step}/{action}");
        self.running.iter_mut().find(|running| running.id == id)
    }
}

/// Returns the line of a log that an action has started, once.
fn announce(action: &mut RunningAction) -> Option<Line> {
    let line = || Line::for_log_only(action.id.as_str(), format!("started: {}", action.title));
    (!std::mem::replace(&mut action.is_announced, true)).then(line)
}

/// `  ✓   1.2 s  Seal the source · openbao-0 is sealed`
fn finished_action(
    id: &str,
    title: String,
    (status, seconds): (ActionStatus, f64),
    summary: &str,
    theme: Theme,
) -> Line {
    let (mark, role) = match status {
        ActionStatus::Done => ((theme.tick(), Role::Good), Role::None),
        ActionStatus::AlreadyDone => ((theme.tick(), Role::Dim), Role::Dim),
        ActionStatus::NotApplicable => ((theme.dash(), Role::Dim), Role::Dim),
        ActionStatus::WouldRun => ((theme.symbol("○", "o"), Role::Accent), Role::None),
    };
    let time = (status == ActionStatus::Done).then_some(seconds);
    let done = |seconds| format!("{id} done in {}", text::format_seconds(seconds));
    let topic = time.map_or_else(|| id.to_owned(), done);
    let kind = id.rsplit_once('/').map_or(id, |(_, kind)| kind);
    let mut end = Vec::from_iter(time.is_none().then(|| theme::describe_action(kind, status)));
    end.extend(Some(summary).filter(|summary| !summary.is_empty()));
    let mut text = Text::new(role, title);
    if !end.is_empty() {
        let end = format!("{}{}", theme.separator(), end.join(": "));
        text = text.and(Role::Dim, end);
    }
    Line::new(topic, action_lead(mark, time), text)
}

/// The first [`LEAD`] columns of a line about an action.
fn action_lead(mark: (&str, Role), seconds: Option<f64>) -> Text {
    let time = seconds.map_or_else(String::new, text::format_short_seconds);
    Text::new(mark.1, format!("  {}", mark.0)).and(Role::Dim, format!(" {time:>7}  "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn action_without_effect_says_why() {
        let format = |status, summary| {
            let end = (status, 1.25);
            let line = finished_action("a/b", "Seal the source".into(), end, summary, Theme::PLAIN);
            line.format_for_terminal(Theme::PLAIN, 80).unwrap()
        };
        assert_eq!(
            format(ActionStatus::Done, "sealed"),
            "  +   1.2 s  Seal the source - sealed"
        );
        assert_eq!(
            format(ActionStatus::AlreadyDone, "sealed at 12:00"),
            "  +          Seal the source - already done: sealed at 12:00"
        );
        assert_eq!(
            format(ActionStatus::NotApplicable, ""),
            "  -          Seal the source - not needed"
        );
        assert_eq!(
            format(ActionStatus::WouldRun, ""),
            "  o          Seal the source - would run"
        );
    }
}

//! Moving lines at a terminal: running actions, and whether clients are served.

use std::fmt::Write;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressState, ProgressStyle};
use jiff::Timestamp;

use super::screen::{LiveLine, Screen};
use super::sink::seconds_between;
use super::stall::Stall;
use super::text;
use super::theme::{Role, Theme};
use baoctl_core::model::Unit;

const TICK: Duration = Duration::from_millis(100);
/// A narrower terminal shows neither the rate nor the remaining time.
const MIN_WIDTH_FOR_RATE: usize = 76;
/// Seconds between two progress lines in a log, unless another quarter is done.
const LOG_INTERVAL: f64 = 10.0;
/// Columns before the text of an action: a mark and the time.
pub(super) const LEAD: usize = 13;

/// Progress in one unit.
#[derive(Debug, Clone, Copy, Default)]
struct Count {
    done: u64,
    total: Option<u64>,
    /// Time and quarter of the last line in a log.
    logged: Option<(Timestamp, u8)>,
}

impl Count {
    /// Returns the text for a log at each quarter, else every 10 s.
    fn text_when_due(&mut self, unit: Unit, now: Timestamp) -> Option<String> {
        let percent = self.total.map(|total| text::percent(self.done, total));
        let quarter = percent.map_or(0, |percent| percent / 25);
        let last = self.logged.map_or(0, |(_, quarter)| quarter);
        let is_late = |(at, _)| seconds_between(at, now) >= LOG_INTERVAL;
        let is_due = quarter > last || self.logged.is_some_and(is_late);
        if is_due || self.logged.is_none() {
            self.logged = Some((now, quarter.max(last)));
        }
        let percent = percent.map_or_else(String::new, |percent| format!("{percent} %, "));
        let amount = text::format_progress(unit, self.done, self.total);
        is_due.then(|| format!("{percent}{amount}"))
    }
}

/// A running action, with its progress bar where there is a terminal.
pub(super) struct RunningAction {
    pub(super) id: String,
    pub(super) title: String,
    pub(super) started: Instant,
    pub(super) stall: Stall,
    /// True once a log has said that it started.
    pub(super) is_announced: bool,
    theme: Theme,
    line: Option<LiveLine>,
    /// Unit of the bar, and true when it shows the rate.
    bar_style: Option<(Unit, bool)>,
    /// Progress by unit: bytes, entries.
    counts: [Count; 2],
}

impl RunningAction {
    /// `screen` comes with the heading of the step, if it has one. `started` is `None` for now.
    pub(super) fn new(
        id: String,
        title: &str,
        theme: Theme,
        screen: Option<(&Screen, Option<&LiveLine>)>,
        started: Option<Instant>,
    ) -> Self {
        let now = Instant::now();
        let started = started.unwrap_or(now);
        let title = text::clean_line(title);
        let line = screen.map(|(screen, heading)| {
            let bar = ProgressBar::no_length().with_elapsed(started.elapsed());
            let line = screen.add_below(heading, bar);
            let style = template("  {spinner:.cyan} {clock}  {wide_msg}");
            line.bar.set_style(with_clock(style, theme));
            line.bar.set_message(title.clone());
            line.bar.enable_steady_tick(TICK);
            line
        });
        Self {
            id,
            title,
            started,
            stall: Stall::new(now),
            is_announced: false,
            theme,
            line,
            bar_style: None,
            counts: [Count::default(); 2],
        }
    }

    /// Returns what is done, and the total where it is known.
    pub(super) fn progress(&self, unit: Unit) -> (u64, Option<u64>) {
        let count = &self.counts[unit as usize];
        (count.done, count.total)
    }

    /// Shows progress. Returns the text for a log when one is due.
    pub(super) fn set_progress(
        &mut self,
        unit: Unit,
        done: u64,
        total: Option<u64>,
        now: Timestamp,
    ) -> Option<String> {
        let count = &mut self.counts[unit as usize];
        if (count.done, count.total) != (done, total) {
            self.stall.record_progress(Instant::now());
        }
        (count.done, count.total) = (done, total);
        let text = count.text_when_due(unit, now);
        self.redraw();
        text
    }

    /// Shows what the action waits for. Returns false when that is known already.
    pub(super) fn set_waiting(&mut self, what: &str) -> bool {
        let is_new = self.stall.record_waiting(what, Instant::now());
        self.redraw();
        is_new
    }

    fn counts(&self) -> impl Iterator<Item = (Unit, Count)> {
        [Unit::Bytes, Unit::Entries].into_iter().zip(self.counts)
    }

    fn redraw(&mut self) {
        let Some(LiveLine { screen, bar }) = &self.line else {
            return;
        };
        // Bytes predict the remaining time better than entries, which differ in size.
        let bars = self
            .counts()
            .filter_map(|(unit, count)| Some((unit, count.done, count.total.filter(|t| *t > 0)?)));
        // A finished count may be that of an earlier pass.
        let main = bars.min_by_key(|(_, done, total)| done >= total);
        if let Some((unit, done, total)) = main {
            let has_rate = screen.width() >= MIN_WIDTH_FOR_RATE;
            if self.bar_style.is_none_or(|(shown, _)| shown != unit) || done < bar.position() {
                bar.reset_eta();
            }
            if self.bar_style.replace((unit, has_rate)) != Some((unit, has_rate)) {
                bar.set_style(bar_style(self.theme, unit, has_rate));
            }
            bar.set_length(total.max(done));
            bar.set_position(done);
        }
        bar.set_message(self.message());
    }

    fn message(&self) -> String {
        let waiting = Some(&*self.stall.waiting).filter(|waiting| !waiting.is_empty());
        let other = self.counts().filter(|(unit, count)| {
            count.done > 0 && self.bar_style.is_none_or(|(shown, _)| shown != *unit)
        });
        let other = other.map(|(unit, count)| text::format_progress(unit, count.done, count.total));
        let details = waiting.map(text::clean_line).into_iter().chain(other);
        let separator = self.theme.separator();
        let details: String = details.map(|it| separator.to_owned() + &it).collect();
        format!("{}{}", self.title, self.theme.paint(Role::Dim, &details))
    }
}

/// Shows the running step above its actions.
pub(super) fn show_heading(screen: &Screen, theme: Theme, text: &str) -> LiveLine {
    let line = screen.add_below(None, ProgressBar::no_length());
    line.bar.set_style(template("{wide_msg}"));
    line.bar.set_message(theme.paint(Role::Strong, text));
    line.bar.tick();
    line
}

/// Shows the clock of an outage that has lasted for `elapsed`.
pub(super) fn show_outage(
    screen: &Screen,
    theme: Theme,
    elapsed: Duration,
    estimate: Option<f64>,
) -> LiveLine {
    let estimate = estimate.map_or_else(String::new, |seconds| {
        format!(" of about {}", text::format_seconds(seconds))
    });
    let mark = theme.symbol("●", "*");
    let clock = move |state: &ProgressState, out: &mut dyn Write| {
        let seconds = text::format_seconds(state.elapsed().as_secs_f64());
        let clock = format!("{mark} outage {seconds}{estimate}");
        let _ = out.write_str(&theme.paint(Role::Alarm, &clock));
    };
    let line = screen.add_last(ProgressBar::no_length().with_elapsed(elapsed));
    let style = template("{clock}{wide_msg}").with_key("clock", clock);
    line.bar.set_style(style);
    let advice = ": clients are not served; the run needs no terminal, Ctrl-C shows choices";
    line.bar.set_message(theme.paint(Role::Dim, advice));
    line.bar.enable_steady_tick(TICK);
    line
}

/// Shows that the run can be interrupted, and that it is in no outage if `is_served`.
pub(super) fn show_served(screen: &Screen, theme: Theme, is_served: bool) -> LiveLine {
    let line = screen.add_last(ProgressBar::no_length());
    line.bar.set_style(template("{wide_msg}"));
    let mark = theme.symbol("○", "o");
    let service = if is_served { "no outage; " } else { "" };
    let advice = "the run needs no terminal, Ctrl-C shows choices";
    let message = theme.paint(Role::Dim, &format!("{mark} {service}{advice}"));
    line.bar.set_message(message);
    line.bar.tick();
    line
}

fn template(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_spinner())
}

fn with_clock(style: ProgressStyle, theme: Theme) -> ProgressStyle {
    let ticks: &[&str] = if theme.unicode {
        &["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏", " "]
    } else {
        &["|", "/", "-", "\\", " "]
    };
    let clock = move |state: &ProgressState, out: &mut dyn Write| {
        let time = text::format_short_seconds(state.elapsed().as_secs_f64());
        let _ = out.write_str(&theme.paint(Role::Dim, &format!("{time:>7}")));
    };
    style
        .tick_strings(ticks)
        .progress_chars(theme.symbol("━╸ ", "=> "))
        .with_key("clock", clock)
}

fn bar_style(theme: Theme, unit: Unit, has_rate: bool) -> ProgressStyle {
    let numbers = if has_rate {
        "{percent:>3} %  {amount}  {rate}"
    } else {
        "{percent:>3} %"
    };
    let indent = " ".repeat(LEAD);
    let (left, right) = (theme.symbol("▕", "["), theme.symbol("▏", "]"));
    let style = template(&format!(
        "  {{spinner:.cyan}} {{clock}}  {{wide_msg}}\n{indent}{left}{{wide_bar:.cyan}}{right} {numbers}"
    ));
    let amount = move |state: &ProgressState, out: &mut dyn Write| {
        let _ = out.write_str(&text::format_progress(unit, state.pos(), state.len()));
    };
    let rate = move |state: &ProgressState, out: &mut dyn Write| {
        if state.pos() == 0 || Some(state.pos()) >= state.len() {
            return;
        }
        // A rate is far below 2^53 and not negative.
        #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)]
        let rate = state.per_sec() as u64;
        let rate = match unit {
            Unit::Bytes => text::format_bytes(rate),
            Unit::Entries => text::format_count(rate),
        };
        let left = text::format_seconds(state.eta().as_secs_f64());
        let _ = out.write_str(&theme.paint(Role::Dim, &format!("{rate}/s  {left} left")));
    };
    with_clock(style, theme)
        .with_key("amount", amount)
        .with_key("rate", rate)
}

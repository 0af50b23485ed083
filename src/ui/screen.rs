//! The terminal that bars and lines share.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use console::Term;
use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, TermLike};

use super::{Sink, lock};

/// Redraws per second.
const HERTZ: u8 = 15;

/// A terminal with lines above and bars below, which can be paused for a question.
#[derive(Clone)]
pub struct Screen {
    term: QuietTerm,
    bars: MultiProgress,
    held: Arc<Mutex<Held>>,
}

#[derive(Default)]
struct Held {
    paused: bool,
    lines: Vec<String>,
    outage: Option<Instant>,
}

impl Screen {
    /// Shows lines and bars on `term`.
    #[must_use]
    pub fn new(term: Term) -> Self {
        let term = QuietTerm {
            out: Sink::new(term.clone()),
            size: term,
            muted: Arc::default(),
            buffer: Arc::default(),
        };
        let target = ProgressDrawTarget::term_like_with_hz(Box::new(term.clone()), HERTZ);
        Self {
            term,
            bars: MultiProgress::with_draw_target(target),
            held: Arc::default(),
        }
    }

    /// Columns, at least 20 whatever the terminal says.
    #[must_use]
    pub fn width(&self) -> usize {
        usize::from(self.term.width())
    }

    /// Writes lines above the bars; while paused they are kept for later.
    pub fn print(&self, text: &str) {
        let mut held = lock(&self.held);
        if held.paused {
            held.lines.push(text.to_owned());
        } else {
            // Not `MultiProgress::println`: that pads each line to the full width.
            self.bars.suspend(|| self.term.out.write_line(text));
        }
    }

    /// Hides the bars and keeps new lines back until the result is dropped.
    #[must_use]
    pub fn pause(&self) -> PausedScreen {
        let mut held = lock(&self.held);
        held.paused = true;
        // Inside of `suspend` no ticker can draw between the clearing and the muting.
        self.bars
            .suspend(|| self.term.muted.store(true, Ordering::SeqCst));
        PausedScreen(self.clone())
    }

    /// The start of the outage, while it lasts.
    #[must_use]
    pub fn outage_since(&self) -> Option<Instant> {
        lock(&self.held).outage
    }

    pub(super) fn set_outage(&self, since: Option<Instant>) {
        lock(&self.held).outage = since;
    }

    /// Adds a moving line below the others.
    pub(super) fn add_last(&self, bar: ProgressBar) -> LiveLine {
        let (screen, bar) = (self.clone(), self.bars.add(bar));
        LiveLine { screen, bar }
    }

    /// Adds a moving line below a heading, or above all others.
    pub(super) fn add_below(&self, heading: Option<&LiveLine>, bar: ProgressBar) -> LiveLine {
        let bar = match heading {
            Some(heading) => self.bars.insert_after(&heading.bar, bar),
            None => self.bars.insert(0, bar),
        };
        let screen = self.clone();
        LiveLine { screen, bar }
    }
}

/// A screen without moving lines. Dropping it shows them again, and the lines that were kept back.
pub struct PausedScreen(Screen);

impl Drop for PausedScreen {
    fn drop(&mut self) {
        let Screen { term, bars, .. } = &self.0;
        let mut held = lock(&self.0.held);
        held.paused = false;
        let lines = std::mem::take(&mut held.lines);
        bars.suspend(|| {
            term.muted.store(false, Ordering::SeqCst);
            for line in lines {
                term.out.write_line(&line);
            }
        });
    }
}

/// A moving line, removed when dropped.
pub(super) struct LiveLine {
    pub(super) screen: Screen,
    pub(super) bar: ProgressBar,
}

impl Drop for LiveLine {
    fn drop(&mut self) {
        self.bar.disable_steady_tick();
        self.bar.finish_and_clear();
        self.screen.bars.remove(&self.bar);
    }
}

/// A terminal whose errors are dropped.
///
/// indicatif would panic on some of them when the terminal is closed.
#[derive(Debug, Clone)]
struct QuietTerm {
    out: Sink,
    size: Term,
    muted: Arc<AtomicBool>,
    buffer: Arc<Mutex<String>>,
}

impl QuietTerm {
    fn move_cursor(&self, n: usize, direction: char) -> io::Result<()> {
        match n {
            0 => Ok(()),
            n => self.write_str(&format!("\x1b[{n}{direction}")),
        }
    }
}

impl TermLike for QuietTerm {
    fn width(&self) -> u16 {
        self.size.size().1.max(20)
    }

    fn height(&self) -> u16 {
        self.size.size().0.max(4)
    }

    fn move_cursor_up(&self, n: usize) -> io::Result<()> {
        self.move_cursor(n, 'A')
    }

    fn move_cursor_down(&self, n: usize) -> io::Result<()> {
        self.move_cursor(n, 'B')
    }

    fn move_cursor_right(&self, n: usize) -> io::Result<()> {
        self.move_cursor(n, 'C')
    }

    fn move_cursor_left(&self, n: usize) -> io::Result<()> {
        self.move_cursor(n, 'D')
    }

    fn write_line(&self, text: &str) -> io::Result<()> {
        self.write_str(&format!("{text}\n"))
    }

    fn write_str(&self, text: &str) -> io::Result<()> {
        lock(&self.buffer).push_str(text);
        Ok(())
    }

    fn clear_line(&self) -> io::Result<()> {
        self.write_str("\r\x1b[2K")
    }

    fn flush(&self) -> io::Result<()> {
        let text = std::mem::take(&mut *lock(&self.buffer));
        if !self.muted.load(Ordering::SeqCst) {
            self.out.write(&text);
        }
        Ok(())
    }
}

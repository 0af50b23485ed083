//! Shows a run to people: at a terminal with moving lines, elsewhere as a log.

use std::sync::{Arc, Mutex};

use super::line::{Line, write_lines};
use super::output::Verbosity;
use super::print::stderr_width;
use super::render::Renderer;
use super::screen::Screen;
use super::sink::{Clock, Sink, format_time, lock};
use super::theme::Theme;
use super::{blocks, stall};
use baoctl_core::event::{Event, Observer};

/// Shows a run to people. Dropping it removes the moving lines.
pub struct Console {
    inner: Arc<Inner>,
}

/// The destination of the lines of a run.
pub enum Destination {
    /// Above the moving lines of a terminal.
    Terminal(Screen, Clock),
    /// One line each, with the time in UTC.
    Log(Sink, Clock),
}

struct Inner {
    destination: Destination,
    theme: Theme,
    errors: (Sink, Theme),
    verbosity: Verbosity,
    renderer: Mutex<Renderer>,
}

impl Console {
    /// Shows a run at `destination`. The reason of a failure goes to `errors` as well.
    #[must_use]
    pub fn new(
        destination: Destination,
        theme: Theme,
        errors: (Sink, Theme),
        verbosity: Verbosity,
    ) -> Self {
        let (screen, clock) = match &destination {
            Destination::Terminal(screen, clock) => (Some(screen.clone()), clock.clone()),
            Destination::Log(_, clock) => (None, clock.clone()),
        };
        let inner = Arc::new(Inner {
            destination,
            theme,
            errors,
            verbosity,
            renderer: Mutex::new(Renderer::new(theme, clock, screen, verbosity)),
        });
        stall::spawn_watcher(&inner, |inner| {
            let hints = lock(&inner.renderer).hints();
            inner.print(&hints);
        });
        Self { inner }
    }

    pub(super) fn screen(&self) -> Option<Screen> {
        match &self.inner.destination {
            Destination::Terminal(screen, _) => Some(screen.clone()),
            Destination::Log(..) => None,
        }
    }

    pub(super) fn name_command(&self, command: &str) {
        command.clone_into(&mut lock(&self.inner.renderer).command);
    }

    pub(super) fn set_unseen(&self, is_unseen: bool) {
        lock(&self.inner.renderer).set_unseen(is_unseen);
    }

    /// Removes the running actions of a run that continues without this output.
    pub(super) fn leave_run(&self) {
        lock(&self.inner.renderer).leave_run();
    }

    /// Removes the moving lines before the process ends.
    pub fn finish(&self) {
        let lines = lock(&self.inner.renderer).end_run();
        self.inner.print(&lines);
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.finish();
    }
}

impl Observer for Console {
    fn observe(&self, event: &Event) {
        let mut renderer = lock(&self.inner.renderer);
        let lines = renderer.render(event);
        self.inner.print(&lines);
        if let Event::Failed(failure) = event {
            let (errors, theme) = &self.inner.errors;
            let lines = blocks::format_failure(failure);
            write_lines(&lines, errors, *theme, stderr_width());
        }
    }
}

impl Inner {
    fn print(&self, lines: &[Line]) {
        let lines = lines.iter().filter(|it| it.verbosity <= self.verbosity);
        match &self.destination {
            Destination::Terminal(screen, _) => {
                let format = |line: &Line| line.format_for_terminal(self.theme, screen.width());
                let lines: Vec<String> = lines.filter_map(format).collect();
                if !lines.is_empty() {
                    screen.print(&lines.join("\n"));
                }
            }
            Destination::Log(out, clock) => {
                for line in lines.filter_map(|line| line.format_for_log(self.theme)) {
                    out.write_line(&format!("{} {line}", format_time(clock())));
                }
            }
        }
    }
}

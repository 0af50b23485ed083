//! Chooses the form of output for a process.

use std::io::IsTerminal;
use std::sync::Arc;

use console::Term;

use super::console::Destination;
use super::sink::{Clock, Sink};
use super::{Console, Json, Prompt, Screen, Theme};
use baoctl_core::event::{Event, Observer};

/// Amount of output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Verbosity {
    /// Warnings, failed checks, failures and one line at the end.
    Quiet,
    /// Steps, actions and checks.
    #[default]
    Normal,
    /// Also planned actions, calls and details.
    Verbose,
}

/// The output of a process, in the form that fits stdout and the flags.
#[derive(Clone)]
pub struct Output {
    console: Option<Arc<Console>>,
    observer: Arc<dyn Observer>,
}

impl Output {
    /// Chooses by stdout, the environment and the flags: see the [module](super).
    ///
    /// `quiet` beats `verbose`, the number of `-v`. Also sets the colours of the `console` crate for
    /// the process. `clock` gives the times of the events.
    #[must_use]
    pub fn detect(json: bool, quiet: bool, verbose: u8, clock: Clock) -> Self {
        let stdout = std::io::stdout().is_terminal();
        let stderr = std::io::stderr().is_terminal();
        let (theme, error_theme) = (Theme::detect(stdout), Theme::detect(stderr));
        console::set_colors_enabled(theme.color);
        console::set_colors_enabled_stderr(error_theme.color);
        if json {
            return Self {
                console: None,
                observer: Arc::new(Json::new(Sink::stdout(), clock)),
            };
        }
        let verbosity = match (quiet, verbose) {
            (true, _) => Verbosity::Quiet,
            (false, 0) => Verbosity::Normal,
            (false, _) => Verbosity::Verbose,
        };
        let can_move =
            stdout && std::env::var("TERM").is_ok_and(|term| !term.is_empty() && term != "dumb");
        let destination = if can_move {
            Destination::Terminal(Screen::new(Term::stdout()), clock)
        } else {
            Destination::Log(Sink::stdout(), clock)
        };
        let errors = (Sink::stderr(), error_theme);
        let console = Arc::new(Console::new(destination, theme, errors, verbosity));
        Self {
            observer: console.clone(),
            console: Some(console),
        }
    }

    /// Names the command that this process was started with, for the head of a run.
    pub(crate) fn with_command(self, command: &str) -> Self {
        self.console.iter().for_each(|it| it.name_command(command));
        self
    }

    /// Returns the observer that a run reports to.
    #[must_use]
    pub fn observer(&self) -> Arc<dyn Observer> {
        self.observer.clone()
    }

    /// Creates the prompt of the terminal, on stderr.
    #[must_use]
    pub fn prompt(&self) -> Prompt {
        let mut prompt = Prompt::new();
        prompt.screen = self.console.as_ref().and_then(|it| it.screen());
        prompt
    }

    /// Begins or ends a time in which the events of the run wait unread, and no action counts as stalled.
    pub(crate) fn set_unseen(&self, is_unseen: bool) {
        if let Some(console) = &self.console {
            console.set_unseen(is_unseen);
        }
    }

    /// Removes the running actions of a run that continues without this output.
    pub fn leave_run(&self) {
        if let Some(console) = &self.console {
            console.leave_run();
        }
    }

    /// Removes the moving lines. Call it before `std::process::exit`, which runs no destructors.
    pub fn finish(&self) {
        if let Some(console) = &self.console {
            console.finish();
        }
    }
}

impl Observer for Output {
    fn observe(&self, event: &Event) {
        self.observer.observe(event);
    }
}

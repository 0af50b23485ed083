//! Errors of commands: a message, an exit code and the commands to type next.

use std::fmt::{self, Display};
use std::process::ExitCode;

/// The result of a command, or of a part of it.
pub type Result<T> = std::result::Result<T, CommandError>;

/// Exit code of the process. `cli/reference.rs` describes them for scripts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// 0: done; for `snapshot diff`, no difference.
    Done,
    /// 1: failed; for `snapshot diff`, different.
    Failed,
    /// 2: the command line, a runbook or another input is wrong.
    Usage,
    /// 3: the operator declined, or no terminal and no flag answered a question.
    Declined,
    /// 4: the server or the platform did not authorise a call.
    NotAuthorised,
    /// 5: a check or a program of the runbook failed, or the command does not fit the run's state; nothing was changed.
    Preflight,
    /// 6: another process runs this migration.
    Locked,
    /// 7: the outcome of a call is unknown; `baoctl resume` finds out.
    Unknown,
    /// 8: the view of the run is closed, and the run continues.
    Detached,
    /// 9: the run failed, or stopped as requested (`--until`), while clients are not served.
    StoppedInOutage,
    /// 10: the run failed, and has rolled itself back.
    RolledBack,
    /// 11: the data is in place, and the server starts only after the operator has changed its configuration.
    NeedsEdit,
    /// The exit code of a run in another process.
    OfRun(u8),
    /// 128 plus the number of the signal that stopped the process.
    Signal(u8),
}

impl Exit {
    /// Returns the number.
    pub const fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Declined => 3,
            Self::NotAuthorised => 4,
            Self::Preflight => 5,
            Self::Locked => 6,
            Self::Unknown => 7,
            Self::Detached => 8,
            Self::StoppedInOutage => 9,
            Self::RolledBack => 10,
            Self::NeedsEdit => 11,
            Self::OfRun(code) => code,
            Self::Signal(number) => 128 + number,
        }
    }

    /// Ends the command with this exit code, the reason and the command to type next.
    pub(crate) fn refuse<T>(self, why: impl Display, next: impl Into<String>) -> Result<T> {
        Err(CommandError::new(self, why).hint(next))
    }

    /// Returns the exit code after a call that got this HTTP status, or no answer.
    pub const fn of_status(status: Option<u16>) -> Self {
        match status {
            Some(401 | 403) => Self::NotAuthorised,
            _ => Self::Failed,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// An error that ends a command. Only `main` prints it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandError {
    /// The failure and its reason.
    pub message: String,
    /// The exit code.
    pub exit: Exit,
    /// Commands to type next, the most useful first.
    pub next: Vec<String>,
}

impl CommandError {
    /// Creates an error without a next command. One of `anyhow` is shown with all its context.
    pub fn new(exit: Exit, message: impl Display) -> Self {
        Self {
            message: format!("{message:#}"),
            exit,
            next: Vec::new(),
        }
    }

    /// Adds a command to type next.
    #[must_use]
    pub fn hint(mut self, next: impl Into<String>) -> Self {
        self.next.push(next.into());
        self
    }

    /// Adds several commands to type next.
    pub(crate) fn hints(self, next: impl IntoIterator<Item = impl Into<String>>) -> Self {
        next.into_iter().fold(self, Self::hint)
    }
}

impl Display for CommandError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl<E: std::error::Error> From<E> for CommandError {
    fn from(error: E) -> Self {
        Self::new(Exit::Failed, error)
    }
}

/// Turns any error into a [`CommandError`].
pub trait OrExit<T> {
    /// Ends the command with this exit code and these next commands.
    fn or_exit(self, exit: Exit, next: &[&str]) -> Result<T>;
}

impl<T, E: Display> OrExit<T> for std::result::Result<T, E> {
    fn or_exit(self, exit: Exit, next: &[&str]) -> Result<T> {
        self.map_err(|error| CommandError::new(exit, error).hints(next.iter().copied()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_checks::context;

    #[test]
    fn missing_right_has_its_own_exit_code() {
        let exit = |status| {
            let error = context::Error::Platform(baoctl_platform::Error::Cluster {
                doing: "running a script in pod openbao-0 (pods/exec)".to_owned(),
                why: "no".to_owned(),
                status,
            });
            Exit::of_status(error.status())
        };
        assert_eq!(exit(Some(403)), Exit::NotAuthorised);
        assert_eq!(exit(None), Exit::Failed);
    }
}

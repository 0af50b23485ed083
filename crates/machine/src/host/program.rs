//! Runs the programs that manage services: `systemctl`, `podman`, `docker`.

use std::process::{Command, Output};

use baoctl_core::program::{self, ProgramError};
use baoctl_platform::{Error, Result, refused};

/// Runs a program to its end, and returns its output if it succeeds.
pub(super) fn run(program: &str, args: &[&str]) -> Result<String> {
    let shown = format!("{program} {}", args.join(" "));
    run_command(Command::new(program).args(args), &shown)
}

/// Runs a program as [`run`] does, on a thread of its own.
pub(super) async fn run_async(program: &str, args: &[&str]) -> Result<String> {
    let shown = format!("{program} {}", args.join(" "));
    let mut command = Command::new(program);
    command.args(args);
    blocking(move || run_command(&mut command, &shown)).await
}

/// Runs a command as [`run`] does. An error names it as `shown`.
pub(super) fn run_command(command: &mut Command, shown: &str) -> Result<String> {
    program::run(command, &[]).map_err(|error| match error {
        ProgramError::NotRun(error) => describe_missing(command, &error),
        ProgramError::Failed(errors) => {
            let last = errors.lines().last().unwrap_or("it says nothing");
            refused!("`{shown}` failed: {}", last.trim())
        }
    })
}

/// Runs a program to its end.
pub(super) fn output(command: &mut Command) -> Result<Output> {
    program::capture(command, &[]).map_err(|error| describe_missing(command, &error))
}

fn describe_missing(command: &Command, error: &std::io::Error) -> Error {
    Error::MissingProgram {
        program: command.get_program().display().to_string(),
        why: error.to_string(),
    }
}

/// Runs blocking work on a thread of its own.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let done = baoctl_core::model::spawn_blocking(work).await;
    done.map_err(|error| refused!("a background task failed: {error}"))?
}

//! Runs the programs that manage services: `systemctl`, `podman`, `docker`.

use std::process::{Command, Output, Stdio};

use crate::platform::{Error, Result};

/// Runs a program to its end, and returns its output if it succeeds.
pub(super) fn run(program: &str, args: &[&str]) -> Result<String> {
    let shown = format!("{program} {}", args.join(" "));
    run_command(Command::new(program).args(args), &shown)
}

/// Runs a command as [`run`] does. An error names it as `shown`.
pub(super) fn run_command(command: &mut Command, shown: &str) -> Result<String> {
    let output = output(command)?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    let last = errors.lines().rfind(|line| !line.trim().is_empty());
    Err(Error::Refused(format!(
        "`{shown}` failed: {}",
        last.unwrap_or("it says nothing").trim()
    )))
}

/// Runs a program to its end.
pub(super) fn output(command: &mut Command) -> Result<Output> {
    let output = command.stdin(Stdio::null()).output();
    output.map_err(|error| Error::MissingProgram {
        program: command.get_program().display().to_string(),
        why: error.to_string(),
    })
}

/// Runs blocking work on a thread of its own.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Error::Refused(format!("a background task failed: {error}")))?
}

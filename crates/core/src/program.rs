//! Finds other programs on this machine, and runs them to their end.
//!
//! A secret goes to a program as its input, never as an argument or a variable.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use rustix::fs::Access;

/// The failure of a program.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// It did not start, or did not take its input.
    #[error("it does not run: {0} (is it on the PATH?)")]
    NotRun(#[from] io::Error),
    /// It ended with an error. This is its standard error, which may quote its input.
    #[error("{0}")]
    Failed(String),
}

/// Finds an executable program.
///
/// A name with a `/` is relative to `directory` or absolute; any other is on the PATH.
pub fn find_program(directory: &Path, name: &str) -> Option<PathBuf> {
    let is_executable =
        |path: &PathBuf| path.is_file() && rustix::fs::access(path, Access::EXEC_OK).is_ok();
    if name.contains('/') {
        return Some(directory.join(name)).filter(is_executable);
    }
    let path = std::env::var_os("PATH")?;
    let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(name));
    candidates.find(is_executable)
}

/// Runs a program with this standard input, and returns its standard output if it succeeds.
pub fn run(command: &mut Command, input: &[u8]) -> Result<String, ProgramError> {
    let output = capture(command, input)?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(ProgramError::Failed(errors.trim().to_owned()))
}

/// Runs a program with this standard input, and returns its status and all that it prints.
pub fn capture(command: &mut Command, input: &[u8]) -> io::Result<Output> {
    if input.is_empty() {
        return command.stdin(Stdio::null()).output();
    }
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    let (pipe, mut written) = (child.stdin.take(), Ok(()));
    // A program may fill its output before it has read all.
    let output = std::thread::scope(|scope| {
        scope.spawn(|| written = pipe.map_or(Ok(()), |mut it| it.write_all(input)));
        child.wait_with_output()
    })?;
    // One that fails need not read, and says why itself.
    if output.status.success() {
        written?;
    }
    Ok(output)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// More than a pipe holds.
    const BYTES: usize = 4 << 20;

    fn run_script(script: &str) -> Result<String, ProgramError> {
        run(Command::new("sh").args(["-c", script]), &vec![b'a'; BYTES])
    }

    #[test]
    fn program_may_print_while_it_reads() {
        assert_eq!(run_script("cat").unwrap().len(), BYTES);
    }

    #[test]
    fn program_that_fails_without_reading_gives_its_own_reason() {
        let error = run_script("echo no key >&2; exit 1").unwrap_err();
        assert_eq!(error.to_string(), "no key");
    }

    #[test]
    fn success_without_reading_the_input_is_an_error() {
        assert!(matches!(run_script("true"), Err(ProgramError::NotRun(_))));
    }
}

//! Runs `git` and other programs in a checkout.

use std::path::Path;
use std::process::Command;

use super::{Error, Result};
use baoctl_core::files::file_error;
use baoctl_core::program::{self, ProgramError};

/// Runs `git` in a checkout and returns its output.
pub fn git(root: &Path, arguments: &[&str]) -> Result<String> {
    run("git", root, arguments, &[])
}

/// Runs a program in a checkout and returns its output.
pub fn run(
    program: &str,
    root: &Path,
    arguments: &[&str],
    variables: &[(&str, &Path)],
) -> Result<String> {
    let mut command = Command::new(program);
    command.current_dir(root).args(arguments);
    command.envs(variables.iter().copied());
    program::run(&mut command, &[]).map_err(|error| match error {
        ProgramError::NotRun(error) => file_error("run", Path::new(program))(error).into(),
        ProgramError::Failed(why) => Error::Program {
            command: format!("{program} {}", arguments.first().unwrap_or(&"")),
            why,
        },
    })
}

//! Runs `git` and other programs in a checkout.

use std::path::Path;
use std::process::{Command, Stdio};

use super::{Error, Result};
use crate::files::file_error;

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
    command
        .current_dir(root)
        .args(arguments)
        .stdin(Stdio::null());
    command.envs(variables.iter().copied());
    let output = command
        .output()
        .map_err(file_error("run", Path::new(program)))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(Error::Program {
        command: format!("{program} {}", arguments.first().unwrap_or(&"")),
        why: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
    })
}

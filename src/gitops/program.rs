//! Runs `git` and other programs in a checkout.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Output, Stdio};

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
    read_output(program, arguments, &output)
}

/// Runs a program with a secret on its standard input, which it reads before it prints much.
pub(super) fn run_with_input(
    program: &str,
    root: &Path,
    arguments: &[&str],
    input: &[u8],
) -> Result<String> {
    let failed = || file_error("run", Path::new(program));
    let mut command = Command::new(program);
    command.current_dir(root).args(arguments);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().map_err(failed())?;
    let written = child.stdin.take().map(|mut it| it.write_all(input));
    let output = child.wait_with_output().map_err(failed())?;
    let printed = read_output(program, arguments, &output)?;
    written.transpose().map_err(failed())?;
    Ok(printed)
}

fn read_output(program: &str, arguments: &[&str], output: &Output) -> Result<String> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(Error::Program {
        command: format!("{program} {}", arguments.first().unwrap_or(&"")),
        why: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
    })
}

//! Finds the `bao` program and its version.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::process::Command;

use baoctl_core::model::StorageKind;
use baoctl_platform::{Error, Result, ensure};

/// Output of `bao version` that is read: it is one line.
const VERSION_BYTES: u64 = 500;

/// Finds the `bao` program, and returns its absolute path.
///
/// Only `explicit`, `BAOCTL_BAO` and `PATH` count, in this order: the program gets the unseal shares.
pub fn find_bao(explicit: Option<&Path>, storage: StorageKind) -> Result<PathBuf> {
    let variable = std::env::var_os("BAOCTL_BAO").filter(|value| !value.is_empty());
    let named = explicit.map(|path| (path.to_owned(), "--bao"));
    let named = named.or_else(|| Some((variable?.into(), "BAOCTL_BAO")));
    if let Some((path, by)) = named {
        // A program that the user named is never replaced by another one.
        let found = std::path::absolute(&path).ok().filter(|it| is_program(it));
        let why = format!("{by} names it, but there is no program at this path");
        return found.ok_or_else(|| missing(&path, &why));
    }
    let searched = format!(
        "it is not in --bao, BAOCTL_BAO or PATH, and {} storage needs it",
        storage.name()
    );
    find_on_path()
        .and_then(|path| std::path::absolute(path).ok())
        .ok_or_else(|| missing(Path::new("bao"), &searched))
}

/// Finds the program of an installed server: that of `BAOCTL_BAO`, or else the one on `PATH`.
pub(crate) fn find_named_bao() -> Result<PathBuf> {
    let named = std::env::var_os("BAOCTL_BAO").filter(|value| !value.is_empty());
    let found = named.map(PathBuf::from).or_else(find_on_path);
    found.ok_or_else(|| Error::MissingProgram {
        program: "bao".to_owned(),
        why: "it is not on the PATH. Run baoctl in the server's own image, or name the program in BAOCTL_BAO".to_owned(),
    })
}

fn missing(program: &Path, why: &str) -> Error {
    Error::MissingProgram {
        program: program.display().to_string(),
        why: format!("{why}; install OpenBao, or name its program with `--bao PATH`"),
    }
}

fn is_program(path: &Path) -> bool {
    path.metadata()
        .is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
}

/// Refuses a version that does not support the storage.
pub(super) fn check_storage(version: &str, storage: StorageKind) -> Result<()> {
    ensure!(
        storage.is_served_by(version),
        "OpenBao {version} does not support {} storage: versions up to 2.6 have `file`, later ones `pebbledb`; \
         name another program with --bao, or another --source",
        storage.name()
    );
    Ok(())
}

fn find_on_path() -> Option<PathBuf> {
    std::env::split_paths(&std::env::var_os("PATH")?)
        .map(|directory| directory.join("bao"))
        .find(|program| is_program(program))
}

/// Refuses a program that does not exist, for example because it was removed.
pub(super) fn check(program: &Path) -> Result<()> {
    if is_program(program) {
        return Ok(());
    }
    Err(missing(program, "there is no program at this path"))
}

/// Runs the program to get its version, for example `2.6.2`.
pub(super) async fn version_of(program: &Path) -> Result<String> {
    check(program)?;
    let run = async {
        let mut child = Command::new(program)
            .arg("version")
            .env_clear()
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()?;
        let mut output = Vec::new();
        if let Some(stdout) = child.stdout.take() {
            // Another program may print without end.
            stdout.take(VERSION_BYTES).read_to_end(&mut output).await?;
        }
        std::io::Result::Ok(output)
    };
    let output = tokio::time::timeout(Duration::from_secs(30), run)
        .await
        .map_err(|_| missing(program, "`bao version` does not end within 30 s"))?
        .map_err(|error| missing(program, &error.to_string()))?;
    let text = String::from_utf8_lossy(&output);
    let why = format!("`bao version` prints no version: {}", text.trim());
    text.split_whitespace()
        .find_map(|word| word.strip_prefix('v'))
        .filter(|version| version.starts_with(|first: char| first.is_ascii_digit()))
        .map(baoctl_core::model::without_build)
        .ok_or_else(|| missing(program, &why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn program_that_prints_without_end_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("bao");
        std::fs::write(&program, "#!/bin/sh\nwhile :; do echo no; done\n").unwrap();
        let mode = std::fs::Permissions::from_mode(0o755);
        std::fs::set_permissions(&program, mode).unwrap();
        let error = version_of(&program).await.unwrap_err().to_string();
        assert!(error.contains("prints no version"), "{error}");
    }

    #[test]
    fn missing_program_error_says_how_to_get_it() {
        let error = find_bao(Some(Path::new("/nonexistent/bao")), StorageKind::File).unwrap_err();
        let text = error.to_string();
        assert!(
            text.contains("install OpenBao") && text.contains("--bao PATH"),
            "{text}"
        );
    }
}

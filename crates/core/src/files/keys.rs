//! Keeps files with keys or tokens out of Git.
//!
//! A command refuses a place of the operator that Git would track. Each such file is then written
//! by [`write_keys`], which makes Git ignore it if the place has changed since, or is baoctl's own.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use zeroize::Zeroizing;

use super::{
    Result, create_private_directory, directory_of, file_error, read_if_exists, write_private,
};

const IGNORE_FILE: &str = ".gitignore";

/// Returns the top of the checkout in which `git add` would take a new file at this path.
///
/// A checkout counts unless Git confirms that it ignores the file.
pub fn find_tracking_checkout(file: &Path) -> Option<std::path::PathBuf> {
    let file = std::path::absolute(file).ok()?;
    let (existing, directory) = file
        .ancestors()
        .skip(1)
        .find_map(|it| Some((it, it.canonicalize().ok()?)))?;
    let top = directory.ancestors().find(|it| it.join(".git").exists())?;
    let mut git = Command::new("git");
    git.args([
        "-c",
        "core.fsmonitor=false",
        "check-ignore",
        "--quiet",
        "--",
    ])
    .arg(Path::new(".").join(file.strip_prefix(existing).ok()?))
    .current_dir(&directory)
    .stdin(Stdio::null())
    .stderr(Stdio::null());
    // A hook of another repository sets them.
    for name in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"] {
        git.env_remove(name);
    }
    let is_ignored = git.status().is_ok_and(|it| it.success());
    (!is_ignored).then(|| top.to_owned())
}

/// Says why the operator may not name this file for keys or a token; `None` if they may.
pub fn explain_tracked(file: &Path) -> Option<String> {
    let top = find_tracking_checkout(file)?;
    Some(format!(
        "it would be in the repository {}, where Git does not ignore it",
        top.display()
    ))
}

/// Writes a private file with keys or a token that Git does not track, and reads it back.
pub fn write_keys(file: &Path, text: &[u8]) -> Result<()> {
    if find_tracking_checkout(file).is_some() {
        ignore_file(file)?;
    }
    write_checked(file, text)
}

/// Writes a private file, and reads it back.
pub fn write_checked(file: &Path, text: &[u8]) -> Result<()> {
    write_private(file, text)?;
    let read = read_if_exists(file)?.map(Zeroizing::new);
    if read.is_some_and(|it| *it == text) {
        return Ok(());
    }
    let why = io::Error::other("it differs from what was written to it");
    Err(file_error("write", file)(why))
}

/// Adds a file and its temporary name to the ignore file beside it.
fn ignore_file(file: &Path) -> Result<()> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let escape = |it: char| match it {
        '\\' | '*' | '?' | '[' | ' ' => format!("\\{it}"),
        _ => it.to_string(),
    };
    let name: String = name.chars().map(escape).collect();
    let lines = format!("\n/{name}\n/{name}.temp\n");
    let list = directory_of(file).join(IGNORE_FILE);
    if read_if_exists(&list)?.is_some_and(|it| it.ends_with(lines.as_bytes())) {
        return Ok(());
    }
    let opened = File::options().append(true).create(true).open(&list);
    let written = opened.and_then(|mut it| it.write_all(lines.as_bytes()));
    written.map_err(file_error("write", &list))
}

/// Makes Git ignore a directory that holds only the files of baoctl.
pub fn ignore_directory(directory: &Path) -> Result<()> {
    write_private(&directory.join(IGNORE_FILE), b"*\n")
}

/// Creates a private directory for the files of runs. Git ignores a new one in a checkout.
pub fn create_run_directory(directory: &Path) -> Result<()> {
    let is_new = !directory.exists();
    create_private_directory(directory)?;
    if is_new && find_tracking_checkout(&directory.join(IGNORE_FILE)).is_some() {
        ignore_directory(directory)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn git(top: &Path, words: &[&str]) -> String {
        let output = Command::new("git").args(words).current_dir(top).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[test]
    fn git_stages_no_written_keys_and_each_tracked_place_is_found() {
        let directory = tempfile::tempdir().unwrap();
        let (top, link) = (directory.path().join("repo"), directory.path().join("link"));
        fs::create_dir_all(top.join("sub")).unwrap();
        std::os::unix::fs::symlink(top.join("sub"), &link).unwrap();
        git(&top, &["init", "--quiet"]);
        fs::write(top.join(IGNORE_FILE), "private/\nin-index").unwrap();
        fs::write(top.join("in-index"), "").unwrap();
        git(&top, &["add", "--force", "in-index"]);
        for (file, is_tracked) in [
            (top.join("keys.json"), true),
            (top.join("new/deeper/keys.json"), true),
            (link.join("keys.json"), true),
            (top.join("in-index"), true),
            (top.join("private/keys.json"), false),
            (top.join("../keys.json"), false),
        ] {
            assert_eq!(explain_tracked(&file).is_some(), is_tracked, "{file:?}");
        }

        for file in [top.join("[a] *.json "), link.join(":!token")] {
            write_keys(&file, b"canary").unwrap();
        }
        create_run_directory(&top.join("runs/prod")).unwrap();
        fs::write(top.join("runs/prod/output"), "canary").unwrap();
        create_run_directory(&top).unwrap();
        git(&top, &["add", "--all"]);
        assert_eq!(
            git(&top, &["ls-files"]),
            ".gitignore\nin-index\nsub/.gitignore\n"
        );
    }
}

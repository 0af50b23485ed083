//! The files that flags name.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

use crate::session::{Exit, OrExit, Result};

/// Returns the absolute path of a file or directory that can be opened. Pipes are not tried: they can be read once.
pub(super) fn check_readable(option: &str, path: &Path) -> Result<PathBuf> {
    let opened = std::fs::metadata(path).and_then(|found| {
        if found.is_file() || found.is_dir() {
            std::fs::File::open(path)?;
        }
        std::path::absolute(path)
    });
    let next = format!("the same command with {option} PATH");
    opened.or_else(|why| Exit::Usage.refuse(format!("{option} {}: {why}", path.display()), next))
}

/// Returns the absolute path of a file: a later command may run in another directory.
pub(super) fn absolute(option: &str, path: Option<&Path>) -> Result<Option<PathBuf>> {
    let path = path.map(std::path::absolute).transpose();
    path.context(option.to_owned()).or_exit(Exit::Usage, &[])
}

/// True for standard input, a pipe or a device: they can be read once.
pub(super) fn is_stream(file: &Path) -> bool {
    let is_special = |it: std::fs::Metadata| !it.is_file() && !it.is_dir();
    file == Path::new("-") || file.metadata().is_ok_and(is_special)
}

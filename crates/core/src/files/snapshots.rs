//! The names of the snapshots that `baoctl backup` and its schedules save.

use std::path::{Path, PathBuf};

use itertools::Itertools;

use super::{Result, file_error};

/// The end of such a name, with the time in UTC.
pub const SNAPSHOT_TIME: &str = "-%Y%m%dT%H%M%SZ.snap";

/// Lists the regular files that have exactly this prefix and a time as their name, the newest
/// first.
pub fn list_snapshots(directory: &Path, prefix: &str) -> Result<Vec<PathBuf>> {
    let format = format!("{prefix}{SNAPSHOT_TIME}");
    let entries = std::fs::read_dir(directory).map_err(file_error("read", directory))?;
    let own = entries.flatten().filter(|it| {
        jiff::civil::DateTime::strptime(&format, it.file_name().as_encoded_bytes()).is_ok()
            && it.file_type().is_ok_and(|it| it.is_file())
    });
    Ok(own.map(|it| it.path()).sorted().rev().collect())
}

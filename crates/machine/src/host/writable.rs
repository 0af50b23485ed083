//! Finds out before the outage whether the configuration file can be replaced.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};

use super::names::WAY_BESIDE_DATA;
use baoctl_core::files::{self, file_error};
use baoctl_platform::{Error, Result, refused};

/// Refuses a file that is read-only, immutable or a mount point. It changes nothing.
pub(super) fn check_replaceable(file: &Path) -> Result<()> {
    let real = file.canonicalize().map_err(file_error("resolve", file))?;
    for path in real.ancestors().take(2) {
        access(path, Access::WRITE_OK).map_err(|error| refuse(file, error))?;
    }
    if find_mount_point(&real).is_some_and(|it| it == real) {
        return Err(refuse(file, "it is a mount point"));
    }
    Ok(())
}

/// Returns the mount point that a path lies in, or is.
pub(super) fn find_mount_point(path: &Path) -> Option<PathBuf> {
    let real = path.canonicalize().ok()?;
    let mounts = std::fs::read_to_string("/proc/self/mounts").ok()?;
    let points = mounts.lines().filter_map(|it| it.split(' ').nth(1));
    let points = points.map(|it| PathBuf::from(it.replace("\\040", " ")));
    points.filter(|it| real.starts_with(it)).max()
}

/// Does all that replaces the file, but for the last rename.
pub(super) fn try_replace(file: &Path) -> Result<()> {
    check_replaceable(file)?;
    let text = std::fs::read(file).map_err(file_error("read", file))?;
    let prepared = files::prepare_content(file, &text);
    prepared.map(drop).map_err(|error| refuse(file, error))
}

fn refuse(file: &Path, why: impl Display) -> Error {
    refused!(
        "cannot replace {}: {why}. Make it writable, or copy it to a writable directory and name \
         the copy in the unit's `-config` or the container's volumes. Or {WAY_BESIDE_DATA}",
        file.display()
    )
}

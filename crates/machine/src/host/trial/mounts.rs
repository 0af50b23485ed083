//! Copies of a container's volumes, so that its trial can change none of the real ones.

use std::collections::VecDeque;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};

use super::ConfigFiles;
use baoctl_core::files::{self, file_error};
use baoctl_platform::Result;

/// Entries of one volume that are copied, those near its top first.
const MAX_ENTRIES: usize = 2_000;
/// Larger files are logs or backups, and stay empty in the copy, unless they are programs.
const MAX_BYTES: u64 = 1 << 20;
/// The names of file storage and of Raft. Certificates and the like may lie beside them.
const STORAGE: [&str; 8] = [
    "audit",
    "auth",
    "core",
    "logical",
    "namespaces",
    "raft",
    "sys",
    "vault.db",
];

/// Copies volumes without the server's data. Its paths have no symbolic links.
pub(super) struct MountCopier {
    pub data: PathBuf,
    pub work_dir: PathBuf,
    /// The files that have another text in the copy.
    pub texts: ConfigFiles,
}

impl MountCopier {
    /// Returns what the trial mounts for `source`: itself if that is harmless, else `copy`.
    ///
    /// `None` for a socket, a device or the kernel's files, by which the trial could act on the
    /// source.
    pub fn provide(
        &self,
        source: &Path,
        is_writable: bool,
        copy: PathBuf,
    ) -> Result<Option<PathBuf>> {
        if source.starts_with("/proc") || source.starts_with("/sys") {
            return Ok(None);
        }
        let entries = self.list(source);
        let is_special =
            |(_, it): &(_, Metadata)| !(it.is_file() || it.is_dir() || it.is_symlink());
        if entries.first().is_none_or(is_special) {
            return Ok(None);
        }
        let is_harmless = entries.len() < MAX_ENTRIES && !entries.iter().any(is_special);
        if is_harmless && !is_writable && !self.is_needed(source) && !self.is_excluded(source) {
            return Ok(Some(source.to_owned()));
        }
        for (path, found) in entries.iter().filter(|it| !is_special(it)) {
            let rest = path.components().skip(source.components().count());
            let to: PathBuf = copy.components().chain(rest).collect();
            let copied = self.copy_entry(path, found, &to);
            // The running server may remove a file meanwhile.
            if path.symlink_metadata().is_ok() {
                copied.map_err(file_error("copy", path))?;
            }
        }
        Ok(Some(copy))
    }

    /// True for the data directory, the configuration files and the directories above them.
    fn is_needed(&self, path: &Path) -> bool {
        let mut needed = self.texts.keys().chain([&self.data]);
        needed.any(|it| it.starts_with(path))
    }

    /// True for the server's data, and for the run's copies of it.
    fn is_excluded(&self, path: &Path) -> bool {
        let top = path.strip_prefix(&self.data).ok();
        let top = top.and_then(|rest| rest.iter().next()?.to_str());
        let starts = ["_", ".baoctl", "raft-aside-"];
        let is_data =
            |it: &str| STORAGE.contains(&it) || starts.iter().any(|start| it.starts_with(start));
        path == self.work_dir || top.is_some_and(is_data)
    }

    /// Lists a volume, each directory before its contents.
    fn list(&self, source: &Path) -> Vec<(PathBuf, Metadata)> {
        let (mut found, mut pending) = (Vec::new(), VecDeque::from([source.to_owned()]));
        while let Some(path) = pending.pop_front() {
            let is_wanted = found.len() < MAX_ENTRIES || self.is_needed(&path);
            let Some(Ok(metadata)) = is_wanted.then(|| path.symlink_metadata()) else {
                continue;
            };
            if metadata.is_dir() {
                let below = fs::read_dir(&path).into_iter().flatten().flatten();
                let below = below.map(|it| it.path());
                pending.extend(below.filter(|it| self.is_needed(it) || !self.is_excluded(it)));
            }
            found.push((path, metadata));
        }
        found
    }

    fn copy_entry(&self, path: &Path, found: &Metadata, to: &Path) -> io::Result<()> {
        if found.is_symlink() {
            return symlink(fs::read_link(path)?, to);
        } else if found.is_dir() {
            fs::create_dir(to)?;
        } else if let Some(text) = self.texts.get(path) {
            fs::write(to, text)?;
        } else if found.len() <= MAX_BYTES || found.mode() & 0o111 != 0 {
            fs::copy(path, to)?;
        } else {
            fs::write(to, "")?;
        }
        match files::copy_access(path, to) {
            // The attributes of another file system.
            Err(error) if error.kind() == io::ErrorKind::Unsupported => Ok(()),
            copied => copied,
        }
    }
}

//! Searches a directory or an archive without a data directory for the file that has the data.

use std::path::Path;

use super::STORE;
use super::kind::{FileKind, HEAD};
use crate::Result;
use crate::data_dir::copy::{Container, MAX_DEPTH};
use baoctl_core::files::file_error;

/// The file with the entries of a snapshot that was unpacked.
pub(super) const STATE: &str = "state.bin";
/// Files of each rank that are remembered.
const MAX_FILES: usize = 1000;

/// The paths of files that may have the data.
#[derive(Default)]
struct Candidates {
    /// Snapshots and stores.
    certain: Vec<String>,
    /// Files that must be unpacked or decrypted to tell.
    packed: Vec<String>,
}

/// Splits a path after its last slash.
pub(super) fn split_name(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |it| it + 1))
}

impl Candidates {
    fn add(&mut self, path: &str, kind: FileKind) {
        let list = match (split_name(path).1, kind) {
            (STORE | STATE, _) | (_, FileKind::Snapshot) => &mut self.certain,
            (_, FileKind::Packed(_) | FileKind::Foreign(_)) => &mut self.packed,
            _ => return,
        };
        if list.len() < MAX_FILES {
            list.push(path.to_owned());
        }
    }

    /// Links are not followed.
    fn add_directory(&mut self, top: &Path, below: &str) -> Result<()> {
        // `lost+found` cannot be listed.
        for entry in std::fs::read_dir(top.join(below))
            .into_iter()
            .flatten()
            .flatten()
        {
            let path = format!("{below}{}", entry.file_name().to_string_lossy());
            match entry.file_type() {
                Ok(it) if it.is_dir() && below.matches('/').count() < MAX_DEPTH => {
                    self.add_directory(top, &format!("{path}/"))?;
                }
                Ok(it) if it.is_file() => {
                    let file = entry.path();
                    self.add(
                        &path,
                        FileKind::of_file(&file).map_err(file_error("read", &file))?,
                    );
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Lists the best files by their paths. A store stands for all else on its volume.
pub(super) fn list_candidates(container: &Container) -> Result<Vec<String>> {
    let mut found = Candidates::default();
    match container {
        Container::Directory(top) => found.add_directory(top, "")?,
        Container::Archive(archive) => archive.for_each(&mut |member| {
            if member.special.is_none() {
                let (path, mut head) = (String::from_utf8_lossy(member.path), Vec::new());
                (member.copy)(&mut head, HEAD).map_err(file_error("read", Path::new(&*path)))?;
                found.add(&path, FileKind::of(&head));
            }
            Ok(())
        })?,
    }
    let is_on_volume = |path: &String| {
        let mut others = found
            .certain
            .iter()
            .filter(|it| *it != path)
            .map(|it| split_name(it));
        others.any(|(volume, name)| name == STORE && path.starts_with(volume))
    };
    let mut best = if found.certain.is_empty() {
        found.packed
    } else {
        found.certain.clone()
    };
    best.retain(|it| !is_on_volume(it));
    best.sort();
    Ok(best)
}

//! A copy of a data directory as people keep it: a directory or an archive, with the data at any depth.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::archive::Archive;
use super::chunk::{Chunk, Detail};
use super::layout::{KEYRING_FILE, is_store, is_stray_directory};
use super::members::MemberReader;
use super::types::{DataSource, ReadOptions};
use super::walk::DirectoryReader;
use crate::error::{DataFileProblem, Result, StorageError};
use crate::input::{Input, Preference, STORE, is_archive};

/// Levels of directories in which the data is searched.
pub(crate) const MAX_DEPTH: usize = 32;
/// Keyrings that are remembered. A secrets engine may have any number of entries with that name.
const MAX_KEYRINGS: usize = 1000;
const LOCK_FILE: &str = "core/_migration";

/// A copy whose data was found.
#[derive(Debug)]
pub struct DataCopy {
    pub container: Container,
    /// The data directory within it: empty, or a path that ends with a slash.
    root: String,
    /// The directories in it that have the data of another time or server.
    backups: BTreeSet<String>,
    pub(crate) search: KeyringSearch,
    /// True if a Raft store lies beside the data.
    pub has_store: bool,
    /// True if the data has the migration lock.
    pub is_locked: bool,
}

/// The result of the search for a keyring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyringSearch {
    Found,
    Missing,
    /// There is none down to [`MAX_DEPTH`], and there are deeper directories.
    TooDeep,
}

#[derive(Debug)]
pub enum Container {
    Directory(PathBuf),
    Archive(Archive),
}

impl DataCopy {
    /// Opens a directory, an archive, a pipe, or `-` for standard input, and finds the data.
    ///
    /// A pipe, and an archive within an archive, are kept in a file without a name in `scratch`.
    pub fn open(path: &Path, scratch: &Path) -> Result<Self> {
        match Input::open_in(path, Preference::DataDirectory, scratch)? {
            Input::Data(copy) => Ok(copy),
            Input::Snapshot(_) => Err(refuse(
                path,
                "a Raft snapshot or store, and no copy of a data directory",
            )),
        }
    }

    /// Searches a directory or an archive, which errors call `path`.
    pub fn find(container: Container, path: &Path) -> Result<Self> {
        let (mut keyrings, mut marks) = (BTreeSet::new(), BTreeSet::new());
        let mut has_deeper_levels = false;
        match &container {
            Container::Directory(top) => has_deeper_levels = find_keyrings(top, "", &mut keyrings),
            Container::Archive(archive) => archive.for_each(&mut |member| {
                let name = String::from_utf8_lossy(member.path);
                if (name.ends_with(STORE) || name.ends_with(LOCK_FILE))
                    && marks.len() < MAX_KEYRINGS
                {
                    marks.insert(name.to_string());
                }
                let root = name.strip_suffix(KEYRING_FILE);
                let root = root.filter(|it| it.is_empty() || it.ends_with('/'));
                if let Some(root) = root {
                    keyrings.insert((root.len(), root.to_owned()));
                    if keyrings.len() > MAX_KEYRINGS {
                        keyrings.pop_last();
                    }
                }
                Ok(())
            })?,
        }
        let mut roots: Vec<String> = Vec::new();
        let mut backups = BTreeSet::new();
        // The shortest first, so that a directory precedes those in it.
        for (_, found) in keyrings {
            match roots.iter().find_map(|it| found.strip_prefix(it.as_str())) {
                Some(rest) => drop(backups.insert(top_of(rest).to_owned())),
                None => roots.push(found),
            }
        }
        if roots.len() > 1 {
            roots.truncate(10);
            let why = format!(
                "it has several data directories: {}. Name one of them, after you unpack an archive",
                roots.join(", ")
            );
            return Err(refuse(path, &why));
        }
        let (search, root) = match roots.pop() {
            Some(root) => (KeyringSearch::Found, root),
            None if has_deeper_levels => (KeyringSearch::TooDeep, String::new()),
            None => (KeyringSearch::Missing, String::new()),
        };
        let has = |name: &str| match &container {
            Container::Directory(top) => top.join(&root).join(name).is_file(),
            Container::Archive(_) => marks.contains(&format!("{root}{name}")),
        };
        Ok(Self {
            search,
            has_store: has(STORE),
            is_locked: has(LOCK_FILE),
            container,
            root,
            backups,
        })
    }

    /// True for a directory, and for an archive that is no Raft snapshot.
    pub fn is_at(path: &Path) -> bool {
        path.is_dir() || path.is_file() && is_archive(path)
    }

    /// Returns the data directory within the copy; empty if it is the copy itself.
    pub fn root(&self) -> &str {
        &self.root
    }

    /// Returns it as the source of a conversion.
    pub const fn source(&self) -> DataSource<'_> {
        DataSource::Copy(self)
    }

    /// True if its files can change while they are read.
    pub const fn is_directory(&self) -> bool {
        matches!(self.container, Container::Directory(_))
    }

    /// True for a name in the data directory that no server wrote.
    fn leaves_out(&self, name: &str, is_directory: bool) -> bool {
        match is_directory {
            _ if is_store(name) => false,
            true => self.backups.contains(name) || is_stray_directory(name),
            false => !name.starts_with('_'),
        }
    }

    pub(super) fn read(
        &self,
        options: &ReadOptions,
        detail: Detail,
        each: &mut dyn FnMut(Chunk) -> Result<()>,
    ) -> Result<()> {
        let leaves_out = |name: &str, is_directory| self.leaves_out(name, is_directory);
        match &self.container {
            Container::Directory(path) => {
                let root = path.join(&self.root);
                let mut reader = DirectoryReader::new(&root, options, detail);
                reader.leaves_out = &leaves_out;
                reader.read(each)
            }
            Container::Archive(archive) => {
                let mut reader = MemberReader::new(options, detail, each);
                archive.for_each(&mut |member| {
                    let Some(path) = member.path.strip_prefix(self.root.as_bytes()) else {
                        return reader.leave_out(member.path);
                    };
                    let end = path.iter().position(|it| *it == b'/');
                    let top = &path[..end.unwrap_or(path.len())];
                    if leaves_out(&String::from_utf8_lossy(top), end.is_some()) {
                        return reader.leave_out(&path[..end.map_or(path.len(), |it| it + 1)]);
                    }
                    reader.add(path, member)
                })?;
                reader.finish()
            }
        }
    }
}

fn top_of(path: &str) -> &str {
    path.split('/').next().unwrap_or_default()
}

pub(crate) fn refuse(path: &Path, why: &str) -> StorageError {
    let problem = DataFileProblem::NoCopy(why.to_owned());
    StorageError::data_file(path.display().to_string(), problem)
}

/// Adds the directories with a keyring, each after the length of its path. Links are not followed.
///
/// Returns true if there are directories below [`MAX_DEPTH`].
fn find_keyrings(top: &Path, below: &str, found: &mut BTreeSet<(usize, String)>) -> bool {
    let directory = top.join(below);
    let is_data = directory.join(KEYRING_FILE).symlink_metadata().is_ok();
    if is_data {
        found.insert((below.len(), below.to_owned()));
    }
    if found.len() >= MAX_KEYRINGS {
        return false;
    }
    let (is_last_level, mut has_deeper) = (below.matches('/').count() >= MAX_DEPTH, false);
    // What cannot be listed here fails later, if it belongs to the data.
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        if entry.file_type().is_ok_and(|it| it.is_dir()) && !(is_data && is_store(&name)) {
            has_deeper |= is_last_level || find_keyrings(top, &format!("{below}{name}/"), found);
        }
    }
    has_deeper
}

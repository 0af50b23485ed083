//! The files of a data directory: listed, hashed, archived and removed.

use std::fs::{self, DirEntry};
use std::io;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::thread;

use itertools::Itertools;

use super::relay::Relay;
use super::volume;
use baoctl_core::files::{self, PrivateFile, file_error};
use baoctl_core::model::{Meter, Unit};
use baoctl_platform::{Error, Result, bail};
use baoctl_storage::data_dir::is_raft_directory;
use baoctl_storage::key::{key_to_path, name_file, parent_directories, path_to_key};
use baoctl_storage::{
    DataFileProblem, DataSource, Digest, DigestList, ReadOptions, SourceState, StorageError,
};

/// The key of the migration lock, which keeps a server on file storage from starting.
pub(super) const MIGRATION_LOCK: &str = "core/migration";

/// Threads that remove files. Each removal waits for the disk, so they halve the time even on two cores.
const REMOVERS: usize = 16;

/// Returns the file of an entry: `a/b/_c` for the key `a/b/c`.
pub(super) fn entry_file(data: &Path, key: &str) -> Result<PathBuf> {
    Ok(data.join(key_to_path(key)?))
}

/// Hashes a data directory, and archives the same bytes if there is a place for that.
///
/// Any migration lock is left out: the caller decides whether it is valid.
pub(super) fn manifest(
    data: &Path,
    phase: SourceState,
    archive: Option<&Path>,
    relay: &Relay,
) -> Result<DigestList> {
    let options = ReadOptions {
        phase,
        migration_lock: files::read_if_exists(&entry_file(data, MIGRATION_LOCK)?)?,
    };
    let mut tries = 0;
    loop {
        let made = match archive {
            Some(to) => {
                baoctl_storage::data_dir::archive_directory(data, &options, to, relay, &|| {
                    relay.is_cancelled()
                })
            }
            // The conversion of sealed data tests its files, and clients may wait.
            None if phase == SourceState::Sealed => {
                baoctl_storage::data_dir::hash_directory(data, &options, relay)
            }
            None => baoctl_storage::create_manifest(DataSource::Directory(data), &options, relay)
                .map(|it| it.0),
        };
        match made {
            // A server that has just been sealed may still finish requests.
            Err(StorageError::DataFile {
                problem: DataFileProblem::Vanished,
                ..
            }) if tries < 3 => tries += 1,
            made => return Ok(made?),
        }
    }
}

/// Archives the entries of a data directory as a tar file, which appears whole or not at all.
pub(super) fn archive(data: &Path, to: &Path, relay: &Relay) -> Result<()> {
    let mut tar = tar::Builder::new(PrivateFile::create(to)?);
    // Any other file may have keys in plain text.
    let is_entry = |path: &Path| !matches!(path_to_key(&path.to_string_lossy()), Ok(None));
    read_files(data, relay, &is_entry, &mut |path, bytes| {
        let appended = baoctl_storage::data_dir::append_file(&mut tar, path, bytes);
        Ok(appended.map_err(file_error("write", to))?)
    })?;
    let archive = tar.into_inner().map_err(file_error("write", to))?;
    Ok(archive.publish()?)
}

/// Returns the digest of every file that does not belong to Raft; none without a directory.
pub(super) fn digests(data: &Path, relay: &Relay) -> Result<DigestList> {
    let mut found = DigestList::default();
    if data.exists() {
        read_files(data, relay, &|_| true, &mut |path, bytes| {
            let path = name_file(path.as_os_str().as_encoded_bytes());
            Ok(found.push(&path, Digest::of(bytes))?)
        })?;
    }
    found.sort()?;
    Ok(found)
}

/// Removes files, and the directories that this leaves empty.
pub(super) fn remove(data: &Path, paths: &[String], relay: &Relay) -> Result<()> {
    for_each_in_threads(paths, |path| {
        check_cancelled(relay)?;
        let file = data.join(path);
        match fs::remove_file(&file) {
            Err(error) if !is_missing(&error) => Err(file_error("remove", &file)(error).into()),
            _ => Ok(()),
        }
    })?;
    let directories = parent_directories(paths).into_iter();
    let levels = directories.into_group_map_by(|it| it.matches('/').count());
    for (_, level) in levels.into_iter().sorted().rev() {
        for_each_in_threads(&level, |directory| {
            // Fails for a directory that is not empty, which stays.
            let _ = fs::remove_dir(data.join(directory));
            Ok(())
        })?;
    }
    Ok(files::sync_directory(data)?)
}

/// Divides the items among [`REMOVERS`] threads, and returns the first error.
fn for_each_in_threads<T: Sync>(items: &[T], each: impl Fn(&T) -> Result<()> + Sync) -> Result<()> {
    thread::scope(|scope| {
        let parts = items.chunks(items.len().div_ceil(REMOVERS).max(1));
        let threads = parts.map(|part| scope.spawn(|| part.iter().try_for_each(&each)));
        let mut threads = threads.collect_vec().into_iter();
        threads.try_for_each(|it| it.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// Fails if the caller no longer waits.
pub(super) fn check_cancelled(relay: &Relay) -> Result<()> {
    if relay.is_cancelled() {
        return Err(Error::Refused("the operation was cancelled".to_owned()));
    }
    Ok(())
}

/// Calls `each` with the relative path and contents of every wanted file that does not belong to Raft.
fn read_files(
    data: &Path,
    relay: &Relay,
    is_wanted: &dyn Fn(&Path) -> bool,
    each: &mut dyn FnMut(&Path, &[u8]) -> Result<()>,
) -> Result<()> {
    walk_files(data, relay, &mut |path| {
        if !is_wanted(path) {
            return Ok(());
        }
        // Read whole, because a running server may replace the file meanwhile.
        let Some(bytes) = files::read_if_exists(&data.join(path))? else {
            return Ok(());
        };
        each(path, &bytes)?;
        relay.advance(Unit::Entries, 1);
        relay.advance(Unit::Bytes, bytes.len() as u64);
        Ok(())
    })
}

/// Calls `each` with the relative path of every file that does not belong to Raft.
///
/// Files and directories may vanish meanwhile, as they do under a running server.
pub(super) fn walk_files(
    data: &Path,
    relay: &Relay,
    each: &mut dyn FnMut(&Path) -> Result<()>,
) -> Result<()> {
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        let is_top = directory.as_os_str().is_empty();
        let entries = match list(&data.join(&directory)) {
            Err(error) if !is_top && is_missing(&error.source) => continue,
            entries => entries?,
        };
        for entry in entries {
            check_cancelled(relay)?;
            let name = entry.file_name();
            let is_of_raft = |it: &str| volume::is_foreign(it) || is_raft_directory(data, it);
            if is_top && name.to_str().is_some_and(is_of_raft) {
                continue;
            }
            let path = directory.join(name);
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => directories.push(path),
                Ok(kind) if kind.is_file() => each(&path)?,
                Ok(_) => {
                    bail!(
                        "{} is neither a file nor a directory: it does not belong in a data \
                         directory",
                        entry.path().display()
                    );
                }
                Err(error) if is_missing(&error) => {}
                Err(error) => return Err(file_error("examine", &entry.path())(error).into()),
            }
        }
    }
    Ok(())
}

/// Counts the files that do not belong to Raft.
pub(super) fn count_files(data: &Path, relay: &Relay) -> Result<u64> {
    let mut files = 0;
    walk_files(data, relay, &mut |_| {
        files += 1;
        Ok(())
    })?;
    Ok(files)
}

/// Lists a directory, sorted by name.
pub(super) fn list(directory: &Path) -> files::Result<Vec<DirEntry>> {
    let entries = fs::read_dir(directory).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let mut entries = entries.map_err(file_error("list", directory))?;
    entries.sort_by_cached_key(DirEntry::file_name);
    Ok(entries)
}

pub(super) fn is_missing(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::NotFound
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::ffi::OsStr;
    use std::io::Read;
    use std::os::unix::ffi::OsStrExt;

    use super::*;
    use crate::local::relay::test_relay;

    fn write_entry(data: &Path, key: &str, text: &str) {
        let file = entry_file(data, key).unwrap();
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }

    #[test]
    fn entry_file_has_an_underscore_and_stays_in_the_data_directory() {
        let data = Path::new("/d");
        let file = |key| entry_file(data, key).unwrap();
        assert_eq!(file("core/migration"), Path::new("/d/core/_migration"));
        assert_eq!(file("top"), Path::new("/d/_top"));
        for key in ["", "a/", "/a", "a//b", "../a", "a/..", "a/./b", "a\0b"] {
            assert!(entry_file(data, key).is_err(), "{key}");
        }
    }

    #[test]
    fn archive_has_all_entries_and_no_other_files() {
        let work = tempfile::tempdir().unwrap();
        let data = work.path().join("data");
        let (a, b) = ("a".repeat(90), "b".repeat(90));
        write_entry(&data, "core/keyring", "one");
        write_entry(&data, &format!("logical/{a}/{b}"), "two");
        for name in ["vault.db", "init.json", "core/notes.txt"] {
            fs::write(data.join(name), "no").unwrap();
        }
        for directory in ["keys", "raft", "raft-aside-x", "lost+found"] {
            fs::create_dir(data.join(directory)).unwrap();
            fs::write(data.join(directory).join("file"), "no").unwrap();
        }
        let to = work.path().join("copy.tar");
        let (relay, _progress) = test_relay();
        archive(&data, &to, &relay).unwrap();

        let mut archive = tar::Archive::new(fs::File::open(&to).unwrap());
        let read = |entry: io::Result<tar::Entry<'_, fs::File>>| {
            let mut entry = entry.unwrap();
            let path = entry.path().unwrap().display().to_string();
            let mut text = String::new();
            entry.read_to_string(&mut text).unwrap();
            (path, text)
        };
        let found: BTreeMap<String, String> = archive.entries().unwrap().map(read).collect();
        let expected = [
            ("core/_keyring".to_owned(), "one".to_owned()),
            (format!("logical/{a}/_{b}"), "two".to_owned()),
        ];
        assert_eq!(found, BTreeMap::from(expected));
        assert!(!work.path().join("copy.tar.temp").exists());
    }

    #[test]
    fn only_named_files_and_emptied_directories_are_removed() {
        let work = tempfile::tempdir().unwrap();
        let data = work.path().join("data");
        write_entry(&data, "core/keyring", "one");
        write_entry(&data, "core/hsm/barrier", "two");
        write_entry(&data, "logical/a/b", "three");
        for name in [&b"logical/notes.txt"[..], b"notes-\xe4", b"notes-\xf6"] {
            fs::write(data.join(OsStr::from_bytes(name)), "mine").unwrap();
        }
        fs::write(data.join("vault.db"), "db").unwrap();
        let (relay, _progress) = test_relay();
        let found = digests(&data, &relay).unwrap();
        let (notes, named): (Vec<String>, Vec<String>) =
            found.keys().partition(|path| path.contains("notes"));
        assert_eq!(notes, ["logical/notes.txt", r"notes-\xe4", r"notes-\xf6"]);
        remove(&data, &named, &relay).unwrap();
        remove(&data, &named, &relay).unwrap();
        let kept = digests(&data, &relay).unwrap();
        assert_eq!(kept.keys().collect::<Vec<_>>(), notes);
        assert!(!data.join("core").exists() && !data.join("logical/a").exists());
        assert!(data.join("vault.db").exists());
    }
}

//! Keeps a server that baoctl cannot see from writing to a data directory.
//!
//! File storage has no lock, and a server reads the migration lock only at its start. But it opens
//! each file by its path. So each directory of the data moves aside, and a plain file takes its name:
//! from then on every read and write fails, also those of root.
//!
//! A server on Raft would start empty beside the fence. So a directory has the name of its store,
//! until the store takes that place.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

use super::data_dir;
use super::volume::{RAFT, names};
use baoctl_core::files::{self, file_error};
pub(crate) use baoctl_platform::stores::offline::FILE_ASIDE as ASIDE;
use baoctl_platform::{Result, bail};
use baoctl_storage::data_dir::STORES;

/// It moves first and returns last: no server starts without it.
const CORE: &str = "core";
/// It has only the salts of audit devices, and is a usual place for their logs.
const AUDIT: &str = "audit";
const NOTE: &str = "baoctl has moved this directory into file-aside, and its data to Raft.\n\
                    Leave this file here: it keeps a server on file storage from starting.\n";

/// Exchanges two paths at once.
type Exchange = fn(&Path, &Path) -> rustix::io::Result<()>;

/// True if the fence stands, or a part of it.
pub(crate) fn is_raised(data: &Path) -> bool {
    data.join(CORE).is_file()
}

/// Returns the directory with the files of file storage.
pub(crate) fn locate_files(data: &Path) -> PathBuf {
    if is_raised(data) {
        data.join(ASIDE)
    } else {
        data.to_owned()
    }
}

/// Moves the data behind the fence, and finishes an interrupted move.
pub(crate) fn raise(data: &Path) -> Result<()> {
    lock_raft(data)?;
    raise_with(data, exchange)
}

/// True if a directory has the name of the Raft store.
pub(crate) fn is_raft_locked(data: &Path) -> bool {
    data.join(RAFT[0]).is_dir()
}

/// Keeps a server on Raft from starting empty. It does nothing beside a store.
pub(super) fn lock_raft(data: &Path) -> Result<()> {
    let lock = data.join(RAFT[0]);
    if !lock.exists() {
        files::create_private_directory(&lock)?;
        files::copy_owner(data, &lock)?;
        files::sync_directory(data)?;
    }
    Ok(())
}

/// Moves a Raft file into the data directory. The store takes the place of its lock.
pub(super) fn place_raft_file(from: &Path, data: &Path, name: &str) -> Result<()> {
    let place = data.join(name);
    if name == RAFT[0] && is_raft_locked(data) {
        if exchange(from, &place).is_ok() {
            return Ok(files::remove_directory(from)?);
        }
        files::remove_directory(&place)?;
    }
    Ok(fs::rename(from, place).map_err(file_error("move", from))?)
}

/// Lists the directories that move as a whole, with every file in them.
pub(crate) fn list_moving(data: &Path) -> Result<Vec<PathBuf>> {
    let has_log = has_log(data)?;
    let names = list_names().filter(|it| *it != AUDIT || !has_log);
    Ok(names.map(|it| data.join(it)).collect())
}

/// Lists the directories with the salts of audit devices.
fn list_salts(audit: &Path) -> Result<Vec<String>> {
    let mut found = names(audit)?;
    found.retain(|it| audit.join(it).join("_salt").is_file());
    Ok(found)
}

/// True if `audit` has more than salts. It then stays a directory, so that the server logs as before.
fn has_log(data: &Path) -> Result<bool> {
    let audit = data.join(AUDIT);
    Ok(audit.is_dir() && names(&audit)?.len() > list_salts(&audit)?.len())
}

/// Moves the salts from one directory `audit` to the other. One that is in both stays in both.
fn move_salts(from: &Path, to: &Path) -> Result<()> {
    for name in list_salts(from)? {
        if !to.exists() {
            files::create_private_directory(to)?;
            files::copy_owner(from, to)?;
        }
        if !to.join(&name).exists() {
            files::rename(&from.join(&name), &to.join(name))?;
        }
    }
    Ok(())
}

/// Removes what a cleanup has left behind an earlier fence, which is only its lock.
fn remove_earlier_lock(aside: &Path) -> Result<()> {
    let core = aside.join(CORE);
    if core.is_dir() && names(&core)? == ["_migration"] {
        files::remove_file(&data_dir::entry_file(aside, data_dir::MIGRATION_LOCK)?)?;
        fs::remove_dir(&core).map_err(file_error("remove", &core))?;
    }
    Ok(())
}

/// Moves the data back, and finishes an interrupted move. Without a fence it does nothing.
pub(super) fn lower(data: &Path) -> Result<()> {
    lower_with(data, exchange)
}

fn exchange(one: &Path, other: &Path) -> rustix::io::Result<()> {
    renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE)
}

fn list_names() -> impl DoubleEndedIterator<Item = &'static str> {
    std::iter::once(CORE).chain(STORES.into_iter().filter(|it| *it != CORE))
}

fn raise_with(data: &Path, exchange: Exchange) -> Result<()> {
    let aside = data.join(ASIDE);
    if !aside.exists() {
        files::create_private_directory(&aside)?;
        files::copy_owner(&data.join(CORE), &aside)?;
    } else if !is_raised(data) {
        remove_earlier_lock(&aside)?;
    }
    for name in list_names() {
        let (top, moved) = (data.join(name), aside.join(name));
        if name == AUDIT && has_log(data)? {
            move_salts(&top, &moved)?;
            continue;
        }
        while !top.is_file() {
            if top.is_dir() {
                check_is_only_one(&top, &moved)?;
                write_note(&moved).map_err(file_error("write", &moved))?;
                swap(&top, &moved, exchange)?;
            } else {
                write_note(&top).map_err(file_error("write", &top))?;
                // Only a link that leads nowhere is none of the three.
                fs::metadata(&top).map_err(file_error("examine", &top))?;
            }
        }
    }
    files::sync_directory(&aside)?;
    Ok(files::sync_directory(data)?)
}

fn lower_with(data: &Path, exchange: Exchange) -> Result<()> {
    let aside = data.join(ASIDE);
    if !aside.exists() {
        return Ok(());
    }
    for name in list_names().rev() {
        let (top, moved) = (data.join(name), aside.join(name));
        if name == AUDIT && top.is_dir() && moved.is_dir() {
            move_salts(&moved, &top)?;
            let _ = fs::remove_dir(&moved);
        } else if moved.is_dir() {
            check_is_only_one(&top, &moved)?;
            write_note(&top).map_err(file_error("write", &top))?;
            swap(&moved, &top, exchange)?;
        }
        for note in [top, moved].iter().filter(|it| it.is_file()) {
            files::remove_file(note)?;
        }
    }
    // Whatever else lies there stays.
    let _ = fs::remove_dir(&aside);
    Ok(files::sync_directory(data)?)
}

/// Writes the file that stands for a directory, unless something has its name.
fn write_note(path: &Path) -> io::Result<()> {
    match File::create_new(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created?.write_all(NOTE.as_bytes()),
    }
}

/// Puts a directory in the place of a note. The caller finds the note in its place, or nothing.
///
/// NFS and some shared directories of virtual machines cannot exchange two names. Docker Desktop
/// tries a plain rename instead.
fn swap(directory: &Path, note: &Path, exchange: Exchange) -> Result<()> {
    let moved = match exchange(directory, note) {
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP | Errno::NOTDIR) => {
            fs::remove_file(note).and_then(|()| fs::rename(directory, note))
        }
        exchanged => exchanged.map_err(io::Error::from),
    };
    Ok(moved.map_err(file_error("move", directory))?)
}

/// Refuses a directory that a server has made again, in the moment in which its name was free.
fn check_is_only_one(top: &Path, moved: &Path) -> Result<()> {
    if top.is_dir() && moved.is_dir() {
        let [top, moved] = [top, moved].map(Path::display);
        bail!(
            "a server has written to {top} after baoctl moved that directory to {moved}. Stop the server, copy the files \
             of the first directory over those of the second, remove the first, and repeat the command"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const WAYS: [Exchange; 3] = [
        exchange,
        |_, _| Err(Errno::INVAL),
        |one, other| rustix::fs::rename(one, other),
    ];

    /// Writes as a server does.
    fn put(data: &Path, directory: &str) -> io::Result<()> {
        fs::create_dir_all(data.join(directory))?;
        fs::write(data.join(directory).join("_entry"), directory)
    }

    fn create_data() -> tempfile::TempDir {
        let data = tempfile::tempdir().unwrap();
        for directory in ["core", "logical/a", "sys/token"] {
            put(data.path(), directory).unwrap();
        }
        data
    }

    #[test]
    fn no_write_passes_the_fence_and_each_passes_once_it_is_lowered() {
        for exchange in WAYS {
            let data = create_data();
            let data = data.path();
            for _ in 0..2 {
                raise_with(data, exchange).unwrap();
            }
            for name in STORES {
                assert!(put(data, &format!("{name}/new")).is_err(), "{name}");
            }
            assert!(locate_files(data).join("logical/a/_entry").is_file());
            for _ in 0..2 {
                lower_with(data, exchange).unwrap();
            }
            assert_eq!(names(data).unwrap(), ["core", "logical", "sys"]);
            assert!(locate_files(data).join("logical/a/_entry").is_file());
            put(data, "auth/new").unwrap();
        }
    }

    #[test]
    fn interrupted_fence_is_finished_or_lowered() {
        for is_finished in [true, false] {
            let data = create_data();
            let data = data.path();
            let stop_at_sys: Exchange = |one, other| {
                if one.ends_with("sys") {
                    Err(Errno::IO)
                } else {
                    exchange(one, other)
                }
            };
            raise_with(data, stop_at_sys).unwrap_err();
            if is_finished {
                raise(data).unwrap();
                assert!(put(data, "sys/token").is_err());
            }
            lower(data).unwrap();
            let mut left = names(data).unwrap();
            left.retain(|it| it != RAFT[0]);
            assert_eq!(left, ["core", "logical", "sys"]);
            assert!(data.join("sys/token/_entry").is_file());
        }
    }

    #[test]
    fn audit_log_stays_in_its_place_and_the_salts_move() {
        let data = create_data();
        let data = data.path();
        fs::create_dir_all(data.join("audit/device")).unwrap();
        for file in ["audit/device/_salt", "audit/audit.log"] {
            fs::write(data.join(file), "").unwrap();
        }
        raise(data).unwrap();
        assert_eq!(names(&data.join(AUDIT)).unwrap(), ["audit.log"]);
        assert!(data.join("file-aside/audit/device/_salt").is_file());
        lower(data).unwrap();
        assert_eq!(names(&data.join(AUDIT)).unwrap(), ["audit.log", "device"]);
        assert!(!data.join(ASIDE).exists());
    }

    #[test]
    fn write_between_the_two_steps_of_a_move_is_kept_and_named() {
        let data = create_data();
        let data = data.path();
        fs::create_dir(data.join(ASIDE)).unwrap();
        fs::rename(data.join("logical"), data.join(ASIDE).join("logical")).unwrap();
        put(data, "logical/b").unwrap();
        for attempt in [raise(data), lower(data)] {
            let error = attempt.unwrap_err().to_string();
            assert!(error.contains("a server has written to"), "{error}");
        }
        assert!(data.join("logical/b/_entry").is_file());
        assert!(data.join("file-aside/logical/a/_entry").is_file());
    }
}

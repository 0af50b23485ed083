//! Brings a written Raft store to the file system of a volume.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::volume::RAFT;
use baoctl_core::files::{self, file_error, hash_file};
use baoctl_platform::{Result, ensure};
use baoctl_storage::STORE_HEAD;

/// Copies the draft of a store into a directory on another file system. On the same one, a move will do.
pub(super) fn stage(draft: &Path, directory: &Path) -> Result<()> {
    let device = |path: &Path| fs::metadata(path).map(|it| it.dev()).ok();
    if device(draft) == directory.ancestors().find_map(device) {
        return Ok(());
    }
    copy(draft, &prepare(directory)?)
}

/// Moves a store into a directory, or copies it and reads the copy back. Returns its new path.
pub(super) fn move_into(store: &Path, directory: &Path) -> Result<PathBuf> {
    let is_copy = |to: &Path| -> Result<bool> { Ok(hash_file(store)? == hash_file(to)?) };
    let staged = directory.join(RAFT[0]);
    // The server's user owns the data directory, and could leave a link there.
    let owner = |path: &Path| fs::symlink_metadata(path).map(|it| it.uid()).ok();
    let is_own = owner(directory) == owner(store);
    if is_own && copy_beyond_draft(store, &staged).is_ok() && is_copy(&staged)? {
        return Ok(staged);
    }
    let to = prepare(directory)?;
    if fs::rename(store, &to).is_err() {
        copy(store, &to)?;
        ensure!(
            is_copy(&to)?,
            "{} differs from what baoctl wrote",
            to.display()
        );
    }
    Ok(to)
}

/// Empties the directory, and returns the path of the store in it.
fn prepare(directory: &Path) -> Result<PathBuf> {
    files::remove_directory(directory)?;
    files::create_private_directory(directory)?;
    Ok(directory.join(RAFT[0]))
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    let copied = fs::copy(from, to).and_then(|_| File::open(to)?.sync_all());
    Ok(copied.map_err(file_error("write", to))?)
}

/// Gives a draft the head of its store, and the part that follows the draft.
fn copy_beyond_draft(store: &Path, draft: &Path) -> io::Result<()> {
    let (mut from, mut to) = (File::open(store)?, File::options().write(true).open(draft)?);
    io::copy(&mut (&from).take(STORE_HEAD), &mut to)?;
    from.seek(SeekFrom::Start(to.seek(SeekFrom::End(0))?))?;
    io::copy(&mut from, &mut to)?;
    to.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn staged_draft_is_finished_in_place_and_any_other_file_is_replaced() {
        let draft = vec![1; 20_000];
        let store = [&[2; 8192], &draft[8192..], &[3; 500]].concat();
        for (staged, is_kept) in [
            (draft, true),
            (vec![9; 20_000], false),
            (vec![1; 30_000], false),
        ] {
            let work = tempfile::tempdir().unwrap();
            let (file, directory) = (work.path().join("final.db"), work.path().join("volume"));
            fs::write(&file, &store).unwrap();
            fs::write(prepare(&directory).unwrap(), staged).unwrap();
            let moved = move_into(&file, &directory).unwrap();
            assert!(fs::read(moved).unwrap() == store);
            assert_eq!(file.exists(), is_kept, "only a whole move takes the file");
        }
    }
}

//! Private files that appear whole or not at all, and errors that name the file.

mod hasher;
mod keys;
mod ownership;
mod scratch;
mod snapshots;
mod volatile;

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use tempfile::{NamedTempFile, TempPath};

pub use hasher::StreamHasher;
pub use keys::{
    create_run_directory, explain_tracked, find_tracking_checkout, ignore_directory, write_checked,
    write_keys,
};
pub use ownership::{copy_access, copy_owner, prepare_content, replace_content};
pub use scratch::{create_scratch, create_scratch_in, remove_scratch};
pub use snapshots::{SNAPSHOT_TIME, list_snapshots};
pub use volatile::{is_in_memory, is_volatile};

/// File name of the journal in the run directory.
pub const JOURNAL: &str = "journal.jsonl";
/// The place in a run directory where each run but the newest has a directory of its own.
pub const EARLIER_RUNS: &str = "runs";

/// The result of a file operation.
pub type Result<T> = std::result::Result<T, FileError>;

/// A failed file operation.
#[derive(Debug, thiserror::Error)]
#[error("cannot {doing} {}: {source}{}", path.display(), hint(source))]
pub struct FileError {
    /// What was tried, as a verb: `read`.
    pub doing: &'static str,
    /// The file or directory.
    pub path: PathBuf,
    /// The system's error.
    pub source: io::Error,
}

impl From<FileError> for io::Error {
    fn from(error: FileError) -> Self {
        Self::new(error.source.kind(), error)
    }
}

fn hint(source: &io::Error) -> &'static str {
    match source.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "; free some space there, or choose a directory on another volume"
        }
        _ => "",
    }
}

/// Turns an I/O error into a [`FileError`] that names the operation and the file.
pub fn file_error(doing: &'static str, path: &Path) -> impl FnOnce(io::Error) -> FileError + use<> {
    let path = path.to_owned();
    move |source| FileError {
        doing,
        path,
        source,
    }
}

/// A file of mode 0600 that appears at its path when it is [published](Self::publish).
///
/// Until then it is called `NAME.temp`, as OpenBao's file storage names its unfinished writes.
/// Dropping it removes it. A leftover of a killed process is replaced.
#[derive(Debug)]
pub struct PrivateFile {
    file: BufWriter<NamedTempFile>,
    target: PathBuf,
}

impl PrivateFile {
    /// Creates the temporary file beside `target`.
    pub fn create(target: &Path) -> Result<Self> {
        let temporary = target.with_added_extension("temp");
        let created = remove_entry(&temporary, |path| fs::remove_file(path)).and_then(|_| {
            File::options()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(&temporary)
        });
        Self::of(created, &temporary, target)
    }

    /// Takes the file `start` as the beginning of the temporary file. It has gone from its place then.
    pub fn extend(start: &Path, target: &Path) -> Result<Self> {
        let temporary = target.with_added_extension("temp");
        let opened = fs::rename(start, &temporary)
            .and_then(|()| File::options().append(true).open(&temporary));
        Self::of(opened, &temporary, target)
    }

    fn of(opened: io::Result<File>, temporary: &Path, target: &Path) -> Result<Self> {
        let name = |file| {
            Ok(NamedTempFile::from_parts(
                file,
                TempPath::try_from_path(temporary)?,
            ))
        };
        let file = opened.and_then(name);
        Ok(Self {
            file: BufWriter::with_capacity(1 << 18, file.map_err(file_error("create", temporary))?),
            target: target.to_owned(),
        })
    }

    /// The path of the temporary file.
    pub fn path(&self) -> &Path {
        self.file.get_ref().path()
    }

    /// Opens a second handle for asynchronous writes.
    pub fn async_writer(&self) -> Result<tokio::fs::File> {
        let file = self.file.get_ref().as_file().try_clone();
        file.map(tokio::fs::File::from_std)
            .map_err(file_error("write", &self.target))
    }

    /// Syncs the contents, gives the file its name and syncs the directory.
    pub fn publish(self) -> Result<()> {
        let Self { file, target } = self;
        file.into_inner()
            .map_err(io::IntoInnerError::into_error)
            .and_then(|file| {
                file.as_file().sync_all()?;
                Ok(file.persist(&target)?)
            })
            .map_err(file_error("write", &target))?;
        sync_parent(&target)
    }
}

impl Write for PrivateFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Writes a private file that appears whole or not at all.
pub fn write_private(path: &Path, content: &[u8]) -> Result<()> {
    let mut file = PrivateFile::create(path)?;
    file.write_all(content).map_err(file_error("write", path))?;
    file.publish()
}

/// Opens a file for reading and appending; a new one has mode 0600.
pub fn open_private(path: &Path) -> Result<File> {
    File::options()
        .read(true)
        .append(true)
        .create(true)
        .mode(0o600)
        .open(path)
        .map_err(file_error("open", path))
}

/// The largest configuration, runbook, values file or certificate.
pub const MAX_TEXT_BYTES: u64 = 1 << 20;

/// Reads a file of the operator, and refuses one of more than `limit` bytes.
pub fn read_limited(path: &Path, limit: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| read_up_to(file, limit, &mut bytes));
    read.map(|()| bytes).map_err(file_error("read", path))
}

/// Reads a text of the operator, and refuses one of more than [`MAX_TEXT_BYTES`].
pub fn read_text(path: &Path) -> io::Result<String> {
    let bytes = read_limited(path, MAX_TEXT_BYTES).map_err(|it| it.source)?;
    String::from_utf8(bytes).map_err(|_| io::Error::other("it is no text in UTF-8"))
}

/// Reads such a text that baoctl never writes back, also in UTF-16 and after a byte order mark.
pub fn read_saved_text(path: &Path) -> io::Result<String> {
    let bytes = read_limited(path, MAX_TEXT_BYTES).map_err(|it| it.source)?;
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(&bytes);
    if is_malformed || text.contains('\0') {
        return Err(io::Error::other(
            "it is no text in UTF-8, or in UTF-16 with a byte order mark",
        ));
    }
    Ok(text.into_owned())
}

/// Reads to the end, unless that comes after more than `limit` bytes.
pub fn read_up_to(from: impl Read, limit: u64, into: &mut Vec<u8>) -> io::Result<()> {
    if from.take(limit + 1).read_to_end(into)? as u64 > limit {
        let why = format!("it is larger than the limit of {} MiB", limit >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
    }
    Ok(())
}

/// Reads a file; `None` if it does not exist.
pub fn read_if_exists(path: &Path) -> Result<Option<Vec<u8>>> {
    if_exists(fs::read(path)).map_err(file_error("read", path))
}

/// Removes a file for good; succeeds if it does not exist.
pub fn remove_file(path: &Path) -> Result<()> {
    let removed = remove_entry(path, |path| fs::remove_file(path));
    let removed = removed.map_err(file_error("remove", path))?;
    if removed { sync_parent(path) } else { Ok(()) }
}

/// Gives a file another name, durably.
pub fn rename(from: &Path, to: &Path) -> Result<()> {
    fs::rename(from, to).map_err(file_error("rename", from))?;
    sync_parent(to)
}

/// Removes a directory with its contents; succeeds if it does not exist.
pub fn remove_directory(path: &Path) -> Result<()> {
    remove_entry(path, |path| fs::remove_dir_all(path)).map_err(file_error("remove", path))?;
    Ok(())
}

/// True if there was something to remove.
fn remove_entry(path: &Path, remove: impl Fn(&Path) -> io::Result<()>) -> io::Result<bool> {
    // A read-only file system refuses also to remove what does not exist.
    Ok(if_exists(path.symlink_metadata().and_then(|_| remove(path)))?.is_some())
}

/// Turns the error of a missing file into `None`.
pub(crate) fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Creates a directory and its parents, each new one with mode 0700.
pub fn create_private_directory(path: &Path) -> Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(file_error("create", path))
}

/// Creates a directory with mode 0700, and fails if its name is taken.
pub fn create_new_private_directory(path: &Path) -> Result<()> {
    let created = DirBuilder::new().mode(0o700).create(path);
    created.map_err(file_error("create", path))
}

/// Makes the names in a directory durable.
pub fn sync_directory(path: &Path) -> Result<()> {
    File::open(path)
        .and_then(|directory| directory.sync_all())
        .map_err(file_error("sync", path))
}

/// Makes the name of a file durable.
pub fn sync_parent(path: &Path) -> Result<()> {
    sync_directory(directory_of(path))
}

/// Returns the directory of a file, `.` for a bare name.
pub fn directory_of(path: &Path) -> &Path {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Counts and hashes the bytes that pass through it.
#[derive(Debug)]
pub struct HashingWriter<W> {
    out: W,
    hasher: StreamHasher,
    bytes: u64,
}

impl<W: Write> HashingWriter<W> {
    /// Writes to `out`.
    pub fn new(out: W) -> Self {
        Self {
            out,
            hasher: StreamHasher::default(),
            bytes: 0,
        }
    }

    /// Returns the number of bytes and their SHA-256 in hex.
    pub fn finish(mut self) -> io::Result<(u64, String)> {
        self.out.flush()?;
        Ok((self.bytes, self.hasher.finish()?))
    }
}

impl<W: Write> Write for HashingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.out.write(bytes)?;
        self.hasher.update(&bytes[..written]);
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Returns the SHA-256 of a file in hex.
pub fn hash_file(path: &Path) -> Result<String> {
    let mut hasher = HashingWriter::new(io::sink());
    File::open(path)
        .and_then(|mut file| io::copy(&mut file, &mut hasher))
        .and_then(|_| hasher.finish())
        .map(|(_, sha256)| sha256)
        .map_err(file_error("read", path))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn private_file_appears_when_published_and_replaces_leftovers() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        let leftover = directory.path().join("file.temp");
        fs::write(&leftover, "of a killed process").unwrap();
        let mut file = PrivateFile::create(&path).unwrap();
        file.write_all(b"text").unwrap();
        assert!(!path.exists() && file.path() == leftover);
        file.publish().unwrap();
        assert!(!leftover.exists());
        assert_eq!(fs::read(&path).unwrap(), b"text");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        drop(PrivateFile::create(&path).unwrap());
        assert!(!leftover.exists() && path.exists());
        let digest = "982d9e3eb996f559e633f4d194def3761d909f5a3b647d1a851fead67c32c9d1";
        assert_eq!(hash_file(&path).unwrap(), digest);
    }

    #[test]
    fn error_of_a_full_volume_names_file_and_next_step() {
        let full = io::Error::from(io::ErrorKind::StorageFull);
        let error = file_error("write", Path::new("out.snap"))(full).to_string();
        assert!(error.starts_with("cannot write out.snap: "), "{error}");
        assert!(error.contains("free some space there"), "{error}");
    }
}

//! Errors of the storage formats.

use std::path::PathBuf;

use baoctl_core::files::FileError;
use thiserror::Error;

/// The result of a call of the storage layer.
pub type Result<T, E = StorageError> = std::result::Result<T, E>;

/// An error of the storage layer. It names the file or entry and, in streams, the byte offset.
#[derive(Debug, Error)]
pub enum StorageError {
    /// A file could not be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// A file of the data directory has an invalid name or content.
    #[error("{path}: {problem}{}", advise_on_damage(path, problem))]
    DataFile {
        /// Path relative to the data directory.
        path: String,
        /// The problem.
        problem: DataFileProblem,
    },
    /// The archive of a data directory is truncated or damaged.
    #[error(
        "the archive of the data directory is incomplete: {problem} (byte {offset}, after {files} files)"
    )]
    TarStream {
        /// The problem.
        problem: String,
        /// Offset in the tar stream.
        offset: u64,
        /// Number of files read before.
        files: u64,
    },
    /// A snapshot is damaged outside its entries.
    #[error("the snapshot is damaged: {part}, byte {offset} of the uncompressed tar: {problem}")]
    Archive {
        /// The damaged member or layer.
        part: String,
        /// Offset in the unpacked tar.
        offset: u64,
        /// The problem.
        problem: String,
    },
    /// An entry in `state.bin` of a snapshot is damaged.
    #[error("the snapshot is damaged: entry {index} ({}) at byte {offset} of state.bin: {problem}", key.as_deref().unwrap_or("key unread"))]
    Entry {
        /// Position among the entries, from 0.
        index: u64,
        /// The key, if it could be read.
        key: Option<String>,
        /// Offset of the entry in `state.bin`.
        offset: u64,
        /// The problem.
        problem: String,
    },
    /// A key occurs twice.
    #[error("the key {key} occurs twice")]
    Duplicate {
        /// The key.
        key: String,
    },
    /// The entry `core/keyring` is missing or empty.
    #[error("no keyring: this is not the data of an initialised server")]
    NoKeyring,
    /// The store of a Raft server is damaged.
    #[error("{} is damaged: {part} cannot be read", path.display())]
    RaftStore {
        /// Its file.
        path: PathBuf,
        /// The damaged part.
        part: &'static str,
    },
    /// A data directory does not match its manifest.
    #[error("the data directory differs from its manifest: {}", differences.join("; "))]
    Manifest {
        /// The first differences, one phrase each.
        differences: Vec<String>,
    },
    /// The text of a digest list is damaged.
    #[error("line {line} of the digest list: {problem}")]
    List {
        /// The line number, from 1.
        line: u64,
        /// The problem.
        problem: String,
    },
    /// There are more keys than the index can address.
    #[error("the keys need more than 4 GiB of memory")]
    TooManyKeys,
}

/// A problem with one file of a data directory.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DataFileProblem {
    /// A path segment is impossible in file storage.
    #[error("not a path of file storage: a segment is empty, `.` or `..`")]
    BadSegment,
    /// The name is not text.
    #[error("the name is not UTF-8")]
    NotUtf8,
    /// It is neither a file nor a directory.
    #[error("a {0}; only files and directories are allowed")]
    NotAFile(&'static str),
    /// The key is too long for Raft storage.
    #[error("the key has {0} bytes; Raft storage accepts at most {max}", max = super::key::MAX_KEY_BYTES)]
    KeyTooLong(usize),
    /// The content is not JSON as file storage writes it.
    #[error("not an entry of file storage, at byte {offset} of the file: {reason}")]
    NotAnEntry {
        /// Offset in the file.
        offset: usize,
        /// The error of the parser.
        reason: String,
    },
    /// The file has lost its contents, as after a loss of power.
    #[error("the file is empty")]
    Empty,
    /// The migration lock belongs to another migration.
    #[error("the migration lock of another migration, which is running or was interrupted")]
    ForeignMigration,
    /// The data directory changed although the server is sealed.
    #[error(
        "the file disappeared although the server is sealed: another process writes to the data directory"
    )]
    Vanished,
    /// The file is too large for an entry.
    #[error(
        "it has {0} bytes, and the limit for an entry is 256 MiB. If no server wrote it, move it out of the data directory"
    )]
    TooLarge(u64),
    /// It is no copy of one data directory, in a format that is read.
    #[error("{0}")]
    NoCopy(String),
}

/// Says what is lost without a damaged file, and how to continue. Other problems name their own cure.
fn advise_on_damage(path: &str, problem: &DataFileProblem) -> String {
    if !matches!(
        problem,
        DataFileProblem::NotAnEntry { .. } | DataFileProblem::Empty
    ) {
        return String::new();
    }
    // A child namespace has the same directories below its own.
    let own = path
        .strip_prefix("namespaces/")
        .and_then(|it| it.split_once('/'));
    let parts: Vec<&str> = own.map_or(path, |it| it.1).split('/').collect();
    let loss = match parts[..] {
        ["sys", "expire", ..] => {
            "one lease is lost, and OpenBao will not revoke its token or secret"
        }
        ["sys", "token", "id" | "accessor" | "parent", ..] => {
            "one token is lost, or its place in an index"
        }
        ["sys", "policy", ..] => "that policy is lost",
        ["logical", ..] => "one entry of a secrets engine is lost",
        ["auth", ..] => "one entry of an auth method is lost",
        _ => return ". The server may need this file: put it back from a backup".to_owned(),
    };
    format!(
        ". Put it back from a backup, or move it out of the data directory with `mv` and repeat the command. Without it, {loss}"
    )
}

impl StorageError {
    /// Returns the error that ends a read for which nothing waits any more.
    pub(crate) fn cancelled() -> Self {
        let source = std::io::Error::other("the operation was cancelled");
        baoctl_core::files::file_error("read", "the data directory".as_ref())(source).into()
    }

    /// Returns the error of an archive that is damaged at this offset, after so many files.
    pub fn broken(problem: impl std::fmt::Display, offset: u64, files: u64) -> Self {
        Self::TarStream {
            problem: problem.to_string(),
            offset,
            files,
        }
    }

    pub fn data_file(path: impl Into<String>, problem: DataFileProblem) -> Self {
        let path = path.into();
        Self::DataFile { path, problem }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_file_is_named_with_its_loss_unless_the_server_needs_it() {
        for (path, words) in [
            ("sys/expire/id/auth/_h1", "Without it, one lease is lost"),
            (
                "namespaces/4f/logical/9a/_db",
                "one entry of a secrets engine",
            ),
            ("core/_keyring", "may need this file"),
        ] {
            let problem = DataFileProblem::NotAnEntry {
                offset: 0,
                reason: "no JSON".to_owned(),
            };
            let text = StorageError::data_file(path, problem).to_string();
            assert!(text.starts_with(path) && text.contains(words), "{text}");
            assert_eq!(text.contains("`mv`"), !path.starts_with("core/"), "{text}");
        }
    }
}

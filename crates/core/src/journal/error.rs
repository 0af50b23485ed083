//! The errors of a journal. Each message says what to do.

use std::path::PathBuf;

use super::lock::Holder;
use super::state::OrderError;

/// The result of a journal call.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a journal call failed. Nothing was written, unless the variant says so.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file could not be read, written or locked.
    #[error(transparent)]
    File(#[from] crate::files::FileError),
    /// There is no such file.
    #[error("there is no journal {}; name the journal of the run, or start a run", .0.display())]
    Missing(PathBuf),
    /// The process was killed before its first record was complete: nothing has happened yet.
    #[error("the journal {} has no record yet, so nothing was changed; start the run again", .0.display())]
    Empty(PathBuf),
    /// A new run must not overwrite an earlier one.
    #[error("the journal {} already exists; resume its run, or choose another file for a new one", .0.display())]
    Exists(PathBuf),
    /// The records in the cluster are not those in the file.
    #[error(
        "the journal {} and its copy in the cluster differ after record {same}: they belong to two runs, or two \
         processes continued the same run; move the file away to use the copy, or resume from the file",
        path.display()
    )]
    Diverged {
        /// The journal.
        path: PathBuf,
        /// The last common record.
        same: u64,
    },
    /// Another process writes to it.
    #[error(
        "the journal {} is in use by {}; wait for it to end or stop it, then try again",
        path.display(),
        holder.as_ref().map_or_else(|| "another process".to_owned(), ToString::to_string)
    )]
    Locked {
        /// The journal.
        path: PathBuf,
        /// The writing process, where it is known.
        holder: Option<Holder>,
    },
    /// Another file has taken its place.
    #[error("the journal {} was replaced while it was open; try again", .0.display())]
    Replaced(PathBuf),
    /// A line was changed after it was written.
    #[error(
        "the journal {} is damaged in line {line}: {why}; restore the file from a backup. \
         Without one, check the target with `baoctl status` before you start a new run in another file",
        path.display()
    )]
    Damaged {
        /// The journal.
        path: PathBuf,
        /// The line, from 1.
        line: u64,
        /// The damage.
        why: String,
    },
    /// A later version of this tool wrote it.
    #[error(
        "the journal {} has {what} in line {line}, which this baoctl does not know; use {}",
        path.display(),
        written_by.as_ref().map_or_else(|| "a later one".to_owned(), |by| format!("baoctl {by} or later"))
    )]
    Newer {
        /// The journal.
        path: PathBuf,
        /// The line, from 1.
        line: u64,
        /// The unknown part.
        what: String,
        /// The version that wrote it, where it is known.
        written_by: Option<String>,
    },
    /// A record cannot follow those before it.
    #[error("line {line} of the journal {} cannot follow those before it: {source}", path.display())]
    Order {
        /// The journal.
        path: PathBuf,
        /// The line, from 1.
        line: u64,
        /// Why.
        source: OrderError,
    },
    /// A record would not read back unchanged, and was not written.
    #[error("cannot write a record to the journal {}: {why}", path.display())]
    Unwritable {
        /// The journal.
        path: PathBuf,
        /// Why.
        why: String,
    },
    /// An earlier write failed: the content of the file is unknown.
    #[error(
        "the journal {} accepts no records after a failed write ({why}); free space or repair the disk, then resume",
        path.display()
    )]
    Poisoned {
        /// The journal.
        path: PathBuf,
        /// The failure.
        why: String,
    },
}

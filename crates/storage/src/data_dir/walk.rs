//! Reads a directory in the order of its keys, with two threads.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::thread;

use rustix::fs::{Mode, OFlags, openat};

use super::chunk::{Chunk, Detail, check_size, is_foreign, is_ignored, is_unfinished};
use super::layout::is_raft_directory;
use super::types::{ReadOptions, SkipReason, SourceState};
use crate::error::{DataFileProblem, Result, StorageError};
use crate::key::{key_to_path, path_to_key, split};
use baoctl_core::files::file_error;

const READERS: usize = 2;
/// Files per job, enough to make the exchange between threads cheap. Large files need small jobs.
const FILES_PER_JOB: usize = 64;
/// Number of waiting jobs, and of finished ones that wait for their turn.
const QUEUE: usize = 4;

/// The contents of one job in parts, or the error that ended the listing.
type Turn = Result<Receiver<Result<Chunk>>>;

/// Keys of neighbouring files, and the channel for their contents.
struct Job {
    keys: Vec<String>,
    out: SyncSender<Result<Chunk>>,
}

/// Reads the files below a data directory.
pub(super) struct DirectoryReader<'a> {
    root: &'a Path,
    options: &'a ReadOptions,
    detail: Detail,
    /// True for a name at the top that is not read. The second parameter is true for a directory.
    pub leaves_out: &'a (dyn Fn(&str, bool) -> bool + Sync),
}

impl<'a> DirectoryReader<'a> {
    pub(super) fn new(root: &'a Path, options: &'a ReadOptions, detail: Detail) -> Self {
        Self {
            root,
            options,
            detail,
            leaves_out: &|_, _| false,
        }
    }

    /// Reads them in ascending order of their keys.
    pub(super) fn read(&self, each: &mut dyn FnMut(Chunk) -> Result<()>) -> Result<()> {
        thread::scope(|scope| {
            let (jobs, queue) = sync_channel::<Job>(QUEUE);
            let (turns, in_order) = sync_channel::<Turn>(QUEUE);
            let queue = std::sync::Arc::new(Mutex::new(queue));
            for _ in 0..READERS {
                let queue = std::sync::Arc::clone(&queue);
                scope.spawn(move || self.read_jobs(&queue));
            }
            drop(queue);
            scope.spawn(move || {
                if let Err(error) = self.plan_jobs(&jobs, &turns) {
                    // Fails only if the receiver is gone.
                    let _ = turns.send(Err(error));
                }
            });
            // An early return drops `in_order`; senders then fail and the threads end.
            for turn in in_order {
                turn?.into_iter().try_for_each(|chunk| each(chunk?))?;
            }
            Ok(())
        })
    }

    /// Lists all files and divides them into jobs. Stops early if the receivers are gone.
    fn plan_jobs(&self, jobs: &SyncSender<Job>, turns: &SyncSender<Turn>) -> Result<()> {
        // The next key is the last one. The key of a directory ends with a slash, so that sorting
        // the keys sorts those below them.
        let mut pending = Vec::new();
        let mut unknown = Chunk::default();
        self.list("", &mut pending, &mut unknown)?;
        let mut keys = Vec::new();
        while let Some(key) = pending.pop() {
            if key.ends_with('/') {
                self.list(&key, &mut pending, &mut unknown)?;
            } else if !is_ignored(&key) {
                keys.push(key);
            }
            if keys.len() == FILES_PER_JOB || pending.is_empty() {
                let (out, turn) = sync_channel(2);
                let keys = std::mem::take(&mut keys);
                if turns.send(Ok(turn)).is_err() || jobs.send(Job { keys, out }).is_err() {
                    return Ok(());
                }
            }
        }
        let (out, turn) = sync_channel(1);
        // Fails only if the receiver is gone.
        let _ = out.send(Ok(unknown));
        let _ = turns.send(Ok(turn));
        Ok(())
    }

    /// Adds the children of the directory `prefix` to `pending`, the first one last.
    ///
    /// Files that no server wrote go to `unknown`.
    fn list(&self, prefix: &str, pending: &mut Vec<String>, unknown: &mut Chunk) -> Result<()> {
        let directory = self.root.join(prefix);
        let may_vanish = !prefix.is_empty() && self.options.phase == SourceState::Live;
        let children = match std::fs::read_dir(&directory) {
            Ok(children) => children,
            // A running server has just removed it.
            Err(error) if error.kind() == io::ErrorKind::NotFound && may_vanish => return Ok(()),
            Err(error) => return Err(file_error("list", &directory)(error).into()),
        };
        let start = pending.len();
        for child in children {
            let child = child.map_err(file_error("list", &directory))?;
            let name = child.file_name();
            let path = format!("{prefix}{}", name.to_string_lossy());
            if prefix.is_empty() && (is_foreign(&path) || is_raft_directory(self.root, &path)) {
                continue;
            }
            let kind = child
                .file_type()
                .map_err(file_error("examine", &child.path()))?;
            if prefix.is_empty() && (self.leaves_out)(&path, kind.is_dir()) {
                let end = if kind.is_dir() { "/" } else { "" };
                unknown.skip(path + end, SkipReason::Unknown);
                continue;
            }
            if name.to_str().is_none() {
                return Err(StorageError::data_file(path, DataFileProblem::NotUtf8));
            }
            pending.push(if kind.is_dir() {
                path + "/"
            } else if kind.is_file() {
                let Some(key) = path_to_key(&path)? else {
                    unknown.skip(path, SkipReason::Unknown);
                    continue;
                };
                key
            } else {
                let what = if kind.is_symlink() {
                    "symbolic link"
                } else {
                    "special file"
                };
                let problem = DataFileProblem::NotAFile(what);
                return Err(StorageError::data_file(path, problem));
            });
        }
        pending[start..].sort_unstable_by(|a, b| b.cmp(a));
        Ok(())
    }

    /// Reads files until no job is left.
    fn read_jobs(&self, queue: &Mutex<Receiver<Job>>) {
        let mut reader = FileReader::default();
        loop {
            // A reader that panicked has not changed the queue itself.
            let next = queue.lock().unwrap_or_else(PoisonError::into_inner).recv();
            let Ok(job) = next else { return };
            let mut chunk = Chunk::default();
            for key in job.keys {
                if let Err(error) = self.read_file(key, &mut reader, &mut chunk) {
                    let _ = job.out.send(Err(error));
                    return;
                }
                if chunk.is_full() && job.out.send(Ok(std::mem::take(&mut chunk))).is_err() {
                    return;
                }
            }
            if job.out.send(Ok(chunk)).is_err() {
                return;
            }
        }
    }

    fn read_file(&self, key: String, reader: &mut FileReader, chunk: &mut Chunk) -> Result<()> {
        if is_unfinished(&key, self.options.phase) {
            chunk.skip(key, SkipReason::Temporary);
            return Ok(());
        }
        let relative = key_to_path(&key)?;
        let content = match reader.read(self.root, &relative) {
            Ok(Ok(content)) => content,
            Ok(Err(problem)) => return Err(StorageError::data_file(relative, problem)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                if self.options.phase == SourceState::Sealed {
                    return Err(StorageError::data_file(relative, DataFileProblem::Vanished));
                }
                chunk.skip(key, SkipReason::Vanished);
                return Ok(());
            }
            Err(error) => return Err(file_error("read", &self.root.join(relative))(error).into()),
        };
        chunk.add(key, content, self.options, self.detail)
    }
}

/// Reads many small files. It keeps their directory open, which saves a fifth of the time.
#[derive(Default)]
pub(super) struct FileReader {
    directory: Option<(String, File)>,
    buffer: Vec<u8>,
}

impl FileReader {
    /// Reads the file at `relative` below `root`, which is the same in each call.
    pub(super) fn read(
        &mut self,
        root: &Path,
        relative: &str,
    ) -> io::Result<Result<&[u8], DataFileProblem>> {
        let (parent, name) = split(relative);
        let (_, directory) = match &mut self.directory {
            Some(open) if open.0 == parent => open,
            other => other.insert((parent.to_owned(), File::open(root.join(parent))?)),
        };
        // It was a file when it was listed: do not follow a link that replaced it.
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let mut file = File::from(openat(directory, name, flags, Mode::empty())?);
        let length = read_whole(&mut file, &mut self.buffer)?;
        Ok(length.map(|it| &self.buffer[..it]))
    }
}

/// Reads a whole file into `buffer` and returns its length.
///
/// `read_to_end` would add an `fstat` and an `lseek` for each of a million small files.
fn read_whole(file: &mut File, buffer: &mut Vec<u8>) -> io::Result<Result<usize, DataFileProblem>> {
    let (mut length, mut is_checked) = (0, false);
    loop {
        if length >= 1 << 16
            && !std::mem::replace(&mut is_checked, true)
            && let Err(problem) = check_size(file.metadata()?.len())
        {
            return Ok(Err(problem));
        }
        if length == buffer.len() {
            buffer.resize((length * 2).max(1 << 16), 0);
        }
        match file.read(&mut buffer[length..]) {
            Ok(0) => return Ok(Ok(length)),
            Ok(more) => length += more,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

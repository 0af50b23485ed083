//! Opens the data that a command names, and keeps what its run could not read again.

use std::path::{Path, PathBuf};

use super::paths::check_readable;
use super::paths::is_stream;
use crate::session::{CommandError, Exit, Result};
use crate::ui::{self, Progress};
use baoctl_checks::context::last_copy::name_run_snapshots;
use baoctl_checks::context::{CONVERTED_DIRECTORY, KEPT_INPUT};
use baoctl_core::files::hash_file;
use baoctl_storage::input::{FoundSnapshot, Input, Preference};
use baoctl_storage::{ConvertOptions, DataCopy, ReadOptions, SourceState};

/// Opens an input, and says which part of it is read.
pub(super) fn open_input(path: &Path, preference: Preference) -> baoctl_storage::Result<Input> {
    Input::open(path, preference).inspect(print_notes)
}

/// Opens the data that a server would serve: of a migrated volume, the Raft store.
///
/// Only `old_files` opens a data directory that a migration has left, or that has a store beside it.
pub(super) fn open_current(path: &Path, old_files: bool) -> Result<baoctl_storage::Result<Input>> {
    if old_files {
        return Ok(Input::open(path, Preference::DataDirectory));
    }
    let input = Input::open(path, Preference::Store);
    let Ok(Input::Data(copy)) = &input else {
        return Ok(input.inspect(print_notes));
    };
    let (why, next) = if copy.is_locked {
        let why =
            "its data directory has the migration lock, so it lacks each write since the migration";
        (why, "the same command with a snapshot, or the Raft volume")
    } else if copy.has_store {
        let why = "it has a data directory and a Raft store, and nothing marks one as outdated";
        (why, "the same command with its file vault.db")
    } else {
        return Ok(input);
    };
    Err(
        CommandError::new(Exit::Usage, format!("{}: {why}", path.display()))
            .hint(next)
            .hint("the same command with --old-files    # reads the data directory"),
    )
}

pub(super) fn print_notes(input: &Input) {
    for note in input.list_notes() {
        ui::print_note(&note);
    }
}

/// Returns the absolute path of an input that can be opened, or `-`.
pub(super) fn check_input(option: &str, path: &Path) -> Result<PathBuf> {
    if path == Path::new("-") {
        return Ok(path.to_owned());
    }
    check_readable(option, path)
}

pub(super) fn refuse_input(exit: Exit, why: impl std::fmt::Display) -> CommandError {
    CommandError::new(exit, why)
        .hint("the same command with another copy, or with this one unpacked")
}

/// Keeps a snapshot until the cleanup. Its digest names it, so it replaces none of an unfinished run.
pub(super) fn keep_snapshot(
    found: &FoundSnapshot,
    run_dir: &Path,
) -> baoctl_storage::Result<PathBuf> {
    let kept = run_dir.join(format!("{KEPT_INPUT}{:.12}.snap", hash_file(&found.path)?));
    found.save(&kept).map(|()| kept)
}

/// Returns the path that a restore reads: the given one, unless it is a pipe or a data directory.
pub(super) fn prepare_restore(
    path: &Path,
    preference: Preference,
    run_dir: &Path,
) -> Result<PathBuf> {
    let out = run_dir.join(CONVERTED_DIRECTORY);
    // A file that is no snapshot has the exit code of the check `snapshot-intact`.
    let is_copy = preference == Preference::DataDirectory || DataCopy::is_at(path);
    let exit = if is_copy {
        Exit::Usage
    } else {
        Exit::Preflight
    };
    // The next run moves such a file, and a cleanup removes it.
    let is_of_run = name_run_snapshots().any(|it| path == run_dir.join(it));
    let kept = match open_input(path, preference).map_err(|it| refuse_input(exit, it))? {
        Input::Snapshot(_) if !is_stream(path) && !is_of_run => Ok(path.to_owned()),
        Input::Snapshot(found) if found.is_converted => found.save(&out).map(|()| out),
        Input::Snapshot(found) => keep_snapshot(&found, run_dir),
        Input::Data(copy) => convert(&copy, &out, run_dir).map(|()| out),
    };
    kept.map_err(|it| {
        refuse_input(
            Exit::Usage,
            format!("cannot restore {}: {it}", path.display()),
        )
    })
}

fn convert(copy: &DataCopy, out: &Path, scratch: &Path) -> baoctl_storage::Result<()> {
    let options = ConvertOptions::new(ReadOptions::new(SourceState::Sealed), scratch);
    let title = "convert the data directory";
    let converted =
        baoctl_storage::convert_data(copy.source(), out, &options, &Progress::new(title))?;
    if let Some(left_out) = converted.data.describe_left_out() {
        ui::print_note(&format!("warning: {left_out}"));
    }
    Ok(())
}

//! The files of a chain on this machine.
//!
//! The newest run has its files in the run directory itself, and each earlier one in `runs/ID`. One
//! rename of the journal makes a run the newest. Until then the move of the files does not count.

use std::fs;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use super::{Chain, ChainRun};
use crate::report::write_report;
use baoctl_actions::action::cleanup::list_copies_in;
use baoctl_checks::context::{CONVERTED_DIRECTORY, KEPT_INPUT};
use baoctl_core::files::JOURNAL;
use baoctl_core::files::{self, EARLIER_RUNS, file_error};
use baoctl_core::journal::{self, State};

/// Lists the entries of a directory that have the id of a run between these parts of their name.
fn list_ids(directory: &Path, start: &str, end: &str) -> Vec<(Uuid, PathBuf)> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let parse = |name: &str| name.strip_prefix(start)?.strip_suffix(end)?.parse().ok();
    let ids = entries.filter_map(|it| Some((parse(it.file_name().to_str()?)?, it.path())));
    ids.collect()
}

/// Moves the copies of the data and their lists.
fn move_copies(from: &Path, to: &Path) -> files::Result<()> {
    for file in list_copies_in(from) {
        let name = file.file_name().unwrap_or_default();
        // A command writes these inputs before its run starts.
        if name != CONVERTED_DIRECTORY && !name.to_string_lossy().starts_with(KEPT_INPUT) {
            files::rename(&file, &to.join(name))?;
        }
    }
    files::sync_directory(from)
}

impl Chain {
    /// Reads the journals of a run directory, and adds what their copies in the cluster have more.
    pub(crate) fn read(directory: &Path, journal: &Path, copies: Vec<Vec<u8>>) -> Self {
        let mut chain = Self {
            directory: directory.to_owned(),
            journal: journal.to_owned(),
            copies,
            ..Self::default()
        };
        chain.reload();
        chain
    }

    /// Returns the journal of the last `backup --schedule` in a run directory.
    pub(in crate::session) fn locate_schedule(directory: &Path) -> PathBuf {
        directory.join("schedule").join(JOURNAL)
    }

    /// Returns that run. It is no part of the chain.
    pub(crate) fn find_schedule(&self) -> Option<ChainRun> {
        let path = Self::locate_schedule(&self.directory);
        let state = journal::read(&path).ok()?;
        let run = ChainRun::new(state.header()?.run, state, path);
        Some(ChainRun {
            is_newest: true,
            ..run
        })
    }

    /// True if `resume` means that run: it is unfinished, and no other is or has started since.
    pub(crate) fn has_open_schedule(&self) -> bool {
        let is_last = |it: &ChainRun| self.runs.iter().all(|run| run.id < it.id);
        self.find_unfinished().is_none()
            && self
                .find_schedule()
                .is_some_and(|it| !it.has_ended() && is_last(&it))
    }

    pub(super) fn reload(&mut self) {
        self.runs.clear();
        self.runs.extend(self.read_top().unwrap_or_default());
        let top = self.runs.first().map(|it| it.id);
        for (id, directory) in list_ids(&self.directory.join(EARLIER_RUNS), "", "") {
            self.add_journal(id, directory.join(JOURNAL), false);
        }
        for (id, file) in list_ids(&self.directory, "journal-", ".jsonl") {
            // Earlier versions took the id from the clock alone.
            if Some(id) < top {
                self.add_journal(id, file, true);
            }
        }
        for copy in self.copies.clone() {
            self.add_copy(copy);
        }
        self.runs.sort_by_key(|it| it.id);
        self.adopt_targets();
        self.fit_to_volume();
        if let Some(last) = self.runs.last_mut() {
            if last.newer_copy.is_some() && !last.journal.exists() {
                last.journal.clone_from(&self.journal);
            }
            // Otherwise the newest journal was moved or is damaged.
            last.is_newest = last.journal == self.journal;
            if let Some(target) = last.target.clone() {
                self.close_others(&target);
            }
        }
    }

    fn add_journal(&mut self, id: Uuid, path: PathBuf, is_archived: bool) {
        if self.find(id).is_some() {
            return;
        }
        let (state, error) = match journal::read(&path) {
            Ok(state) => (state, None),
            // The operator has removed the run's directory, and left its link.
            Err(journal::Error::Missing(_)) if is_archived => return,
            Err(error) => (State::default(), Some(error.to_string())),
        };
        let mut run = ChainRun::new(id, state, path);
        (run.error, run.is_archived) = (error, is_archived);
        self.runs.push(run);
    }

    fn add_copy(&mut self, copy: Vec<u8>) {
        let state = journal::parse_copy(&copy).unwrap_or_default();
        let id = match state.header() {
            Some(header) if !self.has_records(&state) => header.run,
            _ => return,
        };
        let journal = match self.find(id) {
            Some(known) if !known.is_archived => known.journal.clone(),
            _ => self.directory_of(id).join(JOURNAL),
        };
        self.runs.retain(|it| it.id != id);
        let (newer_copy, run) = (Some(copy), ChainRun::new(id, state, journal));
        self.runs.push(ChainRun { newer_copy, ..run });
    }

    /// True if the chain has this run, at least up to this state.
    pub(in crate::session) fn has_records(&self, state: &State) -> bool {
        let run = state.header().and_then(|it| self.find(it.run));
        run.is_some_and(|it| it.state.records() >= state.records())
    }

    fn directory_of(&self, run: Uuid) -> PathBuf {
        self.directory.join(EARLIER_RUNS).join(run.to_string())
    }

    /// Returns the link to the journal of a run that is no longer the newest.
    pub(in crate::session) fn link_of(&self, run: Uuid) -> PathBuf {
        self.journal.with_file_name(format!("journal-{run}.jsonl"))
    }

    /// Reads the run whose files are in the run directory itself.
    fn read_top(&self) -> journal::Result<Option<ChainRun>> {
        let state = match journal::read(&self.journal) {
            Err(journal::Error::Missing(_) | journal::Error::Empty { .. }) => return Ok(None),
            state => state?,
        };
        let id = state.header().map(|it| it.run);
        Ok(id.map(|id| ChainRun::new(id, state, self.journal.clone())))
    }

    /// Undoes a move that was interrupted, and reads the chain again. It needs the directory's lock.
    pub(in crate::session) fn repair(&mut self) -> journal::Result<()> {
        let moved = self.read_top()?.map(|it| self.directory_of(it.id));
        if let Some(moved) = moved.filter(|it| it.is_dir()) {
            // Without the mark, `--journal` names an earlier run or a copy of its journal.
            if !self.next_journal().exists() {
                return Err(journal::Error::Exists(moved.join(JOURNAL)));
            }
            move_copies(&moved, &self.directory)?;
            files::remove_directory(&moved)?;
            files::sync_parent(&moved)?;
        }
        files::remove_file(&self.next_journal())?;
        self.reload();
        Ok(())
    }

    /// Returns the journal that is about to become the newest. It marks an unfinished move.
    fn next_journal(&self) -> PathBuf {
        self.journal.with_added_extension("next")
    }

    /// Makes the journal that `write` creates the newest, and gives the one before its directory.
    pub(in crate::session) fn push(
        &self,
        write: impl FnOnce(&Path) -> journal::Result<()>,
    ) -> journal::Result<()> {
        let Some(top) = self.read_top()? else {
            return write(&self.journal);
        };
        let is_overtaken = self.find(top.id).is_some_and(|it| it.overtaken.is_some());
        if top.has_changes && !top.has_ended() && !top.state.is_cleaning_up() && !is_overtaken {
            return Err(journal::Error::Exists(top.journal));
        }
        write(&self.next_journal())?;
        let bytes = fs::read(&self.journal).map_err(file_error("read", &self.journal))?;
        let journal = self.store(top.id, &bytes)?;
        if top.owns_copies() || is_overtaken {
            move_copies(&self.directory, &self.directory_of(top.id))?;
        }
        // Neither is needed: the journal is what counts.
        let _ = write_report(&journal);
        let _ = std::os::unix::fs::symlink(&journal, self.link_of(top.id));
        Ok(files::rename(&self.next_journal(), &self.journal)?)
    }

    /// Gives the journal that `write` creates the directory of a run, and returns its path.
    pub(in crate::session) fn nest(
        &self,
        run: Uuid,
        write: impl FnOnce(&Path) -> journal::Result<()>,
    ) -> journal::Result<PathBuf> {
        let directory = self.directory_of(run);
        // A directory without a journal would count as a damaged run.
        let next = directory.with_file_name("next");
        files::remove_directory(&next)?;
        files::create_private_directory(&next)?;
        files::sync_directory(&self.directory)?;
        write(&next.join(JOURNAL))?;
        files::rename(&next, &directory)?;
        Ok(directory.join(JOURNAL))
    }

    /// Writes the journal of an earlier run into its directory.
    fn store(&self, run: Uuid, bytes: &[u8]) -> journal::Result<PathBuf> {
        let directory = self.directory_of(run);
        files::create_private_directory(&directory)?;
        files::sync_parent(&directory)?;
        files::sync_directory(&self.directory)?;
        let journal = directory.join(JOURNAL);
        journal::restore_from_copy(&journal, bytes).map(|()| journal)
    }

    /// Writes to this machine what only the cluster has.
    pub(in crate::session) fn import(&mut self) -> journal::Result<()> {
        let top = self.read_top()?.map(|it| it.id);
        for run in &self.runs {
            let Some(copy) = &run.newer_copy else {
                continue;
            };
            let restore = |path: &Path| journal::restore_from_copy(path, copy);
            if Some(run.id) == top {
                restore(&self.journal)?;
            } else if run.is_newest {
                self.push(restore)?;
            } else {
                self.store(run.id, copy)?;
            }
        }
        if self.runs.iter().any(|it| it.newer_copy.is_some()) {
            self.reload();
        }
        Ok(())
    }

    /// Returns a copy of a file that has just moved with the run before, if the new run reads it.
    pub(in crate::session) fn copy_back(&self, input: &Path) -> files::Result<()> {
        let name = input.file_name().unwrap_or_default();
        let in_run = |run: &ChainRun| self.directory_of(run.id).join(name);
        let moved = self.runs.iter().map(in_run).rfind(|it| it.is_file());
        if let Some(moved) = moved.filter(|_| !input.exists()) {
            fs::copy(moved, input).map_err(file_error("write", input))?;
        }
        Ok(())
    }
}

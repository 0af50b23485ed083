//! Removes the packings of an input one by one, into a private directory.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flate2::Compression;
use flate2::write::GzEncoder;
use tempfile::TempDir;

use super::kind::{FileKind, read_head};
use super::search::{STATE, list_candidates, split_name};
use super::{FoundSnapshot, Input, Preference, STORE, terminal};
use crate::data_dir::archive::Archive;
use crate::data_dir::copy::{Container, KeyringSearch, MAX_DEPTH, refuse};
use crate::{DataCopy, Result, StorageError, save_replayed_store};
use baoctl_core::files::{create_scratch_in, directory_of, file_error};
use baoctl_core::model::quote;

/// Archives and compressions around each other. A compressed tar file is one.
const MAX_PACKINGS: usize = 4;
/// The log of a store, from the store's directory.
const LOG: &str = "raft/raft.db";
/// The members of a snapshot in their order.
const PARTS: [&str; 4] = ["meta.json", STATE, "SHA256SUMS", "SHA256SUMS.sealed"];

pub(super) struct Unpacker<'a> {
    /// The input, as the operator has named it.
    given: &'a Path,
    preference: Preference,
    scratch: &'a Path,
    directory: Option<Arc<TempDir>>,
    files: usize,
    packings: usize,
    /// The file that was chosen last within a directory or an archive.
    member: Option<String>,
}

impl<'a> Unpacker<'a> {
    pub(super) const fn new(given: &'a Path, preference: Preference, scratch: &'a Path) -> Self {
        Self {
            given,
            preference,
            scratch,
            directory: None,
            files: 0,
            packings: 0,
            member: None,
        }
    }

    pub(super) fn open(mut self) -> Result<Input> {
        let path = self.given;
        if path == Path::new("-") {
            self.open_stream(io::stdin())
        } else if path.is_dir() {
            self.open_container(Container::Directory(path.to_owned()))
        } else if path.is_file() {
            self.open_file(path)
        } else {
            self.open_stream(File::open(path).map_err(file_error("read", path))?)
        }
    }

    fn refuse(&self, why: &str) -> StorageError {
        match &self.member {
            Some(member) => refuse(self.given, &format!("its file {member}: {why}")),
            None => refuse(self.given, why),
        }
    }

    /// Returns an unused path in the private directory.
    fn name_file(&mut self) -> Result<PathBuf> {
        let directory = self
            .directory
            .take()
            .map_or_else(|| create_scratch_in(self.scratch), Ok)?;
        self.files += 1;
        Ok(self
            .directory
            .insert(directory)
            .path()
            .join(self.files.to_string()))
    }

    /// Writes a file. `copy` gets a limit of bytes, so that no input fills the volume.
    fn write(
        &self,
        to: &Path,
        copy: impl FnOnce(&mut dyn Write, u64) -> io::Result<u64>,
    ) -> Result<()> {
        let mut file = File::create(to).map_err(file_error("create", to))?;
        let space = rustix::fs::fstatvfs(&file);
        let most = space.map_or(u64::MAX, |it| it.f_bavail.saturating_mul(it.f_frsize) / 2);
        if copy(&mut file, most).map_err(file_error("unpack", self.given))? < most {
            return Ok(());
        }
        let scratch = self.scratch.display();
        Err(self.refuse(&format!(
            "unpacked, it exceeds the limit of half the free space in {scratch}"
        )))
    }

    /// Saves what can be read once. A device has no end, so its first bytes must fit.
    fn open_stream(&mut self, mut stream: impl Read) -> Result<Input> {
        let head = read_head(&mut stream).map_err(file_error("read", self.given))?;
        let kind = FileKind::of(&head);
        if kind == FileKind::Unknown && self.packings > 0 {
            return Err(
                self.refuse("it is compressed, but what it holds is no tar file and no snapshot")
            );
        }
        if let Some(why) = kind.describe_refusal("FILE") {
            return Err(self.refuse(&why));
        }
        let file = self.name_file()?;
        self.write(&file, |into, most| {
            io::copy(&mut head.as_slice().chain(stream).take(most), into)
        })?;
        self.open_file(&file)
    }

    /// Returns the name by which the operator knows a file, for a shell.
    fn quote_name(&self, path: &Path) -> String {
        let is_temporary = self.directory.iter().any(|it| path.starts_with(it.path()));
        match &self.member {
            Some(member) if self.packings > 0 => quote(member),
            _ if is_temporary => "FILE".to_owned(),
            _ => quote(&path.to_string_lossy()),
        }
    }

    fn open_file(&mut self, path: &Path) -> Result<Input> {
        let kind = FileKind::of_file(path).map_err(file_error("read", path))?;
        if terminal::went_through_terminal(path, kind).map_err(file_error("read", path))? {
            return Err(self.refuse(&terminal::describe_refusal(&self.quote_name(path))));
        }
        let format = match kind {
            FileKind::Snapshot => return Ok(Input::Snapshot(self.hand_over(path))),
            FileKind::Store => return self.open_store(path, &directory_of(path).join(LOG)),
            FileKind::Packed(format) => format,
            other => {
                let name = self.quote_name(path);
                return Err(self.refuse(&other.describe_refusal(&name).unwrap_or_default()));
            }
        };
        self.packings += 1;
        if self.packings > MAX_PACKINGS {
            return Err(self.refuse(&format!(
                "it exceeds the limit of {MAX_PACKINGS} packings around each other: unpack it"
            )));
        }
        let archive = Archive::new(File::open(path).map_err(file_error("read", path))?, format);
        match archive.open_single() {
            Ok(Some(contents)) => self.open_stream(contents),
            Ok(None) => self.open_container(Container::Archive(archive)),
            Err(error) => Err(self.refuse(&format!("it is damaged: {error}"))),
        }
    }

    fn open_container(&mut self, container: Container) -> Result<Input> {
        let copy = DataCopy::find(container, self.given)?;
        let has_moved = copy.has_store && copy.is_locked && self.preference == Preference::Store;
        let found = match (has_moved, copy.search == KeyringSearch::Found) {
            (true, _) => vec![format!("{}{STORE}", copy.root())],
            (false, true) => Vec::new(),
            (false, false) => list_candidates(&copy.container)?,
        };
        let path = match &found[..] {
            [] if copy.search == KeyringSearch::TooDeep => {
                return Err(self.refuse(&format!(
                    "it has no keyring and no snapshot within the limit of {MAX_DEPTH} levels of directories: name the \
                     directory that has the data"
                )));
            }
            [] => return Ok(Input::Data(copy)),
            [only] => only,
            several => {
                let names = several[several.len().saturating_sub(10)..].join(", ");
                return Err(self.refuse(&format!(
                    "several of its files may have the data: {names}. Name one of them, after you unpack an archive"
                )));
            }
        };
        self.member = Some(path.clone());
        let (directory, name) = split_name(path);
        let names = match name {
            STORE => vec![STORE, LOG],
            STATE => PARTS.to_vec(),
            _ => vec![name],
        };
        let files = self.extract(&copy.container, directory, &names)?;
        match name {
            STORE => self.open_store(&files[0], &files[1]),
            STATE => {
                let out = self.name_file()?;
                pack_parts(&files, &out).map_err(file_error("pack the snapshot in", self.given))?;
                Ok(Input::Snapshot(self.hand_over(&out)))
            }
            _ => self.open_file(&files[0]),
        }
    }

    /// Returns a path for each name in a directory of a container. That of a missing one has no file.
    fn extract(
        &mut self,
        container: &Container,
        directory: &str,
        names: &[&str],
    ) -> Result<Vec<PathBuf>> {
        let archive = match container {
            Container::Directory(top) => {
                return Ok(names
                    .iter()
                    .map(|it| top.join(directory).join(it))
                    .collect());
            }
            Container::Archive(archive) => archive,
        };
        let files = names
            .iter()
            .map(|_| self.name_file())
            .collect::<Result<Vec<_>>>()?;
        archive.for_each(&mut |member| {
            let path = String::from_utf8_lossy(member.path);
            let at = names
                .iter()
                .position(|it| path.strip_prefix(directory) == Some(it));
            at.map_or(Ok(()), |at| self.write(&files[at], member.copy))
        })?;
        Ok(files)
    }

    fn open_store(&mut self, store: &Path, log: &Path) -> Result<Input> {
        let out = self.name_file()?;
        let replayed = save_replayed_store(store, log, &[], &out).map_err(|error| match error {
            StorageError::RaftStore { part, .. } => {
                self.refuse(&format!("the Raft store is damaged: {part} cannot be read"))
            }
            other => other,
        })?;
        let replayed = replayed.ok_or_else(|| {
            self.refuse("the Raft store is empty: its server was never initialised")
        })?;
        let mut found = self.hand_over(&out);
        found.is_converted = true;
        let warn = |it| format!("warning: the Raft store may lack the last writes: {it}");
        found.notes.extend(replayed.log_problem.map(warn));
        Ok(Input::Snapshot(found))
    }

    fn hand_over(&mut self, snapshot: &Path) -> FoundSnapshot {
        let name = |it| format!("{}: reading its file {it}", self.given.display());
        FoundSnapshot {
            path: snapshot.to_owned(),
            is_converted: false,
            notes: self.member.iter().map(name).collect(),
            directory: self.directory.take(),
        }
    }
}

/// Packs the files of [`PARTS`] as a server does. The reader of snapshots names a missing one.
fn pack_parts(files: &[PathBuf], out: &Path) -> io::Result<()> {
    let mut tar = tar::Builder::new(GzEncoder::new(File::create(out)?, Compression::none()));
    for (name, file) in PARTS.iter().zip(files).filter(|it| it.1.is_file()) {
        let mut header = tar::Header::new_ustar();
        header.set_size(file.metadata()?.len());
        header.set_mode(0o600);
        tar.append_data(&mut header, name, File::open(file)?)?;
    }
    tar.into_inner()?.finish().map(drop)
}

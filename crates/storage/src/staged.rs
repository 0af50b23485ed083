//! A store that is written ahead from a copy of live data, and finished with the changes since.
//!
//! The draft has only plain entries. Keys and tables always come with the changed files, so the
//! small snapshot of those answers each question that the whole one would.

use std::collections::HashSet;
use std::fs::File;
use std::path::{Path, PathBuf};

use super::barrier::offline::EntryEdits;
use super::convert::{Conversion, ConvertOptions, convert_data, is_plain};
use super::data_dir::{DataSource, merge_archives, read};
use super::digests::{DigestList, DigestReader, DigestWriter};
use super::error::Result;
use super::external_sort::ExternalSorter;
use super::key::key_to_path;
use super::snapshot::{RAFT_TLS, SnapshotDigests, SnapshotReader, merge_digests};
use super::store_writer::{StoreVoter, finish_draft, write_draft};
use baoctl_core::files::{PrivateFile, file_error, remove_file};
use baoctl_core::model::Meter;

/// The names of the files. The manifest is written last and removed first: it vouches for the next three.
pub const STAGED_FILES: [&str; 6] = [
    "staged.manifest",
    "staged.values",
    "staged.db",
    "staged.tar",
    "changes.snap",
    "changes.tar",
];

/// The most bytes of changed files. Their values are held in memory.
const MAX_CHANGES: u64 = 16 << 20;
/// Bytes that a file takes in memory beside its value.
const OVERHEAD: u64 = 512;

/// The files of a staged copy.
#[derive(Debug, Clone)]
pub struct StagedCopy {
    /// The digests of the files in `archive`.
    manifest: PathBuf,
    /// The digests of the values in `draft`.
    values: PathBuf,
    /// The unfinished store.
    pub draft: PathBuf,
    /// The live data directory, as a tar.
    pub archive: PathBuf,
    /// The conversion of `changes`. It has each entry below `core/`, in each namespace.
    pub changed_entries: PathBuf,
    /// The files of [`FileChanges`], as a tar.
    pub changes: PathBuf,
}

/// What the draft lacks of a data directory, and what it has too much.
#[derive(Debug, Default)]
pub struct FileChanges {
    /// The files to read.
    needed: DigestList,
    /// The keys whose files are gone or have other contents.
    outdated: HashSet<String>,
}

impl FileChanges {
    /// Lists the files to read, by their paths.
    pub fn list_paths(&self) -> Result<Vec<String>> {
        self.needed.keys().map(|key| key_to_path(&key)).collect()
    }
}

fn open_archive(path: &Path) -> Result<DataSource<'static>> {
    let file = File::open(path).map_err(file_error("open", path))?;
    Ok(DataSource::Tar(Box::new(file)))
}

impl StagedCopy {
    /// Names the files. `locate` gives the path of each of [`STAGED_FILES`].
    pub fn at(locate: impl Fn(&str) -> PathBuf) -> Self {
        let [manifest, values, draft, archive, changed_entries, changes] = STAGED_FILES.map(locate);
        Self {
            manifest,
            values,
            draft,
            archive,
            changed_entries,
            changes,
        }
    }

    /// True if a whole draft waits to be finished, beside the archive that it was made of.
    pub fn has_draft(&self) -> bool {
        [&self.manifest, &self.draft, &self.archive]
            .iter()
            .all(|it| it.is_file())
    }

    /// True if the two archives are there, which together have all sealed data.
    pub fn has_archives(&self) -> bool {
        self.archive.is_file() && self.changes.is_file()
    }

    /// Removes the files.
    pub fn remove(&self) -> Result<()> {
        let name = |it| self.manifest.with_file_name(it);
        Ok(STAGED_FILES
            .iter()
            .try_for_each(|it| remove_file(&name(it)))?)
    }

    /// Writes the draft of `archive`. The files of an earlier draft must be removed.
    pub fn write_draft(&self, options: &ConvertOptions<'_>, meter: &dyn Meter) -> Result<()> {
        let mut manifest = DigestList::default();
        let mut entries = ExternalSorter::create(&options.scratch)?;
        read(
            open_archive(&self.archive)?,
            &options.data,
            true,
            meter,
            &mut |entry| {
                let (Some(file), true) = (entry.file, is_plain(entry.key)) else {
                    return Ok(());
                };
                manifest.push(entry.key, file)?;
                let push = |(value, digest)| entries.push(entry.key, value, digest);
                entry.value.map_or(Ok(()), push)
            },
        )?;
        let (mut sorted, mut key) = (entries.sorted()?, String::new());
        let mut values = PrivateFile::create(&self.values)?;
        let mut lines = DigestWriter::new(&mut values);
        let failed = |error| file_error("write", &self.values)(error);
        write_draft(&self.draft, |add| {
            while let Some((digest, value)) = sorted.next(&mut key)? {
                lines.write_line(&key, digest).map_err(failed)?;
                add(&key, value)?;
            }
            Ok(())
        })?;
        lines.finish().map_err(failed)?;
        values.publish()?;
        manifest.sort()?;
        manifest.save(&self.manifest).map(drop)
    }

    /// Compares the draft with the manifest of the sealed data; `None` if too much has changed.
    pub fn find_changes(&self, sealed: &DigestList) -> Result<Option<FileChanges>> {
        let (mut changes, mut bytes, mut pushed) = (FileChanges::default(), 0, Ok(()));
        let mut staged = DigestReader::open(&self.manifest)?;
        merge_digests(&mut staged, &mut sealed.digests(), &mut |key, was, is| {
            if was == is || bytes > MAX_CHANGES {
                return;
            }
            bytes += OVERHEAD + is.map_or(0, |it| it.bytes);
            changes.outdated.insert(key.to_owned());
            if let (Some(digest), Ok(())) = (is, &pushed) {
                pushed = changes.needed.push(key, digest);
            }
        })?;
        pushed.map(|()| (bytes <= MAX_CHANGES).then_some(changes))
    }

    /// Converts the archive of the changes, which must have exactly these.
    ///
    /// The file `values` gets the digests of all sealed data, and the result counts all its entries.
    pub fn convert_changes(
        &self,
        changes: &FileChanges,
        options: ConvertOptions<'_>,
        values: &Path,
        meter: &dyn Meter,
    ) -> Result<Conversion> {
        let manifest = Some(&changes.needed);
        let options = ConvertOptions {
            manifest,
            ..options
        };
        let source = open_archive(&self.changes)?;
        let mut made = convert_data(source, &self.changed_entries, &options, meter)?;
        let mut staged = DigestReader::open(&self.values)?;
        let mut converted = SnapshotDigests(SnapshotReader::open(&self.changed_entries)?);
        let mut file = PrivateFile::create(values)?;
        let (mut lines, mut written) = (DigestWriter::new(&mut file), Ok(()));
        merge_digests(&mut staged, &mut converted, &mut |key, was, is| {
            let kept = was.filter(|_| !changes.outdated.contains(key));
            made.data.entries += u64::from(kept.is_some());
            let is = is.filter(|_| !(made.grafted && key == RAFT_TLS));
            if let (Some(digest), Ok(())) = (is.or(kept), &written) {
                written = lines.write_line(key, digest);
            }
        })?;
        let finished = written.and_then(|()| lines.finish());
        finished.map_err(file_error("write", values))?;
        file.publish()?;
        Ok(made)
    }

    /// Makes the draft the store `out`, which has the entries of the file `values`, with these edits.
    pub fn finish_store(
        &self,
        values: &Path,
        edits: &EntryEdits,
        voter: StoreVoter,
        out: &Path,
    ) -> Result<()> {
        let mut all = EntryEdits::new();
        let (mut staged, mut sealed) = (
            DigestReader::open(&self.values)?,
            DigestReader::open(values)?,
        );
        merge_digests(&mut staged, &mut sealed, &mut |key, _, is| {
            if is.is_none() {
                all.insert(key.to_owned(), None);
            }
        })?;
        SnapshotReader::open(&self.changed_entries)?.for_each(|key, value| {
            all.insert(key.to_owned(), Some(value.to_vec()));
            Ok(())
        })?;
        all.extend(edits.clone());
        finish_draft(&self.draft, &all, voter, out)
    }

    /// Writes the archive of the sealed data, which has this manifest.
    pub fn write_archive(&self, sealed: &DigestList, to: &Path) -> Result<()> {
        merge_archives(&self.archive, &self.changes, sealed, to)
    }
}

#[cfg(test)]
mod tests;

//! Converts a data directory or another snapshot into a Raft snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};

use super::barrier::KEYRING;
use super::barrier::offline::{EntryEdits, split_namespace};
use super::data_dir::{DataSource, DataSummary, ReadOptions, SkipReason, read};
use super::digests::{Digest, DigestList, DigestWriter};
use super::error::{DataFileProblem, Result, StorageError};
use super::external_sort::ExternalSorter;
use super::key::{
    DEFAULT_PROVIDER, ISSUER_CONFIG, hide_from_mount, is_vital, key_to_path, strip_issuer_file,
};
use super::snapshot::{Meta, RAFT_TLS, SnapshotReader, Written, entry_length, write};
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::Meter;

/// The entries of the seal. While they do not change, the same unseal keys open it.
pub const SEAL_MATERIAL: [&str; 5] = [
    "core/seal-config",
    KEYRING,
    "core/hsm/barrier-unseal-keys",
    "core/shamir-kek",
    "core/root-key",
];

/// Without these entries an unsealed server mounts nothing, and so revokes and rotates nothing.
/// Without the list of child namespaces it ignores everything below `namespaces/`.
const ACTIVE_TABLES: [&str; 7] = [
    "core/mounts",
    "core/local-mounts",
    "core/auth",
    "core/local-auth",
    "core/audit",
    "core/local-audit",
    "core/namespaces",
];

/// The tables of audit devices.
pub const AUDIT_TABLES: [&str; 2] = ["core/audit", "core/local-audit"];

/// The table of registered plugins. OpenBao cannot read that of HashiCorp Vault.
pub const PLUGIN_CATALOG: &str = "core/plugin-catalog";

/// Entries that a Raft server creates for itself; the locks are not encrypted.
const RAFT_ENTRIES: [&str; 4] = [RAFT_TLS, "core/initialize-lock", "core/lock", "core/leader"];

/// Number of differences from the manifest that an error lists.
const SHOWN_DIFFERENCES: usize = 5;

/// The entries to convert.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryFilter {
    /// All except these tables.
    Without(Vec<&'static str>),
    /// All except audit devices, plugins and leases, and with the data of each mount under another key.
    ///
    /// A server on this copy loads the real tables, but its mounts know no other system.
    Inert,
}

impl EntryFilter {
    /// Returns the filter of an inert copy that has only what a server needs to unseal itself.
    pub fn for_seal() -> Self {
        let data = ["audit", "auth", "logical", "namespaces", "sys"];
        Self::Without([&data[..], &ACTIVE_TABLES, &RAFT_ENTRIES].concat())
    }

    /// Returns the filter of such a copy that also has the tokens.
    pub fn for_tokens() -> Self {
        let data = [
            "audit",
            "auth",
            "logical",
            "namespaces",
            "sys/expire",
            "sys/policy",
        ];
        Self::Without([&data[..], &ACTIVE_TABLES, &RAFT_ENTRIES].concat())
    }

    /// True if the entry is converted.
    pub fn keeps(&self, key: &str) -> bool {
        let below = |key: &str, tables: &[&str]| {
            tables.iter().any(|table| {
                key.strip_prefix(table)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            })
        };
        match self {
            Self::Without(tables) => !below(key, tables),
            Self::Inert => {
                let acting = [
                    &AUDIT_TABLES[..],
                    &[PLUGIN_CATALOG, "sys/expire"],
                    &RAFT_ENTRIES,
                ];
                !acting.iter().any(|it| below(split_namespace(key).1, it))
            }
        }
    }
}

/// Options of a conversion.
#[derive(Debug, Clone)]
pub struct ConvertOptions<'a> {
    /// How to read the data directory.
    pub data: ReadOptions,
    /// The entries to convert.
    pub filter: EntryFilter,
    /// The value of `core/raft/tls` to add, from [`read_raft_tls`](super::snapshot::read_raft_tls).
    pub raft_tls: Option<Vec<u8>>,
    /// The manifest that the data directory must match, file by file.
    pub manifest: Option<&'a DigestList>,
    /// A directory with space for a temporary copy of the values.
    pub scratch: PathBuf,
    /// True to write the digests of the values to [`digests_path`] as well.
    pub write_values: bool,
}

impl ConvertOptions<'_> {
    /// All entries, with a temporary file in `scratch`.
    pub fn new(data: ReadOptions, scratch: &Path) -> Self {
        Self {
            data,
            filter: EntryFilter::Without(Vec::new()),
            raft_tls: None,
            manifest: None,
            scratch: scratch.to_owned(),
            write_values: false,
        }
    }
}

/// The result of a conversion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conversion {
    /// The source, before the filter.
    pub data: DataSummary,
    /// Entries in the snapshot, including an added `core/raft/tls`.
    pub entries: u64,
    /// True if `core/raft/tls` was added.
    pub grafted: bool,
    /// The snapshot file.
    pub archive: Written,
    /// The file with the digests of the values, and its SHA-256 in hex.
    ///
    /// It does not have an added `core/raft/tls`.
    pub values: Option<(PathBuf, String)>,
    /// SHA-256 in hex of the existing [`SEAL_MATERIAL`] entries.
    pub seal_material: BTreeMap<String, String>,
}

/// Returns the path of the digests of a snapshot's values: `SNAPSHOT.values`.
pub fn digests_path(archive: &Path) -> PathBuf {
    archive.with_added_extension("values")
}

/// Converts a data directory into a snapshot, which appears whole or not at all.
///
/// Nothing is written to `out` before the source is read to its end and matches the manifest.
pub fn convert_data(
    source: DataSource<'_>,
    out: &Path,
    options: &ConvertOptions<'_>,
    meter: &dyn Meter,
) -> Result<Conversion> {
    let mut converter = Converter::new(options)?;
    let mut check = options.manifest.map(ManifestCheck::new);
    let hash = check.is_some();
    let mut issuers = IssuerFiles::default();
    let data = read(source, &options.data, hash, meter, &mut |entry| {
        if let (Some(check), Some(digest)) = (&mut check, entry.file) {
            check.add(entry.key, digest)?;
        }
        match entry.value {
            Ok((value, digest)) => {
                issuers.add(entry.key, value);
                converter.add(entry.key, value, digest)
            }
            // Without a keyring the source is no data directory, which the error below says.
            Err(SkipReason::Empty) if is_vital(entry.key) && entry.key != KEYRING => Err(
                StorageError::data_file(key_to_path(entry.key)?, DataFileProblem::Empty),
            ),
            Err(_) => Ok(()),
        }
    })?;
    check.map_or(Ok(()), ManifestCheck::finish)?;
    if !converter.seal_material.contains_key(KEYRING) {
        return Err(StorageError::NoKeyring);
    }
    for (key, value) in issuers.list_entries() {
        converter.add(&key, value, Digest::of(value))?;
    }
    converter.finish(data, out, meter)
}

/// True for an entry that a conversion only copies. It may test, filter or repeat each other one.
pub(crate) fn is_plain(key: &str) -> bool {
    let is_of_issuer = strip_issuer_file(key).is_some() || key.ends_with(DEFAULT_PROVIDER);
    !(split_namespace(key).1.starts_with("core/") || is_vital(key) || is_of_issuer)
}

/// Finds the files that a server on Raft reads under the key [`ISSUER_CONFIG`].
///
/// The entry under the file's own key stays, so a store has each entry of its data directory.
#[derive(Default)]
struct IssuerFiles {
    by_mount: BTreeMap<String, Vec<u8>>,
    identity_engines: BTreeSet<String>,
}

impl IssuerFiles {
    fn add(&mut self, key: &str, value: &[u8]) {
        if let Some(mount) = strip_issuer_file(key) {
            self.by_mount.insert(mount.to_owned(), value.to_vec());
        } else if let Some(mount) = key.strip_suffix(DEFAULT_PROVIDER) {
            self.identity_engines.insert(mount.to_owned());
        }
    }

    fn list_entries(&self) -> impl Iterator<Item = (String, &Vec<u8>)> {
        let mounts = self.identity_engines.iter();
        mounts.filter_map(|it| Some((format!("{it}{ISSUER_CONFIG}"), self.by_mount.get(it)?)))
    }
}

/// Converts the entries of another snapshot, which is verified meanwhile.
///
/// The options for reading a data directory and its manifest are ignored.
pub fn rewrite_snapshot(
    archive: SnapshotReader<File>,
    out: &Path,
    options: &ConvertOptions<'_>,
    meter: &dyn Meter,
) -> Result<Conversion> {
    edit_snapshot(archive, &EntryEdits::new(), out, options, meter)
}

/// Writes a snapshot in which entries of another one are added, replaced or removed.
pub fn edit_snapshot(
    mut archive: SnapshotReader<File>,
    edits: &EntryEdits,
    out: &Path,
    options: &ConvertOptions<'_>,
    meter: &dyn Meter,
) -> Result<Conversion> {
    let mut converter = Converter::new(options)?;
    let mut data = DataSummary::default();
    while let Some((key, value)) = archive.next_counted(meter)? {
        data.entries += 1;
        if !edits.contains_key(key) {
            converter.add(key, value, Digest::of(value))?;
        }
    }
    for (key, value) in edits {
        if let Some(value) = value {
            converter.add(key, value, Digest::of(value))?;
        }
    }
    converter.finish(data, out, meter)
}

/// Compares files with their manifest while they are read.
///
/// A file that matches takes one byte of memory. Only the digests of others are kept.
struct ManifestCheck<'a> {
    manifest: &'a DigestList,
    /// True for each file of the manifest that was found unchanged.
    matched: Vec<bool>,
    others: DigestList,
    /// The position after the last file, where the next one is if they come in order.
    next: usize,
}

impl<'a> ManifestCheck<'a> {
    fn new(manifest: &'a DigestList) -> Self {
        Self {
            manifest,
            matched: vec![false; manifest.len()],
            others: DigestList::default(),
            next: 0,
        }
    }

    fn add(&mut self, key: &str, digest: Digest) -> Result<()> {
        match self.manifest.find_from(self.next, key) {
            Some((index, listed)) if listed == digest && !self.matched[index] => {
                (self.matched[index], self.next) = (true, index + 1);
                Ok(())
            }
            _ => self.others.push(key, digest),
        }
    }

    /// Fails with the first differences, if there are any.
    fn finish(self) -> Result<()> {
        if self.others.is_empty() && self.matched.iter().all(|matched| *matched) {
            return Ok(());
        }
        let (mut files, mut key) = (self.others, String::new());
        for (index, matched) in self.matched.into_iter().enumerate() {
            if matched && let Some(digest) = self.manifest.at(index, &mut key) {
                files.push(&key, digest)?;
            }
        }
        files.sort()?;
        let differences = self.manifest.differences(&files, SHOWN_DIFFERENCES)?;
        Err(StorageError::Manifest { differences })
    }
}

/// Collects the entries of a snapshot, and writes it.
struct Converter<'a> {
    options: &'a ConvertOptions<'a>,
    entries: ExternalSorter,
    state_bytes: u64,
    seal_material: BTreeMap<String, String>,
}

impl<'a> Converter<'a> {
    fn new(options: &'a ConvertOptions<'a>) -> Result<Self> {
        Ok(Self {
            options,
            entries: ExternalSorter::create(&options.scratch)?,
            state_bytes: 0,
            seal_material: BTreeMap::new(),
        })
    }

    /// Adds an entry of the source, unless it is filtered or replaced.
    fn add(&mut self, key: &str, value: &[u8], digest: Digest) -> Result<()> {
        if SEAL_MATERIAL.contains(&key) {
            self.seal_material
                .insert(key.to_owned(), hex::encode(digest.sha256));
        }
        let is_replaced = key == RAFT_TLS && self.options.raft_tls.is_some();
        if is_replaced || !self.options.filter.keeps(key) {
            return Ok(());
        }
        match self.options.filter {
            EntryFilter::Inert => self.push(&hide_from_mount(key), value, digest),
            EntryFilter::Without(_) => self.push(key, value, digest),
        }
    }

    fn push(&mut self, key: &str, value: &[u8], digest: Digest) -> Result<()> {
        self.state_bytes += entry_length(key.len(), value.len()) as u64;
        self.entries.push(key, value, digest)
    }

    /// Writes the collected entries as a snapshot and, if requested, the digests of its values.
    fn finish(mut self, data: DataSummary, out: &Path, meter: &dyn Meter) -> Result<Conversion> {
        let options = self.options;
        if let Some(value) = &options.raft_tls {
            self.push(RAFT_TLS, value, Digest::of(value))?;
        }
        let entries = self.entries.len() as u64;
        meter.waiting("the snapshot to be written");
        let meta = Meta::converted(self.state_bytes);
        let mut sorted = self.entries.sorted()?;
        let path = &digests_path(out);
        let file = options.write_values.then(|| PrivateFile::create(path));
        let mut file = file.transpose()?;
        let mut lines = file.as_mut().map(DigestWriter::new);
        let lines_now = &mut lines;
        let mut key = String::new();
        let grafted = options.raft_tls.is_some();
        let archive = write(out, &meta, move |put| {
            let Some((digest, value)) = sorted.next(&mut key)? else {
                return Ok(false);
            };
            put(&key, value);
            if let Some(lines) = lines_now
                && !(grafted && key == RAFT_TLS)
            {
                let line = lines.write_line(&key, digest);
                line.map_err(file_error("write", path))?;
            }
            Ok(true)
        })?;
        let sha256 = lines.map(DigestWriter::finish).transpose();
        let sha256 = sha256.map_err(file_error("write", path))?;
        file.map_or(Ok(()), PrivateFile::publish)?;
        Ok(Conversion {
            data,
            entries,
            grafted,
            archive,
            values: sha256.map(|sha256| (path.clone(), sha256)),
            seal_material: self.seal_material,
        })
    }
}

#[cfg(test)]
mod tests;

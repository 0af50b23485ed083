//! A source on `pebbledb`, read as the files that it would have on file storage.
//!
//! Only OpenBao can read a store. A running server locks it, and opening it writes to it. So its
//! files are copied, and `bao operator migrate` converts the copy. The store itself is only read.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use uuid::Uuid;

use super::data_dir::{self, MIGRATION_LOCK, is_missing};
use super::layout::NodeFiles;
use super::machine::Machine;
use super::platform::LocalPlatform;
use super::relay::{Relay, blocking};
use super::{config, migrate};
use baoctl_core::files::{self, file_error};
use baoctl_core::model::{Meter, StorageKind, Unit};
use baoctl_platform::pebbledb::{LOCK, LOG, PEBBLEDB_LOCK, is_pebbledb_file};
use baoctl_platform::prelude::*;
use baoctl_platform::{Result, bail};
use baoctl_storage::barrier::offline::EntryEdits;
use baoctl_storage::data_dir::encode;
use baoctl_storage::{Digest, DigestList, SourceState};

/// Attempts to copy a store that changes meanwhile.
const ATTEMPTS: u32 = 50;
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// The logs of a store with a keyring are larger: 9 KiB right after the initialisation.
const EMPTY_LOGS: u64 = 256;
/// Storage types in a configuration.
const FILE: &str = "file";
const PEBBLEDB: &str = "pebbledb";

impl LocalPlatform {
    /// Returns the directories of converted stores, which may not exist.
    pub(super) fn converted_stores(&self) -> Vec<PathBuf> {
        let members = self.members().into_iter();
        members
            .map(|member| NodeFiles::new(self.work_dir(), &member).converted_store())
            .collect()
    }

    /// Changes entries in the data of a member that has never run.
    ///
    /// Only `bao` can write to a store, so the store is made again from its files.
    pub(super) async fn edit_before_start(
        &self,
        member: &str,
        edits: &EntryEdits,
        meter: &dyn Meter,
    ) -> Result<()> {
        let (node, data) = (self.files(member)?, self.data_dir(member, meter).await?);
        for (key, value) in edits {
            let file = data_dir::entry_file(&data, key)?;
            match value {
                Some(value) => files::write_private(&file, &encode(value))?,
                None => files::remove_file(&file)?,
            }
        }
        if self.topology().source() == StorageKind::Pebbledb {
            files::remove_directory(&node.store())?;
            files::create_private_directory(&node.store())?;
            let text = config::convert((FILE, &data), (PEBBLEDB, &node.store()));
            migrate::run(&self.program(), &node.converted_store(), &text, meter).await?;
            files::remove_directory(&node.converted_store())?;
        }
        Ok(())
    }
}

/// Converts a store, unless it has not changed since the last conversion.
pub(super) async fn convert_store(
    program: &Path,
    node: &NodeFiles,
    meter: &dyn Meter,
) -> Result<PathBuf> {
    let (store, directory) = (node.store(), node.converted_store());
    let (converted, manifest) = (directory.join("files"), directory.join("store.manifest"));
    // The manifest is written last, so the converted store is complete.
    if manifest.exists() {
        let (store, manifest) = (store.clone(), manifest.clone());
        let is_current = move |relay: &Relay| {
            Ok(read(&store, None, relay)? == Some(DigestList::load(&manifest)?))
        };
        if blocking(meter, is_current).await? {
            return Ok(converted);
        }
    }
    files::remove_directory(&directory)?;
    // A conversion that a killed run started may still write for a moment, but not to a new
    // directory.
    let work = directory.join(Uuid::new_v4().to_string());
    let (copied, output) = (work.join("store"), work.join("files"));
    files::create_private_directory(&output)?;
    meter.waiting("a copy of the store");
    let to = copied.clone();
    let list = blocking(meter, move |relay| copy(&store, &to, relay)).await?;
    let text = config::convert((PEBBLEDB, &copied), (FILE, &output));
    let counter = EntryCounter(meter, AtomicU64::default());
    migrate::run(program, &work, &text, &counter).await?;
    let (entries, made) = (counter.1.into_inner(), output.clone());
    blocking(meter, move |relay| check_file_count(&made, entries, relay)).await?;
    fs::rename(&output, &converted).map_err(file_error("move", &output))?;
    files::remove_directory(&work)?;
    list.save(&manifest)?;
    Ok(converted)
}

/// Hashes any store as a data directory, and leaves nothing in `work_dir`.
///
/// An empty store needs no program that can read it.
pub(super) async fn hash_unused_store(
    program: &Path,
    store: &Path,
    work_dir: &Path,
    meter: &dyn Meter,
) -> Result<DigestList> {
    let has_entries = |name: &String| {
        let is_long = || {
            store
                .join(name)
                .metadata()
                .is_ok_and(|it| it.len() > EMPTY_LOGS)
        };
        matches!(name.rsplit('.').next(), Some("sst" | "blob")) || name.ends_with(LOG) && is_long()
    };
    if !sizes(store)?.keys().any(has_entries) {
        return Ok(DigestList::default());
    }
    let (is_new, work) = (!work_dir.exists(), work_dir.join("unused-store"));
    let node = NodeFiles::new(&work, PEBBLEDB).with_data(store.to_owned());
    let hashed = async {
        let data = convert_store(program, &node.with_store_at_top(), meter).await?;
        let hash = move |relay: &_| data_dir::manifest(&data, SourceState::Live, None, relay);
        blocking(meter, hash).await
    };
    let hashed = hashed.await;
    files::remove_directory(&work)?;
    if is_new {
        // It stays if another command has started to use it.
        let _ = fs::remove_dir(work_dir);
    }
    hashed
}

/// Passes progress on, and counts the entries.
struct EntryCounter<'a>(&'a dyn Meter, AtomicU64);

impl Meter for EntryCounter<'_> {
    fn total(&self, unit: Unit, total: u64) {
        self.0.total(unit, total);
    }

    fn advance(&self, unit: Unit, more: u64) {
        if unit == Unit::Entries {
            self.1.fetch_add(more, Ordering::Relaxed);
        }
        self.0.advance(unit, more);
    }

    fn waiting(&self, what: &str) {
        self.0.waiting(what);
    }
}

/// Refuses a conversion without a file for each entry: it is the reference of every comparison.
fn check_file_count(converted: &Path, entries: u64, relay: &Relay) -> Result<()> {
    let files = data_dir::count_files(converted, relay)?;
    if files == entries {
        return Ok(());
    }
    bail!(
        "the conversion read {entries} entries of the store, but left {files} files. The store is unchanged: \
         repeat the command"
    )
}

/// Returns the file of an entry. In a store only the migration lock has one.
pub(super) fn entry_file(node: &NodeFiles, key: &str) -> Result<PathBuf> {
    if key == MIGRATION_LOCK {
        return Ok(node.store().join(PEBBLEDB_LOCK));
    }
    bail!("the entry {key} of a pebbledb store has no file of its own")
}

/// Copies a store that a server may be writing to, in a state that a crash could leave.
pub(super) fn copy(store: &Path, to: &Path, relay: &Relay) -> Result<DigestList> {
    for _ in 0..ATTEMPTS {
        files::remove_directory(to)?;
        files::create_private_directory(to)?;
        if let Some(copied) = read(store, Some(to), relay)? {
            return Ok(copied);
        }
        std::thread::sleep(RETRY_INTERVAL);
    }
    bail!(
        "{} changes faster than it can be copied; try again when there are fewer writes",
        store.display()
    )
}

/// Hashes a store's files, and copies them if `to` is given; `None` if they changed meanwhile.
///
/// Pebble moves data from a log to a new table, which it names in the manifest, and a log that it
/// reuses gets a new name. So while only logs grow, each copied log has all that was written until
/// it was read, and the other files fit it. A missing log would go unnoticed, and its data with it.
fn read(store: &Path, to: Option<&Path>, relay: &Relay) -> Result<Option<DigestList>> {
    let before = sizes(store)?;
    let mut digests = DigestList::default();
    for name in before.keys() {
        data_dir::check_cancelled(relay)?;
        let Some(bytes) = files::read_if_exists(&store.join(name))? else {
            return Ok(None);
        };
        if let Some(to) = to {
            let to = to.join(name);
            let written = files::open_private(&to)?.write_all(&bytes);
            written.map_err(file_error("write", &to))?;
        }
        relay.advance(Unit::Bytes, bytes.len() as u64);
        digests.push(name, Digest::of(&bytes))?;
    }
    Ok((sizes(store)? == before).then_some(digests))
}

/// Returns the sizes of a store's files, 0 for logs. Neither lock is part of the data.
fn sizes(store: &Path) -> Result<BTreeMap<String, u64>> {
    let mut found = BTreeMap::new();
    for entry in data_dir::list(store)? {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name == LOCK || name.starts_with(PEBBLEDB_LOCK) || !is_pebbledb_file(&name) {
            continue;
        }
        match entry.metadata() {
            Ok(_) if name.ends_with(LOG) => found.insert(name, 0),
            Ok(metadata) => found.insert(name, metadata.len()),
            Err(error) if is_missing(&error) => None,
            Err(error) => return Err(file_error("examine", &entry.path())(error).into()),
        };
    }
    Ok(found)
}

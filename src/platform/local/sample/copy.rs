//! Creates a source from a copy of the operator's data.

use std::fs;
use std::io::{self, Read, Write};
use std::path::{Component, Path, PathBuf};

use zeroize::Zeroizing;

use super::server::unseal;
use super::source::require_empty_source;
use crate::bao::Keys;
use crate::files::{self, file_error};
use crate::journal::Armed;
use crate::model::{Meter, SilentMeter, StorageKind, Unit};
use crate::platform::local::machine::Machine;
use crate::platform::local::relay::{Relay, blocking};
use crate::platform::local::{LocalPlatform, Protection, data_dir, pebbledb, volume};
use crate::platform::prelude::*;
use crate::platform::{Error, Result, SecretName};
use crate::storage::barrier::offline::StoredCopy;
use crate::storage::{
    self, AUDIT_TABLES, DataSource, DigestList, ReadOptions, SourceState, StorageError,
};

/// Starts and unseals the first member with a copy of `data`.
///
/// `data` is a data directory or a tar of it; for a source on `pebbledb` the directory of a store.
/// The keys in the JSON file `keys` are kept in the release's unseal Secret.
pub async fn copy_source(
    platform: &LocalPlatform,
    data: &Path,
    keys: &Path,
    meter: &dyn Meter,
) -> Result<()> {
    // No journal: the copy belongs to this run, and the operator's data is only read.
    let armed = Armed::for_own_server();
    let first = require_empty_source(platform).await?;
    let (path, keys) = (keys, read_keys(keys)?);
    let (from, node) = (data.to_owned(), platform.files(&first)?);
    let storage = platform.topology().source();
    Protection::establish(platform)?;
    meter.waiting("the copy of the data");
    blocking(meter, move |relay| match storage {
        StorageKind::Pebbledb => pebbledb::copy(&from, &node.store(), relay).map(drop),
        StorageKind::File | StorageKind::Raft => copy(&from, &node.data(), relay),
    })
    .await?;
    let copied = StoredCopy::Directory(platform.data_dir(&first, meter).await?);
    let mut edits = platform.prepare_copy(copied, &keys, meter).await?;
    // A server accepts only the audit devices of its configuration, and their paths may not exist
    // on this machine.
    edits.extend(AUDIT_TABLES.map(|table| (table.to_owned(), None)));
    platform.edit_before_start(&first, &edits, meter).await?;
    platform
        .write_secret(SecretName::Unseal, &keys.to_secret(), &armed)
        .await?;
    meter.waiting("the first start of the source");
    platform.restart_server(&first, &armed).await?;
    let node = platform.http_node(&first)?;
    let unsealed = unseal(platform, &node, &keys.shares, &armed).await;
    unsealed.map_err(|error| match error.status() {
        Some(400) => Error::Refused(format!(
            "the shares in {} do not unseal this data",
            path.display()
        )),
        _ => error,
    })
}

/// Keeps the keys in the JSON file `keys` in the release's unseal Secret.
///
/// The servers that open the data of these keys reach nothing outside.
pub async fn keep_keys_of(platform: &LocalPlatform, keys: &Path) -> Result<()> {
    // No journal: a new release has no Secret to lose.
    let armed = Armed::for_own_server();
    let keys = read_keys(keys)?.to_secret();
    Protection::establish(platform)?;
    platform
        .write_secret(SecretName::Unseal, &keys, &armed)
        .await
}

fn read_keys(path: &Path) -> Result<Keys> {
    let text = fs::read_to_string(path).map(Zeroizing::new);
    let text = text.map_err(file_error("read", path))?;
    Keys::parse(&text).map_err(|why| Error::Refused(format!("{}: {why}", path.display())))
}

/// Copies a data directory or a tar of it, and compares the copy with the original.
fn copy(from: &Path, data: &Path, relay: &Relay) -> Result<()> {
    files::create_private_directory(data)?;
    let is_directory = from
        .metadata()
        .map_err(file_error("examine", from))?
        .is_dir();
    let source = if is_directory {
        data_dir::read_files(from, relay, &mut |path, bytes| write(data, path, bytes))?;
        manifest_of(DataSource::Directory(from))?
    } else {
        // Read whole first: the tar crate accepts an archive that ends between two members.
        let listed = manifest_of(DataSource::Tar(Box::new(open(from)?)))?;
        unpack(from, data, relay)?;
        listed
    };
    if source.is_empty() {
        return Err(Error::Refused(format!("{} has no entry", from.display())));
    }
    if manifest_of(DataSource::Directory(data))? != source {
        return Err(Error::Refused(format!(
            "the copy of {} differs from the original; stop the server that writes to it",
            from.display()
        )));
    }
    Ok(())
}

fn manifest_of(source: DataSource<'_>) -> std::result::Result<DigestList, StorageError> {
    let options = ReadOptions::new(SourceState::Live);
    storage::create_manifest(source, &options, &SilentMeter).map(|made| made.0)
}

fn open(path: &Path) -> Result<io::BufReader<fs::File>> {
    let file = fs::File::open(path).map_err(file_error("open", path))?;
    Ok(io::BufReader::with_capacity(1 << 20, file))
}

fn unpack(from: &Path, data: &Path, relay: &Relay) -> Result<()> {
    let mut archive = tar::Archive::new(open(from)?);
    for entry in archive.entries().map_err(file_error("read", from))? {
        data_dir::check_cancelled(relay)?;
        let mut entry = entry.map_err(file_error("read", from))?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        let path = relative_path(&entry.path().map_err(file_error("read", from))?)?;
        let top = path.iter().next().and_then(|top| top.to_str());
        if top.is_some_and(volume::is_foreign) {
            continue;
        }
        let mut bytes = Vec::new();
        entry
            .read_to_end(&mut bytes)
            .map_err(file_error("read", from))?;
        write(data, &path, &bytes)?;
        relay.advance(Unit::Entries, 1);
        relay.advance(Unit::Bytes, bytes.len() as u64);
    }
    Ok(())
}

/// Returns a tar member's path without a leading `./`, and refuses one outside the directory.
fn relative_path(path: &Path) -> Result<PathBuf> {
    let mut relative = PathBuf::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => relative.push(name),
            Component::CurDir => {}
            _ => {
                return Err(Error::Refused(format!(
                    "the tar file has {}, which is outside its directory",
                    path.display()
                )));
            }
        }
    }
    Ok(relative)
}

/// Writes one file without syncing it: the copy of a rehearsal can be made again.
fn write(data: &Path, path: &Path, bytes: &[u8]) -> Result<()> {
    let to = data.join(path);
    if let Some(directory) = to.parent() {
        files::create_private_directory(directory)?;
    }
    let written = files::open_private(&to)?.write_all(bytes);
    Ok(written.map_err(file_error("write", &to))?)
}

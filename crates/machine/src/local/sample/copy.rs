//! Creates a source from a copy of the operator's data.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use serde_json::Value;
use sha2::{Digest, Sha256};

use super::server::unseal;
use super::source::require_empty_source;
use crate::local::machine::Machine;
use crate::local::relay::{Relay, blocking};
use crate::local::{LocalPlatform, pebbledb};
use baoctl_bao::Keys;
use baoctl_core::files::{self, file_error};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, SilentMeter, StorageKind};
use baoctl_platform::prelude::*;
use baoctl_platform::{Error, Result, bail, refused};
use baoctl_storage::barrier::KEYRING;
use baoctl_storage::barrier::offline::StoredCopy;
use baoctl_storage::key::key_to_path;
use baoctl_storage::{
    AUDIT_TABLES, DataCopy, DataSummary, ReadOptions, SourceState, StorageError, data_dir,
};

/// Starts and unseals the first member with a copy of `data`.
///
/// `data` is a data directory or an archive of it; for a source on `pebbledb` the directory of a
/// store. The keys come with their file, if they have one. Returns what the copy has.
pub async fn start_on_copy(
    platform: &LocalPlatform,
    data: &Path,
    (keys, file): (&Keys, Option<&Path>),
    meter: &dyn Meter,
) -> Result<DataSummary> {
    // No journal: the copy belongs to this run, and the operator's data is only read.
    let armed = Armed::for_own_server();
    let first = require_empty_source(platform).await?;
    let (from, node) = (data.to_owned(), platform.files(&first)?);
    let storage = platform.topology().source();
    platform.prepare_for_copy(file).await?;
    meter.waiting("the copy of the data");
    let summary = blocking(meter, move |relay| match storage {
        StorageKind::Pebbledb => {
            pebbledb::copy(&from, &node.store(), relay).map(|_| DataSummary::default())
        }
        StorageKind::File | StorageKind::Raft => copy(&from, &node.data(), relay),
    })
    .await?;
    let directory = platform.data_dir(&first, meter).await?;
    if let Some(why) = keys.find_bad_share(read_threshold(&directory).unwrap_or_default()) {
        return Err(Error::Refused(why));
    }
    let copied = StoredCopy::Directory(directory);
    let mut edits = platform.prepare_copy(copied, keys, meter).await?;
    // A server accepts only the audit devices of its configuration, and their paths may not exist
    // on this machine.
    edits.extend(AUDIT_TABLES.map(|table| (table.to_owned(), None)));
    platform.edit_before_start(&first, &edits, meter).await?;
    meter.waiting("the first start of the source");
    platform.restart_server(&first, &armed).await?;
    let node = platform.http_node(&first)?;
    let unsealed = unseal(platform, &node, &keys.shares, &armed).await;
    unsealed.map_err(|error| match error.status() {
        Some(400) => {
            let file = file.map_or_else(String::new, |it| format!(" in {}", it.display()));
            refused!("the shares{file} do not unseal this data")
        }
        _ => error,
    })?;
    Ok(summary)
}

/// Reads the number of shares that unseal a data directory.
fn read_threshold(data: &Path) -> Option<u32> {
    let file = files::read_text(&data.join("core/_seal-config"));
    let mut value = Vec::new();
    data_dir::decode(file.ok()?.as_bytes(), &mut value).ok()?;
    let seal: Value = serde_json::from_slice(&value).ok()?;
    seal["secret_threshold"].as_u64()?.try_into().ok()
}

/// Writes the entries of a copy to `data`, and refuses a directory that changes meanwhile.
fn copy(from: &Path, data: &Path, relay: &Relay) -> Result<DataSummary> {
    files::create_private_directory(data)?;
    let copy = DataCopy::open(from, data)?;
    let (summary, digest) = read_all(&copy, relay, &mut |key, value| {
        if relay.is_cancelled() {
            return Err(file_error("copy", from)(std::io::ErrorKind::Interrupted.into()).into());
        }
        write(&data.join(key_to_path(key)?), &data_dir::encode(value))
    })?;
    if !data.join(key_to_path(KEYRING)?).exists() {
        let none = (summary.entries == 0).then_some(" has no entry");
        let none = none.unwrap_or_default();
        bail!("{}{none}: {}", from.display(), StorageError::NoKeyring);
    }
    if copy.is_directory() && read_all(&copy, &SilentMeter, &mut |_, _| Ok(()))?.1 != digest {
        bail!(
            "the copy of {} differs from the original; stop the server that writes to it",
            from.display()
        );
    }
    Ok(summary)
}

type Stored<T> = std::result::Result<T, StorageError>;

/// Calls `each` with every entry. Returns one digest of them all.
fn read_all(
    copy: &DataCopy,
    meter: &dyn Meter,
    each: &mut dyn FnMut(&str, &[u8]) -> Stored<()>,
) -> Stored<(DataSummary, Vec<u8>)> {
    let (options, mut all) = (ReadOptions::new(SourceState::Live), Sha256::new());
    let summary = data_dir::read(copy.source(), &options, false, meter, &mut |entry| {
        let Ok((value, digest)) = entry.value else {
            return Ok(());
        };
        all.update(entry.key);
        all.update(digest.sha256);
        each(entry.key, value)
    })?;
    Ok((summary, all.finalize().to_vec()))
}

/// Writes a new file without syncing it: the copy of a rehearsal can be made again.
fn write(to: &Path, bytes: &[u8]) -> Stored<()> {
    if let Some(directory) = to.parent() {
        files::create_private_directory(directory)?;
    }
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(to);
    let written = file.and_then(|mut it| it.write_all(bytes));
    Ok(written.map_err(file_error("write", to))?)
}

//! Summarises the contents of a snapshot.

use std::collections::BTreeMap;
use std::io::Read;

use serde::Serialize;

use super::meta::Meta;
use super::reader::SnapshotReader;
use crate::barrier::KEYRING;
use crate::bounded::{KeySize, TruncatedList};
use crate::data_dir::add_child_namespace;
use crate::error::{Result, StorageError};
use baoctl_core::model::Meter;

/// The entry with the certificates that authenticate Raft's voters to each other.
pub const RAFT_TLS: &str = "core/raft/tls";

/// Further prefixes are counted together, under an empty one.
const PREFIXES: usize = 1_000;

/// Number of large values that are listed.
const LARGEST: usize = 10;

/// The summary of a verified snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Verified {
    /// Its metadata.
    pub meta: Meta,
    /// Number of entries.
    pub entries: u64,
    /// Bytes of all values.
    pub value_bytes: u64,
    /// True if it has `core/raft/tls`. Without it, more than one voter cannot be restored.
    pub raft_tls: bool,
    /// True if it has `SHA256SUMS.sealed`: a server saved it.
    pub sealed_sums: bool,
}

/// Entries below one prefix.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct PrefixCount {
    /// Number of entries.
    pub entries: u64,
    /// Bytes of their values.
    pub bytes: u64,
}

/// The details of a verified snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Inspection {
    /// The summary.
    pub verified: Verified,
    /// Entries by the first one or two segments of their keys, for example `sys/token/`. All beyond
    /// the first thousand prefixes are under the empty one.
    pub prefixes: BTreeMap<String, PrefixCount>,
    /// The ten largest values, in descending order of size.
    pub largest: Vec<KeySize>,
    /// Values above the default `max_entry_size` of Raft.
    pub oversized: TruncatedList<KeySize>,
    /// Identifiers of child namespaces.
    pub child_namespaces: Vec<String>,
}

/// Reads a whole snapshot and verifies it. A server can unseal it only with a keyring.
pub fn verify<R: Read>(archive: SnapshotReader<R>, meter: &dyn Meter) -> Result<Verified> {
    let mut has_keyring = false;
    let verified = read_entries(archive, meter, &mut |key, value| {
        has_keyring |= key == KEYRING && !value.is_empty();
    })?;
    let verified = has_keyring.then_some(verified);
    verified.ok_or(StorageError::NoKeyring)
}

/// Reads a whole snapshot, verifies it and counts its entries.
pub fn inspect<R: Read>(archive: SnapshotReader<R>, meter: &dyn Meter) -> Result<Inspection> {
    let mut prefixes = BTreeMap::<String, PrefixCount>::new();
    let mut largest = Vec::new();
    let mut oversized = TruncatedList::default();
    let mut child_namespaces = Vec::new();
    let verified = read_entries(archive, meter, &mut |key, value| {
        let bytes = value.len() as u64;
        let mut prefix = prefix_of(key);
        if prefixes.len() >= PREFIXES && !prefixes.contains_key(prefix) {
            prefix = "";
        }
        let count = prefixes.entry(prefix.to_owned()).or_default();
        count.entries += 1;
        count.bytes += bytes;
        add_if_large(&mut largest, key, bytes);
        oversized.add_oversized(key, bytes);
        add_child_namespace(&mut child_namespaces, key);
    })?;
    Ok(Inspection {
        verified,
        prefixes,
        largest,
        oversized,
        child_namespaces,
    })
}

/// Returns the value of `core/raft/tls` after verifying the whole snapshot.
pub fn read_raft_tls<R: Read>(archive: SnapshotReader<R>) -> Result<Option<Vec<u8>>> {
    let mut found = None;
    archive.for_each(|key, value| {
        if key == RAFT_TLS {
            found = Some(value.to_vec());
        }
        Ok(())
    })?;
    Ok(found)
}

/// Returns the directory of a key, at most two segments; a key without one is its own prefix.
pub(crate) fn prefix_of(key: &str) -> &str {
    let end = key.match_indices('/').take(2).last();
    end.map_or(key, |(slash, _)| &key[..=slash])
}

/// Keeps the [`LARGEST`] largest values in descending order of size.
fn add_if_large(list: &mut Vec<KeySize>, key: &str, bytes: u64) {
    let index = list.partition_point(|known| known.bytes >= bytes);
    if index < LARGEST {
        let key = key.to_owned();
        list.insert(index, KeySize { key, bytes });
        list.truncate(LARGEST);
    }
}

fn read_entries<R: Read>(
    mut archive: SnapshotReader<R>,
    meter: &dyn Meter,
    each: &mut dyn FnMut(&str, &[u8]),
) -> Result<Verified> {
    let mut value_bytes = 0;
    let mut raft_tls = false;
    while let Some((key, value)) = archive.next_counted(meter)? {
        value_bytes += value.len() as u64;
        raft_tls |= key == RAFT_TLS;
        each(key, value);
    }
    Ok(Verified {
        meta: archive.verified_meta()?,
        entries: archive.entries(),
        value_bytes,
        raft_tls,
        sealed_sums: archive.sealed_sums().is_some(),
    })
}

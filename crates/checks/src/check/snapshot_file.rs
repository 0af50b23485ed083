//! Reads a snapshot file and keeps the entries that the checks need.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;

use super::data::EntryStatistics;
use crate::context::sealed_source::{CLUSTER, SALT, SEAL};
use crate::context::{Result, Snapshot};
use baoctl_core::files::hash_file;
use baoctl_core::model::Meter;
use baoctl_storage::barrier::{KEYRING, SHAMIR_KEY, UNSEAL_KEYS};
use baoctl_storage::snapshot::Meta;
use baoctl_storage::{AUDIT_TABLES, SnapshotReader};

/// Without these entries no server opens the snapshot as the same cluster.
pub(super) const REQUIRED: [&str; 4] = [SEAL, KEYRING, UNSEAL_KEYS, CLUSTER];
pub(super) const SEALED_SUMS: &str = "SHA256SUMS.sealed";

/// An intact snapshot.
pub struct SnapshotFile {
    pub path: PathBuf,
    pub sha256: String,
    pub(super) index: u64,
    /// True if baoctl made it of a server's store.
    pub is_of_store: bool,
    sums: Vec<u8>,
    pub(super) sealed_sums: Vec<u8>,
    pub(super) statistics: EntryStatistics,
    /// The values of [`REQUIRED`], [`AUDIT_TABLES`], [`SALT`] and [`SHAMIR_KEY`], if they exist.
    pub(super) entries: BTreeMap<String, Vec<u8>>,
}

impl SnapshotFile {
    pub fn read(path: &Path, meter: &dyn Meter) -> Result<Self> {
        // Hashed first, so that a later change of the file is noticed.
        let sha256 = hash_file(path)?;
        let mut snapshot = SnapshotReader::open(path)?;
        let (mut statistics, mut entries) = (EntryStatistics::default(), BTreeMap::new());
        while let Some((key, value)) = snapshot.next_counted(meter)? {
            let bytes = value.len() as u64;
            statistics.add(key, bytes, bytes);
            if REQUIRED.contains(&key)
                || AUDIT_TABLES.contains(&key)
                || [SALT, SHAMIR_KEY].contains(&key)
            {
                entries.insert(key.to_owned(), value.to_vec());
            }
            statistics.inventory.clients.add_value(key, value);
        }
        Ok(Self {
            path: path.to_owned(),
            sha256,
            index: snapshot.meta().map_or(0, |meta| meta.index),
            is_of_store: snapshot.meta().is_some_and(Meta::is_of_store),
            sums: snapshot.sums().unwrap_or_default().to_vec(),
            sealed_sums: snapshot.sealed_sums().unwrap_or_default().to_vec(),
            statistics,
            entries,
        })
    }

    /// Returns its path and digest, as the journal and trials take them.
    pub fn to_snapshot(&self) -> Snapshot {
        let (path, sha256) = (self.path.clone(), self.sha256.clone());
        Snapshot { path, sha256 }
    }

    pub(super) fn entry(&self, key: &str) -> &[u8] {
        self.entries.get(key).map_or_default(Vec::as_slice)
    }

    /// True if the list has the same checksums as the snapshot, in any order.
    pub(super) fn has_sums(&self, sums: &[u8]) -> bool {
        sort_lines(sums) == sort_lines(&self.sums)
    }
}

/// The server writes each list of checksums in a different order.
fn sort_lines(sums: &[u8]) -> Vec<&[u8]> {
    sums.split(|byte| *byte == b'\n').sorted().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksums_match_in_any_order() {
        assert_eq!(sort_lines(b"a  x\nb  y\n"), sort_lines(b"b  y\na  x\n"));
        assert_ne!(sort_lines(b"a  x\nb  y\n"), sort_lines(b"a  x\nb  x\n"));
    }
}

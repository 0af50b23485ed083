//! Finds the entries of a snapshot that do not decrypt.

use std::path::Path;

use super::SnapshotFile;
use super::snapshot_keys::open_keyring_of;
use crate::context::internal::Result;
use crate::context::{Keys, describe_damage};
use crate::storage::SnapshotReader;
use crate::storage::barrier::BarrierError;
use crate::storage::barrier::contents::SnapshotContents;

/// Returns why no member may get this data, and the damaged entries that a cluster can do without.
///
/// Only a server can judge data with auto-unseal: of that, the checksums are verified.
pub(crate) fn list_damage(snapshot: &Path, keys: &Keys) -> Result<(Option<String>, Vec<String>)> {
    let found = match open_keyring_of(snapshot, keys)? {
        Err(BarrierError::UnknownFormat(_)) => {
            SnapshotReader::open(snapshot)?.for_each(|_, _| Ok(()))?;
            SnapshotContents::default()
        }
        Err(_) => {
            let why = "the shares do not open its data: give today's with --keys-file";
            return Ok((Some(why.to_owned()), Vec::new()));
        }
        Ok(barrier) => SnapshotContents::read(snapshot, &barrier)?,
    };
    Ok(if found.has_vital_damage() {
        (Some(describe_damage(&found.damaged)), Vec::new())
    } else {
        (None, found.damaged)
    })
}

impl SnapshotFile {
    /// Says why no member may get this data as it is.
    pub(crate) fn find_flaw(&self, keys: &Keys) -> Result<Option<String>> {
        let (flaw, damaged) = list_damage(&self.path, keys)?;
        Ok(flaw.or_else(|| (!damaged.is_empty()).then(|| describe_damage(&damaged))))
    }
}

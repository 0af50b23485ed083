//! Finds the entries of a snapshot that do not decrypt.

use std::path::Path;

use super::SnapshotFile;
use super::snapshot_keys::open_keyring_of;
use crate::context::{Keys, Result, describe_damage};
use baoctl_storage::SnapshotReader;
use baoctl_storage::barrier::contents::SnapshotContents;
use baoctl_storage::barrier::{Barrier, BarrierError};

/// Returns why no member may get this data, and the damaged entries that a cluster can do without.
///
/// Data with auto-unseal needs the data keys `of_seal`. Without them, only its checksums are verified.
pub fn list_damage(
    snapshot: &Path,
    keys: &Keys,
    of_seal: Option<Barrier>,
) -> Result<(Option<String>, Vec<String>)> {
    let opened = match of_seal {
        Some(barrier) => Ok(barrier),
        None => open_keyring_of(snapshot, keys)?,
    };
    let found = match opened {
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
    pub fn find_flaw(&self, keys: &Keys) -> Result<Option<String>> {
        self.find_flaw_with(keys, None)
    }

    /// Says the same, and decrypts data with auto-unseal by the data keys `of_seal`.
    pub fn find_flaw_with(&self, keys: &Keys, of_seal: Option<Barrier>) -> Result<Option<String>> {
        let (flaw, damaged) = list_damage(&self.path, keys, of_seal)?;
        Ok(flaw.or_else(|| (!damaged.is_empty()).then(|| describe_damage(&damaged))))
    }
}

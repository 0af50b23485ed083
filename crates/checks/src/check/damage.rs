//! Finds the entries of a snapshot that do not decrypt.

use std::path::Path;

use super::SnapshotFile;
use super::snapshot_keys::open_keyring_of;
use crate::context::{Keys, Result, describe_damage};
use baoctl_core::model::Finding;
use baoctl_storage::SnapshotReader;
use baoctl_storage::barrier::contents::SnapshotContents;
use baoctl_storage::barrier::{Barrier, BarrierError};

const OTHER_SHARES: &str = "the shares do not open its data: give today's with --keys-file";

/// The result of decrypting each entry.
pub enum EntryTest {
    Sound,
    /// No damage was found, but this finding names entries that the keys do not open.
    Partial(Finding),
    /// No member may get this data as it is, for this reason.
    Flawed(String),
}

/// Returns why no member may get this data, and the damaged entries that a cluster can do without.
///
/// Data with auto-unseal needs the data keys `of_seal`. Without them, only its checksums are verified.
pub fn list_damage(
    snapshot: &Path,
    keys: &Keys,
    of_seal: Option<Barrier>,
) -> Result<(Option<String>, Vec<String>)> {
    Ok(match decrypt_entries(snapshot, keys, of_seal)? {
        None => (Some(OTHER_SHARES.to_owned()), Vec::new()),
        Some(found) if found.has_vital_damage() => {
            (Some(describe_damage(&found.damaged)), Vec::new())
        }
        Some(found) => (None, found.damaged),
    })
}

/// Decrypts each entry; `None` if the shares do not open the data.
fn decrypt_entries(
    snapshot: &Path,
    keys: &Keys,
    of_seal: Option<Barrier>,
) -> Result<Option<SnapshotContents>> {
    let opened = match of_seal {
        Some(barrier) => Ok(barrier),
        None => open_keyring_of(snapshot, keys)?,
    };
    Ok(match opened {
        Err(BarrierError::UnknownFormat(_)) => {
            SnapshotReader::open(snapshot)?.for_each(|_, _| Ok(()))?;
            Some(SnapshotContents::default())
        }
        Err(_) => None,
        Ok(barrier) => Some(SnapshotContents::read(snapshot, &barrier)?),
    })
}

impl SnapshotFile {
    /// Says why no member may get this data as it is.
    pub fn find_flaw(&self, keys: &Keys) -> Result<Option<String>> {
        self.find_flaw_with(keys, None)
    }

    /// Says the same, and decrypts data with auto-unseal by the data keys `of_seal`.
    pub fn find_flaw_with(&self, keys: &Keys, of_seal: Option<Barrier>) -> Result<Option<String>> {
        Ok(match self.test_entries(keys, of_seal)? {
            EntryTest::Flawed(flaw) => Some(flaw),
            EntryTest::Sound | EntryTest::Partial(_) => None,
        })
    }

    /// Decrypts each entry with the shares, or with the data keys `of_seal`.
    pub fn test_entries(&self, keys: &Keys, of_seal: Option<Barrier>) -> Result<EntryTest> {
        Ok(match decrypt_entries(&self.path, keys, of_seal)? {
            None => EntryTest::Flawed(OTHER_SHARES.to_owned()),
            Some(found) if !found.damaged.is_empty() => {
                EntryTest::Flawed(describe_damage(&found.damaged))
            }
            Some(found) => Self::describe_sealed_namespaces(&found)
                .map_or(EntryTest::Sound, EntryTest::Partial),
        })
    }
}

//! Finds the entries of a snapshot that do not decrypt.

use std::path::Path;

use super::SnapshotFile;
use super::snapshot_keys::{list_altered_entries, open_keyring_of};
use crate::context::internal::Result;
use crate::context::{Keys, describe_damage};
use crate::storage::barrier::BarrierError;

/// The entries of the server itself that a new leader writes again.
const REWRITTEN: [&str; 3] = ["core/leader/", "core/lock", "core/raft/tls"];

/// Returns why no member may get this data, and the damaged entries that a cluster can do without.
///
/// Only a server can judge data with auto-unseal.
pub(crate) fn list_damage(snapshot: &Path, keys: &Keys) -> Result<(Option<String>, Vec<String>)> {
    let mut damaged = match open_keyring_of(snapshot, keys)? {
        Err(BarrierError::UnknownFormat(_)) => Vec::new(),
        Err(_) => {
            let why = "the shares do not open its data: give today's with --keys-file";
            return Ok((Some(why.to_owned()), Vec::new()));
        }
        Ok(barrier) => list_altered_entries(&barrier, snapshot)?,
    };
    // A child namespace may have keys of its own.
    damaged.retain(|it| !it.starts_with("namespaces/"));
    let is_vital =
        |key: &String| key.starts_with("core/") && !REWRITTEN.iter().any(|it| key.starts_with(it));
    Ok(if damaged.iter().any(is_vital) {
        (Some(describe_damage(&damaged)), Vec::new())
    } else {
        (None, damaged)
    })
}

impl SnapshotFile {
    /// Says why no member may get this data as it is.
    pub(crate) fn find_flaw(&self, keys: &Keys) -> Result<Option<String>> {
        let (flaw, damaged) = list_damage(&self.path, keys)?;
        Ok(flaw.or_else(|| (!damaged.is_empty()).then(|| describe_damage(&damaged))))
    }
}

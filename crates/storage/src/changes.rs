//! Every difference between two lists of entries, counted by mount. No rule excuses one.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::digests::DigestSource;
use super::error::Result;
use super::snapshot::{merge_digests, prefix_of};

/// Entries and mounts that a message names.
const NAMED: usize = 5;

/// The paths of mounts by the prefix of their keys, for example `logical/<uuid>/`.
pub type MountPaths = BTreeMap<String, String>;

/// The differences within one mount.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MountChanges {
    /// Entries in the newer list only.
    pub added: u64,
    /// Entries with another value.
    pub changed: u64,
    /// Entries in the older list only.
    pub removed: u64,
}

/// The differences between an older and a newer list.
#[derive(Debug, Default)]
pub struct Changes {
    /// Entries with the same key and value.
    pub identical: u64,
    /// Counts by the path of the mount. Entries of no known mount are under their prefix.
    pub by_mount: BTreeMap<String, MountChanges>,
    examples: Vec<String>,
}

impl Changes {
    /// Reads both lists to their end, and counts the keys that are `compared`.
    pub fn find(
        older: &mut dyn DigestSource,
        newer: &mut dyn DigestSource,
        mounts: &MountPaths,
        compared: &dyn Fn(&str) -> bool,
    ) -> Result<Self> {
        let mut found = Self::default();
        merge_digests(older, newer, &mut |key, was, is| {
            if was == is {
                found.identical += 1;
            } else if compared(key) {
                let mut prefixes = key.match_indices('/').map(|(slash, _)| &key[..=slash]);
                let mount = prefixes.find_map(|prefix| mounts.get(prefix).cloned());
                let mount = mount.unwrap_or_else(|| format!("storage {}", prefix_of(key)));
                let counts = found.by_mount.entry(mount).or_default();
                let (count, how) = match (was, is) {
                    (None, _) => (&mut counts.added, "is not in the source"),
                    (_, None) => (&mut counts.removed, "is missing"),
                    _ => (&mut counts.changed, "has another value"),
                };
                *count += 1;
                if found.examples.len() < NAMED {
                    found.examples.push(format!("{key} {how}"));
                }
            }
        })?;
        Ok(found)
    }
}

impl fmt::Display for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (mount, it) in self.by_mount.iter().take(NAMED) {
            let (missing, changed, added) = (it.removed, it.changed, it.added);
            let counts = [(missing, "missing"), (changed, "changed"), (added, "added")];
            for (count, how) in counts.into_iter().filter(|(count, _)| *count > 0) {
                write!(f, "{count} {how} in {mount}, ")?;
            }
        }
        if self.by_mount.len() > NAMED {
            write!(f, "more in {} others, ", self.by_mount.len() - NAMED)?;
        }
        write!(f, "for example: {}", self.examples.join("; "))
    }
}

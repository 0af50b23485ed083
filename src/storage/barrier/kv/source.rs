//! The encrypted entries of a snapshot, a data directory or an archive.

use std::path::{Path, PathBuf};

use crate::storage::barrier::offline::Result;
use crate::storage::{DataCopy, SnapshotReader};

/// A copy that can be read several times.
pub(super) enum EntrySource {
    Snapshot(PathBuf),
    Data(DataCopy),
}

impl EntrySource {
    pub fn open(path: &Path) -> Result<Self> {
        Ok(if DataCopy::is_at(path) {
            Self::Data(DataCopy::open(path, &std::env::temp_dir())?)
        } else {
            Self::Snapshot(path.to_owned())
        })
    }

    /// Calls `each` with the key and the value of the wanted entries, until it fails.
    ///
    /// `wants` also gets directories, which end with a slash. Once it refuses the top one, which is
    /// the empty string, the rest of a snapshot is neither read nor verified.
    pub fn select(
        &self,
        wants: &dyn Fn(&str) -> bool,
        each: &mut dyn FnMut(&str, &[u8]) -> Result<()>,
    ) -> Result<()> {
        let mut outcome = Ok(());
        match self {
            Self::Snapshot(path) => {
                let mut reader = SnapshotReader::open(path)?;
                while wants("")
                    && let Some((key, value)) = reader.next_entry()?
                {
                    if wants(key) {
                        each(key, value)?;
                    }
                }
            }
            Self::Data(copy) => copy.select(wants, &mut |key, value| {
                if outcome.is_ok() {
                    outcome = each(key, value);
                }
                Ok(())
            })?,
        }
        outcome
    }
}

//! The facts about copies of the data, as the storage formats need them.

use std::fs::File;

use super::{Context, Result, SealedCopy, Snapshot, Source, bail};
use baoctl_core::files::hash_file;
use baoctl_core::model::SilentMeter;
use baoctl_storage::input::FoundSnapshot;
use baoctl_storage::{AUDIT_TABLES, Conversion, EntryFilter, PLUGIN_CATALOG, SnapshotReader};

impl SealedCopy {
    /// Describes the converted data of a source whose manifest has this digest.
    pub fn of(made: &Conversion, manifest_digest: String) -> Self {
        Self {
            manifest_digest: Some(manifest_digest),
            sha256: Some(made.archive.sha256.clone()),
            entries: made.data.entries,
            grafted: made.grafted,
        }
    }
}

impl Source {
    /// Leaves out what the new cluster cannot use: audit devices that the release does not declare, and
    /// the plugins of HashiCorp Vault.
    pub fn entry_filter(&self) -> EntryFilter {
        let audit = AUDIT_TABLES.into_iter().filter(|_| self.without_audit);
        let plugins = self.of_vault.then_some(PLUGIN_CATALOG);
        EntryFilter::Without(audit.chain(plugins).collect())
    }
}

impl Snapshot {
    /// Replaces the path with the one that this process was given.
    ///
    /// On another machine the file may be elsewhere.
    #[must_use]
    pub fn with_given_path(mut self, ctx: &Context) -> Self {
        if let Some(from) = &ctx.inputs.snapshot {
            self.path.clone_from(&from.path);
        }
        self
    }

    /// Opens the file, and refuses one that changed since the preflight checks.
    pub fn open_unchanged(&self) -> Result<SnapshotReader<File>> {
        Ok(self.unpack_unchanged()?.read()?)
    }

    /// Removes its packings, with the same refusal.
    pub fn unpack_unchanged(&self) -> Result<FoundSnapshot> {
        let cause = match FoundSnapshot::open(&self.path, &SilentMeter) {
            Ok(found) if hash_file(&found.path)? == self.sha256 => return Ok(found),
            Err(baoctl_storage::Error::File(error)) => bail!(
                "{error}. If the snapshot has another path on this machine, name it: `baoctl \
                 resume --from-snapshot FILE`"
            ),
            Ok(_) => String::new(),
            Err(error) => format!(" ({error})"),
        };
        bail!(
            "{} is not the file that was checked{cause}: put that one back and resume, or start a new run \
             with this one",
            self.path.display()
        )
    }
}

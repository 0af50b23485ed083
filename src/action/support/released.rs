//! The released functions of this directory. Each converts its context and its error.

use std::fs::File;

use crate::context::{Backup, Context, Result, Snapshot};
use crate::storage::SnapshotReader;

impl Snapshot {
    /// Replaces the path with the one that this process was given.
    #[must_use]
    pub fn with_current_path(self, ctx: &Context) -> Self {
        self.with_given_path(&ctx.into())
    }

    /// Opens the file, and refuses one that changed since the preflight checks.
    pub fn open(&self) -> Result<SnapshotReader<File>> {
        Ok(self.open_unchanged()?)
    }
}

/// Copies the live data directory to `NAME.tar` and converts that to `NAME.snap`.
pub async fn copy_live_data(ctx: &Context, name: &str, write_values: bool) -> Result<Backup> {
    Ok(super::live_copy::copy_live_data(&ctx.into(), name, write_values).await?)
}

/// Entries that clients wrote to the new cluster, and that a rollback loses.
pub mod lost_writes {
    use std::path::Path;

    use super::{Context, Result};
    use crate::action::support::lost_writes as internal;
    use crate::model::ParityCounts;

    /// Compares the entries of the new cluster with those of the source.
    pub async fn count_lost_writes(ctx: &Context) -> Result<Option<ParityCounts>> {
        Ok(internal::count_lost_writes(&ctx.into()).await?)
    }

    /// Saves and verifies a Raft snapshot of the new cluster; returns its number of entries.
    pub async fn export_new_cluster(ctx: &Context, to: &Path) -> Result<u64> {
        Ok(internal::export_new_cluster(&ctx.into(), to).await?)
    }

    /// Refuses a rollback while members on other machines would serve the new cluster's data.
    pub async fn check_no_other_members(ctx: &Context) -> Result<()> {
        Ok(internal::check_no_other_members(&ctx.into()).await?)
    }

    /// Refuses a rollback unless the sealed data is unchanged and the old keys open it.
    pub async fn check_source_is_intact(ctx: &Context) -> Result<()> {
        Ok(internal::check_source_is_intact(&ctx.into()).await?)
    }

    /// Returns why clients may have written to the new cluster, if they may have.
    pub async fn observe_client_writes(ctx: &Context) -> Result<Option<String>> {
        Ok(internal::observe_client_writes(&ctx.into()).await?)
    }
}

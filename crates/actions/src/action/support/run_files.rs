//! The files of a run on this machine.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::action::prelude::*;
use baoctl_core::files::{hash_file, remove_file};
use baoctl_core::model::{SharedMeter, SilentMeter, Unit};
use baoctl_storage::staged::StagedCopy;
use baoctl_storage::{ConvertOptions, ReadOptions, SnapshotReader, SourceState};

pub(crate) use baoctl_checks::context::{BACKUP_SNAPSHOT, MEMBER_STORES};

/// The snapshot of a backup Job, while it is verified.
pub const JOB_SNAPSHOT: &str = "job.snap";
/// The snapshot of `trial-store`. A platform may write its store beside it, with `.db` added.
pub const STORE_SNAPSHOT: &str = "trial-store.snap";
/// The snapshot of the leader, while those of its followers are read too.
pub const LEADER_SNAPSHOT: &str = "leader.snap";
/// The store of `write-store`, until it is in place.
pub const WRITTEN_STORE: &str = "final.db";
/// The files that `rollback --keep-writes` sends to the volume.
pub const RETURNED_FILES: &str = "returned.tar";
/// The copy of the file of `repair --from-backup`.
pub(crate) const GIVEN_SNAPSHOT: &str = "given.snap";

/// Paths of the sealed copy, its manifest and its digests.
pub struct SealedCopyFiles {
    /// The data directory, as a tar.
    pub archive: PathBuf,
    /// The converted snapshot.
    pub snapshot: PathBuf,
    /// Digest of each value: the reference for the comparison of entries.
    pub values: PathBuf,
    /// The manifest, made beside the data.
    pub manifest: PathBuf,
    /// The files that stand in for the archive and the snapshot, until those are made.
    pub staged: StagedCopy,
}

impl SealedCopyFiles {
    /// Returns the paths in the run's directory.
    pub fn of(ctx: &Context) -> Self {
        Self {
            archive: ctx.file("final.tar"),
            snapshot: ctx.file("final.snap"),
            values: ctx.file("final.snap.values"),
            manifest: ctx.file("final.manifest"),
            staged: StagedCopy::at(|name| ctx.file(name)),
        }
    }

    /// Finds the sealed copy, if this machine has its files. Another machine makes them again.
    pub fn find_complete(ctx: &Context) -> Option<SealedCopy> {
        let copied = ctx.find::<SealedCopy>();
        copied.filter(|copied| Self::of(ctx).are_complete(copied))
    }

    /// Returns true if this machine has every file that later actions read.
    pub fn are_complete(&self, copied: &SealedCopy) -> bool {
        let manifest = copied.manifest_digest.as_ref().map(|_| &self.manifest);
        let mut all = [&self.values].into_iter().chain(manifest);
        let is_staged = copied.sha256.is_none() && self.staged.has_archives();
        (is_staged || self.snapshot.is_file()) && all.all(|path| path.is_file())
    }

    /// Returns a snapshot that has at least the keys and tables of the sealed data.
    pub fn locate_keys(self) -> PathBuf {
        if self.snapshot.is_file() {
            return self.snapshot;
        }
        self.staged.changed_entries
    }
}

/// Opens a file that this run wrote.
pub fn open_run_file(path: &Path) -> Result<File> {
    File::open(path)
        .map_err(|error| Error::refused(format!("cannot read {}: {error}", path.display())))
}

/// Opens a snapshot and removes its file: it stays readable, and no failure leaves it behind.
pub(crate) fn open_and_remove(path: &Path) -> Result<SnapshotReader<File>> {
    let snapshot = SnapshotReader::open(path)?;
    remove_file(path)?;
    Ok(snapshot)
}

/// Returns the SHA-256 of a file in hex, without blocking the run.
pub(crate) async fn hash_run_file(path: &Path) -> Result<String> {
    let path = path.to_owned();
    blocking(move || hash_file(&path)).await
}

/// Returns the options that convert all entries, with a temporary file beside those of the run.
pub(crate) fn convert_options(ctx: &Context, phase: SourceState) -> ConvertOptions<'static> {
    let mut data = ReadOptions::new(phase);
    // The checks have decided that the run takes over the files which an earlier one has locked.
    data.migration_lock = ctx
        .read_offline_state()
        .ok()
        .flatten()
        .and_then(|it| it.lock);
    ConvertOptions::new(data, ctx.platform.run_dir())
}

/// Returns the meter for a pass over the source's files, with their number as its total.
pub fn count_source(ctx: &Context) -> SharedMeter {
    if let Some(source) = ctx.find::<Source>() {
        ctx.meter.total(Unit::Entries, source.entries);
    }
    ctx.meter.clone()
}

/// Returns a context for a read beside another one, which has the bar.
pub fn without_meter(ctx: &Context) -> Context {
    let mut silent = ctx.clone();
    silent.meter = Arc::new(SilentMeter);
    silent
}

//! The members' data volumes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::Result;
use super::external::RowCount;
use baoctl_core::files::remove_file;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, spawn_blocking};
use baoctl_storage::data_dir::{find_stale_files, merge_archives};
use baoctl_storage::{Digest, DigestList, SavedStore, SnapshotReader, SourceState, StoreVoter};

pub(crate) const NO_WRITTEN_STORE: &str = "this platform takes no written Raft store";

/// The files that differ from an earlier archive, until both are merged.
pub const CHANGED_FILES: &str = "news.tar";
/// Bytes of changed files up to which an archive is updated and not written again.
const UPDATE_LIMIT: u64 = 32 << 20;

/// A data directory that is prepared on the source's volume, beside the one that it replaces.
#[derive(Debug, Clone)]
pub struct StagedData {
    pub member: String,
    /// Its name, which is one of [`Volume::raft_aside`].
    pub directory: String,
    /// True if its files become a store of `pebbledb`.
    pub is_store: bool,
    /// The tar file on this machine with its new and changed files.
    pub archive: PathBuf,
    /// The files that it no longer has.
    pub removed: Vec<String>,
}

/// The contents of a member's data volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct Volume {
    /// True if the volume exists.
    pub exists: bool,
    /// True if it holds entries of `storage "file"`.
    pub file_data: bool,
    /// True if it holds a store of `storage "pebbledb"`, which a server creates when it starts.
    pub pebbledb_data: bool,
    /// True if it holds Raft files that a server would use (`vault.db`, `raft/`).
    pub raft_files: bool,
    /// Directories of Raft files that were moved aside, by name.
    pub raft_aside: Vec<String>,
    /// Files beside the entries that no server wrote, by name, for example an audit log.
    pub other_files: Vec<String>,
    /// Free bytes.
    pub free_bytes: u64,
}

/// Reads and changes the data directories of the members.
///
/// Every change may be made again after a crash: removing what does not exist succeeds, and writing
/// the same entry twice changes nothing.
#[async_trait]
pub trait Volumes: Send + Sync {
    /// Returns the contents of the member's volume.
    async fn volume(&self, member: &str) -> Result<Volume>;

    /// True if reading the data of a stopped server first takes a start, such as that of a helper pod.
    fn reads_through_server(&self) -> bool {
        true
    }
    /// Hashes the data directory, without copying it.
    ///
    /// The migration lock (`core/migration`) is left out, and so are files that no server wrote.
    async fn data_manifest(
        &self,
        member: &str,
        phase: SourceState,
        meter: &dyn Meter,
    ) -> Result<DigestList>;
    /// Archives the data directory as a tar file of mode 0600, which appears whole or not at all.
    async fn archive_data(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()>;
    /// Archives some files of the data directory in the same way. They must fit into memory.
    async fn archive_files(&self, member: &str, paths: &[String], to: &Path) -> Result<()>;
    /// Archives at least the files of the manifest, and returns that manifest.
    ///
    /// `base` is an earlier archive, which may be `to`.
    async fn copy_data(
        &self,
        member: &str,
        phase: SourceState,
        base: Option<&Path>,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Arc<DigestList>> {
        let manifest = Arc::new(self.data_manifest(member, phase, meter).await?);
        let update = async { update_archive(self, member, base?, &manifest, to).await };
        // Whatever the reason, everything can still be archived.
        if update.await.is_none() {
            self.archive_data(member, to, meter).await?;
        }
        Ok(manifest)
    }

    /// Counts the rows of a source on PostgreSQL; `None` if the platform has no such source.
    async fn count_rows(&self) -> Result<Option<RowCount>> {
        Ok(None)
    }
    /// Returns the `max_entry_size` in a member's Raft stanza, if that has one.
    async fn read_entry_limit(&self, _member: &str) -> Result<Option<u64>> {
        Ok(None)
    }

    /// Reads an entry's file in the data directory; `None` if it does not exist.
    async fn read_entry(&self, member: &str, key: &str) -> Result<Option<Vec<u8>>>;
    /// Writes an entry's file into the data directory, whole or not at all.
    async fn write_entry(&self, member: &str, key: &str, file: &[u8], armed: &Armed) -> Result<()>;
    /// Removes an entry's file and the rest of an interrupted write of it.
    async fn remove_entry(&self, member: &str, key: &str, armed: &Armed) -> Result<()>;

    /// Moves `vault.db` and `raft/` into `raft-aside-<label>` on the same volume. The server must
    /// be stopped.
    async fn move_raft_aside(&self, member: &str, label: &str, armed: &Armed) -> Result<()>;
    /// Moves the Raft files in `raft-aside-<label>` back to where the server reads them.
    ///
    /// Files in their place move into `raft-aside-replaced-<label>`. The server must be stopped.
    async fn return_raft_files(&self, member: &str, label: &str, armed: &Armed) -> Result<()>;
    /// Saves the Raft store of a stopped server as a snapshot; `None` if it was never initialised.
    async fn save_raft_store(
        &self,
        member: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Option<SavedStore>>;
    /// Saves the Raft store in a directory of [`Volume::raft_aside`] in the same way.
    async fn save_moved_store(
        &self,
        member: &str,
        directory: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Option<SavedStore>>;
    /// Lists the values in the Raft store of a stopped server. It may use the file `scratch`.
    async fn list_raft_store(
        &self,
        member: &str,
        scratch: &Path,
        meter: &dyn Meter,
    ) -> Result<DigestList> {
        let mut list = DigestList::default();
        let saved = self.save_raft_store(member, scratch, meter).await?;
        if saved.is_some() {
            let snapshot = SnapshotReader::open(scratch)?;
            remove_file(scratch)?;
            snapshot.for_each(|key, value| list.push(key, Digest::of(value)))?;
        }
        Ok(list)
    }
    /// Removes a directory of Raft files that were moved aside, one of [`Volume::raft_aside`].
    async fn remove_raft_aside(&self, member: &str, directory: &str, armed: &Armed) -> Result<()>;

    /// Stops the member's server and runs `bao operator migrate` from its data directory to Raft.
    ///
    /// The data directory is only read, even with a migration lock in it, and no server sees the
    /// Raft files before they are complete. Another call starts again, with existing Raft files
    /// moved aside under `label`.
    async fn run_operator_migrate(
        &self,
        member: &str,
        label: &str,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()>;
    /// Returns the id and the address that the member has on Raft, after the switch.
    async fn identify_voter(&self, member: &str) -> Result<StoreVoter>;
    /// Copies the draft of a store to the volume of a member that may serve, unless a move is quick.
    ///
    /// [`place_raft_store`](Self::place_raft_store) then sends only what the store has beyond it.
    async fn stage_raft_store(
        &self,
        member: &str,
        draft: &Path,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()>;
    /// Makes a file the member's `vault.db`, whole or not at all. The file may be gone afterwards.
    ///
    /// Other Raft files move aside under `label` first: the server would replay their log over the
    /// store. The member must not run on Raft. A server on the old storage may be stopped.
    async fn place_raft_store(
        &self,
        member: &str,
        store: &Path,
        label: &str,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()>;
    /// Creates or updates a staged data directory, and hashes it. The server may run on Raft.
    async fn stage_data(
        &self,
        data: &StagedData,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<DigestList>;
    /// Moves the old data into the new directory `aside`, and the staged data into its place.
    ///
    /// The migration lock stays. After an interruption the data must be staged again.
    async fn place_data(&self, data: &StagedData, aside: &str, armed: &Armed) -> Result<()>;
    /// Ends a running `bao operator migrate`, and removes its output or an unfinished store.
    async fn discard_migration(&self, member: &str, armed: &Armed) -> Result<()>;

    /// Hashes every file on the volume but Raft's, by path. Empty if the volume does not exist.
    ///
    /// This includes files that no server wrote; the digest of one that grows meanwhile means
    /// nothing.
    async fn volume_files(&self, member: &str, meter: &dyn Meter) -> Result<DigestList>;
    /// Removes files by path, and the directories that this leaves empty. The server may run on
    /// Raft.
    async fn remove_volume_files(
        &self,
        member: &str,
        paths: &[String],
        armed: &Armed,
    ) -> Result<()>;
}

/// Archives a data directory from the earlier archive `base` and the files that differ.
///
/// `None` if those are many, or if that fails.
async fn update_archive<V: Volumes + ?Sized>(
    volumes: &V,
    member: &str,
    base: &Path,
    manifest: &Arc<DigestList>,
    to: &Path,
) -> Option<()> {
    let (from, wanted) = (base.to_owned(), manifest.clone());
    let stale = spawn_blocking(move || find_stale_files(&from, &wanted));
    let (paths, bytes) = stale.await.ok()?.ok()?;
    (bytes <= UPDATE_LIMIT && paths.len() <= manifest.len() / 2).then_some(())?;
    let news = to.with_file_name(CHANGED_FILES);
    volumes.archive_files(member, &paths, &news).await.ok()?;
    let (base, wanted, to) = (base.to_owned(), manifest.clone(), to.to_owned());
    let merge =
        move || (merge_archives(&base, &news, &wanted, &to).ok()).and(remove_file(&news).ok());
    spawn_blocking(merge).await.ok()?
}

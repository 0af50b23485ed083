//! The members' data volumes.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use duplicate::duplicate_item;

use super::data_dir::{self, is_missing};
use super::fence;
use super::machine::Machine;
use super::migrate::migrate;
use super::platform::LocalPlatform;
use super::relay::blocking;
use super::staged_data;
use super::written_store;
use crate::host::HostPlatform;
use baoctl_core::files::{self, file_error};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, SilentMeter};
use baoctl_platform::external::{ROWS, RowCount, StorageTask};
use baoctl_platform::pebbledb::{LOCK, PEBBLEDB_LOCK, is_pebbledb_file};
use baoctl_platform::{Platform, Result, StagedData, Volume, Volumes, bail};
use baoctl_storage::data_dir::{STORES, archive_files};
use baoctl_storage::{DigestList, SavedStore, SourceState, StoreVoter};

/// The Raft files in a data directory: the state, and a directory with log and snapshots.
pub(crate) const RAFT: [&str; 2] = ["vault.db", "raft"];
/// The file with the name of a Raft server that has none in its configuration.
pub(crate) const NODE_ID: &str = "node-id";
/// The prefix of directories with Raft files that were moved aside.
const ASIDE: &str = "raft-aside-";
/// The directory in which `bao operator migrate` writes, until its output moves into place.
pub(super) const MIGRATION: &str = ".baoctl-migrate";
/// The directory of a `pebbledb` store.
pub(super) const STORE: &str = "pebbledb";
/// Entries that are no data: the lock of a server that just started, and the migration lock.
const NOT_DATA: [&str; 2] = ["_lock", "_migration"];

#[duplicate_item(AnyMachine; [LocalPlatform]; [HostPlatform])]
#[async_trait]
impl Volumes for AnyMachine {
    async fn volume(&self, member: &str) -> Result<Volume> {
        let node = self.files(member)?;
        let mut volume = inspect(&node.data(), &node.store())?;
        if let Some(source) = self
            .chosen_source()
            .get()
            .filter(|it| node.data().parent() == Some(it))
        {
            volume.file_data = has_entries(&source)?;
        }
        Ok(volume)
    }

    fn reads_through_server(&self) -> bool {
        false
    }

    async fn data_manifest(
        &self,
        member: &str,
        phase: SourceState,
        meter: &dyn Meter,
    ) -> Result<DigestList> {
        self.run_on_storage(StorageTask::Copy(phase)).await?;
        let data = self.data_dir(member, meter).await?;
        let hash = move |relay: &_| data_dir::manifest(&data, phase, None, relay);
        blocking(meter, hash).await
    }

    async fn copy_data(
        &self,
        member: &str,
        phase: SourceState,
        _: Option<&Path>,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Arc<DigestList>> {
        self.run_on_storage(StorageTask::Copy(phase)).await?;
        let (data, to) = (self.data_dir(member, meter).await?, to.to_owned());
        let copy = move |relay: &_| data_dir::manifest(&data, phase, Some(&to), relay);
        blocking(meter, copy).await.map(Arc::new)
    }

    async fn archive_data(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        let data = self.data_dir(member, meter).await?;
        let to = to.to_owned();
        blocking(meter, move |relay| data_dir::archive(&data, &to, relay)).await
    }

    async fn archive_files(&self, member: &str, paths: &[String], to: &Path) -> Result<()> {
        let data = self.data_dir(member, &SilentMeter).await?;
        let (paths, to) = (paths.to_vec(), to.to_owned());
        blocking(&SilentMeter, move |_| {
            Ok(archive_files(&data, &paths, &to)?)
        })
        .await
    }

    async fn count_rows(&self) -> Result<Option<RowCount>> {
        let has_counted = self.run_on_storage(StorageTask::CountRows).await?;
        let Some(copy) = self.find_external_copy()?.filter(|_| has_counted) else {
            return Ok(None);
        };
        let result = files::read_if_exists(&copy.with_file_name(ROWS))?;
        RowCount::parse(&result.unwrap_or_default()).map(Some)
    }

    async fn read_entry_limit(&self, member: &str) -> Result<Option<u64>> {
        Ok(self.raft_member(member)?.max_entry_size)
    }

    async fn read_entry(&self, member: &str, key: &str) -> Result<Option<Vec<u8>>> {
        Ok(files::read_if_exists(&self.entry_file(member, key)?)?)
    }

    async fn write_entry(&self, member: &str, key: &str, file: &[u8], _: &Armed) -> Result<()> {
        if key == data_dir::MIGRATION_LOCK && self.run_on_storage(StorageTask::Lock).await? {
            return Ok(());
        }
        // The lock comes last and goes last, so it shows that the whole fence stands.
        if key == data_dir::MIGRATION_LOCK && self.needs_fence() {
            fence::raise(&self.files(member)?.data())?;
        }
        let path = self.entry_file(member, key)?;
        if let Some(directory) = path.parent() {
            files::create_private_directory(directory)?;
        }
        files::write_private(&path, file)?;
        Ok(files::copy_owner(&self.owner_model(member)?, &path)?)
    }

    async fn remove_entry(&self, member: &str, key: &str, _armed: &Armed) -> Result<()> {
        if key == data_dir::MIGRATION_LOCK && self.run_on_storage(StorageTask::Unlock).await? {
            return Ok(());
        }
        if key == data_dir::MIGRATION_LOCK {
            let data = self.files(member)?.data();
            if self.needs_fence() {
                fence::lock_raft(&data)?;
            }
            fence::lower(&data)?;
        }
        let path = self.entry_file(member, key)?;
        files::remove_file(&path)?;
        Ok(files::remove_file(&path.with_added_extension("temp"))?)
    }

    async fn move_raft_aside(&self, member: &str, label: &str, _armed: &Armed) -> Result<()> {
        if self.service(member)?.instance().await?.is_some() {
            bail!("{member} runs; its Raft files can only be moved aside while it is stopped");
        }
        move_raft_aside(&self.files(member)?.data(), label)
    }

    async fn return_raft_files(&self, member: &str, label: &str, _armed: &Armed) -> Result<()> {
        return_raft_files(&self.files(member)?.data(), label)
    }

    async fn save_raft_store(
        &self,
        member: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Option<SavedStore>> {
        // A log may be all that is left, and no server repairs an offline one's files.
        if self.needs_fence() && !has_store(&self.files(member)?.data()) {
            return Ok(None);
        }
        self.save_moved_store(member, "", to, meter).await
    }

    async fn save_moved_store(
        &self,
        member: &str,
        directory: &str,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<Option<SavedStore>> {
        let store = self.files(member)?.data().join(directory).join(RAFT[0]);
        let to = to.to_owned();
        blocking(meter, move |_| Ok(baoctl_storage::save_store(&store, &to)?)).await
    }

    async fn list_raft_store(
        &self,
        member: &str,
        _: &Path,
        meter: &dyn Meter,
    ) -> Result<DigestList> {
        let store = self.files(member)?.data().join(RAFT[0]);
        blocking(meter, move |_| {
            Ok(baoctl_storage::raft_store::list_store(&store)?)
        })
        .await
    }

    async fn remove_raft_aside(&self, member: &str, directory: &str, _armed: &Armed) -> Result<()> {
        if !directory.starts_with(ASIDE) || directory.contains('/') {
            bail!("{directory:?} is no directory of Raft files that were moved aside");
        }
        let data = self.files(member)?.data();
        files::remove_directory(&data.join(directory))?;
        Ok(files::sync_directory(&data)?)
    }

    async fn run_operator_migrate(
        &self,
        member: &str,
        label: &str,
        meter: &dyn Meter,
        _armed: &Armed,
    ) -> Result<()> {
        self.service(member)?.stop().await?;
        migrate(self, member, label, meter).await
    }

    async fn identify_voter(&self, member: &str) -> Result<StoreVoter> {
        Ok(self.raft_member(member)?.into())
    }

    async fn stage_raft_store(
        &self,
        member: &str,
        draft: &Path,
        meter: &dyn Meter,
        _armed: &Armed,
    ) -> Result<()> {
        let (directory, draft) = (self.files(member)?.migration(), draft.to_owned());
        blocking(meter, move |_| written_store::stage(&draft, &directory)).await
    }

    async fn place_raft_store(
        &self,
        member: &str,
        store: &Path,
        label: &str,
        meter: &dyn Meter,
        _armed: &Armed,
    ) -> Result<()> {
        self.check_is_stopped()?;
        self.service(member)?.stop().await?;
        let (node, owner) = (self.files(member)?, self.owner_model(member)?);
        let (data, directory, store) = (node.data(), node.migration(), store.to_owned());
        let label = label.to_owned();
        blocking(meter, move |_| {
            let staged = written_store::move_into(&store, &directory)?;
            files::copy_owner(&owner, &staged)?;
            move_raft_aside(&data, &label)?;
            fence::place_raft_file(&staged, &data, RAFT[0])?;
            files::sync_directory(&data)?;
            Ok(files::remove_directory(&directory)?)
        })
        .await?;
        self.finish_switch()
    }

    async fn stage_data(
        &self,
        staged: &StagedData,
        meter: &dyn Meter,
        _: &Armed,
    ) -> Result<DigestList> {
        staged_data::stage(self, staged, meter).await
    }

    async fn place_data(&self, staged: &StagedData, aside: &str, _: &Armed) -> Result<()> {
        staged_data::place(self, staged, aside)
    }

    async fn discard_migration(&self, member: &str, _armed: &Armed) -> Result<()> {
        Ok(files::remove_directory(&self.files(member)?.migration())?)
    }

    async fn volume_files(&self, member: &str, meter: &dyn Meter) -> Result<DigestList> {
        let data = self.locate_source(member)?;
        blocking(meter, move |relay| data_dir::digests(&data, relay)).await
    }

    async fn remove_volume_files(&self, member: &str, paths: &[String], _: &Armed) -> Result<()> {
        let (data, paths) = (self.locate_source(member)?, paths.to_vec());
        let remove = move |relay: &_| data_dir::remove(&data, &paths, relay);
        blocking(&SilentMeter, remove).await
    }
}

/// True if a directory has a Raft store. A server that is killed at its first start leaves an empty file.
pub(crate) fn has_store(data: &Path) -> bool {
    let store = data.join(RAFT[0]).metadata();
    store.is_ok_and(|it| it.is_file() && it.len() > 0)
}

/// Lists the Raft files of a data directory. The lock in the place of the store is none.
fn list_raft_files(data: &Path) -> Result<Vec<String>> {
    let is_lock = |name: &str| name == RAFT[0] && fence::is_raft_locked(data);
    let mut found = names(data)?;
    found.retain(|name| RAFT.contains(&name.as_str()) && !is_lock(name));
    Ok(found)
}

/// True if a directory holds entries of file storage.
fn has_entries(data: &Path) -> Result<bool> {
    let is_data = |name: &String| name.starts_with('_') && !NOT_DATA.contains(&name.as_str());
    Ok(names(&data.join("core"))?.iter().any(is_data))
}

/// Finds out what a data volume contains.
fn inspect(data: &Path, store: &Path) -> Result<Volume> {
    let names = names(data)?;
    // A member that never started has no directory yet, but its parents are on the same volume.
    let existing = data.ancestors().find(|it| it.exists()).unwrap_or(data);
    let space = rustix::fs::statvfs(existing)
        .map_err(|error| file_error("measure the free space of", existing)(error.into()))?;
    let is_known = |name: &str| name.starts_with('_') || is_foreign(name) || STORES.contains(&name);
    let is_other = |name: &&String| !is_known(name) && data.join(name).is_file();
    let other_files = names
        .iter()
        .filter(is_other)
        .filter(|it| store != data || !is_pebbledb_file(it));
    let other_files = other_files.cloned().collect();
    let is_of_store =
        |name: &String| is_pebbledb_file(name) && ![LOCK, PEBBLEDB_LOCK].contains(&name.as_str());
    let aside = names.iter().filter(|name| name.starts_with(ASIDE));
    Ok(Volume {
        exists: data.exists(),
        file_data: has_entries(&fence::locate_files(data))?,
        pebbledb_data: self::names(store)?.iter().any(is_of_store),
        raft_files: !list_raft_files(data)?.is_empty(),
        raft_aside: aside.cloned().collect(),
        other_files,
        free_bytes: space.f_bavail.saturating_mul(space.f_frsize),
    })
}

/// Moves the Raft files to `raft-aside-<label>`, and finishes an interrupted move.
///
/// If that directory already has earlier ones, a number is added to its name.
pub(super) fn move_raft_aside(data: &Path, label: &str) -> Result<()> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
    if label.is_empty() || !label.chars().all(is_allowed) {
        bail!(
            "{label:?} cannot be used in a directory's name; use letters, digits, '-', '_' and '.'"
        );
    }
    let present = list_raft_files(data)?;
    if present.is_empty() {
        return Ok(());
    }
    let mut directory = data.join(format!("{ASIDE}{label}"));
    let mut number = 1;
    while present.iter().any(|name| directory.join(name).exists()) {
        number += 1;
        directory = data.join(format!("{ASIDE}{label}.{number}"));
    }
    files::create_private_directory(&directory)?;
    files::copy_owner(data, &directory)?;
    for name in present {
        let from = data.join(&name);
        fs::rename(&from, directory.join(name)).map_err(file_error("move", &from))?;
    }
    files::sync_directory(&directory)?;
    Ok(files::sync_directory(data)?)
}

/// Moves the Raft files in `raft-aside-<label>` back, and finishes an interrupted move.
fn return_raft_files(data: &Path, label: &str) -> Result<()> {
    let from = data.join(format!("{ASIDE}{label}"));
    let replaced = data.join(format!("{ASIDE}replaced-{label}"));
    let rename = |from: &Path, to: &Path| fs::rename(from, to).map_err(file_error("move", from));
    for name in names(&from)? {
        let place = data.join(&name);
        if list_raft_files(data)?.contains(&name) {
            files::create_private_directory(&replaced)?;
            files::copy_owner(data, &replaced)?;
            rename(&place, &replaced.join(&name))?;
        }
        fence::place_raft_file(&from.join(&name), data, &name)?;
    }
    files::remove_directory(&from)?;
    Ok(files::sync_directory(data)?)
}

/// True for names in a data directory that do not belong to file storage.
pub(super) fn is_foreign(name: &str) -> bool {
    let (others, starts) = (["lost+found", NODE_ID, fence::ASIDE], [ASIDE, ".baoctl"]);
    RAFT.contains(&name) || others.contains(&name) || starts.iter().any(|it| name.starts_with(it))
}

/// Returns the sorted names in a directory; none if it does not exist.
pub(crate) fn names(directory: &Path) -> Result<Vec<String>> {
    let entries = match data_dir::list(directory) {
        Err(error) if is_missing(&error.source) => Vec::new(),
        entries => entries?,
    };
    let names = entries.iter().map(fs::DirEntry::file_name);
    Ok(names.map(|it| it.to_string_lossy().into_owned()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inspect(data: &Path) -> Result<Volume> {
        super::inspect(data, &data.join(STORE))
    }

    fn volume() -> tempfile::TempDir {
        let data = tempfile::tempdir().unwrap();
        fs::create_dir_all(data.path().join("core")).unwrap();
        fs::write(data.path().join("core/_keyring"), "{}").unwrap();
        write_raft_files(data.path());
        data
    }

    fn write_raft_files(data: &Path) {
        fs::write(data.join("vault.db"), "db").unwrap();
        fs::create_dir_all(data.join("raft/snapshots")).unwrap();
        fs::write(data.join("raft/raft.db"), "log").unwrap();
    }

    #[test]
    fn only_raft_files_are_moved_aside() {
        let data = volume();
        let before = inspect(data.path()).unwrap();
        assert!(before.file_data && before.raft_files && before.free_bytes > 0);
        move_raft_aside(data.path(), "run1").unwrap();
        move_raft_aside(data.path(), "run1").unwrap();
        let after = inspect(data.path()).unwrap();
        assert!(after.file_data && !after.raft_files);
        assert_eq!(after.raft_aside, ["raft-aside-run1"]);
        assert!(data.path().join("raft-aside-run1/raft/raft.db").exists());
    }

    #[test]
    fn interrupted_move_aside_is_finished_in_the_same_directory() {
        let data = volume();
        let directory = data.path().join("raft-aside-run1");
        fs::create_dir(&directory).unwrap();
        fs::rename(data.path().join("vault.db"), directory.join("vault.db")).unwrap();
        move_raft_aside(data.path(), "run1").unwrap();
        assert!(directory.join("vault.db").exists() && directory.join("raft/raft.db").exists());
        assert_eq!(inspect(data.path()).unwrap().raft_aside.len(), 1);
    }

    #[test]
    fn second_move_aside_keeps_the_files_of_the_first() {
        let data = volume();
        move_raft_aside(data.path(), "run1").unwrap();
        write_raft_files(data.path());
        move_raft_aside(data.path(), "run1").unwrap();
        let after = inspect(data.path()).unwrap();
        assert_eq!(after.raft_aside, ["raft-aside-run1", "raft-aside-run1.2"]);
        assert!(!after.raft_files);
    }

    #[test]
    fn raft_files_move_back_and_replace_newer_ones() {
        let data = volume();
        move_raft_aside(data.path(), "run1").unwrap();
        write_raft_files(data.path());
        fs::write(data.path().join("vault.db"), "newer").unwrap();
        // A process that was killed has moved the first file.
        let aside = data.path().join("raft-aside-run1");
        let replaced = data.path().join("raft-aside-replaced-run1");
        fs::create_dir(&replaced).unwrap();
        fs::rename(data.path().join("vault.db"), replaced.join("vault.db")).unwrap();
        fs::rename(aside.join("vault.db"), data.path().join("vault.db")).unwrap();
        for _ in 0..2 {
            return_raft_files(data.path(), "run1").unwrap();
            let read = |path: &Path| fs::read_to_string(path.join("vault.db")).unwrap();
            assert_eq!(read(data.path()), "db");
            assert_eq!(read(&replaced), "newer");
            assert!(replaced.join("raft/raft.db").exists() && !aside.exists());
            assert!(data.path().join("raft/raft.db").exists());
        }
    }

    #[test]
    fn empty_and_missing_volumes_have_no_data() {
        let data = tempfile::tempdir().unwrap();
        let empty = inspect(data.path()).unwrap();
        assert!(empty.exists && !empty.file_data && !empty.raft_files);
        assert!(!inspect(&data.path().join("missing")).unwrap().exists);
        assert!(move_raft_aside(data.path(), "../up").is_err());
    }
}

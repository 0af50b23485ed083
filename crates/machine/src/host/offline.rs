//! A server that baoctl knows only by its configuration, and neither starts nor sees: `--config`.
//!
//! baoctl runs where the data is, usually in a container of the server's own image.

mod switch;
mod volume;

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::configuration::Configuration;
use super::installation::{Installation, Runner};
use super::offline_server::{NAME, OfflineServer};
use super::platform::HostPlatform;
use crate::local::Machine;
use baoctl_core::model::{StorageKind, quote};
use baoctl_platform::{Result, bail, ensure};

/// The directory for the runs' files, in the data directory: nothing else outlasts a container.
const WORK: &str = ".baoctl";

impl Installation {
    /// True if baoctl knows the server only by its configuration.
    pub fn is_offline(&self) -> bool {
        matches!(self.runner, Runner::Offline(_))
    }

    /// Returns the server's id on Raft, unless its configuration has one.
    pub fn name_node(&self) -> String {
        let name = if self.is_offline() {
            NAME
        } else {
            &self.setup.host
        };
        name.to_owned()
    }

    /// Returns the directory for the runs' files. Refuses a storage that is not moved in this way.
    fn locate_work_on_volume(&self) -> Result<PathBuf> {
        let config = Configuration::read(self)?;
        let (file, storage) = (config.file.display(), &config.parsed.storage);
        ensure!(
            matches!(
                config.parsed.kind(),
                Ok(StorageKind::File | StorageKind::Raft)
            ),
            "{file} has {storage} storage, and --config moves only file storage. Keep that stanza: files of file \
             storage lack each write since the server left them. `baoctl docs containers` names the ways to Raft"
        );
        Ok(self.locate_data(&config.parsed.path)?.join(WORK))
    }
}

impl HostPlatform {
    /// Opens the server with these paths of `-config`.
    pub fn open_offline(config: &[PathBuf], work_dir: Option<&Path>) -> Result<Self> {
        let installation =
            Runner::Offline(OfflineServer(config.to_vec())).describe(Path::new(""))?;
        let on_volume = installation.locate_work_on_volume()?;
        let work_dir = work_dir.map_or(on_volume, |it| installation.resolve(it));
        Ok(Self::new(installation, work_dir))
    }

    /// True if the configuration has Raft storage, or a run has told the operator to write that.
    pub fn is_on_raft(&self) -> Result<bool> {
        Ok(self.configuration()?.parsed.storage == StorageKind::Raft.name())
    }

    /// Refuses the files of runs that another user has made, usually root.
    pub fn check_runs_are_own(&self) -> Result<()> {
        check_is_own(self.directory())
    }

    /// Refuses a store that a server has opened. Its lock also shows in another container.
    pub(super) fn check_store_is_closed(&self) -> Result<()> {
        let store = self.files(NAME)?.data().join("vault.db");
        let lock = File::open(&store).map(|it| it.try_lock_shared());
        ensure!(
            !matches!(lock, Ok(Err(TryLockError::WouldBlock))),
            "a server runs on {}: stop it, then repeat the command",
            store.display()
        );
        Ok(())
    }
}

fn check_is_own(work_dir: &Path) -> Result<()> {
    let is_closed = work_dir
        .read_dir()
        .is_err_and(|it| it.kind() == ErrorKind::PermissionDenied);
    if let Some(found) = work_dir.metadata().ok().filter(|_| is_closed) {
        let (shown, own) = (
            quote(&work_dir.to_string_lossy()),
            rustix::process::geteuid(),
        );
        bail!(
            "{shown} has the runs of user {}: repeat the command as that user, or after `chown -R {} {shown}`",
            found.uid(),
            own.as_raw()
        );
    }
    Ok(())
}

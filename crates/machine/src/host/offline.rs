//! A server that baoctl knows only by its configuration, and neither starts nor sees: `--config`.
//!
//! baoctl runs where the data is, usually in a container of the server's own image.

mod switch;

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use async_trait::async_trait;

use super::configuration::{Configuration, INLINE_VARIABLE};
use super::installation::{Installation, Runner};
use super::platform::HostPlatform;
use super::process::{ServerProcess, ServerSetup};
use crate::local::{Machine, Service, find_named_bao};
use baoctl_core::files::file_error;
use baoctl_core::model::{StorageKind, quote};
use baoctl_platform::{Instance, Result, bail, ensure, refused};

/// The name of the server, and its id on Raft. Each container has another host name.
pub(super) const NAME: &str = "openbao";
/// The directory for the runs' files, in the data directory: nothing else outlasts a container.
const WORK: &str = ".baoctl";

/// The paths that the server gets as `-config`.
#[derive(Debug, Clone)]
pub(super) struct OfflineServer(pub Vec<PathBuf>);

impl OfflineServer {
    /// Returns the flags that name it.
    pub fn flag(&self) -> String {
        let flags = self.0.iter().map(|it| quote(&it.to_string_lossy()));
        Vec::from_iter(flags.map(|it| format!("--config {it}"))).join(" ")
    }

    /// Describes it as if this process had started it: with its directory, variables and `PATH`.
    pub fn describe(&self) -> Result<ServerSetup> {
        let inline_config = std::env::var(INLINE_VARIABLE).ok();
        let inline_config = inline_config.filter(|it| !it.trim().is_empty());
        for path in self.0.iter().filter(|_| inline_config.is_none()) {
            path.metadata().map_err(file_error("read", path))?;
        }
        let variables = std::env::vars_os().map(|it| it.0.to_string_lossy().into_owned());
        let arguments = self.0.iter().map(|it| format!("-config={}", it.display()));
        Ok(ServerSetup {
            process: ServerProcess {
                program: find_named_bao()?.display().to_string(),
                arguments: arguments.collect(),
                directory: std::env::current_dir().map_err(file_error("find", Path::new(".")))?,
                ..ServerProcess::default()
            },
            inline_config,
            variables: variables.collect(),
            host: "127.0.0.1".to_owned(),
        })
    }
}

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
            "{file} has {storage} storage, and --config moves only file storage. If the data is still in files, write \
             `storage \"file\"` with their path there. Otherwise see `baoctl docs other-storages`"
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
        check_is_own(&work_dir)?;
        Ok(Self::new(installation, work_dir))
    }

    /// True if the configuration has Raft storage, or a run has told the operator to write that.
    pub fn is_on_raft(&self) -> Result<bool> {
        Ok(self.configuration()?.parsed.storage == StorageKind::Raft.name())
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

/// Refuses the files of runs that another user has made, usually root.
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

#[async_trait]
impl Service for OfflineServer {
    async fn instance(&self) -> Result<Option<Instance>> {
        Ok(None)
    }

    async fn start(&self) -> Result<()> {
        Err(refused!(
            "with --config, baoctl starts no server: follow the runbook migrate-host"
        ))
    }

    async fn stop(&self) -> Result<()> {
        Ok(())
    }

    async fn log_tail(&self, _: usize) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn log_hint(&self) -> String {
        "its container or service has its log".to_owned()
    }
}

//! The host platform: a server of this machine, and the directory with the runs' own files.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use async_trait::async_trait;
use sysinfo::System;
use tokio::sync::OnceCell;

use super::companions::HostService;
use super::configuration::Configuration;
use super::installation::{Installation, Runner};
use super::program::blocking;
use super::{automation, container};
use crate::local::{Machine, Member, NodeFiles, RaftMember, SCRATCH, Service, read_version};
use baoctl_bao::HttpNode;
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::{ClusterAddress, Finding, StorageKind, Target};
use baoctl_platform::external::StorageTask;
use baoctl_platform::standbys::ConsistentReads;
use baoctl_platform::stores::offline::OfflineVolume;
use baoctl_platform::{
    Backups, Clients, Jobs, PEBBLEDB_LOCK, Platform, Result, ScratchServer, SourceDirectory,
};

/// The directory for the runs' files, below which each server has its own.
pub const WORK: &str = "/var/lib/baoctl";

/// A server that this machine runs as a systemd unit or a container.
#[derive(Debug)]
pub struct HostPlatform {
    pub(super) installation: Installation,
    work_dir: PathBuf,
    run_dir: PathBuf,
    version: OnceCell<String>,
    source: SourceDirectory,
    pub(super) reads: OnceLock<ConsistentReads>,
    /// True in a command that changes nothing.
    pub observe_only: bool,
}

impl HostPlatform {
    /// Finds the named server, or the only one of this machine.
    pub fn find(
        unit: Option<&str>,
        container: Option<&str>,
        work_dir: Option<&Path>,
    ) -> Result<Self> {
        let runner = Runner::find(unit, container)?;
        let work_dir = match work_dir {
            Some(named) => std::path::absolute(named).map_err(files::file_error("find", named))?,
            None => Path::new(WORK).join(runner.name()),
        };
        Ok(Self::new(runner.describe(&work_dir)?, work_dir))
    }

    pub(super) fn new(installation: Installation, work_dir: PathBuf) -> Self {
        Self {
            installation,
            run_dir: work_dir.join("run"),
            work_dir,
            version: OnceCell::new(),
            source: SourceDirectory::default(),
            reads: OnceLock::new(),
            observe_only: false,
        }
    }

    /// Returns the flag that names the server, for example `--unit openbao`.
    pub fn flag(&self) -> String {
        self.installation.runner.flag()
    }

    /// Returns the name of the server's unit, if it is no container.
    pub fn unit_name(&self) -> Option<&str> {
        let runner = &self.installation.runner;
        matches!(runner, Runner::Unit(_)).then(|| runner.name())
    }

    /// Reads the server's configuration.
    pub(super) fn configuration(&self) -> Result<Configuration> {
        let now = Configuration::read(&self.installation)?;
        if self.is_offline() {
            return self.add_recorded_switch(now);
        }
        Ok(now)
    }

    /// Returns an empty file that belongs to the user of the trial's server.
    pub(super) fn owner_file(&self) -> PathBuf {
        self.run_dir().join("server-user")
    }

    fn locate_converted_store(&self) -> PathBuf {
        NodeFiles::new(&self.work_dir, &self.installation.name).converted_store()
    }

    /// Returns the version of the server's program.
    pub(super) async fn version(&self) -> Result<&str> {
        let found = self.version.get_or_try_init(|| async {
            let program = self.program();
            if let Runner::Container(container) = &self.installation.runner {
                let (container, program) = (container.clone(), program.clone());
                blocking(move || copy_program(&container, &program)).await?;
            }
            let version = read_version(&program, &self.work_dir).await;
            if version.is_err() && matches!(self.installation.runner, Runner::Container(_)) {
                // The next command copies it again.
                files::remove_file(&program)?;
            }
            version
        });
        found.await.map(String::as_str)
    }
}

/// Copies the server's program out of its container, unless that is done.
///
/// Its image has the only program of the right version.
fn copy_program(container: &container::Container, to: &Path) -> Result<()> {
    if to.exists() {
        return Ok(());
    }
    let part = to.with_added_extension("part");
    if let Some(directory) = to.parent() {
        files::create_private_directory(directory)?;
    }
    container.copy_program(&part)?;
    std::fs::rename(&part, to).map_err(files::file_error("write", to))?;
    Ok(())
}

#[async_trait]
impl Machine for HostPlatform {
    fn names(&self) -> Vec<String> {
        vec![self.installation.name.clone()]
    }

    fn directory(&self) -> &Path {
        &self.work_dir
    }

    fn program(&self) -> PathBuf {
        match &self.installation.runner {
            Runner::Unit(_) | Runner::Offline(_) => {
                PathBuf::from(&self.installation.setup.process.program)
            }
            Runner::Container(container) => self
                .work_dir
                .join("program")
                .join(container.image_id())
                .join("bao"),
        }
    }

    fn files(&self, server: &str) -> Result<NodeFiles> {
        let files = NodeFiles::new(&self.work_dir, server);
        if server == SCRATCH {
            return Ok(files);
        }
        let config = self.configuration()?.parsed;
        let files = files.with_data(self.installation.locate_data(&config.path)?);
        // After the switch, the migration lock tells what the source was.
        let is_store = match config.kind() {
            Ok(StorageKind::Pebbledb) => true,
            Ok(StorageKind::Raft) => files.data().join(PEBBLEDB_LOCK).exists(),
            Ok(StorageKind::File) | Err(_) => false,
        };
        Ok(if is_store {
            files.with_store_at_top()
        } else {
            files
        })
    }

    fn address_of(&self, _member: &str) -> Result<String> {
        self.locate_listener(&self.configuration()?.parsed)
    }

    fn connect(&self, member: &str) -> Result<HttpNode> {
        self.connect_listener(member, &self.configuration()?)
    }

    fn service(&self, _member: &str) -> Result<Box<dyn Service>> {
        if let Runner::Offline(server) = &self.installation.runner {
            return Ok(Box::new(server.clone()));
        }
        Ok(Box::new(HostService {
            runner: self.installation.runner.clone(),
            file: self.companions_file(),
        }))
    }

    async fn restart(&self, member: &str) -> Result<()> {
        let replacement = self.find_replacement()?;
        self.service(member)?.stop().await?;
        if let Some(service) = replacement {
            blocking(move || service.create()).await?;
        }
        self.start_twice().await
    }

    fn owner_model(&self, member: &str) -> Result<PathBuf> {
        let data = self.locate_source(member)?;
        let keyring = data.join("core/_keyring");
        // A file that others may read too says nothing about the server's user.
        let is_private = keyring.metadata().is_ok_and(|it| it.mode() & 0o044 == 0);
        let tried = (!is_private).then(|| self.owner_file());
        let mut models = tried.into_iter().chain([keyring]);
        Ok(models.find(|it| it.exists()).unwrap_or(data))
    }

    fn needs_fence(&self) -> bool {
        self.is_offline()
    }

    fn offline_volume(&self) -> Option<&dyn OfflineVolume> {
        self.is_offline().then_some(self)
    }

    fn finish_switch(&self) -> Result<()> {
        if self.is_offline() {
            self.write_recorded_switch()?;
        }
        Ok(())
    }

    async fn run_on_storage(&self, task: StorageTask) -> Result<bool> {
        self.run_in_storage_unit(task).await
    }

    fn is_configured_for_pebbledb(&self) -> Result<bool> {
        Ok(self.configuration()?.parsed.storage == StorageKind::Pebbledb.name())
    }

    fn chosen_source(&self) -> &SourceDirectory {
        &self.source
    }

    fn is_on_pebbledb(&self) -> Result<bool> {
        let files = self.files(&self.installation.name)?;
        Ok(files.store() == files.data())
    }

    fn find_external_copy(&self) -> Result<Option<PathBuf>> {
        Ok(self.find_external_file()?.map(|_| self.storage_copy()))
    }

    fn scratch(&self) -> Result<Member> {
        Member::on_free_ports(SCRATCH)
    }

    fn raft_member(&self, member: &str) -> Result<RaftMember> {
        self.configuration()?.raft_member(member)
    }
}

#[async_trait]
impl Platform for HostPlatform {
    fn scheduler(&self) -> Option<&dyn baoctl_platform::Scheduler> {
        (!self.is_offline()).then_some(self)
    }

    fn repairs(&self) -> Option<&dyn baoctl_platform::Repairs> {
        (!self.is_offline()).then_some(self)
    }

    fn is_offline(&self) -> bool {
        self.installation.is_offline()
    }

    fn check_is_stopped(&self) -> Result<()> {
        if self.is_offline() {
            self.check_store_is_closed()?;
        }
        Ok(())
    }

    fn stores(&self) -> Option<&dyn baoctl_platform::Stores> {
        Some(self)
    }

    async fn read_storage_option(&self, name: &str) -> Result<Option<String>> {
        baoctl_platform::external::read_option(&self.configuration()?.text, name)
    }

    fn target(&self) -> Target {
        let name = &self.installation.name;
        let data = self.configuration().map(|config| config.parsed.path);
        let (platform, context) = if self.is_offline() {
            // Each container has another host name.
            let data = self.files(name).map(|it| it.data().display().to_string());
            ("offline", data.ok())
        } else {
            ("host", System::host_name().ok())
        };
        Target {
            platform: platform.to_owned(),
            context: context.unwrap_or_default(),
            namespace: name.clone(),
            release: name.clone(),
            // A server with another data directory is another one.
            uid: data.unwrap_or_default(),
        }
    }

    fn address(&self) -> String {
        let address = self.address_of(&self.installation.name).ok();
        address.filter(|_| !self.is_offline()).unwrap_or_default()
    }

    fn run_dir(&self) -> &Path {
        // There is no error to return here. The first use of the directory reports it.
        if !(self.observe_only && self.is_offline()) {
            let _ = files::create_run_directory(&self.run_dir);
        }
        &self.run_dir
    }

    fn cluster_address(&self) -> Result<Option<ClusterAddress>> {
        if self.is_offline() {
            return Ok(None);
        }
        self.configuration()?.cluster_address(&self.installation)
    }

    fn stops_sealed_source(&self) -> bool {
        true
    }

    async fn inspect(&self) -> Result<Vec<Finding>> {
        let installation = self.installation.clone();
        blocking(move || automation::inspect(&installation)).await
    }

    async fn leftovers(&self) -> Result<Vec<String>> {
        let mut found = self.saved_files()?;
        found.push(self.files(SCRATCH)?.directory().to_owned());
        found.extend(self.storage_copy().parent().map(Path::to_owned));
        found.push(self.locate_converted_store());
        found.retain(|path| path.exists());
        let names = found.iter().map(|it| it.display().to_string());
        Ok(names.collect())
    }

    async fn remove_leftovers(&self, armed: &Armed) -> Result<()> {
        for file in self.saved_files()? {
            files::remove_file(&file)?;
        }
        self.remove_storage_unit().await?;
        files::remove_directory(&self.locate_converted_store())?;
        self.discard_scratch(armed).await
    }
}

impl Jobs for HostPlatform {}

impl Clients for HostPlatform {}

impl Backups for HostPlatform {}

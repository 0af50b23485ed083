//! The local platform: a work directory with its servers.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use async_trait::async_trait;
use futures_util::future::join_all;
use tokio::sync::OnceCell;

use super::config::RaftMember;
use super::layout::{NodeFiles, SCRATCH};
use super::machine::{Machine, Service};
use super::own_process::{OwnProcess, find_instance};
use super::topology::{Member, Topology};
use super::{Protection, binary, config, process};
use baoctl_bao::{AuditDevice, HttpNode};
use baoctl_core::files::{self, file_error};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, StorageKind, Target};
use baoctl_platform::config::ApiAddress;
use baoctl_platform::config::seal::copy_stanzas;
use baoctl_platform::standbys::ConsistentReads;
use baoctl_platform::{
    AddressRole, AutomationControl, Backups, ClientAddress, Clients, Endpoint, Instance, Jobs,
    Network, Platform, ReleaseControl, Result, ScratchServer, Servers, SourceDirectory, ensure,
};

/// The contents of a new work directory.
#[derive(Debug, Clone)]
pub struct CreateOptions {
    /// The storage of the source: `file` or `pebbledb`.
    pub storage: StorageKind,
    /// The audit stanzas by path, for example `file/`. Relative file paths start in each member's
    /// own directory.
    pub audit: BTreeMap<String, AuditDevice>,
    /// Number of members after the migration.
    pub members: u16,
}

impl Default for CreateOptions {
    fn default() -> Self {
        let device = AuditDevice {
            kind: "file".to_owned(),
            // Relative: all members have the same stanza, but each needs a file of its own.
            options: BTreeMap::from([("file_path".to_owned(), "audit/audit.log".to_owned())]),
        };
        Self {
            storage: StorageKind::File,
            audit: BTreeMap::from([("file/".to_owned(), device)]),
            members: 3,
        }
    }
}

/// The state of one server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member, or `scratch`.
    pub name: String,
    /// Its API's address.
    pub address: String,
    /// Its running server.
    pub instance: Option<Instance>,
}

/// Real `bao server` processes on loopback, with one work directory.
#[derive(Debug)]
pub struct LocalPlatform {
    work_dir: PathBuf,
    run_dir: PathBuf,
    topology: Mutex<Topology>,
    /// The number of members that a run uses; `None` for all.
    members: Option<u32>,
    version: OnceCell<String>,
    source: SourceDirectory,
    pub(super) reads: OnceLock<ConsistentReads>,
}

impl LocalPlatform {
    /// Creates a work directory for servers of the program `bao`, and starts none.
    ///
    /// A directory with any contents is refused.
    pub fn create(work_dir: &Path, bao: &Path, options: CreateOptions) -> Result<Self> {
        binary::check(bao)?;
        files::create_private_directory(work_dir)?;
        let work_dir = resolve(work_dir)?;
        ensure!(
            work_dir.to_str().is_some(),
            "{} is not UTF-8 text, so a server's configuration cannot name it; name another directory",
            work_dir.display()
        );
        let mut contents = std::fs::read_dir(&work_dir).map_err(file_error("list", &work_dir))?;
        ensure!(
            contents.next().is_none(),
            "{} is not empty; name a new directory, or remove its contents",
            work_dir.display()
        );
        let topology = Topology::new(&work_dir, resolve(bao)?, options)?;
        topology.save(&work_dir)?;
        files::ignore_directory(&work_dir)?;
        Ok(Self::new(work_dir, topology))
    }

    /// Opens a work directory that [`LocalPlatform::create`] made.
    pub fn open(work_dir: &Path) -> Result<Self> {
        let work_dir = resolve(work_dir).unwrap_or_else(|_| work_dir.to_owned());
        let topology = Topology::load(&work_dir)?;
        Ok(Self::new(work_dir, topology))
    }

    fn new(work_dir: PathBuf, topology: Topology) -> Self {
        Self {
            run_dir: work_dir.join("run"),
            work_dir,
            topology: Mutex::new(topology),
            members: None,
            version: OnceCell::new(),
            source: SourceDirectory::default(),
            reads: OnceLock::new(),
        }
    }

    /// Limits the members to those that a run uses.
    #[must_use]
    pub fn with_members(mut self, members: Option<u32>) -> Self {
        self.members = members;
        self
    }

    /// Gives the seal in a configuration to all servers, before the first of them starts.
    ///
    /// With a `file` that has this text, the work directory records only that path.
    pub fn set_seal(&self, config: &str, file: Option<PathBuf>) -> Result<()> {
        let mut topology = self.topology();
        (topology.seal, topology.seal_file) = (copy_stanzas(config)?, file);
        ensure!(!topology.seal.is_empty(), "it has no `seal` stanza");
        topology.save(&self.work_dir)
    }

    /// Returns the work directory.
    pub fn work_dir(&self) -> &Path {
        &self.work_dir
    }

    /// Returns the file with the sample data of the source.
    pub fn sample_data_file(&self) -> PathBuf {
        self.work_dir.join("sample-data.json")
    }

    /// Returns a client for a member's API.
    pub fn http_node(&self, member: &str) -> Result<HttpNode> {
        self.connect(member)
    }

    /// Returns the state of every server, with the scratch server at the end.
    pub fn status(&self) -> Result<Vec<MemberStatus>> {
        let mut names = self.members();
        names.push(SCRATCH.to_owned());
        let status = |name: String| {
            Ok(MemberStatus {
                address: self.address_of(&name)?,
                instance: find_instance(&self.files(&name)?)?,
                name,
            })
        };
        names.into_iter().map(status).collect()
    }

    /// Kills every server of the work directory, before that is removed.
    ///
    /// A voter that shuts down takes 10 s to leave its cluster.
    pub async fn kill_all(&self) -> Result<()> {
        let servers = self.status()?;
        let kills = servers.iter().map(|server| self.kill_now(&server.name));
        join_all(kills).await.into_iter().collect()
    }

    /// Kills the member's server as a crash would, and waits until it is gone.
    pub async fn kill_now(&self, member: &str) -> Result<()> {
        process::kill(&self.files(member)?).await
    }

    /// Locks the current topology.
    pub(super) fn topology(&self) -> MutexGuard<'_, Topology> {
        self.topology.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the version of the server's program.
    pub(super) async fn version(&self) -> Result<&str> {
        let read = || async { super::read_version(&self.program(), self.directory()).await };
        Ok(self.version.get_or_try_init(read).await?)
    }
}

/// Returns an absolute path without symbolic links, by which a later process finds the servers.
fn resolve(path: &Path) -> Result<PathBuf> {
    Ok(path.canonicalize().map_err(file_error("resolve", path))?)
}

#[async_trait]
impl Machine for LocalPlatform {
    async fn restart(&self, member: &str) -> Result<()> {
        process::stop_for_restart(&self.files(member)?).await?;
        let service = self.service(member)?;
        service.start().await?;
        service.await_api(&self.connect(member)?).await
    }

    fn names(&self) -> Vec<String> {
        let topology = self.topology();
        let used = self.members.map_or(usize::MAX, |it| it as usize);
        let members = topology.members.iter().take(used);
        members.map(|member| member.name.clone()).collect()
    }

    fn directory(&self) -> &Path {
        &self.work_dir
    }

    fn program(&self) -> PathBuf {
        self.topology().bao.clone()
    }

    fn files(&self, server: &str) -> Result<NodeFiles> {
        let topology = self.topology();
        let server = topology.server(server)?;
        Ok(NodeFiles::new(&self.work_dir, &server.name))
    }

    /// Reads the configuration of the member's server.
    ///
    /// A change of the release applies only to servers that start after it.
    fn address_of(&self, member: &str) -> Result<String> {
        let config = files::read_if_exists(&self.files(member)?.config())?.unwrap_or_default();
        let config = String::from_utf8_lossy(&config);
        match config::address(&config) {
            Some(address) => Ok(address.to_owned()),
            None => self.topology().server(member).map(Member::api),
        }
    }

    fn service(&self, member: &str) -> Result<Box<dyn Service>> {
        let files = self.files(member)?;
        let topology = self.topology().clone();
        let member = topology.server(member)?;
        Ok(Box::new(OwnProcess {
            config: topology
                .check_seal()
                .map(|()| config::member(&topology, member, &files))
                .map_err(|it| it.to_string()),
            member: topology.with_current_ports(member),
            program: topology.bao,
            files,
        }))
    }

    fn scratch(&self) -> Result<Member> {
        Ok(self.topology().scratch.clone())
    }

    fn raft_member(&self, member: &str) -> Result<RaftMember> {
        let topology = self.topology();
        let switch = topology.applied().switch.clone();
        Ok(RaftMember::new(topology.server(member)?, switch.as_ref()))
    }

    fn is_configured_for_pebbledb(&self) -> Result<bool> {
        Ok(self.topology().applied().storage == StorageKind::Pebbledb)
    }

    fn chosen_source(&self) -> &SourceDirectory {
        &self.source
    }

    fn is_on_pebbledb(&self) -> Result<bool> {
        Ok(self.topology().source() == StorageKind::Pebbledb)
    }
}

#[async_trait]
impl Platform for LocalPlatform {
    fn repairs(&self) -> Option<&dyn baoctl_platform::Repairs> {
        Some(self)
    }

    fn stores(&self) -> Option<&dyn baoctl_platform::Stores> {
        Some(self)
    }

    fn target(&self) -> Target {
        Target {
            platform: "local".to_owned(),
            context: self.work_dir.display().to_string(),
            namespace: "local".to_owned(),
            release: "openbao".to_owned(),
            uid: self.topology().uid.to_string(),
        }
    }

    fn address(&self) -> String {
        let first = self.topology().members.first().map(Member::api);
        first.unwrap_or_default()
    }

    fn run_dir(&self) -> &Path {
        // There is no error to return here. The first use of the directory reports it.
        let _ = files::create_private_directory(&self.run_dir);
        &self.run_dir
    }

    async fn inspect(&self) -> Result<Vec<Finding>> {
        let pass = |it: Protection| Finding::pass("rehearsal-protection", it.to_string());
        Ok(Vec::from_iter(Protection::load(&self.work_dir)?.map(pass)))
    }

    async fn leftovers(&self) -> Result<Vec<String>> {
        let mut directories = vec![self.files(SCRATCH)?.directory().to_owned()];
        directories.extend(self.converted_stores());
        directories.retain(|directory| directory.exists());
        let names = directories.iter().map(|it| it.display().to_string());
        Ok(names.collect())
    }

    async fn remove_leftovers(&self, armed: &Armed) -> Result<()> {
        self.discard_scratch(armed).await?;
        for directory in self.converted_stores() {
            files::remove_directory(&directory)?;
        }
        Ok(())
    }
}

impl AutomationControl for LocalPlatform {}

impl Jobs for LocalPlatform {}

impl Clients for LocalPlatform {}

impl Backups for LocalPlatform {}

#[async_trait]
impl Network for LocalPlatform {
    async fn read_api_address(&self) -> Result<ApiAddress> {
        Ok(ApiAddress::Own(Some(self.address())))
    }

    async fn list_addresses(&self) -> Result<Vec<ClientAddress>> {
        let replicas = self.release().await?.replicas;
        let describe = |(index, member): (u32, String)| {
            let role = match index {
                0 => AddressRole::Cluster,
                _ => AddressRole::Members,
            };
            let (address, node) = (self.address_of(&member)?, self.node(&member));
            let server = Endpoint::new(member, node);
            Ok(ClientAddress::of_listener(&address, role, server))
        };
        (0..replicas).zip(self.members()).map(describe).collect()
    }
}

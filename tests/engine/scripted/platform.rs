//! The simulated platform: servers, release, Secrets and Jobs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use baoctl_bao::Node;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind, Target};
use baoctl_platform::{
    Automation, AutomationControl, Backups, Client, ClientService, Clients, ClosedServices, Error,
    FoundClients, Instance, JobState, Jobs, Network, Platform, PreviousRelease, RaftSwitch,
    Release, ReleaseControl, Result, ScratchOptions, ScratchServer, SecretData, SecretName,
    Secrets, ServerSettings, Servers, StartedScratch, SuspendedBy, SwitchPlan,
};
use jiff::Timestamp;
use secrecy::ExposeSecret;
use tokio::time::Instant;
use uuid::Uuid;

use super::data_dir;
use super::node::{ScriptedNode, WorldHandle};
use super::raft::RaftFiles;
use super::server::Server;
use super::world::{ALL_MEMBERS, BACKUP_JOB, JOB_TIME, MEMBERS, Member, SCRATCH, World};

/// The platform as one process sees it.
pub struct ScriptedPlatform {
    pub run_dir: PathBuf,
    /// The number of members that the run uses.
    pub members: usize,
    pub handle: WorldHandle,
    /// The world with the Secrets, if this is the source of another release.
    pub secrets: Option<WorldHandle>,
}

impl ScriptedPlatform {
    pub(super) async fn read<T>(&self, read: impl FnOnce(&mut World) -> T) -> Result<T> {
        self.handle.read(read).await.ok_or_else(|| Error::Cluster {
            doing: "reading".to_owned(),
            why: "no answer within 5 s".to_owned(),
            status: None,
        })
    }

    /// Returns the platform that has the Secrets.
    fn secrets(&self) -> Self {
        Self {
            run_dir: self.run_dir.clone(),
            members: self.members,
            handle: self.secrets.as_ref().unwrap_or(&self.handle).clone(),
            secrets: None,
        }
    }

    pub(super) async fn act<T>(
        &self,
        call: &str,
        act: impl FnOnce(&mut World) -> Result<T>,
    ) -> Result<T> {
        let lost = || {
            Err(if self.handle.faults.is_api_away() {
                Error::Cluster {
                    doing: call.to_owned(),
                    why: "connection refused".to_owned(),
                    status: None,
                }
            } else {
                Error::Refused("the answer got lost".to_owned())
            })
        };
        self.handle.act(call, act).await.unwrap_or_else(lost)
    }

    async fn start(&self, name: &str) -> Result<()> {
        self.act(&format!("start {name}"), |world| {
            let ordinal = MEMBERS.iter().position(|member| *member == name);
            if ordinal.is_some_and(|ordinal| ordinal >= world.release.replicas as usize) {
                return Err(Error::Refused(format!("{name} is beyond the replicas")));
            }
            world.start(name).map_err(|line| Error::DidNotStart {
                member: name.to_owned(),
                why: "the process ended".to_owned(),
                log: vec![line],
            })
        })
        .await
    }
}

impl World {
    /// True when a Secret has this key set.
    pub fn knows(&self, set: &str) -> bool {
        let shares = self.key_set(set).shares.join("\n");
        let mut secrets = self.secrets.values();
        secrets.any(|data| data["unseal-key"].expose_secret() == shares)
    }

    /// Checks the conditions that must hold after every effect.
    pub fn audit(&mut self) {
        if self.serving.is_some() {
            return self.audit_serving();
        }
        let old = self.key_set("old").shares.join("\n");
        let kept = [SecretName::Unseal, SecretName::Stash].iter().any(|name| {
            let key = self.secrets.get(name).and_then(|it| it.get("unseal-key"));
            key.is_some_and(|key| key.expose_secret() == old)
        });
        // Once the data directory is removed, the old key opens nothing. The operator has it where
        // another key was written over it.
        if !kept && !self.replaced && data_dir::file_of(&self.data, "core/keyring").exists() {
            self.violation("no Secret holds the old key");
        }
        for name in MEMBERS {
            let open = self.server(name).and_then(|it| it.open.clone());
            if let Some(set) = open.filter(|open| open != "old" && !self.knows(open)) {
                self.violation(format!("{name} is open, and no Secret holds the key {set}"));
            }
            let files = self.member(name).raft.as_ref();
            let broken = files.is_some_and(|files| data_dir::breaks(&files.entries));
            let open = |server: &Server| server.open.is_some();
            if broken && self.server(name).is_some_and(open) {
                self.violation(format!("{name} serves what it will break on"));
            }
        }
        if self.source == StorageKind::Raft && !self.may_stop && !self.has_majority() {
            self.violation("a cluster that serves clients lost its majority");
        }
        let empty = self
            .server(MEMBERS[0])
            .is_some_and(|server| server.storage == StorageKind::Raft && server.counts.is_none());
        if empty && self.job.suspended.is_none() {
            self.violation("a job may initialise the empty server");
        }
    }
}

#[async_trait]
impl Platform for ScriptedPlatform {
    fn scheduler(&self) -> Option<&dyn baoctl_platform::Scheduler> {
        self.handle.now(|world| world.schedule)?;
        Some(self)
    }

    fn target(&self) -> Target {
        Target {
            platform: "scripted".to_owned(),
            context: "memory".to_owned(),
            namespace: "vault".to_owned(),
            release: "openbao".to_owned(),
            uid: "one".to_owned(),
        }
    }

    fn address(&self) -> String {
        "memory".to_owned()
    }

    fn run_dir(&self) -> &Path {
        &self.run_dir
    }

    async fn answers(&self) -> bool {
        !self.handle.faults.is_api_away()
    }

    async fn leftovers(&self) -> Result<Vec<String>> {
        let there = self
            .read(|world| world.members.contains_key(SCRATCH))
            .await?;
        Ok(there.then(|| SCRATCH.to_owned()).into_iter().collect())
    }

    async fn remove_leftovers(&self, armed: &Armed) -> Result<()> {
        self.discard_scratch(armed).await
    }
}

#[async_trait]
impl Servers for ScriptedPlatform {
    fn members(&self) -> Vec<String> {
        let members = ALL_MEMBERS.iter().take(self.members);
        members.map(|it| (*it).to_owned()).collect()
    }

    fn node(&self, member: &str) -> Result<Arc<dyn Node>> {
        Ok(Arc::new(ScriptedNode {
            name: member.to_owned(),
            handle: self.handle.clone(),
        }))
    }

    async fn instance(&self, member: &str) -> Result<Option<Instance>> {
        self.read(|world| {
            let server = world
                .server(member)
                .filter(|_| world.terminating != Some(member));
            server.map(|server| Instance {
                id: server.id.to_string(),
                restarts: 0,
            })
        })
        .await
    }

    fn has_controller(&self) -> bool {
        self.handle.world.lock().unwrap().serving.is_some()
    }

    fn diagnosis_hint(&self, member: &str) -> String {
        format!("see the log of {member}")
    }

    fn unseal_hint(&self, member: &str) -> Result<String> {
        Ok(format!("`unseal {member}`"))
    }

    async fn log_tail(&self, member: &str, _: usize) -> Result<Vec<String>> {
        self.read(|world| {
            let restored = world.server(member).is_some_and(|server| server.restored);
            restored
                .then(|| "storage.raft: restored user snapshot".to_owned())
                .into_iter()
                .collect()
        })
        .await
    }

    async fn stop_server(&self, member: &str, _: &Armed) -> Result<()> {
        self.act(&format!("stop {member}"), |world| {
            world.audit_stop(member);
            world.stop(member);
            Ok(())
        })
        .await
    }

    async fn restart_server(&self, member: &str, armed: &Armed) -> Result<()> {
        self.stop_server(member, armed).await?;
        self.start(member).await
    }

    async fn force_restart(&self, member: &str, armed: &Armed) -> Result<bool> {
        self.read(|world| {
            let others = MEMBERS.iter().filter(|name| **name != member);
            let mut others = others.filter_map(|name| world.server(name));
            if others.any(|it| !it.restored || it.open.is_some()) {
                world.violation("the leader was restarted before its followers had the data");
            }
        })
        .await?;
        self.restart_server(member, armed).await?;
        Ok(true)
    }
}

#[async_trait]
impl ReleaseControl for ScriptedPlatform {
    fn settings(&self) -> &dyn ServerSettings {
        self
    }

    async fn client_services(&self) -> Result<Vec<ClientService>> {
        self.read(|world| {
            vec![ClientService {
                name: "openbao".to_owned(),
                only: world.route.clone(),
            }]
        })
        .await
    }

    async fn route_clients(&self, _: &str, to: Option<&str>, _: &Armed) -> Result<()> {
        self.act("route clients", |world| {
            world.route = to.map(str::to_owned);
            Ok(())
        })
        .await
    }

    async fn release(&self) -> Result<Release> {
        self.read(|world| Release {
            storage: world.release.storage,
            replicas: world.release.replicas,
            version: world.version().to_owned(),
            revision: world.release.revision.to_string(),
            audit: BTreeMap::new(),
            foreign_stanzas: world
                .serving
                .as_ref()
                .map_or_else(Vec::new, |it| it.settings.list_stanzas()),
            config: String::new(),
        })
        .await
    }

    async fn preview_switch(&self, _: &RaftSwitch) -> Result<SwitchPlan> {
        Ok(SwitchPlan {
            calls: vec!["change the release".to_owned()],
            diff: String::new(),
            is_manual: false,
        })
    }

    async fn is_switched(&self, switch: &RaftSwitch, _: &PreviousRelease) -> Result<bool> {
        self.read(|world| {
            let now = &world.release;
            (now.storage, now.replicas) == (StorageKind::Raft, switch.replicas)
        })
        .await
    }

    async fn switch_to_raft(
        &self,
        switch: &RaftSwitch,
        _: &PreviousRelease,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        self.act("change the release", |world| {
            world.release.storage = StorageKind::Raft;
            world.release.replicas = switch.replicas;
            world.release.revision += 1;
            Ok(())
        })
        .await?;
        for name in &MEMBERS[1..switch.replicas as usize] {
            if self.read(|world| world.server(name).is_none()).await? {
                self.start(name).await?;
            }
        }
        Ok(())
    }

    async fn switch_back(
        &self,
        before: &PreviousRelease,
        _: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        // The revision at the start of a run.
        assert_eq!(before.revision, "1");
        self.act("return to the first revision", |world| {
            world.release.storage = if world.replaced {
                StorageKind::Raft
            } else {
                world.source
            };
            world.release.replicas = 1;
            world.release.revision += 1;
            Ok(())
        })
        .await?;
        for name in &MEMBERS[1..] {
            self.stop_server(name, armed).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl ScratchServer for ScriptedPlatform {
    async fn start_scratch(
        &self,
        options: ScratchOptions<'_>,
        armed: &Armed,
    ) -> Result<StartedScratch> {
        self.discard_scratch(armed).await?;
        let entries = options
            .store
            .map(|it| data_dir::unpack(it.snapshot))
            .transpose()?
            .map(Arc::new);
        let name = if entries.is_some() {
            "start scratch on a store"
        } else {
            "start scratch"
        };
        self.act(name, |world| {
            let raft = entries.map(|entries| {
                let group = Some(world.found(SCRATCH));
                RaftFiles { group, entries }
            });
            let member = Member {
                raft,
                ..Member::default()
            };
            world.members.insert(SCRATCH.to_owned(), member);
            let started = match options.change {
                Some(change) => {
                    let mut settings = world.serving().settings.change(change);
                    settings.has_hook = false;
                    world.start_with(SCRATCH, settings)
                }
                None => world.start(SCRATCH),
            };
            started.map_err(Error::Refused)
        })
        .await?;
        Ok(StartedScratch::new(self.node(SCRATCH)?, 0.0))
    }

    async fn discard_scratch(&self, _: &Armed) -> Result<()> {
        self.act("remove scratch", |world| {
            world.members.remove(SCRATCH);
            world
                .pending_restores
                .retain(|restore| !restore.is_of(SCRATCH));
            world
                .groups
                .retain(|_, group| !group.peers.contains_key(SCRATCH));
            Ok(())
        })
        .await
    }
}

#[async_trait]
impl Secrets for ScriptedPlatform {
    async fn secret(&self, name: SecretName) -> Result<Option<SecretData>> {
        let platform = self.secrets();
        platform
            .read(|world| world.secrets.get(&name).cloned())
            .await
    }

    async fn write_secret(&self, name: SecretName, data: &SecretData, _: &Armed) -> Result<()> {
        self.act(&format!("write the Secret {name:?}"), |world| {
            world.secrets.insert(name, data.clone());
            Ok(())
        })
        .await
    }

    async fn remove_secret(&self, name: SecretName, _: &Armed) -> Result<()> {
        self.act(&format!("remove the Secret {name:?}"), |world| {
            if name == SecretName::Unseal {
                world.violation("the release's own Secret was removed");
                return Err(Error::Refused("it belongs to the release".to_owned()));
            }
            world.secrets.remove(&name);
            Ok(())
        })
        .await
    }
}

#[async_trait]
impl AutomationControl for ScriptedPlatform {
    fn has_automation(&self) -> bool {
        true
    }

    async fn find_automation(&self) -> Result<Vec<Automation>> {
        self.read(|world| vec![world.job.clone()]).await
    }

    async fn toggle(&self, automation: &Automation, _: &Armed) -> Result<()> {
        let suspended = automation.suspended.is_none().then_some(SuspendedBy::Run);
        self.act(&format!("toggle {automation}"), |world| {
            world.job.suspended = suspended;
            Ok(())
        })
        .await
    }
}

/// One client, which syncs on demand.
#[async_trait]
impl Clients for ScriptedPlatform {
    async fn find_clients(&self) -> Result<FoundClients> {
        let clients = self.client_states(&[], None).await?;
        Ok(FoundClients {
            clients,
            ..FoundClients::default()
        })
    }

    async fn client_states(&self, _: &[Client], _: Option<Timestamp>) -> Result<Vec<Client>> {
        let client = |world: &mut World| Client {
            kind: "ExternalSecret".to_owned(),
            namespace: "shop".to_owned(),
            name: "db".to_owned(),
            ready: 1,
            synced: Some(world.syncs.to_string()),
            ..Client::default()
        };
        Ok(vec![self.read(client).await?])
    }

    async fn sync_client(&self, client: &Client, _: &Armed) -> Result<()> {
        self.act(&format!("sync {client}"), |world| {
            if !MEMBERS.iter().any(|name| world.is_active(name)) {
                world.violation("a client was synced that has no server");
            }
            world.syncs += 1;
            Ok(())
        })
        .await
    }
}

#[async_trait]
impl Backups for ScriptedPlatform {
    async fn snapshot_jobs(&self) -> Result<Vec<String>> {
        Ok(vec![BACKUP_JOB.to_owned()])
    }

    async fn fetch_snapshot(
        &self,
        job: &str,
        _: Duration,
        to: &Path,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<Option<String>> {
        self.act(&format!("read the snapshot of {job}"), |world| {
            if world.created_jobs != [job] {
                world.violation("a snapshot is read that no Job saved");
            }
            let files = world.member(MEMBERS[0]).raft.as_ref().unwrap();
            data_dir::pack(&files.entries, to);
            Ok(Some("/backup/nightly.snap".to_owned()))
        })
        .await
    }
}

#[async_trait]
impl Network for ScriptedPlatform {
    fn has_network(&self) -> bool {
        true
    }

    async fn close_services(&self, _: bool, _: &Armed) -> Result<ClosedServices> {
        let mut result = ClosedServices::default();
        if self.closed_services().await?.is_empty() {
            self.act("close the Service", |world| {
                world.is_closed = true;
                Ok(())
            })
            .await?;
            result.closed.push("openbao".to_owned());
        }
        Ok(result)
    }

    async fn closed_services(&self) -> Result<Vec<String>> {
        self.read(|world| Vec::from_iter(world.is_closed.then(|| "openbao".to_owned())))
            .await
    }

    async fn open_services(&self, _: &[String], _: &Armed) -> Result<()> {
        self.act("open the Service", |world| {
            world.is_closed = false;
            Ok(())
        })
        .await
    }

    async fn closed_ports(&self) -> Result<Vec<String>> {
        let is_closed = self.read(|world| world.ports_opened_by.is_none()).await?;
        Ok(is_closed
            .then(|| "port 8201".to_owned())
            .into_iter()
            .collect())
    }

    async fn open_ports(&self, run: Uuid, _: &Armed) -> Result<Option<String>> {
        self.act("add the policy of the run", |world| {
            Ok(world
                .ports_opened_by
                .replace(run)
                .is_none()
                .then(|| "members".to_owned()))
        })
        .await
    }

    async fn close_ports(&self, run: Uuid, _: &Armed) -> Result<()> {
        self.act("remove the policy of the run", |world| {
            world.tests_network = false;
            world.ports_opened_by.take_if(|it| *it == run);
            Ok(())
        })
        .await
    }

    async fn test_connections(
        &self,
        _: &BTreeMap<String, String>,
        _: &Armed,
    ) -> Result<Vec<String>> {
        self.act("start the test pods", |world| {
            world.tests_network = true;
            Ok(())
        })
        .await?;
        self.act("remove the test pods", |world| {
            world.tests_network = false;
            Ok(MEMBERS.map(|it| format!("node of {it}")).into())
        })
        .await
    }
}

#[async_trait]
impl Jobs for ScriptedPlatform {
    fn has_jobs(&self) -> bool {
        true
    }

    async fn job_state(&self, job: &str, _: Uuid) -> Result<Option<JobState>> {
        self.read(|world| {
            let (made, fails) = *world.jobs.get(job)?;
            Some(if made + JOB_TIME > Instant::now() {
                JobState::Running("1 pods active".to_owned())
            } else if fails {
                JobState::Failed("it failed".to_owned())
            } else {
                JobState::Complete
            })
        })
        .await
    }

    async fn run_job(&self, job: &str, _: Uuid, _: &Armed) -> Result<()> {
        self.act(&format!("run the Job {job}"), |world| {
            if !MEMBERS.iter().any(|name| world.is_active(name)) {
                world.violation("a Job was run that has no server");
            }
            let made = (Instant::now(), world.job_fails);
            if !world.jobs.contains_key(job) {
                world.created_jobs.push(job.to_owned());
                world.jobs.insert(job.to_owned(), made);
            }
            Ok(())
        })
        .await
    }

    async fn remove_job(&self, job: &str, _: Uuid, _: &Armed) -> Result<()> {
        self.act(&format!("remove the Job {job}"), |world| {
            world.jobs.remove(job);
            Ok(())
        })
        .await
    }
}

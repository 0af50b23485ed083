//! Switches the release between storages, by the servers' configuration.

use std::path::Path;

use async_trait::async_trait;
use futures_util::future::join_all;
use rustix::fs::Access;

use super::layout::NodeFiles;
use super::machine::Machine;
use super::own_process::check_ports;
use super::platform::LocalPlatform;
use super::topology::Topology;
use super::{config, process};
use baoctl_core::files::file_error;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_platform::config::{ServerConfig, seal};
use baoctl_platform::standbys::Standbys;
use baoctl_platform::{
    PreviousRelease, RaftSwitch, Release, ReleaseControl, Result, ServerSettings, Servers,
    SwitchPlan,
};

#[async_trait]
impl ReleaseControl for LocalPlatform {
    async fn release(&self) -> Result<Release> {
        let version = self.version().await?.to_owned();
        let topology = self.topology();
        let (applied, first) = (topology.applied(), &topology.members[0]);
        let files = NodeFiles::new(self.work_dir(), &first.name);
        let text = config::member(&topology, first, &files);
        Ok(Release {
            storage: applied.storage,
            replicas: applied.replicas(),
            version,
            revision: topology.revision().to_string(),
            audit: topology.audit.clone(),
            foreign_stanzas: ServerConfig::parse(&text)?.foreign,
            config: String::new(),
        })
    }

    async fn preview_switch(&self, switch: &RaftSwitch) -> Result<SwitchPlan> {
        let version = self.version().await?;
        let before = self.topology().clone();
        let mut after = before.clone();
        after.switch_to_raft(switch, self.reads.get().is_some())?;
        let mut plan = SwitchPlan {
            calls: vec![format!(
                "write {}: storage raft, replicas {}",
                self.work_dir().join("local.json").display(),
                switch.replicas
            )],
            diff: String::new(),
            is_manual: false,
        };
        let existing = before.applied().replicas() as usize;
        let members = after.members.iter().take(switch.replicas as usize);
        for (ordinal, member) in members.enumerate() {
            let (name, files) = (&member.name, self.files(&member.name)?);
            // A new member gets the same configuration, with addresses of its own.
            if ordinal < existing {
                let [old, new] = [&before, &after].map(|it| config::member(it, member, &files));
                let file = format!("nodes/{name}/config.hcl");
                let [now, then] = ["now", "raft"].map(|it| format!("{file} ({it})"));
                plan.diff
                    .push_str(&seal::diff(&old, &new, [&now, &then], 3));
            }
            if ordinal == 0 || process::find(&files)?.is_some() {
                let call = format!("leave {name} as it is until its next restart");
                plan.calls.push(call);
                continue;
            }
            check_ports(member)?;
            check_writable(&files.data())?;
            let file = files.config().display().to_string();
            plan.calls.push(format!("write {file}"));
            plan.calls.push(format!(
                "start {name}: bao server -config={file} (OpenBao {version})"
            ));
        }
        Ok(plan)
    }

    async fn is_switched(&self, switch: &RaftSwitch, _previous: &PreviousRelease) -> Result<bool> {
        let topology = self.topology();
        let applied = topology.applied();
        Ok(applied.storage == StorageKind::Raft
            && applied.replicas() == switch.replicas
            && (applied.forwards_reads || self.reads.get().is_none())
            && applied.is_isolated() == switch.isolated)
    }

    async fn switch_to_raft(
        &self,
        switch: &RaftSwitch,
        _previous: &PreviousRelease,
        _meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        self.change_release(
            |topology| topology.switch_to_raft(switch, self.reads.get().is_some()),
            armed,
        )
        .await
    }

    async fn switch_back(
        &self,
        previous: &PreviousRelease,
        _meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        self.change_release(|topology| topology.switch_back(&previous.revision), armed)
            .await
    }

    fn standbys(&self) -> Option<&dyn Standbys> {
        Some(self)
    }

    fn settings(&self) -> &dyn ServerSettings {
        self
    }

    async fn is_isolated(&self) -> Result<bool> {
        Ok(self.topology().applied().is_isolated())
    }
}

impl LocalPlatform {
    /// Saves a changed topology, then stops surplus members and starts missing followers.
    async fn change_release(
        &self,
        change: impl FnOnce(&mut Topology) -> Result<()> + Send,
        armed: &Armed,
    ) -> Result<()> {
        let topology = {
            let mut topology = self.topology();
            let mut after = topology.clone();
            change(&mut after)?;
            after.save(self.work_dir())?;
            topology.clone_from(&after);
            after
        };
        let replicas = topology.applied().replicas() as usize;
        let (members, surplus) = topology.members.split_at(replicas);
        for member in surplus {
            process::stop(&self.files(&member.name)?).await?;
        }
        let mut starts = Vec::new();
        for member in &members[1..] {
            if process::find(&self.files(&member.name)?)?.is_none() {
                starts.push(self.start_server(&member.name, armed));
            }
        }
        join_all(starts).await.into_iter().collect()
    }
}

/// Refuses a directory that cannot be written, or cannot be created.
fn check_writable(directory: &Path) -> Result<()> {
    let existing = directory
        .ancestors()
        .find(|directory| directory.exists())
        .unwrap_or(directory);
    rustix::fs::access(existing, Access::WRITE_OK | Access::EXEC_OK)
        .map_err(|error| file_error("write to", existing)(error.into()).into())
}

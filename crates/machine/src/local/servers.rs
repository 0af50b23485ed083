//! Starts, stops and observes the servers of a machine.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use duplicate::duplicate_item;
use tokio::time::{Instant, sleep};

use super::config::{self, RaftMember};
use super::layout::{NodeFiles, SCRATCH};
use super::machine::{Machine, Service};
use super::own_process::OwnProcess;
use super::platform::LocalPlatform;
use super::process;
use super::volume::{RAFT, move_raft_aside};
use crate::host::HostPlatform;
use baoctl_bao::{HttpNode, Keys, Node};
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::{SilentMeter, name_wait};
use baoctl_platform::config::change_seals;
use baoctl_platform::scratch::{RESTORED_LINE, ScratchStore};
use baoctl_platform::{
    Instance, Platform, Result, ScratchOptions, ScratchServer, Servers, StartedScratch,
};
use baoctl_storage::barrier::offline::{EntryEdits, StoredCopy};

/// Time for the scratch server to log a restore. A slower one is left to seal itself.
const RESTORE_LIMIT: Duration = Duration::from_secs(5);
/// Lines at the end of its log that cover a restore.
const RESTORE_LINES: usize = 200;

#[duplicate_item(AnyMachine; [LocalPlatform]; [HostPlatform])]
#[async_trait]
impl Servers for AnyMachine {
    fn members(&self) -> Vec<String> {
        self.names()
    }

    fn node(&self, member: &str) -> Result<Arc<dyn Node>> {
        Ok(Arc::new(self.connect(member)?))
    }

    async fn instance(&self, member: &str) -> Result<Option<Instance>> {
        self.service(member)?.instance().await
    }

    fn diagnosis_hint(&self, member: &str) -> String {
        let hint = self.service(member).map(|it| it.log_hint());
        hint.unwrap_or_else(|error| error.to_string())
    }

    fn unseal_hint(&self, member: &str) -> Result<String> {
        let (program, api) = (self.program(), self.address_of(member)?);
        let program = program.display();
        // The address is one of this machine, and the certificate of the packages has no name.
        let trust = if api.starts_with("https:") {
            " -tls-skip-verify"
        } else {
            ""
        };
        Ok(format!(
            "`{program} operator unseal -address={api}{trust}` unseals it"
        ))
    }

    async fn log_tail(&self, member: &str, lines: usize) -> Result<Vec<String>> {
        self.service(member)?.log_tail(lines).await
    }

    async fn stop_server(&self, member: &str, _armed: &Armed) -> Result<()> {
        self.check_is_stopped()?;
        name_wait(format!("{member} to stop"), self.service(member)?.stop()).await
    }

    async fn restart_server(&self, member: &str, _: &Armed) -> Result<()> {
        name_wait(format!("{member} to restart"), self.restart(member)).await
    }

    async fn stop_and_move_raft_aside(
        &self,
        members: &[String],
        label: &str,
        armed: &Armed,
    ) -> Result<()> {
        for member in self.names().iter().skip_while(|it| !members.contains(it)) {
            self.stop_server(member, armed).await?;
        }
        // A supervisor that has started one again must not hold up a rollback.
        for member in members {
            let data = self.files(member)?.data();
            move_raft_aside(&data, label)?;
            if self.needs_fence() {
                super::fence::lock_raft(&data)?;
            }
        }
        Ok(())
    }

    async fn force_restart(&self, member: &str, armed: &Armed) -> Result<bool> {
        let is_killed = self.service(member)?.kill().await?;
        if is_killed {
            self.restart_server(member, armed).await?;
        }
        Ok(is_killed)
    }
}

#[async_trait]
impl ScratchServer for LocalPlatform {
    async fn start_scratch(
        &self,
        options: ScratchOptions<'_>,
        armed: &Armed,
    ) -> Result<StartedScratch> {
        self.discard_scratch(armed).await?;
        self.topology().check_seal()?;
        let mut seal = self.topology().seal.clone();
        if let Some(change) = options.change {
            seal = change_seals(&seal, &seal, change)?;
        }
        start_own_scratch(self, options.store, &seal).await
    }

    async fn scratch_log(&self, lines: usize) -> Result<Vec<String>> {
        self.log_tail(SCRATCH, lines).await
    }

    async fn wake_scratch(&self, _: &Armed) -> Result<bool> {
        let end = Instant::now() + RESTORE_LIMIT;
        let has_data = |log: Vec<String>| log.iter().any(|it| it.contains(RESTORED_LINE));
        while !has_data(self.scratch_log(RESTORE_LINES).await?) {
            if Instant::now() >= end {
                return Ok(false);
            }
            sleep(Duration::from_millis(50)).await;
        }
        self.kill_now(SCRATCH).await?;
        let seal = self.topology().seal.clone();
        start_own_scratch(self, None, &seal).await.map(|_| true)
    }

    async fn discard_scratch(&self, _: &Armed) -> Result<()> {
        discard_own_scratch(self).await
    }

    async fn protect_copy(&self, snapshot: &Path, keys: &Keys) -> Result<EntryEdits> {
        let copy = StoredCopy::Snapshot(snapshot.to_owned());
        self.prepare_copy(copy, keys, &SilentMeter).await
    }
}

/// Starts the scratch server as a process with a configuration of its own.
pub(crate) async fn start_own_scratch(
    machine: &impl Machine,
    store: Option<ScratchStore<'_>>,
    seal: &str,
) -> Result<StartedScratch> {
    let files = NodeFiles::new(machine.directory(), SCRATCH);
    let member = machine.scratch()?;
    let mut store_seconds = 0.0;
    if let Some(store) = store {
        files::create_private_directory(&files.data())?;
        let voter = RaftMember::new(&member, None).into();
        store_seconds = store.write(voter, &files.data().join(RAFT[0])).await?;
    }
    let api = HttpNode::new(SCRATCH, &member.api())?;
    let server = OwnProcess {
        program: machine.program(),
        config: Ok(config::scratch(&member, &files) + seal),
        member,
        files,
    };
    server.start().await?;
    server.await_api(&api).await?;
    Ok(StartedScratch::new(Arc::new(api), store_seconds))
}

/// Stops that process, and removes the directory of the scratch server.
pub(crate) async fn discard_own_scratch(machine: &impl Machine) -> Result<()> {
    let files = NodeFiles::new(machine.directory(), SCRATCH);
    process::stop(&files).await?;
    Ok(files::remove_directory(files.directory())?)
}

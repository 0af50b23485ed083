//! Starts, stops and observes the servers of a machine.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;

use super::config::{self, RaftMember};
use super::layout::{NodeFiles, SCRATCH};
use super::machine::{Machine, Service};
use super::own_process::OwnProcess;
use super::platform::LocalPlatform;
use super::process;
use super::relay::blocking;
use super::volume::{RAFT, move_raft_aside};
use crate::bao::{HttpNode, Keys, Node};
use crate::files;
use crate::journal::Armed;
use crate::model::SilentMeter;
use crate::platform::{Instance, Result, ScratchServer, Servers};
use crate::storage::barrier::offline::{EntryEdits, StoredCopy};
use crate::storage::write_store;

#[async_trait]
impl<T: Machine> Servers for T {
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
        Ok(format!(
            "`{program} operator unseal -address={api}` unseals it"
        ))
    }

    async fn log_tail(&self, member: &str, lines: usize) -> Result<Vec<String>> {
        self.service(member)?.log_tail(lines).await
    }

    async fn stop_server(&self, member: &str, _armed: &Armed) -> Result<()> {
        self.service(member)?.stop().await
    }

    async fn restart_server(&self, member: &str, armed: &Armed) -> Result<()> {
        self.stop_server(member, armed).await?;
        self.start(member).await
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
        let move_files = |it: &String| move_raft_aside(&self.files(it)?.data(), label);
        members.iter().try_for_each(move_files)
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
    async fn start_scratch(&self, _: Option<&str>, armed: &Armed) -> Result<Arc<dyn Node>> {
        self.discard_scratch(armed).await?;
        self.start_own_scratch().await
    }

    async fn start_scratch_on(
        &self,
        snapshot: &Path,
        _: Option<&str>,
        armed: &Armed,
    ) -> Result<(Arc<dyn Node>, f64)> {
        self.discard_scratch(armed).await?;
        self.start_own_scratch_on(snapshot).await
    }

    async fn start_scratch_with_seal(
        &self,
        snapshot: &Path,
        version: Option<&str>,
        _: bool,
        armed: &Armed,
    ) -> Result<(Arc<dyn Node>, f64)> {
        self.start_scratch_on(snapshot, version, armed).await
    }

    async fn scratch_log(&self, lines: usize) -> Result<Vec<String>> {
        self.log_tail(SCRATCH, lines).await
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
pub(super) async fn start_own_scratch(machine: &impl Machine, seal: &str) -> Result<Arc<dyn Node>> {
    let files = NodeFiles::new(machine.directory(), SCRATCH);
    let member = machine.scratch()?;
    let api = HttpNode::new(SCRATCH, &member.api())?;
    let server = OwnProcess {
        program: machine.program(),
        config: config::scratch(&member, &files) + seal,
        member,
        files,
    };
    server.start().await?;
    server.await_api(&api).await?;
    Ok(Arc::new(api))
}

/// Starts that process on a store of a snapshot. Also returns the seconds of writing it.
pub(super) async fn start_own_scratch_on(
    machine: &impl Machine,
    snapshot: &Path,
    seal: &str,
) -> Result<(Arc<dyn Node>, f64)> {
    let (data, began) = (
        NodeFiles::new(machine.directory(), SCRATCH).data(),
        Instant::now(),
    );
    files::create_private_directory(&data)?;
    let (snapshot, voter) = (
        snapshot.to_owned(),
        RaftMember::new(&machine.scratch()?, None).into(),
    );
    blocking(&SilentMeter, move |_| {
        Ok(write_store(&snapshot, &voter, &data.join(RAFT[0]))?)
    })
    .await?;
    let seconds = began.elapsed().as_secs_f64();
    Ok((start_own_scratch(machine, seal).await?, seconds))
}

/// Stops that process, and removes the directory of the scratch server.
pub(super) async fn discard_own_scratch(machine: &impl Machine) -> Result<()> {
    let files = NodeFiles::new(machine.directory(), SCRATCH);
    process::stop(&files).await?;
    Ok(files::remove_directory(files.directory())?)
}

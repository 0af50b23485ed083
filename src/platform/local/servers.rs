//! Starts, stops and observes the servers of a machine.

use std::sync::Arc;

use async_trait::async_trait;

use super::config;
use super::layout::{NodeFiles, SCRATCH};
use super::machine::{Machine, Service, await_api};
use super::own_process::OwnProcess;
use super::process;
use crate::bao::{HttpNode, Node};
use crate::files;
use crate::journal::Armed;
use crate::platform::{Instance, Result, ScratchServer, Servers};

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
        let service = self.service(member)?;
        service.start().await?;
        // The server may have another address than the one before it.
        await_api(service.as_ref(), &self.connect(member)?).await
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
impl<T: Machine> ScratchServer for T {
    async fn start_scratch(&self, _: Option<&str>, armed: &Armed) -> Result<Arc<dyn Node>> {
        self.discard_scratch(armed).await?;
        let files = NodeFiles::new(self.directory(), SCRATCH);
        let member = self.scratch()?;
        let api = HttpNode::new(SCRATCH, &member.api())?;
        let server = OwnProcess {
            program: self.program(),
            config: config::scratch(&member, &files),
            member,
            files,
        };
        server.start().await?;
        await_api(&server, &api).await?;
        Ok(Arc::new(api))
    }

    async fn discard_scratch(&self, _armed: &Armed) -> Result<()> {
        let files = NodeFiles::new(self.directory(), SCRATCH);
        process::stop(&files).await?;
        Ok(files::remove_directory(files.directory())?)
    }
}

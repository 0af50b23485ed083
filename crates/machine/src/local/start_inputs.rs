//! The next start of a local server.

use std::process::Command;

use async_trait::async_trait;

use super::machine::Machine;
use super::platform::LocalPlatform;
use super::{config, process};
use baoctl_core::files::read_if_exists;
use baoctl_core::program;
use baoctl_platform::config::hcl::Object;
use baoctl_platform::start_inputs::{StartInputs, StorePlace, find_open_store};
use baoctl_platform::{Result, refused};

#[async_trait]
impl StartInputs for LocalPlatform {
    async fn run_as_server(&self, member: &str, script: &str, paths: &[String]) -> Result<String> {
        let mut command = Command::new("sh");
        command.args(["-c", script, "sh"]).args(paths);
        command.current_dir(self.files(member)?.directory());
        program::run(&mut command, &[]).map_err(|error| refused!("`sh` failed: {error}"))
    }

    /// baoctl writes the file again at each start. A start by hand has the listeners that were added to it.
    async fn read_next_config(&self, member: &str) -> Result<Object> {
        let (files, topology) = (self.files(member)?, self.topology().clone());
        let mut next = Object::parse(&config::member(&topology, topology.server(member)?, &files))?;
        let written = read_if_exists(&files.config())?.unwrap_or_default();
        let written = String::from_utf8_lossy(&written);
        for listener in Object::parse(&written)?.blocks(&["listener"]) {
            next.extend(Object::parse(&written[listener.span.clone()])?);
        }
        Ok(next)
    }

    async fn locate_store(&self, member: &str) -> Result<StorePlace> {
        let files = self.files(member)?;
        let running = process::find(&files)?.ok_or_else(|| refused!("{member} does not run"))?;
        let next = files.data().display().to_string();
        let open = find_open_store(self, member, &next, Some(running.pid)).await?;
        Ok(StorePlace { open, next })
    }
}

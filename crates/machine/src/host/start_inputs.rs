//! The store and the files of the next start of this machine's server.

use std::path::{Path, PathBuf};

use async_trait::async_trait;

use super::installation::Runner;
use super::next_start::{read_named, run_as_server};
use super::platform::HostPlatform;
use super::process::RunningServer;
use super::program::blocking;
use super::text_files::read_short_file;
use baoctl_platform::Result;
use baoctl_platform::config::hcl::Object;
use baoctl_platform::start_inputs::{
    OpenStore, StartInputs, StorePlace, find_open_store, find_unreadable,
};

impl HostPlatform {
    /// Returns the directory of the running server's store, if its configuration names another one.
    pub(super) async fn locate_other_store(&self, member: &str) -> Option<PathBuf> {
        match self.locate_store(member).await.ok()?.open {
            OpenStore::Elsewhere(directory) => self.installation.locate_data(&directory?).ok(),
            OpenStore::Configured | OpenStore::Removed => None,
        }
    }
}

#[async_trait]
impl StartInputs for HostPlatform {
    async fn run_as_server(&self, _: &str, script: &str, paths: &[String]) -> Result<String> {
        let (script, paths) = (script.to_owned(), paths.to_vec());
        let installation = self.installation.clone();
        blocking(move || run_as_server(&installation, &script, &paths)).await
    }

    async fn read_next_config(&self, _: &str) -> Result<Object> {
        self.configuration()?.merge_all()
    }

    async fn locate_store(&self, member: &str) -> Result<StorePlace> {
        let next = self.configuration()?.parsed.path;
        let process = match &self.installation.runner {
            Runner::Unit(unit) => RunningServer::find_id(unit.read_main()?),
            Runner::Container(_) => None,
            // Any server that this process sees may be another one.
            Runner::Offline(_) => {
                let open = OpenStore::Configured;
                return Ok(StorePlace { open, next });
            }
        };
        let open = find_open_store(self, member, &next, process).await?;
        Ok(StorePlace { open, next })
    }

    /// A unit may fetch a file before each start, and remove it afterwards.
    async fn find_missing(&self, member: &str, files: Vec<String>) -> Result<Vec<String>> {
        let mut missing = match find_unreadable(self, member, &files).await {
            // Its image may have no shell. A file that is not mounted comes with that image.
            Err(_) if matches!(self.installation.runner, Runner::Container(_)) => {
                let locate = |it: &String| self.installation.locate(Path::new(it));
                let is_gone = |it: &String| locate(it).is_ok_and(|it| !it.exists());
                files.into_iter().filter(is_gone).collect()
            }
            missing => missing?,
        };
        if let Runner::Unit(unit) = &self.installation.runner
            && !missing.is_empty()
        {
            // The configuration names each file too.
            let configuration = self.configuration()?.texts();
            let mut scripts = read_named(&unit.show("ExecStartPre,ExecStart")?, read_short_file);
            scripts.retain(|it| !configuration.contains_key(Path::new(&it.0)));
            missing.retain(|file| !scripts.iter().any(|it| it.1.contains(file)));
        }
        Ok(missing)
    }
}

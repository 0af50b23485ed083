//! What platforms share whose servers run on this machine: all roles but the release.

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use tokio::time::Instant;

use super::config::RaftMember;
use super::data_dir;
use super::layout::NodeFiles;
use super::topology::Member;
use baoctl_bao::{HttpNode, Node};
use baoctl_core::model::Meter;
use baoctl_platform::external::StorageTask;
use baoctl_platform::stores::offline::OfflineVolume;
use baoctl_platform::{Error, Instance, Result, Servers, SourceDirectory, Volumes};

/// Time for a started server until its API answers.
const START_TIMEOUT: Duration = Duration::from_mins(5);
/// Log lines in an error.
const ERROR_LINES: usize = 15;

/// A platform whose servers run on this machine, with their files within reach.
///
/// `Servers`, `Volumes`, `Stores` and `Secrets` follow from it. Rust allows no blanket
/// implementation of the traits of another crate, so `duplicate_item` writes one per platform.
#[async_trait]
pub(crate) trait Machine: Servers + Volumes + Sized {
    /// Returns the members' names. The first is the source.
    fn names(&self) -> Vec<String>;
    /// Returns the absolute directory with the platform's own files.
    fn directory(&self) -> &Path;
    /// Returns the program of the servers.
    fn program(&self) -> PathBuf;
    /// Returns the files of a member or of the scratch server, and refuses other names.
    fn files(&self, server: &str) -> Result<NodeFiles>;
    /// Returns the address of a member's API.
    fn address_of(&self, member: &str) -> Result<String>;
    /// Returns a client for a member's API.
    fn connect(&self, member: &str) -> Result<HttpNode> {
        Ok(HttpNode::new(member, &self.address_of(member)?)?)
    }
    /// Returns what runs a member's server.
    fn service(&self, member: &str) -> Result<Box<dyn Service>>;
    /// Returns the ports of the scratch server.
    fn scratch(&self) -> Result<Member>;
    /// Returns the identity of a member in its Raft files.
    fn raft_member(&self, member: &str) -> Result<RaftMember>;

    /// Stops a member's server, starts it, and waits until its API answers.
    async fn restart(&self, member: &str) -> Result<()>;
    /// Returns a file with the owner and the label that new files of a member's server need.
    fn owner_model(&self, member: &str) -> Result<PathBuf> {
        Ok(self.files(member)?.data())
    }
    /// True if a server that baoctl cannot stop may still run on the source's data.
    fn needs_fence(&self) -> bool {
        false
    }
    /// Returns the volume of such a server.
    fn offline_volume(&self) -> Option<&dyn OfflineVolume> {
        None
    }
    /// Writes a switch of the configuration that has waited for the Raft store.
    fn finish_switch(&self) -> Result<()> {
        Ok(())
    }
    /// True if the source keeps its data in a `pebbledb` store.
    fn is_on_pebbledb(&self) -> Result<bool>;
    /// True if the next server starts on such a store.
    fn is_configured_for_pebbledb(&self) -> Result<bool>;
    /// Returns the choice of a data directory as the source, in place of that store.
    fn chosen_source(&self) -> &SourceDirectory;
    /// Returns the directory on a member's volume with the files of the source.
    fn locate_source(&self, member: &str) -> Result<PathBuf> {
        Ok(self
            .chosen_source()
            .get()
            .unwrap_or(self.files(member)?.file_data()))
    }
    /// Returns the directory that gets a copy of the source's external storage, if it has one.
    fn find_external_copy(&self) -> Result<Option<PathBuf>> {
        Ok(None)
    }
    /// Returns the directory with a member's data as files of `storage "file"`.
    async fn data_dir(&self, member: &str, meter: &dyn Meter) -> Result<PathBuf> {
        let node = self.files(member)?;
        if let Some(directory) = self.chosen_source().get() {
            return Ok(directory);
        } else if self.is_on_pebbledb()? {
            return super::pebbledb::convert_store(&self.program(), &node, meter).await;
        }
        Ok(self.find_external_copy()?.unwrap_or(node.file_data()))
    }
    /// Works on the source's external storage. Returns false if it has none.
    async fn run_on_storage(&self, _: StorageTask) -> Result<bool> {
        Ok(false)
    }
    /// Returns the file of an entry.
    fn entry_file(&self, member: &str, key: &str) -> Result<PathBuf> {
        if self.is_on_pebbledb()? && self.chosen_source().get().is_none() {
            return super::pebbledb::entry_file(&self.files(member)?, key);
        }
        data_dir::entry_file(&self.locate_source(member)?, key)
    }
}

/// Runs one server: as a process of its own, a systemd unit or a container.
#[async_trait]
pub(crate) trait Service: Send + Sync {
    /// Returns the running server; `None` if it does not run.
    async fn instance(&self) -> Result<Option<Instance>>;
    /// Starts a server that does not run. Its API may answer later.
    async fn start(&self) -> Result<()>;
    /// Stops the server and waits until it is gone.
    async fn stop(&self) -> Result<()>;
    /// Kills the server and waits until it is gone; `false` if that is not possible.
    async fn kill(&self) -> Result<bool> {
        Ok(false)
    }
    /// Returns the last `lines` lines of its log.
    async fn log_tail(&self, lines: usize) -> Result<Vec<String>>;
    /// Says where its log is.
    fn log_hint(&self) -> String;

    /// Waits until a started server's API answers or the server has ended.
    async fn await_api(&self, api: &HttpNode) -> Result<()> {
        let deadline = Instant::now() + START_TIMEOUT;
        let mut first = None;
        while api.seal_status().await.is_err_and(|it| !it.is_other_seal()) {
            let now = self.instance().await?;
            // One that is started again at once may run whenever it is observed.
            let why = if now.is_none() || *first.get_or_insert_with(|| now.clone()) != now {
                "the process ended".to_owned()
            } else if Instant::now() >= deadline {
                let seconds = START_TIMEOUT.as_secs();
                format!("its API does not answer after {seconds} s")
            } else {
                tokio::time::sleep(Duration::from_millis(20)).await;
                continue;
            };
            return Err(Error::DidNotStart {
                member: api.name().to_owned(),
                why,
                log: self.log_tail(ERROR_LINES).await.unwrap_or_default(),
            });
        }
        Ok(())
    }
}

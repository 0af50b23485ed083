//! The standbys among the servers of this machine.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use async_trait::async_trait;

use super::config;
use super::layout::NodeFiles;
use super::machine::Machine;
use super::platform::LocalPlatform;
use super::volume::RAFT;
use baoctl_core::model::Meter;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::live_store::{LocalStore, save_entries};
use baoctl_platform::standbys::{ConsistentReads, Standbys};
use baoctl_platform::{Result, refused};
use baoctl_storage::raft_store;

/// See [`Standbys::save_running_store`].
pub(crate) async fn save_running_store(store: PathBuf, to: &Path) -> Result<()> {
    let to = to.to_owned();
    let saved =
        baoctl_core::model::spawn_blocking(move || raft_store::save_running_store(&store, &to));
    let saved = saved.await.map_err(|error| refused!("{error}"))??;
    saved
        .map(drop)
        .ok_or_else(|| refused!("the server wrote during each copy"))
}

#[async_trait]
impl Standbys for LocalPlatform {
    fn wanted_reads(&self) -> &OnceLock<ConsistentReads> {
        &self.reads
    }

    async fn forwards_reads(&self) -> Result<bool> {
        let topology = self.topology();
        let first = &topology.members[0];
        let files = NodeFiles::new(self.work_dir(), &first.name);
        Ok(ServerConfig::parse(&config::member(&topology, first, &files))?.forwards_reads)
    }

    async fn save_running_store(&self, member: &str, to: &Path, _: &dyn Meter) -> Result<()> {
        save_running_store(self.files(member)?.data().join(RAFT[0]), to).await
    }

    async fn save_live_entries(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        let store = LocalStore(self.files(member)?.data().join(RAFT[0]));
        save_entries(&store, to, meter).await
    }
}

//! The server of this machine as a standby.

use std::path::Path;
use std::sync::OnceLock;

use async_trait::async_trait;

use super::configuration::Configuration;
use super::platform::HostPlatform;
use crate::local::standbys::save_running_store;
use baoctl_core::model::{Meter, StorageKind};
use baoctl_platform::config::{DISABLE_STANDBY_READS, disable_standby_reads};
use baoctl_platform::live_store::{LocalStore, save_entries};
use baoctl_platform::standbys::{ConsistentReads, STANDBY_READS, Standbys};
use baoctl_platform::{RaftSwitch, Repairs, Result, ensure};

impl HostPlatform {
    /// Returns the text of the file on Raft, with the reads that the run wants.
    pub(super) fn switch_text(
        &self,
        config: &Configuration,
        switch: &RaftSwitch,
    ) -> Result<String> {
        let text = config.on_raft(switch, &self.installation)?;
        if self.reads.get().is_none() || config.parsed.forwards_reads {
            return Ok(text);
        }
        ensure!(
            config.parsed.storage != StorageKind::Raft.name(),
            "{} is on Raft already, so baoctl does not change it: add `{DISABLE_STANDBY_READS} = true`, so that \
             clients read their own writes, or give that up with --{STANDBY_READS}",
            config.file.display()
        );
        disable_standby_reads(&text)
    }
}

#[async_trait]
impl Standbys for HostPlatform {
    fn wanted_reads(&self) -> &OnceLock<ConsistentReads> {
        &self.reads
    }

    async fn forwards_reads(&self) -> Result<bool> {
        Ok(self.configuration()?.parsed.forwards_reads)
    }

    fn merges_configurations(&self) -> bool {
        let installation = &self.installation;
        let is_file = |path: &Path| installation.locate(path).is_ok_and(|it| it.is_file());
        !matches!(&installation.setup.process.config()[..], [only] if is_file(only))
    }

    async fn save_running_store(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        save_running_store(
            self.fetch_raft_files(member, to, meter)
                .await?
                .store
                .clone(),
            to,
        )
        .await
    }

    async fn save_live_entries(&self, member: &str, to: &Path, meter: &dyn Meter) -> Result<()> {
        let files = self.fetch_raft_files(member, to, meter).await?;
        save_entries(&LocalStore(files.store.clone()), to, meter).await
    }
}

//! Reads standbys that give no snapshot: before OpenBao 2.5, and with `disable_standby_reads`.

use std::path::Path;

use secrecy::SecretString;

use super::{Context, Result, bail};
use baoctl_bao::Node;
use baoctl_core::files::file_error;
use baoctl_core::model::RemoteCaller;
use baoctl_platform::standbys::{Standbys, forwards_reads, predates_standby_reads};

const LOG_LINES: usize = 500;

fn explain_read(member: &str, saved: baoctl_platform::Result<()>) -> Result<()> {
    match saved {
        Err(error) if !error.is_transient() => {
            bail!("{member} gives no snapshot, and its store cannot be read: {error}")
        }
        saved => Ok(saved?),
    }
}

impl Context {
    /// True if the run makes several members, or if `--host` names machines that join after it.
    pub(crate) fn gets_standbys(&self) -> bool {
        self.replicas > 1 || RemoteCaller::find().is_some_and(|it| it.machines.len() > 1)
    }

    /// True unless configuration, version or log say that a member answers no reads as a standby.
    pub async fn has_standby_reads(&self, member: &str) -> Result<bool> {
        if forwards_reads(self.platform.as_ref()).await? {
            return Ok(false);
        }
        let version = self.node(member)?.seal_status().await?.version;
        let log = self.read_log(member, LOG_LINES).await;
        let has_line = |words| log.iter().any(|line| line.contains(words));
        let is_off =
            has_line("entering standby mode") && !has_line("enabling horizontal scalability");
        Ok(!predates_standby_reads(&version) && !is_off)
    }

    /// Saves the entries of a running member for a check or a comparison, however busy it is.
    ///
    /// The file has the form of a snapshot. Its entries may be of different moments, so it is no backup.
    pub async fn save_live_entries(&self, member: &str, to: &Path) -> Result<()> {
        let saved = self
            .start_reading(member)?
            .save_live_entries(member, to, self.meter.as_ref());
        explain_read(member, saved.await)
    }

    /// Saves one state of a running member's store as a snapshot without sealed checksums.
    pub async fn save_running_store(&self, member: &str, to: &Path) -> Result<()> {
        let saved = self
            .start_reading(member)?
            .save_running_store(member, to, self.meter.as_ref());
        explain_read(member, saved.await)
    }

    fn start_reading(&self, member: &str) -> Result<&dyn Standbys> {
        let Some(standbys) = self.platform.standbys() else {
            bail!("{member} gives no snapshot");
        };
        self.meter.waiting(&format!("the store of {member}"));
        Ok(standbys)
    }

    /// Saves the data of an unsealed member. Without a token that it takes, that is a copy of its store.
    pub async fn save_served_data(&self, member: &str, to: &Path) -> Result<()> {
        let (node, keys) = (self.node(member)?, self.find_source_keys().await?);
        if keys.has_token() {
            match node
                .save_snapshot(&keys.token, to, self.meter.as_ref())
                .await
            {
                Err(baoctl_bao::Error::Redirected { .. }) => {}
                Err(error) if error.status() == Some(403) => {}
                saved => return Ok(saved.map(drop)?),
            }
        }
        self.save_running_store(member, to).await
    }

    /// Saves a snapshot of the cluster, and returns its length.
    ///
    /// Where the leader is on another machine, the store of this one's standby takes its place.
    pub async fn save_cluster(
        &self,
        node: &dyn Node,
        token: &SecretString,
        to: &Path,
    ) -> Result<u64> {
        match node.save_snapshot(token, to, self.meter.as_ref()).await {
            Err(baoctl_bao::Error::Redirected { .. })
                if self.platform.members() == [node.name()] =>
            {
                self.save_running_store(node.name(), to).await?;
                Ok(to.metadata().map_err(file_error("examine", to))?.len())
            }
            saved => Ok(saved?),
        }
    }
}

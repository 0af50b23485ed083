//! Reads standbys that give no snapshot: before OpenBao 2.5, and with `disable_standby_reads`.

use std::path::Path;

use secrecy::SecretString;

use super::{Context, Result, bail};
use baoctl_bao::Node;
use baoctl_core::files::file_error;
use baoctl_platform::standbys::{forwards_reads, predates_standby_reads};

const LOG_LINES: usize = 500;

impl Context {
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
        let Some(repairs) = self.platform.repairs() else {
            return self.save_running_store(member, to).await;
        };
        self.meter.waiting(&format!("the store of {member}"));
        match repairs
            .save_live_entries(member, to, self.meter.as_ref())
            .await
        {
            Err(error) if !error.is_transient() => {
                bail!("cannot read the store of {member}: {error}")
            }
            saved => Ok(saved?),
        }
    }

    /// Saves one state of a running member's store as a snapshot without sealed checksums.
    pub async fn save_running_store(&self, member: &str, to: &Path) -> Result<()> {
        self.copy_store(member, to, "as a standby").await
    }

    async fn copy_store(&self, member: &str, to: &Path, cause: &str) -> Result<()> {
        let why = format!("{member} gives no snapshot {cause}");
        let Some(standbys) = self.platform.standbys() else {
            bail!("{why}");
        };
        self.meter.waiting(&format!("the store of {member}"));
        match standbys
            .save_running_store(member, to, self.meter.as_ref())
            .await
        {
            Err(error) if !error.is_transient() => {
                bail!("{why}, and the copy of its store failed: {error}")
            }
            saved => Ok(saved?),
        }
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
        self.copy_store(member, to, "without a token").await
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

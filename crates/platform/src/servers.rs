//! The members' servers.

use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::{Result, Volumes};
use baoctl_bao::Node;
use baoctl_core::journal::Armed;

/// One run of a member's server. It changes with every restart.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instance {
    /// UID of the pod, or process id with start time.
    pub id: String,
    /// Restarts inside the same pod; always 0 for processes.
    pub restarts: u32,
}

/// Observes, stops and starts the members' servers.
///
/// Every method may be called again after a crash: stopping a stopped server succeeds.
#[async_trait]
pub trait Servers: Volumes {
    /// Returns the members in ordinal order. The first is the source; all of them become voters.
    fn members(&self) -> Vec<String>;
    /// Returns a client for the member's API.
    fn node(&self, member: &str) -> Result<Arc<dyn Node>>;
    /// Returns the member's running server; `None` if it does not run.
    async fn instance(&self, member: &str) -> Result<Option<Instance>>;
    /// Says where to see why the member's server does not run.
    fn diagnosis_hint(&self, member: &str) -> String;
    /// Says how to unseal the member's server by hand.
    fn unseal_hint(&self, member: &str) -> Result<String>;
    /// Returns the last `lines` lines of the member's log.
    async fn log_tail(&self, member: &str, lines: usize) -> Result<Vec<String>>;

    /// Stops the member's server and waits until it is gone.
    ///
    /// It stays stopped until it is restarted or the release is changed. Members after it may have
    /// to stop too.
    async fn stop_server(&self, member: &str, armed: &Armed) -> Result<()>;
    /// Restarts the member's server with the release's configuration; returns when its API answers.
    async fn restart_server(&self, member: &str, armed: &Armed) -> Result<()>;
    /// Kills the member's server and starts it again on the same data.
    ///
    /// Returns `false`, with nothing done, where that is no faster than an orderly shutdown.
    async fn force_restart(&self, member: &str, armed: &Armed) -> Result<bool>;
    /// Starts a server that is down. It never ends one that has started meanwhile: a follower that is
    /// killed while it joins does not recover.
    async fn start_server(&self, member: &str, armed: &Armed) -> Result<()> {
        match self.instance(member).await? {
            Some(_) => Ok(()),
            None => self.restart_server(member, armed).await,
        }
    }
    /// Stops these members and those with higher ordinals, then moves these members' Raft files
    /// aside.
    ///
    /// They stay stopped until they are restarted.
    async fn stop_and_move_raft_aside(
        &self,
        members: &[String],
        label: &str,
        armed: &Armed,
    ) -> Result<()> {
        let all = self.members().into_iter();
        for member in all.skip_while(|it| !members.contains(it)) {
            self.stop_server(&member, armed).await?;
        }
        for member in members {
            self.move_raft_aside(member, label, armed).await?;
        }
        Ok(())
    }
    /// Moves the member's Raft files aside and starts its server without them.
    async fn restart_empty(&self, member: &str, label: &str, armed: &Armed) -> Result<()> {
        self.stop_server(member, armed).await?;
        self.move_raft_aside(member, label, armed).await?;
        self.restart_server(member, armed).await
    }

    /// True if a controller starts the followers; if not, the switch to Raft does.
    fn has_controller(&self) -> bool {
        false
    }
    /// True if each member starts only after the one before it is unsealed.
    async fn has_ordered_start(&self) -> Result<bool> {
        Ok(false)
    }
    /// Binds a follower's volumes and pulls its image on the node where it will run; returns the
    /// node.
    ///
    /// `None` if the node cannot be known beforehand. A helper pod reserves that node until the
    /// follower's volume is used.
    async fn prepare_follower(&self, _member: &str, _: &Armed) -> Result<Option<String>> {
        Ok(None)
    }
}

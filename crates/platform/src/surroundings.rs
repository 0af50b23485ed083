//! The objects around a cluster on Raft that keep it alive over time.

use async_trait::async_trait;

use super::Result;
use baoctl_core::model::Finding;

/// The nodes, backups, reconcilers and unsealers of a release. Each method only reads.
#[async_trait]
pub trait Surroundings: Send + Sync {
    /// Checks the objects around a cluster. `land` and `schedule` are commands for the hints.
    async fn inspect_health(&self, land: &str, schedule: &str) -> Result<Vec<Finding>>;
    /// Warns of each Job that would make a second cluster of a member that has lost its volume.
    async fn inspect_initializers(&self) -> Vec<Finding>;
    /// Names what gives the shares to a member that restarts.
    async fn find_unsealer(&self) -> Result<Option<String>>;
}

//! What a cluster keeps for the rollback of a run, and after it.

use async_trait::async_trait;
use uuid::Uuid;

use super::Result;
use baoctl_core::journal::Armed;

/// Keeps the revisions that a rollback needs, and the addresses that clients need afterwards.
///
/// Each `revision` is that of the release before the run.
#[async_trait]
pub trait RollbackKeeper: Send + Sync {
    /// True if another tool has the revisions, and removes old ones.
    fn prunes_revisions(&self) -> bool;
    /// Copies the revisions that the rollback of a run needs.
    async fn keep_revisions(&self, revision: &str, run: Uuid, armed: &Armed) -> Result<()>;
    /// Refuses a revision that is gone.
    async fn check_revision(&self, revision: &str) -> Result<()>;
    /// Says what a switch back does to the values that have changed since the run, if any have.
    async fn describe_later_values(&self, revision: &str) -> Result<Option<String>>;
    /// Lets the Services of leader and standbys lead to a server without Raft. Returns their names.
    ///
    /// Unless the cluster `has_served`, it takes only those that an earlier rollback has kept.
    async fn keep_services(
        &self,
        has_served: bool,
        run: Uuid,
        armed: &Armed,
    ) -> Result<Vec<String>>;
    /// Removes all that is kept for a run, and returns the calls. Without `armed` it only lists them.
    async fn remove_kept(&self, run: Uuid, armed: Option<&Armed>) -> Result<Vec<String>>;
}

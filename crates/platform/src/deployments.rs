//! The deployments of a release by the operator's own tools, after a run has changed it.

use std::path::Path;

use async_trait::async_trait;

use super::Result;
use baoctl_core::journal::Armed;

/// Keeps the next deployment from undoing a run.
#[async_trait]
pub trait Deployments: Send + Sync {
    /// Lets the platform refuse a change to another storage, or to fewer members than the quorum.
    ///
    /// It fails unless such a change was tried and refused. A return of the release lifts the guard.
    async fn place_guard(&self, armed: &Armed) -> Result<()>;
    /// True if the operator's tool deploys the release with values.
    fn has_values(&self) -> bool;
    /// Writes the values that runs have changed since that tool last did. Returns the line that deploys them.
    ///
    /// `None` if they have changed none.
    async fn save_values(&self, file: &Path, armed: &Armed) -> Result<Option<String>>;
}

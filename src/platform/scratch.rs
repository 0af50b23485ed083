//! The scratch server of a trial restore.

use std::sync::Arc;

use async_trait::async_trait;

use super::Result;
use crate::bao::Node;
use crate::journal::Armed;

/// Starts and removes the scratch server.
#[async_trait]
pub trait ScratchServer: Send + Sync {
    /// Starts an empty Raft server beside the release, out of reach of its clients.
    ///
    /// It has `raw_storage_endpoint` and the unauthenticated `sys/generate-root`. A leftover one is
    /// discarded first. `version` is that of [`super::RaftSwitch::version`].
    async fn start_scratch(&self, version: Option<&str>, armed: &Armed) -> Result<Arc<dyn Node>>;
    /// Removes the scratch server with its data.
    async fn discard_scratch(&self, armed: &Armed) -> Result<()>;
    /// Estimates two delays in seconds, from how long the scratch server took to start.
    ///
    /// The first is between the end of a server and the start of the next; the second is what `bao
    /// operator migrate` takes beside its own work.
    fn estimate_overhead(&self, _start: f64) -> (f64, f64) {
        (0.0, 0.0)
    }
}

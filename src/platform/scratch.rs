//! What is tried and measured before the outage: the scratch server, and the target itself.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::volumes::NO_WRITTEN_STORE;
use super::{Error, RaftSwitch, Result, ServerChange};
use crate::bao::{Keys, Node};
use crate::journal::Armed;
use crate::model::Meter;
use crate::storage::barrier::offline::EntryEdits;
use crate::storage::{StoreVoter, write_store};

/// The result of a trial of the members as the switch will make them.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TriedTarget {
    /// What ran.
    pub(crate) summary: String,
    /// What was not tried.
    pub(crate) warnings: Vec<String>,
    /// The `leader_tls_servername` of the join.
    pub(crate) server_name: Option<String>,
}

/// The scratch server to start. The default is an empty one.
#[derive(Clone, Copy, Default)]
pub(crate) struct ScratchOptions<'a> {
    /// The snapshot of which its store is written.
    pub snapshot: Option<&'a Path>,
    /// The version of [`RaftSwitch::version`].
    pub version: Option<&'a str>,
    /// Starts it as a member on Raft would start after this change.
    pub change: Option<&'a ServerChange>,
    /// Gives it the seal of the members, and all that they have to reach it.
    pub needs_seal: bool,
    /// True if that seal is known to need the network.
    pub is_remote: bool,
}

/// A scratch server that answers.
pub(crate) struct StartedScratch {
    pub node: Arc<dyn Node>,
    /// The time that it took to write its store and to put that in place.
    pub store_seconds: f64,
}

/// Writes the store of a scratch server, and returns the seconds that it took.
pub(super) async fn write_scratch_store(
    snapshot: &Path,
    voter: StoreVoter,
    to: &Path,
) -> Result<f64> {
    let (from, to, began) = (snapshot.to_owned(), to.to_owned(), Instant::now());
    let written = tokio::task::spawn_blocking(move || write_store(&from, &voter, &to)).await;
    written.map_err(|error| Error::Refused(format!("a background task failed: {error}")))??;
    Ok(began.elapsed().as_secs_f64())
}

/// Starts and removes the scratch server.
#[async_trait]
pub trait ScratchServer: Send + Sync {
    /// Starts an empty Raft server beside the release, out of reach of its clients.
    ///
    /// It has `raw_storage_endpoint` and the unauthenticated `sys/generate-root`. A leftover one is
    /// discarded first. `version` is that of [`super::RaftSwitch::version`].
    async fn start_scratch(&self, version: Option<&str>, armed: &Armed) -> Result<Arc<dyn Node>>;
    /// Starts such a server on a store that it writes of a snapshot.
    ///
    /// It also returns the seconds that it took to write the store and to put it in place.
    #[doc(hidden)]
    async fn start_scratch_on(
        &self,
        _snapshot: &Path,
        _version: Option<&str>,
        _: &Armed,
    ) -> Result<(Arc<dyn Node>, f64)> {
        Err(Error::Refused(NO_WRITTEN_STORE.to_owned()))
    }
    /// Starts it on such a store with the seal of the members, and with all that they have to reach it.
    ///
    /// `is_remote` is true for a seal that needs the network.
    #[doc(hidden)]
    async fn start_scratch_with_seal(
        &self,
        _snapshot: &Path,
        _version: Option<&str>,
        _is_remote: bool,
        _: &Armed,
    ) -> Result<(Arc<dyn Node>, f64)> {
        Err(Error::Refused(NO_WRITTEN_STORE.to_owned()))
    }
    /// Returns the last lines of the log of that server.
    #[doc(hidden)]
    async fn scratch_log(&self, _lines: usize) -> Result<Vec<String>> {
        Err(Error::Refused(NO_WRITTEN_STORE.to_owned()))
    }
    /// Removes the scratch server with its data.
    async fn discard_scratch(&self, armed: &Armed) -> Result<()>;
    /// Lets empty members, as the switch will make them, form a cluster on these nodes, and removes
    /// them.
    ///
    /// `None` where the platform has no such trial apart from its scratch server. With
    /// `runs_migrate` the outage has `bao operator migrate`.
    #[doc(hidden)]
    async fn try_target(
        &self,
        _: &RaftSwitch,
        _nodes: &[String],
        _runs_migrate: bool,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<Option<TriedTarget>> {
        Ok(None)
    }
    /// Returns the edits of a snapshot that keep the servers of a rehearsal from other systems.
    ///
    /// There are none where the servers are real.
    #[doc(hidden)]
    async fn protect_copy(&self, _snapshot: &Path, _: &Keys) -> Result<EntryEdits> {
        Ok(EntryEdits::new())
    }
    /// Returns the seconds that the volumes of a prepared follower took to attach, if that is
    /// known.
    #[doc(hidden)]
    async fn measure_attach(&self, _member: &str) -> Result<Option<f64>> {
        Ok(None)
    }
    /// Estimates two delays in seconds, from how long the scratch server took to start.
    ///
    /// The first is between the end of a server and the start of the next; the second is what `bao
    /// operator migrate` takes beside its own work.
    fn estimate_overhead(&self, _start: f64) -> (f64, f64) {
        (0.0, 0.0)
    }
}

//! What is tried and measured before the outage: the scratch server, and the target itself.

use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::volumes::NO_WRITTEN_STORE;
use super::{Error, RaftSwitch, Result, ServerChange, refused};
use baoctl_bao::{Keys, Node};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_storage::barrier::offline::EntryEdits;
use baoctl_storage::snapshot::RAFT_TLS;
use baoctl_storage::{StoreVoter, write_edited_store};

/// The log line of a server with the complete snapshot. It then sleeps 5 s before it seals itself.
pub const RESTORED_LINE: &str = "restored user snapshot";

/// The nodes of the members, once the test of their ports has ended. It may run beside a trial.
pub type TestedNodeNames<'a> = Pin<Box<dyn Future<Output = Vec<String>> + Send + 'a>>;

/// The result of a trial of the members as the switch will make them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TriedTarget {
    /// What ran.
    pub summary: String,
    /// What was not tried.
    pub warnings: Vec<String>,
    /// The `leader_tls_servername` of the join.
    pub server_name: Option<String>,
}

/// The data of a scratch server.
#[derive(Clone, Copy)]
pub struct ScratchStore<'a> {
    /// The snapshot of which its store is written.
    pub snapshot: &'a Path,
    /// A Raft TLS keyring to add. Without one, the server waits for an election timeout.
    pub raft_tls: Option<&'a [u8]>,
}

impl<'a> ScratchStore<'a> {
    /// Returns the entries of a snapshot, and no others.
    pub fn of(snapshot: &'a Path) -> Self {
        Self {
            snapshot,
            raft_tls: None,
        }
    }

    /// Writes the store, and returns the seconds that it took.
    pub async fn write(self, voter: StoreVoter, to: &Path) -> Result<f64> {
        let (from, to, began) = (self.snapshot.to_owned(), to.to_owned(), Instant::now());
        let add = |value: &[u8]| (RAFT_TLS.to_owned(), Some(value.to_vec()));
        let edits = EntryEdits::from_iter(self.raft_tls.map(add));
        let write = move || write_edited_store(&from, &edits, &[voter], &to);
        let written = baoctl_core::model::spawn_blocking(write).await;
        written.map_err(|error| refused!("a background task failed: {error}"))??;
        Ok(began.elapsed().as_secs_f64())
    }
}

/// The scratch server to start. The default is an empty one.
#[derive(Clone, Copy, Default)]
pub struct ScratchOptions<'a> {
    /// Its data.
    pub store: Option<ScratchStore<'a>>,
    /// True if the server's program will do, without the unit or container of a host.
    pub is_plain: bool,
    /// The version of [`RaftSwitch::version`].
    pub version: Option<&'a str>,
    /// Starts it as a member on Raft would start after this change.
    pub change: Option<&'a ServerChange>,
    /// Gives it the seal of the members and their set-up, even if the operator skips trials of that.
    pub needs_seal: bool,
    /// True if that seal is known to need the network.
    pub is_remote: bool,
}

impl<'a> ScratchOptions<'a> {
    /// Returns a server with this data.
    pub fn on(store: ScratchStore<'a>) -> Self {
        Self {
            store: Some(store),
            ..Self::default()
        }
    }

    /// Returns a server with the set-up and the seal of a member after a change.
    pub fn after(change: &'a ServerChange, store: ScratchStore<'a>) -> Self {
        Self {
            change: Some(change),
            needs_seal: true,
            ..Self::on(store)
        }
    }
}

/// A scratch server that answers.
pub struct StartedScratch {
    pub node: Arc<dyn Node>,
    /// The time that it took to write its store and to put that in place.
    pub store_seconds: f64,
    /// The time that it took longer than a member, because another container has received that store.
    pub delay_seconds: f64,
    /// True if each new scratch server may make another key for the seal of the change.
    pub may_make_key: bool,
    /// The image that the members have.
    pub former_image: Option<String>,
    /// What was not tried.
    pub warnings: Vec<String>,
}

impl StartedScratch {
    /// Returns a server that makes no key, without warnings.
    pub fn new(node: Arc<dyn Node>, store_seconds: f64) -> Self {
        Self {
            node,
            store_seconds,
            delay_seconds: 0.0,
            may_make_key: false,
            former_image: None,
            warnings: Vec::new(),
        }
    }
}

/// Starts and removes the scratch server.
#[async_trait]
pub trait ScratchServer: Send + Sync {
    /// Starts a Raft server beside the release, out of reach of its clients.
    ///
    /// It has `raw_storage_endpoint` and the unauthenticated `sys/generate-root`. A leftover one is
    /// discarded first.
    async fn start_scratch(
        &self,
        options: ScratchOptions<'_>,
        armed: &Armed,
    ) -> Result<StartedScratch>;
    /// Returns the last lines of the log of that server.
    async fn scratch_log(&self, _lines: usize) -> Result<Vec<String>> {
        Err(Error::Refused(NO_WRITTEN_STORE.to_owned()))
    }
    /// Ends the sleep of that server after a restore by a restart, where one keeps its data.
    ///
    /// Returns false if it leaves the server to seal itself.
    async fn wake_scratch(&self, _: &Armed) -> Result<bool> {
        Ok(false)
    }
    /// Removes the scratch server with its data.
    async fn discard_scratch(&self, armed: &Armed) -> Result<()>;
    /// Lets empty members, as the switch will make them, form a cluster on these nodes, and removes
    /// them.
    ///
    /// `None` where the platform has no such trial apart from its scratch server. With
    /// `runs_migrate` the outage has `bao operator migrate`.
    async fn try_target(
        &self,
        _: &RaftSwitch,
        _nodes: TestedNodeNames<'_>,
        _runs_migrate: bool,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<Option<TriedTarget>> {
        Ok(None)
    }
    /// Returns the edits of a snapshot that keep the servers of a rehearsal from other systems.
    ///
    /// There are none where the servers are real.
    async fn protect_copy(&self, _snapshot: &Path, _: &Keys) -> Result<EntryEdits> {
        Ok(EntryEdits::new())
    }
    /// Returns the seconds that the volumes of a prepared follower took to attach, if that is
    /// known.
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

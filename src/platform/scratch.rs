//! What is tried and measured before the outage: the scratch server, and the target itself.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::ServerChange;
use super::volumes::NO_WRITTEN_STORE;
use super::{Error, Platform, RaftSwitch, Result, refused};
use crate::bao::{Keys, Node};
use crate::journal::Armed;
use crate::model::Meter;
use crate::storage::barrier::offline::EntryEdits;
use crate::storage::{StoreVoter, write_store};

/// The result of a trial of the members as the switch will make them.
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
pub struct ScratchOptions<'a> {
    /// The snapshot of which its store is written.
    pub(crate) snapshot: Option<&'a Path>,
    /// The version of [`RaftSwitch::version`].
    pub(crate) version: Option<&'a str>,
    /// Starts it as a member on Raft would start after this change.
    pub(crate) change: Option<&'a ServerChange>,
    /// Gives it the seal of the members and their set-up, even if the operator skips trials of that.
    pub(crate) needs_seal: bool,
    /// True if that seal is known to need the network.
    pub(crate) is_remote: bool,
}

impl<'a> ScratchOptions<'a> {
    /// Returns a server without a seal.
    pub(crate) fn new(snapshot: Option<&'a Path>, version: Option<&'a str>) -> Self {
        Self {
            snapshot,
            version,
            ..Self::default()
        }
    }

    /// Returns a server with the set-up and the seal of a member after a change.
    pub(crate) fn after(change: &'a ServerChange, snapshot: &'a Path) -> Self {
        Self {
            change: Some(change),
            needs_seal: true,
            ..Self::new(Some(snapshot), None)
        }
    }

    /// Starts it for one of the released methods.
    pub(super) async fn start(
        self,
        platform: &(impl ScratchServer + ?Sized),
        armed: &Armed,
    ) -> Result<(Arc<dyn Node>, f64)> {
        let started = platform.start_trial(self, armed).await?;
        let started = started.ok_or_else(|| Error::Refused(NO_WRITTEN_STORE.to_owned()))?;
        Ok((started.node, started.store_seconds))
    }
}

/// Starts the scratch server, also on a platform that was written against a release.
pub(crate) async fn start_trial(
    platform: &dyn Platform,
    options: ScratchOptions<'_>,
    armed: &Armed,
) -> Result<StartedScratch> {
    if let Some(started) = platform.start_trial(options, armed).await? {
        return Ok(started);
    }
    let version = options.version;
    let (node, seconds) = match (options.snapshot, options.change.zip(platform.settings())) {
        (None, _) => (platform.start_scratch(version, armed).await?, 0.0),
        (Some(file), Some((change, it))) => {
            (it.start_scratch_with(file, change, armed).await?, 0.0)
        }
        (Some(file), None) if options.needs_seal => {
            let started = platform.start_scratch_with_seal(file, version, options.is_remote, armed);
            started.await?
        }
        (Some(file), None) => platform.start_scratch_on(file, version, armed).await?,
    };
    Ok(StartedScratch::new(node, seconds))
}

/// A scratch server that answers.
pub struct StartedScratch {
    pub(crate) node: Arc<dyn Node>,
    /// The time that it took to write its store and to put that in place.
    pub(crate) store_seconds: f64,
    /// True if each new scratch server may make another key for the seal of the change.
    pub(crate) may_make_key: bool,
    /// The image that the members have.
    pub(crate) former_image: Option<String>,
    /// What was not tried.
    pub(crate) warnings: Vec<String>,
}

impl StartedScratch {
    /// Returns a server that makes no key, without warnings.
    pub(crate) fn new(node: Arc<dyn Node>, store_seconds: f64) -> Self {
        Self {
            node,
            store_seconds,
            may_make_key: false,
            former_image: None,
            warnings: Vec::new(),
        }
    }
}

/// Writes the store of a scratch server, and returns the seconds that it took.
pub(super) async fn write_scratch_store(
    snapshot: &Path,
    voter: StoreVoter,
    to: &Path,
) -> Result<f64> {
    let (from, to, began) = (snapshot.to_owned(), to.to_owned(), Instant::now());
    let written = crate::model::spawn_blocking(move || write_store(&from, &voter, &to)).await;
    written.map_err(|error| refused!("a background task failed: {error}"))??;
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
    /// Starts the scratch server of any trial. `None` where only the released methods do that.
    async fn start_trial(
        &self,
        _: ScratchOptions<'_>,
        _: &Armed,
    ) -> Result<Option<StartedScratch>> {
        Ok(None)
    }
    /// Starts it on the store of a snapshot. Also returns the seconds that the store took.
    async fn start_scratch_on(
        &self,
        snapshot: &Path,
        version: Option<&str>,
        armed: &Armed,
    ) -> Result<(Arc<dyn Node>, f64)> {
        let options = ScratchOptions::new(Some(snapshot), version);
        options.start(self, armed).await
    }
    /// Starts it on such a store with the seal of the members.
    async fn start_scratch_with_seal(
        &self,
        snapshot: &Path,
        version: Option<&str>,
        is_remote: bool,
        armed: &Armed,
    ) -> Result<(Arc<dyn Node>, f64)> {
        let mut options = ScratchOptions::new(Some(snapshot), version);
        (options.needs_seal, options.is_remote) = (true, is_remote);
        options.start(self, armed).await
    }
    /// Returns the last lines of the log of that server.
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

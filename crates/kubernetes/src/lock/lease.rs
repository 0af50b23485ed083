//! The lock on a release: a Lease in its namespace.
//!
//! It lets one process at a time migrate the release.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::holder::{
    Holder, HolderState, LOCK_DURATION, PROCESS, epoch_of, holder_of, holder_state,
};
use super::owner::{LockOwner, Process, start_of};
use super::version;
use crate::api::client::Cluster;
use crate::api::labels::own_metadata;
use baoctl_platform::{Error, Result, refused};

/// Time between two renewals.
const RENEW: Duration = Duration::from_secs(10);
/// Time between two reads of a Lease that may have expired.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Time for the previous holder to notice a takeover.
///
/// It covers its next renewal, and the deadline of that.
const SETTLE: Duration = Duration::from_secs(15);
/// Tries if other processes write at the same time.
const TRIES: u32 = 5;

/// Why a lock is not held.
#[derive(Debug, thiserror::Error)]
pub enum ReleaseLockError {
    /// Another process has it.
    #[error("{0}")]
    Held(Box<Holder>),
    /// Another process took it over.
    #[error("the lock on the release was taken over by {holder}")]
    Lost {
        /// The new holder, if known.
        holder: String,
    },
    /// The API server refused the call or could not be reached.
    #[error(transparent)]
    Cluster(#[from] Error),
}

type LockResult<T> = std::result::Result<T, ReleaseLockError>;

/// The Lease of a release, and the process that asks for it.
#[derive(Debug)]
struct LeaseClient {
    cluster: Cluster,
    release: String,
    name: String,
    owner: LockOwner,
}

/// A held lock, which is renewed in the background until it is dropped.
///
/// A Lease that is not released expires by itself.
#[derive(Debug)]
pub struct ReleaseLock {
    held: Arc<HeldLease>,
    renewing: AbortOnDropHandle<()>,
}

#[derive(Debug)]
struct HeldLease {
    client: LeaseClient,
    /// Locked while writing.
    writing: Mutex<()>,
    epoch: AtomicU64,
    /// The process that has taken the lock from this one.
    new_holder: watch::Sender<Option<String>>,
}

/// Returns the name of a release's Lease.
pub fn lease_name(release: &str) -> String {
    format!("baoctl-{release}")
}

/// Returns the holder of the lock on a release. One on another machine may have ended meanwhile.
pub async fn holder(cluster: &Cluster, release: &str) -> Result<Option<Holder>> {
    let client = LeaseClient::new(cluster, release, LockOwner::named(""));
    let lease = client.read().await?;
    let (this, now) = (Process::this(), Timestamp::now());
    let state = |lease: &Lease| holder_state(lease, this.as_ref(), Duration::ZERO, now, start_of);
    let held = lease.filter(|lease| !matches!(state(lease), HolderState::Free));
    Ok(held.map(|lease| client.holder(&lease)))
}

impl LeaseClient {
    fn new(cluster: &Cluster, release: &str, owner: LockOwner) -> Self {
        Self {
            cluster: cluster.clone(),
            release: release.to_owned(),
            name: lease_name(release),
            owner,
        }
    }

    async fn read(&self) -> Result<Option<Lease>> {
        self.cluster.find(&self.name).await
    }

    fn holder(&self, lease: &Lease) -> Holder {
        let spec = lease.spec.clone().unwrap_or_default();
        Holder {
            identity: spec.holder_identity.unwrap_or_default(),
            since: spec.acquire_time.map(|at| at.0),
            seen: spec.renew_time.map(|at| at.0),
            lease: self.name.clone(),
            namespace: self.cluster.namespace().to_owned(),
        }
    }

    /// Makes this process the holder of an existing or new Lease.
    ///
    /// Returns `None` if another process wrote at the same time.
    async fn take(&self, over: Option<&Lease>) -> Result<Option<Lease>> {
        let now = MicroTime(Timestamp::now());
        let new = || own_metadata(&self.name, &self.release);
        let mut metadata = over.map_or_else(new, |lease| lease.metadata.clone());
        let annotations = metadata.annotations.get_or_insert_default();
        annotations.remove(PROCESS);
        if let Some(process) = &self.owner.process {
            annotations.insert(PROCESS.to_owned(), process.to_string());
        }
        let epoch = over.map_or(0, epoch_of).saturating_add(1);
        let lease = Lease {
            metadata,
            spec: Some(LeaseSpec {
                holder_identity: Some(self.owner.identity.clone()),
                lease_duration_seconds: i32::try_from(LOCK_DURATION.as_secs()).ok(),
                acquire_time: Some(now.clone()),
                renew_time: Some(now),
                lease_transitions: i32::try_from(epoch).ok(),
                ..LeaseSpec::default()
            }),
        };
        version::write(&self.cluster, &lease).await
    }

    /// Takes the Lease once it is free.
    ///
    /// Waits as long as it takes to see whether the holder still runs.
    async fn acquire(&self) -> LockResult<Lease> {
        let mut seen: Option<(Option<String>, Instant)> = None;
        loop {
            let read = self.read().await?;
            if let Some(lease) = &read {
                let version = lease.resource_version();
                let since = match &seen {
                    Some((known, since)) if *known == version => *since,
                    // It changed meanwhile: the holder runs.
                    Some(_) if holder_of(lease).is_some() => {
                        return Err(ReleaseLockError::Held(Box::new(self.holder(lease))));
                    }
                    _ => seen.insert((version, Instant::now())).1,
                };
                let this = self.owner.process.as_ref();
                match holder_state(lease, this, since.elapsed(), Timestamp::now(), start_of) {
                    HolderState::Free => {}
                    HolderState::Alive if since.elapsed() < POLL_INTERVAL => {
                        return Err(ReleaseLockError::Held(Box::new(self.holder(lease))));
                    }
                    HolderState::Alive | HolderState::Unknown => {
                        sleep(POLL_INTERVAL).await;
                        continue;
                    }
                }
            }
            if let Some(lease) = self.take(read.as_ref()).await? {
                return Ok(lease);
            }
            // Another process was faster: its lock is checked from the beginning.
            seen = None;
        }
    }

    fn contention(&self) -> ReleaseLockError {
        let name = &self.name;
        refused!("Lease {name} keeps changing; find out what writes to it").into()
    }
}

impl ReleaseLock {
    /// Locks a release that no other process has locked.
    ///
    /// It fails at once if the holder renewed the lock within the last 30 s, and waits up to 30 s
    /// if the holder may have ended.
    pub async fn acquire(cluster: &Cluster, release: &str, owner: LockOwner) -> LockResult<Self> {
        let client = LeaseClient::new(cluster, release, owner);
        let lease = client.acquire().await?;
        Ok(Self::hold(client, &lease))
    }

    /// Takes the lock over from its holder, and gives that process 15 s to notice.
    pub async fn take_over(cluster: &Cluster, release: &str, owner: LockOwner) -> LockResult<Self> {
        let client = LeaseClient::new(cluster, release, owner);
        for _ in 0..TRIES {
            let read = client.read().await?;
            if let Some(lease) = client.take(read.as_ref()).await? {
                if read.as_ref().and_then(holder_of).is_some() {
                    sleep(SETTLE).await;
                }
                let lock = Self::hold(client, &lease);
                lock.check().await?;
                return Ok(lock);
            }
        }
        Err(client.contention())
    }

    /// Renews a Lease that was just taken.
    fn hold(client: LeaseClient, lease: &Lease) -> Self {
        let held = Arc::new(HeldLease {
            client,
            writing: Mutex::default(),
            epoch: AtomicU64::new(epoch_of(lease)),
            new_holder: watch::Sender::new(None),
        });
        let renewed = held.clone();
        let renewing = tokio::spawn(async move {
            // Only another holder ends this loop. The next check repeats a failed renewal and
            // reports it.
            while renewed.new_holder.borrow().is_none() {
                sleep(RENEW).await;
                let _ = renewed.renew(0).await;
            }
        });
        let renewing = AbortOnDropHandle::new(renewing);
        Self { held, renewing }
    }

    /// Returns the epoch, which grows each time the release is locked.
    pub fn epoch(&self) -> u64 {
        self.held.epoch.load(Ordering::SeqCst)
    }

    /// Returns the owner.
    pub fn owner(&self) -> &LockOwner {
        &self.held.client.owner
    }

    /// Checks and renews the lock.
    pub async fn check(&self) -> LockResult<()> {
        self.held.renew(0).await
    }

    /// Raises the epoch above `epoch`.
    ///
    /// If the Lease was deleted, earlier holders may have written larger ones.
    pub(crate) async fn raise_epoch(&self, epoch: u64) -> LockResult<()> {
        self.held.renew(epoch.saturating_add(1)).await
    }

    /// Waits until the lock is lost; returns the new holder.
    pub async fn lost(&self) -> String {
        let mut new_holder = self.held.new_holder.subscribe();
        let lost = new_holder.wait_for(Option::is_some).await;
        let holder = lost.ok().and_then(|holder| holder.clone());
        match holder {
            Some(holder) => holder,
            None => std::future::pending().await,
        }
    }

    /// Deletes the Lease. No change may follow.
    pub async fn remove(&self) -> LockResult<()> {
        self.renewing.abort();
        let _writing = self.held.writing.lock().await;
        let lease = self.held.read_own().await?;
        Ok(version::delete(&self.held.client.cluster, &lease).await?)
    }

    /// Releases the lock, so that the next process need not wait. No change may follow.
    pub async fn release(&self) -> LockResult<()> {
        self.renewing.abort();
        let _writing = self.held.writing.lock().await;
        let released = self.held.update(|spec| spec.holder_identity = None);
        released.await.map(drop)
    }
}

impl HeldLease {
    fn lose(&self, holder: String) -> ReleaseLockError {
        self.new_holder.send_replace(Some(holder.clone()));
        ReleaseLockError::Lost { holder }
    }

    /// Reads and renews the Lease, with at least this epoch.
    ///
    /// An expired lock is renewed too, unless another process has taken it.
    async fn renew(&self, at_least: u64) -> LockResult<()> {
        let _writing = self.writing.lock().await;
        let at_least = i32::try_from(at_least).unwrap_or(i32::MAX);
        let update = self.update(|spec| {
            spec.renew_time = Some(MicroTime(Timestamp::now()));
            spec.lease_transitions = spec.lease_transitions.max(Some(at_least));
        });
        let lease = update.await?;
        self.epoch.store(epoch_of(&lease), Ordering::SeqCst);
        Ok(())
    }

    /// Changes the Lease that this process holds.
    async fn update(&self, change: impl Fn(&mut LeaseSpec)) -> LockResult<Lease> {
        for _ in 0..TRIES {
            let mut lease = self.read_own().await?;
            change(lease.spec.get_or_insert_default());
            if let Some(lease) = version::write(&self.client.cluster, &lease).await? {
                return Ok(lease);
            }
        }
        Err(self.client.contention())
    }

    /// Reads the Lease; an error if this process no longer holds it.
    async fn read_own(&self) -> LockResult<Lease> {
        if let Some(holder) = self.new_holder.borrow().clone() {
            return Err(ReleaseLockError::Lost { holder });
        }
        let Some(lease) = self.client.read().await? else {
            let name = &self.client.name;
            return Err(self.lose(format!("a process that deleted the Lease {name}")));
        };
        // A renewal whose answer was lost may have raised the epoch.
        let is_current = epoch_of(&lease) >= self.epoch.load(Ordering::SeqCst);
        match holder_of(&lease) {
            Some(holder) if holder == self.client.owner.identity && is_current => Ok(lease),
            Some(holder) => Err(self.lose(holder.to_owned())),
            None => Err(self.lose("a process that has released it since".to_owned())),
        }
    }
}

//! The lock on a release in Kubernetes, and the journal copy that its holder writes.
//!
//! Local servers need neither: the locks of their files are enough.

use std::sync::Arc;

use uuid::Uuid;

use super::chain_guard::check_others_have_ended;
use super::guard::parse_copy;
use super::{Chain, CommandError, Exit, OpenTarget, Result};
use crate::attach::can_ask;
use crate::ui::{self, Prompt};
use baoctl_core::event::{Answer, Confirmation, Question};
use baoctl_core::journal::{self, JournalCopyError};
use baoctl_core::model::Impact;
use baoctl_engine::JournalReplicator;
use baoctl_kubernetes::{
    ClusterJournalCopy, Earlier, Holder, KubernetesPlatform, LockOwner, ReleaseLock,
    ReleaseLockError,
};

/// The lock of this process on a release, with the journal copy.
pub struct ClusterLock {
    platform: Arc<KubernetesPlatform>,
    lock: Arc<ReleaseLock>,
    copy: Arc<ClusterJournalCopy>,
}

impl ClusterLock {
    /// Locks the release for a run; `None` for local servers.
    ///
    /// The journal copy becomes that of this run, unless another run has to end first.
    pub(super) async fn acquire(
        target: &OpenTarget,
        chain: &Chain,
        run: Uuid,
    ) -> Result<Option<Self>> {
        let Some(platform) = &target.kubernetes else {
            return Ok(None);
        };
        let (cluster, release) = (platform.cluster(), platform.release_name());
        let lock = ReleaseLock::acquire(cluster, release, LockOwner::this_process(run)).await;
        let lock = lock.map_err(|error| lock_error(&error, target))?;
        let lock = Self::open(target, platform, lock, run, chain).await?;
        Ok(Some(lock))
    }

    /// Takes the run over from another process, and updates this machine's journal from the copy.
    ///
    /// It asks first if that process is active, unless `yes`.
    pub(super) async fn take_over(
        target: &OpenTarget,
        chain: &mut Chain,
        run: Uuid,
        yes: bool,
    ) -> Result<Self> {
        let Some(platform) = &target.kubernetes else {
            let why = "the cluster has no journal copy of a run";
            return Err(target.error(Exit::Usage, why, &["status"]));
        };
        let (cluster, release) = (platform.cluster(), platform.release_name());
        let holder = baoctl_kubernetes::holder(cluster, release).await;
        let holder = holder.map_err(|error| lock_error(&error.into(), target))?;
        if let Some(holder) = holder.filter(|holder| !yes && holder.is_recent()) {
            confirm_take_over(&holder).await?;
        }
        ui::print_note("taking over the run: the other process stops before its next action");
        let lock = ReleaseLock::take_over(cluster, release, LockOwner::this_process(run)).await;
        let lock = lock.map_err(|error| lock_error(&error, target))?;
        let lock = Self::open(target, platform, lock, run, chain).await?;
        let bytes = lock.copy.read_back().await;
        let bytes = bytes.map_err(|error| copy_error(&error, target))?;
        let mut restored = chain.import();
        if restored.is_ok() && !bytes.is_empty() {
            restored = journal::restore_from_copy(chain.selected_journal(), &bytes);
        }
        restored.map_err(|error| {
            let next = "the same command with --work-dir and an empty directory";
            CommandError::new(Exit::Failed, error).hint(next)
        })?;
        Ok(lock)
    }

    async fn open(
        target: &OpenTarget,
        platform: &Arc<KubernetesPlatform>,
        lock: ReleaseLock,
        run: Uuid,
        chain: &Chain,
    ) -> Result<Self> {
        let lock = Arc::new(lock);
        let failed = |error: JournalCopyError| copy_error(&error, target);
        let (cluster, release) = (platform.cluster(), platform.release_name());
        let copy = ClusterJournalCopy::read(cluster, release, lock.clone()).await;
        let copy = copy.map_err(failed)?;
        // Read under the lock, so that no other process can start a run in between.
        let bytes = copy.read_back().await.map_err(failed)?;
        if let Err(error) = make_room(target, platform, chain, run, &bytes).await {
            let _ = lock.release().await;
            return Err(error);
        }
        Ok(Self {
            platform: platform.clone(),
            copy: Arc::new(copy.assign(run, Earlier::Replace).await.map_err(failed)?),
            lock,
        })
    }

    /// Returns the replicator that copies the journal during the run.
    pub fn replicator(&self) -> JournalReplicator {
        JournalReplicator::new(self.copy.clone())
    }

    /// Removes the journal copy and the Lease, and with `all` the journals of earlier runs.
    ///
    /// Returns why that failed; the next cleanup tries again.
    pub async fn remove(self, all: bool) -> std::result::Result<(), String> {
        let (cluster, release) = (self.platform.cluster(), self.platform.release_name());
        let remove = async || -> std::result::Result<(), JournalCopyError> {
            self.lock.check().await?;
            if all {
                baoctl_kubernetes::remove_earlier_copies(cluster, release).await?;
            } else {
                self.platform.remove_source_helper().await?;
            }
            self.copy.remove().await?;
            Ok(self.lock.remove().await?)
        };
        let removed = remove().await;
        if removed.is_err() {
            let _ = self.lock.release().await;
        }
        removed.map_err(|why| {
            format!("the Lease or the journal copy is still in the namespace: {why}")
        })
    }

    /// Releases the lock, so that the next command need not wait for it to expire.
    ///
    /// Outside an outage the helper pod beside the source goes too. Returns why it is still there.
    pub async fn release(self, in_outage: bool) -> std::result::Result<(), String> {
        // If another process has taken the lock, it may use that pod.
        let removed = if !in_outage && self.lock.check().await.is_ok() {
            self.platform.remove_source_helper().await
        } else {
            Ok(())
        };
        let _ = self.lock.release().await;
        removed.map_err(|error| error.to_string())
    }
}

/// Saves the journal copy of another run that has ended, or waits for a repair. Refuses one that must end first.
async fn make_room(
    target: &OpenTarget,
    platform: &KubernetesPlatform,
    chain: &Chain,
    run: Uuid,
    copy: &[u8],
) -> Result<()> {
    check_others_have_ended(target, chain)?;
    let state = parse_copy(target, copy)?.unwrap_or_default();
    let Some(other) = state.header().map(|it| it.run).filter(|it| *it != run) else {
        return Ok(());
    };
    let Some(known) = chain.find(other).filter(|_| chain.has_records(&state)) else {
        let why = "another process has just worked on this release; nothing was changed";
        return Err(target.error(Exit::Preflight, why, &["status", "history"]));
    };
    if !known.owns_copies() && chain.waiting != Some(other) {
        return Ok(());
    }
    // The last records may not have reached the copy.
    let journal = match &known.newer_copy {
        Some(newer) => newer.as_slice(),
        None if known.state.records() > state.records() => &std::fs::read(&known.journal)?,
        None => copy,
    };
    let (cluster, release) = (platform.cluster(), platform.release_name());
    let saved = baoctl_kubernetes::save_earlier_copy(cluster, release, other, journal).await;
    saved.map_err(|error| lock_error(&error.into(), target))
}

/// Asks before a run is taken from a process that renewed its lock a moment ago.
async fn confirm_take_over(holder: &Holder) -> Result<()> {
    let identity = &holder.identity;
    let question = Question {
        step: "take over".to_owned(),
        impact: Impact::Change,
        text: format!("Take the run from {identity}? That process is active"),
        consequences: vec![
            "it stops before its next action, and this command continues".to_owned(),
        ],
        confirmation: Confirmation::YesNo,
    };
    if can_ask() && matches!(Prompt::new().ask(&question).await, Answer::Approved(_)) {
        return Ok(());
    }
    let why = format!("{identity} is still active, and keeps the run");
    let next = "the same command with --yes, to take the run over all the same";
    Exit::Locked.refuse(why, next)
}

fn lock_error(error: &ReleaseLockError, target: &OpenTarget) -> CommandError {
    let exit = match error {
        ReleaseLockError::Held(_) | ReleaseLockError::Lost { .. } => Exit::Locked,
        ReleaseLockError::Cluster(error) => Exit::of_status(error.status()),
    };
    target.error(exit, error, &["status"])
}

fn copy_error(error: &JournalCopyError, target: &OpenTarget) -> CommandError {
    let exit = match error {
        JournalCopyError::TakenOver { .. } => Exit::Locked,
        JournalCopyError::Diverged { .. } => Exit::Preflight,
        JournalCopyError::Truncated { .. } | JournalCopyError::Unavailable { .. } => Exit::Failed,
    };
    target.error(exit, error, &["resume --from-cluster", "status"])
}

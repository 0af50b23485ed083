//! The journal copy in the cluster, which the holder of the lock writes.
//!
//! Each write names the version that it replaces. After a takeover the new holder first writes to
//! the last Secret, so that the API server refuses what the earlier holder still sends.

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Secret;
use tokio::sync::Mutex;
use uuid::Uuid;

use super::journal_secrets::{
    CAPACITY, build, bytes_of, content, name_of, newest_epoch, read_secrets, run_of,
};
use super::lease::{ReleaseLock, ReleaseLockError};
use super::version;
use crate::api::client::Cluster;
use baoctl_core::journal::{JournalCopy, JournalCopyError};
use baoctl_platform::Result;

/// Tries if other processes write at the same time.
const TRIES: u32 = 5;

type CopyResult<T> = std::result::Result<T, JournalCopyError>;

/// A journal copy that was read from the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Copied {
    /// The run.
    pub run: String,
    /// Its journal. The last line may be incomplete.
    pub bytes: Vec<u8>,
}

/// Reads the journal copy of a release without the lock, to show it.
///
/// To resume from it, use [`ClusterJournalCopy::read_back`]: no other process adds to that.
pub async fn read_copy(cluster: &Cluster, release: &str) -> Result<Option<Copied>> {
    let secrets = read_secrets(cluster, release).await?;
    Ok(secrets.first().map(|first| Copied {
        run: run_of(first).to_owned(),
        bytes: bytes_of(&secrets),
    }))
}

/// The treatment of another run's copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Earlier {
    /// Refuse to replace it: it may be needed to resume.
    Keep,
    /// Replace it: that run has ended, or the operator agreed.
    Replace,
}

/// The journal copy of a run, for the holder of the lock.
pub struct ClusterJournalCopy {
    cluster: Cluster,
    release: String,
    lock: Arc<ReleaseLock>,
    run: String,
    /// The Secrets as last read or written; `None` after an interrupted write. Locked while
    /// writing.
    known: Mutex<Option<Vec<Secret>>>,
}

impl ClusterJournalCopy {
    /// Reads the copy, which is then [assigned](Self::assign) to a run.
    pub async fn read(
        cluster: &Cluster,
        release: &str,
        lock: Arc<ReleaseLock>,
    ) -> CopyResult<Self> {
        let found = read_secrets(cluster, release).await?;
        Ok(Self {
            cluster: cluster.clone(),
            release: release.to_owned(),
            lock,
            run: found.first().map_or("", run_of).to_owned(),
            known: Mutex::new(Some(found)),
        })
    }

    /// Makes the copy this run's.
    ///
    /// From now on the API server refuses what earlier holders of the lock still write.
    pub async fn assign(mut self, run: Uuid, earlier: Earlier) -> CopyResult<Self> {
        let before = std::mem::replace(&mut self.run, run.to_string());
        let known = self.known.get_mut();
        let other = known.take_if(|found| !found.is_empty() && before != self.run);
        match other {
            None => self.adopt().await?,
            Some(other) if earlier == Earlier::Replace => self.replace(&other).await?,
            Some(_) => return Err(other_run(&before)),
        }
        Ok(self)
    }

    /// Removes the copy after a cleanup.
    pub async fn remove(&self) -> CopyResult<()> {
        // The first one last: without it the others cannot be found.
        for secret in self.read_own().await?.iter().rev() {
            version::delete(&self.cluster, secret).await?;
        }
        Ok(())
    }

    /// Returns the journal as the cluster has it.
    ///
    /// Once the copy is [assigned](Self::assign), no earlier holder of the lock adds to it.
    pub async fn read_back(&self) -> CopyResult<Vec<u8>> {
        let mut known = self.known.lock().await;
        if known.is_none() {
            *known = Some(self.read_own().await?);
        }
        Ok(known.as_deref().map_or_else(Vec::new, bytes_of))
    }

    /// Reads the copy; an error if it is no longer this holder's.
    async fn read_own(&self) -> CopyResult<Vec<Secret>> {
        self.lock.check().await?;
        let found = read_secrets(&self.cluster, &self.release).await?;
        if let Some(other) = found.first().map(run_of).filter(|it| *it != self.run) {
            return Err(other_run(other));
        }
        if newest_epoch(&found) > self.lock.epoch() {
            return Err(JournalCopyError::TakenOver {
                holder: "a process that locked the release later".to_owned(),
            });
        }
        Ok(found)
    }

    /// Replaces another run's copy by an empty one of this run.
    ///
    /// If it is interrupted, Secrets of the other copy stay behind the end of this one and are
    /// ignored.
    async fn replace(&self, other: &[Secret]) -> CopyResult<()> {
        self.lock.check().await?;
        let first = self.write(1, Vec::new(), other.first()).await?;
        let first = first.ok_or_else(contention)?;
        for secret in other.iter().skip(1) {
            version::delete(&self.cluster, secret).await?;
        }
        *self.known.lock().await = Some(vec![first]);
        Ok(())
    }

    /// Writes to the last Secret, so that the API server refuses writes of earlier holders.
    ///
    /// If that one is full, an earlier holder would continue in the next one, so an empty next one
    /// is created.
    async fn adopt(&self) -> CopyResult<()> {
        let mut known = self.known.lock().await;
        for _ in 0..TRIES {
            self.lock.check().await?;
            let mut found = match known.take() {
                Some(found) => found,
                None => read_secrets(&self.cluster, &self.release).await?,
            };
            let newest = newest_epoch(&found);
            if newest > self.lock.epoch() {
                // This process holds the lock, so no other has a larger epoch: the Lease was
                // deleted since.
                self.lock.raise_epoch(newest).await?;
            }
            if let Some(last) = found.pop() {
                let bytes = content(&last).to_vec();
                let is_full = bytes.len() >= CAPACITY;
                let written = self.write(found.len() + 1, bytes, Some(&last)).await?;
                let Some(written) = written else { continue };
                found.push(written);
                if is_full {
                    let next = self.create(found.len() + 1, Vec::new()).await?;
                    let Some(next) = next else { continue };
                    found.push(next);
                }
            }
            *known = Some(found);
            return Ok(());
        }
        Err(contention())
    }

    /// Writes a Secret over the version that was read; `None` if another process wrote meanwhile.
    async fn write(
        &self,
        number: usize,
        bytes: Vec<u8>,
        over: Option<&Secret>,
    ) -> CopyResult<Option<Secret>> {
        let mut secret = build(&self.release, number, &self.run, self.lock.epoch(), bytes);
        secret.metadata.resource_version = over.and_then(|it| it.metadata.resource_version.clone());
        Ok(version::write(&self.cluster, &secret).await?)
    }

    /// Creates the next Secret, over what another run left.
    ///
    /// Returns `None` if another process wrote at the same time.
    async fn create(&self, number: usize, bytes: Vec<u8>) -> CopyResult<Option<Secret>> {
        // The first one is only made where a read found none. If another process made one since,
        // the API server says so.
        let existing = match number {
            1 => None,
            _ => self.cluster.find(&name_of(&self.release, number)).await?,
        };
        if existing.as_ref().is_some_and(|it| run_of(it) == self.run) {
            return Ok(None);
        }
        self.write(number, bytes, existing.as_ref()).await
    }

    /// Appends to the copy; `false` if another process has changed it.
    async fn append(&self, secrets: &mut Vec<Secret>, mut more: &[u8]) -> CopyResult<bool> {
        while !more.is_empty() {
            let last = secrets.pop_if(|last| content(last).len() < CAPACITY);
            let held = last.as_ref().map_or(&[][..], content);
            let (now, later) = more.split_at(more.len().min(CAPACITY - held.len()));
            let (number, bytes) = (secrets.len() + 1, [held, now].concat());
            let written = match &last {
                Some(last) => self.write(number, bytes, Some(last)).await?,
                None => self.create(number, bytes).await?,
            };
            let Some(written) = written else {
                return Ok(false);
            };
            secrets.push(written);
            more = later;
        }
        Ok(true)
    }
}

/// Returns the end of `lines`, which start at byte `at`, that the copy lacks.
fn missing_lines<'a>(copy: &[Secret], at: usize, lines: &'a [u8]) -> CopyResult<&'a [u8]> {
    let length: usize = copy.iter().map(|it| content(it).len()).sum();
    let Some(both) = length.checked_sub(at) else {
        let held = length as u64;
        return Err(JournalCopyError::Truncated { held });
    };
    if both > lines.len() {
        let why = format!("it is {} bytes longer", both - lines.len());
        return Err(JournalCopyError::Diverged { why });
    }
    let held = copy.iter().flat_map(content).skip(at);
    if !held.eq(&lines[..both]) {
        let why = format!("they differ from byte {at} on");
        return Err(JournalCopyError::Diverged { why });
    }
    Ok(&lines[both..])
}

#[async_trait]
impl JournalCopy for ClusterJournalCopy {
    async fn push(&self, at: u64, lines: &[u8]) -> CopyResult<()> {
        let at = usize::try_from(at).unwrap_or(usize::MAX);
        let mut known = self.known.lock().await;
        for _ in 0..TRIES {
            // Taken out while writing: if this is interrupted, the copy is read again.
            let mut secrets = match known.take() {
                Some(secrets) => secrets,
                None => self.read_own().await?,
            };
            let more = missing_lines(&secrets, at, lines)?;
            if self.append(&mut secrets, more).await? {
                *known = Some(secrets);
                return Ok(());
            }
        }
        Err(contention())
    }

    async fn check(&self) -> CopyResult<()> {
        Ok(self.lock.check().await?)
    }

    async fn lost(&self) -> JournalCopyError {
        JournalCopyError::TakenOver {
            holder: self.lock.lost().await,
        }
    }
}

fn other_run(run: &str) -> JournalCopyError {
    let why = format!("they belong to run {run}");
    JournalCopyError::Diverged { why }
}

fn contention() -> JournalCopyError {
    JournalCopyError::Unavailable {
        why: "the Secrets of the journal copy keep changing; find out what writes to them"
            .to_owned(),
    }
}

impl From<ReleaseLockError> for JournalCopyError {
    fn from(error: ReleaseLockError) -> Self {
        match error {
            ReleaseLockError::Held(holder) => Self::TakenOver {
                holder: holder.identity,
            },
            ReleaseLockError::Lost { holder } => Self::TakenOver { holder },
            ReleaseLockError::Cluster(error) => error.into(),
        }
    }
}

#[cfg(test)]
mod tests;

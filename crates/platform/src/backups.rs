//! Backup systems beside the server, such as Velero.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use async_trait::async_trait;
use uuid::Uuid;

use super::{JobState, Result};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;

/// A system that can copy the source's volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupSystem {
    /// Velero, in this namespace.
    Velero(String),
    /// The driver of the volume, with this `VolumeSnapshotClass`.
    VolumeSnapshots(String),
    /// A `CronJob` that copies the volume.
    CronJob(String),
}

impl fmt::Display for BackupSystem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Velero(_) => formatter.write_str("Velero"),
            Self::VolumeSnapshots(_) => formatter.write_str("VolumeSnapshots"),
            Self::CronJob(name) => write!(formatter, "CronJob {name}"),
        }
    }
}

/// Lets the platform's own systems back up the source's volume.
#[async_trait]
pub trait Backups: Send + Sync {
    /// Returns the installed systems that can back up the volume.
    async fn backup_systems(&self) -> Result<Vec<BackupSystem>> {
        Ok(Vec::new())
    }
    /// Returns the progress of the run's backup; `None` if it was not started.
    async fn backup_state(&self, _: &BackupSystem, _run: Uuid) -> Result<Option<JobState>> {
        Ok(None)
    }
    /// Starts the run's backup, unless one is complete or running.
    async fn start_backup(&self, _: &BackupSystem, _run: Uuid, _: &Armed) -> Result<()> {
        Ok(())
    }
    /// Returns the active CronJobs that save Raft snapshots of the server.
    async fn snapshot_jobs(&self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
    /// Copies the snapshot that such a CronJob saved within `age` to a private file.
    ///
    /// Returns its path on the volume; `None` if its Job writes to none.
    async fn fetch_snapshot(
        &self,
        _job: &str,
        _age: Duration,
        _to: &Path,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<Option<String>> {
        Ok(None)
    }
}

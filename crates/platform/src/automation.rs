//! Automation that acts on the release, and Jobs that a run repeats.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use serde_json::Value;
use uuid::Uuid;

use super::Result;
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;

/// A CronJob, Job or reconciler that acts on the release by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Automation {
    /// For example `CronJob`.
    pub kind: String,
    /// Its namespace, which may differ from the release's.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The origin of its suspension; `None` if it may start new work.
    pub suspended: Option<SuspendedBy>,
    /// True while work that it started is still running.
    pub busy: bool,
    /// True if it restores the release from its source.
    pub reconciles: bool,
    /// Why its suspension would not last, with the way out.
    pub obstacle: Option<String>,
    /// The merge patch that suspends it, or resumes it if it is suspended.
    pub patch: Value,
    /// The command that does the same by hand.
    pub command: String,
}

/// The origin of a suspension.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SuspendedBy {
    /// A run of baoctl, which has not resumed it yet.
    Run,
    /// Another tool or person. It is not resumed by a run.
    Others,
}

impl Automation {
    /// True if it may act now.
    pub const fn acts(&self) -> bool {
        self.suspended.is_none() || self.busy
    }
}

impl fmt::Display for Automation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}/{}", self.kind, self.namespace, self.name)
    }
}

/// The object that makes the release: a `HelmRelease` of Flux or an Application of Argo CD.
#[derive(Debug, Clone)]
pub struct ReleaseMaker {
    /// Its kind.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// What it installs.
    pub spec: Value,
    /// The commit that it comes from, if it comes from Git.
    pub commit: Option<String>,
}

/// Finds and suspends the automation that acts on the release.
#[async_trait]
pub trait AutomationControl: Send + Sync {
    /// True if there can be automation on this platform.
    fn has_automation(&self) -> bool {
        false
    }
    /// Returns all automation of the release, suspended or not, in the order to suspend it.
    async fn find_automation(&self) -> Result<Vec<Automation>> {
        Ok(Vec::new())
    }
    /// Returns the object that makes the release; `None` if Flux and Argo CD do not.
    async fn find_maker(&self) -> Result<Option<ReleaseMaker>> {
        Ok(None)
    }
    /// Lets the reconcilers run the release again, once their source has what runs.
    ///
    /// They are suspended again if the release changes within `watch`. The waits end once
    /// `must_stop` holds. Returns what was done.
    async fn return_to_source(
        &self,
        _watch: Duration,
        _: &dyn Meter,
        _must_stop: &(dyn Fn() -> bool + Sync),
        _: &Armed,
    ) -> Result<String> {
        Ok(String::new())
    }
    /// Suspends automation, or resumes what is suspended. Repeating it changes nothing.
    async fn toggle(&self, _: &Automation, _: &Armed) -> Result<()> {
        Ok(())
    }
}

/// The progress of a run's copy of a Job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobState {
    /// Running, with the controller's counts.
    Running(String),
    /// Completed.
    Complete,
    /// Failed, with the controller's reason.
    Failed(String),
}

/// Runs Jobs of the release again, each as a copy that belongs to the run.
#[async_trait]
pub trait Jobs: Send + Sync {
    /// True if there can be Jobs on this platform.
    fn has_jobs(&self) -> bool {
        false
    }
    /// Returns why the Job or CronJob cannot be run again; `None` if it can.
    async fn job_obstacle(&self, _job: &str) -> Result<Option<String>> {
        Ok(None)
    }
    /// Returns the progress of the run's copy; `None` if there is no copy.
    async fn job_state(&self, _job: &str, _run: Uuid) -> Result<Option<JobState>> {
        Ok(None)
    }
    /// Creates the run's copy of the Job, which does the same work again. An existing copy is kept.
    async fn run_job(&self, _job: &str, _run: Uuid, _: &Armed) -> Result<()> {
        Ok(())
    }
    /// Removes the run's copy and waits until its pods are gone.
    async fn remove_job(&self, _job: &str, _run: Uuid, _: &Armed) -> Result<()> {
        Ok(())
    }
}

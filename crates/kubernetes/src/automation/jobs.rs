//! Runs Jobs again, each as a copy that belongs to the run.

use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::batch::v1::{CronJob, Job, JobSpec};
use kube::api::{DeleteParams, ListParams};
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use crate::KubernetesPlatform;
use crate::api::client::call;
use crate::api::labels::{MANAGED_BY, OURS, RELEASE, own_metadata};
use crate::inspect::permissions::{RESEED, missing_permissions};
use baoctl_core::journal::Armed;
use baoctl_platform::{JobState, Jobs, Result, ensure, refused};

/// Labels by which a controller finds the pods of one Job.
const OF_ONE_JOB: [&str; 4] = [
    "controller-uid",
    "job-name",
    "batch.kubernetes.io/controller-uid",
    "batch.kubernetes.io/job-name",
];
/// The longest name of a Job, which is a label of its pods.
const LONGEST: usize = 63;
/// Time for a Job's pods to go.
const DELETE_TIMEOUT: Duration = Duration::from_mins(2);

/// Returns the name of a run's copy of a Job. It is unique to the run.
pub(super) fn copy_name(job: &str, run: Uuid) -> String {
    let run = run.simple().to_string();
    let end = &run[run.len() - 8..];
    let room = LONGEST - 1 - end.len();
    if job.len() <= room {
        return format!("{job}-{end}");
    }
    // Two long names that start alike need different copies.
    let whole = hex::encode(&Sha256::digest(job)[..4]);
    let room = room - 1 - whole.len();
    format!("{}-{whole}-{end}", job[..room].trim_end_matches(['-', '.']))
}

/// Removes what binds a Job's spec to its earlier run. The new Job is kept after it has ended.
fn reset_job_spec(mut spec: JobSpec) -> JobSpec {
    spec.selector = None;
    spec.manual_selector = None;
    spec.suspend = None;
    spec.ttl_seconds_after_finished = None;
    let metadata = spec.template.metadata.as_mut();
    if let Some(labels) = metadata.and_then(|it| it.labels.as_mut()) {
        labels.retain(|label, _| !OF_ONE_JOB.contains(&label.as_str()));
    }
    spec
}

fn job_state(job: &Job, log_command: &str) -> JobState {
    let status = job.status.clone().unwrap_or_default();
    let conditions = status.conditions.iter().flatten();
    for condition in conditions.filter(|it| it.status == "True") {
        match condition.type_.as_str() {
            "Complete" => return JobState::Complete,
            "Failed" => {
                let reason = condition.reason.as_deref().unwrap_or("no reason given");
                let message = condition.message.as_deref().unwrap_or_default();
                return JobState::Failed(format!(
                    "it failed: {reason}, {message} (see `{log_command}`)"
                ));
            }
            _ => {}
        }
    }
    let [active, failed] = [status.active, status.failed].map(Option::unwrap_or_default);
    JobState::Running(format!("{active} pods active, {failed} failed"))
}

impl KubernetesPlatform {
    /// Returns the spec of the Job or CronJob of this name.
    async fn read_job_spec(&self, job: &str) -> Result<Option<JobSpec>> {
        if let Some(found) = self.cluster.find::<Job>(job).await? {
            return Ok(found.spec);
        }
        let found = self.cluster.find::<CronJob>(job).await?;
        Ok(found.and_then(|cron| cron.spec?.job_template.spec))
    }

    /// Lists the copies that runs of this release created.
    pub(crate) async fn job_copies(&self) -> Result<Vec<String>> {
        let selector = format!("{MANAGED_BY}={OURS},{RELEASE}={}", self.options.release);
        let params = ListParams::default().labels(&selector);
        let jobs = self.cluster.api::<Job>();
        let all = call("listing Jobs", jobs.list(&params)).await?;
        Ok(all.into_iter().filter_map(|it| it.metadata.name).collect())
    }

    /// Removes a copy with its pods and waits until they are gone.
    pub(crate) async fn remove_job_copy(&self, name: &str, armed: &Armed) -> Result<()> {
        if self.cluster.find::<Job>(name).await?.is_none() {
            return Ok(());
        }
        let params = DeleteParams::foreground();
        self.cluster.delete::<Job>(name, &params, armed).await?;
        ensure!(
            self.cluster.await_gone::<Job>(name, DELETE_TIMEOUT).await?,
            "Job {name} still exists {} s after it was deleted, and its pods may act on the servers: find out why they do not \
             end, then resume",
            DELETE_TIMEOUT.as_secs()
        );
        Ok(())
    }
}

#[async_trait]
impl Jobs for KubernetesPlatform {
    fn has_jobs(&self) -> bool {
        true
    }

    async fn job_obstacle(&self, job: &str) -> Result<Option<String>> {
        let namespace = &self.options.namespace;
        if self.read_job_spec(job).await?.is_none() {
            return Ok(Some(format!(
                "there is no Job or CronJob {job} in {namespace}: apply it, suspended if it must not run yet (`spec.suspend`), or name \
                 others in a runbook of your own (`baoctl runbook show reseed`)"
            )));
        }
        let missing = missing_permissions(self, namespace, &RESEED).await?;
        let names = missing.join(", ");
        Ok((!missing.is_empty()).then(|| {
            format!(
                "missing permissions to run Jobs again: {names}; grant them, see `baoctl docs rbac`"
            )
        }))
    }

    async fn job_state(&self, job: &str, run: Uuid) -> Result<Option<JobState>> {
        let copy = copy_name(job, run);
        let log_command = format!("{} logs job/{copy}", self.cluster.kubectl());
        let found = self.cluster.find::<Job>(&copy).await?;
        Ok(found.map(|found| job_state(&found, &log_command)))
    }

    async fn run_job(&self, job: &str, run: Uuid, armed: &Armed) -> Result<()> {
        let copy = copy_name(job, run);
        if self.cluster.find::<Job>(&copy).await?.is_some() {
            return Ok(());
        }
        let spec = self.read_job_spec(job).await?;
        let missing = || refused!("the Job or CronJob {job} no longer exists");
        let object = Job {
            metadata: own_metadata(&copy, &self.options.release),
            spec: Some(reset_job_spec(spec.ok_or_else(missing)?)),
            ..Job::default()
        };
        self.cluster.create(&object, armed).await.map(drop)
    }

    async fn remove_job(&self, job: &str, run: Uuid, armed: &Armed) -> Result<()> {
        self.remove_job_copy(&copy_name(job, run), armed).await
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn job_copy_has_no_traces_of_earlier_run() {
        let spec: JobSpec = serde_json::from_value(json!({
            "suspend": true, "backoffLimit": 2, "ttlSecondsAfterFinished": 60,
            "selector": {"matchLabels": {"batch.kubernetes.io/controller-uid": "one"}},
            "template": {
                "metadata": {"labels": {"app": "seed", "job-name": "vault-seed", "controller-uid": "one",
                    "batch.kubernetes.io/job-name": "vault-seed", "batch.kubernetes.io/controller-uid": "one"}},
                "spec": {"restartPolicy": "Never", "containers": [{"name": "it", "image": "x"}]},
            },
        }))
        .unwrap();
        let copy = serde_json::to_value(reset_job_spec(spec)).unwrap();
        assert_eq!(
            copy,
            json!({"backoffLimit": 2, "template": {"metadata": {"labels": {"app": "seed"}},
                "spec": {"restartPolicy": "Never", "containers": [{"name": "it", "image": "x"}]}}})
        );
    }

    #[test]
    fn job_copy_names_are_short_and_unique() {
        let run = Uuid::parse_str("01890000-0000-7000-8000-0000deadbeef").unwrap();
        assert_eq!(copy_name("vault-seed", run), "vault-seed-deadbeef");
        let long = copy_name(&"x".repeat(63), run);
        assert!(long.len() <= 63, "{long}");
        assert_ne!(copy_name(&format!("{}a", "x".repeat(62)), run), long);
        assert_ne!(
            copy_name("a", Uuid::now_v7()),
            copy_name("a", Uuid::now_v7())
        );
    }

    #[test]
    fn job_state_follows_conditions() {
        let job = |status| -> Job {
            serde_json::from_value(json!({"metadata": {}, "status": status})).unwrap()
        };
        let of = |kind: &str, status: &str| json!({"conditions": [{"type": kind, "status": status, "reason": "BackoffLimitExceeded"}]});
        assert_eq!(
            job_state(&job(of("Complete", "True")), ""),
            JobState::Complete
        );
        assert!(matches!(
            job_state(&job(of("Complete", "False")), ""),
            JobState::Running(_)
        ));
        let failed = job_state(&job(of("Failed", "True")), "kubectl logs");
        assert!(
            matches!(failed, JobState::Failed(why) if why.contains("BackoffLimitExceeded") && why.contains("kubectl logs"))
        );
        let seen = job_state(&job(json!({"active": 1})), "");
        assert_eq!(
            seen,
            JobState::Running("1 pods active, 0 failed".to_owned())
        );
    }
}

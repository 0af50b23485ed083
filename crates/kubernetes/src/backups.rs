//! Backups of the source's volume by Velero, a CSI driver or a `CronJob`.

mod velero;

use std::path::Path;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use kube::api::{Api, ApiResource, DynamicObject, PostParams};
use serde_json::{Value, json};
use uuid::Uuid;

use super::KubernetesPlatform;
use super::api::client::{call, change, ignore_existing, ignore_missing, unless_forbidden};
use super::api::labels::labels;
use super::automation::backup_jobs::BackupMethod;
use super::volume::job_files::JobFile;
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::{BackupSystem, Backups, JobState, Jobs, Result, Servers};

const SNAPSHOT_GROUP: &str = "snapshot.storage.k8s.io";
/// Time in which the controller may repeat a snapshot that it could not take.
const RETRY_LIMIT: SignedDuration = SignedDuration::from_mins(5);

/// Judges a `VolumeSnapshot` of this age. Its controller retries after an error, and then clears
/// it.
fn snapshot_state(status: &Value, age: SignedDuration) -> JobState {
    if status["readyToUse"] == true {
        JobState::Complete
    } else if !status["error"].is_object() {
        JobState::Running("not ready to use".to_owned())
    } else if age < RETRY_LIMIT || status["creationTime"].is_string() {
        JobState::Running("retrying after an error of the driver".to_owned())
    } else {
        JobState::Failed("the driver keeps reporting an error".to_owned())
    }
}

impl KubernetesPlatform {
    /// Returns the class of snapshots that the driver of the source's volume has.
    async fn snapshot_class(&self) -> Result<Option<String>> {
        let kind = "VolumeSnapshotClass";
        let classes = self.cluster.list_optional(SNAPSHOT_GROUP, kind).await?;
        if classes.is_empty() {
            return Ok(None);
        }
        let name = self.source_pvc();
        let pvc = self.cluster.find::<PersistentVolumeClaim>(&name).await?;
        let Some(storage) = pvc.and_then(|it| it.spec?.storage_class_name) else {
            return Ok(None);
        };
        let all = self.cluster.all::<StorageClass>();
        let found = call(format!("reading StorageClass {storage}"), all.get(&storage)).await;
        let found = unless_forbidden(ignore_missing(found))?.flatten();
        let driver = found.map(|it| it.provisioner);
        let has_driver = |it: &&DynamicObject| it.data["driver"].as_str() == driver.as_deref();
        Ok(classes.iter().find(has_driver).map(ResourceExt::name_any))
    }

    /// Returns the active CronJobs that copy the server's data in this way.
    async fn active_jobs(&self, method: BackupMethod) -> Result<Vec<String>> {
        let mut jobs = self.backup_jobs().await?;
        jobs.retain(|it| it.method == method && !it.is_suspended);
        Ok(jobs.into_iter().map(|it| it.name).collect())
    }

    fn source_pvc(&self) -> String {
        let first = self.members().into_iter().next().unwrap_or_default();
        self.volumes.pvc(&first)
    }

    /// Returns the API of a system's backups; `None` if it is not there, or the user has no right to it.
    async fn backups_of(
        &self,
        system: &BackupSystem,
    ) -> Result<Option<(Api<DynamicObject>, ApiResource)>> {
        let (group, kind, namespace) = match system {
            BackupSystem::Velero(namespace) => (velero::GROUP, "Backup", namespace),
            BackupSystem::VolumeSnapshots(_) => {
                (SNAPSHOT_GROUP, "VolumeSnapshot", &self.options.namespace)
            }
            BackupSystem::CronJob(_) => return Ok(None),
        };
        let Some(resource) = self.cluster.resource(group, kind).await? else {
            return Ok(None);
        };
        let api = self.cluster.dynamic(namespace, &resource);
        let seen = call(format!("reading a {kind}"), api.get_opt("baoctl")).await;
        Ok(unless_forbidden(seen)?.map(|_| (api, resource)))
    }

    /// Returns the run's last try, and the name of the next one.
    async fn last_backup(
        &self,
        api: &Api<DynamicObject>,
        run: Uuid,
    ) -> Result<(Option<DynamicObject>, String)> {
        let (mut last, mut number) = (None, 1);
        loop {
            let name = format!("baoctl-{run}-{number}");
            match call(format!("reading backup {name}"), api.get_opt(&name)).await? {
                None => return Ok((last, name)),
                found => (last, number) = (found, number + 1),
            }
        }
    }

    async fn state_of(&self, system: &BackupSystem, backup: &DynamicObject) -> Result<JobState> {
        if matches!(system, BackupSystem::Velero(_)) {
            return self.velero_state(backup).await;
        }
        let now = Timestamp::now();
        let age = now.duration_since(backup.creation_timestamp().map_or(now, |it| it.0));
        Ok(snapshot_state(&backup.data["status"], age))
    }
}

#[async_trait]
impl Backups for KubernetesPlatform {
    async fn backup_systems(&self) -> Result<Vec<BackupSystem>> {
        let mut found = Vec::new();
        if let Some(location) = self.velero_locations().await?.first() {
            let namespace = location.namespace().unwrap_or_default();
            found.push(BackupSystem::Velero(namespace));
        }
        let class = self.snapshot_class().await?;
        found.extend(class.map(BackupSystem::VolumeSnapshots));
        let mut usable = Vec::new();
        for system in found {
            if self.backups_of(&system).await?.is_some() {
                usable.push(system);
            }
        }
        for job in self.active_jobs(BackupMethod::Volume).await? {
            if self.job_obstacle(&job).await?.is_none() {
                usable.push(BackupSystem::CronJob(job));
            }
        }
        Ok(usable)
    }

    async fn backup_state(&self, system: &BackupSystem, run: Uuid) -> Result<Option<JobState>> {
        if let BackupSystem::CronJob(job) = system {
            return self.job_state(job, run).await;
        }
        let Some((api, _)) = self.backups_of(system).await? else {
            return Ok(None);
        };
        match self.last_backup(&api, run).await?.0 {
            Some(backup) => self.state_of(system, &backup).await.map(Some),
            None => Ok(None),
        }
    }

    async fn start_backup(&self, system: &BackupSystem, run: Uuid, armed: &Armed) -> Result<()> {
        if let BackupSystem::CronJob(job) = system {
            if let Some(JobState::Failed(_)) = self.job_state(job, run).await? {
                self.remove_job(job, run, armed).await?;
            }
            return self.run_job(job, run, armed).await;
        }
        let Some((api, resource)) = self.backups_of(system).await? else {
            return Ok(());
        };
        let (last, name) = self.last_backup(&api, run).await?;
        if let Some(last) = &last
            && !matches!(self.state_of(system, last).await?, JobState::Failed(_))
        {
            return Ok(());
        }
        let spec = if let BackupSystem::VolumeSnapshots(class) = system {
            let source = json!({"persistentVolumeClaimName": self.source_pvc()});
            json!({"volumeSnapshotClassName": class, "source": source})
        } else {
            self.velero_spec(api.namespace().unwrap_or_default())
                .await?
        };
        let mut object = DynamicObject::new(&name, &resource).data(json!({"spec": spec}));
        object.metadata.labels = Some(labels(&self.options.release));
        let doing = format!("starting a backup by {system}");
        ignore_existing(change(armed, doing, api.create(&PostParams::default(), &object)).await)
    }

    async fn snapshot_jobs(&self) -> Result<Vec<String>> {
        self.active_jobs(BackupMethod::Snapshot).await
    }

    async fn fetch_snapshot(
        &self,
        job: &str,
        age: Duration,
        to: &Path,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<Option<String>> {
        let jobs = self.backup_jobs().await?;
        let found = jobs.into_iter().find(|it| it.name == job);
        let Some((found, pvc)) = found.and_then(|it| Some((it.template, it.target?))) else {
            return Ok(None);
        };
        // Pods are large, and so is a future that holds some.
        let fetched =
            Box::pin(self.fetch_job_file(found, &pvc, JobFile::Within(age), to, meter, armed));
        fetched.await.map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshot_outlasts_a_passing_error_and_counts_once_it_is_ready() {
        let after = |minutes, status| snapshot_state(&status, SignedDuration::from_mins(minutes));
        assert_eq!(after(1, json!({"readyToUse": true})), JobState::Complete);
        for running in [
            after(9, json!({"readyToUse": false})),
            after(1, json!({"error": {}})),
            after(
                9,
                json!({"error": {}, "creationTime": "2026-01-01T10:00:00Z"}),
            ),
        ] {
            assert!(matches!(running, JobState::Running(_)), "{running:?}");
        }
        assert!(matches!(
            after(9, json!({"error": {}})),
            JobState::Failed(_)
        ));
    }
}

//! The CronJob that saves snapshots: to a PVC with the server's image, or to S3 with the chart's
//! agent.
//!
//! Its objects are no part of the release, so `helm rollback` and `helm uninstall` leave them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::api::DeleteParams;
use kube::{Resource, ResourceExt};
use secrecy::SecretString;
use serde_json::{Value, json};
use uuid::Uuid;

use super::jobs::copy_name;
use super::schedule_objects::{PVC, VOLUME, find_outdated};
use crate::KubernetesPlatform;
use crate::api::apply::{ApplyMode, apply, merge_patch};
use crate::api::labels::OURS;
use crate::api::objects::{Object, from_json};
use crate::api::wait::{tolerate_transient, wait_for};
use crate::inspect::permissions::require_token_review;
use crate::inspect::template::bytes;
use crate::pods::status::check_start;
use crate::volume::job_files::JobFile;
use baoctl_core::journal::Armed;
use baoctl_core::model::SilentMeter;
use baoctl_platform::chart::fields::{list, text};
use baoctl_platform::chart::job_policy::BACKUP_LABEL as LABEL;
use baoctl_platform::retention::name_verified_mark;
use baoctl_platform::schedule::{LOGIN, LoginWriter, Schedule, ScheduledJob, Scheduler};
use baoctl_platform::{JobState, Jobs, Result, ensure, refused};

/// The annotation of a CronJob that is suspended only while the server is not on Raft.
const PAUSED: &str = "baoctl/paused";

fn list_containers(job: &CronJob) -> Value {
    json!(job.spec)["jobTemplate"]["spec"]["template"]["spec"]["containers"].take()
}

/// Returns an image without its tag and digest.
fn name_repository(image: &str) -> &str {
    let name = image.split('@').next().unwrap_or_default();
    name.rsplit_once(':')
        .filter(|it| !it.1.contains('/'))
        .map_or(name, |it| it.0)
}

/// Describes a CronJob. `settings` is the data of the `ConfigMap` of its name.
fn describe_job(job: &CronJob, settings: &Value) -> ScheduledJob {
    let (containers, marks) = (list_containers(job), job.annotations());
    let prefix = list(&containers[0]["env"]).find(|it| it["name"] == "PREFIX");
    let is_of_git = |it: &str| it.starts_with("kustomize-controller") || it.starts_with("argocd");
    let mut managers = job
        .managed_fields()
        .iter()
        .filter_map(|it| it.manager.as_deref());
    ScheduledJob {
        name: job.name_any(),
        prefix: prefix.map(|it| text(&it["value"]).to_owned()),
        is_suspended: json!(job.spec)["suspend"] == true && !marks.contains_key(PAUSED),
        is_from_git: managers.any(is_of_git),
        outdated: find_outdated(&json!(job), settings),
    }
}

impl KubernetesPlatform {
    /// Returns the name of the CronJob, its account and its PVC.
    pub(super) fn backup_name(&self) -> String {
        format!("{}-raft-backup", self.layout.set)
    }

    /// Applies an object, and describes that. Of what it has not made, it takes only a PVC.
    async fn apply_own<K: Object>(&self, object: &Value, mode: ApplyMode<'_>) -> Result<String> {
        let (kind, name) = (K::kind(&()), from_json::<K>(object.clone())?.name_any());
        let found = self.cluster.find::<K>(&name).await?;
        ensure!(
            kind == PVC || found.is_none_or(|it| it.labels().contains_key(LABEL)),
            "{kind} {name} exists and was not created by baoctl: keep using it, or remove it"
        );
        let (_, conflicts) = apply::<K>(&self.cluster, object, mode).await?;
        Ok(
            match conflicts
                .iter()
                .map(|it| &it.manager)
                .find(|it| *it != OURS)
            {
                Some(other) => format!(
                    "apply {kind} {name} over what {other} has set; if that is from Git, add --repo"
                ),
                None => format!("apply {kind} {name}"),
            },
        )
    }

    async fn apply_all(&self, objects: &[Value], mode: ApplyMode<'_>) -> Result<Vec<String>> {
        let mut calls = Vec::new();
        for it in objects {
            calls.push(match it["kind"].as_str() {
                Some(PVC) => self.apply_own::<PersistentVolumeClaim>(it, mode).await?,
                Some("CronJob") => self.apply_own::<CronJob>(it, mode).await?,
                Some("NetworkPolicy") => self.apply_own::<NetworkPolicy>(it, mode).await?,
                Some("ConfigMap") => self.apply_own::<ConfigMap>(it, mode).await?,
                _ => self.apply_own::<ServiceAccount>(it, mode).await?,
            });
        }
        Ok(calls)
    }

    /// Deletes an object of the schedule, and leaves any other of that name.
    async fn remove_own<K: Object>(&self, name: &str, armed: &Armed) -> Result<()> {
        if self
            .cluster
            .find::<K>(name)
            .await?
            .is_some_and(|it| it.labels().contains_key(LABEL))
        {
            self.cluster
                .delete::<K>(name, &DeleteParams::background(), armed)
                .await?;
        }
        Ok(())
    }

    /// Deletes the network policies of a CronJob, but for those among these objects.
    async fn remove_job_policies(&self, job: &str, kept: &[Value], armed: &Armed) -> Result<()> {
        for name in ["ingress", "egress"].map(|it| format!("{job}-{it}")) {
            if !kept.iter().any(|it| it["metadata"]["name"] == name) {
                self.remove_own::<NetworkPolicy>(&name, armed).await?;
            }
        }
        Ok(())
    }

    async fn patch_job(&self, name: &str, patch: &Value, armed: &Armed) -> Result<()> {
        let doing = format!("changing CronJob {name}");
        merge_patch(&self.cluster.api::<CronJob>(), name, patch, doing, armed).await
    }

    /// Ends the pause of a CronJob, if it has one. Returns it as it was.
    async fn end_pause(&self, name: &str, armed: &Armed) -> Result<CronJob> {
        let job = self.cluster.get::<CronJob>(name).await?;
        if job.annotations().contains_key(PAUSED) {
            let patch =
                json!({"metadata": {"annotations": {PAUSED: null}}, "spec": {"suspend": null}});
            self.patch_job(name, &patch, armed).await?;
        }
        Ok(job)
    }

    /// Runs a CronJob once. It owns the Job, so it records its success and removes it in time.
    async fn run_once(&self, name: &str, armed: &Armed) -> Result<()> {
        let (cron, id) = (self.cluster.get::<CronJob>(name).await?, Uuid::new_v4());
        let (job, owner) = (copy_name(name, id), cron.controller_owner_ref(&()));
        self.run_job(name, id, armed).await?;
        let patch = json!({"metadata": {"labels": null, "ownerReferences": [owner]}});
        let jobs = self.cluster.api::<Job>();
        merge_patch(&jobs, &job, &patch, "changing the first Job", armed).await?;
        let kubectl = self.cluster.kubectl();
        let see = format!("see `{kubectl} logs job/{job}` and `{kubectl} describe job {job}`");
        let failed = |why| refused!("Job {job} has not succeeded: {why}; {see}");
        let observe = || async {
            if let Some(JobState::Complete) = self.job_state(name, id).await? {
                return Ok(Ok(()));
            }
            let mut pods = self.cluster.list::<Pod>().await?.into_iter();
            let pod = pods.find(|it| it.labels().get("job-name") == Some(&job));
            let pod = pod.filter(|it| json!(it.status)["phase"] != "Succeeded");
            let state = pod.as_ref().map(check_start).transpose().map_err(failed)?;
            Ok(Err(state.unwrap_or_else(|| "it has no pod".to_owned())))
        };
        let observe = || async { tolerate_transient(observe().await) };
        let ended = wait_for(Duration::from_mins(10), Duration::from_secs(1), observe).await?;
        ended.map_err(failed)
    }

    /// Copies the newest snapshot with this text in its name from the PVC. It needs no server.
    pub async fn fetch_backup(&self, text: &str, to: &Path, armed: &Armed) -> Result<PathBuf> {
        let pvc = (VOLUME.to_owned(), self.backup_name());
        self.cluster.get::<PersistentVolumeClaim>(&pvc.1).await?;
        let pod = from_json(json!({"spec": self.build_backup_pod().await?}))?;
        let (wanted, part) = (JobFile::Newest(text), to.join("part"));
        let found = self.fetch_job_file(pod, &pvc, wanted, &part, &SilentMeter, armed);
        let file = to.join(Path::new(&found.await?).file_name().unwrap_or_default());
        baoctl_core::files::rename(&part, &file)?;
        Ok(file)
    }
}

#[async_trait]
impl Scheduler for KubernetesPlatform {
    async fn plan_schedule(&self, schedule: &Schedule) -> Result<Vec<String>> {
        require_token_review(self).await?;
        let objects = self.build_schedule(schedule).await?;
        self.apply_all(&objects, ApplyMode::DryRun).await
    }

    async fn build_objects(&self, schedule: &Schedule) -> Result<Vec<Value>> {
        self.build_schedule(schedule).await
    }

    async fn list_scheduled_jobs(&self) -> Result<Vec<ScheduledJob>> {
        let (mut own, mut jobs) = (self.cluster.list::<CronJob>().await?, Vec::new());
        own.retain(|it| it.labels().get(LABEL) == Some(&self.options.release));
        for job in own {
            // It only fills in a printed command.
            let settings = self.cluster.find::<ConfigMap>(&job.name_any()).await;
            jobs.push(describe_job(&job, &json!(settings.ok())["data"]));
        }
        Ok(jobs)
    }

    async fn write_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()> {
        // The server reviews with its pod's own token and CA, which Kubernetes renews.
        let config = json!({"kubernetes_host": "https://kubernetes.default.svc"});
        let config = (format!("auth/{LOGIN}/config"), config);
        let role = json!({
            "bound_service_account_names": [self.backup_name()],
            "bound_service_account_namespaces": [self.options.namespace],
        });
        let node = &self.http_node(member)?;
        LoginWriter { node, token, armed }
            .write_all("kubernetes", config, role)
            .await
    }

    async fn remove_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()> {
        let node = &self.http_node(member)?;
        LoginWriter { node, token, armed }.remove_all().await
    }

    async fn write_schedule(&self, schedule: &Schedule, armed: &Armed) -> Result<()> {
        let objects = self.build_schedule(schedule).await?;
        self.apply_all(&objects, ApplyMode::Force(armed)).await?;
        for job in objects.iter().filter(|it| it["kind"] == "CronJob") {
            let name = text(&job["metadata"]["name"]);
            self.remove_job_policies(name, &objects, armed).await?;
            self.end_pause(name, armed).await?;
        }
        Ok(())
    }

    async fn remove_schedule(&self, armed: &Armed) -> Result<()> {
        for name in [self.backup_name(), format!("{}-snapshot", self.layout.set)] {
            self.remove_own::<CronJob>(&name, armed).await?;
            self.remove_own::<ConfigMap>(&name, armed).await?;
            self.remove_job_policies(&name, &[], armed).await?;
        }
        self.remove_own::<ServiceAccount>(&self.backup_name(), armed)
            .await
    }

    async fn pause_job(&self, job: &ScheduledJob, armed: &Armed) -> Result<()> {
        let why = "the server is not on Raft";
        let patch = json!({"metadata": {"annotations": {PAUSED: why}}, "spec": {"suspend": true}});
        self.patch_job(&job.name, &patch, armed).await
    }

    async fn update_job(&self, job: &ScheduledJob, armed: &Armed) -> Result<bool> {
        let mut containers = list_containers(&self.end_pause(&job.name, armed).await?);
        let new = json!(self.build_backup_pod().await?)["containers"][0]["image"].take();
        let images = [&containers[0]["image"], &new].map(text);
        // Another image is the chart's agent, or the operator's choice.
        if images[0] == images[1] || name_repository(images[0]) != name_repository(images[1]) {
            return Ok(false);
        }
        containers[0]["image"] = new;
        let patch = json!({"spec": {"jobTemplate": {"spec": {"template": {"spec": {"containers": containers}}}}}});
        self.patch_job(&job.name, &patch, armed)
            .await
            .map(|()| true)
    }

    async fn run_job_once(&self, job: &ScheduledJob, armed: &Armed) -> Result<bool> {
        self.run_once(&job.name, armed).await.map(|()| true)
    }

    async fn mark_verified(&self, of: &Schedule, name: &str, armed: &Armed) -> Result<()> {
        let pvc = (VOLUME.to_owned(), self.backup_name());
        let pod = from_json(json!({"spec": self.build_backup_pod().await?}))?;
        let mark = name_verified_mark(&of.prefix);
        Box::pin(self.write_job_file(pod, &pvc, &mark, name, armed)).await
    }

    async fn measure_room(&self, _: &Schedule) -> Option<u64> {
        let pvc: PersistentVolumeClaim = self.cluster.get(&self.backup_name()).await.ok()?;
        bytes(&pvc.status?.capacity?.get("storage")?.0)
    }

    async fn find_newest(&self, of: &Schedule, scratch: &Path, armed: &Armed) -> Result<PathBuf> {
        self.fetch_backup(&of.prefix, scratch, armed).await
    }
}

//! The CronJob that saves snapshots: to a PVC with the server's image, or to S3 with the chart's
//! agent.
//!
//! Its objects are no part of the release, so `helm rollback` and `helm uninstall` leave them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use itertools::Itertools;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, PodSpec, ServiceAccount};
use kube::{Resource, ResourceExt};
use serde_json::{Value, json};
use uuid::Uuid;

use super::jobs::copy_name;
use crate::journal::Armed;
use crate::model::SilentMeter;
use crate::platform::kubernetes::KubernetesPlatform;
use crate::platform::kubernetes::api::apply::{ApplyMode, apply, merge_patch};
use crate::platform::kubernetes::api::objects::{Object, from_json};
use crate::platform::kubernetes::api::wait::{tolerate_transient, wait_for};
use crate::platform::kubernetes::pods::status::check_start;
use crate::platform::kubernetes::release::{helm::Values, layout::source_of};
use crate::platform::kubernetes::volume::{helper_pod, job_files::JobFile};
use crate::platform::schedule::{LOGIN, SCRIPT, Schedule, Scheduler};
use crate::platform::{JobState, Jobs, Result, bail, ensure, refused};

/// The label of a schedule's objects and pods; its value is the release.
const LABEL: &str = "baoctl/backup";
const PVC: &str = "PersistentVolumeClaim";
const VOLUME: &str = "snapshots";
const JWT: &str = "jwt=@/var/run/secrets/kubernetes.io/serviceaccount/token";

impl KubernetesPlatform {
    /// Returns the name of the CronJob, its account and its PVC.
    fn backup_name(&self) -> String {
        format!("{}-raft-backup", self.layout.set)
    }

    /// Builds a pod with the server's image and user that mounts the snapshots.
    async fn build_backup_pod(&self) -> Result<PodSpec> {
        let real = self.stateful_set().await?.spec.unwrap_or_default().template;
        let (path, name) = (self.server_config().await?.path, self.backup_name());
        let (data, _) = self.layout.pvc_template_of(&path)?;
        let image = self.options.helper_image.as_deref();
        let mut pod = json!(helper_pod::build(&real, &name, data, &name, None, image)?.spec);
        pod["nodeSelector"] = json!(real.spec.and_then(|it| it.node_selector));
        pod["volumes"] = json!([
            helper_pod::pvc_volume(VOLUME, &name),
            {"name": "home", "emptyDir": {"medium": "Memory"}},
        ]);
        pod["containers"][0]["volumeMounts"] = json!([
            {"name": VOLUME, "mountPath": "/snapshots"},
            {"name": "home", "mountPath": "/home/backup"},
        ]);
        from_json(pod)
    }

    /// Builds the PVC and the CronJob that writes to it.
    async fn build_own_job(&self, schedule: &Schedule) -> Result<Vec<Value>> {
        // With the members that `scale` may add.
        let members = (0..self.options.members.max(5)).rev();
        let mut addresses = members.map(|it| self.internal_url(&self.layout.member(it)));
        let (mut pod, name) = (json!(self.build_backup_pod().await?), self.backup_name());
        let role = format!("role={LOGIN}");
        pod["containers"][0]["command"] = json!(["sh", "-c", SCRIPT, "sh", role, JWT]);
        pod["containers"][0]["env"] = json!([
            {"name": "BAO", "value": "bao"},
            {"name": "HOME", "value": "/home/backup"},
            {"name": "DIRECTORY", "value": "/snapshots"},
            {"name": "PREFIX", "value": schedule.prefix},
            {"name": "KEEP", "value": schedule.keep.to_string()},
            {"name": "ADDRESSES", "value": addresses.join(" ")},
        ]);
        let of_member = self.volumes.pvc(&schedule.member);
        let like: PersistentVolumeClaim = match self.cluster.find(&name).await? {
            Some(existing) => existing,
            None => self.cluster.get(&of_member).await?,
        };
        let like = like.spec.unwrap_or_default();
        Ok(vec![
            json!({"apiVersion": "v1", "kind": PVC, "metadata": {"name": name, "annotations": {
                "kustomize.toolkit.fluxcd.io/prune": "disabled",
                "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
            }}, "spec": {
                "accessModes": like.access_modes, "resources": like.resources,
                "storageClassName": like.storage_class_name,
            }}),
            json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": {
                "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": {"spec": pod}}},
            }}),
        ])
    }

    /// Renders the `snapshotAgent` of the installed chart with these values.
    async fn render_agent(&self, agent: Value) -> Result<Vec<Value>> {
        let values = Values::Generated(json!({"snapshotAgent": agent}));
        let mut objects = self.plan_upgrade(values, None).await?.rendered.objects;
        objects.retain(|it| it["metadata"]["name"] == format!("{}-snapshot", self.layout.set));
        if objects.is_empty() {
            bail!("the installed chart has no `snapshotAgent`: upgrade it, or leave out --s3");
        }
        for it in &mut objects {
            // Without these, helm refuses to render objects that exist.
            let annotations = &mut it["metadata"]["annotations"];
            annotations["meta.helm.sh/release-name"] = json!(self.options.release);
            annotations["meta.helm.sh/release-namespace"] = json!(self.options.namespace);
        }
        Ok(objects)
    }

    /// Lets a pod verify the members' certificate. It gets no private key.
    async fn add_trust(&self, pod: &mut PodSpec) -> Result<()> {
        let certificate = self.server_config().await?.certificate;
        let mut file = self.layout.ca_file.clone().or(certificate);
        let (set, container) = (self.stateful_set().await?, &mut pod.containers[0]);
        if let Some(source) = file.as_ref().and_then(|it| source_of(&set, it)) {
            let kind = if source.secret { "secret" } else { "configMap" };
            let volume = from_json(json!({"name": "baoctl-ca", "projected": {"sources": [
                {kind: {"name": source.object, "items": [{"key": source.key, "path": "ca.crt"}]}},
            ]}}))?;
            let mount = from_json(json!({"name": "baoctl-ca", "mountPath": "/ca"}))?;
            pod.volumes.get_or_insert_default().push(volume);
            container.volume_mounts.get_or_insert_default().push(mount);
            file = Some("/ca/ca.crt".to_owned());
        }
        let first = format!("{}.{}", self.layout.member(0), self.layout.service);
        let host = self.join_server_name().or(Some(first));
        let variables = container.env.get_or_insert_default();
        for (name, value) in [("BAO_CACERT", file), ("BAO_TLS_SERVER_NAME", host)] {
            if variables.iter().all(|it| it.name != name) {
                variables.push(from_json(json!({"name": name, "value": value}))?);
            }
        }
        Ok(())
    }

    /// Builds all objects of a schedule. None holds a secret.
    pub(crate) async fn build_schedule(&self, schedule: &Schedule) -> Result<Vec<Value>> {
        let (name, when) = (self.backup_name(), &schedule.when);
        let account =
            json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}});
        let mut objects = vec![account];
        objects.extend(if let Some(((uri, host), secret)) = &schedule.s3 {
            // The agent removes every old file of its directory, so it gets one of its own.
            let uri = format!("{}/{}/", uri.trim_end_matches('/'), schedule.prefix);
            let agent = json!({
                "enabled": true, "restartPolicy": "Never", "s3CredentialsSecret": secret,
                "serviceAccount": {"create": false, "name": name},
                "config": {
                    "s3Host": host, "s3Bucket": uri.split('/').nth(2), "s3Uri": uri,
                    "s3ExpireDays": schedule.keep.to_string(), "baoAuthPath": LOGIN, "baoRole": LOGIN,
                },
            });
            self.render_agent(agent).await?
        } else {
            self.build_own_job(schedule).await?
        });
        for object in &mut objects {
            object["metadata"]["namespace"] = json!(self.options.namespace);
            object["metadata"]["labels"][LABEL] = json!(self.options.release);
            let Some(job) = object.pointer_mut("/spec/jobTemplate/spec") else {
                continue;
            };
            let mut pod: PodSpec = from_json(job["template"]["spec"].take())?;
            pod.service_account_name = Some(name.clone());
            pod.automount_service_account_token = Some(true);
            if self.tls {
                self.add_trust(&mut pod).await?;
            }
            job["template"]["spec"] = json!(pod);
            job["template"]["metadata"]["labels"][LABEL] = json!(self.options.release);
            // A Job that hangs would keep all later ones from starting.
            job["activeDeadlineSeconds"] = json!(3600);
            job["backoffLimit"] = json!(2);
            let mark = if when.contains([' ', '@']) { "" } else { "@" };
            object["spec"]["schedule"] = json!(format!("{mark}{when}"));
        }
        Ok(objects)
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
        Ok(match conflicts.first().map(|it| &it.manager) {
            Some(other) => format!(
                "apply {kind} {name} over what {other} has set; if that is from Git, add --repo"
            ),
            None => format!("apply {kind} {name}"),
        })
    }

    async fn apply_all(&self, objects: &[Value], mode: ApplyMode<'_>) -> Result<Vec<String>> {
        let mut calls = Vec::new();
        for it in objects {
            calls.push(match it["kind"].as_str() {
                Some(PVC) => self.apply_own::<PersistentVolumeClaim>(it, mode).await?,
                Some("CronJob") => self.apply_own::<CronJob>(it, mode).await?,
                Some("ConfigMap") => self.apply_own::<ConfigMap>(it, mode).await?,
                _ => self.apply_own::<ServiceAccount>(it, mode).await?,
            });
        }
        Ok(calls)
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
    pub(crate) async fn fetch_backup(
        &self,
        text: &str,
        to: &Path,
        armed: &Armed,
    ) -> Result<PathBuf> {
        let pvc = (VOLUME.to_owned(), self.backup_name());
        self.cluster.get::<PersistentVolumeClaim>(&pvc.1).await?;
        let pod = from_json(json!({"spec": self.build_backup_pod().await?}))?;
        let (wanted, part) = (JobFile::Newest(text), to.join("part"));
        let found = self.fetch_job_file(pod, &pvc, wanted, &part, &SilentMeter, armed);
        let file = to.join(Path::new(&found.await?).file_name().unwrap_or_default());
        crate::files::rename(&part, &file)?;
        Ok(file)
    }
}

#[async_trait]
impl Scheduler for KubernetesPlatform {
    async fn plan_schedule(&self, schedule: &Schedule) -> Result<Vec<String>> {
        let objects = self.build_schedule(schedule).await?;
        self.apply_all(&objects, ApplyMode::DryRun).await
    }

    async fn start_schedule(&self, schedule: &Schedule, armed: &Armed) -> Result<()> {
        // The server reviews with its pod's own token and CA, which Kubernetes renews.
        let config = json!({"kubernetes_host": "https://kubernetes.default.svc"});
        let config = (format!("auth/{LOGIN}/config"), config);
        let role = json!({
            "bound_service_account_names": [self.backup_name()],
            "bound_service_account_namespaces": [self.options.namespace],
        });
        let node = self.http_node(&schedule.member)?;
        let login = schedule.write_login(&node, "kubernetes", config, role, armed);
        login.await?;
        let objects = self.build_schedule(schedule).await?;
        self.apply_all(&objects, ApplyMode::Force(armed)).await?;
        let name = objects
            .last()
            .and_then(|it| it["metadata"]["name"].as_str());
        self.run_once(name.unwrap_or_default(), armed).await
    }

    async fn find_newest(&self, of: &Schedule, scratch: &Path, armed: &Armed) -> Result<PathBuf> {
        self.fetch_backup(&of.prefix, scratch, armed).await
    }
}

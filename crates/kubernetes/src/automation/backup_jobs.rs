//! CronJobs that look like backups of the server, and what they really copy.

use itertools::Itertools;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{ConfigMap, Container, PodSpec, PodTemplateSpec};
use kube::ResourceExt;

use crate::KubernetesPlatform;
use baoctl_platform::chart::usage::{Use, code_of};
use baoctl_platform::{Result, Servers};

/// The effect of a CronJob that looks like a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BackupMethod {
    /// It saves a Raft snapshot.
    Snapshot,
    /// It copies the data volume.
    Volume,
    /// It only asks the server for its status.
    Status,
    /// Its text does not show what it copies.
    Unknown,
}

/// A CronJob that looks like a backup of the server.
#[derive(Debug)]
pub(crate) struct BackupJob {
    pub(crate) name: String,
    pub(crate) method: BackupMethod,
    pub(crate) is_suspended: bool,
    /// True if it has ever succeeded.
    pub(crate) has_run: bool,
    /// The template of its pods.
    pub(crate) template: PodTemplateSpec,
    /// The volume that it writes to, and its PVC.
    pub(crate) target: Option<(String, String)>,
}

/// Names of jobs that copy something.
const NAMES: [&str; 3] = ["backup", "snapshot", "dump"];
/// Words that name the server, its program or its address.
const SERVERS: [&str; 5] = ["openbao", "bao", "vault", "BAO_ADDR", "VAULT_ADDR"];
/// Programs that copy files or volumes.
const COPIERS: [&str; 10] = [
    "tar",
    "cp",
    "rsync",
    "rclone",
    "restic",
    "kopia",
    "borg",
    "zip",
    "velero",
    "duplicity",
];
/// Calls that save a snapshot, and calls that restore one.
const SAVES: [&str; 2] = ["raft snapshot save", "sys/storage/raft/snapshot"];
const RESTORES: [&str; 3] = [
    "raft snapshot restore",
    "raft/snapshot-force",
    "--data-binary",
];
/// Words of a job that asks for the status, and of one that also reads secrets.
const STATUS: [&str; 3] = ["status", "seal-status", "health"];
const READS: [&str; 5] = ["kv", "read", "list", "export", "secret"];

impl KubernetesPlatform {
    /// Returns the CronJobs of the namespace that look like backups of the server.
    pub(crate) async fn backup_jobs(&self) -> Result<Vec<BackupJob>> {
        let mut sources = vec![self.server_config().await?.path];
        sources.extend(self.members().iter().map(|it| self.volumes.pvc(it)));
        let mut found = Vec::new();
        for job in self.cluster.list::<CronJob>().await? {
            let mut maps = Vec::new();
            for name in template_of(&job).iter().flat_map(|it| mounted_maps(it)) {
                maps.extend(self.cluster.find(name).await?);
            }
            found.extend(recognize(&job, maps, &sources));
        }
        Ok(found)
    }

    /// Names the Jobs and CronJobs of the namespace that initialise an empty server.
    pub(crate) async fn list_initializers(&self) -> Result<Vec<String>> {
        self.list_jobs_that(&[Use::Initialises]).await
    }

    /// Lists the Jobs and CronJobs of the namespace that use a server in one of these ways.
    pub(crate) async fn list_jobs_that(&self, uses: &[Use]) -> Result<Vec<String>> {
        let (jobs, schedules) = (
            self.cluster.list::<Job>().await?,
            self.cluster.list::<CronJob>().await?,
        );
        let jobs = jobs.iter().filter_map(|it| {
            Some((
                format!("Job {}", it.name_any()),
                &it.spec.as_ref()?.template,
            ))
        });
        let schedules = schedules
            .iter()
            .filter_map(|it| Some((format!("CronJob {}", it.name_any()), template_of(it)?)));
        let mut found = Vec::new();
        for (name, template) in jobs.chain(schedules).collect::<Vec<_>>() {
            let mut maps = Vec::new();
            for map in mounted_maps(template).collect::<Vec<_>>() {
                maps.extend(self.cluster.find(map).await?);
            }
            let text = template.spec.as_ref().map(|pod| text_of(pod, maps));
            found.extend(text.filter(|it| uses.contains(&Use::of(it))).map(|_| name));
        }
        Ok(found)
    }
}

fn template_of(job: &CronJob) -> Option<&PodTemplateSpec> {
    Some(&job.spec.as_ref()?.job_template.spec.as_ref()?.template)
}

/// Returns the names of the `ConfigMaps` that the pods mount, which may hold their scripts.
fn mounted_maps(template: &PodTemplateSpec) -> impl Iterator<Item = &str> {
    let volumes = template.spec.iter().flat_map(|it| &it.volumes).flatten();
    volumes.filter_map(|it| Some(it.config_map.as_ref()?.name.as_str()))
}

fn containers(pod: &PodSpec) -> impl Iterator<Item = &Container> {
    pod.init_containers.iter().flatten().chain(&pod.containers)
}

/// Judges a CronJob by its text; `None` if it does not look like a backup of the server.
///
/// `sources` are the data directory and the members' PVCs.
fn recognize(job: &CronJob, maps: Vec<ConfigMap>, sources: &[String]) -> Option<BackupJob> {
    let template = template_of(job)?;
    let pod = template.spec.as_ref()?;
    let text = text_of(pod, maps);
    let has_any = |phrases: &[&str]| phrases.iter().any(|it| text.contains(it));
    let has_word = |known: &[&str]| {
        let is_part = |it: char| it.is_alphanumeric() || "-_".contains(it);
        text.split(|it| !is_part(it)).any(|it| known.contains(&it))
    };
    let name = job.name_any();
    let is_named = NAMES.iter().any(|it| name.contains(it));
    let is_of_server = has_word(&SERVERS) || SERVERS.iter().any(|it| name.contains(it));
    // The agent of the chart has its script in its image.
    let mut images = containers(pod).filter_map(|it| it.image.as_deref());
    let is_agent = images.any(|it| it.contains("snapshot")) && is_of_server;
    let claims = pod.volumes.iter().flatten().filter_map(|it| {
        let source = it.persistent_volume_claim.as_ref()?;
        Some((it.name.as_str(), source.claim_name.as_str()))
    });
    let claims: Vec<(&str, &str)> = claims.collect();
    let reads = |it: &String| text.contains(it) || claims.iter().any(|(_, claim)| claim == it);
    let method = if has_any(&SAVES) || is_agent {
        // A job that also restores must not run at another time than its own.
        if has_any(&RESTORES) {
            BackupMethod::Unknown
        } else {
            BackupMethod::Snapshot
        }
    } else if sources.iter().any(reads) && has_word(&COPIERS) {
        BackupMethod::Volume
    } else if !is_named || !is_of_server {
        return None;
    } else if has_word(&STATUS) && !has_word(&READS) {
        BackupMethod::Status
    } else {
        BackupMethod::Unknown
    };
    let mounts = containers(pod).flat_map(|it| it.volume_mounts.iter().flatten());
    let targets = mounts.filter_map(|mount| {
        let target = claims.iter().find(|(volume, _)| *volume == mount.name)?;
        Some((!text.contains(&mount.mount_path), *target))
    });
    // The first one whose path the job names, or else the first.
    let target = targets.min_by_key(|(is_unnamed, _)| *is_unnamed);
    Some(BackupJob {
        name,
        method,
        is_suspended: job.spec.as_ref()?.suspend == Some(true),
        has_run: job
            .status
            .as_ref()
            .is_some_and(|it| it.last_successful_time.is_some()),
        template: template.clone(),
        target: target.map(|(_, (volume, pvc))| (volume.to_owned(), pvc.to_owned())),
    })
}

/// Returns where a `ConfigMap` is mounted.
fn mount_paths<'pod>(pod: &'pod PodSpec, map: &str) -> Vec<&'pod str> {
    let mut volumes = pod.volumes.iter().flatten();
    let volume = volumes.find(|it| it.config_map.as_ref().is_some_and(|it| it.name == map));
    let mounts = containers(pod).flat_map(|it| it.volume_mounts.iter().flatten());
    let mounts = mounts.filter(move |it| volume.is_some_and(|volume| volume.name == it.name));
    mounts.map(|it| it.mount_path.as_str()).collect()
}

/// Returns all that the pods run in one line, without comments.
fn text_of(pod: &PodSpec, maps: Vec<ConfigMap>) -> String {
    let mut text = String::new();
    for container in containers(pod) {
        let run = container.command.iter().chain(&container.args).flatten();
        let variables = container.env.iter().flatten();
        let variables = variables.flat_map(|it| [Some(&it.name), it.value.as_ref()]);
        for word in container.image.iter().chain(run).chain(variables.flatten()) {
            text = text + word + "\n";
        }
    }
    for map in maps {
        let name = map.name_any();
        let mut files: Vec<_> = map.data.into_iter().flatten().collect();
        let all = files.len();
        // A script may name another one.
        while let Some(at) = files.iter().position(|(name, _)| text.contains(name)) {
            text = text + "\n" + &files.remove(at).1;
        }
        let paths = mount_paths(pod, &name);
        if files.len() == all && paths.iter().any(|it| text.contains(it)) {
            // They are run by their directory, or mounted under other names.
            text.extend(files.iter().flat_map(|(_, file)| ["\n", file]));
        }
    }
    let words = text.lines().map(code_of).flat_map(str::split_whitespace);
    // Without the ends of continued lines.
    words.filter(|it| *it != "\\").join(" ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn job(name: &str, pod: &Value) -> CronJob {
        serde_json::from_value(
            json!({"metadata": {"name": name}, "spec": {"schedule": "0 3 * * *",
            "jobTemplate": {"spec": {"template": {"spec": pod}}}}}),
        )
        .unwrap()
    }

    fn judge(name: &str, pod: &Value, files: &Value) -> Option<BackupJob> {
        let map = serde_json::from_value(json!({"metadata": {"name": "scripts"}, "data": files}))
            .unwrap();
        let sources = ["data-openbao-0", "/openbao/data"].map(str::to_owned);
        recognize(&job(name, pod), vec![map], &sources)
    }

    fn method(name: &str, pod: &Value) -> Option<BackupMethod> {
        judge(name, pod, &json!({})).map(|it| it.method)
    }

    /// A container with a shell script, and the volume of a PVC.
    fn script(text: &str) -> Value {
        json!({
            "containers": [{"name": "it", "image": "quay.io/openbao/openbao:2.6.2",
                "env": [{"name": "BAO_ADDR", "value": "http://openbao.openbao.svc.cluster.local:8200"}],
                "command": ["/bin/sh", "-ec", text],
                "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}, {"name": "scripts", "mountPath": "/scripts"},
                    {"name": "backup", "mountPath": "/backup"}]}],
            "volumes": [{"name": "tmp", "emptyDir": {}}, {"name": "scripts", "configMap": {"name": "scripts"}},
                {"name": "backup", "persistentVolumeClaim": {"claimName": "vault-backup"}}],
        })
    }

    #[test]
    fn job_that_saves_snapshots_to_its_pvc_is_recognized() {
        let login = "export BAO_TOKEN=$(bao write -field=token auth/kubernetes/login role=backup \\\n jwt=@/var/run/token)\n";
        for save in [
            "bao operator raft snapshot save /backup/vault-$(date +%F).snap\nfind /backup -mtime +7 -delete",
            "bao operator raft \\\n snapshot save /backup/x",
            "curl -fsS -H \"X-Vault-Token: $BAO_TOKEN\" \"$BAO_ADDR/v1/sys/storage/raft/snapshot\" -o /backup/x",
        ] {
            let found = judge("nightly", &script(&format!("{login}{save}")), &json!({})).unwrap();
            assert_eq!(found.method, BackupMethod::Snapshot, "{save}");
            let target = ("backup".to_owned(), "vault-backup".to_owned());
            assert_eq!(found.target, Some(target));
        }
    }

    #[test]
    fn snapshot_agent_of_the_chart_writes_to_no_pvc() {
        let pod = json!({
            "containers": [{"name": "bao-snapshot", "image": "ghcr.io/openbao/openbao-snapshot-agent:0.2.4",
                "envFrom": [{"configMapRef": {"name": "openbao-snapshot"}}],
                "volumeMounts": [{"name": "snapshot-dir", "mountPath": "/bao-snapshots"}]}],
            "volumes": [{"name": "snapshot-dir", "emptyDir": {}}],
        });
        let found = judge("openbao-snapshot", &pod, &json!({})).unwrap();
        assert_eq!((found.method, found.target), (BackupMethod::Snapshot, None));
    }

    #[test]
    fn job_that_only_asks_for_the_status_is_no_backup() {
        for text in [
            "bao status",
            "# File storage has no `bao operator raft snapshot save`.\nwget -qO- $BAO_ADDR/v1/sys/seal-status | grep '\"sealed\":false'",
            "curl -f $BAO_ADDR/v1/sys/health > /backup/health.json # later: sys/storage/raft/snapshot",
        ] {
            assert_eq!(
                method("vault-backup", &script(text)),
                Some(BackupMethod::Status),
                "{text}"
            );
        }
        let direct = json!({"containers": [{"name": "backup", "image": "quay.io/openbao/openbao:2.6.2",
            "env": [{"name": "BAO_ADDR", "value": "http://openbao:8200"}], "command": ["bao", "status"]}]});
        assert_eq!(method("vault-backup", &direct), Some(BackupMethod::Status));
        // The same without a name that promises a backup.
        assert_eq!(method("probe", &direct), None);
    }

    #[test]
    fn job_that_archives_the_data_volume_is_a_backup() {
        let mut mounted = script("tar czf /backup/data-$(date +%F).tar.gz -C /data .");
        mounted["volumes"][0] =
            json!({"name": "tmp", "persistentVolumeClaim": {"claimName": "data-openbao-0"}});
        assert_eq!(method("archive", &mounted), Some(BackupMethod::Volume));
        let by_exec = "kubectl exec openbao-0 -- tar cz /openbao/data > /backup/data.tgz";
        assert_eq!(
            method("archive", &script(by_exec)),
            Some(BackupMethod::Volume)
        );
        let restic = json!({"containers": [{"name": "it", "image": "restic/restic:0.18", "args": ["backup", "/data"]}],
            "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data-openbao-0"}}]});
        assert_eq!(method("restic", &restic), Some(BackupMethod::Volume));
    }

    #[test]
    fn only_scripts_that_the_job_runs_count() {
        let files = json!({
            "backup.sh": ". /scripts/login.sh\nsave",
            "login.sh": "save() { bao operator raft snapshot save /backup/x; }",
            "check.sh": "bao status",
        });
        let of = |name, text: &str| judge(name, &script(text), &files).map(|it| it.method);
        assert_eq!(
            of("nightly", "sh /scripts/backup.sh"),
            Some(BackupMethod::Snapshot)
        );
        assert_eq!(
            of("backup", "sh /scripts/check.sh"),
            Some(BackupMethod::Status)
        );
        assert_eq!(of("backup", "bao status"), Some(BackupMethod::Status));
        assert_eq!(
            of("nightly", "run-parts /scripts"),
            Some(BackupMethod::Snapshot)
        );
    }

    #[test]
    fn job_of_unclear_effect_is_not_taken_for_a_snapshot() {
        let drill = "bao operator raft snapshot save /backup/x\nBAO_ADDR=$TEST bao operator raft snapshot restore /backup/x";
        let secrets = "bao status && bao kv get -format=json secret/app > /backup/app.json";
        for text in [drill, secrets] {
            assert_eq!(
                method("vault-backup", &script(text)),
                Some(BackupMethod::Unknown),
                "{text}"
            );
        }
        let database = json!({"containers": [{"name": "it", "image": "postgres:17", "command": ["pg_dump", "app"]}]});
        assert_eq!(method("database-backup", &database), None);
    }
}

//! Builds the objects of a schedule of backups.

use itertools::Itertools;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, PodSpec, Secret};
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::KubernetesPlatform;
use crate::api::objects::from_json;
use crate::pods::builder::variable;
use crate::release::helm::Values;
use crate::release::layout::source_of;
use crate::volume::helper_pod;
use baoctl_platform::chart::fields::{list, text};
use baoctl_platform::chart::job_policy::{BACKUP_LABEL as LABEL, admit_job};
use baoctl_platform::retention::RULE;
use baoctl_platform::schedule::{DEFAULT_KEEP, LOGIN, SCRIPT, Schedule, runs_script};
use baoctl_platform::{Result, bail};

pub(super) const PVC: &str = "PersistentVolumeClaim";
pub(super) const VOLUME: &str = "snapshots";
const JWT: &str = "jwt=@/var/run/secrets/kubernetes.io/serviceaccount/token";
/// Stands for the bucket while helm renders: the chart would make a number of `2027`.
const BUCKET: &str = "baoctl-bucket";
/// The directory in which the chart's agent saves its snapshot before the upload.
const AGENT_DIRECTORY: &str = "/bao-snapshots";
/// The labels and annotations by which a pod chooses its sidecar of a service mesh.
const INJECTION: [&str; 6] = [
    "sidecar.istio.io/inject",
    "sidecar.istio.io/nativeSidecar",
    "linkerd.io/inject",
    "config.alpha.linkerd.io/proxy-enable-native-sidecar",
    "kuma.io/sidecar-injection",
    "consul.hashicorp.com/connect-inject",
];

/// Returns the values of the chart's agent. `has_ca` is true if its Secret has a `ca.crt`.
fn build_agent(schedule: &Schedule, account: &str, has_ca: bool) -> Value {
    let ((uri, host), secret) = schedule.s3.clone().unwrap_or_default();
    // Only the files of this cluster are ever removed.
    let uri = format!("{}/{}/", uri.trim_end_matches('/'), schedule.prefix);
    let (scheme, host) = host.split_once("://").unwrap_or(("https", &host));
    let mut agent = json!({
        "enabled": true, "restartPolicy": "Never", "s3CredentialsSecret": secret,
        "serviceAccount": {"create": false, "name": account},
        "config": {
            "s3Host": host.trim_end_matches('/'), "s3Bucket": uri.split('/').nth(2), "s3Uri": uri,
            "s3ExpireDays": "", "baoAuthPath": LOGIN, "baoRole": LOGIN,
        },
    });
    if scheme == "http" {
        agent["config"]["s3cmdExtraFlag"] = json!("--no-ssl");
    } else if has_ca {
        agent["config"]["s3cmdExtraFlag"] = json!("--ca-certs=/s3/ca.crt");
        let items = json!([{"key": "ca.crt", "path": "ca.crt"}]);
        agent["extraVolumes"] =
            json!([{"name": "s3-ca", "secret": {"secretName": secret, "items": items}}]);
        agent["extraVolumeMounts"] = json!([{"name": "s3-ca", "mountPath": "/s3"}]);
    }
    agent
}

fn build_pruning() -> String {
    [RULE, include_str!("prune_s3.sh")].concat()
}

/// Returns the schedule of a CronJob whose script is not this version's.
///
/// `settings` is the data of the `ConfigMap` of the chart's agent.
pub(super) fn find_outdated(job: &Value, settings: &Value) -> Option<Schedule> {
    let pod = &job["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    let containers = || list(&pod["containers"]);
    let runs = |script: &str| containers().any(|it| runs_script(text(&it["command"][2]), script));
    if runs(SCRIPT) || runs(&build_pruning()) {
        return None;
    }
    let variable = |name: &str| {
        let mut all = containers().flat_map(|it| list(&it["env"]));
        all.find(|it| it["name"] == name).unwrap_or(&Value::Null)
    };
    let pruning = containers().find(|it| it["name"] == "prune");
    let keep = [&variable("KEEP")["value"], &settings["S3_EXPIRE_DAYS"]].into_iter();
    let mut keep = keep.chain(pruning.map(|it| &it["args"][0]));
    let secret = variable("AWS_ACCESS_KEY_ID")["valueFrom"]["secretKeyRef"]["name"].as_str();
    let store = || {
        let uri = settings["S3_URI"]
            .as_str()
            .unwrap_or("s3://BUCKET/DIRECTORY");
        let uri = uri.rsplit_once("/scheduled-").map_or(uri, |it| it.0);
        let has_tls = !text(&settings["S3CMD_EXTRA_FLAG"]).contains("--no-ssl");
        let scheme = if has_tls { "" } else { "http://" };
        let host = settings["S3_HOST"].as_str().unwrap_or("HOST");
        (uri.to_owned(), format!("{scheme}{host}"))
    };
    Some(Schedule {
        when: text(&job["spec"]["schedule"])
            .trim_start_matches('@')
            .to_owned(),
        keep: keep
            .find_map(|it| text(it).parse().ok())
            .unwrap_or(DEFAULT_KEEP),
        s3: secret.map(|it| (store(), it.to_owned())),
        ..Schedule::default()
    })
}

/// Lets a container like the agent's follow it: that reads the upload back, and removes old ones.
///
/// The agent itself would leave no history, and would remove files that it has not made.
fn add_pruning(template: &mut Value, days: u32) {
    let agent = template["spec"]["containers"][0].take();
    let mut container = agent.clone();
    container["name"] = json!("prune");
    container["command"] = json!(["sh", "-c", build_pruning(), "sh"]);
    container["args"] = json!([days.to_string(), AGENT_DIRECTORY]);
    template["spec"]["containers"][0] = container;
    let first: Vec<_> = list(&template["spec"]["initContainers"])
        .chain([&agent])
        .collect();
    template["spec"]["initContainers"] = json!(first);
}

impl KubernetesPlatform {
    /// Builds a pod with the server's image and user that mounts the snapshots.
    pub(super) async fn build_backup_pod(&self) -> Result<PodSpec> {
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
        let of_member = self.volumes.pvc(&self.layout.member(0));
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
    async fn render_agent(&self, mut agent: Value) -> Result<Vec<Value>> {
        if self
            .stateful_set()
            .await?
            .annotations()
            .get("meta.helm.sh/release-name")
            .is_none()
        {
            bail!(
                "helm has not installed this release, so baoctl cannot render its agent. Set up the schedule without --s3, \
                 which makes the login. Then add these values to the release: {}",
                json!({"snapshotAgent": agent})
            );
        }
        let bucket = std::mem::replace(&mut agent["config"]["s3Bucket"], json!(BUCKET));
        let values = Values::Generated(json!({"snapshotAgent": agent}));
        let mut objects = self.plan_upgrade(values, None).await?.rendered.objects;
        objects.retain(|it| it["metadata"]["name"] == format!("{}-snapshot", self.layout.set));
        if objects.is_empty() {
            bail!("the installed chart has no `snapshotAgent`: upgrade it, or leave out --s3");
        }
        for it in &mut objects {
            let data = it.get_mut("data").and_then(Value::as_object_mut);
            for (_, value) in data.into_iter().flatten().filter(|it| *it.1 == BUCKET) {
                value.clone_from(&bucket);
            }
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
                {kind: {"name": source.object, "optional": true, "items": [{"key": "ca.crt", "path": "issuer.crt"}]}},
            ]}}))?;
            let mount = from_json(json!({"name": "baoctl-ca", "mountPath": "/ca"}))?;
            pod.volumes.get_or_insert_default().push(volume);
            container.volume_mounts.get_or_insert_default().push(mount);
            container
                .env
                .get_or_insert_default()
                .push(variable("ISSUER", "/ca/issuer.crt"));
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
    pub(super) async fn build_schedule(&self, schedule: &Schedule) -> Result<Vec<Value>> {
        let (name, when) = (self.backup_name(), &schedule.when);
        let account =
            json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}});
        let mut objects = vec![account];
        objects.extend(if let Some((_, secret)) = &schedule.s3 {
            let found = self.cluster.find::<Secret>(secret).await.ok().flatten();
            let has_ca = found
                .and_then(|it| it.data)
                .is_some_and(|it| it.contains_key("ca.crt"));
            self.render_agent(build_agent(schedule, &name, has_ca))
                .await?
        } else {
            self.build_own_job(schedule).await?
        });
        for object in &mut objects {
            object["metadata"]["namespace"] = json!(self.options.namespace);
            object["metadata"]["labels"][LABEL] = json!(self.options.release);
            let Some(job) = object.pointer_mut("/spec/jobTemplate/spec") else {
                continue;
            };
            Box::pin(self.fit_template(&mut job["template"])).await?;
            if schedule.s3.is_some() {
                add_pruning(&mut job["template"], schedule.keep);
            }
            // A Job that hangs would keep all later ones from starting.
            job["activeDeadlineSeconds"] = json!(3600);
            job["backoffLimit"] = json!(2);
            let mark = if when.contains([' ', '@']) { "" } else { "@" };
            object["spec"]["schedule"] = json!(format!("{mark}{when}"));
        }
        let members = self.policy_members(&self.stateful_set().await?).await?;
        let (policies, denials) =
            admit_job(&objects, &members, &self.policies().await?.0, self.port);
        if let Some(why) = denials.first() {
            bail!("{why}");
        }
        Ok([policies, objects].concat())
    }

    /// Makes the template of the job's pods fit the rules of the namespace, and tries it.
    async fn fit_template(&self, template: &mut Value) -> Result<()> {
        let of_members = json!(
            self.stateful_set()
                .await?
                .spec
                .unwrap_or_default()
                .template
                .metadata
        );
        for (kind, name) in ["labels", "annotations"]
            .into_iter()
            .cartesian_product(INJECTION)
        {
            if let Some(choice) = of_members[kind].get(name) {
                template["metadata"][kind][name] = choice.clone();
            }
        }
        template["metadata"]["labels"][LABEL] = json!(self.options.release);
        let mut pod: Pod = from_json(template.clone())?;
        pod.metadata.name = Some(format!("{}-trial", self.backup_name()));
        let spec = pod.spec.get_or_insert_default();
        // Its own account may not exist yet.
        (
            spec.service_account_name,
            spec.automount_service_account_token,
        ) = (None, Some(true));
        if self.tls {
            self.add_trust(spec).await?;
        }
        let pod = Box::pin(self.cluster.admit_pod(&pod, &self.layout.set, true)).await?;
        template["metadata"]["labels"] = json!(pod.labels());
        template["spec"] = json!(pod.spec);
        template["spec"]["serviceAccountName"] = json!(self.backup_name());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_removes_nothing_and_a_later_container_with_its_settings_does() {
        let agent = build_agent(&Schedule::default(), "", false);
        assert_eq!(agent["config"]["s3ExpireDays"], "");
        let own = json!({"name": "bao-snapshot", "image": "agent", "envFrom": [{"prefix": "S3"}]});
        let mut template = json!({"spec": {"containers": [own]}});
        add_pruning(&mut template, 14);
        let [first, added] = ["initContainers", "containers"].map(|it| &template["spec"][it][0]);
        assert_eq!((first, &added["envFrom"]), (&own, &own["envFrom"]));
        assert_eq!(added["args"], json!(["14", AGENT_DIRECTORY]));
        let script = added["command"][2].as_str().unwrap();
        assert!(!["${", "$$", "{{"].iter().any(|it| script.contains(it)));
    }

    #[test]
    fn job_for_s3_with_other_pruning_is_replaced_with_its_own_flags() {
        let key =
            json!({"name": "AWS_ACCESS_KEY_ID", "valueFrom": {"secretKeyRef": {"name": "keys"}}});
        let agent = json!({"name": "bao-snapshot", "env": [key]});
        let find = |template: &Value, days: &str| {
            let job = json!({"spec": {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": template}}}});
            let settings = json!({"S3_URI": "s3://b/bao/scheduled-0a1b2c3d/", "S3_HOST": "a:9000",
                "S3CMD_EXTRA_FLAG": "--no-ssl", "S3_EXPIRE_DAYS": days});
            find_outdated(&job, &settings).map(|it| it.format_command())
        };
        let command = "backup --schedule '0 3 * * *' --keep 30 --s3 s3://b/bao --s3-host http://a:9000 \
                       --s3-secret keys --skip-entries";
        let mut template = json!({"spec": {"containers": [agent]}});
        assert_eq!(find(&template, "30").unwrap(), command);
        let by_name = json!({"name": "prune", "command": ["sh", "-c", RULE, "sh"], "args": ["30"]});
        let beside = json!({"spec": {"containers": [agent, by_name]}});
        assert_eq!(find(&beside, "").unwrap(), command);
        add_pruning(&mut template, 30);
        assert_eq!(find(&template, ""), None);
    }

    #[test]
    fn store_on_plain_http_or_with_its_own_ca_gets_the_flag_of_s3cmd() {
        for (host, has_ca, flag) in [
            ("http://a:9000/", true, Some("--no-ssl")),
            ("https://a:9000", true, Some("--ca-certs=/s3/ca.crt")),
            ("a:9000", false, None),
        ] {
            let s3 = Some((("s3://b/c".into(), host.into()), "s".into()));
            let agent = build_agent(
                &Schedule {
                    s3,
                    ..Schedule::default()
                },
                "",
                has_ca,
            );
            assert_eq!(agent["config"]["s3Host"], "a:9000");
            assert_eq!(agent["config"]["s3cmdExtraFlag"], json!(flag));
        }
    }
}

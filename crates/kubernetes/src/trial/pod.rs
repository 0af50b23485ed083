//! The pod of a trial member: the real template, cut off from the source and from clients.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, HostAlias, Pod, PodSpec, PodTemplateSpec, Probe, Volume,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt;

use super::config::is_host_name;
use crate::pods::builder::{TemporaryPod, containers_of, field_variable, variable};
use crate::release::layout::{
    CLUSTER_ADDRESS, POD_NAME, ServerLayout, first_env, has_env, with_pod_name,
};
use crate::release::target::ReleaseState;
use baoctl_platform::config::ServerConfig;

pub(super) const LOOPBACK: &str = "127.0.0.1";
/// Seconds after which a forgotten trial pod ends by itself.
const LIFETIME_SECONDS: i64 = 900;
/// Variables with the pod that the server labels.
const REGISTERED_POD: [&str; 2] = ["BAO_K8S_POD_NAME", "VAULT_K8S_POD_NAME"];
const POD_IP: &str = "BAOCTL_POD_IP";

/// Everything that the pods of one trial share.
pub(super) struct TrialPods<'a> {
    pub(super) release: &'a ReleaseState,
    pub(super) config: ServerConfig,
    pub(super) layout: &'a ServerLayout,
    /// The real `ConfigMap`, for which each pod has one of its own name.
    pub(super) config_map: &'a str,
    /// The Secret that no pod gets; empty for servers whose seal may have its key in it.
    pub(super) unseal_secret: &'a str,
    /// Labels that no Service selects.
    pub(super) labels: BTreeMap<String, String>,
    /// Host names that lead to real servers.
    pub(super) real_hosts: BTreeSet<String>,
    pub(super) is_ipv6: bool,
    /// The sidecars that the server needs, as the operator has named them.
    pub(super) sidecars: Vec<String>,
}

impl TrialPods<'_> {
    /// Builds the pod that stands for a member. `peers` has the address of each name that it joins
    /// by.
    pub(super) fn build(
        &self,
        name: &str,
        member: &str,
        node: Option<&String>,
        peers: BTreeMap<String, String>,
    ) -> Pod {
        let set = self.release.set.spec.clone().unwrap_or_default();
        let mut spec = set.template.spec.unwrap_or_default();
        self.choose_containers(&mut spec);
        self.redirect_volumes(&mut spec, name);
        let volumes = spec.volumes.get_or_insert_default();
        for template in set.volume_claim_templates.iter().flatten() {
            volumes.retain(|it| it.name != template.name_any());
            volumes.push(empty_volume(&template.name_any()));
        }
        leave_host_network(&mut spec);
        containers_of(&mut spec).for_each(|it| self.disarm(it));
        for server in &mut spec.containers {
            self.redirect_addresses(server, member);
        }
        self.redirect_hosts(&mut spec, peers);
        spec.termination_grace_period_seconds = Some(0);
        // They would keep the pod from the node of the member that it stands for.
        spec.topology_spread_constraints = None;
        if let Some(affinity) = &mut spec.affinity {
            affinity.pod_anti_affinity = None;
        }
        let mut metadata = set.template.metadata.unwrap_or_default();
        if let Some(annotations) = &mut metadata.annotations {
            let names: Vec<_> = containers_of(&mut spec).map(|it| it.name.clone()).collect();
            annotations.retain(|key, _| {
                let of = key.strip_prefix("container.apparmor.security.beta.kubernetes.io/");
                of.is_none_or(|of| names.iter().any(|it| it == of))
            });
        }
        let pod = TemporaryPod {
            name,
            labels: self.labels.clone(),
            node: node.map(String::as_str),
            lifetime: Some(LIFETIME_SECONDS),
        };
        pod.build_like(PodTemplateSpec {
            metadata: Some(metadata),
            spec: Some(spec),
        })
    }

    /// Leaves out the sidecars that are not named: they unseal, configure and back up.
    ///
    /// Init containers stay: they bring plugins and certificates.
    fn choose_containers(&self, spec: &mut PodSpec) {
        let is_named = |it: &Container| self.sidecars.contains(&it.name);
        if let Some(before) = &mut spec.init_containers {
            before.retain(|it| it.restart_policy.is_none() || is_named(it));
        }
        for mut it in std::mem::take(&mut spec.containers) {
            if it.name == self.layout.container {
                spec.containers.push(it);
            } else if is_named(&it) {
                // The server has only one start, so it waits for the sidecar.
                it.restart_policy = Some("Always".to_owned());
                let ready = it.readiness_probe.take().map(|it| Probe {
                    success_threshold: None,
                    failure_threshold: Some(60),
                    ..it
                });
                it.startup_probe = it.startup_probe.or(ready);
                spec.init_containers.get_or_insert_default().push(it);
            }
        }
    }

    /// Replaces the configuration and the unseal key. Storage that outlives the pod is not written.
    fn redirect_volumes(&self, spec: &mut PodSpec, name: &str) {
        let mut volumes = spec.volumes.take().unwrap_or_default();
        for volume in &mut volumes {
            if let Some(map) = &mut volume.config_map {
                if map.name == self.config_map {
                    name.clone_into(&mut map.name);
                }
            } else if let Some(projected) = &mut volume.projected {
                let sources = projected.sources.get_or_insert_default();
                sources.retain(|it| it.secret.iter().all(|it| it.name != self.unseal_secret));
            } else if let Some(secret) = &volume.secret {
                if secret.secret_name.as_deref() == Some(self.unseal_secret) {
                    *volume = empty_volume(&volume.name);
                }
            } else if volume.empty_dir.is_some() || volume.downward_api.is_some() {
                // It belongs to the pod.
            } else if self.needs_empty_volume(spec, volume) {
                *volume = empty_volume(&volume.name);
            } else {
                let mounts =
                    containers_of(spec).flat_map(|it| it.volume_mounts.iter_mut().flatten());
                let mounts = mounts.filter(|it| it.name == volume.name);
                mounts.for_each(|it| it.read_only = Some(true));
            }
        }
        spec.volumes = Some(volumes);
    }

    /// True for a volume of a member, one that only sidecars use, and one that the pod must write
    /// to.
    fn needs_empty_volume(&self, spec: &PodSpec, volume: &Volume) -> bool {
        let mounts_in = |containers: &[Container]| {
            let mounts = containers.iter().filter_map(|it| it.volume_mounts.clone());
            let mounts = mounts.flatten().filter(|it| it.name == volume.name);
            mounts.collect::<Vec<_>>()
        };
        let before = mounts_in(spec.init_containers.as_deref().unwrap_or_default());
        let of_server = mounts_in(&spec.containers);
        let logs = self.config.audit.values();
        let logs = logs.filter_map(|it| it.options.get("file_path"));
        let mut written = logs.chain([&self.config.path]).map(Path::new);
        let is_of_member = volume.persistent_volume_claim.iter().any(|pvc| {
            let templates = self.layout.pvc_templates.iter();
            let mut members =
                templates.filter_map(|it| pvc.claim_name.strip_prefix(&format!("{}-", it.0)));
            members.any(|it| self.layout.ordinal(it).is_ok())
        });
        is_of_member
            || volume.ephemeral.is_some()
            || before.is_empty() && of_server.is_empty()
            || volume.csi.is_none() && before.iter().any(|it| it.read_only != Some(true))
            || written.any(|path| of_server.iter().any(|it| path.starts_with(&it.mount_path)))
    }

    /// Takes hooks, the unseal key and the node's ports from a container.
    fn disarm(&self, container: &mut Container) {
        container.lifecycle = None;
        container.liveness_probe = None;
        container
            .startup_probe
            .take_if(|_| !self.sidecars.contains(&container.name));
        if let Some(probe) = &mut container.readiness_probe {
            (probe.initial_delay_seconds, probe.period_seconds) = (None, Some(1));
        }
        for port in container.ports.iter_mut().flatten() {
            port.host_port = None;
        }
        for variable in container.env.iter_mut().flatten() {
            variable.value_from.take_if(|source| {
                let mut secret = source.secret_key_ref.iter();
                secret.any(|it| it.name == self.unseal_secret)
            });
        }
        if let Some(sources) = &mut container.env_from {
            sources.retain(|it| it.secret_ref.iter().all(|it| it.name != self.unseal_secret));
        }
        // The source still has its share of the node.
        if let Some(resources) = &mut container.resources {
            let little = [("cpu", "1m"), ("memory", "4Mi")];
            let little = little.map(|(of, much)| (of.to_owned(), Quantity(much.to_owned())));
            resources.requests.get_or_insert_default().extend(little);
        }
    }

    /// Lets Raft use the pod's address, which no name leads to, and the server label its own pod.
    fn redirect_addresses(&self, server: &mut Container, member: &str) {
        let real = first_env(server, &CLUSTER_ADDRESS).or(self.config.cluster_addr.clone());
        let port = real.and_then(|it| it.rsplit(':').next()?.parse::<u16>().ok());
        let (open, close) = if self.is_ipv6 { ("[", "]") } else { ("", "") };
        let address = format!("https://{open}$({POD_IP}){close}:{}", port.unwrap_or(8201));
        let mut new = vec![
            field_variable(POD_IP, "status.podIP"),
            variable(CLUSTER_ADDRESS[0], &address),
        ];
        if has_env(server, &REGISTERED_POD) || self.release.config.contains("pod_name") {
            new.insert(0, field_variable(REGISTERED_POD[0], "metadata.name"));
        }
        let mut kept = server.env.clone().unwrap_or_default();
        kept.retain(|old| new.iter().all(|it| it.name != old.name));
        for variable in &mut kept {
            // The readiness probe needs a name that the certificate has.
            if let ("BAO_ADDR" | "VAULT_ADDR", Some(own)) = (&*variable.name, &mut variable.value) {
                *own = with_pod_name(server, own).replace(POD_NAME, member);
            }
        }
        server.env = Some([new, kept].concat());
    }

    /// Resolves the names of real servers to the pod itself, or to its peer in the trial.
    fn redirect_hosts(&self, spec: &mut PodSpec, mut hosts: BTreeMap<String, String>) {
        for host in self.real_hosts.iter().filter(|it| is_host_name(it)) {
            let address = hosts.entry(host.clone());
            address.or_insert_with(|| LOOPBACK.to_owned());
        }
        let aliases = spec.host_aliases.get_or_insert_default();
        for names in aliases.iter_mut().flat_map(|it| &mut it.hostnames) {
            names.retain(|it| !hosts.contains_key(it));
        }
        aliases.extend(hosts.into_iter().map(|(host, ip)| HostAlias {
            hostnames: Some(vec![host]),
            ip,
        }));
    }
}

/// Gives the pod a network and processes of its own: the source has the ports of its node.
fn leave_host_network(spec: &mut PodSpec) {
    (spec.host_pid, spec.host_ipc) = (None, None);
    if spec.host_network.take() != Some(true) {
        return;
    }
    if matches!(spec.dns_policy.as_deref(), None | Some("ClusterFirst")) {
        // That is what the policy means on the network of a node.
        spec.dns_policy = Some("Default".to_owned());
    }
    let variables = containers_of(spec).flat_map(|it| it.env.iter_mut().flatten());
    for field in variables.filter_map(|it| it.value_from.as_mut()?.field_ref.as_mut()) {
        field.field_path = field.field_path.replace("status.hostIP", "status.podIP");
    }
}

fn empty_volume(name: &str) -> Volume {
    Volume {
        name: name.to_owned(),
        empty_dir: Some(EmptyDirVolumeSource::default()),
        ..Volume::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const SET: &str = r"
metadata: {name: bao}
spec:
  serviceName: bao-internal
  selector: {}
  volumeClaimTemplates: [{metadata: {name: data}}]
  template:
    spec:
      serviceAccountName: bao
      hostNetwork: true
      securityContext: {runAsUser: 100}
      hostAliases: [{ip: 192.0.2.1, hostnames: [bao, ldap]}]
      initContainers:
        - {name: plugins, envFrom: [{secretRef: {name: the-key}}]}
        - {name: unsealer, restartPolicy: Always}
      containers:
        - name: backup
        - name: openbao
          image: bao:2.6.2
          command: [start.sh]
          resources: {limits: {memory: 1Gi}}
          lifecycle: {postStart: {exec: {command: [unsealer]}}}
          env:
            - {name: BAO_K8S_POD_NAME, value: bao-0}
            - {name: BAO_CLUSTER_ADDR, value: 'https://bao-0.bao-internal:9201'}
            - {name: KEY, valueFrom: {secretKeyRef: {name: the-key, key: k}}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: again, mountPath: /again}
            - {name: shared, mountPath: /plugins}
            - {name: logs, mountPath: /logs}
      volumes:
        - {name: config, configMap: {name: bao-config}}
        - {name: tls, secret: {secretName: tls}}
        - {name: key, secret: {secretName: the-key}}
        - {name: both, projected: {sources: [{secret: {name: the-key}}]}}
        - {name: again, persistentVolumeClaim: {claimName: data-bao-0}}
        - {name: shared, persistentVolumeClaim: {claimName: plugins}}
        - {name: logs, hostPath: {path: /var/log/bao}}
";

    fn trial_spec() -> Value {
        let config = r#"storage "raft" { path = "/data" }
            audit "file" "file" { options { file_path = "/logs/audit" } }"#;
        let release = ReleaseState {
            set: serde_saphyr::from_str(SET).unwrap(),
            config: config.to_owned(),
            objects: Vec::new(),
        };
        let pods = TrialPods {
            release: &release,
            config: ServerConfig::parse(config).unwrap(),
            layout: &ServerLayout::new(&release.set).unwrap(),
            config_map: "bao-config",
            unseal_secret: "the-key",
            labels: BTreeMap::new(),
            real_hosts: ["bao", "bao-0.bao-internal"].map(String::from).into(),
            is_ipv6: true,
            sidecars: Vec::new(),
        };
        let peers = [("bao-0.bao-internal".to_owned(), "fd00::5".to_owned())];
        json!(pods.build("trial", "bao-1", None, peers.into()).spec)
    }

    #[test]
    fn trial_pod_runs_as_the_member_will() {
        let spec = trial_spec();
        let server = &spec["containers"][0];
        assert_eq!(spec["serviceAccountName"], "bao");
        assert_eq!(spec["securityContext"]["runAsUser"], 100);
        assert_eq!(spec["initContainers"][0]["name"], "plugins");
        assert_eq!(spec["volumes"][0]["configMap"]["name"], "trial");
        assert_eq!(spec["volumes"][1]["secret"]["secretName"], "tls");
        assert_eq!(server["image"], "bao:2.6.2");
        assert_eq!(server["command"], json!(["start.sh"]));
        assert_eq!(server["resources"]["limits"]["memory"], "1Gi");
    }

    #[test]
    fn trial_pod_has_no_data_key_hook_or_sidecar() {
        let spec = trial_spec();
        for gone in ["data-bao-0", "/var/log", "the-key", "unsealer", "backup"] {
            assert!(!spec.to_string().contains(gone), "{gone} in {spec}");
        }
        assert_eq!(spec["volumes"][7], json!({"name": "data", "emptyDir": {}}));
        assert_eq!(spec["containers"][0]["volumeMounts"][2]["readOnly"], true);
    }

    #[test]
    fn trial_pod_reaches_no_real_server_by_its_name() {
        let spec = trial_spec();
        let aliases = json!([
            {"ip": "192.0.2.1", "hostnames": ["ldap"]},
            {"ip": "127.0.0.1", "hostnames": ["bao"]},
            {"ip": "fd00::5", "hostnames": ["bao-0.bao-internal"]},
        ]);
        assert_eq!(spec["hostAliases"], aliases);
        assert!(spec["hostNetwork"].is_null());
        let variables = &spec["containers"][0]["env"];
        assert!(!variables.to_string().contains("bao-0"), "{variables}");
        assert_eq!(variables[2]["value"], "https://[$(BAOCTL_POD_IP)]:9201");
    }
}

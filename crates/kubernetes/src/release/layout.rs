//! The servers' container, data, configuration, addresses and TLS, as the StatefulSet describes
//! them.

use std::collections::BTreeMap;

use itertools::Itertools;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Container, EnvVar, PodSpec, PodTemplateSpec, Volume};

use crate::api::fields::{pod_of, pvc_templates};
use baoctl_platform::chart::member::named_host;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::{Result, bail, refused};

/// Variables with the CA of the server's certificate.
const CA_FILE: [&str; 2] = ["BAO_CACERT", "VAULT_CACERT"];
/// Variables with the address at which the container's own client finds the server.
const OWN_ADDRESS: [&str; 2] = ["BAO_ADDR", "VAULT_ADDR"];
/// Variables with the address of a member's API.
pub(crate) const API_ADDRESS: [&str; 2] = ["BAO_API_ADDR", "VAULT_API_ADDR"];
/// Variables with the address for Raft traffic.
pub(crate) const CLUSTER_ADDRESS: [&str; 2] = ["BAO_CLUSTER_ADDR", "VAULT_CLUSTER_ADDR"];

/// The placeholder for the member's name in a host name.
pub(crate) const POD_NAME: &str = "{pod}";

/// A key of a `ConfigMap` or Secret.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ConfigKey {
    /// The `ConfigMap` or Secret.
    pub(crate) object: String,
    /// True for a Secret.
    pub(crate) secret: bool,
    /// The key.
    pub(crate) key: String,
}

/// The servers of a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ServerLayout {
    /// The StatefulSet's name; members are `<set>-0` and so on.
    pub(crate) set: String,
    /// The headless Service, which gives members their host names.
    pub(crate) service: String,
    /// The container with the server.
    pub(crate) container: String,
    /// Its image, as the template names it.
    pub(crate) image: String,
    /// Mounted `ConfigMap`s, with their paths.
    pub(crate) config_maps: Vec<(String, String)>,
    /// Volume claim templates and the volumes of `existing_pvcs`, with their mount paths.
    pub(crate) pvc_templates: Vec<(String, String)>,
    /// The PVCs that the template names, by their volumes. All members would share them.
    pub(crate) existing_pvcs: BTreeMap<String, String>,
    /// The text of `BAO_LOCAL_CONFIG`, if it has the storage stanza.
    pub(crate) inline_config: Option<String>,
    /// Command and arguments in one text, which names the configuration file.
    pub(crate) command: String,
    /// The CA's file in the container.
    pub(crate) ca_file: Option<String>,
    /// The host name in the container's own address. [`POD_NAME`] stands for the member.
    host: Option<String>,
}

impl ServerLayout {
    /// Reads a StatefulSet.
    pub(crate) fn new(set: &StatefulSet) -> Result<Self> {
        let name = set.metadata.name.clone().unwrap_or_default();
        let missing = |what| refused!("StatefulSet {name} has no {what}");
        let spec = set.spec.as_ref().ok_or_else(|| missing("spec"))?;
        let pod = spec.template.spec.as_ref();
        let pod = pod.ok_or_else(|| missing("pod template"))?;
        let container = server_container(pod).ok_or_else(|| missing("container"))?;
        let service = spec.service_name.clone().unwrap_or_default();
        if service.is_empty() {
            bail!(
                "StatefulSet {name} names no headless Service (serviceName), so its members cannot find each other"
            );
        }
        let templates: Vec<&str> = pvc_templates(set)
            .filter_map(|template| template.metadata.name.as_deref())
            .collect();
        let volumes = pod.volumes.iter().flatten().cloned();
        let existing_pvcs: BTreeMap<String, String> = volumes
            .filter(|it| !templates.contains(&it.name.as_str()))
            .filter_map(|it| Some((it.name, it.persistent_volume_claim?.claim_name)))
            .collect();
        let inline_config = first_env(container, &["BAO_LOCAL_CONFIG", "VAULT_LOCAL_CONFIG"]);
        let mounts = container.volume_mounts.as_deref().unwrap_or_default();
        let own_address = first_env(container, &OWN_ADDRESS);
        let own_address = own_address.map(|it| with_pod_name(container, &it));
        let command = [&container.command, &container.args].into_iter().flatten();
        Ok(Self {
            service,
            container: container.name.clone(),
            image: container.image.clone().unwrap_or_default(),
            config_maps: mounts
                .iter()
                .filter_map(|mount| {
                    let map = volume(pod, &mount.name)?.config_map.as_ref()?;
                    Some((map.name.clone(), mount.mount_path.clone()))
                })
                .collect(),
            pvc_templates: mounts
                .iter()
                .filter(|it| {
                    templates.contains(&it.name.as_str()) || existing_pvcs.contains_key(&it.name)
                })
                .map(|mount| (mount.name.clone(), mount.mount_path.clone()))
                .collect(),
            existing_pvcs,
            inline_config: inline_config.filter(|it| ServerConfig::parse(it).is_ok()),
            command: command.flatten().join(" "),
            ca_file: first_env(container, &CA_FILE),
            host: own_address.as_deref().and_then(named_host),
            set: name,
        })
    }

    /// Returns host names that a member's certificate may be valid for.
    ///
    /// The one in the container's own address is the first.
    pub(crate) fn hosts_of(&self, member: &str, namespace: &str) -> Vec<String> {
        let own = self.host.as_deref().unwrap_or("127.0.0.1");
        let own = own.replace(POD_NAME, member);
        let mut hosts = vec![own, "127.0.0.1".to_owned(), "localhost".to_owned()];
        for name in [
            format!("{member}.{}", self.service),
            self.service.clone(),
            self.set.clone(),
        ] {
            let ends = ["", ".svc", ".svc.cluster.local"];
            hosts.push(name.clone());
            hosts.extend(ends.map(|end| format!("{name}.{namespace}{end}")));
        }
        hosts
    }

    /// Returns the host name in the container's own address, if all members share it.
    pub(crate) fn common_host(&self) -> Option<String> {
        let host = self.host.as_ref();
        host.filter(|it| *it != "localhost" && !it.contains(POD_NAME))
            .cloned()
    }

    /// Returns a member's name.
    pub(crate) fn member(&self, ordinal: u32) -> String {
        format!("{}-{ordinal}", self.set)
    }

    /// Returns a member's ordinal.
    pub(crate) fn ordinal(&self, member: &str) -> Result<u32> {
        let set = &self.set;
        member
            .strip_prefix(&format!("{set}-"))
            .and_then(|ordinal| ordinal.parse().ok())
            .ok_or_else(|| refused!("{member} is not a member of StatefulSet {set}"))
    }

    /// Returns the volume claim template that holds `path`, and where it is mounted.
    pub(crate) fn pvc_template_of(&self, path: &str) -> Result<(&str, &str)> {
        let all = self.pvc_templates.iter();
        let above = all
            .clone()
            .filter(|it| strip_directory(path, &it.1).is_some());
        let Some((template, mount)) = above.max_by_key(|it| it.1.len()) else {
            let mut known = all.map(|(template, mount)| format!("{template} at {mount}"));
            let (set, known) = (&self.set, known.join(", "));
            bail!(
                "the data directory {path} is on no PVC of StatefulSet {set} (it has: {known}), so the data would not outlive its pod"
            );
        };
        Ok((template, mount))
    }
}

/// Returns the server's container: by the names that charts give it, or else the first.
pub(crate) fn server_container(pod: &PodSpec) -> Option<&Container> {
    ["openbao", "bao", "vault"]
        .iter()
        .find_map(|name| pod.containers.iter().find(|it| it.name == *name))
        .or_else(|| pod.containers.first())
}

/// Returns the server's container in a template.
pub(crate) fn server_in(template: &PodTemplateSpec) -> Option<&Container> {
    server_container(template.spec.as_ref()?)
}

/// Returns a variable's literal value; it is empty with `valueFrom`.
pub(crate) fn env(container: &Container, name: &str) -> Option<String> {
    let found: &EnvVar = container.env.iter().flatten().find(|it| it.name == name)?;
    Some(found.value.clone().unwrap_or_default())
}

/// True if a variable holds the pod's name.
pub(crate) fn is_pod_name(variable: &EnvVar) -> bool {
    let source = variable.value_from.as_ref();
    let field = source.and_then(|it| it.field_ref.as_ref());
    field.is_some_and(|field| field.field_path == "metadata.name")
}

/// Replaces each variable in an address that holds the pod's name by [`POD_NAME`].
pub(crate) fn with_pod_name(container: &Container, address: &str) -> String {
    let variables = container.env.iter().flatten().filter(|it| is_pod_name(it));
    variables.fold(address.to_owned(), |address, variable| {
        address.replace(&format!("$({})", variable.name), POD_NAME)
    })
}

/// True if any of the variables is set, literally or by `valueFrom`.
pub(crate) fn has_env(container: &Container, names: &[&str]) -> bool {
    names.iter().any(|name| env(container, name).is_some())
}

/// Returns the literal value of the first of these variables that has one.
pub(crate) fn first_env(container: &Container, names: &[&str]) -> Option<String> {
    names
        .iter()
        .find_map(|name| env(container, name))
        .filter(|value| !value.is_empty())
}

fn volume<'pod>(pod: &'pod PodSpec, name: &str) -> Option<&'pod Volume> {
    pod.volumes.iter().flatten().find(|it| it.name == name)
}

/// Returns the rest of a path below a directory; `None` if it is elsewhere.
fn strip_directory<'path>(path: &'path str, directory: &str) -> Option<&'path str> {
    let rest = path.strip_prefix(directory.trim_end_matches('/'))?;
    rest.strip_prefix('/').or(rest.is_empty().then_some(rest))
}

/// Returns the `ConfigMap` or Secret that is mounted as a file of the server's container.
pub(crate) fn source_of(set: &StatefulSet, file: &str) -> Option<ConfigKey> {
    let pod = pod_of(set)?;
    let mounts = server_container(pod)?.volume_mounts.iter().flatten();
    let (mount, rest) = mounts
        .filter_map(|mount| Some((mount, strip_directory(file, &mount.mount_path)?)))
        .max_by_key(|(mount, _)| mount.mount_path.len())?;
    let inside = match (mount.sub_path.as_deref(), rest) {
        (Some(path), "") => path.to_owned(),
        (Some(path), rest) => format!("{path}/{rest}"),
        (None, rest) => rest.to_owned(),
    };
    let volume = volume(pod, &mount.name)?;
    let (object, items) = match (&volume.secret, &volume.config_map) {
        (Some(secret), _) => (secret.secret_name.clone()?, &secret.items),
        (None, map) => map.as_ref().map(|map| (map.name.clone(), &map.items))?,
    };
    let item = items.iter().flatten().find(|item| item.path == inside);
    Some(ConfigKey {
        object,
        secret: volume.secret.is_some(),
        key: item.map_or(inside, |item| item.key.clone()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(crate) fn set() -> StatefulSet {
        serde_json::from_value(serde_json::json!({
            "metadata": {"name": "bao"},
            "spec": {
                "serviceName": "bao-internal",
                "selector": {},
                "volumeClaimTemplates": [{"metadata": {"name": "store"}, "spec": {}}],
                "template": {"spec": {
                    "volumes": [
                        {"name": "config", "configMap": {"name": "bao-config"}},
                        {"name": "tls", "secret": {"secretName": "bao-tls",
                            "items": [{"key": "root.pem", "path": "ca.crt"}]}}],
                    "containers": [
                        {"name": "sidecar", "image": "x"},
                        {"name": "openbao", "image": "openbao:2.6.2",
                            "command": ["bao", "server", "-config=/cfg/server.hcl"],
                            "env": [
                                {"name": "BAO_ADDR", "value": "https://bao.example:8200"},
                                {"name": "BAO_CACERT", "value": "/tls/ca.crt"},
                                {"name": "BAO_CLUSTER_ADDR", "value": "https://$(HOSTNAME).bao-internal:8201"}],
                            "volumeMounts": [
                                {"name": "config", "mountPath": "/cfg"},
                                {"name": "tls", "mountPath": "/tls"},
                                {"name": "store", "mountPath": "/srv/bao"}]}]}}
            }
        }))
        .unwrap()
    }

    #[test]
    fn stateful_set_with_other_names_is_understood() {
        let layout = ServerLayout::new(&set()).unwrap();
        assert_eq!(layout.container, "openbao");
        assert_eq!(layout.image, "openbao:2.6.2");
        assert_eq!(
            layout.pvc_template_of("/srv/bao/data").unwrap(),
            ("store", "/srv/bao")
        );
        assert_eq!(
            layout.config_maps,
            [("bao-config".to_owned(), "/cfg".to_owned())]
        );
        assert_eq!(layout.hosts_of("bao-1", "ns")[0], "bao.example");
        assert_eq!(layout.common_host().as_deref(), Some("bao.example"));
        let ca = source_of(&set(), layout.ca_file.as_deref().unwrap()).unwrap();
        assert_eq!(
            (ca.object.as_str(), ca.key.as_str(), ca.secret),
            ("bao-tls", "root.pem", true)
        );
        assert_eq!(layout.member(2), "bao-2");
        assert_eq!(layout.ordinal("bao-2").unwrap(), 2);
        assert!(layout.ordinal("bao-x").is_err());
    }

    #[test]
    fn address_by_pod_name_differs_per_member() {
        let mut set = set();
        let template = &mut set.spec.as_mut().unwrap().template;
        let server = &mut template.spec.as_mut().unwrap().containers[1];
        server.env = serde_json::from_value(serde_json::json!([
            {"name": "HOSTNAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "BAO_ADDR", "value": "https://$(HOSTNAME).bao-internal:8200"}]))
        .unwrap();
        let layout = ServerLayout::new(&set).unwrap();
        let hosts = layout.hosts_of("bao-1", "ns");
        assert_eq!(hosts[0], "bao-1.bao-internal");
        assert!(hosts.contains(&"bao-1.bao-internal.ns.svc".to_owned()));
        assert_eq!(layout.common_host(), None);
    }

    #[test]
    fn localhost_is_not_the_common_host_of_members() {
        let mut set = set();
        let template = &mut set.spec.as_mut().unwrap().template;
        let server = &mut template.spec.as_mut().unwrap().containers[1];
        server.env = serde_json::from_value(serde_json::json!([
            {"name": "BAO_ADDR", "value": "https://localhost:8200"}]))
        .unwrap();
        let layout = ServerLayout::new(&set).unwrap();
        assert_eq!(layout.hosts_of("bao-1", "ns")[0], "localhost");
        assert_eq!(layout.common_host(), None);
    }

    #[test]
    fn data_outside_of_a_pvc_is_refused() {
        let layout = ServerLayout::new(&set()).unwrap();
        let error = layout
            .pvc_template_of("/srv/baobab")
            .unwrap_err()
            .to_string();
        assert!(error.contains("store at /srv/bao"), "{error}");
    }
}

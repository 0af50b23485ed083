//! The store and the files of a member's next pod.
//!
//! A running pod keeps the files of a Secret that is gone, and lacks the mounts of a newer template.
//! So only what both pods share is tested in the running one.

use std::collections::BTreeSet;
use std::path::Path;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{ConfigMap, PodSpec, Secret, VolumeMount};
use serde_json::{Value, json};

use crate::KubernetesPlatform;
use crate::api::exec::Shell;
use crate::api::fields::pod_of;
use crate::release::layout::{ConfigKey, first_env, server_container, source_of};
use crate::secrets::wipe;
use baoctl_platform::chart::fields::{list, text};
use baoctl_platform::config::hcl::Object;
use baoctl_platform::start_inputs::{StartInputs, StorePlace, find_open_store, find_unreadable};
use baoctl_platform::{Result, refused};

/// Variables that override the `path` of a Raft stanza.
const RAFT_PATH: [&str; 2] = ["BAO_RAFT_PATH", "VAULT_RAFT_PATH"];

/// A Secret (true) or a `ConfigMap`, its name, and the key that is needed of it, if any.
type Reference = (bool, String, String);

fn list_mounts(pod: &PodSpec) -> impl Iterator<Item = &VolumeMount> {
    let server = server_container(pod).into_iter();
    server.flat_map(|it| it.volume_mounts.iter().flatten())
}

fn find_mount<'a>(pod: &'a PodSpec, path: &str) -> Option<&'a VolumeMount> {
    let above = list_mounts(pod).filter(|it| Path::new(path).starts_with(&it.mount_path));
    above.max_by_key(|it| it.mount_path.len())
}

/// Returns the path under which the running pod has a file of the next one's volumes.
fn translate(next: &PodSpec, running: &PodSpec, path: &str) -> Option<String> {
    let mount = find_mount(next, path)?;
    let is_same = |it: &&VolumeMount| (&it.name, &it.sub_path) == (&mount.name, &mount.sub_path);
    let rest = path.strip_prefix(mount.mount_path.trim_end_matches('/'))?;
    let same = list_mounts(running).filter(is_same);
    let own = same.max_by_key(|it| it.mount_path == mount.mount_path)?;
    Some([own.mount_path.trim_end_matches('/'), rest].concat())
}

/// Lists the Secrets and `ConfigMap`s without which the kubelet starts no such pod.
fn list_references(pod: &Value) -> BTreeSet<Reference> {
    let mut sources: Vec<(bool, &Value)> = Vec::new();
    for volume in list(&pod["volumes"]) {
        for it in list(&volume["projected"]["sources"]).chain([volume]) {
            sources.extend([(true, &it["secret"]), (false, &it["configMap"])]);
        }
    }
    for container in list(&pod["containers"]).chain(list(&pod["initContainers"])) {
        for it in list(&container["env"]).map(|it| &it["valueFrom"]) {
            sources.extend([(true, &it["secretKeyRef"]), (false, &it["configMapKeyRef"])]);
        }
        for it in list(&container["envFrom"]) {
            sources.extend([(true, &it["secretRef"]), (false, &it["configMapRef"])]);
        }
    }
    sources.retain(|(_, it)| it.is_object() && it["optional"] != true);
    let mut found = BTreeSet::new();
    for (is_secret, source) in sources {
        let name = source["secretName"]
            .as_str()
            .unwrap_or(text(&source["name"]));
        let keys = list(&source["items"]).chain([source]);
        found.extend(keys.map(|it| (is_secret, name.to_owned(), text(&it["key"]).to_owned())));
    }
    found
}

impl KubernetesPlatform {
    /// Lists the keys of a Secret or a `ConfigMap`; `None` if it does not exist.
    async fn list_keys(&self, is_secret: bool, name: &str) -> Result<Option<Vec<String>>> {
        if is_secret {
            let secret = self.cluster.find::<Secret>(name).await?;
            return Ok(secret.map(|mut it| {
                let keys = it.data.iter().flat_map(|it| it.keys().cloned()).collect();
                wipe(&mut it);
                keys
            }));
        }
        let map = self.cluster.find::<ConfigMap>(name).await?;
        Ok(map.map(|it| {
            let binary = it.binary_data.unwrap_or_default().into_keys();
            binary
                .chain(it.data.unwrap_or_default().into_keys())
                .collect()
        }))
    }
}

#[async_trait]
impl StartInputs for KubernetesPlatform {
    async fn run_as_server(&self, member: &str, script: &str, paths: &[String]) -> Result<String> {
        if paths.is_empty() {
            return Ok(String::new());
        }
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        let shell = Shell::new(&self.cluster, member, &self.layout.container);
        Ok(String::from_utf8_lossy(&shell.run(script, &paths).await?).into_owned())
    }

    /// The chart's start script fills in the pod's name.
    async fn read_next_config(&self, member: &str) -> Result<Object> {
        Object::parse(&self.config_text().await?.replace("HOSTNAME", member))
    }

    async fn locate_store(&self, member: &str) -> Result<StorePlace> {
        let template = pod_of(&self.stateful_set().await?).cloned();
        let running = self.pod(member).await?.and_then(|it| it.spec);
        let both = template.zip(running).map(Box::new);
        let (template, running) = &*both.ok_or_else(|| refused!("{member} has no pod"))?;
        let mut next = match server_container(template).and_then(|it| first_env(it, &RAFT_PATH)) {
            Some(path) => path,
            None => self.server_config().await?.path,
        };
        let seen = translate(template, running, &next).unwrap_or("/dev/null".to_owned());
        let open = find_open_store(self, member, &seen, None).await?;
        if seen != next {
            next.push_str(" with other mounts");
        }
        Ok(StorePlace { open, next })
    }

    async fn find_missing(&self, member: &str, files: Vec<String>) -> Result<Vec<String>> {
        let set = Box::new(self.stateful_set().await?);
        let pod = self.pod(member).await?.map(Box::new);
        let pod = pod.ok_or_else(|| refused!("{member} has no pod"))?;
        let (Some(template), Some(running)) = (pod_of(&set), &pod.spec) else {
            return Ok(Vec::new());
        };
        let is_current = self.is_current(&pod).await?;
        let (mut references, mut shared) = (list_references(&json!(template)), Vec::new());
        for file in files {
            let mount = find_mount(template, &file).map(|it| &it.name);
            let mut volumes = template.volumes.iter().flatten();
            let volume = volumes.find(|it| Some(&it.name) == mount);
            if let Some(ConfigKey {
                object,
                secret,
                key,
            }) = source_of(&set, &file)
            {
                references.insert((secret, object, key));
            } else if volume.is_some_and(|it| it.empty_dir.is_some()) {
                // Each pod fills it again.
            } else if is_current {
                shared.push(file);
            } else {
                shared.extend(translate(template, running, &file));
            }
        }
        let mut missing = find_unreadable(self, member, &shared).await?;
        for (is_secret, name, key) in references {
            let kind = if is_secret { "Secret" } else { "ConfigMap" };
            missing.extend(match self.list_keys(is_secret, &name).await? {
                None => Some(format!("{kind} {name}")),
                Some(keys) if key.is_empty() || keys.contains(&key) => None,
                Some(_) => Some(format!("the key {key} of {kind} {name}")),
            });
        }
        missing.dedup();
        Ok(missing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_follows_its_volume_to_another_mount() {
        let pod = |mount: Value| -> PodSpec {
            serde_json::from_value(
                json!({"containers": [{"name": "openbao", "volumeMounts": [mount]}]}),
            )
            .unwrap()
        };
        let running = pod(json!({"name": "data", "mountPath": "/bao/data"}));
        let seen = |mount| translate(&pod(mount), &running, "/bao/data");
        let mount = |path: &str| json!({"name": "data", "mountPath": path});
        assert_eq!(seen(mount("/bao/data/")).unwrap(), "/bao/data");
        assert_eq!(seen(mount("/bao")).unwrap(), "/bao/data/data");
        assert_eq!(seen(mount("/other")), None);
        assert_eq!(
            seen(json!({"name": "data", "mountPath": "/bao/data", "subPath": "a"})),
            None
        );
    }

    #[test]
    fn only_references_that_are_not_optional_are_needed() {
        let pod = json!({
            "volumes": [{"secret": {"secretName": "tls", "items": [{"key": "crt"}]}},
                {"projected": {"sources": [{"configMap": {"name": "spare", "optional": true}}]}}],
            "containers": [{"env": [{"valueFrom": {"configMapKeyRef": {"name": "vars", "key": "a"}}}]}],
        });
        let expected = [
            (false, "vars", "a"),
            (true, "tls", ""),
            (true, "tls", "crt"),
        ];
        let expected = expected.map(|it| (it.0, it.1.to_owned(), it.2.to_owned()));
        assert_eq!(list_references(&pod), expected.into());
    }
}

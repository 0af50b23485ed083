//! The unseal Secret in files of the release's pods: a running pod sees the old key for a while.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Container, PodSpec, Volume, VolumeMount};

use crate::KubernetesPlatform;
use crate::api::exec::Shell;
use crate::api::fields::pod_of;
use crate::api::wait::wait_until;
use crate::pods::probe::server_of;
use baoctl_platform::{Result, Servers, ensure};

/// Time for a kubelet to update mounted files. It does so about once a minute, and at once if the
/// pod changes.
const MOUNT_TIMEOUT: Duration = Duration::from_mins(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl KubernetesPlatform {
    /// Waits until no running member has an unseal key in its mounted files.
    ///
    /// A restarted server would be unsealed with it, by its own hook or by a sidecar. Containers
    /// without a shell cannot be checked; the migration lock protects those.
    pub(crate) async fn await_key_removed_from_mounts(&self) -> Result<()> {
        let set = self.stateful_set().await?;
        let mounts = mounted_files(&set, &self.secrets.unseal, &self.secrets.field);
        for member in self.members() {
            if mounts.is_empty() || self.instance(&member).await?.is_none() {
                continue;
            }
            for (container, files) in &mounts {
                let shell = Shell::new(&self.cluster, &member, container);
                if !shell.exists().await? {
                    continue;
                }
                let files: Vec<&str> = files.iter().map(String::as_str).collect();
                // Prints a word for each file that is not empty.
                let script = r#"for file; do [ ! -s "$file" ] || echo key; done"#;
                let are_empty = || async { Ok(shell.run(script, &files).await?.is_empty()) };
                ensure!(
                    wait_until(MOUNT_TIMEOUT, POLL_INTERVAL, are_empty).await?,
                    "{member}, container {container}: the unseal key is still in {}, {} s after Secret {} was emptied. A restart would \
                     unseal the server. Check that the kubelet on the node of {member} runs, then resume",
                    files.join(", "),
                    MOUNT_TIMEOUT.as_secs(),
                    self.secrets.unseal
                );
            }
        }
        Ok(())
    }
}

/// Returns the mounted files of each container that hold a field of a Secret and follow its changes.
fn mounted_files(set: &StatefulSet, secret: &str, field: &str) -> Vec<(String, Vec<String>)> {
    let pod = pod_of(set);
    let volumes = pod.into_iter().flat_map(|it| it.volumes.iter().flatten());
    let paths: BTreeMap<&str, &str> = volumes
        .filter_map(|volume| Some((volume.name.as_str(), path_of(volume, secret, field)?)))
        .collect();
    let files_in = |container: &Container| -> Vec<String> {
        let mounts = container.volume_mounts.iter().flatten();
        let mounts = mounts.filter(|mount| mount.sub_path.is_none());
        let file = |mount: &VolumeMount| {
            let path = paths.get(mount.name.as_str())?;
            Some(format!("{}/{path}", mount.mount_path.trim_end_matches('/')))
        };
        mounts.filter_map(file).collect()
    };
    let containers = pod.into_iter().flat_map(running_containers);
    let files = containers.map(|it| (it.name.clone(), files_in(it)));
    files.filter(|(_, files)| !files.is_empty()).collect()
}

/// Returns the containers that run as long as the pod. Some of them are declared as init containers.
fn running_containers(pod: &PodSpec) -> impl Iterator<Item = &Container> {
    let init = pod.init_containers.iter().flatten();
    let sidecars = init.filter(|it| it.restart_policy.as_deref() == Some("Always"));
    pod.containers.iter().chain(sidecars)
}

/// Returns the path of a Secret's field in a volume; `None` if the volume does not have it.
fn path_of<'a>(volume: &'a Volume, secret: &str, field: &'a str) -> Option<&'a str> {
    let source = volume.secret.as_ref()?;
    if source.secret_name.as_deref() != Some(secret) {
        return None;
    }
    match &source.items {
        None => Some(field),
        Some(items) => Some(&items.iter().find(|item| item.key == field)?.path),
    }
}

/// Returns the containers beside the server that keep a Secret's field when the Secret changes.
///
/// They have it in a variable or in a mounted file with `subPath`.
pub(crate) fn containers_with_fixed_key(
    set: &StatefulSet,
    secret: &str,
    field: &str,
) -> Vec<String> {
    let pod = pod_of(set);
    let volumes = pod.into_iter().flat_map(|it| it.volumes.iter().flatten());
    let with_key = volumes.filter(|it| path_of(it, secret, field).is_some());
    let with_key: Vec<&str> = with_key.map(|it| it.name.as_str()).collect();
    let keeps = |container: &&Container| {
        let mut mounts = container.volume_mounts.iter().flatten();
        let variables = container.env.iter().flatten();
        let mut keys = variables.filter_map(|it| it.value_from.as_ref()?.secret_key_ref.as_ref());
        let mut sources = container.env_from.iter().flatten();
        mounts.any(|it| it.sub_path.is_some() && with_key.contains(&it.name.as_str()))
            || keys.any(|it| it.name == secret && it.key == field)
            || sources.any(|it| it.secret_ref.as_ref().is_some_and(|it| it.name == secret))
    };
    let containers = pod.into_iter().flat_map(running_containers);
    let beside = containers.filter(|it| server_of(set).is_none_or(|server| server.name != it.name));
    beside.filter(keeps).map(|it| it.name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounted_files_of_a_secret_are_found() {
        let set: StatefulSet = serde_json::from_value(serde_json::json!({
            "metadata": {"name": "bao"},
            "spec": {"serviceName": "x", "selector": {}, "template": {"spec": {
                "volumes": [
                    {"name": "keys", "secret": {"secretName": "unseal"}},
                    {"name": "one", "secret": {"secretName": "unseal", "items": [{"key": "unseal-key", "path": "a/b"}]}},
                    {"name": "other", "secret": {"secretName": "tls"}}],
                "containers": [{"name": "openbao", "volumeMounts": [
                    {"name": "keys", "mountPath": "/keys/"},
                    {"name": "keys", "mountPath": "/fixed", "subPath": "unseal-key"},
                    {"name": "one", "mountPath": "/one"},
                    {"name": "other", "mountPath": "/tls"}]},
                    {"name": "unsealer", "volumeMounts": [{"name": "keys", "mountPath": "/k"}]}]
            }}}
        }))
        .unwrap();
        let found = mounted_files(&set, "unseal", "unseal-key");
        let of = |container: &str, files: &[&str]| {
            let files = files.iter().map(|it| (*it).to_owned()).collect();
            (container.to_owned(), files)
        };
        let server = of("openbao", &["/keys/unseal-key", "/one/a/b"]);
        assert_eq!(found, [server, of("unsealer", &["/k/unseal-key"])]);
        assert!(mounted_files(&set, "none", "unseal-key").is_empty());
    }

    #[test]
    fn sidecar_that_keeps_the_key_is_found() {
        let set: StatefulSet = serde_json::from_value(serde_json::json!({
            "metadata": {"name": "bao"},
            "spec": {"serviceName": "x", "selector": {}, "template": {"spec": {
                "volumes": [{"name": "keys", "secret": {"secretName": "unseal"}}],
                "containers": [
                    {"name": "openbao", "envFrom": [{"secretRef": {"name": "unseal"}}]},
                    {"name": "follows", "volumeMounts": [{"name": "keys", "mountPath": "/k"}]},
                    {"name": "other", "env": [{"name": "T", "valueFrom": {"secretKeyRef":
                        {"name": "unseal", "key": "root-token"}}}]},
                    {"name": "mounts", "volumeMounts": [
                        {"name": "keys", "mountPath": "/k", "subPath": "unseal-key"}]},
                    {"name": "variable", "env": [{"name": "K", "valueFrom": {"secretKeyRef":
                        {"name": "unseal", "key": "unseal-key"}}}]},
                    {"name": "all", "envFrom": [{"secretRef": {"name": "unseal"}}]}],
                "initContainers": [
                    {"name": "once", "envFrom": [{"secretRef": {"name": "unseal"}}]},
                    {"name": "native", "restartPolicy": "Always",
                        "envFrom": [{"secretRef": {"name": "unseal"}}]}]
            }}}
        }))
        .unwrap();
        let found = containers_with_fixed_key(&set, "unseal", "unseal-key");
        assert_eq!(found, ["mounts", "variable", "all", "native"]);
    }
}

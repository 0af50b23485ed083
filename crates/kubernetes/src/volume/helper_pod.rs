//! Helper pods: how they are built, and how they are recognised.

use k8s_openapi::api::core::v1::{
    Container, PersistentVolumeClaimVolumeSource, Pod, PodSecurityContext, PodSpec,
    PodTemplateSpec, ResourceRequirements, SeccompProfile, SecurityContext, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::json;

use crate::api::labels::{MANAGED_BY, OURS, is_ours};
use crate::pods::builder::TemporaryPod;
use crate::pods::status::{check_start, container_status, instance_of, never_ran};
use crate::release::layout::server_in;
use baoctl_platform::{Error, Result};

/// The name of its container.
const CONTAINER: &str = "volume";
/// A directory that is deleted with the pod.
pub(crate) const WORK: &str = "/baoctl";
/// Its volume, which no volume of the release has as a name.
pub(super) const WORK_VOLUME: &str = "baoctl-work";
/// Seconds after which a forgotten helper pod ends by itself.
///
/// It keeps the volume on its node.
pub(super) const LIFETIME_SECONDS: i64 = 2 * 3600;

/// A running container that mounts the PVC.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RunningContainer {
    pub name: String,
    /// Changes with every restart.
    pub identity: String,
}

/// Builds a helper pod for a PVC, with a work directory of its own.
///
/// It is as similar to the server's pods as reading its files requires.
pub(crate) fn build(
    template: &PodTemplateSpec,
    name: &str,
    pvc_template: &str,
    pvc: &str,
    node: Option<&str>,
    image: Option<&str>,
) -> Result<Pod> {
    let refused = |what: &str| Error::Refused(format!("the StatefulSet's pod template {what}"));
    let server_pod = template.spec.as_ref().ok_or_else(|| refused("is empty"))?;
    let containers = server_pod.containers.iter();
    let (server, mut mounts) = containers
        .map(|it| (it, mounts_of(it, pvc_template)))
        .find(|(_, mounts)| !mounts.is_empty())
        .ok_or_else(|| {
            refused(&format!(
                "mounts no volume of the template `{pvc_template}`"
            ))
        })?;
    mounts.push(VolumeMount {
        name: WORK_VOLUME.to_owned(),
        mount_path: WORK.to_owned(),
        ..VolumeMount::default()
    });
    let image = image.or(server.image.as_deref());
    let image = image.ok_or_else(|| refused("names no image"))?;
    let mut security = server_pod.security_context.clone().unwrap_or_default();
    security.seccomp_profile.get_or_insert(SeccompProfile {
        type_: "RuntimeDefault".to_owned(),
        localhost_profile: None,
    });
    if security.fs_group.is_some() {
        // Changing the owner of all files again would take long and change nothing.
        security.fs_group_change_policy = Some("OnRootMismatch".to_owned());
    }
    // A namespace with a quota requires both requests and limits.
    let resources = json!({
        "requests": {"cpu": "10m", "memory": "32Mi"},
        "limits": {"cpu": "1", "memory": "512Mi"}
    });
    let of_server = limits_of(template).filter(|it| it.limits.is_some());
    let spec = json!({
        "containers": [{
            "name": CONTAINER,
            "image": image,
            "imagePullPolicy": "IfNotPresent",
            "command": ["sleep", LIFETIME_SECONDS.to_string()],
            "securityContext": restricted(server, &security),
            "volumeMounts": mounts,
            "resources": of_server.map_or(resources, |it| json!(it))
        }],
        "volumes": [pvc_volume(pvc_template, pvc), {"name": WORK_VOLUME, "emptyDir": {}}],
        "securityContext": security,
        // Else `sleep` is process 1, which gets no signal, and the pod ends 2 s later.
        "shareProcessNamespace": true,
        "terminationGracePeriodSeconds": 1
    });
    let pod = TemporaryPod {
        name,
        labels: [(MANAGED_BY.to_owned(), OURS.to_owned())].into(),
        node,
        lifetime: Some(LIFETIME_SECONDS),
    };
    pod.build_beside(server_pod, spec)
}

/// Returns the volume of a PVC.
pub(crate) fn pvc_volume(name: &str, pvc: &str) -> Volume {
    Volume {
        name: name.to_owned(),
        persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
            claim_name: pvc.to_owned(),
            read_only: None,
        }),
        ..Volume::default()
    }
}

/// Returns the container of a pod that [`build`] made.
pub(crate) fn first_container(pod: &Pod) -> Container {
    let spec = pod.spec.as_ref();
    let first = spec.and_then(|spec| spec.containers.first());
    first.cloned().unwrap_or_default()
}

/// Gives a pod an `SELinux` level, unless its template names one.
pub(crate) fn set_selinux_level(pod: &mut Pod, level: Option<&str>) {
    let (Some(spec), Some(level)) = (&mut pod.spec, level) else {
        return;
    };
    let security = spec.security_context.get_or_insert_default();
    let of_pod = security.se_linux_options.get_or_insert_default();
    let inside = spec.containers.iter_mut();
    let of_containers =
        inside.filter_map(|it| it.security_context.as_mut()?.se_linux_options.as_mut());
    for options in of_containers.chain([of_pod]) {
        options.level.get_or_insert_with(|| level.to_owned());
    }
}

/// Returns the level in an `SELinux` label `user:role:type:level`.
///
/// `None` for the labels of other security modules.
pub(crate) fn level_of(label: &str) -> Option<String> {
    let label = label.trim_matches(|it: char| it == '\0' || it.is_whitespace());
    let level = label.splitn(4, ':').nth(3)?;
    let number = level.strip_prefix('s')?;
    number
        .starts_with(|it: char| it.is_ascii_digit())
        .then(|| level.to_owned())
}

/// Returns the server's limits with small requests: its own pod may still exist.
pub(crate) fn limits_of(template: &PodTemplateSpec) -> Option<ResourceRequirements> {
    let mut resources = server_in(template)?.resources.clone()?;
    let little = [("cpu", "10m"), ("memory", "32Mi")];
    let little = little.map(|(of, much)| (of.to_owned(), Quantity(much.to_owned())));
    resources.requests = Some(little.into());
    // A converted store is larger than what a server writes beside its volume.
    if let Some(limits) = &mut resources.limits {
        limits.remove("ephemeral-storage");
    }
    Some(resources)
}

fn mounts_of(container: &Container, volume: &str) -> Vec<VolumeMount> {
    let mounts = container.volume_mounts.iter().flatten();
    mounts
        .filter(|mount| mount.name == volume)
        .cloned()
        .collect()
}

/// Returns the server's user and group, with the rights that the strictest namespace allows.
fn restricted(server: &Container, pod: &PodSecurityContext) -> SecurityContext {
    let own = server.security_context.clone().unwrap_or_default();
    let user = own.run_as_user.or(pod.run_as_user);
    SecurityContext {
        privileged: None,
        proc_mount: None,
        read_only_root_filesystem: Some(true),
        run_as_non_root: match user {
            Some(user) => Some(user != 0),
            None => own.run_as_non_root.or(pod.run_as_non_root),
        },
        ..own
    }
}

/// Seconds after which a started server is expected to stay.
const SETTLED: i64 = 10;

/// Returns the running container that mounts the PVC; `None` if it may end at any moment.
pub(crate) fn container_with(pod: &Pod, pvc: &str) -> Option<RunningContainer> {
    find_container(pod, pvc, |name| {
        let running = instance_of(pod, name).filter(|_| !may_fail_again(pod, name));
        Some(running?.restarts)
    })
}

/// Returns that container before the kubelet has reported its first start.
pub(crate) fn unreported_container_with(pod: &Pod, pvc: &str) -> Option<RunningContainer> {
    find_container(pod, pvc, |name| never_ran(pod, name).then_some(0))
}

/// Returns the container that mounts the PVC, if `count_restarts` finds it running.
fn find_container(
    pod: &Pod,
    pvc: &str,
    count_restarts: impl Fn(&str) -> Option<u32>,
) -> Option<RunningContainer> {
    if pod.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let spec = pod.spec.as_ref()?;
    let volume = volume_of(spec, pvc)?;
    let mut containers = spec.containers.iter();
    let container = containers.find(|it| !mounts_of(it, volume).is_empty())?;
    let uid = pod.metadata.uid.as_deref().unwrap_or_default();
    Some(RunningContainer {
        name: container.name.clone(),
        identity: format!("{uid}/{}", count_restarts(&container.name)?),
    })
}

/// True if the container's last process failed and the present one has just started. It may do the
/// same: OpenBao 2.7 ends at once on file storage.
fn may_fail_again(pod: &Pod, container: &str) -> bool {
    container_status(pod, container).is_some_and(|it| {
        let last = it.last_state.as_ref().and_then(|it| it.terminated.as_ref());
        let running = it.state.as_ref().and_then(|it| it.running.as_ref());
        let started = running.and_then(|it| it.started_at.as_ref());
        let age = started.map(|it| jiff::Timestamp::now().as_second() - it.0.as_second());
        last.is_some_and(|it| it.exit_code == 1) && age.is_some_and(|it| it < SETTLED)
    })
}

fn volume_of<'pod>(spec: &'pod PodSpec, pvc: &str) -> Option<&'pod str> {
    let mut volumes = spec.volumes.iter().flatten();
    volumes.find_map(|it| {
        let source = it.persistent_volume_claim.as_ref()?;
        (source.claim_name == pvc).then_some(it.name.as_str())
    })
}

/// True if baoctl created the pod as a helper for the PVC.
pub(crate) fn is_helper(pod: &Pod, pvc: &str) -> bool {
    let spec = pod.spec.as_ref();
    is_ours(pod) && spec.is_some_and(|spec| volume_of(spec, pvc).is_some())
}

/// True if a helper pod runs or will run on this node.
pub(crate) fn is_usable(pod: &Pod, node: Option<&str>) -> bool {
    let own_node = pod.spec.as_ref().and_then(|spec| spec.node_name.as_deref());
    let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
    pod.metadata.deletion_timestamp.is_none()
        && phase != Some("Unknown")
        && check_start(pod).is_ok()
        && (node.is_none() || own_node == node)
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::SELinuxOptions;

    use super::*;

    fn template() -> PodTemplateSpec {
        serde_json::from_value(json!({
            "metadata": {"labels": {"app.kubernetes.io/name": "openbao", "component": "server"}},
            "spec": {
                "serviceAccountName": "openbao",
                "securityContext": {"runAsUser": 100, "runAsGroup": 1000, "fsGroup": 1000, "runAsNonRoot": true},
                "tolerations": [{"key": "vault", "operator": "Exists"}],
                "containers": [
                    {"name": "sidecar", "image": "other"},
                    {"name": "openbao", "image": "openbao:2.6.2",
                     "securityContext": {"capabilities": {"add": ["IPC_LOCK"]}},
                     "env": [{"name": "BAO_K8S_POD_NAME", "value": "x"}],
                     "volumeMounts": [{"name": "config", "mountPath": "/c"}, {"name": "data", "mountPath": "/openbao/data"}]}
                ]
            }
        }))
        .unwrap()
    }

    #[test]
    fn helper_pod_resembles_the_server_and_matches_no_service() {
        let pod = build(
            &template(),
            "baoctl-volume-openbao-1",
            "data",
            "data-openbao-1",
            Some("n2"),
            None,
        )
        .unwrap();
        assert!(is_helper(&pod, "data-openbao-1") && !is_helper(&pod, "data-openbao-2"));
        let value = serde_json::to_value(&pod).unwrap();
        assert_eq!(
            value["metadata"]["labels"],
            json!({"app.kubernetes.io/managed-by": "baoctl"})
        );
        let spec = &value["spec"];
        assert_eq!(spec["nodeName"], "n2");
        assert_eq!(spec["automountServiceAccountToken"], false);
        assert_eq!(spec["restartPolicy"], "Never");
        assert_eq!(spec["securityContext"]["fsGroup"], 1000);
        assert_eq!(spec["securityContext"]["runAsUser"], 100);
        assert_eq!(
            spec["securityContext"]["seccompProfile"]["type"],
            "RuntimeDefault"
        );
        assert_eq!(spec["tolerations"][0]["key"], "vault");
        assert!(spec.get("serviceAccountName").is_none());
        let container = &spec["containers"][0];
        assert_eq!(container["image"], "openbao:2.6.2");
        assert_eq!(
            container["volumeMounts"],
            json!([{"name": "data", "mountPath": "/openbao/data"}, {"name": WORK_VOLUME, "mountPath": "/baoctl"}])
        );
        assert_eq!(
            container["securityContext"]["capabilities"],
            json!({"drop": ["ALL"]})
        );
        assert_eq!(
            container["securityContext"]["allowPrivilegeEscalation"],
            false
        );
        assert_eq!(container["securityContext"]["runAsNonRoot"], true);
        assert!(container.get("env").is_none());
        assert_eq!(container["resources"]["limits"]["memory"], "512Mi");
        let mut labelled = pod.clone();
        set_selinux_level(&mut labelled, Some("s0:c1,c2"));
        let spec = labelled.spec.unwrap();
        let level = |options: Option<SELinuxOptions>| options.unwrap().level;
        let of_pod = level(spec.security_context.unwrap().se_linux_options);
        assert_eq!(of_pod.as_deref(), Some("s0:c1,c2"));
        let mut template = template();
        let server = &mut template.spec.as_mut().unwrap().containers[1];
        server.resources = serde_json::from_value(json!({"limits": {"memory": "2Gi"}})).unwrap();
        let pod = build(&template, "n", "data", "c", None, None).unwrap();
        let container = &serde_json::to_value(pod).unwrap()["spec"]["containers"][0];
        assert_eq!(container["resources"]["limits"]["memory"], "2Gi");
        assert_eq!(container["resources"]["requests"]["memory"], "32Mi");
        let other = build(&template, "n", "data", "c", None, Some("busybox")).unwrap();
        let spec = other.spec.unwrap();
        assert_eq!(spec.containers[0].image.as_deref(), Some("busybox"));
        assert_eq!(spec.node_name, None);
    }

    fn running(state: &serde_json::Value, phase: &str) -> Pod {
        serde_json::from_value(json!({
            "metadata": {"uid": "u", "labels": {"app.kubernetes.io/managed-by": "baoctl"}},
            "spec": {
                "nodeName": "n1",
                "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-openbao-0"}}],
                "containers": [{"name": "openbao", "volumeMounts": [{"name": "data", "mountPath": "/d"}]}]
            },
            "status": {"phase": phase, "containerStatuses": [{
                "name": "openbao", "image": "i", "imageID": "i", "ready": false, "restartCount": 0,
                "containerID": "containerd://1", "state": state
            }]}
        }))
        .unwrap()
    }

    #[test]
    fn only_running_container_with_the_pvc_is_used() {
        let runs = running(&json!({"running": {}}), "Running");
        let found = container_with(&runs, "data-openbao-0").unwrap();
        assert_eq!(found.name, "openbao");
        assert_eq!(found.identity, "u/0");
        assert!(container_with(&runs, "data-openbao-1").is_none());
        assert!(
            is_usable(&runs, Some("n1")) && is_usable(&runs, None) && !is_usable(&runs, Some("n2"))
        );
        let waits = running(
            &json!({"waiting": {"reason": "ContainerCreating"}}),
            "Pending",
        );
        assert!(container_with(&waits, "data-openbao-0").is_none());
        assert_eq!(
            unreported_container_with(&waits, "data-openbao-0"),
            Some(found)
        );
        assert!(is_usable(&waits, Some("n1")));
        let ended = running(&json!({"terminated": {"exitCode": 128}}), "Failed");
        assert!(unreported_container_with(&ended, "data-openbao-0").is_none());
        assert!(!is_usable(&ended, None));
        for (started, is_used) in [
            ("2020-01-01T00:00:00Z", true),
            ("2999-01-01T00:00:00Z", false),
        ] {
            let mut failed = running(&json!({"running": {"startedAt": started}}), "Running");
            let status = failed.status.as_mut().unwrap();
            let status = &mut status.container_statuses.as_mut().unwrap()[0];
            let last = json!({"terminated": {"exitCode": 1}});
            status.last_state = serde_json::from_value(last).unwrap();
            assert_eq!(container_with(&failed, "data-openbao-0").is_some(), is_used);
        }
    }

    #[test]
    fn selinux_level_is_not_confused_with_other_labels() {
        let label = "system_u:system_r:container_t:s0:c123,c456\0";
        assert_eq!(level_of(label).as_deref(), Some("s0:c123,c456"));
        for other in [
            "",
            "unconfined",
            "cri-containerd.apparmor.d (enforce)\n",
            "a:b:c:d",
            "system_u:system_r:container_t",
        ] {
            assert_eq!(level_of(other), None, "{other}");
        }
    }
}

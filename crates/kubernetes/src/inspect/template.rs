//! Checks of the StatefulSet itself.

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::ResourceExt;

use super::{fail, pass, warn};
use crate::pods::probe::{accept_standbys, has_ordered_start, liveness_path, server_of};
use crate::release::spec::is_rolling;
use baoctl_core::model::Finding;
use baoctl_platform::chart::change::WHY_ON_DELETE;
use baoctl_platform::chart::probe::accept_every_state;
use baoctl_platform::chart::usage::{SECOND_CLUSTER, Use, calls_unseal, join_texts, may_unseal};

/// With less memory, a restore of much data may be killed.
const MEMORY: u64 = 256 << 20;

/// Checks that an upgrade leaves running pods alone. `is_adjusted` if a switch to Raft follows.
pub(crate) fn check_update_strategy(
    set: &StatefulSet,
    is_adjusted: bool,
    kubectl: &str,
) -> Finding {
    if !is_rolling(set) {
        return pass("updateStrategy OnDelete: an upgrade leaves running pods alone");
    }
    // Neither helm nor a server-side apply removes this field, which `OnDelete` does not allow.
    let strategy = set.spec.as_ref().and_then(|it| it.update_strategy.as_ref());
    if is_adjusted && strategy.is_some_and(|it| it.rolling_update.is_none()) {
        return warn(
            "a switch of the release changes updateStrategy from RollingUpdate to OnDelete",
            WHY_ON_DELETE,
        );
    }
    let name = set.name_any();
    fail(
        "updateStrategy RollingUpdate: an upgrade would replace the running servers",
        format!(
            r#"set server.updateStrategyType to OnDelete first, which restarts nothing. Without the chart: {kubectl} patch statefulset {name} --type merge -p '{{"spec":{{"updateStrategy":{{"type":"OnDelete","rollingUpdate":null}}}}}}'"#
        ),
    )
}

/// True if a hook or a container of the pods unseals their server.
pub(crate) fn has_unseal_script(set: &StatefulSet) -> bool {
    let pod = join_texts(&serde_json::json!(
        set.spec.as_ref().map(|it| &it.template.spec)
    ));
    calls_unseal(&pod) || has_hook(set) && may_unseal(&pod)
}

/// Checks that PVCs outlive their pods.
pub(crate) fn check_retention(set: &StatefulSet) -> Finding {
    let spec = set.spec.clone().unwrap_or_default();
    let policy = spec.persistent_volume_claim_retention_policy;
    let policy = policy.unwrap_or_default();
    let both = [
        ("whenScaled", policy.when_scaled),
        ("whenDeleted", policy.when_deleted),
    ];
    let deletes = both
        .iter()
        .filter(|(_, it)| it.as_deref() == Some("Delete"));
    let deletes: Vec<&str> = deletes.map(|(name, _)| *name).collect();
    if deletes.is_empty() {
        return pass("PVCs are retained");
    }
    let deletes = deletes.join(", ");
    fail(
        format!("persistentVolumeClaimRetentionPolicy deletes PVCs ({deletes})"),
        "set both to Retain first: scaling down would delete the data",
    )
}

/// Reports the order in which members start, and a probe that only their leader passes.
///
/// The switch may bring another probe, so only the trial refuses.
pub(crate) fn check_readiness(set: &StatefulSet, members: usize) -> Finding {
    if let Some(path) = accept_standbys(set).filter(|_| members > 1) {
        warn(
            "only the leader will pass the readiness probe: no node can be drained, and members \
             that start in order wait for each other forever",
            format!("set its path to '{path}' (with the chart, server.readinessProbe.path)"),
        )
    } else if has_ordered_start(set) {
        pass(
            "the readiness probe fails while sealed: each member starts when the one before it is unsealed",
        )
    } else {
        pass("members start all at once")
    }
}

/// Checks that the liveness probe does not restart sealed servers while the run works on them.
///
/// `is_adjusted` if the switch to Raft changes its path.
pub(crate) fn check_liveness(set: &StatefulSet, is_adjusted: bool) -> Finding {
    let probe = server_of(set).and_then(|it| it.liveness_probe.as_ref());
    if probe.is_some_and(|it| it.exec.is_some()) {
        return warn(
            "the liveness probe runs a program",
            "it has to succeed while the server is sealed: otherwise the kubelet restarts servers \
             during the outage",
        );
    }
    match liveness_path(set).and_then(accept_every_state) {
        None => pass("no liveness probe restarts a sealed server"),
        Some(_) if is_adjusted => {
            pass("the switch to Raft makes the liveness probe accept sealed servers")
        }
        Some(path) => fail(
            "the liveness probe restarts sealed servers and standbys",
            format!("set its path to {path}"),
        ),
    }
}

/// Checks that the server's memory is enough for a restore.
pub(crate) fn check_memory(set: &StatefulSet) -> Finding {
    let resources = server_of(set).and_then(|it| it.resources.as_ref());
    let Some(limit) = resources.and_then(|it| it.limits.as_ref()?.get("memory")) else {
        return pass("the server has no memory limit");
    };
    match bytes(&limit.0) {
        Some(bytes) if bytes < MEMORY => warn(
            format!("the server's memory limit is {}", limit.0),
            "a restore holds up to 50,000 entries in memory, and an OOM kill prolongs the outage: \
             allow 256Mi or more",
        ),
        _ => pass(format!("the server's memory limit is {}", limit.0)),
    }
}

/// Checks that the server can unpack a snapshot into `/tmp` before a restore.
pub(crate) fn check_tmp(set: &StatefulSet) -> Finding {
    let pod = set.spec.as_ref().and_then(|it| it.template.spec.as_ref());
    let server = server_of(set);
    let mount = server
        .iter()
        .flat_map(|it| it.volume_mounts.iter().flatten())
        .find(|it| it.mount_path.trim_end_matches('/') == "/tmp");
    let read_only = server
        .and_then(|it| it.security_context.as_ref()?.read_only_root_filesystem)
        .unwrap_or_default();
    let Some(mount) = mount else {
        return if read_only {
            fail(
                "the server's root file system is read-only and nothing is mounted at /tmp, where it unpacks a snapshot",
                "mount an emptyDir at /tmp (server.volumes, server.volumeMounts)",
            )
        } else {
            pass("/tmp is in the container's own file system")
        };
    };
    let volumes = pod.into_iter().flat_map(|it| it.volumes.iter().flatten());
    let empty = volumes
        .filter(|it| it.name == mount.name)
        .find_map(|it| it.empty_dir.as_ref());
    match empty {
        Some(empty) if empty.medium.as_deref() == Some("Memory") => warn(
            "/tmp is in memory: an unpacked snapshot counts against the memory limit",
            "move it to disk, or raise the limit by the size of the data",
        ),
        Some(empty) if let Some(limit) = &empty.size_limit => warn(
            format!("/tmp may hold {}", limit.0),
            "a snapshot is unpacked there: the limit has to be larger than the data",
        ),
        _ => pass("/tmp is a volume without a limit"),
    }
}

/// True if a `postStart` hook runs in each new pod.
pub(crate) fn has_hook(set: &StatefulSet) -> bool {
    let lifecycle = server_of(set).and_then(|it| it.lifecycle.as_ref());
    lifecycle.is_some_and(|it| it.post_start.is_some())
}

/// Refuses a hook or a sidecar that would initialise each new member.
pub(crate) fn check_initialiser(set: &StatefulSet, members: usize) -> Option<Finding> {
    let mark = set.annotations().get("baoctl/initialises");
    mark.is_none_or(|it| it != "false").then_some(())?;
    let template = &set.spec.as_ref()?.template;
    let script = join_texts(&serde_json::json!(template.spec));
    // A script may only ask `sys/init`, so that is not sure enough to refuse.
    let is_sure = members > 1 && Use::of(&script.replace("sys/init", "")) == Use::Initialises;
    let found = format!("a hook or a sidecar of the members {SECOND_CLUSTER}");
    let hint = "remove that step from the release first. If it leaves new members alone, annotate the StatefulSet with baoctl/initialises=false";
    let report = if is_sure { fail } else { warn };
    (Use::of(&script) == Use::Initialises).then(|| report(found, hint))
}

/// Checks what beside the run may unseal the servers.
///
/// `unsealers` are containers that keep the key when the unseal Secret is emptied.
pub(crate) fn check_hook(set: &StatefulSet, unsealers: &[String]) -> Finding {
    if !unsealers.is_empty() {
        return fail(
            format!(
                "these containers keep the unseal key after the run empties the unseal Secret: {}. They could unseal the source during the outage",
                unsealers.join(", ")
            ),
            "mount the Secret in them as a volume without `subPath`, not as environment variables, or remove them until the run has \
             ended. Then restart the pod, so that it has the change",
        );
    }
    pass(if has_hook(set) {
        "a postStart hook runs in each new pod; the run empties the unseal Secret while the hook \
         would do harm"
    } else {
        "no postStart hook: restarted servers stay sealed until they are unsealed"
    })
}

/// Converts a quantity to bytes.
pub(crate) fn bytes(quantity: &str) -> Option<u64> {
    let digits = quantity.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let number: f64 = digits.parse().ok()?;
    let factor = match &quantity[digits.len()..] {
        "" => 1.0,
        "k" => 1e3,
        "M" => 1e6,
        "G" => 1e9,
        "Ki" => 1024.0,
        "Mi" => 1_048_576.0,
        "Gi" => 1_073_741_824.0,
        "Ti" => 1_099_511_627_776.0,
        _ => return None,
    };
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a size to compare, saturating"
    )]
    Some((number * factor) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::CheckStatus;

    fn set(spec: &serde_json::Value) -> StatefulSet {
        let mut whole =
            serde_json::json!({"spec": {"serviceName": "x", "selector": {}, "template": {}}});
        for (key, value) in spec.as_object().unwrap() {
            whole["spec"][key] = value.clone();
        }
        serde_json::from_value(whole).unwrap()
    }

    #[test]
    fn pod_that_initialises_is_refused_for_several_members() {
        let check = |command: serde_json::Value, members| {
            let pod = serde_json::json!({"containers": [{"name": "a", "lifecycle": {"postStart": {"exec": {"command": command}}}}]});
            let set = serde_json::json!({"spec": {"template": {"spec": pod}}});
            check_initialiser(&serde_json::from_value(set).unwrap(), members).map(|it| it.status)
        };
        assert_eq!(
            check(["bao", "operator", "init"].into(), 3),
            Some(CheckStatus::Fail)
        );
        assert_eq!(
            check(["sh", "-c", "bao operator init"].into(), 1),
            Some(CheckStatus::Warn)
        );
        assert_eq!(
            check(["sh", "-c", "bao operator init -status"].into(), 3),
            None
        );
    }

    #[test]
    fn settings_that_would_lose_the_source_fail() {
        let rolling = set(&serde_json::json!({}));
        assert_eq!(
            check_update_strategy(&rolling, true, "").status,
            CheckStatus::Fail
        );
        assert_eq!(check_retention(&rolling).status, CheckStatus::Pass);
        let deletes = set(&serde_json::json!({
            "updateStrategy": {"type": "OnDelete"},
            "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete", "whenDeleted": "Retain"}}));
        assert_eq!(
            check_update_strategy(&deletes, true, "").status,
            CheckStatus::Pass
        );
        assert!(check_retention(&deletes).message.contains("whenScaled"));
    }

    #[test]
    fn small_memory_limit_is_a_warning() {
        let with = |limit: &str| {
            set(&serde_json::json!({"template": {"spec": {"containers": [
                {"name": "openbao", "resources": {"limits": {"memory": limit}}}]}}}))
        };
        assert_eq!(check_memory(&with("128Mi")).status, CheckStatus::Warn);
        assert_eq!(check_memory(&with("256Mi")).status, CheckStatus::Pass);
        assert_eq!(bytes("1.5Gi"), Some(1_610_612_736));
        assert_eq!(bytes("1e3"), Some(1000));
    }

    #[test]
    fn snapshot_needs_a_writable_tmp() {
        let with = |read_only: bool, mounts: serde_json::Value, empty: serde_json::Value| {
            let container = serde_json::json!({"name": "openbao", "volumeMounts": mounts,
                "securityContext": {"readOnlyRootFilesystem": read_only}});
            let set = set(&serde_json::json!({"template": {"spec": {
                "containers": [container], "volumes": [{"name": "tmp", "emptyDir": empty}]}}}));
            check_tmp(&set).status
        };
        let none = || serde_json::json!([]);
        let mounted = || serde_json::json!([{"name": "tmp", "mountPath": "/tmp"}]);
        assert_eq!(with(false, none(), none_of()), CheckStatus::Pass);
        assert_eq!(with(true, none(), none_of()), CheckStatus::Fail);
        assert_eq!(with(true, mounted(), none_of()), CheckStatus::Pass);
        assert_eq!(
            with(true, mounted(), serde_json::json!({"medium": "Memory"})),
            CheckStatus::Warn
        );
        assert_eq!(
            with(true, mounted(), serde_json::json!({"sizeLimit": "1Mi"})),
            CheckStatus::Warn
        );
    }

    fn none_of() -> serde_json::Value {
        serde_json::json!({})
    }
}

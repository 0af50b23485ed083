//! Recognises workloads beside the release that unseal its servers.
//!
//! One would unseal the source during the outage, and give the old key to joining followers.

use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::Value;

use baoctl_platform::chart::fields::{list, text};
use baoctl_platform::chart::usage::{calls_unseal, mentions_unseal};

/// The annotation of a pod that only looks like an unsealer. Its value is `false`.
pub(crate) const UNSEALS: &str = "baoctl/unseals";

/// True for a running pod that unseals the servers in `namespace`.
///
/// `has_address` says whether it has their address. Unsealers with an image of their own may find
/// the servers by labels instead.
pub(super) fn is_unsealer(pod: &DynamicObject, namespace: &str, has_address: bool) -> bool {
    let is_beside = pod.namespace().as_deref() == Some(namespace);
    // The run suspends the Jobs of its namespace.
    let is_suspended = is_beside && pod.owner_references().iter().any(|it| it.kind == "Job");
    let mark = pod.annotations().get(UNSEALS).map(String::as_str);
    if is_suspended || pod.data["status"]["phase"] != "Running" || mark == Some("false") {
        return false;
    }
    let names_it = |name: &Value| mentions_unseal(text(name));
    let calls_it = |word: &str| word == "unseal" || calls_unseal(word);
    list(&pod.data["spec"]["containers"]).any(|container| {
        let words = list(&container["command"]).chain(list(&container["args"]));
        let unseals = mentions_unseal(&pod.name_any())
            || names_it(&container["name"])
            || words.map(text).any(calls_it);
        has_address && unseals || (has_address || is_beside) && names_it(&container["image"])
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(namespace: &str, container: &Value) -> DynamicObject {
        serde_json::from_value(json!({
            "metadata": {"name": "app", "namespace": namespace},
            "spec": {"containers": [container]},
            "status": {"phase": "Running"},
        }))
        .unwrap()
    }

    #[test]
    fn unsealer_is_known_by_its_call_or_its_image() {
        for container in [
            json!({"args": ["while :; do bao operator unseal $KEY; done"]}),
            json!({"command": ["curl", "-d@key", "http://openbao.vault:8200/v1/sys/unseal"]}),
            json!({"image": "bank-vaults", "args": ["unseal", "--mode=k8s"]}),
            json!({"name": "unsealer", "command": ["/scripts/loop.sh"]}),
        ] {
            assert!(
                is_unsealer(&pod("tools", &container), "vault", true),
                "{container}"
            );
            assert!(
                !is_unsealer(&pod("vault", &container), "vault", false),
                "{container}"
            );
        }
        let own_image = json!({"image": "lrstanley/vault-unseal:0.7"});
        assert!(is_unsealer(&pod("vault", &own_image), "vault", false));
        assert!(!is_unsealer(&pod("other", &own_image), "vault", false));
    }

    #[test]
    fn waiting_client_job_and_annotated_pod_are_no_unsealers() {
        let waits = json!({"args": ["until bao status; do echo not unsealed; done; exec app"]});
        assert!(!is_unsealer(&pod("vault", &waits), "vault", true));
        let unsealer = || pod("vault", &json!({"name": "unsealer"}));
        let (mut annotated, mut ended, mut of_job) = (unsealer(), unsealer(), unsealer());
        annotated
            .annotations_mut()
            .insert(UNSEALS.to_owned(), "false".to_owned());
        ended.data["status"]["phase"] = "Succeeded".into();
        let job = json!({"apiVersion": "batch/v1", "kind": "Job", "name": "it", "uid": "1"});
        of_job
            .owner_references_mut()
            .push(serde_json::from_value(job).unwrap());
        for pod in [annotated, ended, of_job] {
            assert!(!is_unsealer(&pod, "vault", true), "{pod:?}");
        }
    }
}

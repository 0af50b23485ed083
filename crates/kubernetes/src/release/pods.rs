//! Compares the pods of a release with those that a change would make.

use std::collections::BTreeSet;

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::api::PostParams;
use serde_json::{Value, json};

use crate::KubernetesPlatform;
use crate::api::client::{call, unless_forbidden};
use baoctl_platform::Result;

impl KubernetesPlatform {
    /// Lists the fields that a rendered StatefulSet changes in its pods.
    ///
    /// The API server adds its defaults in a dry run. Without the permission for one there are none.
    pub(super) async fn changes_of_pods(&self, rendered: &StatefulSet) -> Result<Vec<String>> {
        let sets = self.cluster.api::<StatefulSet>();
        let params = PostParams {
            dry_run: true,
            ..PostParams::default()
        };
        let tried = sets.replace(&self.layout.set, &params, rendered);
        let tried = call("trying the StatefulSet of Git", tried).await;
        let Some(after) = unless_forbidden(tried)? else {
            return Ok(Vec::new());
        };
        let pod = |set: StatefulSet| json!(set.spec.and_then(|it| it.template.spec));
        let now = self.stateful_set().await?;
        Ok(changed_fields(&pod(now), &pod(after)))
    }
}

/// Returns the fields in which two pods differ. `baoctl land` changes their hooks.
fn changed_fields(now: &Value, after: &Value) -> Vec<String> {
    let containers = |pod: &Value| pod["containers"].as_array().cloned().unwrap_or_default();
    let (old, new) = (containers(now), containers(after));
    let mut found = differing_keys(now, after);
    if old.len() == new.len() {
        found.remove("containers");
        let pairs = old.iter().zip(&new);
        found.extend(pairs.flat_map(|(old, new)| differing_keys(old, new)));
        found.remove("lifecycle");
    }
    found.into_iter().collect()
}

fn differing_keys(one: &Value, other: &Value) -> BTreeSet<String> {
    let keys = [one, other].into_iter().filter_map(Value::as_object);
    let keys = keys.flat_map(|it| it.keys());
    keys.filter(|key| one[key.as_str()] != other[key.as_str()])
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_of_git_may_differ_in_their_hook_only() {
        let pod = |hook: &str, memory: &str| {
            json!({"serviceAccountName": "bao", "containers": [{"name": "openbao",
                "lifecycle": {"postStart": hook}, "resources": {"limits": {"memory": memory}}}]})
        };
        let now = pod("once", "1Gi");
        assert!(changed_fields(&now, &pod("until unsealed", "1Gi")).is_empty());
        assert_eq!(changed_fields(&now, &pod("once", "2Gi")), ["resources"]);
        assert_eq!(
            changed_fields(&now, &json!({"serviceAccountName": "bao"})),
            ["containers"]
        );
    }
}

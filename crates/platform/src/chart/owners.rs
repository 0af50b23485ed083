//! Finds the release that an object of Flux or Argo CD makes.

use serde_json::Value;

/// True if a `HelmRelease` makes this release. Its defaults are those of the helm-controller.
///
/// Both are named with their namespace. Git may not say that of the `HelmRelease`.
pub fn makes_release(
    spec: &Value,
    (name, own_namespace): (&str, Option<&str>),
    (release, namespace): (&str, &str),
) -> bool {
    let target = spec["targetNamespace"].as_str();
    let default = target.map_or_else(String::new, |it| format!("{it}-")) + name;
    spec["releaseName"].as_str().unwrap_or(&default) == release
        && target.or(own_namespace).is_none_or(|it| it == namespace)
}

/// True if an Application's destination is the cluster of its Argo CD.
pub fn is_in_cluster(destination: &Value) -> bool {
    destination["server"] == "https://kubernetes.default.svc" || destination["name"] == "in-cluster"
}

//! The server's container: the effect of its probes, its version and its log.

use itertools::Itertools;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Container, Pod};
use kube::api::LogParams;

use super::status::{container_status, has_started};
use crate::KubernetesPlatform;
use crate::api::client::call;
use crate::release::layout::server_in;
use baoctl_bao::Node;
use baoctl_platform::Result;
use baoctl_platform::chart::probe::passes;

/// Endings of image tags that do not belong to the version.
const FLAVOURS: [&str; 4] = ["-ubi", "-alpine", "-distroless", "-debian"];

/// Returns the server's container in the template.
pub(crate) fn server_of(set: &StatefulSet) -> Option<&Container> {
    server_in(&set.spec.as_ref()?.template)
}

/// Returns the image in the template.
pub(crate) fn template_image(set: &StatefulSet) -> &str {
    let image = server_of(set).and_then(|it| it.image.as_deref());
    image.unwrap_or_default()
}

/// True if each member starts only after the one before it is unsealed.
///
/// That is so if they start in order, and "ready" means unsealed.
pub(crate) fn has_ordered_start(set: &StatefulSet) -> bool {
    let spec = set.spec.as_ref();
    let policy = spec.and_then(|spec| spec.pod_management_policy.as_deref());
    policy != Some("Parallel") && fails_while_sealed(set)
}

/// True if the readiness probe fails while the server is sealed or not initialised.
pub(crate) fn fails_while_sealed(set: &StatefulSet) -> bool {
    let Some(probe) = server_of(set).and_then(|it| it.readiness_probe.as_ref()) else {
        return false;
    };
    if let Some(http) = &probe.http_get {
        let path = http.path.as_deref().unwrap_or_default();
        return path.contains("sys/health")
            && !(passes(path, "sealedcode=") && passes(path, "uninitcode="));
    }
    // A TCP probe does not see the seal; a program may.
    probe.exec.is_some()
}

/// Returns the path with which the readiness probe accepts an unsealed standby, unless it does.
pub(crate) fn accept_standbys(set: &StatefulSet) -> Option<String> {
    let probe = server_of(set)?.readiness_probe.as_ref()?;
    let path = probe.http_get.as_ref()?.path.as_deref()?;
    let (base, query) = path.split_once('?').unwrap_or((path, ""));
    // The server reads it with Go's `ParseBool`.
    let is_true = |value: &str| matches!(&*value.to_ascii_lowercase(), "1" | "t" | "true");
    let words = query.split('&');
    let mut values = words.clone().filter_map(|it| it.strip_prefix("standbyok="));
    if !base.contains("sys/health") || values.any(is_true) || passes(path, "standbycode=") {
        return None;
    }
    let others = words.filter(|it| !it.is_empty() && !it.starts_with("standbyok"));
    let query = others.chain(["standbyok=true"]).join("&");
    Some(format!("{base}?{query}"))
}

/// Returns the path that the liveness probe reads.
pub(crate) fn liveness_path(set: &StatefulSet) -> Option<&str> {
    let probe = server_of(set)?.liveness_probe.as_ref()?;
    probe.http_get.as_ref()?.path.as_deref()
}

/// Returns the version in an image's tag.
pub(crate) fn version_of_image(image: &str) -> Option<String> {
    let name = image.split('@').next()?;
    let tag = name.rsplit('/').next()?.split_once(':')?.1;
    let tag = tag.strip_prefix('v').unwrap_or(tag);
    let flavoured = FLAVOURS.iter().find_map(|it| tag.split_once(it));
    let tag = flavoured.map_or(tag, |(version, _)| version);
    let dots = tag.matches('.').count();
    (tag.starts_with(|it: char| it.is_ascii_digit()) && dots >= 2).then(|| tag.to_owned())
}

impl KubernetesPlatform {
    /// Returns the version of the template's image.
    ///
    /// If its tag has none, the server that runs it is asked.
    pub async fn version(&self, set: &StatefulSet) -> String {
        let image = template_image(set);
        if let Some(version) = version_of_image(image) {
            return version;
        }
        let first = self.layout.member(0);
        if let Ok(Some(pod)) = self.pod(&first).await
            && spec_image(&pod, &self.layout.container).as_deref() == Some(image)
            && let Ok(node) = self.http_node(&first)
            && let Ok(status) = node.seal_status().await
        {
            return status.version;
        }
        image.to_owned()
    }

    /// Returns the last lines of a container's log.
    ///
    /// If it has not started yet, they are of its previous run.
    pub(crate) async fn log_of(
        &self,
        pod: &str,
        container: &str,
        lines: usize,
    ) -> Result<Vec<String>> {
        let pods = self.cluster.api::<Pod>();
        let found = self.pod(pod).await?.unwrap_or_default();
        let pod = found.metadata.name.as_deref().unwrap_or(pod);
        let mut params = LogParams {
            container: Some(container.to_owned()),
            tail_lines: i64::try_from(lines).ok(),
            previous: !container_status(&found, container).is_some_and(has_started),
            ..LogParams::default()
        };
        let doing = format!("reading the log of pod {pod}");
        let mut text = call(&doing, pods.logs(pod, &params)).await;
        if text.is_err() && params.previous {
            params.previous = false;
            text = call(&doing, pods.logs(pod, &params)).await;
        }
        Ok(text?.lines().map(str::to_owned).collect())
    }
}

/// Returns the image in the spec of a pod's container.
pub(crate) fn spec_image(pod: &Pod, container: &str) -> Option<String> {
    let containers = &pod.spec.as_ref()?.containers;
    let found = containers.iter().find(|it| it.name == container)?;
    found.image.clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_platform::image::image_of_version;

    fn set(policy: Option<&str>, probe: &serde_json::Value) -> StatefulSet {
        serde_json::from_value(serde_json::json!({
            "spec": {"serviceName": "x", "selector": {}, "podManagementPolicy": policy, "template": {"spec": {
                "containers": [{"name": "openbao", "readinessProbe": probe}]}}}
        }))
        .unwrap()
    }

    #[test]
    fn readiness_probe_that_only_the_leader_passes_gets_standbyok() {
        let repair = |query: &str| {
            let probe = serde_json::json!({"httpGet": {"path": format!("/v1/sys/health{query}"), "port": 8200}});
            accept_standbys(&set(None, &probe)).map(|it| it.replace("/v1/sys/health", ""))
        };
        assert_eq!(repair("").unwrap(), "?standbyok=true");
        assert_eq!(
            repair("?standbyok=false&sealedcode=204").unwrap(),
            "?sealedcode=204&standbyok=true"
        );
        for query in [
            "?standbyok=true",
            "?sealedcode=204&standbyok=1",
            "?standbycode=200",
        ] {
            assert_eq!(repair(query), None, "{query}");
        }
        let exec = serde_json::json!({"exec": {"command": ["bao", "status"]}});
        assert_eq!(accept_standbys(&set(None, &exec)), None);
    }

    #[test]
    fn ordered_start_depends_on_probe_and_policy() {
        let exec = serde_json::json!({"exec": {"command": ["bao", "status"]}});
        let http = |path: &str| serde_json::json!({"httpGet": {"path": path, "port": 8200}});
        assert!(has_ordered_start(&set(None, &exec)));
        assert!(has_ordered_start(&set(Some("OrderedReady"), &exec)));
        assert!(!has_ordered_start(&set(Some("Parallel"), &exec)));
        assert!(has_ordered_start(&set(
            None,
            &http("/v1/sys/health?standbyok=true")
        )));
        assert!(has_ordered_start(&set(
            None,
            &http("/v1/sys/health?standbyok=true&sealedcode=204")
        )));
        assert!(!has_ordered_start(&set(
            None,
            &http("/v1/sys/health?standbyok=true&sealedcode=204&uninitcode=204")
        )));
        assert!(!has_ordered_start(&set(None, &serde_json::Value::Null)));
    }

    #[test]
    fn version_replaces_tag_and_digest_of_an_image() {
        for end in ["", ":latest", ":2.7.2@sha256:ab", "@sha256:ab"] {
            let image = format!("reg:5000/bao{end}");
            assert_eq!(
                image_of_version(&image, Some("2.6.2")),
                "reg:5000/bao:2.6.2"
            );
            assert_eq!(image_of_version(&image, None), image);
        }
    }

    #[test]
    fn version_is_read_from_image_tag() {
        let version = |image| version_of_image(image);
        assert_eq!(
            version("quay.io/openbao/openbao:2.6.2").as_deref(),
            Some("2.6.2")
        );
        assert_eq!(
            version("reg:5000/bao:v2.6.2-ubi@sha256:ab").as_deref(),
            Some("2.6.2")
        );
        assert_eq!(version("reg:5000/bao"), None);
        assert_eq!(version("bao:latest"), None);
        assert_eq!(version("bao@sha256:ab"), None);
    }
}

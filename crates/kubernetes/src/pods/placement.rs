//! Binds a follower's PVCs and pulls its image before the follower starts.
//!
//! A helper pod does this, which the scheduler treats like the follower's own pod.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{
    Container, PersistentVolumeClaim, Pod, PodAffinityTerm, PodAntiAffinity,
    WeightedPodAffinityTerm,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use kube::ResourceExt;

use super::probe::server_of;
use crate::KubernetesPlatform;
use crate::api::client::ignore_existing;
use crate::api::fields::{Labels, pod_of, pvc_templates};
use crate::volume::access::VolumeAccess;
use crate::volume::helper_pod;
use baoctl_core::journal::Armed;
use baoctl_platform::Result;

/// The label of a follower's placeholder; its value is the StatefulSet.
const PLACEHOLDER_OF: &str = "baoctl/place-of";
/// The label of a node with its zone.
const ZONE: &str = "topology.kubernetes.io/zone";

impl KubernetesPlatform {
    /// Creates the follower's PVCs and runs a placeholder pod with them; returns its node.
    ///
    /// `None` if the follower's node depends on the members that run by then.
    pub(crate) async fn place_follower(
        &self,
        member: &str,
        armed: &Armed,
    ) -> Result<Option<String>> {
        self.layout.ordinal(member)?;
        let set = self.stateful_set().await?;
        if !self.can_place_followers(&set).await? {
            return Ok(None);
        }
        for pvc in pvcs_of(&set, member) {
            let found: Option<PersistentVolumeClaim> = self.cluster.find(&pvc.name_any()).await?;
            if found.is_none() {
                ignore_existing(self.cluster.create(&pvc, armed).await)?;
            }
        }
        let pod = self.placeholder(&set, member).await?;
        self.volumes.run_helper(member, &pod).await.map(Some)
    }

    async fn can_place_followers(&self, set: &StatefulSet) -> Result<bool> {
        // A first member without a pod keeps no other off the node that has its volume.
        Ok(!has_topology_spread(set) && self.pod(&self.layout.member(0)).await?.is_some())
    }

    /// Lists the followers that get a volume only when they start.
    pub(crate) async fn list_late_followers(&self, set: &StatefulSet) -> Result<Vec<String>> {
        let mut late = Vec::new();
        if self.can_place_followers(set).await? {
            return Ok(late);
        }
        for member in (1..self.options.members).map(|it| self.layout.member(it)) {
            for pvc in pvcs_of(set, &member) {
                let found: Option<PersistentVolumeClaim> =
                    self.cluster.find(&pvc.name_any()).await?;
                if found.and_then(|it| it.spec?.volume_name).is_none() {
                    late.push(member);
                    break;
                }
            }
        }
        Ok(late)
    }

    /// Finds out by a dry run whether the namespace accepts a follower and a helper pod.
    pub(crate) async fn try_pods(&self, set: &StatefulSet) -> Result<()> {
        let follower = self.placeholder(set, &self.layout.member(1)).await?;
        self.volumes.try_pod(follower).await?;
        self.volumes.try_helper(&self.layout.member(0)).await
    }

    async fn placeholder(&self, set: &StatefulSet, member: &str) -> Result<Pod> {
        let path = self.server_config().await?.path;
        let (template, _) = self.layout.pvc_template_of(&path)?;
        let image = self.options.helper_image.as_deref();
        placeholder(set, member, (template, &self.volumes.pvc(member)), image)
    }
}

/// Returns the seconds that a placeholder waited for its volumes on its node.
///
/// The follower waits as long: a cloud disk is detached when the placeholder ends. The time to pull
/// the image, if the node lacked it, is included: the kubelet reports both at once.
pub(super) fn attach_seconds(placeholder: &Pod) -> Option<f64> {
    /// What a pod takes without any volume, in a status of whole seconds.
    const SANDBOX_SECONDS: f64 = 3.0;
    let conditions = placeholder.status.as_ref()?.conditions.as_ref()?;
    let time_of = |kind: &str| {
        let mut holding = conditions.iter().filter(|it| it.status == "True");
        let found = holding.find(|it| it.type_ == kind)?;
        Some(found.last_transition_time.as_ref()?.0)
    };
    let mounted = time_of("PodReadyToStartContainers").or(time_of("Initialized"))?;
    let waited = mounted.duration_since(time_of("PodScheduled")?);
    Some((waited.as_secs_f64() - SANDBOX_SECONDS).max(0.0))
}

/// True if the pods have topology spread constraints: their nodes depend on each other.
///
/// A placeholder is not counted among the set's pods. Even a soft constraint matters: the bound
/// volume would keep the follower on the wrong node for good.
fn has_topology_spread(set: &StatefulSet) -> bool {
    let spread = pod_of(set).and_then(|pod| pod.topology_spread_constraints.as_ref());
    spread.is_some_and(|it| !it.is_empty())
}

/// Returns a member's PVCs as the StatefulSet's controller creates them.
fn pvcs_of(set: &StatefulSet, member: &str) -> Vec<PersistentVolumeClaim> {
    let selector = set.spec.as_ref().map(|it| &it.selector.match_labels);
    let pvc = |template: &PersistentVolumeClaim| {
        let of = &template.metadata;
        let mut labels = of.labels.clone().unwrap_or_default();
        labels.extend(selector.cloned().flatten().unwrap_or_default());
        PersistentVolumeClaim {
            metadata: ObjectMeta {
                name: Some(pvc_name(template, member)),
                labels: Some(labels),
                annotations: of.annotations.clone(),
                ..ObjectMeta::default()
            },
            spec: template.spec.clone(),
            status: None,
        }
    };
    pvc_templates(set).map(pvc).collect()
}

fn pvc_name(template: &PersistentVolumeClaim, member: &str) -> String {
    format!("{}-{member}", template.name_any())
}

/// Builds the member's helper pod with all its PVCs and the server's image.
///
/// It is scheduled like the server's pod. `data` is the volume claim template with the data, and
/// the member's PVC of it.
fn placeholder(
    set: &StatefulSet,
    member: &str,
    data: (&str, &str),
    helper_image: Option<&str>,
) -> Result<Pod> {
    let spec = set.spec.clone().unwrap_or_default();
    let name = VolumeAccess::helper_name(member);
    let mut pod = helper_pod::build(&spec.template, &name, data.0, data.1, None, helper_image)?;
    let server = server_of(set).cloned().unwrap_or_default();
    // It pulls the server's image, and reserves the resources that the server will use.
    let image_container = Container {
        name: "image".to_owned(),
        command: Some(vec!["bao".to_owned(), "version".to_owned()]),
        image: server.image,
        image_pull_policy: server.image_pull_policy,
        resources: server.resources,
        ..helper_pod::first_container(&pod)
    };
    let others = pvc_templates(set).filter(|it| it.metadata.name.as_deref() != Some(data.0));
    let volumes = others.map(|it| helper_pod::pvc_volume(&it.name_any(), &pvc_name(it, member)));
    if let Some(own_spec) = &mut pod.spec {
        own_spec.init_containers = Some(vec![image_container]);
        own_spec.volumes.get_or_insert_default().extend(volumes);
    }
    schedule_like_member(&mut pod, set);
    Ok(pod)
}

/// Lets the scheduler treat a pod like one of the set.
pub(crate) fn schedule_like_member(pod: &mut Pod, set: &StatefulSet) {
    let spec = set.spec.clone().unwrap_or_default();
    let own = Labels::from([(PLACEHOLDER_OF.to_owned(), set.name_any())]);
    pod.labels_mut().extend(own.clone());
    let own_spec = pod.spec.get_or_insert_default();
    let server_pod = spec.template.spec.unwrap_or_default();
    let mut affinity = server_pod.affinity.unwrap_or_default();
    let anti = affinity.pod_anti_affinity.get_or_insert_default();
    separate_placeholders(anti, &spec.selector, own);
    own_spec.affinity = Some(affinity);
    own_spec.node_selector = server_pod.node_selector;
    own_spec.scheduler_name = server_pod.scheduler_name;
    own_spec.priority_class_name = server_pod.priority_class_name;
    own_spec.runtime_class_name = server_pod.runtime_class_name;
}

/// Extends the rules that separate the set's pods to placeholders, which have the labels `own`.
fn separate_placeholders(anti: &mut PodAntiAffinity, set: &LabelSelector, own: Labels) {
    let own = LabelSelector {
        match_labels: Some(own),
        match_expressions: None,
    };
    let term = |pods: &LabelSelector, topology: &str| PodAffinityTerm {
        label_selector: Some(pods.clone()),
        topology_key: topology.to_owned(),
        ..PodAffinityTerm::default()
    };
    if let Some(required) = &mut anti.required_during_scheduling_ignored_during_execution {
        for it in required.clone() {
            required.push(term(&own, &it.topology_key));
        }
    }
    let preferred = &mut anti.preferred_during_scheduling_ignored_during_execution;
    let preferred = preferred.get_or_insert_default();
    // For pods of the set, the scheduler prefers other zones by default.
    preferred.push(WeightedPodAffinityTerm {
        weight: 1,
        pod_affinity_term: term(set, ZONE),
    });
    for mut it in preferred.clone() {
        it.pod_affinity_term = term(&own, &it.pod_affinity_term.topology_key);
        preferred.push(it);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn set() -> StatefulSet {
        serde_json::from_value(json!({
            "metadata": {"name": "bao"},
            "spec": {
                "serviceName": "bao-internal", "selector": {"matchLabels": {"app": "bao"}},
                "volumeClaimTemplates": [
                    {"metadata": {"name": "data", "labels": {"tier": "gold"}}, "spec": {"accessModes": ["ReadWriteOnce"],
                        "resources": {"requests": {"storage": "10Gi"}}, "storageClassName": "fast"}},
                    {"metadata": {"name": "audit"}, "spec": {"accessModes": ["ReadWriteOnce"]}}],
                "template": {"metadata": {"labels": {"app": "bao"}}, "spec": {
                    "nodeSelector": {"pool": "secrets"}, "priorityClassName": "high",
                    "affinity": {"podAntiAffinity": {
                        "requiredDuringSchedulingIgnoredDuringExecution": [
                            {"labelSelector": {"matchLabels": {"app": "bao"}}, "topologyKey": "kubernetes.io/hostname"}],
                        "preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 7, "podAffinityTerm":
                            {"labelSelector": {"matchLabels": {"app": "bao"}}, "topologyKey": "topology.kubernetes.io/zone"}}]}},
                    "containers": [{"name": "openbao", "image": "bao:2.6.2",
                        "resources": {"requests": {"memory": "1Gi"}},
                        "volumeMounts": [{"name": "data", "mountPath": "/openbao/data"}]}]}}
            }
        }))
        .unwrap()
    }

    #[test]
    fn wait_for_a_cloud_disk_is_measured() {
        let waited = |second: &str| {
            let at = |kind, time: &str| serde_json::json!({"type": kind, "status": "True", "lastTransitionTime": format!("2026-01-01T00:00:{time}Z")});
            let conditions = [
                at("PodScheduled", "00"),
                at("PodReadyToStartContainers", second),
            ];
            attach_seconds(
                &serde_json::from_value(serde_json::json!({"status": {"conditions": conditions}}))
                    .unwrap(),
            )
        };
        assert_eq!([waited("01"), waited("23")], [Some(0.0), Some(20.0)]);
    }

    #[test]
    fn follower_pvcs_equal_those_of_the_controller() {
        let made = pvcs_of(&set(), "bao-1");
        let names: Vec<_> = made.iter().map(|it| it.metadata.name.as_deref()).collect();
        assert_eq!(names, [Some("data-bao-1"), Some("audit-bao-1")]);
        let labels = made[0].metadata.labels.as_ref().unwrap();
        assert_eq!((&*labels["app"], &*labels["tier"]), ("bao", "gold"));
        assert_eq!(
            made[0].spec,
            set().spec.unwrap().volume_claim_templates.unwrap()[0].spec
        );
    }

    #[test]
    fn placeholder_is_scheduled_like_the_follower() {
        let pod = placeholder(&set(), "bao-1", ("data", "data-bao-1"), Some("tools:1")).unwrap();
        let labels = pod.metadata.labels.as_ref().unwrap();
        assert!(
            labels.get("app").is_none(),
            "no Service may find it: {labels:?}"
        );
        let spec = pod.spec.unwrap();
        assert_eq!(spec.node_name, None);
        assert_eq!(spec.node_selector.unwrap()["pool"], "secrets");
        assert_eq!(spec.priority_class_name.as_deref(), Some("high"));
        let volumes = spec.volumes.iter().flatten();
        let pvcs: Vec<_> = volumes
            .filter_map(|it| Some(it.persistent_volume_claim.as_ref()?.claim_name.as_str()))
            .collect();
        assert_eq!(pvcs, ["data-bao-1", "audit-bao-1"]);
        let first = &spec.init_containers.unwrap()[0];
        assert_eq!(first.image.as_deref(), Some("bao:2.6.2"));
        assert_eq!(
            first.resources.as_ref().unwrap().requests.as_ref().unwrap()["memory"].0,
            "1Gi"
        );
        assert_eq!(spec.containers[0].image.as_deref(), Some("tools:1"));
        let anti = spec.affinity.unwrap().pod_anti_affinity.unwrap();
        let required = anti
            .required_during_scheduling_ignored_during_execution
            .unwrap();
        let own = |term: &PodAffinityTerm| {
            let labels = term
                .label_selector
                .as_ref()
                .and_then(|it| it.match_labels.clone());
            labels
                .is_some_and(|labels| labels.get(PLACEHOLDER_OF).map(String::as_str) == Some("bao"))
        };
        assert_eq!(required.iter().map(own).collect::<Vec<_>>(), [false, true]);
        let preferred = anti
            .preferred_during_scheduling_ignored_during_execution
            .unwrap();
        // The set's own preference and the scheduler's default, for its pods and for placeholders.
        let wishes = preferred
            .iter()
            .map(|it| (it.weight, own(&it.pod_affinity_term)));
        let expected = [(7, false), (1, false), (7, true), (1, true)];
        assert_eq!(wishes.collect::<Vec<_>>(), expected);
        let zones = preferred
            .iter()
            .all(|it| it.pod_affinity_term.topology_key == ZONE);
        assert!(zones, "{preferred:?}");
    }

    #[test]
    fn topology_spread_prevents_placeholder() {
        for kind in ["DoNotSchedule", "ScheduleAnyway"] {
            let mut set = set();
            assert!(!has_topology_spread(&set));
            let pod = set.spec.as_mut().unwrap().template.spec.as_mut().unwrap();
            pod.topology_spread_constraints = serde_json::from_value(json!([
                {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": kind}]))
            .unwrap();
            assert!(has_topology_spread(&set), "{kind}");
        }
    }
}

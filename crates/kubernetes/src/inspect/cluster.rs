//! Checks of images, credentials, volumes, networks, Services, budgets and nodes.

use itertools::Itertools;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{
    Node, PersistentVolume, PersistentVolumeClaim, Pod, Service, Taint, Toleration,
};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use kube::api::ListParams;
use serde_json::{Value, json};

use super::{fail, pass, warn};
use crate::KubernetesPlatform;
use crate::api::client::{Cluster, call, missing_permission, unless_forbidden};
use crate::api::fields::{pod_labels, pod_of};
use crate::pods::probe::{spec_image, template_image};
use crate::pods::status::{container_status, instance_of};
use crate::volume::access::IMAGE_HINT;
use baoctl_core::model::Finding;
use baoctl_platform::chart::fields::list;
use baoctl_platform::chart::policy::selects;
use baoctl_platform::{Error, Release, ReleaseControl, Result};

/// Checks that the server runs the template's image. One that does not run gets it when it starts.
pub(crate) async fn check_image(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
) -> Result<Finding> {
    let (first, container) = (platform.layout.member(0), &platform.layout.container);
    // Without the right to ask, `cluster-permissions` fails.
    if let Ok(Some(why)) = platform.volumes.find_missing_programs(&first).await {
        return Ok(fail(why, IMAGE_HINT));
    }
    let (pod, wanted) = (platform.pod(&first).await?, template_image(set));
    let Some(pod) = pod.filter(|pod| instance_of(pod, container).is_some()) else {
        return Ok(pass(format!(
            "{first} does not run; the template has {wanted}"
        )));
    };
    let release = platform.release().await?;
    Ok(compare_images(&pod, container, wanted, &release))
}

fn compare_images(pod: &Pod, container: &str, wanted: &str, release: &Release) -> Finding {
    let runs = spec_image(pod, container).unwrap_or_default();
    if runs != wanted {
        return fail(
            format!("{runs} runs, but the template has {wanted}"),
            release.describe_version_change(&runs),
        );
    }
    let image_id = container_status(pod, container).map_or("", |it| it.image_id.as_str());
    match (wanted.rsplit_once('@'), image_id.rsplit_once('@')) {
        (Some((_, wanted)), Some((_, running))) if wanted != running => fail(
            format!("{running} runs, but the template has {wanted}"),
            "delete the pod first, so that it runs the template's image",
        ),
        _ if wanted.ends_with(":latest") => warn(
            format!("{wanted} may differ from node to node"),
            "set a version in the release's values first",
        ),
        _ => pass(format!("runs the template's image {wanted}")),
    }
}

/// Checks that the credentials outlive a run.
pub(crate) fn check_credentials(cluster: &Cluster) -> Option<Finding> {
    let left = cluster.expires()?.duration_since(Timestamp::now());
    Some(check_lifetime(left))
}

fn check_lifetime(left: SignedDuration) -> Finding {
    let minutes = left.as_mins().max(0);
    let found = format!("the kubeconfig's token expires in {minutes} minutes");
    if left < SignedDuration::from_mins(10) {
        fail(found, "log in again first")
    } else if left < SignedDuration::from_mins(50) {
        warn(
            found,
            "log in again before you start; if the token expires during the run, log in and \
             continue with `baoctl resume`",
        )
    } else {
        pass(found)
    }
}

/// Warns of followers whose volumes the run cannot bind while clients are served.
pub(crate) async fn check_followers(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
) -> Result<Vec<Finding>> {
    let late = platform.list_late_followers(set).await?.join(", ");
    let why = format!(
        "the volumes of {late} are bound only at their start, as their nodes depend on the other members"
    );
    let hint =
        "the estimate lacks that time. With the default runbook, clients wait for no follower";
    Ok(Vec::from_iter((!late.is_empty()).then(|| warn(why, hint))))
}

/// Checks that the source's volume outlives its PVC; `None` without permission to read it.
pub(crate) async fn check_reclaim_policy(platform: &KubernetesPlatform) -> Option<Finding> {
    let pvc = platform.volumes.pvc(&platform.layout.member(0));
    let found: Option<PersistentVolumeClaim> = platform.cluster.find(&pvc).await.ok()?;
    let volume = found?.spec?.volume_name?;
    let volumes = platform.cluster.all::<PersistentVolume>();
    let doing = format!("reading volume {volume}");
    let found = call(doing, volumes.get(&volume)).await.ok()?;
    let policy = found.spec?.persistent_volume_reclaim_policy;
    let kubectl = platform.cluster.kubectl();
    Some(reclaim_finding(&kubectl, &volume, policy.as_deref()))
}

fn reclaim_finding(kubectl: &str, volume: &str, policy: Option<&str>) -> Finding {
    if policy == Some("Delete") {
        return warn(
            format!("volume {volume} is deleted with its PVC"),
            format!(
                r#"baoctl deletes no PVC; to protect the volume from others: `{kubectl} patch pv {volume} -p '{{"spec":{{"persistentVolumeReclaimPolicy":"Retain"}}}}'`"#
            ),
        );
    }
    pass(format!("volume {volume} outlives its PVC"))
}

/// Checks that network policies let the members reach each other.
pub(crate) async fn check_network(platform: &KubernetesPlatform) -> Result<Finding> {
    let (closed, is_complete) = platform.find_closed_ports().await?;
    let found = format!("between the members, {}", closed.iter().join("; "));
    Ok(if closed.is_empty() && !is_complete {
        Finding::unchecked(super::GROUP, "no permission to list Cilium's network policies").with_hint("grant it (see `baoctl docs rbac`), or make sure that they let the members reach each other")
    } else if closed.is_empty() {
        pass("network policies let the members reach each other")
    } else if closed.iter().any(|it| it.is_denied) {
        fail(found, "no other policy can allow it: remove the deny rule")
    } else {
        warn(
            found,
            "nothing to do: before the outage, the run adds a NetworkPolicy that opens the ports. To have the rules in \
             Git: `baoctl land --network-only`",
        )
    })
}

/// Checks that members find each other before they are ready.
pub(crate) async fn check_services(platform: &KubernetesPlatform) -> Result<Finding> {
    let name = &platform.layout.service;
    let found: Option<Service> = platform.cluster.find(name).await?;
    let Some(spec) = found.and_then(|it| it.spec) else {
        return Ok(fail(
            format!("the headless Service {name} does not exist"),
            "members find each other by its host names; repair the release first",
        ));
    };
    let headless = spec.cluster_ip.as_deref() == Some("None");
    if headless && spec.publish_not_ready_addresses == Some(true) {
        return Ok(pass(format!(
            "Service {name} is headless and publishes members before they are ready"
        )));
    }
    Ok(fail(
        format!("Service {name} is not headless with publishNotReadyAddresses: true"),
        "sealed members cannot find each other; repair the release first",
    ))
}

/// Checks that at most one `PodDisruptionBudget` covers the members.
pub(crate) async fn check_budgets(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
) -> Result<Finding> {
    let found = find_budgets(platform, set).await?;
    let names = found.iter().map(ResourceExt::name_any).join(", ");
    Ok(match found.len() {
        0 => pass("no PodDisruptionBudget covers the members yet"),
        1 => pass(format!("PodDisruptionBudget {names} covers the members")),
        _ => warn(
            format!("more than one PodDisruptionBudget covers the members: {names}"),
            "then no pod can be evicted: keep one",
        ),
    })
}

/// Returns the `PodDisruptionBudgets` that cover the members.
pub(crate) async fn find_budgets(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
) -> Result<Vec<PodDisruptionBudget>> {
    let labels = pod_labels(set);
    let mut found: Vec<PodDisruptionBudget> = platform.cluster.list().await?;
    found.retain(|it| {
        let selector = it.spec.as_ref().and_then(|spec| spec.selector.as_ref());
        selector.is_some_and(|it| selects(&json!(it), |name| labels.get(name)))
    });
    Ok(found)
}

/// Checks that no quota, limit or policy of the namespace keeps a pod out that the run needs.
pub(crate) async fn check_admission(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
) -> Result<Finding> {
    match platform.try_pods(set).await {
        // Without the right to create pods, the check of the permissions says so.
        Err(Error::Cluster {
            why,
            status: Some(400..=499),
            ..
        }) if missing_permission(&why).is_none() => Ok(fail(
            format!("the namespace refuses a pod that the run needs: {why}"),
            format!(
                "change the quota, limit or policy that the message names. `{} describe quota,limits` shows quotas and limits",
                platform.cluster.kubectl()
            ),
        )),
        tried => tried.map(|()| pass("the namespace accepts the pods of the run")),
    }
}

/// Checks that there are enough nodes for members that may not share one.
pub(crate) async fn check_nodes(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
) -> Result<Finding> {
    let members = platform.options.members as usize;
    let pod = pod_of(set);
    let anti = pod.and_then(|it| it.affinity.as_ref()?.pod_anti_affinity.as_ref());
    let required = anti.map(|it| &it.required_during_scheduling_ignored_during_execution);
    if required.and_then(Option::as_ref).is_none_or(Vec::is_empty) {
        return Ok(pass("members may share a node"));
    }
    let nodes = platform.cluster.all::<Node>();
    let listed = call("listing nodes", nodes.list(&ListParams::default())).await;
    let Some(nodes) = unless_forbidden(listed)? else {
        let why = "members need a node each, and there is no permission to list the nodes";
        let hint = format!("make sure that {members} nodes can run a member");
        return Ok(Finding::unchecked(super::GROUP, why).with_hint(hint));
    };
    let tolerations = pod.and_then(|it| it.tolerations.as_deref());
    let tolerations = tolerations.unwrap_or_default();
    let fits = |it: &&Node| is_schedulable(it, tolerations) && is_selected(it, &json!(pod));
    let free = nodes.iter().filter(fits).count();
    Ok(if free >= members {
        pass(format!(
            "{free} schedulable nodes for {members} members, which need one each"
        ))
    } else {
        fail(
            format!("{members} members need a node each, and only {free} nodes are schedulable"),
            "add nodes, relax server.affinity or server.nodeSelector in the release's values, or start with one member: `--voters 1`. It has no \
             failover: clients wait while it restarts. `baoctl scale --voters 3` adds the others later",
        )
    })
}

/// True if a pod with these tolerations can start on the node.
fn is_schedulable(node: &Node, tolerations: &[Toleration]) -> bool {
    let mut taints = node.spec.iter().flat_map(|it| &it.taints).flatten();
    let cordoned = node.spec.as_ref().and_then(|spec| spec.unschedulable) == Some(true);
    let mut conditions = node.status.iter().flat_map(|it| &it.conditions).flatten();
    !cordoned
        && conditions.any(|it| it.type_ == "Ready" && it.status == "True")
        && taints.all(|taint| {
            taint.effect == "PreferNoSchedule" || tolerations.iter().any(|it| tolerates(it, taint))
        })
}

/// True if the node fits the `nodeSelector` and the required node affinity of a pod's spec.
fn is_selected(node: &Node, pod: &Value) -> bool {
    let name = node.name_any();
    let label = |key: &str| node.labels().get(key);
    let fits = |term: &Value| {
        let mut labels: Vec<_> = list(&term["matchExpressions"]).collect();
        // The test pods before the outage decide about these.
        labels.retain(|it| it["operator"] != "Gt" && it["operator"] != "Lt");
        let fields = json!({"matchExpressions": term["matchFields"]});
        selects(&json!({"matchExpressions": labels}), label) && selects(&fields, |_| Some(&name))
    };
    let required =
        &pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let terms = required["nodeSelectorTerms"].as_array();
    selects(&json!({"matchLabels": pod["nodeSelector"]}), label)
        && terms.is_none_or(|it| it.iter().any(fits))
}

/// Compares as the scheduler does: what a toleration leaves out matches everything.
fn tolerates(toleration: &Toleration, taint: &Taint) -> bool {
    let is_any = |wanted: &Option<String>| wanted.as_ref().is_none_or(String::is_empty);
    let has_value = toleration.operator.as_deref() == Some("Exists")
        || toleration.value.as_deref().unwrap_or_default()
            == taint.value.as_deref().unwrap_or_default();
    (is_any(&toleration.key) || toleration.key.as_ref() == Some(&taint.key))
        && (is_any(&toleration.effect) || toleration.effect.as_ref() == Some(&taint.effect))
        && has_value
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_core::model::CheckStatus;

    #[test]
    fn running_image_is_compared_with_the_template() {
        let pod: Pod = serde_json::from_value(serde_json::json!({
            "spec": {"containers": [{"name": "openbao", "image": "bao:2.6.2"}]}
        }))
        .unwrap();
        let compare = |version: &str, storage: &str| {
            let release = serde_json::json!({"storage": storage, "replicas": 1, "version": version,
                "revision": "1", "audit": {}, "foreign_stanzas": []});
            let release = serde_json::from_value(release).unwrap();
            compare_images(&pod, "openbao", &format!("bao:{version}"), &release)
        };
        assert_eq!(compare("2.6.2", "file").status, CheckStatus::Pass);
        let other = compare("2.6.3", "file");
        assert_eq!(other.status, CheckStatus::Fail);
        assert!(other.hint.starts_with("restart it first"), "{other:?}");
        let fatal = compare("2.7.0", "file").hint;
        assert!(fatal.starts_with("do not restart it"), "{fatal}");
        assert!(fatal.contains("Return to bao:2.6.2"), "{fatal}");
    }

    #[test]
    fn tainted_node_counts_only_for_a_pod_that_tolerates_it() {
        let node = |taint: serde_json::Value| -> Node {
            serde_json::from_value(serde_json::json!({
                "spec": {"taints": [taint]},
                "status": {"conditions": [{"type": "Ready", "status": "True"}]},
            }))
            .unwrap()
        };
        let control_plane = "node-role.kubernetes.io/control-plane";
        let nodes = [
            node(json!({"key": control_plane, "effect": "NoSchedule"})),
            node(json!({"key": "for", "value": "vault", "effect": "NoExecute"})),
            node(json!({"key": "slow", "effect": "PreferNoSchedule"})),
        ];
        let free = |tolerations: serde_json::Value| {
            let tolerations: Vec<Toleration> = serde_json::from_value(tolerations).unwrap();
            nodes.each_ref().map(|it| is_schedulable(it, &tolerations))
        };
        assert_eq!(free(json!([])), [false, false, true]);
        let of_role = json!([{"key": control_plane, "operator": "Exists"}]);
        assert_eq!(free(of_role), [true, false, true]);
        let vault = json!([{"key": "for", "value": "vault", "effect": "NoExecute"}]);
        assert_eq!(free(vault), [false, true, true]);
        let other = json!([{"key": "for", "value": "web"}]);
        assert_eq!(free(other), [false, false, true]);
        assert_eq!(free(json!([{"operator": "Exists"}])), [true, true, true]);
    }

    #[test]
    fn node_counts_only_if_the_selector_and_the_affinity_of_the_pod_choose_it() {
        let nodes = [("a", "east"), ("b", "east"), ("c", "west")].map(|(name, zone)| {
            let metadata =
                json!({"name": name, "labels": {"host": name, "zone": zone, "cores": "4"}});
            serde_json::from_value::<Node>(json!({"metadata": metadata})).unwrap()
        });
        let chosen = |selector: Value, terms: Value| {
            let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}});
            let pod = json!({"nodeSelector": selector, "affinity": {"nodeAffinity": required}});
            nodes.each_ref().map(|it| is_selected(it, &pod))
        };
        let rule =
            |key, operator, value| json!([{"key": key, "operator": operator, "values": [value]}]);
        assert_eq!(chosen(Value::Null, Value::Null), [true; 3]);
        assert_eq!(
            chosen(json!({"host": "b"}), Value::Null),
            [false, true, false]
        );
        let terms = json!([
            {"matchExpressions": rule("zone", "NotIn", "east")},
            {"matchFields": rule("metadata.name", "In", "a")},
        ]);
        assert_eq!(chosen(Value::Null, terms.clone()), [true, false, true]);
        assert_eq!(chosen(json!({"zone": "east"}), terms), [true, false, false]);
        let large = json!([{"matchExpressions": rule("cores", "Gt", "2")}]);
        assert_eq!(chosen(Value::Null, large), [true; 3]);
    }

    #[test]
    fn credentials_have_to_outlive_the_run() {
        let status = |minutes| check_lifetime(SignedDuration::from_mins(minutes)).status;
        assert_eq!(status(-5), CheckStatus::Fail);
        assert_eq!(status(9), CheckStatus::Fail);
        assert_eq!(status(30), CheckStatus::Warn);
        assert_eq!(status(60), CheckStatus::Pass);
    }

    #[test]
    fn volume_that_is_deleted_with_its_pvc_is_a_warning() {
        assert_eq!(
            reclaim_finding("kubectl", "pv", Some("Delete")).status,
            CheckStatus::Warn
        );
        assert_eq!(
            reclaim_finding("kubectl", "pv", Some("Retain")).status,
            CheckStatus::Pass
        );
    }
}

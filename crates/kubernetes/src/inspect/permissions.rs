//! The permissions that a run needs, and the check for missing ones.
//!
//! A test compares the table with `docs/rbac.yaml`.

use futures_util::future::join_all;
use k8s_openapi::api::authorization::v1::{LocalSubjectAccessReview, SelfSubjectAccessReview};
use kube::api::PostParams;
use serde_json::json;

use super::{fail, pass};
use crate::KubernetesPlatform;
use crate::api::client::{call, unless_forbidden};
use crate::api::fields::pod_of;
use crate::api::objects::from_json;
use baoctl_core::model::Finding;
use baoctl_platform::{Result, ensure};

/// Verbs on a resource in the release's namespace.
///
/// The API group comes first, and is empty for the core. A subresource follows its resource after a
/// slash.
pub type Permission = (&'static str, &'static str, &'static [&'static str]);

const READ: &[&str] = &["get", "list"];
const REPLACE: &[&str] = &["get", "create", "update", "delete"];
const SUSPEND: &[&str] = &["get", "list", "patch"];
/// The verbs that `helm upgrade` uses on the chart's objects.
const MANAGE: &[&str] = &["get", "list", "create", "update", "patch", "delete"];

/// The permissions of every run, whatever the driver.
pub(crate) const EVERY_RUN: [Permission; 16] = [
    ("", "pods", &["get", "list", "create", "patch", "delete"]),
    ("", "pods/log", &["get"]),
    // A stream is opened by GET, or by POST if the API server wants that.
    ("", "pods/exec", &["get", "create"]),
    ("", "pods/portforward", &["get", "create"]),
    ("", "events", READ),
    ("", "persistentvolumeclaims", &["get", "list", "create"]),
    // The run's own and the release's.
    ("", "secrets", REPLACE),
    // The server's configuration, and that of the scratch node.
    ("", "configmaps", &["get", "create", "delete"]),
    ("", "services", &["get", "list", "patch"]),
    ("apps", "statefulsets", &["get", "list", "patch"]),
    ("apps", "statefulsets/scale", &["get", "patch"]),
    ("policy", "poddisruptionbudgets", &["get", "list"]),
    (
        "networking.k8s.io",
        "networkpolicies",
        &["get", "list", "create", "delete"],
    ),
    ("batch", "cronjobs", SUSPEND),
    ("batch", "jobs", SUSPEND),
    ("coordination.k8s.io", "leases", REPLACE),
];

/// Further permissions of the driver `helm`.
pub(crate) const HELM: [Permission; 9] = [
    // The chart's Role for the servers has these, and only a holder of them may write that Role.
    ("", "pods", &["watch", "update"]),
    // `helm` keeps its revisions in them.
    ("", "secrets", READ),
    ("", "configmaps", MANAGE),
    ("", "services", MANAGE),
    ("", "serviceaccounts", MANAGE),
    ("apps", "statefulsets", MANAGE),
    ("policy", "poddisruptionbudgets", MANAGE),
    ("rbac.authorization.k8s.io", "roles", MANAGE),
    ("rbac.authorization.k8s.io", "rolebindings", MANAGE),
];

/// Permissions of the driver `helm` where Flux keeps its record of a release in another namespace.
const HELM_RECORD: [Permission; 1] = [(
    "",
    "secrets",
    &["get", "list", "create", "update", "delete"],
)];

/// Further permissions of a runbook that runs Jobs again.
pub(crate) const RESEED: [Permission; 1] = [("batch", "jobs", &["get", "create", "delete"])];

/// Further permissions of the driver `manifests`.
pub(crate) const MANIFESTS: [Permission; 2] = [
    ("", "configmaps", &["patch"]),
    // Applying one that does not exist creates it.
    (
        "policy",
        "poddisruptionbudgets",
        &["create", "patch", "delete"],
    ),
];

/// The permissions with which that driver adds the leader's Service. A run also works without them.
pub(crate) const LEADER_SERVICE: [Permission; 3] = [
    ("", "services", APPLY),
    ("rbac.authorization.k8s.io", "roles", APPLY),
    ("rbac.authorization.k8s.io", "rolebindings", APPLY),
];
const APPLY: &[&str] = &["get", "create", "patch", "delete"];

/// Returns the permissions that the API server does not grant, each as verb and resource.
pub(crate) async fn missing_permissions(
    platform: &KubernetesPlatform,
    namespace: &str,
    permissions: impl IntoIterator<Item = &'static Permission>,
) -> Result<Vec<String>> {
    let reviews = permissions.into_iter().flat_map(|permission| {
        let (_, resource, verbs) = permission;
        verbs.iter().map(move |verb| async move {
            let review = review(permission, verb, namespace);
            let reviews = platform.cluster.all::<SelfSubjectAccessReview>();
            let right = format!("{verb} {resource}");
            let doing = format!("checking the permission to {right}");
            let answer = call(doing, reviews.create(&PostParams::default(), &review)).await?;
            let allowed = answer.status.is_some_and(|status| status.allowed);
            Ok((!allowed).then_some(right))
        })
    });
    let answers: Vec<Result<Option<String>>> = join_all(reviews).await;
    answers.into_iter().filter_map(Result::transpose).collect()
}

/// Checks all permissions of this run.
pub(crate) async fn check_permissions(platform: &KubernetesPlatform) -> Result<Finding> {
    let needed = EVERY_RUN.iter().chain(platform.driver.permissions());
    let namespace = &platform.options.namespace;
    let mut missing = missing_permissions(platform, namespace, needed).await?;
    let record = platform.helm.namespace();
    if platform.driver.uses_helm() && record != namespace {
        let of_record = missing_permissions(platform, record, &HELM_RECORD).await?;
        missing.extend(of_record.iter().map(|it| format!("{it} in {record}")));
    }
    Ok(if missing.is_empty() {
        pass("all permissions for a run are granted")
    } else {
        fail(
            format!("missing permissions: {}", missing.join(", ")),
            "grant them; `baoctl docs rbac` has the smallest Role",
        )
    })
}

/// Refuses a login by a `ServiceAccount`'s token if the servers may not review one.
///
/// A user who may not ask about another account gets no refusal.
pub(crate) async fn require_token_review(platform: &KubernetesPlatform) -> Result<()> {
    let (set, namespace) = (platform.stateful_set().await?, &platform.options.namespace);
    let account = pod_of(&set).and_then(|it| it.service_account_name.as_deref());
    let account = account.unwrap_or("default");
    let review: LocalSubjectAccessReview = from_json(json!({
        "metadata": {"namespace": namespace},
        "spec": {
            "user": format!("system:serviceaccount:{namespace}:{account}"),
            "groups": ["system:authenticated", "system:serviceaccounts", format!("system:serviceaccounts:{namespace}")],
            "resourceAttributes": {
                "namespace": namespace, "verb": "create", "group": "authentication.k8s.io", "resource": "tokenreviews",
            },
        },
    }))?;
    let (reviews, params) = (
        platform.cluster.api::<LocalSubjectAccessReview>(),
        PostParams::default(),
    );
    let answer = call(
        "checking the servers' permissions",
        reviews.create(&params, &review),
    );
    let status = unless_forbidden(answer.await)?.and_then(|it| it.status);
    ensure!(
        status.is_none_or(|it| it.allowed),
        "the job could not log in: the servers' ServiceAccount {account} may not review tokens. Deploy the release with \
         `server.authDelegator.enabled=true`, or bind that account to the ClusterRole system:auth-delegator"
    );
    Ok(())
}

fn review(
    &(group, resource, _): &Permission,
    verb: &str,
    namespace: &str,
) -> SelfSubjectAccessReview {
    let mut parts = resource.split('/').map(str::to_owned);
    let mut review = SelfSubjectAccessReview::default();
    let asked = review.spec.resource_attributes.get_or_insert_default();
    asked.group = Some(group.to_owned());
    (asked.resource, asked.subresource) = (parts.next(), parts.next());
    asked.verb = Some(verb.to_owned());
    asked.namespace = Some(namespace.to_owned());
    review
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::Value;

    use super::*;
    use baoctl_platform::chart::policy::CILIUM_GROUP;

    fn words(value: &Value) -> Vec<String> {
        let words = value.as_array().into_iter().flatten();
        words
            .filter_map(|it| it.as_str().map(str::to_owned))
            .collect()
    }

    /// Returns kind of role, group, resource and verb of each rule.
    fn granted() -> BTreeSet<(String, String, String, String)> {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/rbac.yaml");
        let text = std::fs::read_to_string(path).unwrap();
        let objects: Vec<Value> = serde_saphyr::from_multiple(&text).unwrap();
        let mut all = BTreeSet::new();
        for object in objects {
            let kind = object["kind"].as_str().unwrap_or_default().to_owned();
            for rule in object["rules"].as_array().into_iter().flatten() {
                for group in words(&rule["apiGroups"]) {
                    for resource in words(&rule["resources"]) {
                        for verb in words(&rule["verbs"]) {
                            all.insert((kind.clone(), group.clone(), resource.clone(), verb));
                        }
                    }
                }
            }
        }
        all
    }

    #[test]
    fn documented_role_grants_exactly_the_needed_permissions() {
        const FLUX: &str = "helm.toolkit.fluxcd.io";
        const SECRETS: &str = "external-secrets.io";
        const GENERATORS: &str = "generators.external-secrets.io";
        const RBAC: &str = "rbac.authorization.k8s.io";
        const CSI: &str = "secrets-store.csi.x-k8s.io";
        const SNAPSHOTS: &str = "snapshot.storage.k8s.io";
        const MONITORING: &str = "monitoring.coreos.com";
        const OF_CHART: &str = "get create update patch delete";
        let mut wanted = BTreeSet::new();
        for &(group, resource, verbs) in EVERY_RUN
            .iter()
            .chain(&HELM)
            .chain(&MANIFESTS)
            .chain(&RESEED)
        {
            for verb in verbs {
                wanted.insert((
                    "Role".to_owned(),
                    group.to_owned(),
                    resource.to_owned(),
                    (*verb).to_owned(),
                ));
            }
        }
        // Without the first, the check of the nodes cannot be made. The others are for releases that
        // Flux or Argo CD manages, for backups, and for clients.
        for (role, group, resource, verbs) in [
            ("ClusterRole", "", "nodes", "list"),
            ("ClusterRole", "", "namespaces", "get"),
            ("ClusterRole", "helm.cattle.io", "helmcharts", "list"),
            ("ClusterRole", "helm.cattle.io", "helmchartconfigs", "list"),
            ("ClusterRole", CILIUM_GROUP, "ciliumnetworkpolicies", "list"),
            (
                "ClusterRole",
                CILIUM_GROUP,
                "ciliumclusterwidenetworkpolicies",
                "list",
            ),
            ("Role", "", "resourcequotas", "list"),
            ("Role", "apps", "deployments", "get patch"),
            ("Role", MONITORING, "servicemonitors", OF_CHART),
            ("Role", MONITORING, "prometheusrules", OF_CHART),
            ("Role", "networking.k8s.io", "ingresses", "get list patch"),
            ("Role", "gateway.networking.k8s.io", "httproutes", "list"),
            ("Role", "gateway.networking.k8s.io", "tlsroutes", "list"),
            ("Role", "route.openshift.io", "routes", "list"),
            ("Role", "traefik.io", "ingressroutes", "list"),
            ("ClusterRole", RBAC, "clusterroles", "get"),
            ("ClusterRole", RBAC, "clusterrolebindings", "get"),
            (
                "ClusterRole",
                "admissionregistration.k8s.io",
                "mutatingwebhookconfigurations",
                "get patch",
            ),
            ("Role", FLUX, "helmreleases", "get list patch"),
            ("ClusterRole", FLUX, "helmreleases", "list"),
            (
                "Role",
                "kustomize.toolkit.fluxcd.io",
                "kustomizations",
                "get patch",
            ),
            ("Role", "source.toolkit.fluxcd.io", "gitrepositories", "get"),
            ("Role", "source.toolkit.fluxcd.io", "ocirepositories", "get"),
            ("Role", "argoproj.io", "applications", "patch"),
            ("ClusterRole", "argoproj.io", "applications", "list"),
            ("ClusterRole", "argoproj.io", "applicationsets", "get"),
            ("Role", SNAPSHOTS, "volumesnapshots", "get create"),
            ("ClusterRole", SNAPSHOTS, "volumesnapshotclasses", "list"),
            ("ClusterRole", "storage.k8s.io", "storageclasses", "get"),
            ("Role", "velero.io", "backups", "get create"),
            ("ClusterRole", "velero.io", "backupstoragelocations", "list"),
            ("ClusterRole", "velero.io", "podvolumebackups", "list"),
            ("ClusterRole", "velero.io", "datauploads", "list"),
            ("ClusterRole", "velero.io", "schedules", "list"),
            ("ClusterRole", "", "pods", "list"),
            ("ClusterRole", "", "configmaps", "list"),
            ("ClusterRole", "", "events", "list"),
            ("ClusterRole", CSI, "secretproviderclasses", "list"),
            ("ClusterRole", GENERATORS, "vaultdynamicsecrets", "list"),
            ("ClusterRole", GENERATORS, "webhooks", "list"),
            ("ClusterRole", GENERATORS, "clustergenerators", "list"),
            ("ClusterRole", SECRETS, "secretstores", "list"),
            ("ClusterRole", SECRETS, "clustersecretstores", "list"),
            ("ClusterRole", SECRETS, "externalsecrets", "list patch"),
            ("ClusterRole", SECRETS, "pushsecrets", "list patch"),
        ] {
            for verb in verbs.split(' ') {
                wanted.insert((
                    role.to_owned(),
                    group.to_owned(),
                    resource.to_owned(),
                    verb.to_owned(),
                ));
            }
        }
        assert_eq!(granted(), wanted);
    }

    #[test]
    fn permission_check_names_the_subresource() {
        let review = review(&EVERY_RUN[2], "create", "bao");
        let asked = review.spec.resource_attributes.unwrap();
        assert_eq!(asked.resource.as_deref(), Some("pods"));
        assert_eq!(asked.subresource.as_deref(), Some("exec"));
        assert_eq!(asked.namespace.as_deref(), Some("bao"));
    }
}

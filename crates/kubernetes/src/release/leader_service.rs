//! Gives a release that Argo CD or Flux renders from the chart the leader's Service of that chart.
//!
//! The chart makes that Service and its Role only with the sync after the merge, and no member
//! restarts for a sync. But clients follow the commit at once. So the switch applies these objects
//! under the chart's names, and the reconciler adopts them later.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::driver::DriverKind;
use super::kept_services::find_kept_role;
use super::switch::{ACTIVE, INSTANCE};
use crate::KubernetesPlatform;
use crate::api::apply::{ApplyMode, apply};
use crate::api::client::unless_forbidden;
use crate::api::fields::pod_of;
use crate::api::labels::{MANAGED_BY, OURS, is_ours};
use crate::api::objects::{Object, with_uid};
use crate::automation::owners::is_applied_by_reconciler;
use crate::inspect::permissions::{LEADER_SERVICE, missing_permissions};
use crate::pods::probe::server_of;
use baoctl_core::journal::Armed;
use baoctl_core::model::StorageKind;
use baoctl_platform::Result;

const RBAC: &str = "rbac.authorization.k8s.io";
/// The ends of the chart's names.
const OF_SERVICE: &str = "-active";
const OF_ROLE: &str = "-discovery-role";
const OF_BINDING: &str = "-discovery-rolebinding";

impl KubernetesPlatform {
    /// Returns those of the objects that the release lacks, with the Service last.
    ///
    /// Only a release that leaves its old storage gets them: each of its members starts again. Without
    /// them, Git leaves the clients at their address.
    pub(super) async fn plan_leader_service(&self, set: &StatefulSet) -> Result<Vec<Value>> {
        let name = &self.layout.set;
        if self.driver != DriverKind::Manifests
            || !is_applied_by_reconciler(&set.metadata)
            || !can_register(set, &self.options.release)
            || self.is_on_raft().await?
            || !missing_permissions(self, &self.options.namespace, &LEADER_SERVICE)
                .await?
                .is_empty()
        {
            return Ok(Vec::new());
        }
        let Some(service) = self.cluster.find::<Service>(name).await? else {
            return Ok(Vec::new());
        };
        let missing = [
            self.lacks::<Role>(OF_ROLE).await?,
            self.lacks::<RoleBinding>(OF_BINDING).await?,
            self.lacks::<Service>(OF_SERVICE).await?,
        ];
        let all = build_objects(set, &service).into_iter().zip(missing);
        Ok(all.filter(|it| it.1).map(|it| it.0).collect())
    }

    /// Applies the objects of [`Self::plan_leader_service`].
    pub(super) async fn apply_leader_service(
        &self,
        objects: &[Value],
        mode: ApplyMode<'_>,
    ) -> Result<()> {
        let has_role = objects.iter().all(|it| it["kind"] != "Role");
        for object in objects {
            match object["kind"].as_str() {
                Some("Role") => drop(apply::<Role>(&self.cluster, object, mode).await?),
                // The API server refuses to bind a Role that the dry run has not made.
                Some("RoleBinding") if matches!(mode, ApplyMode::DryRun) && !has_role => {}
                Some("RoleBinding") => {
                    drop(apply::<RoleBinding>(&self.cluster, object, mode).await?);
                }
                _ => drop(apply::<Service>(&self.cluster, object, mode).await?),
            }
        }
        Ok(())
    }

    /// Removes them from a release that has left Raft, unless the reconciler has adopted them.
    ///
    /// A Service that the rollback has kept for its clients stays until the cleanup.
    pub(super) async fn remove_leader_service(&self, armed: &Armed) -> Result<()> {
        if self.is_on_raft().await? {
            return Ok(());
        }
        let is_unused = |it: &Service| find_kept_role(it).is_none();
        self.remove_added(OF_SERVICE, is_unused, armed).await?;
        self.remove_added(OF_BINDING, |_: &RoleBinding| true, armed)
            .await?;
        self.remove_added(OF_ROLE, |_: &Role| true, armed).await
    }

    async fn remove_added<K: Object>(
        &self,
        suffix: &str,
        is_unused: impl Fn(&K) -> bool,
        armed: &Armed,
    ) -> Result<()> {
        let name = format!("{}{suffix}", self.layout.set);
        let found = unless_forbidden(self.cluster.find::<K>(&name).await)?.flatten();
        match found.filter(|it| is_ours(it) && is_unused(it)) {
            Some(it) => {
                self.cluster
                    .delete::<K>(&name, &with_uid(it.uid()), armed)
                    .await
            }
            None => Ok(()),
        }
    }

    async fn lacks<K: Object>(&self, suffix: &str) -> Result<bool> {
        let name = format!("{}{suffix}", self.layout.set);
        Ok(self.cluster.find::<K>(&name).await?.is_none())
    }

    async fn is_on_raft(&self) -> Result<bool> {
        Ok(self.server_config().await?.storage == StorageKind::Raft.name())
    }
}

/// True for pods of the chart: they have the release's label, and what `service_registration` needs.
fn can_register(set: &StatefulSet, release: &str) -> bool {
    let variables = || server_of(set).into_iter().flat_map(|it| &it.env).flatten();
    let has = |end: &str| variables().any(|it| it.name.ends_with(end));
    let labels = set
        .spec
        .as_ref()
        .and_then(|it| it.selector.match_labels.as_ref());
    labels
        .and_then(|it| it.get(INSTANCE))
        .is_some_and(|it| it == release)
        && pod_of(set).is_some_and(|it| it.automount_service_account_token != Some(false))
        && has("_K8S_POD_NAME")
        && has("_K8S_NAMESPACE")
}

/// Builds the Role, its binding and the Service. `all` is the Service that leads to each member.
fn build_objects(set: &StatefulSet, all: &Service) -> [Value; 3] {
    let name = |suffix: &str| set.name_any() + suffix;
    let metadata = |suffix| json!({"name": name(suffix), "labels": {MANAGED_BY: OURS}});
    let account = pod_of(set).and_then(|it| it.service_account_name.as_deref());
    let mut selector = json!(set.spec.as_ref().map(|it| &it.selector.match_labels));
    selector[ACTIVE] = "true".into();
    let mut ports = all.spec.clone().and_then(|it| it.ports).unwrap_or_default();
    for port in &mut ports {
        port.node_port = None;
    }
    [
        json!({
            "apiVersion": format!("{RBAC}/v1"), "kind": "Role", "metadata": metadata(OF_ROLE),
            "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "patch"]}],
        }),
        json!({
            "apiVersion": format!("{RBAC}/v1"), "kind": "RoleBinding", "metadata": metadata(OF_BINDING),
            "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": name(OF_ROLE)},
            "subjects": [{
                "kind": "ServiceAccount", "name": account.unwrap_or("default"), "namespace": set.namespace(),
            }],
        }),
        // Only an unsealed leader has the label, so its clients need not wait for a probe.
        json!({
            "apiVersion": "v1", "kind": "Service", "metadata": metadata(OF_SERVICE),
            "spec": {"selector": selector, "ports": ports, "publishNotReadyAddresses": true},
        }),
    ]
}

//! What runs the servers: a StatefulSet, or the Deployment of a source that moves to another release.
//!
//! Such a Deployment is read as a StatefulSet with one member, `NAME-0`. That name stands for
//! whichever pod it has.

use std::sync::Arc;

use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use kube::api::{ListParams, Patch};
use kube::core::Selector;
use serde_json::{Value, json};

use super::apply::{MANAGER, merge_or_try, patch_params};
use super::client::{Cluster, call};
use super::labels::is_ours;
use super::objects::from_json;
use baoctl_core::journal::Armed;
use baoctl_platform::{Result, refused};

/// The pod of a Deployment.
pub(super) struct DeploymentPod {
    /// The name that stands for it.
    member: String,
    selector: Selector,
}

impl Cluster {
    /// Returns this cluster with a Deployment in place of the StatefulSet.
    pub(crate) fn with_deployment(&self, deployment: &Deployment) -> Result<Self> {
        let name = deployment.name_any();
        let selector = Selector::try_from(deployment.spec.clone().unwrap_or_default().selector);
        let selector = selector.map_err(|error| refused!("Deployment {name}: {error}"))?;
        let member = format!("{name}-0");
        let mut cluster = self.clone();
        cluster.deployment = Some(Arc::new(DeploymentPod { member, selector }));
        Ok(cluster)
    }

    /// True if a Deployment runs the server.
    pub(crate) const fn has_deployment(&self) -> bool {
        self.deployment.is_some()
    }

    /// Returns the kind of what runs the servers.
    pub(crate) const fn workload_kind(&self) -> &'static str {
        if self.has_deployment() {
            "Deployment"
        } else {
            "StatefulSet"
        }
    }

    /// Reads what runs the servers.
    pub(crate) async fn workload(&self, name: &str) -> Result<StatefulSet> {
        if !self.has_deployment() {
            return self.get(name).await;
        }
        let found: Deployment = self.get(name).await?;
        let spec = found.spec.unwrap_or_default();
        let status = found.status.unwrap_or_default();
        from_json(json!({
            "metadata": found.metadata,
            "spec": {"replicas": spec.replicas, "selector": spec.selector, "template": spec.template, "serviceName": name},
            "status": {"observedGeneration": status.observed_generation, "replicas": status.replicas.unwrap_or_default()},
        }))
    }

    /// Patches what runs the servers: its `spec` by the scale alone. Without `armed` it is a dry run.
    pub(crate) async fn patch_workload(
        &self,
        name: &str,
        patch: &Value,
        doing: &str,
        armed: Option<&Armed>,
    ) -> Result<()> {
        let replicas = patch.pointer("/spec/replicas");
        let to = replicas.map_or_else(String::new, |it| format!(" to {it}"));
        let doing = format!("{doing} {} {name}{to}", self.workload_kind());
        if self.has_deployment() {
            return merge_or_try(&self.api::<Deployment>(), name, patch, doing, armed).await;
        }
        let sets = self.api::<StatefulSet>();
        if patch.get("spec").is_none() {
            return merge_or_try(&sets, name, patch, doing, armed).await;
        }
        let params = patch_params(MANAGER, armed);
        call(doing, sets.patch_scale(name, &params, &Patch::Merge(patch))).await?;
        Ok(())
    }

    /// Reads a pod by its name or that of its member; `None` if it does not exist.
    ///
    /// As in a StatefulSet, a member is its old pod until that is gone.
    pub(crate) async fn find_pod(&self, name: &str) -> Result<Option<Pod>> {
        let Some(own) = self.deployment.as_ref().filter(|it| it.member == name) else {
            return self.find(name).await;
        };
        let params = ListParams::default().labels_from(&own.selector);
        let pods = call("listing pods", self.api::<Pod>().list(&params)).await?;
        let deployment = name.strip_suffix("-0").unwrap_or(name);
        // Evicted pods stay, and Jobs may have the same labels.
        let counts = |pod: &Pod| {
            let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
            let is_owned = pod.owner_references().iter().any(|it| {
                let made_by = it.name.rsplit_once('-').map(|(name, _)| name);
                it.kind == "ReplicaSet" && made_by == Some(deployment)
            });
            !matches!(phase, Some("Failed" | "Succeeded")) && !is_ours(pod) && is_owned
        };
        let pods = pods.into_iter().filter(counts);
        Ok(pods.min_by_key(ResourceExt::creation_timestamp))
    }

    /// Returns the name that the API has for a pod or a member.
    pub(crate) async fn pod_name(&self, name: &str) -> Result<String> {
        if !self.has_deployment() {
            return Ok(name.to_owned());
        }
        let found = self.find_pod(name).await?;
        Ok(found.map_or_else(|| name.to_owned(), |it| it.name_any()))
    }
}

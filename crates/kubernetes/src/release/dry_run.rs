//! Tries writes on the API server before the outage. `helm --dry-run=server` only renders.
//!
//! Each has the verb, the field manager and the result of the real write.

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, DeleteParams};
use kube::core::Request;
use serde_json::{Value, json};

use super::chart_object::{ChartObject, is_same_object};
use super::helm::Rendered;
use crate::KubernetesPlatform;
use crate::api::client::{call, ignore_existing, ignore_missing};
use crate::pods::members::wanted_replicas;
use baoctl_platform::{Result, bail, refused};

impl KubernetesPlatform {
    /// Tries what `helm upgrade` sends for the objects and hooks of a chart.
    pub(super) async fn try_upgrade(&self, installed: &[Value], rendered: &Rendered) -> Result<()> {
        let (cluster, record) = (&self.cluster, self.helm.namespace());
        let mut answers = Vec::new();
        for manifest in &rendered.objects {
            let object = ChartObject::locate(cluster, manifest).await?;
            if object.is_namespaced
                && manifest["metadata"]["namespace"].is_null()
                && record != cluster.namespace()
            {
                bail!(
                    "`helm` would create {} in namespace {record}, where Flux keeps its record of the release: the \
                     chart names no namespace. Use --driver manifests",
                    object.title
                );
            }
            // Not found: a RoleBinding whose Role is new in the same upgrade.
            answers.push(ignore_missing(object.write(installed, None).await).map(drop));
        }
        for manifest in installed {
            let is_kept = manifest["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep";
            let is_same = |it| is_same_object(it, manifest);
            if !is_kept && !rendered.objects.iter().any(is_same) {
                let object = ChartObject::locate(cluster, manifest).await?;
                answers.push(try_delete(&object.api, object.name, &object.title).await);
            }
        }
        for manifest in &rendered.hooks {
            let created = ChartObject::locate(cluster, manifest)
                .await?
                .create(None)
                .await;
            answers.push(ignore_existing(ignore_missing(created)));
        }
        check_answers("the upgrade would fail during the outage", answers)
    }

    /// Tries what stops the members from this ordinal on, and what starts them again.
    pub(crate) async fn try_stopping(&self, from: u32) -> Result<()> {
        let (name, cluster) = (&self.layout.set, &self.cluster);
        let wanted = wanted_replicas(&self.stateful_set().await?);
        let mut answers = vec![self.note_replicas(Some(wanted), None).await];
        for replicas in [from, wanted] {
            let patch = json!({"spec": {"replicas": replicas}});
            answers.push(cluster.patch_workload(name, &patch, "scaling", None).await);
        }
        let pod = cluster.pod_name(&self.layout.member(from)).await?;
        answers.push(try_delete(&cluster.api::<Pod>(), &pod, &format!("Pod {pod}")).await);
        check_answers(
            "the run or its rollback could not stop the servers",
            answers,
        )
    }
}

async fn try_delete<K: kube::Resource + Clone>(
    api: &Api<K>,
    name: &str,
    title: &str,
) -> Result<()> {
    let doing = format!("deleting {title}");
    let invalid = || refused!("{doing}: its name is not valid");
    let request = Request::new(api.resource_url()).delete(name, &DeleteParams::default().dry_run());
    let mut request = request.map_err(|_| invalid())?;
    // The API server reads the option in the body, but its audit log shows only the address.
    let address = format!("{}?dryRun=All", request.uri().path());
    *request.uri_mut() = address.parse().map_err(|_| invalid())?;
    let client = api.clone().into_client();
    ignore_missing(call(&doing, client.request_text(request)).await).map(drop)
}

/// Returns one error for all dry runs that the API server refused.
pub(super) fn check_answers(consequence: &str, answers: Vec<Result<()>>) -> Result<()> {
    let mut refused = Vec::new();
    for error in answers.into_iter().filter_map(Result::err) {
        if error.is_transient() {
            return Err(error);
        }
        refused.push(error.to_string());
    }
    if refused.is_empty() {
        return Ok(());
    }
    bail!(
        "{consequence}: {}. Nothing was changed. Grant the missing permissions (see `baoctl docs rbac`), exempt the \
         release from the policy or correct the values, then try again",
        refused.join("; ")
    )
}

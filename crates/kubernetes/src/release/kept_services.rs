//! Keeps the Services of leader and standbys for their clients, after a rollback has left Raft.
//!
//! A server without Raft sets no label with its role, and the chart has no such Service for it.

use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use serde_json::{Value, json};
use uuid::Uuid;

use super::driver::HELM_RELEASE;
use crate::KubernetesPlatform;
use crate::api::apply::merge_patch;
use crate::api::fields::{pod_labels, selector_of};
use crate::api::labels::is_ours;
use crate::api::objects::with_uid;
use baoctl_core::journal::Armed;
use baoctl_platform::Result;

/// The labels that tell the leader from a standby.
pub(crate) const ROLES: [&str; 2] = ["openbao-active", "vault-active"];
/// The annotations of a kept Service: the `label=value` that it selected, and the run.
const ROLE: &str = "baoctl/kept-role";
const RUN: &str = "baoctl/kept-for";
/// The annotation by which `helm` leaves an object that the chart no longer has.
const POLICY: &str = "helm.sh/resource-policy";

/// Returns the label and the value that a rollback has taken out of a Service's selector.
pub(super) fn find_kept_role(service: &Service) -> Option<(&str, &str)> {
    let role = service.annotations().get(ROLE)?.split_once('=')?;
    (!selector_of(service).contains_key(role.0)).then_some(role)
}

impl KubernetesPlatform {
    /// See [`baoctl_platform::RollbackKeeper::keep_services`].
    pub(super) async fn remove_roles(
        &self,
        has_served: bool,
        run: Uuid,
        armed: &Armed,
    ) -> Result<Vec<String>> {
        let (labels, mut kept) = (pod_labels(&self.stateful_set().await?), Vec::new());
        for service in self.cluster.list::<Service>().await? {
            let mut selector = selector_of(&service);
            let role = ROLES.iter().find_map(|it| selector.remove_entry(*it));
            let role = role.as_ref().map(|(label, value)| (&**label, &**value));
            let Some((label, value)) = role.or_else(|| find_kept_role(&service)) else {
                continue;
            };
            let is_own = !selector.is_empty()
                && selector.iter().all(|(key, it)| labels.get(key) == Some(it));
            if !is_own || !has_served && !service.annotations().contains_key(ROLE) {
                continue;
            }
            let mut annotations = json!({ROLE: format!("{label}={value}"), RUN: run});
            if self.is_of_chart(&service) {
                annotations[POLICY] = "keep".into();
            }
            let patch = json!({"metadata": {"annotations": annotations}, "spec": {"selector": {label: null}}});
            self.patch_service(&service, &patch, armed).await?;
            kept.push(service.name_any());
        }
        Ok(kept)
    }

    /// Lets the kept Services select by role again, for a release that returns to Raft.
    pub(super) async fn restore_roles(&self, armed: &Armed) -> Result<()> {
        for service in self.list_kept_services().await? {
            if let Some((label, value)) = find_kept_role(&service) {
                let patch = json!({"spec": {"selector": {label: value}}});
                self.patch_service(&service, &patch, armed).await?;
            }
        }
        Ok(())
    }

    /// Removes the Services that `helm` has left for this run or an earlier one, and returns the calls.
    ///
    /// One that is in use again only loses its annotations. Without `armed` it changes nothing.
    pub(super) async fn remove_kept_services(
        &self,
        run: Uuid,
        armed: Option<&Armed>,
    ) -> Result<Vec<String>> {
        let mut calls = Vec::new();
        for service in self.list_kept_services().await? {
            let (name, is_of_chart) = (service.name_any(), self.is_of_chart(&service));
            let is_of_helm = is_of_chart && self.driver.uses_helm();
            let is_unclaimed = is_ours(&service) && find_kept_role(&service).is_some();
            let is_removable = is_of_helm || is_unclaimed;
            // Git or the operator removes any other. Until then a switch needs its role.
            if service.annotations().get(RUN) > Some(&run.to_string())
                || !is_removable && find_kept_role(&service).is_some()
            {
                continue;
            }
            let mut rendered = Vec::new();
            if is_of_helm {
                rendered = self.read_objects(self.deployed_revision().await?).await?;
                rendered.retain(|it| it["kind"] == "Service" && it["metadata"]["name"] == name);
            }
            if is_removable && rendered.is_empty() {
                calls.push(format!(
                    "remove Service {name}, which the rollback has kept: move its clients to {} first",
                    self.layout.set
                ));
                if let Some(armed) = armed {
                    self.cluster
                        .delete::<Service>(&name, &with_uid(service.uid()), armed)
                        .await?;
                }
                continue;
            }
            calls.push(format!(
                "remove the rollback's annotations from Service {name}"
            ));
            let mut annotations = json!({ROLE: null, RUN: null});
            if is_of_chart {
                annotations[POLICY] = json!(
                    rendered
                        .first()
                        .map(|it| &it["metadata"]["annotations"][POLICY])
                );
            }
            if let Some(armed) = armed {
                self.patch_service(
                    &service,
                    &json!({"metadata": {"annotations": annotations}}),
                    armed,
                )
                .await?;
            }
        }
        Ok(calls)
    }

    async fn list_kept_services(&self) -> Result<Vec<Service>> {
        let mut all: Vec<Service> = self.cluster.list().await?;
        all.retain(|it| it.annotations().contains_key(ROLE));
        if !all.is_empty() {
            let labels = pod_labels(&self.stateful_set().await?);
            let fits =
                |(key, value): (&String, &String)| labels.get(key).is_none_or(|it| it == value);
            all.retain(|it| selector_of(it).iter().all(fits));
        }
        Ok(all)
    }

    fn is_of_chart(&self, service: &Service) -> bool {
        service.annotations().get(HELM_RELEASE) == Some(&self.options.release)
    }

    async fn patch_service(&self, service: &Service, patch: &Value, armed: &Armed) -> Result<()> {
        let (services, name) = (self.cluster.api::<Service>(), service.name_any());
        merge_patch(
            &services,
            &name,
            patch,
            format!("changing Service {name}"),
            armed,
        )
        .await
    }
}

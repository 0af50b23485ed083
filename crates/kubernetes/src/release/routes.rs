//! The Services by which clients reach the members.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use kube::api::ListParams;
use serde_json::{Value, json};

use super::kept_services::{ROLES, find_kept_role};
use crate::KubernetesPlatform;
use crate::api::apply::merge_or_try;
use crate::api::client::call;
use crate::api::fields::{Labels, POD_NAME, pod_labels, selector_of};
use crate::network::ports::may_select;
use baoctl_core::journal::Armed;
use baoctl_platform::{ClientService, Result};

/// The annotation of a Service whose selector this module has changed: where it leads to now.
pub(crate) const ROUTED: &str = "baoctl/routed-to";
/// The annotation with its selector from before that, as JSON.
const SELECTOR: &str = "baoctl/selector";

impl KubernetesPlatform {
    /// Lists the Services that select the members and have an address of their own.
    pub(crate) async fn find_client_services(&self) -> Result<Vec<ClientService>> {
        let set = self.stateful_set().await?;
        let services = self.cluster.api::<Service>();
        let all = call("listing Services", services.list(&ListParams::default())).await?;
        Ok(all
            .iter()
            .filter_map(|it| client_service(it, &set, self.successor.is_some()))
            .collect())
    }

    /// Lets a Service select only this member, or every member again.
    ///
    /// If the data moved to another release, `member` is one of that, or its name for all. Without
    /// `armed` it is a dry run.
    pub(crate) async fn select_member(
        &self,
        service: &str,
        member: Option<&str>,
        armed: Option<&Armed>,
    ) -> Result<()> {
        let found: Service = self.cluster.get(service).await?;
        let now = selector_of(&found);
        // An upgrade of the release may have changed the other labels of a narrowed selector.
        let mut before = now.clone();
        if self.successor.is_some() || before.remove(POD_NAME).is_none() {
            before = selector_before(&found);
        }
        let successor = self.successor.as_ref().filter(|_| member.is_some());
        let mut wanted = successor.map_or(&before, |it| &it.selector).clone();
        let pod = member.filter(|name| successor.is_none_or(|it| it.release != *name));
        wanted.extend(pod.map(|it| (POD_NAME.to_owned(), it.to_owned())));
        let kept = member.map(|_| json!(before).to_string());
        let annotations = json!({ROUTED: member, SELECTOR: kept});
        self.set_selector(&found, &wanted, &annotations, armed)
            .await
    }

    /// Lists the Services that were taken from a source, and that something has sent back there.
    pub(crate) async fn list_lost_services(&self) -> Result<Vec<Service>> {
        let mut all: Vec<Service> = self.cluster.list().await?;
        all.retain(|it| it.annotations().get(ROUTED) == Some(&self.options.release));
        if !all.is_empty() {
            let labels = pod_labels(&self.stateful_set().await?);
            all.retain(|it| !may_select(it, &labels));
        }
        Ok(all)
    }

    /// Lets those Services lead to the members again. Returns their names.
    pub(crate) async fn retake_lost_services(&self, armed: &Armed) -> Result<Vec<String>> {
        let selector = self.stateful_set().await?.spec.map(|it| it.selector);
        let wanted = selector.and_then(|it| it.match_labels).unwrap_or_default();
        let mut names = Vec::new();
        for service in self.list_lost_services().await? {
            // A rollback returns the selector that its owner has written last.
            let annotations = json!({SELECTOR: json!(selector_of(&service)).to_string()});
            self.set_selector(&service, &wanted, &annotations, Some(armed))
                .await?;
            names.push(service.name_any());
        }
        Ok(names)
    }

    async fn set_selector(
        &self,
        service: &Service,
        wanted: &Labels,
        annotations: &Value,
        armed: Option<&Armed>,
    ) -> Result<()> {
        // In a merge patch, null removes a label.
        let (name, now) = (service.name_any(), selector_of(service));
        let removed = now.keys().map(|key| (key, None));
        let added = wanted.iter().map(|(key, value)| (key, Some(value)));
        let selector: BTreeMap<_, _> = removed.chain(added).collect();
        let patch =
            json!({"metadata": {"annotations": annotations}, "spec": {"selector": selector}});
        let doing = format!("changing the selector of Service {name}");
        merge_or_try(&self.cluster.api::<Service>(), &name, &patch, doing, armed).await
    }
}

/// Returns the selector that the service had before this module changed it.
fn selector_before(service: &Service) -> Labels {
    let kept = service.annotations().get(SELECTOR);
    let kept = kept.and_then(|kept| serde_json::from_str(kept).ok());
    kept.unwrap_or_else(|| selector_of(service))
}

/// Returns the service if it selects every pod of the StatefulSet, or did before the run.
///
/// If the release `is_replaced`, also those of its leader and its standbys: an Ingress leads there.
fn client_service(
    service: &Service,
    set: &StatefulSet,
    is_replaced: bool,
) -> Option<ClientService> {
    let spec = service.spec.as_ref()?;
    // The switch to Raft gives one that a rollback has kept its role again.
    let gets_role = !is_replaced && find_kept_role(service).is_some();
    if gets_role || spec.cluster_ip.as_deref() == Some("None") {
        return None;
    }
    let labels = pod_labels(set);
    let mut selector = selector_before(service);
    // An upgrade of the release returns the selector, and leaves the annotations.
    let is_changed = selector_of(service) != selector;
    let only = service.annotations().get(ROUTED).cloned();
    let only = only.filter(|_| is_changed);
    selector.retain(|key, _| !(is_replaced && ROLES.contains(&key.as_str())));
    let selects_all = !selector.is_empty()
        && selector
            .iter()
            .all(|(key, value)| labels.get(key) == Some(value));
    selects_all.then(|| ClientService {
        name: service.name_any(),
        only,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_for_clients_are_found() {
        let set: StatefulSet = serde_json::from_value(json!({
            "spec": {"serviceName": "x", "selector": {}, "template": {
                "metadata": {"labels": {"app": "bao", "component": "server"}}}}}))
        .unwrap();
        let find = |spec: serde_json::Value| {
            let narrowed = spec["selector"].get(POD_NAME).filter(|it| *it == "bao-0");
            let annotations = json!({ROUTED: narrowed, SELECTOR: r#"{"app":"bao"}"#});
            let annotations = narrowed.map(|_| annotations);
            let metadata = json!({"name": "bao", "annotations": annotations,
                "managedFields": [{"manager": "helm", "operation": "Apply"}]});
            let service = json!({"metadata": metadata, "spec": spec});
            client_service(&serde_json::from_value(service).unwrap(), &set, false).map(|it| it.only)
        };
        assert_eq!(find(json!({"selector": {"app": "bao"}})), Some(None));
        let narrowed = json!({"selector": {"app": "bao", POD_NAME: "bao-0"}});
        assert_eq!(find(narrowed), Some(Some("bao-0".to_owned())));
        for other in [
            json!({"selector": {"app": "bao"}, "clusterIP": "None"}),
            json!({"selector": {"app": "bao", "openbao-active": "true"}}),
            json!({"selector": {"app": "other"}}),
            // A Service of the operator for a single member.
            json!({"selector": {"app": "bao", POD_NAME: "bao-1"}}),
            json!({"externalName": "example.org"}),
        ] {
            assert_eq!(find(other), None);
        }
    }
}

//! Objects of systems that may not be installed, such as Flux.

use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ListParams};
use kube::discovery::{self, ApiGroup};
use kube::error::DiscoveryError;
use serde_json::Value;

use super::client::{Cluster, call, unless_forbidden};
use super::objects::Payload;
use baoctl_platform::Result;
use baoctl_platform::chart::fields::list;

/// Number of objects in one answer. A big cluster has tens of thousands of pods.
const PAGE: u32 = 500;

/// Calls `visit` with each object that an API lists, page by page.
pub async fn visit_pages<K: Payload>(
    api: &Api<K>,
    params: ListParams,
    doing: &str,
    mut visit: impl FnMut(K) + Send,
) -> Result<()> {
    let mut params = params.limit(PAGE);
    loop {
        let page = call(doing, api.list(&params)).await?;
        page.items.into_iter().for_each(&mut visit);
        match page.metadata.continue_.filter(|it| !it.is_empty()) {
            Some(next) => params = params.continue_token(&next),
            None => return Ok(()),
        }
    }
}

/// Returns the condition `Ready` of an object.
pub fn ready_condition(object: &DynamicObject) -> Option<&Value> {
    list(&object.data["status"]["conditions"]).find(|it| it["type"] == "Ready")
}

/// Returns the message of a condition up to its first colon.
///
/// The rest may quote an object or the answer of a server, and so secrets.
pub fn short_message(condition: &Value) -> Option<&str> {
    let mut parts = condition["message"].as_str()?.split([':', '\n']);
    parts.next().filter(|it| !it.is_empty())
}

impl Cluster {
    /// Returns the API of a kind in a namespace.
    pub fn dynamic(&self, namespace: &str, resource: &ApiResource) -> Api<DynamicObject> {
        Api::namespaced_with(self.client(), namespace, resource)
    }

    /// Returns a kind's resource in its most stable version; `None` if the cluster does not have it.
    pub async fn resource(&self, group: &str, kind: &str) -> Result<Option<ApiResource>> {
        if group.is_empty() {
            let core = GroupVersionKind::gvk(group, "v1", kind);
            return Ok(Some(ApiResource::from_gvk(&core)));
        }
        let client = self.client();
        let discovered = async {
            match discovery::group(&client, group).await {
                Err(kube::Error::Discovery(DiscoveryError::MissingApiGroup(_))) => Ok(None),
                found => found.map(Some),
            }
        };
        let found = call(format!("looking for {group}"), discovered).await?;
        let all = found.iter().flat_map(ApiGroup::resources_by_stability);
        Ok(all.map(|(resource, _)| resource).find(|it| it.kind == kind))
    }

    /// Calls `visit` with each object of a kind. Returns false if the cluster does not have it.
    pub async fn visit_everywhere(
        &self,
        group: &str,
        kind: &str,
        visit: impl FnMut(DynamicObject) + Send,
    ) -> Result<bool> {
        let Some(resource) = self.resource(group, kind).await? else {
            return Ok(false);
        };
        let api = Api::all_with(self.client(), &resource);
        let doing = format!("listing each {kind}");
        visit_pages(&api, ListParams::default(), &doing, visit).await?;
        Ok(true)
    }

    /// Lists a kind in all namespaces; `None` if the cluster does not have it.
    pub async fn list_everywhere(
        &self,
        group: &str,
        kind: &str,
    ) -> Result<Option<Vec<DynamicObject>>> {
        let mut all = Vec::new();
        let is_known = self.visit_everywhere(group, kind, |it| all.push(it)).await;
        Ok(is_known?.then_some(all))
    }

    /// Lists a kind in all namespaces. Without the kind or the right to see it, there is none.
    pub async fn list_optional(&self, group: &str, kind: &str) -> Result<Vec<DynamicObject>> {
        let listed = unless_forbidden(self.list_everywhere(group, kind).await)?;
        Ok(listed.flatten().unwrap_or_default())
    }
}

//! Closes the Services of the members: their selectors get a label that no pod has.
//!
//! That label is the only state, so any process can open them again. helm keeps it, because the
//! run's upgrades are three-way merges.

use futures_util::future::{join_all, try_join3};
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt;
use serde_json::json;

use super::ports::RAFT_PORT;
use super::services::{MemberService, is_headless, is_selected};
use crate::KubernetesPlatform;
use crate::api::apply::merge_patch;
use crate::api::fields::{CLOSED, POD_NAME, selector_of};
use crate::release::routes::ROUTED;
use crate::trial::config::list_leader_hosts;
use baoctl_core::journal::Armed;
use baoctl_platform::{ClosedServices, Result};

impl KubernetesPlatform {
    /// Closes each Service that only clients of these members need.
    pub(super) async fn close_member_services(
        &self,
        has_followers: bool,
        armed: &Armed,
    ) -> Result<ClosedServices> {
        let (services, pods) = (self.list_member_services(), self.cluster.list::<Pod>());
        let (services, pods, config) = try_join3(services, pods, self.config_text()).await?;
        let mut hosts = list_leader_hosts(&config)?;
        let direct = format!("{}.{}", self.layout.member(0), self.layout.service);
        if !has_followers || hosts.iter().any(|it| is_below(it, &direct)) {
            hosts.clear();
        }
        let is_joined_by = |it: &Service| hosts.iter().any(|host| is_below(host, &it.name_any()));
        // An Ingress or a load balancer may lead to any of them.
        let is_join_unknown =
            !hosts.is_empty() && !services.iter().any(|it| is_joined_by(&it.service));
        let mut result = ClosedServices::default();
        for MemberService { service, .. } in &services {
            if is_headless(service) || self.has_closed(service) {
                continue;
            }
            let is_foreign = |it: &Pod| is_selected(service, it) && self.member_of(it).is_none();
            let why = if is_join_unknown || is_joined_by(service) {
                "`retry_join` may need it"
            } else if has_followers && may_carry_raft(service) {
                "the members may replicate through it"
            } else if pods.iter().any(is_foreign) {
                "it also selects other pods"
            } else {
                result.closed.push(service.name_any());
                continue;
            };
            let name = service.name_any();
            result
                .open
                .push(format!("Service {name} stays open: {why}"));
        }
        self.set_closed(&result.closed, true, armed).await?;
        Ok(result)
    }

    /// Lists the Services that a run on this release has closed.
    pub(super) async fn list_closed_services(&self) -> Result<Vec<String>> {
        let all: Vec<Service> = self.cluster.list().await?;
        let closed = all.iter().filter(|it| self.has_closed(it));
        Ok(closed.map(ResourceExt::name_any).collect())
    }

    /// True if a run on this release has closed the Service.
    pub(super) fn has_closed(&self, service: &Service) -> bool {
        let selector = service.spec.as_ref().and_then(|it| it.selector.as_ref());
        selector.and_then(|it| it.get(CLOSED)) == Some(&self.layout.set)
    }

    /// Adds or removes the label. One refusal does not keep the other Services from changing.
    pub(super) async fn set_closed(
        &self,
        names: &[String],
        is_closed: bool,
        armed: &Armed,
    ) -> Result<()> {
        let patch = json!({"spec": {"selector": {CLOSED: is_closed.then_some(&self.layout.set)}}});
        let api = self.cluster.api::<Service>();
        let change = |name| {
            let doing = if is_closed {
                format!("adding `{CLOSED}` to the selector of Service {name}")
            } else {
                format!("removing `{CLOSED}` from the selector of Service {name}")
            };
            merge_patch(&api, name, &patch, doing, armed)
        };
        let changes: Vec<_> = names.iter().map(String::as_str).map(change).collect();
        join_all(changes).await.into_iter().collect()
    }
}

/// True if a host is this name, with or without a domain.
fn is_below(host: &str, name: &str) -> bool {
    let domain = host.strip_prefix(name);
    domain.is_some_and(|it| it.is_empty() || it.starts_with('.'))
}

/// True for the Service of a single member that its `cluster_addr` could name.
fn may_carry_raft(service: &Service) -> bool {
    let mut ports = service.spec.iter().flat_map(|it| &it.ports).flatten();
    selector_of(service).contains_key(POD_NAME)
        && !service.annotations().contains_key(ROUTED)
        && ports.any(|it| it.port == i32::from(RAFT_PORT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_that_retry_join_names_differs_from_one_with_a_shorter_name() {
        let config = r#"retry_join { leader_api_addr = "https://bao-active.vault.svc:8200" }
            retry_join { leader_api_addr = "https://192.0.2.7:8200" }
            retry_join { auto_join = "provider=k8s" }"#;
        let hosts = list_leader_hosts(config).unwrap();
        assert_eq!(hosts.len(), 2);
        assert!(is_below(&hosts[0], "bao-active") && !is_below(&hosts[0], "bao"));
    }
}

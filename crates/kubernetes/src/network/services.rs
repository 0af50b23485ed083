//! The Services that lead to the members' API.

use futures_util::future::try_join;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Pod, Service};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;

use super::ports::may_select;
use crate::KubernetesPlatform;
use crate::api::fields::{POD_NAME, pod_labels, pod_of, selector_of};
use baoctl_platform::Result;

/// A Service that selects a member in some state of its server.
pub(crate) struct MemberService {
    pub(crate) service: Service,
    /// The port at which it leads to the API.
    pub(crate) port: i32,
}

impl KubernetesPlatform {
    /// Lists the Services of the members, also closed ones and those of a single member.
    pub(crate) async fn list_member_services(&self) -> Result<Vec<MemberService>> {
        let (set, all) = try_join(self.stateful_set(), self.cluster.list::<Service>()).await?;
        let own = all.into_iter().filter_map(|service| {
            let mut labels = pod_labels(&set);
            let only = selector_of(&service).remove_entry(POD_NAME);
            labels.extend(only.filter(|(_, pod)| self.layout.ordinal(pod).is_ok()));
            let port = client_port(&service, &set, self.port.into())?;
            may_select(&service, &labels).then_some(MemberService { service, port })
        });
        Ok(own.collect())
    }

    /// Returns the member that a selected pod is, if it is one.
    pub(super) fn member_of(&self, pod: &Pod) -> Option<String> {
        let name = pod.name_any();
        if self.cluster.has_deployment() {
            let is_own = name.rsplitn(3, '-').nth(2) == Some(self.layout.set.as_str());
            return is_own.then(|| self.layout.member(0));
        }
        self.layout.ordinal(&name).is_ok().then_some(name)
    }
}

pub(super) fn is_headless(service: &Service) -> bool {
    service
        .spec
        .as_ref()
        .and_then(|it| it.cluster_ip.as_deref())
        == Some("None")
}

/// True if a Service selects this pod while it is open.
pub(super) fn is_selected(service: &Service, pod: &Pod) -> bool {
    let mut wanted = selector_of(service).into_iter();
    wanted.all(|(name, value)| pod.labels().get(&name) == Some(&value))
}

/// Returns the port at which a Service leads to the members' API.
fn client_port(service: &Service, set: &StatefulSet, api: i32) -> Option<i32> {
    let is_api = |name: &String| {
        let containers = pod_of(set).into_iter().flat_map(|it| &it.containers);
        let mut ports = containers.flat_map(|it| &it.ports).flatten();
        ports.any(|it| it.name.as_ref() == Some(name) && it.container_port == api)
    };
    let mut ports = service.spec.as_ref()?.ports.iter().flatten();
    let port = ports.find(|it| match &it.target_port {
        Some(IntOrString::String(name)) => is_api(name),
        Some(IntOrString::Int(number)) => *number == api,
        None => it.port == api,
    })?;
    // Without an address of its own it maps no port.
    Some(if is_headless(service) { api } else { port.port })
}

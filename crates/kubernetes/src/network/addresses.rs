//! The members' Services as addresses of clients: their endpoints, their routes, and a request.

use futures_util::future::try_join;
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use serde_json::Value;

use super::services::{MemberService, is_headless, is_selected};
use crate::KubernetesPlatform;
use crate::api::client::{call, unless_forbidden};
use crate::api::exec::Shell;
use crate::api::fields::{POD_NAME, selector_of};
use crate::release::kept_services::ROLES;
use baoctl_platform::chart::change::registers_pod;
use baoctl_platform::{AddressRole, ClientAddress, Endpoint, Result, Servers, refused};

/// The kinds that lead clients from outside to a Service, with their API groups.
const ROUTES: [(&str, &str); 5] = [
    ("networking.k8s.io", "Ingress"),
    ("gateway.networking.k8s.io", "HTTPRoute"),
    ("gateway.networking.k8s.io", "TLSRoute"),
    ("route.openshift.io", "Route"),
    ("traefik.io", "IngressRoute"),
];

impl KubernetesPlatform {
    /// Lists each Service of the members with its endpoints.
    pub(super) async fn list_service_addresses(&self) -> Result<Vec<ClientAddress>> {
        let listed = try_join(self.list_member_services(), self.cluster.list::<Pod>());
        let (services, pods) = listed.await?;
        let connect = |pod: &Pod| match self.member_of(pod) {
            Some(member) => Endpoint::new(member.clone(), self.node(&member)),
            None => Endpoint::new(pod.name_any(), Err(refused!("it is no member"))),
        };
        let describe = |MemberService { service, port }| {
            let only = selector_of(&service).remove(POD_NAME);
            let role = if is_headless(&service) {
                AddressRole::Members
            } else if selects_active(&service, "false")
                || only.is_some_and(|it| it != self.layout.member(0))
            {
                AddressRole::Standbys
            } else if selects_active(&service, "true") {
                AddressRole::Leader
            } else {
                AddressRole::Cluster
            };
            let is_behind = |it: &&Pod| !self.has_closed(&service) && is_endpoint(&service, it);
            ClientAddress {
                name: format!("Service {}", service.name_any()),
                role,
                endpoints: pods.iter().filter(is_behind).map(connect).collect(),
                service: Some((service.name_any(), port)),
            }
        };
        let mut all: Vec<_> = services.into_iter().map(describe).collect();
        let lost = self.list_lost_services().await?.into_iter();
        all.extend(lost.map(|it| ClientAddress {
            name: format!("Service {}", it.name_any()),
            role: AddressRole::Lost,
            endpoints: Vec::new(),
            service: Some((it.name_any(), self.port.into())),
        }));
        Ok(all)
    }

    /// See [`baoctl_platform::Network::list_users_of`].
    pub(super) async fn find_users_of(&self, name: &str) -> Result<Vec<String>> {
        let service: Service = self.cluster.get(name).await?;
        let mut users = self.find_routes_to(name).await?;
        let kind = service.spec.as_ref().and_then(|it| it.type_.as_deref());
        if let Some(kind @ ("LoadBalancer" | "NodePort")) = kind {
            users.push(format!("the clients of its {kind}"));
        }
        let (found, _) = self.search_clients().await?;
        let clients = found.clients.iter().filter(|it| it.service == name);
        users.extend(clients.map(ToString::to_string));
        // No search finds each client, and this is the address that they had before the move.
        if users.is_empty() && name == self.layout.set {
            users.push("the clients of the release".to_owned());
        }
        Ok(users)
    }

    /// See [`baoctl_platform::Network::list_unregistered`].
    ///
    /// Under `OnDelete` a member keeps the configuration that it started with.
    pub(super) async fn find_unregistered(&self) -> Result<Vec<String>> {
        if !registers_pod(&self.config_text().await?) || !self.has_leader_service().await? {
            return Ok(Vec::new());
        }
        let mut found = Vec::new();
        for member in self.members() {
            let pod = self.cluster.find::<Pod>(&member).await?;
            let lacks_role = |pod: Pod| ROLES.iter().all(|it| !pod.labels().contains_key(*it));
            found.extend(pod.is_some_and(lacks_role).then_some(member));
        }
        Ok(found)
    }

    /// Asks for the server's status through a Service, from a member's pod.
    pub(super) async fn ask_service(&self, name: &str, port: i32, from: &str) -> Result<()> {
        let scheme = if self.tls { "https" } else { "http" };
        let namespace = &self.options.namespace;
        let address = format!("-address={scheme}://{name}.{namespace}.svc:{port}");
        let shell = Shell::new(&self.cluster, from, &self.layout.container);
        // The call needs no token, and clients may know the server by another name.
        let mut command = ["bao", "status", "-tls-skip-verify", &address];
        let mut exit = shell.run_program(&command).await;
        if self.options.is_source && !exit.as_ref().is_ok_and(|it| (0..=2).contains(&it.code)) {
            command[0] = "vault";
            exit = shell.run_program(&command).await;
        }
        match exit? {
            it if it.code == 0 => Ok(()),
            it if it.code == 2 => Err(refused!("a sealed server answers")),
            it => Err(refused!("{}", it.stderr.trim())),
        }
    }

    /// Names the routes with this backend, of the kinds that the user may list.
    async fn find_routes_to(&self, service: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for (group, kind) in ROUTES {
            let routes = unless_forbidden(list_routes(self, group, kind).await)?;
            let routes = routes.into_iter().flatten();
            names.extend(
                routes
                    .filter(|it| has_backend(&it.1, service))
                    .map(|it| it.0),
            );
        }
        Ok(names)
    }
}

/// True if a Service sends clients to a pod, by the rules of Kubernetes for a ready endpoint.
fn is_endpoint(service: &Service, pod: &Pod) -> bool {
    let Some(status) = pod.status.as_ref().filter(|it| it.pod_ip.is_some()) else {
        return false;
    };
    let has_ended = matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"));
    let mut conditions = status.conditions.iter().flatten();
    let is_ready = pod.metadata.deletion_timestamp.is_none()
        && conditions.any(|it| it.type_ == "Ready" && it.status == "True");
    let spec = service.spec.as_ref();
    let takes_all = spec.is_some_and(|it| it.publish_not_ready_addresses == Some(true));
    is_selected(service, pod) && !has_ended && (is_ready || takes_all)
}

/// Returns the name and the `spec` of each route of a kind in the release's namespace.
async fn list_routes(
    platform: &KubernetesPlatform,
    group: &str,
    kind: &str,
) -> Result<Vec<(String, Value)>> {
    let Some(resource) = platform.cluster.resource(group, kind).await? else {
        return Ok(Vec::new());
    };
    let (namespace, params) = (&platform.options.namespace, ListParams::default());
    let api = platform.cluster.dynamic(namespace, &resource);
    let found = call(format!("listing each {kind}"), api.list(&params)).await?;
    let named = |it: DynamicObject| (format!("{kind} {}", it.name_any()), it.data["spec"].clone());
    Ok(found.into_iter().map(named).collect())
}

/// True if the `spec` of a route names this Service.
fn has_backend(spec: &Value, service: &str) -> bool {
    match spec {
        Value::Object(fields) => fields.iter().any(|(name, value)| match name.as_str() {
            "name" => value == service,
            "parentRefs" | "middlewares" | "matches" | "port" => false,
            _ => has_backend(value, service),
        }),
        Value::Array(items) => items.iter().any(|it| has_backend(it, service)),
        _ => false,
    }
}

/// True if it selects this value of the label by which a member says whether it leads.
fn selects_active(service: &Service, wanted: &str) -> bool {
    let mut selector = service.spec.iter().flat_map(|it| &it.selector).flatten();
    selector.any(|(name, value)| name.ends_with("-active") && value == wanted)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pod_that_is_not_ready_is_an_endpoint_only_if_the_service_publishes_it() {
        for (app, ready, publishes, expected) in [
            ("bao", "True", false, true),
            ("bao", "False", false, false),
            ("bao", "False", true, true),
            ("other", "True", true, false),
        ] {
            let spec = json!({"selector": {"app": "bao"}, "publishNotReadyAddresses": publishes});
            let service = serde_json::from_value(json!({"spec": spec})).unwrap();
            let pod = json!({"metadata": {"labels": {"app": app}}, "status": {
                "podIP": "192.0.2.7", "conditions": [{"type": "Ready", "status": ready}]}});
            let pod = serde_json::from_value(pod).unwrap();
            assert_eq!(
                is_endpoint(&service, &pod),
                expected,
                "{app} {ready} {spec}"
            );
        }
    }

    #[test]
    fn backend_is_found_in_each_kind_of_route() {
        for spec in [
            json!({"rules": [{"http": {"paths": [{"backend": {"service": {"name": "active", "port": {"name": "other"}}}}]}}]}),
            json!({"parentRefs": [{"name": "other"}], "rules": [{"backendRefs": [{"name": "active"}]}]}),
            json!({"host": "other", "to": {"kind": "Service", "name": "active"}}),
            json!({"routes": [{"middlewares": [{"name": "other"}], "services": [{"name": "active"}]}]}),
        ] {
            assert!(
                has_backend(&spec, "active") && !has_backend(&spec, "other"),
                "{spec}"
            );
        }
    }
}

//! Reads from the new cluster through the addresses that clients use.

use std::time::Duration;

use futures_util::future::join_all;
use itertools::Itertools;
use k8s_openapi::api::core::v1::{Pod, Service};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::{fail, failed_check, pass, warn};
use crate::model::Finding;
use crate::platform::kubernetes::KubernetesPlatform;
use crate::platform::kubernetes::api::client::call;
use crate::platform::kubernetes::api::exec::Shell;
use crate::platform::kubernetes::api::fields::selector_of;
use crate::platform::kubernetes::network::policy::{Members, selects};
use crate::platform::kubernetes::network::ports::may_select;
use crate::platform::kubernetes::pods::probe::fails_while_sealed;
use crate::platform::{Result, Servers};

/// The kinds that lead clients from outside to a Service, with their API groups.
const ROUTES: [(&str, &str); 5] = [
    ("networking.k8s.io", "Ingress"),
    ("gateway.networking.k8s.io", "HTTPRoute"),
    ("gateway.networking.k8s.io", "TLSRoute"),
    ("route.openshift.io", "Route"),
    ("traefik.io", "IngressRoute"),
];
/// Time for labels and endpoints to follow the members, and for one request.
const LIMIT: Duration = Duration::from_secs(20);
const REQUEST_LIMIT: Duration = Duration::from_secs(5);

/// Checks each Service of the members. One that a route needs and that selects no pod is a failure.
pub(super) async fn check_addresses(platform: &KubernetesPlatform) -> Result<Vec<Finding>> {
    let set = platform.stateful_set().await?;
    let members = platform.policy_members(&set).await?;
    let (mut routes, mut findings) = (Vec::new(), Vec::new());
    for (group, kind) in ROUTES {
        match list_routes(platform, group, kind).await {
            Ok(found) => routes.extend(found),
            Err(error) => findings.push(failed_check(&error)),
        }
    }
    let services: Vec<Service> = platform.cluster.list().await?;
    let checks = services.iter().filter_map(|service| {
        let port = client_port(service, &members, platform.port)?;
        let name = service.name_any();
        let users = routes.iter().filter(|(_, spec)| has_backend(spec, &name));
        let users = users.map(|(route, _)| route).join(", ");
        let is_needless = is_for_standbys(service) && platform.members().len() == 1;
        (!is_needless).then(|| check_service(platform, service, port, users))
    });
    for checked in join_all(checks).await {
        findings.push(checked.unwrap_or_else(|it| failed_check(&it)));
    }
    let own = services
        .iter()
        .filter(|it| client_port(it, &members, platform.port).is_some());
    let blind = own.filter(|it| keeps_sealed_members(it, fails_while_sealed(&set)));
    let names = blind.map(ResourceExt::name_any).join(", ");
    if !names.is_empty() && platform.members().len() > 1 {
        let message = format!("a sealed member would still get clients of the Service(s) {names}");
        let hint = "give clients the leader's Service, or see `baoctl docs health`";
        findings.push(warn(message, hint));
    }
    Ok(findings)
}

/// True if a Service spreads clients over all members, also over those that are sealed.
fn keeps_sealed_members(service: &Service, probe_sees_seal: bool) -> bool {
    let spec = service.spec.clone().unwrap_or_default();
    let is_by_state = |label: &String| label.ends_with("-active") || label.ends_with("-sealed");
    spec.cluster_ip.as_deref() != Some("None")
        && !selector_of(service).keys().any(is_by_state)
        && (spec.publish_not_ready_addresses == Some(true) || !probe_sees_seal)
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

fn is_for_standbys(service: &Service) -> bool {
    let mut selector = service.spec.iter().flat_map(|it| &it.selector).flatten();
    selector.any(|(name, value)| name.ends_with("-active") && value == "false")
}

/// Returns the port at which a Service leads to the members' API.
fn client_port(service: &Service, members: &Members, api: u16) -> Option<i32> {
    may_select(service, &members.labels).then_some(())?;
    let spec = service.spec.as_ref()?;
    let mut ports = spec.ports.iter().flatten();
    let port = ports.find(|it| match &it.target_port {
        Some(IntOrString::String(name)) => members.ports.get(name) == Some(&api),
        Some(IntOrString::Int(number)) => *number == i32::from(api),
        None => it.port == i32::from(api),
    })?;
    // Without an address of its own it maps no port.
    let is_headless = spec.cluster_ip.as_deref() == Some("None");
    Some(if is_headless { api.into() } else { port.port })
}

/// Asks for the server's status through a Service, from the members' pods.
async fn check_service(
    platform: &KubernetesPlatform,
    service: &Service,
    port: i32,
    routes: String,
) -> Result<Finding> {
    let (name, namespace) = (service.name_any(), &platform.options.namespace);
    let scheme = if platform.tls { "https" } else { "http" };
    let address = format!("-address={scheme}://{name}.{namespace}.svc:{port}");
    let what = match &*routes {
        "" => format!("Service {name}"),
        routes => format!("Service {name}, the backend of {routes},"),
    };
    let (end, mut last) = (Instant::now() + LIMIT, String::new());
    for member in platform.members().iter().rev().cycle() {
        let shell = Shell::new(&platform.cluster, member, &platform.layout.container);
        // No token is sent, and clients may know the server by another name.
        let command = ["bao", "status", "-tls-skip-verify", &address];
        last = match timeout(REQUEST_LIMIT, shell.run_program(&command)).await {
            Ok(Ok(exit)) if exit.code == 0 => {
                return Ok(pass(format!("{what} leads to an unsealed member")));
            }
            Ok(Ok(exit)) if exit.code == 2 => "the member behind it is sealed".to_owned(),
            Ok(Ok(exit)) => exit.stderr.trim().to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "no answer".to_owned(),
        };
        if Instant::now() >= end {
            break;
        }
        sleep(Duration::from_secs(1)).await;
    }
    let selector = json!({"matchLabels": selector_of(service)});
    let is_selected = |pod: &Pod| selects(&selector, |it| pod.labels().get(it));
    if platform.cluster.list().await?.iter().any(is_selected) {
        let message = format!("{what} does not answer the members: {last}");
        let hint = "try it from a client: a network policy may stop only the members";
        return Ok(warn(message, hint));
    }
    let message = format!("{what} selects no pod, so its clients are not served");
    let hint =
        "compare its selector with the members' labels; `service_registration` sets the leader's";
    let report = if routes.is_empty() { warn } else { fail };
    Ok(report(message, hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_keeps_sealed_members_unless_a_probe_or_a_label_removes_them() {
        for (spec, probe_sees_seal, keeps) in [
            (json!({"publishNotReadyAddresses": true}), true, true),
            (json!({"publishNotReadyAddresses": false}), true, false),
            (json!({}), false, true),
            (json!({"clusterIP": "None"}), false, false),
            (
                json!({"selector": {"openbao-active": "true"}}),
                false,
                false,
            ),
            (
                json!({"selector": {"openbao-sealed": "false"}}),
                false,
                false,
            ),
        ] {
            let service = serde_json::from_value(json!({"spec": spec})).unwrap();
            assert_eq!(
                keeps_sealed_members(&service, probe_sees_seal),
                keeps,
                "{spec}"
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

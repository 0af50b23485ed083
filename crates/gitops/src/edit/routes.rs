//! Routes to the server: those of gateways, and Services of the repository's own.

use serde_json::Value;

use super::network::members_of;
use crate::Result;
use crate::find::document::{Document, Edit};
use crate::find::values::Values;
use crate::text::value::{fields_of, walk};
use crate::text::yaml::{Key, Node};

/// The label by which the chart's Service selects the leader.
const ACTIVE: &str = "openbao-active";

/// Replaces the Service in routes: `backendRefs` of the Gateway API, `service` of an Ingress, `services`
/// of Traefik's `IngressRoute`. Cilium's `toServices` stays: it allows the Service's pods, so each member.
///
/// A Service of the repository's own selects the leader, as that of the chart does.
pub fn change_routes(document: &Document, found: &Values<'_>, to: &str) -> Result<Vec<Edit>> {
    let mut paths = Vec::new();
    let is_near = found.is_near(document);
    walk(&document.value, &mut Vec::new(), &mut |path, backend| {
        let name = backend["name"].as_str().unwrap_or_default();
        let namespace = backend["namespace"].as_str();
        let is_service = matches!(name.strip_prefix(&*found.fullname), Some("" | "-ui"));
        let is_own = is_service && namespace.map_or(is_near, |it| it == found.release.namespace);
        if is_own && is_backend(path, backend) {
            let port = u64::from(found.config.port);
            paths.push(([path, &[Key::from("name")]].concat(), to.to_owned()));
            if backend["port"].as_u64().is_some_and(|it| it != port) {
                paths.push(([path, &[Key::from("port")]].concat(), port.to_string()));
            }
        }
    });
    let mut edits = Vec::new();
    if is_near && selects_members(document, found) && find_other_server(document, found).is_none() {
        let selector = ["spec", "selector"].map(Key::from);
        edits.push(document.append(&selector, &format!("{ACTIVE}: \"true\""))?);
    }
    for (path, value) in paths {
        edits.extend(document.set(&path, &Node::Plain(value))?);
    }
    Ok(edits)
}

/// True for a Service that leads clients to any member. One without an address of its own, and one for
/// metrics, is for each of them.
fn selects_members(document: &Document, found: &Values<'_>) -> bool {
    let spec = &document.value["spec"];
    let members = members_of(found);
    let selector = spec["selector"].as_object().filter(|it| !it.is_empty());
    let is_for_each = spec["clusterIP"] == "None"
        || spec["publishNotReadyAddresses"] == true
        || document.name().contains("metrics");
    let fits =
        |(name, value): (&String, &Value)| members.labels.get(name).is_some_and(|it| value == it);
    document.kind() == "Service" && !is_for_each && selector.is_some_and(|it| it.iter().all(fits))
}

/// Returns a workload that a Service selects and the chart did not make, such as a server for development.
fn find_other_server<'a>(service: &Document, found: &Values<'a>) -> Option<&'a Document> {
    let selector = &service.value["spec"]["selector"];
    fields_of(selector).next()?;
    found.checkout.documents.iter().find(|it| {
        let labels = &it.value["spec"]["template"]["metadata"]["labels"];
        let is_rendered = it.kind() == "StatefulSet" && labels["component"] == "server";
        matches!(it.kind(), "Deployment" | "StatefulSet")
            && !is_rendered
            && it.namespace == service.namespace
            && fields_of(selector).all(|(name, value)| labels[name] == *value)
    })
}

/// Names the servers that have the release's address in another cluster. `to` is the leader's Service.
pub fn name_other_servers(found: &Values<'_>, to: &str) -> Vec<String> {
    let describe = |it: &Document| {
        format!(
            "{} is another server with the address of the release, and has no {to}. Take its clients out of the commit",
            it.place(0)
        )
    };
    let services = found.checkout.objects("Service");
    services
        .filter(|it| it.name() == found.fullname && found.is_near(it))
        .filter_map(|it| find_other_server(it, found))
        .map(describe)
        .collect()
}

/// True for a backend of a route.
fn is_backend(path: &[Key<'_>], value: &Value) -> bool {
    match path {
        [.., Key::Key(list), Key::Index(_)] => match &**list {
            "backendRefs" | "services" => true,
            // A ReferenceGrant and a BackendTLSPolicy.
            "to" | "targetRefs" => value["kind"] == "Service",
            _ => false,
        },
        [.., Key::Key(backend), Key::Key(service)] => {
            service == "service" && matches!(&**backend, "backend" | "defaultBackend")
        }
        _ => false,
    }
}

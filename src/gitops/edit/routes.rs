//! Routes to the server: those of gateways, and Services of the repository's own.

use serde_json::Value;

use super::network::members_of;
use crate::gitops::find::checkout::Checkout;
use crate::gitops::find::document::{Document, Edit};
use crate::gitops::find::values::Values;
use crate::gitops::text::yaml::{Key, Node};
use crate::gitops::{Release, Result};

/// The label by which the chart's Service selects the leader.
const ACTIVE: &str = "openbao-active";

/// Replaces the Service in routes: `backendRefs` of the Gateway API, `service` of an Ingress, `services`
/// of Traefik's `IngressRoute`. Cilium's `toServices` stays: it allows the Service's pods, so each member.
///
/// A Service of the repository's own selects the leader, as that of the chart does.
pub fn change_routes(
    checkout: &Checkout,
    document: &Document,
    release: &Release,
    found: &Values<'_>,
    to: &str,
) -> Result<Vec<Edit>> {
    let mut paths = Vec::new();
    let is_near = found.is_near(document, release);
    find_backends(&document.value, &mut Vec::new(), &mut |path, backend| {
        let name = backend["name"].as_str().unwrap_or_default();
        let namespace = backend["namespace"].as_str();
        let is_service = name
            .strip_prefix(&*found.fullname)
            .is_some_and(|it| it.is_empty() || it == "-ui");
        if is_service && namespace.map_or(is_near, |it| it == release.namespace) {
            let port = backend["port"]
                .as_u64()
                .filter(|it| *it != u64::from(found.config.port));
            paths.push(([path, &[Key::from("name")]].concat(), to.to_owned()));
            let port = port.map(|_| {
                (
                    [path, &[Key::from("port")]].concat(),
                    found.config.port.to_string(),
                )
            });
            paths.extend(port);
        }
    });
    let is_for_members = is_near && selects_members(checkout, document, release, found);
    if paths.is_empty() && !is_for_members {
        return Ok(Vec::new());
    }
    let yaml = document.yaml()?;
    let mut edits = Vec::new();
    if is_for_members {
        let selector = ["spec", "selector"].map(Key::from);
        let change = yaml.append(&selector, &format!("{ACTIVE}: \"true\""));
        edits.push(document.edit(change.map_err(document.obstacle())?));
    }
    for (path, value) in paths {
        let changes = yaml.merge(&path, &Node::Plain(value));
        let changes = changes.map_err(document.obstacle())?;
        edits.extend(changes.into_iter().map(|it| document.edit(it)));
    }
    Ok(edits)
}

/// True for a Service that leads clients to any member. One without an address of its own, and one for
/// metrics, is for each of them.
fn selects_members(
    checkout: &Checkout,
    document: &Document,
    release: &Release,
    found: &Values<'_>,
) -> bool {
    let spec = &document.value["spec"];
    let members = members_of(checkout, release, found);
    let selector = spec["selector"].as_object().filter(|it| !it.is_empty());
    let is_for_each = spec["clusterIP"] == "None"
        || spec["publishNotReadyAddresses"] == true
        || document.name().contains("metrics");
    document.kind() == "Service"
        && !is_for_each
        && selector.is_some_and(|it| {
            it.iter()
                .all(|(name, value)| members.labels.get(name).is_some_and(|it| value == it))
        })
}

/// Calls `visit` with each backend of a route.
fn find_backends<'a>(
    value: &'a Value,
    path: &mut Vec<Key<'a>>,
    visit: &mut impl FnMut(&[Key<'a>], &'a Value),
) {
    let is_backend = match &path[..] {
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
    };
    if is_backend {
        visit(path, value);
    }
    let fields = value
        .as_object()
        .into_iter()
        .flatten()
        .map(|(key, value)| (Key::from(key.as_str()), value));
    let items = value
        .as_array()
        .into_iter()
        .flatten()
        .enumerate()
        .map(|(index, value)| (Key::from(index), value));
    for (key, value) in fields.chain(items) {
        path.push(key);
        find_backends(value, path, visit);
        path.pop();
    }
}

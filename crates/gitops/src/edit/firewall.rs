//! Talos: the firewall of the nodes, in files, in patches within a file, and as `talhelper` has it.

use std::path::Path;

use serde_json::Value;

use super::network::{Policy, members_of};
use crate::find::checkout::Checkout;
use crate::find::document::{Document, split};
use crate::find::values::Values;
use crate::text::value::{fields_of, items_of, texts_of, walk};
use crate::text::yaml::{Key, get, indent};
use crate::{Part, Result};
use baoctl_platform::chart::policy::{CLUSTERWIDE, DIRECTIONS, Members};

/// A rule of the firewall, and what it does without one.
const RULE: &str = "NetworkRuleConfig";
const DEFAULT: &str = "NetworkDefaultActionConfig";
/// Ports by which only nodes reach each other: Cilium's health and mutual authentication, VXLAN,
/// WireGuard, the kubelet.
const NODE_PORTS: [u16; 5] = [4250, 4240, 8472, 51871, 10250];

/// Rules for the same nodes.
struct Firewall<'a> {
    /// Its first document.
    document: &'a Document,
    /// The list that has them, if they are no documents.
    list: Option<Vec<Key<'a>>>,
    rules: Vec<Value>,
}

/// Opens Raft's port between the nodes where their firewall blocks by default.
pub fn open_firewalls(found: &Values<'_>) -> Result<Part> {
    let checkout = found.checkout;
    let raft = found.config.port + 1;
    let mut part = Part::new(format!("open port {raft} between the nodes"), Vec::new());
    let firewalls = find(checkout);
    let is_closed = |it: &&Firewall<'_>| !it.rules.iter().any(|rule| opens(rule, raft));
    for firewall in firewalls.iter().filter(is_closed) {
        // Only some ports are surely for nodes, and their rule must not be open to all.
        let names_nodes =
            |it: &&Value, port| opens(it, port) && !it["ingress"].to_string().contains("/0\"");
        let all = || firewalls.iter().flat_map(|it| &it.rules);
        let model = NODE_PORTS.into_iter().find_map(|port| {
            let mut near = firewall.rules.iter().chain(all());
            near.find(|it| names_nodes(it, port))
        });
        let (document, list) = (firewall.document, firewall.list.as_ref());
        let Some(model) = model else {
            let place = list.map_or_else(|| document.place(0), |it| document.place_of(it));
            part.notes.push(format!(
                "{place} blocks port {raft} between the nodes: add a {RULE} for it"
            ));
            continue;
        };
        let rule = format_rule(&found.fullname, raft, &model["ingress"]);
        let manifest = format!("apiVersion: v1alpha1\nkind: {RULE}\n{rule}");
        let Some(list) = list else {
            let edit = checkout.append(&document.file, &format!("---\n{manifest}"));
            part.edits.push(edit);
            continue;
        };
        // A patch is a text, and a rule of `talhelper` an object.
        let is_text = get(&document.value, list)[0].is_string();
        let item = if is_text {
            format!("- |-\n{}", indent(&manifest, 2))
        } else {
            format!("- {}", indent(&rule, 2).trim_start())
        };
        part.edits.push(document.append(list, &item)?);
    }
    // Cilium's policies of nodes. They add up.
    let of_nodes = checkout.objects(CLUSTERWIDE).flat_map(Policy::all);
    let of_nodes: Vec<Policy<'_>> = of_nodes
        .filter(|it| it.value["spec"]["nodeSelector"].is_object())
        .collect();
    let members = members_of(found);
    for policy in &of_nodes {
        let spec = &policy.value["spec"];
        let opens_it = |other: &Policy<'_>| {
            let selector = &other.value["spec"]["nodeSelector"];
            let is_for_all =
                fields_of(selector).all(|it| fields_of(it.1).count() + items_of(it.1).count() == 0);
            let mut rules = items_of(&other.value["spec"]["ingress"]);
            other.document.directory() == policy.document.directory()
                && (is_for_all || *selector == spec["nodeSelector"])
                && rules.any(|it| admits_nodes(it, &members, raft))
        };
        let restricts =
            spec["ingress"].get(0).is_some() && spec["enableDefaultDeny"]["ingress"] != false;
        if restricts && !of_nodes.iter().any(opens_it) {
            let name = &found.fullname;
            let rule = format!(
                "# Raft of {name}.\n- fromEntities:\n    - remote-node\n  toPorts:\n    - ports:\n        - port: \"{raft}\"\n          \
                 protocol: TCP\n"
            );
            part.edits.push(policy.add(&DIRECTIONS[0], &rule)?);
        }
    }
    Ok(part)
}

/// True if a rule of Cilium lets other nodes reach a port. Without `toPorts` it is for all ports.
fn admits_nodes(rule: &Value, members: &Members, port: u16) -> bool {
    let mut entities = texts_of(&rule["fromEntities"]);
    let names_nodes = entities.any(|it| ["all", "cluster", "remote-node"].contains(&it));
    if rule["toPorts"].get(0).is_none() {
        return names_nodes;
    }
    let mut ports = items_of(&rule["toPorts"]).flat_map(|it| items_of(&it["ports"]));
    (names_nodes || rule["fromEntities"].is_null()) && ports.any(|it| members.has_port(it, port))
}

/// Finds the firewalls that block by default.
fn find(checkout: &Checkout) -> Vec<Firewall<'_>> {
    let mut found: Vec<Firewall<'_>> = Vec::new();
    let top = |file: &Path| file.iter().next().map(ToOwned::to_owned);
    let blocking = checkout
        .objects(DEFAULT)
        .filter(|it| it.value["ingress"] == "block");
    let blocked: Vec<_> = blocking.map(|it| top(&it.file)).collect();
    let is_blocked = |it: &&Document| blocked.contains(&top(&it.file));
    for document in checkout.objects(RULE).filter(is_blocked) {
        // Files of one directory are for the same nodes, unless they have the same rules.
        let name = &document.value["name"];
        let same = found.iter_mut().find(|it| {
            let file = &it.document.file;
            let is_beside = file.parent() == document.file.parent();
            *file == document.file || is_beside && !it.rules.iter().any(|it| it["name"] == *name)
        });
        match same {
            Some(it) => it.rules.push(document.value.clone()),
            None => found.push(Firewall {
                document,
                list: None,
                rules: vec![document.value.clone()],
            }),
        }
    }
    for document in &checkout.documents {
        let text = &document.text;
        if text.contains(DEFAULT) || text.contains("ingressFirewall") {
            walk(&document.value, &mut Vec::new(), &mut |path, value| {
                found.extend(read_list(document, path, value));
            });
        }
    }
    found
}

/// Reads a list of patches with rules, or `ingressFirewall` of `talhelper`.
fn read_list<'a>(document: &'a Document, path: &[Key<'a>], value: &Value) -> Option<Firewall<'a>> {
    let patches = texts_of(value).flat_map(|it| split(&document.file, it));
    let rules = patches.filter(|it| it.kind() == RULE).map(|it| it.value);
    let (mut list, mut rules) = (path.to_vec(), rules.collect::<Vec<_>>());
    if path.last() == Some(&Key::from("ingressFirewall")) && value["defaultAction"] == "block" {
        list.push(Key::from("rules"));
        rules.extend(items_of(&value["rules"]).cloned());
    }
    (!rules.is_empty()).then_some(Firewall {
        document,
        list: Some(list),
        rules,
    })
}

/// Writes a rule for a port, with the subnets of another one.
fn format_rule(name: &str, port: u16, ingress: &Value) -> String {
    let mut text = format!(
        "name: {name}-raft\nportSelector:\n  ports:\n    - {port}\n  protocol: tcp\ningress:\n"
    );
    for subnet in items_of(ingress) {
        let mut mark = "  - ";
        for key in ["subnet", "except"] {
            if let Some(value) = subnet[key].as_str() {
                text.extend([mark, key, ": ", value, "\n"]);
                mark = "    ";
            }
        }
    }
    text
}

/// True if a rule is for this port. Ports are numbers, or ranges such as `8000-9000`.
fn opens(rule: &Value, port: u16) -> bool {
    items_of(&rule["portSelector"]["ports"]).any(|it| {
        let text = it.to_string();
        let text = text.trim_matches('"');
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let number = |it: &str| it.trim().parse::<u16>().ok();
        let range = number(first).zip(number(last));
        range.is_some_and(|(first, last)| (first..=last).contains(&port))
    })
}

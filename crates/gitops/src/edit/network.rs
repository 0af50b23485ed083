//! Network policies between the members.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::find::document::{Document, Edit};
use crate::find::values::Values;
use crate::text::shell::matches;
use crate::text::value::{filled_text, list_paths, str_of};
use crate::text::yaml::{Key, get, indent};
use crate::{Part, Result};
use baoctl_platform::chart::policy::{
    CILIUM, CLUSTERWIDE, DIRECTIONS, Direction, Effect, Members, PLAIN,
};

/// Words of an egress rule that may lead to the Kubernetes API.
const API_SERVER: &str = r#"kube-apiserver|443|ipBlock|toCIDR|"(?:all|cluster|kubernetes)""#;

/// The beginning of the comment on a rule that baoctl has added.
const OWN_RULE: &str = "# Between the members of";

/// The annotations by which a policy of the members outlasts the deployment of an older commit.
const KEPT: &str = "  annotations:\n    kustomize.toolkit.fluxcd.io/prune: disabled\n    argocd.argoproj.io/sync-options: Prune=false\n";

/// A policy, or one of those that an object has in `specs`.
pub struct Policy<'a> {
    pub document: &'a Document,
    /// The path of its specification.
    path: Vec<Key<'static>>,
    /// The object with this specification alone.
    pub value: Value,
}

impl<'a> Policy<'a> {
    /// Returns the policies of an object.
    pub fn all(document: &'a Document) -> impl Iterator<Item = Self> {
        let specs = list_paths(&document.value, &["specs".into()]).into_iter();
        let paths = specs.chain([vec![Key::from("spec")]]);
        paths.filter_map(move |path| {
            let spec = get(&document.value, &path);
            let value = json!({"kind": document.kind(), "spec": spec});
            spec.is_object().then_some(Self {
                document,
                path,
                value,
            })
        })
    }

    /// Returns the labels by which it selects pods; `None` if it selects all, or by expressions.
    fn labels(&self) -> Option<&serde_json::Map<String, Value>> {
        let selector = &self.value["spec"][selector_of(self.document.kind())];
        let labels = selector["matchLabels"].as_object();
        labels.filter(|it| !it.is_empty() && selector["matchExpressions"].is_null())
    }

    fn place(&self) -> String {
        self.document.place_of(&self.path)
    }

    /// True if this is another document about the same object.
    fn is_patch_of(&self, other: &Self) -> bool {
        let (own, other) = (self.document, other.document);
        !std::ptr::eq(own, other) && (own.kind(), own.name()) == (other.kind(), other.name())
    }

    /// Adds a rule to those of a direction.
    pub fn add(&self, direction: &Direction, rule: &str) -> Result<Edit> {
        let (document, field) = (self.document, direction.field);
        let path = [&self.path[..], &[Key::from(field)]].concat();
        match self.value["spec"][field].as_array() {
            Some(rules) if !rules.is_empty() => document.append(&path, rule),
            Some(_) => Ok(document.edit(document.yaml()?.fill_list(&path, rule))),
            None => document.append(&self.path, &format!("{field}:\n{}", indent(rule, 2))),
        }
    }

    /// Returns the labels of the members, as the policy names them.
    fn format_labels(&self, found: &Values<'_>, column: usize) -> String {
        let Some(labels) = self.labels() else {
            let name = found.label();
            let lines = format!("app.kubernetes.io/name: {name}\ncomponent: server\n");
            return indent(&lines, column);
        };
        let line = |(name, value)| format!("{name}: {}\n", str_of(value));
        indent(&labels.iter().map(line).collect::<String>(), column)
    }

    /// Writes the rule between the members, for this kind of policy.
    fn format_rule(&self, direction: &Direction, found: &Values<'_>) -> String {
        let (name, peers, [api, raft]) = (&found.fullname, direction.peers, ports_of(found));
        let comment = format!("{OWN_RULE} {name}: {raft} for Raft, {api} to join.");
        if self.document.kind() != PLAIN {
            return format!(
                "{comment}\n- {peers}Endpoints:\n    - matchLabels:\n{}  toPorts:\n    - ports:\n        - port: \"{api}\"\n          protocol: \
                 TCP\n        - port: \"{raft}\"\n          protocol: TCP\n",
                self.format_labels(found, 8)
            );
        }
        format!(
            "{comment}\n- {peers}:\n    - podSelector:\n        matchLabels:\n{}  ports:\n    - port: {api}\n      protocol: TCP\n    - port: \
             {raft}\n      protocol: TCP\n",
            self.format_labels(found, 10)
        )
    }

    /// Writes a policy of the members beside this one, which is for all pods of the namespace.
    fn format_beside(&self, direction: &Direction, found: &Values<'_>) -> String {
        let (name, namespace, field) = (&found.fullname, &found.release.namespace, direction.field);
        let api = self.document.api_version();
        let kind = match self.document.kind() {
            CLUSTERWIDE => CILIUM,
            kind => kind,
        };
        let selector = selector_of(kind);
        let types = if kind == CILIUM {
            String::new()
        } else {
            format!("  policyTypes: [{}]\n", direction.kind)
        };
        format!(
            "---\napiVersion: {api}\nkind: {kind}\nmetadata:\n  name: {name}-members-{field}\n  namespace: {namespace}\n{KEPT}spec:\n  {selector}:\n    \
             matchLabels:\n{}{types}  {field}:\n{}",
            self.format_labels(found, 6),
            indent(&self.format_rule(direction, found), 4)
        )
    }
}

/// Returns the ports of the API and of Raft.
const fn ports_of(found: &Values<'_>) -> [u16; 2] {
    [found.config.port, found.config.port + 1]
}

fn selector_of(kind: &str) -> &'static str {
    if kind == PLAIN {
        "podSelector"
    } else {
        "endpointSelector"
    }
}

/// Allows the members to reach each other on both ports, in each direction that a policy restricts.
///
/// Where none does, a first rule would forbid everything else.
pub fn open_policies(found: &Values<'_>) -> Result<Part> {
    let (checkout, release) = (found.checkout, found.release);
    let ports @ [api, raft] = ports_of(found);
    let title = format!("allow the members to reach each other on ports {api} and {raft}");
    let mut part = Part::new(title, Vec::new());
    let account = &found.server()["serviceAccount"];
    let unnamed = if account["create"] == false {
        "default"
    } else {
        &found.fullname
    };
    let members = Members {
        service_account: Some(filled_text(&account["name"]).unwrap_or(unnamed).to_owned()),
        ..members_of(found)
    };
    let is_near = |it: &&Document| match it.kind() {
        CLUSTERWIDE => true,
        CILIUM | PLAIN => found.is_near(it),
        _ => false,
    };
    let documents = checkout.documents.iter().filter(is_near);
    let all: Vec<Policy<'_>> = documents.flat_map(Policy::all).collect();
    for direction in &DIRECTIONS {
        let judge = |it: &&Policy<'_>| ports.map(|port| members.judge(&it.value, direction, port));
        // A policy allows something only where it is applied. Other tools may apply one that restricts.
        let closing = all.iter().filter(|it| judge(it).contains(&Effect::Closes));
        let homes = closing
            .map(|it| &it.document.file)
            .chain([&found.installer.file, &found.location.document.file]);
        let homes: Vec<_> = homes.map(|it| it.parent()).collect();
        let is_applied = |it: &Policy<'_>| match &found.applied {
            Some(files) => files.contains(&it.document.file),
            None => {
                judge(&it) != [Effect::Allows; 2]
                    || homes.contains(&it.document.file.parent())
                    || it.document.text.contains(OWN_RULE)
            }
        };
        let has_effect = |it: &&Policy<'_>| judge(it) != [Effect::None; 2];
        let has_own = all.iter().filter(has_effect).any(is_applied);
        let counts =
            |it: &&Policy<'_>| is_applied(it) || !has_own && !judge(it).contains(&Effect::Allows);
        let policies: Vec<&Policy<'_>> = all.iter().filter(counts).collect();
        let strongest = [0, 1].map(|port| policies.iter().map(|it| judge(it)[port]).max());
        if strongest.contains(&Some(Effect::Denies)) {
            let advice = "denies the members a port: remove that rule, no other can allow it";
            let denies = |it: &&Policy<'_>| judge(it).contains(&Effect::Denies);
            for policy in policies.into_iter().filter(denies) {
                part.notes.push(format!("{} {advice}", policy.place()));
            }
            continue;
        }
        if !strongest.contains(&Some(Effect::Closes)) {
            continue;
        }
        let restricting = policies.iter().copied().filter(has_effect);
        let (of_namespace, others): (Vec<&Policy<'_>>, Vec<&Policy<'_>>) =
            restricting.partition(|it| it.document.kind() != CLUSTERWIDE);
        if direction.field == "egress" {
            part.notes
                .extend(note_on_api_server(&[&of_namespace[..], &others].concat()));
        }
        // A policy for the members alone gets the rule; one for all pods gets a policy beside it.
        // So does one with a patch, which replaces its list of rules.
        let takes_rule = |it: &&&Policy<'_>| {
            it.labels().is_some() && !policies.iter().any(|other| other.is_patch_of(it))
        };
        if let Some(policy) = of_namespace.iter().find(takes_rule) {
            let rule = policy.format_rule(direction, found);
            part.edits.push(policy.add(direction, &rule)?);
            continue;
        }
        let beside = of_namespace.first().map(|it| (*it, it.document));
        let maker = || checkout.documents.iter().find(|it| it.installs(release));
        let beside = beside.or_else(|| Some((*others.first()?, maker()?)));
        if let Some((policy, document)) = beside {
            let text = policy.format_beside(direction, found);
            part.edits.push(checkout.append(&document.file, &text));
            continue;
        }
        part.notes.extend(others.iter().map(|it| {
            let place = it.place();
            format!("{place} restricts the members: allow ports {api} and {raft} between them")
        }));
    }
    if let Some(place) = found.find_own_rules() {
        part.notes.push(format!(
            "{place} has server.networkPolicy: allow ports {api} and {raft} between the members"
        ));
    }
    Ok(part)
}

/// Returns a note if none of the policies that restrict egress may lead to the Kubernetes API.
fn note_on_api_server(policies: &[&Policy<'_>]) -> Option<String> {
    let may_allow = |it: &&Policy<'_>| matches(API_SERVER, &it.value["spec"]["egress"].to_string());
    let first = policies
        .first()
        .filter(|_| !policies.iter().any(may_allow))?;
    Some(format!(
        "{} restricts egress: let the members reach the Kubernetes API. Otherwise the leader cannot label its pod, and \
         its Service has no endpoint",
        first.place()
    ))
}

/// Returns the members as policies see them, with the labels and port names of the chart.
pub fn members_of(found: &Values<'_>) -> Members {
    let release = found.release;
    let [api, raft] = ports_of(found);
    let own = |all: &[(&str, &str)]| {
        let own = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        all.iter().map(own).collect::<BTreeMap<_, _>>()
    };
    let mut namespace_labels = own(&[("kubernetes.io/metadata.name", &release.namespace)]);
    let namespace = found.checkout.named("Namespace", &release.namespace).next();
    let labels = namespace.and_then(|it| it.value["metadata"]["labels"].as_object());
    for (name, value) in labels.into_iter().flatten() {
        namespace_labels.insert(name.clone(), value.as_str().unwrap_or_default().to_owned());
    }
    Members {
        labels: own(&[
            ("app.kubernetes.io/name", found.label()),
            ("app.kubernetes.io/instance", &release.name),
            ("component", "server"),
        ]),
        namespace: release.namespace.clone(),
        namespace_labels,
        service_account: None,
        ports: [("http", api), ("https", api), ("https-internal", raft)]
            .map(|(name, port)| (name.to_owned(), port))
            .into(),
    }
}

//! The number of replicas in the variables of a cluster, and the policy that exempts single ones.

use itertools::Itertools;
use serde_json::Value;

use super::outdated;
use crate::find::checkout::Checkout;
use crate::find::document::Document;
use crate::find::values::Values;
use crate::text::dollar;
use crate::text::value::{items_of, list_paths, to_text, walk};
use crate::text::yaml::{Change, Key, Node, get, keys};
use crate::{Error, Part, Release, Result};

/// The API groups of Kyverno's policies.
const KYVERNO: &str = "kyverno.io/";
/// Operators of Kyverno and Kubernetes that negate their list.
const NEGATIONS: [&str; 3] = ["NotIn", "AnyNotIn", "AllNotIn"];

/// Sets the variable that the values take the number of replicas from.
pub fn set_variable(found: &Values<'_>) -> Result<Part> {
    let checkout = found.checkout;
    let written = dollar::find(found.replicas_variable().unwrap_or_default());
    let Some(name) = written.first().map(|it| it.name) else {
        return Ok(Part::default());
    };
    let number = found.release.replicas;
    let title = format!("set {name} to {number}");
    let mut places: Vec<(&Document, Vec<Key<'_>>)> = Vec::new();
    let is_own =
        |it: &&Document| checkout.clusters.own.is_none() || checkout.clusters.is_own(&it.file);
    for document in checkout.documents.iter().filter(is_own) {
        for mut path in ["data", "spec.postBuild.substitute"].map(keys) {
            if get(&document.value, &path).get(name).is_some() {
                path.push(name.into());
                places.push((document, path));
            }
        }
    }
    if places.is_empty() {
        // Its default is used so far.
        let maps = checkout.objects("ConfigMap").filter(is_own);
        let maps = maps.filter(|it| is_substituted(checkout, it.name()));
        let Ok(map) = maps.exactly_one() else {
            let note = format!(
                "set the variable {name} to {number} for this cluster: baoctl does not find where Flux takes it from"
            );
            return Ok(Part::default().with_notes(vec![note]));
        };
        let line = format!("{name}: \"{number}\"");
        return Ok(Part::new(title, vec![map.append(&["data".into()], &line)?]));
    }
    let [(document, path)] = &places[..] else {
        return Err(Error::Refused(format!(
            "the variable {name} is set in several places: {}. Name the directory of the release's \
             cluster with --cluster-dir",
            places.iter().map(|it| it.0.place_of(&it.1)).join(", ")
        )));
    };
    let now = to_text(get(&document.value, path));
    if now.trim().parse().unwrap_or(0) >= number {
        return Ok(Part::default());
    }
    let changes = document.merge(path, &Node::Plain(number.to_string()))?;
    let mut notes = outdated::name_beside_values(document, &changes);
    if checkout.clusters.own.is_none() && has_several_clusters(checkout) {
        notes.push(format!(
            "{} may set {name} for another cluster: name the directory of this one with --cluster-dir",
            document.place_of(path)
        ));
    }
    Ok(Part::new(title, document.edit_all(changes)).with_notes(notes))
}

/// True if a `ConfigMap` with variables of Flux exists more than once.
fn has_several_clusters(checkout: &Checkout) -> bool {
    let names = checkout.objects("ConfigMap").map(Document::name);
    names.duplicates().any(|it| is_substituted(checkout, it))
}

/// True if Flux takes variables from a `ConfigMap` of this name.
fn is_substituted(checkout: &Checkout, name: &str) -> bool {
    let specs = checkout.documents.iter().map(|it| &it.value["spec"]);
    let mut sources = specs.flat_map(|it| items_of(&it["postBuild"]["substituteFrom"]));
    sources.any(|it| it["kind"] == "ConfigMap" && it["name"] == name)
}

/// Removes the namespace from the exemptions of policies that demand replicas.
pub fn end_exemption(checkout: &Checkout, release: &Release) -> Result<Part> {
    let namespace = &release.namespace;
    let title = format!("apply the policy on replicas to namespace {namespace} too");
    let mut part = Part::new(title, Vec::new());
    for document in &checkout.documents {
        if !document.api_version().contains(KYVERNO) || !document.text.contains(&**namespace) {
            continue;
        }
        let mut rules = list_paths(&document.value, &["spec", "rules"].map(Key::from));
        if rules.is_empty() {
            rules.push(vec![Key::from("spec")]);
        }
        rules.retain(|it| demands_replicas(get(&document.value, it)));
        let (mut removed, is_about) = (Vec::new(), !rules.is_empty());
        for mut path in rules {
            let rule = get(&document.value, &path);
            let mut exempted = Vec::new();
            walk(rule, &mut path, &mut |path, item| {
                if item == namespace && is_exemption(&document.value, path) {
                    exempted.push(path.to_vec());
                }
            });
            for path in exempted {
                let path = without_empty_parents(&document.value, &path);
                removed.extend(document.yaml()?.remove(path));
            }
        }
        if !removed.is_empty() {
            let notes = outdated::name_exemptions(document, &document.yaml()?, namespace, &removed);
            part.notes.extend(notes);
            let effect = format!("would refuse a single replica in namespace {namespace}");
            part.for_others.push((document.file.clone(), effect));
        } else if is_about && names_in_rules(&document.value, namespace) {
            let place = document.place(0);
            part.notes.push(format!(
                "{place} may exempt {namespace} from the least number of replicas: end that"
            ));
        }
        let outer = removed.iter().filter(|it| !is_inside_other(it, &removed));
        part.edits.extend(outer.map(|it| document.edit(it.clone())));
    }
    Ok(part)
}

/// True if a policy has this name elsewhere than in its comments and messages.
fn names_in_rules(policy: &Value, name: &str) -> bool {
    let mut spec = policy["spec"].clone();
    remove_texts(&mut spec);
    spec.to_string().contains(name)
}

/// True for a removal within the lines of another one.
fn is_inside_other(removal: &Change, all: &[Change]) -> bool {
    let inner = &removal.range;
    let mut others = all.iter().map(|it| &it.range).filter(|it| *it != inner);
    others.any(|it| it.start <= inner.start && inner.end <= it.end)
}

/// True if a rule demands a least number of replicas. A greatest one is another matter.
fn demands_replicas(rule: &Value) -> bool {
    let mut rule = rule.clone();
    remove_texts(&mut rule);
    let text = rule.to_string();
    let is_greatest = text.contains(r#""replicas":"<"#) || text.contains("GreaterThan");
    text.contains("replicas") && !is_greatest
}

/// Removes what only people read.
fn remove_texts(value: &mut Value) {
    if let Value::Object(fields) = value {
        let texts = ["message", "messageExpression", "name", "exclude"];
        fields.retain(|name, _| !texts.contains(&name.as_str()));
        fields.values_mut().for_each(remove_texts);
    } else if let Value::Array(items) = value {
        items.iter_mut().for_each(remove_texts);
    }
}

/// Returns the path of the largest member that exempts nothing else.
///
/// An empty list would exempt every namespace.
fn without_empty_parents<'p, 'k>(value: &Value, path: &'p [Key<'k>]) -> &'p [Key<'k>] {
    let mut end = path.len();
    loop {
        let parent = &path[..end - 1];
        if get(value, parent).as_array().is_none_or(|it| it.len() > 1) {
            return &path[..end];
        }
        // The next list item above, or else all of `exclude`.
        let above = parent.iter().rposition(|it| matches!(it, Key::Index(_)));
        let exclude = path.iter().position(|it| *it == Key::from("exclude"));
        match (above, exclude) {
            (Some(above), Some(exclude)) if above > exclude => end = above + 1,
            (_, Some(exclude)) => return &path[..=exclude],
            (Some(above), None) => return &path[..=above],
            (None, None) => return &path[..end],
        }
    }
}

/// True for an item of a list of namespaces below `exclude`, or in an expression that negates it.
fn is_exemption(policy: &Value, path: &[Key<'_>]) -> bool {
    let [parent @ .., Key::Key(list), Key::Index(_)] = path else {
        return false;
    };
    let operator = get(policy, parent)["operator"].as_str().unwrap_or_default();
    matches!(&**list, "namespaces" | "values" | "value")
        && (NEGATIONS.contains(&operator) || path.contains(&Key::from("exclude")))
}

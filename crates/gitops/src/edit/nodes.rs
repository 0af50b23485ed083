//! Names a cluster that the repository makes with fewer nodes than the members need.

use std::path::Path;

use serde_json::Value;

use super::obstacles::are_apart;
use crate::Part;
use crate::find::checkout::Checkout;
use crate::find::document::Document;
use crate::find::values::Values;
use crate::text::shell::{find_match, matches};
use crate::text::value::{items_of, str_of};
use baoctl_platform::chart::usage::strip_to_code;

/// A command that makes a cluster on one machine, for `git grep` too.
const CREATES: &str = "k3d cluster create|kind create cluster|minikube start";

/// Returns a note on each such cluster, unless another one has enough nodes.
///
/// It is no hazard: the repository does not show that the release runs there.
pub fn name_small_clusters(found: &Values<'_>) -> Part {
    let (checkout, members) = (found.checkout, found.release.replicas);
    let declared = checkout
        .documents
        .iter()
        .filter_map(|it| Some((it.file.clone(), count_declared(it)?)));
    let scripts = checkout.files_matching(CREATES).into_iter();
    let scripted = scripts.filter_map(|file| count_scripted(checkout, &file).map(|it| (file, it)));
    let mut clusters: Vec<_> = declared.chain(scripted).collect();
    if !are_apart(found) || clusters.iter().any(|it| it.1 >= u64::from(members)) {
        clusters.clear();
    }
    let notes = clusters.iter().map(|(file, nodes)| format!(
        "{} makes a cluster with {} for pods, but the {members} members must be on different nodes. If the release runs \
         there, add nodes, or keep one member with --voters 1",
        file.display(),
        baoctl_core::model::counted(usize::try_from(*nodes).unwrap_or_default(), "node")
    ));
    Part::default().with_notes(notes.collect())
}

/// Counts the nodes that take pods, in a configuration of k3d, kind, k0sctl or talhelper.
fn count_declared(document: &Document) -> Option<u64> {
    let value = &document.value;
    let count = |list: &Value, is_it: fn(&Value) -> bool| {
        items_of(list).filter(|it| is_it(it)).count() as u64
    };
    let number = |key: &str, default| {
        if value[key].is_null() {
            Some(default)
        } else {
            value[key].as_u64()
        }
    };
    match (document.api_version().split('/').next()?, document.kind()) {
        ("k3d.io", "Simple") => Some(number("servers", 1)?.saturating_add(number("agents", 0)?)),
        // Only a single node runs pods beside the control plane.
        ("kind.x-k8s.io", "Cluster") => {
            Some(count(&value["nodes"], |it| it["role"] == "worker").max(1))
        }
        ("k0sctl.k0sproject.io", "Cluster") => Some(count(&value["spec"]["hosts"], |it| {
            str_of(&it["role"]) != "controller"
        })),
        ("", "") if document.file.ends_with("talconfig.yaml") => {
            // One entry may stand for several machines.
            let is_single = |it: &Value| !str_of(&it["ipAddress"]).contains(',');
            let nodes = value["nodes"]
                .as_array()
                .filter(|it| it.iter().all(is_single));
            nodes.map(|it| it.len() as u64)
        }
        _ => None,
    }
}

/// Counts the nodes of the command in a script; `None` if a file or a variable decides about them.
fn count_scripted(checkout: &Checkout, file: &Path) -> Option<u64> {
    // Documentation and pipelines make clusters for tests.
    let is_script = matches(
        r"\.(?:ba)?sh$|(?i:makefile|justfile|taskfile)",
        &file.to_string_lossy(),
    );
    let code = strip_to_code(&checkout.read(file).filter(|_| is_script)?);
    let command = find_match(&format!("(?:{CREATES}).*"), &code)?;
    (!matches(r"--config| -c |\$[@*]|\[@\]|(?i:args|flags|opts)", command)).then_some(())?;
    let number =
        |flags: &str, default: u64| match find_match(&format!(r" (?:{flags})[= ]\S+"), command) {
            Some(flag) => flag.rsplit([' ', '=']).next()?.parse().ok(),
            None => Some(default),
        };
    match command.split(' ').next()? {
        "k3d" => Some(number("--servers|-s", 1)?.saturating_add(number("--agents|-a", 0)?)),
        "minikube" if command.contains("--ha") => None,
        "minikube" => number("--nodes|-n", 1),
        _ => Some(1),
    }
}

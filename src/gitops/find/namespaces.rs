//! The namespaces of objects, as kustomizations and Flux set them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::document::{Document, normalize};
use crate::gitops::text::value::texts_of;

/// Finds the namespace of each object: its own, or that of a kustomization which includes it. The
/// nearest one above it counts first.
pub fn add_namespaces(documents: &mut [Document]) {
    let of_kustomize = |it: &&Document| {
        it.kind() == "Kustomization" && it.api_version().starts_with("kustomize.config.k8s.io")
            || it.file.file_stem().is_some_and(|it| it == "kustomization")
    };
    let mut resources: BTreeMap<PathBuf, Vec<PathBuf>> = BTreeMap::new();
    let mut named: BTreeMap<PathBuf, String> = BTreeMap::new();
    for it in documents.iter().filter(of_kustomize) {
        let directory = it.directory();
        let own = texts_of(&it.value["resources"]).map(|it| normalize(&directory.join(it)));
        resources.insert(directory.to_owned(), own.collect());
        if let Some(namespace) = it.value["namespace"].as_str() {
            named.insert(directory.to_owned(), namespace.to_owned());
        }
    }
    let of_flux = documents.iter().filter_map(|it| {
        let namespace = it.value["spec"]["targetNamespace"].as_str()?;
        let path = it.value["spec"]["path"].as_str()?.trim_start_matches("./");
        (it.kind() == "Kustomization").then(|| (normalize(Path::new(path)), namespace.to_owned()))
    });
    let mut open: Vec<(PathBuf, String)> = of_flux.collect();
    open.extend(named.clone());
    while let Some((path, namespace)) = open.pop() {
        for resource in resources.get(&path).into_iter().flatten() {
            if !named.contains_key(resource) {
                open.push((resource.clone(), namespace.clone()));
            }
        }
        named.entry(path).or_insert(namespace);
    }
    for document in documents {
        let mut above = document.file.ancestors();
        let own = document.namespace.take();
        document.namespace = own.or_else(|| above.find_map(|it| named.get(it)).cloned());
    }
}

//! The files that Flux, Argo CD and kustomize apply, starting at a directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::checkout::{Checkout, files_generated_by};
use super::document::{Document, normalize};
use super::location::list_sources;
use crate::gitops::text::value::items_of;
use crate::gitops::text::yaml::get;

/// Fields of a kustomization that name files or directories, alone or in `path`.
const LISTS: [&str; 6] = [
    "resources",
    "bases",
    "components",
    "patches",
    "patchesStrategicMerge",
    "patchesJson6902",
];

/// Returns the files that are applied with a directory, also by the Kustomizations and Applications
/// among them.
pub fn find_applied(checkout: &Checkout, start: &Path) -> BTreeSet<PathBuf> {
    let (mut seen, mut files) = (BTreeSet::new(), BTreeSet::new());
    let mut pending = vec![start.to_owned()];
    while let Some(path) = pending.pop() {
        if !seen.insert(path.clone()) {
            continue;
        }
        let own = |directory: &Path| {
            let read = |name| checkout.document(&directory.join(name));
            read("kustomization.yaml").or_else(|| read("kustomization.yml"))
        };
        if let Some(kustomization) = own(&path) {
            let lists = LISTS.iter().map(|it| &kustomization.value[it]);
            let items = lists.flat_map(items_of);
            let paths = items.filter_map(|it| it.as_str().or(it["path"].as_str()));
            pending.extend(paths.map(|it| normalize(&path.join(it))));
            files.extend(files_generated_by(kustomization).map(|it| it.file));
            files.insert(kustomization.file.clone());
            continue;
        }
        for document in checkout.documents_in(&path) {
            let above = document.file.ancestors().skip(1);
            let between = above.take_while(|it| it.starts_with(&path));
            if let Some(directory) = between.filter(|it| own(it).is_some()).last() {
                pending.push(directory.to_owned());
            } else {
                files.insert(document.file.clone());
                pending.extend(find_directories(checkout, document));
            }
        }
    }
    files
}

/// Returns the directories of this repository that a Kustomization of Flux or an Application applies.
pub fn find_directories(checkout: &Checkout, document: &Document) -> Vec<PathBuf> {
    let find = |path: &str| {
        let path = normalize(Path::new(path.trim_start_matches('/')));
        // The top may be that of any repository. Flux may see a part of this one alone.
        let above = document.file.ancestors().skip(1).map(|it| it.join(&path));
        let found = above.filter(|it| checkout.documents_in(it).next().is_some());
        found.last().filter(|_| path != Path::new(""))
    };
    let path_of = |source: &Vec<_>| find(get(&document.value, source)["path"].as_str()?);
    let rendered = checkout.rendered_paths.get(document.name());
    match (document.kind(), rendered) {
        ("Kustomization", Some(path)) => Vec::from_iter(find(path)),
        ("Kustomization", None) => {
            Vec::from_iter(document.value["spec"]["path"].as_str().and_then(find))
        }
        ("Application", _) => list_sources(document).iter().filter_map(path_of).collect(),
        _ => Vec::new(),
    }
}

//! The files that Flux, Argo CD and kustomize apply, starting at a directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::checkout::Checkout;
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
            let items = LISTS
                .iter()
                .flat_map(|it| items_of(&kustomization.value[it]));
            let paths = items.filter_map(|it| it.as_str().or(it["path"].as_str()));
            pending.extend(paths.map(|it| normalize(&path.join(it))));
            let generated = checkout
                .generated_files()
                .filter(|it| std::ptr::eq(it.by, kustomization));
            files.extend(generated.map(|it| it.file));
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
    let sources = match document.kind() {
        "Kustomization" => vec![vec!["spec".into()]],
        "Application" => list_sources(document),
        _ => Vec::new(),
    };
    let find = |path: &str| {
        let path = normalize(Path::new(path.trim_start_matches('/')));
        // The top may be that of any repository. Flux may see a part of this one alone.
        let above = document.file.ancestors().skip(1).map(|it| it.join(&path));
        let found = above.filter(|it| checkout.documents_in(it).next().is_some());
        found.last().filter(|_| path != Path::new(""))
    };
    if document.kind() == "Kustomization"
        && let Some(path) = checkout.rendered_paths.get(document.name())
    {
        return Vec::from_iter(find(path));
    }
    sources
        .iter()
        .filter_map(|it| find(get(&document.value, it)["path"].as_str()?))
        .collect()
}

//! A release that the repository declares, but does not apply.

use std::collections::BTreeSet;
use std::path::Path;

use super::applied::{find_applied, find_directories, is_kustomization};
use super::checkout::Checkout;
use super::document::{Document, normalize};
use super::readers::Readers;
use super::values::Values;
use crate::text::shell::compile;

/// An entry of a list that is commented out.
const COMMENTED: &str = r#"(?m)^ *#[# ]*- *["']?([^\s"'#]+)"#;

/// Says why the merge may not reach the release. `is_rendered` if a Kustomization of Flux makes it.
pub fn doubt_installer(
    found: &Values<'_>,
    readers: &Readers<'_>,
    checkout: &Checkout,
    is_rendered: bool,
) -> Option<String> {
    let (file, graph) = (&found.installer.file, Graph { readers, checkout });
    let is_installer = |it: &&Document| ["HelmRelease", "Application"].contains(&it.kind());
    let kind = checkout.documents_of(file).find(is_installer)?.kind();
    if found.applied.iter().any(|it| it.contains(file)) {
        return None;
    }
    let release = format!("the {kind} in {}", file.display());
    // Without such others, a person or another repository applies them all.
    let is_example = |it: &Document| match kind {
        "HelmRelease" => !find_directories(checkout, it).is_empty(),
        _ => it.kind() == kind && !graph.list_objects(&it.file).is_empty(),
    };
    let unapplied = if let Some(it) = graph.find_break(file, &mut Vec::new()) {
        format!("{}, which leads to {release}", it.place(0))
    } else {
        // Rendering follows paths that the files alone do not show.
        let is_left_out = !is_rendered
            && graph.list_objects(file).is_empty()
            && checkout.documents.iter().any(is_example);
        is_left_out.then_some(release)?
    };
    let way = match found.checkout.clusters.own {
        Some(_) => "",
        None => ". If each cluster has its own directory, name yours with --cluster-dir",
    };
    Some(format!(
        "baoctl found no Flux Kustomization or Application that applies {unapplied}, so the merge may not reach the \
         release. Find out what installs it. If that has other values, change those{way}"
    ))
}

/// What applies what, in the whole repository.
struct Graph<'a> {
    readers: &'a Readers<'a>,
    checkout: &'a Checkout,
}

impl<'a> Graph<'a> {
    /// Lists the objects of Flux and Argo CD that apply a file, also through kustomizations.
    fn list_objects(&self, file: &Path) -> Vec<&'a Document> {
        let (mut pending, mut seen) = (vec![file], BTreeSet::new());
        let mut objects = Vec::new();
        while let Some(file) = pending.pop() {
            let appliers = self.readers.appliers.get(file).into_iter().flatten();
            for &it in appliers {
                if !is_kustomization(it) {
                    objects.push(it);
                } else if seen.insert(&it.file) {
                    pending.push(&it.file);
                }
            }
        }
        objects
    }

    /// Returns an object that is set aside, if each way to a file begins at one. `below` has the files on the way.
    fn find_break(&self, file: &Path, below: &mut Vec<&'a Path>) -> Option<&'a Document> {
        let mut first = None;
        for object in self.list_objects(file) {
            // Flux and Argo CD often apply their own objects.
            if below.contains(&object.file.as_path()) {
                return None;
            }
            below.push(&object.file);
            let found = if self.list_objects(&object.file).is_empty() {
                self.is_set_aside(object).then_some(object)
            } else {
                self.find_break(&object.file, below)
            };
            below.pop();
            first = first.or(Some(found?));
        }
        first
    }

    /// Tells an object that was switched off from the first one, which a person applies.
    ///
    /// It is commented out, or lies in the directory of an object that it does not lead to.
    fn is_set_aside(&self, object: &Document) -> bool {
        let checkout = self.checkout;
        let own = find_directories(checkout, object);
        let led_to: BTreeSet<_> = own
            .iter()
            .flat_map(|it| find_applied(checkout, it))
            .collect();
        let others = checkout.documents.iter();
        others
            .filter(|it| it.file != object.file && !led_to.contains(&it.file))
            .any(|other| {
                let directories = find_directories(checkout, other);
                directories.iter().any(|it| object.file.starts_with(it))
                    || self.comments_out(other, &object.file)
            })
    }

    /// True for a kustomization with an entry that would lead to a file, were it no comment.
    fn comments_out(&self, by: &Document, file: &Path) -> bool {
        let Some(pattern) = compile(COMMENTED).filter(|_| is_kustomization(by)) else {
            return false;
        };
        pattern.captures_iter(&by.text).any(|entry| {
            let path = normalize(&by.directory().join(&entry[1]));
            find_applied(self.checkout, &path).contains(file)
        })
    }
}

//! The namespaces of objects, as kustomizations, Flux and Argo CD set them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::applied::{Appliers, find_only_source, is_kustomization, map_appliers};
use super::checkout::Checkout;
use super::document::Document;
use crate::text::value::filled_text;

/// The namespace on each way by which a file is applied; `None` for a way that sets none.
type Ways<'a> = BTreeSet<Option<&'a str>>;

/// Finds the namespace of each document, and then of each encrypted one.
///
/// A namespace that kustomize is given replaces those below it, also an object's own. Of several
/// namespaces to which a file is applied, that of the release counts.
pub fn find_namespaces(checkout: &Checkout, of_release: &str) -> Vec<Option<String>> {
    let mut search = Search {
        appliers: map_appliers(checkout),
        known: BTreeMap::new(),
        of_release,
    };
    let kustomizations = checkout.documents.iter().filter(|it| is_kustomization(it));
    let directories: BTreeMap<&Path, &str> = kustomizations
        .filter_map(|it| Some((it.directory(), search.choose(&it.file, get_given(it))?)))
        .collect();
    let all = checkout.documents.iter().chain(&checkout.encrypted);
    all.map(|document| {
        let own = document.written["metadata"]["namespace"].as_str();
        let mut above = document.file.ancestors();
        let own = own.or_else(|| above.find_map(|it| directories.get(it).copied()));
        search.choose(&document.file, own).map(str::to_owned)
    })
    .collect()
}

/// Returns the namespace that a document gives to all that it applies.
fn get_given(by: &Document) -> Option<&str> {
    filled_text(match by.kind() {
        _ if is_kustomization(by) => &by.value["namespace"],
        "Kustomization" => &by.value["spec"]["targetNamespace"],
        _ => &find_only_source(by)?["kustomize"]["namespace"],
    })
}

struct Search<'a> {
    appliers: Appliers<'a>,
    known: BTreeMap<&'a Path, Ways<'a>>,
    of_release: &'a str,
}

impl<'a> Search<'a> {
    /// Returns the namespace of an object in a file, which has `own` unless that is replaced.
    fn choose(&mut self, file: &'a Path, own: Option<&'a str>) -> Option<&'a str> {
        let ways = self.list_ways(file);
        let mut possible = ways.iter().map(|it| it.or(own));
        possible
            .find(|it| *it == Some(self.of_release))
            .flatten()
            .or_else(|| ways.iter().find_map(|it| *it))
            .or(own)
    }

    fn list_ways(&mut self, file: &'a Path) -> Ways<'a> {
        if let Some(known) = self.known.get(file) {
            return known.clone();
        }
        // Kustomizations may include each other by mistake.
        self.known.insert(file, Ways::new());
        let mut ways = Ways::new();
        for by in self.appliers.get(file).cloned().unwrap_or_default() {
            let given = get_given(by);
            if !is_kustomization(by) {
                ways.insert(given);
                continue;
            }
            let above = self.list_ways(&by.file);
            // Nothing shows that this overlay is used, so its base may be applied without it.
            if above.is_empty() {
                ways.extend([given, None]);
            }
            ways.extend(above.into_iter().map(|it| it.or(given)));
        }
        self.known.insert(file, ways.clone());
        ways
    }
}

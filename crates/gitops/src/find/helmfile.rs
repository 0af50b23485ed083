//! The environments for which helmfile applies a file.

use std::collections::BTreeSet;
use std::path::Path;

use itertools::Itertools;

use super::checkout::{Checkout, TEMPLATE};
use super::document::{Document, fits_wildcards, normalize};
use crate::text::shell::{matches, replace_matches};
use crate::text::value::{fields_of, items_of};

/// Names the environments of a helmfile, of those that include it and of their bases, if there are several.
pub fn name_environments(checkout: &Checkout, file: &Path) -> Option<String> {
    let all = || checkout.documents.iter().chain(&checkout.templates);
    let (mut pending, mut files) = (vec![file], BTreeSet::new());
    while let Some(file) = pending.pop() {
        if !files.insert(file) {
            continue;
        }
        let is_parent = |it: &&Document| {
            has_entry(it, "helmfiles", file)
                || file.starts_with(it.directory()) && matches("(?m)^helmfiles:", &it.text)
        };
        pending.extend(all().filter(is_parent).map(|it| it.file.as_path()));
        for own in all().filter(|it| it.file == file) {
            pending.extend(checkout.tracked().filter(|it| has_entry(own, "bases", it)));
        }
    }
    let names: Vec<&String> = all()
        .filter(|it| files.contains(it.file.as_path()))
        .flat_map(|it| fields_of(&it.value["environments"]))
        .map(|it| it.0)
        .unique()
        .collect();
    (names.len() > 1).then(|| format!("the environments {} of helmfile", names.iter().join(", ")))
}

/// True if a list of paths, which may have wildcards and templates, names a file.
fn has_entry(document: &Document, list: &str, file: &Path) -> bool {
    let names = items_of(&document.value[list]);
    let mut names = names.filter_map(|it| it.as_str().or(it["path"].as_str()));
    names.any(|name| {
        let name = replace_matches(TEMPLATE, name, "*");
        let path = normalize(&document.directory().join(name));
        fits_wildcards(&path.to_string_lossy(), file)
    })
}

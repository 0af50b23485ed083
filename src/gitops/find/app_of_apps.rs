//! Lists of applications, of whose entries a template makes the objects that install charts.

use std::path::Path;

use itertools::Itertools;

use super::chart::Chart;
use super::checkout::Checkout;
use super::document::{Document, INSTALLER};
use super::installer::{Installer, Rank};
use super::location::Location;
use crate::gitops::text::shell::matches;
use crate::gitops::text::value::{fields_of, str_of, texts_of, walk};
use crate::gitops::text::yaml::{Key, get};

/// The keys under which an entry has the values of its chart.
const VALUES: &str = "^(?:values|valuesObject|helmValues)$";
/// The usual names of a file of values that each environment gets.
const BASE: &str = r"(?:^|[-_.])(?:base|common|shared|global)[-_.]";

/// Finds the lists whose entry for OpenBao sets the mode, and so overrides the values in its chart.
pub fn find_all(checkout: &Checkout) -> Vec<Installer<'_>> {
    let name = Chart::upstream().name;
    let is_list = |it: &&Document| it.kind().is_empty() && it.text.contains(&name);
    let mut found = Vec::new();
    for key in [None, Some(&name)] {
        let lists = checkout.documents.iter().filter(is_list);
        let entries = lists.flat_map(|it| list_entries(checkout, it, key));
        let entries = entries.sorted_by_key(|it| it.document.directory());
        for (_, entries) in &entries.chunk_by(|it| it.document.directory()) {
            found.extend(read(checkout, entries.collect(), key));
        }
    }
    found
}

/// Joins the entries in the files of one directory. Each file but `values.yaml` is for some clusters.
fn read<'a>(
    checkout: &'a Checkout,
    entries: Vec<Location<'a>>,
    key: Option<&String>,
) -> Option<Installer<'a>> {
    let is_only = entries.len() == 1;
    let is_base = |it: &Location<'_>| is_only || it.document.file.ends_with("values.yaml");
    let (mut layers, mut overlays): (Vec<_>, Vec<_>) = entries.into_iter().partition(is_base);
    let own = overlays
        .iter()
        .filter(|it| checkout.clusters.is_own(&it.document.file));
    if let Ok(own) = own.exactly_one() {
        layers.push(own.clone());
        overlays.clear();
    }
    layers.iter().chain(&overlays).find(|it| it.sets_mode())?;
    let last = layers.last().or(overlays.first())?;
    let chart = Chart {
        key: key.cloned(),
        ..Chart::upstream()
    };
    let mut found = Installer::new(checkout, chart, &last.document.file, last.place());
    let deciding = layers.last().into_iter().chain(&overlays);
    let places = deciding.map(Location::place).join(" or ");
    found.unread.push(format!(
        "those that a template adds to this cluster's entry, at {places}"
    ));
    (found.rank, found.layers, found.overlays) = (Rank::Templated, layers, overlays);
    Some(found)
}

/// Returns the values of a server in the entries that name OpenBao. `key` is that of a dependency.
fn list_entries<'a>(
    checkout: &Checkout,
    list: &'a Document,
    key: Option<&String>,
) -> Vec<Location<'a>> {
    let (mut found, name) = (Vec::new(), Chart::upstream().name);
    let is_named = |path: &[Key<'_>]| {
        let entry = get(&list.value, path);
        path.last() == Some(&Key::from(name.as_str()))
            || ["name", "chart", "path"]
                .iter()
                .any(|it| str_of(&entry[it]).split('/').contains(&name.as_str()))
    };
    walk(&list.value, &mut Vec::new(), &mut |path, entry| {
        for (field, _) in fields_of(entry).filter(|it| matches(VALUES, it.0)) {
            // Argo CD's own word shows what the entry is for, also if the template is elsewhere.
            if (0..=path.len()).any(|end| is_named(&path[..end]))
                && (field == "valuesObject" || has_template(checkout, &list.file))
            {
                found.extend(Location::at(
                    list,
                    [path, &[field.as_str().into()]].concat(),
                    key.cloned(),
                ));
            }
        }
    });
    found.retain(|it| it.content["server"].is_object());
    found
}

/// True for a file in a chart whose templates make objects that install other charts.
fn has_template(checkout: &Checkout, file: &Path) -> bool {
    let directories = file
        .ancestors()
        .skip(1)
        .map(|it| it.join("templates"))
        .collect_vec();
    checkout.texts().any(|(file, text)| {
        directories.iter().any(|it| file.starts_with(it)) && matches(INSTALLER, text)
    })
}

/// Returns those files beside a chart that lie below the file of each environment, in their order.
///
/// Lists of `valueFiles` show that. Without one, the name of a file does.
pub fn list_bases<'a>(
    checkout: &Checkout,
    directory: &Path,
    files: &[&'a Document],
) -> Vec<&'a Document> {
    let find = |name: &str| {
        files
            .iter()
            .copied()
            .find(|it| it.file == directory.join(name))
    };
    let mut lists: Vec<Vec<&str>> = Vec::new();
    for document in checkout.documents.iter().filter(|it| it.kind().is_empty()) {
        walk(&document.value, &mut Vec::new(), &mut |_, it| {
            let own = ["valueFiles", "valuesFiles"].map(|key| texts_of(&it[key]).collect_vec());
            lists.extend(
                own.into_iter()
                    .filter(|it| it.len() > 1 && it.iter().any(|it| find(it).is_some())),
            );
        });
    }
    let Some(first) = lists.first() else {
        let is_base = |it: &&Document| {
            matches(
                BASE,
                &it.file.file_name().unwrap_or_default().to_string_lossy(),
            )
        };
        return files.iter().copied().filter(is_base).collect();
    };
    let shared = first[..first.len() - 1]
        .iter()
        .take_while(|name| lists.iter().all(|it| it.contains(name)));
    shared.filter_map(|it| find(it)).collect()
}

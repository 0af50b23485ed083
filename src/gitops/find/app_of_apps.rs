//! The installers that a template makes of the entries in a list of applications.

use std::path::Path;

use itertools::Itertools;

use super::app_list::AppList;
use super::chart::Chart;
use super::checkout::Checkout;
use super::document::Document;
use super::installer::{Installer, Rank};
use super::location::Location;
use super::prefer;
use crate::gitops::text::shell::matches;
use crate::gitops::text::value::{texts_of, walk};

/// The usual names of a file of values that each environment gets.
const BASE: &str = r"(?:^|[-_.])(?:base|common|shared|global)[-_.]";

/// Finds the lists whose entry for OpenBao sets the mode, and so overrides the values in its chart.
pub fn find_all(checkout: &Checkout) -> Vec<Installer<'_>> {
    let mut found = Vec::new();
    for list in AppList::find_all(checkout) {
        let keys = [None, Some(Chart::upstream().name)];
        found.extend(
            keys.iter()
                .filter_map(|key| read(checkout, &list, key.as_ref())),
        );
    }
    found
}

/// Joins the entries of one list. Those of other environments do not count once the release's is known.
fn read<'a>(
    checkout: &'a Checkout,
    list: &AppList<'a>,
    key: Option<&String>,
) -> Option<Installer<'a>> {
    let mut files = list.environments.clone();
    prefer(&mut files, |it| checkout.clusters.is_own(&it.file));
    let entries = |it: &&'a Document| list.list_values(it, key);
    let mut layers = list.base.iter().flat_map(entries).collect_vec();
    let mut overlays = files.iter().flat_map(entries).collect_vec();
    if let ([file], [only]) = (&files[..], &overlays[..])
        && only.sets_mode()
        && (layers.is_empty() || checkout.clusters.is_own(&file.file))
    {
        layers.append(&mut overlays);
    }
    layers.iter().chain(&overlays).find(|it| it.sets_mode())?;
    let top = layers.last().or(overlays.first())?;
    let chart = Chart {
        key: key.cloned(),
        ..Chart::upstream()
    };
    let mut found = Installer::new(checkout, chart, &top.document.file, top.place());
    let deciding = layers.last().into_iter().chain(&overlays);
    let places = deciding.map(Location::place).join(" or ");
    found.unread.push(format!(
        "those that a template adds to this cluster's entry, at {places}"
    ));
    (found.rank, found.layers, found.overlays) = (Rank::Templated, layers, overlays);
    found.alternatives = list.list_readers();
    Some(found)
}

/// Names the environments of the lists that have OpenBao, if one list has several.
pub fn name_environments(checkout: &Checkout) -> Option<String> {
    let lists = AppList::find_all(checkout);
    let shared = lists
        .iter()
        .map(AppList::list_readers)
        .filter(|it| it.len() > 1);
    let names = shared.flatten().unique().join(", ");
    (!names.is_empty()).then(|| format!("the environments of {names}"))
}

/// Returns those files beside a chart that lie below the file of each environment, in their order.
///
/// Lists of `valueFiles` show that. Without one, the name of a file does.
pub fn list_bases<'a>(
    checkout: &Checkout,
    directory: &Path,
    files: &[&'a Document],
) -> Vec<&'a Document> {
    if files.is_empty() {
        return Vec::new();
    }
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

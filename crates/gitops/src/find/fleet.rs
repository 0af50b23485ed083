//! A bundle of Rancher's Fleet that installs the chart.

use std::path::Path;

use super::chart::Chart;
use super::checkout::Checkout;
use super::document::Document;
use super::installer::Installer;
use super::tool::Tool;
use crate::text::value::{filled_text, items_of, list_paths, str_of, texts_of};
use crate::text::yaml::{get, keys};

/// True for the file that describes a bundle.
pub fn is_bundle(document: &Document) -> bool {
    document.file.file_stem().is_some_and(|it| it == "fleet") && document.value["helm"].is_object()
}

/// Reads a bundle. Its files override its own values, and the values of a target override both.
pub fn read<'a>(checkout: &'a Checkout, document: &'a Document) -> Option<Installer<'a>> {
    let (bundle, directory) = (&document.value, document.directory());
    let helm = &bundle["helm"];
    let chart = match (filled_text(&helm["chart"]), filled_text(&helm["repo"])) {
        (name, Some(url)) => Chart::named(name.unwrap_or(url)),
        (Some(path), None) => Chart::find(checkout, path, directory),
        (None, None) => Chart::read(checkout, directory),
    }?;
    let chart = chart.with_version(str_of(&helm["version"]));
    let place = document.place_of(&keys("helm.chart"));
    let namespace = filled_text(&bundle["namespace"]).or(bundle["defaultNamespace"].as_str());
    let found = Installer::new(checkout, chart, &document.file, place);
    let mut found = found.named(helm["releaseName"].as_str(), namespace);
    found.tool = Some(Tool::Fleet);
    found.add(document, keys("helm.values"));
    for file in texts_of(&helm["valuesFiles"]) {
        found.add_file(checkout, file, directory);
    }
    if items_of(&helm["valuesFrom"]).next().is_some() {
        let place = document.place_of(&keys("helm.valuesFrom"));
        found.unread.push(format!("`valuesFrom` at {place}"));
    }
    found.has_secrets |= document.text.contains("secretKeyRef");
    for target in list_paths(bundle, &keys("targetCustomizations")) {
        let place = document.place_of(&target);
        if get(bundle, &target)["helm"].is_object() {
            found.unread.push(format!("those of the target at {place}"));
        }
        let name = || format!("the clusters of `targetCustomizations` in {place}");
        found.environments.get_or_insert_with(name);
    }
    Some(found)
}

/// True if a bundle may not get a file of values: Fleet reads those with the chart that it names.
pub fn may_ignore(bundle: &Document, file: &Path) -> bool {
    let is_missing = |key: &&str| filled_text(&bundle.value["helm"][key]).is_none();
    is_bundle(bundle)
        && ["chart", "repo"].iter().all(is_missing)
        && file != bundle.file
        && file != bundle.file.with_file_name("values.yaml")
}

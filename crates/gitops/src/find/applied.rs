//! The files that Flux, Argo CD and kustomize apply, starting at a directory.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use itertools::Itertools;
use serde_json::Value;

use super::checkout::{Checkout, files_generated_by};
use super::document::{Document, normalize};
use super::generators::list_generated;
use super::location::list_sources;
use crate::text::shell::compile;
use crate::text::value::{filled_text, items_of, texts_of};
use crate::text::yaml::get;

/// The names of kustomize's own file.
const FILES: [&str; 2] = ["kustomization.yaml", "kustomization.yml"];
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
    let (mut pending, mut files) = (list_entries(checkout, start), BTreeSet::new());
    while let Some(file) = pending.pop() {
        if files.insert(file.clone()) {
            pending.extend(
                checkout
                    .documents_of(&file)
                    .flat_map(|it| list_direct(checkout, it)),
            );
        }
    }
    files
}

/// The documents that apply each file themselves.
pub type Appliers<'a> = BTreeMap<PathBuf, Vec<&'a Document>>;

/// Follows each kustomization, Kustomization and Application.
pub fn map_appliers(checkout: &Checkout) -> Appliers<'_> {
    let mut appliers = Appliers::new();
    for document in checkout.documents.iter().chain(&checkout.templates) {
        for file in list_direct(checkout, document) {
            appliers.entry(file).or_default().push(document);
        }
    }
    appliers
}

/// True for kustomize's own file.
pub fn is_kustomization(document: &Document) -> bool {
    FILES.iter().any(|it| document.file.ends_with(it)) && document.value["spec"].is_null()
}

/// Returns the files that a document applies itself. A kustomization stands for its directory.
pub fn list_direct(checkout: &Checkout, document: &Document) -> BTreeSet<PathBuf> {
    let mut paths = find_directories(checkout, document);
    if is_kustomization(document) {
        let items = LISTS.iter().flat_map(|it| items_of(&document.value[it]));
        let named = items.filter_map(|it| it.as_str().or(it["path"].as_str()));
        paths.extend(named.map(|it| normalize(&document.directory().join(it))));
    }
    let list = |it: &PathBuf| {
        let mut files = list_of_chart(checkout, document, it)
            .or_else(|| list_selected(checkout, document, it))
            .unwrap_or_else(|| list_entries(checkout, it));
        if is_flat(checkout, document, it) {
            files.retain(|file| file.parent() == Some(it));
        }
        files
    };
    paths
        .iter()
        .flat_map(list)
        .chain(files_generated_by(document).map(|it| it.file))
        .collect()
}

/// Returns an Application's source with a directory, unless it has several.
pub fn find_only_source(application: &Document) -> Option<&Value> {
    let all = list_sources(application).into_iter();
    let sources = all.map(|it| get(&application.value, &it));
    sources
        .filter(|it| it["path"].is_string())
        .exactly_one()
        .ok()
}

/// True if an Application applies the plain manifests of a directory, without those below it.
fn is_flat(checkout: &Checkout, by: &Document, directory: &Path) -> bool {
    const TOOLS: [&str; 3] = ["helm", "kustomize", "plugin"];
    let is_plain = |source: &Value| {
        let recurse = &source["directory"]["recurse"];
        (recurse.is_null() || *recurse == false) && TOOLS.iter().all(|it| source[it].is_null())
    };
    let own = || {
        let files = checkout.files_in(directory);
        files.filter(|it| it.parent() == Some(directory))
    };
    // A plugin may recognise a directory by itself. Such a one seldom has manifests.
    let has_object = |file: &PathBuf| checkout.documents_of(file).any(|it| !it.kind().is_empty());
    by.kind() == "Application"
        && !by.is_masked
        && find_only_source(by).is_some_and(is_plain)
        && own().any(has_object)
        && !own().any(|it| it.ends_with("Chart.yaml") || it.ends_with("Kustomization"))
}

/// Returns the files that an Application selects by `include` and `exclude`.
///
/// `None` if it has neither, or a pattern with more than wildcards and alternatives.
fn list_selected(checkout: &Checkout, by: &Document, directory: &Path) -> Option<Vec<PathBuf>> {
    (by.kind() == "Application" && !by.is_masked).then_some(())?;
    let options = &find_only_source(by)?["directory"];
    let [include, exclude] = ["include", "exclude"].map(|it| filled_text(&options[it]));
    include.or(exclude)?;
    let include = compile_glob(include.unwrap_or("*"))?;
    let exclude = compile_glob(exclude.unwrap_or_default())?;
    let is_selected = |file: &&PathBuf| {
        let name = file
            .strip_prefix(directory)
            .unwrap_or(file)
            .to_string_lossy();
        include.is_match(&name) && !exclude.is_match(&name)
    };
    Some(
        checkout
            .files_in(directory)
            .filter(is_selected)
            .cloned()
            .collect(),
    )
}

/// Reads a pattern of Argo CD, whose wildcards also match a slash.
fn compile_glob(glob: &str) -> Option<Rc<regex::Regex>> {
    (!glob.contains(['[', '\\', '$']) && !glob.contains("{{")).then_some(())?;
    let translate = |(at, it): (usize, char)| match it {
        '*' => ".*".to_owned(),
        '?' => ".".to_owned(),
        '{' => "(?:".to_owned(),
        '}' => ")".to_owned(),
        ',' if glob[..at].matches('{').count() > glob[..at].matches('}').count() => "|".to_owned(),
        _ => regex::escape(&it.to_string()),
    };
    compile(&format!(
        "^{}$",
        glob.char_indices().map(translate).join("")
    ))
}

/// Returns the files of a chart that an Application installs, without the values that it does not name.
///
/// `None` if the directory has no chart, or if the Application's values are not known.
fn list_of_chart(checkout: &Checkout, by: &Document, directory: &Path) -> Option<Vec<PathBuf>> {
    const OF_CHART: [&str; 6] = [
        "Chart.yaml",
        "requirements.yaml",
        "values.yaml",
        "templates",
        "charts",
        "crds",
    ];
    let mut files = list_entries(checkout, directory);
    files
        .contains(&directory.join("Chart.yaml"))
        .then_some(())?;
    let source = find_only_source(by)?;
    // A template can read any file of its chart.
    let reads_files = files
        .iter()
        .filter_map(|it| checkout.read(it))
        .any(|it| it.contains(".Files"));
    let is_plain = by.kind() == "Application" && !by.is_masked && source["plugin"].is_null();
    (is_plain && !reads_files).then_some(())?;
    files.retain(|file| {
        OF_CHART
            .iter()
            .any(|it| file.starts_with(directory.join(it)))
    });
    for name in texts_of(&source["helm"]["valueFiles"]) {
        files.push(checkout.find_file(name, directory)?);
    }
    Some(files)
}

/// Returns the files that are applied with a path, without those below a kustomization.
fn list_entries(checkout: &Checkout, path: &Path) -> Vec<PathBuf> {
    let own = |directory: &Path| {
        let mut files = FILES.iter().map(|it| directory.join(it));
        files.find(|it| checkout.files_in(it).next().is_some())
    };
    if let Some(file) = own(path) {
        return vec![file];
    }
    let entry = |file: &PathBuf| {
        let between = file
            .ancestors()
            .skip(1)
            .take_while(|it| it.starts_with(path));
        between
            .filter_map(own)
            .last()
            .unwrap_or_else(|| file.clone())
    };
    checkout.files_in(path).map(entry).collect()
}

/// Returns the directories of this repository that a Kustomization of Flux or an Application applies.
pub fn find_directories(checkout: &Checkout, document: &Document) -> Vec<PathBuf> {
    let find = |path: &str| {
        let path = normalize(Path::new(path.trim_start_matches('/')));
        // The top may be that of any repository. Flux may see a part of this one alone.
        let above = document.file.ancestors().skip(1).map(|it| it.join(&path));
        let found = above.filter(|it| checkout.files_in(it).next().is_some());
        found.last().filter(|_| path != Path::new(""))
    };
    let path_of = |source: &Vec<_>| find(get(&document.value, source)["path"].as_str()?);
    let rendered = checkout.rendered_paths.get(document.name());
    match (document.kind(), rendered) {
        ("Kustomization", Some(path)) => Vec::from_iter(find(path)),
        ("Kustomization", None) => {
            Vec::from_iter(document.value["spec"]["path"].as_str().and_then(find))
        }
        ("Application" | "ApplicationSet", _) => {
            let named = list_sources(document);
            named
                .iter()
                .filter_map(path_of)
                .chain(list_generated(checkout, document))
                .collect()
        }
        _ => Vec::new(),
    }
}

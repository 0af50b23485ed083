//! Lists of applications that have OpenBao, with the files that change them for each environment.

use std::path::Path;

use itertools::Itertools;

use super::applied::find_applied;
use super::chart::Chart;
use super::checkout::Checkout;
use super::cluster::find_environment;
use super::document::{Document, INSTALLER};
use crate::text::shell::matches;
use crate::text::value::{fields_of, str_of, walk};
use crate::text::yaml::{Key, get};

/// A loop, or a generator of an `ApplicationSet`, that gives each entry to several clusters.
const FOR_EACH: &str =
    r"(?i)\brange\b[^}]*\.(?:clusters|environments|envs|destinations|stages|targets)\b|- clusters:";
/// The files of a chart that are not the values of an environment.
const NO_VALUES: &str = r"^(?:templates|charts|crds|ci|tests)/|(?:^|/)(?:\.|Chart\.|requirements\.|kustomization\.)|\.json$";

/// The values of an app of apps.
pub struct AppList<'a> {
    /// The `values.yaml` that each environment gets.
    pub base: Option<&'a Document>,
    /// The files of the environments. One that does not name OpenBao gets the entry of the base.
    pub environments: Vec<&'a Document>,
    /// True if the repository has the template that reads the list.
    pub has_template: bool,
    /// The template that installs each entry several times.
    repeating: Option<&'a Path>,
}

impl<'a> AppList<'a> {
    /// Finds the lists in charts that install other charts, and those whose template is elsewhere.
    pub fn find_all(checkout: &'a Checkout) -> Vec<Self> {
        let named = list_plain(checkout).filter(|it| !list_entries(it).is_empty());
        let named = named.map(|it| (find_chart(checkout, &it.file), it));
        let mut all: Vec<Self> = Vec::new();
        // A chart's list comes first, and takes its files from other directories.
        for (chart, document) in
            named.sorted_by_key(|it| (it.0.is_none(), it.1.file.iter().count()))
        {
            let is_read = all
                .iter()
                .flat_map(Self::files)
                .any(|it| it.file == document.file);
            // Argo CD's own word shows what the entry is for, also if the template is elsewhere.
            if !is_read && (chart.is_some() || document.text.contains("valuesObject")) {
                all.push(Self::read(checkout, document, chart));
            }
        }
        all
    }

    /// Collects the files of the same list as `named`.
    fn read(checkout: &'a Checkout, named: &'a Document, chart: Option<&Path>) -> Self {
        let directory = chart.unwrap_or(named.directory());
        let base = list_plain(checkout).find(|it| it.file == directory.join("values.yaml"));
        let entries = list_entries(named);
        let has_list = |it: &Document| {
            entries
                .iter()
                .filter_map(|it| it.get(..1))
                .any(|top| !get(&it.value, top).is_null())
        };
        let has_same_key = |it: &Document| {
            fields_of(&it.value).any(|it| base.unwrap_or(named).value.get(it.0).is_some())
        };
        let is_of_environment = |it: &Document| match it.file.strip_prefix(directory) {
            Ok(name) if matches(NO_VALUES, &name.to_string_lossy()) => false,
            // The top of a repository has the files of other tools too.
            Ok(_) if chart.is_some() => directory != Path::new("") || has_same_key(it),
            Ok(_) => has_list(it),
            Err(_) => chart.is_some() && find_environment(&it.file).is_some() && has_list(it),
        };
        let is_of_other_chart = |it: &Document| {
            let mut above = it
                .directory()
                .ancestors()
                .take_while(|it| !directory.starts_with(it));
            above.any(|it| checkout.read(&it.join("Chart.yaml")).is_some())
        };
        let environments = list_plain(checkout)
            .filter(|it| base.is_none_or(|base| base.file != it.file))
            .filter(|it| it.file == named.file || is_of_environment(it) && !is_of_other_chart(it))
            .collect();
        Self {
            base,
            environments,
            has_template: chart.is_some(),
            repeating: chart
                .and_then(|it| {
                    list_templates(checkout, it)
                        .into_iter()
                        .find(|it| matches(FOR_EACH, &it.1))
                })
                .map(|it| it.0),
        }
    }

    /// Iterates over the base and the files of the environments.
    pub fn files(&self) -> impl Iterator<Item = &&'a Document> {
        self.base.iter().chain(&self.environments)
    }

    /// Returns file and line of the first entry, if a template of the repository reads it.
    pub fn place(&self) -> Option<String> {
        let place = |it: &&Document| Some(it.place_of(list_entries(it).first()?));
        self.files().find_map(place).filter(|_| self.has_template)
    }

    /// Names the files of those environments that have OpenBao.
    pub fn list_readers(&self) -> Vec<String> {
        let is_named = |it: &Document| !list_entries(it).is_empty();
        let is_inherited = self.base.is_some_and(is_named);
        let readers = self
            .environments
            .iter()
            .filter(|it| is_inherited || is_named(it));
        readers
            .map(|it| it.file.display().to_string())
            .unique()
            .collect()
    }

    /// Names the clusters of a template that installs each entry several times.
    pub fn name_destinations(&self) -> Option<String> {
        Some(format!(
            "each destination of the template {}",
            self.repeating?.display()
        ))
    }

    /// Returns the files that the release's cluster lays over the base; `None` if they are not known.
    pub fn find_own(&self, checkout: &Checkout) -> Option<Vec<&'a Document>> {
        let applied = find_applied(checkout, checkout.clusters.own.as_ref()?);
        let is_own =
            |it: &&Document| checkout.clusters.is_own(&it.file) || applied.contains(&it.file);
        let own = self.environments.iter().copied().filter(is_own);
        self.files().any(is_own).then(|| own.collect())
    }
}

/// Lists the documents that are no objects of Kubernetes, and no descriptions of charts.
fn list_plain(checkout: &Checkout) -> impl Iterator<Item = &Document> {
    checkout
        .documents
        .iter()
        .filter(|it| it.kind().is_empty() && !it.file.ends_with("Chart.yaml"))
}

/// Returns the paths of the entries that name OpenBao.
pub fn list_entries(file: &Document) -> Vec<Vec<Key<'_>>> {
    let (mut found, name) = (Vec::<Vec<Key<'_>>>::new(), Chart::upstream().name);
    if file.text.contains(&name) {
        walk(&file.value, &mut Vec::new(), &mut |path, entry| {
            let has_name = |key: &&str| str_of(&entry[key]).split('/').contains(&name.as_str());
            let is_named = path.last() == Some(&Key::from(name.as_str()))
                || ["name", "chart", "path"].iter().any(has_name);
            if is_named && !found.iter().any(|it| path.starts_with(it)) {
                found.push(path.to_vec());
            }
        });
    }
    found
}

/// Returns the chart around a file, if its templates make objects that install other charts.
fn find_chart<'f>(checkout: &Checkout, file: &'f Path) -> Option<&'f Path> {
    file.ancestors()
        .skip(1)
        .find(|it| !list_templates(checkout, it).is_empty())
}

/// Returns the templates of a chart that make such objects, with their texts.
fn list_templates<'a>(checkout: &'a Checkout, chart: &Path) -> Vec<(&'a Path, String)> {
    let directory = chart.join("templates");
    let all = checkout
        .files_in(&directory)
        .filter_map(|it| Some((it.as_path(), checkout.read(it)?)));
    all.filter(|it| matches(INSTALLER, &it.1)).collect()
}

//! Lists of applications that have OpenBao, with the files that change them for each environment.

use std::path::Path;

use itertools::Itertools;

use super::chart::Chart;
use super::checkout::Checkout;
use super::cluster::find_environment;
use super::document::{Document, INSTALLER};
use super::location::Location;
use crate::gitops::text::shell::matches;
use crate::gitops::text::value::{fields_of, str_of, walk};
use crate::gitops::text::yaml::{Key, get};

/// The keys under which an entry has the values of its chart.
const VALUES: &str = "^(?:values|valuesObject|helmValues)$";
/// The files of a chart that are not the values of an environment.
const NO_VALUES: &str = r"^(?:templates|charts|crds|ci|tests)/|(?:^|/)(?:\.|Chart\.|requirements\.|kustomization\.)|\.json$";

/// The values of an app of apps.
pub struct AppList<'a> {
    /// The `values.yaml` that each environment gets.
    pub base: Option<&'a Document>,
    /// The files of the environments. One that does not name OpenBao gets the entry of the base.
    pub environments: Vec<&'a Document>,
    /// True if the repository has the template that reads the list.
    has_template: bool,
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
        }
    }

    fn files(&self) -> impl Iterator<Item = &&'a Document> {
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

    /// Returns the values of a server in one of its files. `key` is that of a dependency.
    pub fn list_values(&self, file: &'a Document, key: Option<&String>) -> Vec<Location<'a>> {
        let (mut found, entries) = (Vec::new(), list_entries(file));
        walk(&file.value, &mut Vec::new(), &mut |path, entry| {
            for (field, _) in fields_of(entry).filter(|it| matches(VALUES, it.0)) {
                if entries.iter().any(|it| path.starts_with(it))
                    && (field == "valuesObject" || self.has_template)
                {
                    found.extend(Location::at(
                        file,
                        [path, &[field.as_str().into()]].concat(),
                        key.cloned(),
                    ));
                }
            }
        });
        found.retain(|it| it.content["server"].is_object());
        found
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
fn list_entries(file: &Document) -> Vec<Vec<Key<'_>>> {
    let (mut found, name) = (Vec::new(), Chart::upstream().name);
    if file.text.contains(&name) {
        walk(&file.value, &mut Vec::new(), &mut |path, entry| {
            let has_name = |key: &&str| str_of(&entry[key]).split('/').contains(&name.as_str());
            if path.last() == Some(&Key::from(name.as_str()))
                || ["name", "chart", "path"].iter().any(has_name)
            {
                found.push(path.to_vec());
            }
        });
    }
    found
}

/// Returns the chart around a file, if its templates make objects that install other charts.
fn find_chart<'f>(checkout: &Checkout, file: &'f Path) -> Option<&'f Path> {
    file.ancestors().skip(1).find(|it| {
        checkout
            .files_in(&it.join("templates"))
            .filter_map(|it| checkout.read(it))
            .any(|it| matches(INSTALLER, &it))
    })
}

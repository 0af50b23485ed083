//! What installs a release, and the values that it gives the chart.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::chart::Chart;
use super::checkout::Checkout;
use super::document::Document;
use super::location::Location;
use crate::gitops::Release;
use crate::gitops::text::value::{items_of, to_text};
use crate::gitops::text::yaml::Key;

/// How surely an installer is what runs. The first that the repository has counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// An object of Flux, Argo CD, kustomize or helmfile.
    #[default]
    Declared,
    /// Such an object in a template of one of the repository's charts.
    Templated,
    /// A call of `helm` in a script.
    Scripted,
    /// A chart of the repository that nothing is known to install.
    Chart,
    /// A call of `helm` in the documentation.
    Documented,
    /// Nothing is known to install these values, but they have a server's configuration.
    Guessed,
}

/// Installs a chart that makes a server.
#[derive(Clone, Default)]
pub struct Installer<'a> {
    pub rank: Rank,
    /// Its file, and that with the line.
    pub file: PathBuf,
    pub place: String,
    /// The release and its namespace, as far as it says them.
    pub name: Option<String>,
    pub namespace: Option<String>,
    pub chart: Chart,
    /// Its values. Each overrides those before it.
    pub layers: Vec<Location<'a>>,
    /// Values that override those in some clusters: patches, and files whose name has a variable.
    pub overlays: Vec<Location<'a>>,
    /// The place for values, if it has none yet.
    pub empty: Option<Location<'a>>,
    /// Single values that override all others, as `--set` gives them.
    pub parameters: Vec<(String, String)>,
    /// Values that the repository does not have, or has encrypted.
    pub unread: Vec<String>,
    /// True if it takes values from the directory of another cluster.
    pub is_of_other: bool,
}

impl<'a> Installer<'a> {
    /// Creates an installer with the values of the chart's directory.
    pub fn new(checkout: &'a Checkout, chart: Chart, file: &Path, place: String) -> Self {
        let own = chart.directory.as_ref().map(|it| it.join("values.yaml"));
        let mut installer = Self {
            file: file.to_owned(),
            place,
            chart,
            ..Self::default()
        };
        if let Some(document) = own.and_then(|it| checkout.document(&it)) {
            installer.add(document, Vec::new());
        }
        installer
    }

    /// Sets release and namespace. A template or a variable says nothing.
    pub fn named(mut self, name: Option<&str>, namespace: Option<&str>) -> Self {
        let is_known = |it: &&str| !it.is_empty() && !it.contains(['$', '{', '<']);
        self.name = name.filter(is_known).map(str::to_owned);
        self.namespace = namespace.filter(is_known).map(str::to_owned);
        self
    }

    /// True unless it names another release or namespace.
    pub fn installs(&self, release: &Release) -> bool {
        let fits = |own: &Option<String>, name| own.as_ref().is_none_or(|it| it == name);
        fits(&self.name, &release.name) && fits(&self.namespace, &release.namespace)
    }

    /// Iterates over all places with its values. Each overrides those before it.
    pub fn locations(&self) -> impl DoubleEndedIterator<Item = &Location<'a>> {
        self.layers.iter().chain(&self.overlays)
    }

    /// True if the name of a parameter begins like this.
    pub fn has_parameter(&self, start: &str) -> bool {
        self.parameters.iter().any(|it| it.0.starts_with(start))
    }

    /// Returns the values at a path of a document, which may have none there.
    pub fn locate(&self, document: &'a Document, path: Vec<Key<'a>>) -> Option<Location<'a>> {
        Location::at(document, path, self.chart.key.clone())
    }

    /// Adds the values at a path of a document, or remembers the path for new ones.
    pub fn add(&mut self, document: &'a Document, path: Vec<Key<'a>>) {
        match self.locate(document, path) {
            Some(location) if location.exists() => self.layers.push(location),
            Some(location) => self.empty = Some(location),
            None => self.unread.push(document.place(0)),
        }
    }

    /// Adds a file of values, named from a directory of the checkout.
    pub fn add_file(&mut self, checkout: &'a Checkout, name: &str, from: &Path) {
        let Some(file) = checkout.find_file(name, from) else {
            let found = checkout.find_templated(name, from);
            if found.is_empty() {
                self.unread.push(name.to_owned());
            }
            return self.add_overlays(found);
        };
        self.is_of_other |= checkout.clusters.is_of_other(&file);
        let is_encrypted = checkout.encrypted.iter().any(|it| it.file == file);
        match checkout.document(&file) {
            Some(document) => self.add(document, Vec::new()),
            None if is_encrypted => self.unread.push(file.display().to_string()),
            // It is empty, or has only comments.
            None => {}
        }
    }

    /// Adds files of values that only some clusters get.
    pub fn add_overlays(&mut self, files: impl IntoIterator<Item = &'a Document>) {
        for file in files {
            self.overlays.extend(self.locate(file, Vec::new()));
        }
    }

    /// Adds a list of `name` and `value`.
    pub fn add_parameters(&mut self, list: &Value) {
        for parameter in items_of(list) {
            let value = to_text(&parameter["value"]);
            self.set(parameter["name"].as_str().unwrap_or_default(), &value);
        }
    }

    /// Adds a parameter, if it is for the server's chart.
    pub fn set(&mut self, name: &str, value: &str) {
        let key = self.chart.key.as_ref().map(|it| format!("{it}."));
        if let Some(name) = name.strip_prefix(key.as_deref().unwrap_or_default()) {
            self.parameters.push((name.to_owned(), value.to_owned()));
        }
    }

    /// Returns the values that the chart gets with these overlays.
    pub fn merge<'s>(&'s self, overlays: impl Iterator<Item = &'s Location<'a>>) -> Value {
        let mut merged = Value::Null;
        for location in self.layers.iter().chain(overlays) {
            merge(&mut merged, &location.content);
        }
        for (name, text) in &self.parameters {
            let value = serde_json::from_str(text).unwrap_or_else(|_| Value::from(text.as_str()));
            let nest = |inner: Value, key: &str| Value::from_iter([(key, inner)]);
            merge(&mut merged, &name.rsplit('.').fold(value, nest));
        }
        merged
    }
}

/// Lays values over others, as helm does.
fn merge(below: &mut Value, above: &Value) {
    match (below, above) {
        (_, Value::Null) => {}
        (Value::Object(below), Value::Object(above)) => {
            for (key, value) in above {
                merge(below.entry(key).or_insert(Value::Null), value);
            }
        }
        (below, above) => below.clone_from(above),
    }
}

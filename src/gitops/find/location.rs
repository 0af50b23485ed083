//! Places in a repository that have values of the chart.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::checkout::Checkout;
use super::document::{Document, Edit, normalize};
use crate::gitops::text::yaml::{Change, Key, Node, apply, get};
use crate::gitops::{Release, Result};

/// Values of the chart in a document.
pub struct Location<'a> {
    /// The document.
    pub document: &'a Document,
    path: Vec<Key<'a>>,
    /// The values, if they are a text within the document, as in a `ConfigMap` or an Application.
    inner: Option<Document>,
    /// What they are, parsed, with the variables of Flux.
    pub content: Value,
}

/// Returns the specification of an Application, or of those that an `ApplicationSet` makes.
fn application(document: &Document) -> Option<(&Value, Vec<Key<'static>>)> {
    let spec = &document.value["spec"];
    match document.kind() {
        "Application" => Some((spec, vec!["spec".into()])),
        "ApplicationSet" => {
            let path = ["spec", "template", "spec"].map(Key::from);
            Some((&spec["template"]["spec"], path.to_vec()))
        }
        _ => None,
    }
}

impl<'a> Location<'a> {
    /// Returns the places of a document that may have values.
    pub fn all(document: &'a Document) -> impl Iterator<Item = Self> {
        let key = |name: &'static str| Key::from(name);
        let paths: Vec<Vec<Key<'a>>> = match document.kind() {
            "HelmRelease" => vec![vec![key("spec"), key("values")]],
            "ConfigMap" => {
                let data = document.value["data"].as_object().into_iter().flatten();
                let data = data.map(|(name, _)| vec![key("data"), Key::from(name.as_str())]);
                data.collect()
            }
            "" => vec![Vec::new()],
            _ => application(document).map_or_else(Vec::new, |(spec, path)| {
                let sources = spec["sources"].as_array().map_or(0, Vec::len);
                let sources = (0..sources).map(|it| vec![key("sources"), Key::from(it)]);
                let sources = sources.chain([vec![key("source")]]);
                let field =
                    |it: &[Key<'a>], name| [&path[..], it, &[key("helm"), key(name)]].concat();
                let both = |it: Vec<Key<'a>>| [field(&it, "valuesObject"), field(&it, "values")];
                sources.flat_map(both).collect()
            }),
        };
        paths.into_iter().filter_map(move |path| {
            let (inner, content) = match get(&document.written, &path) {
                Value::String(text) => {
                    let inner = document.inner(&path, text)?;
                    (Some(inner.clone()), inner.written)
                }
                values => (None, values.clone()),
            };
            content.is_object().then_some(Self {
                document,
                path,
                inner,
                content,
            })
        })
    }

    /// Returns file and line of the values.
    pub fn place(&self) -> String {
        self.document.place_of(&self.path)
    }

    /// Returns file and line of the unseal hook.
    pub fn place_of_hook(&self) -> String {
        let (document, server) = self.server();
        document.place_of(&[&server[..], &["postStart".into()]].concat())
    }

    /// Returns the parameters beside the values of an Application.
    pub fn parameters(&self) -> impl Iterator<Item = &str> {
        let helm = &self.path[..self.path.len().saturating_sub(1)];
        let parameters = get(&self.document.value, helm)["parameters"].as_array();
        let parameters = parameters.into_iter().flatten();
        parameters.filter_map(|it| it["name"].as_str())
    }

    /// Returns the document to change, and the path of the server's values in it.
    pub fn server(&self) -> (&Document, Vec<Key<'_>>) {
        let server = [Key::from("server")];
        match &self.inner {
            Some(inner) => (inner, server.to_vec()),
            None => (self.document, [&self.path[..], &server].concat()),
        }
    }

    /// Makes changes of the document that has the values.
    pub fn edit(&self, changes: Vec<Change>) -> Result<Vec<Edit>> {
        let edit = |it: Vec<Change>| it.into_iter().map(|it| self.document.edit(it)).collect();
        let Some(inner) = self.inner.as_ref().filter(|_| !changes.is_empty()) else {
            return Ok(edit(changes));
        };
        let text = Node::Text(apply(&inner.text, changes));
        let changes = self.document.yaml()?.merge(&self.path, &text);
        Ok(edit(changes.map_err(self.document.obstacle())?))
    }
}

/// The `ConfigMap`s and files that a release takes values from.
#[derive(Default)]
pub struct References {
    maps: BTreeSet<String>,
    files: BTreeSet<PathBuf>,
}

impl References {
    /// Finds `valuesFrom` of Flux, `valueFiles` of Argo CD, and what kustomize makes `ConfigMap`s of.
    pub fn find(checkout: &Checkout, release: &Release) -> Self {
        let mut found = Self::default();
        let owners = checkout.documents.iter().filter(|it| is_of(it, release));
        for document in owners {
            let from = document.value["spec"]["valuesFrom"].as_array();
            let from = from
                .into_iter()
                .flatten()
                .filter(|it| it["kind"] == "ConfigMap");
            found
                .maps
                .extend(from.filter_map(|it| Some(it["name"].as_str()?.to_owned())));
            let Some((spec, _)) = application(document) else {
                continue;
            };
            let sources = spec["sources"].as_array().into_iter().flatten();
            for source in sources.chain([&spec["source"]]) {
                let path = Path::new(source["path"].as_str().unwrap_or_default());
                let files = source["helm"]["valueFiles"]
                    .as_array()
                    .into_iter()
                    .flatten();
                let files = files
                    .filter_map(Value::as_str)
                    .map(|it| match it.split_once('/') {
                        // The root of another source, which is this repository.
                        Some((root, rest)) if root.starts_with('$') => normalize(Path::new(rest)),
                        _ => normalize(&path.join(it.trim_start_matches('/'))),
                    });
                found.files.extend(files);
            }
        }
        let generated = checkout.generated_files();
        let generated = generated.filter(|it| found.maps.contains(it.map));
        let files: Vec<PathBuf> = generated.map(|it| it.file).collect();
        found.files.extend(files);
        found
    }

    /// True for values that the release takes.
    pub fn contain(&self, document: &Document) -> bool {
        match document.kind() {
            "ConfigMap" => self.maps.contains(document.name()),
            "" => self.files.contains(&document.file),
            _ => false,
        }
    }
}

/// True if a document may have values of the release.
pub fn is_of(document: &Document, release: &Release) -> bool {
    if let Some((spec, _)) = application(document) {
        let namespace = spec["destination"]["namespace"].as_str();
        return namespace.is_none_or(|it| it == release.namespace || it.contains("{{"));
    }
    document.kind() != "HelmRelease" || document.makes(release)
}

//! Places in a repository that have values of the chart.

use serde_json::Value;

use super::document::{Document, Edit};
use crate::text::value::{fields_of, list_paths};
use crate::text::yaml::{Change, Key, Node, apply, below, get, keys};
use crate::{Release, Result};

/// The values below `server` that the change sets.
pub const MODES: [&str; 2] = ["standalone", "ha"];

/// Values of the chart in a document.
#[derive(Clone)]
pub struct Location<'a> {
    /// The document.
    pub document: &'a Document,
    path: Vec<Key<'a>>,
    /// The values, if they are a text within the document, as in a `ConfigMap` or an Application.
    inner: Option<Document>,
    /// The key below which they are, for a chart that depends on the server's.
    key: Option<String>,
    /// What they are, parsed, with the variables of Flux.
    pub content: Value,
}

/// Returns the specification of an Application, or of those that an `ApplicationSet` makes.
pub fn application(document: &Document) -> Option<(&Value, Vec<Key<'static>>)> {
    let path = match document.kind() {
        "Application" => keys("spec"),
        "ApplicationSet" => keys("spec.template.spec"),
        _ => return None,
    };
    Some((get(&document.value, &path), path))
}

/// Returns the paths at which an Application, or an `ApplicationSet`, may have sources.
pub fn list_sources(document: &Document) -> Vec<Vec<Key<'static>>> {
    let Some((_, spec)) = application(document) else {
        return Vec::new();
    };
    let [several, single] = ["sources", "source"].map(|it| [&spec[..], &[it.into()]].concat());
    [list_paths(&document.value, &several), vec![single]].concat()
}

impl<'a> Location<'a> {
    /// Returns the places of a document that may have values.
    pub fn all(document: &'a Document) -> impl Iterator<Item = Self> {
        let both = |it: Vec<_>| [below(&it, "helm.valuesObject"), below(&it, "helm.values")];
        let paths: Vec<Vec<Key<'a>>> = match document.kind() {
            "HelmRelease" => vec![keys("spec.values")],
            "ConfigMap" => fields_of(&document.value["data"])
                .map(|(name, _)| vec!["data".into(), name.as_str().into()])
                .collect(),
            "" => vec![Vec::new()],
            _ => list_sources(document).into_iter().flat_map(both).collect(),
        };
        let read = |path| Self::at(document, path, None).filter(|it| it.content.is_object());
        paths.into_iter().filter_map(read)
    }

    /// Returns the values at a path, which need not exist yet; `None` if something else is there.
    pub fn at(document: &'a Document, path: Vec<Key<'a>>, key: Option<String>) -> Option<Self> {
        let written = get(&document.written, &path);
        let inner = match written {
            Value::String(text) => Some(document.inner(&path, text)?),
            _ => None,
        };
        let all = inner.as_ref().map_or(written, |it| &it.written);
        // A template cannot be parsed.
        let is_missing = all.is_null() && inner.is_none() && !path.is_empty();
        let content = key.as_ref().map_or(all, |it| &all[it]).clone();
        (all.is_object() || is_missing).then_some(Self {
            document,
            path,
            inner,
            key,
            content,
        })
    }

    /// True if the document has values at this place, of whichever chart.
    pub fn exists(&self) -> bool {
        !get(&self.document.written, &self.path).is_null()
    }

    /// True if both are the same place.
    pub fn is(&self, other: &Self) -> bool {
        std::ptr::eq(self.document, other.document) && self.path == other.path
    }

    /// True if they choose between the standalone server and several.
    pub fn sets_mode(&self) -> bool {
        MODES.iter().any(|it| !self.content["server"][it].is_null())
    }

    /// True if a condition of their template decides about the mode, the configuration or the names.
    pub fn has_conditional_mode(&self) -> bool {
        self.document.has_condition_on(|all| {
            let all = get(all, &self.path);
            // Without the whole installer there is no release.
            (self.path.is_empty() || !all.is_null()).then_some(())?;
            let all = all.as_str().map_or_else(
                || all.clone(),
                |it| serde_saphyr::from_str(it).unwrap_or_default(),
            );
            let own = self.key.as_ref().map_or(&all, |it| &all[it]);
            let deciding = [
                "server.standalone",
                "server.ha",
                "server.dev",
                "fullnameOverride",
                "nameOverride",
            ];
            Some(deciding.map(|it| get(own, &keys(it)).clone()))
        })
    }

    /// Returns file and line of one of the values.
    pub fn place_of(&self, path: &[Key<'_>]) -> String {
        let (document, server) = self.server();
        document.place_of(&[&server[..server.len() - 1], path].concat())
    }

    /// Returns file and line of the values.
    pub fn place(&self) -> String {
        self.document.place_of(&self.path)
    }

    /// Returns file and line of the unseal hook.
    pub fn place_of_hook(&self) -> String {
        self.place_of(&["server".into(), "postStart".into()])
    }

    /// Returns the document to change, and the path of the server's values in it.
    pub fn server(&self) -> (&Document, Vec<Key<'_>>) {
        let keys = self.key.as_deref().into_iter().chain(["server"]);
        let server: Vec<Key<'_>> = keys.map(Key::from).collect();
        match &self.inner {
            Some(inner) => (inner, server),
            None => (self.document, [&self.path[..], &server].concat()),
        }
    }

    /// Makes changes of the document that has the values.
    pub fn edit(&self, changes: Vec<Change>) -> Result<Vec<Edit>> {
        let Some(inner) = self.inner.as_ref().filter(|_| !changes.is_empty()) else {
            return Ok(self.document.edit_all(changes));
        };
        let text = Node::Text(apply(&inner.text, changes));
        self.document.set(&self.path, &text)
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

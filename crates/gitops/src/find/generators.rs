//! The Applications that the generators of an `ApplicationSet` make.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use regex::Captures;
use serde_json::Value;

use super::checkout::Checkout;
use super::document::{Document, fits_wildcards};
use super::location::list_sources;
use crate::text::shell::{matches, replace_matches};
use crate::text::value::{fields_of, items_of, str_of, to_text, walk};
use crate::text::yaml::{get, keys};

/// What the generators give to the template for one Application.
#[derive(Clone, Default)]
pub struct Element {
    /// The parameters, by the names that the template has for them.
    parameters: BTreeMap<String, String>,
    /// False if a generator that baoctl does not read has a part in it. Then it may stand for several.
    pub is_known: bool,
}

impl Element {
    fn of(parameters: BTreeMap<String, String>) -> Self {
        Self {
            parameters,
            is_known: true,
        }
    }

    fn of_item(item: &Value) -> Self {
        let mut parameters = BTreeMap::new();
        let mut open = vec![(String::new(), item)];
        while let Some((name, value)) = open.pop() {
            open.extend(fields_of(value).map(|(key, it)| (format!("{name}.{key}"), it)));
            if !value.is_object() && !value.is_array() {
                parameters.insert(name.trim_start_matches('.').to_owned(), to_text(value));
            }
        }
        Self::of(parameters)
    }

    fn of_directory(directory: &Path) -> Self {
        let path = directory.to_string_lossy();
        let name = path.rsplit('/').next().unwrap_or_default();
        let normalized = replace_matches("[^-a-z0-9.]", &name.to_lowercase(), "-");
        let named = [
            ("path", &*path),
            ("path.path", &*path),
            ("path.basename", name),
            (
                "path.basenameNormalized",
                normalized.trim_matches(['-', '.']),
            ),
        ];
        let segments = path.split('/').enumerate().flat_map(|(at, it)| {
            [format!("path[{at}]"), format!("index .path.segments {at}")].map(|name| (name, it))
        });
        let all = named.map(|it| (it.0.to_owned(), it.1)).into_iter();
        Self::of(
            all.chain(segments)
                .map(|it| (it.0, it.1.to_owned()))
                .collect(),
        )
    }

    fn join(mut self, other: &Self) -> Self {
        // The second generator of a matrix may use the parameters of the first.
        let filled = other.parameters.iter();
        let filled = filled.map(|(name, it)| (name.clone(), self.fill_text(it)));
        let filled = filled.collect_vec();
        self.parameters.extend(filled);
        self.is_known &= other.is_known;
        self
    }

    /// Returns a part of the template with the parameters. Other actions stay as they are.
    pub fn fill(&self, value: &Value) -> Value {
        match value {
            Value::String(text) => self.fill_text(text).into(),
            Value::Array(items) => items.iter().map(|it| self.fill(it)).collect(),
            Value::Object(fields) => fields
                .iter()
                .map(|(key, it)| (key, self.fill(it)))
                .collect(),
            other => other.clone(),
        }
    }

    fn fill_text(&self, text: &str) -> String {
        replace_matches(r"\{\{ *\.?(.*?) *\}\}", text, |it: &Captures<'_>| {
            let found = self.parameters.get(&it[1]);
            found.map_or_else(|| it[0].to_owned(), Clone::clone)
        })
    }
}

/// Lists an element for each Application of a set. For any other document it is one without parameters.
pub fn list_elements(checkout: &Checkout, set: &Document) -> Vec<Element> {
    let spec = &set.value["spec"];
    // A patch may change any part of an Application.
    let generators = items_of(&spec["generators"]).filter(|_| spec["templatePatch"].is_null());
    or_unknown(generators.flat_map(|it| generate(checkout, it)).collect())
}

fn or_unknown(mut elements: Vec<Element>) -> Vec<Element> {
    if elements.is_empty() {
        elements.push(Element::default());
    }
    elements
}

fn generate(checkout: &Checkout, generator: &Value) -> Vec<Element> {
    // A selector is a second field.
    let only = fields_of(generator).exactly_one().ok();
    let is_plain = |it: &Value| it["template"].is_null() && it["pathParamPrefix"].is_null();
    let only = only.filter(|it| is_plain(it.1));
    or_unknown(match only.map(|(kind, it)| (kind.as_str(), it)) {
        Some(("list", list)) => items_of(&list["elements"]).map(Element::of_item).collect(),
        Some(("git", git)) => list_matching(checkout, git)
            .map(Element::of_directory)
            .collect(),
        Some(("matrix", matrix)) => items_of(&matrix["generators"])
            .map(|it| generate(checkout, it))
            .multi_cartesian_product()
            .filter_map(|it| it.into_iter().reduce(|all, it| all.join(&it)))
            .collect(),
        _ => Vec::new(),
    })
}

/// Iterates over the directories with YAML files that a Git generator finds.
fn list_matching<'a>(checkout: &'a Checkout, git: &'a Value) -> impl Iterator<Item = &'a Path> {
    let (excluded, included): (Vec<&Value>, Vec<&Value>) =
        items_of(&git["directories"]).partition(|it| it["exclude"] == true);
    let fits = |patterns: &[&Value], directory: &Path| {
        let mut names = patterns.iter().map(|it| str_of(&it["path"]));
        names.any(|it| fits_wildcards(it, directory))
    };
    let all = (!included.is_empty()).then(|| checkout.texts());
    let all = all.into_iter().flatten().filter_map(|it| it.0.parent());
    all.unique()
        .filter(move |it| fits(&included, it) && !fits(&excluded, it))
}

/// Returns the directories that all Git generators of a set find.
pub fn list_generated(checkout: &Checkout, set: &Document) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let generators = &set.value["spec"]["generators"];
    walk(generators, &mut Vec::new(), &mut |_, it| {
        found.extend(list_matching(checkout, it).map(Path::to_owned));
    });
    found
}

/// Names the clusters or environments to which an `ApplicationSet` gives the same files.
pub fn name_generated(set: &Document) -> Option<String> {
    let spec = &set.value["spec"];
    let to = &spec["template"]["spec"]["destination"];
    let is_filled = |key| matches(r"\{\{|\$\{", str_of(&to[key]));
    let (mut elements, mut is_open) = (Vec::new(), false);
    walk(&spec["generators"], &mut Vec::new(), &mut |_, it| {
        elements.extend(items_of(&it["elements"]));
        is_open |= it.get("clusters").or(it.get("files")).is_some();
    });
    let has_path = |source: &Vec<_>| get(&set.value, source).get("path").is_some();
    let is_one_chart = !is_open && !list_sources(set).iter().any(has_path);
    let differs =
        is_filled("server") || is_filled("name") || is_filled("namespace") && is_one_chart;
    let names = elements.iter().filter_map(|it| {
        ["cluster", "env", "environment", "name"]
            .iter()
            .find_map(|key| it[key].as_str())
    });
    let names = names.unique().join(", ");
    let names = if names.is_empty() {
        names
    } else {
        format!(" ({names})")
    };
    (differs && (is_open || elements.len() != 1)).then(|| {
        format!(
            "the destinations of the ApplicationSet in {}{names}",
            set.place_of(&keys("spec.generators"))
        )
    })
}

//! Reads the tasks of Ansible that install a chart. It edits nothing.

use std::path::{Path, PathBuf};

use itertools::Itertools;
use regex::Captures;
use serde_json::Value;

use super::chart::Chart;
use super::checkout::Checkout;
use super::document::{Document, normalize};
use super::installer::{Installer, Rank};
use super::tool::Tool;
use crate::text::shell::{compile, find_match, matches, replace_matches};
use crate::text::template::{ACTION, COMPUTED};
use crate::text::value::{items_of, str_of, texts_of, walk};
use crate::text::yaml::{Key, Yaml, below, get};

/// A part of the values in an expression: a file, or a variable.
const OPERAND: &str = r#"lookup\(\s*['"](?:ansible\.builtin\.)?(file|template)['"]\s*,[^)]*?['"]([^'"]+)['"]\s*\)|[\w.=]+"#;
/// The words of an expression that only parse and merge.
const FILTER: &str = r"(?i)^(?:ansible\.builtin\.)?(?:from_yaml|combine|recursive=true)$";

/// A playbook, or a file of tasks.
struct TaskFile<'a, 'f> {
    checkout: &'a Checkout,
    file: &'f Path,
    text: &'f str,
    /// Each map in it, with its path.
    maps: Vec<(Vec<Key<'f>>, &'f Value)>,
}

/// Finds the tasks that install a server.
pub fn find_all(checkout: &Checkout) -> Vec<Installer<'_>> {
    let mut found = Vec::new();
    for (file, text) in checkout.texts().filter(|it| it.1.contains("chart_ref")) {
        let (root, mut maps) = (serde_saphyr::from_str(text).unwrap_or_default(), Vec::new());
        walk(&root, &mut Vec::new(), &mut |path, it| {
            maps.extend(it.is_object().then(|| (path.to_vec(), it)));
        });
        let tasks = TaskFile {
            checkout,
            file,
            text,
            maps,
        };
        // Variables may have the same keys.
        let all = tasks
            .maps
            .iter()
            .filter(|it| matches!(it.0.last(), Some(Key::Key(key)) if key.ends_with("helm")));
        found.extend(all.filter_map(|it| tasks.read_task(&it.0, get(&root, &it.0))));
    }
    found
}

impl<'a> TaskFile<'a, '_> {
    fn line_of(&self, path: &[Key<'_>]) -> usize {
        let at = Yaml::parse(self.text).map_or(0, |it| it.position(path));
        self.text[..at].matches('\n').count() + 1
    }

    fn place_at(&self, line: usize) -> String {
        format!("{}:{line}", self.file.display())
    }

    fn read_task(&self, path: &[Key<'_>], task: &Value) -> Option<Installer<'a>> {
        let read = |name: &str| task.get(name).unwrap_or(&task[format!("release_{name}")]);
        let line_of = |key| self.line_of(&below(path, key));
        let reference = self.expand(task["chart_ref"].as_str()?);
        let chart = Chart::find(self.checkout, &reference, self.file)
            .filter(|_| read("state") != "absent")?
            .with_version(task["chart_version"].as_str().unwrap_or_default());
        let found = Installer::new(
            self.checkout,
            chart,
            self.file,
            self.place_at(line_of("chart_ref")),
        );
        // An inventory may give a variable another value.
        let mut found = found.named(read("name").as_str(), read("namespace").as_str());
        (found.rank, found.tool) = (Rank::Managed, Some(Tool::Ansible));
        for name in texts_of(&task["values_files"]) {
            // Another task may have put it on the host.
            let copy = self.maps.iter().find(|it| it.1["dest"] == name);
            let source = copy.map_or(name, |it| str_of(&it.1["src"]));
            self.add_file(&mut found, source, copy.is_some(), line_of("values_files"));
        }
        for key in ["values", "release_values"]
            .into_iter()
            .filter(|it| !task[it].is_null())
        {
            self.add_values(&mut found, &task[key], line_of(key));
        }
        for key in ["values_files", "set_values"]
            .into_iter()
            .filter(|it| task[it].is_string())
        {
            found.unread.push(self.place_at(line_of(key)));
        }
        for item in items_of(&task["set_values"]) {
            let text = replace_matches(ACTION, str_of(&item["value"]), regex::NoExpand(COMPUTED));
            let from = (item["value_type"] == "file").then_some(self.file);
            found.set_all(
                self.checkout,
                &text,
                from,
                &self.place_at(line_of("set_values")),
            );
        }
        found.environments = name_inventories(self.checkout);
        Some(found)
    }

    /// Adds a map, or the files and variables that an expression merges.
    fn add_values(&self, found: &mut Installer<'a>, values: &Value, line: usize) {
        let add_map = |found: &mut Installer<'a>, map: Option<&Value>| {
            let document = map.and_then(|it| Document::of_value(self.file, line, it.clone()));
            found.add_masked(self.checkout, document, self.place_at(line));
        };
        let Some((text, operand)) = values.as_str().zip(compile(OPERAND)) else {
            return add_map(found, Some(values));
        };
        for it in operand.captures_iter(text) {
            match it.get(2) {
                Some(name) => self.add_file(found, name.as_str(), &it[1] == "template", line),
                None if matches(FILTER, &it[0]) => {}
                None => add_map(found, self.find_variable(&it[0])),
            }
        }
    }

    fn add_file(&self, found: &mut Installer<'a>, name: &str, is_template: bool, line: usize) {
        let checkout = self.checkout;
        match self.find_file(name) {
            Some(file) if is_template && let Some(text) = checkout.read(&file) => {
                found.add_template(checkout, &file, &text);
            }
            Some(file) => found.add_file(checkout, &file.to_string_lossy(), Path::new("")),
            None => found.unread.push(self.place_at(line)),
        }
    }

    /// Finds a file where Ansible looks for it.
    fn find_file(&self, name: &str) -> Option<PathBuf> {
        let name = replace_matches(r"^(?:\$\{_\})?/+", &self.expand(name), "");
        let places = self
            .file
            .ancestors()
            .skip(1)
            .cartesian_product(["templates", "files", ""]);
        let mut files = places.map(|it| normalize(&it.0.join(it.1).join(&name)));
        files.find(|file| self.checkout.tracked().contains(&&**file))
    }

    /// Returns the value of a variable that has only one in the repository.
    fn find_variable(&self, name: &str) -> Option<&Value> {
        let own = self.maps.iter().filter_map(|it| it.1["vars"].get(name));
        let all = self
            .checkout
            .documents
            .iter()
            .filter(|it| it.kind().is_empty());
        let all = all.filter_map(|it| it.written.get(name));
        own.chain(all).dedup().exactly_one().ok()
    }

    /// Fills in the variables of a name, which may have variables themselves.
    fn expand(&self, name: &str) -> String {
        let fill = |it: &Captures<'_>| {
            let mut keys = find_match(r"[\w.]+", &it[0]).unwrap_or_default().split('.');
            let value = keys.next().and_then(|it| self.find_variable(it));
            let value = value.and_then(|it| keys.fold(it, |it, key| &it[key]).as_str());
            value.unwrap_or(COMPUTED).to_owned()
        };
        (0..3).fold(name.to_owned(), |it, _| replace_matches(ACTION, &it, fill))
    }
}

/// Names the inventories, if there are several.
fn name_inventories(checkout: &Checkout) -> Option<String> {
    let all = checkout.tracked().filter_map(Path::to_str);
    let all = all.filter_map(|it| find_match(r"^(?:.*/)?inventor(?:y|ies)/[^/.][^/]*", it));
    let all = all.filter(|it| !matches(r"_vars$|example|sample|\.md$", it));
    let all: Vec<&str> = all.unique().collect();
    (all.len() > 1).then(|| format!("the inventories {}", all.join(", ")))
}

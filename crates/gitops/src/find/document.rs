//! One YAML document of a checkout, and its edits.

use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use crate::text::shell::matches;
use crate::text::template::list_variants;
use crate::text::yaml::{Change, Key, Node, Obstacle, Yaml};
use crate::{Error, Release, Result, credentials};
use baoctl_platform::chart::owners::makes_release;

/// The kind of an object that installs a chart.
pub const INSTALLER: &str = r"(?m)^kind: *(?:HelmRelease|Application)";

/// One document of a file.
#[derive(Debug, Clone)]
pub struct Document {
    /// The file, relative to the checkout.
    pub file: PathBuf,
    /// Its first byte in the file, and its first line.
    start: usize,
    pub first_line: usize,
    /// Its text.
    pub text: String,
    /// Its contents. Variables of Flux have their values, as far as the repository says them. It is
    /// null for a text that is no YAML, such as the template of a chart.
    pub value: Value,
    /// Its contents as they are written.
    pub written: Value,
    /// The namespace of its object, as far as the repository says it.
    pub namespace: Option<String>,
    /// True for a template whose actions are masked. It can be read, and must not be edited.
    pub is_masked: bool,
    /// What such a template gives under each of its conditions.
    variants: Vec<Value>,
}

/// The change of one file, with its reason.
#[derive(Debug, Clone)]
pub struct Edit {
    /// The file, relative to the checkout.
    pub file: PathBuf,
    /// What changes, in bytes of the file.
    pub change: Change,
}

impl Edit {
    /// Makes a change one of this file.
    pub fn new(file: &Path, change: Change) -> Self {
        let file = file.to_owned();
        Self { file, change }
    }

    /// True if it begins in these bytes.
    pub fn starts_in(&self, bytes: &Range<usize>) -> bool {
        bytes.contains(&self.change.range.start)
    }
}

/// Splits a file into its documents.
pub fn split(file: &Path, text: &str) -> Vec<Document> {
    let is_separator = |line: &str| line.trim_end() == "---" || line.starts_with("--- ");
    let (mut documents, mut start, mut first_line, mut at) = (Vec::new(), 0, 1, 0);
    for (line, number) in text.split_inclusive('\n').zip(1..) {
        if is_separator(line) {
            documents.extend(parse(file, &text[start..at], start, first_line));
            (start, first_line) = (at + line.len(), number + 1);
        }
        at += line.len();
    }
    documents.extend(parse(file, &text[start..], start, first_line));
    documents
}

fn parse(file: &Path, text: &str, start: usize, first_line: usize) -> Option<Document> {
    let value: Value = serde_saphyr::from_str(text).unwrap_or_default();
    let is_template = value.is_null() && text.contains("{{");
    let namespace = value["metadata"]["namespace"].as_str().map(str::to_owned);
    (value.is_object() || is_template).then(|| Document {
        file: file.to_owned(),
        start,
        first_line,
        text: text.to_owned(),
        written: value.clone(),
        value,
        namespace,
        is_masked: false,
        variants: Vec::new(),
    })
}

/// Returns the line at which a text stops being YAML. The parser's message may quote a secret.
pub fn find_syntax_error(text: &str) -> Option<u64> {
    let error = serde_saphyr::from_multiple::<Value>(text).err()?;
    Some(error.location().map_or(1, |it| it.line()))
}

impl Document {
    /// Reads a template that begins at a line of a file; `None` if it gives no map.
    pub fn of_template(file: &Path, line: usize, text: &str) -> Option<Self> {
        let all = list_variants(text);
        let all: Vec<Option<Self>> = all.iter().map(|it| parse(file, it, 0, line)).collect();
        // All branches at once may be no YAML.
        let possible = all.iter().skip(usize::from(all[0].is_none()));
        let variants = possible.map(|it| it.as_ref().map_or(Value::Null, |it| it.value.clone()));
        let variants = variants.collect();
        let first = all.into_iter().flatten().find(|it| it.value.is_object())?;
        Some(Self {
            is_masked: true,
            variants,
            ..first
        })
    }

    /// Makes a document of the map that a program has at a line; `None` for another value.
    pub fn of_value(file: &Path, line: usize, value: Value) -> Option<Self> {
        let empty = parse(file, "{}", 0, line).filter(|_| value.is_object())?;
        Some(Self {
            is_masked: true,
            written: value.clone(),
            value,
            ..empty
        })
    }

    /// True if the conditions of its template decide about a part. Variants with `None` do not count.
    pub fn has_condition_on<T: PartialEq>(&self, part: impl Fn(&Value) -> Option<T>) -> bool {
        !self.variants.iter().filter_map(part).all_equal()
    }

    /// True if both have the same place and contents.
    pub fn is_like(&self, other: &Self) -> bool {
        (&self.file, self.first_line, &self.written)
            == (&other.file, other.first_line, &other.written)
    }

    /// Returns the object's kind, or an empty text.
    pub fn kind(&self) -> &str {
        self.value["kind"].as_str().unwrap_or_default()
    }

    /// Returns the object's `apiVersion`, or an empty text.
    pub fn api_version(&self) -> &str {
        self.value["apiVersion"].as_str().unwrap_or_default()
    }

    /// Returns the object's name, or an empty text.
    pub fn name(&self) -> &str {
        self.value["metadata"]["name"].as_str().unwrap_or_default()
    }

    /// Returns the directory of its file.
    pub fn directory(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new(""))
    }

    /// True if it is a `HelmRelease` that makes the release.
    pub fn makes(&self, release: &Release) -> bool {
        let own = (self.name(), self.namespace.as_deref());
        let release = (&*release.name, &*release.namespace);
        self.kind() == "HelmRelease" && makes_release(&self.value["spec"], own, release)
    }

    /// True if it is a `HelmRelease` that names the release's chart, and no patch of one.
    pub fn installs(&self, release: &Release) -> bool {
        let spec = &self.value["spec"];
        self.makes(release) && !(spec["chart"].is_null() && spec["chartRef"].is_null())
    }

    /// Returns the document that a text in this one is; `None` if it is none.
    pub fn inner(&self, path: &[Key<'_>], text: &str) -> Option<Self> {
        let at = Yaml::parse(&self.text)?.position(path);
        let line = self.first_line + self.text[..at].matches('\n').count() + 1;
        parse(&self.file, text, 0, line)
    }

    /// Returns the installer that a template makes, with a variable for each unknown value.
    pub fn mask_template(&self) -> Option<Self> {
        let is_installer = || {
            matches(INSTALLER, &self.text)
                || matches(
                    "(?m)^(?:releases|environments|bases|helmfiles):",
                    &self.text,
                )
        };
        (self.value.is_null() && is_installer()).then_some(())?;
        Self::of_template(&self.file, self.first_line, &self.text)
    }

    /// Returns the document for edits.
    pub fn yaml(&self) -> Result<Yaml> {
        let parsed = Yaml::parse(&self.text).filter(|_| !self.is_masked);
        parsed.ok_or_else(|| self.refuse(0, "cannot be edited"))
    }

    /// True if an edit is about this document.
    pub fn has(&self, edit: &Edit) -> bool {
        edit.file == self.file && edit.starts_in(&self.locate(&(0..self.text.len())))
    }

    /// Turns bytes of the document into those of its file.
    pub fn locate(&self, bytes: &Range<usize>) -> Range<usize> {
        bytes.start + self.start..bytes.end + self.start
    }

    /// Turns a change of the document into one of its file.
    pub fn edit(&self, change: Change) -> Edit {
        let range = self.locate(&change.range);
        Edit::new(&self.file, Change { range, ..change })
    }

    /// Turns changes of the document into those of its file.
    pub fn edit_all(&self, changes: Vec<Change>) -> Vec<Edit> {
        changes.into_iter().map(|it| self.edit(it)).collect()
    }

    /// Returns the changes of [`Self::set`], in bytes of the document.
    pub fn merge(&self, path: &[Key<'_>], node: &Node) -> Result<Vec<Change>> {
        self.yaml()?.merge(path, node).map_err(self.obstacle())
    }

    /// Sets the values of `node` at a path, and keeps all others.
    pub fn set(&self, path: &[Key<'_>], node: &Node) -> Result<Vec<Edit>> {
        Ok(self.edit_all(self.merge(path, node)?))
    }

    /// Adds lines to the list or mapping at a path.
    pub fn append(&self, path: &[Key<'_>], lines: &str) -> Result<Edit> {
        let change = self.yaml()?.append(path, lines);
        Ok(self.edit(change.map_err(self.obstacle())?))
    }

    /// Returns file and line of a byte of the document.
    pub fn place(&self, at: usize) -> String {
        let line = self.first_line + self.text[..at].matches('\n').count();
        format!("{}:{line}", self.file.display())
    }

    /// Returns file, line and text of a comment. After the change, it may be on another line.
    pub fn quote(&self, at: usize) -> String {
        let line = self.text[at..].lines().next().unwrap_or_default();
        format!("{} `{}`", self.place(at), credentials::hide(line.trim()))
    }

    /// Creates the error of a place that cannot be edited.
    pub fn refuse(&self, at: usize, why: &str) -> Error {
        Error::Refused(format!("{} {why}", self.place(at)))
    }

    /// Turns an obstacle into an error with file and line.
    pub fn obstacle(&self) -> impl Fn(Obstacle) -> Error + '_ {
        |it| self.refuse(it.at, it.why)
    }

    /// Returns the place of a value.
    pub fn place_of(&self, path: &[Key<'_>]) -> String {
        let at = Yaml::parse(&self.text).map_or(0, |it| it.position(path));
        self.place(at)
    }
}

/// True if a path fits a name in which `*` stands for any text without a slash.
pub fn fits_wildcards(name: &str, path: &Path) -> bool {
    let pattern = regex::escape(name).replace(r"\*", "[^/]*");
    matches(&format!("^{pattern}$"), &path.to_string_lossy())
}

/// Resolves `.` and `..` in a path.
pub fn normalize(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut all, it| {
        match it {
            Component::ParentDir => drop(all.pop()),
            Component::CurDir => {}
            it => all.push(it),
        }
        all
    })
}

//! The YAML files of a Git checkout, and changes to them.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;
use similar::TextDiff;

use super::cluster::Clusters;
use super::document::{Document, Edit, normalize, split};
use super::live::LiveRelease;
use super::tool::{NO_VALUES, is_included};
use super::variables::Variables;
use crate::program::git;
use crate::text::shell::{matches, replace_matches};
use crate::text::style;
use crate::text::value::{items_of, texts_of};
use crate::text::yaml::{Change, apply};
use crate::{Error, Result, credentials};
use baoctl_core::files;

/// A template of Go, or a variable.
pub const TEMPLATE: &str = r"\{\{.*?\}\}|\$\{.*?\}";
/// The largest file that is read. Bundles of custom resource definitions have a few MiB.
pub(super) const MAX_FILE_BYTES: u64 = 16 << 20;

/// The tracked YAML files of a checkout, without those of other clusters.
#[derive(Clone, Default)]
pub struct Checkout {
    pub(super) root: PathBuf,
    /// The namespace of the release.
    pub(super) namespace: String,
    pub(super) files: BTreeMap<PathBuf, String>,
    /// The names of all tracked files, also of those of other clusters.
    pub(super) names: BTreeSet<PathBuf>,
    /// Files that are too large to be read.
    pub unread: Vec<PathBuf>,
    /// Their documents. Texts that are no YAML, such as templates of a chart, have none.
    pub documents: Vec<Document>,
    /// The installers in those templates.
    pub templates: Vec<Document>,
    /// Documents that `sops` has encrypted. A change would break their signature.
    pub encrypted: Vec<Document>,
    /// The directories of the clusters.
    pub clusters: Clusters,
    /// The `spec.path` of each Kustomization of Flux by its name, where kustomize makes that.
    pub rendered_paths: BTreeMap<String, String>,
    /// The variables of Flux.
    pub variables: Variables,
    /// The release as it runs, if its cluster was asked.
    pub live: Option<LiveRelease>,
    pub(super) derived: DerivedDocuments,
}

/// Documents that are made of programs and templates. The list grows while they are borrowed.
#[derive(Clone, Default)]
pub(super) struct DerivedDocuments(OnceCell<Box<(Document, Self)>>);

/// A file that kustomize puts into a `ConfigMap`.
pub struct GeneratedFile<'a> {
    /// The kustomization.
    pub by: &'a Document,
    /// The name of the `ConfigMap`.
    pub map: &'a str,
    /// Its key.
    pub key: String,
    /// The file, relative to the checkout.
    pub file: PathBuf,
}

impl Checkout {
    /// Keeps a document that no YAML file has. Equal ones are kept once.
    pub fn keep(&self, document: &Document) -> &Document {
        let mut rest = &self.derived;
        loop {
            let (kept, next) = &**rest
                .0
                .get_or_init(|| Box::new((document.clone(), DerivedDocuments::default())));
            if kept.is_like(document) {
                return kept;
            }
            rest = next;
        }
    }

    /// Iterates over the names of all tracked files.
    pub fn tracked(&self) -> impl Iterator<Item = &Path> {
        self.names.iter().map(PathBuf::as_path)
    }

    /// Iterates over the YAML files with their texts.
    pub fn texts(&self) -> impl Iterator<Item = (&Path, &str)> {
        self.files.iter().map(|(file, text)| (&**file, &**text))
    }

    /// Returns the YAML files in a directory and below, or that file itself.
    pub fn files_in(&self, path: &Path) -> impl Iterator<Item = &PathBuf> {
        let from = self.files.range(path.to_owned()..).map(|it| it.0);
        from.take_while(move |it| it.starts_with(path))
    }

    /// Returns file and line of an edit.
    pub fn place_of(&self, edit: &Edit) -> String {
        let text = self.read(&edit.file).unwrap_or_default();
        let before = text.get(..edit.change.range.start).unwrap_or_default();
        format!(
            "{}:{}",
            edit.file.display(),
            before.matches('\n').count() + 1
        )
    }

    /// Iterates over the objects of a kind.
    pub fn objects(&self, kind: &'static str) -> impl Iterator<Item = &Document> {
        self.documents.iter().filter(move |it| it.kind() == kind)
    }

    /// Iterates over the objects of a kind that have a name.
    pub fn named(&self, kind: &str, name: &str) -> impl Iterator<Item = &Document> {
        let all = self.documents.iter();
        all.filter(move |it| it.kind() == kind && it.name() == name)
    }

    /// Iterates over the documents of a file. All are sorted by the bytes of that name, as Git lists them.
    pub fn documents_of(&self, file: &Path) -> impl Iterator<Item = &Document> + use<'_> {
        let name = self.files.get_key_value(file).map(|it| it.0.as_os_str());
        let start = self
            .documents
            .partition_point(|it| Some(it.file.as_os_str()) < name);
        self.documents[start..]
            .iter()
            .take_while(move |it| Some(it.file.as_os_str()) == name)
    }

    /// Returns the first document of a file.
    pub fn document(&self, file: &Path) -> Option<&Document> {
        self.documents_of(file).next()
    }

    /// Finds a tracked file that is named from a directory or from one above it.
    ///
    /// The name may begin with a variable for a directory, or with the path of the checkout in its
    /// repository.
    pub fn find_file(&self, name: &str, from: &Path) -> Option<PathBuf> {
        let name = Path::new(match name.split_once('/') {
            Some((first, rest)) if first.starts_with('$') => rest,
            _ => name.trim_start_matches('/'),
        });
        let named = from.ancestors().map(|it| normalize(&it.join(name)));
        let own = self.root.canonicalize().unwrap_or_default();
        let above = name.ancestors().skip(1);
        let within = above.filter(|it| own.ends_with(normalize(it)));
        let within = within.filter_map(|it| Some(name.strip_prefix(it).ok()?.to_owned()));
        named.chain(within).find(|it| self.names.contains(it))
    }

    /// Finds the files that a name with templates or variables may stand for.
    pub fn find_templated(&self, name: &str, from: &Path) -> Vec<&Document> {
        if !matches(TEMPLATE, name) {
            return Vec::new();
        }
        let patterns = [from, Path::new("")].map(|it| {
            let name = normalize(&it.join(replace_matches(TEMPLATE, name, "\0")));
            regex::escape(&name.to_string_lossy()).replace('\0', ".+")
        });
        let pattern = format!("^(?:{})$", patterns.join("|"));
        let is_named = |it: &&Document| {
            // A template may stand for any file: only those of a server count.
            matches(&pattern, &it.file.to_string_lossy())
                && it.kind().is_empty()
                && it.text.contains("server:")
        };
        self.documents.iter().filter(is_named).collect()
    }

    /// Returns the tracked texts with a line that matches an extended regular expression.
    pub fn files_matching(&self, pattern: &str) -> Vec<PathBuf> {
        self.grep(&["-IE", pattern])
    }

    /// Returns the files of this cluster that `git grep` finds.
    fn grep(&self, arguments: &[&str]) -> Vec<PathBuf> {
        // It fails if there is none.
        let found = git(&self.root, &[&["grep", "-lz"], arguments].concat()).unwrap_or_default();
        let found = found.split_terminator('\0').map(PathBuf::from);
        found.filter(|it| !self.clusters.is_of_other(it)).collect()
    }

    /// Returns the tracked files with this text that have neither objects nor documentation.
    ///
    /// Of the YAML files these are the lists: tasks of Ansible, and JSON6902 patches.
    pub fn other_files_with(&self, text: &str) -> Vec<PathBuf> {
        let is_list = |it: &str| serde_saphyr::from_str::<Value>(it).is_ok_and(|it| it.is_array());
        let lists = self
            .texts()
            .filter(|it| it.1.contains(text) && is_list(it.1));
        let mut found = self.grep(&["-Fe", text, "--", ":!*.yaml", ":!*.yml", ":!*.md"]);
        found.extend(lists.map(|it| it.0.to_owned()));
        found.into_iter().unique().collect()
    }

    /// Reads a file of the checkout that may be no YAML, such as a script. Its lines end with `\n`.
    pub fn read(&self, file: &Path) -> Option<String> {
        if is_included(file) && !self.files.contains_key(file) {
            return Some(NO_VALUES.to_owned());
        }
        let read = || Some(split_mark(&self.read_as_is(file)?).1.replace("\r\n", "\n"));
        self.files.get(file).cloned().or_else(read)
    }

    /// Reads a file of the checkout with its own line ends.
    pub fn read_as_is(&self, file: &Path) -> Option<String> {
        String::from_utf8(files::read_limited(&self.root.join(file), MAX_FILE_BYTES).ok()?).ok()
    }

    /// Returns the files that kustomize puts into `ConfigMap`s.
    pub fn generated_files(&self) -> impl Iterator<Item = GeneratedFile<'_>> {
        self.documents.iter().flat_map(files_generated_by)
    }

    /// Returns the new text of each file that the edits change, with the file's line ends. It refuses
    /// to make a file that is no YAML any more.
    pub fn change<'a>(
        &self,
        edits: impl IntoIterator<Item = &'a Edit>,
    ) -> Result<BTreeMap<PathBuf, String>> {
        Ok(self.with_line_ends(self.change_lines(edits)?))
    }

    /// Gives new texts the line ends and the byte order mark that their files have.
    pub fn with_line_ends(
        &self,
        mut texts: BTreeMap<PathBuf, String>,
    ) -> BTreeMap<PathBuf, String> {
        for (file, new) in &mut texts {
            let [as_is, old] =
                [self.read_as_is(file), self.read(file)].map(Option::unwrap_or_default);
            let (mark, as_is) = split_mark(&as_is);
            *new = format!("{mark}{}", keep_line_ends(as_is, &old, new));
        }
        texts
    }

    /// Returns the texts of [`Self::change`] with `\n` as their line end.
    pub fn change_lines<'a>(
        &self,
        edits: impl IntoIterator<Item = &'a Edit>,
    ) -> Result<BTreeMap<PathBuf, String>> {
        let mut changes: BTreeMap<&Path, Vec<Change>> = BTreeMap::new();
        for edit in edits {
            let of_file = changes.entry(&edit.file).or_default();
            if !of_file.contains(&edit.change) {
                of_file.push(edit.change.clone());
            }
        }
        let change = |(file, changes): (&Path, Vec<Change>)| {
            let old = &self.read(file).unwrap_or_default();
            let documents = |text: &str| {
                let all = split(file, text).into_iter();
                all.filter(|it| it.value.is_object()).count()
            };
            let new = (!have_overlap(&changes)).then(|| apply(old, changes));
            let Some(new) = new.filter(|it| documents(it) >= documents(old)) else {
                let file = file.display();
                return Err(Error::Refused(format!(
                    "{file} cannot be changed safely: change it by hand, or write it one value per line"
                )));
            };
            Ok((file.to_owned(), new))
        };
        changes.into_iter().map(change).collect()
    }

    /// Returns the difference to new texts, as `git diff` shows it, but without credentials.
    pub fn diff(&self, new: &BTreeMap<PathBuf, String>) -> String {
        let of_file = |(file, text): (&PathBuf, &String)| {
            let old = self.read_as_is(file).unwrap_or_default();
            let (old, text) = (credentials::hide(&old), credentials::hide(text));
            let diff = TextDiff::from_lines(&old, &text);
            let (is_new, file) = (old.is_empty() && !self.names.contains(file), file.display());
            let old = if is_new {
                "/dev/null".to_owned()
            } else {
                format!("a/{file}")
            };
            let new = format!("b/{file}");
            diff.unified_diff().header(&old, &new).to_string()
        };
        new.iter().map(of_file).collect()
    }

    /// Adds a document to the end of a file.
    pub fn append(&self, file: &Path, document: &str) -> Edit {
        let text = &self.files[file];
        let gap = if text.ends_with('\n') { "" } else { "\n" };
        let text = format!("{gap}{}", style::like(text, document));
        let end = self.files[file].len();
        Edit::new(file, Change::new(end..end, text))
    }

    /// Returns its directory.
    pub fn root(&self) -> &Path {
        &self.root
    }
}

/// Returns the files that one kustomization puts into `ConfigMap`s.
pub fn files_generated_by(by: &Document) -> impl Iterator<Item = GeneratedFile<'_>> {
    items_of(&by.value["configMapGenerator"]).flat_map(move |generator| {
        texts_of(&generator["files"]).map(move |it| {
            let (key, file) = it.split_once('=').unwrap_or(("", it));
            let name = file.rsplit('/').next().unwrap_or_default();
            GeneratedFile {
                by,
                map: generator["name"].as_str().unwrap_or_default(),
                key: if key.is_empty() { name } else { key }.to_owned(),
                file: normalize(&by.directory().join(file)),
            }
        })
    })
}

/// Gives the lines of a changed text the ends that they have in its file.
fn keep_line_ends(as_is: &str, old: &str, new: &str) -> String {
    if !as_is.contains('\r') {
        return new.to_owned();
    }
    let lines: Vec<&str> = as_is.split_inclusive('\n').collect();
    let diff = TextDiff::from_lines(old, new);
    let kept = diff.iter_all_changes().filter_map(|it| {
        let line = || it.value().replace('\n', "\r\n");
        let kept = it.old_index().and_then(|index| lines.get(index));
        it.new_index()?;
        Some(kept.map_or_else(line, |it| (*it).to_owned()))
    });
    kept.collect()
}

/// True if two changes are about the same bytes.
fn have_overlap(changes: &[Change]) -> bool {
    let ranges = changes.iter().map(|it| (it.range.start, it.range.end));
    let mut pairs = ranges.sorted().tuple_windows();
    pairs.any(|((_, end), (start, _))| start < end)
}

/// Returns the byte order mark of a file, which a change keeps, and its text.
fn split_mark(text: &str) -> (&str, &str) {
    text.split_at(text.len() - text.trim_start_matches('\u{feff}').len())
}

//! The YAML files of a Git checkout, and changes to them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;
use similar::TextDiff;

use super::cluster::Clusters;
use super::document::{Document, Edit, normalize, split};
use super::namespaces::add_namespaces;
use super::variables::Variables;
use crate::files::file_error;
use crate::gitops::program::git;
use crate::gitops::text::style;
use crate::gitops::text::yaml::{Change, apply};
use crate::gitops::{Error, Release, Result};

/// The tracked YAML files of a checkout, without those of other clusters.
pub struct Checkout {
    root: PathBuf,
    files: BTreeMap<PathBuf, String>,
    /// Their documents. Texts that are no YAML, such as templates of a chart, have none.
    pub documents: Vec<Document>,
    /// Documents that `sops` has encrypted. A change would break their signature.
    pub encrypted: Vec<Document>,
    /// The directories of the clusters.
    pub clusters: Clusters,
    /// The variables of Flux.
    pub variables: Variables,
}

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
    /// Reads a checkout.
    pub fn open(root: &Path, release: &Release) -> Result<Self> {
        if !root.is_dir() {
            let why = format!("{} is no directory", root.display());
            return Err(Error::Refused(why));
        }
        let listed = git(root, &["ls-files", "-z", "*.yaml", "*.yml"])?;
        let names: Vec<&Path> = listed.split_terminator('\0').map(Path::new).collect();
        let clusters = Clusters::find(root, &names, release)?;
        let mut files = BTreeMap::new();
        let mut documents = Vec::new();
        for name in names.into_iter().filter(|it| !clusters.is_of_other(it)) {
            let path = root.join(name);
            // A link or a deleted file is no text to edit.
            if !path.symlink_metadata().is_ok_and(|it| it.is_file()) {
                continue;
            }
            let bytes = std::fs::read(&path).map_err(file_error("read", &path))?;
            // A file that is no UTF-8 is no YAML.
            if let Ok(text) = String::from_utf8(bytes) {
                let text = text.replace("\r\n", "\n");
                documents.extend(split(name, &text));
                files.insert(name.into(), text);
            }
        }
        let variables = Variables::find(&documents);
        for document in &mut documents {
            variables.resolve_all(&mut document.value);
        }
        add_namespaces(&mut documents);
        let (encrypted, documents) = documents
            .into_iter()
            .partition(|it| it.value["sops"].is_object());
        Ok(Self {
            root: root.to_owned(),
            files,
            documents,
            encrypted,
            clusters,
            variables,
        })
    }

    /// Returns the tracked files with this text that are neither YAML nor documentation.
    pub fn other_files_with(&self, text: &str) -> Vec<String> {
        let others = ["--", ":!*.yaml", ":!*.yml", ":!*.md"];
        let arguments = [
            &["grep", "--files-with-matches", "--fixed-strings", text][..],
            &others,
        ];
        // It fails if there is none.
        let found = git(&self.root, &arguments.concat()).unwrap_or_default();
        found.lines().map(str::to_owned).collect()
    }

    /// Reads a file of the checkout that may be no YAML, such as a script. Its lines end with `\n`.
    pub fn read(&self, file: &Path) -> Option<String> {
        let read = || Some(self.read_as_is(file)?.replace("\r\n", "\n"));
        self.files.get(file).cloned().or_else(read)
    }

    /// Reads a file of the checkout with its own line ends.
    pub fn read_as_is(&self, file: &Path) -> Option<String> {
        std::fs::read_to_string(self.root.join(file)).ok()
    }

    /// Returns the files that kustomize puts into `ConfigMap`s.
    pub fn generated_files(&self) -> impl Iterator<Item = GeneratedFile<'_>> {
        self.documents.iter().flat_map(|by| {
            let generators = by.value["configMapGenerator"].as_array();
            let generators = generators.into_iter().flatten();
            generators.flat_map(move |generator| {
                let map = generator["name"].as_str().unwrap_or_default();
                let files = generator["files"].as_array().into_iter().flatten();
                files.filter_map(Value::as_str).map(move |it| {
                    let (key, file) = it.split_once('=').unwrap_or(("", it));
                    let name = file.rsplit('/').next().unwrap_or_default();
                    let directory = by.file.parent().unwrap_or(Path::new(""));
                    GeneratedFile {
                        by,
                        map,
                        key: if key.is_empty() { name } else { key }.to_owned(),
                        file: normalize(&directory.join(file)),
                    }
                })
            })
        })
    }

    /// Returns the new text of each file that the edits change, with the file's line ends. It refuses
    /// to make a file that is no YAML any more.
    pub fn change<'a>(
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
            let unsafe_change = || {
                let file = file.display();
                Error::Refused(format!(
                    "{file} cannot be changed safely: change it by hand, or write it one value per line"
                ))
            };
            if have_overlap(&changes) {
                return Err(unsafe_change());
            }
            let new = apply(old, changes);
            let documents = |text| {
                let all = split(file, text).into_iter();
                all.filter(|it| it.value.is_object()).count()
            };
            if documents(&new) < documents(old) {
                return Err(unsafe_change());
            }
            let as_is = self.read_as_is(file).unwrap_or_default();
            Ok((file.to_owned(), keep_line_ends(&as_is, old, &new)))
        };
        changes.into_iter().map(change).collect()
    }

    /// Returns the difference to new texts, as `git diff` shows it.
    pub fn diff(&self, new: &BTreeMap<PathBuf, String>) -> String {
        let of_file = |(file, text): (&PathBuf, &String)| {
            let old = self.read_as_is(file).unwrap_or_default();
            let diff = TextDiff::from_lines(&old, text);
            let file = file.display();
            let (old, new) = (format!("a/{file}"), format!("b/{file}"));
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
        Edit {
            file: file.to_owned(),
            change: Change {
                range: end..end,
                text,
            },
        }
    }

    /// Returns its directory.
    pub fn root(&self) -> &Path {
        &self.root
    }
}

/// Gives the lines of a changed text the ends that they have in its file.
fn keep_line_ends(as_is: &str, old: &str, new: &str) -> String {
    if as_is == old {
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
    let mut ranges: Vec<_> = changes.iter().map(|it| it.range.clone()).collect();
    ranges.sort_by_key(|it| (it.start, it.end));
    ranges.windows(2).any(|it| it[1].start < it[0].end)
}

//! Reads a checkout, and gives its documents their variables and namespaces.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::path::{Path, PathBuf};

use super::checkout::{Checkout, MAX_FILE_BYTES};
use super::cluster::Clusters;
use super::document::{Document, split};
use super::namespaces::find_namespaces;
use super::tool::is_included;
use super::variables::Variables;
use crate::program::git;
use crate::{Release, Result, ensure};
use baoctl_core::files::file_error;

impl Checkout {
    /// Reads a checkout.
    pub fn open(root: &Path, release: &Release) -> Result<Self> {
        ensure!(root.is_dir(), "{} is no directory", root.display());
        let listed = git(root, &["ls-files", "-z"])?;
        let all = listed.split_terminator('\0');
        let yaml = all.clone().filter(|it| {
            [".yaml", ".yml", ".gotmpl"]
                .iter()
                .any(|end| it.ends_with(end))
        });
        let names: Vec<&Path> = yaml.map(Path::new).collect();
        let tracked: Vec<&Path> = all.map(Path::new).collect();
        let mut checkout = Self {
            root: root.to_owned(),
            namespace: release.namespace.clone(),
            names: tracked.iter().map(PathBuf::from).collect(),
            clusters: Clusters::find(root, &tracked, release)?,
            ..Self::default()
        };
        let mut documents = Vec::new();
        let is_read = |it: &&Path| !checkout.clusters.is_of_other(it);
        for name in names.into_iter().filter(is_read) {
            let path = root.join(name);
            // A link or a deleted file is no text to edit.
            let Some(found) = path.symlink_metadata().ok().filter(Metadata::is_file) else {
                continue;
            };
            if found.len() > MAX_FILE_BYTES {
                checkout.unread.push(name.to_owned());
                continue;
            }
            let bytes = std::fs::read(&path).map_err(file_error("read", &path))?;
            // A file that is no UTF-8 is no YAML.
            if let Ok(text) = String::from_utf8(bytes) {
                let text = text.replace("\r\n", "\n");
                documents.extend(split(name, &text));
                checkout.files.insert(name.into(), text);
            }
        }
        checkout.set_documents(documents);
        Ok(checkout)
    }

    /// Returns the checkout as it is after a change.
    pub fn with_texts(&self, texts: &BTreeMap<PathBuf, String>) -> Self {
        let mut changed = self.clone();
        let mut documents = std::mem::take(&mut changed.documents);
        documents.retain(|it| !texts.contains_key(&it.file));
        for document in &mut documents {
            document.value = document.written.clone();
        }
        for (file, text) in texts
            .iter()
            .filter(|it| self.files.contains_key(it.0) || is_included(it.0))
        {
            changed.names.insert(file.clone());
            let text = text.replace("\r\n", "\n");
            documents.extend(split(file, &text));
            changed.files.insert(file.clone(), text);
        }
        documents.append(&mut changed.encrypted);
        documents.sort_by(|left, right| left.file.as_os_str().cmp(right.file.as_os_str()));
        changed.set_documents(documents);
        changed
    }

    fn set_documents(&mut self, mut documents: Vec<Document>) {
        self.variables = Variables::find(&documents);
        for document in &mut documents {
            self.variables.resolve_all(&mut document.value, Into::into);
        }
        let masked = documents.iter().filter_map(Document::mask_template);
        self.templates = masked.collect();
        let is_encrypted = |it: &Document| it.value["sops"].is_object();
        (self.encrypted, self.documents) = documents.into_iter().partition(is_encrypted);
        let namespaces = find_namespaces(self, &self.namespace);
        let all = self.documents.iter_mut().chain(&mut self.encrypted);
        for (document, namespace) in all.zip(namespaces) {
            document.namespace = namespace;
        }
    }
}

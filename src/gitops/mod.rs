//! Changes a Git repository so that it has the release on Raft, for Flux, Argo CD and plain files.
//!
//! [`prepare`] reads a checkout and returns its change. [`compare_maker`] and [`compare_secret`]
//! compare with what the cluster has. Nothing here needs the cluster.
//!
//! Each directory imports only those after it: `publish`, `render`, `edit`, `find`, `text`.

mod edit;
mod find;
mod program;
mod publish;
mod render;
mod text;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;

use self::edit::{
    budget, certificate, clients, firewall, first_member, jobs, monitoring, network, outdated,
    raft, replicas, scripts,
};
use self::find::checkout::Checkout;
use self::find::document::{Document, Edit};
use self::find::values;
pub use self::publish::branch::{
    Branch, check_branch, check_is_current, current_branch, has_branch, remove_branch,
};
pub use self::publish::commit::commit;
use self::render::compare;
pub use self::render::compare::compare_maker;
pub use self::render::secrets::compare_secret;
use crate::files;
use crate::platform::TriedTarget;

/// Result of this layer.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a repository cannot be changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The repository has a shape that baoctl does not change; the text has file and line.
    #[error("{0}")]
    Refused(String),
    /// `git` or another program failed.
    #[error("{command} failed: {why}")]
    Program {
        /// The program and its subcommand.
        command: String,
        /// What it printed.
        why: String,
    },
    /// A file cannot be read or written.
    #[error(transparent)]
    File(#[from] files::FileError),
}

/// The release to look for.
#[derive(Debug, Clone)]
pub struct Release {
    /// Its name.
    pub name: String,
    /// Its namespace.
    pub namespace: String,
    /// Members that should exist.
    pub replicas: u32,
    /// `max_entry_size` in bytes, if its data has values over the default.
    pub max_entry_size: Option<u64>,
    /// The tag of its image, if the run has changed that.
    pub version: Option<String>,
    /// The directory of its cluster, relative to the checkout, if the repository has several.
    pub cluster: Option<PathBuf>,
    /// The context of its cluster. It says which directory that is, if they share a name.
    pub context: String,
}

/// What one part changes.
#[derive(Default)]
struct Part {
    /// What it does, as a line of a commit message.
    title: String,
    edits: Vec<Edit>,
    /// What the operator has to look at.
    notes: Vec<String>,
    /// Files that other clusters may use, each with what its change does to them.
    for_others: Vec<(PathBuf, String)>,
}

impl Part {
    fn new(title: impl Into<String>, edits: Vec<Edit>) -> Self {
        let title = title.into();
        Self {
            title,
            edits,
            ..Self::default()
        }
    }
}

/// The change of a repository.
#[derive(Debug)]
pub struct Change {
    /// The new texts, by file.
    files: BTreeMap<PathBuf, String>,
    /// What it does, a line each. Empty if the repository has everything.
    pub titles: Vec<String>,
    /// What baoctl does not change and the operator has to look at, a line each.
    pub notes: Vec<String>,
    /// The difference, as `git diff` shows it.
    pub diff: String,
    /// What Flux or Argo CD makes the release of, before the change. `None` if that is not known.
    maker: Option<Document>,
    /// The `spec` of the `HelmRelease` after the change, as Flux gets it.
    ///
    /// `None` if the changed values are elsewhere, or if only the cluster knows one of its variables.
    pub helm_release: Option<Value>,
}

impl Change {
    /// Returns what makes the release before the change, as Flux or Argo CD gets it.
    pub fn maker(&self) -> Option<&Value> {
        self.maker.as_ref().map(|it| &it.value["spec"])
    }

    /// True if there is nothing to change.
    pub const fn is_empty(&self) -> bool {
        self.titles.is_empty()
    }
}

/// Prepares the change of a checkout.
///
/// With `network_only` it is the part that is harmless before the move.
pub fn prepare(root: &Path, release: &Release, network_only: bool) -> Result<Change> {
    prepare_after_trial(root, release, network_only, None)
}

/// Prepares the change of a checkout, with what the run has repaired for its members.
pub(crate) fn prepare_after_trial(
    root: &Path,
    release: &Release,
    network_only: bool,
    tried: Option<TriedTarget>,
) -> Result<Change> {
    let checkout = Checkout::open(root, release)?;
    let mut found = values::find(&checkout, release)?;
    found.server_name = tried.and_then(|it| it.server_name);
    let has_followers = release.replicas > 1;
    let mut parts = Vec::new();
    if !network_only {
        parts.push(raft::change(&checkout, &found, release)?);
        parts.push(scripts::retry_unseal(&checkout, release, &found)?);
        parts.push(replicas::set_variable(&checkout, release, &found)?);
    }
    if !network_only && has_followers {
        parts.push(replicas::end_exemption(&checkout, release)?);
        parts.push(budget::keep_majority(&checkout, release, &found)?);
    }
    if has_followers {
        parts.push(network::open_policies(&checkout, release, &found)?);
        parts.push(firewall::open_firewalls(&checkout, &found)?);
    }
    if !network_only {
        parts.push(first_member::use_first_member(&checkout, release, &found)?);
        parts.push(clients::use_leader(&checkout, release, &found)?);
        if !found.is_on_raft() {
            parts.push(certificate::add_names(&checkout, release, &found)?);
        }
        parts.push(jobs::replace_changed(&checkout, &parts)?);
        parts.push(monitoring::watch_audit_volumes(&checkout, release, &found));
    }
    let files = checkout.change(parts.iter().flat_map(|it| &it.edits))?;
    let compared = compare::compare(&checkout, &found, release, &files, !network_only)?;
    let for_others = parts.iter().flat_map(|it| &it.for_others);
    let for_others = for_others.filter(|it| !checkout.clusters.is_own(&it.0));
    let for_others = for_others.filter_map(|(file, effect)| compared.note_on_others(file, effect));
    let mut notes: Vec<String> = for_others.collect();
    for note in parts.iter().flat_map(|it| &it.notes) {
        if !notes.contains(note) {
            notes.push(note.clone());
        }
    }
    if !network_only && !found.is_on_raft() {
        let is_about = |it: &&Document| found.is_in(it) || found.is_near(it, release);
        for document in checkout.documents.iter().filter(is_about) {
            let new = files.get(&document.file).unwrap_or(&document.text);
            let mut remaining = outdated::note_remaining(document, new);
            remaining.retain(|it| !notes.contains(it));
            notes.extend(remaining);
        }
    }
    notes.extend(compared.notes);
    parts.retain(|it| !it.edits.is_empty());
    Ok(Change {
        diff: checkout.diff(&files),
        maker: compared.maker,
        helm_release: compared.helm_release,
        files,
        titles: parts.into_iter().map(|it| it.title).collect(),
        notes,
    })
}

//! Changes a Git repository so that it has the release on Raft, for Flux, Argo CD and plain files.
//!
//! [`prepare`] reads a checkout and returns its change. [`compare_maker`] and [`compare_secret`]
//! compare with what the cluster has. `update` prepares the change for another version, seal or
//! key, and `undo` that of a rollback. Nothing here needs the cluster.
//!
//! Each directory imports only those after it: `publish`, `render`, `edit`, `find`, `text`.

mod credentials;
mod edit;
mod find;
mod plan;
mod program;
mod publish;
mod render;
mod text;
mod undo;
mod update;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use self::edit::{
    budget, certificate, clients, firewall, first_member, jobs, members, monitoring, network,
    obstacles, raft, replicas, scripts,
};
use self::find::checkout::Checkout;
use self::find::choice;
use self::find::document::{Document, Edit};
use self::find::installer::Rank;
use self::find::values::Values;
pub(crate) use self::plan::GitPlan;
pub(crate) use self::publish::branch::is_merged;
pub use self::publish::branch::{
    Branch, check_branch, check_is_current, current_branch, has_branch, remove_branch,
};
pub use self::publish::commit::commit;
pub use self::render::compare::compare_maker;
pub use self::render::secrets::compare_secret;
pub(crate) use self::render::secrets::{has_same_file, try_secret};
use self::render::{compare, flux, helm};
pub(crate) use self::undo::prepare_return;
pub(crate) use self::update::{UnsealField, Update};
use crate::model::StorageKind;
use crate::{files, platform};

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

/// Returns a refusal with this message unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        if !$condition {
            return Err($crate::gitops::Error::Refused(format!($($message)+)));
        }
    };
}
use ensure;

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
    /// True if no note is a hazard.
    is_advice: bool,
    /// Files that other clusters may use, each with what its change does to them.
    for_others: Vec<(PathBuf, String)>,
}

impl Part {
    const fn into_advice(mut self) -> Self {
        self.is_advice = true;
        self
    }

    fn with_notes(self, notes: Vec<String>) -> Self {
        Self { notes, ..self }
    }

    fn new(title: impl Into<String>, edits: Vec<Edit>) -> Self {
        Self {
            title: title.into(),
            edits,
            ..Self::default()
        }
    }
}

/// The change of a repository.
#[derive(Debug, Default)]
pub struct Change {
    /// The new texts, by file.
    files: BTreeMap<PathBuf, String>,
    /// What it does, a line each. Empty if the repository has everything.
    pub titles: Vec<String>,
    /// What baoctl does not change and the operator has to look at, a line each.
    pub notes: Vec<String>,
    /// The notes without which the merge may harm the servers, their data or their clients.
    pub(crate) hazards: Vec<String>,
    /// The difference, as `git diff` shows it.
    pub diff: String,
    /// What Flux or Argo CD makes the release of, before the change. `None` if that is not known.
    maker: Option<Document>,
    /// False if the values were not found and do not matter, so that there is no maker to compare.
    needs_maker: bool,
    /// What it means if it is empty.
    when_empty: &'static str,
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

    /// Says what an empty change means.
    pub(crate) const fn describe_empty(&self) -> &'static str {
        self.when_empty
    }

    /// Ends a result with the `next` step, or else with the number of open hazards.
    pub(crate) fn add_verdict(&self, result: &str, next: &str) -> String {
        if self.hazards.is_empty() || self.is_empty() {
            return format!("{result}{next}");
        }
        let hazards = crate::model::counted(self.hazards.len(), "open hazard");
        format!("{result}. Do not merge yet: {hazards} to resolve by hand")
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
    let mut plan = GitPlan::new(root.to_owned(), release.clone());
    plan.network_only = network_only;
    plan.prepare()
}

/// True if a checkout still has what a rollback has undone. `now` is the release that runs.
pub(crate) fn has_undone_change(plan: &GitPlan, now: &platform::Release) -> Result<bool> {
    if plan.update.is_some() {
        return Ok(plan.prepare()?.is_empty());
    }
    let mut checkout = Checkout::open(&plan.root, &plan.release)?;
    checkout.rendered_paths = flux::render_paths(&checkout)?;
    let found = choice::find(&checkout, &plan.release)?;
    Ok(found.is_on_raft()
        && (now.storage != StorageKind::Raft || found.count_members() > Some(now.replicas)))
}

/// Prepares the move to Raft, or to more members.
fn prepare_move(plan: &GitPlan) -> Result<Change> {
    let (release, network_only, chart) = (&plan.release, plan.network_only, plan.chart.as_deref());
    let mut checkout = Checkout::open(&plan.root, release)?;
    checkout.rendered_paths = flux::render_paths(&checkout)?;
    let mut found = choice::find(&checkout, release).map_err(|error| match error {
        Error::Refused(why) if plan.reads.is_some() => Error::Refused(format!(
            "{}\nValues that you set by hand also need those of `baoctl docs consistent-reads`",
            why.trim_end()
        )),
        error => error,
    })?;
    found.server_name = plan.tried.clone().and_then(|it| it.server_name);
    let has_followers = release.replicas > 1;
    let mut parts = Vec::new();
    if !network_only {
        parts.push(obstacles::check(&found)?);
        parts.push(raft::change(&found, plan.reads.as_ref())?.into_advice());
        parts.push(scripts::retry_unseal(&found)?);
        parts.push(replicas::set_variable(&found)?);
    }
    if !network_only && has_followers {
        if found.lacks_members() || !found.is_on_raft() {
            parts.push(members::check(&found));
        }
        parts.push(replicas::end_exemption(&checkout, release)?.into_advice());
        parts.push(budget::keep_majority(&found)?);
    }
    if has_followers {
        parts.push(network::open_policies(&found)?);
        parts.push(firewall::open_firewalls(&found)?);
    }
    if !network_only {
        parts.push(first_member::use_first_member(&found)?);
        parts.push(clients::use_leader(&found)?);
        if !found.is_on_raft() {
            parts.push(certificate::add_names(&found)?);
        }
        parts.push(jobs::replace_changed(&checkout, &parts)?);
        parts.push(monitoring::watch_audit_volumes(&found).into_advice());
    }
    let files = checkout.change(parts.iter().flat_map(|it| &it.edits))?;
    let compared = compare::compare(&found, &files, !network_only)?;
    let effects = |part| compared.name_effects(&checkout, part);
    let mut notes: Vec<String> = parts.iter().flat_map(effects).collect();
    notes.extend(parts.iter().flat_map(|it| &it.notes).unique().cloned());
    let advice = || parts.iter().filter(|it| it.is_advice);
    let is_advice = |note: &String| advice().any(|it| it.notes.contains(note));
    let hazards = notes.iter().filter(|it| !is_advice(it)).cloned().collect();
    notes.extend(compared.notes);
    for file in &checkout.unread {
        let why = "it is larger than the limit of 16 MiB, and was not read";
        notes.push(format!("check {}: {why}", file.display()));
    }
    let mut doubt = None;
    if !network_only {
        let changed = checkout.with_texts(&files);
        doubt = verify(&changed, &found, chart, compared.shows_raft)?;
    }
    let when_empty = match doubt {
        None => "Git already has the release on Raft",
        Some(_) => "found nothing to change in the values of the release; not verified",
    };
    notes.extend(doubt);
    parts.retain(|it| !it.edits.is_empty());
    Ok(Change {
        diff: checkout.diff(&files),
        maker: compared.maker,
        needs_maker: true,
        when_empty,
        helm_release: compared.helm_release,
        files,
        titles: parts.into_iter().map(|it| it.title).collect(),
        notes,
        hazards,
    })
}

/// Refuses a changed checkout that is not on Raft. Returns a note if no rendering shows that it is.
fn verify(
    changed: &Checkout,
    before: &Values<'_>,
    chart: Option<&str>,
    is_rendered: bool,
) -> Result<Option<String>> {
    let place = &before.installer.place;
    let after = choice::find(changed, before.release)?;
    ensure!(
        after.is_on_raft(),
        "after the change of {}, {place} would still give the release its old storage: set its values by hand",
        before.location.place()
    );
    let is_guessed = !is_rendered && matches!(before.installer.rank, Rank::Guessed | Rank::Chart);
    let doubt = match before.installer.unread.join(", ") {
        unread if !unread.is_empty() => {
            format!("it also has values that baoctl cannot read: {unread}")
        }
        _ if is_rendered && chart.is_none() => return Ok(None),
        _ => match helm::check_chart(&after, chart)? {
            None if is_guessed => {
                "it cannot tell what installs these values, although the chart makes Raft of them"
                    .to_owned()
            }
            Some(_) if is_guessed => "it cannot tell what installs these values".to_owned(),
            None => return Ok(None),
            Some(why) => format!("{why}. `baoctl land --render-chart CHART` renders it"),
        },
    };
    Ok(Some(format!(
        "not verified: before you merge, render the release of {place} and check that it has Raft storage. baoctl could not, because {doubt}"
    )))
}

//! Changes a Git repository so that it has the release on Raft, for Flux, Argo CD and plain files.
//!
//! [`prepare`] reads a checkout and returns its change. [`compare_maker`] and [`compare_secret`]
//! compare with what the cluster has. `update` prepares the change for another version, seal or
//! key, and `undo` that of a rollback. Nothing here needs the cluster.
//!
//! Each directory imports only those after it: `publish`, `render`, `edit`, `find`, `text`.
//!
//! It may use `platform` and the crates below that, but no particular platform.

mod by_hand;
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
mod verify;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use self::edit::{
    budget, certificate, clients, failure_policy, firewall, first_member, identities, include,
    indirect, jobs, leader_label, members, monitoring, network, nodes, obstacles, raft, replicas,
    scripts, unsealers, vault,
};
use self::find::checkout::Checkout;
use self::find::choice;
use self::find::document::{Document, Edit};
pub use self::find::live::LiveRelease;
use self::find::tool::Tool;
use self::find::values::{ConfigOrigin, Values};
pub use self::plan::GitPlan;
pub use self::publish::branch::{
    Branch, check_branch, check_is_current, current_branch, has_branch, is_merged, remove_branch,
};
pub use self::publish::commit::commit;
pub use self::render::compare::compare_maker;
pub use self::render::secrets::{compare_secret, has_same_file, try_secret};
use self::render::{compare, flux};
pub use self::undo::prepare_return;
pub use self::update::{UnsealField, Update};
use baoctl_core::files;
use baoctl_core::model::{StorageKind, quote};

/// Result of this layer.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a repository cannot be changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The repository has a shape that baoctl does not change; the text has file and line.
    #[error("{0}")]
    Refused(String),
    /// The same, with another way to move the release to Raft.
    #[error("{why}. {way}")]
    NotMovable { why: String, way: String },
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
            return Err($crate::Error::Refused(format!($($message)+)));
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

impl Release {
    /// Returns its context, or a placeholder for a printed command.
    fn name_context(&self) -> &str {
        if self.context.is_empty() {
            "NAME"
        } else {
            &self.context
        }
    }

    /// Returns the command that moves a server of its namespace to a new release.
    fn format_move(&self, source: &str) -> String {
        let [source, context, namespace] =
            [source, self.name_context(), &self.namespace].map(quote);
        format!(
            "baoctl migrate-vault --vault {source} --release NEW --context {context} -n {namespace}"
        )
    }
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
    /// True if its edits suit a single server too, so that other clusters may get them.
    is_harmless: bool,
    /// Files that other clusters may use, each with what its change does to them.
    for_others: Vec<(PathBuf, String)>,
}

impl Part {
    const fn into_advice(mut self) -> Self {
        self.is_advice = true;
        self
    }

    const fn into_harmless(mut self) -> Self {
        self.is_harmless = true;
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
    pub hazards: Vec<String>,
    /// The difference, as `git diff` shows it.
    pub diff: String,
    /// What Flux or Argo CD makes the release of, before the change. `None` if that is not known.
    maker: Option<Document>,
    /// False if the values were not found and do not matter, so that there is no maker to compare.
    needs_maker: bool,
    /// What applies the values, unless a controller does.
    tool: Option<Tool>,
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
    pub const fn describe_empty(&self) -> &'static str {
        self.when_empty
    }

    /// Names what applies the values; `None` for Flux and Argo CD.
    pub fn name_tool(&self) -> Option<&'static str> {
        self.tool.map(Tool::name)
    }

    /// Iterates over the notes as the operator reads them.
    pub fn list_tasks(&self) -> impl Iterator<Item = String> {
        self.notes.iter().map(|note| {
            let mark = if self.hazards.contains(note) {
                " (hazard)"
            } else {
                ""
            };
            format!("to do by hand: {note}{mark}")
        })
    }

    /// True if there is a change, and its merge may do harm.
    pub const fn has_hazards(&self) -> bool {
        !self.hazards.is_empty() && !self.is_empty()
    }

    /// Ends a result with the `next` step, or else with the number of open hazards.
    pub fn add_verdict(&self, result: &str, next: &str) -> String {
        if !self.has_hazards() {
            return format!("{result}{next}");
        }
        let hazards = baoctl_core::model::counted(self.hazards.len(), "open hazard");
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
pub fn has_undone_change(plan: &GitPlan, now: &baoctl_platform::Release) -> Result<bool> {
    if plan.update.is_some() {
        return Ok(plan.prepare()?.is_empty());
    }
    let mut checkout = Checkout::open(&plan.root, &plan.release)?;
    checkout.rendered_paths = flux::render_paths(&checkout)?;
    let found = choice::find(&checkout, &plan.release)?;
    let is_unknown = found.origin == ConfigOrigin::Unknown && found.installer.tool.is_none();
    ensure!(!is_unknown, "{}", found.describe_obstacle());
    Ok(found.is_on_raft()
        && (now.storage != StorageKind::Raft || found.count_members() > Some(now.replicas)))
}

/// Prepares the move to Raft, or to more members.
fn prepare_move(plan: &GitPlan) -> Result<Change> {
    let (release, is_whole) = (&plan.release, !plan.network_only);
    let mut checkout = Checkout::open(&plan.root, release)?;
    checkout.rendered_paths = flux::render_paths(&checkout)?;
    checkout.live.clone_from(&plan.live);
    let found = choice::find_unchecked(&checkout, release).and_then(|it| {
        // The refusal of another storage has the command for OpenBao.
        if is_whole || it.config.is_external() {
            vault::check(&it)?;
        }
        it.check()
    });
    let mut found = found.map_err(|error| match error {
        Error::Refused(_) | Error::NotMovable { .. } if plan.reads.is_some() => {
            Error::Refused(format!(
                "{}\nValues that you set by hand also need those of `baoctl docs consistent-reads`",
                error.to_string().trim_end()
            ))
        }
        error => error,
    })?;
    found.check_live()?;
    found.server_name = plan.tried.clone().and_then(|it| it.server_name);
    let mut parts = list_parts(&found, plan)?;
    let files = checkout.change(parts.iter().flat_map(|it| &it.edits))?;
    let (tool, has_values) = (
        found.installer.tool,
        files.contains_key(&found.location.document.file),
    );
    let is_by_hand =
        has_values && (found.origin == ConfigOrigin::Unknown || found.is_set_by_hand());
    let compared = if is_by_hand {
        compare::Comparison::default()
    } else {
        compare::compare(&found, &files, is_whole)?
    };
    let mut when_empty = "Git already has the release on Raft";
    if is_whole && !is_by_hand {
        let doubts = verify::verify(
            &checkout.with_texts(&files),
            &found,
            plan.chart.as_deref(),
            compared.shows_raft,
        )?;
        if doubts.iter().any(|it| !it.notes.is_empty()) {
            when_empty = "found nothing to change in the values of the release; not verified";
        }
        parts.extend(doubts);
    } else if is_whole {
        parts.push(Part::default().with_notes(verify::name_rivals(&found).collect()));
    }
    if is_whole {
        parts.extend(verify::doubt_default_config(&found));
    }
    let steps = include::list_steps(&found, has_values);
    if is_whole && !steps.notes.is_empty() {
        when_empty = "Git has the values for Raft, but the release does not get them yet";
        parts.insert(0, steps);
    }
    let mut notes = compared.name_effects(&found, &parts)?;
    notes.extend(parts.iter().flat_map(|it| &it.notes).unique().cloned());
    let advice = || parts.iter().filter(|it| it.is_advice);
    let is_advice = |note: &String| advice().any(|it| it.notes.contains(note));
    let hazards = notes.iter().filter(|it| !is_advice(it)).cloned().collect();
    notes.extend(compared.notes.into_iter().unique());
    for file in &checkout.unread {
        let why = "it is larger than the limit of 16 MiB, and was not read";
        notes.push(format!("check {}: {why}", file.display()));
    }
    parts.retain(|it| !it.edits.is_empty());
    let change = Change {
        diff: checkout.diff(&files),
        maker: compared.maker,
        needs_maker: true,
        tool,
        when_empty,
        helm_release: compared.helm_release,
        files,
        titles: parts.iter().map(|it| it.title.clone()).collect(),
        notes,
        hazards,
    };
    if is_by_hand {
        return Err(by_hand::refuse(&found, &change, &parts));
    }
    Ok(change)
}

/// Computes the parts of that move.
fn list_parts(found: &Values<'_>, plan: &GitPlan) -> Result<Vec<Part>> {
    let (checkout, release, network_only) = (found.checkout, &plan.release, plan.network_only);
    let has_followers = release.replicas > 1;
    let mut parts = Vec::new();
    if !network_only {
        parts.push(obstacles::check(found)?);
        parts.push(raft::change(found, plan.reads.as_ref())?.into_advice());
        parts.push(scripts::retry_unseal(found)?.into_harmless());
        parts.push(replicas::set_variable(found)?);
    }
    if !network_only && has_followers {
        if found.lacks_members() || !found.is_on_raft() {
            parts.push(members::check(found));
            parts.push(indirect::name_addresses(found));
            parts.push(nodes::name_small_clusters(found).into_advice());
        }
        parts.push(replicas::end_exemption(checkout, release)?.into_advice());
        parts.push(budget::keep_majority(found)?);
    }
    if has_followers {
        parts.push(network::open_policies(found)?.into_harmless());
        parts.push(firewall::open_firewalls(found)?.into_harmless());
    }
    if !network_only {
        let addressing = parts.len();
        parts.push(first_member::use_first_member(found)?);
        parts.push(clients::use_leader(found)?);
        parts.push(identities::name_variables(checkout, &parts[addressing..]));
        parts.push(certificate::add_names(found, &parts[addressing..])?);
        parts.push(leader_label::check(found));
        parts.push(failure_policy::keep_failed_release(found)?);
        if has_followers {
            parts.extend(unsealers::name_unsealers(found, &parts));
        }
        if !found.is_on_raft() {
            parts.push(include::list_advice(found));
        }
        parts.push(jobs::replace_changed(checkout, &parts)?);
        parts.push(monitoring::watch_audit_volumes(found).into_advice());
    }
    Ok(parts)
}

#[cfg(test)]
mod tests;

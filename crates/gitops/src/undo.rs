//! Prepares the commit that undoes a run's change, and keeps all that Git has got since.

mod values;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use self::values::{undo_settings, undo_storage};
use super::edit::{clients, jobs};
use super::find::checkout::Checkout;
use super::find::choice;
use super::find::document::{Document, split};
use super::find::readers::{Readers, open_whole};
use super::find::tool::{NO_VALUES, is_included};
use super::program::git;
use super::render::flux;
use super::text::undo::undo_lines;
use super::{Branch, Change, Error, GitPlan, Result};

/// Texts by their file.
type Texts = BTreeMap<PathBuf, String>;

/// Kinds whose change suits both storages. A Job would run again, and clients may need a certificate's names.
const KEPT_KINDS: [&str; 2] = ["Job", "Certificate"];

/// The commit of a run, with the texts of the files that it has changed.
struct RunCommit {
    id: String,
    before: Texts,
    after: Texts,
}

impl RunCommit {
    /// Finds it by its message, also if it was rebased. After a squash only its branch may have that.
    fn find(root: &Path, run: Uuid) -> Result<Self> {
        let words = format!("--grep=in run {run}");
        let search = |from| {
            git(
                root,
                &[
                    "log",
                    "-1",
                    "--no-merges",
                    "--format=%h",
                    &words,
                    from,
                    "--",
                ],
            )
        };
        let found = search("HEAD")? + &search("--all")?;
        let id = found.lines().next().map(str::to_owned);
        let id =
            id.ok_or_else(|| Error::Refused(format!("no commit of the checkout names run {run}")))?;
        let parent = format!("{id}^");
        let files = git(
            root,
            &[
                "diff",
                "--name-only",
                "--relative",
                "--no-renames",
                "--diff-filter=AM",
                "-z",
                &parent,
                &id,
                "--",
            ],
        )?;
        let read = |commit: &str| -> Result<Texts> {
            let texts = files.split_terminator('\0').filter_map(|file| {
                let read = |commit| {
                    git(
                        root,
                        &["cat-file", "--filters", &format!("{commit}:./{file}")],
                    )
                };
                let text = match read(&*parent) {
                    // A file to include stays without values, so that each list which names it still works.
                    Err(_) if !is_included(Path::new(file)) => return None,
                    Err(_) if commit == parent => Ok(NO_VALUES.to_owned()),
                    _ => read(commit),
                };
                Some(text.map(|it| (file.into(), it.replace("\r\n", "\n"))))
            });
            texts.collect()
        };
        Ok(Self {
            before: read(&parent)?,
            after: read(&id)?,
            id,
        })
    }

    /// Undoes its change of a file; `None` if later commits have changed the same lines.
    fn undo_file(&self, file: &Path, now: &str) -> Option<String> {
        let (text, is_whole) = undo_lines(&self.before[file], &self.after[file], now);
        is_whole.then_some(text)
    }

    /// Leaves its changes of [`KEPT_KINDS`] out of the undo.
    fn keep_lasting_changes(&mut self) {
        for (file, before) in &mut self.before {
            let is_kept = |it: &Document| KEPT_KINDS.contains(&it.kind());
            let [old, new] =
                [before, &self.after[file]].map(|it| split(file, it).into_iter().filter(is_kept));
            for (old, new) in old.zip(new) {
                *before = before.replacen(&old.text, &new.text, 1);
            }
        }
    }
}

/// Prepares the undo of a run whose change the checkout has, and its branch.
pub fn prepare_return(plan: &GitPlan, run: Uuid) -> Result<(Change, Branch)> {
    let (release, mut commit) = (&plan.release, RunCommit::find(&plan.root, run)?);
    commit.keep_lasting_changes();
    let mut checkout = Checkout::open(&plan.root, release)?;
    checkout.rendered_paths = flux::render_paths(&checkout)?;
    let old = checkout.with_texts(&commit.before);
    let leaves_raft = !choice::find_unchecked(&old, release)?.is_on_raft();
    let (mut change, id) = (Change::default(), &commit.id);
    let mut texts = if leaves_raft {
        undo_storage(&checkout, release, &commit, &mut change.hazards)?
    } else {
        undo_settings(&checkout, release, &commit)?
    };
    for file in commit.after.keys() {
        if texts.contains_key(file) {
            continue;
        }
        match checkout
            .read(file)
            .and_then(|now| commit.undo_file(file, &now))
        {
            Some(text) => drop(texts.insert(file.clone(), text)),
            None => change.hazards.push(format!(
                "{} has changed again: check what is left of commit {id} there",
                file.display()
            )),
        }
    }
    change
        .titles
        .push(format!("undo commit {id}, and keep later changes"));
    if leaves_raft {
        let undone = checkout.with_texts(&texts);
        let mut parts = vec![clients::leave_leader(
            &choice::find_unchecked(&undone, release)?,
            &texts,
        )];
        parts.push(jobs::replace_changed(&undone, &parts)?);
        texts.extend(undone.change_lines(parts.iter().flat_map(|it| &it.edits))?);
        for part in parts {
            change
                .titles
                .extend((!part.edits.is_empty()).then_some(part.title));
            change.hazards.extend(part.notes);
        }
        change.hazards.extend(name_other_clusters(&checkout, plan)?);
    }
    texts.retain(|file, text| checkout.read(file).as_ref() != Some(text));
    change.files = checkout.with_line_ends(texts);
    change.diff = checkout.diff(&change.files);
    change.notes.clone_from(&change.hazards);
    let branch = Branch::of_return(release, &change, run);
    Ok((change, branch))
}

/// Warns of values that clusters may share which still run on Raft.
fn name_other_clusters(checkout: &Checkout, plan: &GitPlan) -> Result<Option<String>> {
    let found = choice::find_unchecked(checkout, &plan.release)?;
    let (file, whole) = (&found.location.document.file, open_whole(&found)?);
    let readers = Readers::new(&found, whole.as_ref().unwrap_or(checkout));
    let names = readers
        .name_others([file].into_iter())
        .remove(file)
        .map(|it| format!(" ({})", it.0));
    let is_shared =
        names.is_some() || !checkout.clusters.others.is_empty() && !checkout.clusters.is_own(file);
    Ok(is_shared.then(|| format!(
        "other clusters may use {}{}: roll each of them back before the merge, or their servers do not start",
        file.display(),
        names.unwrap_or_default()
    )))
}

#[cfg(test)]
mod tests;

//! The branch that gets a change, and the state of the checkout that it starts from.

use std::path::Path;

use itertools::Itertools;
use uuid::Uuid;

use crate::program::git;
use crate::{Change, Error, Release, Result, ensure};
use baoctl_platform::ServerChange;

/// The branch that gets a change.
#[derive(Debug, Clone)]
pub struct Branch {
    /// Its name.
    pub name: String,
    /// The commit's message.
    pub message: String,
    /// Push it to `origin`.
    pub push: bool,
    /// Open a pull request with `gh` or `glab`.
    pub pull_request: bool,
}

impl Branch {
    /// Returns the name of the branch that a run commits to.
    pub fn of_run(release: &Release, run: Uuid) -> String {
        format!("baoctl/{}-raft{}", release.name, Self::id(Some(run)))
    }

    /// Returns the end of a branch's name. Releases of the same name in several clusters have one each.
    fn id(run: Option<Uuid>) -> String {
        let id = |run: Uuid| run.simple().to_string();
        run.map_or_else(String::new, |run| format!("-{}", &id(run)[24..]))
    }

    /// Names the branch of a change, and writes its message. `run` has moved the data.
    pub fn new(release: &Release, change: &Change, network_only: bool, run: Option<Uuid>) -> Self {
        let (name, id) = (&release.name, Self::id(run));
        if network_only {
            let subject = format!("Let the members of {name} reach each other");
            let body = "Allows traffic between the members. Safe to merge before the migration.";
            let branch = format!("baoctl/{name}-network{id}");
            return Self::with_message(branch, &subject, body, change);
        }
        let run = run.map_or_else(String::new, |run| format!(" in run {run}"));
        let subject = format!("Run {name} on Raft");
        let body = format!("`baoctl` has moved the data{run}.");
        Self::with_message(format!("baoctl/{name}-raft{id}"), &subject, &body, change)
    }

    pub(super) fn with_message(name: String, subject: &str, body: &str, change: &Change) -> Self {
        let list =
            |lines: &[String]| -> String { lines.iter().flat_map(|it| ["- ", it, "\n"]).collect() };
        let mut message = format!("{subject}\n\n{body}\n\n{}", list(&change.titles));
        if !change.hazards.is_empty() {
            message += "\nDo not merge yet. Open hazards:\n\n";
            message += &list(&change.hazards);
        }
        Self {
            name,
            message,
            push: false,
            pull_request: false,
        }
    }

    /// Names the branch that undoes the change of a run, and writes its message.
    pub(crate) fn of_return(release: &Release, change: &Change, run: Uuid) -> Self {
        let (name, id) = (&release.name, Self::id(Some(run)));
        let body = format!(
            "`baoctl` has rolled back run {run}.\nWithout this, Git would apply its change again."
        );
        Self::with_message(
            format!("baoctl/{name}-rollback{id}"),
            &format!("Roll back {name}"),
            &body,
            change,
        )
    }

    /// Returns the name of the branch for another version, another seal or other keys.
    pub fn name_update(release: &Release, servers: &ServerChange, run: Uuid) -> String {
        let of = match (&servers.version, &servers.seal) {
            (Some(_), _) => "upgrade",
            (_, Some(_)) => "seal",
            _ => "keys",
        };
        format!("baoctl/{}-{of}{}", release.name, Self::id(Some(run)))
    }

    /// Names the branch of such a change, and writes its message.
    pub(crate) fn of_update(
        release: &Release,
        servers: &ServerChange,
        change: &Change,
        run: Uuid,
    ) -> Self {
        let name = &release.name;
        let subject = match (&servers.version, &servers.seal) {
            (Some(version), _) => format!("Upgrade {name} to OpenBao {version}"),
            (_, Some((seal, _))) => format!("Migrate the seal of {name} to {}", seal.kind),
            _ => format!("Update the unseal Secret of {name} to its new keys"),
        };
        let body = format!(
            "`baoctl` has changed the cluster in run {run}.\nWithout this, Git would bring back what it had before."
        );
        let branch = Self::name_update(release, servers, run);
        Self::with_message(branch, &subject, &body, change)
    }
}

/// True if the checkout has a branch of this name.
pub fn has_branch(root: &Path, name: &str) -> Result<bool> {
    Ok(!git(root, &["branch", "--list", name])?.is_empty())
}

/// True if the checkout has the commit of a branch, or another one with the same change.
pub fn is_merged(root: &Path, name: &str) -> Result<bool> {
    Ok(!git(root, &["cherry", "HEAD", name])?.contains('+'))
}

/// Removes a branch of the checkout. Returns true if it was pushed: the remote keeps it.
pub fn remove_branch(root: &Path, name: &str) -> Result<bool> {
    let upstream = format!("{name}@{{upstream}}");
    let is_pushed = git(root, &["rev-parse", "--verify", "--quiet", &upstream]).is_ok();
    git(root, &["branch", "--delete", "--force", name])?;
    Ok(is_pushed)
}

/// Returns the branch that a checkout is on; `None` if it is on a commit, or no repository.
pub fn current_branch(root: &Path) -> Option<String> {
    let name = git(root, &["symbolic-ref", "--quiet", "--short", "HEAD"]).ok()?;
    Some(name.trim().to_owned())
}

/// Refuses a checkout with changes: the commit would be made of files that are not in it. It also
/// refuses one that lacks commits which were fetched already.
pub fn check_is_current(root: &Path) -> Result<()> {
    let changed = match git(root, &["status", "--porcelain", "--untracked-files=no"]) {
        Err(Error::Program { why, .. }) => {
            let root = root.display();
            return Err(Error::Refused(format!(
                "{root} is no Git checkout: {why}. Name yours with --repo. Without Git, see `baoctl docs other-tools`"
            )));
        }
        listed => listed?,
    };
    ensure!(
        changed.is_empty(),
        "{} has uncommitted changes: {}. Commit or stash them first",
        root.display(),
        changed.lines().filter_map(|it| it.get(3..)).join(", ")
    );
    // It fails without an upstream.
    let missing = git(root, &["rev-list", "--count", "HEAD..@{upstream}"]).unwrap_or_default();
    let (root, missing) = (root.display(), missing.trim());
    ensure!(
        matches!(missing, "" | "0"),
        "{root} is {missing} commits behind its upstream: run `git pull` first"
    );
    Ok(())
}

/// Refuses a checkout that is on another branch than before.
pub fn check_branch(root: &Path, before: Option<&str>) -> Result<()> {
    let now = current_branch(root);
    match before.filter(|it| now.as_deref() != Some(it)) {
        None => Ok(()),
        Some(before) => Err(Error::Refused(format!(
            "{} is no longer on branch {before}, which the change is for. Run `git switch {before}` first",
            root.display()
        ))),
    }
}

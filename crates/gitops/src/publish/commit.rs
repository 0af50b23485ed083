//! Puts changed files on a branch of their own.

use std::path::Path;

use super::branch::{Branch, has_branch};
use super::pull_request::open_request;
use crate::program::{git, run};
use crate::{Change, Error, Result};
use baoctl_core::files::file_error;

/// Creates the branch, pushes it and opens a pull request, as far as that is wanted.
pub fn commit(root: &Path, change: &Change, branch: &Branch) -> Result<String> {
    let name = &branch.name;
    let is_published = branch.push || branch.pull_request;
    if !has_branch(root, name)? {
        create(root, change, branch)?;
    } else if !is_published {
        return Err(Error::Refused(format!(
            "branch {name} exists already. If it is merged, pull and repeat the command. Otherwise publish it \
             with --push or --pull-request, or remove it with `git branch -D {name}`"
        )));
    }
    if is_published {
        git(root, &["push", "--set-upstream", "origin", name])?;
    }
    match (branch.pull_request, branch.push) {
        (true, _) => open_request(root, branch, change.has_hazards()),
        (false, true) => Ok(format!("pushed branch {name}")),
        (false, false) => Ok(format!("committed to branch {name}")),
    }
}

/// Creates the branch with one commit on top of the current one.
///
/// The working tree, its index and its branch stay as they are, so a killed process leaves nothing
/// half done.
fn create(root: &Path, change: &Change, branch: &Branch) -> Result<()> {
    let directory = baoctl_core::files::create_scratch()?;
    let index = directory.path().join("index");
    let run = |arguments: &[&str]| run("git", root, arguments, &[("GIT_INDEX_FILE", &index)]);
    run(&["read-tree", "HEAD"])?;
    let top = git(root, &["rev-parse", "--show-prefix"])?;
    for (file, text) in &change.files {
        let new = directory.path().join("file");
        std::fs::write(&new, text).map_err(file_error("write", &new))?;
        let name = format!("{}{}", top.trim(), file.display());
        // The path decides about filters, such as those of line ends.
        let path = format!("--path={name}");
        let blob = git(root, &["hash-object", "-w", &path, &new.to_string_lossy()])?;
        let file = file.to_string_lossy();
        let mode = run(&["ls-files", "--stage", "--full-name", "--", &file])?;
        let mode = mode.split(' ').find(|it| !it.is_empty());
        let entry = format!("{},{},{name}", mode.unwrap_or("100644"), blob.trim());
        run(&["update-index", "--add", "--cacheinfo", &entry])?;
    }
    let tree = run(&["write-tree"])?;
    let (tree, message) = (tree.trim(), &branch.message);
    let commit = git(root, &["commit-tree", tree, "-p", "HEAD", "-m", message])?;
    git(root, &["branch", &branch.name, commit.trim()]).map(drop)
}

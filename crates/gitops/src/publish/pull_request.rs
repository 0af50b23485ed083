//! Opens a pull request at GitHub, or a merge request at GitLab.

use std::path::Path;

use super::branch::{Branch, current_branch};
use crate::program::{git, run};
use crate::{Error, Result};

/// A hosting service and the words of its program.
struct Forge {
    name: &'static str,
    program: &'static str,
    create: &'static [&'static str],
    /// The flags for the branch, the description and the base branch.
    flags: [&'static str; 3],
}

const FORGES: [Forge; 2] = [
    Forge {
        name: "github",
        program: "gh",
        create: &["pr", "create"],
        flags: ["--head", "--body", "--base"],
    },
    Forge {
        name: "gitlab",
        program: "glab",
        create: &["mr", "create", "--yes"],
        flags: ["--source-branch", "--description", "--target-branch"],
    },
];

/// Returns the branch of `origin` that the checkout follows.
fn find_base(root: &Path) -> Option<String> {
    let same_name = format!("origin/{}", current_branch(root)?);
    ["@{upstream}", &same_name].into_iter().find_map(|it| {
        let name = git(root, &["rev-parse", "--symbolic-full-name", it]).ok()?;
        Some(name.trim().strip_prefix("refs/remotes/origin/")?.to_owned())
    })
}

/// Opens the request for a pushed branch. If the host's name says nothing, it tries each program.
///
/// Neither service merges a draft.
pub(super) fn open_request(root: &Path, branch: &Branch, is_draft: bool) -> Result<String> {
    let remote = git(root, &["remote", "get-url", "origin"])?;
    let address = remote.split_once("://").map_or(&*remote, |it| it.1);
    let address = address.split_once('@').map_or(address, |it| it.1);
    let host = address.split(['/', ':']).next().unwrap_or_default();
    let named = FORGES.iter().find(|it| host.contains(it.name));
    let (name, message) = (&branch.name, &branch.message);
    let (title, body) = message.split_once("\n\n").unwrap_or((message, ""));
    let base = find_base(root).filter(|it| it != name);
    let program = named.map_or("gh` or `glab", |it| it.program);
    let mut failure = Error::Refused(format!(
        "branch {name} is pushed. Open the pull request yourself, or install `{program}`"
    ));
    for forge in named.map_or(&FORGES[..], std::slice::from_ref) {
        let [head, description, onto] = forge.flags;
        let mut arguments = forge.create.to_vec();
        arguments.extend(is_draft.then_some("--draft"));
        arguments.extend([head, name]);
        arguments.extend(base.iter().flat_map(|base| [onto, base]));
        arguments.extend(["--title", title, description, body]);
        match run(forge.program, root, &arguments, &[]) {
            Ok(printed) if is_draft => return Ok(format!("opened {} as a draft", printed.trim())),
            Ok(printed) => return Ok(format!("opened {}", printed.trim())),
            // A program that has run says more than one that is missing.
            Err(error @ Error::Program { .. }) => failure = error,
            Err(_) => {}
        }
    }
    Err(failure)
}

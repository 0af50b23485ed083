//! Adds the commit to the version, as in `0.2.0+1a2b3c4d`, so that builds can be told apart.

use std::path::Path;
use std::process::Command;

/// What the program is made of.
const SOURCES: [&str; 5] = ["src", "crates", "runbooks", "Cargo.toml", "Cargo.lock"];

fn git(args: &[&str]) -> Option<String> {
    // Sources from an archive may lie within another repository.
    Path::new(".git").exists().then_some(())?;
    let mut git = Command::new("git");
    let output = git.arg("--no-optional-locks").args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

fn describe_commit() -> Option<String> {
    let commit = git(&["rev-parse", "HEAD"])?;
    let changes = git(&[&["status", "--porcelain", "--"], &SOURCES[..]].concat())?;
    let dirty = if changes.is_empty() { "" } else { ".dirty" };
    Some(format!("+{}{dirty}", commit.get(..8)?))
}

fn main() {
    let (version, commit) = (env!("CARGO_PKG_VERSION"), describe_commit());
    let commit = commit.unwrap_or_default();
    println!("cargo::rustc-env=BAOCTL_VERSION={version}{commit}");
    // A debug build keeps the commit of its sources: otherwise each commit would build all tests again.
    let is_release = std::env::var("PROFILE").is_ok_and(|it| it == "release");
    let log = git(&["rev-parse", "--git-path", "logs/HEAD"]).filter(|_| is_release);
    for path in SOURCES.into_iter().chain(log.as_deref()) {
        println!("cargo::rerun-if-changed={path}");
    }
}

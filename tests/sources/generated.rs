//! Generated files match the program: `make generated` writes them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

fn baoctl(args: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_baoctl"))
        .args(args)
        .output()
        .unwrap();
    assert!(output.status.success(), "{args:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn committed(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn completions_are_committed() {
    for (shell, file) in [
        ("bash", "baoctl.bash"),
        ("zsh", "_baoctl"),
        ("fish", "baoctl.fish"),
    ] {
        let fresh = baoctl(&["completions", shell]);
        assert!(fresh.contains("migrate-raft"));
        assert!(
            fresh == committed(&format!("completions/{file}")),
            "completions/{file} is out of date: `make generated`"
        );
    }
}

#[test]
fn manual_pages_are_committed() {
    let directory = tempfile::tempdir().unwrap();
    baoctl(&["man", "--out", directory.path().to_str().unwrap()]);
    let names = |directory: &Path| -> BTreeSet<String> {
        fs::read_dir(directory)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect()
    };
    let fresh = names(directory.path());
    let committed_pages = names(&Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/man"));
    assert_eq!(fresh, committed_pages, "`make generated`");
    assert!(fresh.contains("baoctl-migrate-raft.1"));
    for name in fresh {
        let page = fs::read_to_string(directory.path().join(&name)).unwrap();
        assert!(
            page == committed(&format!("docs/man/{name}")),
            "docs/man/{name} is out of date: `make generated`"
        );
    }
}

#[test]
fn short_help_of_each_command_fits_on_a_screen() {
    let help = baoctl(&["-h"]);
    let (listed, _) = help.split_once("\nOptions:").unwrap();
    let listed = listed.lines().filter_map(|it| it.strip_prefix("  "));
    for command in listed.filter_map(|it| it.split(' ').next().filter(|it| !it.is_empty())) {
        let short = baoctl(&[command, "-h"]);
        assert!(short.lines().count() <= 24, "{short}");
        // The flags that it leaves out must not be missing from both.
        for flag in ["--context", "--keys-file"] {
            let is_offered = baoctl(&[command, "--help"]).contains(&format!(" {flag} <"));
            assert_eq!(short.contains(&format!(" {flag} ")), is_offered, "{short}");
        }
    }
}

#[test]
fn pages_of_the_reference_are_committed() {
    let directory = tempfile::tempdir().unwrap();
    baoctl(&["man", "--markdown", directory.path().to_str().unwrap()]);
    for (name, words) in [
        ("commands.md", "| `--keep-writes` |"),
        ("exit-codes.md", "| 10 |"),
    ] {
        let page = fs::read_to_string(directory.path().join(name)).unwrap();
        assert!(page.contains(words), "{page}");
        assert!(
            page == committed(&format!("docs/reference/{name}")),
            "docs/reference/{name} is out of date: `make generated`"
        );
    }
    let help = baoctl(&["--help"]);
    for code in 0..=10 {
        assert!(
            help.contains(&format!("\n{code:>3}  ")),
            "{code} in:\n{help}"
        );
    }
}

/// Identifiers of checks as the sources of `directory` quote them.
fn check_ids(directory: &Path, found: &mut BTreeSet<String>) {
    const GROUPS: [&str; 8] = [
        "release-",
        "server-",
        "keys-",
        "data-",
        "space-",
        "snapshot-",
        "runbook-",
        "cluster-",
    ];
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            check_ids(&path, found);
            continue;
        }
        let text = fs::read_to_string(&path).unwrap();
        let quoted = text.split('"').skip(1).step_by(2);
        let ids = quoted.filter(|it| {
            GROUPS.iter().any(|group| it.starts_with(group))
                && it.chars().all(|it| it.is_ascii_lowercase() || it == '-')
        });
        found.extend(ids.map(str::to_owned));
    }
}

#[test]
fn every_check_is_in_the_reference() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates");
    let mut ids = BTreeSet::new();
    check_ids(&source.join("checks/src/check"), &mut ids);
    check_ids(&source.join("kubernetes/src/inspect"), &mut ids);
    assert!(ids.len() > 40, "{ids:?}");
    let reference = committed("docs/reference/checks.md");
    for id in ids {
        assert!(reference.contains(&format!("`{id}`")), "{id}");
    }
}

#[test]
fn tests_named_in_traps_and_guarantees_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let found = Command::new("git")
        .args(["grep", "-hoE", "[a-z0-9_]+", "--", "src", "crates", "tests"])
        .current_dir(root)
        .output()
        .unwrap();
    let names = String::from_utf8(found.stdout).unwrap();
    let names: BTreeSet<&str> = names.lines().collect();
    let traps = committed("docs/traps.md") + &committed("docs/guarantee-tests.md");
    let quoted = traps.split('`').skip(1).step_by(2);
    // Names of tests are sentences. Other names, of settings and functions, are shorter.
    let is_test = |it: &&str| {
        let is_name = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '_';
        it.matches('_').count() > 3 && it.chars().all(is_name)
    };
    let tests: Vec<&str> = quoted.filter(is_test).collect();
    assert!(tests.len() > 50, "{tests:?}");
    for test in tests {
        assert!(names.contains(test), "{test}");
    }
}

#[test]
fn version_names_a_commit_of_this_checkout_and_has_a_section_in_the_changelog() {
    let printed = baoctl(&["--version"]);
    let rest = printed.trim().strip_prefix("baoctl ").unwrap();
    let (version, commit) = rest.split_once('+').unwrap_or((rest, ""));
    assert!(committed("CHANGELOG.md").contains(&format!("\n## {version}\n")));
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    if !root.join(".git").exists() {
        return assert_eq!(commit, "");
    }
    let mut git = Command::new("git");
    git.args(["cat-file", "-t", commit.trim_end_matches(".dirty")]);
    assert_eq!(git.current_dir(root).output().unwrap().stdout, b"commit\n");
}

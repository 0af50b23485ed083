//! The operation that a runbook names, and the actions that baoctl adds to it.

use assert_cmd::cargo::cargo_bin_cmd;
use baoctl_actions::runbook::{EMBEDDED, Loaded};

fn refuse(name: &str, from: &str, to: &str) -> String {
    let text = Loaded::named(name).unwrap().text.replace(from, to);
    Loaded::parse(&text, "r.yaml", None)
        .unwrap_err()
        .to_string()
}

fn show(name: &str) -> String {
    let output = cargo_bin_cmd!("baoctl")
        .args(["runbook", "show", name])
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn operation_that_the_actions_do_not_carry_out_is_refused() {
    insta::assert_snapshot!(refuse("scale", "operation: scale", "operation: upgrade"), @"r.yaml:8:12: `operation: upgrade` needs the action `set-version`");
    let other = refuse("reseed", "operation: reseed", "operation: migrate-raft");
    assert!(other.contains("`store-keys` belongs to `operation: reseed`, but this runbook has `operation: migrate-raft`"), "{other}");
    let unknown = refuse("scale", "operation: scale", "operation: scael");
    assert!(
        unknown.starts_with("r.yaml:8:") && unknown.contains("`scale`"),
        "{unknown}"
    );
}

#[test]
fn shown_runbook_is_valid_and_lists_the_added_actions() {
    let mut added = String::new();
    for (name, text) in EMBEDDED {
        let shown = show(name);
        let read = Loaded::parse(&shown, name, None).unwrap();
        assert_eq!(read.runbook, Loaded::named(name).unwrap().runbook);
        if ["migrate-raft", "upgrade", "repair", "schedule-backups"].contains(&name) {
            added.extend(["--- ", name, shown.strip_prefix(text).unwrap()]);
        }
    }
    insta::assert_snapshot!(added);
}

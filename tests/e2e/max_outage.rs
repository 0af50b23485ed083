//! `baoctl watch`, and an outage that a program of the runbook makes longer than `--max-outage`.

use std::time::Duration;

use serde_json::Value;

use crate::cluster::cluster;
use crate::figures::Figures;
use crate::migration::{BY_RESTORE, MIGRATE};
use crate::release::{PLAIN, Release};
use crate::rollback::expect_rolled_back;

/// Value of `--max-outage`. The estimate is far below it, the program of the runbook above it.
const BUDGET: &str = "45s";

pub fn full_custom_runbook_rolls_back_after_max_outage() -> Figures {
    let release = Release::install("budget", PLAIN);
    let test_keys = [&BY_RESTORE[..], &["--until", "record-keys"]].concat();
    release.run(&release.with_consent(&test_keys)).expect(0);
    let output = release.run(&["watch", "--json", "--max-outage", BUDGET]);
    let output = output.expect(0);
    let seen: Value = serde_json::from_str(output.text.lines().next().unwrap()).unwrap();
    let seen = &seen["watch"];
    assert!(seen["outage"].as_f64() > Some(5.0), "{seen}");
    assert!(seen["entries"].as_u64() >= Some(300), "{seen}");
    assert_eq!(seen["drift"], Value::Null);
    release.run(&release.with_consent(&["rollback"])).expect(0);

    let default = include_str!("../../runbooks/migrate-raft.yaml");
    let before = "\n  - id: init\n";
    let wait = "\n  - id: wait\n    title: Wait for a program of one's own\n    rollback: nothing to undo\n    actions:\n      \
                - command: {title: wait, run: [sleep, \"90\"], impact: change, timeout: 120}\n";
    assert_eq!(default.matches(before).count(), 1);
    let book = release.directory.path().join("own.yaml");
    std::fs::write(&book, default.replace(before, &format!("{wait}{before}"))).unwrap();
    let own = ["migrate-raft", "--runbook", book.to_str().unwrap()];
    let own = [&own[..], &["--max-outage", BUDGET]].concat();
    let began = std::time::Instant::now();
    // The rollback is retried: the API server may be away at that moment.
    let output = release.run_with_listener(&release.with_consent(&own), |event| {
        let note = event["message"].as_str().unwrap_or_default();
        if note.contains("Rolling back to the old storage") {
            cluster().fault(&["apiserver", "restart"]);
        }
    });
    let output = output.expect(10);
    for words in ["exceeds --max-outage 45", "The run is rolled back"] {
        assert!(output.text.contains(words), "{}", output.text);
    }
    assert!(began.elapsed() < Duration::from_mins(3));
    expect_rolled_back(&release);
    Figures::default()
}

/// The service account loses its token after the trial, so that each server on Raft exits.
pub fn full_server_that_keeps_exiting_is_rolled_back_at_once() -> Figures {
    let release = Release::install("exits", PLAIN);
    let command = [&MIGRATE[..], &["--voters", "1", "--max-outage", "1h"]].concat();
    let output = release.run_with_listener(&release.with_consent(&command), |event| {
        if event["event"] == "action-started" && event["action"] == "suspend-automation" {
            let patch = r#"{"automountServiceAccountToken": false}"#;
            release.kubectl(&["patch", "serviceaccount", "openbao", "-p", patch]);
        }
    });
    let output = output.expect(10);
    for words in [
        "exited twice with code 1",
        "serviceaccount/token: no such file",
        "all changes are rolled back",
    ] {
        assert!(output.text.contains(words), "{}", output.text);
    }
    release.expect_unchanged_source();
    Figures::default()
}

//! The example runbook of the documentation, on real servers.

use std::os::unix::fs::PermissionsExt;

use crate::target::{MIGRATE, TestTarget, assert_whole, baoctl};
use serde_json::Value;

const ASK: &str = "Has the change board agreed to the outage?";

fn change_records(target: &TestTarget) -> Vec<String> {
    let files = std::fs::read_dir(target.path("books")).unwrap();
    let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    names
        .filter(|name| name.starts_with("change-") && name != "change-record.sh")
        .collect()
}

fn printed(target: &TestTarget) -> String {
    let file = target.work().join("run/commands/record-keys-5000.log");
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    std::fs::read_to_string(file).unwrap()
}

fn records(target: &TestTarget) -> Vec<Value> {
    let text = std::fs::read_to_string(target.journal()).unwrap();
    let lines = text.lines();
    lines
        .map(|line| serde_json::from_str::<Value>(line).unwrap()["entry"].clone())
        .collect()
}

#[test]
fn custom_runbook_runs_its_program_once_and_asks_its_question() {
    let target = TestTarget::new();
    let book = target.example();
    let args = [
        "rehearse",
        "--json",
        "--run-programs",
        "--entries=200",
        "--runbook",
    ];
    let output = target.run(&[&args[..], &[book.to_str().unwrap()]].concat());
    output.expect_code(0);
    assert_whole(&output.summary());

    let opened = change_records(&target);
    assert_eq!(opened.len(), 1);
    let words = format!("opened {}\n", opened[0]);
    let text = printed(&target);
    let opens = text.matches("./change-record.sh open\n").count();
    assert_eq!((opens, text.matches(&words).count()), (1, 1), "{text}");
    let told = output
        .events()
        .into_iter()
        .filter(|it| it["event"] == "output");
    let told: Vec<_> = told
        .map(|it| it["line"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(told, [words.trim_end()]);

    let asked = records(&target);
    let asked = asked
        .iter()
        .filter(|it| it["record"] == "confirmed" && it["question"] == ASK);
    assert_eq!(asked.count(), 1);
    for file in ["journal.jsonl", "log.jsonl", "report.md"] {
        let text = std::fs::read_to_string(target.work().join("run").join(file)).unwrap();
        assert!(!text.contains(words.trim_end()), "{file}");
    }
    let report = std::fs::read_to_string(target.work().join("run/report.md")).unwrap();
    assert!(
        report.contains("open a change record") && report.contains(ASK),
        "{report}"
    );
}

#[test]
fn pause_needs_an_answer_and_rollback_undoes_the_program() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let book = target.example();
    let output = target.run(&[&MIGRATE[..], &["--runbook", book.to_str().unwrap()]].concat());
    output.expect_code(3).expect_words(&[
        ASK,
        "Commands of the runbook may have changed more",
        "/work --approve change-board",
    ]);
    assert_eq!(change_records(&target).len(), 1);
    let again = target.run(&["migrate-raft", "--platform", "local", "--yes"]);
    again.expect_code(5).expect_words(&["an unfinished run"]);
    target.run(&["rollback", "--yes"]).expect_code(0);
    assert_eq!(change_records(&target).len(), 0);
    assert!(printed(&target).contains("./change-record.sh withdraw\nwithdrew change-"));
}

#[test]
fn missing_program_of_a_custom_runbook_is_found_before_any_change() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let book = target.example();
    std::fs::remove_file(target.path("books/change-record.sh")).unwrap();
    baoctl(&["runbook", "validate", book.to_str().unwrap()])
        .expect_code(0)
        .expect_words(&[
            "warning: program `./change-record.sh` is not in the directory of this file",
        ]);
    for command in [&["check"][..], &MIGRATE] {
        let output = target.run(&[command, &["--runbook", book.to_str().unwrap()]].concat());
        output.expect_code(5).expect_words(&[
            "books/change-record.sh` is not an executable file",
            "install it",
        ]);
    }
    assert!(records(&target).iter().all(|it| it["record"] != "intent"));
}

const BACK_UP: &str = "version: 1
name: back-up
title: Back up and ship
replicas: 3
steps:
  - id: backup
    title: Check and back up
    rollback: nothing to undo
    actions: [preflight, back-up]
  - id: ship
    title: Ship the backup
    rollback: removes the copy
    actions:
      - command: {title: ship, run: [touch, shipped], undo: [rm, shipped], impact: change}
";

#[test]
fn runbook_without_a_migration_runs_before_and_after_one() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let (book, shipped) = (target.path("back-up.yaml"), target.path("shipped"));
    std::fs::write(&book, BACK_UP).unwrap();
    let book = book.to_str().unwrap();
    baoctl(&["runbook", "validate", book]).expect_code(0);
    target.run(&["check", "--runbook", book]).expect_code(0);
    let back_up = || target.run(&["migrate-raft", "--yes", "--runbook", book]);
    let process = target.pid("openbao-0");
    for output in [back_up(), target.run(&["runbook", "run", book, "--yes"])] {
        output
            .expect_code(0)
            .expect_words(&["backup.tar", "no outage"]);
    }
    let refused = target.run(&["runbook", "run", target.example().to_str().unwrap()]);
    refused
        .expect_code(2)
        .expect_words(&["baoctl migrate-raft --runbook"]);
    assert!(shipped.exists());
    target
        .run(&["rollback", "--yes"])
        .expect_code(0)
        .expect_words(&["on its storage as before"]);
    assert!(!shipped.exists());
    back_up().expect_code(0);
    let clean_up = ["cleanup", "--grace=0s", "--yes", "--confirm-outage=local"];
    target.run(&clean_up).expect_code(0);
    assert_eq!(target.pid("openbao-0"), process);
    target.assert_data("openbao-0");

    target.migrate("operator-migrate", "finish").expect_code(0);
    back_up().expect_code(0).expect_words(&["backup.snap"]);
    target.run(&clean_up).expect_code(0);
    target
        .run(&["rollback", "migrate-raft", "--dry-run"])
        .expect_code(0);
}

#[test]
fn runbook_without_a_migration_is_rehearsed() {
    let target = TestTarget::new();
    let book = target.path("back-up.yaml");
    std::fs::write(&book, BACK_UP).unwrap();
    target
        .run(&[
            "rehearse",
            "--entries=50",
            "--runbook",
            book.to_str().unwrap(),
        ])
        .expect_code(0)
        .expect_words(&["no outage", "all unchanged"]);
}

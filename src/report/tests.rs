//! The report of a journal.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;

use super::leftovers::list_leftovers;
use super::*;
use baoctl_checks::context::{Backup, EntryComparison, Fact, Source, Timings};
use baoctl_core::journal::{ActionId, Header, Journal, RunbookText};
use baoctl_core::model::{ActionStatus, CheckStatus, Failure, Finding, Mode, ParityCounts, Target};

fn header() -> Header {
    let loaded = Loaded::named("migrate-raft").unwrap();
    Header {
        format: journal::FORMAT,
        baoctl: "0.1.0".to_owned(),
        run: uuid::Uuid::nil(),
        mode: Mode::Live,
        runbook: RunbookText::from(&loaded),
        target: Target {
            platform: "kubernetes".to_owned(),
            context: "prod".to_owned(),
            namespace: "vault".to_owned(),
            release: "openbao".to_owned(),
            uid: "u".to_owned(),
        },
        server: "https://openbao.vault.svc:8200".to_owned(),
        inputs: BTreeMap::new(),
        max_outage_ms: None,
    }
}

fn result(step: &str, action: usize, kind: &str, status: ActionStatus) -> Record {
    Record::Result {
        action: ActionId::new(step, action, kind),
        status,
        seconds: 1.0,
        summary: format!("effect of {kind}").into(),
        facts: BTreeMap::new(),
        serves_clients: false,
    }
}

#[track_caller]
fn assert_contains(text: &str, expected: &[&str]) {
    for expected in expected {
        assert!(text.contains(expected), "{expected:?} is not in:\n{text}");
    }
}

fn write_journal(directory: &Path, records: Vec<Record>) -> PathBuf {
    let path = directory.join("journal.jsonl");
    let mut journal = Journal::create(&path, header()).unwrap();
    for record in records {
        // Times have milliseconds.
        std::thread::sleep(std::time::Duration::from_millis(2));
        journal.append(record).unwrap();
    }
    path
}

fn disk_full() -> Failure {
    Failure {
        needs_rollback: false,
        outcome: None,
        step: Some("snapshot".to_owned()),
        message: "1 of 23 checks failed: space-run-directory".to_owned(),
        checks: vec![Finding {
            id: "space-run-directory".to_owned(),
            group: "room".to_owned(),
            status: CheckStatus::Fail,
            message: "the disk is full".to_owned(),
            hint: "make room".to_owned(),
        }],
        changed: "nothing on the server".to_owned(),
        next: vec!["baoctl resume".to_owned()],
        exit_code: 5,
    }
}

#[test]
fn report_of_failed_run_has_reason_and_server() {
    let directory = tempfile::tempdir().unwrap();
    let path = write_journal(directory.path(), vec![Record::Stopped(disk_full())]);
    let text = format_report(&path).unwrap();
    let expected = [
        "| server | https://openbao.vault.svc:8200 |",
        "**Failed** in step snapshot (exit code 5): 1 of 23 checks failed: space-run-directory",
        "- space-run-directory: the disk is full (make room)",
        "| space-run-directory | room | fail | the disk is full | make room |",
        "Changed: nothing on the server",
    ];
    assert_contains(&text, &expected);
    write_report(&path).unwrap();
    let mode = std::fs::metadata(report_beside(&path))
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn finished_rehearsal_has_no_leftovers() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("journal.jsonl");
    let mut rehearsal = header();
    rehearsal.mode = Mode::Rehearsal;
    let mut journal = Journal::create(&path, rehearsal).unwrap();
    let lock = result(
        "apply",
        5,
        "write-migration-lock",
        ActionStatus::AlreadyDone,
    );
    journal.append(lock).unwrap();
    assert_eq!(list_leftovers(journal.state(), &path), []);
    std::fs::write(directory.path().join("final.tar"), "").unwrap();
    let leftovers = list_leftovers(journal.state(), &path);
    assert!(
        leftovers[0].text.contains("the old data directory"),
        "{leftovers:?}"
    );
}

#[test]
fn report_of_rolled_back_run_has_reason() {
    let directory = tempfile::tempdir().unwrap();
    let began = result("apply", 0, "preview-switch", ActionStatus::AlreadyDone);
    let path = write_journal(
        directory.path(),
        vec![
            began,
            Record::Stopped(disk_full()),
            Record::Confirmed {
                step: "apply".to_owned(),
                question: "roll back 1 action".to_owned(),
                approved_by: "ops@host at the terminal".to_owned(),
            },
            Record::RollingBack {
                lost_writes: None,
                why: "requested by ops@host at the terminal".to_owned(),
            },
            Record::RolledBack,
        ],
    );
    let text = format_report(&path).unwrap();
    let expected = [
        "**Rolled back:** the source serves",
        "Why: requested by ops@host at the terminal.",
        "confirmed by ops@host at the terminal: roll back 1 action",
        "| outage | rolled back |",
        "The run had failed before: 1 of 23 checks failed: space-run-directory",
    ];
    assert_contains(&text, &expected);
}

#[test]
fn report_of_a_rescue_says_whether_clients_are_served() {
    let directory = tempfile::tempdir().unwrap();
    let source = Source {
        was_down: true,
        ..Source::default()
    };
    let mut checked = result("snapshot", 0, "preflight", ActionStatus::AlreadyDone);
    if let Record::Result { facts, .. } = &mut checked {
        let source = serde_json::to_value(source).unwrap();
        facts.insert(Source::NAME.to_owned(), source);
    }
    let rolling_back = Record::RollingBack {
        lost_writes: None,
        why: String::new(),
    };
    let report = |name: &str, end: Vec<Record>| {
        let directory = directory.path().join(name);
        std::fs::create_dir(&directory).unwrap();
        let records = [vec![checked.clone()], end].concat();
        format_report(&write_journal(&directory, records)).unwrap()
    };
    let rescued = report("rescued", vec![Record::Finished]);
    let expected = "### Outage\n\nThe server was down before the run, and serves again.";
    assert_contains(&rescued, &[expected]);
    let rolled_back = report("rolled-back", vec![rolling_back, Record::RolledBack]);
    assert_contains(&rolled_back, &["**Rolled back:** clients are not served"]);
    assert!(!rolled_back.contains("### Outage"), "{rolled_back}");
}

#[test]
fn report_of_automatic_rollback_has_reason_and_outage() {
    let directory = tempfile::tempdir().unwrap();
    let mark = |mark| Record::Mark { mark };
    let why = "the outage is longer than the 5s that were agreed to";
    let path = write_journal(
        directory.path(),
        vec![
            mark(Mark::OutageStarted),
            result("apply", 0, "preview-switch", ActionStatus::AlreadyDone),
            Record::RollingBack {
                lost_writes: None,
                why: why.to_owned(),
            },
            mark(Mark::OutageEnded),
            Record::RolledBack,
        ],
    );
    let text = format_report(&path).unwrap();
    let outcome = &text[text.find("## Outcome").unwrap()..text.find("## Steps").unwrap()];
    let expected = [
        "**Rolled back:** the source serves",
        &format!("Why: {why}."),
    ];
    assert_contains(outcome, &expected);
    let outage = outcome.split("### Outage\n\n").nth(1);
    let outage = outage.and_then(|it| it.lines().next());
    assert!(outage.is_some_and(|it| it.ends_with(" s.")), "{outcome}");
    assert!(!outcome.contains("had failed before"), "{outcome}");
}

#[test]
fn report_of_finished_run_has_leftovers_and_checksums() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("final.tar"), "").unwrap();
    let mut backed_up = result("snapshot", 1, "back-up", ActionStatus::AlreadyDone);
    if let Record::Result { facts, .. } = &mut backed_up {
        let backup = Backup {
            timings: Timings::default(),
            archive: PathBuf::from("backup.tar"),
            sha256: "5fc1".to_owned(),
            entries: 203,
            bytes: 9,
        };
        facts.insert(
            Backup::NAME.to_owned(),
            serde_json::to_value(backup).unwrap(),
        );
    }
    let path = write_journal(
        directory.path(),
        vec![
            Record::Stopped(disk_full()),
            backed_up,
            Record::Mark {
                mark: Mark::OutageStarted,
            },
            result(
                "apply",
                5,
                "write-migration-lock",
                ActionStatus::AlreadyDone,
            ),
            Record::Mark {
                mark: Mark::OutageEnded,
            },
            result("land", 0, "resume-automation", ActionStatus::AlreadyDone),
            Record::Finished,
        ],
    );
    let text = format_report(&path).unwrap();
    let outcome = &text[text.find("## Outcome").unwrap()..text.find("## Steps").unwrap()];
    let expected = [
        "**Done.**",
        "SHA-256 5fc1, 203 entries, 9 bytes",
        "the old data directory",
        "Lease and journal copy",
    ];
    assert_contains(outcome, &expected);
    assert!(
        outcome.contains("encrypted copies") && outcome.contains(": final.tar"),
        "{outcome}"
    );
    // Manual steps from before the outage are done.
    assert_eq!(outcome.matches("to do: ").count(), 1, "{outcome}");
    assert!(!outcome.contains("space-run-directory"), "{outcome}");
    let expected = ["**stopped**: 1 of 23", "manual step: save the new values"];
    assert_contains(&text, &expected);
}

#[test]
fn task_is_left_out_if_the_run_knows_it_to_be_done() {
    let list_tasks = |kind: &str, name: &str, value: serde_json::Value| {
        let mut last = result("end", 0, kind, ActionStatus::AlreadyDone);
        if let Record::Result { facts, .. } = &mut last {
            facts.insert(name.to_owned(), value);
        }
        let mark = |mark| Record::Mark { mark };
        let switch = Record::Intent {
            action: ActionId::new("apply", 0, "switch-to-raft"),
            calls: Vec::new(),
            facts: BTreeMap::new(),
            serves_clients: false,
        };
        let records = vec![
            mark(Mark::OutageStarted),
            switch,
            result("apply", 0, "switch-to-raft", ActionStatus::Done),
            mark(Mark::OutageEnded),
            result("land", 0, "resume-automation", ActionStatus::AlreadyDone),
            last,
            Record::Finished,
        ];
        let directory = tempfile::tempdir().unwrap();
        let path = write_journal(directory.path(), records);
        let tasks = list_leftovers(&journal::read(&path).unwrap(), &path);
        ["save the new values", "backup --schedule"]
            .map(|task| tasks.iter().any(|it| it.text.contains(task)))
    };
    let none = serde_json::Value::Null;
    assert_eq!(
        list_tasks("save-values", "saved-values", none.clone()),
        [true, true]
    );
    assert_eq!(
        list_tasks("save-values", "unchanged-values", true.into()),
        [false, true]
    );
    assert_eq!(
        list_tasks(journal::RETURN_TO_SOURCE, "other", none),
        [false, true]
    );
    assert_eq!(
        list_tasks("check-guard-rails", "snapshot-jobs", vec!["nightly"].into()),
        [true, false]
    );
}

/// Every section of a run with a comparison, a rewind and an outage.
#[test]
fn report_shows_comparison_outage_steps_and_calls() {
    let directory = tempfile::tempdir().unwrap();
    let counts = ParityCounts {
        identical: 200,
        written: 3,
        ..ParityCounts::default()
    };
    let comparison = EntryComparison {
        by_voter: BTreeMap::from([("openbao-0".to_owned(), counts)]),
        entries: 203,
    };
    let mut compared = result("verify", 1, "compare-entries", ActionStatus::AlreadyDone);
    if let Record::Result { facts, .. } = &mut compared {
        let value = serde_json::to_value(comparison).unwrap();
        facts.insert(EntryComparison::NAME.to_owned(), value);
    }
    let seal = Record::Intent {
        action: ActionId::new("apply", 5, "seal-source"),
        calls: vec!["openbao-0: PUT sys/seal".to_owned()],
        facts: BTreeMap::new(),
        serves_clients: false,
    };
    let path = write_journal(
        directory.path(),
        vec![
            seal,
            Record::Mark {
                mark: Mark::OutageStarted,
            },
            result("apply", 5, "seal-source", ActionStatus::Done),
            Record::Rewound {
                from: "restore".to_owned(),
                to: "init".to_owned(),
                steps: vec!["init".to_owned()],
                why: "no raft files".to_owned(),
            },
            Record::Failed {
                action: ActionId::new("init", 0, "init"),
                why: "a | b \u{1b}[2J".to_owned(),
            },
            Record::Mark {
                mark: Mark::OutageEnded,
            },
            compared,
            Record::Finished,
        ],
    );
    let text = format_report(&path).unwrap();
    let expected = [
        "# migrate-raft of vault\n",
        "Nothing is missing and every difference is explained. Entries in the source: 203.",
        "Voters compared, each by a snapshot of its own store: openbao-0.",
        "| identical | 200 | same key, same bytes |",
        "| missing | 0 | in the source and not in the cluster |",
        "** | the 203 entries of the source, and those that only the cluster has |",
        "| apply/seal-source | 0.",
        "| **all** | **",
        "seal-source: calls\n\n  ```text\n  openbao-0: PUT sys/seal\n  ```\n",
        "seal-source: done in 1.0 s: effect of seal-source",
        "**the outage started**",
        "**the outage ended** after ",
        "rewound from restore to init: no raft files",
        "**Warning:** init failed: a \\| b \u{fffd}\\[2J",
    ];
    assert_contains(&text, &expected);
}

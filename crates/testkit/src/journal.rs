//! Headers and records for the journal's tests.

use std::collections::BTreeMap;
use std::path::PathBuf;

use baoctl_core::journal::{ActionId, FORMAT, Header, Mark, Record, RunbookText};
use baoctl_core::model::{ActionStatus, Failure, Mode, Target};
use serde_json::json;

pub fn header() -> Header {
    Header {
        format: FORMAT,
        baoctl: "0.1.0".into(),
        run: uuid::Uuid::nil(),
        mode: Mode::Live,
        runbook: RunbookText {
            name: "r".into(),
            file: None,
            sha256: "00".into(),
            text: "version: 1\nname: \"r\" # ä\n".into(),
        },
        target: Target {
            platform: "local".into(),
            context: "c".into(),
            namespace: "n".into(),
            release: "openbao".into(),
            uid: "u".into(),
        },
        server: String::new(),
        inputs: BTreeMap::from([("archive-to".into(), "local".into())]),
        max_outage_ms: None,
    }
}

pub fn result(step: &str, action: usize, kind: &str, status: ActionStatus) -> Record {
    Record::Result {
        action: ActionId::new(step, action, kind),
        status,
        seconds: 0.5,
        summary: "ok".into(),
        facts: BTreeMap::from([(format!("{kind}-fact"), json!({"of": [step, action]}))]),
        serves_clients: false,
    }
}

/// Its files are in memory where that is possible: some tests write and sync thousands of journals.
pub fn directory() -> (tempfile::TempDir, PathBuf) {
    let directory = tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .unwrap();
    let path = directory.path().join("run.jsonl");
    (directory, path)
}

/// A run with a record of every kind.
pub fn all_kinds() -> Vec<Record> {
    let intent = |step: &str, kind: &str| Record::Intent {
        action: ActionId::new(step, 0, kind),
        calls: vec!["PUT /v1/sys/\u{1f512}".into(), "a \"quoted\"\nline".into()],
        facts: BTreeMap::new(),
        serves_clients: false,
    };
    let mark = |mark| Record::Mark { mark };
    vec![
        Record::Started(header()),
        result("snapshot", 0, "preflight", ActionStatus::AlreadyDone),
        Record::Confirmed {
            step: "apply".into(),
            question: "type n".into(),
            approved_by: "ops@host at the terminal".into(),
        },
        intent("apply", "seal-source"),
        mark(Mark::OutageStarted),
        result("apply", 0, "seal-source", ActionStatus::Done),
        intent("restore", "restore"),
        Record::Failed {
            action: ActionId::new("restore", 0, "restore"),
            why: "openbao-2 is not sealed".into(),
        },
        Record::Rewound {
            from: "restore".into(),
            to: "restore".into(),
            steps: vec!["restore".into()],
            why: "openbao-2 kept the data of the temporary cluster".into(),
        },
        Record::Stopped(Failure {
            needs_rollback: false,
            outcome: None,
            step: Some("restore".into()),
            message: "restore: openbao-2 kept the data of the temporary cluster".into(),
            checks: Vec::new(),
            changed: "nothing".into(),
            next: vec!["baoctl resume".into()],
            exit_code: 1,
        }),
        Record::Resumed {
            baoctl: "0.1.0".into(),
            pid: 7,
            runbook: None,
            max_outage_ms: None,
            cleanup: false,
        },
        intent("restore", "restore"),
        result("restore", 0, "restore", ActionStatus::Done),
        mark(Mark::OutageEnded),
        Record::Finished,
    ]
}

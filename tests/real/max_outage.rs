//! `--max-outage` on real servers.

use std::collections::BTreeMap;
use std::path::PathBuf;

use crate::target::{
    BY_RESTORE, MIGRATE, RESUME, SIGKILL, TestTarget, WORD, assert_compared, files, wait,
};
use baoctl_bao::{Health, Node};
use baoctl_platform::prelude::*;

const SIGSTOP: i32 = 19;

/// Returns the files of the entries that only clients write.
fn written(target: &TestTarget) -> BTreeMap<PathBuf, Vec<u8>> {
    let found = files(&target.work().join("nodes/openbao-0/data/logical"));
    assert!(found.len() > 100, "{}", found.len());
    found
}

fn with<'a>(command: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    [command, more].concat()
}

/// Expects that the source serves its old data from file storage, and that no server would find
/// Raft files.
fn assert_back(target: &TestTarget, before: &BTreeMap<PathBuf, Vec<u8>>) {
    let platform = target.platform();
    let node = target.node("openbao-0");
    assert_eq!(wait(node.health()).unwrap(), Health::Active);
    assert_eq!(wait(node.seal_status()).unwrap().storage_type, "file");
    for member in platform.members() {
        let volume = wait(platform.volume(&member)).unwrap();
        assert!(!volume.raft_files, "{member}");
    }
    assert!(*before == written(target), "the data is as it was");
}

#[test]
fn migration_does_not_start_when_the_estimate_exceeds_max_outage() {
    let target = TestTarget::with_source(&["--entries", "200"]);
    let before = written(&target);
    target
        .run(&with(&MIGRATE, &[BY_RESTORE, "--max-outage", "1s"]))
        .expect_code(5)
        .expect_words(&["estimated outage", "was not started", "--max-outage TIME"]);
    assert_back(&target, &before);
    // A refused limit is not recorded, and `status` shows the one in force.
    let journal = std::fs::read(target.journal()).unwrap();
    target
        .run(&with(&RESUME, &["--max-outage", "500ms"]))
        .expect_code(5)
        .expect_words(&["exceeds --max-outage 0.5s", "resume --max-outage TIME"]);
    assert_eq!(std::fs::read(target.journal()).unwrap(), journal);
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&["the outage may take 1 s at most (--max-outage)"]);
    let output = target.run(&with(&RESUME, &["--json", "--max-outage", "10m"]));
    output.expect_code(0);
    assert_compared(&output.summary());
    let expected = &output.summary()["expected"];
    assert!(expected["seconds"].as_f64() > expected["server"].as_f64());
    assert!(expected["server"].as_f64() > Some(1.0));
}

#[test]
fn full_resume_rolls_back_when_the_outage_has_exceeded_max_outage() {
    let moments = [
        ("migrate-raft", "apply", "copy-sealed-data"),
        ("migrate-by-restore", "init", "init"),
        ("migrate-by-restore", "restore", "restore"),
        ("migrate-by-restore", "unseal", "await-voters"),
    ];
    let runs = moments.map(|(book, step, action)| {
        std::thread::spawn(move || {
            let target = TestTarget::with_source(&["--entries", "200"]);
            let before = written(&target);
            let mut run = target.start(&with(&MIGRATE, &["--runbook", book]));
            run.until_action(step, action);
            run.signal(SIGKILL);
            assert_eq!(run.end(), -SIGKILL);
            target
                .run(&with(&RESUME, &["--max-outage", "100ms"]))
                .expect_code(10)
                .expect_words(&["exceeds --max-outage 0.1s", "The run is rolled back"]);
            assert_back(&target, &before);
            target.run(&["report"]).expect_code(0).expect_words(&[
                "Why: the outage exceeds --max-outage 0.1s.",
                "### Outage",
                " in the consent to the outage: ",
                " with --confirm-outage: ",
            ]);
        })
    });
    for run in runs {
        run.join().unwrap();
    }
}

#[test]
fn hung_server_leads_to_rollback_after_max_outage() {
    let target = TestTarget::with_source(&["--entries", "200"]);
    let before = written(&target);
    let book = [BY_RESTORE, "--max-outage", "60s"];
    let mut run = target.start(&with(&MIGRATE, &book));
    run.until_action("init", "init");
    crate::target::signal(target.pid("openbao-0"), SIGSTOP);
    let code = run.end();
    // The call may time out before the limit: then its outcome is unknown.
    assert!(code == 10 || code == 7, "{code}");
    assert_back(&target, &before);
    // Nothing hinders the next run.
    let output = target.run(&with(&MIGRATE, &["--json"]));
    output.expect_code(0);
    assert_compared(&output.summary());
}

/// Clients may have written since the unseal with the old key, so there is no automatic rollback.
#[test]
fn rollback_after_max_outage_needs_confirmation_once_clients_may_have_been_served() {
    let target = TestTarget::with_source(&["--entries", "200"]);
    let book = [BY_RESTORE];
    let mut run = target.start(&with(&MIGRATE, &book));
    run.until_action("restore", "unseal");
    crate::target::soon("the intent to unseal with the old key", || {
        let journal = std::fs::read_to_string(target.journal()).unwrap();
        let mut lines = journal.lines();
        lines.any(|line| {
            [
                r#""record":"intent""#,
                r#""step":"restore""#,
                r#""kind":"unseal""#,
            ]
            .iter()
            .all(|field| line.contains(field))
        })
    });
    run.signal(SIGKILL);
    assert_eq!(run.end(), -SIGKILL);
    let resume = ["resume", "--confirm-outage", WORD, "--max-outage", "100ms"];
    target.run(&resume).expect_code(3).expect_words(&["--yes"]);
    let output = target.run(&with(&RESUME, &["--json"]));
    output.expect_code(0);
    assert_compared(&output.summary());
}

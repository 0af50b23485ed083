//! `baoctl cleanup` on real servers.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use crate::target::{TestTarget, WORD, files, wait};
use baoctl_platform::prelude::*;

const CLEANUP: [&str; 5] = ["cleanup", "--grace", "0s", "--confirm-outage", WORD];

/// Returns the files on the first member's volume that do not belong to Raft.
fn beside_raft(target: &TestTarget) -> BTreeMap<PathBuf, Vec<u8>> {
    let data = target.work().join("nodes/openbao-0/data");
    files(&data)
        .into_iter()
        .map(|(path, file)| (path.strip_prefix(&data).unwrap().to_owned(), file))
        .filter(|(path, _)| !path.starts_with("raft") && !path.starts_with("vault.db"))
        .collect()
}

#[test]
fn cleanup_is_refused_before_the_grace_period_and_while_a_member_is_down() {
    let target = TestTarget::migrated("verify");
    target
        .run(&CLEANUP)
        .expect_code(5)
        .expect_words(&["has not ended", "baoctl resume"]);
    target.finish();
    let data = beside_raft(&target);
    assert!(data.len() > 100);
    target
        .run(&["cleanup", "--confirm-outage", WORD])
        .expect_code(5)
        .expect_words(&["less than 24h ago"]);
    crate::target::signal(target.pid("openbao-2"), 9);
    target.run(&CLEANUP).expect_code(5).expect_words(&[
        "openbao-2 is down (its log is ",
        "nothing was removed",
        "the new cluster serves the old data",
        "baoctl cleanup",
        "# when all members serve again",
    ]);
    assert_eq!(beside_raft(&target), data);
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&["finished", "9 of 9 steps done"]);
}

#[test]
fn cleanup_removes_exactly_what_its_dry_run_lists() {
    let target = TestTarget::migrated("land");
    let data = target.work().join("nodes/openbao-0/data");
    std::fs::write(data.join("core/notes.txt"), "mine").unwrap();
    let raft = wait(target.platform().volume("openbao-0")).unwrap();
    assert!(raft.raft_files);
    let before = beside_raft(&target);
    let list = target.run(&["cleanup", "--grace", "0s", "--dry-run"]);
    list.expect_code(0).expect_words(&[
        "files of the data directory",
        "keep the migration lock core/_migration",
        "1 other files stay: core/notes.txt",
        "backup.tar",
        "nothing was changed",
    ]);
    assert_eq!(beside_raft(&target), before);
    target
        .run(&["cleanup", "--grace", "0s", "--yes"])
        .expect_code(3)
        .expect_words(&["--confirm-outage local"]);

    let mut run = target.start(&CLEANUP);
    run.until(|event| event["event"] == "action-started")
        .unwrap();
    std::thread::sleep(Duration::from_millis(3));
    run.signal(9);
    if run.end() != 0 {
        for command in ["resume", "rollback"] {
            target.run(&[command]).expect_code(5);
        }
        target
            .run(&["status"])
            .expect_code(0)
            .expect_words(&["baoctl cleanup"]);
        target.run(&CLEANUP).expect_code(0);
    }
    let left = beside_raft(&target);
    assert_eq!(left.len(), 2, "{:?}", left.keys());
    assert_eq!(left[&PathBuf::from("core/notes.txt")], b"mine");
    let run = target.work().join("run");
    for name in ["backup.tar", "final.tar", "final.snap", "final.manifest"] {
        assert!(!run.join(name).exists(), "{name}");
    }
    target.assert_data(&target.leader());
    target
        .run(&["rollback", "--lose-writes", "--confirm-outage", WORD])
        .expect_code(5)
        .expect_words(&["cannot roll back"]);
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&["ended and cleaned up"]);
    target
        .run(&["report"])
        .expect_code(0)
        .expect_words(&["remove-source-data", "a rollback is no longer possible"]);
    // A second cleanup succeeds too.
    target.run(&CLEANUP).expect_code(0);
    crate::traps::assert_no_file_server_starts(&target);
    target
        .run(&["check"])
        .expect_code(0)
        .expect_words(&["the cluster is healthy"]);
}

/// Loses the Raft files of a cluster that is cleaned up, and restores it beside the migration lock.
pub fn restore_beside_the_lock(target: &TestTarget) {
    let (platform, snapshot) = (target.platform(), target.path("kept.snap"));
    std::fs::copy(target.work().join("run/latest.snap"), &snapshot).unwrap();
    target.run(&["repair", "--yes"]).expect_code(0);
    for member in platform.members() {
        wait(platform.kill_now(&member)).unwrap();
        wait(platform.move_raft_aside(&member, "lost", &crate::behaviour::armed())).unwrap();
    }
    let restore = ["restore", snapshot.to_str().unwrap(), "--yes"];
    target
        .run(&[&restore, &CLEANUP[3..]].concat())
        .expect_code(0);
    target.run(&CLEANUP).expect_code(0);
    target.assert_data(&target.leader());
}

#[test]
fn full_migration_lock_outlasts_a_repair_and_a_restore() {
    let target = TestTarget::migrated("land");
    target.run(&CLEANUP).expect_code(0);
    restore_beside_the_lock(&target);
    crate::traps::assert_no_file_server_starts(&target);
}

#[test]
fn cleanup_after_rollback_keeps_the_data_directory() {
    let target = TestTarget::migrated("restore");
    target
        .run(&["rollback", "--lose-writes", "--confirm-outage", WORD])
        .expect_code(0);
    let aside = || {
        wait(target.platform().volume("openbao-0"))
            .unwrap()
            .raft_aside
    };
    assert_eq!(aside().len(), 1);
    target.run(&CLEANUP).expect_code(0);
    assert_eq!(aside().len(), 0);
    target.assert_data("openbao-0");
}

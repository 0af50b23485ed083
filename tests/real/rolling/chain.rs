//! Commands in a row, with no cleanup between them.

use std::fs;

use baoctl_platform::SecretName;

use super::*;
use crate::seals::Seal;
use crate::target::baoctl;

/// Returns one field of each run.
fn history(target: &TestTarget, field: &str) -> Vec<Value> {
    let output = target.run(&["history", "--json"]);
    let all: Value = serde_json::from_str(&output.expect_code(0).out).unwrap();
    all["runs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it[field].clone())
        .collect()
}

fn has_old_data(target: &TestTarget) -> bool {
    wait(target.platform().volume("openbao-0"))
        .unwrap()
        .file_data
}

fn expect_that_history_reads_the_old_data(target: &TestTarget) {
    let keyring = target.work().join("nodes/openbao-0/data/core/_keyring");
    let (aside, verdict) = (target.path("keyring"), || {
        history(target, "rollback")[0].to_string()
    });
    fs::rename(&keyring, &aside).unwrap();
    assert!(verdict().starts_with("\"not "), "{}", verdict());
    assert_eq!(history(target, "can_roll_back"), [false]);
    fs::rename(&aside, &keyring).unwrap();
    assert!(verdict().starts_with("\"possible"), "{}", verdict());
}

fn migrated() -> TestTarget {
    let target = wrapped_source(&work::bao(), "", &["--shares=1", "--threshold=1"]);
    run(&target, &["migrate-raft", "--voters=1"]).expect_code(0);
    target
}

/// Lists the archives and snapshots in the run directory and below it.
fn list_copies(target: &TestTarget) -> Vec<String> {
    let files = crate::target::files(&target.work().join("run")).into_keys();
    let copies = files.filter(|it| it.extension().is_some_and(|it| it == "snap" || it == "tar"));
    copies
        .map(|it| it.file_name().unwrap().display().to_string())
        .collect()
}

#[test]
fn chain_is_rolled_back_run_by_run_to_file_storage() {
    let (target, seal) = (migrated(), Seal::of_file());
    let keys = format!("--keys-file={}", target.keys_file(&target.token()));
    run(&target, &["migrate-seal", "--seal", &seal.file(), &keys])
        .expect_code(0)
        .expect_words(&["needs the rollback of this run first"]);
    install(&target, "2.7.2");
    run(&target, &["upgrade", "--to=2.7.2"]).expect_code(0);
    let ids = history(&target, "run");
    assert_eq!(history(&target, "parent")[1..], ids[..2]);
    run(&target, &["rollback", "migrate-raft", "--lose-writes"])
        .expect_code(5)
        .expect_words(&["roll that back first"]);
    run(&target, &["rollback", "migrate-raft", "--dry-run"])
        .expect_code(5)
        .expect_words(&["next: baoctl rollback --dry-run"]);
    run(&target, &["rollback", "migrate-raft", "--keep-writes"])
        .expect_code(5)
        .expect_words(&["That can lose writes"]);
    run(&target, &["rollback", "scale"])
        .expect_code(2)
        .expect_words(&["baoctl history"]);

    // A refused command can be repeated, and is in the way of no other.
    for words in [&["scale", "--voters=1"][..], &["resume"]] {
        run(&target, words)
            .expect_code(5)
            .expect_words(&["there is nothing to do"]);
    }
    install(&target, "2.6.2");
    run(&target, &["rollback", "--lose-writes"]).expect_code(5);
    run(&target, &["rollback", "upgrade", "--lose-writes"]).expect_code(0);
    run(&target, &["rollback", "--lose-writes"]).expect_code(5);
    run(&target, &["cleanup", "upgrade", "--grace=0s"])
        .expect_code(0)
        .expect_words(&["cleanup --all"]);
    assert_each(&target, |it| it.version == "2.6.2" && it.kind == "static");

    let mut rollback = target.start(&[&["rollback", "migrate-seal"], &YES[..]].concat());
    rollback
        .until(|it| it["event"] == "action-started")
        .unwrap();
    rollback.signal(9);
    assert_ne!(rollback.end(), 0);
    run(&target, &["scale"])
        .expect_code(5)
        .expect_words(&["an unfinished run of `migrate-seal`"]);
    run(&target, &["rollback"]).expect_code(0);
    assert_each(&target, |it| it.kind == "shamir");

    let first = ids[0].as_str().unwrap();
    run(&target, &["rollback", "migrate-raft"])
        .expect_code(5)
        .expect_words(&[&format!("baoctl rollback {first} --lose-writes")]);
    run(&target, &["rollback", first, "--lose-writes"]).expect_code(0);
    assert_each(&target, |it| it.storage_type == "file");
    assert_eq!(
        history(&target, "status"),
        ["rolled-back", "rolled-back", "rolled-back", "refused"]
    );
    target
        .run(&["status"])
        .expect_words(&["migrate-raft: rolled back"]);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    target.assert_data("openbao-0");
}

#[test]
fn new_keys_end_earlier_rollbacks_and_the_cleanup_keeps_a_snapshot_that_they_open() {
    let target = migrated();
    expect_that_history_reads_the_old_data(&target);
    let out = target.path("new.json").display().to_string();
    let rotate = ["rotate-keys", "--shares=3", "--threshold=2", "--out", &out];
    run(&target, &[&rotate[..], &["--until=trial"]].concat()).expect_code(0);
    let asked = target.run(&["resume"]);
    asked
        .expect_code(3)
        .expect_words(&["this run ends the rollback of `migrate-raft`"]);
    run(&target, &["resume"]).expect_code(0);
    run(&target, &["rollback", "migrate-raft", "--lose-writes"])
        .expect_code(5)
        .expect_words(&["the old shares never become valid again"]);
    assert_eq!(history(&target, "can_roll_back"), [false, false]);

    let newest = fs::read_to_string(target.work().join("run/report.md")).unwrap();
    assert!(newest.contains("make-keys"), "{newest}");
    let report = target.run(&["report", "migrate-raft", "--json"]);
    let report: Value = serde_json::from_str(&report.expect_code(0).out).unwrap();
    assert_eq!(report["summary"]["parity"]["missing"], 0, "{report}");

    let copies = list_copies(&target);
    run(&target, &["cleanup", "--all"])
        .expect_code(5)
        .expect_words(&["cleanup --all --grace 0s"]);
    run(&target, &["cleanup", "--all", "--dry-run"])
        .expect_code(0)
        .expect_words(&["final.tar", "backup.snap", "latest.snap"]);
    assert!(has_old_data(&target) && list_copies(&target) == copies);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    assert!(!has_old_data(&target));
    assert_eq!(history(&target, "needs_cleanup"), [false, false]);
    assert_eq!(list_copies(&target), ["latest.snap"]);
    let latest = target.work().join("run/latest.snap").display().to_string();
    baoctl(&["snapshot", "list", &latest, "--keys-file", &out]).expect_code(0);
    run(&target, &["cleanup", "--no-snapshot"]).expect_code(0);
    assert_eq!(list_copies(&target), [""; 0]);
}

#[test]
fn old_storage_stays_while_a_later_seal_opens_nothing() {
    let (target, seal) = (migrated(), Seal::of_file());
    let keys = format!("--keys-file={}", target.keys_file(&target.token()));
    run(&target, &["migrate-seal", "--seal", &seal.file(), &keys]).expect_code(0);
    let (key, cleanup) = (
        seal.server.path("seal.key"),
        ["cleanup", "migrate-raft", "--grace=0s"],
    );
    fs::remove_file(&key).unwrap();
    run(&target, &cleanup)
        .expect_code(1)
        .expect_words(&["Restart no member"]);
    assert!(has_old_data(&target));
    assert_eq!(
        history(&target, "rollback")[0],
        "after the rollback of `migrate-seal`"
    );
    fs::write(&key, &seal.credential).unwrap();
    run(&target, &cleanup).expect_code(0);
    assert!(!has_old_data(&target));
    assert_eq!(history(&target, "can_roll_back"), [false, true]);
}

#[test]
fn full_old_keys_of_a_reseed_outlast_later_runs_and_their_cleanups() {
    let target = TestTarget::with_source(&["--entries=20"]);
    run(&target, &["reseed", "--lose-data", "--voters=1"]).expect_code(0);
    run(&target, &["scale"]).expect_code(0);
    let out = format!("--out={}", target.path("new.json").display());
    run(
        &target,
        &["rotate-keys", "--shares=3", "--threshold=2", &out],
    )
    .expect_code(0);
    clean_up(&target);
    assert!(target.keys(SecretName::Stash).is_some() && has_old_data(&target));
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    assert!(target.keys(SecretName::Stash).is_none() && !has_old_data(&target));
}

#[test]
fn full_copies_of_a_lost_cluster_outlast_its_restore_and_each_cleanup() {
    let target = migrated();
    let keys = format!("--keys-file={}", target.keys_file(&target.token()));
    clean_up(&target);
    install(&target, "2.7.2");
    run(&target, &["upgrade", "--to=2.7.2"]).expect_code(0);
    let file = |name: &str| target.work().join("run").join(name).display().to_string();
    let latest = fs::read(file("latest.snap")).unwrap();
    kill(&target, "openbao-0");
    let data = target.work().join("nodes/openbao-0/data");
    fs::remove_dir_all(&data).unwrap();
    fs::create_dir(&data).unwrap();
    restart(&target, "openbao-0").unwrap();
    // The upgrade has wrapped a value to test the leader, and its later snapshot has that.
    let flags = ["--voters=1", "--lose-writes", &keys];
    let restore = |name: &str, more: &[&str]| {
        run(
            &target,
            &[&["restore", &file(name)], &flags[..], more].concat(),
        )
        .expect_code(0);
    };

    fs::copy(file("backup.snap"), file("own.snap")).unwrap();
    restore("backup.snap", &["--until=apply"]);
    run(&target, &["rollback"]).expect_code(0);
    run(&target, &["cleanup", "--all", "--grace=0s"])
        .expect_code(5)
        .expect_words(&["no cluster serves"]);
    let copies = crate::target::files(&target.work().join("run/runs"));
    assert!(copies.keys().any(|it| it.ends_with("backup.snap")));
    restore("own.snap", &[]);
    clean_up(&target);
    assert_ne!(fs::read(file("latest.snap")).unwrap(), latest);
    assert!(
        list_copies(&target)
            .iter()
            .any(|it| fs::read(file(it)).unwrap() == latest)
    );
}

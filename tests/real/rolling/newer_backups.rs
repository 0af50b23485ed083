//! A repair compares the stores with the backups.

use std::fs;
use std::time::SystemTime;

use super::accidents::{has, list_given_up, lose_disk, put, type_printed};
use super::repair::{assert_healthy, damage, data};
use super::*;

/// Leaves only a member that lacks the write `later`, which a backup has.
fn outdate_survivor() -> (TestTarget, CommandOutput) {
    let target = cluster("3");
    kill(&target, "openbao-2");
    put(&target, "later");
    let saved = target.path("saved").display().to_string();
    target.run(&["backup", &saved, "--keep=1"]).expect_code(0);
    lose_disk(&target, "openbao-0");
    lose_disk(&target, "openbao-1");
    let refusal = run(&target, &["repair"]);
    refusal
        .expect_code(5)
        .expect_words(&["is not the newest data", "ago)"]);
    (target, refusal)
}

#[test]
fn full_backup_that_is_newer_than_the_survivor_is_offered_first() {
    let (target, refusal) = outdate_survivor();
    type_printed(&target, &refusal, "next:").expect_code(0);
    assert!(has(&target, "later"));
    assert_healthy(&target);
    let kept = list_given_up(&target);
    assert!(matches!(&kept[..], [it] if it.to_string_lossy().ends_with("replaced-store.snap")));
}

#[test]
fn full_named_backup_is_compared_with_the_store_of_an_earlier_repair_and_with_the_log() {
    let (target, first) = (cluster("1"), "openbao-0");
    let saved = target.path("saved");
    target
        .run(&["backup", saved.to_str().unwrap()])
        .expect_code(0);
    let mut files = fs::read_dir(saved).unwrap().map(|it| it.unwrap().path());
    let file = files.find(|it| it.extension().unwrap() == "snap").unwrap();
    // A copy has the time at which it was made, and not that of its data.
    let copied = SystemTime::now() + Duration::from_hours(1);
    fs::File::open(&file).unwrap().set_modified(copied).unwrap();
    put(&target, "later");
    kill(&target, first);
    fs::write(data(&target, first).join("raft/raft.db"), [7; 16384]).unwrap();
    run(&target, &["repair"]).expect_code(0);
    put(&target, "last");
    damage(&target, first);

    let mut output = run(
        &target,
        &["repair", "--from-backup", file.to_str().unwrap()],
    );
    for newer in [
        "member-0.snap of ",
        "the log of a member whose store is lost",
    ] {
        output.expect_code(5).expect_words(&[newer]);
        output = type_printed(&target, &output, "next:");
    }
    output
        .expect_code(0)
        .expect_words(&["the replaced Raft log stays in"]);
    assert_eq!(["later", "last"].map(|it| has(&target, it)), [true, false]);
}

#[test]
fn full_newer_backup_that_is_given_up_outlasts_backups_and_cleanups() {
    let (target, refusal) = outdate_survivor();
    type_printed(&target, &refusal, "--lose-writes").expect_code(0);
    assert!(!has(&target, "later"));
    let saved = target.path("saved").display().to_string();
    target.run(&["backup", &saved, "--keep=1"]).expect_code(0);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    let (file, keys) = (list_given_up(&target).remove(0), target.keys_file(""));
    crate::target::baoctl(&[
        "snapshot",
        "get",
        file.to_str().unwrap(),
        "legacy/later",
        "--keys-file",
        &keys,
    ])
    .expect_code(0);
}

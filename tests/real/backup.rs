//! `baoctl backup` into a directory.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::target::{MIGRATE, TestTarget, baoctl, files};

#[test]
fn backup_removes_only_its_own_snapshots_and_no_verified_one_for_an_unverified() {
    let target = TestTarget::with_source(&["--entries", "30"]);
    let directory = target.path("it's $HOME");
    let run = |flags: &[&str]| {
        target.run(&[&["backup", directory.to_str().unwrap(), "--json"], flags].concat())
    };
    let save = |flags: &[&str]| -> Value {
        run(flags).expect_code(0).events().pop().unwrap()["backup"].take()
    };
    run(&[])
        .expect_code(5)
        .expect_words(&["baoctl migrate-raft"]);
    let direct = ["--voters=1"];
    target.run(&[&MIGRATE[..], &direct].concat()).expect_code(0);
    run(&["--dry-run"]).expect_code(0);
    for wrong in ["--keep=0", "--schedule", "--fetch", "--repo=."] {
        run(&[wrong]).expect_code(2);
    }
    run(&["--keys-file", &target.keys_file("s.unknown")]).expect_code(5);
    assert!(!directory.exists());

    let first = save(&[]);
    assert_eq!(first["verified"], true);
    let first = first["file"].as_str().unwrap();
    baoctl(&[
        "snapshot",
        "verify",
        first,
        "--keys-file",
        &target.keys_file(""),
    ])
    .expect_code(0);
    let prefix = first.rsplit_once('-').unwrap().0;
    let [old, future] = [2001, 2999].map(|it| format!("{prefix}-{it}0101T000000Z.snap"));
    let others = [
        format!("{old}.keep"),
        format!("{prefix}-mine.snap"),
        format!(
            "{}/backup-00000000-20010101T000000Z.snap",
            directory.display()
        ),
    ];
    for file in others.iter().chain([&old]) {
        fs::copy(first, file).unwrap();
    }
    fs::rename(first, &future).unwrap();

    let (before, wrong) = (files(&directory), target.path("wrong.json"));
    let keys = json!({"unseal_keys_b64": ["A".repeat(43) + "="], "root_token": target.token()});
    fs::write(&wrong, keys.to_string()).unwrap();
    run(&["--keep=1", "--keys-file", wrong.to_str().unwrap()])
        .expect_code(1)
        .expect_words(&["unverified-"]);
    assert_eq!(files(&directory).len(), before.len() + 1);

    let lock = fs::File::open(&directory).unwrap();
    lock.lock().unwrap();
    run(&[]).expect_code(6);
    drop(lock);
    let of_killed = directory.join(".baoctl-backup.part");
    fs::create_dir(&of_killed).unwrap();
    fs::write(of_killed.join("part.temp"), "cut").unwrap();
    assert_eq!(save(&["--keep=2"])["removed"], json!([old]));
    let last = save(&["--keep=1"]);
    assert!(Path::new(last["file"].as_str().unwrap()).exists());
    assert!(!Path::new(&future).exists() && !of_killed.exists());
    assert!(others.iter().all(|it| Path::new(it).exists()));
}

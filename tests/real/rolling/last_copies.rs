//! No command without a `--lose-…` flag removes the last copy of an acknowledged write.

use std::fs;
use std::path::{Path, PathBuf};

use super::accidents::{has, list_given_up, put, type_printed};
use super::repair::data;
use super::*;
use crate::target::baoctl;

const FIRST: &str = "openbao-0";
const CLEANUP: [&str; 3] = ["cleanup", "--all", "--grace=0s"];
const ONE_VOTER: [&str; 2] = ["migrate-raft", "--voters=1"];

/// Removes the store and the log of a member. What was moved aside stays.
fn lose_store(target: &TestTarget, member: &str) {
    kill(target, member);
    let _ = fs::remove_file(data(target, member).join("vault.db"));
    let _ = fs::remove_dir_all(data(target, member).join("raft"));
}

fn has_secret(file: &Path, name: &str, keys: &str) -> bool {
    let (file, path) = (file.to_str().unwrap(), format!("legacy/{name}"));
    baoctl(&["snapshot", "get", file, &path, "--keys-file", keys]).code == 0
}

fn list_kept(target: &TestTarget) -> Vec<PathBuf> {
    let all = fs::read_dir(target.work().join("run")).unwrap().flatten();
    let kept = all.filter(|it| it.file_name().to_string_lossy().starts_with("kept-"));
    kept.map(|it| it.path()).collect()
}

/// Migrates, writes `later`, and returns the journal as it was in the outage, with the keys file.
fn serve_after_a_copy_of_the_journal(target: &TestTarget, start: &[&str]) -> (Vec<u8>, String) {
    let keys = target.keys_file(&target.token());
    run(
        target,
        &[start, &["--until=apply", "--keys-file", &keys]].concat(),
    )
    .expect_code(9);
    let older = fs::read(target.journal()).unwrap();
    run(target, &["resume"]).expect_code(0);
    put(target, "later");
    (older, keys)
}

#[test]
fn older_journal_replaces_no_store_that_has_served() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let (older, _) = serve_after_a_copy_of_the_journal(&target, &ONE_VOTER);
    fs::write(target.journal(), older).unwrap();
    kill(&target, FIRST);
    let store = fs::read(data(&target, FIRST).join("vault.db")).unwrap();
    for (command, code) in [("resume", 9), ("rollback", 5)] {
        run(&target, &[command])
            .expect_code(code)
            .expect_words(&["clients may have written", "rollback --keep-writes"]);
    }
    assert!(fs::read(data(&target, FIRST).join("vault.db")).unwrap() == store);
    run(&target, &["rollback", "--keep-writes"]).expect_code(0);
    run(&target, &CLEANUP).expect_code(0);
    assert!(has(&target, "later"));
    assert_eq!(list_kept(&target), [""; 0].map(PathBuf::from));
}

#[test]
fn full_older_journal_rolls_no_sealed_members_back_also_if_the_first_has_lost_its_store() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let (older, _) = serve_after_a_copy_of_the_journal(&target, &["migrate-raft"]);
    fs::write(target.journal(), older).unwrap();
    for member in members(&target) {
        restart(&target, &member).unwrap();
    }
    run(&target, &["rollback"]).expect_code(5);
    lose_store(&target, FIRST);
    run(&target, &["rollback"])
        .expect_code(5)
        .expect_words(&["clients may have written"]);
}

#[test]
fn full_cleanup_keeps_a_store_of_a_lost_journal_and_the_copy_of_a_lost_source() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let (_, keys) = serve_after_a_copy_of_the_journal(&target, &ONE_VOTER);
    run(&target, &["rollback", "--lose-writes"]).expect_code(0);
    // As if a run whose journal is gone had moved it aside.
    let aside = wait(target.platform().volume(FIRST)).unwrap().raft_aside;
    let unknown = data(&target, FIRST).join("raft-aside-019aba5e-6a3c-7d11-9f0e-0b5d7c1f6a52");
    fs::rename(data(&target, FIRST).join(&aside[0]), &unknown).unwrap();
    kill(&target, FIRST);
    for name in ["core", "logical", "sys"] {
        fs::remove_dir_all(data(&target, FIRST).join(name)).unwrap();
    }
    for _ in 0..2 {
        run(&target, &CLEANUP).expect_code(0);
        assert!(unknown.join("vault.db").exists());
    }
    let kept = list_kept(&target);
    assert!(kept.iter().any(|it| has_secret(it, "later", &keys)));
    assert!(kept.iter().any(|it| it.ends_with(format!(
        "kept-{}-final.tar",
        baoctl_core::journal::read(&target.journal()).unwrap().header().unwrap().run
    ))));
}

#[test]
fn full_cleanup_without_keys_and_without_a_copy_of_the_run_keeps_the_old_data() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let keys = target.keys_file(&target.token());
    run(&target, &ONE_VOTER).expect_code(0);
    let other = TestTarget::with_source(&["--entries=1"]);
    let wrong = other.keys_file(&target.token());
    fs::remove_file(target.work().join("secrets/openbao-unseal.json")).unwrap();
    for file in fs::read_dir(target.work().join("run")).unwrap().flatten() {
        let name = file.file_name().into_string().unwrap();
        if name.starts_with("final.") || name.starts_with("backup.") {
            fs::remove_file(file.path()).unwrap();
        }
    }
    let keyring = data(&target, FIRST).join("core/_keyring");
    run(&target, &["cleanup", "--grace=0s", "--keys-file", &wrong])
        .expect_code(1)
        .expect_words(&["this machine has no copy of the run", "--no-snapshot"]);
    assert!(keyring.exists());
    run(&target, &["cleanup", "--grace=0s", "--keys-file", &keys]).expect_code(0);
    assert!(!keyring.exists());
}

#[test]
fn idle_repair_blocks_no_rollback_and_its_store_stays_if_the_export_is_gone() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let keys = target.keys_file(&target.token());
    run(&target, &ONE_VOTER).expect_code(0);
    put(&target, "later");
    run(&target, &["repair"]).expect_code(0);
    let export = target.path("export.snap").display().to_string();
    let undo = ["rollback", "migrate-raft", "--export", &export];
    run(&target, &undo)
        .expect_code(5)
        .expect_words(&["roll that back first"]);
    run(&target, &["rollback"]).expect_code(0);
    run(&target, &undo).expect_code(0);

    fs::remove_file(&export).unwrap();
    let _ = fs::remove_file(format!("{export}.last"));
    run(&target, &CLEANUP).expect_code(0);
    let kept = list_kept(&target);
    assert!(
        kept.iter().any(|it| has_secret(it, "later", &keys)),
        "{kept:?}"
    );
}

#[test]
fn cleanup_removes_nothing_while_an_entry_is_damaged_or_no_cluster_serves() {
    let target = TestTarget::with_source(&["--entries=20", "--shares=1", "--threshold=1"]);
    put(&target, "victim");
    run(&target, &ONE_VOTER).expect_code(0);
    kill(&target, FIRST);
    let store = data(&target, FIRST).join("vault.db");
    let (mut bytes, name) = (fs::read(&store).unwrap(), b"/victim\0\0\0");
    for at in 0..bytes.len() - 40 {
        bytes[at + 30] ^= u8::from(bytes[at..].starts_with(name));
    }
    fs::write(&store, bytes).unwrap();
    run(&target, &CLEANUP).expect_code(5);
    let shares = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    assert!(keys::unseals(&target, FIRST, &shares));
    target.leader();
    let (keys, own) = (target.keys_file(""), target.work().join("run/final.tar"));
    for flags in [&[][..], &["--no-snapshot"]] {
        run(&target, &[&CLEANUP[..], flags].concat())
            .expect_code(1)
            .expect_words(&["/victim\" is damaged", "Nothing was removed"]);
        assert!(has_secret(&own, "victim", &keys));
        assert!(data(&target, FIRST).join("core/_keyring").exists());
    }
}

/// Loses two stores, and then the one that a repair has written. Returns a backup without `later`.
fn lose_the_store_of_a_repair() -> (TestTarget, String) {
    let target = cluster("3");
    clean_up(&target);
    let saved = target.path("saved");
    target
        .run(&["backup", saved.to_str().unwrap()])
        .expect_code(0);
    put(&target, "later");
    // With two voters left, the survivor has each acknowledged write.
    kill(&target, "openbao-1");
    target.leader();
    put(&target, "last");
    lose_store(&target, FIRST);
    lose_store(&target, "openbao-1");
    kill(&target, "openbao-2");
    run(&target, &["repair", "--until=recover"]);
    lose_store(&target, FIRST);
    let mut backups = fs::read_dir(saved).unwrap().map(|it| it.unwrap().path());
    let backup = backups.find(|it| it.extension().is_some_and(|it| it == "snap"));
    (target, backup.unwrap().display().to_string())
}

#[test]
fn full_resume_places_the_store_again_that_a_repair_has_lost() {
    let (target, _) = lose_the_store_of_a_repair();
    run(&target, &["resume"])
        .expect_code(0)
        .expect_words(&["gets the saved one again"]);
    run(&target, &CLEANUP).expect_code(0);
    assert!(has(&target, "last"));
    assert!(list_kept(&target).is_empty());
}

#[test]
fn full_store_that_a_repair_has_saved_outlasts_a_cleanup_and_an_older_backup() {
    let (target, backup) = lose_the_store_of_a_repair();
    let keys = target.keys_file("");
    run(&target, &["rollback"]).expect_code(0);
    assert!(data(&target, "openbao-2").join("vault.db").exists());
    for member in members(&target) {
        lose_store(&target, &member);
    }
    run(&target, &["cleanup", "--grace=0s"])
        .expect_code(5)
        .expect_words(&["no cluster serves"]);
    target.run(&["check"]).expect_words(&["member-2.snap"]);
    let refusal = run(&target, &["restore", &backup]);
    refusal
        .expect_code(5)
        .expect_words(&["member-2.snap has writes that the snapshot lacks"]);
    let first = refusal.err.lines().find(|it| it.contains("next:")).unwrap();
    assert!(
        first.contains("member-2.snap") && !first.contains("--lose-writes"),
        "{first}"
    );
    type_printed(&target, &refusal, "# gives up the newer writes").expect_code(0);
    run(&target, &CLEANUP).expect_code(0);
    assert!(!has(&target, "later"));
    assert!(has_secret(&list_given_up(&target)[0], "last", &keys));
}

#[test]
fn data_that_a_rollback_has_returned_is_not_given_up_by_a_later_restore() {
    let target = cluster("1");
    let backup = super::overwrite::back_up(&target);
    put(&target, "later");
    run(&target, &["restore", &backup, "--overwrite"]).expect_code(0);
    run(&target, &["rollback", "--lose-writes"]).expect_code(0);
    let lose_disk = || {
        kill(&target, FIRST);
        fs::remove_dir_all(data(&target, FIRST)).unwrap();
    };
    lose_disk();
    let restore = ["restore", &backup, "--voters=1"];
    run(&target, &restore)
        .expect_code(5)
        .expect_words(&["member-0.snap has writes that the snapshot lacks"]);

    let until = [&restore[..], &["--lose-writes", "--until=restore"]].concat();
    run(&target, &until).expect_code(0);
    assert!(!has(&target, "later"));
    let refusal = run(&target, &["rollback"]);
    refusal.expect_code(5).expect_words(&["no old storage"]);
    type_printed(&target, &refusal, "next:").expect_code(0);
    lose_disk();
    run(&target, &restore).expect_code(0);
}

#[test]
fn full_restore_that_check_prints_has_the_store_that_a_repair_has_saved() {
    let (target, _) = lose_the_store_of_a_repair();
    run(&target, &["rollback"]).expect_code(0);
    for member in members(&target) {
        lose_store(&target, &member);
    }
    type_printed(&target, &target.run(&["check"]), "baoctl restore").expect_code(0);
    run(&target, &CLEANUP).expect_code(0);
    assert!(has(&target, "last"));
    assert!(list_given_up(&target).is_empty());
    // The `latest.snap` from before a restore stays.
    let kept = list_kept(&target);
    assert!(matches!(&kept[..], [it] if it.to_string_lossy().ends_with("-earlier.snap")));
}

//! `baoctl restore --overwrite`.

use std::fs;

use super::accidents::{has, list_given_up, put, type_printed};
use super::repair::assert_healthy;
use super::*;
use crate::seals::Seal;

pub(super) fn back_up(target: &TestTarget) -> String {
    let saved = target.run(&["backup", target.path("saved").to_str().unwrap(), "--json"]);
    let end = saved.expect_code(0).events().pop().unwrap();
    end["backup"]["file"].as_str().unwrap().to_owned()
}

#[test]
fn deleted_mount_returns_after_its_consent_and_what_went_can_be_restored() {
    let target = cluster("1");
    call(&target, "POST", "sys/mounts/app", &json!({"type": "kv"}));
    call(&target, "POST", "app/first", &json!({"v": 1}));
    let file = &back_up(&target);
    call(&target, "DELETE", "sys/mounts/app", &Value::Null);
    put(&target, "later");
    let (pid, listed) = (
        target.pid("openbao-0"),
        [
            "entries of app/: 1 brought back",
            "entries of legacy/: 1 lost",
        ],
    );
    let refusal = run(&target, &["restore", file]);
    refusal
        .expect_code(5)
        .expect_words(&["baoctl snapshot get"]);
    for (flag, code) in [("--dry-run", 0), ("--yes", 3)] {
        target
            .run(&["restore", file, "--overwrite", flag])
            .expect_code(code)
            .expect_words(&listed);
    }
    assert!(target.pid("openbao-0") == pid && list_given_up(&target).is_empty());

    type_printed(&target, &refusal, "next:").expect_code(0);
    assert_eq!(
        call(&target, "GET", "app/first", &Value::Null)["data"]["v"],
        1
    );
    assert!(!has(&target, "later"));
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    let kept = list_given_up(&target).remove(0);
    run(&target, &["restore", kept.to_str().unwrap(), "--overwrite"]).expect_code(0);
    assert!(has(&target, "later"));
}

#[test]
fn full_rollback_returns_each_write_that_was_acknowledged_until_the_members_stopped() {
    let target = cluster("3");
    let file = &back_up(&target);
    let (name, acknowledged) = write_during(&target, Duration::from_millis(5), || {
        run(&target, &["restore", file, "--overwrite", "--until=stop"]).expect_code(9);
    });
    let last = format!("{name}/{}", acknowledged.last().unwrap().as_str().unwrap());
    run(&target, &["resume"]).expect_code(0);
    assert_healthy(&target);
    assert!(!has(&target, &last));
    put(&target, "since");
    run(&target, &["rollback"])
        .expect_code(5)
        .expect_words(&["--lose-writes"]);
    let export = target.path("since.snap");
    run(&target, &["rollback", "--export", export.to_str().unwrap()]).expect_code(0);
    assert_eq!([&*last, "since"].map(|it| has(&target, it)), [true, false]);
    crate::target::soon("three voters", || target.run(&["check"]).code == 0);
    let keys = target.keys_file("");
    for (file, name) in [(export, "since"), (list_given_up(&target).remove(0), &last)] {
        let path = format!("legacy/{name}");
        crate::target::baoctl(&[
            "snapshot",
            "get",
            file.to_str().unwrap(),
            &path,
            "--keys-file",
            &keys,
        ])
        .expect_code(0);
    }
}

#[test]
fn full_snapshot_from_before_new_shares_and_a_seal_needs_only_the_keys_of_today() {
    let (target, seal) = (cluster("1"), Seal::of_file());
    let (file, new) = (
        &back_up(&target),
        &target.path("new.json").display().to_string(),
    );
    let retired = target.path("retired.json").display().to_string();
    fs::copy(target.keys_file(""), &retired).unwrap();
    call(&target, "POST", "sys/rotate/keyring", &json!({}));
    run(
        &target,
        &["rotate-keys", "--shares=3", "--threshold=2", "--out", new],
    )
    .expect_code(0);
    let with_retired = [
        "restore",
        file,
        "--overwrite",
        "--dry-run",
        "--keys-file",
        &retired,
    ];
    run(&target, &with_retired)
        .expect_code(5)
        .expect_words(&["the unseal Secret has other shares"]);
    let (secrets, away) = (target.work().join("secrets"), target.path("away"));
    fs::rename(&secrets, &away).unwrap();
    run(&target, &with_retired)
        .expect_code(0)
        .expect_words(&["even if they were retired", "give today's keys"]);
    fs::rename(away, secrets).unwrap();
    let mut keys: Value = fs::read_to_string(new).unwrap().parse().unwrap();
    for kind in ["shamir", "static"] {
        keys["root_token"] = call(&target, "POST", "auth/token/create-orphan", &json!({}))["auth"]
            ["client_token"]
            .take();
        fs::write(new, keys.to_string()).unwrap();
        if kind == "static" {
            run(
                &target,
                &["migrate-seal", "--seal", &seal.file(), "--keys-file", new],
            )
            .expect_code(0);
        }
        put(&target, "later");
        run(
            &target,
            &["restore", file, "--overwrite", "--keys-file", new],
        )
        .expect_code(0)
        .expect_words(&[
            "the current data are verified",
            "the root token of this run is revoked",
        ]);
        assert!(!has(&target, "later"));
        assert_each(&target, |it| (&*it.kind, it.t, it.n) == (kind, 2, 3));
    }
}

#[test]
fn full_snapshot_of_another_cluster_needs_its_id_and_its_keys_and_the_rollback_ours() {
    let (target, other) = (cluster("1"), cluster("1"));
    let (ours, theirs) = (target.keys_file(&target.token()), other.keys_file(""));
    let ids = [&target, &other].map(|it| status(it, "openbao-0").cluster_id.unwrap());
    let file = &back_up(&other);
    let restore = |more: &[&str]| run(&target, &[&["restore", file, "--overwrite"], more].concat());
    restore(&[])
        .expect_code(5)
        .expect_words(&["your keys open neither"]);
    restore(&["--keys-file", &theirs])
        .expect_code(5)
        .expect_words(&["the unseal Secret has other shares"]);
    fs::remove_file(target.work().join("secrets/openbao-unseal.json")).unwrap();
    restore(&["--keys-file", &theirs])
        .expect_code(5)
        .expect_words(&["--cluster-id"]);
    restore(&["--keys-file", &theirs, "--cluster-id", &ids[1]])
        .expect_code(0)
        .expect_words(&["but not the current data"]);
    assert_eq!(status(&target, "openbao-0").cluster_id.unwrap(), ids[1]);
    run(&target, &["rollback", "--lose-writes"])
        .expect_code(5)
        .expect_words(&["Nothing was stopped"]);
    run(
        &target,
        &["rollback", "--lose-writes", "--keys-file", &ours],
    )
    .expect_code(0);
    assert_eq!(status(&target, "openbao-0").cluster_id.unwrap(), ids[0]);
}

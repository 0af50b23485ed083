//! A snapshot and its shares or seal are enough.

use std::os::unix::fs::PermissionsExt;

use super::*;
use crate::target::{RESUME, ROLLBACK, SIGKILL, assert_compared, files};

fn look_up(target: &TestTarget, token: &str) -> u16 {
    target.send(
        "GET",
        &target.leader(),
        "auth/token/lookup-self",
        token,
        &Value::Null,
    )
}

/// Expects a token in no file of the run, and no listener that makes another one.
#[track_caller]
fn assert_hidden(target: &TestTarget, token: &str) {
    for (name, bytes) in files(&target.work().join("run")) {
        assert!(
            !String::from_utf8_lossy(&bytes).contains(token),
            "{}",
            name.display()
        );
    }
    // What a standby forwards passes no listener of the leader.
    let (leader, path) = (target.leader(), "sys/generate-root/attempt");
    assert_eq!(target.send("PUT", &leader, path, "", &json!({})), 405);
}

#[test]
fn shares_alone_restore_a_snapshot_and_give_a_token_in_a_private_file() {
    let target = cluster(None);
    let (file, keys) = (
        expect_saved(&back_up(&target, &[]), true),
        target.keys_file(""),
    );
    lose_data(&target);
    // A new release has an empty Secret, and no copy of an earlier run.
    let secrets = target.work().join("secrets");
    fs::remove_dir_all(&secrets).unwrap();
    fs::create_dir(&secrets).unwrap();
    fs::write(secrets.join("openbao-unseal.json"), r#"{"unseal-key": ""}"#).unwrap();
    let start = |out: &str| restore(&target, &file, &["--keys-file", &keys, "--token-out", out]);
    let out = target.path("token").display().to_string();
    for wrong in [&keys, "-", &format!("{out}/below")] {
        start(wrong).expect_code(2);
    }
    let output = start(&out);
    output
        .expect_code(0)
        .expect_words(&["0 missing, 0 unexplained", "to do: revoke the root token"])
        .expect_words(&["to do: write the snapshot's shares into the unseal Secret"]);
    let token = fs::read_to_string(&out).unwrap();
    assert_eq!(
        fs::metadata(&out).unwrap().permissions().mode() & 0o777,
        0o600
    );
    assert_eq!(
        target.send("GET", FIRST, "legacy/kept", &token, &Value::Null),
        200
    );
    assert!(!output.out.contains(&token) && !output.err.contains(&token));
    assert_hidden(&target, &token);
}

#[test]
fn full_token_that_does_not_fit_is_replaced_by_one_that_outlasts_kills_and_is_revoked() {
    let target = cluster(None);
    let [valid, short] = ["8h", "30s"].map(|it| log_in(&target, it));
    let file = expect_saved(&back_up(&target, &[]), true);
    let younger = log_in(&target, "8h");
    lose_data(&target);
    let held = target.work().join("run/made-token");
    for (token, words) in [
        (&*valid, "snapshot has the token"),
        (&short, "has expired"),
        ("", "there is no token"),
    ] {
        let flags = [
            "--keys-file",
            &target.keys_file(token),
            "--until=record-keys",
            "--json",
        ];
        restore(&target, &file, &flags)
            .expect_code(0)
            .expect_words(&[words]);
        assert_eq!(held.exists(), token != valid);
        target.run(&ROLLBACK).expect_code(0);
        assert!(!held.exists());
    }

    let start = [
        "restore",
        &file,
        "--keys-file",
        &target.keys_file(&younger),
        "--yes",
    ];
    target
        .run(&start)
        .expect_code(3)
        .expect_words(&["warning of snapshot-token: the snapshot does not have"]);
    let made = fs::read_to_string(&held).unwrap();
    for (step, action) in [
        ("verify", "compare-entries"),
        ("end", "verify-keys"),
        ("end", "end-token"),
    ] {
        let mut run = target.start(&RESUME);
        run.until_action(step, action);
        run.signal(SIGKILL);
        run.end();
    }
    assert_compared(&target.finish());
    assert_eq!([&made, &valid].map(|it| look_up(&target, it)), [403, 200]);
    assert_hidden(&target, &made);
}

#[test]
fn full_seal_alone_restores_a_snapshot_and_recovery_keys_give_a_token() {
    let seal = Seal::of_file();
    let target = cluster(Some(&seal));
    let keys = write_keys(
        &target,
        &json!({"recovery_keys_b64": make_recovery_keys(&target)}),
    );
    let (file, old) = (expect_saved(&back_up(&target, &[]), true), target.token());
    lose_data(&target);
    fs::remove_file(target.work().join("secrets/openbao-unseal.json")).unwrap();
    restore(&target, &file, &[])
        .expect_code(1)
        .expect_words(&["left out", "verify the members with a token"]);
    assert_eq!(look_up(&target, &old), 200);

    lose_data(&target);
    let out = target.path("token").display().to_string();
    restore(&target, &file, &["--token-out", &out]).expect_words(&["needs the recovery keys"]);
    assert!(!data(&target).join("vault.db").exists());
    target
        .run(&[&RESUME[..], &[&keys]].concat())
        .expect_code(0)
        .expect_words(&["0 missing"]);
    let token = fs::read_to_string(out).unwrap();
    assert_eq!(look_up(&target, &token), 200);
    assert_hidden(&target, &token);
}

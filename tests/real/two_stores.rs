//! A data directory and a `pebbledb` store on one volume.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use baoctl_bao::Node;
use baoctl_platform::prelude::*;
use baoctl_storage::data_dir::encode;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::pebbledb::bao;
use crate::target::{
    MIGRATE, RESUME, ROLLBACK, SIGKILL, TestTarget, assert_compared_on, baoctl, files, wait,
};

const FIRST: &str = "openbao-0";
const SINGLE: [&str; 1] = ["--voters=1"];

fn data(target: &TestTarget) -> PathBuf {
    target.work().join("nodes/openbao-0/data")
}

/// Changes the release by hand, and restarts nothing.
fn configure(target: &TestTarget, storage: [&str; 2], program: &std::path::Path) {
    let file = target.work().join("local.json");
    let mut release: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    release["bao"] = json!(program);
    let [from, to] = storage.map(|it| format!(r#""storage":"{it}""#));
    fs::write(&file, release.to_string().replace(&from, &to)).unwrap();
}

fn update() -> TestTarget {
    let target = TestTarget::with_source(&["--entries", "50"]);
    configure(&target, ["file", "pebbledb"], &bao());
    target
}

fn restart(target: &TestTarget) {
    wait(target.platform().restart_server(FIRST, &armed())).unwrap();
}

fn put(target: &TestTarget, path: &str, token: &str, body: &Value) -> Value {
    let (status, answer) = target.ask("PUT", FIRST, path, token, body);
    assert!((200..300).contains(&status), "{path}: {answer}");
    answer
}

fn unseal(target: &TestTarget) {
    let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    put(
        target,
        "sys/unseal",
        "",
        &json!({"key": keys.shares[0].expose_secret()}),
    );
}

fn write_new_secret(target: &TestTarget, token: &str) {
    put(target, "sys/mounts/new", token, &json!({"type": "kv"}));
    put(target, "new/secret", token, &json!({"value": "kept"}));
}

#[track_caller]
fn assert_has_new_secret(target: &TestTarget, token: &str) {
    let (_, answer) = target.ask("GET", FIRST, "new/secret", token, &json!({}));
    assert_eq!(answer["data"]["value"], "kept");
}

fn migrate_by_hand(target: &TestTarget, config: &str) {
    wait(target.platform().kill_now(FIRST)).unwrap();
    fs::write(target.path("migrate.hcl"), config).unwrap();
    let mut command = std::process::Command::new(bao());
    command
        .args(["operator", "migrate", "-config"])
        .arg(target.path("migrate.hcl"));
    let output = command.current_dir(data(target)).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn data_beside_an_empty_pebbledb_store_is_named_and_comes_back() {
    let target = update();
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["still runs on file storage", "do not restart it"]);
    restart(&target);
    target
        .run(&["status"])
        .expect_words(&["also has data of file storage"]);
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["openbao-0 is empty. The data is intact", "which is empty"])
        .expect_words(&["next, to serve clients again: `baoctl migrate-raft"]);
    let output = target.run(&[&MIGRATE[..], &["--json", "--voters=1"]].concat());
    assert_compared_on(&output.expect_code(0).summary(), 1);
    target.assert_data(FIRST);
}

#[test]
fn full_rescue_gives_the_unseal_secret_no_spare_share_and_no_token() {
    let target = TestTarget::with_source(&["--entries=50", "--shares=3", "--threshold=2"]);
    configure(&target, ["file", "pebbledb"], &bao());
    let old = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    let shares = Vec::from_iter(old.shares.iter().map(ExposeSecret::expose_secret));
    let all = json!({"unseal_keys_b64": shares, "root_token": target.token()});
    fs::write(target.path("all.json"), all.to_string()).unwrap();
    let keys = format!("--keys-file={}", target.path("all.json").display());
    restart(&target);
    let one = json!({"secret_shares": 1, "secret_threshold": 1});
    let of_job = json!({"unseal-key": put(&target, "sys/init", "", &one)["keys_base64"][0]});
    let secret = target.work().join("secrets/openbao-unseal.json");
    fs::write(&secret, of_job.to_string()).unwrap();
    put(
        &target,
        "sys/unseal",
        "",
        &json!({"key": of_job["unseal-key"]}),
    );
    let read = || serde_json::from_slice::<Value>(&fs::read(&secret).unwrap()).unwrap();

    let moved = target.run(&[&MIGRATE[..], &SINGLE, &[&keys]].concat());
    moved
        .expect_code(0)
        .expect_words(&["It gets 2 of your shares", "and no token"]);
    assert_eq!(read(), json!({"unseal-key": shares[..2].join("\n")}));
    let rollback = [&ROLLBACK[..], &["--lose-writes", &keys]].concat();
    target.run(&rollback).expect_code(0);
    assert_eq!(read(), of_job);
}

#[test]
fn full_initialised_store_is_kept_through_kills_and_rollbacks() {
    let target = update();
    let old = format!("--keys-file={}", target.keys_file(&target.token()));
    restart(&target);
    let init = put(
        &target,
        "sys/init",
        "",
        &json!({"secret_shares": 1, "secret_threshold": 1}),
    );
    let secret = json!({"unseal-key": init["keys_base64"][0], "root-token": init["root_token"]});
    fs::write(
        target.work().join("secrets/openbao-unseal.json"),
        secret.to_string(),
    )
    .unwrap();
    unseal(&target);
    let token = target.token();
    write_new_secret(&target, &token);
    target.run(&MIGRATE).expect_code(5).expect_words(&[
        "initialised as another cluster",
        "not the key of the old data",
    ]);

    let before = files(&data(&target).join("logical"));
    let migrate = [&MIGRATE[..], &SINGLE, &[&old]].concat();
    let kill_in = |args: &[&str], step: &str, action: &str| {
        let mut run = target.start(args);
        run.until_action(step, action);
        std::thread::sleep(std::time::Duration::from_millis(150));
        run.signal(SIGKILL);
        run.end();
    };
    let roll_back = || {
        target
            .run(&[&ROLLBACK[..], &["--lose-writes", &old]].concat())
            .expect_code(0);
        assert_has_new_secret(&target, &token);
        assert_eq!(files(&data(&target).join("logical")), before);
    };
    for action in ["stop-other-cluster", "copy-sealed-data"] {
        kill_in(&migrate, "apply", action);
        roll_back();
    }
    let resume = [&RESUME[..], &[&old]].concat();
    kill_in(&migrate, "apply", "stop-other-cluster");
    kill_in(&resume, "init", "write-store");
    target.run(&resume).expect_code(0);
    target.assert_data(FIRST);
    let state = baoctl_core::journal::read(&target.journal()).unwrap();
    let saved = state.fact("stopped-cluster").unwrap()["snapshot"]
        .as_str()
        .unwrap();
    let keys = target.path("new.json");
    fs::write(&keys, init.to_string()).unwrap();
    baoctl(&[
        "snapshot",
        "get",
        saved,
        "new/secret",
        "--keys-file",
        keys.to_str().unwrap(),
    ])
    .expect_code(0)
    .expect_words(&["kept"]);
    roll_back();

    // The cleanup deletes the Secret with the only key of what was saved.
    target.run(&migrate).expect_code(0);
    let cleanup = ["cleanup", "--grace=0s", "--confirm-outage=local", &old];
    target.run(&cleanup).expect_code(0);
    let state = baoctl_core::journal::read(&target.journal()).unwrap();
    let saved = state.fact("stopped-cluster").unwrap()["snapshot"].as_str();
    let keys = format!(
        "--keys-file={}",
        saved.unwrap().replace(".tar", "-keys.json")
    );
    baoctl(&["snapshot", "get", saved.unwrap(), "new/secret", &keys])
        .expect_code(0)
        .expect_words(&["kept"]);
}

#[test]
fn full_store_that_got_the_data_by_hand_moves_and_the_old_files_are_named() {
    let target = update();
    migrate_by_hand(
        &target,
        "storage_source \"file\" { path = \".\" }\nstorage_destination \"pebbledb\" { path = \"../moved\" }",
    );
    fs::rename(
        data(&target).join("../moved"),
        data(&target).join("pebbledb"),
    )
    .unwrap();
    restart(&target);
    unseal(&target);
    write_new_secret(&target, &target.token());
    let named = ["data-other-store: warn: the volume also has data of file storage"];
    target
        .run(&[&MIGRATE[..], &SINGLE].concat())
        .expect_code(0)
        .expect_words(&named);
    assert_has_new_secret(&target, &target.token());
    let old = ["audit", "auth", "core", "logical", "namespaces", "sys"];
    let hint = format!("Move only its directories {}", old.join(", "));
    target
        .run(&["check"])
        .expect_code(0)
        .expect_words(&[named[0], &hint]);

    for name in old.iter().filter(|it| data(&target).join(it).exists()) {
        fs::rename(data(&target).join(name), target.path(name)).unwrap();
    }
    let after = target.run(&["check"]);
    after.expect_code(0);
    assert!(!(after.out + &after.err).contains("data-other-store"));
    assert_has_new_secret(&target, &target.token());
}

/// Copies the data directory by hand into a store in it.
fn copy_by_hand(target: &TestTarget, storage: &str, is_whole: bool) {
    wait(target.platform().kill_now(FIRST)).unwrap();
    // A copy that ends early lacks the last keys, and those are below `sys/`.
    let (sys, aside) = (data(target).join("sys"), target.path("sys"));
    if !is_whole {
        fs::rename(&sys, &aside).unwrap();
    }
    let local: Value =
        serde_json::from_slice(&fs::read(target.work().join("local.json")).unwrap()).unwrap();
    let moved = data(target).join("../moved");
    fs::create_dir(&moved).unwrap();
    let (id, port) = (
        if storage == "raft" {
            "node_id = \"openbao-0\""
        } else {
            ""
        },
        &local["members"][0]["cluster_port"],
    );
    migrate_by_hand(
        target,
        &format!(
            "storage_source \"file\" {{ path = \".\" }}\ncluster_addr = \"https://127.0.0.1:{port}\"\n\
             storage_destination \"{storage}\" {{\npath = \"../moved\"\n{id}\n}}"
        ),
    );
    if !is_whole {
        fs::rename(&aside, &sys).unwrap();
    }
    if storage == "raft" {
        for name in ["vault.db", "raft"] {
            fs::rename(moved.join(name), data(target).join(name)).unwrap();
        }
    } else {
        fs::rename(moved, data(target).join(storage)).unwrap();
    }
}

/// Lets the server run on the copy, and waits until it is active.
fn serve_copy(target: &TestTarget, storage: &str) {
    wait(target.platform().kill_now(FIRST)).unwrap();
    configure(target, ["file", storage], &bao());
    restart(target);
    unseal(target);
    target.leader();
}

#[test]
fn full_later_writes_of_the_files_are_counted_and_the_operator_says_which_store_counts() {
    for storage in ["pebbledb", "raft"] {
        let target = TestTarget::with_source(&["--entries", "20"]);
        let token = target.token();
        copy_by_hand(&target, storage, true);
        restart(&target);
        unseal(&target);
        write_new_secret(&target, &token);
        serve_copy(&target, storage);
        let counted = "it lacks 1 entry, has other values in 0 entries";
        let checked = target.run(&["check"]);
        checked.expect_code(5).expect_words(&[counted]);
        assert!(!(checked.out + &checked.err).contains("off the volume"));
        let (migrate, flag) = (
            [&MIGRATE[..], &SINGLE].concat(),
            format!("--lose-writes-of {storage}"),
        );
        target
            .run(&migrate)
            .expect_code(5)
            .expect_words(&[counted, &flag]);
        if storage == "pebbledb" {
            let other = ["--dry-run", "--lose-writes-of=file"];
            let words = ["which this run does not move", "keep it"];
            target
                .run(&[&migrate[..], &other].concat())
                .expect_code(0)
                .expect_words(&words);
        }
        target
            .run(&[&migrate[..], &["--lose-writes-of", storage]].concat())
            .expect_code(0);
        assert_has_new_secret(&target, &token);
    }
}

#[test]
fn full_incomplete_copy_is_kept_aside_and_the_lock_of_a_killed_one_is_named() {
    for storage in ["pebbledb", "raft"] {
        let target = TestTarget::with_source(&["--entries", "20"]);
        copy_by_hand(&target, storage, false);
        let lock = data(&target).join("core/_migration");
        fs::write(&lock, encode(br#"{"start":"2026-01-02T03:04:05Z"}"#)).unwrap();
        let whole = "The data directory is the whole data";
        let checked = target.run(&["check"]);
        checked.expect_code(5).expect_words(&[whole]);
        assert!(!(checked.out + &checked.err).contains("set back"));

        serve_copy(&target, storage);
        let incomplete = "is an incomplete copy";
        target
            .run(&["check"])
            .expect_code(5)
            .expect_words(&[whole, incomplete]);
        fs::remove_file(lock).unwrap();
        target
            .run(&[&MIGRATE[..], &SINGLE].concat())
            .expect_code(0)
            .expect_words(&[incomplete, "other-cluster-"]);
        target.assert_data(FIRST);
    }
}

#[test]
fn full_store_is_named_after_the_return_to_file_storage() {
    let target = update();
    restart(&target);
    let old = bao().with_file_name("../2.6.2/bao");
    wait(target.platform().kill_now(FIRST)).unwrap();
    configure(&target, ["", ""], &old);
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["2.6.2 does not have", "configure file storage in"]);
    configure(&target, ["pebbledb", "file"], &old);
    restart(&target);
    unseal(&target);
    configure(&target, ["file", "pebbledb"], &bao());
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["still runs on file storage"]);
    configure(&target, ["pebbledb", "file"], &old);
    target
        .run(&[&MIGRATE[..], &SINGLE].concat())
        .expect_code(0)
        .expect_words(&["also has data of pebbledb storage"]);
    target.assert_data(FIRST);
}

/// No released version lacks that backend, so a script gives the program's answer to an unknown one.
#[test]
fn full_program_without_file_storage_is_refused_and_its_raft_store_restores() {
    let real = bao();
    let target = TestTarget::with_source(&[
        "--source=pebbledb",
        "--entries=50",
        "--bao",
        real.to_str().unwrap(),
    ]);
    let program = target.path("bao");
    let script = format!(
        r#"#!/bin/sh
        [ "$2" = migrate ] || exec {0} "$@"
        /bin/sed -i 's/"file"/"gone"/' config.hcl; {0} "$@" 2>&1 | /bin/sed s/gone/file/ >&2; exit 2"#,
        real.display()
    );
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    configure(&target, ["", ""], &program);
    write_new_secret(&target, &target.token());
    let refused = target.run(&MIGRATE);
    assert_ne!(
        refused
            .expect_words(&["has no file storage", "baoctl docs other-storages"])
            .code,
        0
    );
    assert!(!wait(target.node(FIRST).seal_status()).unwrap().sealed);

    let guide = include_str!("../../docs/guide/other-storages.md");
    let config = guide
        .split("```hcl\n")
        .find(|it| it.contains("storage_destination \"raft\""))
        .unwrap();
    let store = target.path("raft");
    let config = config
        .split("```")
        .next()
        .unwrap()
        .replace("/var/tmp/raft", store.to_str().unwrap());
    migrate_by_hand(&target, &config.replace("/openbao/data/", ""));
    fs::rename(data(&target), target.path("old")).unwrap();
    target
        .run(
            &[
                &["restore", store.to_str().unwrap(), "--voters=1"],
                &MIGRATE[1..],
            ]
            .concat(),
        )
        .expect_code(0);
    target.assert_data(FIRST);
}

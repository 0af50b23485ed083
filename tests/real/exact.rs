//! A copy that loses or alters anything stops the run before the first unseal.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use baoctl_platform::prelude::*;
use baoctl_storage::key::path_to_key;
use proptest::prelude::any;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::{Value, json};

use crate::target::{MIGRATE, RESUME, TestTarget, assert_back, assert_compared_on, files, wait};
use crate::{pebbledb, work};

const FIRST: &str = "openbao-0";
const OFFLINE: [&str; 4] = ["--runbook", "operator-migrate", "--voters", "1"];

/// Creates a source whose `bao` first runs the script `before.sh`, with its own arguments.
pub fn wrapped_source(bao: &Path, script: &str, args: &[&str]) -> TestTarget {
    let target = TestTarget::new();
    let (wrapper, before) = (target.path("bao"), target.path("before.sh"));
    fs::write(&before, script).unwrap();
    let (bao, before) = (bao.display(), before.display());
    let text =
        format!("#!/bin/sh\nPATH=/usr/bin:/bin bao='{bao}'\n. '{before}'\nexec \"$bao\" \"$@\"\n");
    fs::write(&wrapper, text).unwrap();
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).unwrap();
    let source = [
        "rehearse",
        "--source-only",
        "--entries=50",
        "--bao",
        wrapper.to_str().unwrap(),
    ];
    target.run(&[&source, args].concat()).expect_code(0);
    target
}

/// Lets `bao operator migrate` read a copy of the data in which this command ran.
fn damage_copy(target: &TestTarget, command: &str) {
    let script = format!(
        "if [ \"$1\" = operator ]; then cp -rL source copy && rm -r source && mv copy source && (cd source && {command}); fi"
    );
    fs::write(target.path("before.sh"), script).unwrap();
}

/// Sends a request to the leader, which must accept it.
#[track_caller]
pub fn call(target: &TestTarget, method: &str, path: &str, body: &Value) -> Value {
    let (status, answer) = target.ask(method, &target.leader(), path, &target.token(), body);
    assert!((200..300).contains(&status), "{path}: {status} {answer}");
    answer
}

/// Mounts an engine at `shop/`, whose entries the migration loses.
fn source_that_loses(kind: &str) -> TestTarget {
    let target = wrapped_source(&work::bao(), "", &[]);
    call(&target, "POST", "sys/mounts/shop", &json!({"type": kind}));
    let mount = call(&target, "GET", "sys/mounts/shop", &Value::Null);
    damage_copy(&target, &format!("rm -r logical/{}", mount["data"]["uuid"]));
    target
}

#[test]
fn copy_without_the_key_of_a_ca_fails_and_rolls_back_without_loss() {
    let target = source_that_loses("pki");
    let root = json!({"common_name": "example.test", "key_type": "ec"});
    call(&target, "POST", "shop/root/generate/internal", &root);
    let output = target.run(&[&MIGRATE[..], &OFFLINE].concat());
    output
        .expect_code(10)
        .expect_words(&["missing in shop/ (pki)", "all changes are rolled back"]);
    assert!(!wait(target.platform().volume(FIRST)).unwrap().raft_files);
    assert_back(&target);
    let keys = call(&target, "LIST", "shop/keys", &Value::Null);
    assert_eq!(keys["data"]["keys"].as_array().unwrap().len(), 1);
}

#[test]
fn lost_secrets_fail_the_run_and_deleted_ones_are_reported_by_mount() {
    let target = source_that_loses("kv");
    let each_secret = |method| {
        for number in 0..25 {
            call(&target, method, &format!("shop/{number}"), &json!({"v": 1}));
        }
    };
    each_secret("POST");
    let output = target.run(&[&MIGRATE[..], &OFFLINE, &["--no-rollback"]].concat());
    output
        .expect_code(9)
        .expect_words(&["25 missing in shop/ (kv)"]);

    damage_copy(&target, "true");
    target
        .run(&[&RESUME[..], &["--until", "unseal"]].concat())
        .expect_code(0);
    each_secret("DELETE");
    let summary = target.finish();
    assert_compared_on(&summary, 1);
    assert_eq!(summary["parity"]["deleted"], 25);
    let words = [
        "| shop/ (kv) | 0 | 0 | 25 |",
        "identical to the source, byte for byte",
    ];
    target.run(&["report"]).expect_words(&words);
}

#[test]
fn any_dropped_or_altered_entry_of_a_migrated_store_is_named() {
    let target = wrapped_source(&work::bao(), "", &[]);
    let switch = [&MIGRATE[..], &OFFLINE, &["--until", "apply"]].concat();
    target.run(&switch).expect_code(9);
    let data = target.work().join("nodes/openbao-0/data");
    let paths = files(&data).into_keys();
    let paths = paths.map(|it| it.strip_prefix(&data).unwrap().display().to_string());
    let paths: Vec<String> = paths.filter(|it| it != "core/_migration").collect();
    let mut runner = TestRunner::new(Config {
        cases: 8,
        rng_seed: RngSeed::Fixed(1),
        max_shrink_iters: 0,
        failure_persistence: None,
        ..Config::default()
    });
    // Changes the first byte of the value, and not its length.
    let alter = r#"sed -i 's/:"B/:"C/;t;s/:"./:"B/'"#;
    let tried = runner.run(&(select(paths), any::<bool>()), |(path, drops)| {
        let (command, how) = if drops {
            ("rm", "is missing")
        } else {
            (alter, "has another value")
        };
        damage_copy(&target, &format!("{command} '{path}'"));
        let named = format!("{} {how}", path_to_key(&path).unwrap().unwrap());
        let output = target.run(&[&RESUME[..], &["--no-rollback"]].concat());
        output.expect_code(9).expect_words(&[&named]);
        Ok(())
    });
    tried.unwrap();
}

#[test]
fn incomplete_conversion_of_a_pebbledb_store_is_refused_before_the_seal() {
    let target = wrapped_source(&pebbledb::bao(), "", &["--source=pebbledb"]);
    call(&target, "POST", "legacy/new", &json!({"v": 1}));
    let script =
        r#"if [ "$1" = operator ]; then "$bao" "$@" && rm files/sys/policy/_default; exit; fi"#;
    fs::write(target.path("before.sh"), script).unwrap();
    let output = target.run(&MIGRATE);
    assert_ne!(output.code, 0);
    output.expect_words(&["entries of the store, but left"]);
    target.assert_data(FIRST);
}

//! A source that serves, and could not lead again, is refused before anything stops it.

use std::fs;

use baoctl_bao::Node;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::exact::{call, wrapped_source};
use crate::target::{MIGRATE, ROLLBACK, TestTarget, wait};
use crate::work;

const FIRST: &str = "openbao-0";
const ROUTES: [&str; 2] = ["--runbook=migrate-by-restore", "--runbook=migrate-raft"];

fn migrate(route: &str) -> Vec<&str> {
    [&MIGRATE[..], &["--voters=1", route]].concat()
}

#[track_caller]
fn assert_serves_from_files(target: &TestTarget) {
    let status = wait(target.node(FIRST).seal_status()).unwrap();
    assert!(!status.sealed && status.storage_type == "file");
    target.assert_data(FIRST);
}

/// Returns a source with `sys/raw`.
fn source_with_raw_endpoint() -> TestTarget {
    let target = wrapped_source(&work::bao(), "", &[]);
    let script = r#"[ "$1" != server ] || echo 'raw_storage_endpoint = true' >>"${2#-config=}""#;
    fs::write(target.path("before.sh"), script).unwrap();
    wait(target.platform().restart_server(FIRST, &armed())).unwrap();
    fs::write(target.path("before.sh"), "").unwrap();
    for share in target.keys(SecretName::Unseal).unwrap().shares {
        target.send(
            "PUT",
            FIRST,
            "sys/unseal",
            "",
            &json!({"key": share.expose_secret()}),
        );
    }
    target
}

/// Stores a mount of this kind twice, behind the server's back.
fn store_twice(target: &TestTarget, table: &str, kind: &str) {
    let path = format!("sys/raw/core/{table}");
    let stored = call(target, "GET", &path, &Value::Null);
    let mut table: Value = stored["data"]["value"].as_str().unwrap().parse().unwrap();
    let rows = table["entries"].as_array_mut().unwrap();
    let mut twin = rows.iter().find(|it| it["type"] == kind).unwrap().clone();
    (twin["uuid"], twin["accessor"]) = (json!(uuid::Uuid::new_v4()), json!("twin_0001"));
    rows.push(twin);
    call(target, "PUT", &path, &json!({"value": table.to_string()}));
}

#[test]
fn full_source_with_a_mount_stored_twice_is_refused_until_it_has_written_its_table_again() {
    for (route, (table, kind)) in ROUTES
        .into_iter()
        .zip([("mounts", "kv"), ("auth", "userpass")])
    {
        let target = source_with_raw_endpoint();
        let mount = |name| format!("sys/{table}/{name}");
        call(&target, "POST", &mount("twice"), &json!({"type": kind}));
        store_twice(&target, table, kind);
        let words = [
            "post-unseal setup failed",
            "Do not restart",
            "next: baoctl rollback",
        ];
        target
            .run(&migrate(route))
            .expect_code(1)
            .expect_words(&words);
        assert_serves_from_files(&target);

        call(&target, "POST", &mount("rewrite"), &json!({"type": kind}));
        call(&target, "DELETE", &mount("rewrite"), &Value::Null);
        target.run(&ROLLBACK).expect_code(0);
        target.run(&migrate(ROUTES[1])).expect_code(0);
    }
}

#[test]
fn audit_log_that_cannot_be_opened_again_fails_a_migration_a_restart_and_the_check() {
    let target = TestTarget::with_source(&["--entries=20", "--voters=1"]);
    let log = target.work().join("nodes/openbao-0/audit/audit.log");
    let rotated = log.with_added_extension("1");
    let while_lost = |commands: &[&[&str]]| {
        fs::rename(&log, &rotated).unwrap();
        fs::create_dir(&log).unwrap();
        for command in commands {
            let words = ["the next start cannot write", "do not restart"];
            target.run(command).expect_code(5).expect_words(&words);
        }
        target.assert_data(FIRST);
        fs::remove_dir(&log).unwrap();
        fs::rename(&rotated, &log).unwrap();
    };
    while_lost(&[&["check"], &migrate(ROUTES[1])]);
    target.run(&migrate(ROUTES[1])).expect_code(0);
    while_lost(&[&["check"], &["restart", "--yes"]]);
    target.run(&["check"]).expect_code(0);
}

#[test]
fn entry_that_does_not_decrypt_is_named_by_the_trial() {
    let target = TestTarget::with_source(&["--entries=20"]);
    call(&target, "POST", "sys/mounts/probe", &json!({"type": "kv"}));
    call(&target, "POST", "probe/a", &json!({"v": 1}));
    let mount = call(&target, "GET", "sys/mounts/probe", &Value::Null);
    let uuid = mount["data"]["uuid"].as_str().unwrap();
    let entries = target
        .work()
        .join("nodes/openbao-0/data/logical")
        .join(uuid);
    fs::copy(entries.join("_a"), entries.join("_b")).unwrap();
    let named = format!("logical/{uuid}/b\" is damaged");
    target
        .run(&migrate(ROUTES[1]))
        .expect_code(1)
        .expect_words(&[&named]);
    assert_serves_from_files(&target);
}

//! A server on file storage that an upgrade to OpenBao 2.7 has stopped.

mod damaged_source;

use std::fs;

use baoctl_bao::Node;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::pebbledb;
use crate::target::{
    MIGRATE, RESUME, ROLLBACK, SIGKILL, TestTarget, assert_compared, files, signal, wait,
};

/// Creates a source with data, and upgrades it.
fn upgraded(args: &[&str]) -> TestTarget {
    let target = TestTarget::with_source(args);
    upgrade(&target);
    target
}

/// Upgrades the release to a version without file storage: its server ends at once.
pub fn upgrade(target: &TestTarget) {
    signal(target.pid("openbao-0"), SIGKILL);
    let file = target.work().join("local.json");
    let mut release: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let newer = pebbledb::bao();
    release["bao"] = json!(newer);
    fs::write(&file, release.to_string()).unwrap();
    let node = target.work().join("nodes/openbao-0");
    let output = std::process::Command::new(newer)
        .args(["server", "-config=config.hcl"])
        .current_dir(&node)
        .output()
        .unwrap();
    assert!(!output.status.success());
    let log = [output.stderr, output.stdout].concat();
    fs::write(target.log("openbao-0"), log).unwrap();
}

#[test]
fn server_stopped_by_the_upgrade_to_2_7_is_rescued_by_one_command() {
    let target = upgraded(&["--entries", "200", "--shares", "5", "--threshold", "3"]);
    let words = ["unknown storage type file", "baoctl migrate-raft"];
    target.run(&["status"]).expect_words(&words);
    let check = target.run(&["check"]);
    let lines: Vec<_> = check
        .expect_code(5)
        .expect_words(&words)
        .out
        .lines()
        .collect();
    let first = "clients are not served: openbao-0 is down. The data is intact";
    assert!(lines[0].contains(first), "{}", check.out);
    assert!(lines[lines.len() - 1].contains(words[1]), "{}", check.out);
    let output = target.run(&[&MIGRATE[..], &["--json", "--max-outage", "1s"]].concat());
    output.expect_code(0);
    let summary = output.summary();
    assert_compared(&summary);
    assert_eq!(summary["outage_seconds"], Value::Null);
    assert_eq!(summary["parity"]["written"], 0, "{summary}");
    for member in target.platform().members() {
        assert_eq!(
            wait(target.node(&member).seal_status()).unwrap().version,
            "2.7.2"
        );
        target.assert_data(&member);
    }
}

#[test]
fn rollback_of_a_rescue_leaves_the_stopped_server_with_its_data() {
    let target = upgraded(&["--entries", "200"]);
    let data = target.work().join("nodes/openbao-0/data");
    let before = files(&data);
    let other = target.path("other.json");
    let keys = json!({"unseal_keys_b64": ["A".repeat(43) + "="], "token": target.token()});
    fs::write(&other, keys.to_string()).unwrap();
    let refused = target.run(&[&MIGRATE[..], &["--keys-file", other.to_str().unwrap()]].concat());
    refused.expect_code(5).expect_words(&["keys-data: fail"]);
    target.migrate("migrate-by-restore", "init");
    let output = target.run(&ROLLBACK);
    output
        .expect_code(0)
        .expect_words(&["the old server does not run, as before"]);
    let mut after = files(&data);
    after.retain(|path, _| !path.to_string_lossy().contains("raft-aside-"));
    assert_eq!(before, after);
    target.migrate("migrate-raft", "land");
    target.assert_data("openbao-0");
}

/// The new cluster serves clients before anything needs a token.
#[test]
fn rescue_without_a_token_serves_clients_and_asks_for_one() {
    let target = upgraded(&["--entries", "200"]);
    let keys = target.keys_file(&target.token());
    let secret = target.work().join("secrets/openbao-unseal.json");
    let whole = fs::read(&secret).unwrap();
    let mut shares: Value = serde_json::from_slice(&whole).unwrap();
    shares.as_object_mut().unwrap().remove("root-token");
    fs::write(&secret, shares.to_string()).unwrap();
    let words = [
        "the new cluster serves the old data to clients",
        "--keys-file FILE",
    ];
    target.run(&MIGRATE).expect_code(4).expect_words(&words);
    let resume = [&RESUME[..], &["--json", "--keys-file", &keys]].concat();
    let output = target.run(&resume);
    output.expect_code(0);
    assert_compared(&output.summary());
    fs::write(&secret, whole).unwrap();
    target.assert_data("openbao-0");
}

#[test]
fn token_that_only_a_server_can_test_is_not_passed() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let body = json!({"type": "batch", "policies": ["default"]});
    let create = "auth/token/create";
    let (_, batch) = target.ask("POST", "openbao-0", create, &target.token(), &body);
    let keys = target.keys_file(batch["auth"]["client_token"].as_str().unwrap());
    upgrade(&target);
    let check = ["check", "--runbook=migrate-raft", "--keys-file", &keys];
    target.run(&check).expect_code(5).expect_words(&[
        "only a server can check one of this kind",
        "--accept keys-token",
    ]);
    target
        .run(&[&check[..], &["--accept=keys-token"]].concat())
        .expect_code(0);
}

#[test]
fn child_namespaces_of_a_stopped_server_are_moved() {
    let target = TestTarget::with_source(&["--entries", "50", "--namespaces"]);
    signal(target.pid("openbao-0"), SIGKILL);
    let output = target.run(&[&MIGRATE[..], &["--json"]].concat());
    output
        .expect_code(0)
        .expect_words(&["the same in 4 child namespaces"]);
    assert_compared(&output.summary());
    for member in target.platform().members() {
        target.assert_data(&member);
    }
}

/// With child namespaces, the server panics at the second unseal after the move, where baoctl
/// cannot change the version.
#[test]
fn data_that_2_7_cannot_serve_is_refused_before_any_change() {
    let target = TestTarget::with_source(&["--entries", "50", "--namespaces"]);
    let (token, ldap) = (target.token(), json!({"type": "ldap"}));
    let path = "sys/auth/ldap";
    assert_eq!(target.send("POST", "openbao-0", path, &token, &ldap), 204);
    upgrade(&target);
    let words = [
        "server-version: fail: not built into OpenBao 2.7.2: auth method ldap/",
        "return to the newest OpenBao 2.6",
    ];
    target.run(&MIGRATE).expect_code(5).expect_words(&words);
    assert!(!target.work().join("nodes/openbao-1").exists());

    let copy = target.path("copy");
    fs::rename(target.work().join("nodes/openbao-0/data"), &copy).unwrap();
    let restore = ["restore", "--from-directory", copy.to_str().unwrap()];
    let words = ["server-engines: fail", "data-namespaces: fail"];
    let refused = target.run(&[&restore[..], &MIGRATE[1..]].concat());
    refused.expect_code(5).expect_words(&words);
}

/// Lets another cluster of three serve beside the old data, with its key in the unseal Secret.
///
/// Returns a file with the old keys, and the token of that cluster.
fn replaced(target: &TestTarget) -> (String, String) {
    let old = target.keys_file(&target.token());
    target.migrate("migrate-by-restore", "unseal");
    let secret = |name: &str| target.work().join("secrets").join(name);
    fs::rename(secret("temporary.json"), secret("openbao-unseal.json")).unwrap();
    fs::remove_file(secret("stash.json")).unwrap();
    fs::remove_dir_all(target.work().join("run")).unwrap();
    let lock = "nodes/openbao-0/data/core/_migration";
    fs::remove_file(target.work().join(lock)).unwrap();
    let token = target.token();
    let send = |path: &str, body: Value| {
        let status = target.send("POST", &target.leader(), path, &token, &body);
        assert!((200..300).contains(&status), "{path}: {status}");
    };
    send("sys/mounts/new", json!({"type": "kv"}));
    send("new/secret", json!({"value": "kept"}));
    (old, token)
}

fn assert_has_new_secret(target: &TestTarget, token: &str) {
    let (status, answer) = target.ask("GET", &target.leader(), "new/secret", token, &json!({}));
    assert_eq!(status, 200);
    assert_eq!(answer["data"]["value"], "kept");
}

#[test]
fn full_data_is_rescued_although_another_cluster_serves_and_its_secrets_are_saved() {
    let target = TestTarget::with_source(&["--entries", "200"]);
    let (old, token) = replaced(&target);
    let words = ["switched to Raft without this data", "with --keys-file"];
    target.run(&["check"]).expect_code(5).expect_words(&words);
    assert_has_new_secret(&target, &token);

    let migrate = [&MIGRATE[..], &["--json", "--keys-file", &old]].concat();
    let output = target.run(&migrate);
    output.expect_code(0);
    assert_compared(&output.summary());
    for member in target.platform().members() {
        target.assert_data(&member);
    }
    let state = baoctl_core::journal::read(&target.journal()).unwrap();
    let saved = state.fact("stopped-cluster").unwrap()["snapshot"].clone();
    let keys = target.keys(SecretName::Stash).unwrap();
    let shares: Vec<&str> = keys
        .shares
        .iter()
        .map(ExposeSecret::expose_secret)
        .collect();
    let file = target.path("new-keys.json");
    let text = json!({"unseal_keys_b64": shares, "token": token}).to_string();
    fs::write(&file, text).unwrap();
    let beside = TestTarget::new();
    let read = [
        "rehearse",
        "--keep",
        "--from-snapshot",
        saved.as_str().unwrap(),
    ];
    let read = [&read[..], &["--keys-file", file.to_str().unwrap()]].concat();
    beside.run(&read).expect_code(0);
    assert_has_new_secret(&beside, &token);

    target
        .run(&[&ROLLBACK[..], &["--lose-writes"]].concat())
        .expect_code(0);
    assert_has_new_secret(&target, &token);
}

#[test]
fn copy_of_a_data_directory_is_restored_into_an_empty_release() {
    let target = TestTarget::with_source(&["--entries", "200"]);
    signal(target.pid("openbao-0"), SIGKILL);
    let copy = target.path("copy");
    fs::rename(target.work().join("nodes/openbao-0/data"), &copy).unwrap();
    let from = ["restore", "--json", "--from-directory"];
    let empty = target.path("empty");
    fs::create_dir(&empty).unwrap();
    let restore = |directory: &std::path::Path| {
        let directory = directory.to_str().unwrap();
        target.run(&[&from[..], &[directory], &MIGRATE[1..]].concat())
    };
    restore(&empty).expect_code(2).expect_words(&["keyring"]);
    let other = TestTarget::with_source(&["--entries", "50"]);
    signal(other.pid("openbao-0"), SIGKILL);
    restore(&other.work().join("nodes/openbao-0/data"))
        .expect_code(5)
        .expect_words(&["do not open"]);
    let archive = target.path("copy.tar");
    let mut tar = std::process::Command::new("tar");
    tar.current_dir(&copy).arg("-cf").arg(&archive).arg(".");
    assert!(tar.status().unwrap().success());
    let output = restore(&archive);
    output.expect_code(0);
    assert_compared(&output.summary());
    target.assert_data("openbao-0");
}

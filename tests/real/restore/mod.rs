//! From a backup, through the loss of the only voter, to a cluster that serves.

mod packings;
mod tokens;
mod verified;

use std::fs;
use std::path::PathBuf;

use baoctl_platform::prelude::*;
use serde_json::{Value, json};

use crate::exact::call;
use crate::seals::Seal;
use crate::target::{CommandOutput, MIGRATE, TestTarget, wait};

const FIRST: &str = "openbao-0";

/// Returns a single voter with the secrets `legacy/kept` and `legacy/victim`.
fn cluster(seal: Option<&Seal>) -> TestTarget {
    let flags = ["--entries=20", "--shares=3", "--threshold=2"];
    let target = seal.map_or_else(|| TestTarget::with_source(&flags), Seal::source);
    run(&target, &["migrate-raft", "--voters=1"]).expect_code(0);
    for path in ["legacy/kept", "legacy/victim"] {
        call(&target, "POST", path, &json!({"v": "stored"}));
    }
    target
}

fn run(target: &TestTarget, words: &[&str]) -> CommandOutput {
    target.run(&[words, &MIGRATE[1..]].concat())
}

fn restore(target: &TestTarget, file: &str, flags: &[&str]) -> CommandOutput {
    run(target, &[&["restore", file, "--voters=1"], flags].concat())
}

fn back_up(target: &TestTarget, flags: &[&str]) -> CommandOutput {
    let directory = target.path("saved").display().to_string();
    target.run(&[&["backup", &directory, "--keep=1", "--json"], flags].concat())
}

/// Returns the file that a backup has saved.
#[track_caller]
fn expect_saved(output: &CommandOutput, is_verified: bool) -> String {
    let events = output.expect_code(if is_verified { 0 } else { 5 }).events();
    let result = &events.iter().find(|it| it["event"] == "backup").unwrap()["backup"];
    assert_eq!(result["verified"], is_verified, "{}", output.out);
    result["file"].as_str().unwrap().to_owned()
}

fn data(target: &TestTarget) -> PathBuf {
    target.work().join("nodes/openbao-0/data")
}

fn lose_data(target: &TestTarget) {
    wait(target.platform().kill_all()).unwrap();
    fs::remove_dir_all(data(target)).unwrap();
}

fn read_status(target: &TestTarget, path: &str) -> u16 {
    target.send("GET", FIRST, path, &target.token(), &Value::Null)
}

/// Creates a root token that expires.
fn log_in(target: &TestTarget, ttl: &str) -> String {
    let made = call(
        target,
        "POST",
        "auth/token/create-orphan",
        &json!({"ttl": ttl}),
    );
    made["auth"]["client_token"].as_str().unwrap().to_owned()
}

/// Gives a server with auto-unseal its first recovery keys, and returns them.
fn make_recovery_keys(target: &TestTarget) -> Value {
    let shape = json!({"secret_shares": 3, "secret_threshold": 2});
    let keys =
        call(target, "POST", "sys/rotate/recovery/init", &shape)["data"]["keys_base64"].take();
    assert!(keys.is_array());
    keys
}

/// Writes a keys file, and returns its flag.
fn write_keys(target: &TestTarget, keys: &Value) -> String {
    fs::write(target.path("given.json"), keys.to_string()).unwrap();
    format!("--keys-file={}", target.path("given.json").display())
}

//! Mounts, plugins, namespaces and quotas of a cluster whose members restart.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use sha2::{Digest, Sha256};

use super::*;

const UPGRADE: [&str; 2] = ["upgrade", "--to=2.7.2"];
/// A plugin that can be registered, and does not start.
const BROKEN_PLUGIN: &str = "#!/bin/sh\nexit 1\n";

/// Gives the members a directory with that plugin, and restarts one after the other.
pub(super) fn add_plugin_directory(target: &TestTarget) {
    let (directory, file) = (target.path("plugins"), target.work().join("local.json"));
    fs::create_dir(&directory).unwrap();
    fs::write(directory.join("broken"), BROKEN_PLUGIN).unwrap();
    fs::set_permissions(directory.join("broken"), fs::Permissions::from_mode(0o755)).unwrap();
    let mut topology: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    topology["seal"] = json!(format!("plugin_directory = \"{}\"\n", directory.display()));
    fs::write(&file, topology.to_string()).unwrap();
    let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    for member in members(target) {
        restart(target, &member).unwrap();
        let (node, limit) = (target.node(&member), Duration::from_mins(1));
        wait(node.unseal(&keys.shares[0], limit, &armed())).unwrap();
    }
    crate::target::soon("healthy voters", || {
        let state = wait(target.node(&target.leader()).autopilot_state(&keys.token));
        state.is_ok_and(|it| it.values().all(|it| it.healthy))
    });
}

pub(super) fn register_ldap(target: &TestTarget) {
    let sum = hex::encode(Sha256::digest(BROKEN_PLUGIN));
    let plugin = json!({"command": "broken", "sha256": sum, "version": "v0.1.0"});
    call(target, "PUT", "sys/plugins/catalog/auth/ldap", &plugin);
}

/// Returns the flag of a token with `docs/policy.hcl`, and those of its optional lines that fit.
fn keys_with_policy(target: &TestTarget, fits: impl Fn(&str) -> bool) -> String {
    let lines = include_str!("../../../docs/policy.hcl").lines();
    let lines = lines.map(|line| match line.strip_prefix("# ") {
        Some(path) if path.starts_with("path ") && fits(path) => path,
        _ => line,
    });
    let policy = json!({"policy": lines.collect::<Vec<_>>().join("\n")});
    call(target, "PUT", "sys/policies/acl/baoctl", &policy);
    let token = json!({"policies": ["baoctl"], "no_default_policy": true, "ttl": "12h"});
    let token = call(target, "POST", "auth/token/create-orphan", &token);
    let file = target.keys_file(token["auth"]["client_token"].as_str().unwrap());
    format!("--keys-file={file}")
}

/// Creates the namespace `own/` with a seal of its own, and returns the body that unseals it.
pub(super) fn add_sealed_namespace(target: &TestTarget) -> Value {
    let seal = json!({"seal": "seal \"shamir\" {\n shares = 1\n threshold = 1\n}"});
    let made = call(target, "POST", "sys/namespaces/own", &seal);
    json!({"key": made["data"]["key_shares"][0]})
}

/// Writes the stanza of a `static` seal with more options, and returns the flag.
pub(super) fn static_seal(target: &TestTarget, more: &str) -> String {
    let (key, file) = (target.path("static.key"), target.path("static.hcl"));
    fs::write(&key, [7; 32]).unwrap();
    let options = format!(
        "current_key_id = \"1\"\ncurrent_key = \"file://{}\"",
        key.display()
    );
    fs::write(
        &file,
        format!("seal \"static\" {{\n{options}\n{more}\n}}\n"),
    )
    .unwrap();
    format!("--seal={}", file.display())
}

/// Asserts that the summary has a manual step with these words.
#[track_caller]
fn assert_to_do(summary: &Value, words: &[&str]) {
    let mut leftovers = summary["leftovers"].as_array().unwrap().iter();
    let has_words =
        |it: &str| it.starts_with("to do: ") && words.iter().all(|word| it.contains(word));
    assert!(
        leftovers.any(|it| has_words(it.as_str().unwrap())),
        "{words:?}: {summary}"
    );
}

/// Asserts that a command with `--json` has warned of the namespace `own/`.
#[track_caller]
fn assert_warned(output: &CommandOutput) {
    let events = output.events();
    let check = events.iter().find(|it| it["id"] == "server-namespaces");
    let (status, message) = (&check.unwrap()["status"], &check.unwrap()["message"]);
    let is_named = message.as_str().unwrap().ends_with(": own/");
    assert!(status == "warn" && is_named, "{check:?}");
}

#[test]
fn single_voter_names_the_namespaces_that_it_seals_and_the_mount_that_its_upgrade_ends() {
    let target = cluster("1");
    add_plugin_directory(&target);
    let share = add_sealed_namespace(&target);
    let unseal = || call(&target, "PUT", "sys/namespaces/own/unseal", &share);
    call(&target, "POST", "sys/namespaces/sales", &json!({}));
    call(
        &target,
        "POST",
        "sales/sys/auth/staff",
        &json!({"type": "ldap"}),
    );
    register_ldap(&target);
    unseal();

    let seal = static_seal(&target, "tls_client_key_bytes = \"canary\"");
    let output = run(&target, &["migrate-seal", &seal, "--dry-run"]);
    output
        .expect_code(2)
        .expect_words(&["has a credential as a value"]);
    assert!(!output.out.contains("canary") && !output.err.contains("canary"));

    let seal = static_seal(&target, "");
    let keys = keys_with_policy(&target, |it| it.contains("step-down"));
    run(&target, &["migrate-seal", &seal, &keys, "--dry-run"])
        .expect_code(0)
        .expect_words(&["cannot tell which namespaces have a seal of their own"]);
    let keys = keys_with_policy(&target, |_| true);
    let output = run(&target, &["migrate-seal", &seal, &keys, "--json"]);
    assert_warned(output.expect_code(0));
    assert_to_do(&output.summary(), &["own/", "bao namespace unseal"]);
    run(&target, &["cleanup", "--grace=0s", &keys]).expect_code(0);

    install(&target, "2.7.2");
    let upgrade = [UPGRADE[0], UPGRADE[1], &keys, "--json"];
    run(&target, &upgrade).expect_code(5).expect_words(&[
        "cannot read the mounts of sealed namespaces: own/",
        "bao namespace unseal",
        "bao auth tune -namespace=sales/ -plugin-version=v0.1.0 staff/",
    ]);
    unseal();
    let version = json!({"plugin_version": "v0.1.0"});
    call(&target, "POST", "sales/sys/auth/staff/tune", &version);
    let output = run(&target, &upgrade);
    assert_warned(output.expect_code(1));
    let summary = output.summary();
    assert_to_do(
        &summary,
        &["no longer answer", "sales/auth/staff/", "bao plugin reload"],
    );
    assert_to_do(&summary, &["own/", "bao namespace unseal"]);
    assert!(
        summary["facts"]["result"]
            .to_string()
            .contains("sales/auth/staff/")
    );

    unseal();
    install(&target, "2.6.2");
    let rollback = ["rollback", "--lose-writes", &keys];
    let unanswered = target.run(&rollback);
    unanswered.expect_words(&["a seal of their own", "own/"]);
    run(&target, &rollback)
        .expect_code(0)
        .expect_words(&["to do: sealed namespaces answer 503: own/"]);

    // The old version has restarted with the broken plugin too, so the upgrade is not to blame.
    unseal();
    install(&target, "2.7.2");
    run(&target, &upgrade)
        .expect_code(0)
        .expect_words(&["did not answer before the upgrade either: sales/auth/staff/"]);
}

#[test]
fn full_three_voters_stop_before_the_point_of_no_return_for_a_mount_and_wait_for_a_quota() {
    let target = cluster_with_standby_reads();
    add_plugin_directory(&target);
    let share = add_sealed_namespace(&target);
    call(&target, "PUT", "sys/namespaces/own/unseal", &share);
    call(&target, "POST", "sys/auth/staff", &json!({"type": "ldap"}));
    register_ldap(&target);
    let version = json!({"plugin_version": "v0.1.0"});
    call(&target, "POST", "sys/auth/staff/tune", &version);
    let (leader, token) = (target.leader(), target.token());

    install(&target, "2.7.2");
    run(&target, &UPGRADE).expect_code(1).expect_words(&[
        "no longer answer on OpenBao 2.7.2: auth/staff/",
        "Roll back",
    ]);
    assert_eq!(status(&target, &target.leader()).version, "2.6.2");
    install(&target, "2.6.2");
    run(&target, &["rollback"])
        .expect_code(0)
        .expect_words(&["with all data"]);

    let keys = format!("--keys-file={}", target.keys_file(&token));
    call(
        &target,
        "POST",
        "sys/quotas/rate-limit/all",
        &json!({"rate": 10}),
    );
    let ask = || target.send("GET", &leader, "sys/leader", &token, &Value::Null);
    crate::target::soon("the quota", || (0..30).any(|_| ask() == 429));
    let output = run(
        &target,
        &["migrate-seal", &static_seal(&target, ""), &keys, "--json"],
    );
    let summary = output.expect_code(0).summary();
    assert!(!summary.to_string().contains("namespace"), "{summary}");
    assert!(
        members(&target)
            .iter()
            .all(|it| status(&target, it).kind == "static")
    );
}

#[test]
fn full_migration_waits_for_a_quota_of_five_calls_a_second() {
    let target = wrapped_source(
        &work::bao(),
        "",
        &["--voters=1", "--shares=1", "--threshold=1"],
    );
    let (token, quota) = (target.token(), json!({"rate": 5}));
    target.send(
        "POST",
        "openbao-0",
        "sys/quotas/rate-limit/all",
        &token,
        &quota,
    );
    let ask = || target.send("GET", "openbao-0", "sys/leader", &token, &Value::Null);
    crate::target::soon("the quota", || (0..30).any(|_| ask() == 429));
    target
        .run(&[&MIGRATE[..], &["--voters=1"]].concat())
        .expect_code(0);
    assert_eq!(status(&target, "openbao-0").storage_type, "raft");
}

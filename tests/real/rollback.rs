//! `baoctl rollback` on real servers.

use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use crate::target::{
    MIGRATE, RESUME, ROLLBACK, TestTarget, assert_back, assert_compared, baoctl, wait,
};
use baoctl_actions::action::{ActionSpec, Key};
use baoctl_actions::runbook::Loaded;
use baoctl_platform::prelude::*;
use baoctl_platform::{SecretName, UNSEAL_KEY};
use secrecy::ExposeSecret;

/// Migrates up to each step, rolls back, and migrates again. The data stays the same.
fn roll_back_and_repeat_after_each_step(runbook: &str) {
    let target = TestTarget::with_source(&["--entries", "300"]);
    let loaded = Loaded::named(runbook).unwrap();
    let (mut served, mut gone) = (false, false);
    for step in &loaded.runbook.steps {
        println!("{runbook}: rollback after {}", step.id);
        target.migrate(runbook, &step.id);
        let opens = |it: &ActionSpec| matches!(it, ActionSpec::Unseal { key: Key::Old, .. });
        served |= step.actions.iter().any(opens);
        let mut back = ROLLBACK.to_vec();
        if served {
            target
                .run(&back)
                .expect_code(5)
                .expect_words(&["would lose what clients wrote since", "--lose-writes"]);
            back.push("--lose-writes");
        }
        if step.id == "snapshot" {
            // There is nothing to undo: the run is abandoned.
            target
                .run(&back)
                .expect_code(0)
                .expect_words(&["rolled back"]);
            target.run(&["resume"]).expect_code(5);
            continue;
        }
        let mut dry = back.clone();
        dry.push("--dry-run");
        target
            .run(&dry)
            .expect_code(0)
            .expect_words(&["nothing was changed"]);
        let output = target.run(&back);
        output.expect_code(0);
        let replaces = |it: &ActionSpec| matches!(it, ActionSpec::ReplaceSource {});
        gone |= step.actions.iter().any(replaces);
        if gone {
            output.expect_words(&["entries are unchanged since the seal"]);
        }
        assert_back(&target);
        target.run(&["resume"]).expect_code(5);
    }
    let end = &loaded.runbook.steps.last().unwrap().id;
    assert_compared(&target.migrate(runbook, end).summary());
    target.assert_data(&target.leader());
}

#[test]
fn full_migrate_by_restore_can_be_rolled_back_and_repeated_after_each_step() {
    roll_back_and_repeat_after_each_step("migrate-by-restore");
}

#[test]
fn full_migrate_raft_can_be_rolled_back_and_repeated_after_each_step() {
    roll_back_and_repeat_after_each_step("migrate-raft");
}

#[test]
fn full_operator_migrate_can_be_rolled_back_and_repeated_after_each_step() {
    roll_back_and_repeat_after_each_step("operator-migrate");
}

#[test]
fn stopped_source_is_never_reported_as_serving() {
    let target = TestTarget::until("record-keys", &[]);
    wait(target.platform().kill_now("openbao-0")).unwrap();
    let but = "but openbao-0 is down now: clients are not served until it runs and is unsealed";
    target.run(&RESUME).expect_code(9).expect_words(&[
        "is down: start and unseal it first, while its hook still has the key",
        but,
    ]);
    let key = wait(target.platform().secret(SecretName::Unseal));
    let key = key.unwrap().unwrap();
    assert!(
        !key[UNSEAL_KEY].expose_secret().is_empty(),
        "the key was stashed"
    );
    target.run(&["status"]).expect_code(0).expect_words(&[but]);
    target.run(&ROLLBACK).expect_code(1).expect_words(&[but]);
    target.run(&["status"]).expect_code(0).expect_words(&[but]);
}

/// Writes a copy of `operator-migrate` with a step that ends before this action.
fn cut_before(action: &str, directory: &std::path::Path) -> String {
    let action = format!("      - {action}");
    let cut = "  - id: continue\n    title: Continue\n    rollback: as before\n    actions:\n";
    let text = include_str!("../../runbooks/operator-migrate.yaml");
    assert!(text.contains(&action));
    let file = directory.join("cut.yaml");
    std::fs::write(&file, text.replacen(&action, &format!("{cut}{action}"), 1)).unwrap();
    file.to_str().unwrap().to_owned()
}

#[test]
fn full_operator_migrate_can_be_rolled_back_before_the_first_unseal() {
    for action in ["replace-source: {}", "unseal: {members: first, key: old}"] {
        let directory = tempfile::tempdir().unwrap();
        let target = TestTarget::until(
            "init",
            &["--runbook", &cut_before(action, directory.path())],
        );
        let data = target.work().join("nodes/openbao-0/data");
        assert!(data.join("vault.db").exists());
        target.run(&ROLLBACK).expect_code(0);
        assert_back(&target);
        let mut names = std::fs::read_dir(&data).unwrap().flatten();
        let aside = names.find(|it| it.file_name().to_string_lossy().starts_with("raft-aside-"));
        assert!(aside.unwrap().path().join("vault.db").exists());
        if action.starts_with("unseal") {
            let offline = ["--runbook", "operator-migrate", "--json"];
            let output = target.run(&[&MIGRATE[..], &offline].concat());
            output.expect_code(0);
            assert_eq!(output.summary()["parity"]["missing"], 0);
            assert_eq!(output.summary()["parity"]["unexplained"], 0);
        }
    }
}

#[test]
fn full_rollback_resumes_after_a_kill() {
    for (step, delay) in [
        ("apply", 10),
        ("apply", 400),
        ("restore", 10),
        ("restore", 300),
        ("land", 1200),
    ] {
        println!("killed {delay} ms into the rollback after {step}");
        let target = TestTarget::migrated(step);
        let mut back = ROLLBACK.to_vec();
        let saved = target.path("saved.snap");
        if step != "apply" {
            back.extend(["--export", saved.to_str().unwrap()]);
        }
        let mut run = target.start(&back);
        run.until(|event| event["event"] == "action-started")
            .unwrap();
        std::thread::sleep(Duration::from_millis(delay));
        run.signal(9);
        let code = run.end();
        if code != 0 {
            target
                .run(&["resume"])
                .expect_code(5)
                .expect_words(&["baoctl rollback"]);
            target.run(&back).expect_code(0);
        }
        assert_back(&target);
        if step != "apply" {
            let verify = [
                "snapshot",
                "verify",
                "--skip-entries",
                saved.to_str().unwrap(),
            ];
            baoctl(&verify)
                .expect_code(0)
                .expect_words(&["all checksums match"]);
        }
    }
}

#[test]
fn rollback_counts_and_exports_writes_before_it_loses_them() {
    let target = TestTarget::migrated("land");
    let leader = target.leader();
    let token = target.keys(SecretName::Unseal).unwrap().token;
    let token = token.expose_secret();
    let (late, none) = ("secret/data/written-late", serde_json::json!({}));
    let body = serde_json::json!({"data": {"late": "yes"}});
    assert_eq!(target.send("POST", &leader, late, token, &body), 200);

    // A refusal changes nothing and shows the next command.
    target.run(&ROLLBACK).expect_code(5).expect_words(&[
        "would lose what clients wrote since",
        "rollback --export FILE",
    ]);
    let finished = ["finished", "9 of 9 steps done"];
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&finished);
    let saved = target.path("saved.snap");
    let file = saved.to_str().unwrap();
    let dry = target.run(&["rollback", "--dry-run"]);
    dry.expect_code(0).expect_words(&[
        "entries differ",
        "deleted by clients",
        "--export FILE or --lose-writes",
    ]);
    assert!(!dry.out.contains(" 0 written"), "{}", dry.out);
    let output = target.run(&["rollback", "--export", file, "--yes"]);
    output.expect_code(3).expect_words(&[
        "the rollback needs a confirmation",
        &format!("baoctl rollback --export {file}"),
        "--confirm-outage local",
    ]);
    assert!(!saved.exists());
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&finished);
    // No file is overwritten.
    std::fs::write(&saved, "mine").unwrap();
    let mut back = ROLLBACK.to_vec();
    back.extend(["--export", file]);
    target
        .run(&back)
        .expect_code(5)
        .expect_words(&["already exists", "name a new file"]);
    assert_eq!(std::fs::read(&saved).unwrap(), b"mine");
    std::fs::remove_file(&saved).unwrap();

    target.run(&back).expect_code(0);
    assert_back(&target);
    assert_eq!(target.send("GET", "openbao-0", late, token, &none), 404);
    assert_eq!(
        saved.metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );
    baoctl(&["snapshot", "verify", "--skip-entries", file])
        .expect_code(0)
        .expect_words(&["all checksums match"]);
    target
        .run(&["report"])
        .expect_code(0)
        .expect_words(&["rolling back", "entries differ", file]);
}

/// Changed shares do not open the source. That is found before the cluster is abandoned.
#[test]
fn rollback_is_refused_when_the_unseal_shares_were_changed() {
    let target = TestTarget::migrated("land");
    let leader = target.leader();
    let old = target.keys(SecretName::Unseal).unwrap();
    let (share, token) = (old.shares[0].expose_secret(), old.token.expose_secret());
    let ask = |path: &str, body| target.ask("POST", &leader, path, token, &body).1;
    let started = ask(
        "sys/rotate/root/init",
        serde_json::json!({"secret_shares": 1, "secret_threshold": 1}),
    );
    let nonce = started["data"]["nonce"].as_str().unwrap();
    let changed = ask(
        "sys/rotate/root/update",
        serde_json::json!({"key": share, "nonce": nonce}),
    );
    let new = changed["data"]["keys_base64"][0].as_str().unwrap();
    let secret = target.work().join("secrets/openbao-unseal.json");
    let text = std::fs::read_to_string(&secret).unwrap();
    assert!(text.contains(share), "{}", text.len());
    std::fs::write(&secret, text.replace(share, new)).unwrap();

    let mut back = ROLLBACK.to_vec();
    back.push("--lose-writes");
    target
        .run(&back)
        .expect_code(5)
        .expect_words(&["do not open the source", "--keys-file FILE"]);
    assert_eq!(target.leader(), leader, "the cluster serves as before");
    let keys = target.path("old.json");
    let of_old = serde_json::json!({"unseal_keys_b64": [share], "root_token": token});
    std::fs::write(&keys, of_old.to_string()).unwrap();
    back.extend(["--keys-file", keys.to_str().unwrap()]);
    target.run(&back).expect_code(0);
    assert_back(&target);
}

/// Without a leader, writes can be neither counted nor exported.
#[test]
fn cluster_without_leader_is_abandoned_only_with_lose_writes() {
    let target = TestTarget::migrated("land");
    wait(target.platform().kill_all()).unwrap();
    let saved = target.path("saved.snap");
    let mut back = ROLLBACK.to_vec();
    back.extend(["--export", saved.to_str().unwrap()]);
    target
        .run(&back)
        .expect_code(5)
        .expect_words(&["the new cluster has no leader", "--lose-writes"]);
    let mut back = ROLLBACK.to_vec();
    back.push("--lose-writes");
    target
        .run(&back)
        .expect_code(0)
        .expect_words(&["cannot count what clients wrote"]);
    assert_back(&target);
}

#[test]
fn next_command_keeps_the_consent_to_the_outage_that_a_script_has_given() {
    let target = TestTarget::with_source(&["--entries=20"]);
    target
        .run(&["migrate-raft", "--confirm-outage=local"])
        .expect_code(3)
        .expect_words(&["--yes --confirm-outage local"]);
}

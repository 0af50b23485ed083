//! Sources that unseal themselves.

use std::fs;

use baoctl_bao::{Health, Node};
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::exact::call;
use crate::seals::{Seal, with_writer};
use crate::target::{
    BY_RESTORE, MIGRATE, RESUME, ROLLBACK, SIGKILL, TestTarget, assert_back, assert_compared,
    assert_compared_on, assert_whole, signal, soon, wait,
};

const FIRST: &str = "openbao-0";

fn with<'a>(command: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    [command, more].concat()
}

fn kill(target: &TestTarget, member: &str) {
    let pid = target.pid(member);
    signal(pid, SIGKILL);
    soon("its end", || !crate::processes::lives(pid.unsigned_abs()));
}

/// Expects that the source still serves, and was never sealed.
#[track_caller]
fn assert_no_outage(target: &TestTarget) {
    target.assert_data(FIRST);
    assert!(
        !fs::read_to_string(target.journal())
            .unwrap()
            .contains("outage-started")
    );
}

/// Kills the run in each action of the outage and rolls back, then in each step and resumes.
fn kill_everywhere(seal: &Seal) {
    let target = seal.source();
    for (step, action) in [
        ("apply", "write-migration-lock"),
        ("apply", "switch-to-raft"),
        ("init", "write-store"),
    ] {
        with_writer(&target, || {
            let mut run = target.start(&MIGRATE);
            run.until_action(step, action);
            run.signal(SIGKILL);
            assert_eq!(run.end(), -SIGKILL);
            target.run(&ROLLBACK).expect_code(0);
        });
        assert_back(&target);
    }
    let summary = with_writer(&target, || {
        let mut command = &MIGRATE[..];
        for step in [
            "snapshot",
            "record-keys",
            "apply",
            "init",
            "",
            "join",
            "unseal",
            "restore",
            "verify",
        ] {
            let mut run = target.start(command);
            match step {
                "" => run.until_action("init", "replace-source"),
                _ => run.until_step(step),
            }
            std::thread::sleep(std::time::Duration::from_millis(20));
            run.signal(SIGKILL);
            assert_eq!(run.end(), -SIGKILL, "{step}");
            command = &RESUME;
        }
        target.finish()
    });
    assert_compared(&summary);
    seal.assert_hidden(&target, &summary.to_string());
    target
        .run(&ROLLBACK)
        .expect_code(5)
        .expect_words(&["--lose-writes"]);
    target
        .run(&with(&ROLLBACK, &["--lose-writes"]))
        .expect_code(0);
    assert_back(&target);
}

#[test]
fn full_static_source_is_killed_everywhere_and_keeps_each_write() {
    kill_everywhere(&Seal::of_file());
}

#[test]
fn full_transit_source_is_killed_everywhere_and_keeps_each_write() {
    kill_everywhere(&Seal::transit());
}

/// Trap 73.
#[test]
fn kms_source_moves_with_its_seal_and_2_7_names_the_missing_plugin() {
    let seal = Seal::kms();
    let target = seal.source();
    let output = target.run(&with(&MIGRATE, &["-vv"]));
    output
        .expect_code(0)
        .expect_words(&["0 missing, 0 unexplained"]);
    seal.assert_hidden(&target, &(output.out + &output.err));
    target.assert_data("openbao-2");
    target
        .run(&with(&ROLLBACK, &["--lose-writes"]))
        .expect_code(0);
    assert_back(&target);

    crate::rescue::upgrade(&target);
    let words = ["release-seal-plugin: fail", "plugin \"kms\" \"awskms\""];
    target.run(&["check"]).expect_code(5).expect_words(&words);
}

#[test]
fn rehearsal_takes_a_seal() {
    let (seal, target) = (Seal::of_file(), TestTarget::new());
    fs::write(target.path("none.hcl"), "ui = true").unwrap();
    let none = target.path("none.hcl").display().to_string();
    target
        .run(&["rehearse", "--seal", &none])
        .expect_code(2)
        .expect_words(&["no `seal` stanza"]);
    let target = TestTarget::new();
    let output = target.run(&["rehearse", "--entries=50", "--json", "--seal", &seal.file()]);
    assert_whole(&output.expect_code(0).summary());
}

/// Traps 70 and 71: the source serves although its seal has broken.
#[test]
fn wrong_seal_key_is_refused_before_the_outage() {
    let seal = Seal::of_file();
    let (target, key) = (seal.source(), seal.server.path("seal.key"));
    let words = [
        "the `static` seal does not open",
        "message authentication failed",
    ];
    fs::write(&key, [7; 32]).unwrap();
    target.run(&MIGRATE).expect_code(1).expect_words(&words);
    fs::write(&key, &seal.credential).unwrap();
    target
        .run(&with(&RESUME, &["--until=record-keys"]))
        .expect_code(0);
    fs::write(&key, [7; 32]).unwrap();
    target.run(&RESUME).expect_code(1).expect_words(&words);
    assert_no_outage(&target);
    fs::write(&key, &seal.credential).unwrap();
    assert_compared(&target.finish());

    // Nor does a rollback stop the cluster for a source that cannot start.
    let rollback = with(&ROLLBACK, &["--lose-writes"]);
    fs::write(&key, [7; 32]).unwrap();
    target.run(&rollback).expect_code(5).expect_words(&words);
    target.assert_data("openbao-1");
    target.run(&["status"]).expect_words(&["finished"]);
    fs::write(&key, &seal.credential).unwrap();
    target.run(&rollback).expect_code(0);
    assert_back(&target);
}

/// Traps 71 and 72: the key of the seal is rotated too.
#[test]
fn seal_that_is_down_after_the_trial_is_refused_before_the_outage() {
    let seal = Seal::transit();
    let target = seal.source();
    target
        .run(&with(&MIGRATE, &["--until=record-keys"]))
        .expect_code(0);
    call(&seal.server, "POST", "unseal/keys/bao/rotate", &json!({}));
    call(&seal.server, "PUT", "sys/seal", &json!({}));
    let output = target.run(&RESUME);
    output.expect_code(1).expect_words(&[
        "the `transit` seal does not open",
        "is sealed",
        "Do not restart",
    ]);
    seal.assert_hidden(&target, &(output.out + &output.err));
    assert_no_outage(&target);

    let share = &seal.server.keys(SecretName::Unseal).unwrap().shares[0];
    seal.server.send(
        "PUT",
        FIRST,
        "sys/unseal",
        "",
        &json!({"key": share.expose_secret()}),
    );
    assert_compared(&target.finish());
    target
        .run(&["check"])
        .expect_code(0)
        .expect_words(&["the seal encrypts"]);

    call(&seal.server, "PUT", "sys/seal", &json!({}));
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["keys-snapshot: fail"]);
    let export = format!("--export={}", target.path("new.snap").display());
    target
        .run(&with(&ROLLBACK, &[&export]))
        .expect_code(5)
        .expect_words(&["`transit` seal"]);
    target.assert_data(FIRST);
}

/// The new member cannot unseal itself, so it has served no client.
#[test]
fn seal_that_breaks_in_the_outage_leaves_a_rollback_without_loss() {
    let seal = Seal::of_file();
    let (target, key) = (seal.source(), seal.server.path("seal.key"));
    with_writer(&target, || {
        target
            .run(&with(&MIGRATE, &["--until=apply"]))
            .expect_code(9);
        fs::write(&key, [7; 32]).unwrap();
        let output = target.run(&RESUME);
        assert_ne!(output.code, 0);
        output.expect_words(&["stays sealed", "message authentication failed"]);
        fs::write(&key, &seal.credential).unwrap();
        target.run(&ROLLBACK).expect_code(0);
    });
    assert_back(&target);
}

/// Trap 75: a server that initialised itself has neither recovery keys nor a root token.
#[test]
fn source_without_a_token_moves_and_says_what_was_left_out() {
    let seal = Seal::of_file();
    let target = seal.source();
    let (secret, token) = (
        target.work().join("secrets/openbao-unseal.json"),
        target.token(),
    );
    let summary = with_writer(&target, || {
        let whole = fs::read(&secret).unwrap();
        fs::remove_file(&secret).unwrap();
        target
            .run(&["check"])
            .expect_code(5)
            .expect_words(&["there is no token", "add --accept keys-token"]);
        target.run(&["check", "--accept=keys-token"]).expect_code(0);
        target
            .run(&with(&MIGRATE, &["--until=apply"]))
            .expect_code(9);
        target.run(&ROLLBACK).expect_code(0);
        let output = target.run(&MIGRATE);
        output.expect_code(1).expect_words(&[
            "to do: verify the members with a token",
            "compared before the server started",
            "left out",
            "the list of voters",
        ]);
        fs::write(&secret, whole).unwrap();
        target
            .ask(
                "GET",
                FIRST,
                "sys/storage/raft/configuration",
                &token,
                &Value::Null,
            )
            .1
    });
    let servers = summary["data"]["config"]["servers"].as_array().unwrap();
    assert_eq!(servers.iter().filter(|it| it["voter"] == true).count(), 3);
    target.assert_data("openbao-2");
}

#[test]
fn stopped_source_is_rescued_on_2_7() {
    let seal = Seal::transit();
    let target = seal.source();
    let (token, whole) = (
        target.path("token"),
        target.work().join("secrets/openbao-unseal.json"),
    );
    fs::write(&token, format!("BAO_TOKEN={}", target.token())).unwrap();
    fs::rename(&whole, target.path("secret")).unwrap();
    crate::rescue::upgrade(&target);
    let output = target.run(&with(
        &MIGRATE,
        &["--json", "--keys-file", token.to_str().unwrap()],
    ));
    fs::rename(target.path("secret"), whole).unwrap();
    assert_compared(&output.expect_code(0).summary());
    target.assert_data("openbao-1");
}

#[test]
fn runbook_with_a_temporary_cluster_is_refused_and_operator_migrate_works() {
    let seal = Seal::of_file();
    let target = seal.source();
    let by_restore = with(&MIGRATE, &[BY_RESTORE]);
    target
        .run(&by_restore)
        .expect_code(5)
        .expect_words(&["this runbook needs unseal shares"]);
    let offline = with(&MIGRATE, &["--runbook=operator-migrate", "--json"]);
    assert_compared(&with_writer(&target, || {
        target.run(&offline).expect_code(0).summary()
    }));
}

#[test]
fn full_single_voter_is_scaled_and_its_snapshot_restored() {
    let seal = Seal::transit();
    let target = seal.source();
    let run =
        |words: &[&str]| target.run(&with(words, &["--json", "--yes", "--confirm-outage=local"]));
    assert_compared_on(
        &run(&["migrate-raft", "--voters=1"])
            .expect_code(0)
            .summary(),
        1,
    );
    run(&["cleanup", "--grace=0s"]).expect_code(0);
    assert_compared(&with_writer(&target, || {
        run(&["scale"]).expect_code(0).summary()
    }));

    let (snapshot, token) = (target.path("nightly.snap"), target.token().into());
    let leader = target.node(&target.leader());
    wait(leader.save_snapshot(&token, &snapshot, &baoctl_core::model::SilentMeter)).unwrap();
    let empty = seal.source();
    kill(&empty, FIRST);
    fs::remove_dir_all(empty.work().join("nodes/openbao-0/data")).unwrap();
    let secret = "secrets/openbao-unseal.json";
    fs::copy(target.work().join(secret), empty.work().join(secret)).unwrap();
    let restore = with(
        &["restore", "--json", snapshot.to_str().unwrap()],
        &MIGRATE[1..],
    );
    assert_compared(&empty.run(&restore).expect_code(0).summary());
    empty.assert_sample(&target.sample(), "openbao-2");
    assert_eq!(
        wait(empty.node(&empty.leader()).health()).unwrap(),
        Health::Active
    );
}

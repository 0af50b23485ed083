//! `baoctl check` on a cluster on Raft.

use baoctl_platform::prelude::*;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::exact::call;
use crate::target::{MIGRATE, TestTarget, files, signal, soon, wait};

const FIRST: &str = "openbao-0";

/// Returns the checks as `status id: message`, one on each line.
fn check(target: &TestTarget, flags: &[&str], code: i32) -> String {
    let output = target.run(&[&["check", "--json"], flags].concat());
    let events = output.expect_code(code).events().into_iter();
    let lines = events
        .filter(|it| it["event"] == "check")
        .map(|it| format!("{} {}: {}", it["status"], it["id"], it["message"]));
    lines.collect::<Vec<_>>().join("\n").replace('"', "")
}

#[track_caller]
fn assert_has(found: &str, lines: &[&str]) {
    for line in lines {
        assert!(found.contains(line), "{line} in:\n{found}");
    }
}

/// Checks with a token and no shares.
fn expect_entries_need_a_flag(target: &TestTarget, token: &str) {
    let (open, passed) = ("could not check", "some were left out");
    for (flags, code, words) in [
        (&[][..], 5, open),
        (&["--accept=keys-snapshot"], 5, "add --accept raft-entries"),
        (&["--accept=keys-snapshot,raft-entries"], 0, passed),
        (&["--skip-entries"], 0, passed),
    ] {
        let mut command = target.command(&[&["check"], flags].concat());
        let output = command.env("BAO_TOKEN", token).output().unwrap();
        let output = crate::target::CommandOutput::from(output);
        output.expect_code(code).expect_words(&[words]);
    }
}

#[test]
fn check_tells_a_healthy_cluster_from_wrong_keys_a_lost_member_and_a_lost_quorum() {
    let target = TestTarget::with_source(&["--entries", "30"]);
    target
        .run(&[&MIGRATE[..], &["--standby-reads"]].concat())
        .expect_code(0)
        .expect_words(&["addresses that answer: listener http://127.0.0.1:"]);
    let run_files = || files(target.journal().parent().unwrap());
    let before = run_files();
    let healthy = [
        "pass server-request",
        "pass raft-voters: 3 of 3 voters healthy, and 1 may fail",
        "pass keys-snapshot: today's shares open the snapshot of openbao-2",
        "leads to an unsealed member at each endpoint: openbao-2",
        "warn server-restart",
        "warn raft-backup",
        "warn raft-reads: right after a write, a standby may answer 404",
    ];
    assert_has(&check(&target, &[], 0), &healthy);
    let next = [
        "the cluster is healthy",
        "baoctl upgrade --to",
        "baoctl cleanup",
    ];
    target.run(&["check"]).expect_code(0).expect_words(&next);
    assert!(run_files() == before);
    assert_has(
        &check(&target, &["--runbook=scale"], 5),
        &["fail release-members"],
    );

    let file = target.path("other.json");
    let keys = json!({"unseal_keys_b64": ["A".repeat(43) + "="], "root_token": target.token()});
    std::fs::write(&file, keys.to_string()).unwrap();
    assert_has(
        &check(&target, &["--keys-file", file.to_str().unwrap()], 5),
        &["fail keys-snapshot"],
    );
    assert_has(
        &check(&target, &["--keys-file", &target.keys_file("s.unknown")], 5),
        &["unchecked keys-token", "unchecked server-request"],
    );

    let secret = target.work().join("secrets/openbao-unseal.json");
    let (token, whole) = (target.token(), std::fs::read(&secret).unwrap());
    let shares = target.keys_file("");
    std::fs::write(&secret, "{}").unwrap();
    let unchecked = |output: crate::target::CommandOutput, why| {
        output
            .expect_code(5)
            .expect_words(&["could not check", why]);
    };
    unchecked(
        target.run(&["check", "--keys-file", &shares]),
        "there is no token",
    );
    expect_entries_need_a_flag(&target, &token);
    std::fs::write(&secret, whole).unwrap();

    let leader = target.leader();
    let mut followers = (0..3)
        .map(|it| format!("openbao-{it}"))
        .filter(|it| *it != leader);
    let first = followers.next().unwrap();
    signal(target.pid(&first), 9);
    assert_has(
        &check(&target, &[], 5),
        &[
            &format!("fail server-reachable: {first} "),
            &format!("fails at 1 of 1 endpoint: {first} does not answer"),
            "pass keys-snapshot",
        ],
    );
    signal(target.pid(&followers.next().unwrap()), 9);
    soon("the loss of the leader", || {
        let found = check(&target, &[], 5);
        found.contains("fail raft-leader") && !found.contains("pass raft-addresses")
    });
}

#[test]
fn new_cluster_in_place_of_that_of_the_runs_is_not_called_healthy() {
    let target = TestTarget::with_source(&["--entries", "30"]);
    let flags = ["--voters=1"];
    target.run(&[&MIGRATE[..], &flags].concat()).expect_code(0);
    target
        .run(&["cleanup", "--yes", "--grace=0s", "--confirm-outage=local"])
        .expect_code(0);
    wait(target.platform().kill_all()).unwrap();
    let data = target.log(FIRST).with_file_name("data");
    std::fs::remove_file(data.join("vault.db")).unwrap();
    std::fs::remove_dir_all(data.join("raft")).unwrap();
    wait(target.platform().restart_server(FIRST, &armed())).unwrap();
    let one = json!({"secret_shares": 1, "secret_threshold": 1});
    let made = target.ask("PUT", FIRST, "sys/init", "", &one).1;
    let share = json!({"key": made["keys_base64"][0]});
    assert_eq!(target.send("PUT", FIRST, "sys/unseal", "", &share), 200);
    target.leader();
    let secret = json!({"unseal-key": share["key"], "root-token": made["root_token"]});
    let file = target.work().join("secrets/openbao-unseal.json");
    std::fs::write(file, secret.to_string()).unwrap();
    assert_has(&check(&target, &[], 5), &["unchecked data-cluster"]);
    check(&target, &["--accept=data-cluster"], 0);
}

#[test]
fn full_damaged_entry_and_old_key_of_a_seal_are_found_by_check_and_repair() {
    let seal = crate::seals::Seal::of_file();
    let target = seal.source();
    let consent = ["--yes", "--confirm-outage=local"];
    let run = |args: &[&str]| target.run(&[args, &consent].concat());
    run(&["migrate-raft", "--voters=1"]).expect_code(0);
    for name in ["victim", "sound"] {
        call(&target, "POST", &format!("legacy/{name}"), &json!({"v": 1}));
    }
    let restart = |between: &dyn Fn()| {
        wait(target.platform().kill_now(FIRST)).unwrap();
        between();
        wait(target.platform().start_server(FIRST, &armed())).unwrap();
        target.leader();
    };
    restart(&|| {
        let store = target.work().join("nodes/openbao-0/data/vault.db");
        let (mut bytes, name) = (std::fs::read(&store).unwrap(), b"/victim\0\0\0");
        for at in 0..bytes.len() - 40 {
            bytes[at + 30] ^= u8::from(bytes[at..].starts_with(name));
        }
        std::fs::write(&store, bytes).unwrap();
    });
    let damage = "/victim\" is damaged";
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&[damage, "next, to repair it"]);
    run(&["repair"]).expect_code(5).expect_words(&[damage]);
    run(&["repair", "--lose-entries"]).expect_code(0);
    call(&target, "GET", "legacy/sound", &Value::Null);
    assert_has(&check(&target, &[], 0), &["pass raft-entries"]);

    // Without recovery keys the server does not encrypt its root key again.
    let (old, new) = (seal.server.path("seal.key"), target.path("new.key"));
    std::fs::write(&new, [9; 32]).unwrap();
    let set_seal = |more: &str| {
        let file = target.work().join("local.json");
        let mut release: Value = std::fs::read_to_string(&file).unwrap().parse().unwrap();
        let key = format!(
            "current_key_id = \"two\"\ncurrent_key = \"file://{}\"",
            new.display()
        );
        release["seal"] = json!(format!("seal \"static\" {{\n{key}\n{more}\n}}\n"));
        std::fs::write(file, release.to_string()).unwrap();
    };
    let previous = format!(
        "previous_key_id = \"one\"\nprevious_key = \"file://{}\"",
        old.display()
    );
    restart(&|| set_seal(&previous));
    let named = "opens only with the seal's key \"one\"";
    let saved = target.path("saved");
    for args in [&["check"][..], &["backup", saved.to_str().unwrap()]] {
        target.run(args).expect_code(0).expect_words(&[named]);
    }
    set_seal("");
    assert_has(&check(&target, &[], 5), &["fail keys-seal"]);
    call(&target, "POST", "sys/rotate/root", &json!({}));
    assert!(!check(&target, &[], 0).contains("keys-seal"));
}

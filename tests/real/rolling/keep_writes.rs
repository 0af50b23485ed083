//! `rollback --keep-writes`, and what a rollback without it names as lost.

use std::fs;
use std::time::Duration;

use baoctl_bao::Node;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use serde_json::{Value, json};

use super::mounts::{add_sealed_namespace, static_seal};
use super::{YES, clean_up, cluster, kill, restart, run, write_during};
use crate::behaviour::armed;
use crate::exact::call;
use crate::later_writes::{LaterWrites, NAMESPACES};
use crate::target::{MIGRATE, Running, SIGKILL, TestTarget, assert_back, baoctl, files, wait};

const KEEP: [&str; 2] = ["rollback", "--keep-writes"];
const FIRST: &str = "openbao-0";

fn client(target: &TestTarget) -> impl Fn(&str, Option<Value>) -> Option<Value> {
    let (leader, token) = (target.leader(), target.token());
    move |path, body| {
        let method = if body.is_some() { "POST" } else { "GET" };
        let (code, answer) = target.ask(method, &leader, path, &token, &body.unwrap_or_default());
        (code < 300).then_some(answer)
    }
}

fn migrate(target: &TestTarget, voters: &str) {
    let route = ["--voters", voters];
    target.run(&[&MIGRATE[..], &route].concat()).expect_code(0);
}

fn used_cluster(source: &[&str], voters: &str) -> (TestTarget, LaterWrites) {
    let target = TestTarget::with_source(&[source, &["--entries=30"]].concat());
    let mut writes = LaterWrites::prepare(&client(&target), &NAMESPACES);
    migrate(&target, voters);
    writes.write(&client(&target));
    (target, writes)
}

fn start(target: &TestTarget, words: &[&str]) -> Running {
    target.start(&[words, &YES].concat())
}

fn list_aside(target: &TestTarget) -> String {
    wait(target.platform().volume(FIRST))
        .unwrap()
        .raft_aside
        .join(" ")
}

/// Runs `work` while a client writes, and expects each acknowledged write afterwards.
fn assert_no_loss(target: &TestTarget, work: impl FnOnce() + Send) {
    let (name, acknowledged) = write_during(target, Duration::from_millis(20), work);
    let found = call(target, "LIST", &format!("legacy/{name}"), &Value::Null);
    let found = found["data"]["keys"].as_array().unwrap();
    assert!(acknowledged.iter().all(|it| found.contains(it)));
}

#[test]
fn kept_writes_reach_file_storage_and_raft_again() {
    let (target, writes) = used_cluster(&[], "1");
    let data = target.work().join("nodes/openbao-0/data");
    let old = files(&data.join("logical"));
    run(&target, &["rollback"])
        .expect_code(5)
        .expect_words(&["next: baoctl rollback --keep-writes"]);
    run(&target, &["rollback", "--keep-writes", "--dry-run"]).expect_code(0);
    assert_eq!(list_aside(&target), "");
    assert_no_loss(&target, || {
        run(&target, &KEEP)
            .expect_code(0)
            .expect_words(&["with every write"]);
    });
    assert_back(&target);
    writes.assert_kept(&client(&target), "file");
    crate::work::assert_private(&data.join("logical"));
    let aside = data.join(list_aside(&target).split(' ').next().unwrap());
    assert!(files(&aside.join("logical")).values().eq(old.values()));
    assert!(!data.join("core/raft").exists() && !data.join("core/mounts").exists());
    clean_up(&target);
    assert_eq!(list_aside(&target), "");
    migrate(&target, "1");
    writes.assert_kept(&client(&target), "raft");
}

#[test]
fn cleanup_of_a_rolled_back_run_does_not_contradict_the_next_migration() {
    let target = TestTarget::with_source(&["--entries=30"]);
    migrate(&target, "1");
    run(&target, &KEEP).expect_code(0);
    migrate(&target, "1");
    target
        .run(&["cleanup", "--all", "--grace=0s"])
        .expect_code(3)
        .expect_words(&["changed: the servers are as the later runs left them"]);
}

#[test]
fn full_kept_writes_of_another_leader_survive_a_kill_in_each_step() {
    let (target, writes) = used_cluster(&[], "3");
    while target.leader() == FIRST {
        call(&target, "PUT", "sys/step-down", &json!({}));
        std::thread::sleep(Duration::from_secs(3));
    }
    // Its store stays behind.
    kill(&target, FIRST);
    assert_no_loss(&target, || {
        let moments = [
            ("before anything stops", 200),
            ("all members: stop; read", 300),
        ];
        for (words, millis) in moments {
            let mut process = start(&target, &KEEP);
            process.until(|it| it.to_string().contains(words)).unwrap();
            std::thread::sleep(Duration::from_millis(millis));
            process.signal(SIGKILL);
            assert_eq!(process.end(), -SIGKILL);
        }
        for round in 0.. {
            let mut process = start(&target, &["rollback"]);
            let mut next = || process.until(|it| it["event"] == "action-started");
            if next().and(next()).is_some() {
                process.signal(SIGKILL);
            }
            let code = process.end();
            assert!(
                [0, -SIGKILL].contains(&code) && round < 30,
                "{code} in round {round}: {}",
                target.run(&["status"]).out
            );
            if baoctl_core::journal::read(&target.journal())
                .unwrap()
                .ended_at()
                .is_some()
            {
                break;
            }
        }
    });
    assert_back(&target);
    writes.assert_kept(&client(&target), "file");
}

/// Leaves the journal as a kill does right before the action's last record.
fn kill_after_the_exchange(target: &TestTarget) {
    let mut process = start(target, &KEEP);
    // The next undo cannot write this file.
    let obstacle = target.work().join("local.json.temp/obstacle");
    fs::create_dir_all(&obstacle).unwrap();
    process
        .until(|it| it["event"] == "action-finished" && it["action"] == "keep-writes")
        .unwrap();
    process.signal(SIGKILL);
    process.end();
    fs::remove_dir_all(obstacle.parent().unwrap()).unwrap();
    let text = fs::read_to_string(target.journal()).unwrap();
    let intent = text.rfind("all members: stop; read").unwrap();
    let end = intent + text[intent..].find('\n').unwrap();
    fs::write(target.journal(), &text[..=end]).unwrap();
}

#[test]
fn full_write_to_a_member_that_started_again_after_the_exchange_is_kept() {
    let target = cluster("1");
    kill_after_the_exchange(&target);
    run(&target, &["rollback", "--lose-writes"]).expect_code(5);
    let (platform, aside) = (target.platform(), list_aside(&target));
    let label = aside.rsplit("raft-aside-").next().unwrap();
    wait(platform.return_raft_files(FIRST, label, &armed())).unwrap();
    wait(platform.start_server(FIRST, &armed())).unwrap();
    let share = &target.keys(SecretName::Unseal).unwrap().shares[0];
    wait(
        target
            .node(FIRST)
            .unseal(share, Duration::from_mins(1), &armed()),
    )
    .unwrap();
    call(&target, "POST", "legacy/latest", &json!({"v": 1}));
    // This time the Raft files stay aside.
    kill_after_the_exchange(&target);
    run(&target, &["rollback"]).expect_code(0);
    assert_back(&target);
    call(&target, "GET", "legacy/latest", &Value::Null);
}

/// Starts a member without its Raft files.
fn restart_empty(target: &TestTarget, member: &str) {
    kill(target, member);
    wait(target.platform().move_raft_aside(member, "lost", &armed())).unwrap();
    restart(target, member).unwrap();
}

#[test]
fn full_stale_store_beside_empty_or_initialised_ones_is_not_taken_for_every_write() {
    let (target, lost) = (cluster("3"), [FIRST, "openbao-1"]);
    kill(&target, "openbao-2");
    call(&target, "POST", "legacy/latest", &json!({"v": 1}));
    let journal = fs::read(target.journal()).unwrap();
    let refuse = |why| {
        run(&target, &KEEP).expect_code(5).expect_words(&[why]);
        assert!(journal == fs::read(target.journal()).unwrap());
    };
    kill(&target, lost[1]);
    for member in lost {
        restart_empty(&target, member);
    }
    refuse("may have been on openbao-0 and openbao-1");
    for member in lost {
        let shape = json!({"secret_shares": 1, "secret_threshold": 1});
        let (code, keys) = target.ask("PUT", member, "sys/init", "", &shape);
        assert_eq!(code, 200, "{keys}");
        if member != FIRST {
            target.send(
                "PUT",
                member,
                "sys/unseal",
                "",
                &json!({"key": keys["keys"][0]}),
            );
        }
    }
    refuse("openbao-1 was initialised again");
    kill(&target, lost[1]);
    refuse("may have been on openbao-0 and openbao-1");

    // With all stores it needs no leader.
    for member in lost {
        kill(&target, member);
        wait(
            target
                .platform()
                .return_raft_files(member, "lost", &armed()),
        )
        .unwrap();
    }
    run(&target, &KEEP).expect_code(0);
    assert_back(&target);
    call(&target, "GET", "legacy/latest", &Value::Null);
}

#[test]
fn full_leader_has_every_write_beside_a_damaged_store() {
    let target = cluster("3");
    kill(&target, "openbao-2");
    let store = target.work().join("nodes/openbao-2/data/vault.db");
    fs::write(store, [7; 16384]).unwrap();
    assert_no_loss(&target, || {
        run(&target, &KEEP).expect_code(0);
    });
    assert_back(&target);
}

#[test]
fn full_kept_writes_reach_pebbledb() {
    let bao = crate::pebbledb::bao();
    let (target, writes) =
        used_cluster(&["--source=pebbledb", "--bao", bao.to_str().unwrap()], "1");
    assert_no_loss(&target, || {
        run(&target, &KEEP).expect_code(0);
    });
    assert_back(&target);
    writes.assert_kept(&client(&target), "pebbledb");
    migrate(&target, "1");
    writes.assert_kept(&client(&target), "raft");
}

#[test]
fn full_writes_are_kept_after_more_voters_new_keys_and_a_new_seal() {
    let (target, writes) = used_cluster(&[], "1");
    let [new, key] = ["new.json", "static.key"].map(|it| target.path(it).display().to_string());
    run(&target, &["scale", "--voters=3"]).expect_code(0);
    let old = target.keys_file(&target.token());
    run(
        &target,
        &["rotate-keys", "--shares=3", "--threshold=2", "--out", &new],
    )
    .expect_code(0);
    run(&target, &["rollback", "migrate-raft"])
        .expect_code(5)
        .expect_words(&["--keep-writes"]);
    let (before, now) = (
        target.work().join("nodes/openbao-0/data"),
        target.path("now.snap"),
    );
    let node = target.node(&target.leader());
    wait(node.save_snapshot(
        &target.token().into(),
        &now,
        &baoctl_core::model::SilentMeter,
    ))
    .unwrap();
    let [before, now] = [&before, &now].map(|it| it.to_str().unwrap());
    baoctl(&[
        "snapshot",
        "diff",
        before,
        now,
        "--old-files",
        "--keys-file",
        &new,
    ])
    .expect_code(1)
    .expect_words(&["+ near/a/b"]);
    baoctl(&[
        "snapshot",
        "diff",
        now,
        before,
        "--old-files",
        "--keys-file",
        &old,
    ])
    .expect_code(2)
    .expect_words(&["newer file last"]);
    let keep = |flags: &[&str]| run(&target, &[&KEEP, flags].concat());
    keep(&["--keys-file", &old])
        .expect_code(5)
        .expect_words(&["give today's with --keys-file"]);
    run(
        &target,
        &[
            "migrate-seal",
            &static_seal(&target, ""),
            "--keys-file",
            &new,
        ],
    )
    .expect_code(0);
    fs::write(&old, [8; 32]).unwrap();
    for flags in [&[][..], &["--seal-key-file", &old]] {
        keep(flags)
            .expect_code(5)
            .expect_words(&["--keep-writes --seal-key-file FILE"]);
    }
    assert_no_loss(&target, || {
        keep(&["--seal-key-file", &key]).expect_code(0);
    });
    assert_back(&target);
    writes.assert_kept(&client(&target), "file");
    run(&target, &["rollback", "migrate-seal"])
        .expect_code(5)
        .expect_words(&["before it is rolled back"]);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    writes.assert_kept(&client(&target), "file");
}

#[test]
fn what_file_storage_cannot_keep_is_refused_before_anything_stops() {
    let target = cluster("1");
    let before = (target.pid(FIRST), fs::read(target.journal()).unwrap());
    let refuse = |why: &str| {
        run(&target, &KEEP)
            .expect_code(5)
            .expect_words(&[why, "--lose-writes"]);
        assert!(before == (target.pid(FIRST), fs::read(target.journal()).unwrap()));
    };
    for name in ["x".repeat(250), "a..b".to_owned()] {
        call(&target, "POST", &format!("legacy/{name}"), &json!({"v": 1}));
        refuse(&format!("\"legacy/{name}\""));
        call(&target, "DELETE", &format!("legacy/{name}"), &Value::Null);
    }
    // The key of a versioned secret is longer than its name, and encrypted.
    let name = format!("team/{}", "y".repeat(160));
    call(
        &target,
        "POST",
        &format!("secret/data/{name}"),
        &json!({"data": {"v": 1}}),
    );
    refuse(&format!("\"secret/{name}\""));
    call(
        &target,
        "DELETE",
        &format!("secret/metadata/{name}"),
        &Value::Null,
    );
    let log = target.work().join("nodes/openbao-0/data/sys/audit.log");
    fs::write(&log, "the operator's").unwrap();
    refuse("sys/audit.log is among the old data");
    fs::remove_file(log).unwrap();
    add_sealed_namespace(&target);
    refuse("a namespace with a seal of its own");
}

#[test]
fn full_cluster_serves_again_if_a_write_after_the_trial_cannot_be_kept() {
    let target = cluster("1");
    let path = format!("legacy/{}", "x".repeat(250));
    call(&target, "POST", "legacy/gone/soon", &json!({"v": 1}));
    let after_staging = |method, path: &str| {
        let process = start(&target, &KEEP);
        while !list_aside(&target).contains("new-data") {
            std::thread::sleep(Duration::from_millis(2));
        }
        process.signal(rustix::process::Signal::STOP.as_raw());
        call(&target, method, path, &json!({"v": 1}));
        process.signal(rustix::process::Signal::CONT.as_raw());
        process.end()
    };
    assert_eq!(after_staging("POST", &path), 1);
    assert_eq!(list_aside(&target), "");
    call(&target, "DELETE", &path, &Value::Null);
    assert_eq!(after_staging("DELETE", "legacy/gone/soon"), 0);
    assert_back(&target);
    assert!(
        !call(&target, "LIST", "legacy", &Value::Null)
            .to_string()
            .contains("gone/")
    );
}

#[test]
fn lossy_rollback_names_revocations_and_key_versions_and_diff_names_the_secrets() {
    let target = TestTarget::with_source(&["--entries=30"]);
    let put = |path: &str, body| call(&target, "POST", path, &body);
    put("sys/mounts/two", json!({"type": "kv-v2"}));
    put("sys/mounts/ca", json!({"type": "pki"}));
    put(
        "ca/root/generate/internal",
        json!({"common_name": "ca", "key_type": "ec"}),
    );
    put(
        "ca/roles/any",
        json!({"allow_any_name": true, "key_type": "ec", "ttl": "1h"}),
    );
    let serial = put("ca/issue/any", json!({"common_name": "a"}))["data"]["serial_number"].take();
    put("sys/auth/robots", json!({"type": "approle"}));
    put("auth/robots/role/a", json!({}));
    let id = put("auth/robots/role/a/secret-id", json!({}))["data"]["secret_id"].take();
    let root = put("auth/token/create", json!({}))["auth"]["client_token"].take();
    let mut writes = LaterWrites::prepare(&client(&target), &NAMESPACES);
    for name in ["same", "team/changed", "removed"] {
        put(&format!("two/data/{name}"), json!({"data": {"v": 1}}));
    }
    migrate(&target, "1");
    writes.write(&client(&target));
    put("ca/revoke", json!({"serial_number": serial}));
    put(
        "auth/robots/role/a/secret-id/destroy",
        json!({"secret_id": id}),
    );
    put("auth/token/revoke", json!({"token": root}));
    put("two/data/team/changed", json!({"data": {"v": "canary"}}));
    call(&target, "DELETE", "two/metadata/removed", &Value::Null);

    let export = target.path("export.snap").display().to_string();
    run(&target, &["rollback", "--export", &export])
        .expect_code(0)
        .expect_words(&[
            "revoke them once more: 1 in auth/robots/, 2 in auth/token/",
            "revoked certificates in ca/",
            "cipher/ loses key versions, whose ciphertexts no longer decrypt: orders v2",
        ]);
    let (old, keys) = (target.work().join("run/final.tar"), target.keys_file(""));
    let diff = |a: &str| baoctl(&["snapshot", "diff", a, &export, "--keys-file", &keys]);
    let output = diff(old.to_str().unwrap());
    output.expect_code(1).expect_words(&[
        "- two/removed",
        "+ late/inner/near/a/b",
        "~ two/team/changed",
        "1 changed, 1 only in",
    ]);
    assert!(!output.out.contains("two/same") && !output.out.contains("canary"));
    diff(&export).expect_code(0);
}

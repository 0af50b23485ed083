//! `baoctl check` on a cluster on Raft.

use serde_json::json;

use crate::target::{MIGRATE, TestTarget, files, signal, soon};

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

#[test]
fn check_tells_a_healthy_cluster_from_wrong_keys_a_lost_member_and_a_lost_quorum() {
    let target = TestTarget::with_source(&["--entries", "30"]);
    target
        .run(&[&MIGRATE[..], &["--runbook=migrate-raft-direct"]].concat())
        .expect_code(0)
        .expect_words(&["addresses that answer: listener http://127.0.0.1:"]);
    let run_files = || files(target.journal().parent().unwrap());
    let before = run_files();
    let healthy = [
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
        &["fail keys-token"],
    );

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

//! A member may lead and serve no client: `status`, `check` and `repair` go by what a client gets.

use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use futures_util::future::{join, join_all};

use super::accidents::{assert_verdict, has, lose_disk, put, type_printed};
use super::overwrite::back_up;
use super::*;
use crate::target::{RESUME, signal, soon};

const SIGHUP: i32 = 1;

/// Keeps the leader from writing its audit log. Returns that member and the log.
fn break_audit_log(target: &TestTarget) -> (String, PathBuf) {
    let leader = target.leader();
    let log = target.log(&leader).with_file_name("audit/audit.log");
    fs::remove_file(&log).unwrap();
    fs::create_dir(&log).unwrap();
    signal(target.pid(&leader), SIGHUP);
    soon("a refused request", || {
        target.send("GET", &leader, "sys/mounts", &target.token(), &Value::Null) == 500
    });
    (leader, log)
}

#[track_caller]
fn expect_audit_log_is_blamed(output: &CommandOutput) {
    output.expect_words(&["cannot write its audit log", "audit/audit.log"]);
    for wrong in ["no member leads", "--gone", "port 8201"] {
        let text = format!("{}{}", output.out, output.err);
        assert!(!text.contains(wrong), "{text}");
    }
}

#[test]
fn full_leader_that_cannot_write_its_audit_log_is_named_and_another_member_takes_over() {
    let target = cluster("3");
    let (leader, log) = break_audit_log(&target);
    let verdict = format!("clients are not served: {leader} leads, but cannot write its audit log");
    let check = assert_verdict(&target, 5, &verdict);
    expect_audit_log_is_blamed(&check);
    let repair = type_printed(&target, &check, "next, to repair it");
    expect_audit_log_is_blamed(repair.expect_code(0));
    repair.expect_words(&["free some space on that volume"]);
    assert_ne!(target.leader(), leader);
    put(&target, "later");
    fs::remove_dir(log).unwrap();
    assert_verdict(&target, 0, "clients are served");
}

#[test]
fn only_member_that_cannot_write_its_audit_log_is_not_restarted() {
    let target = cluster("1");
    let (leader, _) = break_audit_log(&target);
    let pid = target.pid(&leader);
    expect_audit_log_is_blamed(&assert_verdict(&target, 5, "clients are not served"));
    let status: Value = target.run(&["status", "--json"]).out.parse().unwrap();
    assert_eq!(status["served"], false);
    let repair = run(&target, &["repair"]);
    expect_audit_log_is_blamed(repair.expect_code(5));
    repair.expect_words(&["free some space on that volume"]);
    assert_eq!(target.pid(&leader), pid);
}

#[test]
fn status_without_a_token_says_that_no_request_was_tried() {
    let target = TestTarget::with_source(&["--entries=10"]);
    let (keys, secret) = (
        target.keys_file(&target.token()),
        target.work().join("secrets/openbao-unseal.json"),
    );
    let assert_needs_token = || {
        let whole = fs::read(&secret).unwrap();
        fs::remove_file(&secret).unwrap();
        let served = |flags: &[&str]| {
            let output = target.run(&[&["status", "--json"], flags].concat());
            let mut status: Value = output.expect_code(0).out.parse().unwrap();
            (status["served"].take(), status["verdict"].to_string())
        };
        let (is_served, verdict) = served(&[]);
        assert!(
            is_served.is_null() && !verdict.contains("served"),
            "{verdict}"
        );
        assert!(verdict.contains("no request was tried"), "{verdict}");
        assert_eq!(served(&["--keys-file", &keys]).0, true);
        fs::write(&secret, whole).unwrap();
    };
    assert_needs_token();
    let route = ["migrate-raft", "--voters=1"];
    run(&target, &route).expect_code(0);
    assert_needs_token();
}

/// Lets 150 clients read a secret of KV v2 while one writes it, until the server hangs.
pub fn deadlock_transactions(target: &TestTarget) {
    let (address, token) = (
        &target.platform().status().unwrap()[0].address,
        target.token(),
    );
    let (url, client) = (format!("{address}/v1/secret/data/busy"), plain_client());
    let end = Instant::now() + Duration::from_mins(2);
    let repeat = async |method: reqwest::Method| {
        while Instant::now() < end {
            let request = client.request(method.clone(), &url);
            let request = request.header("X-Vault-Token", &token);
            let request = request.json(&json!({"data": {"v": 1}}));
            if request
                .timeout(Duration::from_secs(15))
                .send()
                .await
                .is_err()
            {
                return;
            }
        }
    };
    let readers = join_all((0..150).map(|_| repeat(reqwest::Method::GET)));
    wait(join(repeat(reqwest::Method::POST), readers));
    assert!(Instant::now() < end, "the server has not hung");
}

#[test]
fn full_server_whose_transactions_hang_is_not_healthy_and_repair_restarts_it() {
    let target = cluster("1");
    let secret = json!({"data": {"v": 1}});
    call(&target, "POST", "secret/data/busy", &secret);
    deadlock_transactions(&target);
    let check = assert_verdict(&target, 5, "answers no request that needs a transaction");
    type_printed(&target, &check, "next, to repair it").expect_code(0);
    call(&target, "POST", "secret/data/busy", &secret);
    assert_verdict(&target, 0, "clients are served");
}

/// Stops a run after a step that leaves no member serving, and lets its resume fail.
fn expect_clients_down(target: &TestTarget, until: &[&str]) {
    run(target, until)
        .expect_code(9)
        .expect_words(&["clients are down"]);
    fs::write(target.path("before.sh"), r#"[ "$1" != server ] || exit 1"#).unwrap();
    let output = target.run(&[&RESUME[..], &["--json"]].concat());
    let failed = output.expect_code(9).events().pop().unwrap();
    assert_eq!(failed["outcome"], "clients-down", "{failed}");
    fs::write(target.path("before.sh"), "").unwrap();
    target.run(&RESUME).expect_code(0);
    assert!(has(target, "first"));
}

#[test]
fn overwrite_that_stops_while_no_member_serves_ends_with_code_9() {
    let target = cluster("1");
    put(&target, "first");
    let file = back_up(&target);
    let until = ["restore", &file, "--overwrite", "--until=restore"];
    expect_clients_down(&target, &until);
}

#[test]
fn full_repair_that_stops_while_no_member_serves_ends_with_code_9() {
    let target = cluster("3");
    put(&target, "first");
    soon("a healthy cluster", || target.run(&["check"]).code == 0);
    kill(&target, "openbao-0");
    for member in ["openbao-1", "openbao-2"] {
        lose_disk(&target, member);
    }
    expect_clients_down(&target, &["repair", "--until=recover"]);
}

//! Nested child namespaces with local mounts and auth methods, on real servers.

mod second_unseal;

use std::time::Duration;

use crate::behaviour::armed;
use crate::exact::call;
use crate::target::{
    MIGRATE, RESUME, ROLLBACK, SIGKILL, TestTarget, assert_back, assert_compared, assert_whole,
    soon, wait,
};
use baoctl_bao::{Health, Node};
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use serde_json::{Value, json};

const REHEARSE: [&str; 6] = [
    "rehearse",
    "--namespaces",
    "--entries",
    "300",
    "--runbook",
    "migrate-raft-fast",
];

/// Returns the last record of this kind about `move-namespaces`.
fn recorded(target: &TestTarget, sort: &str) -> Value {
    let records = baoctl_core::journal::records(&target.journal()).unwrap();
    let records = records.into_iter().rev();
    let mut values = records.map(|(_, record)| serde_json::to_value(record).unwrap());
    values
        .find(|it| it["record"] == sort && it["kind"] == "move-namespaces")
        .unwrap_or_default()
}

/// Reads all sample data back through one member.
fn read_back(target: &TestTarget, member: &str) {
    assert_eq!(target.sample().namespaces.len(), 4);
    target.assert_data(member);
}

/// Returns the status of a raw read of a key that every server has.
fn raw(target: &TestTarget, member: &str) -> u16 {
    let keys = target.keys(SecretName::Unseal).unwrap();
    let token = secrecy::ExposeSecret::expose_secret(&keys.token);
    target.send("GET", member, "sys/raw/core/audit", token, &Value::Null)
}

/// Returns the port on which clients reach the first member.
fn clients_port(target: &TestTarget) -> u16 {
    let file = std::fs::read(target.work().join("local.json")).unwrap();
    let topology: Value = serde_json::from_slice(&file).unwrap();
    u16::try_from(topology["members"][0]["api_port"].as_u64().unwrap()).unwrap()
}

/// Starts a rehearsal and waits until it moves the namespaces.
fn moving(target: &TestTarget) -> crate::target::Running {
    let mut run = target.start(&REHEARSE);
    run.until_action("restore", "move-namespaces");
    run
}

#[test]
fn full_nested_child_namespaces_survive_the_migration_and_two_restarts() {
    let target = TestTarget::new();
    let mut args = REHEARSE.to_vec();
    args.extend(["--json", "--keep"]);
    let output = target.run(&args);
    output.expect_code(0);
    assert_whole(&output.summary());
    let moved = recorded(&target, "result");
    assert!(
        moved["summary"].as_str().unwrap().starts_with("36 mounts"),
        "{moved}"
    );
    restart_twice(&target);
}

/// Trap 18, avoided offline. The server is down, and 2.7 needs no downgrade.
#[test]
fn full_child_namespaces_are_split_in_a_written_store_also_for_2_7() {
    for is_upgraded in [false, true] {
        let target = TestTarget::with_source(&["--entries=100", "--namespaces"]);
        let mut migrate = [&MIGRATE[..], &["--json"]].concat();
        if is_upgraded {
            crate::rescue::upgrade(&target);
        } else {
            migrate.push("--runbook=migrate-raft-direct");
        }
        assert_compared(&target.run(&migrate).expect_code(0).summary());
        restart_twice(&target);
    }
}

/// Restarts each member twice, and reads all data through it.
fn restart_twice(target: &TestTarget) {
    let platform = target.platform();
    let keys = target.keys(SecretName::Unseal).unwrap();
    for _ in 0..2 {
        for member in platform.members() {
            wait(platform.restart_server(&member, &armed())).unwrap();
            let node = target.node(&member);
            wait(node.unseal(&keys.shares[0], Duration::from_mins(1), &armed())).unwrap();
            soon("a leader, and this one beside it", || {
                let health = wait(node.health());
                let led = platform.members().into_iter().any(|member| {
                    wait(target.node(&member).health()).is_ok_and(|it| it == Health::Active)
                });
                led && health.is_ok_and(|it| matches!(it, Health::Active | Health::Standby))
            });
            // A standby answers 500 while it still forwards to the leader that has restarted.
            soon("that the raw endpoint is off again", || {
                raw(target, &member) == 404
            });
        }
        for member in platform.members() {
            read_back(target, &member);
        }
    }
}

#[test]
fn namespace_moves_are_in_the_journal_before_the_first_entry_moves() {
    let target = TestTarget::new();
    let mut run = moving(&target);
    run.until(|event| event["event"] == "progress" && event["action"] == "move-namespaces")
        .unwrap();
    run.signal(SIGKILL);
    run.end();
    let plan = recorded(&target, "intent")["calls"].to_string();
    assert_eq!(plan.matches("PUT and GET sys/raw/namespaces/").count(), 36);
    assert_eq!(plan.matches("DELETE sys/raw/namespaces/").count(), 4 * 4);
    assert_whole(&target.finish());
}

#[test]
fn full_resume_after_kill_while_namespaces_are_moved_completes() {
    for tenth in 0..5_u32 {
        let random = u32::try_from(uuid::Uuid::new_v4().as_u128() % 1_000).unwrap();
        let moment = Duration::from_millis(u64::from(tenth * 1_000 + random));
        println!("killed {moment:?} into the move");
        let target = TestTarget::new();
        let run = moving(&target);
        std::thread::sleep(moment);
        run.signal(SIGKILL);
        let code = run.end();
        assert!(code == -SIGKILL || code == 0, "{code}");
        if code != 0 {
            assert_whole(&target.finish());
        }
    }
}

#[test]
fn server_that_dies_while_namespaces_are_moved_is_restored_again() {
    let target = TestTarget::new();
    let mut run = moving(&target);
    run.until(|event| event["event"] == "progress" && event["action"] == "move-namespaces")
        .unwrap();
    // No other process may unseal it before the run is resumed.
    run.signal(SIGKILL);
    run.end();
    wait(target.platform().kill_now("openbao-0")).unwrap();
    let summary = target.finish();
    assert_whole(&summary);
    let journal = std::fs::read_to_string(target.journal()).unwrap();
    let moved = journal.contains("namespaces-moved");
    assert!(
        moved && journal.contains("\"rewound\""),
        "it went back to init"
    );
}

#[test]
fn full_rollback_while_namespaces_are_moved_succeeds_before_clients_are_served() {
    for server_too in [false, true] {
        let target = TestTarget::new();
        let mut run = moving(&target);
        run.until(|event| event["event"] == "progress" && event["action"] == "move-namespaces")
            .unwrap();
        let port = clients_port(&target);
        assert!(std::net::TcpStream::connect(("127.0.0.1", port)).is_err());
        run.signal(SIGKILL);
        run.end();
        if server_too {
            wait(target.platform().kill_now("openbao-0")).unwrap();
        }
        target.run(&ROLLBACK).expect_code(0);
        assert_back(&target);
        read_back(&target, "openbao-0");
    }
}

#[test]
fn migration_without_child_namespaces_moves_none() {
    let target = TestTarget::new();
    let output = target.run(&[
        "rehearse",
        "--json",
        "--entries",
        "100",
        "--runbook",
        "migrate-raft-fast",
    ]);
    output.expect_code(0);
    assert_whole(&output.summary());
    let result = recorded(&target, "result");
    assert_eq!(result["status"], "not-applicable", "{result}");
}

#[test]
fn namespace_that_a_client_adds_after_the_checks_is_rolled_back_and_leads_to_a_new_run() {
    let target = TestTarget::with_source(&["--entries", "20"]);
    let direct = ["--runbook=migrate-raft-direct", "--until=test-keys"];
    target.run(&[&MIGRATE[..], &direct].concat()).expect_code(0);
    call(&target, "POST", "sys/namespaces/late", &json!({}));
    let failed = target.run(&[&RESUME[..], &["--json"]].concat());
    failed
        .expect_code(10)
        .expect_words(&["created after the preflight checks", "rolled back"]);
    let next = failed.events().pop().unwrap()["next"].to_string();
    assert!(next.starts_with(r#"["baoctl migrate-raft"#), "{next}");
    assert!(!next.contains("rollback"), "{next}");
    assert_back(&target);
}

#[test]
fn default_runbook_refuses_child_namespaces_and_the_fast_one_moves_them() {
    let target = TestTarget::with_source(&["--entries", "100", "--namespaces"]);
    target.run(&MIGRATE).expect_code(5).expect_words(&[
        "data-namespaces: fail",
        "4 child namespaces",
        "migrate-raft-fast",
    ]);
    let mut fast = MIGRATE.to_vec();
    fast.extend(["--runbook", "migrate-raft-fast", "--json"]);
    let output = target.run(&fast);
    output.expect_code(0);
    assert_compared(&output.summary());
    for member in target.platform().members() {
        read_back(&target, &member);
    }
}

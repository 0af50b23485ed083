//! A cluster on Raft gets another version, seal or keys, while a client writes.

mod keys;
mod seal;
mod upgrade;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use baoctl::bao::{Node, SealStatus};
use baoctl::platform::prelude::*;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::exact::{call, wrapped_source};
use crate::target::{CommandOutput, MIGRATE, TestTarget, WORD, wait};
use crate::work;

const YES: [&str; 3] = ["--yes", "--confirm-outage", WORD];

/// Runs a command, and answers its questions.
fn run(target: &TestTarget, args: &[&str]) -> CommandOutput {
    target.run(&[args, &YES].concat())
}

fn clean_up(target: &TestTarget) {
    run(target, &["cleanup", "--grace=0s"]).expect_code(0);
}

/// Creates a cluster with one unseal share. [`install`] changes its program.
fn cluster(voters: &str) -> TestTarget {
    let source = ["--voters", voters, "--shares=1", "--threshold=1"];
    let target = wrapped_source(&work::bao(), "", &source);
    let route = ["--runbook=migrate-raft-direct", "--voters", voters];
    let output = target.run(&[&MIGRATE[..], &route].concat());
    output.expect_code(0).expect_words(&[
        "baoctl migrate-seal",
        "baoctl rotate-keys",
        "baoctl upgrade",
    ]);
    clean_up(&target);
    target
}

/// Replaces the program, as a package does: running servers keep theirs.
fn install(target: &TestTarget, version: &str) {
    let program = format!(
        "bao={}/.cache/bao/{version}/bao",
        env!("CARGO_MANIFEST_DIR")
    );
    std::fs::write(target.path("before.sh"), program).unwrap();
}

fn members(target: &TestTarget) -> Vec<String> {
    let count = wait(target.platform().release()).unwrap().replicas;
    (0..count).map(|it| format!("openbao-{it}")).collect()
}

fn follower(target: &TestTarget) -> String {
    let leader = target.leader();
    members(target)
        .into_iter()
        .find(|it| *it != leader)
        .unwrap()
}

fn status(target: &TestTarget, member: &str) -> SealStatus {
    wait(target.node(member).seal_status()).unwrap()
}

/// Asserts that each member serves the data, and has this status.
#[track_caller]
fn assert_each(target: &TestTarget, fits: impl Fn(&SealStatus) -> bool) {
    for member in members(target) {
        let status = status(target, &member);
        assert!(!status.sealed && fits(&status), "{member}: {status:?}");
    }
    target.assert_data(&target.leader());
}

fn kill(target: &TestTarget, member: &str) {
    wait(target.platform().kill_now(member)).unwrap();
}

/// Kills a member and starts it again. Returns the reason if it does not start.
fn restart(target: &TestTarget, member: &str) -> Result<(), String> {
    kill(target, member);
    let started = wait(target.platform().start_server(member, &armed()));
    started.map_err(|it| it.to_string())
}

/// Writes to one member after the other during `work`, and asserts that each acknowledged write is there.
fn with_writer(target: &TestTarget, work: impl FnOnce() + Send) {
    let servers = target.platform().status().unwrap();
    let addresses: Vec<&str> = servers[..members(target).len()]
        .iter()
        .map(|it| &*it.address)
        .collect();
    let (token, name, has_ended) = (target.token(), uuid::Uuid::new_v4(), AtomicBool::new(false));
    baoctl::bao::install_crypto();
    let write = async || {
        let (client, mut acknowledged) = (reqwest::Client::new(), Vec::new());
        let turns = addresses.iter().cycle().enumerate();
        for (number, address) in turns.take_while(|_| !has_ended.load(Ordering::Relaxed)) {
            let request = client
                .post(format!("{address}/v1/legacy/{name}/{number}"))
                .header("X-Vault-Token", &token);
            let answer = request
                .timeout(Duration::from_secs(5))
                .json(&json!({"v": 1}))
                .send()
                .await;
            acknowledged.extend(
                answer
                    .is_ok_and(|it| it.status() == 204)
                    .then(|| json!(number.to_string())),
            );
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        acknowledged
    };
    let acknowledged = std::thread::scope(|threads| {
        let writer = threads.spawn(|| wait(write()));
        let result = threads.spawn(work).join();
        has_ended.store(true, Ordering::Relaxed);
        result.unwrap();
        writer.join().unwrap()
    });
    let found = call(target, "LIST", &format!("legacy/{name}"), &Value::Null);
    let found = found["data"]["keys"].as_array().unwrap();
    assert!(!acknowledged.is_empty());
    assert!(
        acknowledged.iter().all(|it| found.contains(it)),
        "a write is lost"
    );
}

#[test]
fn file_storage_and_an_unhealthy_cluster_are_refused() {
    let source = TestTarget::with_source(&["--entries=20"]);
    run(&source, &["upgrade", "--to=2.7.2"])
        .expect_code(5)
        .expect_words(&["baoctl migrate-raft"]);
    let target = cluster("3");
    let (member, out) = (
        follower(&target),
        format!("--out={}", target.path("new.json").display()),
    );
    kill(&target, &member);
    for command in [
        &["upgrade", "--to=2.7.2"][..],
        &["migrate-seal", "--seal=shamir"],
        &["rotate-keys", "--shares=3", "--threshold=2", &out],
    ] {
        run(&target, command)
            .expect_code(5)
            .expect_words(&[&format!("{member} is down or sealed")]);
    }
    assert!(!target.path("new.json").exists());
}

//! A cluster on Raft gets another version, seal or keys, while a client writes.

mod accidents;
mod chain;
mod evidence;
mod inside_runs;
mod keep_writes;
mod keys;
mod last_copies;
mod meant;
mod mounts;
mod newer_backups;
mod overwrite;
mod reads;
mod repair;
mod restart;
mod seal;
mod sequences;
pub mod served;
mod upgrade;
mod without_token;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use baoctl_bao::{Node, SealStatus};
use baoctl_platform::prelude::*;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::exact::{call, wrapped_source};
use crate::target::{CommandOutput, MIGRATE, TestTarget, WORD, plain_client, wait};
use crate::work;

const YES: [&str; 3] = ["--yes", "--confirm-outage", WORD];

/// Runs a command, and answers its questions.
pub fn run(target: &TestTarget, args: &[&str]) -> CommandOutput {
    target.run(&[args, &YES].concat())
}

fn clean_up(target: &TestTarget) {
    run(target, &["cleanup", "--grace=0s"]).expect_code(0);
}

/// Creates a cluster with one unseal share. [`install`] changes its program.
pub fn cluster(voters: &str) -> TestTarget {
    cluster_with(voters, &[])
}

/// Creates three voters whose standbys answer reads, and so give snapshots of their own stores.
fn cluster_with_standby_reads() -> TestTarget {
    cluster_with("3", &["--standby-reads"])
}

fn cluster_with(voters: &str, flags: &[&str]) -> TestTarget {
    let source = ["--voters", voters, "--shares=1", "--threshold=1"];
    let target = wrapped_source(&work::bao(), "", &source);
    let route = ["--voters", voters];
    let output = target.run(&[&MIGRATE[..], &route, flags].concat());
    output.expect_code(0).expect_words(&[
        "baoctl migrate-seal",
        "baoctl rotate-keys",
        "baoctl upgrade",
    ]);
    target
}

/// Replaces the program, as a package does: running servers keep theirs.
pub fn install(target: &TestTarget, version: &str) {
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

/// Writes to one member after the other during `work`. Returns the directory and the acknowledged names.
fn write_during(
    target: &TestTarget,
    pause: Duration,
    work: impl FnOnce() + Send,
) -> (uuid::Uuid, Vec<Value>) {
    let servers = target.platform().status().unwrap();
    let addresses: Vec<&str> = servers[..members(target).len()]
        .iter()
        .map(|it| &*it.address)
        .collect();
    let (token, name, has_ended) = (target.token(), uuid::Uuid::new_v4(), AtomicBool::new(false));
    let write = async || {
        let (client, mut acknowledged) = (plain_client(), Vec::new());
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
            tokio::time::sleep(pause).await;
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
    (name, acknowledged)
}

/// Rolls back while a client writes, and asserts that each acknowledged write is served or exported.
fn roll_back_with_export(target: &TestTarget, export: &str) -> CommandOutput {
    let mut output = None;
    let (name, mut acknowledged) = write_during(target, Duration::from_millis(2), || {
        output = Some(run(target, &["rollback", "--export", export]));
    });
    let (output, last) = (output.unwrap(), format!("{export}.last"));
    assert!(
        !output.expect_code(0).err.contains("may lack"),
        "{}",
        output.err
    );
    let mut file = export;
    if std::path::Path::new(&last).exists() {
        output.expect_words(&[&format!("to do: read the lost writes from {last}")]);
        file = &last;
    }
    let (path, keys) = (format!("legacy/{name}"), target.keys_file(""));
    let listed = crate::target::baoctl(&[
        "snapshot",
        "list",
        file,
        &path,
        "--format=json",
        "--keys-file",
        &keys,
    ]);
    let exported: Vec<Value> = serde_json::from_str(&listed.expect_code(0).out).unwrap();
    acknowledged.retain(|it| !exported.contains(it));
    let (leader, token) = (target.leader(), target.token());
    for number in acknowledged {
        let path = format!("{path}/{}", number.as_str().unwrap());
        assert_eq!(
            target.send("GET", &leader, &path, &token, &Value::Null),
            200,
            "{path} is lost"
        );
    }
    output
}

/// Asserts that each write is there that was acknowledged during `work`.
fn with_writer(target: &TestTarget, work: impl FnOnce() + Send) {
    let (name, acknowledged) = write_during(target, Duration::from_millis(100), work);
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
        .expect_words(&["next: baoctl migrate-raft"]);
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
        run(&target, command).expect_code(5).expect_words(&[
            &format!("{member} is down or sealed"),
            "next: baoctl repair",
        ]);
    }
    assert!(!target.path("new.json").exists());
}

#[test]
fn export_of_a_migration_has_what_clients_wrote_until_the_members_stopped() {
    let target = TestTarget::with_source(&["--entries", "200"]);
    run(&target, &["migrate-raft"]).expect_code(0);
    let (export, last) = (target.path("new.snap"), target.path("new.snap.last"));
    let export = export.to_str().unwrap();
    std::fs::write(&last, "mine").unwrap();
    run(&target, &["rollback", "--export", export])
        .expect_code(5)
        .expect_words(&["new.snap.last already exists"]);
    std::fs::remove_file(&last).unwrap();
    roll_back_with_export(&target, export);
}

//! A store with the log of a real server gives the entries that this server had in the end.

use std::fs;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::exact::{call, wrapped_source};
use crate::target::{MIGRATE, SIGKILL, TestTarget, baoctl, signal};

const MEMBER: &str = "openbao-0";
const COPIES: usize = 12;

/// Makes transactions that list, and transactions that conflict, until the flag is set.
fn write(target: &TestTarget, client: usize, has_ended: &AtomicBool) {
    let token = target.token();
    let send = |method, path: &str, body: Value| target.send(method, MEMBER, path, &token, &body);
    for turn in (0..).take_while(|_| !has_ended.load(Ordering::Relaxed)) {
        if client == 0 {
            let root = json!({"common_name": format!("root {turn}"), "key_bits": 2048});
            assert_eq!(send("POST", "ca/root/rotate/internal", root), 200);
        } else {
            let role = format!("auth/machines/role/{}", turn % 2);
            send("POST", &role, json!({"token_ttl": turn + 1}));
            send("POST", &format!("{role}/secret-id"), json!({}));
            send("POST", "secret/data/shared", json!({"data": {"v": turn}}));
            send("DELETE", &role, Value::Null);
        }
    }
}

fn compare_replays(version: &str) {
    let bao = format!("{}/.cache/bao/2.6.2/bao", env!("CARGO_MANIFEST_DIR"));
    let target = wrapped_source(bao.as_ref(), "", &["--voters=1"]);
    let route = ["--voters=1"];
    target.run(&[&MIGRATE[..], &route].concat()).expect_code(0);
    if version != "2.6.2" {
        let program = format!("bao={}", bao.replace("2.6.2", version));
        fs::write(target.path("before.sh"), program).unwrap();
        let upgrade = [
            "upgrade",
            "--to",
            version,
            "--yes",
            "--confirm-outage=local",
        ];
        target.run(&upgrade).expect_code(0);
    }
    call(&target, "POST", "sys/mounts/ca", &json!({"type": "pki"}));
    call(
        &target,
        "POST",
        "sys/auth/machines",
        &json!({"type": "approle"}),
    );
    let (data, pid) = (
        target.work().join("nodes/openbao-0/data"),
        target.pid(MEMBER),
    );
    let (target, has_ended) = (&target, &AtomicBool::new(false));
    let copies: Vec<PathBuf> = std::thread::scope(|threads| {
        for client in 0..3 {
            threads.spawn(move || write(target, client, has_ended));
        }
        let copy = |number: usize| {
            std::thread::sleep(Duration::from_millis(250));
            let directory = target.path(&format!("copy-{number}"));
            fs::create_dir_all(directory.join("raft")).unwrap();
            signal(pid, Signal::STOP.as_raw());
            std::thread::sleep(Duration::from_millis(50));
            fs::copy(data.join("vault.db"), directory.join("vault.db")).unwrap();
            signal(pid, Signal::CONT.as_raw());
            directory
        };
        let copies = (0..COPIES).map(copy).collect();
        has_ended.store(true, Ordering::Relaxed);
        copies
    });
    signal(pid, SIGKILL);
    std::thread::sleep(Duration::from_millis(200));
    let last = data.join("vault.db");
    for copy in copies {
        fs::copy(data.join("raft/raft.db"), copy.join("raft/raft.db")).unwrap();
        let [copy, last] = [&copy, &last].map(|it| it.to_str().unwrap());
        baoctl(&["snapshot", "diff", copy, last]).expect_code(0);
    }
}

#[test]
fn full_replay_of_a_log_of_2_6_decides_each_transaction_as_its_leader_did() {
    compare_replays("2.6.2");
}

#[test]
fn full_replay_of_a_log_of_2_7_decides_each_transaction_as_its_leader_did() {
    compare_replays("2.7.2");
}

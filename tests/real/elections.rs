//! The leader is paused during a run, as on a starved machine. The others elect the next one.

use std::time::Duration;

use baoctl_bao::{Health, Node};
use baoctl_platform::prelude::*;
use rustix::process::Signal;
use serde_json::Value;

use crate::target::{BY_RESTORE, RESUME, Running, TestTarget, assert_whole, signal, soon, wait};

const STOP: i32 = Signal::STOP.as_raw();
const CONTINUE: i32 = Signal::CONT.as_raw();

/// Pauses the leader of three voters until another one leads. The run's calls wait at it meanwhile.
fn depose_leader(target: &TestTarget, run: &Running) {
    run.signal(STOP);
    let leader = target.leader();
    signal(target.pid(&leader), STOP);
    run.signal(CONTINUE);
    await_successor(target, &leader);
}

/// Waits until another member leads, and lets the paused one continue.
fn await_successor(target: &TestTarget, paused: &str) {
    let (pid, mut others) = (target.pid(paused), target.platform().members());
    others.retain(|it| it != paused);
    soon("next leader", || {
        std::thread::sleep(Duration::from_millis(100));
        let leads = |it: &String| matches!(wait(target.node(it).health()), Ok(Health::Active));
        others.iter().any(leads)
    });
    signal(pid, CONTINUE);
}

fn assert_finishes(mut run: Running) {
    let is_last = |it: &Value| it["event"] == "summary" || it["event"] == "failed";
    let summary = run.until(is_last).unwrap();
    assert_eq!(run.end(), 0, "{summary:#}");
    assert_whole(&summary);
}

#[test]
fn full_run_finishes_with_a_paused_leader_in_each_step() {
    let target = TestTarget::new();
    let mut run = target.start(&["rehearse", "--entries", "200", BY_RESTORE]);
    // No other member votes yet.
    for (step, action) in [
        ("snapshot", "preflight"),
        ("record-keys", "read-keys"),
        ("apply", "preview-switch"),
        ("init", "init"),
        ("join", "join"),
        ("unseal", "unseal"),
    ] {
        run.until_action(step, action);
        let pid = target.pid("openbao-0");
        signal(pid, STOP);
        std::thread::sleep(Duration::from_secs(3));
        signal(pid, CONTINUE);
    }
    // A run that is ahead of its events could have sent the restore.
    run.until_action("unseal", "await-voters");
    run.signal(STOP);
    soon("three voters", || {
        let keys = target.keys(baoctl_platform::SecretName::Temporary).unwrap();
        let found = wait(
            target
                .node(&target.leader())
                .raft_configuration(&keys.token),
        );
        found.is_ok_and(|it| it.servers.iter().filter(|it| it.voter).count() == 3)
    });
    depose_leader(&target, &run);
    for (step, action) in [
        ("restore", "return-unseal-key"),
        ("verify", "compare-configuration"),
        ("verify", "compare-entries"),
        ("land", "resume-automation"),
    ] {
        run.until_action(step, action);
        depose_leader(&target, &run);
    }
    assert_finishes(run);
}

/// The comparison has chosen its leader, and a deposed one answers its write with 500.
#[test]
fn full_comparison_is_repeated_with_the_next_leader() {
    let target = TestTarget::new();
    let mut run = target.start(&["rehearse", "--entries", "3000", "--standby-reads"]);
    run.until_action("verify", "compare-entries");
    run.until(|it| it["event"] == "waiting" && it.to_string().contains("the snapshot of"));
    run.signal(STOP);
    let leader = target.leader();
    signal(target.pid(&leader), STOP);
    await_successor(&target, &leader);
    run.signal(CONTINUE);
    let is_end = |it: &Value| it["event"] == "action-finished" || it["event"] == "failed";
    let next = run
        .until(|it| it["event"] == "retry" || is_end(it))
        .unwrap();
    println!("{next}");
    assert_eq!(next["event"], "retry");
    assert_finishes(run);
}

/// The deposed leader seals itself, and the others keep the temporary data.
#[test]
fn full_restore_is_repeated_if_its_leader_is_deposed() {
    let target = TestTarget::until("unseal", &[BY_RESTORE]);
    let leader = target.leader();
    let pid = target.pid(&leader);
    let mut run = target.start(&RESUME);
    soon("restore", || {
        let log = std::fs::read_to_string(target.log(&leader)).unwrap();
        log.contains("shutting down prior to restoring snapshot")
    });
    signal(pid, STOP);
    await_successor(&target, &leader);
    run.until(|it| it["event"] == "rewound").unwrap();
    assert_finishes(run);
}

//! Members that get their shares again while they join, as from an unseal hook.

use std::thread::sleep;
use std::time::Duration;

use baoctl_bao::{Health, Node};
use baoctl_platform::{SecretName, Servers};
use secrecy::ExposeSecret;
use serde_json::json;

use crate::behaviour::armed;
use crate::target::{RESUME, TestTarget, WORD, signal, soon, wait};

const MEMBERS: [&str; 3] = ["openbao-0", "openbao-1", "openbao-2"];
const REPAIR: [&str; 4] = ["repair", "--yes", "--confirm-outage", WORD];

/// Counts the unseals of the member's present process.
fn count_unseals(target: &TestTarget, member: &str) -> usize {
    let log = std::fs::read_to_string(target.log(member)).unwrap();
    let (_, own) = log.rsplit_once("server configuration:").unwrap();
    own.matches("vault is unsealed").count()
}

fn is_active(target: &TestTarget, member: &str) -> bool {
    matches!(wait(target.node(member).health()), Ok(Health::Active))
}

/// Lets a follower join again under a stream of shares, until they have unsealed it twice.
fn unseal_twice(target: &TestTarget, member: &str) {
    let (keys, mut attempt) = (target.keys(SecretName::Unseal).unwrap(), 0);
    soon("second unseal", || {
        attempt += 1;
        let label = format!("attempt-{attempt}");
        wait(target.platform().restart_empty(member, &label, &armed())).unwrap();
        soon("first unseal", || {
            for share in &keys.shares {
                let body = json!({"key": share.expose_secret()});
                target.send("PUT", member, "sys/unseal", "", &body);
            }
            count_unseals(target, member) > 0
        });
        sleep(Duration::from_secs(3));
        count_unseals(target, member) > 1
    });
}

/// Migrates up to the end of a step. Returns the leader; the others were unsealed twice.
fn migrate_until(step: &str) -> (TestTarget, String) {
    let target = TestTarget::with_source(&["--entries", "30"]);
    target.migrate("migrate-raft", step);
    let leader = target.leader();
    for member in MEMBERS.into_iter().filter(|it| *it != leader) {
        unseal_twice(&target, member);
    }
    (target, leader)
}

/// Returns the next leader.
fn step_down(target: &TestTarget, leader: &str) -> String {
    soon("other leader", || {
        target.send("PUT", leader, "sys/step-down", &target.token(), &json!({}));
        sleep(Duration::from_secs(5));
        target.leader() != leader
    });
    target.leader()
}

fn assert_sound(target: &TestTarget) {
    assert_eq!(MEMBERS.map(|it| count_unseals(target, it)), [1; 3]);
    for member in MEMBERS {
        target.assert_data(member);
    }
}

#[test]
fn migration_restarts_members_that_were_unsealed_twice() {
    let (target, first) = migrate_until("restore");
    step_down(&target, &first);
    target
        .run(&RESUME)
        .expect_code(0)
        .expect_words(&["unsealed twice as"]);
    assert_sound(&target);
}

#[test]
fn full_member_that_stays_active_beside_the_leader_is_found_and_restarted() {
    let (target, first) = migrate_until("land");
    let checked = target.run(&["check"]);
    checked
        .expect_code(0)
        .expect_words(&["unsealed twice", "baoctl repair"]);

    let stale = step_down(&target, &first);
    let pid = target.pid(&stale);
    signal(pid, rustix::process::Signal::STOP.as_raw());
    soon("election", || {
        MEMBERS
            .iter()
            .any(|it| *it != stale && is_active(&target, it))
    });
    signal(pid, rustix::process::Signal::CONT.as_raw());
    sleep(Duration::from_secs(12));
    assert!(is_active(&target, &stale));

    let found = format!("{stale} is active beside the leader");
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&[&found]);
    target.run(&REPAIR).expect_code(0).expect_words(&[
        &found,
        "unsealed twice as",
        "0 joined again",
    ]);
    assert_ne!(target.pid(&stale), pid);
    assert_sound(&target);
    target.run(&["check"]).expect_code(0);
}

//! Nested child namespaces with local mounts and auth methods, on real servers.

mod second_unseal;

use std::time::Duration;

use crate::behaviour::armed;
use crate::exact::call;
use crate::target::{
    BY_RESTORE, MIGRATE, RESUME, TestTarget, assert_back, assert_compared, assert_whole, soon, wait,
};
use baoctl_bao::{Health, Node};
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use serde_json::json;

/// Reads all sample data back through one member.
fn read_back(target: &TestTarget, member: &str) {
    assert_eq!(target.sample().namespaces.len(), 4);
    target.assert_data(member);
}

#[test]
fn child_namespaces_are_split_in_the_snapshot_that_a_temporary_cluster_gets() {
    let target = TestTarget::new();
    let rehearse = [
        "rehearse",
        "--namespaces",
        "--entries=100",
        "--json",
        "--keep",
    ];
    let output = target.run(&[&rehearse[..], &[BY_RESTORE]].concat());
    assert_whole(&output.expect_code(0).summary());
    restart_twice(&target);
}

/// Trap 18, avoided offline. The server is down, and 2.7 needs no downgrade.
#[test]
fn full_child_namespaces_are_split_in_a_written_store_also_for_2_7() {
    for is_upgraded in [false, true] {
        let target = TestTarget::with_source(&["--entries=100", "--namespaces"]);
        let migrate = [&MIGRATE[..], &["--json"]].concat();
        if is_upgraded {
            crate::rescue::upgrade(&target);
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
            soon("an answer", || wait(node.lookup_self(&keys.token)).is_ok());
        }
        for member in platform.members() {
            read_back(target, &member);
        }
    }
}

#[test]
fn namespace_that_a_client_adds_after_the_checks_is_rolled_back_and_leads_to_a_new_run() {
    let target = TestTarget::with_source(&["--entries", "20"]);
    let direct = ["--until=record-keys"];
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

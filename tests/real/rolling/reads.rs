//! Consistent reads, which are the default, and the later commands on such a cluster.

mod busy;

use std::fs;

use super::*;
use crate::target::{assert_compared, soon};

const FLAG: &str = "--consistent-reads";

/// Writes to the leader, and reads at once from each member.
#[track_caller]
fn assert_consistent(target: &TestTarget) {
    let (token, leader) = (target.token(), target.leader());
    for member in members(target).iter().cycle().take(12) {
        let path = format!("legacy/{}", uuid::Uuid::new_v4());
        assert_eq!(
            target.send("POST", &leader, &path, &token, &json!({"v": 1})),
            204
        );
        assert_eq!(target.send("GET", member, &path, &token, &Value::Null), 200);
    }
    let store = format!("the store of {}", follower(target));
    let checked = target.run(&["check"]);
    checked
        .expect_code(0)
        .expect_words(&["standbys forward reads", &store]);
    assert!(!checked.out.contains("not checked"), "{}", checked.out);
}

/// One client adds 1 to a counter, and each of its requests reaches the next member.
#[test]
fn counter_has_each_acknowledged_addition_after_a_migration_without_flags() {
    let target = cluster("3");
    let (token, all) = (target.token(), members(&target));
    call(&target, "POST", "legacy/counter", &json!({"v": 0}));
    let read = |member: &str| {
        let answer = target.ask("GET", member, "legacy/counter", &token, &Value::Null);
        answer.1["data"]["v"].as_u64().unwrap()
    };
    for at in (0..120).step_by(2) {
        let (next, member) = (json!({"v": read(&all[at % 3]) + 1}), &all[(at + 1) % 3]);
        assert_eq!(
            target.send("POST", member, "legacy/counter", &token, &next),
            204
        );
    }
    assert_eq!(read(&target.leader()), 60);
    assert_consistent(&target);
    run(&target, &["repair", "--standby-reads"]).expect_code(2);
    // Local servers listen only on the loopback, so that is a warning.
    let ask = |member: String| target.send("GET", &member, "sys/rekey/init", "", &Value::Null);
    assert_eq!([target.leader(), follower(&target)].map(ask), [405, 200]);
    let open = format!("{} answers sys/rekey/init", follower(&target));
    let words = ["raft-open-rekey", &open, "on OpenBao 2.6.2"];
    target.run(&["check"]).expect_code(0).expect_words(&words);
}

#[test]
fn check_names_a_patch_whose_new_standbys_would_answer_a_rekey_without_a_token() {
    let target = TestTarget::with_source(&["--entries=50"]);
    for (flag, is_named) in [
        ("--voters=3", true),
        ("--voters=1", false),
        ("--standby-reads", false),
    ] {
        let checked = target.run(&["check", flag]);
        let out = &checked.expect_code(0).out;
        let words = ["raft-open-rekey", "a standby of OpenBao 2.6.2"];
        assert_eq!(words.map(|it| out.contains(it)), [is_named; 2], "{out}");
    }
}

#[test]
fn full_consistent_reads_survive_a_resume_a_repair_new_keys_a_seal_and_an_upgrade() {
    let target = wrapped_source(&work::bao(), "", &["--shares=1", "--threshold=1"]);
    run(&target, &["migrate-raft", "--until=record-keys"]).expect_code(0);
    with_writer(&target, || {
        assert_compared(&run(&target, &["resume", "--json"]).expect_code(0).summary());
    });
    assert_consistent(&target);
    let backup = target.run(&["backup", target.path("backups").to_str().unwrap()]);
    backup
        .expect_code(0)
        .expect_words(&["today's shares open the snapshot"]);

    let member = follower(&target);
    kill(&target, &member);
    fs::write(
        target.work().join(format!("nodes/{member}/data/vault.db")),
        [7; 16384],
    )
    .unwrap();
    run(&target, &["repair"])
        .expect_code(0)
        .expect_words(&["1 joined again"]);

    let out = format!("--out={}", target.path("new.json").display());
    let (key, stanza) = (target.path("seal.key"), target.path("seal.hcl"));
    fs::write(&key, [7; 32]).unwrap();
    let options = format!(
        "current_key_id = \"1\"\ncurrent_key = \"file://{}\"",
        key.display()
    );
    fs::write(&stanza, format!("seal \"static\" {{\n{options}\n}}\n")).unwrap();
    with_writer(&target, || {
        for command in [
            &["rotate-keys", "--shares=1", "--threshold=1", &out][..],
            &["migrate-seal", "--seal", stanza.to_str().unwrap()],
        ] {
            let output = run(&target, command);
            assert!(
                !output.expect_code(0).out.contains("not tested"),
                "{}",
                output.out
            );
        }
        install(&target, "2.7.2");
        run(&target, &["upgrade", "--to=2.7.2", FLAG]).expect_code(2);
        run(&target, &["upgrade", "--to=2.7.2"]).expect_code(0);
    });
    assert_consistent(&target);
}

#[test]
fn full_scale_gives_consistent_reads_to_the_first_member_too_and_a_rollback_keeps_the_writes() {
    let target = TestTarget::with_source(&["--entries=100"]);
    run(&target, &["migrate-raft", "--voters=1", "--standby-reads"]).expect_code(0);
    run(&target, &["scale"])
        .expect_code(0)
        .expect_words(&["one election"]);
    soon("another leader", || target.leader() != "openbao-0");
    assert_consistent(&target);
    with_writer(&target, || {
        run(&target, &["rollback", "migrate-raft", "--keep-writes"]).expect_code(0);
    });
    assert_each(&target, |it| it.storage_type == "file");
}

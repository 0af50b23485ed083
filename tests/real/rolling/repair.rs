//! `baoctl repair`.

use std::fs;
use std::path::PathBuf;

use super::accidents::{list_given_up, set_back, type_printed};
use super::*;

pub(super) fn data(target: &TestTarget, member: &str) -> PathBuf {
    target.work().join("nodes").join(member).join("data")
}

pub(super) fn damage(target: &TestTarget, member: &str) {
    kill(target, member);
    fs::write(data(target, member).join("vault.db"), [7; 16384]).unwrap();
}

pub(super) fn assert_healthy(target: &TestTarget) {
    let health = target.run(&["check"]);
    health.expect_code(0).expect_words(&["3 of 3 voters"]);
    assert_each(target, |_| true);
}

#[test]
fn full_damaged_leader_joins_again_and_keeps_its_files_until_the_cleanup() {
    let target = cluster("3");
    let member = target.leader();
    let count_aside = || {
        wait(target.platform().volume(&member))
            .unwrap()
            .raft_aside
            .len()
    };
    with_writer(&target, || {
        damage(&target, &member);
        target
            .run(&["check"])
            .expect_code(5)
            .expect_words(&["baoctl repair"]);
        let keys = target.keys_file("");
        target
            .run(&["check", "--keys-file", &keys])
            .expect_words(&[&format!("--keys-file {keys}`")]);
        run(&target, &["repair", "--gone=opnbao-0"])
            .expect_code(5)
            .expect_words(&["but the members are"]);
        target.run(&["repair", "--dry-run"]).expect_code(0);
        target.run(&["repair", "--yes"]).expect_code(3);
        assert_eq!(count_aside(), 0);
        run(&target, &["resume"])
            .expect_code(0)
            .expect_words(&["1 joined again"]);
    });
    assert_healthy(&target);
    assert_eq!(count_aside(), 1);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    assert_eq!(count_aside(), 0);
}

#[test]
fn full_lost_quorum_continues_from_the_most_advanced_store_after_a_rollback() {
    let target = cluster("3");
    // The first member falls behind. The last has each write, but its log does not open.
    kill(&target, "openbao-0");
    call(&target, "POST", "legacy/last", &json!({"v": 1}));
    std::thread::sleep(Duration::from_secs(2));
    damage(&target, "openbao-1");
    fs::remove_dir_all(data(&target, "openbao-1").join("raft")).unwrap();
    kill(&target, "openbao-2");
    let last = data(&target, "openbao-2");
    fs::write(last.join("raft/raft.db"), [7; 16384]).unwrap();

    run(&target, &["repair", "--until=recover"])
        .expect_code(9)
        .expect_words(&["from the store of openbao-2", "may be missing"]);
    assert!(!last.join("vault.db").exists());
    run(&target, &["rollback"]).expect_code(0);
    assert_eq!(fs::read(last.join("raft/raft.db")).unwrap(), [7; 16384]);
    with_writer(&target, || {
        run(&target, &["repair"]).expect_code(0);
    });
    assert_healthy(&target);
    let read = call(&target, "GET", "legacy/last", &Value::Null);
    assert_eq!(read["data"]["v"], 1);
}

#[test]
fn full_leader_that_has_lost_both_followers_keeps_each_acknowledged_write() {
    let target = cluster("3");
    let leader = target.leader();
    with_writer(&target, || {
        std::thread::sleep(Duration::from_secs(2));
        for member in members(&target).iter().filter(|it| **it != leader) {
            kill(&target, member);
            fs::remove_dir_all(data(&target, member)).unwrap();
            fs::create_dir(data(&target, member)).unwrap();
        }
        target
            .run(&["check"])
            .expect_code(5)
            .expect_words(&["baoctl repair"]);
        run(&target, &["repair"]).expect_code(0);
    });
    assert_healthy(&target);
}

#[test]
fn full_member_that_missed_new_keys_joins_again() {
    let target = cluster("3");
    let member = follower(&target);
    let (store, old) = (
        data(&target, &member).join("vault.db"),
        target.path("old.db"),
    );
    kill(&target, &member);
    fs::copy(&store, &old).unwrap();
    target
        .run(&["repair", "--yes"])
        .expect_code(0)
        .expect_words(&["0 broken members"]);
    let out = format!("--out={}", target.path("new.json").display());
    run(
        &target,
        &["rotate-keys", "--shares=3", "--threshold=2", &out],
    )
    .expect_code(0);
    kill(&target, &member);
    fs::copy(&old, &store).unwrap();
    run(&target, &["repair"])
        .expect_code(0)
        .expect_words(&[&format!("{member} is broken")]);
    assert_each(&target, |_| true);
    // The other standby shows the old threshold until it leads or restarts.
    for member in [member, target.leader()] {
        assert_eq!(status(&target, &member).t, 2);
    }
}

#[test]
fn repair_refuses_file_storage_and_names_restore_if_no_store_is_left() {
    let source = TestTarget::with_source(&["--entries=20"]);
    run(&source, &["repair"])
        .expect_code(5)
        .expect_words(&["baoctl migrate-raft"]);
    let target = cluster("1");
    damage(&target, "openbao-0");
    run(&target, &["repair"])
        .expect_code(5)
        .expect_words(&["baoctl docs restore"]);
    let store = data(&target, "openbao-0").join("vault.db");
    assert_eq!(fs::read(store).unwrap(), [7; 16384]);
}

#[test]
fn full_old_majority_that_returns_cannot_overwrite_the_repaired_cluster() {
    let target = cluster("3");
    let lost = ["openbao-1", "openbao-2"];
    for member in lost {
        kill(&target, member);
        fs::rename(data(&target, member), target.path(member)).unwrap();
        fs::create_dir(data(&target, member)).unwrap();
    }
    kill(&target, "openbao-0");
    run(&target, &["repair"]).expect_code(0);
    call(&target, "POST", "legacy/later", &json!({"v": 1}));
    let index = |member| {
        wait(target.node(member).leader())
            .unwrap()
            .raft_applied_index
    };
    let repaired = index("openbao-0");
    let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    for member in lost {
        kill(&target, member);
        fs::remove_dir_all(data(&target, member)).unwrap();
        fs::rename(target.path(member), data(&target, member)).unwrap();
        assert!(keys::unseals(&target, member, &keys));
    }
    crate::target::soon("a refusal of the old leader", || {
        let logs = lost.map(|it| wait(target.platform().log_tail(it, 200)).unwrap());
        logs.concat()
            .iter()
            .any(|it| it.contains("failed to appendEntries") && it.contains("tls: "))
    });
    assert!(index("openbao-0") >= repaired && index(lost[0]) < repaired);
    let check = target.run(&["check"]);
    check
        .expect_code(5)
        .expect_words(&["repair --gone openbao-1,openbao-2"]);
    run(&target, &["repair"]).expect_code(5);
    run(&target, &["repair", "--gone=openbao-1,openbao-2"]).expect_code(0);
    assert_healthy(&target);
    assert_eq!(
        call(&target, "GET", "legacy/later", &Value::Null)["data"]["v"],
        1
    );
}

#[test]
fn full_log_of_a_damaged_store_that_is_given_up_is_kept() {
    let target = cluster("3");
    damage(&target, "openbao-1");
    damage(&target, "openbao-2");
    let log = fs::read(data(&target, "openbao-2").join("raft/raft.db")).unwrap();
    run(&target, &["repair", "--gone=openbao-2"]).expect_code(0);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    let kept = list_given_up(&target);
    assert!(matches!(&kept[..], [it] if fs::read(it).unwrap() == log));
}

#[test]
fn full_accident_inside_a_repair_leads_to_its_end_and_to_a_new_one() {
    let target = cluster("3");
    for is_compared in [false, true] {
        damage(&target, "openbao-2");
        if is_compared {
            let mut repair = target.start(&[&["repair"][..], &YES].concat());
            repair.until_action("join", "compare-entries");
            repair.signal(9);
            repair.end();
        } else {
            run(&target, &["repair", "--until=save"]).expect_code(0);
        }
        let path = format!("legacy/{is_compared}");
        call(&target, "POST", &path, &json!({"v": 1}));
        damage(&target, "openbao-0");
        let (output, after) = if is_compared {
            set_back(&target);
            (target.run(&["check"]), "next, to end")
        } else {
            (run(&target, &["resume"]), "next:")
        };
        type_printed(&target, &output, after)
            .expect_code(0)
            .expect_words(&["baoctl repair"]);
        run(&target, &["repair"]).expect_code(0);
        assert_healthy(&target);
        assert_eq!(call(&target, "GET", &path, &Value::Null)["data"]["v"], 1);
    }
}

#[test]
fn full_tokens_that_are_revoked_during_the_comparison_are_no_loss() {
    let target = cluster("3");
    let (leader, token) = (target.leader(), target.token());
    std::thread::scope(|threads| {
        let repair = threads.spawn(|| run(&target, &["repair"]));
        // A root token has no lease, whose end could explain that it is gone.
        let mut last = Value::Null;
        while !repair.is_finished() {
            let made = target
                .ask("POST", &leader, "auth/token/create", &token, &json!({}))
                .1;
            let old = std::mem::replace(&mut last, made["auth"]["accessor"].clone());
            target.send(
                "POST",
                &leader,
                "auth/token/revoke-accessor",
                &token,
                &json!({"accessor": old}),
            );
        }
        repair.join().unwrap().expect_code(0);
        assert!(last.is_string());
    });
}

#[test]
fn full_peer_that_only_the_log_has_removed_counts_for_no_majority() {
    let target = cluster("3");
    let (leader, mut others) = (target.leader(), members(&target));
    others.retain(|it| *it != leader);
    std::thread::sleep(Duration::from_secs(2));
    let store = |member: &String| data(&target, member).join("vault.db");
    let old: Vec<_> = others
        .iter()
        .map(|it| fs::read(store(it)).unwrap())
        .collect();
    call(
        &target,
        "POST",
        "sys/storage/raft/remove-peer",
        &json!({"server_id": others[0]}),
    );
    damage(&target, &leader);
    for (member, old) in others.iter().zip(old) {
        kill(&target, member);
        fs::write(store(member), old).unwrap();
    }
    run(&target, &["repair"]).expect_code(0);
    assert_healthy(&target);
}

#[test]
fn full_member_that_is_meant_not_to_vote_is_named_and_not_awaited() {
    let target = cluster("3");
    let demoted = follower(&target);
    let peer = json!({"server_id": demoted});
    call(&target, "POST", "sys/storage/raft/demote", &peer);
    let promote = format!("bao operator raft promote {demoted}");
    crate::target::soon("the demotion", || {
        target.run(&["check"]).out.contains("2 of 2 voters healthy")
    });
    target
        .run(&["check"])
        .expect_code(0)
        .expect_words(&[&promote]);
    run(&target, &["restart"])
        .expect_code(5)
        .expect_words(&[&promote]);
    run(&target, &["repair"]).expect_code(0);

    let leader = target.leader();
    let is_other = |it: &String| *it != demoted && *it != leader;
    let lost = members(&target).into_iter().find(is_other).unwrap();
    damage(&target, &lost);
    run(&target, &["repair"])
        .expect_code(0)
        .expect_words(&["healthy voters: 2 of 3 peers"]);
    assert_each(&target, |_| true);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
}

//! Commands in a row, and what people do between them: the operator's keys still open the data.

use std::fs;
use std::path::Path;

use baoctl_bao::Keys;
use baoctl_core::model::SilentMeter;
use baoctl_platform::SecretName;
use baoctl_storage::SnapshotReader;
use secrecy::ExposeSecret;

use super::keys::{read_keys, unseals};
use super::*;
use crate::seals::Seal;
use crate::target::{SIGKILL, baoctl, soon};

fn path(target: &TestTarget, name: &str) -> String {
    target.path(name).display().to_string()
}

fn rotate(target: &TestTarget, out: &str, more: &[&str]) -> CommandOutput {
    let own = ["rotate-keys", "--shares=3", "--threshold=2", "--out", out];
    run(target, &[&own, more].concat())
}

/// Saves a snapshot of a member, and returns its file.
fn save_snapshot(target: &TestTarget, member: &str, token: &str) -> String {
    let (file, node) = (path(target, &format!("{member}.snap")), target.node(member));
    wait(node.save_snapshot(&token.into(), Path::new(&file), &SilentMeter)).unwrap();
    file
}

/// Asserts that the checks of `restore` accept a snapshot of each member with these shares, without a warning.
#[track_caller]
fn assert_each_opens(target: &TestTarget, keys: &str, token: &str) {
    for member in members(target) {
        let file = save_snapshot(target, &member, token);
        target
            .run(&["check", "-v", "--from-snapshot", &file, "--keys-file", keys])
            .expect_words(&["snapshot-keys: pass", "snapshot-sealed-sums: pass"]);
    }
}

/// Replaces the unseal or recovery keys (`root` or `recovery`) by hand, and returns the file of the new ones.
fn rotate_by_hand(target: &TestTarget, kind: &str, old: &Keys) -> String {
    let post = |name: &str, body| call(target, "POST", &format!("sys/rotate/{kind}/{name}"), &body);
    let started = post("init", json!({"secret_shares": 3, "secret_threshold": 2}));
    let (nonce, key) = (&started["data"]["nonce"], old.shares[0].expose_secret());
    let made = post("update", json!({"nonce": nonce, "key": key}));
    let file = path(target, "by-hand.json");
    let text = json!({"unseal_keys_b64": made["data"]["keys_base64"], "token": target.token()});
    fs::write(&file, text.to_string()).unwrap();
    file
}

/// Lets another member lead and rotate the root key. Then today's shares must unseal, and the retired ones not.
#[track_caller]
fn assert_root_rotation_keeps_shares(target: &TestTarget, today: &Keys, retired: &Keys) {
    let before = target.leader();
    if members(target).len() > 1 {
        call(target, "PUT", "sys/step-down", &json!({}));
        soon("another leader", || target.leader() != before);
    }
    call(target, "POST", "sys/rotate/root", &json!({}));
    let leader = target.leader();
    assert!(!unseals(target, &leader, retired) && unseals(target, &leader, today));
}

#[test]
fn shares_that_return_after_new_recovery_keys_open_each_snapshot_and_survive_a_new_root_key() {
    let (target, seal) = (cluster_with_standby_reads(), Seal::of_file());
    let (token, new) = (target.token(), path(&target, "new.json"));
    let retired = target.keys(SecretName::Unseal).unwrap();
    run(&target, &["migrate-seal", "--seal", &seal.file()])
        .expect_code(0)
        .expect_words(&["it opens: the seal opens a snapshot of"]);
    clean_up(&target);
    rotate(&target, &new, &[]).expect_code(0);
    clean_up(&target);
    with_writer(&target, || {
        let back = ["migrate-seal", "--seal=shamir", "--keys-file", &new];
        run(&target, &back).expect_code(0).expect_words(&[
            "had the key of retired shares, and has today's now",
            "it opens: today's shares open a snapshot of",
        ]);
    });
    assert_each_opens(&target, &new, &token);
    let raw = "sys/raw/core/shamir-kek";
    let status = target.send("GET", &target.leader(), raw, &token, &Value::Null);
    assert_eq!(status, 404, "`sys/raw` stays open");
    assert_root_rotation_keeps_shares(&target, &read_keys(Path::new(&new)), &retired);
}

#[test]
fn rollback_of_a_seal_after_new_recovery_keys_needs_those_and_ends_with_them_alone() {
    let (target, seal) = (cluster("1"), Seal::of_file());
    let (token, old) = (target.token(), target.keys_file(&target.token()));
    let migrate = ["migrate-seal", "--seal", &seal.file(), "--keys-file", &old];
    run(&target, &migrate).expect_code(0);
    let retired = read_keys(Path::new(&old));
    let (new, server) = (
        rotate_by_hand(&target, "recovery", &retired),
        target.pid("openbao-0"),
    );
    run(&target, &["rollback"]).expect_code(5).expect_words(&[
        "No member was stopped",
        "next: baoctl rollback --keys-file FILE",
    ]);
    assert_eq!(target.pid("openbao-0"), server);

    run(&target, &["rollback", "--keys-file", &new]).expect_code(0);
    assert_each_opens(&target, &new, &token);
    assert_root_rotation_keeps_shares(&target, &read_keys(Path::new(&new)), &retired);
}

#[test]
fn standbys_seal_their_snapshots_with_new_shares_and_the_only_old_one_is_kept() {
    let target = cluster_with_standby_reads();
    let (token, new) = (target.token(), path(&target, "new.json"));
    let before = save_snapshot(&target, &target.leader(), &token);
    let nightly = path(&target, "nightly.snap");
    fs::rename(before, &nightly).unwrap();
    let servers = members(&target).into_iter().map(|it| target.pid(&it));
    let (servers, leader): (Vec<i32>, _) = (servers.collect(), target.leader());
    with_writer(&target, || {
        let output = rotate(&target, &new, &[]);
        output
            .expect_code(0)
            .expect_words(&["the old shares, which were only in the unseal Secret"]);
    });
    assert_each_opens(&target, &new, &token);
    let now = members(&target).into_iter().map(|it| target.pid(&it));
    assert_eq!((now.collect(), target.leader()), (servers, leader));

    clean_up(&target);
    let files = fs::read_dir(target.path("")).unwrap().flatten();
    let mut files = files.map(|it| it.path().display().to_string());
    let retired = files.find(|it| it.contains("retired-keys-")).unwrap();
    baoctl(&["snapshot", "list", &nightly, "--keys-file", &retired]).expect_code(0);
    baoctl(&["snapshot", "list", &nightly, "--keys-file", &new])
        .expect_code(2)
        .expect_words(&["these are not its unseal shares"]);
}

#[test]
fn file_of_other_keys_is_neither_replaced_nor_removed_and_void_copies_are_named() {
    let target = cluster("1");
    let (out, other) = (
        path(&target, "new.json"),
        r#"{"unseal_keys_b64": ["of staging"]}"#,
    );
    let keys = target.keys_file("");
    rotate(&target, &out, &["--until=trial", "--keys-file", &keys]).expect_code(0);
    let moved = path(&target, "moved.json");
    fs::rename(&keys, &moved).unwrap();
    run(&target, &["resume"]).expect_words(&["next: baoctl resume --keys-file FILE"]);
    fs::rename(&moved, &keys).unwrap();

    fs::write(&out, other).unwrap();
    for _ in 0..2 {
        run(&target, &["resume"])
            .expect_code(1)
            .expect_words(&["may hold keys"]);
    }
    run(&target, &["rollback"]).expect_code(0);
    assert_eq!(fs::read_to_string(&out).unwrap(), other);

    // Its own file is replaced, once the leader has forgotten the rotation.
    fs::remove_file(&out).unwrap();
    let command = ["rotate-keys", "--shares=5", "--threshold=3", "--out", &out];
    let book = include_str!("../../../runbooks/rotate-keys.yaml").replace(
        "      - activate-keys: {}\n",
        "  - id: activate\n    title: Activate\n    rollback: none\n    actions:\n      - activate-keys: {}\n",
    );
    fs::write(target.path("book.yaml"), book).unwrap();
    let stopped = ["--runbook", &path(&target, "book.yaml"), "--until=rotate"];
    run(&target, &[&command[..], &stopped].concat()).expect_code(0);
    let copy = fs::read(&out).unwrap();
    kill(&target, "openbao-0");
    run(&target, &["resume", "--quiet"])
        .expect_code(0)
        .expect_words(&["earlier copies are void"]);
    assert_ne!(fs::read(&out).unwrap(), copy);

    // Five shares that belong together, for a snapshot with another threshold.
    clean_up(&target);
    let nightly = save_snapshot(&target, "openbao-0", &target.token());
    let newer = path(&target, "newer.json");
    let command = [
        "rotate-keys",
        "--shares=5",
        "--threshold=4",
        "--out",
        &newer,
    ];
    run(&target, &command).expect_code(0);
    baoctl(&["snapshot", "list", &nightly, "--keys-file", &newer])
        .expect_words(&["belong together, but not to this snapshot"]);
}

#[test]
fn full_upgrade_saves_its_return_point_again_after_a_stop_and_rolls_back_only_with_shares_that_open_it()
 {
    let target = cluster("3");
    let (old, token) = (target.keys_file(&target.token()), target.token());
    install(&target, "2.7.2");
    // The old version still leads when the run ends.
    let book = include_str!("../../../runbooks/upgrade.yaml").replace(
        "      - roll-members: {to: all}\n",
        "  - id: last\n    title: Last\n    rollback: the same\n    actions:\n      - roll-members: {to: all}\n",
    );
    fs::write(target.path("book.yaml"), book).unwrap();
    let book = format!("--runbook={}", path(&target, "book.yaml"));
    run(&target, &["upgrade", "--to=2.7.2", &book, "--until=leader"]).expect_code(0);
    assert_eq!(status(&target, &target.leader()).version, "2.6.2");
    call(&target, "POST", "legacy/weekend", &json!({"v": 1}));
    run(&target, &["resume"])
        .expect_code(0)
        .expect_words(&["saving that again"]);

    let new = replace_shares(&target, &old);
    install(&target, "2.6.2");
    run(&target, &["rollback", "--lose-writes", "--keys-file", &new])
        .expect_code(5)
        .expect_words(&["Nothing was stopped", "--lose-writes --keys-file FILE"]);
    assert_each(&target, |it| it.version == "2.7.2");

    run(&target, &["rollback", "--lose-writes", "--keys-file", &old])
        .expect_code(0)
        .expect_words(&["to do: write today's shares into the unseal Secret"]);
    let found = target.send(
        "GET",
        &target.leader(),
        "legacy/weekend",
        &token,
        &Value::Null,
    );
    assert_eq!(found, 200);
}

#[test]
fn upgrade_whose_keys_file_has_moved_and_whose_only_voter_has_died_ends_by_its_printed_commands() {
    let target = cluster("1");
    let (keys, moved) = (target.keys_file(&target.token()), path(&target, "moved"));
    install(&target, "2.7.2");
    let upgrade = ["upgrade", "--to=2.7.2", "--until=followers"];
    run(&target, &[&upgrade[..], &["--keys-file", &keys]].concat()).expect_code(0);
    fs::rename(&keys, &moved).unwrap();
    kill(&target, "openbao-0");
    run(&target, &["resume"]).expect_words(&["next: baoctl resume --keys-file FILE"]);
    run(&target, &["resume", "--keys-file", &moved])
        .expect_code(0)
        .expect_words(&["A rollback restores the first snapshot"]);
    assert_each(&target, |it| it.version == "2.7.2");
    rotate(
        &target,
        &path(&target, "new.json"),
        &["--keys-file", &moved],
    )
    .expect_code(0);
    run(&target, &["cleanup", "upgrade", "--grace=0s"])
        .expect_code(0)
        .expect_words(&["today's shares open"]);
}

/// Replaces the shares by hand, in the unseal Secret too, and returns the file of the new ones.
fn replace_shares(target: &TestTarget, old: &str) -> String {
    let new = rotate_by_hand(target, "root", &read_keys(Path::new(old)));
    let platform = target.platform();
    let mut secret = wait(platform.secret(SecretName::Unseal)).unwrap().unwrap();
    secret.extend(read_keys(Path::new(&new)).to_secret());
    wait(platform.write_secret(SecretName::Unseal, &secret, &armed())).unwrap();
    new
}

#[test]
fn killed_rollback_continues_with_the_old_shares_that_it_was_given() {
    let source = ["--voters=1", "--shares=1", "--threshold=1", "--entries=20"];
    let target = TestTarget::with_source(&source);
    let route = ["--voters=1"];
    target.run(&[&MIGRATE[..], &route].concat()).expect_code(0);
    let old = target.keys_file(&target.token());
    let new = replace_shares(&target, &old);
    let words = ["rollback", "--lose-writes", "--keys-file", &old];
    let mut rollback = target.start(&[&words[..], &YES].concat());
    let undoes = |it: &Value| it["event"] == "action-started" && it["action"] == "switch-to-raft";
    rollback.until(undoes).unwrap();
    rollback.signal(SIGKILL);
    assert_eq!(rollback.end(), -SIGKILL);
    let remembered = target.work().join("run/journal.jsonl.keys-from");
    let of_old = fs::read(&remembered).unwrap();

    // Keys that fail are not kept for the next command.
    run(&target, &["rollback", "--keys-file", &new])
        .expect_words(&["--keys-file FILE", "the shares of the data that returns"]);
    assert!(!remembered.exists());

    // As the kill left it.
    fs::write(&remembered, of_old).unwrap();
    run(&target, &["rollback"]).expect_code(0);
    assert_eq!(status(&target, "openbao-0").storage_type, "file");
    target.assert_data("openbao-0");
    assert!(!remembered.exists());
}

#[test]
fn share_stays_in_the_secret_if_the_keys_came_from_there() {
    let (target, seal) = (cluster("1"), Seal::of_file());
    let secret = target.work().join("secrets/openbao-unseal.json");
    let read =
        format!("python3 -c 'import json; print(json.load(open({secret:?}))[\"unseal-key\"])'");
    let mounted = target.path("..data/unseal-key");
    fs::create_dir(mounted.parent().unwrap()).unwrap();
    fs::rename(target.keys_file(""), &mounted).unwrap();
    for flag in [
        format!("--keys-command={read}"),
        format!("--keys-file={}", mounted.display()),
    ] {
        run(&target, &["migrate-seal", "--seal", &seal.file(), &flag])
            .expect_code(0)
            .expect_words(&["the unseal Secret keeps its share"]);
        assert_eq!(target.keys(SecretName::Unseal).unwrap().shares.len(), 1);
        run(&target, &["rollback"]).expect_code(0);
        assert_each(&target, |it| it.kind == "shamir");
    }
}

#[test]
fn member_that_stops_with_half_of_a_rotation_joins_again_and_the_secret_gets_the_new_shares() {
    let target = cluster_with_standby_reads();
    let (token, out, member) = (target.token(), path(&target, "new.json"), follower(&target));
    let command = ["rotate-keys", "--shares=3", "--threshold=2", "--out", &out];
    let mut running = target.start(&[&command[..], &YES].concat());
    running.until_action("rotate", "activate-keys");
    let leader = target.leader();
    soon("the new shares", || status(&target, &leader).n == 3);
    running.signal(SIGKILL);
    running.end();

    // Its store gets the new stored keys, with a keyring that they do not open.
    let (store, mut keyring) = (format!("nodes/{member}/data/vault.db"), Vec::<u8>::new());
    let snapshot = SnapshotReader::open(Path::new(&save_snapshot(&target, &leader, &token)));
    let find = |key: &str, value: &[u8]| {
        keyring.extend(value.iter().filter(|_| key == "core/keyring"));
        Ok(())
    };
    snapshot.unwrap().for_each(find).unwrap();
    let (store, mut bytes) = (target.work().join(store), Vec::new());
    let places = |bytes: &[u8]| -> Vec<usize> {
        let all = bytes.windows(keyring.len()).enumerate();
        all.filter(|it| it.1 == keyring).map(|it| it.0).collect()
    };
    soon("its new keyring", || {
        !places(&fs::read(&store).unwrap()).is_empty()
    });
    kill(&target, &member);
    bytes.extend(fs::read(&store).unwrap());
    for place in places(&bytes) {
        bytes[place + 20] ^= 1;
    }
    fs::write(&store, bytes).unwrap();

    with_writer(&target, || {
        run(&target, &["resume"])
            .expect_code(0)
            .expect_words(&[&format!("{member} does not take the new shares")]);
    });
    assert_each_opens(&target, &out, &token);
    let in_secret = target.keys(SecretName::Unseal).unwrap();
    assert!(unseals(&target, &member, &in_secret));
    assert_each(&target, |_| true);
}

#[test]
fn seal_that_a_new_server_would_not_get_fails_the_end_of_the_run_and_blocks_the_cleanup() {
    let (target, seal) = (cluster("1"), Seal::of_file());
    let migrate = ["migrate-seal", "--seal", &seal.file(), "--until=restart"];
    run(&target, &migrate).expect_code(0);
    let key = seal.server.path("seal.key");
    fs::write(&key, "another-key-of-thirty-two-bytes-").unwrap();
    run(&target, &["resume"])
        .expect_code(1)
        .expect_words(&["a new server does not open the snapshot of openbao-0"]);
    run(&target, &["cleanup", "--grace=0s"]).expect_code(5);
    assert!(target.work().join("run/backup.snap").exists());
    fs::write(&key, &seal.credential).unwrap();
    run(&target, &["resume"])
        .expect_code(0)
        .expect_words(&["to do: keep a copy of the seal's key"]);

    // The key is lost between the run and its cleanup.
    fs::remove_file(&key).unwrap();
    run(&target, &["cleanup", "--grace=0s"])
        .expect_code(1)
        .expect_words(&["backup.snap stays", "Restart no member"]);
    assert!(target.work().join("run/backup.snap").exists());
    fs::write(&key, &seal.credential).unwrap();
    clean_up(&target);
    assert!(matches!(&list_snapshots(&target)[..], [it] if it.ends_with("/latest.snap")));

    // The recovery keys are right, and must not be blamed.
    fs::write(&key, "another-key-of-thirty-two-bytes-").unwrap();
    let output = run(&target, &["migrate-seal", "--seal=shamir"]);
    output.expect_code(1).expect_words(&["its key has changed"]);
    assert!(!output.err.contains("right shares"), "{}", output.err);
}

/// Lists the snapshots in the run's directory.
fn list_snapshots(target: &TestTarget) -> Vec<String> {
    let files = fs::read_dir(target.work().join("run")).unwrap().flatten();
    let files = files.filter(|it| it.path().extension().is_some_and(|it| it == "snap"));
    files.map(|it| it.path().display().to_string()).collect()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn cleanup_keeps_the_snapshot_of_the_old_shares_if_the_new_ones_are_gone() {
    let target = cluster("1");
    let old = target.keys_file(&target.token());
    let mut secret = wait(target.platform().secret(SecretName::Unseal));
    let secret = secret.as_mut().unwrap().as_mut().unwrap();
    secret.remove("unseal-key");
    let platform = target.platform();
    wait(platform.write_secret(SecretName::Unseal, secret, &armed())).unwrap();
    let memory = tempfile::tempdir_in("/dev/shm").unwrap();
    let out = memory.path().join("new.json").display().to_string();
    rotate(&target, &out, &["--keys-file", &old])
        .expect_code(0)
        .expect_words(&[&format!("to do: a reboot removes {out}")]);

    drop(memory);
    run(&target, &["cleanup", "--grace=0s"])
        .expect_code(0)
        .expect_words(&["today's keys were not shown to open the data"]);
    let [kept] = &list_snapshots(&target)[..] else {
        panic!("{:?}", list_snapshots(&target));
    };
    assert!(kept.contains("/kept-"), "{kept}");
    baoctl(&["snapshot", "list", kept, "--keys-file", &old]).expect_code(0);
}

#[test]
fn cluster_with_a_retired_key_is_recognised_restored_without_it_and_cured_by_a_rotation() {
    let target = cluster("1");
    let (token, keys) = (target.token(), target.keys_file(&target.token()));
    let (today, file) = (
        read_keys(Path::new(&keys)),
        target.work().join("local.json"),
    );
    let mut topology: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    topology["seal"] = json!("raw_storage_endpoint = true\n");
    fs::write(&file, topology.to_string()).unwrap();
    assert!(unseals(&target, "openbao-0", &today));
    let retired = json!({"value": "a-retired-key-of-thirty-two-byte"});
    call(&target, "PUT", "sys/raw/core/shamir-kek", &retired);
    assert!(unseals(&target, "openbao-0", &today));
    let nightly = save_snapshot(&target, &target.leader(), &token);

    install(&target, "2.7.2");
    run(&target, &["upgrade", "--to=2.7.2"])
        .expect_code(5)
        .expect_words(&["keys-snapshot: fail", "next: baoctl rotate-keys"]);
    install(&target, "2.6.2");

    let restored = TestTarget::new();
    let rehearse = [
        "rehearse",
        "--keep",
        "--voters=1",
        "--from-snapshot",
        &nightly,
    ];
    restored
        .run(&[&rehearse[..], &["--keys-file", &keys]].concat())
        .expect_code(0)
        .expect_words(&["a restore leaves that entry out"]);
    assert_each_opens(&restored, &keys, &token);

    let new = path(&target, "new.json");
    rotate(&target, &new, &[])
        .expect_code(0)
        .expect_words(&["keys-snapshot: warn"]);
    assert_each_opens(&target, &new, &token);
}

#[test]
fn snapshot_of_a_standby_after_a_rotation_by_hand_is_restored_unless_an_entry_is_altered() {
    let target = cluster_with_standby_reads();
    let new = rotate_by_hand(&target, "root", &target.keys(SecretName::Unseal).unwrap());
    let (member, leader) = (follower(&target), target.leader());
    let index = |it: &str| wait(target.node(it).leader()).unwrap().raft_applied_index;
    let rotated = index(&leader);
    soon("the rotation on the standby", || index(&member) >= rotated);
    let file = save_snapshot(&target, &member, &target.token());
    let rehearse = |file: &str| {
        let flags = ["--from-snapshot", file, "--keys-file", &new];
        TestTarget::new().run(&[&["rehearse", "--voters=1"][..], &flags].concat())
    };
    rehearse(&file)
        .expect_code(0)
        .expect_words(&["as a standby does after a rotation"]);

    let altered = path(&target, "altered.snap");
    crate::snapshot::write_altered(Path::new(&file), Path::new(&altered), "sys/policy/default");
    rehearse(&altered)
        .expect_code(5)
        .expect_words(&[r#"its entry "sys/policy/default" is damaged"#]);
}

#[test]
fn unseal_secret_that_was_empty_before_the_run_stays_so() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let keys = target.keys_file(&target.token());
    let mut secret = wait(target.platform().secret(SecretName::Unseal))
        .unwrap()
        .unwrap();
    secret.insert("unseal-key".to_owned(), "".into());
    wait(
        target
            .platform()
            .write_secret(SecretName::Unseal, &secret, &armed()),
    )
    .unwrap();
    let route = ["--voters=1", "--keys-file", &keys];
    target.run(&[&MIGRATE[..], &route].concat()).expect_code(0);
    assert!(target.keys(SecretName::Unseal).is_none());
    run(&target, &["rollback", "--lose-writes"]).expect_code(0);
    assert_eq!(status(&target, "openbao-0").storage_type, "file");
}

//! States that `baoctl` did not make: `check` says who serves, and the printed commands lead out.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use super::repair::{assert_healthy, damage, data};
use super::*;
use crate::target::signal;

const SIGSTOP: i32 = rustix::process::Signal::STOP.as_raw();

pub(super) fn lose_disk(target: &TestTarget, member: &str) {
    kill(target, member);
    fs::remove_dir_all(data(target, member)).unwrap();
    fs::create_dir(data(target, member)).unwrap();
}

pub(super) fn put(target: &TestTarget, name: &str) {
    call(target, "POST", &format!("legacy/{name}"), &json!({"v": 1}));
}

pub(super) fn has(target: &TestTarget, name: &str) -> bool {
    let (leader, path) = (target.leader(), format!("legacy/{name}"));
    target.send("GET", &leader, &path, &target.token(), &Value::Null) == 200
}

/// Asserts that the first lines of `check` and `status` have these words. Returns the output of `check`.
#[track_caller]
pub(super) fn assert_verdict(target: &TestTarget, code: i32, words: &str) -> CommandOutput {
    let (check, status) = (target.run(&["check"]), target.run(&["status"]));
    check.expect_code(code);
    for text in [&check.out, &status.out] {
        assert!(text.lines().next().unwrap().contains(words), "{text}");
    }
    check
}

/// Types the command that follows this text in an output, and consents.
#[track_caller]
pub(super) fn type_printed(
    target: &TestTarget,
    output: &CommandOutput,
    after: &str,
) -> CommandOutput {
    let text = format!("{}{}", output.out, output.err);
    let line = text.lines().rfind(|it| it.contains(after));
    let line = line.unwrap_or_else(|| panic!("no `{after}` in:\n{text}"));
    let command = line.split_once("baoctl ").unwrap().1;
    let command = command.split_once(" --work-dir").unwrap().0;
    run(target, &command.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn repair_as_printed(target: &TestTarget, check: &CommandOutput) -> CommandOutput {
    let output = type_printed(target, check, "next, to repair it");
    output.expect_code(0);
    output
}

pub(super) fn list_given_up(target: &TestTarget) -> Vec<PathBuf> {
    let files = fs::read_dir(target.work().join("run")).unwrap();
    let files = files.map(|it| it.unwrap().path());
    files
        .filter(|it| it.to_string_lossy().contains("/given-up-"))
        .collect()
}

/// Lets Raft know the only voter by this id and address, as a wrong `migrate.hcl` leaves it.
fn store_peer(target: &TestTarget, id: &str, port: impl Fn(&Value) -> &Value) {
    let release: Value =
        serde_json::from_slice(&fs::read(target.work().join("local.json")).unwrap()).unwrap();
    let peers = json!([{"id": id, "address": format!("127.0.0.1:{}", port(&release))}]);
    fs::write(
        data(target, "openbao-0").join("raft/peers.json"),
        peers.to_string(),
    )
    .unwrap();
    let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    assert!(keys::unseals(target, "openbao-0", &keys));
}

#[test]
fn survivor_keeps_the_writes_that_only_its_log_has() {
    let target = cluster("3");
    let (leader, first) = (target.leader(), follower(&target));
    let survivor = members(&target)
        .into_iter()
        .find(|it| ![&leader, &first].contains(&it))
        .unwrap();
    lose_disk(&target, &first);
    // Its store is set back, so that these writes are in its log alone whatever the timing is.
    let store = data(&target, &survivor).join("vault.db");
    put(&target, "before");
    std::thread::sleep(Duration::from_secs(1));
    let old = fs::read(&store).unwrap();
    put(&target, "plain");
    call(
        &target,
        "POST",
        "secret/data/versioned",
        &json!({"data": {"v": 1}}),
    );
    call(
        &target,
        "POST",
        "legacy/chunked",
        &json!({"v": "x".repeat(700_000)}),
    );
    call(&target, "DELETE", "legacy/before", &Value::Null);
    lose_disk(&target, &leader);
    kill(&target, &survivor);
    fs::write(&store, old).unwrap();

    let check = assert_verdict(&target, 5, "clients are not served");
    repair_as_printed(&target, &check).expect_words(&["a Raft log adds"]);
    assert_eq!(
        ["plain", "chunked", "before"].map(|it| has(&target, it)),
        [true, true, false]
    );
    let read = call(&target, "GET", "secret/data/versioned", &Value::Null);
    assert_eq!(read["data"]["data"]["v"], 1);
    // A server that has to make its own waits for an election timeout.
    let log = wait(target.platform().log_tail("openbao-0", 2000))
        .unwrap()
        .join("\n");
    let (_, last_start) = log.rsplit_once("server started").unwrap();
    assert!(
        !last_start.contains("writing raft TLS keyring"),
        "{last_start}"
    );
    assert_verdict(&target, 0, "clients are served");
}

#[test]
fn full_log_of_a_member_with_a_damaged_store_completes_an_older_store() {
    let target = cluster("3");
    kill(&target, "openbao-0");
    put(&target, "last");
    lose_disk(&target, "openbao-1");
    damage(&target, "openbao-2");
    run(&target, &["repair"]).expect_code(0);
    assert!(has(&target, "last"));
    assert_healthy(&target);
}

#[test]
fn full_log_that_fits_no_store_is_given_up_by_its_flag_and_kept() {
    let target = cluster("3");
    kill(&target, "openbao-0");
    fs::remove_file(data(&target, "openbao-0").join("raft/raft.db")).unwrap();
    put(&target, "last");
    lose_disk(&target, "openbao-1");
    damage(&target, "openbao-2");
    let log = fs::read(data(&target, "openbao-2").join("raft/raft.db")).unwrap();
    let refusal = run(&target, &["repair"]);
    refusal
        .expect_code(5)
        .expect_words(&["the log of a member whose store is lost"]);
    type_printed(&target, &refusal, "--lose-writes").expect_code(0);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    let kept = list_given_up(&target).into_iter();
    assert!(kept.map(|it| fs::read(it).unwrap()).any(|it| it == log));
}

#[test]
fn full_repair_that_finds_no_store_leaves_the_cluster_known_to_a_restore() {
    let target = cluster("1");
    let (saved, id) = (
        target.path("saved"),
        status(&target, "openbao-0").cluster_id,
    );
    target
        .run(&["backup", saved.to_str().unwrap()])
        .expect_code(0);
    lose_disk(&target, "openbao-0");
    run(&target, &["repair"]).expect_words(&["restore a snapshot"]);
    let mut files = fs::read_dir(saved).unwrap().map(|it| it.unwrap().path());
    let file = files.find(|it| it.extension().unwrap() == "snap").unwrap();
    let known = format!("of cluster {}, as expected", id.unwrap());
    let check = [
        "check",
        "--voters=1",
        "--json",
        "--from-snapshot",
        file.to_str().unwrap(),
    ];
    target.run(&check).expect_words(&[&known]);
    let check = assert_verdict(&target, 5, "clients are not served");
    type_printed(&target, &check, "next, as no member has any data").expect_code(0);
    assert_verdict(&target, 0, "clients are served");

    // A damaged store keeps a restore out, and a repair takes the file.
    damage(&target, "openbao-0");
    fs::remove_dir_all(data(&target, "openbao-0").join("raft")).unwrap();
    let refusal = run(&target, &["restore", file.to_str().unwrap(), "--voters=1"]);
    refusal
        .expect_code(5)
        .expect_words(&["its store is damaged"]);
    type_printed(&target, &refusal, "next:").expect_code(0);
    assert_verdict(&target, 0, "clients are served");
}

#[test]
fn full_repair_warns_that_a_member_would_start_another_version() {
    let target = cluster("3");
    install(&target, "2.7.2");
    kill(&target, &follower(&target));
    target
        .run(&["repair", "--dry-run"])
        .expect_words(&["runs OpenBao 2.6.2, and a member that starts gets 2.7.2"]);
}

/// A file system of its own for a member's data.
struct OwnVolume(PathBuf);

impl OwnVolume {
    fn mount(&self, options: &str) {
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", options, "tmpfs"]);
        assert!(mount.arg(&self.0).status().unwrap().success());
    }
}

impl Drop for OwnVolume {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

#[test]
#[ignore = "needs root, to mount a tmpfs: `make test-root` runs it"]
fn volume_that_is_full_is_named_before_a_repair_changes_anything() {
    let target = cluster("3");
    let member = follower(&target);
    kill(&target, &member);
    let volume = OwnVolume(data(&target, &member));
    volume.mount("size=256m");
    run(&target, &["repair"]).expect_code(0);
    assert!(fs::write(volume.0.join("other"), vec![0; 256 << 20]).is_err());
    call(
        &target,
        "POST",
        "legacy/large",
        &json!({"v": "x".repeat(400_000)}),
    );
    let named = format!("{member} has a full volume");
    for _ in ["as it is", "dead"] {
        assert_verdict(&target, 5, "clients are served").expect_words(&[&named]);
        let refusal = run(&target, &["repair"]);
        refusal.expect_code(5).expect_words(&[&named]);
        assert!(!refusal.out.contains("examine-members"), "{}", refusal.out);
        kill(&target, &member);
    }
    fs::remove_file(volume.0.join("other")).unwrap();
    run(&target, &["repair"]).expect_code(0);
    assert!(has(&target, "large"));
    assert_healthy(&target);
}

#[test]
fn full_damaged_entry_of_the_only_store_is_given_up_by_its_own_flag() {
    let target = cluster("1");
    put(&target, "victim");
    put(&target, "sound");
    kill(&target, "openbao-0");
    let store = data(&target, "openbao-0").join("vault.db");
    let (mut bytes, name) = (fs::read(&store).unwrap(), b"/victim\0\0\0");
    for at in 0..bytes.len() - 40 {
        bytes[at + 30] ^= u8::from(bytes[at..].starts_with(name));
    }
    fs::write(&store, bytes).unwrap();
    let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    assert!(keys::unseals(&target, "openbao-0", &keys));
    target.leader();
    let check = assert_verdict(&target, 5, "clients are served");
    check.expect_words(&["/victim\" is damaged"]);
    let refusal = type_printed(&target, &check, "next, to repair it");
    refusal
        .expect_code(5)
        .expect_words(&["/victim\" is damaged"]);
    type_printed(&target, &refusal, "next:")
        .expect_code(0)
        .expect_words(&["to do: write again", "/victim"]);
    assert_eq!(
        ["victim", "sound"].map(|it| has(&target, it)),
        [false, true]
    );
    assert_eq!(list_given_up(&target).len(), 1);
}

#[test]
fn full_member_that_is_no_peer_fails_the_check_and_a_refused_token_blames_no_member() {
    let target = cluster("3");
    let keys = target.keys_file("s.000000000000000000000000");
    let unchecked = target.run(&["check", "--keys-file", &keys]);
    unchecked
        .expect_code(5)
        .expect_words(&["leads, but no request could be tried", "could not check"]);
    assert!(!unchecked.out.contains("not healthy"), "{}", unchecked.out);

    let member = follower(&target);
    call(
        &target,
        "POST",
        "sys/storage/raft/remove-peer",
        &json!({"server_id": member}),
    );
    put(&target, "later");
    let check = assert_verdict(&target, 5, &format!(", but {member}"));
    run(&target, &["repair"])
        .expect_code(5)
        .expect_words(&[&format!("--gone {member}")]);
    repair_as_printed(&target, &check);
    assert_healthy(&target);
}

#[test]
fn full_member_that_ends_during_a_check_is_down_and_takes_the_quorum_along() {
    let target = cluster("3");
    let (leader, removed) = (target.leader(), follower(&target));
    let mut all = members(&target).into_iter();
    let last = all.find(|it| ![&leader, &removed].contains(&it)).unwrap();
    call(
        &target,
        "POST",
        "sys/storage/raft/remove-peer",
        &json!({"server_id": removed}),
    );
    put(&target, "later");
    let check = std::thread::scope(|scope| {
        let check = scope.spawn(|| target.run(&["check"]));
        // It waits 15 s for the removed member.
        std::thread::sleep(Duration::from_secs(8));
        kill(&target, &last);
        check.join().unwrap()
    });
    check
        .expect_code(5)
        .expect_words(&["clients are not served", &format!("{last} is down")]);
    assert!(!check.out.contains("open that port"), "{}", check.out);
}

#[test]
fn full_member_that_has_initialised_itself_is_given_up_for_the_cluster_of_the_runs() {
    let target = cluster("3");
    put(&target, "mine");
    std::thread::sleep(Duration::from_secs(1));
    let share = json!({"secret_shares": 1, "secret_threshold": 1});
    kill(&target, "openbao-2");
    for member in ["openbao-0", "openbao-1"] {
        lose_disk(&target, member);
    }
    restart(&target, "openbao-0").unwrap();
    let made = target.ask("PUT", "openbao-0", "sys/init", "", &share).1;
    target.send(
        "PUT",
        "openbao-0",
        "sys/unseal",
        "",
        &json!({"key": made["keys"][0]}),
    );
    assert_eq!(target.leader(), "openbao-0");

    let check = assert_verdict(&target, 5, "openbao-0 has the data of another cluster");
    check.expect_words(&["clients are not served", "repair --gone openbao-0"]);
    repair_as_printed(&target, &check);
    assert!(has(&target, "mine"));
    assert_healthy(&target);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
    assert_eq!(list_given_up(&target).len(), 1);
}

/// Applies the first revision again, and ends the members.
pub(super) fn set_back(target: &TestTarget) {
    let file = target.work().join("local.json");
    let mut release: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let history = release["history"].as_array_mut().unwrap();
    history.push(history[0].clone());
    fs::write(&file, release.to_string()).unwrap();
    for member in ["openbao-0", "openbao-1", "openbao-2"] {
        kill(target, member);
    }
}

#[test]
fn full_writes_of_an_old_server_are_given_up_only_by_their_flag_whatever_its_state() {
    let target = cluster("3");
    set_back(&target);
    let file = data(&target, "openbao-0").join("core/_migration");
    let lock = fs::read(&file).unwrap();
    fs::remove_file(&file).unwrap();
    let refuses = |words| {
        let refusal = run(&target, &["repair"]);
        refusal.expect_code(5).expect_words(&[words]);
        refusal
    };
    let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    assert!(keys::unseals(&target, "openbao-0", &keys));
    put(&target, "of-the-old-server");
    assert_verdict(
        &target,
        5,
        "clients get old data: openbao-0 answers from file storage",
    );
    refuses("serves clients from file storage again");
    restart(&target, "openbao-0").unwrap();
    refuses("has started on file storage again");
    kill(&target, "openbao-0");
    let refusal = refuses("has no migration lock");
    type_printed(&target, &refusal, "next:").expect_code(0);
    assert_healthy(&target);
    assert_eq!(fs::read(&file).unwrap(), lock);
    fs::remove_file(file).unwrap();
    for member in members(&target) {
        kill(&target, &member);
    }
    assert_verdict(&target, 5, "clients are not served");
}

#[test]
fn full_old_configuration_is_named_also_if_the_first_member_has_lost_its_raft_files() {
    let target = cluster("3");
    put(&target, "later");
    for loses_all in [false, true] {
        set_back(&target);
        if loses_all {
            lose_disk(&target, "openbao-0");
            restart(&target, "openbao-0").unwrap();
        } else {
            fs::remove_file(data(&target, "openbao-0").join("vault.db")).unwrap();
            fs::remove_dir_all(data(&target, "openbao-0").join("raft")).unwrap();
        }
        let check = assert_verdict(&target, 5, "was set back to its old storage");
        repair_as_printed(&target, &check);
        assert!(has(&target, "later"));
        assert_healthy(&target);
    }
}

#[test]
fn full_release_with_its_old_configuration_returns_to_raft() {
    let target = cluster("3");
    put(&target, "later");
    set_back(&target);
    restart(&target, "openbao-0").unwrap_err();

    let check = assert_verdict(&target, 5, "was set back to its old storage");
    repair_as_printed(&target, &check).expect_words(&["to do: keep the configuration on Raft"]);
    assert!(has(&target, "later"));
    assert_healthy(&target);
}

#[test]
fn full_sealed_and_paused_members_keep_their_stores() {
    let target = cluster("3");
    for member in members(&target) {
        restart(&target, &member).unwrap();
    }
    let check = assert_verdict(&target, 5, "openbao-2 is sealed");
    target.run(&["repair"]).expect_code(3);
    let history = target.run(&["history"]).out;
    let output = repair_as_printed(&target, &check);
    assert!(output.err.lines().count() < 5, "{}", output.err);
    assert_eq!(
        target.run(&["history"]).out.lines().count(),
        history.lines().count()
    );

    let member = follower(&target);
    signal(target.pid(&member), SIGSTOP);
    let check = assert_verdict(&target, 5, "clients are served");
    repair_as_printed(&target, &check).expect_words(&["hangs", "0 joined again"]);
    assert_healthy(&target);
}

#[test]
fn full_only_voter_with_another_id_or_address_in_raft_gets_its_own() {
    // Its work directory has room for three members.
    let target = TestTarget::with_source(&["--entries=20", "--shares=1", "--threshold=1"]);
    let migrate = ["migrate-raft", "--voters=1"];
    run(&target, &migrate).expect_code(0);
    store_peer(&target, "node1", |it| &it["members"][0]["cluster_port"]);
    let check = assert_verdict(
        &target,
        5,
        "has the node_id openbao-0, but Raft knows it as node1",
    );
    repair_as_printed(&target, &check);

    store_peer(&target, "openbao-0", |it| &it["scratch"]["cluster_port"]);
    put(&target, "later");
    let refusal = run(&target, &["scale", "--voters=3"]);
    refusal
        .expect_code(5)
        .expect_words(&["but Raft has 127.0.0.1:"]);
    type_printed(&target, &refusal, "next:").expect_code(0);
    assert!(has(&target, "later"));
    run(&target, &["scale", "--voters=3"]).expect_code(0);
    assert_healthy(&target);
}

#[test]
fn full_dead_mount_large_files_and_an_older_version_are_named() {
    let target = cluster("1");
    call(&target, "POST", "sys/auth/staff", &json!({"type": "ldap"}));
    for size in [700_000, 1] {
        for name in 0..60 {
            call(
                &target,
                "POST",
                &format!("legacy/{name}"),
                &json!({"v": "x".repeat(size)}),
            );
        }
    }
    let restart_on = |version| {
        install(&target, version);
        let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
        assert!(keys::unseals(&target, "openbao-0", &keys));
    };
    restart_on("2.7.2");
    target.leader();
    assert_verdict(&target, 5, "clients are served")
        .expect_words(&["auth/staff/ does not answer", "they never shrink"]);
    restart_on("2.6.2");
    assert_verdict(&target, 5, "cannot lead on data that 2.7.2 has led on");
    run(&target, &["repair"])
        .expect_code(5)
        .expect_words(&["install OpenBao 2.7.2"]);
}

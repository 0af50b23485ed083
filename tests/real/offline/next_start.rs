//! `check --config` tries the next start, and no command vouches for one that it has not seen.

use std::fs;
use std::path::Path;

use baoctl_bao::Node;
use serde_json::{Value, json};

use super::changed_volume::{CLEAN_UP, LATER, declare_log};
use super::{NEW, OLD, SERVER, Volume};
use crate::target::{CommandOutput, soon, wait};

#[test]
fn check_tries_the_next_start_of_a_moved_volume() {
    let volume = Volume::moved();
    assert_eq!(volume.ask("raft", "PUT", LATER), 204);
    let (config, keys) = (volume.read_config(), volume.keys_file());
    let check = || volume.run(&["check", "--keys-file", &keys]);
    check()
        .expect_code(0)
        .expect_words(&["the next start would serve"]);
    let revoked = [
        "check",
        "--keys-file",
        &volume.target.keys_file("s.revoked"),
    ];
    volume.run(&revoked).expect_code(0);
    let untried = volume.run(&["check"]);
    untried
        .expect_code(5)
        .expect_words(&["no unseal was tried", "--accept keys-snapshot"]);
    for (line, words) in [
        ("log_level = \"loud\"\n".to_owned(), "loud"),
        (
            "plugin_directory = \"/gone\"\n".to_owned(),
            "cannot read /gone",
        ),
        (
            declare_log(&volume.data().join("sys/audit.log")),
            "sys/audit.log",
        ),
    ] {
        volume.write_config(&format!("{line}{config}"));
        check()
            .expect_code(5)
            .expect_words(&["would not serve", words]);
        volume.run(&["check", "--skip-entries"]).expect_code(5);
    }
    let lines = config.lines().filter(|it| !it.starts_with("api_addr"));
    volume.write_config(&Vec::from_iter(lines).join("\n"));
    volume
        .migrate(&[])
        .expect_code(5)
        .expect_words(&["api_addr"]);
    volume.write_config(&config);
    volume.change("dd if=/dev/zero of=raft/raft.db bs=8k count=1 conv=notrunc");
    volume
        .migrate(&[])
        .expect_code(5)
        .expect_words(&["move `raft/` off the volume"]);
    volume.change("mv raft ..");
    volume.migrate(&[]).expect_code(0);
    assert_eq!(volume.ask("raft", "GET", LATER), 200);
}

#[test]
fn check_before_the_move_needs_the_keys_and_each_file_of_the_next_start() {
    let volume = Volume::stopped(&[]);
    let check = |flags: &[&str]| {
        let mut command = volume.command(&[&["check"], flags].concat());
        command.env("PATH", Path::new(OLD).parent().unwrap());
        CommandOutput::from(command.output().unwrap())
    };
    check(&[])
        .expect_code(5)
        .expect_words(&["add --accept keys-data"]);
    let (config, keys) = (volume.read_config(), ["--keys-file", &volume.keys_file()]);
    check(&keys).expect_code(0);
    volume.write_config(&format!("plugin_directory = \"/gone\"\n{config}"));
    check(&keys)
        .expect_code(5)
        .expect_words(&["cannot read /gone"]);
}

#[test]
fn too_few_shares_are_no_fault_of_the_next_start() {
    let volume = Volume::stopped(&["--shares=3", "--threshold=2"]);
    volume.migrate(&[]).expect_code(0);
    let all = fs::read_to_string(volume.keys_file()).unwrap();
    let all: Value = all.parse().unwrap();
    let one = volume.target.path("one");
    fs::write(&one, all["unseal_keys_b64"][0].as_str().unwrap()).unwrap();
    let check = ["check", "--keys-file", one.to_str().unwrap()];
    volume
        .run(&check)
        .expect_code(5)
        .expect_words(&["it takes 2 shares", "could not try all"]);
    let skipping = [&check[..], &["--skip-entries"]].concat();
    volume.run(&skipping).expect_code(0);
}

#[test]
fn skip_entries_does_not_stand_for_a_start_that_was_not_tried() {
    let volume = Volume::moved();
    let lock = fs::File::create(volume.data().join(".baoctl/run/target.lock")).unwrap();
    lock.lock().unwrap();
    volume
        .run(&["check", "--skip-entries"])
        .expect_code(5)
        .expect_words(&["--accept server-next-start"]);
}

#[test]
fn check_decrypts_the_entries_of_a_volume_with_auto_unseal() {
    let volume = Volume::with_static_seal();
    let keys = volume.target.path("token.json");
    let token = json!({"token": volume.target.token()});
    fs::write(&keys, token.to_string()).unwrap();
    volume.migrate(&[]).expect_code(0);
    volume
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["the recovery keys", "--accept snapshot-decrypts"]);
    volume.run(&["check", "--skip-entries"]).expect_code(0);
    volume
        .run(&["check", "--keys-file", keys.to_str().unwrap()])
        .expect_code(0)
        .expect_words(&["entries decrypt", "the next start would serve"]);
}

#[test]
fn check_does_not_vouch_for_a_new_cluster_in_place_of_the_moved_one() {
    let volume = Volume::stopped(&[]);
    volume.migrate_with_keys().expect_code(0);
    drop(volume.serve(NEW, "raft"));
    volume.run(&CLEAN_UP).expect_code(0);
    volume.change("rm -r vault.db raft");
    let (server, target) = (volume.start(NEW), &volume.target);
    soon("an answer", || {
        wait(target.node(SERVER).seal_status()).is_ok()
    });
    let one = json!({"secret_shares": 1, "secret_threshold": 1});
    let made = target.ask("PUT", SERVER, "sys/init", "", &one).1;
    let share = json!({"key": made["keys_base64"][0]});
    assert_eq!(target.send("PUT", SERVER, "sys/unseal", "", &share), 200);
    target.leader();
    drop(server);
    let keys = target.path("new.json");
    fs::write(&keys, made.to_string()).unwrap();
    volume
        .run(&["check", "--keys-file", keys.to_str().unwrap()])
        .expect_code(5)
        .expect_words(&["the last run has left cluster"]);
}

#[test]
fn run_whose_configuration_cannot_be_read_at_its_end_fails() {
    let volume = Volume::stopped(&[]);
    let (hooks, config) = (volume.target.path("hooks.yaml"), volume.config());
    let hook = json!({"command": {
        "title": "break the configuration",
        "run": ["/bin/sh", "-c", "echo '{' >>\"$0\"", config],
        "impact": "read",
    }});
    let text = json!({"version": 1, "name": "ours", "after": {"finish": [hook]}});
    fs::write(&hooks, text.to_string()).unwrap();
    volume
        .migrate(&["--runbook", hooks.to_str().unwrap()])
        .expect_code(1)
        .expect_words(&["do not start the server", "cannot check that"]);
}

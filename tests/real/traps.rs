//! Known traps of the migration, provoked on real servers. The numbers are those of
//! `docs/traps.md`.

mod clients;

use std::fs;
use std::time::Duration;

use crate::target::{
    BY_RESTORE, MIGRATE, RESUME, SIGKILL, TestTarget, assert_whole, files, plain_client, soon, wait,
};
use baoctl_bao::{Health, Node};
use baoctl_core::model::StorageKind;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use baoctl_storage::SnapshotReader;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

/// Kills a member as soon as its log reports the restore, and returns the summary of the run.
fn kill_during_restore(leader: bool) -> serde_json::Value {
    let target = TestTarget::until("unseal", &[BY_RESTORE]);
    let first = target.leader();
    let members = target.platform().members();
    let victim = members
        .iter()
        .find(|member| (**member == first) == leader)
        .unwrap();
    let pid = target.pid(victim);
    let log = target.log(&first);
    let before = fs::read_to_string(&log).unwrap().len();
    let mut run = target.start(&RESUME);
    run.until_action("restore", "restore");
    soon("the restore", || {
        fs::read_to_string(&log).unwrap()[before..].contains("restored user snapshot")
    });
    crate::target::signal(pid, SIGKILL);
    let mut rewound = false;
    let summary = run
        .until(|event| {
            rewound |= event["event"] == "rewound";
            event["event"] == "summary" || event["event"] == "failed"
        })
        .unwrap();
    assert_eq!(run.end(), 0, "{summary:#}");
    assert_eq!(rewound, leader);
    summary
}

/// The leader dies during the restore, and the others serve an empty cluster.
#[test]
fn leader_that_dies_during_the_restore_leads_to_a_second_restore() {
    assert_whole(&kill_during_restore(true));
}

/// A follower that missed the restore stays a voter with the data of the temporary cluster.
#[test]
fn follower_that_misses_the_restore_joins_again() {
    assert_whole(&kill_during_restore(false));
}

/// A follower that missed the restore stays a voter with the data of the temporary cluster, before
/// anything is sent.
#[test]
fn voter_that_was_killed_before_the_restore_is_restored_too() {
    let target = TestTarget::until("unseal", &[BY_RESTORE]);
    let leader = target.leader();
    let members = target.platform().members();
    let follower = members.iter().find(|member| **member != leader).unwrap();
    crate::target::signal(target.pid(follower), SIGKILL);
    assert_whole(&target.finish());
}

/// A restore overwrites a live cluster.
#[test]
fn migration_with_a_deleted_journal_repeats_neither_init_nor_restore() {
    for (step, words) in [
        ("init", ["stopped halfway", "baoctl docs roll-back-by-hand"]),
        (
            "restore",
            ["release-storage: fail", "release-leftover-raft: fail"],
        ),
    ] {
        let target = TestTarget::until(step, &[BY_RESTORE]);
        let before = wait(target.node("openbao-0").seal_status()).unwrap();
        fs::remove_file(target.journal()).unwrap();
        target.run(&MIGRATE).expect_code(5).expect_words(&words);
        let after = wait(target.node("openbao-0").seal_status()).unwrap();
        assert_eq!(before.cluster_id, after.cluster_id);
        assert!(after.initialized && after.cluster_id.is_some());
    }
}

/// A Secret sync writes the key back, and the hook of a follower answers its join challenge
/// with it.
#[test]
fn follower_that_took_a_key_written_back_is_replaced() {
    let target = TestTarget::until("join", &[BY_RESTORE]);
    let secret = target.work().join("secrets/openbao-unseal.json");
    let mut data: serde_json::Value = serde_json::from_slice(&fs::read(&secret).unwrap()).unwrap();
    let old = target.keys(SecretName::Stash).unwrap();
    data["unseal-key"] = json!(old.shares[0].expose_secret());
    fs::write(&secret, data.to_string()).unwrap();
    let status = target.platform().status().unwrap();
    let follower = status.iter().find(|it| it.name == "openbao-1").unwrap();
    let hook = plain_client()
        .put(format!("{}/v1/sys/unseal", follower.address))
        .json(&json!({"key": old.shares[0].expose_secret()}))
        .timeout(Duration::from_secs(3));
    // The server tries the key forever and never answers.
    assert!(wait(async { hook.send().await.unwrap_err() }).is_timeout());

    let words = [
        "while the old key was stashed",
        "empty the field",
        "baoctl resume",
    ];
    target.run(&RESUME).expect_code(9).expect_words(&words);
    data["unseal-key"] = json!("");
    fs::write(&secret, data.to_string()).unwrap();
    let mut resume = RESUME.to_vec();
    resume.push("--json");
    let output = target.run(&resume);
    output.expect_code(0).expect_words(&[
        "openbao-1 started with another cluster's unseal key",
        "restarting it",
    ]);
    assert_whole(&output.summary());
}

/// Cuts the journal before the first intent of an action, as an old backup would.
fn cut_journal_before(target: &TestTarget, kind: &str) {
    let text = fs::read_to_string(target.journal()).unwrap();
    let kept: Vec<&str> = text
        .lines()
        .take_while(|line| {
            !(line.contains(r#""record":"intent""#)
                && line.contains(&format!(r#""kind":"{kind}""#)))
        })
        .collect();
    assert!(kept.len() < text.lines().count(), "no intent of {kind}");
    fs::write(target.journal(), format!("{}\n", kept.join("\n"))).unwrap();
}

/// Automation initialises the empty server, or `baoctl` does so twice, with an older journal.
#[test]
fn init_that_is_missing_in_the_journal_is_a_conflict() {
    let target = TestTarget::until("init", &[BY_RESTORE]);
    let before = wait(target.node("openbao-0").seal_status()).unwrap();
    cut_journal_before(&target, "init");
    target
        .run(&RESUME)
        .expect_code(9)
        .expect_words(&["openbao-0 is already initialised", "find out whose it is"]);
    let after = wait(target.node("openbao-0").seal_status()).unwrap();
    assert_eq!(before.cluster_id, after.cluster_id);
}

/// A restore overwrites a live cluster, with an older journal.
#[test]
fn restore_that_is_missing_in_the_journal_is_not_repeated() {
    let target = TestTarget::until("restore", &[BY_RESTORE]);
    let source = wait(target.node("openbao-0").seal_status()).unwrap();
    let data = target.work().join("nodes/openbao-0/data");
    cut_journal_before(&target, "restore");
    let output = target.run(&RESUME);
    // The restore is found to be done, or a guard refuses it. A second one is never sent.
    assert!(
        !output.out.contains("snapshot-force") || output.code != 0,
        "{}",
        output.out
    );
    let now = wait(target.node("openbao-0").seal_status()).unwrap();
    assert_eq!(source.cluster_id, now.cluster_id);
    assert!(data.join("vault.db").is_file());
    let aside: Vec<_> = fs::read_dir(&data)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.starts_with("raft-aside"))
        .collect();
    assert!(aside.is_empty(), "{aside:?}");
}

/// Servers cache the number of shares and the threshold.
#[test]
fn temporary_cluster_has_the_shares_and_threshold_of_the_source() {
    let target = TestTarget::until("unseal", &[BY_RESTORE, "--shares", "3", "--threshold", "2"]);
    for member in target.platform().members() {
        let status = wait(target.node(&member).seal_status()).unwrap();
        assert_eq!((status.t, status.n), (2, 3));
    }
}

/// The source starts again and writes after the final archive.
#[test]
fn migration_lock_keeps_a_file_server_from_starting() {
    assert_no_file_server_starts(&TestTarget::until("apply", &[]));
}

/// Expects that a server with the old storage stanza ends at once.
pub fn assert_no_file_server_starts(target: &TestTarget) {
    let data = target.work().join("nodes/openbao-0/data");
    assert!(data.join("core/_migration").is_file());
    let config = target.path("file.hcl");
    let text = format!(
        "disable_mlock = true\nstorage \"file\" {{ path = \"{}\" }}\nlistener \"tcp\" {{ address = \"127.0.0.1:0\" tls_disable = true }}\n",
        data.display()
    );
    fs::write(&config, text).unwrap();
    let output = std::process::Command::new(
        baoctl_machine::local::find_bao(None, StorageKind::File).unwrap(),
    )
    .arg("server")
    .arg(format!("-config={}", config.display()))
    .output()
    .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(text.contains("migration"), "{text}");
}

/// The scratch node is gone afterwards, and the source is unchanged.
#[test]
fn trial_restore_has_the_tables_but_no_data_of_mounts_and_no_leases() {
    let target = TestTarget::with_source(&["--entries", "100"]);
    let leases =
        |target: &TestTarget| files(&target.work().join("nodes/openbao-0/data/sys/expire"));
    let before = leases(&target);
    assert!(!before.is_empty(), "the sample has leases");
    let mut args = MIGRATE.to_vec();
    args.extend(["--until", "record-keys"]);
    let output = target.run(&args);
    output
        .expect_code(0)
        .expect_words(&["entries decrypted with the old key"]);
    assert_eq!(before, leases(&target));
    let mut keys = Vec::new();
    SnapshotReader::open(&target.work().join("run/trial-inert.snap"))
        .unwrap()
        .for_each(|key, _| {
            keys.push(key.to_owned());
            Ok(())
        })
        .unwrap();
    assert!(keys.len() > 50 && keys.contains(&"core/mounts".to_owned()));
    for key in &keys {
        let live = [
            "logical/",
            "auth/",
            "core/audit",
            "core/local-audit",
            "sys/expire/",
        ];
        assert!(!live.iter().any(|prefix| key.starts_with(prefix)), "{key}");
    }
    assert!(!target.work().join("nodes/scratch").exists());
    assert!(
        target
            .platform()
            .status()
            .unwrap()
            .pop()
            .unwrap()
            .instance
            .is_none()
    );
}

/// With child namespaces, the server panics at the second unseal after the move.
#[test]
fn migrate_raft_refuses_child_namespaces() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let keys = target.keys(SecretName::Unseal).unwrap();
    let status = target.send(
        "PUT",
        "openbao-0",
        "sys/namespaces/team",
        keys.token.expose_secret(),
        &json!({}),
    );
    assert_eq!(status, 200);
    let offline = "--runbook=operator-migrate";
    let words = [
        "data-namespaces: fail",
        "next: baoctl migrate-raft --work-dir",
    ];
    let refused = target.run(&[&MIGRATE[..], &[offline]].concat());
    refused.expect_code(5).expect_words(&words);
    target
        .run(&["check", offline])
        .expect_code(5)
        .expect_words(&words[..1]);
    target.run(&["check"]).expect_code(0);
    assert_eq!(
        wait(target.node("openbao-0").health()).unwrap(),
        Health::Active
    );
}

/// The server version changes during the migration.
#[test]
fn change_of_the_server_version_is_refused() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let other = target.path("bao");
    fs::write(&other, "#!/bin/sh\necho 'OpenBao v2.7.2 (other)'\n").unwrap();
    fs::set_permissions(&other, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let file = target.work().join("local.json");
    let mut topology: serde_json::Value =
        serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    topology["bao"] = json!(other);
    fs::write(&file, topology.to_string()).unwrap();
    target.run(&MIGRATE).expect_code(5).expect_words(&[
        "server-version: fail",
        "runs 2.6.2, but 2.7.2 is configured",
    ]);
}

/// If the audit stanzas differ from the audit devices, the restored server restarts in a loop.
#[test]
fn different_audit_stanza_is_refused() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let file = target.work().join("local.json");
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains("audit/audit.log"));
    fs::write(&file, text.replace("audit/audit.log", "audit/other.log")).unwrap();
    target
        .run(&MIGRATE)
        .expect_code(5)
        .expect_words(&["server-audit: fail", "make each audit stanza equal"]);
    let mut local: Value = serde_json::from_str(&text).unwrap();
    local["audit"] = json!({});
    fs::write(&file, local.to_string()).unwrap();
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["server-audit: fail", "`bao audit disable PATH`"]);
}

/// The change is found before anything is restored.
#[test]
fn change_of_the_data_directory_after_its_copy_is_detected() {
    let target = TestTarget::until("unseal", &[BY_RESTORE]);
    let data = target.work().join("nodes/openbao-0/data");
    let victim = data.join("core/_seal-config");
    let file = fs::read(&victim).unwrap();
    fs::write(&victim, [file.as_slice(), b"\n"].concat()).unwrap();
    fs::remove_file(target.work().join("run/final.snap")).unwrap();
    target
        .run(&[&RESUME[..], &["--no-rollback"]].concat())
        .expect_code(9)
        .expect_words(&["after the seal. Nothing was copied"]);
    fs::write(&victim, file).unwrap();
    assert_whole(&target.finish());
}

/// A server saves its keyring from time to time, and may rotate it. The tested shares
/// still open it, so no second trial restore prolongs the outage.
#[test]
fn rotated_keyring_needs_no_second_trial_restore() {
    let target = TestTarget::until("record-keys", &["--shares", "5", "--threshold", "3"]);
    let token = target.keys(SecretName::Unseal).unwrap().token;
    let token = token.expose_secret();
    let code = target.send("PUT", "openbao-0", "sys/rotate", token, &json!({}));
    assert_eq!(code, 204);
    let output = target.run(&[RESUME.as_slice(), &["--json"]].concat());
    output.expect_code(0);
    assert_whole(&output.summary());
    assert!(!output.out.contains("repeating it with the sealed copy"));
    let journal = fs::read_to_string(target.journal()).unwrap();
    let results: Vec<Value> = journal
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .filter_map(|line: Value| Some(line["entry"]["facts"].get("trial-result")?.clone()))
        .collect();
    let [first, later] = results.as_slice() else {
        panic!("{results:?}")
    };
    assert_ne!(first["seal_material"], later["seal_material"]);
    assert_eq!(first["data_keys"].as_object().unwrap().len(), 1);
}

/// A standby sends a snapshot of its own store.
#[test]
fn each_voter_is_compared_with_its_own_snapshot() {
    let target = TestTarget::until("restore", &["--standby-reads"]);
    let snapshots = |member: &String| {
        let log = fs::read_to_string(target.log(member)).unwrap();
        log.matches("starting snapshot up to").count()
    };
    let members = target.platform().members();
    let before: Vec<usize> = members.iter().map(snapshots).collect();
    assert_whole(&target.finish());
    for (member, before) in members.iter().zip(before) {
        assert!(snapshots(member) > before, "{member}");
    }
}

/// The audit log shows which requests a dry run sends.
#[test]
fn dry_run_sends_only_reads() {
    let target = TestTarget::with_source(&["--entries", "100"]);
    let node = target.node("openbao-0");
    let data = target.work().join("nodes/openbao-0/data");
    let audit = target.work().join("nodes/openbao-0/audit/audit.log");
    let logged = fs::read_to_string(&audit).unwrap().len();
    let before = (files(&data), wait(node.seal_status()).unwrap());
    let output = target.run(&[
        "migrate-raft",
        "--platform",
        "local",
        "--dry-run",
        BY_RESTORE,
    ]);
    output.expect_code(0).expect_words(&[
        "PUT sys/seal",
        "PUT sys/init",
        "POST sys/storage/raft/snapshot-force",
        "GET sys/storage/raft/snapshot",
        "dry run: nothing was changed",
    ]);
    std::thread::sleep(Duration::from_millis(200));
    assert_eq!(before, (files(&data), wait(node.seal_status()).unwrap()));
    assert!(!target.journal().exists());
    assert!(target.platform().status().unwrap()[1].instance.is_none());
    let log = fs::read_to_string(&audit).unwrap();
    let mut requests = 0;
    for line in log[logged..].lines() {
        let entry: serde_json::Value = serde_json::from_str(line).unwrap();
        let operation = entry["request"]["operation"].as_str().unwrap_or_default();
        let path = entry["request"]["path"].as_str().unwrap_or_default();
        let is_read = matches!(operation, "read" | "list") || path == "sys/capabilities-self";
        assert!(is_read, "{line}");
        requests += 1;
    }
    assert!(requests > 5, "the dry run reads the source");
}

/// Searches for the keys in every file, log and process of the run.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn no_secret_appears_in_output_logs_or_process_arguments() {
    let target = TestTarget::new();
    let args = ["rehearse", "--json", "--entries", "100", "--keep"];
    let output = target.run(&args);
    output.expect_code(0);
    let keys = target.keys(SecretName::Unseal).unwrap();
    let mut canaries: Vec<String> = keys
        .shares
        .iter()
        .map(|it| it.expose_secret().to_owned())
        .collect();
    canaries.push(keys.token.expose_secret().to_owned());
    let raw = base64_simd::STANDARD.decode_to_vec(&canaries[0]).unwrap();
    canaries.push(hex::encode(raw));
    let report = target.run(&["report"]);
    let status = target.run(&["status"]);
    let run = files(&target.work().join("run"));
    let mut sources: Vec<(String, Vec<u8>)> = run
        .into_iter()
        .map(|(path, bytes)| (path.display().to_string(), bytes))
        .collect();
    for member in target.platform().members() {
        let pid = target.pid(&member);
        for file in ["cmdline", "environ"] {
            let path = format!("/proc/{pid}/{file}");
            sources.push((path.clone(), fs::read(path).unwrap()));
        }
        sources.push((member.clone(), fs::read(target.log(&member)).unwrap()));
    }
    for (name, text) in [("run", &output), ("report", &report), ("status", &status)] {
        sources.push((
            name.to_owned(),
            format!("{}{}", text.out, text.err).into_bytes(),
        ));
    }
    assert!(sources.len() > 10);
    for (name, bytes) in sources {
        for canary in &canaries {
            let found = bytes
                .windows(canary.len())
                .any(|bytes| bytes == canary.as_bytes());
            assert!(!found, "a key is in {name}");
        }
    }
}

//! Faults around a run. Each gives its exit code and the next command, and leaves a serving source
//! or a run that can be resumed.

use std::net::TcpListener;

use crate::target::{
    BY_RESTORE, CommandOutput, MIGRATE, RESUME, ROLLBACK, TestTarget, assert_whole, baoctl, wait,
};
use baoctl_bao::{Health, Node};
use secrecy::ExposeSecret;
use serde_json::{Value, json};

fn assert_serves(target: &TestTarget) {
    let node = target.node("openbao-0");
    assert_eq!(wait(node.health()).unwrap(), Health::Active);
    let status = wait(node.seal_status()).unwrap();
    assert_eq!(status.storage_type, "file");
}

fn edit(file: &std::path::Path, change: impl FnOnce(&mut Value)) {
    let mut value: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    change(&mut value);
    std::fs::write(file, value.to_string()).unwrap();
}

#[test]
fn wrong_unseal_key_stops_the_migration_before_the_outage() {
    let target = TestTarget::with_source(&["--entries", "100"]);
    let secret = target.work().join("secrets/openbao-unseal.json");
    let mut right = String::new();
    edit(&secret, |value| {
        right = value["unseal-key"].as_str().unwrap().to_owned();
        value["unseal-key"] = json!("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
    });
    let output = target.run(&MIGRATE);
    output.expect_code(1).expect_words(&[
        "record-keys: trial-restore: scratch refuses the unseal key",
        "the source serves as before",
        "baoctl resume --work-dir",
    ]);
    assert!(!output.out.contains(&right) && !output.err.contains("AAAAAAAAAA"));
    assert_serves(&target);

    edit(&secret, |value| value["unseal-key"] = json!(right));
    target.run(&RESUME).expect_code(0);
}

fn run_of(target: &TestTarget) -> String {
    let state = baoctl_core::journal::read(&target.journal()).unwrap();
    state.header().unwrap().run.to_string()
}

/// A refused command keeps the last run's journal in place. A dry run refuses the same commands.
#[test]
fn new_migration_archives_the_journal_of_the_previous_run() {
    let target = TestTarget::migrated("snapshot");
    let journal = std::fs::read(target.journal()).unwrap();
    let run = run_of(&target);
    for (range, words) in [
        (&["--from", "apply"][..], "--from snapshot, or without"),
        (
            &["--from", "apply", "--until", "snapshot"],
            "there is nothing to run",
        ),
        (&["--keys-file", "gone.json"], "gone.json"),
    ] {
        for dry in [&[][..], &["--dry-run"]] {
            let output = target.run(&[&MIGRATE[..], range, dry].concat());
            output.expect_code(2).expect_words(&[words]);
        }
    }
    target
        .run(&["resume", "--from", "init"])
        .expect_code(2)
        .expect_words(&["record-keys"]);
    let dry = target.run(&[&MIGRATE[..], &["--dry-run"]].concat());
    dry.expect_code(0)
        .expect_words(&[&run, "`baoctl resume", "A new run archives its journal"]);
    assert_eq!(std::fs::read(target.journal()).unwrap(), journal);

    let kept = target
        .journal()
        .with_file_name(format!("journal-{run}.jsonl"));
    let output = target.migrate("migrate-raft", "snapshot");
    output.expect_words(&[&run, "reached step snapshot", kept.to_str().unwrap()]);
    assert_eq!(std::fs::read(kept).unwrap(), journal);
    assert_ne!(run_of(&target), run);

    // `status` shows the servers without a journal.
    let text = std::fs::read_to_string(target.journal()).unwrap();
    let mut lines: Vec<&str> = text.lines().collect();
    lines[2] = "garbage";
    std::fs::write(target.journal(), lines.join("\n")).unwrap();
    let damaged = "is damaged in line 3";
    target
        .run(&RESUME)
        .expect_code(1)
        .expect_words(&[damaged, "baoctl status"]);
    let table = ["warning: the journal", damaged, "MEMBER", "openbao-0 file"];
    target.run(&["status"]).expect_code(0).expect_words(&table);
}

#[test]
fn damaged_snapshot_is_converted_again() {
    let by_restore = ["--runbook", "migrate-by-restore"];
    for (route, file) in [
        (&[][..], "run/changes.snap"),
        (&by_restore, "run/final.snap"),
    ] {
        let target = TestTarget::until("apply", route);
        let archive = target.work().join(file);
        let mut bytes = std::fs::read(&archive).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&archive, bytes).unwrap();
        baoctl(&["snapshot", "verify", archive.to_str().unwrap()])
            .expect_code(1)
            .expect_words(&["the snapshot is damaged"]);
        assert_whole(&target.finish());
    }
}

/// Runs a script in its own mount namespace, which removes its mounts at the end.
fn with_mounts(target: &TestTarget, script: &str) -> CommandOutput {
    let output = std::process::Command::new("unshare")
        .args(["--user", "--map-root-user", "--mount", "sh", "-euc", script])
        .env("BAOCTL", env!("CARGO_BIN_EXE_baoctl"))
        .env("WORK", target.work())
        .env("NO_COLOR", "1")
        .output();
    output.unwrap().into()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn disk_that_is_full_stops_the_migration_before_the_outage() {
    let target = TestTarget::with_source(&["--entries", "300"]);
    // First too small from the start, which a check finds. Then full after the trial restore: the
    // source is not sealed.
    let output = with_mounts(
        &target,
        r#"
        mkdir -p "$WORK/run" && mount -t tmpfs -o size=32m tmpfs "$WORK/run"
        "$BAOCTL" migrate-raft --platform local --work-dir "$WORK" --yes || echo "exit code $?"
        "#,
    );
    output.expect_code(0).expect_words(&[
        "check space-run-directory: fail",
        "exit code 5",
        "baoctl check",
    ]);
    assert_serves(&target);

    let output = with_mounts(
        &target,
        r#"
        mount -t tmpfs -o size=100m tmpfs "$WORK/run"
        "$BAOCTL" migrate-raft --platform local --work-dir "$WORK" --yes --until record-keys
        head -c 200000000 /dev/zero > "$WORK/run/filler" 2>/dev/null || true
        truncate -s -200000 "$WORK/run/filler"
        "$BAOCTL" resume --work-dir "$WORK" --yes --confirm-outage local || echo "exit code $?"
        "#,
    );
    output.expect_code(0).expect_words(&[
        "free, and the sealed copy needs",
        "nothing was sealed",
        "exit code 1",
    ]);
    assert_serves(&target);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn disk_that_is_full_in_the_outage_lets_a_rollback_serve_the_source() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let output = with_mounts(
        &target,
        r#"
        mkdir -p "$WORK/run" && mount -t tmpfs -o size=100m tmpfs "$WORK/run"
        consent="--work-dir $WORK --yes --confirm-outage local"
        "$BAOCTL" migrate-raft --platform local --voters 1 $consent --until apply || echo "exit code $?"
        head -c 200000000 /dev/zero > "$WORK/run/filler" 2>/dev/null || true
        "$BAOCTL" rollback $consent
        "#,
    );
    output.expect_code(0).expect_words(&["exit code 9"]);
    assert_serves(&target);
}

#[test]
fn journal_that_is_damaged_or_gone_in_the_outage_leaves_a_printed_way_out() {
    let target = TestTarget::with_source(&["--entries=50", "--voters=1"]);
    let until = ["--voters=1", "--until=init", BY_RESTORE];
    target.run(&[&MIGRATE[..], &until].concat()).expect_code(9);
    let expect_way = |words: &str| {
        let commands: [&[&str]; 4] = [&["check"], &MIGRATE, &ROLLBACK, &RESUME];
        let mut said = commands.map(|it| target.run(it)).into_iter();
        for output in said.as_slice() {
            output
                .expect_code(5)
                .expect_words(&["old data is intact", "`stash`", words]);
        }
        said.next_back().unwrap()
    };
    let mut bytes = std::fs::read(target.journal()).unwrap();
    std::fs::remove_file(target.journal()).unwrap();
    expect_way("baoctl docs roll-back-by-hand");

    let end = bytes.len() - 2;
    bytes[end - 30..end].fill(0);
    std::fs::write(target.journal(), bytes).unwrap();
    let said = expect_way("head -n");
    let printed = said
        .err
        .lines()
        .find_map(|it| it.strip_prefix("next:"))
        .unwrap();
    let (repair, _) = printed.rsplit_once("&&").unwrap();
    let mut shell = std::process::Command::new("sh");
    assert!(shell.args(["-c", repair]).status().unwrap().success());
    crate::target::assert_compared_on(&target.finish(), 1);
}

#[test]
fn journal_that_vanishes_during_the_run_is_written_again() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let route = ["--voters=1"];
    let mut running = target.start(&[&MIGRATE[..], &route].concat());
    running.until_step("init");
    std::fs::remove_file(target.journal()).unwrap();
    assert_eq!(running.end(), 0);
    let rollback = [&ROLLBACK[..], &["--lose-writes"]].concat();
    target.run(&rollback).expect_code(0);
    assert_serves(&target);
}

/// The volume fills up after the checks, which have found enough space on it.
///
/// Without root, `mount` would repeat an owner that the namespace does not know.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn volume_that_is_full_stops_the_direct_route_before_the_outage() {
    let target = TestTarget::new();
    let output = with_mounts(
        &target,
        r#"
        run() { "$BAOCTL" "$@" --work-dir "$WORK"; }
        run rehearse --source-only --entries=50
        trap 'kill $(sed "s/.*\"pid\": *\([0-9]*\).*/\1/;t;d" "$WORK"/nodes/*/process.json)' EXIT
        data="$WORK/nodes/openbao-0/data"
        cp -a "$data" "$WORK/copy" && mount -t tmpfs -o size=100m tmpfs "$data" && cp -a "$WORK/copy/." "$data"
        run migrate-raft --voters=1 --yes --until record-keys
        mount --options-mode=ignore -o remount,size=10m "$data"
        run resume --yes --confirm-outage local || echo "exit code $?"
        mount --options-mode=ignore -o remount,size=100m "$data"
        run resume --yes --confirm-outage local
        "#,
    );
    output.expect_code(0).expect_words(&[
        "the volume of openbao-0 has",
        "nothing was sealed",
        "exit code 1",
        "0 missing",
    ]);
}

#[test]
fn port_in_use_stops_the_migration_before_the_outage() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let status = target.platform().status().unwrap();
    let address = status[1].address.strip_prefix("http://").unwrap();
    let taken = TcpListener::bind(address).unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let words = [
        "release-switch",
        &port,
        "next: baoctl migrate-raft",
        "baoctl check",
    ];
    target.run(&MIGRATE).expect_code(5).expect_words(&words);
    assert_serves(&target);
    drop(taken);

    let mut until = MIGRATE.to_vec();
    until.extend(["--until", "record-keys"]);
    target.run(&until).expect_code(0);
    let taken = TcpListener::bind(address).unwrap();
    target
        .run(&RESUME)
        .expect_code(1)
        .expect_words(&[&port, "the source serves", "baoctl resume"]);
    assert_serves(&target);
    drop(taken);
    target.run(&RESUME).expect_code(0);
}

#[test]
fn missing_bao_program_is_an_error_that_says_how_to_get_it() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let other = TestTarget::new();
    other
        .run(&["rehearse", "--bao", "/nowhere/bao"])
        .expect_code(2)
        .expect_words(&["/nowhere/bao", "install OpenBao"]);
    assert!(!other.work().exists());

    edit(&target.work().join("local.json"), |value| {
        value["bao"] = json!("/nowhere/bao");
    });
    target
        .run(&MIGRATE)
        .expect_words(&["/nowhere/bao", "install OpenBao"])
        .expect_code(5);
    assert_serves(&target);
}

#[test]
fn resume_refuses_an_edited_runbook_and_shows_the_difference() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let book = target.path("own.yaml");
    let text = include_str!("../../runbooks/migrate-raft.yaml");
    std::fs::write(&book, text).unwrap();
    let mut args = MIGRATE.to_vec();
    let book_arg = book.to_str().unwrap();
    args.extend(["--runbook", book_arg, "--until", "record-keys"]);
    target.run(&args).expect_code(0);
    let edited = text.replace("Seal the source", "Seal it");
    assert_ne!(edited, text);
    std::fs::write(&book, edited).unwrap();
    target.run(&RESUME).expect_code(5).expect_words(&[
        "was edited",
        "- title: \"Seal the source",
        "+ title: \"Seal it",
        "baoctl resume --accept-changed-runbook",
    ]);
    assert_serves(&target);
    let mut accepted = RESUME.to_vec();
    accepted.push("--accept-changed-runbook");
    target.run(&accepted).expect_code(0);
}

#[test]
fn second_process_is_refused_and_names_the_running_one() {
    let target = TestTarget::new();
    let mut first = target.start(&["rehearse", "--entries", "100"]);
    first.until_step("record-keys");
    // It would end before the last of these commands.
    first.signal(libc::SIGSTOP);
    let words = ["baoctl status"];
    target.run(&RESUME).expect_code(6).expect_words(&words);
    target.run(&MIGRATE).expect_code(6).expect_words(&words);
    target.run(&["status"]).expect_code(0).expect_words(&[
        "running",
        "locked by `",
        "until that process ends",
    ]);
    target
        .run(&["rehearse", "--discard"])
        .expect_code(6)
        .expect_words(&words);
    let other = target.path("other.jsonl");
    let mut beside = MIGRATE.to_vec();
    beside.extend(["--journal", other.to_str().unwrap()]);
    target
        .run(&beside)
        .expect_code(6)
        .expect_words(&["with another journal"]);
    first.signal(2);
    first.signal(libc::SIGCONT);
    assert_eq!(first.end(), 130);
    let status = target.run(&["status"]);
    assert!(!status.out.contains("locked by"), "{}", status.out);
    assert_whole(&target.finish());
}

#[test]
fn full_run_stopped_by_a_signal_can_be_resumed() {
    for (step, number, code) in [("apply", 15, 143), ("unseal", 2, 130)] {
        let target = TestTarget::new();
        let mut run = target.start(&["rehearse", "--entries", "100"]);
        run.until_step(step);
        // A hang-up stops nothing.
        run.signal(1);
        run.signal(number);
        run.signal(number);
        assert_eq!(run.end(), code);
        assert_whole(&target.finish());
    }
}

#[test]
fn migration_without_terminal_and_flags_stops_at_the_first_question() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let args = ["migrate-raft", "--platform", "local"];
    target
        .run(&args)
        .expect_code(3)
        .expect_words(&["--yes", "baoctl resume"]);
    assert_serves(&target);
    let mut args = args.to_vec();
    args.push("--yes");
    target
        .run(&args)
        .expect_code(3)
        .expect_words(&["--confirm-outage local"]);
    assert_serves(&target);
}

#[test]
fn keys_are_read_from_a_command_or_a_file_descriptor() {
    let target = TestTarget::with_source(&["--entries", "20", "--shares", "3", "--threshold", "2"]);
    let keys = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    let shares: Vec<&str> = keys
        .shares
        .iter()
        .map(ExposeSecret::expose_secret)
        .collect();
    let json =
        serde_json::json!({"unseal_keys_b64": shares, "root_token": keys.token.expose_secret()});
    let path = target.path("keys.json");
    std::fs::write(&path, json.to_string()).unwrap();

    // The same keys would fail again, so the next command asks for others.
    let bad = json
        .to_string()
        .replace(keys.token.expose_secret(), "s.wrong");
    let wrong = target.path("wrong.json");
    std::fs::write(&wrong, bad).unwrap();
    let given = ["--keys-file", wrong.to_str().unwrap()];
    target
        .run(&[&MIGRATE[..], &given].concat())
        .expect_code(5)
        .expect_words(&["baoctl check --keys-file FILE"]);

    let right = format!("cat {}", path.display());
    target
        .run(&["check", "--keys-command", &right])
        .expect_code(0);
    let canary = r#"echo '{"unseal_keys_b64": ["no-share-canary"], "root_token": "canary"}'"#;
    let output = target.run(&["check", "--keys-command", canary]);
    output.expect_code(5).expect_words(&[
        "keys-shares: fail",
        "share 1 of 1 is neither hex nor base64",
    ]);
    assert!(!format!("{}{}", output.out, output.err).contains("canary"));
    // The keys of the Secret are right, but those of the command count.
    let wrong = r#"echo '{"unseal_keys_b64": [], "root_token": "canary"}'"#;
    let output = target.run(&["check", "--keys-command", wrong]);
    output
        .expect_code(5)
        .expect_words(&["0 unseal shares, but 2"]);
    let twice =
        serde_json::json!({"unseal_keys_b64": [shares[0], shares[0]], "root_token": "canary"});
    let output = target.run(&["check", "--keys-command", &format!("echo '{twice}'")]);
    output
        .expect_code(5)
        .expect_words(&["1 different unseal share, but 2"]);
    // The hook must not keep another key than the tested one.
    let token = keys.token.expose_secret();
    let other = serde_json::json!({"unseal_keys_b64": ["7".repeat(64)], "root_token": token});
    let other = format!("echo '{other}'");
    let mut args = MIGRATE.to_vec();
    args.extend(["--keys-command", &other]);
    for args in [&args[..], &["check", "--keys-command", &other]] {
        target.run(args).expect_code(5).expect_words(&[
            "keys-unseal-secret: fail",
            "has other shares than the given keys",
        ]);
    }
    assert_serves(&target);
    // Given keys are not stored, so the next command asks for them again.
    let again = "--keys-command COMMAND";
    target.run(&args).expect_words(&[again]);
    let begin = [
        &MIGRATE[..],
        &["--keys-command", &right, "--until", "record-keys"],
    ];
    target.run(&begin.concat()).expect_code(0);
    target
        .run(&["status"])
        .expect_words(&[&format!("`baoctl resume {again}")]);
    for (flags, words) in [
        (
            &["--keys-command", "echo canary"][..],
            "found no unseal share",
        ),
        (&["--keys-command", "false"], "another --keys-command"),
        (&["--keys-fd", "0"], "--keys-fd 0"),
        (&["--keys-fd", "99"], "--keys-fd 99"),
        (&["--keys-fd", "0", "--ask-keys"], "cannot be used with"),
    ] {
        let mut args = vec!["check"];
        args.extend(flags);
        target.run(&args).expect_code(2).expect_words(&[words]);
    }
    target
        .run(&["check", "--ask-keys"])
        .expect_code(3)
        .expect_words(&["--keys-file"]);
}

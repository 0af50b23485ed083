//! No run does without a team's approval, and no hook keeps clients waiting or stays in effect.

use std::fs;

use serde_json::json;

use crate::target::{MIGRATE, RESUME, ROLLBACK, SIGKILL, TestTarget, baoctl, soon, wait};

const FIRST: &str = "openbao-0";
const PAUSE: &str = "[pause: {name: board, question: Has the change board agreed?}]";
const DIRECT: &str = "extends: migrate-raft\n";
const SLOW: &str = "[sh, -c, 'touch began; sleep 60']";

/// Writes a file of hooks, and returns the flag that names it.
fn write_hooks(target: &TestTarget, hooks: &str) -> String {
    let file = target.path("ours.yaml");
    fs::write(&file, format!("version: 1\nname: ours\n{hooks}\n")).unwrap();
    format!("--runbook={}", file.display())
}

fn migrate<'a>(flags: &[&'a str]) -> Vec<&'a str> {
    [&MIGRATE[..], &["--voters=1"], flags].concat()
}

#[test]
fn route_that_lacks_the_step_of_a_hook_is_refused() {
    let keys = tempfile::tempdir().unwrap();
    let (key, seal) = (keys.path().join("key"), keys.path().join("seal.hcl"));
    fs::write(&key, [7; 32]).unwrap();
    let options = format!(
        "current_key_id = \"1\"\ncurrent_key = \"file://{}\"",
        key.display()
    );
    fs::write(&seal, format!("seal \"static\" {{\n{options}\n}}\n")).unwrap();
    let target = TestTarget::with_source(&["--entries=50", "--seal", seal.to_str().unwrap()]);
    let program = "[command: {title: tell, run: ['true'], impact: read}]";
    for (step, hook, lacks) in [
        ("restore", PAUSE, "would approve nothing"),
        ("seed", program, "`migrate-raft` has no step `seed`"),
        ("leader", PAUSE, "`migrate-raft` has no step `leader`"),
    ] {
        let hooks = write_hooks(&target, &format!("before: {{{step}: {hook}}}"));
        for command in [migrate(&[&hooks]), vec!["check", &hooks]] {
            target.run(&command).expect_code(2).expect_words(&[lacks]);
        }
        assert!(!target.journal().exists());
    }
    // The earlier name of `init`.
    let hooks = write_hooks(&target, &format!("before: {{migrate: {PAUSE}}}"));
    target.run(&["check", &hooks]).expect_code(0);
    let planned = target.run(&["migrate-raft", "--dry-run", &hooks]);
    planned
        .expect_code(0)
        .expect_words(&["change board agreed"]);
}

#[test]
fn approval_that_is_added_to_an_open_run_without_its_step_refuses_the_resume() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let with_pause = |step: &str| {
        let first = "run: [command: {title: tell, run: ['true'], impact: read}]";
        write_hooks(&target, &format!("{DIRECT}before: {{{first}, {step}}}"))
    };
    let hooks = with_pause("");
    target
        .run(&migrate(&[&hooks, "--until=snapshot"]))
        .expect_code(0);
    with_pause(&format!("seed: {PAUSE}"));
    let refused = target.run(&RESUME);
    refused.expect_code(2).expect_words(&["has no step `seed`"]);
    with_pause("");
    target.run(&RESUME).expect_code(0);
}

#[test]
fn hooks_of_the_outage_are_refused_with_config() {
    let target = TestTarget::with_source(&["--entries=50"]);
    wait(target.platform().kill_all()).unwrap();
    let config = target.log(FIRST).with_file_name("config.hcl");
    let before = fs::read(&config).unwrap();
    for moment in ["before", "after"] {
        let hooks = write_hooks(&target, &format!("{moment}: {{outage: {PAUSE}}}"));
        let config = config.to_str().unwrap();
        baoctl(&["migrate-raft", "--yes", "--config", config, &hooks])
            .expect_code(2)
            .expect_words(&["a run with --config has none", "Move them to `run`"]);
    }
    assert_eq!(fs::read(&config).unwrap(), before);
}

#[test]
fn printed_command_for_another_route_asks_for_the_approval() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let made = target.send(
        "POST",
        FIRST,
        "sys/namespaces/team",
        &target.token(),
        &json!({}),
    );
    assert_eq!(made, 200);
    let hooks = write_hooks(
        &target,
        &format!("extends: operator-migrate\nbefore: {{outage: {PAUSE}}}"),
    );
    let refused = target.run(&migrate(&[&hooks, "--json"]));
    let failed = refused.expect_code(5).events().pop().unwrap();
    let next = failed["next"][0].as_str().unwrap();
    let words = Vec::from_iter(next.split(' ').skip(1).chain(MIGRATE[1..].iter().copied()));
    baoctl(&words)
        .expect_code(3)
        .expect_words(&["change board agreed", "--approve board"]);
    target.assert_data(FIRST);
}

/// Runs a command whose hook hangs, and expects that the source serves while the command waits for an undo.
fn assert_source_serves_first(target: &TestTarget, command: &[&str], code: i32) {
    let running = target.start(command);
    soon("the undo", || target.path("undoing").exists());
    target.assert_data(FIRST);
    fs::write(target.path("go"), "").unwrap();
    assert_eq!(running.end(), code);
}

#[test]
fn source_serves_before_the_undo_of_a_hook_in_the_outage() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let undo = "[sh, -c, 'touch undoing; until test -e go; do sleep 0.1; done']";
    let hook = format!("{{title: tell, run: ['false'], impact: change, undo: {undo}}}");
    let hooks = write_hooks(
        &target,
        &format!("{DIRECT}after: {{apply: [command: {hook}]}}"),
    );
    assert_source_serves_first(&target, &migrate(&[&hooks]), 10);
}

#[test]
fn full_source_that_needs_the_undo_of_a_hook_gets_a_second_try() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let core = "work/nodes/openbao-0/data/core";
    let (run, undo) = (
        format!("mv {core} away; false"),
        format!("rm -rf {core}; mv away {core}"),
    );
    let hook = format!(
        "{{title: hide, run: [sh, -c, '{run}'], impact: change, undo: [sh, -c, '{undo}']}}"
    );
    let hooks = write_hooks(
        &target,
        &format!("{DIRECT}after: {{apply: [command: {hook}]}}"),
    );
    target.run(&migrate(&[&hooks])).expect_code(10);
    target.assert_data(FIRST);
}

#[test]
fn rollback_serves_clients_while_the_hook_of_a_killed_run_hangs() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let run = "[sh, -c, 'touch began; until test -e go; do sleep 0.1; done']";
    let hook = format!("{{title: tell, run: {run}, impact: change, undo: [touch, undone]}}");
    let hooks = write_hooks(
        &target,
        &format!("{DIRECT}after: {{apply: [command: {hook}]}}"),
    );
    let running = target.start(&migrate(&[&hooks]));
    soon("the hook", || target.path("began").exists());
    running.signal(SIGKILL);
    running.end();
    let mut rollback = target.start(&[&ROLLBACK[..], &["--skip"]].concat());
    rollback.until(|it| it["title"] == "undo: tell").unwrap();
    target.assert_data(FIRST);
    fs::write(target.path("go"), "").unwrap();
    assert_eq!(rollback.end(), 0);
    assert!(target.path("undone").exists());
}

#[test]
fn check_of_a_hook_that_hangs_ends_at_max_outage() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let hook = format!("{{title: tell, run: ['true'], impact: change, check: {SLOW}}}");
    let hooks = write_hooks(
        &target,
        &format!("{DIRECT}after: {{apply: [command: {hook}]}}"),
    );
    target
        .run(&migrate(&[&hooks, "--until=record-keys"]))
        .expect_code(0);
    let ended = target.run(&[&RESUME[..], &["--max-outage=20s"]].concat());
    ended.expect_words(&["--max-outage", "Rolling back"]);
    assert!(target.path("began").exists());
    let state = baoctl_core::journal::read(&target.journal()).unwrap();
    assert!(state.outage_seconds().unwrap() < 55.0);
    target.assert_data(FIRST);
}

#[test]
fn rollback_that_does_not_start_undoes_its_hooks_or_names_them() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let text = format!(
        "{DIRECT}before:
  outage:
    - command: {{title: mute, run: [touch, muted], impact: change, check: [test, -e, muted], undo: [rm, muted]}}
    - command: {{title: open a ticket, run: [touch, open], impact: change, check: [test, -e, open]}}
    - command: {{title: no change freeze, run: [sh, gate], impact: read}}
after:
  outage:
    - command: {{title: unmute, run: [rm, muted], impact: change, check: [test, '!', -e, muted]}}"
    );
    let gate = |script: &str| fs::write(target.path("gate"), script).unwrap();
    gate("true");
    target
        .run(&migrate(&[&write_hooks(&target, &text)]))
        .expect_code(0);
    let rollback = [&ROLLBACK[..], &["--keep-writes"]].concat();
    let (is_muted, status) = (|| target.path("muted").exists(), || target.run(&["status"]));

    gate("test -e muted; exit 1");
    target
        .run(&rollback)
        .expect_code(5)
        .expect_words(&["undo: mute"]);
    assert!(!is_muted());
    gate("touch began; sleep 60");
    let running = target.start(&rollback);
    soon("the hook", || target.path("began").exists());
    assert!(is_muted());
    running.signal(2);
    assert_eq!(running.end(), 130);
    assert!(!is_muted() && !status().out.contains("did not start"));

    // What was in effect before the rollback stays, and a program without an undo is named.
    gate("false");
    fs::write(target.path("muted"), "").unwrap();
    fs::remove_file(target.path("open")).unwrap();
    let named = ["A rollback that did not start has run \"open a ticket\":"];
    target.run(&rollback).expect_code(5).expect_words(&named);
    status().expect_words(&named);
    assert!(is_muted());
    target.assert_data(FIRST);
}

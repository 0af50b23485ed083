//! A runbook that only adds hooks, on real servers.

use std::fs;

use baoctl_testkit::hooks::Cutover;
use secrecy::ExposeSecret;
use serde_json::Value;

use crate::target::{
    CommandOutput, MIGRATE, RESUME, ROLLBACK, TestTarget, assert_compared, baoctl, soon,
};

fn run(target: &TestTarget, command: &[&str], flags: &[&str]) -> CommandOutput {
    target.run(&[command, flags, &["--json"]].concat())
}

#[track_caller]
fn expect_failure(output: &CommandOutput, code: i32, outcome: &str) -> Value {
    let failed = output.expect_code(code).events().pop().unwrap();
    assert_eq!(
        (&failed["outcome"], &failed["exit_code"]),
        (&outcome.into(), &code.into()),
        "{failed}"
    );
    failed
}

fn source() -> (TestTarget, Cutover) {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let own = Cutover::create(&target.path("team"));
    (target, own)
}

#[test]
fn example_guards_the_migration_and_its_rollback() {
    let (target, own) = source();
    let early = run(
        &target,
        &MIGRATE,
        &["--runbook", &own.file(), "--until=record-keys"],
    );
    let events = early.expect_code(0).events();
    let reached = events.iter().find(|it| it["event"] == "reached").unwrap();
    assert!(reached["expected"]["seconds"].as_f64().unwrap() > 0.0);
    let status = target.run(&["status", "--json"]).events().remove(0);
    assert_eq!(status["run"]["expected"], reached["expected"]);
    assert_eq!(own.take_calls().0, "");

    own.set_failing("freeze", true);
    let failed = expect_failure(&run(&target, &RESUME, &[]), 5, "unchanged");
    assert!(
        failed["next"][1].as_str().unwrap().contains(" --skip "),
        "{failed}"
    );
    let (names, variables) = own.take_calls();
    assert_eq!(names, "freeze page");
    assert!(variables[1]["FAILURE"].contains("`./freeze.sh` ended with"));
    assert_eq!(variables[1]["CLIENTS_SERVED"], "true");
    target.assert_data("openbao-0");

    // The later job has the file in another place.
    own.set_failing("freeze", false);
    fs::remove_dir_all(target.path("team")).unwrap();
    target
        .run(&RESUME)
        .expect_code(5)
        .expect_words(&["--runbook FILE"]);
    let own = Cutover::create(&target.path("later"));
    own.set_failing("chat", true);
    let paused = run(&target, &RESUME, &["--runbook", &own.file()]);
    let failed = expect_failure(&paused, 3, "changed");
    assert!(
        failed["next"][0]
            .as_str()
            .unwrap()
            .contains("--approve sign-off"),
        "{failed}"
    );
    paused.expect_words(&["is optional, and has failed"]);
    let (names, variables) = own.take_calls();
    assert_eq!(names, "freeze chat");
    let (before, after) = (&variables[0], &variables[1]);
    assert!(!before.contains_key("OUTAGE_SECONDS"));
    assert!(after["OUTAGE_SECONDS"].parse::<f64>().unwrap() > 0.0);
    assert_eq!(after["LEADER"], target.leader());
    assert!(after["ADDRESS"].starts_with("http://127.0.0.1:"));
    assert_eq!(after["BACKUP"], format!("{}/backup.tar", after["RUN_DIR"]));
    assert!(fs::exists(&after["BACKUP"]).unwrap());
    let share = target
        .keys(baoctl_platform::SecretName::Unseal)
        .unwrap()
        .shares
        .remove(0);
    let all = format!("{variables:?}");
    assert!(!all.contains(&target.token()) && !all.contains(share.expose_secret()));

    let wrong = target.run(&[&RESUME[..], &["--approve=signoff"]].concat());
    wrong.expect_code(2).expect_words(&["--approve sign-off"]);
    let approved = run(
        &target,
        &RESUME,
        &["--approve=sign-off", "--approver=the owner"],
    );
    assert_compared(&approved.expect_code(0).summary());
    let report = target.run(&["report"]);
    report.expect_words(&["the owner, through ", "--approve sign-off", "tell the chat"]);
    assert_eq!(own.take_calls().0, "");

    fs::rename(target.path("later"), target.path("away")).unwrap();
    let moved = expect_failure(&run(&target, &ROLLBACK, &["--lose-writes"]), 5, "changed");
    assert!(
        moved["next"][0]
            .as_str()
            .unwrap()
            .ends_with("--runbook FILE"),
        "{moved}"
    );
    fs::rename(target.path("away"), target.path("later")).unwrap();
    own.set_failing("freeze", true);
    let refused = run(&target, &ROLLBACK, &["--lose-writes"]);
    let failed = expect_failure(&refused, 5, "changed");
    assert!(
        failed["next"][1].as_str().unwrap().contains(" --skip "),
        "{failed}"
    );
    target.assert_data(&target.leader());
    run(&target, &ROLLBACK, &["--lose-writes", "--skip"]).expect_code(0);
    let (names, variables) = own.take_calls();
    assert_eq!(names, "freeze freeze chat");
    assert!(variables.iter().all(|it| it["ROLLBACK"] == "true"));
    target.assert_data("openbao-0");
}

#[test]
fn failure_in_the_outage_says_whether_clients_are_down() {
    let (target, own) = source();
    let text = fs::read_to_string(own.file()).unwrap();
    let cold =
        "  apply:\n    - command: {title: cold copy, run: ['false'], impact: read}\n  verify:";
    fs::write(own.file(), text.replace("  verify:", cold)).unwrap();
    let flags = ["--runbook", &own.file(), "--voters=1", "--approve=sign-off"];
    expect_failure(&run(&target, &MIGRATE, &flags), 10, "rolled-back");
    let (names, variables) = own.take_calls();
    assert_eq!(
        (&*names, &*variables[2]["CLIENTS_SERVED"]),
        ("freeze chat page", "true")
    );

    let stopped = run(
        &target,
        &MIGRATE,
        &[&flags[..], &["--no-rollback"]].concat(),
    );
    expect_failure(&stopped, 9, "clients-down");
    let (names, variables) = own.take_calls();
    assert_eq!(
        (&*names, &*variables[1]["CLIENTS_SERVED"]),
        ("freeze page", "false")
    );
    let skipped = run(&target, &RESUME, &["--skip", "--approve=sign-off"]);
    skipped.expect_code(0).expect_words(&["was skipped by"]);
    assert_eq!(own.take_calls().0, "chat");
    target.assert_data("openbao-0");
}

#[test]
fn missing_programs_keep_no_client_waiting() {
    let (target, own) = source();
    let flags = ["--runbook", &own.file(), "--voters=1", "--until=apply"];
    run(&target, &MIGRATE, &flags).expect_code(9);
    fs::remove_file(target.path("team/page.sh")).unwrap();
    run(&target, &RESUME, &["--until=restore"]).expect_code(0);
    target.assert_data("openbao-0");
    let refused = run(&target, &RESUME, &["--approve=sign-off"]);
    expect_failure(&refused, 1, "changed");
    refused.expect_words(&["page.sh` is not an executable file"]);
    run(&target, &RESUME, &["--approve=sign-off", "--skip"]).expect_code(0);
}

#[test]
fn signal_during_a_hook_stops_a_rollback_before_it_starts() {
    let (target, own) = source();
    let flags = ["--runbook", &own.file(), "--voters=1", "--approve=sign-off"];
    run(&target, &MIGRATE, &flags).expect_code(0);
    let hang = "#!/bin/sh\ntouch began; sleep 60\n";
    fs::write(target.path("team/freeze.sh"), hang).unwrap();
    let rollback = target.start(&[&ROLLBACK[..], &["--lose-writes", "--skip"]].concat());
    soon("the hook", || target.path("team/began").exists());
    rollback.signal(2);
    assert_eq!(rollback.end(), 130);
    let status = target.run(&["status", "--json"]).events().remove(0);
    let state = ["finished", "rolling_back", "in_outage"].map(|it| &status["run"][it]);
    assert_eq!(state, [true, false, false]);
}

#[test]
fn same_file_serves_an_upgrade() {
    let target = crate::rolling::cluster("3");
    let own = Cutover::create(&target.path("team"));
    crate::rolling::install(&target, "2.7.2");
    let upgrade = ["upgrade", "--to=2.7.2", "--runbook", &own.file()];
    let words = [
        "`extends: migrate-raft` is for another command",
        "`upgrade` has no step `verify`",
    ];
    crate::rolling::run(&target, &upgrade)
        .expect_code(0)
        .expect_words(&words);
    assert_eq!(own.take_calls().0, "freeze chat");
    target.assert_data(&target.leader());
}

#[test]
fn rehearsal_and_dry_run_only_show_the_programs() {
    let target = TestTarget::new();
    let own = Cutover::create(&target.path("team"));
    let rehearse = [
        "rehearse",
        "--entries=50",
        "--voters=1",
        "--runbook",
        &own.file(),
    ];
    let shown = [
        "would run `./freeze.sh`",
        "would run `./chat.sh`",
        "--run-programs",
    ];
    target.run(&rehearse).expect_code(0).expect_words(&shown);
    let (target, _) = source();
    let dry = target.run(&["migrate-raft", "--dry-run", "--runbook", &own.file()]);
    dry.expect_code(0)
        .expect_words(&["./freeze.sh", "./chat.sh"]);
    assert_eq!(own.take_calls().0, "");
    let whole = baoctl(&["runbook", "show", &own.file()]);
    whole
        .expect_code(0)
        .expect_words(&["write-store", "./page.sh"]);
}

#[test]
fn program_that_is_inserted_during_a_run_does_not_take_the_result_of_another() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let book = target.path("own.yaml");
    let write = |titles: &[&str]| {
        let command = |it| {
            format!(
                "    - command: {{title: {it}, run: [test, {it}, '!=', fails], impact: read}}\n"
            )
        };
        let hooks: String = titles.iter().map(command).collect();
        fs::write(
            &book,
            format!("version: 1\nname: own\nbefore:\n  run:\n{hooks}"),
        )
        .unwrap();
    };
    write(&["first", "fails"]);
    let start = ["--runbook", book.to_str().unwrap(), "--until=backup"];
    run(&target, &MIGRATE, &start).expect_code(5);
    let resume = ["resume", "--accept-changed-runbook", "--until=backup"];
    write(&["new", "first", "fails"]);
    let refused = target.run(&resume);
    refused
        .expect_code(5)
        .expect_words(&["now \"new\" in place of \"first\"", "next: undo the edit"]);
    write(&["first", "new"]);
    target.run(&resume).expect_code(0);
}

/// The process keeps each line that it shows.
#[test]
fn long_output_is_not_shown_to_its_end() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let book = write_plain(&target, "run: [seq, '2000000'], impact: read");
    let events = run(&target, &["runbook", "run", &book], &[])
        .expect_code(0)
        .events();
    let lines = Vec::from_iter(events.iter().filter(|it| it["event"] == "output"));
    assert_eq!(lines.len(), 5001);
    assert!(
        lines[5000]["line"]
            .to_string()
            .contains("does not show the rest")
    );
}

/// Writes a runbook with only one program, and returns its path.
fn write_plain(target: &TestTarget, parameters: &str) -> String {
    let text = format!(
        "version: 1\nname: own\ntitle: A record\nreplicas: 1\nsteps:\n  - id: record\n    title: Open it\n    \
         rollback: withdraws it\n    actions:\n      - command: {{title: open it, {parameters}}}\n"
    );
    let book = target.path("own.yaml");
    fs::write(&book, text).unwrap();
    book.display().to_string()
}

/// Kills a run while its program sleeps. That then prints more than a pipe holds, and opens a record.
fn kill_during_program(parameters: &str) -> TestTarget {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let run = "[sh, -ec, 'touch began; sleep 2; seq 100000; echo open >>records']";
    let book = write_plain(&target, &format!("run: {run}, {parameters}"));
    let running = target.start(&["runbook", "run", &book, "--yes"]);
    soon("the program", || target.path("began").exists());
    running.signal(9);
    assert_eq!(running.end(), -9);
    target
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn program_that_outlives_a_kill_runs_once() {
    for parameters in [
        "impact: read",
        "impact: change",
        "impact: change, check: [test, -e, records]",
    ] {
        let target = kill_during_program(parameters);
        target
            .run(&["resume", "--yes"])
            .expect_code(0)
            .expect_words(&["still runs"]);
        assert_eq!(
            fs::read_to_string(target.path("records")).unwrap(),
            "open\n"
        );
        let log = fs::read_to_string(target.work().join("run/commands/record-0.log"));
        assert!(log.unwrap().contains("\n100000\n"));
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn rollback_awaits_a_program_before_its_undo() {
    let target = kill_during_program("impact: change, undo: [rm, records]");
    target.run(&["rollback", "--yes"]).expect_code(0);
    assert!(!target.path("records").exists());
}

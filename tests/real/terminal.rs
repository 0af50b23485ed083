//! Questions of `baoctl` at a terminal, on real servers.

use std::time::Duration;

use crate::pty::{CTRL_C, Session, open_terminal};
use crate::target::{MIGRATE, TestTarget, WORD, signal, soon, wait};
use baoctl_bao::{Health, Node};
use portable_pty::CommandBuilder;

fn build_command(target: &TestTarget, args: &[&str]) -> CommandBuilder {
    let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_baoctl"));
    command.args(args);
    command.args(["--work-dir", target.work().to_str().unwrap()]);
    command.cwd(env!("CARGO_MANIFEST_DIR"));
    command
}

fn start_session(target: &TestTarget, args: &[&str]) -> Session {
    Session::spawn(build_command(target, args))
}

/// Waits until the run has ended, and expects all data on three voters.
fn assert_finished(target: &TestTarget) {
    let has_ended = || {
        let state = baoctl_core::journal::read(&target.journal());
        state.is_ok_and(|state| state.ended_at().is_some())
    };
    soon("end of the run", has_ended);
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&["of migrate-raft: finished"]);
    target.assert_data("openbao-1");
}

#[test]
fn bare_command_has_the_nine_steps_and_consistent_reads() {
    let target = TestTarget::with_source(&["--entries", "20"]);
    let args = ["migrate-raft", "--platform=local", "--until=snapshot"];
    for flags in [
        &[][..],
        &["--standby-reads"],
        &["--yes", "--consistent-reads"],
    ] {
        let mut session = start_session(&target, &[&args, flags].concat());
        session.expect(0, "1/9 snapshot");
        session.expect(0, "stopped after step `snapshot`");
        assert_eq!(session.end(), 0);
        let state = baoctl_core::journal::read(&target.journal()).unwrap();
        let inputs = &state.header().unwrap().inputs;
        assert_eq!(
            inputs.contains_key("consistent-reads"),
            !flags.contains(&"--standby-reads")
        );
        target.run(&["status"]).expect_words(&["of migrate-raft:"]);
    }
}

/// The operator's shell shows again what is typed.
#[test]
fn signal_at_a_question_restores_the_terminal_settings() {
    let target = TestTarget::with_source(&["--entries", "20"]);
    for (args, question, number) in [
        (&["--ask-keys", "--yes"][..], "unseal share 1 of 1", 2),
        (&["--ask-keys", "--yes"], "unseal share 1 of 1", 15),
        (&["--until=record-keys"], "[y/N]", 15),
    ] {
        let args = [&["migrate-raft", "--platform", "local"], args].concat();
        let before = open_terminal().master.get_termios().unwrap();
        let mut session = start_session(&target, &args);
        let settings = |session: &Session| session.master.get_termios().unwrap();
        session.expect(0, question);
        while settings(&session) == before {
            std::thread::sleep(Duration::from_millis(10));
        }
        if number == 2 {
            session.press(CTRL_C);
        } else {
            let pid = session.child.process_id().unwrap();
            signal(i32::try_from(pid).unwrap(), number);
        }
        assert_eq!(session.end(), 128 + u32::try_from(number).unwrap());
        assert_eq!(settings(&session), before, "{question} and signal {number}");
    }
}

#[test]
fn declined_outage_leaves_the_source_serving() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let migrate = ["migrate-raft", "--platform=local", "--standby-reads"];
    let mut session = start_session(&target, &migrate);
    let at = session.expect(0, "Plan");
    // The backup and the trial leave the server as it is, so the consent is the only question.
    let at = session.expect(at, "✓ 2/9 record-keys");
    // The outage needs the typed name, and a wrong one does not confirm it.
    let at = session.expect(at, "clients are not served for about");
    let at = session.expect(at, "warning of release-reads");
    let at = session.expect(at, "of the checks: see above");
    let at = session.expect(at, "Type local to confirm");
    session.answer("openbao");
    let at = session.expect(at, "that is not local");
    let at = session.expect(at, "Type local to confirm");
    session.answer("");
    let at = session.expect(at, "the source serves as before");
    session.expect(at, "baoctl resume");
    assert_eq!(session.end(), 3);
    assert_eq!(
        wait(target.node("openbao-0").health()).unwrap(),
        Health::Active
    );
}

#[test]
fn ctrl_c_stops_after_the_running_action_and_shows_resume() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let args = ["migrate-raft", "--platform", "local", "--yes"];
    let mut session = start_session(&target, &args);
    session.expect(0, "open a copy on a scratch node");
    session.press("\u{3}");
    session.expect(0, "the run continues while you choose");
    session.press("s");
    session.expect(0, "next:    baoctl resume");
    assert_eq!(session.end(), 130);
    assert_eq!(
        wait(target.node("openbao-0").health()).unwrap(),
        Health::Active
    );
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&["stopped; next: `baoctl resume --work-dir"]);
}

#[test]
fn pause_is_asked_at_the_terminal_only_until_it_is_answered() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let book = target.example();
    let (book, until) = (book.to_str().unwrap(), ["--until", "record-keys"]);
    let args = [
        "migrate-raft",
        "--platform",
        "local",
        "--yes",
        "--runbook",
        book,
    ];
    let mut session = start_session(&target, &[&args[..], &until].concat());
    // The output of the program is shown as it comes.
    let at = session.expect(0, "opened change-");
    let at = session.expect(at, "Has the change board agreed to the outage?");
    let at = session.expect(at, "[y/N]");
    session.answer("n");
    session.expect(at, "you declined the step `record-keys`");
    assert_eq!(session.end(), 3);
    let resume = ["resume", "--yes", "--until", "record-keys"];
    let mut session = start_session(&target, &resume);
    session.expect(0, "[y/N]");
    // Twice is as good as a choice.
    session.press("\u{3}");
    session.expect(0, "the run continues while you choose");
    session.press("\u{3}");
    session.expect(0, "stopped by Ctrl-C between two actions");
    assert_eq!(session.end(), 130);
    for answered in [false, true] {
        let mut session = start_session(&target, &resume);
        if !answered {
            session.expect(0, "[y/N]");
            session.answer("y");
        }
        session.expect(0, "stopped after step `record-keys` (--until)");
        assert!(!answered || !session.output().contains("[y/N]"));
        assert_eq!(session.end(), 0);
    }
}

/// A closed ssh session hangs up.
#[test]
fn run_continues_when_its_terminal_is_closed_during_outage() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let session = start_session(&target, &MIGRATE);
    session.expect(0, "clients are not served");
    drop(session);
    assert_finished(&target);
}

/// Ctrl-S, or a laptop that sleeps.
#[test]
fn run_continues_when_its_terminal_is_not_read() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let args = [&MIGRATE[..], &["--verbose"]].concat();
    let pair = open_terminal();
    let reader = pair.master.try_clone_reader().unwrap();
    let mut session = Session::unread(build_command(&target, &args), pair);
    assert_finished(&target);
    // When it is read again, it shows everything.
    session.read(reader);
    session.expect(0, "0 missing, 0 unexplained");
    assert_eq!(session.end(), 0);
}

#[test]
fn second_terminal_answers_questions_and_rolls_back() {
    let target = TestTarget::with_source(&["--entries", "50"]);
    let start = ["migrate-raft", "--platform", "local", "--yes"];
    let mut first = start_session(&target, &start);
    first.expect(0, "Type local to confirm");
    target
        .run(&["status"])
        .expect_code(0)
        .expect_words(&["it waits for an answer: step"]);
    let mut second = start_session(&target, &["attach"]);
    second.expect(0, "Type local to confirm");
    second.press("\u{3}");
    second.expect(0, "pause before the next step");
    second.press("p");
    let at = second.expect(0, "pausing before the next step");
    second.expect(at, "Type local to confirm");
    second.answer(WORD);
    first.expect(0, "answered: yes");
    // The outage has started, and the run waits before the next step.
    let at = first.expect(0, "paused before step");
    first.expect(at, "After 5 min without an answer, the run rolls back");
    first.expect(at, "[y/N]");
    first.press("\u{3}");
    first.expect(at, "roll back this run");
    first.press("r");
    let at = first.expect(at, "undo");
    first.expect(at, "Type local to confirm");
    first.answer(WORD);
    second.expect(0, "the source serves from its old storage");
    assert_eq!((first.end(), second.end()), (0, 0));
    target.assert_data("openbao-0");
    target.run(&["attach"]).expect_code(2).expect_words(&[
        "no run is active. The last one has finished; all changes are rolled back",
        "baoctl status",
    ]);
}

#[test]
fn rollback_at_a_terminal_offers_to_keep_the_writes() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let route = ["--voters=1"];
    target.run(&[&MIGRATE[..], &route].concat()).expect_code(0);
    let mut session = start_session(&target, &["rollback"]);
    let at = session.expect(0, "every write is kept");
    session.expect(at, WORD);
    session.answer(WORD);
    session.expect(at, "with every write");
    assert_eq!(session.end(), 0);
}

//! Custom steps: programs that the engine runs, and pauses for the operator.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::scripted::{Consent, Fault, Faults, Lab, ProcessEnd, in_virtual_time, run_schedules};
use baoctl_actions::runbook::EMBEDDED;
use baoctl_core::event::Confirmation;
use baoctl_core::journal::{Journal, Record};
use baoctl_engine::{Error, RollbackOptions, RunOutcome};

/// The program of the tests. Its first argument selects an effect, which adds a line to a file.
const PROGRAM: &str = r#"#!/bin/sh
case "$1" in
act) echo "$BAOCTL_STEP of $BAOCTL_RELEASE in $BAOCTL_NAMESPACE" >>acted; echo "the password is hunter2" ;;
acted) test -f acted ;;
undo) echo undone >>undone ;;
fail) echo tried >>acted; echo "no way" >&2; exit 3 ;;
hang) echo $$ >acted; sleep 60 & wait ;;
ignore) trap '' TERM; echo $$ >acted; sleep 60 & wait; wait ;;
input) cat; env >acted ;;
background) sleep 60 & echo "$!" >acted ;;
flood) head -c 3000000 /dev/zero | tr '\0' 'x'; echo done >>acted ;;
esac
"#;

/// The time that [`PROGRAM`] sleeps, if nothing ends it.
const SLEEP: Duration = Duration::from_mins(1);

/// A directory with a custom runbook and the program of its step.
struct CustomRunbook {
    directory: tempfile::TempDir,
}

impl CustomRunbook {
    /// Adds a step `own` with these actions right before the outage.
    fn new(actions: &str) -> Self {
        Self::before("apply", actions)
    }

    fn before(next: &str, actions: &str) -> Self {
        let step = format!(
            "  - id: own\n    title: A step of one's own\n    rollback: as its program says\n    actions:\n{actions}"
        );
        Self::of(&EMBEDDED[1].1.replace(
            &format!("  - id: {next}\n"),
            &format!("{step}\n  - id: {next}\n"),
        ))
    }

    fn of(text: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("own.yaml"), text).unwrap();
        let program = directory.path().join("program");
        std::fs::write(&program, PROGRAM).unwrap();
        let runs = std::fs::Permissions::from_mode(0o700);
        std::fs::set_permissions(program, runs).unwrap();
        Self { directory }
    }

    fn command(more: &str) -> Self {
        Self::new(&format!("      - command: {{title: act, {more}}}\n"))
    }

    fn lab(&self) -> Lab {
        Lab::new(self.path("own.yaml").to_str().unwrap(), (1, 1))
    }

    /// Creates a run that ends after the custom step.
    fn short(&self) -> Lab {
        self.lab().ranged(None, Some("own"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = std::fs::read_to_string(self.path(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }
}

fn run_process(lab: &Lab) -> ProcessEnd {
    in_virtual_time(lab.process(&Arc::new(Faults::none())))
}

/// Runs the runbook to its end and checks the result.
fn finish(lab: &Lab) {
    in_virtual_time(async {
        let ended = lab.process(&Arc::new(Faults::none())).await;
        assert!(ended.is_finished(), "{}", ended.message());
        lab.check();
    });
}

fn kept(lab: &Lab) -> String {
    let file = lab.journal_path().with_file_name("commands/own-0.log");
    let mode = |path: &std::path::Path| path.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&file), 0o600);
    assert_eq!(mode(file.parent().unwrap()), 0o700);
    std::fs::read_to_string(file).unwrap()
}

fn journal(lab: &Lab) -> String {
    std::fs::read_to_string(lab.journal_path()).unwrap()
}

const CHECKED: &str =
    "run: [./program, act], impact: change, check: [./program, acted], undo: [./program, undo]";
const BARE: &str = "run: [./program, act], impact: change";

#[test]
fn command_runs_once_and_its_output_stays_out_of_journal() {
    let own = CustomRunbook::command(BARE);
    let lab = own.lab();
    finish(&lab);
    assert_eq!(own.lines("acted"), ["own of openbao in vault"]);
    let kept = kept(&lab);
    assert!(
        kept.contains(": ./program act\nthe password is hunter2\n"),
        "{kept}"
    );
    assert!(!journal(&lab).contains("hunter2"));
    assert!(journal(&lab).contains("exit code 0, 24 bytes printed, kept in "));
    let events = lab.events();
    assert!(
        events.contains(&"finished: command: Done".to_owned()),
        "{events:?}"
    );
}

#[test]
fn command_with_check_runs_once_despite_crash_at_any_point() {
    let faults = Arc::new(Faults::none());
    let own = CustomRunbook::command(CHECKED);
    in_virtual_time(async {
        assert!(own.lab().process(&faults).await.is_finished());
    });
    let points = faults.points();
    let at = |what: &str| points.iter().position(|it| it.ends_with(what)).unwrap();
    let around = at("step started: own") - 2..at("started: seal-source");
    assert!(around.len() > 8);
    run_schedules(around, &points, |point| {
        let own = CustomRunbook::command(CHECKED);
        let lab = own.lab();
        in_virtual_time(async {
            let crash = Arc::new(Faults::at(point, Fault::Crash));
            if !matches!(lab.process(&crash).await, ProcessEnd::Killed) {
                return Err("it did not die".to_owned());
            }
            let ended = lab.process(&Arc::new(Faults::none())).await;
            if !ended.is_finished() {
                return Err(ended.message());
            }
            lab.check();
            Ok(())
        })?;
        assert_eq!(own.lines("acted").len(), 1);
        Ok(())
    });
}

/// The record of its end is lost with the machine: then its effect is unknown. A no changes nothing.
#[test]
fn interrupted_command_without_check_runs_again_only_without_its_record_and_after_a_question() {
    for (has_record, agreed) in [(true, false), (false, false), (false, true)] {
        let own = CustomRunbook::command(BARE);
        let mut lab = own.short();
        lab.consent = Consent::NotToRedo;
        let faults = Arc::new(Faults::none());
        in_virtual_time(own.short().process(&faults));
        std::fs::remove_file(own.path("acted")).unwrap();
        let points = faults.points();
        let point = points
            .iter()
            .position(|it| it.contains("finished: command"));
        in_virtual_time(async {
            let crash = Arc::new(Faults::at(point.unwrap(), Fault::Crash));
            assert!(matches!(lab.process(&crash).await, ProcessEnd::Killed));
        });
        if has_record {
            assert_eq!(run_process(&lab).message(), "Reached(\"own\")");
            assert_eq!(own.lines("acted").len(), 1);
            continue;
        }
        std::fs::remove_file(lab.journal_path().with_file_name("commands/own-0.process")).unwrap();
        if agreed {
            lab.consent = Consent::Always;
        }
        let ended = run_process(&lab);
        let question = lab.questions().pop().unwrap();
        assert_eq!(
            question.text,
            "step own: repeat `command` after an earlier try?"
        );
        assert_eq!(
            question.confirmation,
            Confirmation::TypeName("vault".to_owned())
        );
        assert!(question.consequences[0].contains("commands/own-0.log"));
        if agreed {
            assert_eq!(ended.message(), "Reached(\"own\")");
            assert_eq!(own.lines("acted").len(), 2);
        } else {
            assert!(matches!(
                ended,
                ProcessEnd::Returned(Err(Error::Declined { .. }))
            ));
            assert_eq!(own.lines("acted").len(), 1);
        }
    }
}

#[test]
fn interrupted_read_only_command_runs_again_without_question() {
    let own = CustomRunbook::command("run: [./program, fail], impact: read");
    let lab = own.short();
    for times in 1..=2 {
        let output = run_process(&lab).message();
        assert!(
            output.contains("own: command: `./program fail` ended with exit status: 3"),
            "{output}"
        );
        assert!(output.contains("its output (7 bytes) is in"), "{output}");
        assert!(!output.contains("no way"), "{output}");
        assert_eq!(own.lines("acted").len(), times);
    }
    assert!(kept(&lab).contains("no way"));
    assert!(!journal(&lab).contains("no way"));
    assert!(lab.questions().iter().all(|it| it.step != "own"));
}

#[test]
fn command_fails_when_its_check_fails_afterwards() {
    let own = CustomRunbook::command("run: ['true'], impact: change, check: [./program, acted]");
    let output = run_process(&own.short()).message();
    assert!(
        output.contains("succeeded, but its effect is missing"),
        "{output}"
    );
}

#[test]
fn rollback_runs_undo_of_command() {
    let own = CustomRunbook::command(CHECKED);
    let mut lab = own.lab().ranged(None, Some("apply"));
    run_process(&lab);
    lab.rollback = Some(RollbackOptions::default());
    let ended = run_process(&lab);
    assert!(
        matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack))),
        "{}",
        ended.message()
    );
    lab.check_rolled_back();
    assert_eq!(own.lines("undone"), ["undone"]);
    assert_eq!(own.lines("acted").len(), 1);
}

#[test]
fn missing_command_is_refused_before_first_action() {
    for actions in [
        "      - command: {title: act, run: [./no-such-program], impact: change}\n",
        "      - command: {title: act, run: [./program, act], impact: change, undo: [no-such-program]}\n",
    ] {
        let own = CustomRunbook::new(actions);
        let lab = own.lab();
        for output in [
            run_process(&lab).message(),
            in_virtual_time(lab.dry_run(&Arc::new(Faults::none())))
                .unwrap_err()
                .to_string(),
        ] {
            assert!(output.starts_with("own: command: "), "{output}");
            assert!(
                output.contains("no-such-program") && output.contains("install it"),
                "{output}"
            );
        }
        assert!(lab.state().actions().is_empty());
        assert!(lab.events().is_empty());
    }
}

#[test]
fn dry_run_runs_no_command() {
    let command = "      - command: {title: read, run: [./program, act], impact: read}\n";
    let text = EMBEDDED[1].1.replacen(
        "      - preflight: {}\n",
        &format!("{command}      - preflight: {{}}\n"),
        1,
    );
    let own = CustomRunbook::of(&text);
    let lab = own.lab();
    in_virtual_time(lab.dry_run(&Arc::new(Faults::none()))).unwrap();
    let events = lab.events();
    assert!(
        events.contains(&"finished: command: WouldRun".to_owned()),
        "{events:?}"
    );
    assert!(
        events.contains(&"finished: preflight: AlreadyDone".to_owned()),
        "{events:?}"
    );
    assert!(own.lines("acted").is_empty());

    let own = CustomRunbook::command(CHECKED);
    let lab = own.lab();
    in_virtual_time(lab.dry_run(&Arc::new(Faults::none()))).unwrap();
    assert!(!lab.journal_path().with_file_name("commands").exists());
}

/// A dry run refuses the same ranges as a run.
#[test]
fn invalid_step_range_is_refused() {
    let own = CustomRunbook::command(BARE);
    for (until, words) in [
        (Some("snapshot"), "there is nothing to run"),
        (None, "before it is not done"),
    ] {
        let lab = own.lab().ranged(Some("own"), until);
        let refused = in_virtual_time(lab.dry_run(&Arc::new(Faults::none())));
        let why = refused.unwrap_err().to_string();
        assert!(why.contains(words), "{why}");
        assert!(lab.events().is_empty());
    }
}

fn runs(pid: &str) -> bool {
    crate::processes::lives(pid.trim().parse().unwrap())
}

#[test]
fn command_timeout_kills_all_its_processes() {
    for program in ["hang", "ignore"] {
        let own = CustomRunbook::command(&format!(
            "run: [./program, {program}], impact: change, timeout: 5"
        ));
        let started = Instant::now();
        let output = run_process(&own.short()).message();
        assert!(
            output.contains("exceeded its timeout of 5s, so baoctl killed it"),
            "{output}"
        );
        assert!(started.elapsed() < SLEEP);
        assert!(!runs(&own.lines("acted")[0]));
    }
}

#[test]
fn second_signal_kills_running_command() {
    let own = CustomRunbook::command("run: [./program, hang], impact: change, timeout: 30");
    let lab = own.short();
    let faults = Arc::new(Faults::none());
    let (interrupt, acted) = (faults.interrupt.clone(), own.path("acted"));
    let signals = std::thread::spawn(move || {
        while !std::fs::read_to_string(&acted).is_ok_and(|it| it.ends_with('\n')) {
            std::thread::sleep(Duration::from_millis(10));
        }
        let pid = std::fs::read_to_string(&acted).unwrap();
        interrupt.raise(2);
        std::thread::sleep(Duration::from_millis(200));
        assert!(runs(&pid), "one signal killed it");
        interrupt.raise(2);
        pid
    });
    let ended = in_virtual_time(lab.process(&faults));
    let midway = matches!(
        ended,
        ProcessEnd::Returned(Err(Error::Interrupted { midway: true, .. }))
    );
    assert!(midway, "{}", ended.message());
    assert!(!runs(&signals.join().unwrap()));
}

#[test]
fn command_has_no_terminal_and_gets_run_variables() {
    let own = CustomRunbook::command("run: [./program, input], impact: change");
    assert_eq!(run_process(&own.short()).message(), "Reached(\"own\")");
    let variables = own.lines("acted");
    let names: Vec<&str> = variables
        .iter()
        .filter_map(|it| it.split_once('='))
        .map(|(name, _)| name)
        .filter(|name| name.starts_with("BAOCTL_") && *name != "BAOCTL_BAO")
        .collect();
    for name in ["CONTEXT", "NAMESPACE", "PLATFORM", "RELEASE", "RUN", "STEP"] {
        assert!(names.contains(&format!("BAOCTL_{name}").as_str()), "{name}");
    }
    assert!(variables.iter().all(|it| !it.contains("b2xkeHh4eHh4eHg=")));
}

/// The run neither waits for a background process nor kills it.
#[test]
fn background_process_of_command_does_not_block_run() {
    let own = CustomRunbook::command("run: [./program, background], impact: change");
    let started = Instant::now();
    assert_eq!(run_process(&own.short()).message(), "Reached(\"own\")");
    assert!(started.elapsed() < SLEEP);
    let pid = own.lines("acted").pop().unwrap();
    assert!(runs(&pid));
    let killed = std::process::Command::new("kill").arg(pid).status();
    assert!(killed.unwrap().success());
}

#[test]
fn command_output_is_truncated_at_its_limit() {
    let own = CustomRunbook::command("run: [./program, flood], impact: change");
    let lab = own.short();
    assert_eq!(run_process(&lab).message(), "Reached(\"own\")");
    let length = kept(&lab).len();
    assert!(
        (1 << 20) - 5_000 < length && length < (1 << 20) + 1_000,
        "{length}"
    );
    assert!(journal(&lab).contains("3000000 bytes printed, kept in part in"));
}

fn confirmed(lab: &Lab, say: &str) -> usize {
    let records = lab.records().into_iter();
    records
        .filter(|it| matches!(it, Record::Confirmed { question, .. } if question == say))
        .count()
}

#[test]
fn pause_is_asked_again_after_crash_only_when_unanswered() {
    const ASK: &str = "Has the board agreed?";
    let pause = format!("      - pause: {{question: '{ASK}'}}\n");
    let own = CustomRunbook::new(&pause);
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        assert!(own.lab().process(&faults).await.is_finished());
    });
    let points = faults.points();
    let at = |what: &str| points.iter().position(|it| it.ends_with(what)).unwrap();
    let around = at("step started: own") - 1..at("started: suspend-automation");
    run_schedules(around, &points, |point| {
        let lab = own.lab();
        in_virtual_time(async {
            lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            lab.process(&Arc::new(Faults::none())).await;
            lab.check();
        });
        assert_eq!(confirmed(&lab, ASK), 1);
        let questions = lab.questions();
        let pauses: Vec<_> = questions.iter().filter(|it| it.text == ASK).collect();
        assert_eq!(pauses.len(), 1);
        assert_eq!(pauses[0].confirmation, Confirmation::InPerson);
        Ok(())
    });
}

/// The run was killed right after it recorded the answer.
#[test]
fn recorded_answer_is_not_asked_again() {
    let own = CustomRunbook::new("      - pause: {question: 'Agreed?'}\n");
    let lab = own.short();
    run_process(&lab);
    let mut records = lab.records();
    let answered =
        |it: &Record| matches!(it, Record::Confirmed { question, .. } if question == "Agreed?");
    records.truncate(records.iter().position(answered).unwrap() + 1);
    let mut records = records.into_iter();
    let Some(Record::Started(header)) = records.next() else {
        panic!("a journal begins with a start");
    };
    std::fs::remove_file(lab.journal_path()).unwrap();
    let mut journal = Journal::create(&lab.journal_path(), header).unwrap();
    records.for_each(|it| journal.append(it).map(drop).unwrap());
    drop(journal);
    assert_eq!(run_process(&lab).message(), "Reached(\"own\")");
    assert_eq!(
        lab.questions()
            .iter()
            .filter(|it| it.text == "Agreed?")
            .count(),
        1
    );
}

#[test]
fn declined_pause_ends_run_and_is_asked_on_resume() {
    let own = CustomRunbook::new("      - pause: {question: 'Agreed?', skippable: true}\n");
    let mut lab = own.lab();
    lab.consent = Consent::NotTo("own");
    for _ in 0..2 {
        let ended = run_process(&lab);
        assert!(
            matches!(ended, ProcessEnd::Returned(Err(Error::Declined { .. }))),
            "{}",
            ended.message()
        );
        assert_eq!(confirmed(&lab, "Agreed?"), 0);
    }
    assert_eq!(
        lab.questions().last().unwrap().confirmation,
        Confirmation::YesNo
    );
    assert!(lab.state().outage_started_at().is_none());
    lab.consent = Consent::Always;
    finish(&lab);
}

/// A rewind drops the answers together with the results.
#[test]
fn commands_of_rewound_step_run_again() {
    let text = EMBEDDED[1].1.replacen(
        "      - init: {}\n",
        "      - init: {}\n      - command: {title: act, run: [./program, act], impact: change}\n      - pause: {question: 'Agreed?'}\n",
        1,
    );
    let own = CustomRunbook::of(&text);
    let lab = own.lab();
    lab.world().mishap = Some(crate::scripted::Mishap::LeaderDies);
    finish(&lab);
    assert!(lab.events().contains(&"rewound to init".to_owned()));
    assert_eq!(own.lines("acted").len(), 2);
    assert_eq!(confirmed(&lab, "Agreed?"), 2);
    assert!(lab.questions().iter().any(|it| it.text == "Agreed?"
        && it.consequences[0].starts_with("clients are not served until you answer")));
}

/// A closed ssh session must not leave clients without a server.
#[test]
fn failure_during_outage_waits_for_operator_and_then_rolls_back() {
    let fails_once = "test -f tried || { touch tried; exit 1; }";
    for (program, consent) in [
        (fails_once, Consent::AtTerminal),
        ("exit 1", Consent::UntilOutage),
    ] {
        let action = format!(
            "      - command: {{title: act, run: [sh, -c, '{program}'], impact: change}}\n"
        );
        let own = CustomRunbook::before("init", &action);
        let mut lab = own.lab();
        lab.consent = consent;
        in_virtual_time(async {
            let ended = lab.process(&Arc::new(Faults::none())).await;
            let message = ended.message();
            let asks = |it: &baoctl_core::event::Question| it.text.ends_with("Try again?");
            assert!(lab.questions().iter().any(asks), "{message}");
            if program == fails_once {
                assert!(ended.is_finished(), "{message}");
                lab.check();
            } else {
                assert!(message.contains("exit status: 1"), "{message}");
                lab.check_rolled_back();
            }
        });
    }
}

#[test]
fn runbook_without_a_migration_survives_a_crash_at_each_point() {
    let book = CustomRunbook::of(
        "{version: 1, name: own, title: t, replicas: 1, steps: [
          {id: own, title: t, rollback: r, actions: [preflight, back-up, {command: {title: t, run: [sh, -c, 'true'], check: [sh, -c, 'true'], impact: outage}}]}]}",
    );
    let faults = Arc::new(Faults::none());
    assert!(in_virtual_time(book.lab().process(&faults)).is_finished());
    let points = faults.points();
    run_schedules(0..points.len(), &points, |point| {
        let lab = book.lab();
        in_virtual_time(lab.process(&Arc::new(Faults::at(point, Fault::Crash))));
        let ended = run_process(&lab);
        assert!(ended.is_finished(), "{}", ended.message());
        assert!(lab.journal_path().with_file_name("backup.tar").is_file());
        assert_eq!(lab.state().outage_started_at(), None);
        Ok(())
    });
}

//! A run and its terminals, through real sockets.
#![allow(clippy::unwrap_used, clippy::panic)]

use std::io::{BufRead, BufReader, Lines, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

use baoctl::attach::{FlagAnswers, Host, connect};
use baoctl_core::event::{
    Answer, ApprovedBy, Confirmation, Event, Level, Observer, Question, TimedEvent,
};
use baoctl_core::model::{Impact, Unit};

/// A terminal of another process.
struct Terminal(Lines<BufReader<UnixStream>>, UnixStream);

impl Terminal {
    fn new(stream: UnixStream) -> Self {
        let reader = BufReader::new(stream.try_clone().unwrap());
        Self(reader.lines(), stream)
    }

    /// Returns the next event; `None` at the end of the run.
    fn next(&mut self) -> Option<Event> {
        let line = self.0.next()?.unwrap();
        let event: TimedEvent = serde_json::from_str(&line).unwrap();
        Some(event.event)
    }

    fn send(&mut self, request: &str) {
        writeln!(self.1, "{request}").unwrap();
    }
}

/// A run that was started at a terminal.
fn host() -> (Host, Terminal) {
    let (here, there) = UnixStream::pair().unwrap();
    (Host::at_terminal(there).unwrap(), Terminal::new(here))
}

fn note(message: impl Into<String>) -> Event {
    Event::Note {
        level: Level::Info,
        message: message.into(),
    }
}

fn message(event: Option<Event>) -> String {
    match event {
        Some(Event::Note { message, .. }) => message,
        other => panic!("no note: {other:?}"),
    }
}

fn question(confirmation: Confirmation) -> Question {
    Question {
        step: "apply".to_owned(),
        impact: Impact::Outage,
        text: "Seal the server?".to_owned(),
        consequences: vec!["clients get no answer".to_owned()],
        confirmation,
    }
}

#[test]
fn terminal_that_is_not_read_does_not_stop_run() {
    let (host, terminal) = host();
    let started = Instant::now();
    for number in 0..20_000 {
        host.observe(&note(format!("{number:0100}")));
    }
    // The socket holds far less than these 4 MB.
    assert!(started.elapsed() < Duration::from_secs(20));
    drop(terminal);
    host.finish(Some(0));
}

#[test]
fn later_terminal_sees_whole_run_even_in_directory_with_long_path() {
    let (host, first) = host();
    host.observe(&note("one"));
    let parent = tempfile::tempdir().unwrap();
    let run_dir = parent.path().join("long".repeat(40));
    std::fs::create_dir(&run_dir).unwrap();
    host.open(&run_dir).unwrap();
    host.observe(&note("two"));
    for mut terminal in [Terminal::new(connect(&run_dir).unwrap()), first] {
        assert_eq!(message(terminal.next()), "one");
        assert_eq!(message(terminal.next()), "two");
    }
    host.finish(Some(0));
    assert!(connect(&run_dir).is_err());
}

#[tokio::test]
async fn any_terminal_answers_question_and_others_see_it() {
    let (host, mut first) = host();
    let run_dir = tempfile::tempdir().unwrap();
    host.open(run_dir.path()).unwrap();
    let operator = host.operator(FlagAnswers::default());
    for (approved, expected) in [
        (true, Answer::Approved(ApprovedBy::Person)),
        (false, Answer::Declined),
    ] {
        let mut second = Terminal::new(connect(run_dir.path()).unwrap());
        let answering = std::thread::spawn(move || {
            let mut last = 0;
            while last < if approved { 1 } else { 2 } {
                if let Some(Event::Asked { number, .. }) = second.next() {
                    last = number;
                }
            }
            // Of a question that is closed.
            second.send(r#"{"request":"answer","number":99,"approved":true}"#);
            second.send(&format!(
                r#"{{"request":"answer","number":{last},"approved":{approved}}}"#
            ));
        });
        let answer = operator.ask(&question(Confirmation::InPerson)).await;
        assert_eq!(answer, expected);
        answering.join().unwrap();
        assert!(matches!(first.next(), Some(Event::Asked { .. })));
        assert!(matches!(first.next(), Some(Event::Answered { .. })));
    }
    host.finish(None);
}

#[tokio::test]
async fn question_is_withdrawn_when_run_no_longer_waits() {
    let (host, mut terminal) = host();
    let operator = host.operator(FlagAnswers::default());
    let asked = question(Confirmation::YesNo);
    let wait = Duration::from_millis(10);
    assert!(
        tokio::time::timeout(wait, operator.ask(&asked))
            .await
            .is_err()
    );
    assert!(matches!(terminal.next(), Some(Event::Asked { .. })));
    assert!(matches!(terminal.next(), Some(Event::Answered { .. })));
    host.finish(None);
    assert!(terminal.next().is_none());
}

/// A closed ssh session must not hold the lock of the cluster for weeks.
#[tokio::test(start_paused = true)]
async fn question_stays_unanswered_without_terminal_for_five_minutes() {
    let (host, terminal) = host();
    let run_dir = tempfile::tempdir().unwrap();
    host.open(run_dir.path()).unwrap();
    drop(terminal);
    let operator = host.operator(FlagAnswers::default());
    let started = tokio::time::Instant::now();
    let answer = operator.ask(&question(Confirmation::YesNo)).await;
    assert_eq!(answer, Answer::Unanswered);
    assert!(started.elapsed() >= Duration::from_mins(5));
    host.finish(None);
}

#[test]
fn requests_stop_run() {
    let (host, mut terminal) = host();
    terminal.send(r#"{"request":"stop","signal":15}"#);
    assert!(message(terminal.next()).starts_with("stopping after the current action"));
    assert_eq!(host.interrupt().raised(1), Some(15));
    terminal.send(r#"{"request":"roll-back"}"#);
    assert!(message(terminal.next()).starts_with("rolling back"));
    assert_eq!(host.interrupt().raised(2), Some(2));
    host.finish(None);
}

#[test]
fn progress_comes_twice_a_second_and_log_has_no_output_of_programs() {
    let (host, mut terminal) = host();
    let run_dir = tempfile::tempdir().unwrap();
    host.open(run_dir.path()).unwrap();
    for done in 0..=1000 {
        host.observe(&Event::Progress {
            step: "apply".to_owned(),
            action: "convert".to_owned(),
            unit: Unit::Entries,
            done,
            total: Some(1000),
        });
    }
    host.observe(&Event::Output {
        step: "apply".to_owned(),
        line: "secret".to_owned(),
    });
    host.finish(Some(5));
    let events: Vec<Event> = std::iter::from_fn(|| terminal.next()).collect();
    let done = events.iter().filter_map(|event| match event {
        Event::Progress { done, .. } => Some(*done),
        _ => None,
    });
    let done: Vec<u64> = done.collect();
    assert_eq!((done[0], *done.last().unwrap()), (0, 1000));
    assert!(done.len() < 20, "{done:?}");
    assert!(matches!(events[events.len() - 2], Event::Output { .. }));
    assert!(matches!(events.last(), Some(Event::Exited { code: 5 })));
    let log = read_log(run_dir.path());
    assert!(
        log.contains("\"progress\"") && !log.contains("secret"),
        "{log}"
    );
}

fn read_log(run_dir: &Path) -> String {
    std::fs::read_to_string(run_dir.join("log.jsonl")).unwrap()
}

#[test]
fn yes_and_confirm_outage_answer_only_their_own_questions() {
    let name = || Confirmation::TypeName("openbao".to_owned());
    let cases = [
        (
            true,
            None,
            Confirmation::YesNo,
            Answer::Approved(ApprovedBy::Flag("--yes")),
            "answered by --yes",
        ),
        (
            false,
            Some("openbao"),
            Confirmation::YesNo,
            Answer::Unanswered,
            "",
        ),
        (
            true,
            Some("openbao"),
            Confirmation::InPerson,
            Answer::Unanswered,
            "",
        ),
        (true, None, name(), Answer::Unanswered, ""),
        (
            false,
            Some("openbao"),
            name(),
            Answer::Approved(ApprovedBy::Flag("--confirm-outage")),
            "confirmed by --confirm-outage openbao",
        ),
        (
            true,
            Some("openbao "),
            name(),
            Answer::Declined,
            "--confirm-outage \"openbao \" does not match \"openbao\"",
        ),
        (
            true,
            Some("Openbao"),
            name(),
            Answer::Declined,
            "--confirm-outage \"Openbao\" does not match \"openbao\"",
        ),
    ];
    for (yes, confirm, confirmation, answer, words) in cases {
        let flags = FlagAnswers {
            yes,
            confirm_outage: confirm.map(str::to_owned),
            no_rollback: false,
        };
        let found = flags.answer(&question(confirmation));
        let (given, how) = found.unwrap_or((Answer::Unanswered, String::new()));
        assert_eq!(given, answer);
        assert!(how.contains(words), "{how}");
    }
}

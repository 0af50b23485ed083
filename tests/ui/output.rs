//! Output without a terminal: the log, JSON lines, the report, and questions that flags answer.

use std::io::Write;
use std::sync::{Arc, Mutex};

use baoctl::ui::{Clock, Console, Destination, Json, Sink, Theme, Verbosity};
use baoctl_core::event::{Event, Level, Observer, RolledBack, Summary, TimedEvent};
use baoctl_core::model::{ActionStatus, CheckStatus, Failure, Finding, Impact, StepStatus, Unit};
use jiff::{SignedDuration, Timestamp};

/// A writer whose text can be read, and a clock that is set by hand.
#[derive(Clone, Default)]
struct Recording(Arc<Mutex<Vec<u8>>>, Arc<Mutex<i64>>);

impl Recording {
    fn sink(&self) -> Sink {
        Sink::new(self.clone())
    }

    fn take(&self) -> String {
        String::from_utf8(std::mem::take(&mut *self.0.lock().unwrap())).unwrap()
    }

    fn clock(&self) -> Clock {
        let millis = Arc::clone(&self.1);
        let base: Timestamp = "2026-03-01T12:00:00Z".parse().unwrap();
        Arc::new(move || base + SignedDuration::from_millis(*millis.lock().unwrap()))
    }

    fn advance(&self, millis: i64) {
        *self.1.lock().unwrap() += millis;
    }

    fn log(&self, theme: Theme, verbosity: Verbosity) -> Console {
        let (out, clock, errors) = (self.sink(), self.clock(), (self.sink(), theme));
        Console::new(Destination::Log(out, clock), theme, errors, verbosity)
    }
}

impl Write for Recording {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// A pipe without a reader.
struct Closed;

impl Write for Closed {
    fn write(&mut self, _: &[u8]) -> std::io::Result<usize> {
        Err(std::io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Err(std::io::ErrorKind::BrokenPipe.into())
    }
}

fn progress(unit: Unit, done: u64, total: Option<u64>) -> Event {
    Event::Progress {
        step: "apply".to_owned(),
        action: "convert".to_owned(),
        unit,
        done,
        total,
    }
}

fn full() -> Finding {
    Finding {
        id: "disk".to_owned(),
        group: "Room".to_owned(),
        status: CheckStatus::Fail,
        message: "full".to_owned(),
        hint: "grow".to_owned(),
    }
}

/// Returns an event of each kind.
fn every_event() -> Vec<Event> {
    let (step, action) = (|| "apply".to_owned(), || "convert".to_owned());
    vec![
        crate::scene::banner(),
        crate::scene::plan(),
        Event::StepStarted {
            step: step(),
            title: "Move to raft".to_owned(),
            impact: Impact::Outage,
            index: 3,
            of: 9,
        },
        Event::ActionStarted {
            step: step(),
            action: action(),
            title: "Convert the copy".to_owned(),
        },
        Event::Calls {
            step: step(),
            action: action(),
            calls: vec!["PUT /v1/sys/seal".to_owned()],
        },
        progress(Unit::Bytes, 5, Some(10)),
        Event::Waiting {
            step: step(),
            action: action(),
            what: "2 of 3 voters".to_owned(),
        },
        Event::Check(full()),
        Event::Note {
            level: Level::Warn,
            message: "a\nb\u{1b}[2J".to_owned(),
        },
        Event::ActionFinished {
            step: step(),
            action: action(),
            status: ActionStatus::AlreadyDone,
            seconds: 0.5,
            summary: "as of 11:58".into(),
        },
        Event::StepFinished {
            step: step(),
            status: StepStatus::Done,
            seconds: 61.0,
        },
        Event::OutageStarted,
        Event::OutageEnded {
            seconds: 43.21,
            at_least: None,
        },
        Event::Retry {
            step: step(),
            action: action(),
            attempt: 2,
            why: "reset".to_owned(),
        },
        Event::Rewound {
            from: "restore".to_owned(),
            to: "join".to_owned(),
            why: "no raft files".to_owned(),
        },
        Event::Failed(Failure {
            needs_rollback: false,
            outcome: None,
            step: Some(step()),
            message: "no".to_owned(),
            checks: vec![full()],
            changed: "nothing".to_owned(),
            next: vec!["baoctl resume".to_owned()],
            exit_code: 7,
        }),
        Event::RolledBack(RolledBack {
            now: "the source serves from its old storage as before".to_owned(),
            why: "the outage is longer than the 5s that were agreed to".to_owned(),
            outage_seconds: Some(7.5),
            outage_at_least: None,
            leftovers: vec!["raft files that were moved aside".into()],
        }),
        crate::scene::summary(),
        Event::Asked {
            number: 1,
            question: crate::scene::outage(),
        },
        Event::Answered {
            number: None,
            question: "Seal the server?".to_owned(),
            answer: "answered by --yes".to_owned(),
        },
        Event::Exited { code: 7 },
    ]
}

#[test]
fn json_has_one_documented_object_per_event() {
    let recording = Recording::default();
    let json = Json::new(recording.sink(), recording.clock());
    for event in every_event() {
        json.observe(&event);
    }
    let text = recording.take();
    // A terminal of another process reads the same lines.
    for line in text.lines() {
        let read: TimedEvent = serde_json::from_str(line).unwrap();
        assert_eq!(read.to_line(), line);
    }
    insta::assert_snapshot!(text, @r#"
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"banner","baoctl":"0.1.0","run":"2026-03-01-1f0c","mode":"live","runbook":"migrate-raft","target":{"platform":"kubernetes","context":"prod-eu-central","namespace":"openbao-prod","release":"openbao","uid":"7c3d4f0a-1f2e-4a7b-9d2f-0a4f5b6c7d8e"},"flags":" --context prod-eu-central --namespace openbao-prod","server":"https://openbao.openbao-prod.svc:8200","keys":"Secret openbao-unseal","journal":"/home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal","resumed":false}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"plan","steps":[{"id":"snapshot","title":"Check everything below and make two backups","impact":"read","status":"done","rollback":"nothing to roll back","actions":[]},{"id":"test-keys","title":"Restore a copy on a scratch node and decrypt every entry","impact":"change","status":"pending","rollback":"the scratch node is removed","actions":[]},{"id":"apply","title":"Seal the source, convert its data and start the release on raft","impact":"outage","status":"pending","rollback":"at any time: `baoctl rollback` starts the untouched file storage again","actions":[]},{"id":"init","title":"Initialise openbao-0 once","impact":"once","status":"pending","rollback":"until the first write on raft","actions":[]}],"outage_seconds":95.0,"once_from":"init","notes":["migrate-raft-fast.yaml restores before the followers join: the same actions, an outage that is about 40 s shorter"]}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"step-started","step":"apply","title":"Move to raft","impact":"outage","index":3,"of":9}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"action-started","step":"apply","action":"convert","title":"Convert the copy"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"calls","step":"apply","action":"convert","calls":["PUT /v1/sys/seal"]}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"progress","step":"apply","action":"convert","unit":"bytes","done":5,"total":10}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"waiting","step":"apply","action":"convert","what":"2 of 3 voters"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"check","id":"disk","group":"Room","status":"fail","message":"full","hint":"grow"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"note","level":"warn","message":"a\nb\u001b[2J"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"action-finished","step":"apply","action":"convert","status":"already-done","seconds":0.5,"summary":"as of 11:58"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"step-finished","step":"apply","status":"done","seconds":61.0}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"outage-started"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"outage-ended","seconds":43.21}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"retry","step":"apply","action":"convert","attempt":2,"why":"reset"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"rewound","from":"restore","to":"join","why":"no raft files"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"failed","step":"apply","message":"no","checks":[{"id":"disk","group":"Room","status":"fail","message":"full","hint":"grow"}],"changed":"nothing","next":["baoctl resume"],"exit_code":7}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"rolled-back","now":"the source serves from its old storage as before","why":"the outage is longer than the 5s that were agreed to","outage_seconds":7.5,"leftovers":["raft files that were moved aside"]}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"summary","entries":12345,"parity":{"identical":12300,"rewritten":30,"new":12,"volatile":9,"written":4,"deleted":1,"expired":6,"missing":0,"unexplained":0},"compared":["openbao-0","openbao-1","openbao-2"],"outage_seconds":43.21,"outage_parts":[["seal",0.4],["copy",12.1],["convert",0.8],["start raft",18.0],["restore",11.91]],"expected":{"seconds":40.0,"server":31.5},"steps":[{"id":"snapshot","status":"done","seconds":31.0},{"id":"test-keys","status":"done","seconds":12.3},{"id":"apply","status":"done","seconds":51.2},{"id":"init","status":"skipped","seconds":0.0}],"leftovers":["the old data directory on the volume of openbao-0: `baoctl rollback` needs it, `baoctl cleanup` removes it"],"report":"/home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.md","journal":"/home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal","facts":{"cluster id":"5e0c6f6e-0000-4000-8000-c0ffee"}}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"asked","number":1,"question":{"step":"apply","impact":"outage","text":"Seal the server and take the service away from its clients?","consequences":["Clients of openbao-prod get no answer until the restore has ended, about 1 min 35 s","`baoctl rollback` goes back to file storage"],"confirmation":{"type-name":"openbao-prod"}}}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"answered","question":"Seal the server?","answer":"answered by --yes"}
    {"version":1,"time":"2026-03-01T12:00:00.000Z","event":"exited","code":7}
    "#);
}

#[test]
fn log_has_a_time_and_a_topic_in_each_line() {
    let recording = Recording::default();
    let log = recording.log(Theme::PLAIN, Verbosity::Verbose);
    for event in every_event() {
        log.observe(&event);
    }
    insta::assert_snapshot!(recording.take(), @r#"
    12:00:00 runbook: migrate-raft, live
    12:00:00 context: prod-eu-central
    12:00:00 namespace: openbao-prod
    12:00:00 release: openbao
    12:00:00 server: https://openbao.openbao-prod.svc:8200
    12:00:00 keys: Secret openbao-unseal
    12:00:00 run: 2026-03-01-1f0c
    12:00:00 journal: /home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal
    12:00:00 baoctl: 0.1.0
    12:00:00 plan: 4 steps, 1 done
    12:00:00 plan 2/4 test-keys (change): Restore a copy on a scratch node and decrypt every entry
    12:00:00 plan 2/4 test-keys: rollback: the scratch node is removed
    12:00:00 plan 3/4 apply (outage): Seal the source, convert its data and start the release on raft
    12:00:00 plan 3/4 apply: rollback: at any time: `baoctl rollback` starts the untouched file storage again
    12:00:00 plan 4/4 init (once): Initialise openbao-0 once
    12:00:00 plan 4/4 init: rollback: until the first write on raft
    12:00:00 plan: change: starts no outage - outage: clients are not served - once: never repeated without a check
    12:00:00 plan: Estimated outage: about 1 min 35 s
    12:00:00 plan: migrate-raft-fast.yaml restores before the followers join: the same actions, an outage that is about 40 s shorter
    12:00:00 step 3/9 apply (outage): Move to raft
    12:00:00 apply/convert: started: Convert the copy
    12:00:00 apply/convert calls: PUT /v1/sys/seal
    12:00:00 apply/convert progress: 50 %, 5 B of 10 B
    12:00:00 apply/convert waiting: 2 of 3 voters
    12:00:00 check disk: fail: full
    12:00:00 check disk: hint: grow
    12:00:00 warning: a | b�[2J
    12:00:00 apply/convert: Convert the copy - already done: as of 11:58
    12:00:00 step apply: done in 1 min 01 s
    12:00:00 outage: started at 12:00:00 UTC: clients are not served
    12:00:00 outage: ended after 43.2 s: the server is active
    12:00:00 apply/convert: attempt 2 failed, trying again: reset
    12:00:00 rewind: from step restore to step join: no raft files
    12:00:00 failed: step apply: no (exit code 7)

    error: step apply: no
    changed: nothing
    next:    baoctl resume
    12:00:00 rolled back: the source serves from its old storage as before
    12:00:00 why: the outage is longer than the 5s that were agreed to
    12:00:00 outage: 7.5 s
    12:00:00 remaining: raft files that were moved aside
    12:00:00 done: 12,345 entries, 0 missing, 0 unexplained, outage 43.2 s
    12:00:00 entries: 12,362 in the source or the cluster: 12,300 identical - 30 rewritten - 12 new - 9 volatile - 4 written - 1 deleted - 6 expired
    12:00:00 members: openbao-0, openbao-1, openbao-2, each compared by its own snapshot
    12:00:00 outage: seal              0.4 s   1 %
    12:00:00 outage: copy             12.1 s  28 %
    12:00:00 outage: convert           0.8 s   2 %
    12:00:00 outage: start raft       18.0 s  42 %
    12:00:00 outage: restore          11.9 s  28 %
    12:00:00 estimate: 40.0 s, 31.5 s of it for the server's own work; the outage was 8 % longer
    12:00:00 steps: snapshot 31.0 s - test-keys 12.3 s - apply 51.2 s - init skipped
    12:00:00 result: cluster id: 5e0c6f6e-0000-4000-8000-c0ffee
    12:00:00 remaining: the old data directory on the volume of openbao-0: `baoctl rollback` needs it, `baoctl cleanup` removes it
    12:00:00 report: /home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.md
    12:00:00 journal: /home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal
    "#);
}

#[test]
fn log_shows_progress_at_each_quarter_or_every_ten_seconds() {
    let recording = Recording::default();
    let log = recording.log(Theme::PLAIN, Verbosity::Normal);
    log.observe(&Event::ActionStarted {
        step: "apply".to_owned(),
        action: "convert".to_owned(),
        title: String::new(),
    });
    for done in 0..=100 {
        log.observe(&progress(Unit::Bytes, done, Some(100)));
        recording.advance(100);
    }
    assert_eq!(recording.take().matches(" progress: ").count(), 4);
    for _ in 0..30 {
        log.observe(&progress(Unit::Entries, 7, None));
        recording.advance(1000);
    }
    assert_eq!(recording.take().matches(" progress: 7 entries").count(), 2);
}

#[test]
fn log_has_a_line_for_each_line_of_a_difference() {
    for level in [Level::Info, Level::Warn] {
        let recording = Recording::default();
        let log = recording.log(Theme::PLAIN, Verbosity::Normal);
        let message = "changes:\n--- old\n+++ new\n@@ -1 +1 @@\n-file\n+raft".to_owned();
        log.observe(&Event::Note { level, message });
        let text = recording.take();
        assert_eq!(text.lines().count(), 6, "{text}");
        assert!(text.ends_with(" change: +raft\n"), "{text}");
    }
}

#[test]
fn quiet_log_keeps_warnings_failures_and_the_end() {
    let recording = Recording::default();
    let log = recording.log(Theme::PLAIN, Verbosity::Quiet);
    for event in every_event() {
        log.observe(&event);
    }
    insta::assert_snapshot!(recording.take(), @r#"
    12:00:00 check disk: fail: full
    12:00:00 check disk: hint: grow
    12:00:00 warning: a | b�[2J
    12:00:00 failed: step apply: no (exit code 7)

    error: step apply: no
    changed: nothing
    next:    baoctl resume
    12:00:00 rolled back: the source serves from its old storage as before
    12:00:00 done: 12,345 entries, 0 missing, 0 unexplained, outage 43.2 s
    "#);
}

#[test]
fn rescue_ends_with_a_server_that_serves_again_and_not_without_an_outage() {
    let recording = Recording::default();
    let log = recording.log(Theme::PLAIN, Verbosity::Quiet);
    let Event::Summary(summary) = crate::scene::summary() else {
        panic!("no summary");
    };
    log.observe(&Event::Summary(Summary {
        outage_seconds: None,
        was_down: true,
        ..summary
    }));
    let text = recording.take();
    assert!(
        text.contains("was down before the run and serves again"),
        "{text}"
    );
    assert!(!text.contains("no outage"), "{text}");
}

#[test]
fn forced_colours_are_written_to_a_pipe() {
    let recording = Recording::default();
    let theme = Theme {
        color: true,
        unicode: false,
    };
    let log = recording.log(theme, Verbosity::Normal);
    log.observe(&Event::Note {
        level: Level::Warn,
        message: "\u{1b}[2J".to_owned(),
    });
    assert_eq!(
        recording.take(),
        "12:00:00 \u{1b}[33mwarning\u{1b}[0m: \u{fffd}[2J\n"
    );
}

#[test]
fn closed_pipe_does_not_stop_a_run() {
    let clock = Recording::default().clock();
    let (out, errors) = (Sink::new(Closed), Sink::new(Closed));
    let log = Console::new(
        Destination::Log(out, clock.clone()),
        Theme::PLAIN,
        (errors, Theme::PLAIN),
        Verbosity::Normal,
    );
    let json = Json::new(Sink::new(Closed), clock);
    for event in every_event() {
        log.observe(&event);
        json.observe(&event);
    }
}

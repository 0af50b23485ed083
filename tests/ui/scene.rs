//! Events of runs, shown by a real [`Output`].

use std::collections::BTreeMap;
use std::io::Write;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use baoctl::attach::{Ended, Viewer};
use baoctl::ui::{Output, Prompt, Sink, Theme, system_clock};
use baoctl_core::event::{
    Answer, Banner, Confirmation, Event, Level, Observer, OutageEstimate, Plan, PlannedStep,
    Question, StepSummary, Summary, TimedEvent,
};
use baoctl_core::model::Remark;
use baoctl_core::model::{
    ActionStatus, CheckStatus, Failure, Finding, Impact, Mode, ParityCounts, StepStatus, Target,
    Unit,
};

/// Plays a scene and exits.
pub fn play(scene: &str) -> ! {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(async {
        // The test harness has written to the first line.
        println!();
        let output = Output::detect(false, false, 0, system_clock());
        match scene {
            "run" => run(&output).await,
            "fail" => fail(&output).await,
            "resume" => resume(&output).await,
            "watch" => watch().await,
            "ask" => println!("answer: {:?}", output.prompt().ask(&outage()).await),
            "yes-no" => println!("answer: {:?}", output.prompt().ask(&yes_no()).await),
            "eager" => {
                let prompt =
                    Prompt::new().with_output(Sink::new(EagerTypist), Theme::detect(false));
                println!("answer: {:?}", prompt.ask(&outage()).await);
                let choices = [('s', "stop".to_owned())];
                println!("choice: {:?}", prompt.choose("Which?", &choices).await);
            }
            "secret" => {
                use secrecy::ExposeSecret;
                let secret = output.prompt().secret("Unseal share 1 of 3").await.unwrap();
                println!("answer: {} characters", secret.expose_secret().len());
            }
            other => panic!("no scene `{other}`"),
        }
        output.finish();
    });
    println!("THE END");
    std::process::exit(0);
}

/// Returns from the write of a question only when a key has come, as on a very busy machine.
struct EagerTypist;

impl Write for EagerTypist {
    fn write(&mut self, text: &[u8]) -> std::io::Result<usize> {
        use rustix::event::{PollFd, PollFlags, poll};
        std::io::stderr().write_all(text)?;
        if text.ends_with(b"to confirm: ") || text.ends_with(b"stop\n") {
            poll(&mut [PollFd::new(&std::io::stdin(), PollFlags::IN)], None)?;
        }
        Ok(text.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

async fn pause(millis: u64) {
    tokio::time::sleep(Duration::from_millis(millis)).await;
}

pub fn outage() -> Question {
    Question {
        step: "apply".to_owned(),
        impact: Impact::Outage,
        text: "Seal the server and take the service away from its clients?".to_owned(),
        consequences: vec![
            "Clients of openbao-prod get no answer until the restore has ended, about 1 min 35 s"
                .to_owned(),
            "`baoctl rollback` goes back to file storage".to_owned(),
        ],
        confirmation: Confirmation::TypeName("openbao-prod".to_owned()),
    }
}

fn yes_no() -> Question {
    Question {
        confirmation: Confirmation::YesNo,
        impact: Impact::Change,
        ..outage()
    }
}

pub fn banner() -> Event {
    Event::Banner(Banner {
        baoctl: "0.1.0".to_owned(),
        run: "2026-03-01-1f0c".to_owned(),
        mode: Mode::Live,
        runbook: "migrate-raft".to_owned(),
        target: Target {
            platform: "kubernetes".to_owned(),
            context: "prod-eu-central".to_owned(),
            namespace: "openbao-prod".to_owned(),
            release: "openbao".to_owned(),
            uid: "7c3d4f0a-1f2e-4a7b-9d2f-0a4f5b6c7d8e".to_owned(),
        },
        flags: " --context prod-eu-central --namespace openbao-prod".to_owned(),
        server: "https://openbao.openbao-prod.svc:8200".to_owned(),
        keys: "Secret openbao-unseal".to_owned(),
        journal: Some(
            "/home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal".to_owned(),
        ),
        resumed: false,
    })
}

pub fn plan() -> Event {
    let step = |id: &str, title: &str, impact, status, rollback: &str| PlannedStep {
        id: id.to_owned(),
        title: title.to_owned(),
        impact,
        status,
        rollback: rollback.to_owned(),
        actions: Vec::new(),
    };
    Event::Plan(Plan {
        steps: vec![
            step("snapshot", "Check everything below and make two backups", Impact::Read, StepStatus::Done, "nothing to roll back"),
            step("test-keys", "Restore a copy on a scratch node and decrypt every entry", Impact::Change, StepStatus::Pending, "the scratch node is removed"),
            step("apply", "Seal the source, convert its data and start the release on raft", Impact::Outage, StepStatus::Pending, "at any time: `baoctl rollback` starts the untouched file storage again"),
            step("init", "Initialise openbao-0 once", Impact::Once, StepStatus::Pending, "until the first write on raft"),
        ],
        outage_seconds: Some(95.0),
        outage_so_far: None,
        once_from: Some("init".to_owned()),
        notes: vec!["migrate-raft-fast.yaml restores before the followers join: the same actions, an outage that is about 40 s shorter".to_owned()],
    })
}

fn started(step: &str, title: &str, impact: Impact, index: usize) -> Event {
    Event::StepStarted {
        step: step.to_owned(),
        title: title.to_owned(),
        impact,
        index,
        of: 4,
    }
}

fn begin(step: &str, action: &str, title: &str) -> Event {
    Event::ActionStarted {
        step: step.to_owned(),
        action: action.to_owned(),
        title: title.to_owned(),
    }
}

fn end(
    step: &str,
    action: &str,
    status: ActionStatus,
    seconds: f64,
    summary: impl Into<Remark>,
) -> Event {
    Event::ActionFinished {
        step: step.to_owned(),
        action: action.to_owned(),
        status,
        seconds,
        summary: summary.into(),
    }
}

fn waiting(step: &str, action: &str, what: &str) -> Event {
    Event::Waiting {
        step: step.to_owned(),
        action: action.to_owned(),
        what: what.to_owned(),
    }
}

fn check(id: &str, group: &str, status: CheckStatus, message: &str, hint: &str) -> Event {
    Event::Check(Finding {
        id: id.to_owned(),
        group: group.to_owned(),
        status,
        message: message.to_owned(),
        hint: hint.to_owned(),
    })
}

#[allow(clippy::too_many_lines, reason = "it is read from top to bottom")]
async fn run(output: &Output) {
    let say = |event: Event| output.observe(&event);
    say(banner());
    say(plan());
    say(started(
        "test-keys",
        "Restore a copy on a scratch node",
        Impact::Change,
        2,
    ));
    say(begin("test-keys", "preflight", "Check the source"));
    pause(150).await;
    say(check(
        "source-storage",
        "The source",
        CheckStatus::Pass,
        "file storage, OpenBao 2.4.1, unsealed",
        "",
    ));
    say(check(
        "source-audit",
        "The source",
        CheckStatus::Warn,
        "an audit device writes to a file on the data volume",
        "move it to stdout before the window, or accept that the file is not carried over",
    ));
    say(check(
        "net-8201",
        "The network",
        CheckStatus::Skip,
        "no network policy applies to the namespace",
        "",
    ));
    say(check(
        "disk",
        "The network",
        CheckStatus::Fail,
        "the volume of openbao-2 has 1.1 GiB free, 2.4 GiB are needed",
        "grow the PVC",
    ));
    say(end(
        "test-keys",
        "preflight",
        ActionStatus::Done,
        0.15,
        "4 checks",
    ));
    say(end(
        "test-keys",
        "scratch",
        ActionStatus::AlreadyDone,
        0.0,
        "scratch node of 11:58",
    ));
    say(begin(
        "test-keys",
        "cronjob",
        "Suspend the snapshot CronJob",
    ));
    say(end(
        "test-keys",
        "cronjob",
        ActionStatus::NotApplicable,
        0.0,
        "",
    ));
    say(Event::StepFinished {
        step: "test-keys".to_owned(),
        status: StepStatus::Done,
        seconds: 12.3,
    });
    say(started(
        "apply",
        "Seal the source, convert its data and start the release on raft",
        Impact::Outage,
        3,
    ));
    say(begin("apply", "gate", "Wait for the confirmation"));
    let answer = output.prompt().ask(&outage()).await;
    if !matches!(answer, Answer::Approved(_)) {
        println!("answer: {answer:?}");
        return;
    }
    say(end("apply", "gate", ActionStatus::Done, 2.0, ""));
    say(Event::OutageStarted);
    say(begin(
        "apply",
        "convert",
        "Convert the copy to a raft snapshot",
    ));
    let total = 48 * 1024 * 1024;
    for part in 0..=12_u64 {
        say(Event::Progress {
            step: "apply".to_owned(),
            action: "convert".to_owned(),
            unit: Unit::Bytes,
            done: total * part / 12,
            total: Some(total),
        });
        say(Event::Progress {
            step: "apply".to_owned(),
            action: "convert".to_owned(),
            unit: Unit::Entries,
            done: 12_345 * part / 12,
            total: Some(12_345),
        });
        pause(60).await;
    }
    say(end(
        "apply",
        "convert",
        ActionStatus::Done,
        0.8,
        "12,345 entries, 48.0 MiB, sha256 3f1a9c",
    ));
    say(begin("apply", "voters", "Wait for three voters"));
    say(waiting(
        "apply",
        "voters",
        "2 of 3 voters, openbao-2 not voting yet, 6 s of a text that is a little too long for a narrow terminal",
    ));
    pause(300).await;
    say(Event::Retry {
        step: "apply".to_owned(),
        action: "voters".to_owned(),
        attempt: 1,
        why: "connection reset by peer".to_owned(),
    });
    say(Event::Note {
        level: Level::Warn,
        message: "openbao-2 was restarted by its probe".to_owned(),
    });
    say(Event::Note {
        level: Level::Detail,
        message: "never shown without -v".to_owned(),
    });
    pause(100).await;
    say(end("apply", "voters", ActionStatus::Done, 8.1, ""));
    say(Event::Rewound {
        from: "restore".to_owned(),
        to: "join".to_owned(),
        why: "openbao-1 came back without its raft files".to_owned(),
    });
    say(Event::OutageEnded {
        seconds: 43.21,
        at_least: None,
    });
    say(Event::StepFinished {
        step: "apply".to_owned(),
        status: StepStatus::Done,
        seconds: 51.2,
    });
    say(summary());
}

pub fn summary() -> Event {
    let step = |id: &str, status, seconds| StepSummary {
        id: id.to_owned(),
        status,
        seconds,
    };
    Event::Summary(Summary {
        flaw: None,
        entries: 12_345,
        parity: ParityCounts {
            identical: 12_300,
            rewritten: 30,
            new: 12,
            volatile: 9,
            written: 4,
            deleted: 1,
            expired: 6,
            missing: 0,
            unexplained: 0,
        },
        compared: ["openbao-0", "openbao-1", "openbao-2"]
            .map(str::to_owned)
            .to_vec(),
        outage_seconds: Some(43.21),
        outage_at_least: None,
        was_down: false,
        outage_parts: vec![
            ("seal".to_owned(), 0.4),
            ("copy".to_owned(), 12.1),
            ("convert".to_owned(), 0.8),
            ("start raft".to_owned(), 18.0),
            ("restore".to_owned(), 11.91),
        ],
        expected: Some(OutageEstimate {
            seconds: 40.0,
            server: 31.5,
        }),
        steps: vec![
            step("snapshot", StepStatus::Done, 31.0),
            step("test-keys", StepStatus::Done, 12.3),
            step("apply", StepStatus::Done, 51.2),
            step("init", StepStatus::Skipped, 0.0),
        ],
        leftovers: vec![
            "the old data directory on the volume of openbao-0: `baoctl rollback` needs it, `baoctl cleanup` removes it".into(),
        ],
        report: "/home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.md".to_owned(),
        journal: "/home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal".to_owned(),
        facts: BTreeMap::from([(
            "cluster id".to_owned(),
            "5e0c6f6e-0000-4000-8000-c0ffee".to_owned(),
        )]),
    })
}

/// A run that resumes 40 s after its outage has started.
async fn resume(output: &Output) {
    let Event::Plan(plan) = plan() else { return };
    output.observe(&banner());
    output.observe(&Event::Plan(Plan {
        outage_so_far: Some(40.0),
        ..plan
    }));
    pause(300).await;
}

/// A terminal of a run in another process, in the middle of an action.
async fn watch() {
    let (mut run, terminal) = UnixStream::pair().unwrap();
    for event in [banner(), begin("apply", "switch", "Switch the release")] {
        let event = TimedEvent::new(jiff::Timestamp::now(), &event);
        writeln!(run, "{}", event.to_line()).unwrap();
    }
    let mut viewer = Viewer::new(|clock| Output::detect(false, false, 0, clock));
    let ended = viewer.follow(terminal, None).await;
    assert_eq!(ended.unwrap(), Ended::Detached);
}

async fn fail(output: &Output) {
    let say = |event: Event| output.observe(&event);
    say(banner());
    say(started("join", "Let the followers join", Impact::Change, 4));
    say(Event::OutageStarted);
    say(end(
        "join",
        "undo",
        ActionStatus::Done,
        0.1,
        Remark::task("move the clients"),
    ));
    say(begin("join", "followers", "Wait for openbao-1 to join"));
    say(waiting(
        "join",
        "followers",
        "openbao-1 says connection refused on 8201",
    ));
    pause(300).await;
    say(Event::Failed(Failure {
needs_rollback: false,
outcome: None,
        step: Some("join".to_owned()),
        checks: Vec::new(),
        message: "openbao-1 did not join within 2 min: port 8201 of openbao-0 is not reachable from it".to_owned(),
        changed: "the release runs on raft with one voter; the file storage of openbao-0 is untouched; the source is sealed".to_owned(),
        next: vec![
            "baoctl resume --journal /home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal".to_owned(),
            "baoctl rollback --journal /home/ops/.local/state/baoctl/openbao-prod/2026-03-01-1f0c.journal".to_owned(),
        ],
        exit_code: 1,
    }));
}

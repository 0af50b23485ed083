//! The order of records, and the state that they make.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::json;

use super::*;
use crate::journal::{CLEANUP, FORMAT, Header, LostWrites, Mark, Record, RunbookText};
use crate::model::{ActionStatus, Mode, Target};

/// The header of a live run with the runbook `first`.
pub(in crate::journal) fn header() -> Header {
    Header {
        format: FORMAT,
        baoctl: "0.1.0".into(),
        run: uuid::Uuid::nil(),
        mode: Mode::Live,
        runbook: text("first"),
        target: Target {
            platform: "local".into(),
            context: String::new(),
            namespace: "n".into(),
            release: "r".into(),
            uid: "u".into(),
        },
        server: String::new(),
        inputs: BTreeMap::new(),
        max_outage_ms: None,
    }
}

fn started() -> Record {
    Record::Started(header())
}

fn text(name: &str) -> RunbookText {
    RunbookText {
        name: name.into(),
        file: None,
        sha256: String::new(),
        text: String::new(),
    }
}

fn intent(step: &str, kind: &str) -> Record {
    Record::Intent {
        action: ActionId::new(step, 0, kind),
        calls: Vec::new(),
        facts: BTreeMap::new(),
        serves_clients: kind == "unseal",
    }
}

fn ended(step: &str, kind: &str, status: ActionStatus, fact: i64) -> Record {
    Record::Result {
        action: ActionId::new(step, 0, kind),
        status,
        seconds: 2.0,
        summary: String::new().into(),
        facts: BTreeMap::from([("found".into(), json!(fact))]),
        serves_clients: kind == "unseal",
    }
}

fn done(step: &str, kind: &str, fact: i64) -> Record {
    ended(step, kind, ActionStatus::Done, fact)
}

fn failed(step: &str, kind: &str) -> Record {
    Record::Failed {
        action: ActionId::new(step, 0, kind),
        why: "why".into(),
    }
}

fn mark(mark: Mark) -> Record {
    Record::Mark { mark }
}

fn rewound(to: &str, steps: &[&str]) -> Record {
    Record::Rewound {
        from: "c".into(),
        to: to.into(),
        steps: steps.iter().map(ToString::to_string).collect(),
        why: String::new(),
    }
}

fn resumed(runbook: Option<RunbookText>) -> Record {
    Record::Resumed {
        baoctl: "0.1.0".into(),
        pid: 1,
        runbook,
        max_outage_ms: None,
        cleanup: false,
    }
}

/// One record per second, after the first.
fn fold(records: &[Record]) -> Result<State, OrderError> {
    let mut state = State::default();
    for (seq, record) in (1..).zip(std::iter::once(&started()).chain(records)) {
        let time = Timestamp::from_second(1000 + i64::try_from(seq).unwrap()).unwrap();
        let before = state.clone();
        if let Err(error) = state.apply(seq, time, record) {
            assert_eq!(state, before, "a refused record changed something");
            return Err(error);
        }
    }
    Ok(state)
}

#[test]
fn intent_stays_open_until_result() {
    let state = fold(&[intent("a", "init")]).unwrap();
    assert!(state.action("a", 0).unwrap().is_open());
    let state = fold(&[intent("a", "init"), failed("a", "init")]).unwrap();
    let action = state.action("a", 0).unwrap();
    assert!(action.is_open());
    assert_eq!(state.open_intents().count(), 1);
    let again = [
        intent("a", "init"),
        intent("a", "init"),
        done("a", "init", 1),
    ];
    let state = fold(&again).unwrap();
    let action = state.action("a", 0).unwrap();
    assert!(!action.is_open());
    assert_eq!(action.intents, 2);
    assert_eq!(
        state
            .action("a", 0)
            .unwrap()
            .result
            .as_ref()
            .unwrap()
            .status,
        ActionStatus::Done
    );
    assert_eq!(state.open_intents().count(), 0);
}

#[test]
fn rewind_drops_results_and_keeps_intent_count() {
    let state = fold(&[
        intent("a", "trial-restore"),
        done("a", "trial-restore", 1),
        Record::Confirmed {
            step: "b".into(),
            question: String::new(),
            approved_by: String::new(),
        },
        intent("b", "init"),
        done("b", "init", 2),
        mark(Mark::OutageStarted),
        mark(Mark::OutageEnded),
        intent("c", "restore"),
        rewound("b", &["b", "c"]),
    ])
    .unwrap();
    assert!(state.is_done("a", 0));
    assert!(!state.is_done("b", 0));
    assert!(!state.action("c", 0).unwrap().is_open());
    assert_eq!(state.count_intents("init"), 1);
    // The earlier action's finding holds again.
    assert_eq!(state.fact("found"), Some(&json!(1)));
    assert!(!state.is_confirmed("b", ""));
    assert!(state.outage_started_at().is_some());
    assert_eq!(state.outage_ended_at(), None);
}

#[test]
fn refused_intent_does_not_count() {
    let refused = Record::Refused {
        action: ActionId::new("a", 0, "init"),
        why: "why".into(),
    };
    let state = fold(&[intent("a", "init"), refused.clone()]).unwrap();
    let action = state.action("a", 0).unwrap();
    assert_eq!((action.intents, action.is_open()), (0, false));
    // A try whose outcome is not known stays open beside it.
    let state = fold(&[intent("a", "init"), intent("a", "init"), refused.clone()]).unwrap();
    let action = state.action("a", 0).unwrap();
    assert_eq!((action.intents, action.is_open()), (1, true));
    // Those from before a rewind are not open any more.
    let state = fold(&[
        intent("a", "init"),
        rewound("a", &["a"]),
        intent("a", "init"),
        refused,
    ])
    .unwrap();
    let action = state.action("a", 0).unwrap();
    assert_eq!((action.intents, action.is_open()), (1, false));
}

#[test]
fn refused_intent_after_rewind_leaves_nothing_open() {
    let refused = Record::Refused {
        action: ActionId::new("init", 0, "init"),
        why: "the journal copy is unavailable".into(),
    };
    let mut records = vec![
        intent("init", "init"),
        rewound("init", &["init"]),
        intent("init", "init"),
        refused.clone(),
    ];
    let state = fold(&records).unwrap();
    let action = state.action("init", 0).unwrap();
    // The intent before the rewind is closed, and still counts.
    assert_eq!((action.intents, action.is_open()), (1, false));
    records.extend([intent("init", "init"), intent("init", "init"), refused]);
    let state = fold(&records).unwrap();
    assert!(state.action("init", 0).unwrap().is_open());
}

#[test]
fn rollback_only_undoes() {
    let undone = |step: &str| Record::Undone {
        action: ActionId::new(step, 0, "k"),
        summary: String::new().into(),
    };
    let forward = [intent("a", "k"), done("a", "k", 1)];
    assert!(fold(&[&forward[..], &[undone("a")]].concat()).is_err());
    let back = [
        &forward[..],
        &[
            Record::RollingBack {
                lost_writes: None,
                why: String::new(),
            },
            undone("a"),
        ],
    ]
    .concat();
    let state = fold(&back).unwrap();
    assert!(state.is_rolling_back() && state.action("a", 0).unwrap().undone);
    assert!(!state.is_done("a", 0));
    for after in [intent("b", "k"), Record::Finished] {
        assert!(fold(&[&back[..], &[after]].concat()).is_err());
    }
    let state = fold(&[&back[..], &[Record::RolledBack]].concat()).unwrap();
    assert!(state.ended_at().is_some());
}

/// A rollback interrupts clients of the new cluster again. A rewind never starts another outage.
#[test]
fn rollback_of_serving_cluster_has_its_own_outage() {
    let loss = LostWrites {
        why: "the outage has ended".into(),
        entries: None,
        export: Some("saved.snap".into()),
    };
    let mut records = vec![
        mark(Mark::OutageStarted),
        mark(Mark::OutageEnded),
        Record::Finished,
        Record::resumed("0.2.0", None, None, false),
        Record::RollingBack {
            lost_writes: Some(loss.clone()),
            why: "first".to_owned(),
        },
        Record::RollingBack {
            lost_writes: Some(loss.clone()),
            why: "a later process continues".to_owned(),
        },
    ];
    let state = fold(&records).unwrap();
    assert!(!state.is_in_outage());
    assert_eq!((state.lost_writes(), state.ended_at()), (Some(&loss), None));
    assert_eq!(state.rollback_reason(), "first");
    let first = state.outage_started_at();
    records.extend([mark(Mark::OutageStarted), mark(Mark::OutageStarted)]);
    let state = fold(&records).unwrap();
    assert!(state.is_in_outage() && state.outage_started_at() > first);
    let cancelled = [&records[..], &[mark(Mark::OutageCancelled)]].concat();
    assert_eq!(fold(&cancelled).unwrap().outage_started_at(), first);
    records.extend([mark(Mark::OutageEnded), mark(Mark::OutageStarted)]);
    records.push(Record::RolledBack);
    let state = fold(&records).unwrap();
    assert!(!state.is_in_outage() && state.is_source_serving_again());
    assert_eq!(state.outage_seconds(), Some(2.0));
}

/// The run continues on a machine whose clock is five minutes behind.
#[test]
fn outage_has_its_length_although_clocks_differ() {
    let mut state = State::default();
    let records = [
        (1000, started()),
        (1010, mark(Mark::OutageStarted)),
        (1020, Record::resumed("0.2.0", None, None, false)),
        (720, Record::resumed("0.2.0", None, None, false)),
        (725, mark(Mark::OutageFoundEnded)),
    ];
    for (seq, (second, record)) in (1..).zip(records) {
        let at = Timestamp::from_second(second).unwrap();
        state.apply(seq, at, &record).unwrap();
    }
    assert_eq!(state.outage_seconds(), Some(15.0));
    assert_eq!(state.outage_at_least(), Some(0.0));
}

#[test]
fn idle_resume_keeps_end_of_run() {
    let mut records = vec![intent("a", "k"), done("a", "k", 1), Record::Finished];
    let end = fold(&records).unwrap().ended_at();
    assert!(end.is_some());
    // Nothing was left to do.
    records.extend([resumed(None), Record::Finished]);
    assert_eq!(fold(&records).unwrap().ended_at(), end);
    let cleaned = [
        Record::resumed("0.2.0", None, None, true),
        intent(CLEANUP, "remove"),
        done(CLEANUP, "remove", 1),
        Record::Finished,
    ];
    let cleaned = [&records[..], &cleaned].concat();
    assert_eq!(fold(&cleaned).unwrap().ended_at(), end);
    // Another step of the changed runbook, and a rollback, give it a new end.
    let longer = [
        resumed(None),
        intent("b", "k"),
        done("b", "k", 1),
        Record::Finished,
    ];
    let longer = [&records[..], &longer].concat();
    assert!(fold(&longer).unwrap().ended_at() > end);
    records.extend([
        Record::resumed("0.2.0", None, None, false),
        Record::RollingBack {
            lost_writes: None,
            why: String::new(),
        },
        Record::RolledBack,
    ]);
    assert!(fold(&records).unwrap().ended_at() > end);
}

#[test]
fn cleanup_follows_finish_and_rollback() {
    let cleanup = || {
        vec![
            Record::resumed("0.2.0", None, None, true),
            intent(CLEANUP, "remove-aside"),
            done(CLEANUP, "remove-aside", 1),
        ]
    };
    for end in [
        vec![Record::Finished],
        vec![
            Record::RollingBack {
                lost_writes: None,
                why: String::new(),
            },
            Record::RolledBack,
        ],
    ] {
        let mut records = [end.clone(), cleanup()].concat();
        let state = fold(&records).unwrap();
        assert!(state.is_cleaning_up() && state.ended_at().is_none());
        // Another process begins with what it finds.
        records.extend(cleanup());
        records.push(Record::Finished);
        let state = fold(&records).unwrap();
        assert!(state.is_cleaning_up() && state.ended_at().is_some());
        assert_eq!(state.is_rolling_back(), end.len() == 2);
        // A cleanup makes a rollback impossible.
        let rollback = [
            Record::resumed("0.2.0", None, None, false),
            Record::RollingBack {
                lost_writes: None,
                why: String::new(),
            },
        ];
        let undone = Record::Undone {
            action: ActionId::new("a", 0, "k"),
            summary: String::new().into(),
        };
        assert!(fold(&[&records[..], &rollback[..], &[undone]].concat()).is_err());
    }
}

/// `docs/journal-format.md` shows these fields.
#[test]
fn records_are_written_in_the_documented_form() {
    let rolling_back = json!({"record": "rolling-back", "lost_writes": {"why": "w", "entries": {
        "identical": 1, "rewritten": 2, "new": 3, "volatile": 4, "written": 5, "deleted": 6, "expired": 7, "missing": 8,
        "unexplained": 9}, "export": "/f"}, "why": "requested by ops@host at the terminal"});
    let confirmed = json!({"record": "confirmed", "step": "apply", "question": "continue?", "approved_by": "ops@host with --yes"});
    let resumed = json!({"record": "resumed", "baoctl": "0.2.0", "pid": 7, "runbook": null, "max_outage_ms": null,
        "cleanup": true});
    let intent = json!({"record": "intent", "step": "restore", "action": 1, "kind": "unseal", "calls": ["PUT sys/unseal"],
        "facts": {}, "serves_clients": true});
    for text in [rolling_back, confirmed, resumed, intent] {
        let record: Record = serde_json::from_value(text.clone()).unwrap();
        assert_eq!(serde_json::to_value(&record).unwrap(), text);
    }
}

/// Clients may have written once an action that serves them has started.
#[test]
fn phase_says_who_serves_clients_and_if_they_may_have_written() {
    let seal = [
        intent("a", "seal-source"),
        mark(Mark::OutageStarted),
        done("a", "seal-source", 1),
    ];
    let back = |lost_writes| Record::RollingBack {
        lost_writes,
        why: String::new(),
    };
    let loss = LostWrites {
        why: String::new(),
        entries: None,
        export: None,
    };
    let opened = [&seal[..], &[intent("b", "unseal")]].concat();
    let serving = [&opened[..], &[mark(Mark::OutageEnded)]].concat();
    let cases = [
        (vec![done_before("a", "preflight")], Phase::Preparing, false),
        (seal.to_vec(), Phase::Outage, false),
        (opened.clone(), Phase::Cutover, true),
        // A rewind drops the intent: the cluster that it would have opened is gone.
        (
            [&opened[..], &[rewound("b", &["b"])]].concat(),
            Phase::Outage,
            false,
        ),
        (serving.clone(), Phase::Serving, true),
        (
            [&serving[..], &[Record::Finished]].concat(),
            Phase::Serving,
            true,
        ),
        // Before the restore of a snapshot no clients were served: there is no outage.
        (vec![intent("b", "unseal")], Phase::Cutover, true),
        (vec![done_before("b", "unseal")], Phase::Serving, true),
        (
            [&seal[..], &[back(None)]].concat(),
            Phase::RollingBack,
            false,
        ),
        (
            [&serving[..], &[back(Some(loss))]].concat(),
            Phase::RollingBack,
            true,
        ),
        (
            [&seal[..], &[back(None), Record::RolledBack]].concat(),
            Phase::RolledBack,
            false,
        ),
    ];
    for (records, phase, written) in cases {
        let state = fold(&records).unwrap();
        assert_eq!(
            (state.phase(), state.may_have_client_writes()),
            (phase, written),
            "{records:?}"
        );
    }
}

fn done_before(step: &str, kind: &str) -> Record {
    ended(step, kind, ActionStatus::AlreadyDone, 1)
}

/// Compares the parts of the outage, in their order.
#[track_caller]
fn assert_parts(state: &State, parts: &[(&str, f64)]) {
    let found = state.outage_parts();
    let found: Vec<_> = found
        .iter()
        .map(|(kind, it)| (kind.as_str(), *it))
        .collect();
    assert_eq!(found, parts);
}

#[test]
fn outage_parts_lie_within_outage() {
    let records = [
        intent("a", "seal-source"),
        mark(Mark::OutageStarted),
        done("a", "seal-source", 1),
        intent("b", "restore"),
        mark(Mark::OutageStarted),
        failed("b", "restore"),
        intent("b", "restore"),
        done("b", "restore", 1),
        intent("c", "unseal"),
        mark(Mark::OutageEnded),
        done("c", "unseal", 1),
        ended("d", "join", ActionStatus::AlreadyDone, 1),
    ];
    let state = fold(&records).unwrap();
    assert_eq!(state.outage_seconds(), Some(8.0));
    let parts = [
        ("a/seal-source", 1.0),
        ("b/restore", 3.0),
        ("c/unseal", 1.0),
        ("between actions", 3.0),
    ];
    assert_parts(&state, &parts);
    assert!((state.step_seconds("b") - 4.0).abs() < 1e-9);
    let ongoing = fold(&records[..4]).unwrap();
    assert_eq!(ongoing.outage_seconds(), Some(2.0));
    assert_eq!(fold(&[]).unwrap().outage_seconds(), None);
}

/// An open intent overlaps with the next one.
#[test]
fn overlapping_parts_are_not_counted_twice() {
    let records = [
        mark(Mark::OutageStarted),
        intent("a", "restore"),
        intent("b", "unseal"),
        failed("a", "restore"),
        failed("b", "unseal"),
        mark(Mark::OutageEnded),
    ];
    let state = fold(&records).unwrap();
    assert_eq!(state.outage_seconds(), Some(5.0));
    let parts = [
        ("a/restore", 2.0),
        ("b/unseal", 1.0),
        ("between actions", 2.0),
    ];
    assert_parts(&state, &parts);
}

/// A process that stopped during the outage leaves only the time of its last record.
#[test]
fn unobserved_end_of_outage_gives_bounds() {
    let interrupted = [
        intent("a", "seal-source"),
        mark(Mark::OutageStarted),
        done("a", "seal-source", 1),
        intent("b", "unseal"),
        // A second process did not observe the end either.
        resumed(None),
        intent("b", "unseal"),
        resumed(None),
    ];
    let over = |more: &[Record]| fold(&[&interrupted[..], more].concat()).unwrap();
    assert_eq!(over(&[]).outage_at_least(), Some(2.0));
    let state = over(&[
        mark(Mark::OutageFoundEnded),
        done("b", "unseal", 1),
        intent("c", "join"),
        resumed(None),
    ]);
    assert_eq!(state.outage_seconds(), Some(6.0));
    assert_eq!(state.outage_at_least(), Some(2.0));
    let parts = [
        ("a/seal-source", 1.0),
        ("between actions", 1.0),
        ("while baoctl was stopped", 4.0),
    ];
    assert_parts(&state, &parts);
    // This process observes the end: it unseals the cluster itself, or a hook does.
    assert_eq!(over(&[mark(Mark::OutageEnded)]).outage_at_least(), None);
    let hook = over(&[
        intent("c", "return-unseal-key"),
        done("c", "return-unseal-key", 1),
        mark(Mark::OutageFoundEnded),
    ]);
    assert_eq!(hook.outage_at_least(), None);
    assert_eq!(hook.outage_seconds(), Some(8.0));
}

type Is = fn(&OrderError) -> bool;

#[test]
fn records_out_of_order_are_refused() {
    let mut none = State::default();
    let time = Timestamp::UNIX_EPOCH;
    let refused = none.apply(1, time, &Record::Finished);
    assert_eq!(refused, Err(OrderError::NotStarted));
    let refused = none.apply(2, time, &started());
    assert_eq!(refused, Err(OrderError::Number { last: 0, found: 2 }));
    let cases: Vec<(Vec<Record>, Is)> = vec![
        (vec![started()], |it| matches!(it, OrderError::StartedTwice)),
        (vec![done("a", "init", 1)], |it| {
            matches!(it, OrderError::NoIntent { .. })
        }),
        (
            vec![
                intent("a", "init"),
                done("a", "init", 1),
                intent("a", "init"),
            ],
            |it| matches!(it, OrderError::AlreadyDone { .. }),
        ),
        (
            vec![
                intent("a", "init"),
                done("a", "init", 1),
                done("a", "init", 1),
            ],
            |it| matches!(it, OrderError::AlreadyDone { .. }),
        ),
        (vec![intent("a", "init"), done("a", "join", 1)], |it| {
            matches!(it, OrderError::Kind { .. })
        }),
        (vec![ended("a", "init", ActionStatus::WouldRun, 1)], |it| {
            matches!(it, OrderError::DryRun)
        }),
        (vec![mark(Mark::OutageEnded)], |it| {
            matches!(it, OrderError::NoOutage)
        }),
        (vec![rewound("a", &["b"])], |it| {
            matches!(it, OrderError::Rewind { .. })
        }),
        (vec![Record::Finished, intent("a", "init")], |it| {
            matches!(it, OrderError::Ended)
        }),
    ];
    for (records, is) in cases {
        let error = fold(&records).unwrap_err();
        assert!(is(&error), "{error}");
    }
}

#[test]
fn changed_runbook_is_in_force_after_resume() {
    let state = fold(&[
        failed("a", "trial-restore"),
        Record::Finished,
        resumed(Some(text("second"))),
        // It never acted, so the runbook may have another action instead.
        intent("a", "init"),
    ])
    .unwrap();
    assert_eq!(state.runbook().unwrap().name, "second");
    assert_eq!(state.header().unwrap().runbook.name, "first");
    assert_eq!(state.ended_at(), None);
    assert_eq!(state.action("a", 0).unwrap().kind, "init");
}

/// A resumed run decides by these whether it restores, exports or removes something again.
#[test]
fn each_flag_is_set_by_its_record_alone() {
    let flags = |records: &[Record]| {
        let it = fold(records).unwrap();
        let flags = [
            ("restored", it.is_restore_received()),
            ("namespaces", it.has_moved_namespaces()),
            ("landing", it.has_started_landing()),
            ("ended", it.has_ended_before()),
            ("cleanup", it.is_cleaning_up()),
            ("undo", it.has_started_undo()),
            ("source", it.is_source_serving_again()),
        ];
        let set: Vec<_> = flags.iter().filter(|it| it.1).map(|it| it.0).collect();
        set.join(" ")
    };
    let (restored, moved) = (
        || mark(Mark::RestoreReceived),
        || mark(Mark::NamespacesMoved),
    );
    let back = || Record::RollingBack {
        lost_writes: None,
        why: String::new(),
    };
    let undoing = Record::Undoing {
        action: ActionId::new("a", 0, "k"),
        calls: Vec::new(),
    };
    assert_eq!(flags(&[intent("a", "k"), back()]), "");
    assert_eq!(flags(&[restored()]), "restored");
    assert_eq!(flags(&[moved()]), "namespaces");
    assert_eq!(flags(&[restored(), moved(), rewound("a", &["a"])]), "");
    assert_eq!(flags(&[intent("a", RETURN_TO_SOURCE)]), "landing");
    assert_eq!(flags(&[Record::Finished, resumed(None)]), "ended");
    assert_eq!(
        flags(&[Record::resumed("0.2.0", None, None, true)]),
        "cleanup"
    );
    assert_eq!(flags(&[back(), undoing]), "undo");
    assert_eq!(
        flags(&[mark(Mark::OutageStarted), back(), mark(Mark::OutageEnded)]),
        "source"
    );
}

#[test]
fn resumed_run_knows_what_earlier_processes_did_and_agreed_to() {
    let state = fold(&[
        Record::Confirmed {
            step: "a".into(),
            question: "seal?".into(),
            approved_by: String::new(),
        },
        intent("a", "back-up"),
        intent("a", "back-up"),
        done("a", "back-up", 1),
        Record::Resumed {
            baoctl: String::new(),
            pid: 1,
            runbook: None,
            max_outage_ms: Some(3000),
            cleanup: false,
        },
        resumed(None),
        intent("b", "init"),
        done("b", "init", 2),
    ])
    .unwrap();
    let kinds = ["back-up", "init", "restore"];
    assert_eq!(
        kinds.map(|it| state.was_done_earlier(it)),
        [true, false, false]
    );
    assert_eq!(kinds.map(|it| state.count_intents(it)), [2, 1, 0]);
    assert!(state.is_confirmed("a", "seal?") && !state.is_confirmed("a", "remove?"));
    assert_eq!(state.max_outage(), Some(Duration::from_secs(3)));
    let facts: Vec<_> = state.facts().map(|(name, it)| (name, &it.value)).collect();
    assert_eq!(facts, [("found", &json!(2))]);
    assert_eq!(state.records(), 9);
}

#[test]
fn record_of_another_action_or_direction_is_refused() {
    assert_eq!(fold(&[Record::RolledBack]), Err(OrderError::Direction));
    let refused = Record::Refused {
        action: ActionId::new("a", 0, "join"),
        why: String::new(),
    };
    for record in [failed("a", "join"), refused] {
        let found = fold(&[intent("a", "init"), record]);
        assert!(matches!(found, Err(OrderError::Kind { .. })), "{found:?}");
    }
}

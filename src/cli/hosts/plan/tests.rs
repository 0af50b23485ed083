//! Plans commands for three machines that do as they are told.

use std::cell::RefCell;
use std::collections::BTreeSet;

use clap::{Arg, ArgMatches, Command, CommandFactory};
use itertools::Itertools;
use serde_json::json;

use super::*;
use crate::cli::hosts::flags::{ANSWERS, OUTPUT, is_sent};
use crate::cli::{Cli, check_command_line};
use baoctl_core::model::Reach;

const NAMES: [&str; 3] = ["a", "b", "c"];
const CLUSTER: &str = "migrate-raft:done join:done join:done";

thread_local! {
    static ROOT: RefCell<Command> = RefCell::new(Cli::command());
}

/// Returns a machine that is `off`, is `new`, or has a run such as `upgrade:stopped@OPERATION`. The second one leads.
fn machine(at: usize, state: &str) -> MachineState {
    let name = NAMES[at];
    if state == "off" {
        return MachineState::Off(CommandError::new(Exit::Failed, format!("{name} is off")));
    }
    let (state, operation) = state
        .split_once('@')
        .map_or((state, None), |it| (it.0, Some(it.1)));
    let run = state.split_once(':').map(|(command, phase)| {
        // The ids order the runs.
        let id = match (command, phase) {
            (_, "earlier") => "-1",
            ("rotate-keys", _) => "1",
            _ => "0",
        };
        json!({
            "run": operation.unwrap_or(id),
            "operation": operation,
            "ended_at": (["done", "earlier", "undone"].contains(&phase)).then_some("2020-01-01T00:00:00Z"),
            "runbook": "of-the-operator",
            "command": command,
            "arguments": {"to": if phase == "earlier" { "2.6.2" } else { "2.7.2" }, "seal": "FILE", "shares": "3", "threshold": "3"},
            "running": phase == "running",
            "finished": (["done", "earlier", "undone"].contains(&phase)),
            "rolling_back": phase.starts_with("undo"),
            "blocks_new_run": (["stopped", "running", "undoing"].contains(&phase)),
            "diagnosis": {"has_leader": true, "members": [name], "broken": {}, "stores": [], "held": []},
        })
    });
    let is_old = ["new", "join:undone", "migrate-raft:undone"].contains(&state);
    let (storage, role) = (
        if is_old { "file" } else { "raft" },
        if at == 1 { "active" } else { "standby" },
    );
    let status = json!({
        "run": run,
        "members": [{"role": role, "seal_status": {"storage_type": storage}}],
        "cluster_address": {"api": format!("https://{name}")},
    });
    MachineState::Answers(serde_json::from_value(status).unwrap())
}

/// Returns the state of a machine after a call that has succeeded.
fn follow(state: &str, words: &[String]) -> String {
    let command = match &*words[0] {
        "backup" | "cleanup" => return state.to_owned(),
        "resume" | "rollback" | "attach" => state.split(':').next().unwrap(),
        other => other,
    };
    let phase = match words.iter().find_map(|it| it.strip_prefix("--until=")) {
        _ if words[0] == "rollback" => "undone",
        _ if words[0] == "attach" => "stopped",
        Some("action:try-change" | "action:examine-members") if words[0] != "resume" => "tried",
        Some(_) => "stopped",
        None => "done",
    };
    format!("{command}:{phase}")
}

fn parse(line: &str) -> Result<ArgMatches, clap::Error> {
    let line = format!("baoctl {line} --host=a,b,me@c.example");
    ROOT.with_borrow_mut(|it| it.try_get_matches_from_mut(line.split_whitespace()))
}

/// Returns the calls of a command, and its end. The call with the number `failing` fails.
fn simulate(matches: &ArgMatches, states: &str, failing: usize) -> (Vec<Call>, Decision) {
    ROOT.with_borrow(|root| {
        let (request, mut calls) = (HostsRequest::read(matches, root).unwrap(), Vec::new());
        let mut now: Vec<String> = states.split(' ').map(str::to_owned).collect();
        let states = (0..3).map(|at| machine(at, &now[at])).collect();
        let mut seen = vec![Observed {
            exit: Exit::Done,
            states,
        }];
        loop {
            let last = calls.len();
            match plan_next(&request, &seen) {
                Decision::Ask(at) => seen[last].states[at] = machine(at, &now[at]),
                Decision::Call(call) => {
                    if call.kind == CallKind::Change {
                        now[call.machine] = follow(&now[call.machine], &call.words);
                    }
                    let exit = if last == failing {
                        Exit::Failed
                    } else {
                        Exit::Done
                    };
                    seen.push(seen[last].follow(&call, exit));
                    calls.push(call);
                }
                end => return (calls, end),
            }
        }
    })
}

fn run(line: &str, states: &str) -> (String, Decision) {
    let (calls, end) = simulate(&parse(line).unwrap(), states, usize::MAX);
    let mut calls = calls.iter().map(|it| {
        format!(
            "{} {}",
            NAMES[it.machine],
            it.words[..it.words.len() - 1].join(" ")
        )
    });
    (calls.join("; ").replace("--until=action:", "to "), end)
}

fn list_states() -> Vec<String> {
    let mut all = [
        CLUSTER,
        "new new new",
        "migrate-raft:done new new",
        "migrate-raft:done join:done off",
        "off off off",
    ]
    .map(str::to_owned)
    .to_vec();
    for phase in ["tried", "stopped", "running", "done", "undoing", "undone"] {
        all.push(format!("migrate-raft:{phase} new new"));
        all.push(format!("restore:{phase} new new"));
        all.push(format!("migrate-raft:done join:{phase} new"));
        for command in ["upgrade", "migrate-seal", "repair", "rotate-keys"] {
            all.push(format!("{command}:{phase} join:done join:done"));
            all.push(format!("{command}:{phase} ").repeat(3).trim().to_owned());
        }
    }
    all
}

/// Returns a flag with a value, and the line that has it with all that it requires.
fn give(name: &str, arg: &Arg) -> Option<(String, ArgMatches)> {
    let long = arg.get_long()?;
    let flag = match long {
        _ if !arg.get_action().takes_values() => format!("--{long}"),
        "to" => "--to=2.7.3".to_owned(),
        "image" => "--image=a:b".to_owned(),
        "accept" => "--accept=keys-out".to_owned(),
        "driver" => "--driver=helm".to_owned(),
        "lose-writes-of" => "--lose-writes-of=file".to_owned(),
        "max-outage" | "grace" => format!("--{long}=5s"),
        _ => format!("--{long}=5"),
    };
    let required = match name {
        "upgrade" => "--to=2.7.2",
        "migrate-seal" => "--seal=FILE",
        "restore" if long != "from-directory" => "FILE",
        "rotate-keys" => "--shares=3 --threshold=3",
        _ => "",
    };
    let s3 = "--schedule=daily --s3=a --s3-host=a --s3-secret=a";
    let more = [
        "",
        "--repo=r",
        "--from-snapshot=f",
        "--keep-writes",
        "--overwrite",
        "--approve=a",
        "--out=o",
        "--runbook=r",
        "--schedule=daily --repo=r",
        s3,
    ];
    let matches = more.iter().find_map(|more| {
        let others = required.split(' ').chain(more.split(' '));
        let others = others
            .filter(|it| !it.starts_with(&format!("--{long}=")))
            .join(" ");
        parse(&format!("{name} {flag} {others}")).ok()
    });
    let is_refused = [
        "context",
        "namespace",
        "kubeconfig",
        "certificate",
        "config",
    ]
    .contains(&long);
    assert!(matches.is_some() || is_refused, "{name} {flag}");
    Some((flag, matches?))
}

#[test]
fn each_flag_is_forwarded_consumed_or_refused_in_each_state() {
    let (states, mut lines) = (list_states(), BTreeSet::new());
    for command in Cli::command().get_subcommands() {
        let name = command.get_name();
        let has_host = Syntax::find(name).is_some_and(|it| it.reach == Reach::Hosts);
        assert_eq!(Verb::of(name).is_some(), has_host, "{name}");
        let flags = command
            .get_arguments()
            .filter(|it| has_host && !it.is_hide_set());
        for arg in flags.filter(|it| is_sent(it.get_long().unwrap_or_default())) {
            let Some((flag, matches)) = give(name, arg) else {
                continue;
            };
            for state in &states {
                let (calls, end) = simulate(&matches, state, usize::MAX);
                assert!(
                    is_heeded(&flag, &calls, &end),
                    "{name} {flag} on {state}: {calls:?} {end:?}"
                );
                lines.extend(calls.into_iter().map(|it| it.words));
            }
        }
    }
    assert!(lines.len() > 300, "{}", lines.len());
    for words in lines {
        let words = [&["baoctl".to_owned()], &words[..]].concat();
        let parsed = ROOT.with_borrow_mut(|it| it.try_get_matches_from_mut(&words));
        assert!(parsed.is_ok(), "{words:?}: {parsed:?}");
    }
}

fn is_heeded(flag: &String, calls: &[Call], end: &Decision) -> bool {
    let name = flag[2..].split('=').next().unwrap();
    let mut own = calls
        .iter()
        .filter(|it| it.kind != CallKind::Probe && it.words[0] != "attach");
    let is_general = [&ANSWERS[..], &OUTPUT, &super::super::flags::TARGET]
        .concat()
        .contains(&name);
    match end {
        _ if is_general => own.all(|it| it.words.contains(flag)),
        _ if own.clone().any(|it| it.words.contains(flag)) => true,
        Decision::Refuse(_) => own.all(|it| it.kind != CallKind::Change),
        // A limit may have no effect only where nothing is done.
        Decision::End(..) if ["until", "from"].contains(&name) => own.next().is_none(),
        Decision::End(_, notes) => {
            let is_too_late = own.all(|it| it.machine > 0 || it.words[0] == "repair");
            is_too_late && notes.iter().any(|it| it.starts_with(flag))
        }
        Decision::Ask(_) | Decision::Call(_) => false,
    }
}

#[test]
fn all_machines_are_tried_before_one_is_changed() {
    let (tried, joins) = (
        "b join https://a --dry-run; c join https://a --dry-run",
        "b join https://a; c join https://a",
    );
    assert_eq!(
        run("migrate-raft", "new new new").0,
        format!("{tried}; a migrate-raft; {joins}")
    );
    assert_eq!(
        run("migrate-raft", "repair:done new new").0,
        format!("{tried}; {joins}")
    );
    for last in ["off", "join:undoing", "migrate-seal:stopped"] {
        for line in [
            "migrate-raft",
            "upgrade --to=2.7.2",
            "repair",
            "backup --schedule",
            "rotate-keys --shares=3 --threshold=3",
        ] {
            let (calls, end) = run(line, &format!("migrate-raft:done new {last}"));
            let is_inside_a_run = (line, last) == ("repair", "migrate-seal:stopped");
            assert_eq!(
                calls.is_empty() && matches!(end, Decision::Refuse(_)),
                !is_inside_a_run,
                "{line}, {last}: {calls}"
            );
        }
    }
}

#[test]
fn restore_is_for_the_first_machine_and_the_others_join_it() {
    let joins = "b join https://a; c join https://a";
    // The checks of the restore have passed, and `resume` has no --accept.
    let resumed = joins.replace("join", "join --accept=raft-open-rekey");
    for (line, first, expected) in [
        ("restore FILE", "new", format!("a restore FILE; {joins}")),
        (
            "restore FILE --dry-run",
            "new",
            "a restore FILE --dry-run".to_owned(),
        ),
        ("resume", "restore:stopped", format!("a resume; {resumed}")),
        ("resume", "restore:done", resumed.clone()),
        ("rollback", "restore:stopped", "a rollback".to_owned()),
        ("restore FILE", "restore:stopped", String::new()),
        ("migrate-raft", "restore:stopped", String::new()),
    ] {
        assert_eq!(run(line, &format!("{first} new new")).0, expected, "{line}");
    }
}

#[test]
fn no_call_follows_a_change_that_failed() {
    for line in [
        "upgrade --to=2.7.2",
        "repair",
        "rollback --lose-writes",
        "cleanup",
    ] {
        let matches = parse(line).unwrap();
        for failing in 0..simulate(&matches, CLUSTER, usize::MAX).0.len() {
            let (calls, end) = simulate(&matches, CLUSTER, failing);
            assert!(
                calls.len() == failing + 1 && matches!(end, Decision::End(Exit::Failed, _)),
                "{line}"
            );
        }
    }
}

#[test]
fn rounds_follow_the_actions_with_the_leader_last_and_wait_for_a_run_that_lasts() {
    let round = |words: &str| ["a", "c", "b"].map(|it| format!("{it} {words}")).join("; ");
    let rest = [round("resume to roll-members"), round("resume")].join("; ");
    let all = format!("{}; {rest}", round("upgrade to try-change --to=2.7.2"));
    assert_eq!(run("upgrade --to=2.7.2", CLUSTER).0, all);
    assert_eq!(
        run("resume", "upgrade:running upgrade:tried upgrade:tried").0,
        format!("a attach; {}; {rest}", round("resume to try-change"))
    );

    let last = "b resume to try-change; b resume to roll-members; b resume";
    assert_eq!(
        run("resume", "upgrade:done upgrade:tried upgrade:done").0,
        last
    );
    let second = "upgrade:tried upgrade:earlier upgrade:earlier";
    assert_eq!(run("upgrade --to=2.7.2", second).0, all);
    assert_eq!(run("resume", second).0, "");
}

#[test]
fn check_reports_on_the_others_and_prints_how_to_replace_a_machine() {
    let states = "migrate-raft:done join:done off";
    let (calls, Decision::Refuse(error)) = run("check --keys-file=k", states) else {
        panic!("a machine is off");
    };
    assert_eq!((&*calls, error.exit), ("a check; b check", Exit::Preflight));
    let next: Vec<_> = error
        .next
        .iter()
        .map(|it| shlex::split(it).unwrap())
        .collect();
    assert_eq!(
        next[0].join(" "),
        "baoctl repair --gone c --host a,b --keys-file k"
    );
    assert_eq!(
        next[1].join(" "),
        "baoctl migrate-raft --host a,b,NEW --keys-file k"
    );
    assert!(next.iter().all(|it| check_command_line(it).is_ok()));
    assert_eq!(
        run("repair --gone=c", states).0,
        "b repair --gone=c to examine-members; a repair https://b --gone=c; b repair --gone=c"
    );
    assert_eq!(run("repair --gone=a", states).0, "");
    assert_eq!(run("report", states).0, "a report; b report");
}

#[test]
fn leader_saves_the_snapshot_and_rotates_the_keys() {
    assert_eq!(
        run("backup /srv", "off join:done join:done").0,
        "b backup /srv"
    );
    assert_eq!(
        run("backup --schedule", CLUSTER)
            .0
            .matches("--schedule=daily")
            .count(),
        3
    );
    let rotate = "rotate-keys --shares=3 --threshold=3";
    assert_eq!(run(rotate, CLUSTER).0, format!("b {rotate}"));
    assert_eq!(
        run(rotate, "rotate-keys:stopped join:done join:done").0,
        "a resume"
    );
    // Not the upgrade, which is still the newest run of the others.
    assert_eq!(
        run("rollback", "upgrade:done rotate-keys:done upgrade:done").0,
        "b rollback 1"
    );
}

#[test]
fn command_without_a_name_leaves_earlier_runs_alone() {
    for (line, states, calls) in [
        ("resume", "upgrade:tried join:done join:stopped", "c resume"),
        (
            "rollback",
            "migrate-seal:done migrate-seal:done join:stopped",
            "c rollback",
        ),
        (
            "rollback",
            "migrate-seal:done migrate-seal:done join:undone",
            "",
        ),
        (
            "rollback",
            "upgrade:tried upgrade:earlier upgrade:earlier",
            "a rollback 0",
        ),
        (
            "cleanup",
            "upgrade:done rotate-keys:done upgrade:done",
            "b cleanup",
        ),
    ] {
        assert_eq!(run(line, states).0, calls, "{line} on {states}");
    }
}

#[test]
fn only_a_run_that_clients_wait_for_is_offered_without_a_machine() {
    for (states, offers) in [
        ("migrate-raft:stopped new off", 1),
        ("upgrade:stopped upgrade:stopped off", 0),
    ] {
        let (_, end) = run("resume", states);
        assert!(
            matches!(&end, Decision::Refuse(it) if it.next.len() == offers),
            "{end:?}"
        );
    }
}

#[test]
fn rollback_undoes_the_runs_of_one_operation_and_none_before_a_refused_command() {
    for (states, calls) in [
        (
            "repair:done@1 repair:done@2 repair:done@2",
            "c rollback 2; b rollback 2",
        ),
        ("repair:done@1 repair:stopped@2 repair:done", "b rollback 2"),
        (
            "upgrade:tried@2 upgrade:done@1 upgrade:done@1",
            "a rollback 2",
        ),
        ("upgrade:undone@2 upgrade:done@1 upgrade:done@1", ""),
        (
            "upgrade:undone@2 upgrade:done@2 upgrade:done@1",
            "b rollback 2",
        ),
        ("restore:tried@2 upgrade:done@1 upgrade:done@1", ""),
    ] {
        assert_eq!(run("rollback", states).0, calls, "{states}");
    }
    let other = run(
        "upgrade --to=2.7.3",
        "upgrade:done@1 upgrade:tried@1 upgrade:done@1",
    );
    assert!(matches!(other, (calls, Decision::Refuse(_)) if calls.is_empty()));

    for (line, year, is_refused) in [
        ("rollback", 2021, true),
        ("rollback", 2019, false),
        ("rollback upgrade", 2021, false),
    ] {
        let matches = parse(line).unwrap();
        ROOT.with_borrow(|root| {
            let mut request = HostsRequest::read(&matches, root).unwrap();
            request.refused = Some(RefusedCommand {
                command: "migrate-seal".to_owned(),
                started_at: format!("{year}-01-01T00:00:00Z").parse().unwrap(),
            });
            let states = (0..3).map(|at| machine(at, "upgrade:done@1")).collect();
            let exit = Exit::Done;
            let next = plan_next(&request, &[Observed { exit, states }]);
            assert_eq!(matches!(next, Decision::Refuse(_)), is_refused, "{next:?}");
        });
    }
}

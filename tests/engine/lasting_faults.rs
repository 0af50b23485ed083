//! Each outside call of the outage, and of its rollback, fails for good. Clients are served anyway.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baoctl_engine::{Error, RollbackOptions, RunOutcome};
use tokio::time::{Instant, sleep};

use crate::scenario::{ONE, RUNBOOKS, Scenario};
use crate::scripted::{
    Consent, Fault, Faults, Lab, Mishap, ProcessEnd, in_virtual_time, run_schedules,
};

/// The calls without which no rollback gets the source to serve: `docs/guide/roll-back.md`.
const ALWAYS_NEEDED: [&str; 6] = [
    "read closed_services",
    "open the Service",
    "read secret",
    "openbao-0: unseal",
    "read instance",
    "read seal_status",
];
/// Those that it needs only once the source's process has ended.
const NEEDED_TO_START: [&str; 8] = [
    "stop openbao-0",
    "stop openbao-1",
    "stop openbao-2",
    "return to the first revision",
    "read read_entry",
    "remove core/migration",
    "start openbao-0",
    "read release",
];

/// Calls that use the same means, and so fail together.
const SAME_MEANS: [&[&str]; 3] = [
    &["write core/migration", "remove core/migration"],
    &["change the release", "return to the first revision"],
    &[
        "write the Secret Temporary",
        "write the Secret Unseal",
        "remove the Secret Temporary",
        "remove the Secret Stash",
    ],
];
const MEMBERS: [&str; 3] = ["openbao-0", "openbao-1", "openbao-2"];

fn break_call(points: usize, call: &str) -> Arc<Faults> {
    let group = SAME_MEANS.into_iter().find(|it| it.contains(&call));
    let calls = group
        .unwrap_or(&[call])
        .iter()
        .map(|it| (*it).to_owned())
        .collect();
    Arc::new(Faults::lasting(points, calls))
}

/// Lists the calls of a process from this point to the end of the outage, once for each action.
fn list_calls(faults: &Faults, from: &str) -> Vec<(usize, String)> {
    let points = faults.points();
    let at = |what: &str| points.iter().position(|it| it.contains(what)).unwrap();
    let outage = at(from) + 1..=at("mark OutageEnded");
    let (mut calls, mut seen) = (faults.trace(), BTreeSet::new());
    calls.retain(|(passed, call)| {
        let action = points[..*passed]
            .iter()
            .rposition(|it| it.starts_with("event started: "));
        outage.contains(passed) && seen.insert((action, call.clone()))
    });
    calls
}

/// True if a member in clients' reach leads with data that stays.
fn is_served(lab: &Lab) -> bool {
    let is_reseeded = lab.state().count_intents("store-keys") > 0;
    let mut world = lab.world();
    world.tick();
    let serving = MEMBERS.into_iter().filter(|name| world.is_active(name));
    let serving = serving.map(|name| world.server(name).unwrap());
    let serving = serving.filter(|it| is_reseeded || it.open.as_deref() == Some("old"));
    let serving = serving.count();
    assert!(serving <= 1, "two servers take writes");
    serving == 1 && !world.is_closed
}

/// Rolls back, with `--lose-writes` if the plain command asks for that.
async fn roll_back(lab: &mut Lab, faults: &Arc<Faults>) -> ProcessEnd {
    lab.rollback = Some(RollbackOptions::default());
    let ended = lab.process(faults).await;
    if !matches!(
        ended,
        ProcessEnd::Returned(Err(Error::WouldLoseWrites { .. }))
    ) {
        return ended;
    }
    lab.rollback.as_mut().unwrap().lose_writes = true;
    lab.process(faults).await
}

/// Rolls back while the call fails, expects served clients, and completes that without the fault.
async fn recover(mut lab: Lab, faults: &Arc<Faults>, call: &str) -> Result<(), String> {
    let source = lab.world().source;
    let runs = lab
        .world()
        .server(MEMBERS[0])
        .is_some_and(|it| it.storage == source);
    let ended = roll_back(&mut lab, faults).await;
    sleep(Duration::from_secs(10)).await;
    lab.check_source();
    let is_needed = ALWAYS_NEEDED.contains(&call) || !runs && NEEDED_TO_START.contains(&call);
    if !is_served(&lab) && !is_needed {
        return Err(format!(
            "no server (the source ran: {runs}): {}",
            ended.message()
        ));
    }
    match roll_back(&mut lab, &Arc::new(Faults::none())).await {
        ProcessEnd::Returned(Ok(RunOutcome::RolledBack)) => {}
        ended => return Err(format!("without the fault: {}", ended.message())),
    }
    let told = lab.events().join("\n");
    for member in MEMBERS {
        if told.contains(&format!("on the volume of {member}, move `vault.db`")) {
            lab.world().member_mut(member).raft = None;
        }
    }
    lab.check_rolled_back();
    Ok(())
}

#[test]
fn clients_are_served_although_any_call_of_the_outage_fails_for_good() {
    let mut cases = Vec::new();
    for runbook in RUNBOOKS {
        let faults = Arc::new(Faults::count_records());
        assert!(in_virtual_time(Lab::new(runbook, ONE).process(&faults)).is_finished());
        let calls = list_calls(&faults, "after the mark OutageStarted");
        assert!(calls.len() > 30, "{calls:?}");
        cases.extend(calls.into_iter().map(|(at, call)| (runbook, at, call)));
    }
    let names: Vec<String> = cases.iter().map(|it| format!("{it:?}")).collect();
    let schedules = run_schedules(0..cases.len(), &names, |case| {
        let (runbook, at, call) = &cases[case];
        let (lab, faults) = (Lab::new(runbook, ONE), break_call(*at, call));
        in_virtual_time(async {
            lab.process(&faults).await;
            sleep(Duration::from_secs(10)).await;
            lab.check_source();
            if is_served(&lab) {
                return Ok(());
            }
            recover(lab, &faults, call).await
        })
    });
    println!("{schedules} lasting faults");
}

#[test]
fn run_in_a_pipeline_rolls_back_after_a_failure_that_loses_nothing() {
    let runbook = "migrate-raft";
    let faults = Arc::new(Faults::count_records());
    assert!(in_virtual_time(Lab::new(runbook, ONE).process(&faults)).is_finished());
    let mut rolled_back = 0;
    let calls = list_calls(&faults, "after the mark OutageStarted");
    for (at, call) in calls.into_iter().step_by(5) {
        let mut lab = Lab::new(runbook, ONE);
        lab.consent = Consent::InPipeline;
        in_virtual_time(async {
            let ended = lab.process(&break_call(at, &call)).await;
            sleep(Duration::from_secs(10)).await;
            lab.check_source();
            let state = lab.state();
            let is_needed = ALWAYS_NEEDED.contains(&&*call) || NEEDED_TO_START.contains(&&*call);
            let is_excused = state.may_have_client_writes() || is_needed;
            assert!(is_served(&lab) || is_excused, "{call}: {}", ended.message());
            rolled_back += usize::from(state.is_rolling_back() && is_served(&lab));
        });
    }
    assert!(rolled_back > 1, "{rolled_back}");
}

#[test]
fn clients_are_served_although_any_call_of_the_rollback_fails_for_good() {
    let stop_after = async |runbook, step| {
        let lab = Lab::new(runbook, ONE).ranged(None, Some(step));
        lab.process(&Arc::new(Faults::none())).await;
        lab
    };
    let mut cases = BTreeSet::new();
    for (runbook, step) in [
        ("migrate-by-restore", "unseal"),
        ("migrate-by-restore", "land"),
        ("operator-migrate", "apply"),
        ("operator-migrate", "init"),
        ("migrate-raft", "init"),
        ("reseed", "land"),
    ] {
        let faults = Arc::new(Faults::count_records());
        in_virtual_time(async { roll_back(&mut stop_after(runbook, step).await, &faults).await });
        let calls = list_calls(&faults, "after the journal is opened").into_iter();
        cases.extend(calls.map(|(_, call)| (runbook, step, call)));
    }
    let cases = Vec::from_iter(cases);
    let names: Vec<String> = cases.iter().map(|it| format!("{it:?}")).collect();
    let schedules = run_schedules(0..cases.len(), &names, |case| {
        let (runbook, step, call) = &cases[case];
        in_virtual_time(async {
            recover(stop_after(runbook, step).await, &break_call(0, call), call).await
        })
    });
    println!("{schedules} lasting faults");
}

/// Returns the last point of an undisturbed `migrate-raft` with this text.
fn find_point(what: &str) -> usize {
    let points = Scenario::of("migrate-by-restore", ONE)
        .undisturbed()
        .points();
    points.iter().rposition(|it| it.contains(what)).unwrap()
}

#[test]
fn rollback_completes_although_the_data_directory_takes_no_lock() {
    let (mut lab, faults) = (
        Lab::new("migrate-by-restore", ONE),
        break_call(0, "write core/migration"),
    );
    in_virtual_time(async {
        assert!(!lab.process(&faults).await.is_finished());
        roll_back(&mut lab, &faults).await;
        lab.check_rolled_back();
    });
}

/// Returns the time from the first call with this text until a member serves the old data.
async fn time_to_serve(lab: &Lab, from: &'static str) -> Duration {
    let called = Arc::new(Mutex::new(None));
    let noted = called.clone();
    let faults = Arc::new(Faults::none().watched_by(Box::new(move |call| {
        if call.starts_with("openbao-") && call.ends_with(from) {
            noted.lock().unwrap().get_or_insert_with(Instant::now);
        }
    })));
    let watch = async {
        for _ in 0..600 {
            sleep(Duration::from_secs(1)).await;
            let since = *called.lock().unwrap();
            if let Some(since) = since.filter(|_| !lab.state().is_in_outage() && is_served(lab)) {
                return since.elapsed();
            }
        }
        Duration::MAX
    };
    tokio::join!(lab.process(&faults), watch).1
}

#[test]
fn majority_with_the_data_does_not_wait_for_a_follower_that_hangs() {
    let scenario = Scenario::of("migrate-by-restore", ONE);
    let [plain, hung] = [scenario, scenario.with(Mishap::FollowerHangs)]
        .map(|it| in_virtual_time(time_to_serve(&it.lab(), "snapshot-force")));
    println!("{plain:?} undisturbed, {hung:?} with a follower that hangs");
    // Only when all followers have the data does a restart end the leader's sleep.
    let sleep = Duration::from_secs(5);
    assert!(plain < sleep);
    assert!(hung <= plain + sleep + Duration::from_secs(12));
}

#[test]
fn majority_is_unsealed_although_a_follower_hangs_after_the_restore() {
    let crash = find_point("started: unseal");
    for member in &MEMBERS[1..] {
        let lab = Lab::new("migrate-by-restore", ONE);
        in_virtual_time(async {
            lab.process(&Arc::new(Faults::at(crash, Fault::Crash)))
                .await;
            lab.world().server_mut(member).unwrap().hangs = true;
            let waited = time_to_serve(&lab, "unseal").await;
            assert!(waited < Duration::from_secs(10), "{member}: {waited:?}");
        });
    }
}

#[test]
fn server_that_does_not_start_is_rolled_back_after_30_s_without_answer() {
    let mut lab = Lab::new("migrate-by-restore", ONE);
    lab.consent = Consent::UntilOutage;
    lab.world().fails_on_raft = true;
    let waited = in_virtual_time(time_to_serve(&lab, ": seal"));
    assert!((30..40).contains(&waited.as_secs()), "{waited:?}");
    let question = lab.questions().pop().unwrap();
    assert!(
        question.consequences[0].contains("After 30 s"),
        "{question:?}"
    );
    lab.check_rolled_back();
}

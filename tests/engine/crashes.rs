//! A crash at any point of a run, and the resume after it, end in the same state as an undisturbed
//! run.
//!
//! A point is a moment before or after a call that changes something, before or after a local copy
//! is written, and each event of the engine. `crash_points_separate_all_records` checks that there
//! is one between any two records of the journal.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use baoctl_core::journal::Record;

use crate::scenario::{ONE, RESTORING, RUNBOOKS, Scenario, THREE_OF_FIVE, run_to_end};
use crate::scripted::{
    Dice, Fault, Faults, Lab, Loss, Mishap, ProcessEnd, in_virtual_time, run_schedules,
};

/// Crashes at one point, resumes, and checks the end.
async fn crash_at(lab: &Lab, point: usize) -> Result<(), String> {
    let ended = lab
        .process(&Arc::new(Faults::at(point, Fault::Crash)))
        .await;
    if !matches!(ended, ProcessEnd::Killed) {
        return Err(format!("it did not die, but ended: {}", ended.message()));
    }
    lab.check_source();
    run_to_end(lab, 1).await
}

/// Crashes at every `every`th point from the one named `from` on.
fn crash_everywhere(scenario: Scenario, from: &str, every: usize) {
    let points = scenario.undisturbed().points();
    let first = points.iter().position(|point| point.contains(from));
    let chosen = (first.unwrap()..points.len()).step_by(every);
    run_schedules(chosen, &points, |point| {
        in_virtual_time(crash_at(&scenario.lab(), point))
    });
}

#[test]
fn migrate_by_restore_resumes_after_crash_at_any_point() {
    crash_everywhere(Scenario::of("migrate-by-restore", ONE), "", 1);
}

#[test]
fn operator_migrate_refuses_child_namespaces() {
    let lab = Scenario::of("operator-migrate", ONE).lab();
    lab.world().add_namespace();
    in_virtual_time(async {
        let ended = lab.process(&Arc::new(Faults::none())).await;
        assert!(
            ended.message().contains("data-namespaces"),
            "{}",
            ended.message()
        );
        lab.check_source();
    });
}

#[test]
fn rescue_of_a_stopped_server_resumes_after_crash_at_any_point() {
    for runbook in ["migrate-by-restore", "migrate-raft", "operator-migrate"] {
        crash_everywhere(Scenario::of(runbook, ONE).upgraded(), "", 3);
    }
}

#[test]
fn rescue_beside_another_cluster_resumes_after_crash_at_any_point() {
    crash_everywhere(Scenario::of("migrate-raft", ONE).replaced(), "", 2);
    for runbook in ["migrate-by-restore", "operator-migrate"] {
        let scenario = Scenario::of(runbook, ONE).replaced();
        crash_everywhere(scenario, "started: stash-unseal-key", 5);
    }
}

#[test]
fn migrate_raft_resumes_after_crash_at_any_point() {
    crash_everywhere(Scenario::of("migrate-raft", ONE), "", 1);
}

#[test]
fn operator_migrate_resumes_after_crash_at_any_point() {
    crash_everywhere(Scenario::of("operator-migrate", ONE), "", 1);
}

#[test]
fn single_voter_resumes_after_crash_at_any_point() {
    for runbook in RUNBOOKS {
        crash_everywhere(Scenario::of(runbook, ONE).single(), "started: back-up", 2);
    }
}

#[test]
fn reseed_resumes_after_crash_at_any_point() {
    crash_everywhere(Scenario::of("reseed", ONE), "started: abandon-data", 1);
}

#[test]
fn resume_after_crash_between_unseal_shares() {
    for runbook in RUNBOOKS {
        crash_everywhere(Scenario::of(runbook, THREE_OF_FIVE), "scratch: unseal", 3);
    }
}

#[test]
fn resume_after_crash_while_failed_restore_is_cleared() {
    for scenario in RESTORING.map(|it| it.with(Mishap::LeaderDies)) {
        crash_everywhere(scenario, "openbao-0: snapshot-force", 1);
    }
}

#[test]
fn resume_after_crash_while_follower_missed_restore() {
    let scenario = Scenario::of("migrate-by-restore", ONE).with(Mishap::FollowerMisses);
    crash_everywhere(scenario, "openbao-0: snapshot-force", 4);
}

/// The two others have the data, and clients wait.
#[test]
fn follower_that_misses_the_restore_joins_again_later() {
    for mishap in [Mishap::FollowerHangs, Mishap::FollowerMisses] {
        let lab = Scenario::of("migrate-by-restore", ONE).with(mishap).lab();
        in_virtual_time(async {
            let ended = lab.process(&Arc::new(Faults::none())).await;
            assert!(ended.is_finished(), "{}", ended.message());
            lab.check();
            let records = lab.records();
            let is_rewound = |it: &Record| matches!(it, Record::Rewound { .. });
            assert!(!records.iter().any(is_rewound));
            let outage = lab.state().outage_seconds().unwrap();
            assert!(outage < 90.0, "{outage} s");
        });
    }
}

#[test]
fn resume_after_crash_while_lost_follower_rejoins() {
    let scenario = Scenario::of("migrate-by-restore", ONE).with(Mishap::FollowerDies);
    crash_everywhere(scenario, "openbao-0: snapshot-force", 1);
}

#[test]
fn resume_after_crash_with_unseal_hook() {
    for runbook in RUNBOOKS {
        crash_everywhere(Scenario::of(runbook, ONE).hooked(), "stash-unseal-key", 3);
    }
}

/// A machine or the nodes restart: all members die together with the program. Those that start
/// again by themselves are sealed.
#[test]
fn resume_after_crash_of_run_and_all_members() {
    for (runbook, come_back) in RUNBOOKS
        .into_iter()
        .flat_map(|it| [(it, false), (it, true)])
    {
        let scenario = Scenario::of(runbook, ONE);
        let points = scenario.undisturbed().points();
        let at = |what: &str| points.iter().position(|point| point.contains(what));
        let compared =
            at("finished: compare-entries: ").or_else(|| at("finished: list-lost-data: "));
        let chosen = at("started: await-storage").unwrap()..compared.unwrap();
        run_schedules(chosen.step_by(3), &points, |point| {
            let lab = scenario.lab();
            in_virtual_time(async {
                lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                    .await;
                lab.world().restart_all(come_back);
                run_to_end(&lab, 1).await
            })
        });
    }
}

#[test]
fn crash_points_separate_all_records() {
    for runbook in RUNBOOKS {
        let lab = Scenario::of(runbook, ONE).lab();
        let faults = Arc::new(Faults::count_records());
        in_virtual_time(lab.process(&faults));
        let seen: BTreeSet<usize> = faults.records().into_iter().collect();
        let last = *seen.last().unwrap();
        assert_eq!(last, lab.records().len());
        assert!(seen.into_iter().eq(0..=last));
    }
}

/// Crashes four processes at random points in a random scenario, then resumes to the end.
fn crash_at_random(seed: usize) -> Result<(), String> {
    let mishaps = [
        None,
        Some(Mishap::LeaderDies),
        Some(Mishap::FollowerDies),
        Some(Mishap::FollowerMisses),
        Some(Mishap::FollowerHangs),
    ];
    let mut dice = Dice(0x9e37_79b9_7f4a_7c15 ^ ((seed as u64 + 1) << 32));
    let book = dice.below(RUNBOOKS.len());
    let shares = [ONE, THREE_OF_FIVE][dice.below(2)];
    let lab = Scenario {
        mishap: mishaps[dice.below(5)],
        hooked: dice.below(2) == 0,
        on_pebbledb: RUNBOOKS[book] == "operator-migrate" && dice.below(2) == 0,
        ..Scenario::of(RUNBOOKS[book], shares)
    }
    .lab();
    in_virtual_time(async {
        // The first crash may be late. The next ones come early, while the process clears
        // leftovers.
        for reach in [220, 40, 25, 12] {
            let faults = Arc::new(Faults::at(dice.below(reach), Fault::Crash));
            let ended = lab.process(&faults).await;
            lab.check_source();
            if let ProcessEnd::Returned(Err(error)) = ended {
                return Err(error.to_string());
            }
        }
        run_to_end(&lab, 1).await
    })
}

#[test]
fn resume_after_several_random_crashes() {
    run_schedules(0..200, &[], crash_at_random);
}

#[test]
#[ignore = "takes a quarter of an hour"]
fn resume_after_ten_thousand_random_schedules() {
    run_schedules(200..10_200, &[], crash_at_random);
}

/// Loses each call that changes something, or its answer. The run or its resume must finish.
fn lose_each(loss: Loss) {
    for runbook in RUNBOOKS {
        let scenario = Scenario::of(runbook, ONE);
        let calls = scenario.undisturbed().calls();
        run_schedules(0..calls.len(), &calls, |call| {
            let lab = scenario.lab();
            in_virtual_time(async {
                let ended = lab.process(&Arc::new(Faults::lose_call(call, loss))).await;
                lab.check_source();
                if ended.is_finished() {
                    lab.check();
                    return Ok(());
                }
                let first = ended.message();
                let end = run_to_end(&lab, 1).await;
                end.map_err(|then| format!("{first}; then: {then}"))
            })
        });
    }
}

#[test]
fn run_finishes_after_any_lost_answer() {
    lose_each(Loss::Answer);
}

#[test]
fn run_finishes_after_any_lost_call() {
    lose_each(Loss::Request);
}

#[test]
fn call_with_unknown_outcome_is_observed_before_retry() {
    for (runbook, call, times) in [
        // The call arrived, which an observation shows.
        ("migrate-by-restore", "openbao-0: snapshot-force", 1),
        ("migrate-by-restore", "openbao-0: seal", 1),
        // The keys are lost with the answer: the first cluster is moved aside before the second
        // init.
        ("migrate-by-restore", "openbao-0: init", 2),
    ] {
        let scenario = Scenario::of(runbook, ONE);
        let calls = scenario.undisturbed().calls();
        let number = calls.iter().position(|made| made == call).unwrap();
        let lab = scenario.lab();
        let faults = Arc::new(Faults::lose_call(number, Loss::Answer));
        in_virtual_time(async {
            let ended = lab.process(&faults).await;
            assert!(ended.is_finished(), "{call}: {}", ended.message());
            lab.check();
        });
        let made = faults.calls();
        let of_it: Vec<usize> = (0..made.len()).filter(|at| made[*at] == call).collect();
        assert_eq!(of_it.len(), times, "{call}");
        if let [first, second] = of_it[..] {
            let aside = "set the raft files of openbao-0 aside".to_owned();
            assert!(made[first..second].contains(&aside));
        }
    }
}

#[test]
fn failed_observation_is_retried() {
    let lab = Scenario::of("migrate-by-restore", ONE).lab();
    in_virtual_time(async {
        let ended = lab.process(&Arc::new(Faults::lose_read(3))).await;
        assert!(ended.is_finished(), "{}", ended.message());
        lab.check();
    });
    let retries = lab.events().into_iter();
    assert_eq!(
        retries
            .filter(|events| events == "retry: preflight")
            .count(),
        1
    );
}

#[test]
fn run_finishes_after_any_failed_observation() {
    for runbook in RUNBOOKS {
        let scenario = Scenario::of(runbook, ONE);
        let reads = scenario.undisturbed().reads();
        let (runs, resumed) = (reads.div_ceil(7), AtomicUsize::new(0));
        run_schedules((0..reads).step_by(7), &[], |read| {
            let lab = scenario.lab();
            in_virtual_time(async {
                let ended = lab.process(&Arc::new(Faults::lose_read(read))).await;
                resumed.fetch_add(usize::from(!ended.is_finished()), Ordering::Relaxed);
                let first = ended.message();
                let end = run_to_end(&lab, 1).await;
                end.map_err(|then| format!("{first}; then: {then}"))
            })
        });
        // Nearly every run finishes without a second process.
        let resumed = resumed.into_inner();
        assert!(resumed * 20 < runs, "{resumed} of {runs} {runbook} {reads}");
    }
}

/// Neither a person nor a second process is needed.
#[test]
fn run_finishes_although_api_server_is_away_for_a_minute() {
    for runbook in RUNBOOKS {
        let scenario = Scenario::of(runbook, ONE);
        let reads = scenario.undisturbed().reads();
        run_schedules((0..reads).step_by(31), &[], |read| {
            let lab = scenario.lab();
            in_virtual_time(async {
                let ended = lab.process(&Arc::new(Faults::lose_api(read))).await;
                if ended.is_finished() {
                    lab.check();
                    return Ok(());
                }
                Err(ended.message())
            })
        });
    }
}

/// The length of an outage has bounds if a killed process ended it without a record.
#[test]
fn outage_end_missed_by_killed_run_is_reported_with_bounds() {
    for (runbook, point, seen) in [
        ("migrate-by-restore", "before the mark OutageEnded", false),
        ("reseed", "before the mark OutageEnded", false),
        ("migrate-by-restore", "before openbao-0: unseal", true),
    ] {
        let scenario = Scenario::of(runbook, ONE);
        let points = scenario.undisturbed().points();
        let at = points.iter().rposition(|it| it.contains(point)).unwrap();
        in_virtual_time(async {
            let lab = scenario.lab();
            crash_at(&lab, at).await.unwrap();
            let (most, least) = (lab.state().outage_seconds(), lab.state().outage_at_least());
            assert_eq!(least.is_none(), seen, "{runbook}, {point}");
            assert!(least <= most);
        });
    }
}

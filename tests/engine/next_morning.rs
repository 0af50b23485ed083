//! A run stops before its outage, or continues much later. The source keeps its unseal key.

use std::sync::Arc;

use baoctl_core::journal::Record;
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;

use crate::scenario::{ONE, RUNBOOKS, Scenario, run_to_end};
use crate::scripted::{Fault, Faults, Lab, ProcessEnd, in_virtual_time};

fn read_unseal_key(lab: &Lab) -> String {
    let world = lab.world();
    let key = &world.secrets[&SecretName::Unseal]["unseal-key"];
    key.expose_secret().to_owned()
}

pub fn has_unseal_key(lab: &Lab) -> bool {
    !read_unseal_key(lab).is_empty()
}

fn find_point(scenario: Scenario, name: &str) -> usize {
    let points = scenario.undisturbed().points();
    points.iter().position(|it| it.ends_with(name)).unwrap()
}

/// Returns a run that was killed with the key stashed, after a trial of 13 hours ago.
async fn stop_overnight(scenario: Scenario, point: usize) -> Lab {
    let lab = scenario.lab();
    lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
        .await;
    let fact = lab.state().fact("trial-result").unwrap().clone();
    let now: jiff::Timestamp = fact["at"].as_str().unwrap().parse().unwrap();
    let old = now - jiff::SignedDuration::from_hours(13);
    lab.rewrite_journal(&now.to_string(), &old.to_string());
    lab
}

fn count_results(lab: &Lab, kind: &str) -> usize {
    let is_result =
        |it: &Record| matches!(it, Record::Result { action, .. } if action.kind == kind);
    lab.records().into_iter().filter(is_result).count()
}

#[test]
fn resume_repeats_an_outdated_trial_restore() {
    for runbook in RUNBOOKS {
        let scenario = Scenario::of(runbook, ONE);
        let point = find_point(scenario, "started: seal-source");
        in_virtual_time(async {
            let lab = stop_overnight(scenario, point).await;
            run_to_end(&lab, 1).await.unwrap();
            assert_eq!(count_results(&lab, "trial-restore"), 2, "{runbook}");
            let stores = if runbook == "migrate-raft" { 2 } else { 0 };
            assert_eq!(count_results(&lab, "trial-store"), stores, "{runbook}");
        });
    }
}

#[test]
fn signal_before_the_seal_returns_the_key_that_the_secret_had() {
    let own = Scenario::of("migrate-raft", ONE).hooked();
    for scenario in [own, own.replaced()] {
        let point = find_point(scenario, "finished: stash-unseal-key: Done");
        let lab = scenario.lab();
        let key = read_unseal_key(&lab);
        in_virtual_time(async {
            let faults = Arc::new(Faults::at(point, Fault::Signals(1)));
            assert!(!lab.process(&faults).await.is_finished());
            assert_eq!(count_results(&lab, "stash-unseal-key"), 1);
            assert_eq!(read_unseal_key(&lab), key);
            assert!(!lab.world().secrets.contains_key(&SecretName::Stash));
            run_to_end(&lab, 1).await.unwrap();
        });
    }
}

/// The process repeats the trial, is refused for its token, and returns the key.
#[test]
fn run_ends_after_crash_at_any_point_of_a_withdrawal() {
    let scenario = Scenario::of("migrate-raft", ONE).single().hooked();
    let stop = find_point(scenario, "started: seal-source");
    for point in 0.. {
        let was_killed = in_virtual_time(async {
            let lab = stop_overnight(scenario, stop).await;
            let left = std::mem::take(&mut lab.world().token_left);
            let faults = Arc::new(Faults::at(point, Fault::Crash));
            let was_killed = matches!(lab.process(&faults).await, ProcessEnd::Killed);
            assert!(was_killed || has_unseal_key(&lab));
            lab.world().token_left = left;
            let ended = run_to_end(&lab, 1).await;
            assert_eq!(ended, Ok(()), "{:?}", faults.points().last());
            was_killed
        });
        if !was_killed {
            assert!(point > 20, "the process did not reach the seal");
            break;
        }
    }
}

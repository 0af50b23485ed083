//! Members are added to a cluster that serves clients, and removed again by a rollback.

use std::sync::Arc;
use std::time::Duration;

use baoctl_engine::{RollbackOptions, RunOutcome};

use crate::scripted::{Fault, Faults, Lab, ProcessEnd, in_virtual_time, run_schedules};

async fn run_process(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

fn scaling(hooked: bool) -> Lab {
    let lab = Lab::on_raft();
    lab.world().hooked = hooked;
    lab
}

#[test]
fn scale_resumes_after_crash_at_any_point() {
    for hooked in [false, true] {
        let faults = Arc::new(Faults::none());
        in_virtual_time(async {
            let lab = scaling(hooked);
            let ended = lab.process(&faults).await;
            assert!(ended.is_finished(), "{}", ended.message());
            lab.check();
        });
        let points = faults.points();
        run_schedules(0..points.len(), &points, |point| {
            in_virtual_time(async {
                let lab = scaling(hooked);
                let crash = Arc::new(Faults::at(point, Fault::Crash));
                if !matches!(lab.process(&crash).await, ProcessEnd::Killed) {
                    return Err("it did not die".to_owned());
                }
                let ended = run_process(&lab).await;
                if !ended.is_finished() {
                    return Err(ended.message());
                }
                lab.check();
                Ok(())
            })
        });
    }
}

/// Ends a run after `step`, and prepares its rollback.
async fn after(step: &str, hooked: bool) -> Lab {
    let mut lab = scaling(hooked).ranged(None, Some(step));
    let ended = run_process(&lab).await;
    let is_ended = matches!(ended, ProcessEnd::Returned(Ok(_)));
    assert!(is_ended, "{}", ended.message());
    lab.rollback = Some(RollbackOptions::default());
    lab
}

fn check_former_members(lab: &Lab) {
    lab.check_rolled_back();
    let world = lab.world();
    assert!(world.is_active("openbao-0"));
    assert_eq!(world.group_of("openbao-0").unwrap().peers.len(), 1);
}

/// No point may cost the cluster its majority: the scripted platform reports that.
#[test]
fn rollback_of_scale_completes_after_crash_at_any_point() {
    let is_rolled_back =
        |ended: &ProcessEnd| matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack)));
    for (step, hooked) in [("prepare", false), ("join", false), ("finish", true)] {
        let faults = Arc::new(Faults::none());
        in_virtual_time(async {
            let lab = after(step, hooked).await;
            let ended = lab.process(&faults).await;
            assert!(is_rolled_back(&ended), "{step}: {}", ended.message());
            check_former_members(&lab);
        });
        let points = faults.points();
        run_schedules(0..points.len(), &points, |point| {
            in_virtual_time(async {
                let lab = after(step, hooked).await;
                let crash = Arc::new(Faults::at(point, Fault::Crash));
                if !matches!(lab.process(&crash).await, ProcessEnd::Killed) {
                    return Err("it did not die".to_owned());
                }
                let ended = run_process(&lab).await;
                if !is_rolled_back(&ended) {
                    return Err(ended.message());
                }
                check_former_members(&lab);
                Ok(())
            })
        });
    }
}

/// The run may stop anywhere: after a killed process the rollback finds half-joined members.
#[test]
fn rollback_follows_crash_of_scale_at_any_point() {
    let faults = Arc::new(Faults::none());
    in_virtual_time(async { scaling(false).process(&faults).await });
    let points = faults.points();
    let first = points
        .iter()
        .position(|it| it.contains("change the release"));
    run_schedules(
        (first.unwrap()..points.len()).step_by(2),
        &points,
        |point| {
            in_virtual_time(async {
                let mut lab = scaling(point % 4 < 2);
                lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                    .await;
                lab.rollback = Some(RollbackOptions::default());
                let ended = run_process(&lab).await;
                match ended {
                    ProcessEnd::Returned(Ok(RunOutcome::RolledBack)) => check_former_members(&lab),
                    ended => return Err(ended.message()),
                }
                Ok(())
            })
        },
    );
}

#[test]
fn leader_among_the_new_members_steps_down_before_it_is_removed() {
    in_virtual_time(async {
        let lab = after("finish", false).await;
        let id = lab.world().group_id("openbao-0").unwrap();
        lab.world().groups.get_mut(&id).unwrap().leader = Some("openbao-2".to_owned());
        let faults = Arc::new(Faults::none());
        let ended = lab.process(&faults).await;
        assert!(
            matches!(ended, ProcessEnd::Returned(Ok(_))),
            "{}",
            ended.message()
        );
        check_former_members(&lab);
        let is_about_peers = |it: &String| it.contains("peer") || it.contains("step down");
        let calls = faults.calls().into_iter().filter(is_about_peers);
        let expected = [
            "openbao-2: remove the peer openbao-1",
            "openbao-2: step down",
            "openbao-0: remove the peer openbao-2",
        ];
        assert_eq!(calls.collect::<Vec<_>>(), expected);
    });
}

/// Autopilot may promote a member that the rollback has just removed.
#[test]
fn rollback_keeps_the_majority_whenever_the_new_members_are_promoted() {
    let faults = Arc::new(Faults::none());
    in_virtual_time(async { scaling(false).process(&faults).await });
    let points = faults.points();
    let is_share = |it: &String| it.contains("openbao-2") && it.contains("unseal");
    let joined = points.iter().rposition(is_share).unwrap();
    for delay in 5..12 {
        in_virtual_time(async {
            let mut lab = scaling(false);
            let crash = Arc::new(Faults::at(joined, Fault::Crash));
            lab.process(&crash).await;
            assert_eq!(lab.world().group_of("openbao-0").unwrap().peers.len(), 3);
            tokio::time::sleep(Duration::from_secs(delay)).await;
            let votes = lab
                .world()
                .group_of("openbao-0")
                .unwrap()
                .votes("openbao-2");
            assert_eq!(votes, delay >= 10);
            lab.rollback = Some(RollbackOptions::default());
            let ended = run_process(&lab).await;
            let is_back = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack)));
            assert!(is_back, "after {delay} s: {}", ended.message());
            tokio::time::sleep(Duration::from_secs(5)).await;
            lab.world().elect(tokio::time::Instant::now());
            check_former_members(&lab);
        });
    }
}

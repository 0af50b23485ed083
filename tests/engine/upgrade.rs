//! `baoctl upgrade`: the members restart one at a time, and the new version leads last.

use std::sync::Arc;

use baoctl_core::model::Remedy;
use baoctl_engine::RollbackOptions;

use crate::scenario::THREE_OF_FIVE;
use crate::scripted::{Faults, ProcessEnd, in_virtual_time};
use crate::serving_case::{AFTER_TRIAL, Case, Change, END, Meanwhile, find_point, run_process};

const THREE: Case = Case::of(Change::Version);
const SINGLE: Case = Case {
    voters: 1,
    shares: THREE_OF_FIVE,
    is_chart: false,
    ..THREE
};
const FOLLOWERS_UPGRADED: &str = "step finished: followers";

#[test]
fn upgrade_resumes_after_crash_at_any_point() {
    THREE.crash_and_resume("", 1);
    SINGLE.crash_and_resume(AFTER_TRIAL, 1);
}

#[test]
fn upgrade_resumes_after_members_changed_while_run_was_dead() {
    let auto_unseal = Case {
        seal: "static",
        ..THREE
    };
    for case in [
        THREE.with(Meanwhile::LeaderChanges),
        auto_unseal.with(Meanwhile::AllRestart),
    ] {
        case.crash_and_resume(AFTER_TRIAL, 5);
    }
}

/// Trap 40. The rollback needs `--lose-writes` or `--export` exactly if the new version has led.
#[test]
fn rollback_follows_crash_of_upgrade_at_any_point() {
    THREE.crash_and_roll_back("started: preflight", 1);
    SINGLE.crash_and_roll_back(AFTER_TRIAL, 1);
}

/// Trap 40: an upgraded follower may lead before the run has saved its last snapshot.
#[test]
fn rollback_of_upgrade_finds_out_which_version_led_while_run_was_dead() {
    for meanwhile in [Meanwhile::LeaderChanges, Meanwhile::AllRestart] {
        THREE.with(meanwhile).crash_and_roll_back(AFTER_TRIAL, 4);
    }
}

#[test]
fn rollback_of_upgrade_completes_after_crash_at_any_point() {
    THREE.crash_rollback_with(END, 1, true);
    SINGLE.crash_rollback(END, 4);
    THREE
        .with(Meanwhile::LeaderChanges)
        .crash_rollback(FOLLOWERS_UPGRADED, 4);
}

#[test]
fn rollback_before_point_of_no_return_loses_nothing_despite_lose_writes() {
    let point = find_point(&THREE.undisturbed().points(), "before openbao-0: step down");
    in_virtual_time(async {
        let mut lab = THREE.crash_at(point).await;
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        THREE.roll_back(&mut lab, false).await.unwrap();
        assert_eq!(lab.world().serving().restored, None);
    });
}

#[test]
fn rollback_after_point_of_no_return_keeps_writes_up_to_last_snapshot() {
    in_virtual_time(async {
        let lab = THREE.lab().ranged(None, Some("followers"));
        lab.process(&Arc::new(Faults::none())).await;
        let written = lab.world().serving().acknowledged;
        let mut lab = lab.ranged(None, None);
        assert!(lab.process(&Arc::new(Faults::none())).await.is_finished());
        assert!(0 < written && written < lab.world().serving().acknowledged);
        THREE.roll_back(&mut lab, true).await.unwrap();
        assert_eq!(lab.world().serving().restored, Some(written));
        // The warning of broken credentials reads that snapshot, too.
        let events = lab.events();
        assert!(
            !events.iter().any(|it| it.contains("final.snap")),
            "{events:#?}"
        );
    });
}

#[test]
fn stale_deployment_between_two_restarts_leads_to_the_rollback() {
    THREE.crash_once(FOLLOWERS_UPGRADED, async |mut lab| {
        let before = lab.world().serving().before.clone();
        lab.world().serving_mut().settings = before;
        let ProcessEnd::Returned(Err(error)) = run_process(&lab).await else {
            panic!("a member has restarted with the old version");
        };
        assert_eq!(error.remedy(), Remedy::GiveUp, "{error}");
        THREE.roll_back(&mut lab, false).await
    });
}

#[test]
fn upgrade_of_five_voters_restarts_each_once_and_the_leader_last() {
    let mut calls = Case { voters: 5, ..THREE }.undisturbed().calls();
    calls.retain(|it| it.starts_with("stop ") || it.ends_with("step down"));
    let expected = [
        "stop openbao-1",
        "stop openbao-2",
        "stop openbao-3",
        "stop openbao-4",
        "openbao-0: step down",
        "stop openbao-0",
    ];
    assert_eq!(calls, expected);
}

#[test]
fn upgrade_finishes_after_any_lost_answer() {
    THREE.lose_each_answer();
}

//! `baoctl migrate-seal`: the followers restart with both seals, and the first that leads migrates.
//!
//! Each case meets standbys that answer 500 (trap 43), unseals that need `migrate` (44), and
//! servers that do not start without the seal of their data (45).

use crate::scenario::THREE_OF_FIVE;
use crate::scripted::{SHAMIR, in_virtual_time};
use crate::serving_case::{AFTER_TRIAL, Case, Change, END, Meanwhile, find_point, run_process};

const THREE: Case = Case::of(Change::Seal("static"));
const SINGLE: Case = Case {
    voters: 1,
    shares: THREE_OF_FIVE,
    is_chart: false,
    has_keys_file: false,
    ..THREE
};
const TO_SHARES: Case = Case {
    seal: "static",
    is_chart: false,
    ..Case::of(Change::Seal(SHAMIR))
};
const BETWEEN_SEALS: Case = Case {
    seal: "static",
    ..Case::of(Change::Seal("transit"))
};
const FOLLOWERS_PREPARED: &str = "before openbao-0: step down";

#[test]
fn migrate_seal_resumes_after_crash_at_any_point() {
    THREE.crash_and_resume("started: try-change", 1);
    SINGLE.crash_and_resume(AFTER_TRIAL, 1);
}

#[test]
fn rollback_follows_crash_of_migrate_seal_at_any_point() {
    THREE.crash_and_roll_back(AFTER_TRIAL, 1);
    SINGLE.crash_and_roll_back(AFTER_TRIAL, 1);
}

#[test]
fn migration_from_auto_unseal_resumes_and_rolls_back_after_crash() {
    for case in [TO_SHARES, BETWEEN_SEALS] {
        case.crash_and_resume(AFTER_TRIAL, 9);
        case.crash_and_roll_back(AFTER_TRIAL, 7);
    }
}

#[test]
fn migrate_seal_resumes_and_rolls_back_after_members_changed_while_run_was_dead() {
    for meanwhile in [Meanwhile::LeaderChanges, Meanwhile::AllRestart] {
        THREE.with(meanwhile).crash_and_resume(AFTER_TRIAL, 5);
        THREE.with(meanwhile).crash_and_roll_back(AFTER_TRIAL, 5);
    }
}

#[test]
fn rollback_of_migrate_seal_completes_after_crash_at_any_point() {
    THREE.crash_rollback(END, 1);
    SINGLE.crash_rollback(END, 5);
    TO_SHARES.crash_rollback(END, 7);
}

/// Trap 45: a follower that still has the new seal migrates the data, after the release is back.
#[test]
fn rollback_of_migrate_seal_completes_if_prepared_follower_leads_meanwhile() {
    THREE
        .with(Meanwhile::LeaderChanges)
        .crash_rollback(FOLLOWERS_PREPARED, 3);
}

/// Trap 45: the store of a member that was down still has the new seal.
#[test]
fn rollback_of_migrate_seal_completes_if_member_misses_migration_back() {
    for meanwhile in [Meanwhile::LeaderChanges, Meanwhile::AllRestart] {
        THREE.with(meanwhile).crash_rollback(END, 4);
    }
}

/// Trap 43: the former leader leads again, and answers 500.
#[test]
fn migrate_seal_resumes_while_member_with_former_seal_leads() {
    let case = THREE.with(Meanwhile::LeaderChanges);
    case.crash_once("step finished: migrate", async |lab| {
        assert!(lab.world().is_active("openbao-0") && lab.world().health("openbao-0").is_err());
        case.resume(&lab).await
    });
}

#[test]
fn rollback_of_migrate_seal_does_not_restart_member_that_has_just_unsealed_itself() {
    let case = THREE.with(Meanwhile::AllRestart);
    case.crash_once("finished: settle-seal", async |mut lab| {
        case.roll_back(&mut lab, false).await
    });
}

/// Trap 46. It stops the trial, or the first follower: the others serve on.
#[test]
fn transit_server_that_is_down_stops_the_run_and_not_its_rollback() {
    let case = Case::of(Change::Seal("transit"));
    let points = case.undisturbed().points();
    for (at, open) in [("started: try-change", 3), ("started: add-seal", 2)] {
        in_virtual_time(async {
            let mut lab = case.crash_at(find_point(&points, at)).await;
            lab.world().serving_mut().is_transit_down = true;
            let message = run_process(&lab).await.message();
            assert!(message.contains("Error configuring seal"), "{message}");
            let voters = lab.world().voters().iter();
            assert_eq!(voters.filter(|it| lab.world().is_open(it)).count(), open);
            case.roll_back(&mut lab, false).await.unwrap();
        });
    }
}

#[test]
fn migrate_seal_of_five_voters_steps_down_once_for_each_change() {
    let calls = Case { voters: 5, ..THREE }.undisturbed().calls();
    let count = |text: &str| calls.iter().filter(|it| it.contains(text)).count();
    assert_eq!((count("step down"), count("stop ")), (2, 4 + 5));
}

#[test]
fn migrate_seal_finishes_after_any_lost_answer() {
    THREE.lose_each_answer();
}

//! `baoctl rotate-keys`: the shares in force always exist, and the unseal Secret ends with them.

use std::sync::Arc;

use crate::scenario::THREE_OF_FIVE;
use crate::scripted::{Faults, in_virtual_time};
use crate::serving_case::{AFTER_TRIAL, Case, Change, Meanwhile, find_point};

/// Its only old share is in the Secret, which the run overwrites.
const THREE: Case = Case {
    has_keys_file: false,
    ..Case::of(Change::Keys(THREE_OF_FIVE))
};
const SINGLE: Case = Case {
    voters: 1,
    shares: THREE_OF_FIVE,
    is_chart: false,
    ..Case::of(Change::Keys((2, 3)))
};
const RECOVERY: Case = Case {
    seal: "static",
    ..THREE
};
const VERIFY: &str = "openbao-0: verify a share";
const FOLLOWER: &str = "openbao-2";

/// Trap 50: the shares of an interrupted verification would count twice.
#[test]
fn rotate_keys_resumes_after_crash_at_any_point() {
    THREE.crash_and_resume(AFTER_TRIAL, 1);
    SINGLE.crash_and_resume(AFTER_TRIAL, 1);
    RECOVERY.crash_and_resume(AFTER_TRIAL, 5);
}

/// Only the memory of the former leader had the rotation.
#[test]
fn rotate_keys_resumes_after_crash_at_any_point_and_change_of_leader() {
    THREE
        .with(Meanwhile::LeaderChanges)
        .crash_and_resume(AFTER_TRIAL, 1);
}

/// Trap 52: some restart right after the rotation.
#[test]
fn rotate_keys_resumes_after_crash_of_run_and_all_members() {
    for (case, every) in [(THREE, 2), (SINGLE, 5)] {
        case.with(Meanwhile::AllRestart)
            .crash_and_resume(AFTER_TRIAL, every);
    }
}

/// Once the new shares are in force, the rollback is refused and a resume finishes the run.
#[test]
fn rollback_follows_crash_of_rotate_keys_at_any_point() {
    THREE.crash_and_roll_back(AFTER_TRIAL, 1);
    SINGLE.crash_and_roll_back(AFTER_TRIAL, 1);
}

#[test]
fn rollback_of_rotate_keys_keeps_valid_shares_after_members_changed_while_run_was_dead() {
    for meanwhile in [Meanwhile::LeaderChanges, Meanwhile::AllRestart] {
        THREE.with(meanwhile).crash_and_roll_back(AFTER_TRIAL, 4);
    }
}

#[test]
fn rollback_of_rotate_keys_completes_after_crash_at_any_point() {
    THREE.crash_rollback(&format!("after {VERIFY}"), 1);
}

/// Trap 51.
#[test]
fn member_that_is_down_during_rotation_is_opened_with_the_old_shares() {
    in_virtual_time(async {
        let lab = THREE.lab();
        let world = lab.world.clone();
        let faults = Arc::new(Faults::none().watched_by(Box::new(move |call| {
            if call == VERIFY {
                world.lock().unwrap().stop(FOLLOWER);
            }
        })));
        let ended = lab.process(&faults).await;
        assert!(ended.is_finished(), "{}", ended.message());
        let unseal = format!("{FOLLOWER}: unseal");
        assert_eq!(faults.calls().iter().filter(|it| **it == unseal).count(), 1);
        THREE.check_finished(&lab).await;
    });
}

/// Trap 52.
#[test]
fn member_that_restarts_right_after_rotation_gets_the_new_key_in_the_old_shape() {
    let points = THREE.undisturbed().points();
    let first = find_point(&points, VERIFY);
    let count = points.iter().filter(|it| it.contains(VERIFY)).count();
    in_virtual_time(async {
        let lab = THREE.crash_at(first + count - 1).await;
        {
            let mut world = lab.world();
            world.stop(FOLLOWER);
            world.start(FOLLOWER).unwrap();
            for share in world.key_sets.clone().iter().flat_map(|it| &it.shares) {
                assert!(world.unseal(FOLLOWER, share).is_err());
            }
        }
        THREE.resume(&lab).await.unwrap();
    });
}

#[test]
fn rotate_keys_of_five_voters_restarts_none() {
    let calls = Case { voters: 5, ..THREE }.undisturbed().calls();
    assert!(!calls.iter().any(|it| it.starts_with("stop ")), "{calls:?}");
}

#[test]
fn rotate_keys_finishes_after_any_lost_answer() {
    THREE.lose_each_answer();
}

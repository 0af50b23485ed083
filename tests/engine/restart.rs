//! `baoctl restart`: the members restart one at a time, and nothing else changes.

use crate::scenario::THREE_OF_FIVE;
use crate::serving_case::{AFTER_TRIAL, Case, Change, Meanwhile};

const THREE: Case = Case::of(Change::Restart);
const SINGLE: Case = Case {
    voters: 1,
    shares: THREE_OF_FIVE,
    is_chart: false,
    ..THREE
};

#[test]
fn restart_resumes_after_crash_at_any_point() {
    THREE.crash_and_resume("", 1);
    SINGLE.crash_and_resume(AFTER_TRIAL, 1);
    THREE
        .with(Meanwhile::LeaderChanges)
        .crash_and_resume(AFTER_TRIAL, 5);
}

#[test]
fn rollback_of_a_restart_leaves_no_member_sealed() {
    THREE.crash_and_roll_back(AFTER_TRIAL, 1);
    SINGLE.crash_and_roll_back(AFTER_TRIAL, 1);
}

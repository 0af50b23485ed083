//! `baoctl backup --schedule`, and the schedule at the end of other runs.

use baoctl_engine::RollbackOptions;
use serde_json::json;

use crate::overwrite::crash_everywhere;
use crate::repair::finish;
use crate::scripted::{Lab, ScheduleState};

const RUNNING: ScheduleState = ScheduleState {
    has_login: true,
    job: Some("active"),
    has_saved: true,
};

fn scheduling(when: &str, before: ScheduleState) -> Lab {
    let mut lab = Lab::new("schedule-backups", (1, 1));
    lab.world().serve_from_all();
    lab.world().schedule = Some(before);
    lab.inputs.schedule = serde_json::from_value(json!({"when": when, "keep": 1})).unwrap();
    lab
}

#[test]
fn schedule_resumes_after_crash_at_any_point() {
    let removed = ScheduleState {
        has_saved: true,
        ..ScheduleState::default()
    };
    for (when, before, after) in [
        ("daily", ScheduleState::default(), RUNNING),
        ("off", RUNNING, removed),
    ] {
        crash_everywhere(
            async || scheduling(when, before),
            "",
            async |lab| {
                finish(&lab).await?;
                assert_eq!(lab.world().schedule, Some(after));
                let tried = lab
                    .state()
                    .fact("tried-schedule")
                    .cloned()
                    .unwrap_or_default();
                assert_eq!(tried["is_verified"] == true, when == "daily");
                assert!(lab.world().violations.is_empty());
                Ok(())
            },
        );
    }
}

#[test]
fn paused_schedule_runs_after_a_migration_and_pauses_with_its_rollback_through_crashes() {
    let paused = || {
        let lab = Lab::new("migrate-by-restore", (1, 1));
        lab.world().schedule = Some(ScheduleState {
            job: Some("paused"),
            ..ScheduleState::default()
        });
        lab
    };
    crash_everywhere(
        async || paused(),
        "follow-schedule",
        async |lab| {
            finish(&lab)
                .await
                .map(|()| assert_eq!(lab.world().schedule, Some(RUNNING)))
        },
    );
    let migrated = async || {
        let mut lab = paused();
        finish(&lab).await.unwrap();
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        lab
    };
    crash_everywhere(migrated, "follow-schedule", async |lab| {
        finish(&lab)
            .await
            .map(|()| assert_eq!(lab.world().schedule.unwrap().job, Some("paused")))
    });
}

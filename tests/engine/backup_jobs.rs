//! The platform's backup Jobs on the new cluster.

use std::sync::Arc;

use baoctl_checks::context::{BackupJobs, Checks, Fact, VerifiedBackups};
use baoctl_core::model::{CheckStatus, Finding};
use baoctl_engine::{RollbackOptions, RunOutcome};

use crate::scenario::ONE;
use crate::scripted::{Faults, Lab, ProcessEnd, in_virtual_time};

fn fact<F: Fact>(lab: &Lab) -> F {
    serde_json::from_value(lab.state().fact(F::NAME).unwrap().clone()).unwrap()
}

#[test]
fn snapshot_of_backup_job_is_verified_after_the_migration() {
    let lab = Lab::new("migrate-by-restore", ONE);
    in_virtual_time(async {
        assert!(lab.process(&Arc::new(Faults::none())).await.is_finished());
        lab.check();
    });
    let found: VerifiedBackups = fact(&lab);
    assert_eq!(found.problems, [""; 0]);
    let [snapshot] = &found.snapshots[..] else {
        panic!("{found:?}");
    };
    assert!(
        snapshot.starts_with("/backup/nightly.snap of nightly, "),
        "{snapshot}"
    );
    assert!(!lab.path("run/job.snap").exists());
    let Checks(checks) = fact(&lab);
    let of = |id: &str| checks.iter().find(|it| it.id == id);
    let passes = |it: &Finding| it.status == CheckStatus::Pass;
    assert!(of("raft-voters").is_some_and(passes), "{checks:?}");
    assert!(of("raft-automation").is_some_and(passes), "{checks:?}");
}

#[test]
fn failed_backup_job_is_named_and_stops_nothing() {
    let mut lab = Lab::new("migrate-raft", ONE);
    lab.world().job_fails = true;
    in_virtual_time(async {
        assert!(lab.process(&Arc::new(Faults::none())).await.is_finished());
        lab.check();
        let ended: BackupJobs = fact(&lab);
        assert_eq!(ended.complete, [""; 0]);
        let [problem] = &ended.problems[..] else {
            panic!("{ended:?}");
        };
        for words in [
            "CronJob nightly failed: it failed",
            "create job --from=cronjob/nightly",
        ] {
            assert!(problem.contains(words), "{problem}");
        }
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        let ended = lab.process(&Arc::new(Faults::none())).await;
        assert!(matches!(
            ended,
            ProcessEnd::Returned(Ok(RunOutcome::RolledBack))
        ));
        lab.check_rolled_back();
    });
}

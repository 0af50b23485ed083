//! The data of another release moves to an empty one beside it.

use std::sync::Arc;

use baoctl_engine::{Error, RollbackOptions, RunOutcome};

use crate::scripted::{
    Fault, Faults, Lab, ProcessEnd, crash_everywhere, in_virtual_time, run_schedules, undisturbed,
};

async fn run_process(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

#[test]
fn move_to_another_release_resumes_after_crash_at_any_point() {
    crash_everywhere(Lab::beside_source, None, "");
}

#[test]
fn move_from_raft_to_another_release_resumes_after_crash_at_any_point() {
    crash_everywhere(Lab::beside_cluster, None, "");
}

/// Kills a run at every third point from the trial restore on, and rolls it back.
fn roll_back_everywhere(create: fn() -> Lab) {
    let points = undisturbed(create, None);
    let started = |point: &String| point.contains("started: trial-restore");
    let started = points.iter().position(started).unwrap();
    run_schedules((started..points.len()).step_by(3), &points, |point| {
        in_virtual_time(async {
            let mut lab = create();
            lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            lab.rollback = Some(RollbackOptions::default());
            let mut ended = run_process(&lab).await;
            if let ProcessEnd::Returned(Err(Error::WouldLoseWrites { .. })) = ended {
                lab.rollback = Some(RollbackOptions {
                    lose_writes: true,
                    ..RollbackOptions::default()
                });
                ended = run_process(&lab).await;
            }
            let ProcessEnd::Returned(Ok(RunOutcome::RolledBack)) = ended else {
                return Err(ended.message());
            };
            lab.check_rolled_back();
            Ok(())
        })
    });
}

/// The new cluster ends before the source is unsealed.
#[test]
fn rollback_returns_to_the_source_of_another_release() {
    roll_back_everywhere(Lab::beside_source);
}

#[test]
fn rollback_returns_to_the_source_on_raft_of_another_release() {
    roll_back_everywhere(Lab::beside_cluster);
}

/// A member that stopped earlier lacks the last writes.
#[test]
fn newest_store_of_a_stopped_source_is_copied() {
    let points = undisturbed(Lab::beside_cluster, None);
    let stopped = |point: &String| point.contains("finished: seal-source");
    let stopped = points.iter().position(stopped).unwrap();
    in_virtual_time(async {
        let lab = Lab::beside_cluster();
        lab.process(&Arc::new(Faults::at(stopped, Fault::Crash)))
            .await;
        lab.source().write_to_member("openbao-1", "logical/last");
        let ended = run_process(&lab).await;
        assert!(ended.is_finished(), "{}", ended.message());
        lab.check();
        let world = lab.world();
        let files = world.member("openbao-2").raft.as_ref().unwrap();
        assert!(files.entries.contains_key("logical/last"));
    });
}

/// Both would revoke the leases of the other, and clients would lose what they wrote to the source.
#[test]
fn source_on_raft_that_runs_again_is_found_and_returned_to() {
    for until in ["apply", "init", "restore"] {
        in_virtual_time(async {
            let mut lab = Lab::beside_cluster().ranged(None, Some(until));
            let ended = run_process(&lab).await;
            let reached = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::Reached(_))));
            assert!(reached, "{}", ended.message());
            lab.source().start("openbao-1").unwrap();
            lab.range = baoctl_engine::StepRange::default();
            let output = run_process(&lab).await.message();
            assert!(output.contains("openbao-1 runs again"), "{output}");
            lab.source().stop("openbao-1");
            lab.source().write_to_member("openbao-1", "logical/last");
            let output = run_process(&lab).await.message();
            assert!(output.contains("changed"), "{output}");
            assert!(output.contains("baoctl rollback"), "{output}");
            lab.rollback = Some(RollbackOptions {
                lose_writes: true,
                ..RollbackOptions::default()
            });
            let ended = run_process(&lab).await;
            let returned = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack)));
            assert!(returned, "{until}: {}", ended.message());
        });
    }
}

/// A store on Raft has no lock that keeps the source from starting.
#[test]
fn source_on_raft_that_a_reconciler_starts_again_is_refused() {
    in_virtual_time(async {
        let lab = Lab::beside_cluster();
        lab.source().job.reconciles = true;
        lab.source().job.name = "vault".to_owned();
        let output = run_process(&lab).await.message();
        assert!(output.contains("release-automation"), "{output}");
        assert_eq!(lab.world().inits, 0);
    });
}

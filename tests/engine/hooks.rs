//! A runbook that only adds hooks, killed at each point of its run and of its rollback.

use std::sync::Arc;

use crate::scripted::{Fault, Faults, Lab, ProcessEnd, in_virtual_time, run_schedules};
use baoctl_engine::{RollbackOptions, RunOutcome};
use baoctl_testkit::hooks::Cutover;

fn create() -> (tempfile::TempDir, Cutover, Lab) {
    let directory = tempfile::tempdir().unwrap();
    let own = Cutover::create(directory.path());
    let lab = Lab::new(&own.file(), (1, 1));
    (directory, own, lab)
}

async fn run(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

#[test]
fn each_resume_before_the_outage_repeats_its_hook_and_the_notice_after_it_goes_out_once() {
    let (faults, (_directory, own, lab)) = (Arc::new(Faults::none()), create());
    assert!(in_virtual_time(lab.process(&faults)).is_finished());
    assert_eq!(own.take_calls().0, "freeze chat");
    let points = faults.points();
    run_schedules(0..points.len(), &points, |point| {
        let (_directory, own, lab) = create();
        in_virtual_time(async {
            lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            let (first, has_started) = (
                own.take_calls().0,
                lab.journal_path().exists() && lab.state().outage_started_at().is_some(),
            );
            let ended = run(&lab).await;
            let second = own.take_calls().0;
            let notices = format!("{first} {second}").matches("chat").count();
            if !ended.is_finished() || second.contains("freeze") == has_started || notices != 1 {
                return Err(format!("{}: `{first}`, then `{second}`", ended.message()));
            }
            lab.check();
            Ok(())
        })
    });
}

#[test]
fn killed_rollback_has_its_hooks_on_both_sides_of_its_outage() {
    let finish = || {
        let (directory, own, mut lab) = create();
        assert!(in_virtual_time(run(&lab)).is_finished());
        own.take_calls();
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        (directory, own, lab)
    };
    let (faults, (_directory, own, lab)) = (Arc::new(Faults::none()), finish());
    in_virtual_time(lab.process(&faults));
    assert_eq!(own.take_calls().0, "freeze chat");
    let points = faults.points();
    run_schedules(0..points.len(), &points, |point| {
        let (_directory, own, lab) = finish();
        in_virtual_time(async {
            lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            let ended = run(&lab).await;
            let calls = own.take_calls().0;
            let has_ended = matches!(
                ended,
                ProcessEnd::Returned(
                    Ok(RunOutcome::RolledBack) | Err(baoctl_engine::Error::NothingToRollBack)
                )
            );
            if !has_ended
                || !calls.starts_with("freeze")
                || !calls.ends_with("chat")
                || calls.contains("chat freeze")
            {
                return Err(format!("{}: `{calls}`", ended.message()));
            }
            lab.check_rolled_back();
            Ok(())
        })
    });
}

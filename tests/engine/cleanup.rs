//! The cleanup after a run: it removes exactly what it lists, whenever the process dies.

use std::sync::Arc;

use crate::scripted::{
    Consent, Fault, Faults, Lab, ProcessEnd, Shares, in_virtual_time, run_schedules,
};
use baoctl_engine::{Error, RollbackOptions, RunOutcome};

const ONE: Shares = (1, 1);

async fn run_process(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

fn is_cleaned_up(ended: &ProcessEnd) -> bool {
    matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::CleanedUp)))
}

/// Ends a run that moved Raft files aside, and prepares its cleanup.
async fn ended() -> Lab {
    let mut lab = Lab::new("migrate-by-restore", ONE);
    lab.world().mishap = Some(crate::scripted::Mishap::LeaderDies);
    let ended = run_process(&lab).await;
    assert!(ended.is_finished(), "{}", ended.message());
    let aside = |lab: &Lab| lab.world().member("openbao-0").aside.len();
    assert!(aside(&lab) > 0);
    lab.cleanup = true;
    lab
}

#[test]
fn cleanup_completes_after_crash_at_any_point() {
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        let lab = ended().await;
        let ended = lab.process(&faults).await;
        assert!(is_cleaned_up(&ended), "{}", ended.message());
        lab.check_cleaned_up();
    });
    let points = faults.points();
    assert!(points.len() >= 15, "{points:?}");
    run_schedules(0..points.len(), &points, |point| {
        in_virtual_time(async {
            let mut lab = ended().await;
            let crash = Arc::new(Faults::at(point, Fault::Crash));
            if !matches!(lab.process(&crash).await, ProcessEnd::Killed) {
                return Err("it did not die".to_owned());
            }
            let ended = run_process(&lab).await;
            if !is_cleaned_up(&ended) {
                return Err(ended.message());
            }
            lab.check_cleaned_up();
            lab.cleanup = false;
            lab.rollback = Some(RollbackOptions {
                lose_writes: true,
                ..RollbackOptions::default()
            });
            match run_process(&lab).await {
                ProcessEnd::Returned(Err(Error::CleanedUp)) => Ok(()),
                other => Err(other.message()),
            }
        })
    });
}

#[test]
fn cleanup_refuses_cluster_with_missing_voter() {
    in_virtual_time(async {
        let lab = ended().await;
        lab.world().stop("openbao-2");
        let output = run_process(&lab).await.message();
        assert!(
            output.contains("openbao-2 is down (see the log of openbao-2)"),
            "{output}"
        );
        {
            let mut world = lab.world();
            world.start("openbao-2").unwrap();
            world.server_mut("openbao-2").unwrap().open = None;
        }
        let output = run_process(&lab).await.message();
        let told = "openbao-2 is sealed (`unseal openbao-2`): nothing was removed";
        assert!(output.contains(told), "{output}");
        lab.check_source();
        let state = lab.state();
        assert!(state.ended_at().is_some() && !state.is_cleaning_up());
    });
}

#[test]
fn cleanup_keeps_files_that_run_did_not_seal() {
    in_virtual_time(async {
        let lab = ended().await;
        let (unknown, changed) = (
            lab.path("data/core/notes.txt"),
            lab.path("data/core/_audit"),
        );
        std::fs::write(&unknown, "mine").unwrap();
        std::fs::write(&changed, "another's").unwrap();
        let ended = run_process(&lab).await;
        assert!(is_cleaned_up(&ended), "{}", ended.message());
        assert_eq!(std::fs::read(&unknown).unwrap(), b"mine");
        assert_eq!(std::fs::read(&changed).unwrap(), b"another's");
        let told = lab.records().into_iter().map(|it| format!("{it:?}"));
        assert!(
            told.into_iter()
                .any(|it| it.contains("core/_audit, core/notes.txt"))
        );
        std::fs::remove_file(unknown).unwrap();
        std::fs::remove_file(changed).unwrap();
        lab.check_cleaned_up();
    });
}

/// An earlier run that was rolled back has no cleanup of its own any more.
#[test]
fn cleanup_removes_leftovers_of_earlier_runs_only() {
    const EARLIER: &str = "rolled-back-019aba5e-6a3c-7d11-9f0e-0b5d7c1f6a52.2";
    const KEPT: [&str; 2] = ["ffffffff-6a3c-7d11-9f0e-0b5d7c1f6a52", "by-hand"];
    in_virtual_time(async {
        let lab = ended().await;
        {
            let mut world = lab.world();
            let files = world.member("openbao-0").aside[0].1.clone();
            let aside = &mut world.member_mut("openbao-1").aside;
            aside.push((EARLIER.to_owned(), files.clone()));
            aside.extend(KEPT.map(|label| (label.to_owned(), files.clone())));
        }
        let ended = run_process(&lab).await;
        assert!(is_cleaned_up(&ended), "{}", ended.message());
        let left = std::mem::take(&mut lab.world().member_mut("openbao-1").aside);
        let left: Vec<&str> = left.iter().map(|(label, _)| label.as_str()).collect();
        assert_eq!(left, KEPT);
        lab.check_cleaned_up();
        let told = format!("{:?}", lab.records());
        assert!(told.contains(&format!("raft-aside-{EARLIER}, of an earlier run")));
    });
}

#[test]
fn declined_cleanup_changes_nothing() {
    in_virtual_time(async {
        let mut lab = ended().await;
        lab.consent = Consent::NotTo("cleanup");
        let before = lab.records().len();
        let output = run_process(&lab).await.message();
        assert!(output.contains("declined"), "{output}");
        assert_eq!(lab.records().len(), before);
        lab.consent = Consent::Always;
        lab.cleanup = false;
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        let ended = run_process(&lab).await;
        assert!(
            matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack))),
            "{}",
            ended.message()
        );
        lab.check_rolled_back();
        // After a rollback only the Raft files go: the source serves from the data directory.
        lab.rollback = None;
        lab.cleanup = true;
        assert!(is_cleaned_up(&run_process(&lab).await));
        let world = lab.world();
        assert!(world.data_is_unchanged());
        assert_eq!(world.violations, [""; 0]);
        for name in ["openbao-0", "openbao-1", "openbao-2"] {
            assert_eq!(world.member(name).aside.len(), 0, "{name}");
        }
    });
}

/// Without its manifest, only an unchanged data directory shows which files are the source's.
#[test]
fn cleanup_without_the_manifest_removes_nothing_of_a_changed_data_directory() {
    in_virtual_time(async {
        let lab = ended().await;
        std::fs::remove_file(lab.path("run/final.manifest")).unwrap();
        let late = lab.path("data/logical/_late");
        std::fs::write(&late, r#"{"Value":""}"#).unwrap();
        let output = run_process(&lab).await.message();
        assert!(output.contains("cannot tell which files"), "{output}");
        std::fs::remove_file(late).unwrap();
        lab.check_source();
        let ended = run_process(&lab).await;
        assert!(is_cleaned_up(&ended), "{}", ended.message());
        lab.check_cleaned_up();
    });
}

/// Half a data directory gives no manifest, so the cleanup saves one before it removes a file.
#[test]
fn cleanup_without_the_manifest_resumes_in_a_half_removed_data_directory() {
    let without_manifest = || async {
        let lab = ended().await;
        std::fs::remove_file(lab.path("run/final.manifest")).unwrap();
        lab
    };
    let faults = Arc::new(Faults::none());
    in_virtual_time(async { without_manifest().await.process(&faults).await });
    let points = faults.points();
    let removals: Vec<usize> = (0..points.len())
        .filter(|point| points[*point].contains("remove files of the data directory"))
        .collect();
    assert!(removals.len() > 2, "{points:?}");
    for point in removals {
        in_virtual_time(async {
            let lab = without_manifest().await;
            let crash = Arc::new(Faults::at(point, Fault::Crash));
            assert!(matches!(lab.process(&crash).await, ProcessEnd::Killed));
            let ended = run_process(&lab).await;
            assert!(is_cleaned_up(&ended), "{point}: {}", ended.message());
            lab.check_cleaned_up();
        });
    }
}

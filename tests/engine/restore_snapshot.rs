//! A Raft snapshot is restored after the loss of a cluster.

use std::sync::Arc;

use baoctl_core::model::StorageKind;
use baoctl_engine::{Error, RollbackOptions, RunOutcome, StepRange};

use itertools::iproduct;

use crate::scripted::{
    Consent, Fault, Faults, Lab, Mishap, ProcessEnd, RaftFiles, crash_everywhere, in_virtual_time,
    native, run_schedules, undisturbed,
};

/// Part of the message about Raft files of another cluster.
const NOT_CREATED: &str = "openbao-0 has Raft files that this run did not create";

const ROUTES: [fn() -> Lab; 2] = [Lab::lost, Lab::lost_with_temporary_cluster];

async fn run_process(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

#[test]
fn snapshot_restore_resumes_after_crash_at_any_point() {
    crash_everywhere(Lab::lost, None, "");
}

#[test]
fn restore_by_a_temporary_cluster_resumes_after_crash_at_any_point() {
    crash_everywhere(Lab::lost_with_temporary_cluster, None, "");
}

#[test]
fn snapshot_restore_resumes_after_crash_while_failed_restore_is_cleared() {
    crash_everywhere(
        Lab::lost_with_temporary_cluster,
        Some(Mishap::LeaderDies),
        "openbao-0: snapshot-force",
    );
}

/// The release is still configured as that of the lost cluster.
#[test]
fn snapshot_restore_accepts_release_on_raft() {
    for lab in ROUTES.map(|create| create()) {
        lab.world().release.storage = StorageKind::Raft;
        lab.world().release.replicas = 3;
        in_virtual_time(async {
            let ended = run_process(&lab).await;
            assert!(ended.is_finished(), "{}", ended.message());
            lab.check();
        });
    }
}

/// The chart was installed again with its defaults. On `pebbledb` such a server already has a
/// store.
#[test]
fn snapshot_restore_replaces_uninitialised_server() {
    let routes = ROUTES.into_iter().zip(["apply", "init"]);
    for (storage, (create, step)) in iproduct!([StorageKind::File, StorageKind::Pebbledb], routes) {
        let installed = || {
            let lab = create();
            lab.world().source = storage;
            lab.world().release.storage = storage;
            lab.world().start("openbao-0").unwrap();
            lab
        };
        in_virtual_time(async {
            let lab = installed();
            let ended = run_process(&lab).await;
            assert!(ended.is_finished(), "{}", ended.message());
            lab.check();

            let mut lab = installed().ranged(None, Some(step));
            assert!(matches!(
                run_process(&lab).await,
                ProcessEnd::Returned(Ok(RunOutcome::Reached(_)))
            ));
            lab.range = StepRange::default();
            lab.rollback = Some(RollbackOptions::default());
            let ended = run_process(&lab).await;
            let is_rolled_back = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack)));
            assert!(is_rolled_back, "{}", ended.message());
            lab.check_rolled_back();
        });
    }
    // A store without a running server may hold anything.
    let lab = Lab::lost();
    lab.world().source = StorageKind::Pebbledb;
    lab.world().release.storage = StorageKind::Pebbledb;
    std::fs::write(lab.world().data.join("_stray"), "{}").unwrap();
    in_virtual_time(async {
        let output = run_process(&lab).await.message();
        assert!(output.contains("snapshot-target-empty"), "{output}");
    });
}

/// A rollback leaves only Raft files that were moved aside, until clients may have been served.
#[test]
fn rollback_of_snapshot_restore_leaves_no_data() {
    // The journal has the cutover before the Service opens: a hook may unseal the member for clients.
    roll_back_everywhere(Lab::lost_with_temporary_cluster, |points| {
        points
            .iter()
            .rposition(|it| it == "before open the Service")
    });
}

#[test]
fn rollback_of_restore_by_a_written_store_leaves_no_data() {
    roll_back_everywhere(Lab::lost, |points| {
        points
            .iter()
            .position(|it| it == "before openbao-0: unseal")
    });
}

/// `find_cutover` returns the first point from which clients may have been served.
fn roll_back_everywhere(create: fn() -> Lab, find_cutover: fn(&[String]) -> Option<usize>) {
    let points = undisturbed(create, None);
    let last = find_cutover(&points);
    let started = points
        .iter()
        .position(|point| point.contains("started: trial-restore"));
    let (started, served) = (started.unwrap(), last.unwrap());
    run_schedules(started..points.len(), &points, |point| {
        in_virtual_time(async {
            let mut lab = create();
            lab.process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            lab.rollback = Some(RollbackOptions::default());
            match run_process(&lab).await {
                ProcessEnd::Returned(Ok(RunOutcome::RolledBack)) if point < served => {
                    lab.check_rolled_back();
                }
                ProcessEnd::Returned(Err(Error::CannotRollBack { .. })) if point >= served => {
                    lab.rollback = None;
                    assert!(run_process(&lab).await.is_finished());
                    lab.check();
                }
                other => return Err(other.message()),
            }
            Ok(())
        })
    });
}

/// Stopped members do not show what they served, and no flag gives a restore old data to return to.
#[test]
fn rollback_refuses_stopped_cluster_that_served() {
    let mut lab = Lab::lost();
    in_virtual_time(async {
        assert!(run_process(&lab).await.is_finished());
        lab.world().restart_all(false);
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        let ended = run_process(&lab).await;
        let refused = matches!(
            ended,
            ProcessEnd::Returned(Err(Error::CannotRollBack { .. }))
        );
        assert!(refused, "{}", ended.message());
    });
}

/// Creates a release whose configuration says Raft while one member still runs on file storage.
fn mismatched_release() -> Lab {
    let lab = Lab::lost_with_temporary_cluster();
    lab.world().start("openbao-0").unwrap();
    lab.world().release.storage = StorageKind::Raft;
    lab.world().release.replicas = 3;
    lab
}

/// Puts the files of the lost cluster onto a member's volume.
fn add_raft_files(lab: &Lab, member: &str) {
    let entries = Arc::new(native::entries(&lab.world().key_set("old")));
    let group = Some(lab.world().found(member));
    lab.world().member_mut(member).raft = Some(RaftFiles { group, entries });
}

/// Panics unless the run ends with this message and leaves the files in place.
async fn check_files_stay(lab: &Lab, member: &str, words: &str) {
    let output = run_process(lab).await.message();
    assert!(output.contains(words), "{output}");
    let world = lab.world();
    let found = world.member(member);
    let keyring = |files: &RaftFiles| files.entries.contains_key("core/keyring");
    assert!(found.raft.as_ref().is_some_and(keyring), "{output}");
    assert_eq!(world.inits, 0);
}

#[test]
fn snapshot_restore_refuses_members_with_raft_files() {
    in_virtual_time(async {
        let lab = mismatched_release();
        add_raft_files(&lab, "openbao-0");
        check_files_stay(&lab, "openbao-0", "snapshot-target-empty").await;
        assert_eq!(lab.world().release.revision, 1);

        // The files appear after the checks.
        let mut lab = mismatched_release().ranged(None, Some("record-keys"));
        assert!(matches!(
            run_process(&lab).await,
            ProcessEnd::Returned(Ok(RunOutcome::Reached(_)))
        ));
        add_raft_files(&lab, "openbao-0");
        lab.range = StepRange::default();
        check_files_stay(&lab, "openbao-0", NOT_CREATED).await;
        assert_eq!(lab.world().release.revision, 1);
    });
}

/// Neither the run nor its rollback treats the files as its own.
#[test]
fn raft_files_of_other_cluster_are_never_moved() {
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        let lab = mismatched_release();
        let ended = lab.process(&faults).await;
        assert!(ended.is_finished(), "{}", ended.message());
        lab.check();
    });
    let switched = |point: &String| point.contains("started: await-storage");
    let switched = faults.points().iter().position(switched).unwrap();
    let cases = [
        ("openbao-0", false, NOT_CREATED),
        (
            "openbao-0",
            true,
            "openbao-0 is already initialised on raft",
        ),
        ("openbao-1", true, "openbao-1 is already initialised, and"),
    ];
    for (member, restarted, words) in cases {
        in_virtual_time(async {
            let mut lab = mismatched_release();
            lab.process(&Arc::new(Faults::at(switched, Fault::Crash)))
                .await;
            add_raft_files(&lab, member);
            if restarted {
                lab.world().stop(member);
                lab.world().start(member).unwrap();
            }
            check_files_stay(&lab, member, words).await;
            lab.rollback = Some(RollbackOptions::default());
            check_files_stay(&lab, member, "This data is not from this run").await;
            // The operator moves the files away.
            lab.world().stop(member);
            lab.world().member_mut(member).raft = None;
            let ended = run_process(&lab).await;
            let is_rolled_back = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::RolledBack)));
            assert!(is_rolled_back, "{}", ended.message());
            lab.check_rolled_back();
        });
    }
}

/// The snapshot and the target are checked before anything changes.
#[test]
fn unsuitable_snapshot_is_refused_before_any_change() {
    let refused = |lab: &Lab, word: &str| {
        in_virtual_time(async {
            let output = run_process(lab).await.message();
            assert!(output.contains(word), "{output}");
        });
        let world = lab.world();
        assert_eq!(world.inits, 0);
        assert_eq!(world.release.revision, 1);
        assert_eq!(world.secrets.len(), 1);
    };
    let mut lab = Lab::lost();
    lab.snapshot.as_mut().unwrap().cluster_id = Some("cluster-other".to_owned());
    refused(&lab, "snapshot-cluster");

    let lab = Lab::lost();
    std::fs::write(lab.world().data.join("_stray"), "{}").unwrap();
    refused(&lab, "snapshot-target-empty");

    let mut lab = Lab::lost();
    lab.consent = Consent::NotTo("apply");
    refused(&lab, "apply");

    let lab = Lab::lost();
    let mut entries = lab.lost_entries();
    entries.insert("core/versions/1.15.2+ent".to_owned(), b"when".to_vec());
    native::pack(&entries, &lab.path("nightly.snap"));
    refused(&lab, "data-edition");
}

/// A replaced file was neither checked nor restored on trial. The same file may have another name.
#[test]
fn replaced_snapshot_file_is_not_restored() {
    let mut lab = Lab::lost().ranged(None, Some("record-keys"));
    in_virtual_time(async {
        assert!(matches!(
            run_process(&lab).await,
            ProcessEnd::Returned(Ok(RunOutcome::Reached(_)))
        ));
        let path = lab.path("nightly.snap");
        let kept = std::fs::read(&path).unwrap();
        std::fs::write(&path, "another").unwrap();
        lab.range = StepRange::default();
        let output = run_process(&lab).await.message();
        assert!(output.contains("not the file that was checked"), "{output}");
        assert_eq!(lab.world().release.revision, 1);
        std::fs::remove_file(&path).unwrap();
        let output = run_process(&lab).await.message();
        assert!(output.contains("resume --from-snapshot FILE"), "{output}");
        let elsewhere = lab.path("copied.snap");
        std::fs::write(&elsewhere, kept).unwrap();
        lab.snapshot.as_mut().unwrap().path = elsewhere;
        let ended = run_process(&lab).await;
        assert!(ended.is_finished(), "{}", ended.message());
        lab.check();
    });
}

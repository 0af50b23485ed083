//! A rollback loses only what the operator agreed to, and replaces no file of theirs.

use std::sync::Arc;
use std::time::Duration;

use baoctl_core::event::Confirmation;
use baoctl_engine::{RollbackOptions, RunOutcome};

use crate::rollback::{LOSE, after, is_rolled_back};
use crate::scripted::{Consent, Fault, Faults, Lab, ProcessEnd, in_virtual_time};
use crate::serving_case::{find_point, run_process};

/// Finishes a migration, lets a client write, and prepares a rollback with an export.
async fn exporting() -> Lab {
    let mut lab = after("migrate-by-restore", "land").await;
    lab.world().write_to_cluster("logical/late");
    lab.rollback = Some(RollbackOptions {
        export: Some(lab.path("saved.snap")),
        ..RollbackOptions::default()
    });
    lab
}

/// Kills that rollback at the point with this text.
async fn killed_at(text: &str) -> Lab {
    let faults = Arc::new(Faults::none());
    assert!(is_rolled_back(&exporting().await.process(&faults).await));
    let crash = Arc::new(Faults::at(find_point(&faults.points(), text), Fault::Crash));
    let lab = exporting().await;
    assert!(matches!(lab.process(&crash).await, ProcessEnd::Killed));
    lab
}

/// Runs a process that must neither change nor record anything.
async fn run_without_effect(lab: &Lab) -> ProcessEnd {
    let (faults, before) = (Arc::new(Faults::none()), lab.state());
    let ended = lab.process(&faults).await;
    assert_eq!(faults.calls(), [""; 0], "{}", ended.message());
    assert_eq!(lab.state().actions(), before.actions());
    assert_eq!(lab.state().lost_writes(), before.lost_writes());
    ended
}

#[test]
fn dry_run_counts_the_lost_writes_and_names_the_missing_flag() {
    for lose_writes in [false, true] {
        in_virtual_time(async {
            let mut lab = exporting().await;
            lab.rollback = Some(RollbackOptions {
                dry_run: true,
                lose_writes,
                ..LOSE
            });
            let ended = run_without_effect(&lab).await;
            assert!(
                matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::Planned))),
                "{}",
                ended.message()
            );
            let told = lab.events().join("\n");
            assert!(told.contains("1 written and 0 deleted"), "{told}");
            assert_eq!(told.contains("needs --export FILE"), !lose_writes);
        });
    }
}

#[test]
fn export_replaces_no_file() {
    in_virtual_time(async {
        let lab = exporting().await;
        for name in ["saved.snap", "saved.snap.last"] {
            std::fs::write(lab.path(name), "mine").unwrap();
            let output = run_without_effect(&lab).await.message();
            assert!(
                output.contains(&format!("{name} already exists")),
                "{output}"
            );
            assert_eq!(std::fs::read(lab.path(name)).unwrap(), b"mine");
            std::fs::remove_file(lab.path(name)).unwrap();
        }
    });
}

/// Also if an earlier process has saved the cluster elsewhere: clients have written since.
#[test]
fn failed_export_stops_nothing() {
    in_virtual_time(async {
        for mut lab in [
            exporting().await,
            killed_at("started: resume-automation").await,
        ] {
            let export = lab.path("no/such/directory.snap");
            lab.rollback.as_mut().unwrap().export = Some(export);
            let output = run_without_effect(&lab).await.message();
            assert!(output.contains("no/such"), "{output}");
        }
    });
}

#[test]
fn export_survives_a_rollback_that_is_killed_after_the_cluster_has_stopped() {
    for repeats_flag in [false, true] {
        in_virtual_time(async {
            let mut lab = killed_at("started: seal-source").await;
            let read = |lab: &Lab| {
                (
                    std::fs::read(lab.path("saved.snap")).unwrap(),
                    lab.state().lost_writes().cloned().unwrap(),
                )
            };
            let before = read(&lab);
            if !repeats_flag {
                lab.rollback = Some(RollbackOptions::default());
            }
            let ended = run_process(&lab).await;
            assert!(is_rolled_back(&ended), "{}", ended.message());
            lab.check_rolled_back();
            assert_eq!(read(&lab), before);
        });
    }
}

/// The rollback would bring the secret back.
#[test]
fn stopped_rollback_asks_again_if_a_client_deleted_a_secret_meanwhile() {
    in_virtual_time(async {
        let mut lab = killed_at("started: resume-automation").await;
        let secret = "logical/11111111-2222-3333-4444-555555555555/versions/0ab/1";
        lab.world().delete_from_cluster(secret);
        lab.rollback = Some(RollbackOptions::default());
        let output = run_without_effect(&lab).await.message();
        assert!(output.contains("clients wrote more since"), "{output}");
    });
}

/// The cluster still serves, so it is the only good copy.
#[test]
fn repeated_rollback_checks_the_old_data_again() {
    in_virtual_time(async {
        let lab = killed_at("started: resume-automation").await;
        std::fs::write(lab.path("data/logical/_stray"), r#"{"Value":""}"#).unwrap();
        let output = run_without_effect(&lab).await.message();
        assert!(output.contains("no old data to return to"), "{output}");
    });
}

#[test]
fn rollback_needs_the_typed_name_once_the_outage_has_started() {
    for (step, is_typed) in [("record-keys", false), ("init", true), ("land", true)] {
        in_virtual_time(async {
            let mut lab = after("migrate-by-restore", step).await;
            lab.rollback = Some(LOSE);
            assert!(is_rolled_back(&run_process(&lab).await));
            let question = lab.questions().pop().unwrap();
            let found = matches!(question.confirmation, Confirmation::TypeName(_));
            assert_eq!(found, is_typed, "{question:?}");
            assert_eq!(question.text.contains("lose what clients"), step == "land");
        });
    }
}

#[test]
fn missing_answer_in_the_outage_counts_as_yes_only_if_nothing_is_lost() {
    in_virtual_time(async {
        let mut lab = after("migrate-by-restore", "init").await;
        lab.consent = Consent::UntilOutage;
        let ended = run_process(&lab).await;
        assert!(is_rolled_back(&ended), "{}", ended.message());

        let mut lab = killed_at("started: resume-automation").await;
        lab.consent = Consent::UntilOutage;
        let faults = Arc::new(Faults::none());
        let waited = tokio::time::timeout(Duration::from_hours(1), lab.process(&faults));
        assert!(waited.await.is_err(), "it waits for the answer");
        assert_eq!(faults.calls(), [""; 0]);
    });
}

//! An empty cluster replaces the source, whose data stays behind; a rollback restores the source.

use std::sync::Arc;

use crate::scenario::ONE;
use crate::scripted::{
    Consent, Fault, Faults, KeySet, Lab, ProcessEnd, in_virtual_time, run_schedules,
};
use baoctl_core::event::Confirmation;
use baoctl_engine::{Error, RollbackOptions, RunOutcome};
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;

const ASK: &str = "create the new cluster without the source's data";

async fn run_process(lab: &Lab) -> ProcessEnd {
    lab.process(&Arc::new(Faults::none())).await
}

/// Panics unless the source serves and is unchanged.
fn check_untouched(lab: &Lab) {
    lab.check_source();
    let world = lab.world();
    assert!(world.is_active("openbao-0"));
    assert_eq!(world.secrets.len(), 1);
    assert_eq!(world.job.suspended, None);
    assert!(lab.state().outage_started_at().is_none());
}

#[test]
fn reseed_of_source_with_data_needs_lose_data() {
    in_virtual_time(async {
        let mut lab = Lab::new("reseed", ONE);
        lab.lose_data = false;
        let ProcessEnd::Returned(Err(Error::Conflict { kind, why, .. })) = run_process(&lab).await
        else {
            panic!("it was not refused");
        };
        assert_eq!(kind, "abandon-data");
        assert!(why.contains("kv/ (kv), 3 entries"), "{why}");
        assert!(why.contains("--lose-data"), "{why}");
        check_untouched(&lab);
        lab.lose_data = true;
        assert!(run_process(&lab).await.is_finished());
        lab.check();
    });
}

#[test]
fn reseed_with_lose_data_asks_for_typed_name() {
    in_virtual_time(async {
        let mut lab = Lab::new("reseed", ONE);
        lab.consent = Consent::NotToTyped("snapshot");
        let output = run_process(&lab).await.message();
        assert!(output.contains("declined"), "{output}");
        check_untouched(&lab);
        lab.consent = Consent::Always;
        assert!(run_process(&lab).await.is_finished());
        let questions = lab.questions();
        let matching: Vec<_> = questions
            .iter()
            .filter(|it| it.text.contains(ASK))
            .collect();
        assert_eq!(matching.len(), 2, "{questions:?}");
        let typed = Confirmation::TypeName("vault".to_owned());
        assert!(matching.iter().all(|it| it.confirmation == typed));
        lab.check();
    });
}

/// Ends a run without `--lose-data` right before the seal of an empty source.
async fn checked_while_empty() -> Lab {
    let mut lab = Lab::new("reseed", ONE).ranged(None, Some("record-keys"));
    lab.lose_data = false;
    lab.world().bare = true;
    let ended = run_process(&lab).await;
    assert!(
        matches!(ended, ProcessEnd::Returned(Ok(_))),
        "{}",
        ended.message()
    );
    lab.range.until = None;
    lab
}

/// Hours may lie between the first check and the seal. New data is not lost without a question.
#[test]
fn empty_source_is_checked_again_before_seal() {
    in_virtual_time(async {
        let lab = checked_while_empty().await;
        let questions = lab.questions();
        assert!(
            !questions.iter().any(|it| it.text.contains(ASK)),
            "{questions:?}"
        );
        lab.world().bare = false;
        let output = run_process(&lab).await.message();
        assert!(
            output.contains("has received data since the checks"),
            "{output}"
        );
        assert!(lab.world().is_active("openbao-0"));
        assert!(!lab.state().is_in_outage());
        lab.world().bare = true;
        let ended = run_process(&lab).await;
        assert!(ended.is_finished(), "{}", ended.message());
    });
}

/// Data also means child namespaces.
#[test]
fn child_namespace_added_after_preflight_prevents_seal() {
    in_virtual_time(async {
        let lab = checked_while_empty().await;
        lab.world().bare = false;
        lab.world().add_namespace();
        let output = run_process(&lab).await.message();
        assert!(
            output.contains("has received data since the checks"),
            "{output}"
        );
        assert!(output.contains("namespace child/"), "{output}");
        assert!(lab.world().is_active("openbao-0"));
    });
}

#[test]
fn failed_job_runs_again_on_resume() {
    in_virtual_time(async {
        let mut lab = Lab::new("reseed", ONE);
        lab.world().job_fails = true;
        let output = run_process(&lab).await.message();
        assert!(output.contains("it failed"), "{output}");
        assert_eq!(lab.world().jobs.len(), 1, "the second waits for the first");
        lab.world().job_fails = false;
        assert!(run_process(&lab).await.is_finished());
        lab.check();
        // No copied Job may act on the source.
        lab.rollback = Some(RollbackOptions {
            lose_writes: true,
            ..RollbackOptions::default()
        });
        assert!(matches!(
            run_process(&lab).await,
            ProcessEnd::Returned(Ok(RunOutcome::RolledBack))
        ));
        lab.check_rolled_back();
    });
}

/// A foreign key in the Secret is neither overwritten nor used as the new key.
#[test]
fn foreign_key_in_unseal_secret_stops_run() {
    in_virtual_time(async {
        let faults = Arc::new(Faults::none());
        assert!(Lab::new("reseed", ONE).process(&faults).await.is_finished());
        let points = faults.points();
        let at = points
            .iter()
            .position(|it| it.ends_with("started: store-keys"));
        let lab = Lab::new("reseed", ONE);
        let crash = Faults::at(at.unwrap(), Fault::Crash);
        lab.process(&Arc::new(crash)).await;
        let put = |key: &str| {
            let mut world = lab.world();
            let secret = world.secrets.get_mut(&SecretName::Unseal).unwrap();
            secret.insert("unseal-key".to_owned(), key.to_owned().into());
        };
        put("foreign");
        let output = run_process(&lab).await.message();
        assert!(output.contains("something wrote another key"), "{output}");
        let found = lab.world().secrets[&SecretName::Unseal].clone();
        assert_eq!(found["unseal-key"].expose_secret(), "foreign");
        put("");
        assert!(run_process(&lab).await.is_finished());
        lab.check();
    });
}

/// The cleanup removes the old data and the old keys. It removes the copy of the new keys only
/// while the unseal Secret has them.
#[test]
fn cleanup_of_reseed_completes_after_crash_at_any_point() {
    let ended = async || {
        let mut lab = Lab::new("reseed", ONE);
        assert!(run_process(&lab).await.is_finished());
        lab.cleanup = true;
        lab
    };
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        let lab = ended().await;
        let [new, old] =
            [SecretName::Unseal, SecretName::Stash].map(|name| lab.world().secrets[&name].clone());
        lab.world().secrets.insert(SecretName::Unseal, old);
        let output = run_process(&lab).await.message();
        assert!(output.contains("lacks the new key"), "{output}");
        assert_eq!(lab.world().secrets.len(), 3);
        lab.world().secrets.insert(SecretName::Unseal, new);
        let ended = lab.process(&faults).await;
        let clean = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::CleanedUp)));
        assert!(clean, "{}", ended.message());
        lab.check_cleaned_up();
    });
    let points = faults.points();
    run_schedules(0..points.len(), &points, |point| {
        in_virtual_time(async {
            let lab = ended().await;
            let crash = Arc::new(Faults::at(point, Fault::Crash));
            if !matches!(lab.process(&crash).await, ProcessEnd::Killed) {
                return Err("it did not die".to_owned());
            }
            match run_process(&lab).await {
                ProcessEnd::Returned(Ok(RunOutcome::CleanedUp)) => lab.check_cleaned_up(),
                other => return Err(other.message()),
            }
            Ok(())
        })
    });
}

/// The run's copy of the new keys is the only one without an unseal Secret.
#[test]
fn cleanup_keeps_new_keys_without_unseal_secret() {
    in_virtual_time(async {
        let mut lab = Lab::new("reseed", ONE);
        let keys = lab.path("keys.json");
        let text = r#"{"unseal_keys_b64": ["b2xkeHh4eHh4eHg="], "root_token": "old-token"}"#;
        std::fs::write(&keys, text).unwrap();
        lab.keys_file = Some(keys);
        lab.world().secrets.remove(&SecretName::Unseal);
        let ended = run_process(&lab).await;
        assert!(ended.is_finished(), "{}", ended.message());
        let kept = |lab: &Lab| lab.world().secrets.contains_key(&SecretName::Temporary);
        assert!(kept(&lab));
        lab.cleanup = true;
        let ended = run_process(&lab).await;
        let clean = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::CleanedUp)));
        assert!(clean, "{}", ended.message());
        assert!(kept(&lab));
    });
}

/// Rotates the new cluster's shares and revokes its root token. Returns the new ones.
fn rotate(lab: &Lab) -> KeySet {
    let mut world = lab.world();
    let set = world.key_sets.last_mut().unwrap();
    let new = KeySet::new("rotated", 1, 1);
    set.shares.clone_from(&new.shares);
    set.token.clone_from(&new.token);
    new
}

#[test]
fn resume_accepts_rotated_keys_from_file() {
    in_virtual_time(async {
        let mut lab = Lab::new("reseed", ONE);
        lab.world().job_fails = true;
        run_process(&lab).await;
        let new = rotate(&lab);
        lab.world().job_fails = false;
        // A restarted member is sealed, and accepts only the new shares.
        lab.world().stop("openbao-2");
        let output = run_process(&lab).await.message();
        assert!(output.contains("permission denied"), "{output}");
        lab.keys_file = Some(lab.write_keys(&new));
        let ended = run_process(&lab).await;
        assert!(ended.is_finished(), "{}", ended.message());
        assert!(lab.world().server("openbao-2").unwrap().open.is_some());
    });
}

#[test]
fn cleanup_accepts_rotated_keys_from_file() {
    in_virtual_time(async {
        let mut lab = Lab::new("reseed", ONE);
        assert!(run_process(&lab).await.is_finished());
        let new = rotate(&lab);
        lab.cleanup = true;
        let output = run_process(&lab).await.message();
        assert!(output.contains("permission denied"), "{output}");
        let put = |field: &str, value: &str| {
            let mut world = lab.world();
            let secret = world.secrets.get_mut(&SecretName::Unseal).unwrap();
            secret.insert(field.to_owned(), value.to_owned().into());
        };
        put("root-token", &new.token);
        put("unseal-key", &new.shares[0]);
        let output = run_process(&lab).await.message();
        assert!(output.contains("neither the new cluster's"), "{output}");
        assert!(output.contains("--keys-file"), "{output}");
        assert_eq!(lab.world().secrets.len(), 3);
        lab.keys_file = Some(lab.write_keys(&new));
        let ended = run_process(&lab).await;
        let clean = matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::CleanedUp)));
        assert!(clean, "{}", ended.message());
        lab.check_cleaned_up();
    });
}

//! What the operator may do: interrupt, watch, decline, and run some of the steps.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::scenario::{ONE, RESTORING, RUNBOOKS, Scenario, run_to_end};
use crate::scripted::{
    Consent, Fault, Faults, Lab, Mishap, ProcessEnd, in_virtual_time, run_each_schedule,
    run_schedules,
};
use baoctl_actions::action::ActionSpec;
use baoctl_actions::runbook::Loaded;
use baoctl_core::event::Confirmation;
use baoctl_core::journal::Record;
use baoctl_core::model::{Impact, StorageKind};
use baoctl_engine::{Error, RunOutcome};

#[test]
fn first_signal_stops_after_running_action() {
    let scenario = Scenario::of("migrate-by-restore", ONE);
    let program = Loaded::named(scenario.runbook).unwrap().runbook;
    let points = scenario.undisturbed().points();
    run_schedules((2..points.len() - 2).step_by(4), &points, |point| {
        let lab = scenario.lab();
        in_virtual_time(async {
            let faults = Arc::new(Faults::at(point, Fault::Signals(1)));
            match lab.process(&faults).await {
                ProcessEnd::Returned(Err(Error::Interrupted { signal: 2, .. })) => {}
                // The signal came with the last action.
                ended if ended.is_finished() => {}
                ended => return Err(ended.message()),
            }
            let cut: Vec<_> = lab
                .state()
                .open_intents()
                .map(|((step, action), _)| {
                    let step = program.steps.iter().find(|it| it.id == *step).unwrap();
                    step.actions[*action].impact()
                })
                .filter(|impact| *impact > Impact::Read)
                .collect();
            assert!(cut.is_empty(), "{cut:?} was cut off");
            run_to_end(&lab, 1).await
        })
    });
}

#[test]
fn second_signal_stops_at_once() {
    let scenario = Scenario::of("migrate-raft", ONE);
    let points = scenario.undisturbed().points();
    let cut_off = AtomicUsize::new(0);
    let runs = run_each_schedule((2..points.len() - 2).step_by(3), &points, |point| {
        let lab = scenario.lab();
        in_virtual_time(async {
            let faults = Arc::new(Faults::at(point, Fault::Signals(2)));
            match lab.process(&faults).await {
                ProcessEnd::Returned(Err(Error::Interrupted { midway, .. })) => {
                    cut_off.fetch_add(usize::from(midway), Ordering::Relaxed);
                }
                ended if ended.is_finished() => {}
                ended => return Err(ended.message()),
            }
            lab.check_source();
            run_to_end(&lab, 1).await
        })
    });
    assert!(cut_off.into_inner() * 12 > runs);
}

#[test]
fn dry_run_shows_every_call_and_makes_none() {
    for runbook in RUNBOOKS {
        let lab = Scenario::of(runbook, ONE).lab();
        let faults = Arc::new(Faults::none());
        let ended = in_virtual_time(lab.dry_run(&faults));
        assert_eq!(ended.unwrap(), RunOutcome::Planned);
        assert_eq!(faults.calls(), [""; 0]);
        assert!(!lab.journal_path().exists());
        check_untouched(&lab);
        let told: Vec<String> = lab
            .events()
            .into_iter()
            .filter_map(|events| Some(events.strip_prefix("calls: ")?.to_owned()))
            .collect();
        let steps = Loaded::named(runbook).unwrap().runbook.steps;
        let actions = steps.iter().flat_map(|step| &step.actions);
        assert!(
            told.iter()
                .map(String::as_str)
                .eq(actions.map(ActionSpec::kind).chain(["verify-keys"]))
        );
    }
}

/// Panics unless the source serves from its files as before, and the run left nothing.
fn check_untouched(lab: &Lab) {
    lab.check_source();
    let world = lab.world();
    assert_eq!(world.release.storage, StorageKind::File);
    assert!(world.is_active("openbao-0"));
    assert!(world.server("openbao-1").is_none());
    assert_eq!(world.secrets.len(), 1);
    assert!(!world.data.join("core/_migration").exists());
}

#[test]
fn declined_step_does_not_start() {
    for step in ["record-keys", "apply"] {
        let mut lab = Scenario::of("migrate-by-restore", ONE).lab();
        lab.consent = Consent::NotTo(step);
        in_virtual_time(async {
            let ended = lab.process(&Arc::new(Faults::none())).await;
            let ProcessEnd::Returned(Err(Error::Declined { step: declined })) = &ended else {
                panic!("{}", ended.message());
            };
            assert_eq!(declined.as_deref(), Some(step));
            let began = |record: &Record| matches!(record, Record::Intent { action, .. } if action.step == step);
            assert!(!lab.records().iter().any(began));
            if step == "apply" {
                check_untouched(&lab);
            }
            lab.consent = Consent::Always;
            run_to_end(&lab, 1).await.unwrap();
        });
    }
}

/// The operator agrees once, before the outage.
#[test]
fn planned_steps_after_seal_ask_nothing() {
    for runbook in RUNBOOKS {
        let lab = Scenario::of(runbook, ONE).lab();
        in_virtual_time(run_to_end(&lab, 1)).unwrap();
        let questions = lab.questions();
        let early = |step: &str| ["snapshot", "record-keys", "apply"].contains(&step);
        assert!(questions.iter().all(|it| early(&it.step)), "{questions:?}");
        let consent = questions.iter().find(|it| it.step == "apply").unwrap();
        let typed = Confirmation::TypeName("vault".to_owned());
        assert_eq!(consent.confirmation, typed);
        let covers = |line: &String| line.ends_with("verify, land");
        assert!(consent.consequences.iter().any(covers), "{consent:?}");
    }
}

/// Lists the steps of the approved questions and the kinds of the started actions, in their order.
fn list_questions_and_effects(lab: &Lab) -> Vec<String> {
    let name = |record| match record {
        Record::Confirmed { step, .. } => Some(format!("? {step}")),
        Record::Intent { action, .. } => Some(action.kind.clone()),
        _ => None,
    };
    lab.records().into_iter().filter_map(name).collect()
}

#[track_caller]
fn assert_order(all: &[String], expected: &[&str]) {
    let found = all.iter().filter(|it| expected.contains(&it.as_str()));
    assert_eq!(Vec::from_iter(found), expected, "{all:?}");
}

#[test]
fn person_answers_once_after_the_trial_and_before_the_first_change() {
    let mut lab = Scenario::of("migrate-raft", ONE).lab();
    lab.consent = Consent::AtTerminal;
    in_virtual_time(run_to_end(&lab, 1)).unwrap();
    assert_eq!(lab.questions().len(), 1, "{:?}", lab.questions());
    let all = list_questions_and_effects(&lab);
    let first_change = all.iter().position(|it| it == "open-ports").unwrap();
    assert_order(&all[..first_change], &["trial-restore", "? apply"]);
}

#[test]
fn early_consent_ends_with_its_process() {
    let at_terminal = || {
        let mut lab = Scenario::of("migrate-raft", ONE).lab();
        lab.consent = Consent::AtTerminal;
        lab
    };
    let points = crate::scripted::undisturbed(at_terminal, None);
    let prepared = |it: &String| it.contains("step finished: record-keys");
    let crash = Faults::at(points.iter().position(prepared).unwrap(), Fault::Crash);
    let lab = at_terminal();
    in_virtual_time(async {
        assert!(!lab.process(&Arc::new(crash)).await.is_finished());
        run_to_end(&lab, 1).await.unwrap();
    });
    let all = list_questions_and_effects(&lab);
    assert_order(&all, &["? apply", "? apply", "seal-source"]);
}

#[test]
fn preparation_alone_asks_for_no_outage() {
    let lab = Scenario::of("migrate-raft", ONE).lab();
    let mut lab = lab.ranged(None, Some("record-keys"));
    lab.consent = Consent::AtTerminal;
    in_virtual_time(lab.process(&Arc::new(Faults::none())));
    let asked = Vec::from_iter(lab.questions().into_iter().map(|it| it.step));
    assert_eq!(asked, ["record-keys"]);
}

#[test]
fn rescue_asks_once_and_serves_before_it_prepares_the_followers() {
    let mut lab = Scenario::of("migrate-raft", ONE).upgraded().lab();
    lab.consent = Consent::AtTerminal;
    in_virtual_time(run_to_end(&lab, 1)).unwrap();
    assert_eq!(lab.questions().len(), 1, "{:?}", lab.questions());
    let all = list_questions_and_effects(&lab);
    let for_followers = |it: &String| it.starts_with("open-ports") || it == "prepare-followers";
    let (down, served) = all.split_at(all.iter().position(|it| it == "unseal").unwrap());
    assert!(!down.iter().any(for_followers), "{all:?}");
    assert!(served.iter().any(for_followers), "{all:?}");
}

#[test]
fn declined_redo_keeps_leftovers() {
    for scenario in RESTORING {
        let mut lab = scenario.with(Mishap::LeaderDies).lab();
        lab.consent = Consent::NotToRedo;
        in_virtual_time(async {
            // Each resume asks again.
            for _ in 0..2 {
                let ended = lab.process(&Arc::new(Faults::none())).await;
                let declined = matches!(&ended, ProcessEnd::Returned(Err(Error::Declined { step })) if step.as_deref() == Some("restore"));
                assert!(declined, "{}", ended.message());
                assert!(
                    lab.world()
                        .members
                        .values()
                        .all(|member| member.aside.is_empty())
                );
            }
            lab.consent = Consent::Always;
            run_to_end(&lab, 1).await.unwrap();
        });
    }
}

#[test]
fn step_ranges_run_in_order() {
    in_virtual_time(async {
        let kind = || Arc::new(Faults::none());
        let lab = Scenario::of("migrate-by-restore", ONE)
            .lab()
            .ranged(None, Some("record-keys"));
        let ended = lab.process(&kind()).await;
        assert!(
            matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::Reached(step))) if step == "record-keys")
        );
        check_untouched(&lab);

        let lab = lab.ranged(Some("restore"), None);
        let ended = lab.process(&kind()).await;
        assert!(
            matches!(ended, ProcessEnd::Returned(Err(Error::OutOfOrder { missing, .. })) if missing == "apply")
        );
        let lab = lab.ranged(Some("everything"), None);
        let ended = lab.process(&kind()).await;
        assert!(matches!(
            ended,
            ProcessEnd::Returned(Err(Error::NoSuchStep { .. }))
        ));
        check_untouched(&lab);

        let lab = lab.ranged(Some("apply"), Some("init"));
        let ended = lab.process(&kind()).await;
        assert!(
            matches!(ended, ProcessEnd::Returned(Ok(RunOutcome::Reached(step))) if step == "init")
        );
        assert_eq!(lab.world().inits, 1);
        let lab = lab.ranged(None, None);
        run_to_end(&lab, 1).await.unwrap();
    });
}

#[test]
fn outage_is_rolled_back_after_five_minutes_without_answer() {
    for scenario in RESTORING {
        let mut lab = scenario.with(Mishap::LeaderDies).lab();
        lab.consent = Consent::UntilOutage;
        in_virtual_time(async {
            let started = tokio::time::Instant::now();
            let ended = lab.process(&Arc::new(Faults::none())).await;
            let unanswered = matches!(&ended, ProcessEnd::Returned(Err(Error::NoAnswer { step })) if step.as_deref() == Some("restore"));
            assert!(unanswered, "{}", ended.message());
            assert!(started.elapsed() > Duration::from_mins(5));
            lab.check_rolled_back();
        });
        let questions = lab.questions();
        let consent = questions.iter().find(|it| it.step == "apply").unwrap();
        let says = |it: &String| it.contains("gets no answer for 5 min");
        assert!(consent.consequences.iter().any(says), "{consent:?}");
    }
}

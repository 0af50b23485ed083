//! The engine on a plan of toy actions: it needs no real action, and starts no server.
#![allow(clippy::unwrap_used, reason = "it is all test")]

mod parts;

use std::time::Duration;

use baoctl_core::event::Answer;
use baoctl_engine::{Error, RunOutcome};

use self::parts::{Fault, Room, STEPS};

#[tokio::test(start_paused = true)]
async fn each_action_acts_once_and_in_order_with_its_intent_on_disk() {
    let room = Room::new();
    assert_eq!(room.start().run().await.unwrap(), RunOutcome::Finished);
    assert_eq!(room.lamps.switched(), STEPS);
}

#[tokio::test(start_paused = true)]
async fn dry_run_changes_nothing() {
    let room = Room::new();
    let mut engine = room.start();
    engine.journal = None;
    assert_eq!(engine.run().await.unwrap(), RunOutcome::Planned);
    assert!(room.lamps.switched().is_empty());
}

#[tokio::test(start_paused = true)]
async fn resumed_run_repeats_only_an_action_without_effect() {
    for step in STEPS {
        for fault in [Fault::HangsBefore, Fault::HangsAfter] {
            let room = Room::new();
            room.lamps.fail_once(step, fault);
            let killed = tokio::time::timeout(Duration::from_secs(1), room.start().run()).await;
            assert!(killed.is_err());
            assert_eq!(room.start().run().await.unwrap(), RunOutcome::Finished);
            assert_eq!(room.lamps.switched(), STEPS, "{step}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn success_without_an_effect_stops_the_run() {
    let room = Room::new();
    room.lamps.fail_once("kitchen", Fault::DoesNothing);
    let error = room.start().run().await.unwrap_err();
    assert!(matches!(error, Error::EffectMissing { .. }), "{error}");
    assert_eq!(room.lamps.switched(), ["hall"]);
}

#[tokio::test(start_paused = true)]
async fn declined_step_changes_nothing() {
    let room = Room::new();
    let mut engine = room.start();
    engine.operator = parts::answer(Answer::Declined);
    let error = engine.run().await.unwrap_err();
    assert!(matches!(error, Error::Declined { .. }), "{error}");
    assert!(room.lamps.switched().is_empty());
}

#[tokio::test(start_paused = true)]
async fn rollback_undoes_the_started_actions_from_the_last() {
    let room = Room::new();
    let mut engine = room.start();
    engine.range.until = Some("kitchen".to_owned());
    let end = engine.run().await.unwrap();
    assert_eq!(end, RunOutcome::Reached("kitchen".to_owned()));
    parts::roll_back(&engine).await;
    let expected = ["hall", "kitchen", "kitchen", "hall"];
    assert_eq!(room.lamps.switched(), expected);
    assert!(engine.actions_to_undo().is_empty());
}

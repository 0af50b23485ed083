//! Runs that are killed at a random moment, and resumed.

use std::time::Duration;

use crate::target::{BY_RESTORE, RESUME, SIGKILL, TestTarget, assert_whole, wait};

/// Kills a rehearsal at a random moment of `step`, which takes about `length`, and resumes it.
fn kill_and_resume(route: &str, step: &str, length: Duration) {
    let percent = u32::try_from(uuid::Uuid::new_v4().as_u128() % 100).unwrap();
    let moment = length * percent / 100;
    println!("killed {moment:?} into {step}");
    let target = TestTarget::new();
    let mut run = target.start(&["rehearse", "--entries", "300", route]);
    run.until_step(step);
    std::thread::sleep(moment);
    run.signal(SIGKILL);
    // The run may have finished before the signal.
    let code = run.end();
    assert!(code == -SIGKILL || code == 0, "{code}");
    if code == 0 {
        return;
    }
    assert_whole(&target.finish());
}

macro_rules! steps {
    ($($name:ident: $step:literal, $millis:literal;)*) => {
        $(
            #[test]
            fn $name() {
                kill_and_resume("--runbook=migrate-raft", $step, Duration::from_millis($millis));
            }
        )*
    };
}

steps! {
    resume_after_kill_in_step_snapshot: "snapshot", 150;
    resume_after_kill_in_step_record_keys: "record-keys", 2_000;
    resume_after_kill_in_step_apply: "apply", 800;
    resume_after_kill_in_step_init: "init", 700;
    resume_after_kill_in_step_join: "join", 1_500;
    resume_after_kill_in_step_unseal: "unseal", 3_500;
    resume_after_kill_in_step_restore: "restore", 600;
    resume_after_kill_in_step_verify: "verify", 6_000;
    resume_after_kill_in_step_land: "land", 5;
}

#[test]
fn full_temporary_cluster_resumes_after_a_kill_in_each_of_its_steps() {
    for (step, millis) in [
        ("init", 1_500),
        ("join", 400),
        ("unseal", 5_000),
        ("restore", 6_000),
    ] {
        kill_and_resume(BY_RESTORE, step, Duration::from_millis(millis));
    }
}

/// A rehearsal that was killed while it stopped its servers reports the recorded result.
#[test]
fn resumed_rehearsal_reports_its_result_after_its_servers_were_removed() {
    let target = TestTarget::new();
    let output = target.run(&["rehearse", "--entries", "300", "--json"]);
    output.expect_code(0);
    assert_whole(&output.summary());
    assert_whole(&target.finish());
}

/// The last action of the run starts and unseals what a reboot has stopped.
#[test]
fn rehearsal_starts_its_servers_if_they_stop_before_the_comparison() {
    let target = TestTarget::until("verify", &[]);
    wait(target.platform().kill_all()).unwrap();
    target
        .run(&RESUME)
        .expect_code(0)
        .expect_words(&["today's shares open a snapshot of", "values, all unchanged"]);
}

/// A reboot stops the servers together with the run.
#[test]
fn full_resume_after_reboot_between_steps_completes() {
    let steps = ["apply", "init", "join", "unseal", "restore"];
    for (route, step) in itertools::iproduct!([&[][..], &[BY_RESTORE]], steps) {
        println!("all killed after {step} of {route:?}");
        let target = TestTarget::until(step, route);
        wait(target.platform().kill_all()).unwrap();
        assert_whole(&target.finish());
    }
}

/// An old copy of the journal says that the source serves, and the new cluster does.
#[test]
fn status_with_an_old_journal_does_not_report_an_outage() {
    let target = TestTarget::migrated("init");
    let text = std::fs::read_to_string(target.journal()).unwrap();
    let seal = text.find(r#""kind":"seal-source""#).unwrap();
    let end = text[..seal].rfind('\n').unwrap() + 1;
    std::fs::write(target.journal(), &text[..end]).unwrap();
    let status = target.run(&["status"]);
    status
        .expect_code(0)
        .expect_words(&["serves the data from Raft, which this journal does not know"]);
    assert!(
        !status.out.contains("clients are not served"),
        "{}",
        status.out
    );
}

/// The journal ends before the end of the outage, as after a kill. The cluster serves, but the time
/// is unknown.
#[test]
fn outage_without_observed_end_is_reported_with_both_limits() {
    let target = TestTarget::migrated("init");
    let text = std::fs::read_to_string(target.journal()).unwrap();
    let seen = text.find("outage-ended").unwrap();
    let end = text[..seen].rfind('\n').unwrap() + 1;
    std::fs::write(target.journal(), &text[..end]).unwrap();
    target.run(&["status"]).expect_code(0).expect_words(&[
        "serves the old data from Raft: the outage is over",
        "outage between",
        "its end was not observed",
    ]);
    let output = target.run(&[&RESUME[..], &["--json", "--until", "init"]].concat());
    output.expect_code(0);
    let events = output.events();
    let over = events.iter().find(|it| it["event"] == "outage-ended");
    let [most, least] = ["seconds", "at_least"].map(|it| over.unwrap()[it].as_f64().unwrap());
    assert!(0.0 < least && least < most, "{least} and {most}");
    let report = std::fs::read_to_string(target.work().join("run/report.md")).unwrap();
    assert!(report.contains("its end was not observed"), "{report}");
}

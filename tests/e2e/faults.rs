//! Faults of the cluster in the middle of a run. The run survives them, or `resume` completes it.

use std::ffi::OsStr;
use std::process::Command;
use std::time::Duration;

use portable_pty::{CommandBuilder, PtySize, native_pty_system};
use serde_json::json;

use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::migration::{BY_RESTORE, MIGRATE, RESUME, verify_run};
use crate::operator::{CommandOutput, in_action, in_step};
use crate::release::{PLAIN, Release};
use crate::rollback::expect_rolled_back;

/// Migrates during `fault`, and resumes as often as an operator would.
fn migrate_during(release: &Release, route: &[&str], fault: impl FnOnce() + Send) -> Figures {
    let output = std::thread::scope(|scope| {
        let fault = scope.spawn(fault);
        let mut output = release.run_without_rollback(route);
        let (mut resumes, mut after_fault) = (0, 0);
        while output.code != 0 && after_fault < 2 && resumes < 20 {
            resumes += 1;
            // While the fault lasts, each resume may fail.
            after_fault += u32::from(fault.is_finished());
            println!("    it ended with {}: {}", output.code, why(&output));
            // Time to read the message.
            std::thread::sleep(Duration::from_secs(5));
            output = release.run_without_rollback(&RESUME);
        }
        output
    });
    verify_run(release, output)
}

fn why(output: &CommandOutput) -> String {
    let is = |event: &&serde_json::Value| event["event"] == "failed";
    let event = output.events.iter().find(is);
    event.map_or_else(|| output.text.clone(), |event| event["message"].to_string())
}

/// Waits until the journal has the intent of an action.
fn await_intent(release: &Release, kind: &str) {
    let journal = release.work().join("journal.jsonl");
    // An action that finds its work done, as `join` may, has only a result.
    let records = ["calls", "status"].map(|field| format!(r#""kind":"{kind}","{field}""#));
    let is_there = |text: String| records.iter().any(|it| text.contains(it));
    wait_for(&format!("the intent of {kind}"), || {
        std::fs::read_to_string(&journal).is_ok_and(is_there)
    });
}

/// Sends a signal to the command that runs in the release's work directory. False if none does.
fn signal(release: &Release, name: &str) -> bool {
    let mut kill = Command::new("pkill");
    kill.args([name, "-f"]).arg(release.work());
    kill.status().unwrap().success()
}

/// Restarts the API server during backup, restore and comparison. That cuts every stream.
pub fn full_resume_after_apiserver_restarts() -> Figures {
    let release = Release::install("apiserver", PLAIN);
    migrate_during(&release, &BY_RESTORE, || {
        for kind in ["back-up", "restore", "compare-entries"] {
            await_intent(&release, kind);
            cluster().fault(&["apiserver", "restart"]);
        }
    })
}

/// The same on the default route: while the draft is sent, and while it is finished.
pub fn full_written_store_survives_apiserver_restarts() -> Figures {
    let release = Release::install("apiserver-store", PLAIN);
    migrate_during(&release, &MIGRATE, || {
        for kind in ["seal-source", "write-store", "archive-sealed-data"] {
            await_intent(&release, kind);
            cluster().fault(&["apiserver", "restart"]);
        }
    })
}

/// Takes the API server away for a minute while clients wait. The run finishes by itself.
pub fn full_run_finishes_after_a_minute_without_apiserver() -> Figures {
    let release = Release::install("no-apiserver", PLAIN);
    let output = std::thread::scope(|scope| {
        scope.spawn(|| {
            await_intent(&release, "copy-sealed-data");
            cluster().fault(&["apiserver", "restart", "--away", "60"]);
        });
        release.run(&release.with_consent(&MIGRATE))
    });
    verify_run(&release, output)
}

/// Deletes a follower's pod in the steps `join`, `unseal` and `restore`. The run is held until the pod has ended.
pub fn full_pod_is_deleted_in_three_steps() -> Figures {
    let release = Release::install("deleted", PLAIN);
    migrate_during(&release, &BY_RESTORE, || {
        for kind in ["join", "await-voters", "restore"] {
            await_intent(&release, kind);
            let pod = release.member(2);
            wait_for("the pod", || {
                let args = ["-n", &release.namespace, "get", "pod", &pod];
                cluster().try_kubectl(&args).is_some()
            });
            signal(&release, "-STOP");
            release.kubectl(&["delete", "pod", &pod, "--grace-period=1"]);
            let journal = std::fs::read_to_string(release.work().join("journal.jsonl")).unwrap();
            signal(&release, "-CONT");
            assert!(
                !journal.contains(r#""step":"verify""#),
                "too late for {kind}"
            );
        }
    })
}

/// Stops the kubelet of a follower's node for a minute. Its server runs, but its node answers no
/// request.
pub fn full_run_survives_a_stopped_kubelet() -> Figures {
    let release = Release::install("kubelet", PLAIN);
    migrate_during(&release, &BY_RESTORE, || {
        await_intent(&release, "restore");
        let node = release.kubectl(&[
            "get",
            "pod",
            &release.member(1),
            "-o",
            "jsonpath={.spec.nodeName}",
        ]);
        cluster().fault(&["kubelet", "stop", &node]);
        std::thread::sleep(Duration::from_mins(1));
        cluster().fault(&["kubelet", "start", &node]);
    })
}

/// A follower's node dies after the switch. The rollback does not need it.
pub fn full_rollback_with_a_dead_node() -> Figures {
    let release = Release::install("dead-node", PLAIN);
    let until_init = [&BY_RESTORE[..], &["--until", "init"]].concat();
    release.run(&release.with_consent(&until_init)).expect(9);
    let path = "jsonpath={.spec.nodeName}";
    let node = release.kubectl(&["get", "pod", &release.member(2), "-o", path]);
    cluster().fault(&["kubelet", "stop", &node]);
    let output = release.run(&release.with_consent(&["rollback"])).expect(0);
    let left = format!("on the volume of {}, move `vault.db`", release.member(2));
    assert!(output.text.contains(&left), "{}", output.text);
    release.expect_unchanged_source();
    cluster().fault(&["kubelet", "start", &node]);
    Figures::default()
}

/// A terminal is not read, as after Ctrl-S, and closes during the outage, as when ssh breaks.
pub fn full_run_finishes_without_its_terminal() -> Figures {
    let release = Release::install("no-terminal", PLAIN);
    let terminal = native_pty_system().openpty(PtySize::default()).unwrap();
    let consent = ["--yes", "--confirm-outage", &release.namespace];
    let command = release.command(&[&BY_RESTORE[..], &consent].concat(), &release.work());
    let arguments = std::iter::once(command.get_program()).chain(command.get_args());
    let mut builder = CommandBuilder::from_argv(arguments.map(OsStr::to_owned).collect());
    for (name, value) in command.get_envs() {
        builder.env(name, value.unwrap_or_default());
    }
    terminal.slave.spawn_command(builder).unwrap();
    await_intent(&release, "join");
    drop(terminal);
    let journal = release.work().join("journal.jsonl");
    let mut outage = None;
    wait_for("the end of the run", || {
        let state = baoctl_core::journal::read(&journal).unwrap();
        outage = state.outage_seconds();
        state.ended_at().is_some()
    });
    release.verify();
    let client = None;
    Figures { outage, client }
}

/// A laptop sleeps during the outage, and another machine rolls back. The laptop changes nothing
/// when it wakes up.
pub fn full_process_that_slept_changes_nothing() -> Figures {
    let release = Release::install("slept", PLAIN);
    let other = release.directory.path().join("other");
    std::thread::scope(|scope| {
        let first = scope.spawn(|| release.run(&release.with_consent(&BY_RESTORE)));
        await_intent(&release, "init");
        assert!(signal(&release, "-STOP"));
        let back = release.with_consent(&["rollback", "--from-cluster"]);
        release.run_in(&back, &other).expect(0);
        expect_rolled_back(&release);
        assert!(signal(&release, "-CONT"));
        first.join().unwrap().expect(6);
    });
    expect_rolled_back(&release);
    Figures::default()
}

/// A Secret sync writes the stashed key back. A follower's hook answers its join challenge with it.
pub fn full_follower_that_took_a_key_written_back_is_replaced() -> Figures {
    let release = Release::install("key-back", PLAIN);
    let (secret, field) = (release.kind.unseal_secret, release.kind.unseal_field);
    let path = format!("jsonpath={{.data.{field}}}");
    let key = release.kubectl(&["get", "secret", secret, "-o", &path]);
    let set = |key: &str| {
        let data = json!({"data": {field: key}}).to_string();
        release.kubectl(&["patch", "secret", secret, "-p", &data]);
    };
    let mut until_init = BY_RESTORE.to_vec();
    until_init.extend(["--until", "init"]);
    release.run(&release.with_consent(&until_init)).expect(9);
    set(&key);
    let follower = release.member(1);
    wait_for("a follower to take the key", || {
        let log = ["-n", &release.namespace, "logs", &follower, "--tail=20"];
        let log = cluster().try_kubectl(&log);
        log.is_some_and(|log| log.contains("error decrypting challenge"))
    });
    let output = release.run_without_rollback(&RESUME).expect(9);
    assert!(output.text.contains("empty the field"), "{}", output.text);
    set("");
    let output = release.run(&release.with_consent(&RESUME));
    assert!(output.text.contains("restarting it"), "{}", output.text);
    verify_run(&release, output)
}

/// Refuses a second operator on another machine while the first run holds the lock.
pub fn migrate_beside_second_operator(release: &Release) -> Figures {
    let other = release.directory.path().join("other");
    std::thread::scope(|scope| {
        let first = scope.spawn(|| {
            release.run_and_kill(
                &release.with_consent(&BY_RESTORE),
                in_step("apply", Duration::from_secs(3)),
            )
        });
        await_intent(release, "back-up");
        let second = release
            .run_in(&release.with_consent(&BY_RESTORE), &other)
            .expect(6);
        assert!(
            second.text.contains("pid"),
            "it names the holder:\n{}",
            second.text
        );
        let status = release.run_in(&["status"], &other).expect(0);
        assert!(status.text.contains("locked by"), "{}", status.text);
        assert!(
            status.text.contains("resume --from-cluster"),
            "{}",
            status.text
        );
        assert_eq!(first.join().unwrap().code, -1);
    });
    let killed = release.run_and_kill(
        &release.with_consent(&RESUME),
        in_action("restore", Duration::ZERO),
    );
    assert_eq!(killed.code, -1, "{}", killed.text);
    let output = release.run(&release.with_consent(&RESUME));
    let figures = verify_run(release, output);
    // Rollback needs the journal of a finished run: the next run does not replace it.
    let third = release.directory.path().join("third");
    let refused = release
        .run_in(&release.with_consent(&BY_RESTORE), &third)
        .expect(5);
    let words = "another machine or work directory has already migrated";
    assert!(refused.text.contains(words), "{}", refused.text);
    let clean = ["cleanup", "--grace", "0s"];
    release.run(&release.with_consent(&clean)).expect(0);
    figures
}

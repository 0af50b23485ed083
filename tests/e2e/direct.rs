//! Migration by a written store.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::time::{Duration, Instant};

use crate::client::Client;
use crate::cluster::wait_for;
use crate::figures::Figures;
use crate::migration::{RESUME, verify_migration};
use crate::operator::{in_action, in_step, program};
use crate::release::{Kind, PLAIN, Release};
use crate::rollback::expect_rolled_back;

/// The baseline of the benchmark knows the default by this name.
pub const DIRECT: [&str; 2] = ["migrate-raft", "--runbook=migrate-raft-direct"];

const WHOLE: &str = "whole command";

/// The seconds of each run, by the name of a part.
type Parts = BTreeMap<String, Vec<f64>>;

/// The hook unseals each restarted voter afterwards.
///
/// For `make bench-cluster`, `RUNS` repeats it, `ENTRIES` names the size, and `BAOCTL_BASELINE` an
/// earlier program that takes turns with this one.
pub fn full_direct_route_keeps_each_acknowledged_write() -> Figures {
    let count = std::env::var("RUNS").map_or(1, |it| it.parse().unwrap());
    let (mut parts, mut before, mut runs) = (Parts::new(), Parts::new(), Vec::new());
    for _ in 0..count {
        if let Some(baseline) = std::env::var_os("BAOCTL_BASELINE") {
            migrate_after_restart(baseline, &mut before);
        }
        runs.push(migrate_after_restart(program(), &mut parts));
    }
    runs.sort_by(|one, other| one.0.total_cmp(&other.0));
    let (more, figures) = runs[count / 2];
    println!("    more than a restart, median of {count}: {more:.2} s (target: 2 s)");
    let median = |of: &Parts, part: &str| {
        let mut seconds = of.get(part)?.clone();
        seconds.sort_by(f64::total_cmp);
        Some(seconds[seconds.len() / 2])
    };
    for part in parts.keys() {
        let seconds = median(&parts, part).unwrap();
        let earlier = median(&before, part).map_or_default(|it| format!(", baseline {it:>6.2} s"));
        println!("      {part:<36} {seconds:>6.2} s{earlier}");
    }
    if let Some(earlier) = median(&before, WHOLE) {
        let ratio = median(&parts, WHOLE).unwrap() / earlier;
        println!("    {WHOLE}: {ratio:.2} x the baseline (target: 0.5 x)");
    }
    figures
}

/// Also returns the seconds that a client waits longer than for a restart of the pod.
///
/// Adds both waits, and the seconds of the command and of each action, to `parts`.
fn migrate_after_restart(program: OsString, parts: &mut Parts) -> (f64, Figures) {
    let entries = std::env::var("ENTRIES").map_or(5000, |it| it.parse().unwrap());
    let mut release = Release::install("direct", Kind { entries, ..PLAIN });
    release.program = program;
    // The least that any route takes.
    let client = Client::start_for_timing(&release);
    release.restart_and_unseal();
    let restart = client.end();
    println!("    after the deletion of the pod: {restart:.1} s");
    let client = Client::start_for_timing(&release);
    let began = Instant::now();
    let output = release.run(&release.with_consent(&DIRECT)).expect(0);
    let whole = began.elapsed().as_secs_f64();
    let gap = client.end();
    let mut seconds = BTreeMap::from([
        ("client: restart".to_owned(), restart),
        ("client: move".to_owned(), gap),
        (WHOLE.to_owned(), whole),
    ]);
    for event in &output.events {
        if let (Some(step), Some(action), Some(took)) = (
            event["step"].as_str(),
            event["action"].as_str(),
            event["seconds"].as_f64(),
        ) {
            *seconds.entry(format!("{step}/{action}")).or_default() += took;
        }
    }
    for (part, took) in seconds {
        parts.entry(part).or_default().push(took);
    }
    let of_helper = "--field-selector=involvedObject.name=baoctl-volume-openbao-0";
    let events = release.kubectl(&["get", "events", of_helper, "-o=name"]);
    assert_eq!(events, "", "clients have waited for a helper pod");
    let client = Some(gap);
    let figures = verify_migration(&release, &output);
    release.expect_hook_unseals();
    release.verify();
    (gap - restart, Figures { client, ..figures })
}

pub fn full_direct_route_is_rolled_back_then_killed_in_each_step() -> Figures {
    kill_everywhere(&Release::install("direct-killed", PLAIN), &DIRECT)
}

/// A client writes throughout. The source's pod is deleted after the switch, and starts empty.
pub fn kill_everywhere(release: &Release, mut command: &[&str]) -> Figures {
    let client = Client::start(release);
    // With auto-unseal the next action opens the cluster, and a fast build soon reaches it.
    let in_it = in_action("write-store", Duration::from_millis(50));
    let killed = release.run_and_kill(&release.with_consent(command), in_it);
    assert_eq!(killed.code, -1, "{}", killed.text);
    let status = release.run(&["status"]).expect(0).text;
    assert!(
        status.contains("stopped; next:") && !status.contains("locked by"),
        "{status}"
    );
    release.run(&release.with_consent(&["rollback"])).expect(0);
    expect_rolled_back(release);

    for step in [
        "snapshot",
        "record-keys",
        "apply",
        "init",
        "join",
        "unseal",
        "restore",
        "verify",
        "land",
    ] {
        let killed = release.run_and_kill(
            &release.with_consent(command),
            in_step(step, Duration::ZERO),
        );
        if step == "land" && killed.code == 0 {
            // It ended before the kill.
            client.end();
            return verify_migration(release, &killed);
        }
        assert_eq!(killed.code, -1, "{step}: {}", killed.text);
        if step == "init" {
            release.kubectl(&["delete", "pod", &release.member(0)]);
            wait_for("an empty server", || {
                release.health_status(&release.member(0)) == Some(501)
            });
        }
        command = &RESUME;
    }
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    client.end();
    verify_migration(release, &output)
}

impl Release {
    /// Deletes the source's pod, and waits until its hook has unsealed the new one.
    fn restart_and_unseal(&self) {
        self.kubectl(&["delete", "pod", &self.member(0)]);
        wait_for("the server", || {
            self.health_status(&self.member(0)) == Some(200)
        });
    }
}

//! The routes of `migrate-raft` on an ordinary release.

use std::panic::catch_unwind;
use std::time::Duration;

use serde_json::Value;

use crate::addresses;
use crate::client::Client;
use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::migration::{BY_RESTORE, MIGRATE, OFFLINE, RESUME, random_delay, verify_migration};
use crate::operator::in_step;
use crate::release::{Kind, PLAIN, Release};
use crate::token_client::TokenClient;

const STEPS: [&str; 9] = [
    "snapshot",
    "record-keys",
    "apply",
    "init",
    "join",
    "unseal",
    "restore",
    "verify",
    "land",
];

/// Expects that the checks of these tests fail on a damaged release.
fn expect_that_damage_is_detected(release: &Release) {
    release.expect_unchanged_source();
    // This panic is expected and stays out of the log.
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| ()));
    let verified = catch_unwind(|| release.verify());
    std::panic::set_hook(hook);
    assert!(
        verified.is_err(),
        "a source on file passes for a migrated one"
    );
    let client = Client::start(release);
    release.kubectl(&["delete", "pod", &release.member(0)]);
    wait_for("the server to be back", || {
        release.health_status(&release.member(0)) == Some(200)
    });
    let gap = client.end();
    assert!(
        gap > 1.0,
        "the client did not see its server restart: {gap} s"
    );
}

/// Reads the API server's audit log: a dry run sends no changing request.
pub fn dry_run_changes_nothing(release: &Release) {
    let log = cluster().audit_log.as_ref();
    let before = log.map_or(0, |log| log.metadata().unwrap().len());
    let output = release
        .run(&["migrate-raft", "--dry-run", "--json"])
        .expect(0);
    let planned = output
        .events
        .iter()
        .filter(|event| event["event"] == "calls")
        .count();
    assert!(planned > 20, "actions with listed calls: {planned}");
    release.expect_unchanged_source();
    if let Some(log) = log {
        let user = format!("system:serviceaccount:{}:baoctl", release.namespace);
        let text = std::fs::read(log).unwrap();
        let mut seen = 0;
        for line in String::from_utf8_lossy(&text[usize::try_from(before).unwrap()..]).lines() {
            let Ok(event) = serde_json::from_str::<Value>(line) else {
                continue;
            };
            if event["user"]["username"] != user.as_str() {
                continue;
            }
            seen += 1;
            let reads = matches!(event["verb"].as_str(), Some("get" | "list" | "watch"));
            let of = &event["objectRef"];
            let observes = matches!(of["subresource"].as_str(), Some("exec" | "portforward"))
                || of["resource"] == "selfsubjectaccessreviews";
            let tries = event["requestURI"].as_str().unwrap().contains("dryRun=All");
            assert!(reads || observes || tries, "a dry run sent {event}");
            assert_ne!(of["resource"], "leases", "a dry run takes no lock");
        }
        assert!(seen > 10, "the audit log has the run: {seen} requests");
    }
}

/// The temporary cluster and its rollback, with helm 3.
pub fn full_migrate_by_restore_with_path_probe() -> Figures {
    let release = Release::install(
        "card-path",
        Kind {
            entries: 5000,
            ..PLAIN
        },
    );
    expect_that_damage_is_detected(&release);
    let client = Client::start(&release);
    let tokens = TokenClient::start(&release);
    let output = release.run(&release.with_consent(&BY_RESTORE)).expect(0);
    tokens.expect_no_refusal();
    let outage = output.expect_parity();
    let client = client.end();
    let placed = output.finished("prepare-followers");
    let on: Vec<&str> = placed.split([',', ':']).take(2).collect();
    assert!(on[0].starts_with("openbao-1 on "), "{placed}");
    assert!(on[1].starts_with(" openbao-2 on "), "{placed}");
    release.verify();
    release.expect_helm_agrees();
    addresses::expect_all_answer(&output);
    addresses::add_service_of_follower(&release);
    release.roll_back_with_check(addresses::expect_lost_service_is_named);
    Figures {
        outage: Some(outage),
        client: Some(client),
    }
}

/// Migrates and rolls back with helm 4, which has applied the Services on the server.
pub fn full_migrate_raft_with_path_probe_matches_helm() -> Figures {
    let release = Release::install(
        "fast-path",
        Kind {
            helm_4: true,
            entries: 1000,
            ..PLAIN
        },
    );
    let client = Client::start(&release);
    let tokens = TokenClient::start(&release);
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    tokens.expect_no_refusal();
    let outage = output.expect_parity();
    let routed = output.finished("route-to-first");
    assert!(routed.ends_with("only to openbao-0: openbao"), "{routed}");
    let client = client.end();
    release.verify();
    release.expect_helm_agrees();
    release.roll_back_to_first_revision();
    Figures {
        outage: Some(outage),
        client: Some(client),
    }
}

/// Kills the run in each step at a random moment, and resumes it.
pub fn full_resume_after_kill_in_each_step() -> Figures {
    let release = Release::install("killed", PLAIN);
    let tokens = TokenClient::start(&release);
    let mut command = &BY_RESTORE[..];
    for step in STEPS {
        // About the length of the step. A step that ends sooner is killed in the next one.
        let longest = match step {
            "land" => Duration::from_millis(5),
            "init" => Duration::from_secs(2),
            "join" => Duration::from_secs(3),
            _ => Duration::from_secs(6),
        };
        let after = random_delay(longest);
        let output = release.run_and_kill(&release.with_consent(command), in_step(step, after));
        if output.code == 0 {
            // The last steps ended before the kill.
            tokens.expect_no_refusal();
            return verify_migration(&release, &output);
        }
        assert_eq!(
            output.code, -1,
            "before {step} it ended with\n{}",
            output.text
        );
        println!("    killed {after:.1?} into {step}");
        command = &RESUME;
    }
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    tokens.expect_no_refusal();
    verify_migration(&release, &output)
}

/// Migrates with `operator-migrate` and a named chart; the hook unseals each restarted voter
/// afterwards.
pub fn full_operator_migrate_with_path_probe() -> Figures {
    let kind = Kind {
        entries: 1000,
        ..PLAIN
    };
    let release = Release::install("offline", kind);
    let client = Client::start(&release);
    let chart = cluster().chart.display().to_string();
    let named = [&OFFLINE[..], &["--chart", &chart]].concat();
    let output = release.run(&release.with_consent(&named)).expect(0);
    let client = client.end();
    let figures = verify_migration(&release, &output);
    release.expect_hook_unseals();
    release.verify();
    addresses::expect_rollback_fails_for_lost_clients(&release);
    Figures {
        client: Some(client),
        ..figures
    }
}

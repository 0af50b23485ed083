//! The cases. Each has its own release and namespace.

use std::panic::catch_unwind;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};

use crate::client::Client;
use crate::cluster::{cluster, wait_for};
use crate::operator::{CommandOutput, in_action, in_step};
use crate::release::{Kind, PLAIN, Release};
use crate::table::Figures;
use crate::{
    automation, drivers, faults, flux, helm, max_outage, namespaces, platform, rescue, reseed,
    restore_snapshot, rollback, scale, trial, vault,
};

/// Name and function of a case.
pub type Case = (&'static str, fn() -> Figures);

/// Cases that every change must pass. The long ones come first, so that all end at about one time.
pub const CORE: &[Case] = &[
    (
        "resume_after_kill_in_each_step",
        resume_after_kill_in_each_step,
    ),
    (
        "trial_refuses_a_missing_token_then_joins_by_the_service_name",
        trial::trial_refuses_a_missing_token_then_joins_by_the_service_name,
    ),
    ("migrate_raft_with_path_probe", migrate_raft_with_path_probe),
    (
        "migrate_raft_with_exec_probe_and_unseal_hook",
        migrate_raft_with_exec_probe_and_unseal_hook,
    ),
    (
        "migrate_raft_fast_with_path_probe_matches_helm",
        migrate_raft_fast_with_path_probe_matches_helm,
    ),
    (
        "rollback_serves_clients_while_helm_fails",
        helm::rollback_serves_clients_while_helm_fails,
    ),
    (
        "operator_migrate_with_path_probe",
        operator_migrate_with_path_probe,
    ),
    (
        "upgrade_to_2_7_that_stopped_the_server_is_rescued",
        rescue::upgrade_to_2_7_that_stopped_the_server_is_rescued,
    ),
    (
        "server_that_initialised_itself_moves_without_a_token",
        crate::auto_unseal::server_that_initialised_itself_moves_without_a_token,
    ),
    (
        "resume_from_another_machine_during_the_outage",
        resume_from_another_machine_during_the_outage,
    ),
    (
        "harness_detects_a_damaged_release",
        harness_detects_a_damaged_release,
    ),
    ("dry_run_changes_nothing", dry_run_changes_nothing),
];

/// Other releases and faults.
pub const FULL: &[Case] = &[
    (
        "full_static_source_is_rolled_back_then_killed_in_each_step",
        crate::auto_unseal::full_static_source_is_rolled_back_then_killed_in_each_step,
    ),
    (
        "full_transit_source_is_rolled_back_then_killed_in_each_step",
        crate::auto_unseal::full_transit_source_is_rolled_back_then_killed_in_each_step,
    ),
    (
        "full_broken_seal_is_refused_and_its_stopped_server_rescued_scaled_and_restored",
        crate::auto_unseal::full_broken_seal_is_refused_and_its_stopped_server_rescued_scaled_and_restored,
    ),
    (
        "full_direct_route_keeps_each_acknowledged_write",
        crate::direct::full_direct_route_keeps_each_acknowledged_write,
    ),
    (
        "full_direct_route_is_rolled_back_then_killed_in_each_step",
        crate::direct::full_direct_route_is_rolled_back_then_killed_in_each_step,
    ),
    (
        "full_image_without_tar_is_refused_by_the_checks",
        crate::other_systems::full_image_without_tar_is_refused_by_the_checks,
    ),
    (
        "full_unsealer_and_secret_without_the_key_are_refused_by_the_checks",
        trial::full_unsealer_and_secret_without_the_key_are_refused_by_the_checks,
    ),
    ("full_platform_behaviour", platform::full_platform_behaviour),
    (
        "full_server_that_keeps_exiting_is_rolled_back_at_once",
        max_outage::full_server_that_keeps_exiting_is_rolled_back_at_once,
    ),
    (
        "full_trial_refuses_members_that_form_no_cluster",
        trial::full_trial_refuses_members_that_form_no_cluster,
    ),
    (
        "full_release_on_an_existing_pvc_moves_to_one_voter",
        crate::own_volume::full_release_on_an_existing_pvc_moves_to_one_voter,
    ),
    (
        "full_deployment_moves_to_the_release_beside_it",
        crate::own_volume::full_deployment_moves_to_the_release_beside_it,
    ),
    (
        "full_vault_moves_to_the_release_beside_it",
        vault::full_vault_moves_to_the_release_beside_it,
    ),
    (
        "full_vault_on_raft_moves_to_the_release_beside_it",
        vault::full_vault_on_raft_moves_to_the_release_beside_it,
    ),
    ("full_migrate_raft_with_three_of_five_shares", || {
        migrate_release(
            "three-of-five",
            Kind {
                shares: 5,
                threshold: 3,
                ..PLAIN
            },
            &MIGRATE,
        )
    }),
    ("full_migrate_raft_with_tls", || {
        migrate_release(
            "tls",
            Kind {
                overlays: &["tls"],
                tls: true,
                ..PLAIN
            },
            &MIGRATE,
        )
    }),
    ("full_migrate_raft_with_custom_names", || {
        let kind = Kind {
            overlays: &["other-names"],
            name: "vault",
            fullname: "vault-prod",
            unseal_secret: "vault-prod-shares",
            unseal_field: "first",
            ..PLAIN
        };
        migrate_release("names-of-another-kind", kind, &MIGRATE)
    }),
    ("full_migrate_raft_with_image_without_shell", || {
        migrate_release(
            "minimal",
            Kind {
                overlays: &["minimal"],
                ..PLAIN
            },
            &MIGRATE,
        )
    }),
    ("full_migrate_raft_fast_with_exec_probe", || {
        migrate_release(
            "fast-exec",
            Kind {
                overlays: &["exec-probe"],
                ..PLAIN
            },
            &FAST,
        )
    }),
    ("full_migrate_raft_with_hook_that_retries_forever", || {
        migrate_release(
            "hook-endless",
            Kind {
                overlays: &["hook-endless"],
                ..PLAIN
            },
            &MIGRATE,
        )
    }),
    ("full_migrate_raft_with_hook_that_runs_once", || {
        migrate_release(
            "hook-once",
            Kind {
                overlays: &["hook-once"],
                ..PLAIN
            },
            &MIGRATE,
        )
    }),
    ("full_migrate_raft_with_hook_that_gives_up", || {
        migrate_release(
            "hook-gives-up",
            Kind {
                overlays: &["hook-gives-up"],
                ..PLAIN
            },
            &MIGRATE,
        )
    }),
    (
        "full_migrate_raft_with_hook_that_fails_on_empty_key",
        || {
            migrate_release(
                "hook-fails",
                Kind {
                    overlays: &["hook-fails-on-empty"],
                    ..PLAIN
                },
                &MIGRATE,
            )
        },
    ),
    (
        "full_liveness_probe_restarts_no_server",
        full_liveness_probe_restarts_no_server,
    ),
    (
        "full_migrate_raft_with_limited_token",
        full_migrate_raft_with_limited_token,
    ),
    (
        "full_backup_job_of_the_platform_is_run_and_verified",
        automation::full_backup_job_of_the_platform_is_run_and_verified,
    ),
    ("full_operator_migrate_with_image_without_shell", || {
        let kind = Kind {
            overlays: &["minimal"],
            ..PLAIN
        };
        migrate_release("offline-minimal", kind, &OFFLINE)
    }),
    (
        "full_operator_migrate_rolls_back_after_a_kill",
        rollback::full_operator_migrate_rolls_back_after_a_kill,
    ),
    (
        "full_operator_migrate_from_pebbledb",
        rollback::full_operator_migrate_from_pebbledb,
    ),
    ("full_migrate_raft_fast_from_pebbledb", || {
        migrate_release(
            "fast-pebbledb",
            Kind {
                overlays: &["pebbledb"],
                ..PLAIN
            },
            &FAST,
        )
    }),
    (
        "full_child_namespaces_survive_the_migration",
        namespaces::full_child_namespaces_survive_the_migration,
    ),
    (
        "full_data_that_needs_2_6_is_rescued_with_that_version",
        rescue::full_data_that_needs_2_6_is_rescued_with_that_version,
    ),
    (
        "full_release_on_raft_and_2_7_gets_back_data_that_needs_2_6",
        rescue::full_release_on_raft_and_2_7_gets_back_data_that_needs_2_6,
    ),
    (
        "full_server_scaled_to_zero_is_rescued",
        rescue::full_server_scaled_to_zero_is_rescued,
    ),
    (
        "full_release_on_raft_without_its_data_is_rescued",
        rescue::full_release_on_raft_without_its_data_is_rescued,
    ),
    (
        "full_single_voter_scales_to_three",
        scale::full_single_voter_scales_to_three,
    ),
    (
        "full_single_voter_of_kubectl_scales_to_three",
        scale::full_single_voter_of_kubectl_scales_to_three,
    ),
    (
        "full_probes_and_hook_survive_new_keys_a_seal_and_an_upgrade",
        crate::rolling::full_probes_and_hook_survive_new_keys_a_seal_and_an_upgrade,
    ),
    (
        "full_cluster_of_kubectl_gets_new_keys_a_seal_and_an_upgrade",
        crate::rolling::full_cluster_of_kubectl_gets_new_keys_a_seal_and_an_upgrade,
    ),
    (
        "full_refused_write_is_found_or_rolled_back",
        helm::full_refused_write_is_found_or_rolled_back,
    ),
    ("full_reseed_and_rollback", reseed::full_reseed_and_rollback),
    (
        "full_snapshot_restores_a_lost_cluster",
        restore_snapshot::full_snapshot_restores_a_lost_cluster,
    ),
    (
        "full_release_managed_by_kubectl",
        drivers::full_release_managed_by_kubectl,
    ),
    (
        "full_release_changed_by_hand",
        drivers::full_release_changed_by_hand,
    ),
    (
        "full_rollback_during_the_restore",
        rollback::full_rollback_during_the_restore,
    ),
    (
        "full_rollback_after_the_last_step",
        rollback::full_rollback_after_the_last_step,
    ),
    (
        "full_rollback_by_the_documented_commands",
        rollback::full_rollback_by_the_documented_commands,
    ),
    (
        "full_rollback_with_one_voter",
        rollback::full_rollback_with_one_voter,
    ),
    (
        "full_second_migration_with_hook_that_sleeps",
        rollback::full_second_migration_with_hook_that_sleeps,
    ),
    (
        "full_cleanup_removes_leftovers",
        rollback::full_cleanup_removes_leftovers,
    ),
    ("full_pod_deleted_in_step_join", || {
        faults::delete_pod_in_step("join")
    }),
    ("full_pod_deleted_in_step_unseal", || {
        faults::delete_pod_in_step("unseal")
    }),
    ("full_pod_deleted_in_step_restore", || {
        faults::delete_pod_in_step("restore")
    }),
    (
        "full_run_finishes_without_its_terminal",
        faults::full_run_finishes_without_its_terminal,
    ),
    (
        "full_process_that_slept_changes_nothing",
        faults::full_process_that_slept_changes_nothing,
    ),
    (
        "full_follower_that_took_a_key_written_back_is_replaced",
        faults::full_follower_that_took_a_key_written_back_is_replaced,
    ),
    (
        "full_second_operator_is_refused",
        faults::full_second_operator_is_refused,
    ),
];

/// Cases of the full set that change the whole cluster. Each runs alone.
pub const EXCLUSIVE: &[Case] = &[
    (
        "full_application_resumes_without_its_annotations",
        crate::other_systems::full_application_resumes_without_its_annotations,
    ),
    (
        "full_velero_backup_needs_the_volume_of_the_source",
        crate::other_systems::full_velero_backup_needs_the_volume_of_the_source,
    ),
    (
        "full_trial_refuses_blocked_api_and_run_fails_on_dead_ingress",
        trial::full_trial_refuses_blocked_api_and_run_fails_on_dead_ingress,
    ),
    (
        "full_automation_is_suspended_during_the_run",
        automation::full_automation_is_suspended_during_the_run,
    ),
    (
        "full_backup_by_velero_is_awaited",
        automation::full_backup_by_velero_is_awaited,
    ),
    (
        "full_flux_takes_the_release_back_after_the_merge",
        flux::full_flux_takes_the_release_back_after_the_merge,
    ),
    (
        "full_flux_follows_raft_seal_keys_and_upgrade",
        crate::flux_operations::full_flux_follows_raft_seal_keys_and_upgrade,
    ),
    (
        "full_flux_keeps_the_release_after_a_rollback",
        flux::full_flux_keeps_the_release_after_a_rollback,
    ),
    (
        "full_custom_runbook_rolls_back_after_max_outage",
        max_outage::full_custom_runbook_rolls_back_after_max_outage,
    ),
    (
        "full_release_managed_by_argo_cd",
        drivers::full_release_managed_by_argo_cd,
    ),
    (
        "full_resume_after_apiserver_restarts",
        faults::full_resume_after_apiserver_restarts,
    ),
    (
        "full_run_finishes_after_a_minute_without_apiserver",
        faults::full_run_finishes_after_a_minute_without_apiserver,
    ),
    (
        "full_missing_node_stops_the_run_before_the_outage",
        faults::full_missing_node_stops_the_run_before_the_outage,
    ),
    (
        "full_run_survives_a_stopped_kubelet",
        faults::full_run_survives_a_stopped_kubelet,
    ),
    (
        "full_rollback_with_a_dead_node",
        faults::full_rollback_with_a_dead_node,
    ),
    (
        "full_blocked_port_is_found_before_the_outage",
        faults::full_blocked_port_is_found_before_the_outage,
    ),
];

pub const MIGRATE: [&str; 1] = ["migrate-raft"];
pub const RESUME: [&str; 1] = ["resume"];
pub const FAST: [&str; 3] = ["migrate-raft", "--runbook", "migrate-raft-fast"];
pub const OFFLINE: [&str; 3] = ["migrate-raft", "--runbook", "operator-migrate"];
const STEPS: [&str; 9] = [
    "backup",
    "test-keys",
    "switch",
    "init",
    "join",
    "unseal",
    "restore",
    "verify",
    "finish",
];

/// Runs a migration without a fault.
fn migrate_release(case: &str, kind: Kind, args: &[&str]) -> Figures {
    let release = Release::install(case, kind);
    let outage = release
        .run(&release.with_consent(args))
        .expect(0)
        .expect_parity();
    release.verify();
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// The kubelet would restart sealed servers by the chart's liveness probe.
fn full_liveness_probe_restarts_no_server() -> Figures {
    let kind = Kind {
        overlays: &["liveness-probe"],
        ..PLAIN
    };
    let release = Release::install("liveness", kind);
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    let outage = output.expect_parity();
    release.verify();
    let lines = r#"jsonpath={range .items[*]}{.involvedObject.name} {.message}{"\n"}{end}"#;
    let events = release.kubectl(&["get", "events", "-o", lines]);
    assert!(events.contains(&release.member(1)), "{events}");
    // The source has the probe that its release had until then.
    let source = release.member(0);
    let mut restarts = events.lines().filter(|it| it.contains("failed liveness"));
    assert!(restarts.all(|it| it.starts_with(&source)), "{events}");
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// Expects that the checks of these tests fail on a damaged release.
fn harness_detects_a_damaged_release() -> Figures {
    let release = Release::install("harness", PLAIN);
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
    let client = Client::start(&release);
    release.kubectl(&["delete", "pod", &release.member(0)]);
    wait_for("the server to be back", || {
        release.health_status(&release.member(0)) == Some(200)
    });
    let gap = client.end();
    assert!(
        gap > 1.0,
        "the client did not see its server restart: {gap} s"
    );
    Figures {
        outage: None,
        client: Some(gap),
    }
}

/// Reads the API server's audit log: a dry run sends no changing request.
fn dry_run_changes_nothing() -> Figures {
    let release = Release::install("dry-run", PLAIN);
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
    Figures::default()
}

/// Migrates and rolls back with helm 3.
fn migrate_raft_with_path_probe() -> Figures {
    let release = Release::install(
        "card-path",
        Kind {
            entries: 5000,
            ..PLAIN
        },
    );
    let client = Client::start(&release);
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    let outage = output.expect_parity();
    let client = client.end();
    let placed = output.finished("prepare-followers");
    let on: Vec<&str> = placed.split([',', ':']).take(2).collect();
    assert!(on[0].starts_with("openbao-1 on "), "{placed}");
    assert!(on[1].starts_with(" openbao-2 on "), "{placed}");
    release.verify();
    release.expect_helm_agrees();
    release.roll_back_to_first_revision();
    Figures {
        outage: Some(outage),
        client: Some(client),
    }
}

fn migrate_raft_with_exec_probe_and_unseal_hook() -> Figures {
    let release = Release::install(
        "card-exec",
        Kind {
            overlays: &["exec-probe"],
            ..PLAIN
        },
    );
    let outage = release
        .run(&release.with_consent(&MIGRATE))
        .expect(0)
        .expect_parity();
    release.verify();
    release.expect_hook_unseals();
    release.verify();
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// Migrates and rolls back with helm 4, which has applied the Services on the server.
fn migrate_raft_fast_with_path_probe_matches_helm() -> Figures {
    let release = Release::install(
        "fast-path",
        Kind {
            helm_4: true,
            entries: 1000,
            ..PLAIN
        },
    );
    let client = Client::start(&release);
    let output = release.run(&release.with_consent(&FAST)).expect(0);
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

/// Returns a random delay, so that many moments are tested over time.
pub fn random_delay(longest: Duration) -> Duration {
    let now = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap();
    longest.mul_f64(f64::from(now.subsec_micros()) / 1e6)
}

/// Kills the run in each step at a random moment, and resumes it.
fn resume_after_kill_in_each_step() -> Figures {
    let release = Release::install("killed", PLAIN);
    let mut command = &MIGRATE[..];
    for step in STEPS {
        // About the length of the step. A step that ends sooner is killed in the next one.
        let longest = match step {
            "finish" => Duration::from_millis(5),
            "init" => Duration::from_secs(2),
            "join" => Duration::from_secs(3),
            _ => Duration::from_secs(6),
        };
        let after = random_delay(longest);
        let output = release.run_and_kill(&release.with_consent(command), in_step(step, after));
        if output.code == 0 {
            // The last steps ended before the kill.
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
    verify_migration(&release, &output)
}

/// Migrates with `operator-migrate` and a named chart; the hook unseals each restarted voter
/// afterwards.
fn operator_migrate_with_path_probe() -> Figures {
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
    Figures {
        client: Some(client),
        ..figures
    }
}

pub fn verify_migration(release: &Release, output: &CommandOutput) -> Figures {
    let outage = output.expect_parity();
    release.verify();
    if release.kind.driver == "helm" {
        release.expect_helm_agrees();
    }
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// Resumes from another machine during the outage, with the journal copy in the cluster.
fn resume_from_another_machine_during_the_outage() -> Figures {
    let release = Release::install("taken-over", PLAIN);
    let killed = release.run_and_kill(
        &release.with_consent(&MIGRATE),
        in_action("restore", Duration::ZERO),
    );
    assert_eq!(killed.code, -1, "{}", killed.text);
    std::fs::remove_dir_all(release.work()).unwrap();
    let output = release
        .run(&release.with_consent(&["resume", "--from-cluster"]))
        .expect(0);
    verify_migration(&release, &output)
}

/// The Secret holds a token with the policy `docs/policy.hcl` instead of a root token.
fn full_migrate_raft_with_limited_token() -> Figures {
    let release = Release::install("token-not-root", PLAIN);
    let api = release.api(&release.member(0));
    let policy = json!({"policy": include_str!("../../docs/policy.hcl")});
    api.put("sys/policies/acl/baoctl", &policy);
    let body =
        json!({"policies": ["baoctl"], "no_default_policy": true, "no_parent": true, "ttl": "2h"});
    let token = api.put("auth/token/create", &body);
    let data = json!({"stringData": {"root-token": token["auth"]["client_token"]}}).to_string();
    release.kubectl(&["patch", "secret", release.kind.unseal_secret, "-p", &data]);
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    verify_migration(&release, &output)
}

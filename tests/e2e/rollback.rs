//! Rollback to file storage, by the command and by hand, and cleanup.

use std::time::Duration;

use baoctl_checks::context::Timings;
use serde_json::Value;

use crate::client::Client;
use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::migration::{BY_RESTORE, MIGRATE, OFFLINE, RESUME, migrate, verify_migration};
use crate::operator::{in_action, in_step};
use crate::release::{Kind, PLAIN, Release};

/// Kills the migration, rolls back to file storage, and migrates again.
pub fn full_operator_migrate_with_image_without_shell_rolls_back_after_a_kill() -> Figures {
    let overlays = &["minimal"];
    let release = Release::install("offline-killed", Kind { overlays, ..PLAIN });
    let in_it = || in_action("operator-migrate", Duration::from_secs(4));
    let killed = release.run_and_kill(&release.with_consent(&OFFLINE), in_it());
    assert_eq!(killed.code, -1, "{}", killed.text);
    release.run(&release.with_consent(&["rollback"])).expect(0);
    expect_rolled_back(&release);
    let again = release.run_and_kill(&release.with_consent(&OFFLINE), in_it());
    assert_eq!(again.code, -1, "{}", again.text);
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    verify_migration(&release, &output)
}

/// Migrates from `pebbledb` with a kill in between, rolls back, migrates again and cleans up. The
/// files of the store do not change between the seal and the next start of a server.
pub fn full_operator_migrate_from_pebbledb() -> Figures {
    let kind = Kind {
        overlays: &["pebbledb"],
        ..PLAIN
    };
    let release = Release::install("offline-pebbledb", kind);
    let output = release.run(&["check"]);
    assert!(output.text.contains("`--until backup`"), "{}", output.text);
    let in_copy = in_action("copy-sealed-data", Duration::from_millis(500));
    let killed = release.run_and_kill(&release.with_consent(&OFFLINE), in_copy);
    assert_eq!(killed.code, -1, "{}", killed.text);
    let sealed = store(&release);
    assert!(sealed.contains("moved-to-raft"), "{sealed}");
    let outage = release.run(&release.with_consent(&RESUME)).expect(0);
    let outage = outage.expect_parity();
    release.verify();
    assert_eq!(store(&release), sealed, "the store is only read");

    let back = ["rollback", "--lose-writes"];
    let output = release.run(&release.with_consent(&back)).expect(0);
    let told = "openbao-0 serves from pebbledb storage";
    assert!(output.text.contains(told), "{}", output.text);
    expect_rolled_back(&release);

    // The helper pod is deleted meanwhile.
    let copying = in_action("copy-sealed-data", Duration::ZERO);
    let helper = format!("pod/baoctl-volume-{}", release.member(0));
    let deletes = |event: &Value| {
        if copying(event).is_some() {
            release.kubectl(&["delete", &helper, "--grace-period=0", "--force"]);
        }
    };
    let output = release
        .run_with_listener(&release.with_consent(&OFFLINE), deletes)
        .expect(0);
    output.expect_parity();
    let clean = ["cleanup", "--grace", "0s"];
    release.run(&release.with_consent(&clean)).expect(0);
    release.verify();
    let left = store(&release);
    assert!(
        left.lines().count() == 1 && left.contains("moved-to-raft"),
        "{left}"
    );
    release.run(&["check"]).expect(0);
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// Lists the first member's `pebbledb` files with their digests, including the migration lock.
fn store(release: &Release) -> String {
    let list = "cd /openbao/data; for it in *; do case $it in raft* | vault.db | LOCK) ;; *) [ ! -f $it ] || sha256sum $it;; esac; done";
    let first = release.member(0);
    release.kubectl(&["exec", &first, "-c", "openbao", "--", "sh", "-c", list])
}

/// Rolls back to file storage from the middle of the restore, and migrates again.
pub fn full_rollback_during_the_restore_with_hook_that_fails_on_empty_key() -> Figures {
    let kind = Kind {
        overlays: &["hook-fails-on-empty"],
        ..PLAIN
    };
    let release = Release::install("rolled-back", kind);
    let killed = release.run_and_kill(
        &release.with_consent(&BY_RESTORE),
        in_action("restore", Duration::from_secs(2)),
    );
    assert_eq!(killed.code, -1, "{}", killed.text);
    release.run(&release.with_consent(&["rollback"])).expect(0);
    expect_rolled_back(&release);
    migrate(&release, &MIGRATE)
}

/// Rolls back after the last step, exports what clients wrote, and cleans up.
pub fn full_rollback_after_the_last_step_with_hook_that_runs_once() -> Figures {
    let kind = Kind {
        overlays: &["hook-once"],
        ..PLAIN
    };
    let release = Release::install("rolled-back-after-finish", kind);
    migrate(&release, &MIGRATE);
    let output = release.run(&release.with_consent(&["rollback"])).expect(5);
    assert!(output.text.contains("--export FILE"), "{}", output.text);
    let saved = release.directory.path().join("saved.snap");
    let export = ["rollback", "--export", saved.to_str().unwrap()];
    let client = Client::start(&release);
    let output = release.run(&release.with_consent(&export)).expect(0);
    client.end_after_rollback();
    expect_rolled_back(&release);
    // The pods take seconds to stop, in which the client writes.
    assert!(saved.is_file() && saved.with_added_extension("last").is_file());
    assert!(!output.text.contains("may lack"), "{}", output.text);
    let clean = ["cleanup", "--grace", "0s"];
    release.run(&release.with_consent(&clean)).expect(0);
    let left = release.kubectl(&["get", "lease,secret,pod", "-o", "name"]);
    assert!(!left.contains("baoctl"), "{left}");
    release.expect_unchanged_source();
    Figures::default()
}

/// Rolls back after one voter has served and the followers were started: the release was changed
/// twice. Then it migrates to the end.
pub fn full_migrate_raft_from_pebbledb_with_exec_probe_is_rolled_back_from_one_voter() -> Figures {
    let kind = Kind {
        overlays: &["pebbledb", "exec-probe"],
        ..PLAIN
    };
    let release = Release::install("rolled-back-from-one", kind);
    let until = [&MIGRATE[..], &["--until", "join"]].concat();
    release.run(&release.with_consent(&until)).expect(0);
    let lose = ["rollback", "--lose-writes"];
    release.run(&release.with_consent(&lose)).expect(0);
    expect_rolled_back(&release);
    migrate(&release, &MIGRATE)
}

/// Migrates, rolls back and migrates again, as a client sees it. The volumes have files of the first
/// run, and each new server counts as running only after 5 s.
pub fn full_second_migration_with_hook_that_sleeps() -> Figures {
    let kind = Kind {
        overlays: &["hook-sleeps"],
        ..PLAIN
    };
    let release = Release::install("second", kind);
    release.run(&release.with_consent(&MIGRATE)).expect(0);
    let client = Client::start(&release);
    let lose = ["rollback", "--lose-writes"];
    release.run(&release.with_consent(&lose)).expect(0);
    let gap = client.end_after_rollback();
    let state = baoctl_core::journal::read(&release.work().join("journal.jsonl")).unwrap();
    let timings: Timings = serde_json::from_value(state.fact("timings").unwrap().clone()).unwrap();
    println!(
        "    the rollback: {:.1} s, expected {:.1} s; {gap:.1} s for a client",
        state.outage_seconds().unwrap(),
        timings.rollback()
    );
    expect_rolled_back(&release);
    release.run(&["check"]).expect(0);
    let client = Client::start(&release);
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    let client = client.end();
    Figures {
        client: Some(client),
        ..verify_migration(&release, &output)
    }
}

/// Helper pods stand in for the image. The cleanup runs while the cluster serves.
pub fn full_image_without_shell_moves_and_is_cleaned_up() -> Figures {
    let kind = Kind {
        overlays: &["minimal"],
        ..PLAIN
    };
    let mut release = Release::install("cleaned-up", kind);
    // Commands on a plain release have no helper image.
    release.kind = PLAIN;
    let refused = release.run(&["check"]).expect(5);
    assert!(refused.text.contains("--helper-image"), "{}", refused.text);
    release.kind = kind;
    // `check` starts no helper pod.
    let flag = release.check_in_part(&["check"]);
    assert!(flag.contains("data-entries"), "{flag}");
    migrate(&release, &MIGRATE);
    release.check_in_part(&["check"]);
    let clean = ["cleanup", "--grace", "0s"];
    release.run(&release.with_consent(&clean)).expect(0);
    release.verify();
    let left = release.kubectl(&["get", "lease,secret,pod", "-o", "name"]);
    assert!(!left.contains("baoctl"), "{left}");
    release.run(&release.with_consent(&["rollback"])).expect(5);
    Figures::default()
}

/// Expects that the source serves from file storage, and that nothing of the run remains.
pub fn expect_rolled_back(release: &Release) {
    wait_for("the source to serve", || {
        release.health_status(&release.member(0)) == Some(200)
    });
    release.expect_unchanged_source();
    let pods = release.kubectl(&[
        "get",
        "pods",
        "-l",
        "app.kubernetes.io/name=openbao",
        "-o",
        "name",
    ]);
    assert_eq!(pods.lines().count(), 1, "{pods}");
}

/// Rolls back with the commands of `docs/guide/roll-back-by-hand.md`, unchanged, after clients were
/// served.
pub fn full_rollback_by_the_documented_commands() -> Figures {
    let release = Release::install("rolled-back-by-hand", PLAIN);
    let killed = release.run_and_kill(
        &release.with_consent(&MIGRATE),
        in_step("verify", Duration::from_secs(1)),
    );
    assert_eq!(killed.code, -1, "{}", killed.text);
    let guide = include_str!("../../docs/guide/roll-back-by-hand.md");
    let blocks = guide.split("```sh\n").skip(1);
    let commands: String = blocks
        .map(|block| block.split("```").next().unwrap())
        .collect();
    let directory = release.directory.path();
    std::fs::write(directory.join("token"), &release.token).unwrap();
    let output = cluster()
        .shell(&commands)
        .current_dir(directory)
        .env("NS", &release.namespace)
        .env("REVISION", "1")
        .output()
        .unwrap();
    println!(
        "{}",
        expect_success(&output, "the commands of docs/guide/roll-back-by-hand.md")
    );
    release.expect_unchanged_source();
    let left = release.kubectl(&["get", "pvc,lease,secret,pod", "-o", "name"]);
    assert!(
        !left.contains("baoctl") && !left.contains("data-openbao-1"),
        "{left}"
    );
    Figures::default()
}

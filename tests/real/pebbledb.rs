//! A source on `pebbledb`, on real servers of OpenBao 2.7.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use crate::behaviour::armed;
use crate::target::{
    MIGRATE, RESUME, ROLLBACK, Running, SIGKILL, TestTarget, WORD, assert_back, assert_compared,
    files, soon, wait,
};
use baoctl_core::model::{SilentMeter, StorageKind};
use baoctl_machine::local::find_bao;
use baoctl_platform::prelude::*;
use baoctl_platform::{PEBBLEDB_LOCK, SecretName};
use baoctl_storage::{DigestList, DigestSource, SourceState};
use secrecy::ExposeSecret;
use serde_json::{Value, json};

/// Member with the store.
const FIRST: &str = "openbao-0";

/// Returns the program of a server that has `pebbledb` and no file storage.
pub fn bao() -> PathBuf {
    let bao = Path::new(env!("CARGO_MANIFEST_DIR")).join(".cache/bao/2.7.2/bao");
    assert!(bao.exists(), "`make bao` gets it");
    bao
}

/// Creates a serving source on `pebbledb`.
fn source(entries: &str) -> TestTarget {
    let bao = bao();
    let bao = bao.to_str().unwrap();
    TestTarget::with_source(&["--source", "pebbledb", "--bao", bao, "--entries", entries])
}

fn store(target: &TestTarget) -> PathBuf {
    target.work().join("nodes/openbao-0/data/pebbledb")
}

fn kill_at(mut run: Running, fits: impl FnMut(&Value) -> bool) {
    run.until(fits).expect("the event to kill at");
    run.signal(SIGKILL);
    assert_eq!(run.end(), -SIGKILL);
}

/// Expects that a server on the store ends at once and changes nothing.
#[track_caller]
fn assert_no_server_starts_on(target: &TestTarget) {
    let mut before = files(&store(target));
    // It creates that file before it reads any other.
    before.entry(store(target).join("LOCK")).or_default();
    let config = target.path("by-hand.hcl");
    let text = format!(
        "storage \"pebbledb\" {{\n  path = \"{}\"\n}}\nlistener \"tcp\" {{\n  address = \"127.0.0.1:0\"\n  tls_disable = true\n}}\n",
        store(target).display()
    );
    std::fs::write(&config, text).unwrap();
    let output = Command::new(bao())
        .arg("server")
        .arg(format!("-config={}", config.display()))
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let text = format!(
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    assert!(
        !output.status.success() && text.contains("moved-to-raft"),
        "{text}"
    );
    assert_eq!(files(&store(target)), before);
}

#[test]
fn full_pebbledb_source_survives_kills_rollback_and_a_second_migration() {
    let target = source("2500");
    let runbook = ["--runbook", "operator-migrate"];
    let migrate = [&MIGRATE[..], &runbook].concat();

    // While the sealed store is converted to files.
    let mut run = target.start(&migrate);
    run.until_action("apply", "copy-sealed-data");
    std::thread::sleep(Duration::from_millis(300));
    run.signal(SIGKILL);
    assert_eq!(run.end(), -SIGKILL);
    // The sealed server holds the store until the machine stops.
    wait(target.platform().kill_now(FIRST)).unwrap();
    assert_no_server_starts_on(&target);
    let sealed = files(&store(&target));

    // In the middle of the migration.
    kill_at(target.start(&crate::target::RESUME), |event| {
        event["event"] == "progress"
            && event["action"] == "operator-migrate"
            && event["done"].as_u64() > Some(0)
    });
    assert_no_server_starts_on(&target);
    assert_compared(&target.finish());
    for member in target.platform().members() {
        target.assert_data(&member);
    }
    assert_eq!(files(&store(&target)), sealed, "the store is only read");
    assert_no_server_starts_on(&target);

    let token = &target.token();
    let written = json!({"data": {"by": "a client of the new cluster"}});
    let late = "secret/data/late";
    assert_eq!(
        target.send("PUT", &target.leader(), late, token, &written),
        200
    );
    target
        .run(&ROLLBACK)
        .expect_code(5)
        .expect_words(&["would lose what clients wrote since", "--lose-writes"]);
    let back = [&ROLLBACK[..], &["--lose-writes"]].concat();
    kill_at(target.start(&back), |event| {
        event["event"] == "action-started" && event["action"] == "write-migration-lock"
    });
    target.run(&back).expect_code(0).expect_words(&[
        "serves from pebbledb storage",
        "entries are unchanged since the seal",
    ]);
    assert_back(&target);
    assert_eq!(target.send("GET", FIRST, late, token, &Value::Null), 404);

    // Migrates again, and removes the old store.
    let output = target.run(&[&migrate[..], &["--json"]].concat());
    output.expect_code(0);
    assert_compared(&output.summary());
    let cleanup = ["cleanup", "--grace", "0s", "--confirm-outage", WORD];
    target
        .run(&cleanup)
        .expect_code(0)
        .expect_words(&["files of the store"]);
    let node = target.work().join("nodes/openbao-0");
    assert!(files(&store(&target)).len() == 1 && !node.join("laid-out").exists());
    target.assert_data(&target.leader());
    assert_no_server_starts_on(&target);
    target.run(&cleanup).expect_code(0);
    crate::cleanup::restore_beside_the_lock(&target);
    assert_no_server_starts_on(&target);
}

/// Counts the keys with this prefix.
fn below(list: &DigestList, prefix: &str) -> u64 {
    let (mut digests, mut key, mut found) = (list.digests(), String::new(), 0);
    while digests.next_digest(&mut key).unwrap().is_some() {
        found += u64::from(key.starts_with(prefix));
    }
    found
}

/// A copy has every write that was acknowledged before it, also while logs become tables.
#[test]
fn full_copy_of_a_live_pebbledb_store_has_every_acknowledged_write() {
    let target = source("100");
    let platform = target.platform();
    let manifest = || wait(platform.data_manifest(FIRST, SourceState::Live, &SilentMeter)).unwrap();
    let token = &target.token();
    let before = below(&manifest(), "logical/");
    let tables = || {
        let names = files(&store(&target)).into_keys();
        names
            .filter(|it| it.extension().is_some_and(|it| it == "sst"))
            .count()
    };
    let (tables_before, written, over) = (tables(), AtomicU64::new(0), AtomicBool::new(false));
    std::thread::scope(|scope| {
        for writer in 0..2 {
            let (target, written, over) = (&target, &written, &over);
            scope.spawn(move || {
                for number in 0.. {
                    if over.load(Ordering::Relaxed) {
                        return;
                    }
                    let path = format!("cubbyhole/{writer}-{number}");
                    let body = json!({"filling": format!("{number}-").repeat(10_000)});
                    assert_eq!(target.send("PUT", FIRST, &path, token, &body), 204);
                    written.fetch_add(1, Ordering::SeqCst);
                }
            });
        }
        for round in 0..4 {
            let enough = 100 * (round + 1);
            soon("some writes", || written.load(Ordering::SeqCst) >= enough);
            let acknowledged = written.load(Ordering::SeqCst);
            let held = below(&manifest(), "logical/") - before;
            assert!(held >= acknowledged, "{held} of {acknowledged}");
        }
        over.store(true, Ordering::Relaxed);
    });
    assert!(tables() > tables_before, "no log became a table");

    // The same copy as the source of a rehearsal.
    let keys = target.keys_file(token);
    let (store, bao) = (store(&target), bao());
    let own = TestTarget::with_source(&[
        "--source",
        "pebbledb",
        "--bao",
        bao.to_str().unwrap(),
        "--data-dir",
        store.to_str().unwrap(),
        "--keys-file",
        &keys,
    ]);
    let status = own.send("GET", FIRST, "cubbyhole/0-0", token, &Value::Null);
    assert_eq!(status, 200);

    // A migration lock of no known run, which `bao` cannot remove.
    std::fs::write(store.join(PEBBLEDB_LOCK), "").unwrap();
    let output = target.run(&["check", "--runbook", "operator-migrate"]);
    output
        .expect_code(5)
        .expect_words(&[PEBBLEDB_LOCK, "if this data was never migrated"]);
    assert!(!output.err.contains("-reset") && !output.out.contains("-reset"));
}

#[test]
fn bao_version_without_the_storage_type_is_refused() {
    let target = TestTarget::new();
    let older = find_bao(None, StorageKind::File).unwrap();
    let newer = bao();
    for (source, bao) in [("pebbledb", older), ("file", newer)] {
        let args = ["rehearse", "--source", source, "--bao"];
        target
            .run(&[&args[..], &[bao.to_str().unwrap()]].concat())
            .expect_code(2)
            .expect_words(&["does not support", "name another program with --bao"]);
        assert!(!target.work().exists());
    }
}

#[test]
fn write_to_a_source_that_others_unsealed_fails_the_run_and_survives_the_rollback() {
    let target = source("20");
    let (keys, token) = (target.keys(SecretName::Unseal).unwrap(), target.token());
    let action = "      - replace-source: {}\n";
    let step = "  - id: rest\n    title: The rest\n    rollback: possible\n    actions:\n";
    let text = include_str!("../../runbooks/migrate-by-restore.yaml");
    let book = target.path("own.yaml");
    std::fs::write(&book, text.replace(action, &format!("{step}{action}"))).unwrap();
    let own = [
        "--voters=1",
        "--runbook",
        book.to_str().unwrap(),
        "--until=apply",
    ];
    target.run(&[&MIGRATE[..], &own].concat()).expect_code(9);

    let share = json!({"key": keys.shares[0].expose_secret()});
    assert_eq!(target.send("PUT", FIRST, "sys/unseal", "", &share), 200);
    for (path, body) in [
        ("sys/mounts/late", json!({"type": "kv"})),
        ("late/a", json!({"v": "kept"})),
    ] {
        assert_eq!(target.send("PUT", FIRST, path, &token, &body), 204);
    }
    wait(target.platform().restart_server(FIRST, &armed())).unwrap();
    target
        .run(&RESUME)
        .expect_code(9)
        .expect_words(&["changed after it was copied"]);
    target.run(&ROLLBACK).expect_code(0);
    assert_eq!(
        target.ask("GET", FIRST, "late/a", &token, &json!({})).1["data"]["v"],
        "kept"
    );
}

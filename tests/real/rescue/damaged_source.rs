//! A source whose storage lacks what its server needs or serves.

use std::fs;
use std::path::PathBuf;

use serde_json::json;

use crate::target::{MIGRATE, RESUME, TestTarget, wait};

const FIRST: &str = "openbao-0";
const SINGLE: [&str; 1] = ["--voters=1"];

fn data(target: &TestTarget) -> PathBuf {
    target.work().join("nodes/openbao-0/data")
}

#[track_caller]
fn send(target: &TestTarget, method: &str, path: &str, body: &serde_json::Value) {
    let status = target.send(method, FIRST, path, &target.token(), body);
    assert!((200..300).contains(&status), "{path}: {status}");
}

/// Mounts `probe/` with one secret, and returns the path of that secret's file.
fn write_probe(target: &TestTarget) -> String {
    send(target, "PUT", "sys/mounts/probe", &json!({"type": "kv"}));
    send(target, "PUT", "probe/a", &json!({"v": "kept"}));
    let (_, mounts) = target.ask("GET", FIRST, "sys/mounts", &target.token(), &json!({}));
    format!(
        "logical/{}/_a",
        mounts["data"]["probe/"]["uuid"].as_str().unwrap()
    )
}

#[test]
fn serving_source_is_not_sealed_until_it_has_written_its_table_again() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let table = data(&target).join("core/_mounts");
    let older = fs::read(&table).unwrap();
    let secret = write_probe(&target);
    let migrate = [&MIGRATE[..], &SINGLE].concat();
    let checks = |words: &[&str]| {
        target.run(&["check"]).expect_code(5).expect_words(words);
    };

    fs::write(&table, "").unwrap();
    checks(&[
        "1 empty file: core/_mounts",
        "do not restart",
        "enable -path=rewrite kv",
    ]);
    fs::remove_file(&table).unwrap();
    checks(&["the data lacks core/mounts", "do not restart"]);
    send(&target, "PUT", "sys/mounts/rewrite", &json!({"type": "kv"}));
    send(&target, "DELETE", "sys/mounts/rewrite", &json!({}));

    fs::remove_file(data(&target).join("core/_keyring")).unwrap();
    checks(&["do not restart", "`bao operator rotate` writes the keyring"]);
    send(&target, "PUT", "sys/rotate", &json!({}));

    fs::write(data(&target).join(&secret), "").unwrap();
    target
        .run(&migrate)
        .expect_code(5)
        .expect_words(&[&secret, "from memory"]);
    send(&target, "PUT", "probe/a", &json!({"v": "kept"}));
    fs::write(data(&target).join("core/_mounts.temp"), "").unwrap();
    target
        .run(&[&RESUME[..], &["--until=record-keys"]].concat())
        .expect_code(0);

    fs::write(&table, older).unwrap();
    let words = [
        "served, but not in the stored tables: probe/",
        "bao secrets tune",
    ];
    target.run(&RESUME).expect_code(1).expect_words(&words);
    send(
        &target,
        "PUT",
        "sys/mounts/probe/tune",
        &json!({"description": "again"}),
    );
    target.run(&RESUME).expect_code(0);
    send(&target, "GET", "probe/a", &json!({}));
}

#[test]
fn each_empty_or_missing_file_of_a_stopped_source_is_named() {
    let target = TestTarget::with_source(&["--entries=20", "--namespaces"]);
    let (data, table) = (data(&target), "core/_mounts");
    let older = fs::read(data.join(table)).unwrap();
    let secret = write_probe(&target);
    wait(target.platform().kill_now(FIRST)).unwrap();
    let child = fs::read_dir(data.join("namespaces"))
        .unwrap()
        .next()
        .unwrap();
    let child = format!(
        "namespaces/{}/{table}",
        child.unwrap().file_name().display()
    );
    let check = ["check", "--runbook=migrate-raft"];
    for (name, is_missed) in [
        (table, true),
        (&child, false),
        ("core/_auth", true),
        ("core/_seal-config", true),
        ("core/cluster/local/_info", true),
        ("sys/token/_salt", false),
    ] {
        let whole = fs::read(data.join(name)).unwrap();
        fs::write(data.join(name), "").unwrap();
        let named = format!("1 empty file: {name}");
        target.run(&check).expect_code(5).expect_words(&[&named]);
        if is_missed {
            fs::remove_file(data.join(name)).unwrap();
            let named = format!("the data lacks {}", name.replace('_', ""));
            target.run(&check).expect_code(5).expect_words(&[&named]);
        }
        fs::write(data.join(name), whole).unwrap();
    }

    fs::write(data.join(table), older).unwrap();
    fs::write(data.join("sys/policy/_lost"), "").unwrap();
    let unowned = format!("no mount owns {} (1 entry)", secret.trim_end_matches("_a"));
    let words = ["1 empty file: sys/policy/_lost", &unowned];
    target.run(&check).expect_code(0).expect_words(&words);

    let copy = target.path("copy");
    fs::rename(&data, &copy).unwrap();
    let from = ["restore", "--from-directory", copy.to_str().unwrap()];
    let restore = [&from[..], &MIGRATE[1..]].concat();
    fs::write(copy.join(table), "").unwrap();
    let words = ["core/_mounts: the file is empty"];
    target.run(&restore).expect_code(2).expect_words(&words);
    fs::remove_file(copy.join(table)).unwrap();
    let words = [
        "the data lacks core/mounts",
        "files are empty: sys/policy/lost",
    ];
    target.run(&restore).expect_code(5).expect_words(&words);
}

#[test]
fn value_near_the_limit_of_raft_can_grow_and_is_named_when_it_nears_the_new_one() {
    let target = TestTarget::with_source(&["--entries=20"]);
    write_probe(&target);
    let write = |bytes| {
        send(
            &target,
            "PUT",
            "probe/large",
            &json!({"v": "x".repeat(bytes)}),
        );
    };
    write(1_040_000);
    target.run(&[&MIGRATE[..], &SINGLE].concat()).expect_code(0);
    write(1_060_000);
    let checked = target.run(&["check"]);
    checked.expect_code(0);
    assert!(!(checked.out + &checked.err).contains("max_entry_size"));
    write(2_000_000);
    let words = ["/large has 1.91 MiB", "max_entry_size = \"4194304\""];
    target.run(&["check"]).expect_code(0).expect_words(&words);
}

//! Data with a child namespace that `bao operator migrate` has moved.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::exact::{call, wrapped_source};
use crate::target::{CommandOutput, MIGRATE, TestTarget, plain_client, wait};
use crate::{pebbledb, work};

const FIRST: &str = "openbao-0";
const PANICS: [&str; 3] = [
    "panics at each further unseal",
    "do not restart",
    "docs moved-by-hand",
];
const SINGLE: [&str; 1] = ["--voters=1"];
const CONSENT: [&str; 2] = ["--yes", "--confirm-outage=local"];

fn locate_data(target: &TestTarget) -> PathBuf {
    target.log(FIRST).with_file_name("data")
}

/// Restarts the server, and gives it its share. One that panics does not answer.
fn restart(target: &TestTarget) {
    let platform = target.platform();
    wait(platform.restart_server(FIRST, &armed())).unwrap();
    let keys = target.keys(SecretName::Unseal).unwrap();
    let request = plain_client().put(format!("{}/v1/sys/unseal", platform.address()));
    let request = request.json(&json!({"key": keys.shares[0].expose_secret()}));
    let _ = wait(async { request.send().await });
}

/// Returns a server that serves for the first time on this storage. Its old files are in `old`.
fn move_by_hand(storage: &str) -> TestTarget {
    let target = TestTarget::with_source(&["--entries=20"]);
    call(&target, "POST", "sys/namespaces/team", &json!({}));
    call(
        &target,
        "POST",
        "team/sys/mounts/shop",
        &json!({"type": "kv"}),
    );
    call(&target, "POST", "team/shop/first", &json!({"value": "old"}));
    wait(target.platform().kill_all()).unwrap();
    let (data, old) = (locate_data(&target), target.path("old"));
    fs::rename(&data, &old).unwrap();
    fs::create_dir(&data).unwrap();
    let file = target.work().join("local.json");
    let mut release: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let port = release["members"][0]["cluster_port"].clone();
    release["bao"] = json!(pebbledb::bao());
    release["history"][0]["storage"] = json!(storage);
    let settings = if storage == "raft" {
        release["history"][0]["switch"] =
            json!({"replicas": 1, "max_entry_size": null, "performance_multiplier": 1});
        json!({"path": data, "node_id": FIRST, "performance_multiplier": "1"})
    } else {
        json!({"path": data.join("pebbledb")})
    };
    fs::write(file, release.to_string()).unwrap();
    let config = json!({
        "storage_source": {"file": {"path": old}},
        "storage_destination": {storage: settings},
        "cluster_addr": format!("https://127.0.0.1:{port}"),
    });
    fs::write(target.path("migrate.json"), config.to_string()).unwrap();
    let mut migrate = Command::new(pebbledb::bao());
    migrate
        .args(["operator", "migrate", "-config"])
        .arg(target.path("migrate.json"));
    let output = migrate
        .env("BAO_ADDR", target.platform().address())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    restart(&target);
    call(&target, "POST", "team/shop/later", &json!({"value": "new"}));
    target
}

#[test]
fn full_no_command_vouches_for_a_cluster_whose_next_unseal_panics_and_the_cure_works() {
    let target = move_by_hand("raft");
    let (pid, out) = (
        target.pid(FIRST),
        target.path("backups").display().to_string(),
    );
    let [restart_all, scale, repair] =
        ["restart", "scale", "repair"].map(|it| [&[it], &CONSENT[..]].concat());
    for command in [
        &["check"][..],
        &["backup", &out],
        &restart_all,
        &scale,
        &repair,
    ] {
        let output = target.run(command);
        assert_ne!(output.expect_words(&PANICS).code, 0, "{command:?}");
    }
    // A restart would cure the deadlock, and end the server for good.
    call(
        &target,
        "POST",
        "secret/data/busy",
        &json!({"data": {"v": 1}}),
    );
    crate::rolling::served::deadlock_transactions(&target);
    assert_ne!(target.run(&repair).expect_words(&PANICS).code, 0);
    assert_eq!(target.pid(FIRST), pid);

    restart(&target);
    let refused = target.run(&repair);
    assert_ne!(refused.expect_words(&PANICS).code, 0);
    assert!(!refused.err.contains("8201"), "{}", refused.err);
    wait(target.platform().kill_all()).unwrap();
    let config = target.log(FIRST).with_file_name("config.hcl");
    let mut check = Command::new(env!("CARGO_BIN_EXE_baoctl"));
    check.args(["check", "--config"]).arg(config);
    let offline = CommandOutput::from(check.env("BAOCTL_BAO", pebbledb::bao()).output().unwrap());
    assert_ne!(offline.expect_words(&PANICS).code, 0);

    // The cure of the guide.
    for directory in fs::read_dir(target.path("old"))
        .unwrap()
        .map(Result::unwrap)
    {
        fs::rename(
            directory.path(),
            locate_data(&target).join(directory.file_name()),
        )
        .unwrap();
    }
    target
        .run(&[&MIGRATE[..], &SINGLE, &["--lose-writes-of=raft"]].concat())
        .expect_code(0);
    restart(&target);
    let first = call(&target, "GET", "team/shop/first", &Value::Null);
    assert_eq!(first["data"]["value"], "old");
}

#[test]
fn full_such_a_pebbledb_store_is_refused_before_and_after_a_restart() {
    let target = move_by_hand("pebbledb");
    let migrate = [&MIGRATE[..], &SINGLE].concat();
    target.run(&["check"]).expect_code(5).expect_words(&PANICS);
    target.run(&migrate).expect_code(5).expect_words(&PANICS);
    restart(&target);
    let refused = target.run(&migrate);
    refused.expect_code(5).expect_words(&PANICS);
}

#[test]
fn scratch_node_that_dies_is_reported_at_once_with_its_log() {
    // It crashes as Go does, a moment after its unseal has started.
    let script = r#"case "$*" in *scratch*)
        log=$(readlink /proc/$$/fd/2)
        (until grep -q 'unsealed' "$log"; do kill -0 $$ || exit; sleep 0.02; done
         kill -9 $$; printf 'panic: of this test\n\tcore.go:1\n' >>"$log") &
    esac"#;
    let target = wrapped_source(&work::bao(), script, &[]);
    let began = Instant::now();
    let failed = target.run(&[&MIGRATE[..], &SINGLE].concat());
    assert_ne!(
        failed
            .expect_words(&["panic: of this test", "Do not restart"])
            .code,
        0
    );
    assert!(began.elapsed() < Duration::from_mins(1));
    target.assert_data(FIRST);
}

//! `baoctl watch` on a real server.

use crate::target::{MIGRATE, ROLLBACK, TestTarget};
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

fn watch(target: &TestTarget, more: &[&str], code: i32) -> Value {
    let output =
        target.run(&[["watch", "--platform", "local", "--json"].as_slice(), more].concat());
    output.expect_code(code);
    let line = output.out.lines().last().unwrap_or_default();
    serde_json::from_str::<Value>(line).unwrap()["watch"].take()
}

#[test]
fn watch_shows_changes_and_the_estimated_outage() {
    let target = TestTarget::with_source(&["--entries", "200"]);
    let first = watch(&target, &[], 0);
    assert!(first["entries"].as_u64() >= Some(200), "{first}");
    assert!(
        first["since"].is_null() && first["outage"].is_null(),
        "{first}"
    );
    assert!(!target.journal().exists(), "watch starts no run");

    let keys = target.keys(SecretName::Unseal).unwrap();
    let token = keys.token.expose_secret();
    for name in ["one", "two", "three"] {
        let body = json!({"data": {"v": name}});
        let path = format!("secret/data/watched/{name}");
        assert_eq!(target.send("PUT", "openbao-0", &path, token, &body), 200);
    }
    let second = watch(&target, &[], 0);
    let since = &second["since"];
    assert!(
        since["written"].as_u64() >= Some(6),
        "version and metadata of each: {second}"
    );
    assert_eq!(since["deleted"], 0, "{second}");
    assert!(since["a_minute"].as_f64() > Some(0.0));

    target
        .run(&["watch", "--platform", "local", "--max-outage", "1m"])
        .expect_code(5)
        .expect_words(&["--until record-keys"]);
    target
        .run(&[MIGRATE.as_slice(), &["--until", "record-keys"]].concat())
        .expect_code(0);
    let third = watch(&target, &["--max-outage", "10m"], 0);
    assert!(third["outage"].as_f64() > Some(0.1), "{third}");
    assert!(third["drift"].is_null(), "{third}");
    watch(&target, &["--max-outage", "100ms"], 5);
    // `watch` waits until the estimate fits, and exits.
    watch(&target, &["--every", "100ms", "--max-outage", "10m"], 0);
    let left: Vec<String> = std::fs::read_dir(target.work().join("run"))
        .unwrap()
        .map(|it| it.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.starts_with("watch"))
        .collect();
    assert_eq!(left, ["watch.values"]);
    // The release is changed meanwhile.
    let file = target.work().join("local.json");
    let mut topology: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    let two_replicas = json!({"replicas": 2, "max_entry_size": null, "performance_multiplier": 1});
    let changed = json!({"storage": "file", "switch": two_replicas});
    topology["history"].as_array_mut().unwrap().push(changed);
    std::fs::write(&file, topology.to_string()).unwrap();
    let drifted = watch(&target, &[], 0);
    let expected = "replicas was 1, is now 2, revision was 1, is now 2";
    assert_eq!(drifted["drift"], expected, "{drifted}");

    let other = ["watch", "--runbook", "reseed", "--max-outage", "10m"];
    target
        .run(&other)
        .expect_code(2)
        .expect_words(&["an unfinished run follows `migrate-raft`"]);
    // Times of an earlier trial restore serve as a measure for any runbook; its findings about the
    // release do not.
    target.run(&ROLLBACK).expect_code(0);
    let [reseed, moved] = ["reseed", "migrate-by-restore"].map(|book| {
        let seen = watch(&target, &["--runbook", book], 0);
        assert!(seen["drift"].is_null() && seen["trial"].is_string());
        assert_eq!(seen["runbook"], book, "{seen}");
        seen["outage"].as_f64().unwrap()
    });
    assert!(reseed + 5.0 < moved, "{reseed} {moved}");
    target
        .run(&["watch"])
        .expect_code(0)
        .expect_words(&["with `migrate-raft`, by the trial restore of"]);

    topology["history"][1]["storage"] = json!("raft");
    std::fs::write(&file, topology.to_string()).unwrap();
    target
        .run(&["watch"])
        .expect_code(5)
        .expect_words(&["this release runs on Raft already"]);
}

//! `rollback --keep-writes`.

use std::cell::Cell;
use std::time::Duration;

use reqwest::Method;
use serde_json::Value;

use crate::api::runtime;
use crate::auto_unseal::CANARY;
use crate::client::Client;
use crate::cluster::wait_for;
use crate::figures::Figures;
use crate::later_writes::{LaterWrites, NAMESPACES};
use crate::operator::in_action;
use crate::release::{Kind, PLAIN, Release};
use crate::rollback::expect_rolled_back;
use crate::rolling::{STATIC, run};

const MIGRATE: [&str; 1] = ["migrate-raft"];
const KEEP: [&str; 2] = ["rollback", "--keep-writes"];

fn call(release: &Release) -> impl Fn(&str, Option<Value>) -> Option<Value> {
    let mut leader = None;
    wait_for("a leader", || {
        leader = release
            .members()
            .into_iter()
            .find(|it| release.health_status(it) == Some(200));
        leader.is_some()
    });
    let api = release.api(&leader.unwrap());
    move |path, body| {
        let method = body.as_ref().map_or(Method::GET, |_| Method::POST);
        let (code, answer) = runtime().block_on(api.send(method, path, body.as_ref()));
        (200..300).contains(&code).then_some(answer)
    }
}

/// Migrates, writes, lets `roll_back` act beside a client, and migrates again.
fn return_and_migrate(release: &Release, storage: &str, roll_back: impl FnOnce()) -> Figures {
    let mut writes = LaterWrites::prepare(&call(release), &NAMESPACES);
    run(release, &MIGRATE);
    writes.write(&call(release));
    let client = Client::start(release);
    roll_back();
    expect_rolled_back(release);
    let gap = client.end();
    writes.assert_kept(&call(release), storage);
    run(release, &["cleanup", "--all", "--grace=0s"]);
    let first = release.member(0);
    let left = release.kubectl(&[
        "exec",
        &first,
        "-c",
        "openbao",
        "--",
        "ls",
        "-A",
        "/openbao/data",
    ]);
    assert!(!left.contains("raft") && !left.contains("baoctl"), "{left}");
    run(release, &MIGRATE);
    release.verify();
    writes.assert_kept(&call(release), "raft");
    Figures {
        outage: None,
        client: Some(gap),
    }
}

pub fn full_kept_writes_survive_a_kill_in_each_step() -> Figures {
    let release = Release::install("keep-killed", PLAIN);
    return_and_migrate(&release, "file", || {
        let (words, second) = (release.with_consent(&KEEP), Duration::from_secs(1));
        let in_trial = |it: &Value| {
            it.to_string()
                .contains("before anything stops")
                .then_some(second)
        };
        release.run_and_kill(&words, in_trial).expect(-1);
        release
            .run_and_kill(&words, in_action("keep-writes", 3 * second))
            .expect(-1);
        while !release.run(&["history"]).text.contains("rolled-back") {
            let started = Cell::new(0);
            let in_second_action = |it: &Value| {
                started.set(started.get() + u32::from(it["event"] == "action-started"));
                (started.get() == 2).then_some(second / 20)
            };
            let output =
                release.run_and_kill(&release.with_consent(&["rollback"]), in_second_action);
            assert!(output.code <= 0, "{}", output.text);
        }
    })
}

pub fn full_kept_writes_reach_pebbledb() -> Figures {
    let overlays = &["pebbledb"];
    let release = Release::install("keep-pebbledb", Kind { overlays, ..PLAIN });
    return_and_migrate(&release, "pebbledb", || {
        let said = release.run(&release.with_consent(&KEEP)).expect(0).text;
        assert!(said.contains("values that you saved"), "{said}");
    })
}

pub fn full_kept_writes_have_new_keys_and_need_the_seal_of_the_old_release() -> Figures {
    let release = Release::install("keep-keys", PLAIN);
    let file = |name: &str| release.directory.path().join(name).display().to_string();
    let [keys, seal, key] = ["keys.json", "seal.hcl", "seal.key"].map(file);
    std::fs::write(&seal, STATIC).unwrap();
    std::fs::write(&key, CANARY).unwrap();
    release.kubectl(&[
        "create",
        "secret",
        "generic",
        "seal",
        &format!("--from-file=SEAL_KEY={key}"),
    ]);
    return_and_migrate(&release, "file", || {
        run(
            &release,
            &[
                "rotate-keys",
                "--accept=keys-out",
                "--shares=3",
                "--threshold=2",
                "--out",
                &keys,
            ],
        );
        run(
            &release,
            &[
                "migrate-seal",
                "--seal",
                &seal,
                "--seal-secret=seal",
                "--keys-file",
                &keys,
            ],
        );
        let refused =
            release.run(&release.with_consent(&[KEEP[0], KEEP[1], "--seal-key-file", &key]));
        assert!(
            refused
                .expect(5)
                .text
                .contains("baoctl rollback migrate-seal")
        );
        run(&release, &["rollback", "migrate-seal"]);
        run(&release, &KEEP);
    })
}

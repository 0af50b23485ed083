//! One release goes through the commands in the order of `docs/guide/whole-way.md`.

use std::cell::Cell;

use serde_json::{Value, json};

use crate::auto_unseal::CANARY;
use crate::backup;
use crate::client::Client;
use crate::figures::Figures;
use crate::release::{PLAIN, Release};
use crate::restore_snapshot::restore_after_loss;
use crate::rolling::{STATIC, UPGRADE, expect_each, run};
use crate::scale::{expect_single, scale_to_three};

/// Moves to one voter by a written store. A second terminal follows the outage.
fn migrate(release: &Release) -> Option<f64> {
    let route = ["--voters=1"];
    release.run(&[&["check"], &route[..]].concat()).expect(0);
    let prepare = [&["migrate-raft", "--until=record-keys"], &route[..]].concat();
    run(release, &prepare);
    let watched = release.run(&["watch", "--max-outage=10m"]).expect(0).text;
    assert!(watched.contains("outage"), "{watched}");

    let is_attached = Cell::new(false);
    let output = release.run_with_listener(&release.with_consent(&["resume"]), |event| {
        if event["event"] == "outage-started" && !is_attached.replace(true) {
            expect_single(release, &release.run(&["attach", "--json"]).expect(0));
        }
    });
    let outage = expect_single(release, &output.expect(0));
    let status = release.run(&["status"]).expect(0).text;
    assert!(status.contains("finished"), "{status}");
    let report = release.run(&["report"]).expect(0).text;
    assert!(report.contains("write-store"), "{report}");
    outage
}

fn expect_healthy(release: &Release, lines: &[&str]) {
    let said = release.run(&["check"]).expect(0).text;
    for line in lines.iter().chain(&["the cluster is healthy"]) {
        assert!(said.contains(line), "{line} in:\n{said}");
    }
}

fn list_own_objects(release: &Release) -> Vec<String> {
    let all = release.kubectl(&["get", "lease,secret,pod", "-o", "name"]);
    all.lines()
        .filter(|it| it.contains("/baoctl-"))
        .map(str::to_owned)
        .collect()
}

/// A machine without any journal removes the old storage, and the first one the rest.
fn clean_up_from_two_machines(release: &Release) {
    release.run(&release.with_consent(&["scale"])).expect(5);
    let mut own = list_own_objects(release);
    own.retain(|it| !it.contains("-revision-"));
    assert_eq!(own, ["secret/baoctl-openbao-runs"]);
    let other = release.directory.path().join("other");
    let history = release
        .run_in(&["history", "--json"], &other)
        .expect(0)
        .text;
    let history: Value = serde_json::from_str(history.trim()).unwrap();
    let runs = history["runs"].as_array().unwrap().iter();
    let commands: Vec<_> = runs.map(|it| it["command"].as_str().unwrap()).collect();
    assert_eq!(
        commands,
        [
            "migrate-raft",
            "scale",
            "scale",
            "rotate-keys",
            "migrate-seal",
            "upgrade"
        ]
    );

    let first = release.with_consent(&["cleanup", "migrate-raft", "--grace=0s", "--from-cluster"]);
    let said = release.run_in(&first, &other).expect(0).text;
    assert!(said.contains("files of the data directory"), "{said}");
    assert!(other.join("latest.snap").exists());
    let all = ["cleanup", "--all", "--grace=0s"];
    let said = release.run(&release.with_consent(&all)).expect(5).text;
    assert!(said.contains("--from-cluster"), "{said}");
    run(release, &[&all[..], &["--from-cluster"]].concat());
    assert_eq!(list_own_objects(release), [""; 0]);
    let own = release
        .work()
        .join("runs")
        .join(history["runs"][0]["run"].as_str().unwrap());
    assert!(own.join("report.md").exists() && !own.join("final.tar").exists());
    release.verify();
}

pub fn file_storage_becomes_three_voters_on_2_7_whose_snapshot_restores() -> Figures {
    let release = Release::install("whole-way", PLAIN);
    let file = |name: &str| release.directory.path().join(name).display().to_string();
    let (seal, keys) = (file("seal.hcl"), file("keys.json"));
    release.run(&release.with_consent(&UPGRADE)).expect(5);
    assert_eq!(list_own_objects(&release), [""; 0]);
    let client = Client::start(&release);
    let outage = migrate(&release);
    client.end();
    expect_healthy(
        &release,
        &[
            "0 may fail",
            "a script in its pod unseals",
            "today's shares open",
            "baoctl backup --schedule",
        ],
    );
    scale_to_three(&release);
    backup::schedule(&release);

    let client = Client::start(&release);
    let rotate = [
        "rotate-keys",
        "--accept=keys-out",
        "--shares=5",
        "--threshold=3",
        "--out",
        &keys,
    ];
    run(&release, &rotate);
    release.verify();
    // A standby shows the old threshold until it leads or restarts.
    let is_leader = |it: &String| release.health_status(it) == Some(200);
    let leader = release.members().into_iter().find(is_leader).unwrap();
    assert_eq!(release.api(&leader).seal_status()["t"], 3);

    std::fs::write(&seal, STATIC).unwrap();
    let key = format!("--from-literal=SEAL_KEY={CANARY}");
    release.kubectl(&["create", "secret", "generic", "seal", &key]);
    let migrate = ["migrate-seal", "--seal", &seal, "--seal-secret=seal"];
    run(&release, &[&migrate[..], &["--keys-file", &keys]].concat());
    expect_each(&release, "type", &json!("static"));

    run(&release, &UPGRADE);
    let client = Some(client.end());
    expect_each(&release, "version", &json!("2.7.2"));
    let image = release.kubectl(&[
        "get",
        "cronjob/openbao-raft-backup",
        "-ojsonpath={.spec..image}",
    ]);
    assert!(image.ends_with(":2.7.2"), "{image}");
    expect_healthy(
        &release,
        &[
            "1 may fail",
            "on 3 nodes",
            "would still get clients of these Services: openbao",
            "the seal unseals",
            "openbao-raft-backup last succeeded",
        ],
    );

    clean_up_from_two_machines(&release);
    backup::await_next(&release);
    restore_after_loss(&release);
    Figures { outage, client }
}

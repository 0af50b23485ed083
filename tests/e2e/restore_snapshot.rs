//! A lost cluster whose snapshot is restored into a new release.

use std::time::Duration;

use serde_json::json;

use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME};
use crate::operator::{CommandOutput, in_action};
use crate::release::{PLAIN, Release};

/// Restores the snapshot on Raft by each route, with a kill and a rollback. Then resumes each on file storage.
pub fn full_snapshot_restores_a_lost_cluster() -> Figures {
    let release = Release::install("lost", PLAIN);
    release.run(&release.with_consent(&MIGRATE)).expect(0);
    let nightly = release.directory.path().join("nightly.snap");
    let saved = release
        .api(&release.member(0))
        .download("sys/storage/raft/snapshot");
    std::fs::write(&nightly, saved).unwrap();
    let nightly = nightly.to_str().unwrap();
    let restore = ["restore", nightly];
    let refused = release.run(&release.with_consent(&restore)).expect(5);
    let serves = "serves the cluster that the snapshot is of";
    assert!(refused.text.contains(serves), "{}", refused.text);
    release.verify();

    lose(&release);
    release.kubectl(&[
        "scale",
        "statefulset",
        release.kind.fullname,
        "--replicas=3",
    ]);
    empty(&release, "raft", &release.members());
    release
        .run(&["check", "--from-snapshot", nightly, "--json"])
        .expect(0);
    let by_server = [&restore[..], &["--runbook=restore-snapshot"]].concat();
    let kill = |command: &[&str], action| {
        let in_it = in_action(action, Duration::from_millis(50));
        let killed = release.run_and_kill(&release.with_consent(command), in_it);
        assert_eq!(killed.code, -1, "{}", killed.text);
    };
    for (command, action) in [(&by_server[..], "join"), (&restore, "write-store")] {
        kill(command, action);
        release.run(&release.with_consent(&["rollback"])).expect(0);
        empty(&release, "raft", &release.members());
    }
    kill(&restore, "replace-source");
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    restored(&release, &output);
    release.expect_hook_unseals();
    release.verify();

    for (command, action) in [(&by_server[..], "restore"), (&restore, "write-store")] {
        lose(&release);
        crate::guard::lift(&release);
        cluster().helm(&["rollback", release.kind.name, "1", "-n", &release.namespace]);
        empty(&release, "file", &[release.member(0)]);
        kill(command, action);
        let output = release.run(&release.with_consent(&RESUME)).expect(0);
        restored(&release, &output);
    }
    Figures::default()
}

/// Loses the volumes of all members, and restores a scheduled snapshot into three empty ones.
pub fn restore_after_loss(release: &Release) {
    lose(release);
    let set = release.kind.fullname;
    release.kubectl(&["scale", "statefulset", set, "--replicas=3"]);
    empty(release, "raft", &release.members());
    let nightly = crate::backup::fetch(release);
    let restore = release.with_consent(&["restore", &nightly]);
    let output = release.run(&restore).expect(0);
    restored(release, &output);
    let tasks = output.summary().to_string();
    assert!(!tasks.contains("backup --schedule"), "it has one: {tasks}");
}

/// Deletes the pods and their volumes.
pub fn lose(release: &Release) {
    let set = release.kind.fullname;
    release.kubectl(&["scale", "statefulset", set, "--replicas=0"]);
    release.kubectl(&["delete", "pvc", "--selector=!baoctl/backup"]);
    cluster().renew_volumes();
}

/// Expects that these members run and are not initialised.
pub fn empty(release: &Release, storage: &str, members: &[String]) {
    wait_for("empty members", || {
        members.iter().all(|member| {
            release.health_status(member) == Some(501)
                && release.api(member).seal_status()["storage_type"] == json!(storage)
        })
    });
}

/// Expects every entry on each voter, after a run without an outage.
pub fn restored(release: &Release, output: &CommandOutput) {
    let summary = output.summary();
    let none = (&json!(0), &json!(0));
    let parity = &summary["parity"];
    assert_eq!((&parity["missing"], &parity["unexplained"]), none);
    assert_eq!(summary["compared"].as_array().unwrap().len(), 3);
    release.verify();
    release.expect_helm_agrees();
}

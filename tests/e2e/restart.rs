//! A deployment changes the values, and no pod: the chart's strategy is `OnDelete`.

use crate::client::Client;
use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::release::{Kind, PLAIN, Release};
use crate::rolling::{await_serving, run};

/// Deploys the values of three voters with one more line of configuration.
fn deploy(release: &Release, line: &str) {
    deploy_edited(
        release,
        "ui = true\n",
        &format!("ui = true\n        {line}\n"),
    );
}

fn deploy_edited(release: &Release, from: &str, to: &str) {
    let values = std::fs::read_to_string(cluster().values("ha-raft")).unwrap();
    let values = values.replace(from, to);
    let file = release.directory.path().join("values.yaml");
    std::fs::write(&file, values).unwrap();
    upgrade(release, &["-f", file.to_str().unwrap()]);
}

fn upgrade(release: &Release, values: &[&str]) {
    let chart = cluster().chart.to_str().unwrap();
    let upgrade = ["upgrade", "openbao", chart, "--reuse-values"];
    cluster().helm(&[&upgrade[..], values, &["-n", &release.namespace]].concat());
}

fn check(release: &Release, code: i32, words: &[&str]) {
    release.expect_words(&["check"], code, words);
}

fn list_pods(release: &Release) -> [String; 3] {
    let uid = |it: String| release.kubectl(&["get", "pod", &it, "-ojsonpath={.metadata.uid}"]);
    release.members().map(uid)
}

/// A deployment names another directory for the store, and one member restarts by itself.
fn expect_no_restart_without_the_store(release: &Release) {
    let (before, last) = (list_pods(release), release.member(2));
    deploy_edited(release, "\"/openbao/data\"", "\"/openbao/data/other\"");
    let both =
        "runs on the store in /openbao/data, and its next start would open /openbao/data/other";
    let read = "no entry of openbao-1 is damaged";
    check(release, 5, &[both, read]);
    for command in ["restart", "repair"] {
        let said = release.run(&release.with_consent(&[command])).expect(5);
        assert!(said.text.contains(both), "{}", said.text);
    }
    assert_eq!(list_pods(release), before);

    release.kubectl(&["exec", &last, "--", "mkdir", "/openbao/data/other"]);
    release.kubectl(&["delete", "pod", &last]);
    wait_for("its start", || release.health_status(&last).is_some());
    deploy(release, "");
    check(
        release,
        5,
        &["openbao-2 runs on the store in /openbao/data/other"],
    );
    run(release, &["repair"]);
    release.kubectl(&["exec", &last, "--", "rm", "-r", "/openbao/data/other"]);
    check(release, 0, &["Kubernetes refuses the old values"]);
    release.verify();
}

/// The file of a follower is deleted, and only its process still has it.
fn expect_no_restart_of_a_member_whose_store_is_gone(release: &Release) {
    let (before, last) = (list_pods(release), release.member(2));
    release.kubectl(&["exec", &last, "--", "rm", "/openbao/data/vault.db"]);
    let gone = ["the store of openbao-2 was removed from /openbao/data while it runs"];
    check(release, 5, &gone);
    release.expect_words(&release.with_consent(&["restart"]), 5, &gone);
    assert_eq!(list_pods(release), before);
    release.expect_words(&release.with_consent(&["repair"]), 0, &["1 joined again"]);
    check(release, 0, &["clients are served"]);
}

/// Deploys another directory, and restarts all members into it.
fn start_all_in_another_directory(release: &Release) {
    crate::guard::lift(release);
    for member in release.members() {
        release.kubectl(&["exec", &member, "--", "mkdir", "-p", "/openbao/data/other"]);
    }
    deploy_edited(release, "\"/openbao/data\"", "\"/openbao/data/other\"");
    release.kubectl(&["delete", "pod", "-lcomponent=server"]);
    wait_for("empty members", || {
        release.members().map(|it| release.health_status(&it)) == [Some(501); 3]
    });
}

pub fn full_members_without_their_stores_are_named_and_never_healthy() -> Figures {
    let kind = Kind {
        overlays: &["ha-raft"],
        ..PLAIN
    };
    let mut release = Release::install("stores", kind);
    await_serving(&release);
    expect_no_restart_of_a_member_whose_store_is_gone(&release);

    start_all_in_another_directory(&release);
    let left = "has a store in /openbao/data, and starts without data in /openbao/data/other";
    for (command, code) in [("status", 0), ("check", 5)] {
        let said = release.expect_words(&[command], code, &[left]);
        assert!(!said.contains("baoctl restore"), "{said}");
    }
    deploy(&release, "");
    run(&release, &["repair"]);
    release.verify();
    // That store was never initialised.
    check(&release, 0, &["/openbao/data/other, which no server uses"]);

    start_all_in_another_directory(&release);
    let keys = crate::new_chart::initialise(&release);
    keys["root_token"]
        .as_str()
        .unwrap()
        .clone_into(&mut release.token);
    // A follower whose hook has given it the old share never joins.
    release.kubectl(&["delete", "pod", &release.member(1), &release.member(2)]);
    await_serving(&release);
    let beside = "whether clients get their data: the volume also has data of raft storage in /openbao/data,";
    let accept = "--accept 'data-other-store,data-cluster'";
    check(&release, 5, &[beside, accept]);
    Figures::default()
}

pub fn restart_loads_new_values_and_refuses_bad_ones() -> Figures {
    let kind = Kind {
        overlays: &["ha-raft"],
        ..PLAIN
    };
    let release = Release::install("restart", kind);
    await_serving(&release);
    let (before, client) = (list_pods(&release), Client::start(&release));

    deploy(&release, r#"max_lease_ttl = "48h""#);
    let cause = "cannot have DefaultLeaseTTL larger";
    let changed = "start of openbao-0, openbao-1, openbao-2: max_lease_ttl";
    check(&release, 5, &[changed, cause]);
    let said = release.run(&release.with_consent(&["restart"])).expect(1);
    assert!(said.text.contains(cause), "{}", said.text);
    assert_eq!(list_pods(&release), before);

    // A deployment between the trial and the restarts is tried too.
    deploy(&release, "");
    run(&release, &["restart", "--until=trial"]);
    deploy(&release, r#"default_lease_ttl = "1h""#);
    let said = release.run(&release.with_consent(&["resume"])).expect(0);
    assert!(said.text.contains("trying it again"), "{}", said.text);
    let client = Some(client.end());
    assert!(list_pods(&release).iter().all(|it| !before.contains(it)));
    let tuned = release
        .api(&release.member(0))
        .get("sys/mounts/secret/tune");
    assert_eq!(tuned.1["data"]["default_lease_ttl"], 3600);
    release.verify();
    check(
        &release,
        0,
        &["a restart would load the same configuration"],
    );

    upgrade(&release, &["--set", "server.extraEnvironmentVars.TZ=UTC"]);
    let changed = "the pod template (containers.openbao.env.TZ)";
    check(&release, 0, &[changed, "opens a copy of the data"]);

    deploy(&release, r#"telemetry { usage_gauge_period = "1 day" }"#);
    check(&release, 5, &["unknown unit"]);
    deploy(&release, r#"telemetry { statsd_address = "metrics:8125" }"#);
    check(&release, 5, &["telemetry.statsd_address was not tried"]);

    let patch = |operation: &str| {
        let volume = r#"{"name": "tls", "secret": {"secretName": "gone"}}"#;
        let patch = format!(
            r#"[{{"op": "{operation}", "path": "/spec/template/spec/volumes/0", "value": {volume}}}]"#
        );
        release.kubectl(&["patch", "statefulset/openbao", "--type=json", "-p", &patch]);
    };
    patch("add");
    check(&release, 5, &["openbao-0 cannot read Secret gone"]);
    patch("remove");
    expect_no_restart_without_the_store(&release);
    Figures {
        client,
        ..Figures::default()
    }
}

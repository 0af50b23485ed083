//! Members lose their stores while a client writes.

use std::sync::mpsc::channel;
use std::thread::{scope, sleep};
use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};

use crate::accidents::lose_disk;
use crate::api::runtime;
use crate::backup;
use crate::client::Client;
use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::operator::in_action;
use crate::release::{Kind, PLAIN, Release, is_running};
use crate::rolling::{await_serving, run};

const HOLD: &str = r#"{"metadata": {"finalizers": ["example.com/hold"]}}"#;
const RELEASE: &str = r#"{"metadata": {"finalizers": null}}"#;

pub fn damage_store(release: &Release, member: &str) {
    let script = "cd /openbao/data && yes | head -c 16384 >broken && mv broken vault.db";
    release.kubectl(&["exec", member, "--", "sh", "-c", script]);
    release.kubectl(&["delete", "pod", member]);
}

/// Deletes the volumes of all members but the leader, which has applied each acknowledged write.
pub fn lose_followers(release: &Release) {
    let leads = |it: &String| release.health_status(it) == Some(200);
    let (leader, lost): (Vec<_>, Vec<_>) = release.members().into_iter().partition(leads);
    assert_eq!(lost.len(), 2);
    lose_volumes(release, &lost, &leader[0]);
}

/// Deletes the volumes of two members.
///
/// An empty pod that finds the leader still active joins by itself, and the quorum returns. So a
/// finalizer holds the old PVCs, and with them the new pods, until the leader has stepped down.
fn lose_volumes(release: &Release, lost: &[String], survivor: &str) {
    let change_pvcs = |words: &[&str]| {
        for member in lost {
            release.kubectl(&[words, &[&format!("pvc/data-{member}")]].concat());
        }
    };
    change_pvcs(&["patch", "-p", HOLD]);
    change_pvcs(&["delete", "--wait=false"]);
    release.kubectl(&["delete", "pod", &lost[0], &lost[1]]);
    wait_for("step-down of the leader", || {
        matches!(release.health_status(survivor), Some(429 | 473 | 503))
    });
    change_pvcs(&["patch", "-p", RELEASE]);
    cluster().renew_volumes();
    wait_for("an empty member", || {
        is_running(&release.namespace, &lost[0])
    });
}

/// Lets another member than the first lead.
fn step_down_first(release: &Release) {
    wait_for("another leader", || {
        let found = release.members().map(|it| release.health_status(&it));
        if found[0] == Some(200) {
            release
                .api(&release.member(0))
                .put("sys/step-down", &json!({}));
            sleep(Duration::from_secs(3));
        }
        found[1..].contains(&Some(200))
    });
    await_serving(release);
}

fn repair_as_printed(release: &Release, expected: &str) {
    let said = release.run(&["check"]).expect(5).text;
    assert!(said.contains("`baoctl repair --"), "{said}");
    let said = release
        .run(&release.with_consent(&["repair"]))
        .expect(0)
        .text;
    assert!(said.contains(expected), "{said}");
    verify(release);
}

fn count_unseals(release: &Release, member: &str) -> usize {
    release
        .kubectl(&["logs", member])
        .matches("vault is unsealed")
        .count()
}

/// Expects all data, and no member that was unsealed twice: such a leader never steps down.
fn verify(release: &Release) {
    release.verify();
    assert_eq!(
        release.members().map(|it| count_unseals(release, &it)),
        [1; 3]
    );
}

pub fn damaged_store_and_two_lost_disks_are_repaired() -> Figures {
    let release = Release::install("repair", PLAIN);
    run(&release, &["migrate-raft"]);
    verify(&release);
    let client = Client::start(&release);
    damage_store(&release, &release.member(0));
    repair_as_printed(&release, "1 joined again");
    lose_followers(&release);
    repair_as_printed(&release, "the quorum is lost");
    let client = Some(client.end());
    release.run(&["check"]).expect(0);
    release.expect_helm_agrees();
    Figures {
        outage: None,
        client,
    }
}

/// A scheduled snapshot may have writes that the last store lacks.
pub fn full_repair_needs_the_scheduled_snapshots_or_a_flag() -> Figures {
    let release = Release::install("repair-unfetched", PLAIN);
    run(&release, &["migrate-raft"]);
    backup::schedule(&release);
    backup::await_next(&release);
    // No node admits a pod of the job with this setting, nor the one that reads its volume.
    let pod = json!({"securityContext": {"sysctls": [{"name": "kernel.msgmax", "value": "9"}]}});
    let patch = json!({"spec": {"jobTemplate": {"spec": {"template": {"spec": pod}}}}});
    release.kubectl(&["patch", backup::CRON_JOB, "-p", &patch.to_string()]);
    lose_followers(&release);
    let refused = release.run(&release.with_consent(&["repair"])).expect(5);
    let why = "the scheduled snapshots are not compared with the stores";
    assert!(refused.text.contains(why), "{}", refused.text);
    run(&release, &["repair", "--lose-writes"]);
    release.verify();
    Figures::default()
}

/// Applies the values from before the migration again, as Terraform or helmfile would without the guard.
pub fn apply_old_values(release: &Release) {
    crate::guard::lift(release);
    let (chart, values) = (&cluster().chart, cluster().values("standalone-file"));
    let (chart, values) = (chart.to_str().unwrap(), values.to_str().unwrap());
    cluster().helm(&[
        "upgrade",
        "openbao",
        chart,
        "-n",
        &release.namespace,
        "-f",
        values,
    ]);
}

pub fn full_old_values_are_named_and_repaired_also_after_a_restart() -> Figures {
    let release = Release::install("repair-old-values", PLAIN);
    run(&release, &["migrate-raft"]);
    for (restarts, loses_volume) in [(false, false), (true, false), (true, true)] {
        apply_old_values(&release);
        if loses_volume {
            lose_disk(&release, &release.member(0));
        } else if restarts {
            release.kubectl(&["delete", "pod", &release.member(0)]);
        }
        wait_for("the outage", || {
            release
                .members()
                .iter()
                .all(|it| release.health_status(it) != Some(200))
        });
        for (command, code) in [("check", 5), ("status", 0)] {
            let said = release.run(&[command]).expect(code).text;
            let verdict = "clients are not served: no member leads (the release was set back";
            assert!(said.lines().next().unwrap().contains(verdict), "{said}");
        }
        repair_as_printed(&release, "save the values of revision");
        release.run(&["check"]).expect(0);
    }
    release.expect_helm_agrees();
    Figures::default()
}

pub fn full_old_replicas_seal_and_tag_are_named_and_repaired() -> Figures {
    let overlays = &["ha-raft"];
    let release = Release::install("repair-later-values", Kind { overlays, ..PLAIN });
    await_serving(&release);
    let chart = cluster().chart.to_str().unwrap();
    let deploy = |flags: &[&str]| {
        let upgrade = ["upgrade", "openbao", chart, "-n", &release.namespace];
        cluster().helm(&[&upgrade[..], flags].concat());
    };
    let repair = |old: &str| {
        let named = format!("the release was set back to {old} by revision");
        wait_for(&named, || release.run(&["check"]).text.contains(&named));
        repair_as_printed(&release, "save the values of revision");
    };
    deploy(&["--reuse-values", "--set=server.ha.replicas=1"]);
    repair("1 member");

    let file = |name: &str| release.directory.path().join(name).display().to_string();
    let (seal, keys, before) = (file("seal.hcl"), file("keys.json"), file("before.yaml"));
    let values = [
        "get",
        "values",
        "openbao",
        "-o=yaml",
        "-n",
        &release.namespace,
    ];
    std::fs::write(&before, cluster().helm(&values)).unwrap();
    let share = r#"-o=go-template={{index .data "unseal-key" | base64decode}}"#;
    let share = release.kubectl(&["get", "secret/openbao-unseal", share]);
    std::fs::write(
        &keys,
        json!({"unseal_keys_b64": [share], "root_token": release.token}).to_string(),
    )
    .unwrap();
    std::fs::write(&seal, crate::rolling::STATIC).unwrap();
    let key = format!("--from-literal=SEAL_KEY={}", "k".repeat(32));
    release.kubectl(&["create", "secret", "generic", "seal", &key]);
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
    deploy(&["--reset-values", "-f", &before]);
    release.kubectl(&["delete", "pod", "--wait=false", "-l=component=server"]);
    wait_for("the outage", || {
        release
            .members()
            .iter()
            .all(|it| release.health_status(it).is_none())
    });
    repair("the `shamir` seal");

    run(&release, &crate::rolling::UPGRADE);
    deploy(&["--reuse-values", "--set=server.image.tag=2.6.2"]);
    release.kubectl(&["delete", "pod", "-l=component=server"]);
    repair("OpenBao 2.6.2");
    crate::rolling::expect_each(&release, "version", &json!("2.7.2"));
    Figures::default()
}

/// Two volumes are lost. Then a Job initialises the first member, and overwrites the unseal Secret.
pub fn full_second_cluster_of_a_job_is_given_up_for_the_last_real_store() -> Figures {
    let release = Release::install("repair-second-cluster", PLAIN);
    run(&release, &["migrate-raft"]);
    let (members, secret) = (release.members(), "secret/openbao-unseal");
    let old: Value = release
        .kubectl(&["get", secret, "-o=jsonpath={.data}"])
        .parse()
        .unwrap();
    let patch = |body: Value| release.kubectl(&["patch", secret, "-p", &body.to_string()]);
    lose_volumes(&release, &members[..2], &members[2]);
    wait_for("an empty server", || {
        release.health_status(&members[0]) == Some(501)
    });
    let api = release.api(&members[0]);
    let made = api.put(
        "sys/init",
        &json!({"secret_shares": 1, "secret_threshold": 1}),
    );
    patch(
        json!({"stringData": {"unseal-key": made["keys_base64"][0], "root-token": made["root_token"]}}),
    );
    wait_for("a second cluster", || {
        let share = json!({"key": made["keys"][0]});
        runtime().block_on(api.send(Method::PUT, "sys/unseal", Some(&share)));
        release.health_status(&members[0]) == Some(200)
    });

    let said = release.run(&["check"]).expect(5).text;
    for words in [
        "clients are not served",
        "another cluster than openbao-2, which has that of the earlier runs",
        "`baoctl repair --gone openbao-0",
    ] {
        assert!(said.contains(words), "{said}");
    }
    let gone = release.with_consent(&["repair", "--gone=openbao-0,openbao-1"]);
    let said = release.run(&gone).expect(5).text;
    assert!(said.contains("the shares do not open its data"), "{said}");
    patch(json!({"data": old}));
    crate::accidents::lead_out(&release, Vec::new());
    await_serving(&release);
    release.verify();
    Figures::default()
}

/// The first member loses its volume in the middle of a run, and a Job would initialise it.
pub fn full_run_continues_after_the_repair_of_its_first_volume() -> Figures {
    let overlays = &["ha-raft"];
    let release = Release::install("repair-in-a-run", Kind { overlays, ..PLAIN });
    await_serving(&release);
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "set-up"},
        "spec": {"suspend": true, "template": {"spec": {"restartPolicy": "Never", "containers": [
            {"name": "it", "image": "none", "imagePullPolicy": "Never", "command": ["bao", "operator", "init"]},
        ]}}},
    });
    cluster().apply(&release.namespace, &job.to_string());
    let said = release.run(&["check"]).expect(0).text;
    assert!(
        said.contains("set-up initialises an empty server"),
        "{said}"
    );
    release.kubectl(&["delete", "job", "set-up"]);

    let out = format!(
        "--out={}",
        release.directory.path().join("new.json").display()
    );
    run(
        &release,
        &[
            "rotate-keys",
            "--accept=keys-out",
            "--shares=1",
            "--threshold=1",
            &out,
            "--until=rotate",
        ],
    );
    let first = release.member(0);
    lose_disk(&release, &first);
    wait_for("the first member", || {
        is_running(&release.namespace, &first)
    });
    let said = release
        .run(&release.with_consent(&["repair"]))
        .expect(0)
        .text;
    assert!(
        said.contains("the run of `rotate-keys` that has waited"),
        "{said}"
    );
    let said = release
        .run(&release.with_consent(&["resume"]))
        .expect(0)
        .text;
    assert!(said.contains("are in force"), "{said}");
    release.verify();
    release.run(&["check"]).expect(0);
    Figures::default()
}

/// With the chart's readiness probe, no pod is created while one ahead of it is sealed.
pub fn full_repair_of_members_that_start_in_order_survives_kills_and_a_rollback() -> Figures {
    let overlays = &["ha-raft", "exec-probe"];
    let release = Release::install("repair-ordered", Kind { overlays, ..PLAIN });
    await_serving(&release);
    let client = Client::start(&release);
    let write = |value: u8| {
        let api = release.api(&release.member(0));
        api.put("secret/changed", &json!({"v": value}));
    };
    write(1);
    damage_store(&release, &release.member(1));
    repair_as_printed(&release, "1 joined again");
    write(2);
    step_down_first(&release);
    lose_followers(&release);
    release
        .run(&release.with_consent(&["repair", "--until=recover"]))
        .expect(9);
    run(&release, &["rollback"]);
    for (command, action) in [
        ("repair", "save-stores"),
        ("resume", "recover-quorum"),
        ("resume", "rejoin-members"),
    ] {
        let at = in_action(action, Duration::from_secs(3));
        let killed = release.run_and_kill(&release.with_consent(&[command]), at);
        assert_eq!(killed.code, -1, "{}", killed.text);
    }
    run(&release, &["resume"]);
    client.end();
    release.verify();
    release.expect_helm_agrees();
    // The first repair was on the first member's old volume.
    let cleanup = release.with_consent(&["cleanup", "--all", "--grace=0s"]);
    let is_kept = |row: &&str| row.contains(" kept ") && row.contains("has another volume");
    let count_kept = || {
        release
            .run(&["history"])
            .text
            .lines()
            .filter(is_kept)
            .count()
    };
    assert_eq!(count_kept(), 1);
    let said = release.run(&cleanup).expect(0).text;
    assert!(!said.contains("copies of the data stay in"), "{said}");
    assert_eq!(count_kept(), 0);
    // Nothing shows that today's value of that secret is the later one.
    assert!(said.contains("stays: it has writes"), "{said}");
    Figures::default()
}

/// A member that has joined refuses each share until it has the data, and then takes one too many.
pub fn full_repair_waits_for_a_member_that_the_leader_reaches_late() -> Figures {
    let overlays = &["ha-raft"];
    let release = Release::install("repair-late", Kind { overlays, ..PLAIN });
    await_serving(&release);
    let member = release.member(2);
    let read = |field: &str| release.kubectl(&["get", "pod", &member, "--template", field]);
    let node = read("{{.spec.nodeName}}");
    damage_store(&release, &member);
    run(&release, &["repair", "--until=recover"]);
    cluster().fault(&["block", "8201", &node]);

    // Its hook or this process joins it, whichever is first.
    let resume = release.with_consent(&["resume"]);
    let is_waiting = |it: &Value| it["what"].to_string().contains("to be unsealed");
    let killed = release.run_and_kill(&resume, |it| is_waiting(it).then_some(Duration::ZERO));
    assert_eq!(killed.code, -1, "{}", killed.text);
    let (pod, (sender, waits)) = (read("{{.metadata.uid}}"), channel());
    let (release, member) = (&release, &member);
    scope(|threads| {
        let network = threads.spawn(move || {
            waits.recv().unwrap();
            sleep(Duration::from_secs(25));
            cluster().fault(&["unblock"]);
            repeat_share(release, member);
            assert_eq!(read("{{.metadata.uid}}"), pod);
        });
        let hear = move |event: &Value| {
            if is_waiting(event) {
                let _ = sender.send(());
            }
        };
        let said = release.run_with_listener(&resume, hear).expect(0).text;
        println!(
            "    unsealed twice: {}",
            said.matches("unsealed twice as").count()
        );
        network.join().unwrap();
    });
    verify(release);
    Figures::default()
}

/// Sends the share without a pause until the member is unsealed.
fn repeat_share(release: &Release, member: &str) {
    let template = r#"--template={{index .data "unseal-key" | base64decode}}"#;
    let share = release.kubectl(&["get", "secret/openbao-unseal", template]);
    let (api, body) = (release.api(member), json!({"key": share.trim()}));
    let send = || runtime().block_on(api.send(Method::PUT, "sys/unseal", Some(&body)));
    wait_for("unseal", || (0..500).any(|_| send().1["sealed"] == false));
}

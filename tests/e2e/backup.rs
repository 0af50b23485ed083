//! The CronJob of `baoctl backup --schedule`.

use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::migration::MIGRATE;
use crate::release::{Kind, PLAIN, Release};

pub const CRON_JOB: &str = "cronjob/openbao-raft-backup";
const SCHEDULE: [&str; 4] = ["backup", "--schedule=yearly", "--keep=1", "--json"];

fn run(release: &Release, words: &[&str]) -> Value {
    release.run(words).expect(0).events.pop().unwrap()["backup"].take()
}

/// Gives the operator the documented rights for a schedule.
pub fn grant_rights(release: &Release) {
    let resources = "--resource=cronjobs,serviceaccounts,persistentvolumeclaims,networkpolicies,\
        localsubjectaccessreviews";
    release.kubectl(&[
        "create",
        "role",
        "backup",
        "--verb=get,create,patch,delete",
        resources,
    ]);
    let account = format!("--serviceaccount={}:baoctl", release.namespace);
    release.kubectl(&["create", "rolebinding", "backup", "--role=backup", &account]);
}

/// Sets up a schedule with the documented rights, after refusals that change nothing.
pub fn schedule(release: &Release) {
    let consent = [&SCHEDULE[..], &["--yes"]].concat();
    release.run(&consent).expect(4);
    grant_rights(release);
    release.run(&SCHEDULE).expect(3);
    release
        .run(&["backup", "--schedule=61 * * * *", "--yes"])
        .expect(1);
    run(release, &[&consent[..], &["--dry-run"]].concat());
    let own = release.kubectl(&["get", "cronjob,pvc,sa", "-lbaoctl/backup", "-oname"]);
    let (_, methods) = release.api(&release.member(0)).get("sys/auth");
    assert!(own.trim().is_empty() && methods["data"]["baoctl-backup/"].is_null());
    assert_eq!(run(release, &consent)["verified"], true);
}

fn expect_refusal_without_auth_delegator(release: &Release) {
    let binding = format!(
        "clusterrolebinding/{}-openbao-server-binding",
        release.namespace
    );
    let rename = |account: &str| {
        let patch = json!([{"op": "replace", "path": "/subjects/0/name", "value": account}]);
        release.kubectl(&["patch", &binding, "--type=json", "-p", &patch.to_string()]);
    };
    rename("another");
    let said = release.run(&[&SCHEDULE[..], &["--yes"]].concat()).expect(1);
    assert!(said.text.contains("server.authDelegator"), "{}", said.text);
    rename("openbao");
}

/// Lets the CronJob's controller start a Job, and awaits its success.
pub fn await_next(release: &Release) {
    let read = |field: &str| {
        release.kubectl(&["get", CRON_JOB, &format!("-ojsonpath={{.status.{field}}}")])
    };
    let set = |when: &str| {
        let patch = json!({"spec": {"schedule": when}}).to_string();
        release.kubectl(&["patch", CRON_JOB, "-p", &patch]);
    };
    set("* * * * *");
    wait_for("a scheduled Job", || !read("lastScheduleTime").is_empty());
    set("@yearly");
    wait_for("its success", || {
        read("active").is_empty() && read("lastSuccessfulTime") >= read("lastScheduleTime")
    });
}

/// Copies the newest scheduled snapshot to the operator's directory.
pub fn fetch(release: &Release) -> String {
    let directory = release.directory.path().to_str().unwrap();
    let fetched = run(release, &["backup", "--fetch", directory, "--json"]);
    fetched["file"].as_str().unwrap().to_owned()
}

const REPOSITORY: &str = "git init -q; git config user.name t; git config user.email t@example.com
echo 'resources: [release.yaml]' >kustomization.yaml
cat >release.yaml <<END
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: openbao, namespace: e2e-backup}
spec:
  chart: {spec: {chart: openbao}}
  values: $(helm get values openbao -n e2e-backup -o json)
END
git add .; git commit -qm release";

pub fn full_schedule_with_tls_survives_kills_and_a_new_leader_and_goes_to_git() -> Figures {
    let kind = Kind {
        overlays: &["tls"],
        tls: true,
        ..PLAIN
    };
    let release = Release::install("backup", kind);
    let migrated = release.run(&release.with_consent(&MIGRATE)).expect(0);
    assert!(
        migrated
            .summary()
            .to_string()
            .contains("baoctl backup --schedule")
    );
    let closed = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "members"},
        "spec": {"podSelector": {}, "ingress": [{"from": [{"podSelector": {"matchLabels": {"component": "server"}}}]}]},
    });
    cluster().apply(&release.namespace, &closed.to_string());
    schedule(&release);
    release.kubectl(&["get", "networkpolicy", "openbao-raft-backup-ingress"]);
    expect_refusal_without_auth_delegator(&release);

    let root = tempfile::tempdir().unwrap();
    let shell = |script: &str| {
        let output = cluster().shell(script).current_dir(&root).output();
        expect_success(&output.unwrap(), script)
    };
    shell(REPOSITORY);
    let words = [
        &SCHEDULE[..],
        &["--yes", "--repo", root.path().to_str().unwrap()],
    ]
    .concat();
    release.kubectl(&["delete", CRON_JOB]);
    for delay in [30, 200, 1500].map(Duration::from_millis) {
        let is_writing = |it: &Value| it["message"] == "waiting for the first snapshot";
        release
            .run_and_kill(&words, |it| is_writing(it).then_some(delay))
            .expect(-1);
    }
    let branch = run(&release, &words)["branch"].take();
    shell(&format!(
        "git merge -q {branch} && kubectl diff --server-side -l baoctl/backup -f openbao-raft-backup.yaml"
    ));
    assert!(shell("kubectl kustomize").contains("kind: CronJob"));
    assert!(run(&release, &words)["branch"].is_null());

    shell("kubectl apply --server-side -f openbao-raft-backup.yaml");
    release.kubectl(&[
        "wait",
        "--for=condition=complete",
        "--timeout=2m",
        "job",
        "--all",
    ]);

    let (first, before) = (release.member(0), fetch(&release));
    release.api(&first).put("sys/step-down", &json!({}));
    wait_for("another leader", || {
        release.health_status(&first) != Some(200)
    });
    await_next(&release);
    release.kubectl(&["scale", "statefulset", "openbao", "--replicas=0"]);
    wait_for("the members to end", || {
        let pods = release.kubectl(&["get", "pods", "-lcomponent=server", "-oname"]);
        pods.trim().is_empty()
    });
    assert!(fetch(&release) > before);
    let (directory, name) = before.rsplit_once('/').unwrap();
    // No later job removes the snapshot that baoctl has verified.
    let verified = format!("--fetch={name}");
    release.run(&["backup", directory, &verified]).expect(0);
    let missing = release.run(&["backup", directory, "--fetch=20010101"]);
    assert!(missing.expect(1).text.contains("the PVC has: scheduled-"));
    let removed = run(&release, &["backup", "--schedule=off", "--yes", "--json"]);
    assert!(
        removed["result"].to_string().contains("the login stays"),
        "{removed}"
    );
    let left = release.kubectl(&[
        "get",
        "cronjob,pvc,sa,networkpolicy",
        "-lbaoctl/backup",
        "-oname",
    ]);
    assert_eq!(left.trim(), "persistentvolumeclaim/openbao-raft-backup");
    Figures::default()
}

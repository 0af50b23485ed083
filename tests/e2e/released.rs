//! The schedule of a released version, continued by this one. See `tests/released/README.md`.

use serde_json::{Value, json};

use crate::backup::{await_next, fetch, grant_rights};
use crate::client::IMAGE;
use crate::cluster::cluster;
use crate::figures::Figures;
use crate::release::{PLAIN, Release};
use crate::rolling::run;

use baoctl_testkit::released as fixtures;

/// Creates the recorded login and objects, without what their cluster had added.
fn apply_schedule(release: &Release, version: &str) {
    let read = |name| fixtures::read_file(&format!("{version}/{name}"));
    let read = |name| {
        let text = String::from_utf8(read(name)).unwrap();
        text.replace("recorded2", &release.namespace)
    };
    let login: Vec<(String, Value)> = serde_json::from_str(&read("login.json")).unwrap();
    for (path, mut body) in login {
        body.as_object_mut().unwrap().remove("config");
        release.api(&release.member(0)).put(&path, &body);
    }
    let text = read("objects.json");
    let recorded = &text.split_once("\"scheduled-").unwrap().1[..8];
    let text = text.replace(recorded, &release.cluster_id[..8]);
    let mut list: Value = serde_json::from_str(&text).unwrap();
    for object in list["items"].as_array_mut().unwrap() {
        let old = object["metadata"].take();
        object["metadata"] = json!({"name": old["name"], "labels": old["labels"]});
        if let Some(Value::Object(spec)) = object.get_mut("spec") {
            spec.remove("volumeName");
        }
    }
    let file = release.directory.path().join("objects.json");
    std::fs::write(&file, list.to_string()).unwrap();
    let file = format!("--filename={}", file.display());
    release.kubectl(&["apply", "--server-side", "--field-manager=baoctl", &file]);
}

pub fn full_released_schedule_runs_and_is_replaced() -> Figures {
    replace_schedule("released-schedule", "a1a95bef-schedules");
    replace_schedule("released-schedule-2", "62831938");
    Figures::default()
}

fn replace_schedule(case: &str, version: &str) {
    let release = Release::install(case, PLAIN);
    run(&release, &["migrate-raft", "--voters=1"]);
    apply_schedule(&release, version);
    await_next(&release);
    let replace = "backup --schedule yearly --keep 1";
    let words = ["raft-backup last succeeded", &format!("`baoctl {replace} ")];
    release.expect_words(&["check", "--json"], 5, &words);
    let list = || {
        release.kubectl(&[
            "get",
            "cronjob,pvc,sa",
            "-ojsonpath={.items[*].metadata.uid}",
        ])
    };
    let (objects, snapshot) = (list(), fetch(&release));
    grant_rights(&release);
    let replace = Vec::from_iter(replace.split(' ').chain(["--yes"]));
    release.run(&replace).expect(0);
    assert_eq!(list(), objects);
    assert!(fetch(&release) > snapshot);
    release.run(&["check"]).expect(0);
    expect_job_for_s3_named(&release);
}

/// Applies a job for S3 in which the chart's agent deletes by age. It never runs.
fn expect_job_for_s3_named(release: &Release) {
    let metadata = json!({"name": "openbao-snapshot", "labels": {"baoctl/backup": "openbao"}});
    let key = json!({"secretKeyRef": {"name": "s3-keys", "key": "AWS_ACCESS_KEY_ID"}});
    let agent = json!({"name": "bao-snapshot", "image": IMAGE,
        "env": [{"name": "AWS_ACCESS_KEY_ID", "valueFrom": key}]});
    let pod = json!({"spec": {"restartPolicy": "Never", "containers": [agent]}});
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data":
            {"S3_URI": "s3://bucket/bao/scheduled-0a1b2c3d/", "S3_HOST": "store", "S3_EXPIRE_DAYS": "30"}},
        {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata,
            "spec": {"schedule": "0 0 30 2 *", "jobTemplate": {"spec": {"template": pod}}}}]});
    cluster().apply(&release.namespace, &objects.to_string());
    let replace = "`baoctl backup --schedule '0 0 30 2 *' --keep 30 --s3 s3://bucket/bao --s3-host store \
                   --s3-secret s3-keys --skip-entries ";
    let words = ["openbao-snapshot has another script", replace];
    release.expect_words(&["check", "--json"], 5, &words);
}

//! The schedule of a released version, continued by this one. See `tests/released/README.md`.

use serde_json::{Value, json};

use crate::backup::{await_next, fetch, grant_rights};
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
    run(
        &release,
        &[
            "migrate-raft",
            "--runbook=migrate-raft-direct",
            "--voters=1",
        ],
    );
    apply_schedule(&release, version);
    await_next(&release);
    let health = release.run(&["check", "--json"]).expect(0).text;
    assert!(health.contains("raft-backup last succeeded"), "{health}");
    let list = || {
        release.kubectl(&[
            "get",
            "cronjob,pvc,sa",
            "-ojsonpath={.items[*].metadata.uid}",
        ])
    };
    let (objects, snapshot) = (list(), fetch(&release));
    grant_rights(&release);
    release
        .run(&["backup", "--schedule=yearly", "--yes"])
        .expect(0);
    assert_eq!(list(), objects);
    assert!(fetch(&release) > snapshot);
}

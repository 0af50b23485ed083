//! Releases that are not managed by helm.

use std::cell::Cell;
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{cluster, expect_success};
use crate::figures::Figures;
use crate::migration::{BY_RESTORE, MIGRATE, RESUME, random_delay, verify_run};
use crate::operator::in_action;
use crate::release::{Kind, PLAIN, Release};
use crate::rollback::expect_rolled_back;

/// Returns the fields that the switch to Raft changes.
fn objects(release: &Release) -> [String; 3] {
    let name = release.kind.fullname;
    let map = format!("{name}-config");
    let set = "jsonpath={.spec.replicas}{.spec.template}";
    [
        release.kubectl(&["get", "configmap", &map, "-o", "jsonpath={.data}"]),
        release.kubectl(&["get", "statefulset", name, "-o", set]),
        release.kubectl(&["get", "poddisruptionbudgets", "-o", "name"]),
    ]
}

/// The release was made by `kubectl apply`. A conflict of field managers is shown before the
/// outage. Another machine resumes a change that was killed, and rolls it back.
pub fn full_release_managed_by_kubectl() -> Figures {
    let release = Release::install(
        "driver-manifests",
        Kind {
            driver: "manifests",
            ..PLAIN
        },
    );
    let before = objects(&release);
    let refused = release.run(&release.with_consent(&MIGRATE)).expect(5);
    for word in [
        "kubectl-client-side-apply",
        ".spec.replicas",
        "--force-conflicts",
    ] {
        assert!(refused.text.contains(word), "{word}: {}", refused.text);
    }
    release.expect_unchanged_source();
    assert_eq!(objects(&release), before);

    let forced = ["migrate-raft", "--force-conflicts"];
    let after = random_delay(Duration::from_millis(400));
    let killed = release.run_and_kill(
        &release.with_consent(&forced),
        in_action("switch-to-raft", after),
    );
    assert_eq!(killed.code, -1, "{}", killed.text);
    println!("    killed {after:.1?} into the switch");
    std::fs::remove_dir_all(release.work()).unwrap();
    let resume = ["resume", "--from-cluster"];
    let other = release
        .run(&release.with_consent(&["resume", "--from-cluster", "--driver", "manual"]))
        .expect(5);
    assert!(other.text.contains("--driver manifests"), "{}", other.text);
    let killed = release.run_and_kill(
        &release.with_consent(&resume),
        in_action("join", Duration::ZERO),
    );
    assert_eq!(killed.code, -1, "{}", killed.text);
    std::fs::remove_dir_all(release.work()).unwrap();
    release
        .run(&release.with_consent(&["rollback", "--from-cluster"]))
        .expect(0);
    expect_rolled_back(&release);
    assert_eq!(objects(&release), before);

    // `baoctl` owns the fields by now. This runbook changes the release twice.
    let output = release.run(&release.with_consent(&MIGRATE));
    verify_run(&release, output)
}

/// Argo CD made the release: the run takes over the fields that it changes, without a flag.
pub fn full_release_managed_by_argo_cd() -> Figures {
    let release = Release::install(
        "driver-argo-cd",
        Kind {
            driver: "manifests",
            ..PLAIN
        },
    );
    let resources = [
        ("apps", "StatefulSet", "openbao"),
        ("", "ConfigMap", "openbao-config"),
    ];
    for (_, kind, name) in resources {
        let object = release.kubectl(&["get", kind, name, "--show-managed-fields", "-o", "json"]);
        let object: Value = serde_json::from_str(&object).unwrap();
        let managers = object["metadata"]["managedFields"].as_array().unwrap();
        let applied = managers
            .iter()
            .position(|it| it["manager"] == "kubectl-client-side-apply");
        let field = format!("/metadata/managedFields/{}/manager", applied.unwrap());
        let patch = json!([{"op": "replace", "path": field, "value": "argocd-controller"}]);
        release.kubectl(&["patch", kind, name, "--type=json", "-p", &patch.to_string()]);
    }
    cluster().fault(&["define", "argo-cd"]);
    let namespace = &release.namespace;
    let resources = resources.map(|(group, kind, name)| {
        json!({"group": group, "kind": kind, "name": name, "namespace": namespace})
    });
    let application = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "openbao"},
        "spec": {"project": "default", "destination": {"namespace": namespace}, "source": {"repoURL": "https://example.org"},
            "syncPolicy": {"automated": {"selfHeal": true}}},
        "status": {"resources": resources}});
    cluster().apply(namespace, &application.to_string());
    refuse_application_set(&release, &application["spec"]);
    let figures = verify_run(&release, release.run(&release.with_consent(&MIGRATE)));
    let sync = automated_sync(&release);
    assert_eq!(sync, "", "Argo CD would bring the old storage back");
    land_with_argo_cd(&release);
    figures
}

/// An `ApplicationSet` owns the Application. The run is refused until the named command is typed.
fn refuse_application_set(release: &Release, spec: &Value) {
    let (version, kind) = ("argoproj.io/v1alpha1", "ApplicationSet");
    let set = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "all"},
        "spec": {"generators": [], "template": {"metadata": {}, "spec": spec}}});
    cluster().apply(&release.namespace, &set.to_string());
    let uid = release.kubectl(&["get", kind, "all", "-o", "jsonpath={.metadata.uid}"]);
    let owner = json!({"apiVersion": version, "kind": kind, "name": "all", "uid": uid});
    let patch = json!({"metadata": {"ownerReferences": [owner]}}).to_string();
    release.kubectl(&[
        "patch",
        "application",
        "openbao",
        "--type=merge",
        "-p",
        &patch,
    ]);

    let command = Cell::new(None);
    let hear = |event: &Value| {
        let hint = event["hint"].as_str().unwrap_or_default();
        if let Some((_, patch)) = hint.split_once(" patch ")
            && hint.contains(kind)
        {
            command.set(Some(format!(
                "kubectl -n {} patch {patch}",
                release.namespace
            )));
        }
    };
    let refused = release.run_with_listener(&release.with_consent(&MIGRATE), hear);
    refused.expect(5);
    let command = command.take().unwrap();
    release.expect_unchanged_source();
    expect_success(&cluster().shell(&command).output().unwrap(), &command);
}

/// Git has the release on Raft. The test writes the status as Argo CD would, one object at a time.
fn land_with_argo_cd(release: &Release) {
    let root = release.directory.path().join("repository");
    let (root, values) = (root.to_str().unwrap(), cluster().values("ha-raft"));
    let script = format!(
        "git init --quiet {root} && cd {root} && cp {} openbao.yaml && git add --all &&
         git -c user.name=test -c user.email=test@example.org commit --quiet --message=all",
        values.display()
    );
    expect_success(&cluster().shell(&script).output().unwrap(), &script);
    let sync = |index: u32| {
        let field = format!("/status/resources/{index}/status");
        let patch = json!([{"op": "add", "path": field, "value": "Synced"}]).to_string();
        release.kubectl(&[
            "patch",
            "application",
            "openbao",
            "--type=json",
            "-p",
            &patch,
        ]);
    };
    let is_synced = Cell::new(false);
    let hear = |event: &Value| {
        let what = event["what"].as_str().unwrap_or_default();
        if what.contains("argocd app sync openbao") && !is_synced.replace(true) {
            let refreshed = "argocd.argoproj.io/refresh-";
            release.kubectl(&["annotate", "application", "openbao", refreshed]);
            sync(0);
            sleep(Duration::from_secs(6));
            assert_eq!(automated_sync(release), "", "the configuration differs");
            sync(1);
        }
    };
    let land = release.with_consent(&["land", "--watch", "2s", "--repo", root]);
    release.run_with_listener(&land, hear).expect(0);
    assert!(is_synced.get());
    assert_eq!(automated_sync(release), r#"{"selfHeal":true}"#);
}

fn automated_sync(release: &Release) -> String {
    let field = "jsonpath={.spec.syncPolicy.automated}";
    release.kubectl(&["get", "application", "openbao", "-o", field])
}

fn helm(release: &Release, args: &[&str]) -> JoinHandle<()> {
    let mut all: Vec<String> = args.iter().map(|it| (*it).to_owned()).collect();
    all.extend(["-n".to_owned(), release.namespace.clone()]);
    spawn(move || {
        let all: Vec<&str> = all.iter().map(String::as_str).collect();
        cluster().helm(&all);
    })
}

fn upgrade(release: &Release, replicas: u32) -> JoinHandle<()> {
    let chart = cluster().chart.display().to_string();
    let values = cluster().values("ha-raft").display().to_string();
    let replicas = format!("server.ha.replicas={replicas}");
    let name = release.kind.name;
    helm(
        release,
        &[
            "upgrade",
            name,
            &chart,
            "--reuse-values",
            "-f",
            &values,
            "--set",
            &replicas,
        ],
    )
}

fn asks(event: &Value) -> bool {
    event["event"] == "note"
        && event["message"]
            .as_str()
            .is_some_and(|message| message.contains("make these changes now"))
}

/// The release is changed by hand while the run waits: wrong first, then right, then rolled back.
pub fn full_release_changed_by_hand() -> Figures {
    let release = Release::install(
        "driver-manual",
        Kind {
            driver: "manual",
            ..PLAIN
        },
    );
    let revision = Cell::new(None);
    let killed = release.run_and_kill(&release.with_consent(&BY_RESTORE), |event| {
        if asks(event) {
            revision.set(Some(upgrade(&release, 3)));
        }
        in_action("init", Duration::ZERO)(event)
    });
    assert_eq!(killed.code, -1, "{}", killed.text);
    revision.take().unwrap().join().unwrap();
    let done = Cell::new(None);
    release
        .run_with_listener(&release.with_consent(&["rollback"]), |event| {
            if asks(event) {
                done.set(Some(helm(&release, &["rollback", release.kind.name, "1"])));
            }
        })
        .expect(0);
    done.take().unwrap().join().unwrap();
    expect_rolled_back(&release);

    let (first, second) = (Cell::new(None), Cell::new(None));
    let hear = |event: &Value| {
        let waits = event["event"] == "waiting";
        let sees = |word: &str| event["what"].as_str().is_some_and(|it| it.contains(word));
        if asks(event) {
            first.set(Some(upgrade(&release, 2)));
        } else if waits && sees("2 replicas instead of 3") {
            let first: JoinHandle<()> = first.take().unwrap();
            first.join().unwrap();
            second.set(Some(upgrade(&release, 3)));
        }
    };
    let output = release
        .run_with_listener(&release.with_consent(&MIGRATE), hear)
        .expect(0);
    second.take().unwrap().join().unwrap();
    let outage = output.expect_parity();
    release.verify();
    release.expect_helm_agrees();
    // A finished run asks no question.
    release.run(&release.with_consent(&RESUME)).expect(0);
    Figures {
        outage: Some(outage),
        client: None,
    }
}

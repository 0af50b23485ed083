//! Automation of a release: Jobs and reconcilers.

use std::time::Duration;

use serde_json::json;

use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME, verify_migration};
use crate::operator::in_step;
use crate::release::{PLAIN, Release};

/// A CronJob that initialises empty servers and that Argo CD keeps, a running Job, and a release
/// kept by Flux. All are suspended during the run; the jobs run again afterwards.
pub fn full_automation_is_suspended_during_the_run() -> Figures {
    let release = Release::install("automation", PLAIN);
    let namespace = &release.namespace;
    for kinds in ["helm-controller", "kustomize-controller", "argo-cd"] {
        cluster().fault(&["define", kinds]);
    }
    let keeper = |kind: &str| format!("{kind}.toolkit.fluxcd.io");
    let container = |script: &str| {
        json!({"restartPolicy": "Never", "terminationGracePeriodSeconds": 0, "containers": [{
            "name": "it", "image": "quay.io/openbao/openbao:2.6.2", "command": ["/bin/sh", "-c", script],
            "env": [{"name": "BAO_ADDR", "value": "http://openbao-0.openbao-internal:8200"}],
        }]})
    };
    let initialises =
        "for n in $(seq 50); do bao operator init -key-shares=1 -key-threshold=1; sleep 1; done";
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": "apps"},
            "spec": {"interval": "1h", "prune": false, "sourceRef": {"kind": "GitRepository", "name": "none"}}},
        {"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "openbao", "labels": {
            keeper("kustomize") + "/name": "apps", keeper("kustomize") + "/namespace": namespace}},
            "spec": {"interval": "1h", "chartRef": {"kind": "HelmChart", "name": "none"}}},
        {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "set-up"}, "spec": {
            "schedule": "* * * * *", "jobTemplate": {"spec": {"template": {"spec": container(initialises)}}}}},
        {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "at-work"}, "spec": {
            "template": {"spec": container("sleep 900")}}},
        {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "jobs"},
            "spec": {"project": "default", "destination": {"namespace": namespace}, "source": {"repoURL": "https://example.org"},
                "syncPolicy": {"automated": {"selfHeal": true}}},
            "status": {"resources": [{"group": "batch", "kind": "CronJob", "name": "set-up", "namespace": namespace}]}},
    ]});
    cluster().apply(namespace, &objects.to_string());
    // Flux marks each object of its release, also those of the whole cluster.
    let shared = release.kubectl(&[
        "get",
        "clusterroles,clusterrolebindings,mutatingwebhookconfigurations",
        "-o",
        "name",
    ]);
    let shared = shared
        .lines()
        .filter(|it| it.contains(&format!("/{namespace}-")));
    let marks = ["name=openbao", &format!("namespace={namespace}")]
        .map(|it| format!("{}/{it}", keeper("helm")));
    for object in shared.chain(["statefulset/openbao"]) {
        release.kubectl(&["label", object, &marks[0], &marks[1]]);
    }
    let manager = "--field-manager=argocd-controller";
    release.kubectl(&["label", "cronjob", "set-up", "kept-by=argo-cd", manager]);
    let field = |object: &str, field: &str| {
        let path = format!("jsonpath={{.spec.{field}}}");
        release.kubectl(&["get", object, "-o", &path])
    };
    let suspended = |object: &str| field(object, "suspend") == "true";
    let sync = || field("application/jobs", "syncPolicy.automated");
    let automation = [
        "cronjob/set-up",
        "job/at-work",
        "helmrelease/openbao",
        "kustomization/apps",
    ];
    let killed = release.run_and_kill(
        &release.with_consent(&MIGRATE),
        in_step("join", Duration::from_secs(1)),
    );
    assert_eq!(killed.code, -1, "{}", killed.text);
    for object in automation {
        assert!(suspended(object), "{object} acts during the run");
    }
    assert_eq!(sync(), "");
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    assert!(
        output.text.contains("suspended until `baoctl land`: "),
        "{}",
        output.text
    );
    assert_eq!(automation.map(suspended), [false, false, true, true]);
    verify_migration(&release, &output)
}

/// Velero backs up the volume before the outage. A backup without volumes stops the run.
///
/// The cluster has no driver for snapshots, so this test writes the status of its backup.
pub fn full_backup_by_velero_is_awaited() -> Figures {
    let release = Release::install("velero", PLAIN);
    cluster().fault(&["define", "velero"]);
    let location = json!({"apiVersion": "velero.io/v1", "kind": "BackupStorageLocation", "metadata": {"name": "default"},
        "spec": {"provider": "aws", "objectStorage": {"bucket": "backups"}}, "status": {"phase": "Available"}});
    cluster().apply(&release.namespace, &location.to_string());
    let until = [&MIGRATE[..], &["--until", "record-keys"]].concat();
    let complete = |status: serde_json::Value| {
        let mut name = String::new();
        wait_for("the backup", || {
            name = release.kubectl(&["get", "backups.velero.io", "-o", "name"]);
            !name.is_empty()
        });
        let patch = json!({"status": status}).to_string();
        release.kubectl(&["patch", name.trim(), "--type=merge", "-p", &patch]);
    };
    let (refused, done) = std::thread::scope(|scope| {
        scope.spawn(|| complete(json!({"phase": "Completed"})));
        let refused = release.run(&release.with_consent(&until)).expect(1);
        complete(json!({"csiVolumeSnapshotsAttempted": 1, "csiVolumeSnapshotsCompleted": 1}));
        let resume = [&RESUME[..], &["--until", "record-keys"]].concat();
        (
            refused,
            release.run(&release.with_consent(&resume)).expect(0),
        )
    });
    for words in ["it has no volume", "--accept-single-backup"] {
        assert!(refused.text.contains(words), "{}", refused.text);
    }
    assert_eq!(done.finished("back-up-volume"), "complete, by Velero");
    release.expect_unchanged_source();
    Figures::default()
}

/// A CronJob whose script in a `ConfigMap` saves a snapshot to a PVC, and one that only looks like a backup.
pub fn full_backup_job_of_the_platform_is_run_and_verified() -> Figures {
    let release = Release::install("backup-job", PLAIN);
    let job = |name: &str, command: &[&str]| {
        let token =
            json!({"secretKeyRef": {"name": release.kind.unseal_secret, "key": "root-token"}});
        let pod = json!({
            "restartPolicy": "Never",
            "securityContext": {"runAsUser": 100, "runAsGroup": 1000, "fsGroup": 1000},
            "containers": [{"name": "it", "image": "quay.io/openbao/openbao:2.6.2", "command": command,
                "env": [{"name": "BAO_ADDR", "value": "http://openbao-active:8200"}, {"name": "BAO_TOKEN", "valueFrom": token}],
                "volumeMounts": [{"name": "scripts", "mountPath": "/scripts"}, {"name": "backup", "mountPath": "/backup"}]}],
            "volumes": [{"name": "scripts", "configMap": {"name": "vault-backup"}},
                {"name": "backup", "persistentVolumeClaim": {"claimName": "vault-backup"}}],
        });
        json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": {
            "schedule": "0 3 1 1 *", "jobTemplate": {"spec": {"backoffLimit": 1, "template": {"spec": pod}}}}})
    };
    let mut copy = job(
        "vault-volume",
        &["sh", "-c", "tar -cf /tmp/volume.tar -C /source ."],
    );
    let pod = &mut copy["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    let claim = json!({"claimName": "data-openbao-0"});
    let volumes = pod["volumes"].as_array_mut().unwrap();
    volumes.push(json!({"name": "source", "persistentVolumeClaim": claim}));
    let mounts = pod["containers"][0]["volumeMounts"].as_array_mut().unwrap();
    mounts.push(json!({"name": "source", "mountPath": "/source", "readOnly": true}));
    let save = "set -e\nfile=/backup/vault-$(date +%s).snap\nbao operator raft snapshot save \"$file\"\nsha256sum \"$file\" > \"$file.sha256\"";
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "vault-backup"}, "data": {"save.sh": save}},
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "vault-backup"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "100Mi"}}}},
        job("vault-backup", &["sh", "/scripts/save.sh"]),
        job("vault-backup-check", &["bao", "status"]),
        copy,
    ]});
    cluster().apply(&release.namespace, &objects.to_string());
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    let check = |id: &str| {
        let found = output
            .events
            .iter()
            .find(|it| it["event"] == "check" && it["id"] == id);
        found.unwrap_or_else(|| panic!("no check {id}:\n{}", output.text))
    };
    let before = check("cluster-backup-jobs")["message"].as_str().unwrap();
    for words in [
        "CronJob vault-backup makes no backup: it saves Raft snapshots",
        "CronJob vault-backup-check makes no backup: it only asks",
    ] {
        assert!(before.contains(words), "{before}");
    }
    assert_eq!(
        output.finished("back-up-volume"),
        "complete, by CronJob vault-volume"
    );
    assert_eq!(output.finished("run-backup-jobs"), "complete: vault-backup");
    let verified = output.finished("verify-backups");
    println!("    {verified}");
    assert!(
        verified.starts_with("verified: /backup/vault-"),
        "{verified}"
    );
    assert!(verified.contains(".snap of vault-backup, "), "{verified}");
    // The volumes are directories on this machine, which may be nearly full.
    let audit = check("raft-audit");
    println!("    {}", audit["message"]);
    assert!(!output.text.contains("has not logged"), "{}", output.text);
    for id in ["raft-voters", "raft-automation", "raft-disruption-budget"] {
        println!("    {}", check(id)["message"]);
        assert_eq!(check(id)["status"], "pass", "{}", check(id));
    }
    assert_eq!(release.kubectl(&["get", "jobs", "-o", "name"]).trim(), "");
    verify_migration(&release, &output)
}

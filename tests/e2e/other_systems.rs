//! Argo CD and Velero by their real kinds. The tests write what their controllers would.

use baoctl_platform::prelude::*;
use baoctl_platform::{BackupSystem, JobState, SuspendedBy};
use serde_json::{Value, json};

use crate::api::runtime;
use crate::behaviour::armed;
use crate::cluster::{cluster, expect_success};
use crate::figures::Figures;
use crate::platform::open_platform;
use crate::release::{PLAIN, Release};

fn get(release: &Release, object: &str) -> Value {
    serde_json::from_str(&release.kubectl(&["get", object, "-o", "json"])).unwrap()
}

fn patch(release: &Release, object: &str, patch: &Value) {
    release.kubectl(&["patch", object, "--type=merge", "-p", &patch.to_string()]);
}

/// An `ApplicationSet` replaces the annotations. Another process resumes the sync, and so does the
/// printed command.
pub fn full_application_resumes_without_its_annotations() -> Figures {
    let release = Release::install("application-set", PLAIN);
    let (namespace, object) = (&release.namespace, "application/openbao");
    cluster().fault(&["define", "argo-cd"]);
    let application = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "openbao"},
        "spec": {"project": "default", "destination": {}, "syncPolicy": {"automated": {"selfHeal": true}}},
        "status": {"resources": [{"group": "apps", "kind": "StatefulSet", "name": "openbao", "namespace": namespace}]}});
    cluster().apply(namespace, &application.to_string());
    release.kubectl(&[
        "label",
        "statefulset/openbao",
        "argocd.argoproj.io/instance=openbao",
    ]);
    let find = || {
        runtime()
            .block_on(open_platform(&release).find_automation())
            .unwrap()
            .remove(0)
    };
    let toggle = || {
        runtime()
            .block_on(open_platform(&release).toggle(&find(), &armed()))
            .unwrap();
    };
    let by_hand = || {
        let command = find()
            .command
            .replace(&format!("--context {} ", release.context()), "");
        expect_success(&cluster().shell(&command).output().unwrap(), &command);
    };
    for resume in [&toggle as &dyn Fn(), &by_hand] {
        toggle();
        patch(
            &release,
            object,
            &json!({"metadata": {"annotations": null}}),
        );
        assert_eq!(find().suspended, Some(SuspendedBy::Run));
        resume();
        assert_eq!(get(&release, object)["spec"], application["spec"]);
        assert!(!release.kubectl(&["get", "configmaps"]).contains("baoctl-"));
    }
    Figures::default()
}

/// The copy of an `emptyDir` is no backup, and an upload of the data mover is one.
pub fn full_velero_backup_needs_the_volume_of_the_source() -> Figures {
    let release = Release::install("velero-volumes", PLAIN);
    let namespace = &release.namespace;
    for kinds in ["velero", "velero-data-mover"] {
        cluster().fault(&["define", kinds]);
    }
    let schedule = json!({"apiVersion": "velero.io/v1", "kind": "Schedule", "metadata": {"name": "nightly"},
        "spec": {"schedule": "@daily", "template": {"snapshotMoveData": true}}});
    cluster().apply(namespace, &schedule.to_string());
    let (platform, run) = (open_platform(&release), uuid::Uuid::new_v4());
    let velero = BackupSystem::Velero(namespace.clone());
    runtime()
        .block_on(platform.start_backup(&velero, run, &armed()))
        .unwrap();
    let name = format!("baoctl-{run}-1");
    let backup = format!("backups.velero.io/{name}");
    assert_eq!(get(&release, &backup)["spec"]["snapshotMoveData"], true);
    patch(
        &release,
        &backup,
        &json!({"status": {"phase": "Completed"}}),
    );
    let state_with = |mut copy: Value| {
        copy["metadata"]["name"] = "copy".into();
        copy["metadata"]["labels"]["velero.io/backup-name"] = json!(name);
        copy["spec"]["backupStorageLocation"] = "default".into();
        copy["status"]["phase"] = "Completed".into();
        cluster().apply(namespace, &copy.to_string());
        runtime()
            .block_on(platform.backup_state(&velero, run))
            .unwrap()
            .unwrap()
    };
    let home = state_with(
        json!({"apiVersion": "velero.io/v1", "kind": "PodVolumeBackup",
        "spec": {"node": "", "repoIdentifier": "", "pod": {"name": "openbao-0"}, "volume": "home"}}),
    );
    assert!(
        matches!(&home, JobState::Failed(why) if why.contains("PVC data-openbao-0")),
        "{home:?}"
    );
    let uid = &get(&release, "pvc/data-openbao-0")["metadata"]["uid"];
    let moved = state_with(
        json!({"apiVersion": "velero.io/v2alpha1", "kind": "DataUpload",
        "metadata": {"labels": {"velero.io/pvc-uid": uid}},
        "spec": {"operationTimeout": "10m", "snapshotType": "CSI", "sourceNamespace": namespace, "sourcePVC": "data-openbao-0"}}),
    );
    assert_eq!(moved, JobState::Complete);
    Figures::default()
}

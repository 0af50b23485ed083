//! Asks Velero for a backup as its Schedules do, and finds the source's volume in the result.

use itertools::Itertools;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::{Value, json};

use crate::KubernetesPlatform;
use crate::api::client::unless_forbidden;
use baoctl_platform::chart::fields::list;
use baoctl_platform::{JobState, Result};

pub(super) const GROUP: &str = "velero.io";
/// The fields of a Schedule's template that say how volumes are copied.
const METHOD: [&str; 6] = [
    "datamover",
    "defaultVolumesToFsBackup",
    "defaultVolumesToRestic",
    "resourcePolicy",
    "snapshotMoveData",
    "volumeSnapshotLocations",
];
/// The usual reasons for a backup without a volume.
const WHY_SKIPPED: &str = "without snapshots Velero copies a volume only if its Schedule has \
    `defaultVolumesToFsBackup` or the pod's annotation `backup.velero.io/backup-volumes` names it, and never a hostPath";

/// Returns the specification of a backup of `namespace`.
fn build_spec(namespace: &str, locations: &[DynamicObject], schedules: &[DynamicObject]) -> Value {
    let names = |patterns: &Value| {
        let mut patterns = list(patterns).filter_map(Value::as_str);
        patterns.any(|it| match it.split_once('*') {
            Some((start, end)) => namespace.starts_with(start) && namespace.ends_with(end),
            None => it == namespace,
        })
    };
    let is_set = |field: &Value| *field == true || field.is_object();
    let specs = schedules.iter().map(|it| &it.data["spec"]);
    let template = specs
        .filter(|it| it["paused"] != true)
        .map(|it| &it["template"])
        .filter(|it| it["includedNamespaces"][0].is_null() || names(&it["includedNamespaces"]))
        .filter(|it| !names(&it["excludedNamespaces"]))
        .max_by_key(|it| METHOD.iter().any(|field| is_set(&it[field])))
        .unwrap_or(&Value::Null);
    let location = locations.iter().max_by_key(|it| {
        let is_scheduled = template["storageLocation"] == it.name_any();
        let is_default = it.data["spec"]["default"] == true;
        (is_scheduled, is_default, it.name_any() == "default")
    });
    let mut spec = json!({
        "includedNamespaces": [namespace],
        "storageLocation": location.map(ResourceExt::name_any),
    });
    // The unseal keys must not be beside the data that they open.
    if template["resourcePolicy"].is_object() {
        // A policy may add kinds, and Velero refuses such a one beside `includedResources`.
        spec["includedNamespaceScopedResources"] = json!(["pods", "persistentvolumeclaims"]);
        spec["excludedNamespaceScopedResources"] = json!(["secrets", "configmaps"]);
    } else {
        // Velero before 1.11 has only this filter.
        spec["includedResources"] = json!(["pods", "persistentvolumeclaims", "persistentvolumes"]);
    }
    for field in METHOD.into_iter().filter(|it| !template[it].is_null()) {
        spec[field] = template[field].clone();
    }
    spec
}

fn count_snapshots(status: &Value, state: &str) -> u64 {
    let count = |kind: &str| status[format!("{kind}{state}")].as_u64().unwrap_or(0);
    count("volumeSnapshots") + count("csiVolumeSnapshots")
}

/// Judges a backup by its status alone.
fn judge_status(status: &Value) -> JobState {
    let lacks_one = count_snapshots(status, "Completed") < count_snapshots(status, "Attempted");
    match status["phase"].as_str().unwrap_or("New") {
        "Completed" if lacks_one => JobState::Failed("a snapshot of a volume failed".to_owned()),
        "Completed" => JobState::Complete,
        // It has no log, and its count of errors is 0.
        phase @ "FailedValidation" => {
            let mut errors = list(&status["validationErrors"]).filter_map(Value::as_str);
            JobState::Failed(format!("{phase}: {}", errors.join("; ").replace('\n', " ")))
        }
        phase @ ("Failed" | "PartiallyFailed" | "Deleting") => {
            let errors = status["errors"].as_u64().unwrap_or_default();
            JobState::Failed(format!("{phase}, with {errors} errors"))
        }
        phase => JobState::Running(phase.to_owned()),
    }
}

/// True if a completed backup has the PVC `source`.
///
/// `copies` are `PodVolumeBackups` and `DataUploads`, which name their PVC. Snapshots are only
/// counted, so they must be more than those of PVCs that Velero may treat differently.
fn has_volume(
    backup: &DynamicObject,
    source: &str,
    pvcs: &[PersistentVolumeClaim],
    copies: &[DynamicObject],
    has_snapshot_class: bool,
) -> bool {
    let is_copied = |pvc: &PersistentVolumeClaim| {
        copies.iter().any(|it| {
            it.labels().get("velero.io/backup-name") == backup.metadata.name.as_ref()
                && it.labels().get("velero.io/pvc-uid") == pvc.metadata.uid.as_ref()
                && it.data["status"]["phase"] == "Completed"
        })
    };
    let may_have_snapshot = |pvc: &PersistentVolumeClaim| {
        let excluded = pvc.labels().get("velero.io/exclude-from-backup");
        excluded.is_none_or(|it| it != "true") && !is_copied(pvc)
    };
    let Some(source) = pvcs.iter().find(|it| it.name_any() == source) else {
        return false;
    };
    let class = |pvc: &PersistentVolumeClaim| pvc.spec.as_ref()?.storage_class_name.clone();
    let status = &backup.data["status"];
    let is_by_driver =
        has_snapshot_class && status["csiVolumeSnapshotsCompleted"].as_u64() > Some(0);
    let has_policy = backup.data["spec"]["resourcePolicy"].is_object();
    let may_differ = |it| has_policy || !is_by_driver && class(it) != class(source);
    let others = pvcs.iter().filter(|it| *it != source);
    let others = others.filter(|it| may_have_snapshot(it) && may_differ(*it));
    is_copied(source)
        || may_have_snapshot(source) && count_snapshots(status, "Completed") > others.count() as u64
}

impl KubernetesPlatform {
    /// Returns the locations that Velero can write to.
    pub(super) async fn velero_locations(&self) -> Result<Vec<DynamicObject>> {
        let kind = "BackupStorageLocation";
        let mut all = self.cluster.list_optional(GROUP, kind).await?;
        all.retain(|it| {
            it.data["status"]["phase"] == "Available" && it.data["spec"]["accessMode"] != "ReadOnly"
        });
        Ok(all)
    }

    /// Returns the specification of a backup by the Velero in the namespace `velero`.
    pub(super) async fn velero_spec(&self, velero: &str) -> Result<Value> {
        let mut locations = self.velero_locations().await?;
        let mut schedules = self.cluster.list_optional(GROUP, "Schedule").await?;
        for all in [&mut locations, &mut schedules] {
            all.retain(|it| it.metadata.namespace.as_deref() == Some(velero));
        }
        Ok(build_spec(&self.options.namespace, &locations, &schedules))
    }

    /// Judges a backup. Velero also completes one in which it has skipped the source's volume.
    pub(super) async fn velero_state(&self, backup: &DynamicObject) -> Result<JobState> {
        let state = judge_status(&backup.data["status"]);
        if state != JobState::Complete {
            return Ok(state);
        }
        let (mut copies, mut why) = (Vec::new(), WHY_SKIPPED.to_owned());
        for kind in ["PodVolumeBackup", "DataUpload"] {
            match unless_forbidden(self.cluster.list_everywhere(GROUP, kind).await)? {
                Some(listed) => copies.extend(listed.into_iter().flatten()),
                None => why = format!("no permission to list {kind}s: see `baoctl docs rbac`"),
            }
        }
        let (source, pvcs) = (self.source_pvc(), self.cluster.list().await?);
        let has_class = self.snapshot_class().await?.is_some();
        if has_volume(backup, &source, &pvcs, &copies, has_class) {
            return Ok(state);
        }
        Ok(JobState::Failed(format!(
            "it has no volume that is known to be PVC {source} ({why}); see `velero -n {} backup describe {} --details`",
            backup.namespace().unwrap_or_default(),
            backup.name_any()
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object<K: serde::de::DeserializeOwned>(name: &str, mut value: Value) -> K {
        value["metadata"]["name"] = name.into();
        value["metadata"]["uid"] = name.into();
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn backup_with_errors_is_none() {
        let partly = json!({"phase": "Completed", "volumeSnapshotsAttempted": 2, "volumeSnapshotsCompleted": 1});
        assert!(matches!(judge_status(&partly), JobState::Failed(_)));
        let failed = judge_status(&json!({"phase": "PartiallyFailed", "errors": 2}));
        assert_eq!(
            failed,
            JobState::Failed("PartiallyFailed, with 2 errors".to_owned())
        );
        assert!(matches!(judge_status(&json!({})), JobState::Running(_)));
    }

    #[test]
    fn only_the_volume_of_the_source_makes_a_backup_complete() {
        let pvcs = [("data", "local"), ("audit", "cloud")];
        let pvcs =
            pvcs.map(|(name, class)| object(name, json!({"spec": {"storageClassName": class}})));
        let has = |snapshots: u64, of: &str, pvc: &str, has_class| {
            let backup = object(
                "own",
                json!({"status": {"csiVolumeSnapshotsCompleted": snapshots}}),
            );
            let labels = json!({"velero.io/backup-name": of, "velero.io/pvc-uid": pvc});
            let copy = json!({"metadata": {"labels": labels}, "status": {"phase": "Completed"}});
            has_volume(&backup, "data", &pvcs, &[object("copy", copy)], has_class)
        };
        assert!(has(0, "own", "data", false));
        assert!(!has(0, "nightly", "data", false));
        assert!(!has(0, "own", "audit", true));
        assert!(
            !has(1, "own", "", false),
            "the snapshot may be of the other"
        );
        assert!(
            has(1, "own", "audit", false) && has(2, "own", "", false) && has(1, "own", "", true)
        );
    }

    #[test]
    fn backup_has_method_and_location_of_the_schedule_for_its_namespace() {
        let locations = [("near", true), ("far", false)];
        let locations = locations.map(|(name, it)| object(name, json!({"spec": {"default": it}})));
        let template = json!({"includedNamespaces": ["vault*"], "storageLocation": "far",
            "defaultVolumesToFsBackup": true, "includedResources": ["*"]});
        let schedules = [object("nightly", json!({"spec": {"template": template}}))];
        let spec = build_spec("vault", &locations, &schedules);
        assert_eq!(spec["defaultVolumesToFsBackup"], true);
        assert_eq!(spec["storageLocation"], "far");
        assert_eq!(spec["includedResources"][0], "pods");
        let other = build_spec("shop", &locations, &schedules);
        assert!(other["defaultVolumesToFsBackup"].is_null());
        assert_eq!(other["storageLocation"], "near");
    }
}

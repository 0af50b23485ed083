//! Checks of automation that acts on the release or on its unseal Secret.

use std::collections::BTreeSet;

use itertools::Itertools;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use super::template::has_hook;
use super::{fail, pass, warn};
use crate::KubernetesPlatform;
use crate::automation::backup_jobs::{BackupJob, BackupMethod};
use baoctl_core::model::{Finding, StorageKind};
use baoctl_platform::{AutomationControl, Result, SecretName};

/// Field managers of tools that write Secrets, and a label and an annotation of one.
const SECRET_MANAGERS: [&str; 2] = ["external-secrets", "sealed-secrets"];
const EXTERNAL_SECRETS: [&str; 2] = [
    "reconcile.external-secrets.io/managed",
    "reconcile.external-secrets.io/created-by",
];

/// Checks that the unseal Secret can be emptied and stays empty.
pub(crate) async fn check_unseal_secret(platform: &KubernetesPlatform) -> Result<Finding> {
    let name = &platform.secrets.name(SecretName::Unseal);
    let Some(found) = platform.cluster.find::<Secret>(name).await? else {
        let set = platform.stateful_set().await?;
        return Ok(if has_hook(&set) {
            fail(
                format!("a hook runs in each new pod, but there is no Secret {name} for it"),
                "name the Secret that it reads with --unseal-secret NAME or NAME:FIELD. baoctl \
                 has to stash its key, or the hook unseals followers with the wrong one",
            )
        } else {
            pass(format!("the release has no Secret {name}"))
        });
    };
    let (field, fields) = (&platform.secrets.field, found.data.iter().flatten());
    let fields: Vec<&str> = fields.map(|(name, _)| name.as_str()).collect();
    if !fields.contains(&field.as_str()) {
        return Ok(fail(
            format!("Secret {name} has no field {field}; its fields are {fields:?}"),
            format!(
                "name the field with the unseal keys: --unseal-secret {name}:FIELD. If it has none, \
                 name a Secret that does not exist: --unseal-secret none"
            ),
        ));
    }
    if found.immutable == Some(true) {
        return Ok(fail(
            format!("Secret {name} is immutable, so its key cannot be stashed"),
            "replace it by a mutable one",
        ));
    }
    let owners = found.owner_references().iter();
    let owners = owners.map(|owner| format!("{} {}", owner.kind, owner.name));
    let managers = found.managed_fields().iter();
    let managers = managers.filter_map(|it| it.manager.clone());
    let managers = managers.filter(|it| SECRET_MANAGERS.iter().any(|name| it.contains(name)));
    let mut all: BTreeSet<String> = owners.chain(managers).collect();
    let mut marks = found.labels().keys().chain(found.annotations().keys());
    if marks.any(|it| EXTERNAL_SECRETS.contains(&it.as_str())) {
        all.insert("External Secrets".to_owned());
    }
    Ok(if all.is_empty() {
        pass(format!("no other tool manages Secret {name}"))
    } else {
        fail(
            format!("Secret {name} is managed by {}", all.iter().join(", ")),
            "suspend that tool: it would write the key back while it is stashed",
        )
    })
}

/// Lists the automation that the run will suspend.
pub(crate) async fn check_automation(platform: &KubernetesPlatform) -> Result<Finding> {
    let found = platform.find_automation().await?;
    let mut active = found.iter().filter(|it| it.suspended.is_none());
    if let Some((automation, why)) = active.find_map(|it| Some((it, it.obstacle.as_ref()?))) {
        return Ok(fail(
            format!("{automation} would restore file storage during the run"),
            why,
        ));
    }
    let acting = found.iter().filter(|it| it.acts()).join(", ");
    Ok(if acting.is_empty() {
        pass("no active CronJob, Job, Flux reconciler or Argo CD application of the release")
    } else {
        warn(
            format!("active automation: {acting}"),
            "the run suspends it, and resumes Jobs at its end. Flux and Argo CD wait for `baoctl land`",
        )
    })
}

/// Says what each CronJob that looks like a backup does on the current storage.
///
/// It never fails: `back-up-volume` decides whether a run has backups enough.
pub(crate) async fn check_backup_jobs(platform: &KubernetesPlatform) -> Result<Finding> {
    let jobs = platform.backup_jobs().await?;
    let storage = platform.server_config().await?.kind()?;
    Ok(judge_backup_jobs(&jobs, storage == StorageKind::Raft))
}

fn judge_backup_jobs(jobs: &[BackupJob], on_raft: bool) -> Finding {
    let (mut found, mut hints) = (Vec::new(), Vec::new());
    for job in jobs {
        let name = &job.name;
        let (effect, hint) = match job.method {
            BackupMethod::Snapshot if on_raft => ("saves Raft snapshots", None),
            BackupMethod::Snapshot => (
                "makes no backup: it saves Raft snapshots, and only Raft storage has them",
                Some(format!(
                    "unless {name} is suspended, the run starts it once after the migration and verifies its snapshot"
                )),
            ),
            BackupMethod::Volume => (
                "copies the data volume",
                Some(format!(
                    "unless {name} is suspended, the run starts it once before the outage. After the migration, let it run `bao operator raft snapshot save FILE` on the leader: copied files of a running Raft server cannot be restored"
                )),
            ),
            BackupMethod::Status => (
                "makes no backup: it only asks for the status of the server",
                Some(format!(
                    "after the migration, let {name} run `bao operator raft snapshot save FILE` on the leader"
                )),
            ),
            BackupMethod::Unknown => (
                "may make a backup: baoctl cannot tell what it copies",
                Some(format!("check what {name} copies")),
            ),
        };
        let suspended = if job.is_suspended { " (suspended)" } else { "" };
        found.push(format!("CronJob {name}{suspended} {effect}"));
        hints.extend(hint);
    }
    if found.is_empty() {
        pass("no CronJob of the namespace looks like a backup of the server")
    } else if hints.is_empty() {
        pass(found.join("; "))
    } else {
        warn(found.join("; "), hints.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::PodTemplateSpec;

    use super::*;
    use baoctl_core::model::CheckStatus;

    #[test]
    fn backup_jobs_are_judged_on_the_current_storage() {
        let judge = |method, on_raft| {
            let job = BackupJob {
                name: "nightly".to_owned(),
                method,
                is_suspended: false,
                has_run: true,
                template: PodTemplateSpec::default(),
                target: None,
            };
            judge_backup_jobs(&[job], on_raft)
        };
        let on_file = judge(BackupMethod::Snapshot, false);
        assert_eq!(on_file.status, CheckStatus::Warn);
        assert!(
            on_file
                .message
                .starts_with("CronJob nightly makes no backup: it saves Raft")
        );
        assert_eq!(
            judge(BackupMethod::Snapshot, true).status,
            CheckStatus::Pass
        );
        let status = judge(BackupMethod::Status, false).message;
        assert!(status.contains("only asks for the status"), "{status}");
        let volume = judge(BackupMethod::Volume, false).message;
        assert_eq!(volume, "CronJob nightly copies the data volume");
        assert_eq!(judge_backup_jobs(&[], false).status, CheckStatus::Pass);
    }
}

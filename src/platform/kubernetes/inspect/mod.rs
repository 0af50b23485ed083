//! Checks that only this platform can make: of the StatefulSet, and of objects beside it.

mod addresses;
pub mod audit;
pub mod automation;
pub mod clients;
pub mod cluster;
pub mod guard_rails;
mod health;
pub mod permissions;
pub mod template;

use k8s_openapi::api::apps::v1::StatefulSet;

use self::audit::check_audit_space;
use self::automation::{check_automation, check_backup_jobs, check_unseal_secret};
use self::clients::check_clients;
use self::cluster::{
    check_admission, check_budgets, check_credentials, check_image, check_network, check_nodes,
    check_reclaim_policy, check_services,
};
use self::permissions::check_permissions;
use self::template::{
    check_hook, check_initialiser, check_liveness, check_memory, check_readiness, check_retention,
    check_tmp, check_update_strategy,
};
use crate::model::Finding;
use crate::platform::kubernetes::KubernetesPlatform;
use crate::platform::kubernetes::secrets::mounts::containers_with_fixed_key;
use crate::platform::{Error, Result, ServerChange, Servers};

/// Makes every check. One that fails is a finding too, and does not prevent the others.
///
/// `takes_key` is true for a run that takes the unseal key from whatever unseals the servers.
pub(crate) async fn inspect_release(
    platform: &KubernetesPlatform,
    takes_key: bool,
) -> Result<Vec<Finding>> {
    let set = platform.stateful_set().await?;
    let unsealers =
        containers_with_fixed_key(&set, &platform.secrets.unseal, &platform.secrets.field);
    let of_template = [
        (
            "cluster-update-strategy",
            check_update_strategy(&set, true, &platform.cluster.kubectl()),
        ),
        ("cluster-pvc-retention", check_retention(&set)),
        (
            "cluster-readiness-probe",
            check_readiness(&set, platform.members().len()),
        ),
        (
            "cluster-liveness-probe",
            check_liveness(&set, platform.generates_values()),
        ),
        ("cluster-memory", check_memory(&set)),
        ("cluster-tmp-directory", check_tmp(&set)),
    ];
    let (clients, unsealer) = check_clients(platform).await;
    let mut of_key = Vec::new();
    if takes_key {
        let secret = check_unseal_secret(platform).await;
        of_key = vec![
            ("cluster-unseal-hook", check_hook(&set, &unsealers)),
            (
                "cluster-unseal-secret",
                secret.unwrap_or_else(|it| failed_check(&it)),
            ),
            ("cluster-unsealer", unsealer),
        ];
    }
    let optional = [
        (
            "cluster-initialiser",
            check_initialiser(&set, platform.members().len()),
        ),
        (
            "cluster-data-volume",
            check_data_volume(platform, platform.members().len()),
        ),
        ("cluster-credentials", check_credentials(&platform.cluster)),
        (
            "cluster-reclaim-policy",
            check_reclaim_policy(platform).await,
        ),
    ];
    let of_cluster = [
        ("cluster-permissions", check_permissions(platform).await),
        ("cluster-image", check_image(platform, &set).await),
        ("cluster-automation", check_automation(platform).await),
        ("cluster-network", check_network(platform).await),
        ("cluster-backup-jobs", check_backup_jobs(platform).await),
        ("cluster-audit-space", check_audit_space(platform).await),
        ("cluster-services", check_services(platform).await),
        (
            "cluster-disruption-budget",
            check_budgets(platform, &set).await,
        ),
        ("cluster-nodes", check_nodes(platform, &set).await),
        ("cluster-admission", check_admission(platform, &set).await),
    ];
    let optional = optional
        .into_iter()
        .filter_map(|(id, found)| Some((id, found?)));
    let of_cluster =
        of_cluster.map(|(id, found)| (id, found.unwrap_or_else(|it| failed_check(&it))));
    let all = of_template.into_iter().chain(of_key).chain(optional);
    let all = all.chain(of_cluster).chain([("cluster-clients", clients)]);
    Ok(all.map(|(id, finding)| with_id(id, finding)).collect())
}

/// Checks a release on Raft whose members restart one by one, or whose keys change.
pub(crate) async fn inspect_rolling(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
    change: &ServerChange,
    writes_key: bool,
    has_hook: bool,
) -> Vec<Finding> {
    let mut found = vec![
        ("cluster-permissions", check_permissions(platform).await),
        ("cluster-automation", check_automation(platform).await),
    ];
    if *change != ServerChange::default() {
        let strategy = check_update_strategy(set, false, &platform.cluster.kubectl());
        found.push(("cluster-update-strategy", Ok(strategy)));
    }
    if writes_key {
        found.push(("cluster-unseal-secret", check_unseal_secret(platform).await));
    }
    if writes_key && has_hook && change.seal.is_none() {
        let why = "a hook unseals the members: the unseal Secret will have the new shares, one on each line";
        let hint =
            "make sure that the hook gives each line, or replace it first: `baoctl migrate-seal`";
        found.push(("cluster-unseal-hook", Ok(warn(why, hint))));
    }
    let finding = |(id, found): (&str, Result<Finding>)| {
        with_id(id, found.unwrap_or_else(|it| failed_check(&it)))
    };
    found.into_iter().map(finding).collect()
}

/// Checks a release that is stopped once its data has moved to another one: the data must outlive that.
pub(crate) async fn inspect_source(platform: &KubernetesPlatform) -> Result<Vec<Finding>> {
    let set = platform.stateful_set().await?;
    let volume = check_reclaim_policy(platform).await;
    let volume = volume.map(|found| with_id("cluster-reclaim-policy", found));
    let pods = set.status.as_ref().map_or(0, |it| it.replicas);
    let shared = check_data_volume(platform, usize::try_from(pods).unwrap_or_default());
    let volume = volume
        .into_iter()
        .chain(shared.map(|it| with_id("cluster-data-volume", it)));
    let of_template = [
        ("cluster-pvc-retention", check_retention(&set)),
        ("cluster-liveness-probe", check_liveness(&set, false)),
    ];
    let of_template = of_template.map(|(id, finding)| with_id(id, finding));
    let refused = platform.try_stopping(0).await.err();
    let refused = refused.map(|it| {
        with_id(
            "cluster-admission",
            fail(it.to_string(), "fix that and run the checks again"),
        )
    });
    Ok(of_template
        .into_iter()
        .chain(volume)
        .chain(refused)
        .collect())
}

/// Refuses several pods on a PVC that the template names.
fn check_data_volume(platform: &KubernetesPlatform, pods: usize) -> Option<Finding> {
    let pvc = platform.volumes.existing_pvc()?;
    let hint = if platform.options.is_source {
        "scale it to one pod, and let its rollout end".to_owned()
    } else {
        let release = &platform.options.release;
        format!(
            "keep one member with --voters 1. For more, install the chart beside it with server.dataStorage, and move the data \
             there: `baoctl migrate-vault --vault {release} --release NEW`"
        )
    };
    Some(if pods > 1 {
        fail(
            format!("the data is on the PVC {pvc}, which {pods} servers would share"),
            hint,
        )
    } else {
        pass(format!(
            "the data is on the PVC {pvc}, which one server has"
        ))
    })
}

/// Turns a check that could not be made into a warning.
fn failed_check(error: &Error) -> Finding {
    let hint = if error.status() == Some(403) {
        "grant the permission (see `baoctl docs rbac`), or check it by hand"
    } else {
        "repeat the checks, or check it by hand"
    };
    warn(format!("cannot check this: {error}"), hint)
}

/// Gives a finding its identifier, which begins with its group.
fn with_id(id: &str, finding: Finding) -> Finding {
    let (group, _) = id.split_once('-').unwrap_or((id, ""));
    Finding {
        id: id.to_owned(),
        group: group.to_owned(),
        ..finding
    }
}

/// The identifier of these findings until [`with_id`] replaces it.
const GROUP: &str = "cluster";

pub(crate) fn pass(message: impl Into<String>) -> Finding {
    Finding::pass(GROUP, message)
}

pub(crate) fn warn(message: impl Into<String>, hint: impl Into<String>) -> Finding {
    Finding::warn(GROUP, message, hint)
}

pub(crate) fn fail(message: impl Into<String>, hint: impl Into<String>) -> Finding {
    Finding::fail(GROUP, message, hint)
}

//! Checks that only this platform can make: of the StatefulSet, and of objects beside it.

mod addresses;
pub mod audit;
pub mod automation;
pub mod clients;
pub mod cluster;
pub mod guard_rails;
mod health;
mod owner;
pub mod permissions;
pub mod template;
mod volumes;

use k8s_openapi::api::apps::v1::StatefulSet;

use self::audit::check_audit_space;
use self::automation::{check_automation, check_backup_jobs, check_unseal_secret};
use self::clients::check_clients;
use self::cluster::{
    check_admission, check_budgets, check_credentials, check_followers, check_image, check_network,
    check_nodes, check_reclaim_policy, check_services,
};
use self::permissions::check_permissions;
pub(super) use self::template::has_unseal_script;
use self::template::{
    check_hook, check_initialiser, check_liveness, check_memory, check_readiness, check_retention,
    check_tmp, check_update_strategy,
};
use crate::KubernetesPlatform;
use crate::secrets::mounts::containers_with_fixed_key;
use baoctl_core::event::Findings;
use baoctl_core::model::Finding;
use baoctl_platform::{FoundClients, Result, ServerChange, Servers};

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
    let (mut found, members) = (Findings::default(), platform.members().len());
    let strategy = check_update_strategy(&set, true, &platform.cluster.kubectl());
    found.add_as("cluster-update-strategy", strategy);
    found.add_as("cluster-pvc-retention", check_retention(&set));
    found.add_as("cluster-readiness-probe", check_readiness(&set, members));
    let liveness = check_liveness(&set, platform.generates_values());
    found.add_as("cluster-liveness-probe", liveness);
    found.add_as("cluster-memory", check_memory(&set));
    found.add_as("cluster-tmp-directory", check_tmp(&set));
    let (clients, unsealer) = check_clients(platform).await;
    if takes_key {
        found.add_as("cluster-unseal-hook", check_hook(&set, &unsealers));
        found.add_result("cluster-unseal-secret", check_unseal_secret(platform).await);
        found.add_as("cluster-unsealer", unsealer);
    }
    found.add_as("cluster-initialiser", check_initialiser(&set, members));
    found.add_as("cluster-data-volume", check_data_volume(platform, members));
    found.add_all(
        "cluster-other-volumes",
        platform.check_other_volumes().await,
    );
    found.add_as("cluster-credentials", check_credentials(&platform.cluster));
    let reclaim = check_reclaim_policy(platform).await;
    found.add_as("cluster-reclaim-policy", reclaim);
    found.add_result("cluster-permissions", check_permissions(platform).await);
    found.add_result("cluster-image", check_image(platform, &set).await);
    found.add_result("cluster-automation", check_automation(platform).await);
    found.add_all(
        "cluster-owner",
        platform.check_owner().await.map(Vec::from_iter),
    );
    found.add_result("cluster-network", check_network(platform).await);
    found.add_result("cluster-backup-jobs", check_backup_jobs(platform).await);
    found.add_result("cluster-audit-space", check_audit_space(platform).await);
    found.add_result("cluster-services", check_services(platform).await);
    let budgets = check_budgets(platform, &set).await;
    found.add_result("cluster-disruption-budget", budgets);
    found.add_result("cluster-nodes", check_nodes(platform, &set).await);
    found.add_all("cluster-followers", check_followers(platform, &set).await);
    found.add_result("cluster-admission", check_admission(platform, &set).await);
    for finding in clients {
        found.add_as(FoundClients::CHECK, finding);
    }
    Ok(found.list)
}

/// Checks a release on Raft whose members restart one by one, or whose keys change.
pub(crate) async fn inspect_rolling(
    platform: &KubernetesPlatform,
    set: &StatefulSet,
    change: &ServerChange,
    writes_key: bool,
    has_hook: bool,
) -> Vec<Finding> {
    let mut found = Findings::default();
    found.add_result("cluster-permissions", check_permissions(platform).await);
    found.add_result("cluster-automation", check_automation(platform).await);
    if *change != ServerChange::default() {
        let strategy = check_update_strategy(set, false, &platform.cluster.kubectl());
        found.add_as("cluster-update-strategy", strategy);
    }
    if writes_key {
        found.add_result("cluster-unseal-secret", check_unseal_secret(platform).await);
    }
    if writes_key && has_hook && change.seal.is_none() {
        let why = "a hook unseals the members: the unseal Secret will have the new shares, one on each line";
        let hint =
            "make sure that the hook gives each line, or replace it first: `baoctl migrate-seal`";
        found.add_as("cluster-unseal-hook", warn(why, hint));
    }
    found.list
}

/// Checks a release that is stopped once its data has moved to another one: the data must outlive that.
pub(crate) async fn inspect_source(platform: &KubernetesPlatform) -> Result<Vec<Finding>> {
    let set = platform.stateful_set().await?;
    let mut found = Findings::default();
    found.add_as("cluster-pvc-retention", check_retention(&set));
    found.add_as("cluster-liveness-probe", check_liveness(&set, false));
    let reclaim = check_reclaim_policy(platform).await;
    found.add_as("cluster-reclaim-policy", reclaim);
    let pods = set.status.as_ref().map_or(0, |it| it.replicas);
    let shared = check_data_volume(platform, usize::try_from(pods).unwrap_or_default());
    found.add_as("cluster-data-volume", shared);
    if platform.is_external && platform.cluster.has_deployment() && pods > 1 {
        let why = format!("the Deployment has {pods} pods, and baoctl observes only one");
        found.add_as("cluster-data-volume", fail(why, "scale it to one pod"));
    }
    let refused = platform.try_stopping(0).await.err();
    let refused = refused.map(|it| fail(it.to_string(), "fix that and run the checks again"));
    found.add_as("cluster-admission", refused);
    Ok(found.list)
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
    let found = format!("the data is on the PVC {pvc}");
    Some(if pods > 1 {
        fail(format!("{found}, which {pods} servers would share"), hint)
    } else {
        pass(format!("{found}, which one server has"))
    })
}

/// The identifier of these findings until [`Findings::add_as`] replaces it.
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

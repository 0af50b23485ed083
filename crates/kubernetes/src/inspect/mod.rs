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
use baoctl_core::model::Finding;
use baoctl_platform::{Error, Result, ServerChange, Servers};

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
    found.add("cluster-update-strategy", strategy);
    found.add("cluster-pvc-retention", check_retention(&set));
    found.add("cluster-readiness-probe", check_readiness(&set, members));
    let liveness = check_liveness(&set, platform.generates_values());
    found.add("cluster-liveness-probe", liveness);
    found.add("cluster-memory", check_memory(&set));
    found.add("cluster-tmp-directory", check_tmp(&set));
    let (clients, unsealer) = check_clients(platform).await;
    if takes_key {
        found.add("cluster-unseal-hook", check_hook(&set, &unsealers));
        found.add_result("cluster-unseal-secret", check_unseal_secret(platform).await);
        found.add("cluster-unsealer", unsealer);
    }
    found.add("cluster-initialiser", check_initialiser(&set, members));
    found.add("cluster-data-volume", check_data_volume(platform, members));
    found.add("cluster-credentials", check_credentials(&platform.cluster));
    let reclaim = check_reclaim_policy(platform).await;
    found.add("cluster-reclaim-policy", reclaim);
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
    found.add("cluster-clients", clients);
    Ok(found.0)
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
        found.add("cluster-update-strategy", strategy);
    }
    if writes_key {
        found.add_result("cluster-unseal-secret", check_unseal_secret(platform).await);
    }
    if writes_key && has_hook && change.seal.is_none() {
        let why = "a hook unseals the members: the unseal Secret will have the new shares, one on each line";
        let hint =
            "make sure that the hook gives each line, or replace it first: `baoctl migrate-seal`";
        found.add("cluster-unseal-hook", warn(why, hint));
    }
    found.0
}

/// Checks a release that is stopped once its data has moved to another one: the data must outlive that.
pub(crate) async fn inspect_source(platform: &KubernetesPlatform) -> Result<Vec<Finding>> {
    let set = platform.stateful_set().await?;
    let mut found = Findings::default();
    found.add("cluster-pvc-retention", check_retention(&set));
    found.add("cluster-liveness-probe", check_liveness(&set, false));
    let reclaim = check_reclaim_policy(platform).await;
    found.add("cluster-reclaim-policy", reclaim);
    let pods = set.status.as_ref().map_or(0, |it| it.replicas);
    let shared = check_data_volume(platform, usize::try_from(pods).unwrap_or_default());
    found.add("cluster-data-volume", shared);
    if platform.is_external && platform.cluster.has_deployment() && pods > 1 {
        let why = format!("the Deployment has {pods} pods, and baoctl observes only one");
        found.add("cluster-data-volume", fail(why, "scale it to one pod"));
    }
    let refused = platform.try_stopping(0).await.err();
    let refused = refused.map(|it| fail(it.to_string(), "fix that and run the checks again"));
    found.add("cluster-admission", refused);
    Ok(found.0)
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

/// Turns a check that could not be made into a warning.
fn failed_check(error: &Error) -> Finding {
    let hint = if error.status() == Some(403) {
        "grant the permission (see `baoctl docs rbac`), or check it by hand"
    } else {
        "repeat the checks, or check it by hand"
    };
    warn(format!("cannot check this: {error}"), hint)
}

/// The findings of several checks, in the order in which they are shown.
#[derive(Default)]
struct Findings(Vec<Finding>);

impl Findings {
    /// Adds a finding, if there is one, under its identifier. That begins with its group.
    fn add(&mut self, id: &str, finding: impl Into<Option<Finding>>) {
        let (group, _) = id.split_once('-').unwrap_or((id, ""));
        let (id, group) = (id.to_owned(), group.to_owned());
        self.0
            .extend(finding.into().map(|it| Finding { id, group, ..it }));
    }

    /// Adds the finding of a check, or a warning if the check could not be made.
    fn add_result(&mut self, id: &str, found: Result<Finding>) {
        self.add_all(id, found.map(|it| vec![it]));
    }

    /// Adds each finding of a check, or a warning if the check could not be made.
    fn add_all(&mut self, id: &str, found: Result<Vec<Finding>>) {
        for finding in found.unwrap_or_else(|it| vec![failed_check(&it)]) {
            self.add(id, finding);
        }
    }
}

/// The identifier of these findings until [`Findings::add`] replaces it.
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

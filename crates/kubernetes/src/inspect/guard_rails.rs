//! What keeps the new cluster available and audited, checked after a migration.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::addresses::check_addresses;
use super::audit::check_audit_logs;
use super::cluster::find_budgets;
use super::{pass, warn};
use crate::KubernetesPlatform;
use crate::api::client::call;
use baoctl_core::event::Findings;
use baoctl_core::model::Finding;
use baoctl_platform::{Error, Result};

/// Makes every check. One that fails is a finding too.
pub(crate) async fn inspect(
    platform: &KubernetesPlatform,
    answering: &[String],
) -> Result<Vec<Finding>> {
    let set = platform.stateful_set().await?;
    let replicas = set.spec.as_ref().and_then(|it| it.replicas).unwrap_or(1);
    let budgets = find_budgets(platform, &set).await;
    let budget = budgets.map(|it| judge_budgets(&it, replicas));
    let audit = check_audit_logs(platform, answering).await;
    let mut found = Findings::default();
    found.add_result("raft-disruption-budget", budget);
    found.add_result("raft-policies", check_policies(platform).await);
    found.add_all("raft-audit", audit);
    found.add_all("raft-volumes", platform.check_other_volumes().await);
    found.add_all("raft-addresses", check_addresses(platform).await);
    Ok(found.list)
}

/// Checks that the policies of the cluster accept the release, for example its number of replicas.
async fn check_policies(platform: &KubernetesPlatform) -> Result<Finding> {
    let sets = platform.cluster.api::<StatefulSet>();
    let change = json!({"metadata": {"annotations": {"baoctl/tried": "yes"}}});
    let (params, change) = (PatchParams::default().dry_run(), Patch::Merge(change));
    let tried = sets.patch(&platform.layout.set, &params, &change);
    match call("trying to change the StatefulSet", tried).await {
        Err(Error::Cluster {
            why,
            status: Some(400..=499),
            ..
        }) => Ok(warn(
            format!("the cluster refuses every change of the StatefulSet: {why}"),
            "change the policy that the message names, or the release",
        )),
        tried => tried.map(|_| pass("the policies of the cluster accept the StatefulSet")),
    }
}

/// Checks that a drain of nodes stops some members, and never too many.
fn judge_budgets(budgets: &[PodDisruptionBudget], replicas: i32) -> Finding {
    if replicas == 1 {
        return judge_single_member(budgets);
    }
    let hint = "let one PodDisruptionBudget with `maxUnavailable: 1` cover the members";
    let [budget] = budgets else {
        let message = format!("{} PodDisruptionBudgets cover the members", budgets.len());
        return warn(message, hint);
    };
    let name = budget.name_any();
    let effect = match find_allowed(budget, replicas) {
        Some(allowed) if allowed >= 1 && allowed <= (replicas - 1) / 2 => {
            return pass(format!(
                "PodDisruptionBudget {name} lets {allowed} of {replicas} members be unavailable"
            ));
        }
        Some(..1) => "no member be unavailable, so no node with a member can be drained",
        _ => "so many members be unavailable that the quorum is lost",
    };
    warn(format!("PodDisruptionBudget {name} lets {effect}"), hint)
}

/// Checks that a single member can be moved to another node.
fn judge_single_member(budgets: &[PodDisruptionBudget]) -> Finding {
    let blocks = |it: &&PodDisruptionBudget| matches!(find_allowed(it, 1), Some(..1));
    match budgets.iter().find(blocks) {
        None => pass("the only member can be moved to another node; clients wait meanwhile"),
        Some(budget) => warn(
            format!(
                "PodDisruptionBudget {} keeps the node of the only member from being drained",
                budget.name_any()
            ),
            "remove it, or add members with `baoctl scale`",
        ),
    }
}

/// Returns how many members may be unavailable; `None` without a limit.
fn find_allowed(budget: &PodDisruptionBudget, replicas: i32) -> Option<i32> {
    let spec = budget.spec.as_ref()?;
    // Kubernetes rounds both up.
    let count = |limit: &IntOrString| match limit {
        IntOrString::Int(number) => Some(*number),
        IntOrString::String(text) => {
            let percent: i32 = text.strip_suffix('%')?.parse().ok()?;
            Some((replicas * percent + 99) / 100)
        }
    };
    match &spec.max_unavailable {
        Some(most) => count(most),
        None => Some(replicas - count(spec.min_available.as_ref()?)?),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use baoctl_core::model::CheckStatus;

    #[test]
    fn budget_must_let_one_of_three_members_be_away() {
        let judge = |spec: Value| {
            let budget = serde_json::from_value(json!({"metadata": {"name": "it"}, "spec": spec}));
            judge_budgets(&[budget.unwrap()], 3)
        };
        for good in [
            json!({"maxUnavailable": 1}),
            json!({"maxUnavailable": "33%"}),
            json!({"minAvailable": 2}),
        ] {
            assert_eq!(judge(good.clone()).status, CheckStatus::Pass, "{good}");
        }
        for (spec, words) in [
            (
                json!({"maxUnavailable": 0}),
                "no node with a member can be drained",
            ),
            (
                json!({"minAvailable": "100%"}),
                "no node with a member can be drained",
            ),
            (json!({"maxUnavailable": 2}), "the quorum is lost"),
            (json!({"minAvailable": 1}), "the quorum is lost"),
            (json!({}), "the quorum is lost"),
        ] {
            let found = judge(spec);
            assert_eq!(found.status, CheckStatus::Warn);
            assert!(found.message.contains(words), "{}", found.message);
        }
        assert_eq!(judge_budgets(&[], 3).status, CheckStatus::Warn);
    }

    #[test]
    fn budget_must_not_hold_a_single_member_on_its_node() {
        let judge = |spec: Value| {
            let budget = serde_json::from_value(json!({"metadata": {"name": "it"}, "spec": spec}));
            judge_budgets(&[budget.unwrap()], 1).status
        };
        assert_eq!(judge_budgets(&[], 1).status, CheckStatus::Pass);
        assert_eq!(judge(json!({"maxUnavailable": 1})), CheckStatus::Pass);
        assert_eq!(judge(json!({"maxUnavailable": 0})), CheckStatus::Warn);
        assert_eq!(judge(json!({"minAvailable": 1})), CheckStatus::Warn);
    }
}

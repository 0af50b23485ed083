//! Finds a controller that answers a failed upgrade by uninstalling the release.
//!
//! Sources: `entry` of klipper-helm, which k3s and RKE2 run, and the remediation of Flux.

use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::Value;

use super::owners::list_helm_releases;
use crate::api::client::unless_forbidden;
use crate::{DriverKind, KubernetesPlatform};
use baoctl_platform::Result;

const K3S: &str = "helm.cattle.io";

/// True unless a `HelmChart`, or the `HelmChartConfig` that overrides it, has another `failurePolicy`.
fn reinstalls_chart(chart: &DynamicObject, configs: &[DynamicObject]) -> bool {
    let is_own = |it: &&DynamicObject| {
        (it.name_any(), it.namespace()) == (chart.name_any(), chart.namespace())
    };
    let objects = configs.iter().filter(is_own).chain([chart]);
    let mut policies = objects.filter_map(|it| it.data["spec"]["failurePolicy"].as_str());
    policies
        .find(|it| !it.is_empty())
        .is_none_or(|it| it == "reinstall")
}

/// True if a `HelmRelease` remediates a failed upgrade by an uninstall.
fn uninstalls_release(spec: &Value) -> bool {
    let remediation = &spec["upgrade"]["remediation"];
    let is_used = remediation["retries"].as_i64().is_some_and(|it| it != 0)
        || remediation["remediateLastFailure"] == true;
    is_used && remediation["strategy"] == "uninstall"
}

impl KubernetesPlatform {
    /// Describes what would uninstall the release after a refused upgrade, and how to end that.
    pub(crate) async fn find_reinstaller(&self) -> Result<Option<[String; 2]>> {
        let releases = list_helm_releases(&self.cluster, &self.options).await?;
        if let Some(it) = releases
            .iter()
            .find(|it| uninstalls_release(&it.data["spec"]))
        {
            return Ok(Some([
                format!(
                    "Flux would uninstall HelmRelease {} after a refused upgrade",
                    it.name_any()
                ),
                "set its `upgrade.remediation.strategy` to `rollback`".to_owned(),
            ]));
        } else if self.driver == DriverKind::Flux {
            return Ok(None);
        }
        let charts = self.cluster.list_everywhere(K3S, "HelmChart").await;
        let Some(charts) = unless_forbidden(charts)? else {
            return Ok(Some([
                "k3s uninstalls the release of a HelmChart after a refused upgrade, and you may not see if this is one".to_owned(),
                format!("get the right to list helmcharts and helmchartconfigs of {K3S}"),
            ]));
        };
        let makes_release = |it: &DynamicObject| {
            let target = it.data["spec"]["targetNamespace"].as_str();
            let target = target.or(it.metadata.namespace.as_deref());
            it.name_any() == self.options.release && target == Some(&self.options.namespace)
        };
        let Some(chart) = charts.into_iter().flatten().find(makes_release) else {
            return Ok(None);
        };
        let configs = self.cluster.list_optional(K3S, "HelmChartConfig").await?;
        Ok(reinstalls_chart(&chart, &configs).then(|| {
            [
                format!("k3s would uninstall the release of HelmChart {} after a refused upgrade", chart.name_any()),
                "give it `failurePolicy: abort` together with the new values, as `baoctl land` does".to_owned(),
            ]
        }))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn helm_chart_reinstalls_by_default_and_its_config_overrides_it() {
        let object = |policy: Value| -> DynamicObject {
            serde_json::from_value(
                json!({"metadata": {"name": "a"}, "spec": {"failurePolicy": policy}}),
            )
            .unwrap()
        };
        for (own, config, reinstalls) in [
            (None, None, true),
            (Some("abort"), None, false),
            (None, Some("abort"), false),
            (Some("abort"), Some("reinstall"), true),
        ] {
            let found = reinstalls_chart(&object(json!(own)), &[object(json!(config))]);
            assert_eq!(found, reinstalls, "{own:?} {config:?}");
        }
    }

    #[test]
    fn helm_release_uninstalls_only_with_that_strategy_and_a_remediation() {
        let uninstalls = |it| uninstalls_release(&json!({"upgrade": {"remediation": it}}));
        assert!(uninstalls(json!({"strategy": "uninstall", "retries": -1})));
        assert!(!uninstalls(json!({"strategy": "uninstall"})));
        assert!(!uninstalls(json!({"retries": 3})));
    }
}

//! Keeps a release monitored on Raft, where the chart's `ServiceMonitor` scrapes only the leader.
//!
//! The monitor selects Services by a label, which the Service of the other members gets too. So
//! there is still one monitor, with the operator's credentials, and no member is counted twice.

use serde_json::{Value, json};

use super::change::is_on;
use crate::config::MetricsAccess;

/// The alerts, as items of a list of rules.
const ALERTS: &str = include_str!("../../../../docs/alerts.yaml");
const GUIDE: &str = "see `baoctl docs monitoring`";

/// The change of a release's monitoring.
#[derive(Default)]
pub struct MonitoringEdit {
    /// The label of a Service, by its path below `server`.
    pub label: Option<(&'static str, Value)>,
    /// The items to add to `serverTelemetry.prometheusRules.rules`, as YAML.
    pub alerts: Option<String>,
    /// The values beside that list which make Prometheus load it.
    pub settings: Vec<(&'static str, Value)>,
    /// Remarks for the operator.
    pub notes: Vec<String>,
}

impl MonitoringEdit {
    /// Computes the change from the chart's values.
    ///
    /// `set` names the StatefulSet. A release on Raft keeps what it has.
    pub fn new(values: &Value, access: MetricsAccess, namespace: &str, set: &str) -> Self {
        let mut edit = Self::default();
        let has_operator = is_on(&values["global"]["serverTelemetry"]["prometheusOperator"]);
        let monitor = &values["serverTelemetry"]["serviceMonitor"];
        let rules = &values["serverTelemetry"]["prometheusRules"];
        if is_on(&values["server"]["ha"]["enabled"]) {
            return edit;
        }
        if !has_operator && !is_on(&monitor["enabled"]) {
            if access != MetricsAccess::Off {
                edit.omit_alerts("they come only with the chart's ServiceMonitor, by helm or Git");
            }
            return edit;
        }
        let has_service = |role| {
            let enabled = &values["server"]["service"][role]["enabled"];
            enabled.is_null() || is_on(enabled)
        };
        let path = if has_service("active") && has_service("standby") {
            "service.standby.extraLabels.openbao-active"
        } else {
            "service.extraLabels.openbao-active"
        };
        edit.label = Some((path, json!("true")));
        edit.notes.push(format!(
            "change queries that name the job {set}-internal: Prometheus finds each member by \
             server.{path}, from chart 0.23.0 on; {GUIDE}"
        ));
        let logins = ["authorization", "bearerTokenFile", "scrapeClass"];
        let has_rules = is_filled(&rules["rules"]);
        if access == MetricsAccess::Off {
            edit.omit_alerts("the server gives Prometheus no metrics without a `telemetry` stanza that retains them");
        } else if access == MetricsAccess::Disallowed {
            edit.omit_alerts(
                "the ServiceMonitor asks the listener of the API, which has `disallow_metrics`",
            );
        } else if access == MetricsAccess::Token && !logins.iter().any(|it| is_filled(&monitor[it]))
        {
            edit.omit_alerts("the server's metrics need a token, and the ServiceMonitor has none");
        } else if has_rules && !has_operator && !is_on(&rules["enabled"]) {
            edit.omit_alerts("serverTelemetry.prometheusRules has rules that are switched off");
        } else if !rules["rules"].to_string().contains("NoFailureTolerance") {
            let members = format!(r#"namespace="NAMESPACE", job=~"{set}(-active|-standby)?""#);
            let alerts = ALERTS.replace("MEMBERS", &members);
            edit.alerts = Some(alerts.replace("NAMESPACE", namespace));
        }
        if !has_rules {
            edit.settings.push(("enabled", json!(true)));
            // Prometheus usually selects monitors and rules by the same labels.
            if is_filled(&monitor["selectors"]) && !is_filled(&rules["selectors"]) {
                edit.settings
                    .push(("selectors", monitor["selectors"].clone()));
            }
        }
        edit
    }

    /// Leaves the alerts to the operator, and says why.
    pub fn omit_alerts(&mut self, why: &str) {
        self.alerts = None;
        let note = format!("add alerts for the cluster, which this change lacks: {why}; {GUIDE}");
        self.notes.push(note);
    }

    /// Adds the alerts to the values that helm lays over `values`. A list replaces the one below.
    pub fn add_alerts(self, values: &Value, overlay: &mut Value) {
        let parse = |it: String| serde_saphyr::from_str::<Vec<Value>>(&it).ok();
        let Some(alerts) = self.alerts.and_then(parse) else {
            return;
        };
        let own = values["serverTelemetry"]["prometheusRules"]["rules"].as_array();
        let rules = own.into_iter().flatten().cloned().chain(alerts).collect();
        let all = self.settings.into_iter().chain([("rules", rules)]);
        overlay["serverTelemetry"]["prometheusRules"] = all.collect();
    }
}

/// True for a value that the chart's templates take as set.
pub fn is_filled(value: &Value) -> bool {
    ![Value::Null, json!(""), json!([]), json!({})].contains(value)
}

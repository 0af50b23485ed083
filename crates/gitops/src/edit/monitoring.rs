//! An alert on the audit volumes: a member refuses requests that it cannot log.

use crate::Part;
use crate::find::document::Document;
use crate::find::values::Values;
use crate::text::yaml::indent;

/// The API group of the Prometheus Operator.
const API: &str = "monitoring.coreos.com/";
const METRIC: &str = "kubelet_volume_stats_available_bytes";
/// Labels by which Prometheus selects its rules.
const SELECTED_BY: [&str; 3] = ["release", "prometheus", "role"];

/// Adds an alert beside the release, if the repository has others and none on these volumes.
pub fn watch_audit_volumes(found: &Values<'_>) -> Part {
    let mut part = Part::new("warn before the audit volumes are full", Vec::new());
    let has_volume = found.server()["auditStorage"]["enabled"] == true;
    let documents = &found.checkout.documents;
    let is_watched = |it: &Document| it.text.contains(METRIC) && it.text.contains("audit");
    if !has_volume || documents.iter().any(is_watched) {
        return part;
    }
    let api = |it: &&Document| it.api_version().starts_with(API);
    let mut used = documents.iter().filter(api);
    let rule = used.clone().find(|it| it.kind() == "PrometheusRule");
    let Some(model) = rule.or_else(|| used.next()) else {
        return part;
    };
    let Some(beside) = documents.iter().find(|it| it.installs(found.release)) else {
        part.notes.push(format!(
            "add a PrometheusRule on {METRIC} of the volumes audit-{}-*: a member refuses requests that it cannot log",
            found.fullname
        ));
        return part;
    };
    let labels = SELECTED_BY.iter().filter_map(|key| {
        let value = model.written["metadata"]["labels"][key].as_str()?;
        Some(format!("{key}: {value}\n"))
    });
    let mut labels: String = labels.collect();
    if !labels.is_empty() {
        labels = format!("  labels:\n{}", indent(&labels, 4));
    }
    let rule = format_rule(&found.fullname, &found.release.namespace, &labels);
    part.edits.push(found.checkout.append(&beside.file, &rule));
    part
}

fn format_rule(name: &str, namespace: &str, labels: &str) -> String {
    let volumes =
        format!(r#"{{namespace="{namespace}", persistentvolumeclaim=~"audit-{name}-[0-9]+"}}"#);
    format!(
        "\
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {name}-audit-volumes
  namespace: {namespace}
{labels}spec:
  groups:
    - name: {name}-audit-volumes
      rules:
        # A member refuses requests that it cannot log.
        - alert: OpenBaoAuditVolumeAlmostFull
          expr: |
            {METRIC}{volumes}
              / kubelet_volume_stats_capacity_bytes{volumes} < 0.15
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: Audit volume {{{{ $labels.persistentvolumeclaim }}}} is almost full
"
    )
}

//! Writes the alerts for a cluster on Raft into the values of its release.

use crate::find::location::Location;
use crate::find::values::Values;
use crate::text::yaml::{Change, Node, below};
use baoctl_platform::chart::monitoring::{MonitoringEdit, is_filled};

/// Adds the alerts, or a note if their list cannot be edited.
pub fn add_alerts(found: &Values<'_>, edit: &mut MonitoringEdit) -> Vec<Change> {
    let changes = write_alerts(found, edit);
    if changes.is_none() && edit.alerts.is_some() {
        edit.omit_alerts("serverTelemetry.prometheusRules is in another file, or on one line");
    }
    changes.unwrap_or_default()
}

fn write_alerts(found: &Values<'_>, edit: &MonitoringEdit) -> Option<Vec<Change>> {
    let rules_in = |it: &Location<'_>| it.content["serverTelemetry"]["prometheusRules"].clone();
    // Helm merges no lists: one place would replace the rules of the other.
    let mut others = found.others().map(rules_in);
    let is_open = found.needs_include && !found.installer.unread.is_empty();
    if is_open || others.any(|it| !it["rules"].is_null() || it["enabled"] == false) {
        return None;
    }
    let (document, server) = found.location.server();
    let path = below(server.split_last()?.1, "serverTelemetry.prometheusRules");
    let (alerts, yaml) = (edit.alerts.clone()?, document.yaml().ok()?);
    if is_filled(&rules_in(&found.location)["rules"]) {
        return Some(vec![yaml.append(&below(&path, "rules"), &alerts).ok()?]);
    }
    let values = edit.settings.iter();
    let values = values.map(|(key, it)| (*key, Node::Plain(it.to_string())));
    let values = values.chain([("rules", Node::Text(alerts))]);
    let mut changes = yaml.merge(&path, &Node::nest(values.collect())).ok()?;
    // Without their indicator, the lines of that text are the items of a list.
    for change in &mut changes {
        if change.text.starts_with('|') {
            change.range.start -= 1;
            change.text.insert(0, ' ');
        }
        change.text = change.text.replace(" |\n", "\n");
    }
    Some(changes)
}

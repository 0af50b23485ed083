//! The values that keep a release monitored.

use serde_json::{Value, json};

use crate::Repository;

const FILE: &str = "openbao/values.yaml";
const MONITORED: &str = include_str!("../cluster/values/monitored.yaml");
const OPEN: &str = "unauthenticated_metrics_access = true";
const ALERTS: [&str; 4] = [
    "OpenBaoMemberSealed",
    "OpenBaoNoLeader",
    "OpenBaoNoFailureTolerance",
    "OpenBaoBackupLate",
];

/// Returns the values after the change, which leaves nothing more to do.
#[track_caller]
fn land(values: &str, words: &[&str]) -> Value {
    let repository = Repository::copy("installers/no-server-values", "vault");
    repository.add(FILE, values);
    repository.apply(&repository.expect(&["--dry-run"], 0, words));
    assert_eq!(repository.expect(&["--dry-run"], 0, &[]), "");
    let text = std::fs::read_to_string(repository.root().join(FILE)).unwrap();
    assert_eq!(text.contains(OPEN), values.contains(OPEN));
    serde_saphyr::from_str(&text).unwrap()
}

fn list_alerts(values: &Value) -> Vec<&str> {
    let rules = values["serverTelemetry"]["prometheusRules"]["rules"].as_array();
    rules
        .into_iter()
        .flatten()
        .map(|it| it["alert"].as_str().unwrap())
        .collect()
}

#[test]
fn scraped_release_gets_alerts_and_a_target_for_each_member() {
    for values in [
        MONITORED.to_owned(),
        format!("{MONITORED}  prometheusRules: {{enabled: true}}\n"),
        format!("{MONITORED}  prometheusRules:\n    rules: [] # none\n"),
        format!(
            "{MONITORED}  prometheusRules:\n    enabled: false\n    selectors: {{}}\n    rules:\n"
        ),
        MONITORED.replace(OPEN, "") + "    authorization: {credentials: {name: a, key: b}}\n",
    ] {
        let after = land(&values, &["the job openbao-internal"]);
        assert_eq!(list_alerts(&after), ALERTS, "{values}");
        let rules = &after["serverTelemetry"]["prometheusRules"];
        assert_eq!(rules["enabled"], true);
        assert_eq!(rules["selectors"], json!({"release": "metrics"}));
        let labels = &after["server"]["service"]["standby"]["extraLabels"];
        assert_eq!(labels["openbao-active"], "true");
    }
}

#[test]
fn own_alerts_stay_as_they_are() {
    let own = "  prometheusRules:\n    rules:\n    - alert: Own\n      expr: up == 0\n";
    let after = land(&format!("{MONITORED}{own}    enabled: true\n"), &[]);
    assert_eq!(list_alerts(&after), [&["Own"][..], &ALERTS].concat());
    assert!(after["serverTelemetry"]["prometheusRules"]["selectors"].is_null());
    let after = land(
        &format!("{MONITORED}{own}"),
        &["rules that are switched off"],
    );
    assert_eq!(list_alerts(&after), ["Own"]);
}

#[test]
fn release_that_prometheus_cannot_read_gets_a_note_instead_of_alerts() {
    for (from, to, why) in [
        ("telemetry {}", "", "`telemetry` stanza"),
        (
            "{}",
            r#"{ prometheus_retention_time = "0s" }"#,
            "`telemetry` stanza",
        ),
        (OPEN, "", "need a token"),
        (
            "enabled: true",
            "enabled: false",
            "the chart's ServiceMonitor",
        ),
    ] {
        let after = land(&MONITORED.replace(from, to), &[why]);
        assert!(list_alerts(&after).is_empty(), "{why}");
    }
}

#[test]
fn release_without_a_service_for_standbys_is_scraped_by_its_main_one() {
    let off = "server:\n  service: {standby: {enabled: false}}\n";
    let after = land(&MONITORED.replace("server:\n", off), &[]);
    let wanted = json!({"standby": {"enabled": false}, "extraLabels": {"openbao-active": "true"}});
    assert_eq!(after["server"]["service"], wanted);
}

//! A release that the chart's `ServiceMonitor` scrapes. `promtool` judges the servers' own series.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::api::Api;
use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::release::{Kind, PLAIN, Release};

const METRICS: &str = "sys/metrics?format=prometheus";

/// One voter, then three, of which two are sealed in turn. Then both runs are rolled back.
pub fn full_each_member_is_scraped_and_alerts_follow_its_state() -> Figures {
    define_kind("ServiceMonitor");
    define_kind("PrometheusRule");
    let kind = Kind {
        overlays: &["monitored"],
        entries: 20,
        ..PLAIN
    };
    let release = &Release::install("monitored", kind);
    let run = |words: &[&str]| release.run(&release.with_consent(words)).expect(0).text;
    let before = await_targets(release, 1);

    let said = run(&["migrate-raft", "--voters=1", "--standby-reads"]);
    assert!(said.contains("the job openbao-internal"), "{said}");
    let rule = get(release, "prometheusrule/openbao");
    assert_eq!(rule["metadata"]["labels"]["release"], "metrics");
    await_alerts(release, 1, &[]);
    expect_late_backups(release);
    run(&["scale", "--voters=3", "--standby-reads"]);
    assert_eq!(get(release, "prometheusrule/openbao")["spec"], rule["spec"]);
    await_alerts(release, 3, &[]);

    let first = &seal_leader(release);
    await_alerts(
        release,
        3,
        &[("MemberSealed", first), ("NoFailureTolerance", "")],
    );
    // This one still has the series of an unsealed standby.
    let second = &seal_leader(release);
    await_alerts(
        release,
        3,
        &[
            ("MemberSealed", first),
            ("MemberSealed", second),
            ("NoLeader", ""),
        ],
    );
    release.kubectl(&["delete", "pod", first, second]);
    await_alerts(release, 3, &[]);

    run(&["rollback"]);
    run(&["rollback", "migrate-raft", "--lose-writes"]);
    assert_eq!(await_targets(release, 1), before);
    assert_eq!(get(release, "prometheusrules")["items"], json!([]));
    Figures::default()
}

/// Lets the API server store objects of the Prometheus Operator.
fn define_kind(kind: &str) {
    let (group, plural) = ("monitoring.coreos.com", kind.to_lowercase() + "s");
    let name = format!("{plural}.{group}");
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": name},
        "spec": {
            "group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [
                {"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}},
            ],
        },
    });
    if cluster().try_kubectl(&["get", "crd", &name]).is_none() {
        cluster().apply("default", &definition.to_string());
    }
}

fn get(release: &Release, what: &str) -> Value {
    serde_json::from_str(&release.kubectl(&["get", what, "-o=json"])).unwrap()
}

fn seal_leader(release: &Release) -> String {
    let leads = |it: &String| release.health_status(it) == Some(200);
    let leader = release.members().into_iter().find(leads).unwrap();
    release.api(&leader).put("sys/seal", &json!({}));
    leader
}

/// Waits until the monitor selects each member once. Returns each with its job, which is its Service.
fn await_targets(release: &Release, members: usize) -> Vec<(String, String)> {
    let monitor = get(release, "servicemonitor/openbao");
    let labels = monitor["spec"]["selector"]["matchLabels"]
        .as_object()
        .unwrap();
    let text = |it: &Value| it.as_str().unwrap().to_owned();
    let mut targets = Vec::new();
    wait_for("target for each member", || {
        targets.clear();
        // A slice has the labels of its Service.
        for slice in get(release, "endpointslices")["items"].as_array().unwrap() {
            let own = &slice["metadata"]["labels"];
            if labels.iter().all(|(name, value)| own[name] == *value) {
                let pods = slice["endpoints"].as_array().into_iter().flatten();
                let job = &own["kubernetes.io/service-name"];
                targets.extend(pods.map(|it| (text(&it["targetRef"]["name"]), text(job))));
            }
        }
        targets.sort();
        targets
            .iter()
            .map(|it| &it.0)
            .eq(&release.members()[..members])
    });
    targets
}

/// Returns the series of a target with their values.
fn scrape(api: &Api, target: &str) -> Vec<(String, f64)> {
    let text = match api.get(METRICS).0 {
        200 => String::from_utf8(api.download(METRICS)).unwrap() + "up 1",
        _ => "up 0".to_owned(),
    };
    // Prometheus would rename the server's own label `namespace`.
    let text = text.replace("namespace=", "exported_namespace=");
    let lines = text.lines().filter(|it| !it.starts_with('#'));
    let series = lines.map(|line| {
        let (series, value) = line.rsplit_once(' ').unwrap();
        let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
        (format!("{name}{{{target},{labels}"), value.parse().unwrap())
    });
    series.collect()
}

/// Continues each series for 15 minutes, by its growth between two scrapes.
fn extrapolate(scrape_all: impl Fn() -> BTreeMap<String, f64>) -> Value {
    let before = scrape_all();
    std::thread::sleep(Duration::from_secs(3));
    let now = scrape_all().into_iter().filter(|it| it.1.is_finite());
    let series = now.map(|(series, value)| {
        let step = before.get(&series).map_or(0.0, |it| (value - it).max(0.0));
        json!({"series": series, "values": format!("{value:?}+{step:?}x15")})
    });
    series.collect()
}

/// Waits until exactly these alerts fire, each for its pod, with open metrics and with a token.
fn await_alerts(release: &Release, members: usize, alerts: &[(&str, &str)]) {
    let promtool = std::env::var_os("BAOCTL_PROMTOOL").unwrap_or("promtool".into());
    let (directory, namespace) = (release.directory.path(), &release.namespace);
    let write = |name, it: &Value| std::fs::write(directory.join(name), it.to_string()).unwrap();
    write(
        "rules.json",
        &get(release, "prometheusrule/openbao")["spec"],
    );
    let samples = alerts.iter().map(|(name, pod)| {
        let labels = format!(r#"{{alertname="OpenBao{name}", pod="{pod}"}}"#);
        json!({"labels": labels.replace(r#", pod="""#, ""), "value": 1})
    });
    let firing = json!({
        "expr": r#"count by (alertname, pod) (ALERTS{alertstate="firing"})"#,
        "eval_time": "15m", "exp_samples": samples.collect::<Value>(),
    });
    wait_for(&format!("alerts {alerts:?}"), || {
        let targets = await_targets(release, members);
        let tests = [(8200, ""), (8202, &*release.token)].map(|(port, token)| {
            let series = targets.iter().flat_map(|(pod, job)| {
                let api = Api::open_port(namespace, pod, port, false, token);
                scrape(
                    &api,
                    &format!(r#"namespace="{namespace}",job="{job}",pod="{pod}""#),
                )
            });
            let series = extrapolate(|| series.clone().collect());
            json!({"interval": "1m", "input_series": series, "promql_expr_test": [firing]})
        });
        write(
            "test.json",
            &json!({"rule_files": ["rules.json"], "tests": tests}),
        );
        let mut command = Command::new(&promtool);
        command.args(["test", "rules", "test.json"]);
        command.current_dir(directory).status().unwrap().success()
    });
}

/// Expects an alert for each CronJob without a success or a next start. The series are those of kube-state-metrics.
fn expect_late_backups(release: &Release) {
    let times = [
        ("ok", "status_last_schedule", 5),
        ("ok", "status_last_successful", 6),
        ("late", "status_last_schedule", 5),
        ("late", "status_last_successful", 4),
        ("ok", "next_schedule", 86400),
        ("stuck", "status_last_schedule", 5),
        ("stuck", "status_last_successful", 6),
        ("stuck", "next_schedule", 60),
        ("never", "status_last_schedule", 5),
    ];
    let series = times.map(|(job, kind, time)| {
        let labels = format!(r#"namespace="{}",cronjob="{job}-raft-backup""#, release.namespace);
        json!({"series": format!("kube_cronjob_{kind}_time{{{labels}}}"), "values": format!("{time}x130")})
    });
    let samples = ["late", "never", "stuck"]
        .map(|it| json!({"labels": format!(r#"{{cronjob="{it}-raft-backup"}}"#), "value": 1}));
    let firing = json!({
        "expr": r#"count by (cronjob) (ALERTS{alertname="OpenBaoBackupLate", alertstate="firing"})"#,
        "eval_time": "125m", "exp_samples": samples,
    });
    let test = json!({"interval": "1m", "input_series": series, "promql_expr_test": [firing]});
    let file = release.directory.path().join("late.json");
    std::fs::write(
        &file,
        json!({"rule_files": ["rules.json"], "tests": [test]}).to_string(),
    )
    .unwrap();
    let mut command =
        Command::new(std::env::var_os("BAOCTL_PROMTOOL").unwrap_or("promtool".into()));
    assert!(
        command
            .args(["test", "rules"])
            .arg(file)
            .status()
            .unwrap()
            .success()
    );
}

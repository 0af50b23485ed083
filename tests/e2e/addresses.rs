//! The addresses of clients, as parts of other stories.

use serde_json::json;

use crate::cluster::{cluster, wait_for};
use crate::operator::CommandOutput;
use crate::release::Release;
use crate::rollback::expect_rolled_back;

/// An object in Git with the address of a client. `NAMESPACE` is the release's.
pub const PAYMENTS: &str = "\
apiVersion: v1
kind: ConfigMap
metadata: {name: payments, namespace: NAMESPACE}
data:
  BAO_ADDR: http://openbao.NAMESPACE.svc:8200
";

/// Returns the Service in a later text of [`PAYMENTS`].
#[track_caller]
pub fn find_service_in(text: &str) -> &'static str {
    let mut all = ["openbao", "openbao-active"].into_iter();
    all.find(|it| text.contains(&format!("://{it}."))).unwrap()
}

/// Lists the pods that get the clients of a Service.
pub fn list_endpoints(release: &Release, service: &str) -> Vec<String> {
    let names = "-o=jsonpath={.subsets[*].addresses[*].targetRef.name}";
    let found = release.kubectl(&["get", "endpoints", service, names]);
    let mut found: Vec<String> = found.split_whitespace().map(str::to_owned).collect();
    found.sort_unstable();
    found
}

/// Expects that the chart's Ingress leads to a member, and that a sealed one leaves the main Service.
pub fn expect_only_serving_endpoints(release: &Release) {
    let backend = "-o=jsonpath={.spec.rules[0].http.paths[0].backend.service.name}";
    let backend = release.kubectl(&["get", "ingress/openbao", backend]);
    assert!(!list_endpoints(release, &backend).is_empty(), "{backend}");
    release.run(&["check"]).expect(0);
    let mut members = release.members().into_iter();
    let standby = members.find(|it| release.health_status(it) == Some(429));
    let standby = standby.unwrap();
    release.kubectl(&["delete", "pod", &standby]);
    wait_for("a sealed member", || {
        release.health_status(&standby) == Some(503)
    });
    let endpoints = list_endpoints(release, "openbao");
    assert!(!endpoints.contains(&standby), "{endpoints:?}");
}

#[track_caller]
fn expect_words(output: &CommandOutput, texts: &[&str]) {
    for words in texts {
        assert!(output.text.contains(words), "{words} in {}", output.text);
    }
}

/// Expects that a migration has tested each endpoint of each Service.
pub fn expect_all_answer(output: &CommandOutput) {
    let each = "Service openbao leads to an unsealed member at each endpoint: openbao-0, openbao-1, openbao-2";
    let all = "Service openbao, Service openbao-active, Service openbao-internal, Service openbao-standby";
    expect_words(output, &[each, all]);
    assert!(
        !output.text.contains("addresses to check"),
        "{}",
        output.text
    );
}

/// Adds a Service of the operator for a member that a rollback removes.
pub fn add_service_of_follower(release: &Release) {
    let selector = json!({"statefulset.kubernetes.io/pod-name": release.member(2)});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "readers"},
        "spec": {"selector": selector, "ports": [{"port": 8200}]}});
    cluster().apply(&release.namespace, &service.to_string());
}

/// Gives such a Service clients. The rollback then returns to the old storage, and fails for them.
pub fn expect_rollback_fails_for_lost_clients(release: &Release) {
    add_service_of_follower(release);
    let has_clients = json!({"spec": {"type": "NodePort"}}).to_string();
    release.kubectl(&["patch", "service/readers", "-p", &has_clients]);
    let rollback = release.with_consent(&["rollback", "--lose-writes"]);
    let named = ["its NodePort, selects no pod"];
    expect_words(&release.run(&rollback).expect(1), &named);
    expect_rolled_back(release);
}

/// Expects that the report of the rollback names that Service, and `check` once it is gone.
pub fn expect_lost_service_is_named(release: &Release) {
    let named = [
        "these addresses did not pass their test",
        "to do: Service readers selects no pod",
        "Service openbao leads to an unsealed member at each endpoint",
    ];
    expect_words(&release.run(&["report"]).expect(0), &named);
    release.kubectl(&["delete", "service", "readers"]);
    let gone = "Service readers was in use, and is gone";
    expect_words(&release.run(&["check", "--json"]), &[gone]);
}

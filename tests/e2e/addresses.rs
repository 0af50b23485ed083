//! The test of the clients' addresses, as parts of the story of the default route.

use serde_json::json;

use crate::cluster::cluster;
use crate::operator::CommandOutput;
use crate::release::Release;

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

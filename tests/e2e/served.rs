//! A member leads, and clients do not reach it or get errors from it.

use serde_json::json;

use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::release::{Kind, PLAIN, Release};
use crate::rolling::run;

const POLICY: &str = "e2e-frozen-labels";

fn find_leader(release: &Release) -> Option<String> {
    let mut members = release.members().into_iter();
    members.find(|it| release.health_status(it) == Some(200))
}

fn fill_audit_volume(release: &Release) {
    let leader = find_leader(release).unwrap();
    let fill = "cat /dev/zero >>/openbao/audit/audit.log || true";
    release.kubectl(&["exec", &leader, "--", "sh", "-c", fill]);
    let verdict = format!("not served: {leader} leads, but cannot write its audit log");
    release.expect_words(&["status"], 0, &[&verdict, "/openbao/audit/"]);
    let volume = format!("/openbao/audit/audit.log of {leader} has 0 % left");
    let said = release.expect_words(&["check"], 5, &[&verdict, &volume, "baoctl repair"]);
    assert!(!said.contains("no member leads"), "{said}");
    run(release, &["repair"]);
    assert_ne!(find_leader(release).unwrap(), leader);
    release.expect_words(&["check"], 5, &["clients are served", &volume]);
    let rotate = ": >/openbao/audit/audit.log";
    release.kubectl(&["exec", &leader, "--", "sh", "-c", rotate]);
}

/// Keeps the members from changing their pods, as a webhook may, and lets another member lead.
fn freeze_labels(release: &Release) {
    let (namespace, version) = (&release.namespace, "admissionregistration.k8s.io/v1");
    let account = format!("system:serviceaccount:{namespace}:openbao");
    let policy = json!({"apiVersion": version, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": POLICY},
        "spec": {"matchConstraints": {"resourceRules": [
            {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["pods"]}]},
        "validations": [{"expression": format!("request.userInfo.username != '{account}'")}]}});
    let binding = json!({"apiVersion": version, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": POLICY},
        "spec": {"policyName": POLICY, "validationActions": ["Deny"]}});
    for object in [policy, binding] {
        cluster().apply(namespace, &object.to_string());
    }
    let (leader, as_member) = (find_leader(release).unwrap(), format!("--as={account}"));
    let label = ["-n", namespace, "label", "pod", &leader, "a=b"];
    let label = [&label[..], &["--dry-run=server", &as_member]].concat();
    wait_for("the policy", || cluster().try_kubectl(&label).is_none());
    release.api(&leader).put("sys/step-down", &json!({}));
    wait_for("another leader", || {
        find_leader(release).is_some_and(|it| it != leader)
    });
    let stale =
        format!("Service openbao-active is for the leader, and leads to the standby {leader}");
    release.expect_words(&["check"], 5, &[&stale, "Its log: "]);
    let kinds = "validatingadmissionpolicybinding,validatingadmissionpolicy";
    cluster().kubectl(&["delete", kinds, POLICY]);
    release.run(&["check"]).expect(0);
}

pub fn full_audit_volume_and_stale_label_of_the_leader_are_named() -> Figures {
    let kind = Kind {
        overlays: &["small-audit-volume"],
        ..PLAIN
    };
    let release = Release::install("served", kind);
    let migrate = ["migrate-raft"];
    let moved = release
        .run_without_right_to_list_clients(&migrate)
        .expect(1);
    moved.expect_parity();
    let tasks = moved.summary()["leftovers"].to_string();
    assert!(
        tasks.contains("no permission to list: ConfigMap, Pod"),
        "{tasks}"
    );
    fill_audit_volume(&release);
    freeze_labels(&release);
    Figures::default()
}

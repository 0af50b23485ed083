//! One voter becomes three while clients are served, and one again.

use std::time::Duration;

use serde_json::json;

use crate::client::Client;
use crate::cluster::wait_for;
use crate::figures::Figures;
use crate::operator::{CommandOutput, in_action};
use crate::release::{Kind, PLAIN, Release};

const SINGLE: [&str; 3] = ["migrate-raft", "--voters=1", "--force-conflicts"];
/// The fields that a change of the release sets.
const FIELDS: &str = "jsonpath={.spec.replicas}{.spec.template}";
const SCALE: [&str; 3] = ["scale", "--voters", "3"];

pub fn full_single_voter_of_kubectl_scales_to_three() -> Figures {
    let kind = Kind {
        driver: "manifests",
        ..PLAIN
    };
    let release = Release::install("single-kubectl", kind);
    let output = release.run(&release.with_consent(&SINGLE)).expect(0);
    let figures = Figures {
        outage: expect_single(&release, &output),
        client: Some(scale_to_three(&release)),
    };
    release.run(&release.with_consent(&["rollback"])).expect(0);
    let earlier = ["rollback", "migrate-raft", "--lose-writes"];
    release.run(&release.with_consent(&earlier)).expect(0);
    release.expect_unchanged_source();
    figures
}

fn list_budgets(release: &Release) -> String {
    release.kubectl(&["get", "poddisruptionbudgets", "-o", "name"])
}

/// Expects a migration to one voter, and returns its outage.
pub fn expect_single(release: &Release, output: &CommandOutput) -> Option<f64> {
    let summary = output.summary();
    assert_eq!(summary["compared"], json!([release.member(0)]), "{summary}");
    assert_eq!(summary["parity"]["missing"], 0, "{summary}");
    let budgets = list_budgets(release);
    assert_eq!(budgets.trim(), "", "the only member could not be drained");
    summary["outage_seconds"].as_f64()
}

/// The run is killed while the new members join, then rolled back; the second one is left alone.
///
/// Returns the longest time without an acknowledged write.
pub fn scale_to_three(release: &Release) -> f64 {
    let set = || release.kubectl(&["get", "statefulset", release.kind.fullname, "-o", FIELDS]);
    let mut scale = SCALE.to_vec();
    if release.kind.driver == "manifests" {
        scale.push("--force-conflicts");
    }
    let before = set();
    let client = Client::start(release);
    let at = in_action("await-voters", Duration::from_secs(4));
    let killed = release.run_and_kill(&release.with_consent(&scale), at);
    assert_eq!(killed.code, -1, "{}", killed.text);
    release.run(&release.with_consent(&["rollback"])).expect(0);
    let gone = |ordinal| release.health_status(&release.member(ordinal)).is_none();
    wait_for("the new members to be gone", || gone(1) && gone(2));
    assert_eq!(release.health_status(&release.member(0)), Some(200));
    assert_eq!(set(), before);

    let output = release.run(&release.with_consent(&scale)).expect(0);
    let summary = output.summary();
    assert_eq!(
        summary["compared"].as_array().unwrap().len(),
        3,
        "{summary}"
    );
    assert_eq!(summary["parity"]["unexplained"], 0, "{summary}");
    let gap = client.end();
    assert!(gap < 5.0, "clients waited {gap} s");
    release.verify();
    if release.kind.driver == "helm" {
        release.expect_helm_agrees();
    }
    let budgets = list_budgets(release);
    assert!(budgets.contains("openbao"), "{budgets}");
    gap
}

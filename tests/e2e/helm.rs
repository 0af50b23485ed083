//! What `helm` writes: the injector's webhook, policies that refuse a write, and a `helm` that
//! fails.

use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::migration::MIGRATE;
use crate::release::{Kind, PLAIN, Release};
use crate::rollback::expect_rolled_back;

const WEBHOOKS: &str = "mutatingwebhookconfigurations";
const CA_BUNDLE: &str = "eA==";

/// Lists objects without a namespace that belong to the releases of a namespace.
fn list_global_objects(namespace: &str, kinds: &str) -> Vec<String> {
    let all = cluster().try_kubectl(&["get", kinds, "-o", "json"]);
    let all: Value = serde_json::from_str(&all.unwrap_or_default()).unwrap_or_default();
    let owned = all["items"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|it| {
            let (kind, name) = (it["kind"].as_str()?, it["metadata"]["name"].as_str()?);
            let owner = &it["metadata"]["annotations"]["meta.helm.sh/release-namespace"];
            let is_owned = owner == namespace || name.starts_with(&format!("{namespace}-openbao-"));
            is_owned.then(|| format!("{kind}/{name}"))
        });
    owned.collect()
}

/// Removes the chart's objects that outlive their namespace.
pub fn remove_global_objects(namespace: &str) {
    let kinds = format!("{WEBHOOKS},clusterroles,clusterrolebindings");
    for object in list_global_objects(namespace, &kinds) {
        cluster().try_kubectl(&["delete", &object]);
    }
}

impl Release {
    pub fn webhook_name(&self) -> String {
        let found = list_global_objects(&self.namespace, WEBHOOKS);
        found[0].split_once('/').unwrap().1.to_owned()
    }

    /// Writes the `caBundle` as the injector does.
    pub fn write_ca_bundle(&self) {
        let patch =
            json!([{"op": "add", "path": "/webhooks/0/clientConfig/caBundle", "value": CA_BUNDLE}]);
        let patch = format!("--patch={patch}");
        self.kubectl(&[
            "patch",
            WEBHOOKS,
            &self.webhook_name(),
            "--field-manager=vault-k8s",
            "--type=json",
            &patch,
        ]);
    }

    #[track_caller]
    pub fn expect_ca_bundle(&self) {
        let field = "jsonpath={.webhooks[0].clientConfig.caBundle}";
        assert_eq!(
            self.kubectl(&["get", WEBHOOKS, &self.webhook_name(), "-o", field]),
            CA_BUNDLE
        );
    }

    /// Rolls a finished migration back, cleans up, and expects the release as it was installed.
    pub fn roll_back_to_first_revision(&self) {
        self.roll_back_with_check(|_| ());
    }

    /// Does that with a check before the cleanup, which ends the tasks of the rollback.
    pub fn roll_back_with_check(&self, check: fn(&Self)) {
        self.expect_ca_bundle();
        self.run(&self.with_consent(&["rollback", "--lose-writes"]))
            .expect(0);
        let kept = [
            "get",
            "endpoints",
            "-l=openbao-active",
            "-o=jsonpath={..targetRef.name}",
        ];
        wait_for("the leader's Service to lead to the source", || {
            self.kubectl(&kept) == self.member(0)
        });
        check(self);
        self.run(&self.with_consent(&["cleanup", "--grace=0s"]))
            .expect(0);
        self.expect_first_revision();
        self.expect_ca_bundle();
    }

    fn expect_first_revision(&self) {
        expect_rolled_back(self);
        let status = cluster().helm(&[
            "status",
            self.kind.name,
            "-n",
            &self.namespace,
            "-o",
            "json",
        ]);
        let status: Value = serde_json::from_str(&status).unwrap();
        assert_eq!(status["info"]["status"], "deployed");
        assert_eq!(status["info"]["description"], "Rollback to 1");
        self.expect_objects_of_helm();
        let services = self.kubectl(&["get", "services", "-o", "name"]);
        assert!(!services.contains("-active"), "{services}");
    }
}

/// `helm` changes the release, and from then on each call of it fails.
pub fn full_rollback_serves_clients_while_helm_fails() -> Figures {
    let kind = Kind {
        overlays: &["ingress"],
        helm_4: true,
        ..PLAIN
    };
    let mut release = Release::install("helm-fails", kind);
    let program = release.directory.path().join("helm");
    let script = r#"#!/bin/sh
        case "$*" in
          version*) exec "$REAL_HELM" "$@" ;;
          *--dry-run*) ;;
          upgrade*) [ -e "$0.broken" ] || "$REAL_HELM" "$@"; touch "$0.broken" ;;
        esac
        [ -e "$0.broken" ] || exec "$REAL_HELM" "$@"
        echo "Error: broken for good" >&2
        exit 1"#;
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, PermissionsExt::from_mode(0o700)).unwrap();
    release.variables = vec![
        ("BAOCTL_HELM", program.into()),
        ("REAL_HELM", kind.helm().into()),
    ];
    let objects = [
        "get",
        "statefulset/openbao",
        "ingress/openbao",
        "-o",
        "jsonpath={.items[*].spec}",
    ];
    let before = release.kubectl(&objects);
    let failed = release.run_without_rollback(&MIGRATE);
    assert!(
        failed.code > 0 && failed.text.contains("broken for good"),
        "{}",
        failed.text
    );
    assert!(release.kubectl(&objects).contains("openbao-active"));

    let output = release.run(&release.with_consent(&["rollback"])).expect(0);
    expect_rolled_back(&release);
    assert_eq!(release.kubectl(&objects), before);
    release.expect_ca_bundle();

    // Another migration would take the revision on Raft for the one to return to.
    release.variables.clear();
    let refused = release.run(&["check", "--json"]).expect(5);
    assert!(
        refused.text.contains("revision 2 has raft storage"),
        "{}",
        refused.text
    );
    let end = output.events.iter().find(|it| it["event"] == "rolled-back");
    let leftovers = end.unwrap()["leftovers"].as_array().unwrap();
    let command = leftovers
        .first()
        .and_then(|it| it.as_str()?.split('`').nth(1))
        .filter(|it| it.starts_with("helm "))
        .unwrap_or_else(|| panic!("no command of helm first in {leftovers:?}"));
    let command = command.replacen("helm", kind.helm().to_str().unwrap(), 1);
    expect_success(&cluster().shell(&command).output().unwrap(), &command);
    release.expect_first_revision();
    Figures::default()
}

/// An admission policy for the namespace of a release.
struct Policy<'a>(&'a Release);

impl<'a> Policy<'a> {
    /// Refuses the requests for which `allows` is false, and waits until `probe` is refused.
    fn enforce(release: &'a Release, resource: &str, allows: &str, probe: &str) -> Self {
        let (version, name) = ("admissionregistration.k8s.io/v1", &release.namespace);
        let rule = json!({"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["UPDATE", "DELETE"], "resources": [resource]});
        let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": version, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": name},
                "spec": {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": allows}]}},
            {"apiVersion": version, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": name},
                "spec": {"policyName": name, "validationActions": ["Deny"], "matchResources": {
                    "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}}}}}]});
        cluster().apply(name, &objects.to_string());
        let probe = format!("kubectl -n {name} {probe} --dry-run=server");
        wait_for("the policy to apply", || {
            let output = cluster().shell(&probe).output().unwrap();
            String::from_utf8_lossy(&output.stderr).contains(allows)
        });
        Self(release)
    }
}

impl Drop for Policy<'_> {
    fn drop(&mut self) {
        let kinds = "validatingadmissionpolicy,validatingadmissionpolicybinding";
        cluster().try_kubectl(&["delete", kinds, &self.0.namespace]);
    }
}

/// The checks find each policy. One that comes after them stops `helm`, but not the rollback.
pub fn full_refused_write_is_found_or_rolled_back() -> Figures {
    let release = Release::install("refused-write", PLAIN);
    let annotate = "annotate statefulset openbao a=b --field-manager=helm";
    for (resource, allows, probe, found) in [
        (
            "statefulsets",
            "request.options.fieldManager != 'helm'",
            annotate,
            "the upgrade would fail",
        ),
        (
            "statefulsets",
            "object.spec.replicas > 1",
            annotate,
            "a rollback would fail",
        ),
        (
            "statefulsets/scale",
            "has(object.spec.replicas)",
            "scale statefulset openbao --replicas=0",
            "scaling StatefulSet openbao to 0",
        ),
        (
            "pods",
            "request.operation != 'DELETE'",
            "delete pod openbao-0",
            "deleting Pod openbao-0",
        ),
    ] {
        let _policy = Policy::enforce(&release, resource, allows, probe);
        let refused = release.run(&["check", "--json"]).expect(5);
        assert!(refused.text.contains(found), "{}", refused.text);
    }
    let policy = std::cell::OnceCell::new();
    let failed = release.run_with_listener(&release.with_consent(&MIGRATE), |event| {
        if event["event"] == "action-started" && event["action"] == "prepare-followers" {
            policy.get_or_init(|| Policy::enforce(&release, "statefulsets", "false", annotate));
        }
    });
    assert!(
        failed.text.contains("`helm upgrade` failed"),
        "{}",
        failed.text
    );
    failed.expect(10);
    expect_rolled_back(&release);
    Figures::default()
}

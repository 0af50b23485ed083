//! The API server refuses the values from before the move.

use serde_json::json;

use crate::client::Client;
use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::release::{PLAIN, Release};
use crate::rolling::run;

pub const OTHER_STORAGE: &str = "would configure another storage";
const POLICY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/guard.yaml");
const MIGRATE: [&str; 1] = ["migrate-raft"];

/// Does what an administrator does for an operator who may not make the policy.
pub fn apply_policy() {
    cluster().kubectl(&["apply", "--server-side", "--force-conflicts", "-f", POLICY]);
}

/// Lifts the guard as its guide says.
pub fn lift(release: &Release) {
    let name = release.kind.fullname;
    let (map, set) = (
        format!("configmap/{name}-config"),
        format!("statefulset/{name}"),
    );
    release.kubectl(&["label", &map, &set, "baoctl/guard-"]);
}

pub fn list_pods(release: &Release) -> String {
    let uids = "-o=jsonpath={.items[*].metadata.uid}";
    release.kubectl(&["get", "pods", "-l=component=server", uids])
}

/// Upgrades to the values of the first install, with more flags. Returns the error, if there is one.
fn deploy(release: &Release, helm: &std::path::Path, flags: &str) -> Result<(), String> {
    let (chart, values) = (
        cluster().chart.display(),
        cluster().values("standalone-file"),
    );
    let script = format!(
        "{} upgrade openbao {chart} -n {} -f {} {flags}",
        helm.display(),
        release.namespace,
        values.display()
    );
    let output = cluster().shell(&script).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    output.status.success().then_some(()).ok_or(said)
}

#[track_caller]
fn expect_refused(deployed: Result<(), String>, words: &str) -> String {
    let said = deployed.unwrap_err();
    assert!(said.contains(words), "{said}");
    said
}

/// Runs the command in backquotes that begins so, and returns its output.
#[track_caller]
fn run_printed(text: &str, start: &str) -> String {
    let printed = text.split('`').find(|it| it.starts_with(start));
    let printed = printed.unwrap_or_else(|| panic!("no `{start}` in {text}"));
    expect_success(&cluster().shell(printed).output().unwrap(), printed)
}

/// Tries the old values by force, and the saved ones with another place of the store.
fn expect_forced_and_moving_changes_refused(release: &Release, saved: &str) {
    let (chart, namespace) = (cluster().chart.display(), &release.namespace);
    let script = format!(
        "helm template openbao {chart} -n {namespace} -f {} -s templates/config.yaml -s templates/statefulset.yaml |
           kubectl apply -n {namespace} --force -f -",
        cluster().values("standalone-file").display()
    );
    let forced = cluster().shell(&script).output().unwrap();
    let said = String::from_utf8_lossy(&forced.stderr);
    assert!(
        said.contains(OTHER_STORAGE) && said.contains("needs 2 members"),
        "{said}"
    );

    let (values, file) = (
        std::fs::read_to_string(saved).unwrap(),
        release.directory.path().join("moved.yaml"),
    );
    std::fs::write(&file, values.replace("/openbao/data", "/openbao/data/raft")).unwrap();
    let deploy = |flags: String| deploy(release, &cluster().helm, &flags);
    let both =
        "is in /openbao/data, and this change would start its members empty in /openbao/data/raft";
    expect_refused(deploy(format!("-f {}", file.display())), both);
    let moved = format!("-f {saved} --set server.dataStorage.mountPath=/openbao");
    expect_refused(deploy(moved), "another mount of its volume");
}

/// Gives the cluster a policy without `reason`, and then a `HelmChart` of k3s for the release.
fn expect_harmful_guard_found_and_cured(release: &Release) {
    let shell = |script: &str| expect_success(&cluster().shell(script).output().unwrap(), script);
    let check = |code, words: &str| {
        let said = release.run(&["check"]).expect(code).text;
        assert!(said.contains(words), "{said}");
    };
    shell(&format!(
        "grep -v 'reason: Forbidden' {POLICY} | kubectl apply --server-side --force-conflicts -f -"
    ));
    let emptied = r#"--patch={"data": {"extraconfig-from-values.hcl": ""}}"#;
    wait_for("the earlier policy", || {
        let patch = [
            "-n",
            &release.namespace,
            "patch",
            "configmap/openbao-config",
            "--dry-run=server",
            emptied,
        ];
        let said = cluster().kubectl_command(&patch).output().unwrap().stderr;
        String::from_utf8_lossy(&said).contains("is invalid")
    });
    check(5, "outdated policy");
    run(release, &["repair"]);
    check(0, "Kubernetes refuses the old values");

    let kind = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "helmcharts.helm.cattle.io"},
        "spec": {"group": "helm.cattle.io", "scope": "Namespaced", "names": {"kind": "HelmChart", "plural": "helmcharts"},
            "versions": [{"name": "v1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}});
    cluster().apply(&release.namespace, &kind.to_string());
    wait_for("the kind", || {
        cluster()
            .try_kubectl(&["get", "helmcharts.helm.cattle.io"])
            .is_some()
    });
    let apply_chart = |policy: &str| {
        let chart = json!({"apiVersion": "helm.cattle.io/v1", "kind": "HelmChart",
            "metadata": {"name": "openbao"}, "spec": {"failurePolicy": policy}});
        cluster().apply(&release.namespace, &chart.to_string());
    };
    apply_chart("");
    check(5, "k3s would uninstall the release");
    run(release, &["repair"]);
    check(0, "the release has no guard, because k3s");
    apply_chart("abort");
    run(release, &["repair"]);
    cluster().kubectl(&["delete", "crd", "helmcharts.helm.cattle.io"]);
}

pub fn old_values_fail_and_the_saved_ones_deploy() -> Figures {
    let (release, helm) = (Release::install("guard", PLAIN), &cluster().helm);
    let asked = release.run(&[&MIGRATE[..], &["--yes"]].concat()).expect(3);
    assert!(
        asked.text.contains("then refuses the old values"),
        "{}",
        asked.text
    );
    let moved = release.run(&release.with_consent(&["resume"])).expect(0);
    assert!(
        moved
            .finished("guard-release")
            .starts_with("Kubernetes refuses")
    );
    let line = moved.finished("save-values");
    let file = line
        .split(" -f ")
        .last()
        .unwrap()
        .split(' ')
        .next()
        .unwrap();
    let (pods, client) = (list_pods(&release), Client::start(&release));

    let said = expect_refused(deploy(&release, helm, ""), OTHER_STORAGE);
    assert!(said.contains("server.ha.replicas=3"), "{said}");
    let by_helm_4 = deploy(
        &release,
        &cluster().helm_4,
        "--server-side=true --force-conflicts",
    );
    expect_refused(by_helm_4, OTHER_STORAGE);
    let single = deploy(
        &release,
        helm,
        &format!("-f {file} --set server.ha.replicas=1"),
    );
    expect_refused(single, "needs 2 members for its quorum");
    expect_forced_and_moving_changes_refused(&release, file);
    let checked = release.run(&["check"]).expect(0).text;
    assert!(!checked.contains("the guard is lifted"), "{checked}");
    let values = run_printed(&checked, "helm get values");
    assert!(values.contains("replicas: 3"), "{values}");
    deploy(&release, helm, &format!("-f {file}")).unwrap();
    assert_eq!(list_pods(&release), pods);
    let gap = client.end_without_errors();
    release.verify();
    release.expect_helm_agrees();

    // The guard has outlasted that deployment, and the printed line lifts it.
    expect_refused(deploy(&release, helm, ""), OTHER_STORAGE);
    run_printed(&said, "kubectl label");
    let emptied = r#"--patch={"data": {"extraconfig-from-values.hcl": ""}}"#;
    release.kubectl(&[
        "patch",
        "configmap/openbao-config",
        "--dry-run=server",
        emptied,
    ]);
    run_printed(&release.run(&["check"]).expect(0).text, "kubectl label");
    expect_refused(deploy(&release, helm, ""), OTHER_STORAGE);
    Figures {
        client: Some(gap),
        ..Figures::default()
    }
}

/// It removes the policy that all other cases share.
pub fn full_run_makes_the_policy_or_names_who_can() -> Figures {
    let (release, helm) = (Release::install("guard-rights", PLAIN), &cluster().helm);
    cluster().kubectl(&["delete", "-f", POLICY]);
    let single = [&MIGRATE[..], &["--voters=1"]].concat();
    let moved = release.run(&release.with_consent(&single)).expect(0);
    let tasks = moved.summary()["leftovers"].to_string();
    assert!(tasks.contains("baoctl docs guard-policy"), "{tasks}");

    let role = format!("{}-policies", release.namespace);
    let script = format!(
        "kubectl delete clusterrole,clusterrolebinding {role} --ignore-not-found
         kubectl create clusterrole {role} --verb=create,patch \
           --resource=validatingadmissionpolicies,validatingadmissionpolicybindings
         kubectl create clusterrolebinding {role} --clusterrole={role} --serviceaccount={}:baoctl",
        release.namespace
    );
    expect_success(&cluster().shell(&script).output().unwrap(), &script);
    run(&release, &["scale", "--voters=3"]);
    expect_refused(deploy(&release, helm, ""), "needs 2 members");

    // The later runs take the values of the deployed revision, and not the refused ones.
    run(&release, &["rollback"]);
    let said = expect_refused(deploy(&release, helm, ""), OTHER_STORAGE);
    assert!(said.contains("server.ha.replicas=1"), "{said}");
    run(&release, &["scale", "--voters=3"]);
    release.verify();
    expect_harmful_guard_found_and_cured(&release);
    expect_refused(deploy(&release, helm, ""), OTHER_STORAGE);

    cluster().helm(&["uninstall", "openbao", "-n", &release.namespace]);
    deploy(&release, helm, "--install").unwrap();
    deploy(&release, helm, "--set server.logLevel=debug").unwrap();
    Figures::default()
}

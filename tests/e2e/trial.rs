//! Releases whose members would not work on Raft: the trial finds that before the outage.

use std::cell::RefCell;

use serde_json::{Value, json};

use crate::cluster::cluster;
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME, verify_migration};
use crate::release::{Kind, PLAIN, Release};

/// Expects a refusal with these words, a source that was never sealed, and no leftover of the
/// trial.
pub fn expect_refusal(release: &Release, command: &[&str], words: &str) {
    let output = release.run(&release.with_consent(command));
    let text = &output.text;
    assert!(output.code > 0 && text.contains(words), "{text}");
    let seals = |it: &Value| it["event"] == "action-started" && it["action"] == "seal-source";
    assert!(!output.events.iter().any(seals), "{text}");
    release.expect_unchanged_source();
    let left = release.kubectl(&["get", "pods,configmaps,networkpolicies", "-o", "name"]);
    assert!(!left.contains("baoctl-trial"), "{left}");
}

fn set_automount(release: &Release, value: bool) {
    let patch = json!({"automountServiceAccountToken": value}).to_string();
    release.kubectl(&["patch", "serviceaccount", "openbao", "-p", &patch]);
}

/// The service account has no token, and the certificate names the Service and no member.
pub fn full_trial_refuses_a_missing_token_then_joins_by_the_service_name() -> Figures {
    let kind = Kind {
        overlays: &["tls", "tls-of-service"],
        tls: true,
        ..PLAIN
    };
    let release = Release::install("trial", kind);
    set_automount(&release, false);
    expect_refusal(&release, &MIGRATE, "serviceaccount/token: no such file");
    set_automount(&release, true);

    let (pods, endpoints) = (RefCell::new(String::new()), RefCell::new(String::new()));
    let watch = |event: &Value| {
        if event["event"] != "action-started"
            || event["action"] != "open-ports"
            || !pods.borrow().is_empty()
        {
            return;
        }
        let get = [
            "-n",
            &release.namespace,
            "get",
            "pod",
            "baoctl-trial-openbao-0",
            "baoctl-trial-openbao-1",
            "-o",
            "json",
        ];
        crate::cluster::wait_for("both trial members", || {
            *endpoints.borrow_mut() += &release.kubectl(&["get", "endpointslices", "-o", "json"]);
            let found = cluster().try_kubectl(&get);
            found.map(|it| pods.replace(it)).is_some()
        });
        *endpoints.borrow_mut() += &release.kubectl(&["get", "endpointslices", "-o", "json"]);
    };
    let output = release.run_with_listener(&release.with_consent(&RESUME), watch);
    let output = output.expect(0);
    assert!(!endpoints.take().contains("baoctl-trial"));
    let pods = pods.take();
    for gone in ["persistentVolumeClaim", "openbao-unseal", "postStart"] {
        assert!(!pods.contains(gone), "{gone} in {pods}");
    }
    let pods: Value = serde_json::from_str(&pods).unwrap();
    let [first, second] = [0, 1].map(|it| &pods["items"][it]["spec"]);
    assert_ne!(first["nodeName"], second["nodeName"]);
    assert_eq!(second["serviceAccountName"], "openbao");
    let diff = r#"leader_tls_servername = \"openbao.e2e-trial.svc\""#;
    let config = release.kubectl(&["get", "configmap", "openbao-config", "-o", "json"]);
    assert!(config.contains(diff), "{config}");
    let reached = "Service openbao-active leads to an unsealed member";
    assert!(output.text.contains(reached), "{}", output.text);
    verify_migration(&release, &output)
}

/// Both would stop the run only after it had said that it is ready.
pub fn full_unsealer_and_secret_without_the_key_are_refused_by_the_checks() -> Figures {
    let release = Release::install("unsealer", PLAIN);
    let check = |code: i32, words: &str| {
        let output = release.run(&["check", "--json"]).expect(code);
        assert!(output.text.contains(words), "{}", output.text);
    };
    let script =
        "while :; do sleep 10; bao operator unseal -address=http://openbao:8200 $KEY; done";
    let image = format!("--image={}", crate::client::IMAGE);
    release.kubectl(&[
        "create",
        "deployment",
        "opener",
        &image,
        "--",
        "sh",
        "-c",
        script,
    ]);
    release.kubectl(&["rollout", "status", "deployment/opener"]);
    check(5, "Deployment e2e-unsealer/opener would unseal the source");
    release.kubectl(&[
        "annotate",
        "pod",
        "-l",
        "app=opener",
        "baoctl/unseals=false",
    ]);
    check(0, "found no workload that unseals the server");

    let rename = r#"[{"op": "move", "from": "/data/unseal-key", "path": "/data/unseal.key"}]"#;
    release.kubectl(&[
        "patch",
        "secret",
        "openbao-unseal",
        "--type=json",
        "-p",
        rename,
    ]);
    check(5, "Secret openbao-unseal has no field unseal-key");
    Figures::default()
}

/// Each of these works on file storage.
pub fn full_trial_refuses_members_that_form_no_cluster() -> Figures {
    for (overlays, words) in [
        (&["clustering-off"], "disable clustering cannot be set"),
        (&["probe-of-leader"], "fails its readiness probe"),
    ] {
        let release = Release::install(overlays[0], Kind { overlays, ..PLAIN });
        expect_refusal(&release, &MIGRATE, words);
    }
    Figures::default()
}

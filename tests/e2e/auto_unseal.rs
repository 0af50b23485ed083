//! Releases whose server unseals itself.

use serde_json::json;

use crate::api::Api;
use crate::client::{Client, IMAGE};
use crate::cluster::{cluster, wait_for};
use crate::direct::kill_everywhere;
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME};
use crate::release::{Kind, PLAIN, Release, is_running};
use crate::restore_snapshot::{restore_after_loss, restored};
use crate::rollback::expect_rolled_back;

/// The key and the token of the seals.
pub const CANARY: &str = "Y2FuYXJ5LW9mLXRoaXJ0eS10d28tYnl0ZXMtaW4taXQ=";
const STATIC: Kind = Kind {
    overlays: &["no-hook", "seal-static"],
    ..PLAIN
};

fn set_credential(namespace: &str, credential: &str) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "seal"}, "stringData": {"key": credential}});
    cluster().apply(namespace, &secret.to_string());
}

/// Creates what the seal of a release needs, if it has one.
pub fn start_seal(namespace: &str, kind: Kind) {
    if kind.overlays.iter().any(|it| it.starts_with("seal-")) {
        set_credential(namespace, CANARY);
    }
    if !kind.overlays.contains(&"seal-transit") {
        return;
    }
    let token = format!("-dev-root-token-id={CANARY}");
    let command = [
        "bao",
        "server",
        "-dev",
        "-dev-no-store-token",
        "-dev-listen-address=0.0.0.0:8200",
        &token,
    ];
    let metadata = json!({"name": "transit", "labels": {"app": "transit"}});
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "Pod", "metadata": metadata,
         "spec": {"containers": [{"name": "bao", "image": IMAGE, "command": command}]}},
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata,
         "spec": {"selector": {"app": "transit"}, "ports": [{"port": 8200}]}},
    ]});
    cluster().apply(namespace, &objects.to_string());
    let open = || Api::open(namespace, "transit", false, CANARY);
    wait_for("the transit server", || {
        is_running(namespace, "transit") && open().get("sys/mounts/secret").0 == 200
    });
    open().put("sys/mounts/transit", &json!({"type": "transit"}));
    open().put("transit/keys/bao", &json!({}));
}

/// Returns a token of the user that the overlay `initialize` makes.
pub fn log_in(api: &Api) -> String {
    wait_for("the server to initialise itself", || {
        api.get("sys/health").0 == 200
    });
    let mut token = None;
    wait_for("its user", || {
        let body = json!({"password": "canary-password"});
        let (_, answer) = crate::api::runtime().block_on(api.send(
            reqwest::Method::POST,
            "auth/userpass/login/admin",
            Some(&body),
        ));
        token = answer["auth"]["client_token"].as_str().map(str::to_owned);
        token.is_some()
    });
    token.unwrap()
}

/// Expects no credential in this output, the journal, its copy in the cluster and the report.
fn expect_hidden(release: &Release, output: &str) {
    let read = |name: &str| std::fs::read_to_string(release.work().join(name)).unwrap();
    let all = [output, &read("journal.jsonl"), &read("report.md")].concat();
    assert!(!all.contains(CANARY) && !all.contains("canary-password"));
}

/// Traps 74 and 75.
pub fn full_server_that_initialised_itself_moves_without_a_token() -> Figures {
    let kind = Kind {
        overlays: &["no-hook", "seal-static", "initialize"],
        ..PLAIN
    };
    let release = Release::install("initialize", kind);
    let client = Client::start(&release);
    let migrate = [&MIGRATE[..], &["--accept=keys-token"]].concat();
    let output = release.run(&release.with_consent(&migrate)).expect(0);
    let client = Some(client.end());
    let summary = output.summary();
    assert!(
        summary["facts"]["left out"].is_string()
            && summary["facts"]["before the first unseal"].is_string(),
        "{summary}"
    );
    println!(
        "    without a token: {} of {}, {}",
        summary["outage_seconds"], summary["expected"], summary["outage_parts"]
    );
    release.verify();
    release.expect_helm_agrees();
    assert!(
        !release
            .kubectl(&[
                "get",
                "configmap",
                "openbao-config",
                "-o",
                "jsonpath={.data}"
            ])
            .contains("initialize")
    );
    expect_hidden(&release, &output.text);

    release
        .run(&release.with_consent(&["rollback", "--lose-writes"]))
        .expect(0);
    expect_rolled_back(&release);
    Figures {
        outage: summary["outage_seconds"].as_f64(),
        client,
    }
}

pub fn full_static_source_is_rolled_back_then_killed_in_each_step() -> Figures {
    kill_everywhere(&Release::install("static-killed", STATIC), &MIGRATE)
}

/// The token is in the configuration, and no helm keeps the old one for the rollback.
pub fn full_transit_source_is_rolled_back_then_killed_in_each_step() -> Figures {
    let kind = Kind {
        overlays: &["no-hook", "seal-transit"],
        driver: "manifests",
        ..PLAIN
    };
    let release = Release::install("transit-killed", kind);
    let figures = kill_everywhere(&release, &["migrate-raft", "--force-conflicts"]);
    expect_hidden(&release, "");
    let output = release
        .run(&release.with_consent(&["rollback", "--lose-writes"]))
        .expect(0);
    expect_rolled_back(&release);
    expect_hidden(&release, &output.text);
    figures
}

pub fn full_broken_seal_is_refused_and_its_stopped_server_rescued_scaled_and_restored() -> Figures {
    let release = Release::install("seal-rescued", STATIC);
    let run = |words: &[&str]| release.run(&release.with_consent(words));
    run(&["migrate-raft", "--until=record-keys"]).expect(0);
    set_credential(&release.namespace, &CANARY.replace('Y', "Z"));
    let refused = run(&RESUME).expect(1);
    assert!(
        refused.text.contains("message authentication failed"),
        "{}",
        refused.text
    );
    release.expect_unchanged_source();
    run(&["rollback"]).expect(0);
    set_credential(&release.namespace, CANARY);

    crate::rescue::upgrade(&release);
    run(&["migrate-raft", "--voters=1"]).expect(0);
    run(&["cleanup", "--grace=0s"]).expect(0);
    restored(&release, &run(&["scale"]).expect(0));

    crate::backup::schedule(&release);
    restore_after_loss(&release);
    Figures::default()
}

pub fn full_seal_that_needs_a_sidecar_is_tried_with_it_once_it_is_named() -> Figures {
    let overlays = &["no-hook", "seal-of-sidecar"];
    let release = Release::install("seal-sidecar", Kind { overlays, ..PLAIN });
    let refused = release.run(&release.with_consent(&["migrate-raft", "--voters=1"]));
    assert!(
        refused.code != 0 && refused.text.contains("without these sidecars: seal-agent"),
        "{}",
        refused.text
    );
    let resume_with = |name: &str| {
        let named = format!("baoctl/trial-sidecars={name}");
        release.kubectl(&["annotate", "--overwrite", "statefulset", "openbao", &named]);
        release.run(&release.with_consent(&RESUME))
    };
    let refused = resume_with("agent");
    assert!(
        refused.code != 0 && refused.text.contains("its sidecars are"),
        "{}",
        refused.text
    );
    release.expect_unchanged_source();
    resume_with("seal-agent").expect(0);
    let api = release.api(&release.member(0));
    assert_eq!(api.seal_status()["storage_type"], "raft");
    assert_eq!(api.get("secret/app/1").0, 200);
    Figures::default()
}

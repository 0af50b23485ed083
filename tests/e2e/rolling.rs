//! A cluster that was installed on Raft gets other keys, another seal and a newer version.

use std::time::Duration;

use serde_json::{Value, json};

use crate::auto_unseal::CANARY;
use crate::client::Client;
use crate::cluster::wait_for;
use crate::figures::Figures;
use crate::operator::in_action;
use crate::release::{Kind, PLAIN, Release};

pub const STATIC: &str =
    "seal \"static\" {\n  current_key_id = \"one\"\n  current_key = \"env://SEAL_KEY\"\n}\n";
pub const UPGRADE: [&str; 2] = ["upgrade", "--to=2.7.2"];

pub fn await_serving(release: &Release) {
    wait_for("three members to serve", || {
        let found = release.members().map(|it| release.health_status(&it));
        found.contains(&Some(200)) && found.iter().all(|it| matches!(it, Some(200 | 429 | 473)))
    });
    // Until a standby has reached its leader it redirects, to a name that only pods resolve.
    wait_for("each member to answer clients", || {
        let ask = |it: &String| release.api(it).get("auth/token/lookup-self").0;
        release.members().iter().all(|it| ask(it) != 0)
    });
    wait_for("three voters", || {
        let api = release.api(&release.member(0));
        let peers = api.get("sys/storage/raft/configuration").1;
        peers.to_string().matches(r#""voter":true"#).count() == 3
    });
}

/// Runs a command that must succeed. Its output must not have the seal's key.
pub fn run(release: &Release, words: &[&str]) {
    let output = release.run(&release.with_consent(words)).expect(0);
    assert!(!output.text.contains(CANARY));
}

#[track_caller]
pub fn expect_each(release: &Release, field: &str, value: &Value) {
    release.verify();
    for member in release.members() {
        assert_eq!(release.api(&member).seal_status()[field], *value);
    }
    if release.kind.driver == "helm" {
        release.expect_helm_agrees();
    }
}

/// Traps 43 and 44: the default readiness probe, a liveness probe and an unseal hook.
pub fn full_probes_and_hook_survive_new_keys_a_seal_and_an_upgrade() -> Figures {
    let kind = Kind {
        overlays: &["ha-raft", "exec-probe", "liveness-probe"],
        ..PLAIN
    };
    change_all(&Release::install("rolling", kind))
}

pub fn full_cluster_of_kubectl_gets_new_keys_a_seal_and_an_upgrade() -> Figures {
    let kind = Kind {
        overlays: &["ha-raft"],
        driver: "manifests",
        ..PLAIN
    };
    change_all(&Release::install("rolling-kubectl", kind))
}

/// The seal migration and the upgrade are each killed and rolled back, then left alone.
fn change_all(release: &Release) -> Figures {
    let file = |name: &str| release.directory.path().join(name).display().to_string();
    let (seal, keys) = (file("seal.hcl"), file("keys.json"));
    let read = |kind: &str, name: &str, path: &str| {
        release.kubectl(&["get", kind, name, "-o", &format!("jsonpath={path}")])
    };
    let settings = || {
        let config = read("configmap", "openbao-config", "{.data}");
        (config, read("statefulset", "openbao", "{.spec.template}"))
    };
    let share = || read("secret", "openbao-unseal", "{.data.unseal-key}");
    let kill_and_roll_back = |words: &[&str]| {
        let before = settings();
        let at = in_action("roll-members", Duration::from_secs(8));
        let killed = release.run_and_kill(&release.with_consent(words), at);
        assert_eq!(killed.code, -1, "{}", killed.text);
        run(release, &["rollback"]);
        assert_eq!(settings(), before);
    };
    await_serving(release);
    let client = Client::start(release);

    let old = share();
    let rotate = ["rotate-keys", "--shares=5", "--threshold=3", "--out", &keys];
    let refused = release.run(&release.with_consent(&rotate)).expect(5).text;
    assert!(refused.contains("add --accept keys-out"), "{refused}");
    assert_eq!(share(), old);
    run(release, &[&rotate[..], &["--accept=keys-out"]].concat());
    assert_ne!(share(), old);
    release.expect_hook_unseals();
    expect_each(release, "t", &json!(3));

    kill_and_roll_back(&UPGRADE);
    expect_each(release, "version", &json!("2.6.2"));

    std::fs::write(&seal, STATIC).unwrap();
    for (name, end) in [("seal", ""), ("of-a-file", "\n")] {
        let key = format!("--from-literal=SEAL_KEY={CANARY}{end}");
        release.kubectl(&["create", "secret", "generic", name, &key]);
    }
    let refused = release.run(&["migrate-seal", "--seal", &seal, "--seal-secret=of-a-file"]);
    assert!(refused.expect(2).text.contains("SEAL_KEY has a line end"));
    let migrate = ["migrate-seal", "--seal", &seal, "--seal-secret=seal"];
    kill_and_roll_back(&migrate);
    expect_each(release, "type", &json!("shamir"));
    run(release, &[&migrate[..], &["--keys-file", &keys]].concat());
    expect_each(release, "type", &json!("static"));
    assert!(share().is_empty() && !settings().1.contains("postStart"));

    let preview = release.run(&[&UPGRADE[..], &["--image=other/bao:2.7.2", "--dry-run"]].concat());
    assert!(preview.text.contains("other/bao:2.7.2"), "{}", preview.text);
    let image = crate::client::IMAGE.replace("2.6.2", "2.7.2");
    run(release, &[&UPGRADE[..], &["--image", &image]].concat());
    let gap = client.end();
    expect_each(release, "version", &json!("2.7.2"));
    let restarts = "jsonpath={.items[*].status.containerStatuses[*].restartCount}";
    assert_eq!(release.kubectl(&["get", "pods", "-o", restarts]), "0 0 0");

    run(release, &["rollback", "--lose-writes"]);
    await_serving(release);
    expect_each(release, "version", &json!("2.6.2"));
    Figures {
        outage: None,
        client: Some(gap),
    }
}

//! Two servers on an external storage, whose data moves to the release beside them.

use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::client::Client;
use crate::cluster::{cluster, wait_for};
use crate::databases::{Database, PASSWORD};
use crate::figures::Figures;
use crate::operator::{CommandOutput, in_action};
use crate::release::{Kind, PLAIN, Release};
use crate::vault::{render_vault, unseal_followers};

const FILE_STANZA: &str = "storage \"file\" {\n      path = \"/vault/data\"\n    }";

/// The connection string is a variable from a Secret.
pub fn full_two_servers_on_postgresql_move_and_roll_back() -> Figures {
    let database = Database::postgresql();
    let variable =
        "{name: BAO_PG_CONNECTION_URL, valueFrom: {secretKeyRef: {name: storage, key: it}}}";
    let manifest = render_vault()
        .replace("vault server", "bao server")
        .replace("vault status", "bao status")
        .replace("disable_mlock = true", "")
        .replace("{name: HOME, value: /home/vault}", variable)
        .replace(
            FILE_STANZA,
            r#"storage "postgresql" { ha_enabled = "true" }"#,
        );
    let release = start("postgresql", &manifest, &database.url());
    let api = release.api("vault-0");
    api.put("sys/namespaces/team", &json!({}));
    api.put("team/sys/mounts/own", &json!({"type": "kv"}));
    api.put("team/own/app", &json!({"of": "team"}));
    let migrate = ["migrate-raft", "--source=vault", "--take-services"];
    refuse_password(
        &release,
        &migrate,
        &database.url(),
        "password authentication failed",
    );

    run(&release, &[&migrate[..], &["--until=record-keys"]].concat()).expect(0);
    database.query(include_str!("../cluster/noise.sql"));
    let text = run(&release, &["resume", "--no-rollback"]).text;
    assert!(text.contains("two copies of the storage differ"), "{text}");
    database.query("drop function noise cascade; delete from openbao_kv_store where key = 'noise'");
    roll_back(&release, "postgresql", &["rollback"]);
    // The followers' PVCs stay, without pods.
    let check = ["check", "--source=vault"];
    let accept = release.check_in_part(&check);
    let unread = ["cannot read the volume of openbao-1"];
    let text = release.expect_words(&[&check[..], &[&accept]].concat(), 0, &unread);
    assert!(!text.contains("no member has any data"), "{text}");

    let figures = move_with_client(&release, &migrate);
    // Tables in the wrong layout show at the second unseal.
    release.expect_hook_unseals();
    let found = release.api("openbao-0").get("team/own/app").1;
    assert_eq!(found["data"]["of"], "team");
    roll_back(&release, "postgresql", &["rollback", "--lose-writes"]);
    figures
}

/// The stanza is a second file, in a Secret.
pub fn full_vault_on_consul_moves_and_rolls_back() -> Figures {
    let database = Database::consul();
    let address = &database.address;
    let stanza = format!(
        r#"storage "consul" {{ address = "{address}", path = "safe", token = "{PASSWORD}" }}"#
    );
    let manifest = render_vault()
        .replace("server -config", "server -config=/vault/audit/it -config")
        .replace(
            "audit\n          emptyDir: {}",
            "audit\n          secret: {secretName: storage}",
        )
        .replace(FILE_STANZA, "");
    let release = start("consul", &manifest, &stanza);
    let refused = release.run(&["check", "--vault=vault"]).expect(5).text;
    assert!(refused.contains("active.vault.service.consul"), "{refused}");
    let accept = "--accept=server-registration";
    let check = ["check", "--vault=vault", accept];
    release.expect_words(&check, 5, &["the storage was not read"]);
    assert!(release.check_in_part(&check).contains("data-entries"));
    let migrate = ["migrate-vault", "--take-services", accept];
    refuse_password(&release, &migrate, &stanza, "ACL not found");
    let figures = move_with_client(&release, &migrate);
    let report = release.run(&["report"]).expect(0).text;
    roll_back(&release, "consul", &["rollback", "--lose-writes"]);

    // The printed command deletes the server's keys, and no others.
    release.kubectl(&["delete", "statefulset", "vault", "--cascade=foreground"]);
    database.run_consul("consul kv put safe-prod/key value");
    let advice = report.split('`').find(|it| it.starts_with("consul kv"));
    database.run_consul(advice.unwrap_or_else(|| panic!("{report}")));
    assert_eq!(
        database.run_consul("consul kv get -keys").trim(),
        "safe-prod/"
    );
    figures
}

/// Starts two servers without volumes, as the charts do with `server.ha`.
fn start(case: &str, manifest: &str, secret: &str) -> Release {
    let kind = Kind {
        overlays: &["beside-vault"],
        ..PLAIN
    };
    let namespace = Release::deploy(case, kind);
    write_secret(&namespace, secret);
    let (manifest, _) = manifest.split_once("  volumeClaimTemplates").unwrap();
    let manifest = manifest.replace("- {name: data, mountPath: /vault/data}", "");
    cluster().apply(&namespace, &manifest.replace("replicas: 1", "replicas: 2"));
    let selector = json!({"app.kubernetes.io/name": "vault", "vault-active": "true"});
    let active = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "vault-active"},
        "spec": {"selector": selector, "ports": [{"port": 8200}]},
    });
    cluster().apply(&namespace, &active.to_string());
    let release = Release::fill(namespace, "vault-0", kind);
    unseal_followers(&release, 2);
    release
}

fn write_secret(namespace: &str, text: &str) {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "storage"},
        "stringData": {"it": text},
    });
    cluster().apply(namespace, &secret.to_string());
}

/// Runs a command, and expects the credential neither in its output nor in its files.
fn run(release: &Release, args: &[&str]) -> CommandOutput {
    let output = release.run(&release.with_consent(args));
    assert!(!output.text.contains(PASSWORD), "{}", output.text);
    let found = Command::new("grep")
        .args(["-rl", PASSWORD])
        .arg(release.work())
        .status();
    assert_eq!(found.unwrap().code(), Some(1));
    output
}

fn refuse_password(release: &Release, migrate: &[&str], secret: &str, cause: &str) {
    let wrong = secret.replace(PASSWORD, &format!("{PASSWORD}-2"));
    write_secret(&release.namespace, &wrong);
    let text = run(release, migrate).expect(5).text;
    assert!(text.contains(cause), "{text}");
    assert_eq!(release.health_status("vault-0"), Some(200));
    write_secret(&release.namespace, secret);
}

/// Kills the run in the final copy, and resumes it. Afterwards no old server starts.
fn move_with_client(release: &Release, migrate: &[&str]) -> Figures {
    let client = Client::start_at(release, "vault");
    let in_it = in_action("copy-sealed-data", Duration::from_millis(700));
    release
        .run_and_kill(&release.with_consent(migrate), in_it)
        .expect(-1);
    let outage = run(release, &["resume"]).expect(0).expect_parity();
    let gap = client.end();
    release.verify();
    assert_eq!(
        read_selector(release, "vault-active"),
        read_selector(release, "vault")
    );
    let refusal = run(release, &["rollback", "--keep-writes"]).expect(5).text;
    assert!(refusal.contains("returns only to a server"), "{refusal}");

    release.kubectl(&["scale", "statefulset", "vault", "--replicas=1"]);
    wait_for("the old server to refuse its storage", || {
        let log = cluster().try_kubectl(&["-n", &release.namespace, "logs", "vault-0"]);
        log.is_some_and(|it| it.contains("Storage migration in progress"))
    });
    release.kubectl(&["scale", "statefulset", "vault", "--replicas=0"]);
    Figures {
        outage: Some(outage),
        client: Some(gap),
    }
}

fn read_selector(release: &Release, service: &str) -> String {
    release.kubectl(&["get", "service", service, "-ojsonpath={.spec.selector}"])
}

fn roll_back(release: &Release, storage: &str, args: &[&str]) {
    run(release, args).expect(0);
    assert!(read_selector(release, "vault-active").contains("vault-active"));
    for api in ["vault-0", "vault-1"].map(|it| release.api(it)) {
        assert_eq!(api.seal_status()["storage_type"], storage);
        wait_for("the old data", || {
            api.get("secret/app/7").1["data"]["of"] == "7"
        });
    }
    let pods = release.kubectl(&["get", "pods", "-o=name"]);
    assert!(!pods.contains("baoctl-storage"), "{pods}");
}

//! A HashiCorp Vault whose data moves to the release of OpenBao beside it.

use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::addresses::list_endpoints;
use crate::api::Api;
use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::operator::in_action;
use crate::release::{Kind, PLAIN, Release};

const VAULT: &str = "vault-0";
const ACCEPT: &str = "--accept=server-plugins";
const MIGRATE: [&str; 3] = ["migrate-vault", "--take-services", ACCEPT];

pub fn full_vault_moves_to_the_release_beside_it() -> Figures {
    move_vault("vault", 1)
}

pub fn full_vault_on_raft_moves_to_the_release_beside_it() -> Figures {
    move_vault("vault-raft", 3)
}

/// Kills the run in the outage and rolls it back, kills it there again, and resumes it.
///
/// A Vault with several members is on Raft, and another one on file storage.
fn move_vault(case: &str, members: u32) -> Figures {
    let kind = Kind {
        overlays: &["beside-vault"],
        shares: 5,
        threshold: 3,
        entries: 4800,
        ..PLAIN
    };
    let namespace = Release::deploy(case, kind);
    start_vault(&namespace, members);
    let release = Release::fill(namespace, VAULT, kind);
    unseal_followers(&release, members);
    await_voters(&release, members);
    let clients = Clients::add(&release);
    declare_audit_device(&release);

    let refused = release.run(&release.with_consent(&MIGRATE[..2])).expect(5);
    assert!(refused.text.contains("add --accept server-plugins"));
    let output = release
        .run(&["check", "--vault", "vault", "--json", ACCEPT])
        .expect(0);
    for words in [
        "vault-0, version 1.21.4",
        "community edition of HashiCorp Vault",
        "secrets engine aws/ (aws: openbao-plugin-secrets-aws)",
        "auth method github/ (github: openbao-plugin-auth-github)",
        "1 audit device of the Vault; the release's stanzas take their place: file/",
    ] {
        assert!(output.text.contains(words), "{}", output.text);
    }

    let in_it = in_action("copy-sealed-data", Duration::ZERO);
    let killed = release.run_and_kill(&release.with_consent(&MIGRATE), in_it);
    assert_eq!(killed.code, -1, "{}", killed.text);
    release.run(&release.with_consent(&["rollback"])).expect(0);
    clients.verify(&release.api(VAULT), "the vault after a rollback");
    let empty = release.health_status(&release.member(0));
    assert!(matches!(empty, None | Some(501)), "{empty:?}");

    let in_it = in_action("write-store", Duration::from_secs(1));
    let killed = release.run_and_kill(&release.with_consent(&MIGRATE), in_it);
    assert_eq!(killed.code, -1, "{}", killed.text);
    let output = release.run(&release.with_consent(&["resume"])).expect(0);
    let outage = output.expect_parity();
    release.verify();
    for member in release.members() {
        clients.verify(&release.api(&member), &member);
    }
    assert_eq!(list_endpoints(&release, "vault"), release.members());
    let replicas = [
        "get",
        "statefulset",
        "vault",
        "-o",
        "jsonpath={.spec.replicas}",
    ];
    assert_eq!(release.kubectl(&replicas), "0", "the Vault is stopped");
    expect_audit(&release);
    lose_and_repair_service(&release);
    release.expect_hook_unseals();
    release.verify();
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// Applies the Service of the Vault again, as its installer would.
fn lose_and_repair_service(release: &Release) {
    let manifest = render_vault();
    let is_service = |it: &&str| it.contains("kind: Service\nmetadata:\n  name: vault\n");
    cluster().apply(
        &release.namespace,
        manifest.split("---\n").find(is_service).unwrap(),
    );
    let said = release.run(&["check"]).expect(5).text;
    assert!(
        said.contains("Service vault leads to the old server again"),
        "{said}"
    );
    release.run(&release.with_consent(&["repair"])).expect(0);
    wait_for("the Service to follow", || {
        list_endpoints(release, "vault") == release.members()
    });
    let said = release.run(&["check"]).expect(5).text;
    let mut failed = said.lines().filter(|it| it.contains(": fail: "));
    // The plugins that the run has named are still missing.
    assert!(failed.all(|it| it.contains("server-mounts")), "{said}");
}

/// Expects that a run which would end the auditing needs a flag. Then gives the release a stanza.
fn declare_audit_device(release: &Release) {
    let said = release.run(&release.with_consent(&MIGRATE)).expect(5).text;
    let named = [
        "but the release declares no audit device",
        "/vault/audit/audit.log",
        "--lose-audit",
    ];
    assert!(named.iter().all(|it| said.contains(it)), "{said}");
    release
        .run(&["check", "--vault=vault", "--lose-audit", ACCEPT])
        .expect(0);
    let (chart, namespace) = (cluster().chart.to_str().unwrap(), &release.namespace);
    let config = "server.standalone.config=listener \"tcp\" {\n  tls_disable = 1\n  address = \"[::]:8200\"\n}\n\
                  storage \"file\" {\n  path = \"/openbao/data\"\n}\n\
                  audit \"file\" \"file\" {\n  options = { file_path = \"stdout\" }\n}\n";
    let upgrade = ["upgrade", "openbao", chart, "--reuse-values"];
    cluster().helm(&[&upgrade[..], &["-n", namespace, "--set-literal", config]].concat());
}

/// Expects that the leader logs a request.
fn expect_audit(release: &Release) {
    release.api("openbao-0").get("secret/is-audited");
    wait_for("the request in the audit log", || {
        let mut members = release.members().into_iter();
        members.any(|it| {
            release
                .kubectl(&["logs", "--tail=200", &it])
                .contains("secret/is-audited")
        })
    });
}

/// Returns a release as the chart `vault` makes it.
pub fn render_vault() -> String {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/cluster");
    let output = Command::new(script).arg("vault").output().unwrap();
    let program = expect_success(&output, "cluster vault");
    let manifest = include_str!("../cluster/vault.yaml").replace("PROGRAM", program.trim());
    let loaders = ["/lib64/ld-linux-x86-64.so.2", "/lib/ld-linux-aarch64.so.1"];
    manifest.replace(
        "LOADER",
        loaders[usize::from(cfg!(target_arch = "aarch64"))],
    )
}

fn start_vault(namespace: &str, members: u32) {
    let mut manifest = render_vault();
    if members > 1 {
        let join = r#"storage "raft" {
      retry_join { leader_api_addr = "http://vault-0.vault-internal:8200" }"#;
        manifest = manifest.replace(r#"storage "file" {"#, join);
        manifest = manifest.replace("replicas: 1", &format!("replicas: {members}"));
    }
    cluster().apply(namespace, &manifest);
}

/// Unseals the other members of the Vault.
pub fn unseal_followers(release: &Release, members: u32) {
    let template = r#"go-template={{index .data "unseal-key" | base64decode}}"#;
    let shares = release.kubectl(&["get", "secret", "openbao-unseal", "-o", template]);
    for ordinal in 1..members {
        let api = release.api(&format!("vault-{ordinal}"));
        let name = format!("vault-{ordinal} to find its leader");
        wait_for(&name, || api.seal_status()["initialized"] == true);
        for share in shares.lines().take(release.kind.threshold as usize) {
            api.put("sys/unseal", &json!({"key": share}));
        }
    }
}

fn await_voters(release: &Release, members: u32) {
    if members > 1 {
        wait_for("the members of the Vault to vote", || {
            let found = release.api(VAULT).get("sys/storage/raft/configuration").1;
            let servers = found["data"]["config"]["servers"].as_array().cloned();
            let voters = servers
                .into_iter()
                .flatten()
                .filter(|it| it["voter"] == true);
            voters.count() == members as usize
        });
    }
}

/// Clients of each kind, and what they must get.
struct Clients {
    role_id: String,
    secret_id: String,
    /// A token of a service account.
    account: String,
    issuer: Value,
    entity: Value,
}

impl Clients {
    /// Adds engines, auth methods and an audit device to the Vault.
    fn add(release: &Release) -> Self {
        let api = release.api(VAULT);
        let audit = json!({"type": "file", "options": {"file_path": "/vault/audit/audit.log"}});
        api.put("sys/audit/file", &audit);
        for (path, kind) in [("versioned", "kv-v2"), ("pki", "pki"), ("aws", "aws")] {
            api.put(&format!("sys/mounts/{path}"), &json!({"type": kind}));
        }
        for kind in ["userpass", "approle", "kubernetes", "github"] {
            api.put(&format!("sys/auth/{kind}"), &json!({"type": kind}));
        }
        wait_for("the versioned engine", || {
            api.get("versioned/config").0 == 200
        });
        for version in 1..=3 {
            api.put("versioned/data/app", &json!({"data": {"n": version}}));
        }
        let ca = json!({"common_name": "ca", "ttl": "24h"});
        let issuer = api.put("pki/root/generate/internal", &ca)["data"]["certificate"].clone();
        let any = json!({"allow_any_name": true, "max_ttl": "1h"});
        api.put("pki/roles/any", &any);
        let keys = json!({"access_key": "AKIA0", "secret_key": "x", "region": "eu-west-1"});
        api.put("aws/config/root", &keys);

        let policies = json!({"password": "pass", "token_policies": "app"});
        api.put("auth/userpass/users/ann", &policies);
        api.put("auth/approle/role/app", &json!({"token_policies": "app"}));
        let role_id = api.get("auth/approle/role/app/role-id").1["data"]["role_id"].clone();
        let secret_id = api.put("auth/approle/role/app/secret-id", &json!({}));
        let host = json!({"kubernetes_host": "https://kubernetes.default.svc"});
        api.put("auth/kubernetes/config", &host);
        let role = json!({
            "bound_service_account_names": "default", "token_policies": "app",
            "bound_service_account_namespaces": release.namespace,
        });
        api.put("auth/kubernetes/role/app", &role);
        // Both servers ask the API server about the tokens of clients, each with its own account.
        let accounts = format!("--group=system:serviceaccounts:{}", release.namespace);
        let binding = ["create", "clusterrolebinding", &release.context()];
        let reviewer = ["--clusterrole=system:auth-delegator", &accounts];
        cluster().kubectl(&[&binding[..], &reviewer].concat());
        let account = release.kubectl(&["create", "token", "default", "--duration=1h"]);

        api.put(
            "identity/entity",
            &json!({"name": "ann", "metadata": {"team": "shop"}}),
        );
        let text = |it: &Value| it.as_str().unwrap().to_owned();
        Self {
            role_id: text(&role_id),
            secret_id: text(&secret_id["data"]["secret_id"]),
            account: account.trim().to_owned(),
            issuer,
            entity: api.get("identity/entity/name/ann").1["data"]["id"].clone(),
        }
    }

    /// Expects that every client gets from this server what it got from the Vault.
    #[track_caller]
    fn verify(&self, api: &Api, server: &str) {
        for version in 1..=3 {
            let found = api.get(&format!("versioned/data/app?version={version}")).1;
            assert_eq!(found["data"]["data"]["n"], version, "{server}: {found}");
        }
        let issuer = &api.get("pki/cert/ca").1["data"]["certificate"];
        let trimmed = |it: &Value| it.as_str().unwrap_or_default().trim().to_owned();
        assert_eq!(trimmed(issuer), trimmed(&self.issuer), "{server}");
        let leaf = api.put("pki/issue/any", &json!({"common_name": "shop"}));
        assert!(leaf["data"]["certificate"].is_string(), "{server}");
        let entity = &api.get("identity/entity/name/ann").1["data"];
        assert_eq!(entity["id"], self.entity, "{server}");
        assert_eq!(entity["metadata"]["team"], "shop", "{server}");
        for (path, login) in [
            ("userpass/login/ann", json!({"password": "pass"})),
            (
                "approle/login",
                json!({"role_id": self.role_id, "secret_id": self.secret_id}),
            ),
            (
                "kubernetes/login",
                json!({"role": "app", "jwt": self.account}),
            ),
        ] {
            let answer = api.put(&format!("auth/{path}"), &login);
            let policies = &answer["auth"]["token_policies"];
            assert_eq!(*policies, json!(["app", "default"]), "{server}: {path}");
        }
    }
}

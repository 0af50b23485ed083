//! What clients use beside the entries: the program of a plugin, and the issuer of identity tokens.

use serde_json::{Value, json};

use crate::figures::Figures;
use crate::release::{Kind, PLAIN, Release};

const MIGRATE: [&str; 1] = ["migrate-raft"];
const PROGRAM: &str = "/openbao/plugins/own";

/// Writes a program that can be registered, and returns its digest.
fn write_plugin(release: &Release, member: &str) -> String {
    let script = r#"printf '#!/bin/sh\nexit 1\n' >"$0"; chmod +x "$0"; sha256sum "$0""#;
    release.kubectl(&["exec", member, "--", "sh", "-ec", script, PROGRAM])[..64].to_owned()
}

/// Sets up identity tokens without an issuer, and returns one.
fn sign_token(release: &Release) -> Value {
    let mut api = release.api(&release.member(0));
    let policy = r#"path "identity/oidc/token/app" { capabilities = ["read"] }"#;
    let user = json!({"password": "p", "token_policies": "sign"});
    for (path, body) in [
        ("sys/policies/acl/sign", json!({"policy": policy})),
        ("sys/auth/staff", json!({"type": "userpass"})),
        ("auth/staff/users/one", user),
        (
            "identity/oidc/key/app",
            json!({"allowed_client_ids": ["*"]}),
        ),
        ("identity/oidc/role/app", json!({"key": "app"})),
    ] {
        api.put(path, &body);
    }
    let login = api.put("auth/staff/login/one", &json!({"password": "p"}));
    api.set_token(login["auth"]["client_token"].as_str().unwrap());
    api.get("identity/oidc/token/app").1["data"]["token"].take()
}

fn read_issuer(release: &Release, member: &str) -> String {
    let document = "identity/oidc/.well-known/openid-configuration";
    let issuer = &release.api(member).get(document).1["issuer"];
    issuer.as_str().unwrap().to_owned()
}

/// Expects the refusal before any consent, and does what its printed line says.
fn set_printed_issuer(release: &Release) {
    let line = "`bao write identity/oidc/config issuer=";
    let words = ["server-issuer", "each new pod has another one", line];
    let said = release.expect_words(&[&MIGRATE[..], &["--json"]].concat(), 5, &words);
    release.expect_unchanged_source();
    let address = said.split(line).nth(1).unwrap().split('`').next().unwrap();
    let issuer = json!({"issuer": address.trim_matches('\'')});
    let api = release.api(&release.member(0));
    api.put("identity/oidc/config", &issuer);
}

pub fn full_issuer_stays_and_plugin_that_followers_lack_is_named() -> Figures {
    let kind = Kind {
        overlays: &["plugin-volume"],
        ..PLAIN
    };
    let release = Release::install("plugins", kind);
    let [first, second, third] = release.members();
    let plugin =
        json!({"command": "own", "sha256": write_plugin(&release, &first), "version": "v0.1.0"});
    release
        .api(&first)
        .put("sys/plugins/catalog/secret/own", &plugin);
    let (token, issuer) = (sign_token(&release), read_issuer(&release, &first));
    set_printed_issuer(&release);

    let volume = format!(
        "the volume plugins of {first} has files that Raft does not copy to {second}, {third}: {PROGRAM}"
    );
    let lacks = |member: &str| format!("of {member} lacks the program of the plugin secret/own");
    release.expect_words(&[&MIGRATE[..], &["--dry-run"]].concat(), 0, &[&volume]);
    let accepting = [&MIGRATE[..], &["--accept=cluster-clients"]].concat();
    let moved = release
        .run_without_right_to_list_clients(&accepting)
        .expect(1);
    moved.expect_parity();
    let tasks = moved.summary()["leftovers"].to_string();
    let is_named = release.members().map(|it| tasks.contains(&lacks(&it)));
    assert_eq!(is_named, [false, true, true], "{tasks}");
    assert!(!tasks.contains("no permission to list"), "{tasks}");
    release.expect_words(&["check"], 5, &[&volume, &lacks(&second), &lacks(&third)]);
    for member in [&second, &third] {
        write_plugin(&release, member);
    }
    let said = release.expect_words(&["check"], 0, &["an issuer of their own"]);
    assert!(!said.contains("the volume plugins"), "{said}");

    release.api(&first).put("sys/step-down", &json!({}));
    crate::cluster::wait_for("another leader", || {
        [&second, &third]
            .map(|it| release.health_status(it))
            .contains(&Some(200))
    });
    crate::rolling::await_serving(&release);
    assert_eq!(read_issuer(&release, &second), issuer);
    let api = release.api(&second);
    let tested = api.put("identity/oidc/introspect", &json!({"token": token}));
    assert_eq!(tested["active"], true, "{tested}");
    Figures::default()
}

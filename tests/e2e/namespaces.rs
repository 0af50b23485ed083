//! A source with nested child namespaces, each with local mounts and auth methods.

use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::wait_for;
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME};
use crate::operator::in_action;
use crate::release::{PLAIN, Release};

const PATHS: [&str; 3] = ["sales/", "sales/emea/", "research/"];

/// Contents of a namespace, without what every namespace has.
pub struct Namespace {
    path: &'static str,
    mounts: Value,
    auth: Value,
    /// Role and secret ID of the local auth method.
    login: Value,
}

pub fn seed(release: &Release) -> Vec<Namespace> {
    let api = release.api(&release.member(0));
    PATHS.map(|path| make(release, &api, path)).into()
}

fn make(release: &Release, api: &crate::api::Api, path: &'static str) -> Namespace {
    let whole = path.trim_end_matches('/');
    let (parent, name) = whole.rsplit_once('/').unwrap_or(("", whole));
    let slash = if parent.is_empty() { "" } else { "/" };
    api.put(&format!("{parent}{slash}sys/namespaces/{name}"), &json!({}));
    let put = |to: &str, body: Value| api.put(&format!("{path}{to}"), &body);
    put("sys/mounts/secret", json!({"type": "kv"}));
    put("sys/mounts/near", json!({"type": "kv", "local": true}));
    put("sys/auth/near", json!({"type": "approle", "local": true}));
    let policy = "path \"secret/*\" { capabilities = [\"read\"] }";
    put("sys/policies/acl/app", json!({"policy": policy}));
    put("auth/near/role/app", json!({"token_policies": ["app"]}));
    for mount in ["secret", "near"] {
        put(&format!("{mount}/app"), json!({"of": path}));
    }
    let role = get(release, 0, &format!("{path}auth/near/role/app/role-id"));
    let secret = put("auth/near/role/app/secret-id", json!({}));
    Namespace {
        path,
        mounts: get(release, 0, &format!("{path}sys/mounts")),
        auth: get(release, 0, &format!("{path}sys/auth")),
        login: json!({"role_id": role["role_id"], "secret_id": secret["data"]["secret_id"]}),
    }
}

#[track_caller]
fn get(release: &Release, member: u32, path: &str) -> Value {
    let (code, answer) = release.api(&release.member(member)).get(path);
    assert_eq!(code, 200, "{path} of member {member}: {answer}");
    answer["data"].clone()
}

pub fn verify(release: &Release, namespaces: &[Namespace]) {
    for it in namespaces {
        let path = it.path;
        for member in 0..3 {
            assert_eq!(
                get(release, member, &format!("{path}sys/mounts")),
                it.mounts
            );
            assert_eq!(get(release, member, &format!("{path}sys/auth")), it.auth);
            for mount in ["secret", "near"] {
                let value = get(release, member, &format!("{path}{mount}/app"));
                assert_eq!(value, json!({"of": path}));
            }
            let mut api = release.api(&release.member(member));
            let output = api.put(&format!("{path}auth/near/login"), &it.login);
            api.set_token(output["auth"]["client_token"].as_str().unwrap());
            assert_eq!(api.get(&format!("{path}secret/app")).0, 200);
        }
    }
}

/// Kills the run twice, and restarts every voter twice afterwards.
pub fn full_child_namespaces_survive_the_migration() -> Figures {
    let release = Release::install("namespaces", PLAIN);
    let namespaces = seed(&release);
    let mut command = &MIGRATE[..];
    for action in ["write-store", "join"] {
        let output = release.run_and_kill(
            &release.with_consent(command),
            in_action(action, Duration::from_millis(300)),
        );
        assert_eq!(output.code, -1, "{}", output.text);
        command = &RESUME;
    }
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    let outage = output.expect_parity();
    release.verify();
    release.expect_helm_agrees();
    verify(&release, &namespaces);
    for _ in 0..2 {
        release.expect_hook_unseals();
        wait_for("one leader", || {
            let leads = |member: &&String| release.health_status(member) == Some(200);
            release.members().iter().filter(leads).count() == 1
        });
        release.verify();
        verify(&release, &namespaces);
    }
    Figures {
        outage: Some(outage),
        client: None,
    }
}

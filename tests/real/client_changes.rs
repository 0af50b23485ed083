//! Clients are served before the step `verify`. No ordinary change of theirs keeps a run from ending.

use baoctl_bao::Node;
use baoctl_platform::SecretName;
use baoctl_platform::prelude::*;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::exact::{call, wrapped_source};
use crate::target::{MIGRATE, RESUME, TestTarget, assert_compared_on, soon, wait};
use crate::work;

const POLICY: &str = "path \"x\" { capabilities = [\"read\"] }";

fn post(target: &TestTarget, path: &str, body: &Value) -> Value {
    call(target, "POST", path, body)
}

fn add_mount(target: &TestTarget, namespace: &str, name: &str) {
    let kind = json!({"type": "kv"});
    post(target, &format!("{namespace}sys/mounts/{name}"), &kind);
    post(target, &format!("{namespace}{name}/a"), &json!({"v": 1}));
}

/// Moves the data to one voter, and stops before the comparison.
fn move_and_serve(target: &TestTarget) {
    let route = ["--voters=1"];
    let until = ["--until=unseal"];
    let output = target.run(&[&MIGRATE[..], &route, &until].concat());
    output.expect_code(0);
}

fn await_status(target: &TestTarget, path: &str, wanted: u16) {
    let (leader, token) = (target.leader(), target.token());
    soon(path, || {
        target.send("GET", &leader, path, &token, &Value::Null) == wanted
    });
}

#[test]
fn changes_of_clients_before_the_comparison_are_reported_and_the_run_ends() {
    let target = wrapped_source(&work::bao(), "", &[]);
    post(&target, "sys/policies/acl/old", &json!({"policy": POLICY}));
    post(&target, "sys/auth/people", &json!({"type": "userpass"}));
    post(&target, "auth/people/users/a", &json!({"password": "a"}));
    post(&target, "sys/namespaces/gone", &json!({}));
    add_mount(&target, "gone/", "app");
    for name in ["removed", "renewed", "moved"] {
        add_mount(&target, "", name);
    }
    let lasting = post(&target, "auth/token/create-orphan", &json!({}));
    move_and_serve(&target);

    for path in [
        "policies/acl/old",
        "auth/people",
        "mounts/removed",
        "mounts/renewed",
        "namespaces/gone",
    ] {
        call(&target, "DELETE", &format!("sys/{path}"), &Value::Null);
    }
    add_mount(&target, "", "renewed");
    let rule = "length = 20\nrule \"charset\" { charset = \"abc\" }";
    let token = &lasting["auth"]["client_token"];
    for (path, body) in [
        ("sys/remount", json!({"from": "moved", "to": "there"})),
        ("sys/namespaces/team", json!({})),
        ("sys/quotas/rate-limit/all", json!({"rate": 100_000})),
        ("sys/policies/password/long", json!({"policy": rule})),
        ("sys/config/cors", json!({"allowed_origins": "*"})),
        ("sys/rotate", json!({})),
        ("auth/token/revoke", json!({"token": token})),
    ] {
        post(&target, path, &body);
    }
    await_status(&target, "there/a", 200);
    await_status(&target, "sys/namespaces/gone", 404);

    assert_compared_on(&target.finish(), 1);
    target.run(&["report"]).expect_words(&[
        "policy old is missing",
        "auth method people/ is missing",
        "mount removed/ is missing",
        "namespace gone/ is missing",
        "| renewed/ (kv) | 0 | 0 | 1 |",
    ]);
}

#[test]
fn mount_that_is_gone_beside_its_entries_stops_the_run() {
    // The server reads its configuration from the last argument.
    let script = r#"[ "$1" != server ] || for it; do
        case $it in -config=*) echo 'raw_storage_endpoint = true' >>"${it#-config=}" ;; esac
    done"#;
    let target = wrapped_source(&work::bao(), "", &[]);
    add_mount(&target, "", "shop");
    let mount = call(&target, "GET", "sys/mounts/shop", &Value::Null);
    let uuid = mount["data"]["uuid"].as_str().unwrap();
    move_and_serve(&target);
    std::fs::write(target.path("before.sh"), script).unwrap();
    let unseal_again = || {
        wait(target.platform().restart_server("openbao-0", &armed())).unwrap();
        let (node, keys) = (target.node("openbao-0"), target.keys(SecretName::Unseal));
        for share in &keys.unwrap().shares {
            wait(node.unseal(share, std::time::Duration::from_mins(1), &armed())).unwrap();
        }
    };
    unseal_again();
    let row = format!("sys/raw/core/mounts/{uuid}");
    call(&target, "DELETE", &row, &Value::Null);
    unseal_again();

    let output = target.run(&RESUME);
    output.expect_code(1).expect_words(&[
        "has the entries of shop/ (kv), and does not serve them",
        "next: baoctl rollback",
    ]);
}

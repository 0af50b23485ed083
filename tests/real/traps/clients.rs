//! What Raft does differently for clients: the issuer of identity tokens, and counted logins.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use baoctl_platform::prelude::*;
use serde_json::{Value, json};

use crate::exact::call;
use crate::seals::Seal;
use crate::target::{CommandOutput, MIGRATE, ROLLBACK, TestTarget, soon, wait};
use crate::work;

const DIRECT: &str = "--runbook=migrate-raft";
const OWN_ISSUER: &str = "https://bao.example.com";
const SCALE: [&str; 3] = ["scale", "--yes", "--confirm-outage=local"];

fn source() -> TestTarget {
    TestTarget::with_source(&["--entries=20"])
}

fn post(target: &TestTarget, path: &str, body: &Value) -> Value {
    call(target, "POST", path, body)
}

fn migrate(target: &TestTarget, flags: &[&str]) -> CommandOutput {
    target.run(&[&MIGRATE[..], &[DIRECT], flags].concat())
}

/// Lets a namespace sign identity tokens, and returns one.
fn sign_token(target: &TestTarget, namespace: &str) -> Value {
    let post = |path: &str, body: Value| post(target, &format!("{namespace}{path}"), &body);
    let policy = r#"path "identity/oidc/token/app" { capabilities = ["read"] }"#;
    post("sys/policies/acl/sign", json!({"policy": policy}));
    post("sys/auth/staff", json!({"type": "userpass"}));
    post(
        "auth/staff/users/one",
        json!({"password": "p", "token_policies": "sign"}),
    );
    post(
        "identity/oidc/key/app",
        json!({"allowed_client_ids": ["*"]}),
    );
    post("identity/oidc/role/app", json!({"key": "app"}));
    let login = post("auth/staff/login/one", json!({"password": "p"}));
    let user = login["auth"]["client_token"].as_str().unwrap();
    let path = format!("{namespace}identity/oidc/token/app");
    let (_, signed) = target.ask("GET", &target.leader(), &path, user, &Value::Null);
    json!({"token": signed["data"]["token"].as_str().unwrap()})
}

fn is_valid(target: &TestTarget, namespace: &str, token: &Value) -> bool {
    post(
        target,
        &format!("{namespace}identity/oidc/introspect"),
        token,
    )["active"]
        == true
}

/// Returns the line that sets an issuer to the first member's address.
fn format_line(target: &TestTarget, path: &str) -> String {
    format!("bao write {path} issuer={}", target.platform().address())
}

fn keep_issuer(target: &TestTarget, path: &str) {
    post(
        target,
        path,
        &json!({"issuer": target.platform().address()}),
    );
}

fn add_counted_roles(target: &TestTarget) {
    post(target, "sys/auth/jobs", &json!({"type": "approle"}));
    for (role, uses) in [("build", 1000), ("once", 1), ("free", 0)] {
        post(
            target,
            &format!("auth/jobs/role/{role}"),
            &json!({"secret_id_num_uses": uses}),
        );
    }
}

#[track_caller]
fn expect_no(output: &CommandOutput, words: &[&str]) {
    for word in words {
        assert!(
            !output.out.contains(word) && !output.err.contains(word),
            "{word}: {}",
            output.out
        );
    }
}

fn locate_config(target: &TestTarget) -> PathBuf {
    target.log("openbao-0").with_file_name("config.hcl")
}

/// Runs a command beside the data of the stopped server.
fn run_beside(target: &TestTarget, args: &[&str]) -> CommandOutput {
    let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
    command
        .args(args)
        .arg("--config")
        .arg(locate_config(target));
    command.env("PATH", work::bao().parent().unwrap());
    command.env_remove("BAOCTL_BAO").stdin(Stdio::null());
    command.output().unwrap().into()
}

#[test]
fn full_run_refuses_with_the_lines_that_keep_tokens_valid_through_an_election() {
    let target = source();
    post(&target, "sys/namespaces/team", &json!({}));
    let tokens = ["", "team/"].map(|it| (it, sign_token(&target, it)));
    let paths = ["identity/oidc/config", "team/identity/oidc/config"];
    let lines = paths.map(|it| format_line(&target, it));
    migrate(&target, &[]).expect_code(5).expect_words(&[
        "server-issuer: fail",
        &lines[0],
        &lines[1],
    ]);
    for path in paths {
        keep_issuer(&target, path);
    }
    migrate(&target, &[]).expect_code(0);
    let first = target.leader();
    post(&target, "sys/step-down", &json!({}));
    soon("another leader", || target.leader() != first);
    assert!(
        tokens
            .iter()
            .all(|(namespace, it)| is_valid(&target, namespace, it))
    );
    expect_no(
        target.run(&["check"]).expect_code(0),
        &["raft-issuer: warn"],
    );
}

#[test]
fn full_one_voter_keeps_its_issuer_and_scale_refuses_to_change_it() {
    let target = source();
    let token = sign_token(&target, "");
    let moved = migrate(&target, &["--voters=1"]);
    moved.expect_code(0).expect_words(&["keep their issuer"]);
    assert!(is_valid(&target, "", &token));
    let line = format_line(&target, "identity/oidc/config");
    target.run(&SCALE).expect_code(5).expect_words(&[&line]);
    target
        .run(&[&SCALE[..], &["--accept=server-issuer"]].concat())
        .expect_code(0);
    target
        .run(&["check"])
        .expect_code(0)
        .expect_words(&["raft-issuer: warn"]);
}

#[test]
fn full_set_issuer_moves_to_raft_and_back_and_a_secret_of_its_name_stays_one() {
    let target = source();
    let (path, secret) = ("identity/oidc/config", "plain/oidc_tokens/config");
    post(&target, path, &json!({"issuer": OWN_ISSUER}));
    post(&target, "sys/mounts/plain", &json!({"type": "kv"}));
    post(&target, secret, &json!({"issuer": "a secret"}));
    let read = |path| call(&target, "GET", path, &Value::Null)["data"]["issuer"].take();
    let lossy = target.run(&["check", "--runbook=operator-migrate"]);
    lossy
        .expect_code(5)
        .expect_words(&["loses the setting `issuer`"]);

    migrate(&target, &["--voters=1"]).expect_code(0);
    assert_eq!([read(path), read(secret)], [OWN_ISSUER, "a secret"]);
    let listed = call(&target, "LIST", "plain/oidc_tokens", &Value::Null);
    assert_eq!(listed["data"]["keys"], json!(["config"]));
    target.run(&["check"]).expect_code(0);
    post(
        &target,
        path,
        &json!({"issuer": "https://later.example.com"}),
    );
    target
        .run(&[&ROLLBACK[..], &["--keep-writes"]].concat())
        .expect_code(0);
    assert_eq!(
        [read(path), read(secret)],
        ["https://later.example.com", "a secret"]
    );
}

#[test]
fn only_a_provider_that_a_client_needs_must_have_an_issuer() {
    let target = source();
    let check = || target.run(&["check", DIRECT]);
    expect_no(
        check().expect_code(0),
        &["server-issuer", "server-counted-logins"],
    );
    post(&target, "identity/oidc/client/shop", &json!({}));
    let line = format_line(&target, "identity/oidc/provider/default");
    expect_no(
        check().expect_code(5).expect_words(&[&line]),
        &["oidc/config"],
    );

    let client = call(&target, "GET", "identity/oidc/client/shop", &Value::Null);
    let (own, allowed) = ("identity/oidc/provider/own", &client["data"]["client_id"]);
    post(&target, own, &json!({"allowed_client_ids": [allowed]}));
    let line = format_line(&target, own);
    expect_no(
        check().expect_code(5).expect_words(&[&line]),
        &["provider/default"],
    );
    keep_issuer(&target, own);
    check().expect_code(0);
}

#[test]
fn server_with_auto_unseal_says_what_no_share_opens() {
    let seal = Seal::of_file();
    let target = seal.source();
    sign_token(&target, "");
    add_counted_roles(&target);
    post(&target, "identity/oidc/client/shop", &json!({}));
    let own = "identity/oidc/provider/own";
    post(
        &target,
        own,
        &json!({"allowed_client_ids": ["*"], "issuer": OWN_ISSUER}),
    );
    let line = format_line(&target, "identity/oidc/config");
    let refused = target.run(&["check"]);
    refused
        .expect_code(5)
        .expect_words(&[&line, "auth/jobs/role/build"]);
    expect_no(&refused, &["oidc/provider", "role/once"]);
    keep_issuer(&target, "identity/oidc/config");
    target.run(&["check"]).expect_code(0);
    post(&target, own, &json!({"issuer": ""}));
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&[&format_line(&target, own)]);
}

#[test]
fn stopped_server_without_an_address_is_refused_also_without_keys() {
    let target = source();
    sign_token(&target, "");
    add_counted_roles(&target);
    let keys = format!("--keys-file={}", target.keys_file(""));
    wait(target.platform().kill_all()).unwrap();
    let kept = run_beside(&target, &["check", &keys]);
    kept.expect_code(0)
        .expect_words(&["keep their issuer", "auth/jobs/role/build"]);
    expect_no(&kept, &["role/once", "role/free"]);

    let config = fs::read_to_string(locate_config(&target)).unwrap();
    let lines: Vec<_> = config
        .lines()
        .filter(|it| !it.starts_with("api_addr"))
        .collect();
    fs::write(locate_config(&target), lines.join("\n")).unwrap();
    let words = [
        "the server has none",
        "bao write identity/oidc/config issuer=",
    ];
    run_beside(&target, &["migrate-raft", "--yes"])
        .expect_code(5)
        .expect_words(&words);
    let accepted = ["migrate-raft", "--yes", &keys, "--accept=server-issuer"];
    let words = [
        "server-counted-logins: warn",
        "wait for 200 from sys/health",
    ];
    run_beside(&target, &accepted)
        .expect_code(0)
        .expect_words(&words);
}

#[test]
fn issuer_that_the_copy_of_pebbledb_lacks_is_named_with_its_line() {
    let bao = format!("--bao={}", crate::pebbledb::bao().display());
    let target = TestTarget::with_source(&["--source=pebbledb", &bao, "--entries=20"]);
    sign_token(&target, "");
    let line = format_line(&target, "identity/oidc/config");
    target.run(&["check"]).expect_code(5).expect_words(&[&line]);
    keep_issuer(&target, "identity/oidc/config");
    let lost = target.run(&["check", "--voters=1"]);
    lost.expect_code(5)
        .expect_words(&["right after the run", &line]);
    target
        .run(&["check", "--accept=server-issuer"])
        .expect_code(0);
}

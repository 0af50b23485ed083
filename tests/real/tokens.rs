//! Tokens with limited permissions, types and lifetimes.

use crate::target::{MIGRATE, RESUME, TestTarget, assert_compared, files, wait};
use baoctl_bao::{Health, Node};
use baoctl_platform::prelude::*;
use serde_json::{Value, json};

const POLICY: &str = include_str!("../../docs/policy.hcl");
const FIRST: &str = "openbao-0";

/// A source, and requests of its administrator.
struct Source {
    target: TestTarget,
    root: String,
}

impl Source {
    fn new() -> Self {
        let target = TestTarget::with_source(&["--entries", "100"]);
        let root = target.token();
        let source = Self { target, root };
        source.policy("baoctl", POLICY);
        source
    }

    #[track_caller]
    fn write(&self, path: &str, body: &Value) -> Value {
        let leader = self.target.leader();
        let (status, answer) = self.target.ask("POST", &leader, path, &self.root, body);
        assert!((200..300).contains(&status), "{path}: {status} {answer}");
        answer
    }

    fn policy(&self, name: &str, text: &str) {
        self.write(
            &format!("sys/policies/acl/{name}"),
            &json!({"policy": text}),
        );
    }

    /// Creates a token with this policy only, without `default`.
    fn token(&self, policy: &str, more: &Value) -> String {
        let mut body = json!({"policies": [policy], "no_default_policy": true, "no_parent": true, "ttl": "2h"});
        for (name, value) in more.as_object().unwrap() {
            body[name] = value.clone();
        }
        token_of(&self.write("auth/token/create", &body))
    }

    fn login(&self, policy: &str) -> String {
        self.write("sys/auth/operators", &json!({"type": "userpass"}));
        let user = json!({"password": "of-the-operator", "token_policies": [policy],
            "token_no_default_policy": true, "token_ttl": "2h"});
        self.write("auth/operators/users/operator", &user);
        let password = json!({"password": "of-the-operator"});
        token_of(&self.write("auth/operators/login/operator", &password))
    }
}

fn token_of(answer: &Value) -> String {
    answer["auth"]["client_token"].as_str().unwrap().to_owned()
}

/// Migrates with this token, and expects that every voter accepts it afterwards.
fn assert_token_migrates(runbook: &str, source: &Source, token: &str) {
    let file = source.target.keys_file(token);
    let mut args = MIGRATE.to_vec();
    args.extend(["--json", "--runbook", runbook, "--keys-file", &file]);
    let output = source.target.run(&args);
    output.expect_code(0);
    assert_compared(&output.summary());
    let members = source.target.platform().members();
    assert_eq!(members.len(), 3);
    for member in members {
        let path = "auth/token/lookup-self";
        let status = source
            .target
            .send("GET", &member, path, token, &Value::Null);
        assert_eq!(status, 200, "{member}");
        assert!(!output.out.contains(token), "the token is shown");
    }
}

#[test]
fn token_with_the_documented_policy_migrates_and_needs_each_line() {
    let source = Source::new();
    assert_token_migrates("migrate-raft", &source, &source.token("baoctl", &json!({})));
    // `sys/policies/acl` is listed; the others are read or written.
    let target = &source.target;
    let calls = [
        ("GET", "auth/token/lookup-self"),
        ("PUT", "sys/capabilities-self"),
        ("GET", "sys/mounts"),
        ("GET", "sys/auth"),
        ("GET", "sys/audit"),
        ("GET", "sys/policies/acl?list=true"),
        ("PUT", "sys/seal"),
        ("PUT", "sys/wrapping/wrap"),
        ("GET", "sys/storage/raft/configuration"),
        ("GET", "sys/storage/raft/autopilot/state"),
        ("GET", "sys/storage/raft/snapshot"),
    ];
    let granted = POLICY.lines().filter(|line| line.starts_with("path "));
    assert_eq!(granted.clone().count(), calls.len());
    for (line, (method, call)) in granted.zip(calls) {
        let path = call.split('?').next().unwrap();
        assert!(line.contains(&format!("\"{path}\"")), "{line}");
        let without_sudo = line.replace(", \"sudo\"", "");
        let needs_sudo = without_sudo != line;
        for less in std::iter::once("").chain(needs_sudo.then_some(&*without_sudo)) {
            source.policy("less", &POLICY.replace(line, less));
            let token = source.token("less", &json!({}));
            let body = json!({"paths": ["sys/seal"]});
            let status = target.send(method, &target.leader(), call, &token, &body);
            assert_eq!(status, 403, "{call} with `{less}`");
        }
    }
}

#[test]
fn token_of_an_auth_method_migrates() {
    let source = Source::new();
    assert_token_migrates("migrate-raft", &source, &source.login("baoctl"));
}

#[test]
fn batch_token_migrates() {
    let source = Source::new();
    let token = source.token("baoctl", &json!({"type": "batch"}));
    assert_token_migrates("migrate-raft", &source, &token);
}

/// A revoked token stops the run; another one resumes it.
#[test]
fn resume_accepts_another_token_after_the_first_was_revoked() {
    let source = Source::new();
    let [first, second] = [(); 2].map(|()| source.token("baoctl", &json!({})));
    let file = source.target.keys_file(&first);
    let mut args = MIGRATE.to_vec();
    args.extend(["--runbook", "migrate-raft", "--keys-file", &file]);
    args.extend(["--until", "restore"]);
    source.target.run(&args).expect_code(0);
    source.write("auth/token/revoke", &json!({"token": first}));
    let mut args = RESUME.to_vec();
    args.extend(["--keys-file", &file]);
    source.target.run(&args).expect_code(4).expect_words(&[
        "403",
        "--keys-file FILE",
        "baoctl docs policy",
        "the new cluster serves the old data",
    ]);
    source.target.keys_file(&second);
    args.push("--json");
    let output = source.target.run(&args);
    output.expect_code(0);
    assert_compared(&output.summary());
}

/// Checks find every missing permission before any change.
#[test]
fn insufficient_token_is_refused_before_any_change() {
    let source = Source::new();
    let needed = |line: &&str| !line.contains("sys/wrapping/wrap") && !line.contains("sys/audit");
    let less: Vec<&str> = POLICY.lines().filter(needed).collect();
    source.policy("less", &less.join("\n"));
    let tells_no_capabilities = |line: &&str| !line.contains("sys/capabilities-self");
    let mute: Vec<&str> = POLICY.lines().filter(tells_no_capabilities).collect();
    source.policy("mute", &mute.join("\n"));
    source.policy(
        "nothing",
        "path \"sys/health\" { capabilities = [\"deny\"] }",
    );
    let cases: [(String, &[&str]); 7] = [
        (
            source.token("less", &json!({})),
            &[
                "keys-token-policy: fail",
                "sys/audit (read, sudo); sys/wrapping/wrap (update)",
                "baoctl docs policy | bao policy write baoctl -",
            ],
        ),
        (
            source.token("mute", &json!({})),
            &[
                "keys-token-policy: fail",
                "the token cannot read them: openbao-0: PUT sys/capabilities-self: 403",
            ],
        ),
        (
            source.token("nothing", &json!({})),
            &["keys-token: fail", "403", "baoctl docs keys"],
        ),
        (
            source.token("baoctl", &json!({"ttl": "20m"})),
            &[
                "keys-token: fail",
                " minutes, and 60 are needed",
                "bao token renew",
            ],
        ),
        (
            source.token("baoctl", &json!({"ttl": "20m", "type": "batch"})),
            &["keys-token: fail", "bao token create -orphan"],
        ),
        (
            source.token("baoctl", &json!({"num_uses": 500})),
            &["keys-token: fail", "is good for"],
        ),
        ("s.unknown-to-the-server".to_owned(), &["keys-token: fail"]),
    ];
    let data = source.target.work().join("nodes").join(FIRST).join("data");
    for (token, words) in cases {
        let file = source.target.keys_file(&token);
        let before = files(&data);
        let mut args = MIGRATE.to_vec();
        args.extend(["--keys-file", &file]);
        let output = source.target.run(&args);
        output.expect_code(5).expect_words(words);
        output.expect_words(&["nothing on the server"]);
        assert!(!format!("{}{}", output.out, output.err).contains(&token));
        // The server counts and stores each use of the token.
        if !words.contains(&"is good for") {
            assert!(before == files(&data), "the source was written to");
        }
        let health = wait(source.target.node(FIRST).health()).unwrap();
        assert_eq!(health, Health::Active);
    }
    let file = source
        .target
        .keys_file(&source.token("baoctl", &json!({"no_parent": false})));
    let output = source.target.run(&["check", "--keys-file", &file]);
    output
        .expect_code(0)
        .expect_words(&["keys-token-parent", "bao token create -orphan"]);
}

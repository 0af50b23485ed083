//! Keys, tokens and copies as people have them, on a real server.

use std::process::Command;

use baoctl_core::model::StorageKind;
use baoctl_machine::local::find_bao;
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;
use serde_json::json;

use crate::target::{CommandOutput, TestTarget, WORD};

/// Runs a script beside the work directory, which is also its home.
pub fn shell(target: &TestTarget, script: &str) -> CommandOutput {
    let script = format!("baoctl() {{ \"$0\" \"$@\"; }}\n{script}");
    let mut command = Command::new("bash");
    command.args(["-ec", &script, env!("CARGO_BIN_EXE_baoctl")]);
    command
        .current_dir(target.path(""))
        .env("HOME", target.path(""));
    command.env("BAOCTL_BAO", find_bao(None, StorageKind::File).unwrap());
    command.output().unwrap().into()
}

fn revoked_token(target: &TestTarget, root: &str) -> String {
    let (member, body) = ("openbao-0", json!({}));
    let (_, made) = target.ask("POST", member, "auth/token/create-orphan", root, &body);
    let token = made["auth"]["client_token"].as_str().unwrap();
    let status = target.send("POST", member, "auth/token/revoke-self", token, &body);
    assert_eq!(status, 204);
    token.to_owned()
}

#[test]
fn plain_keys_with_a_revoked_token_and_a_packed_copy_move_a_server() {
    let target = TestTarget::with_source(&["--entries=200", "--shares=5", "--threshold=3"]);
    let (keys, root) = (target.keys(SecretName::Unseal).unwrap(), target.token());
    let revoked = revoked_token(&target, &root);
    let shares: Vec<&str> = keys
        .shares
        .iter()
        .map(ExposeSecret::expose_secret)
        .collect();
    let lines = (1..)
        .zip(&shares)
        .map(|(number, it)| format!("Unseal Key {number}: {it}\n"));
    let init = format!(
        "{}\nInitial Root Token: {revoked}\n",
        lines.collect::<Vec<_>>().concat()
    );
    let typo = format!(
        "{}{}",
        if shares[4].starts_with('A') { 'B' } else { 'A' },
        &shares[4][1..]
    );
    for (name, text) in [
        ("init.txt", &init),
        ("typo.txt", &init.replace(shares[4], &typo)),
        ("lines.txt", &shares.join("\n")),
        ("token", &root),
    ] {
        std::fs::write(target.path(name), text).unwrap();
    }
    let check = |script: &str, code, words: &[&str]| {
        let output = shell(
            &target,
            &script.replace("CHECK", "baoctl check --work-dir work --keys-file"),
        );
        output.expect_code(code).expect_words(words);
        assert!(
            shares
                .iter()
                .chain([&root.as_str()])
                .all(|it| !output.out.contains(&it[1..]))
        );
    };
    check(
        "CHECK lines.txt",
        5,
        &["there is no token", "set BAO_TOKEN"],
    );
    check("CHECK init.txt", 5, &["refuses the token", "BAO_TOKEN"]);
    check(
        "CHECK typo.txt",
        5,
        &["share 5 does not belong to the others"],
    );
    check(
        "VAULT_TOKEN=$(cat token) CHECK <(cat lines.txt)",
        0,
        &["the token of VAULT_TOKEN"],
    );
    check(
        "cp token .vault-token; CHECK - <init.txt",
        0,
        &[".vault-token"],
    );
    check("baoctl status --work-dir work --keys-file init.txt", 0, &[]);
    let data = "work/nodes/openbao-0/data";
    check(
        &format!("cp -r {data} old; mv old {data}; CHECK init.txt"),
        5,
        &["the directory old"],
    );

    let copy = TestTarget::new();
    let rehearse = format!(
        "echo x >{data}/sys/._token; tar -czf data.tgz {data}; rm -r {data}/old
         baoctl rehearse --data-dir data.tgz --keys-command 'cat init.txt' --until record-keys --work-dir {}",
        copy.work().display()
    );
    check(
        &rehearse,
        0,
        &[
            "left out what the server did not write",
            "old/",
            "sys/._token",
        ],
    );
    drop(copy);

    // The process that resumes in the outage cannot ask the source which token is valid.
    let answers = format!("--work-dir work --yes --confirm-outage {WORD}");
    let start =
        format!("baoctl migrate-raft --voters 1 --keys-file init.txt --until apply {answers}");
    check(&start, 9, &["init.txt; the token of"]);
    check(
        &format!("baoctl resume {answers}"),
        0,
        &["0 missing, 0 unexplained"],
    );
    check("grep -rlF -f token work/run", 1, &[]);
}

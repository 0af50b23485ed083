//! `baoctl migrate-seal`.

use std::fs;

use baoctl_platform::SecretName;

use super::*;
use crate::seals::Seal;
use crate::target::soon;

/// Writes the stanza of a transit server with a token of these properties, and returns the flag.
pub(super) fn transit_flag(server: &TestTarget, token: &Value) -> String {
    let token = call(server, "POST", "auth/token/create-orphan", token);
    let (file, stanza) = (server.path("transit.token"), server.path("transit.hcl"));
    fs::write(&file, token["auth"]["client_token"].as_str().unwrap()).unwrap();
    let servers = server.platform().status().unwrap();
    let (address, file) = (&servers[0].address, file.display());
    let options = format!(
        "address = \"{address}\"\n  token = \"file://{file}\"\n  mount_path = \"unseal/\"\n  key_name = \"bao\""
    );
    fs::write(&stanza, format!("seal \"transit\" {{\n  {options}\n}}\n")).unwrap();
    format!("--seal={}", stanza.display())
}

fn has_share_in_secret(target: &TestTarget) -> bool {
    !target.keys(SecretName::Unseal).unwrap().shares.is_empty()
}

#[test]
fn full_three_voters_move_to_transit_unseal_themselves_and_return_to_their_share() {
    let (target, seal) = (cluster("3"), Seal::transit());
    let output = run(&target, &["migrate-seal", "--seal", &seal.file()]);
    output
        .expect_code(2)
        .expect_words(&["has a credential as a value"]);
    seal.assert_hidden(&target, &output.out);
    let flag = transit_flag(&seal.server, &json!({"ttl": "24h"}));
    let keys = target.keys_file(&target.token());
    with_writer(&target, || {
        let output = run(&target, &["migrate-seal", &flag, "--keys-file", &keys]);
        output
            .expect_code(0)
            .expect_words(&["the seal's token will expire", "`transit` seal on 3 voters"]);
    });
    assert!(!has_share_in_secret(&target));
    let before = target.pid("openbao-0");
    run(
        &target,
        &[
            "rollback",
            "migrate-raft",
            "--keep-writes",
            "--keys-file",
            &keys,
        ],
    )
    .expect_code(5)
    .expect_words(&["only a server opens them with a `transit` seal"]);
    assert_eq!(target.pid("openbao-0"), before);
    let member = follower(&target);
    restart(&target, &member).unwrap();
    soon("its own unseal", || !status(&target, &member).sealed);
    assert_each(&target, |it| it.kind == "transit" && !it.migration);

    with_writer(&target, || {
        run(&target, &["rollback"]).expect_code(0);
    });
    assert_each(&target, |it| it.kind == "shamir" && !it.migration);
    assert!(has_share_in_secret(&target));
}

#[test]
fn single_voter_goes_from_static_to_transit_and_back_to_shares_and_its_secret_keeps_an_unshown_share()
 {
    let (target, of_file, transit) = (cluster("1"), Seal::of_file(), Seal::transit());
    let output = run(&target, &["migrate-seal", "--seal", &of_file.file()]);
    output
        .expect_code(0)
        .expect_words(&["no keys file has shown that you hold it"]);
    of_file.assert_hidden(&target, &output.out);
    assert!(has_share_in_secret(&target));
    assert_each(&target, |it| it.kind == "static");
    clean_up(&target);
    run(&target, &["migrate-seal", "--seal", &of_file.file()])
        .expect_code(5)
        .expect_words(&["different types only"]);

    let flag = transit_flag(&transit.server, &json!({"period": "87600h"}));
    run(&target, &["migrate-seal", &flag])
        .expect_code(0)
        .expect_words(&["no member runs for 768 h"]);
    assert_each(&target, |it| it.kind == "transit");
    clean_up(&target);
    run(&target, &["migrate-seal", "--seal=shamir"])
        .expect_code(0)
        .expect_words(&["to do: unseal each member"]);
    assert_each(&target, |it| it.kind == "shamir");
    restart(&target, "openbao-0").unwrap();
    assert!(status(&target, "openbao-0").sealed);
}

#[test]
fn seal_that_is_down_or_this_cluster_or_without_its_plugin_is_refused_and_no_member_restarts() {
    let (target, seal) = (cluster("1"), Seal::transit());
    let before = target.pid("openbao-0");
    let flag = transit_flag(&seal.server, &json!({}));
    kill(&seal.server, "openbao-0");
    run(&target, &["migrate-seal", &flag])
        .expect_code(1)
        .expect_words(&["no member was changed", "connection refused"]);

    call(
        &target,
        "POST",
        "sys/mounts/unseal",
        &json!({"type": "transit"}),
    );
    call(&target, "POST", "unseal/keys/bao", &json!({}));
    run(
        &target,
        &["migrate-seal", &transit_flag(&target, &json!({}))],
    )
    .expect_code(1)
    .expect_words(&["is this cluster"]);
    assert_eq!(target.pid("openbao-0"), before);

    install(&target, "2.7.2");
    run(&target, &["upgrade", "--to=2.7.2"]).expect_code(0);
    clean_up(&target);
    fs::write(target.path("kms.hcl"), "seal \"awskms\" {}\n").unwrap();
    let flag = format!("--seal={}", target.path("kms.hcl").display());
    run(&target, &["migrate-seal", &flag])
        .expect_code(5)
        .expect_words(&["openbao-plugin-kms-awskms"]);
    assert_each(&target, |it| it.kind == "shamir");
}

#[test]
fn full_run_that_is_killed_among_standbys_that_look_broken_is_rolled_back_or_resumed() {
    let (target, seal) = (cluster_with_standby_reads(), Seal::of_file());
    let file = seal.file();
    let command = [&["migrate-seal", "--seal", &file][..], &YES].concat();
    for (next, kind) in [("rollback", "shamir"), ("resume", "static")] {
        let mut running = target.start(&command);
        running.until_action("migrate", "roll-members");
        let looks_broken = |it: &String| {
            wait(target.node(it).seal_status()).is_err_and(|it| it.status() == Some(500))
        };
        soon("a standby that answers 500", || {
            members(&target).iter().any(looks_broken)
        });
        running.signal(crate::target::SIGKILL);
        running.end();
        with_writer(&target, || {
            run(&target, &[next]).expect_code(0);
        });
        assert_each(&target, |it| it.kind == kind && !it.migration);
    }
}

#[test]
fn full_member_that_a_supervisor_starts_with_the_old_seal_is_restarted_and_served_meanwhile() {
    let (target, seal) = (cluster("3"), Seal::transit());
    let flag = transit_flag(&seal.server, &json!({"ttl": "24h"}));
    let file = target.work().join("local.json");
    let before = fs::read(&file).unwrap();
    let mut started = target.start(&[&["migrate-seal", &flag][..], &YES].concat());
    started.until_action("migrate", "roll-members");
    soon("the first restart", || {
        target.work().join("run/outdated.json").exists()
    });
    started.signal(9);
    started.end();
    let changed = fs::read(&file).unwrap();
    fs::write(&file, before).unwrap();
    let keys = target.keys(SecretName::Unseal).unwrap();
    for member in members(&target) {
        assert!(keys::unseals(&target, &member, &keys));
    }
    fs::write(&file, changed).unwrap();
    run(&target, &["resume", "--until=migrate"]).expect_code(0);
    let status = target.run(&["status"]).out;
    assert!(status.starts_with("clients are served"), "{status}");
    let check = target.run(&["check"]);
    assert!(!check.out.contains("does not answer"), "{}", check.out);
    run(&target, &["resume"]).expect_code(0);
    assert_each(&target, |it| it.kind == "transit");
}

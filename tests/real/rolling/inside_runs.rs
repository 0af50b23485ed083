//! A member breaks while another run is unfinished.

use std::fs;

use super::accidents::{assert_verdict, has, put, set_back, type_printed};
use super::repair::{damage, data};
use super::*;
use crate::target::soon;
use baoctl_platform::SecretName;

#[test]
fn full_rollback_of_an_upgrade_stops_nothing_while_a_volume_cannot_be_read() {
    let target = cluster("3");
    install(&target, "2.7.2");
    run(&target, &["upgrade", "--to=2.7.2"]).expect_code(0);
    install(&target, "2.6.2");
    let (member, pid) = (follower(&target), target.pid(&target.leader()));
    kill(&target, &member);
    fs::remove_dir_all(data(&target, &member)).unwrap();
    fs::write(data(&target, &member), "no directory").unwrap();
    let refusal = run(&target, &["rollback", "--lose-writes"]);
    refusal.expect_code(5).expect_words(&[
        &format!("cannot reach the volume of {member}"),
        "baoctl repair",
    ]);
    assert_eq!(target.pid(&target.leader()), pid);
    put(&target, "later");
}

#[test]
fn full_store_that_breaks_before_the_data_has_its_new_seal_is_repaired_inside_the_rollback() {
    let (target, seal) = (cluster("3"), crate::seals::Seal::transit());
    let flag = super::seal::transit_flag(&seal.server, &json!({"ttl": "24h"}));
    let member = follower(&target);
    let mut started = target.start(&[&["migrate-seal", &flag][..], &YES].concat());
    started.until_action("migrate", "roll-members");
    started.signal(9);
    started.end();
    damage(&target, &member);
    let mut output = run(&target, &["repair"]);
    output
        .expect_code(5)
        .expect_words(&["while the data has `shamir`"]);
    for command in ["rollback", "repair"] {
        let next = format!("next:    baoctl {command}");
        assert!(output.err.contains(&next), "{}", output.err);
        output = type_printed(&target, &output, "next:");
    }
    output.expect_code(0);
    run(&target, &["rollback"]).expect_code(0);
    assert_each(&target, |it| it.kind == "shamir");
}

#[test]
fn full_store_that_breaks_inside_a_run_is_repaired_and_the_run_ends() {
    let target = cluster("3");
    let out = format!("--out={}", target.path("new.json").display());
    let saved = target.path("saved").display().to_string();
    for (start, step, end) in [
        (
            &["rotate-keys", "--shares=1", "--threshold=1", &out][..],
            "rotate",
            "resume",
        ),
        (&["upgrade", "--to=2.7.2"], "followers", "rollback"),
    ] {
        install(
            &target,
            if start[0] == "upgrade" {
                "2.7.2"
            } else {
                "2.6.2"
            },
        );
        run(&target, &[start, &[&format!("--until={step}")]].concat()).expect_code(0);
        damage(&target, &follower(&target));
        target.run(&["backup", &saved]).expect_code(0);
        assert_verdict(&target, 5, "clients are served").expect_words(&["next, to repair it"]);
        // A kill leaves the repair as the run to resume.
        let mut repair = target.start(&[&["repair"][..], &YES].concat());
        repair.until_action("join", "rejoin-members");
        repair.signal(9);
        repair.end();
        run(&target, &["resume"])
            .expect_code(0)
            .expect_words(&["1 joined again", "that has waited"]);
        install(&target, "2.6.2");
        run(&target, &[end]).expect_code(0);
        soon("a healthy cluster", || target.run(&["check"]).code == 0);
    }
    assert_each(&target, |it| it.version == "2.6.2");
    target
        .run(&["history"])
        .expect_words(&["only with --keep-writes"]);
    run(&target, &["cleanup", "--all", "--grace=0s"]).expect_code(0);
}

#[test]
fn full_store_that_breaks_while_the_former_leader_has_the_old_seal_is_repaired() {
    let (target, seal) = (cluster("3"), crate::seals::Seal::transit());
    let flag = super::seal::transit_flag(&seal.server, &json!({"ttl": "24h"}));
    let keys = format!("--keys-file={}", target.keys_file(&target.token()));
    put(&target, "first");
    for (flag, kind) in [(&*flag, "transit"), ("--seal=shamir", "shamir")] {
        let former = target.leader();
        run(&target, &["migrate-seal", flag, &keys, "--until=migrate"]).expect_code(0);
        let is_follower =
            |it: &String| *it != former && !wait(target.node(it).leader()).unwrap().is_self;
        damage(
            &target,
            &members(&target).into_iter().find(is_follower).unwrap(),
        );
        run(&target, &["repair", &keys])
            .expect_code(0)
            .expect_words(&["1 joined again", "their seals may differ"]);
        run(&target, &["resume"]).expect_code(0);
        assert!(
            members(&target)
                .iter()
                .all(|it| status(&target, it).kind == kind)
                && has(&target, "first")
        );
    }
}

#[test]
fn full_former_leader_with_the_old_seal_does_not_keep_a_repair_from_its_end() {
    let (target, seal) = (cluster("3"), crate::seals::Seal::transit());
    let flag = super::seal::transit_flag(&seal.server, &json!({"ttl": "24h"}));
    let keys = format!("--keys-file={}", target.keys_file(&target.token()));
    let former = target.leader();
    run(&target, &["migrate-seal", &flag, &keys, "--until=migrate"]).expect_code(0);
    for member in members(&target).iter().filter(|it| **it != former) {
        kill(&target, member);
    }
    run(&target, &["repair", &keys]).expect_code(0);
    run(&target, &["resume"]).expect_code(0);
    assert_each(&target, |it| it.kind == "transit");
}

#[test]
fn full_restart_waits_for_the_repair_of_a_store_and_of_a_stale_deployment() {
    let target = cluster("3");
    put(&target, "first");
    run(&target, &["restart", "--until=followers"]).expect_code(0);
    damage(&target, &follower(&target));
    run(&target, &["repair"])
        .expect_code(0)
        .expect_words(&["1 joined again"]);
    set_back(&target);
    let refused = run(&target, &["resume"]);
    refused.expect_words(&["set back to its old storage", "next: baoctl check"]);
    run(&target, &["repair"]).expect_code(0);
    run(&target, &["resume"]).expect_code(0);
    assert!(has(&target, "first"));
}

#[test]
fn full_repair_inside_a_migration_finds_the_stashed_key() {
    let target = wrapped_source(&work::bao(), "", &[]);
    let route = ["--until=init"];
    target.run(&[&MIGRATE[..], &route].concat()).expect_code(0);
    // So are the Secrets between the unseal and the return of the key.
    let (platform, armed) = (target.platform(), crate::behaviour::armed());
    let mut secret = wait(platform.secret(SecretName::Unseal)).unwrap().unwrap();
    wait(platform.write_secret(SecretName::Stash, &secret, &armed)).unwrap();
    secret.retain(|name, _| name == "root-token");
    wait(platform.write_secret(SecretName::Unseal, &secret, &armed)).unwrap();
    kill(&target, "openbao-0");
    run(&target, &["repair"]).expect_code(0);
    assert!(!status(&target, "openbao-0").sealed);
}

//! A member breaks while another run is unfinished.

use std::fs;

use super::accidents::{assert_verdict, has, put, type_printed};
use super::repair::{damage, data};
use super::*;
use crate::target::soon;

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

//! `baoctl repair` with the shares alone.

use std::os::unix::fs::PermissionsExt;

use super::accidents::{has, lose_disk, put};
use super::repair::{assert_healthy, damage};
use super::*;

#[test]
fn full_lost_quorum_needs_no_token_and_leaves_none() {
    let target = cluster("3");
    let count_roots = || {
        let all =
            call(&target, "LIST", "auth/token/accessors", &Value::Null)["data"]["keys"].take();
        let look_up = |it: &Value| {
            target
                .ask(
                    "POST",
                    &target.leader(),
                    "auth/token/lookup-accessor",
                    &target.token(),
                    &json!({"accessor": it}),
                )
                .1
        };
        all.as_array()
            .unwrap()
            .iter()
            .filter(|it| look_up(it)["data"]["policies"][0] == "root")
            .count()
    };
    let before = count_roots();
    lose_disk(&target, "openbao-1");
    put(&target, "last");
    lose_disk(&target, "openbao-0");
    run(&target, &["repair", "--keys-file", &target.keys_file("")])
        .expect_code(0)
        .expect_words(&["2 joined again", "the root token of this run is revoked"]);
    assert_healthy(&target);
    assert!(has(&target, "last") && count_roots() == before && before > 0);
}

#[test]
fn full_broken_member_beside_a_leader_gets_a_token_by_the_flag_and_no_write_is_lost() {
    let target = cluster("3");
    let (keys, out) = (target.keys_file(""), target.path("root-token"));
    damage(&target, &follower(&target));
    run(&target, &["repair", "--keys-file", &keys])
        .expect_code(5)
        .expect_words(&["--token-out root-token"]);
    with_writer(&target, || {
        run(
            &target,
            &[
                "repair",
                "--keys-file",
                &keys,
                "--token-out",
                out.to_str().unwrap(),
            ],
        )
        .expect_code(0);
    });
    assert_healthy(&target);
    assert_eq!(out.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let token = std::fs::read_to_string(out).unwrap();
    assert_eq!(
        target.send("GET", &target.leader(), "sys/mounts", &token, &Value::Null),
        200
    );
    assert!(
        !std::fs::read_to_string(target.journal())
            .unwrap()
            .contains(&token)
    );
}

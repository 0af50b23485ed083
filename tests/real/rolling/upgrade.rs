//! `baoctl upgrade`.

use super::*;
use crate::target::soon;

const UPGRADE: [&str; 2] = ["upgrade", "--to=2.7.2"];

fn write(target: &TestTarget, name: &str) {
    call(target, "POST", &format!("legacy/{name}"), &json!({"v": 1}));
}

fn has(target: &TestTarget, name: &str) -> bool {
    target.send(
        "GET",
        &target.leader(),
        &format!("legacy/{name}"),
        &target.token(),
        &Value::Null,
    ) == 200
}

#[test]
fn full_upgrade_returns_without_loss_until_the_new_version_leads_and_by_its_snapshot_afterwards() {
    let target = cluster("3");
    run(&target, &UPGRADE)
        .expect_code(5)
        .expect_words(&["install OpenBao 2.7.2 first"]);
    let leader = target.leader();
    with_writer(&target, || {
        install(&target, "2.7.2");
        let output = run(&target, &[&UPGRADE[..], &["--until=followers"]].concat());
        output
            .expect_code(0)
            .expect_words(&["OpenBao 2.7.2 with the `shamir` seal opens the copy"]);
        assert_eq!(target.leader(), leader);
        assert_eq!(status(&target, &follower(&target)).version, "2.7.2");
        run(&target, &["rollback"])
            .expect_code(5)
            .expect_words(&["Install OpenBao 2.6.2 again"]);
        install(&target, "2.6.2");
        run(&target, &["rollback"])
            .expect_code(0)
            .expect_words(&["with all data"]);
    });
    assert_each(&target, |it| it.version == "2.6.2");

    write(&target, "before");
    install(&target, "2.7.2");
    with_writer(&target, || {
        let output = run(&target, &UPGRADE);
        output.expect_code(0).expect_words(&[
            "next is the point of no return",
            "the point of no return is passed",
        ]);
    });
    assert_each(&target, |it| it.version == "2.7.2");
    write(&target, "after");

    install(&target, "2.6.2");
    run(&target, &["rollback"])
        .expect_code(5)
        .expect_words(&["before-upgrade.snap", "--lose-writes"]);
    let export = target.path("export.snap").display().to_string();
    roll_back_with_export(&target, &export).expect_words(&[
        "the data of the snapshot",
        "Raft files that were moved aside",
        "backup.snap, before-upgrade.snap",
    ]);
    assert_each(&target, |it| it.version == "2.6.2");
    assert!(has(&target, "before") && !has(&target, "after"));
    let keys = target.keys_file("");
    crate::target::baoctl(&[
        "snapshot",
        "get",
        &export,
        "legacy/after",
        "--keys-file",
        &keys,
    ])
    .expect_code(0);
    kill(&target, &target.leader());
    write(&target, "without-a-voter");
}

#[test]
fn mount_that_2_7_lacks_is_refused_in_any_namespace_before_a_standby_restarts() {
    let target = cluster("1");
    call(&target, "POST", "sys/namespaces/sales", &json!({}));
    call(
        &target,
        "POST",
        "sales/sys/auth/staff",
        &json!({"type": "ldap"}),
    );
    install(&target, "2.7.2");
    let before = target.pid("openbao-0");
    run(&target, &UPGRADE)
        .expect_code(5)
        .expect_words(&["sales/staff/", "openbao-plugin-auth-ldap"]);
    run(&target, &["upgrade", "--to=2.6.1"])
        .expect_code(5)
        .expect_words(&["an older version"]);
    assert_eq!(target.pid("openbao-0"), before);

    call(&target, "DELETE", "sales/sys/auth/staff", &Value::Null);
    run(&target, &UPGRADE)
        .expect_code(0)
        .expect_words(&["clients waited"]);
    assert_each(&target, |it| it.version == "2.7.2");
    install(&target, "2.6.2");
    run(&target, &["rollback", "--lose-writes"]).expect_code(0);
    assert_each(&target, |it| it.version == "2.6.2");
}

#[test]
fn full_five_voters_whose_standbys_answer_no_reads_are_upgraded_with_snapshots_of_the_leader() {
    let target = cluster("5");
    if target.leader() == "openbao-0" {
        call(&target, "PUT", "sys/step-down", &json!({}));
        soon("another leader", || target.leader() != "openbao-0");
    }
    install(&target, "2.7.2");
    with_writer(&target, || {
        run(&target, &UPGRADE)
            .expect_code(0)
            .expect_words(&["OpenBao 2.7.2 on 5 voters"]);
    });
    assert_each(&target, |it| it.version == "2.7.2");
}

//! The example of a runbook with hooks, on a machine with systemd.

use baoctl_testkit::hooks::{Cutover, FILE};

use crate::machine::{NEWER_BAO, run};
use crate::rolling::install;
use crate::unit::assert_serves;
use crate::unit_faults::{baoctl, start_host};

#[test]
fn one_file_adds_its_hooks_to_the_migration_and_the_upgrade_of_a_unit() {
    let (host, own) = (start_host("hooks"), tempfile::tempdir().unwrap());
    Cutover::create(own.path());
    let there = format!("{}:/root/team", host.0);
    run(&["podman", "cp", own.path().to_str().unwrap(), &there]);
    let take_calls = || host.shell("cut -f1 /root/team/calls | xargs; rm /root/team/calls");
    let runbook = format!("--runbook /root/team/{FILE}");

    baoctl(
        &host,
        &format!("migrate-raft {runbook}"),
        3,
        &["--approve sign-off"],
    );
    host.shell("grep '^chat.*LEADER=openbao' /root/team/calls | grep 'ADDRESS=https://'");
    assert_eq!(take_calls(), "freeze chat\n");
    baoctl(&host, "resume --approve sign-off", 0, &[]);
    assert_serves(&host, "raft");

    install(&host, NEWER_BAO);
    host.shell("touch /root/team/fail-freeze");
    baoctl(
        &host,
        &format!("upgrade --to 2.7.2 {runbook}"),
        5,
        &["./freeze.sh"],
    );
    assert_eq!(take_calls(), "freeze page\n");
    baoctl(&host, "resume --skip", 0, &["was skipped by"]);
    assert_eq!(take_calls(), "chat\n");
    assert_serves(&host, "raft");
}

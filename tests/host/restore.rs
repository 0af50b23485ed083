//! Machines lose all their data, and get it back from a scheduled snapshot.

use std::fs;

use serde_json::Value;

use crate::backup::baoctl;
use crate::cluster::Machines;
use crate::machine::{Container, assert_ends, run};
use crate::unit::{CONFIGURATION, MIGRATE, assert_serves};

const CONSENT: &str = "--yes --confirm-outage=openbao";
const KEEP_CONFIGURATION: &str = "cp -a /etc/openbao/openbao.hcl /root/installed.hcl";
const LOSE_DISK: &str = "systemctl stop openbao; find /opt/openbao/data -mindepth 1 -delete
    : >/etc/openbao/openbao.env; systemctl reset-failed";
/// Leaves the server as its package has installed it.
const INSTALL_AGAIN: &str =
    "rm -r /var/lib/baoctl*; cp -a /root/installed.hcl /etc/openbao/openbao.hcl";
const START: &str = "systemctl start openbao";

#[test]
fn new_unit_gets_the_scheduled_snapshot_of_a_lost_one() {
    let host = &Container::host("restore");
    host.shell(KEEP_CONFIGURATION);
    run(&host.command(&MIGRATE));
    baoctl(host, "backup --schedule --yes", 0, &[]);
    let restore = format!("restore /var/backups/openbao/*.snap {CONSENT}");
    baoctl(host, &restore, 5, &["still exists"]);
    host.shell(&format!("{LOSE_DISK}; {START}"));
    baoctl(
        host,
        "check",
        5,
        &["baoctl restore /var/backups/openbao/scheduled-"],
    );

    host.shell(&format!("{LOSE_DISK}; {INSTALL_AGAIN}; {START}"));
    host.shell("tar -C /var -czf /root/all.tgz backups/openbao");
    baoctl(
        host,
        &format!("restore /root/all.tgz {CONSENT}"),
        0,
        &["0 missing"],
    );
    assert_serves(host, "raft");
    assert_eq!(host.shell("find /opt/openbao/data ! -user openbao"), "");
    baoctl(host, "check", 0, &["clients are served"]);
    crate::assert_commands_ran();
}

#[test]
fn full_three_machines_are_restored_through_a_rollback_and_kills() {
    let all = Machines::start();
    let [first, second, third] = &all.machines[..] else {
        unreachable!()
    };
    first.shell(KEEP_CONFIGURATION);
    second.shell(KEEP_CONFIGURATION);
    all.baoctl(&["migrate-raft"]);
    baoctl(first, "backup --schedule --yes", 0, &[]);
    let file = &all.own.path().join("it's mine.snap").display().to_string();
    let saved = first.shell("ls /var/backups/openbao/*.snap");
    run(&[
        "podman",
        "cp",
        &format!("{}:{}", first.0, saved.trim()),
        file,
    ]);
    for machine in [first, second] {
        machine.shell(&format!("{LOSE_DISK}; {INSTALL_AGAIN}; {START}"));
    }
    assert_ends(&all.command(&["restore", file]), 5, &["bao-3 has data"]);
    let alone = format!("restore {} {CONSENT}", saved.trim());
    baoctl(first, &alone, 5, &["still listens at bao-3:8201"]);
    // This one keeps its configuration and its runs.
    third.shell(&format!("{LOSE_DISK}; {START}"));

    let before = first.shell(CONFIGURATION);
    all.baoctl(&["restore", file, "--dry-run"]);
    all.baoctl(&["restore", file, "--until=switch"]);
    assert_ne!(first.shell(CONFIGURATION), before);
    all.baoctl(&["rollback"]);
    assert_eq!(first.shell(CONFIGURATION), before);
    let keys = all.own.path().join("keys.json");
    let with_token: Value = fs::read_to_string(&keys).unwrap().parse().unwrap();
    fs::write(&keys, with_token["unseal_keys_b64"][0].as_str().unwrap()).unwrap();
    assert_ends(
        &all.command(&["restore", file]),
        5,
        &["--token-out /root/openbao-token"],
    );
    all.run_until(
        &["restore", file, "--token-out=/root/openbao-token"],
        Some("switch"),
        "0",
    );
    for step in ["restore", "verify"] {
        let events = all.run_until(&["resume"], Some(step), "0");
        assert_eq!(events.last().unwrap()["step"], step, "{events:#?}");
    }
    all.baoctl(&["resume"]);
    all.assert_one_cluster();
    all.baoctl(&["check"]);
    first.shell("test ! -e /var/lib/baoctl/snapshot-to-restore");
}

//! Machines lose all their data, and get it back from a scheduled snapshot.

use std::fs;

use serde_json::Value;

use crate::auto_unseal::{STATIC, start_host};
use crate::backup::baoctl;
use crate::cluster::Machines;
use crate::machine::{Container, NEWER_BAO, assert_ends, run};
use crate::pebbledb::USE_PEBBLEDB;
use crate::unit::{CONFIGURATION, LOG_IN, MIGRATE, assert_serves};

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
    baoctl(host, &restore, 5, &["still exists", "--overwrite"]);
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
    // The timer has lost its script with the machine.
    baoctl(host, "check", 5, &["has never saved a snapshot"]);
    baoctl(host, "backup --schedule --yes", 0, &[]);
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
    first.shell("systemctl disable --now baoctl-backup-openbao.timer");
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
    all.baoctl(&["restore", file, "--until=apply"]);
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
        Some("apply"),
        "0",
    );
    for step in ["restore", "verify"] {
        let events = all.run_until(&["resume"], Some(step), "0");
        assert_eq!(events.last().unwrap()["step"], step, "{events:#?}");
    }
    all.baoctl(&["resume"]);
    all.assert_one_cluster();
    assert_ends(&all.command(&["check"]), 5, &["there is no token"]);
    fs::write(&keys, with_token.to_string()).unwrap();
    all.baoctl(&["check"]);
    first.shell("test ! -e /var/lib/baoctl/snapshot-to-restore");
}

/// Lets the reads of the tests use the token that a run has left in this file of one machine.
fn use_made_token(all: &Machines, file: &str) {
    let token: String = all
        .machines
        .iter()
        .map(|it| it.shell(&format!("cat {file} || true")))
        .collect();
    for machine in &all.machines {
        machine.shell(&format!(
            r#"echo '{{"root_token":"{token}"}}' >/root/keys.json"#
        ));
    }
}

#[test]
fn full_three_machines_return_from_the_newest_scheduled_file_and_new_shares_and_are_overwritten() {
    let all = &Machines::start();
    let (first, keys) = (&all.machines[0], all.own.path().join("keys.json"));
    let bao = |words: &str| first.shell(&format!("{LOG_IN}; {words}"));
    for machine in &all.machines {
        machine.shell(KEEP_CONFIGURATION);
    }
    all.baoctl(&["migrate-raft"]);
    all.machines.iter().for_each(crate::rolling::remove_hook);
    all.baoctl(&["backup", "--schedule"]);
    bao("bao kv put -mount=secret written v=1");
    let said = all.baoctl(&[
        "rotate-keys",
        "--shares=3",
        "--threshold=2",
        "--out=/root/new.json",
    ]);
    assert!(said.contains("timer has saved a snapshot"), "{said}");
    fs::write(&keys, first.shell("cat /root/new.json")).unwrap();
    bao("bao token revoke -self; systemctl restart baoctl-backup-openbao");
    let file = &all.own.path().join("newest.snap").display().to_string();
    let newest = first.shell("ls /var/backups/openbao/*.snap | tail -n 1");
    run(&[
        "podman",
        "cp",
        &format!("{}:{}", first.0, newest.trim()),
        file,
    ]);
    for machine in &all.machines {
        machine.shell(&format!(
            "{LOSE_DISK}; {INSTALL_AGAIN}; rm -r /var/backups/openbao /etc/systemd/system/baoctl-*"
        ));
        crate::rolling::install(machine, NEWER_BAO);
        machine.shell(&format!("{USE_PEBBLEDB}; {START}"));
    }

    assert_ends(&all.command(&["check"]), 5, &["baoctl restore FILE"]);
    assert_ends(
        &all.command(&["restore", file]),
        5,
        &["--token-out /root/openbao-token"],
    );
    all.baoctl(&["restore", file, "--token-out=/root/openbao-token"]);
    use_made_token(all, "/root/openbao-token");
    all.assert_one_cluster();
    bao("bao kv get -mount=secret written && bao kv put -mount=secret later v=1");

    assert_ends(&all.command(&["restore", file]), 5, &["--overwrite"]);
    let events = all.run_until(
        &["restore", file, "--overwrite", "--token-out=/root/second"],
        Some("restore"),
        "0",
    );
    assert_eq!(events.last().unwrap()["step"], "restore", "{events:#?}");
    all.baoctl(&["resume"]);
    use_made_token(all, "/root/second");
    all.assert_one_cluster();
    bao("! bao kv get -mount=secret later");
    assert_ends(&all.command(&["rollback"]), 5, &["--lose-writes"]);
    all.baoctl(&["rollback", "--lose-writes"]);
    use_made_token(all, "/root/openbao-token");
    bao(
        "until bao kv put -mount=secret elected v=1; do sleep 1; done; bao kv get -mount=secret later",
    );

    all.baoctl(&["repair", "--token-out=/root/third"]);
    use_made_token(all, "/root/third");
    all.assert_one_cluster();
    bao("bao kv get -mount=secret elected");
}

#[test]
fn full_timer_saves_after_an_overwrite_without_its_login_and_after_each_rollback() {
    let host = &Container::host("login");
    run(&host.command(&MIGRATE));
    baoctl(host, "backup /root/saved", 0, &[]);
    let overwrite = &format!("restore /root/saved/*.snap --overwrite {CONSENT}");
    let save = "systemctl restart baoctl-backup-openbao";
    // The timer is first younger than the restore, and then older.
    for is_younger in [true, false] {
        baoctl(host, overwrite, 0, &["the snapshot is restored"]);
        if is_younger {
            baoctl(host, "backup --schedule --yes", 0, &[]);
        }
        host.shell(save);
        let said = host.shell(&format!(
            "baoctl rollback --unit=openbao --lose-writes {CONSENT} 2>&1"
        ));
        assert!(!said.contains("cannot tell which"), "{said}");
        host.shell(save);
    }
    host.shell(&format!("mv /usr/bin/tar /root/tar; ! {save}"));
    baoctl(host, "check", 0, &["its last job has failed"]);
}

#[test]
fn full_restore_that_ends_the_auditing_needs_its_flag_with_shares_and_with_a_seal() {
    for host in [
        &Container::host("audit"),
        &start_host("audit-seal", ":", STATIC),
    ] {
        run(&host.command(&MIGRATE));
        baoctl(host, "backup /root/saved", 0, &[]);
        host.shell(&format!(
            "systemctl stop openbao; find /opt/openbao/data -mindepth 1 -delete; rm -r /var/lib/baoctl
             sed -i /UNSEAL/d /etc/openbao/openbao.env; sed -i /^audit/d /etc/openbao/openbao.hcl; {START}"
        ));
        let restore = format!("restore /root/saved/*.snap {CONSENT}");
        let refusal = ["the release declares no audit device", "--lose-audit"];
        baoctl(host, &restore, 5, &refusal);
        baoctl(host, &format!("{restore} --lose-audit"), 0, &[]);
        assert_serves(host, "raft");
    }
}

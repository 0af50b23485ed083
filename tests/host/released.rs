//! Runs of a released version on hosts, continued by this one. See `tests/released/README.md`.

use crate::machine::{Container, run};
use crate::unit::{assert_old_data_is_whole, assert_serves};

use baoctl_testkit::released as fixtures;

/// Starts the server, and unseals it where its unit does not.
const START: &str = r#"systemctl start openbao
key=$(tr -d ' \n' </root/keys.json | sed 's/.*"unseal_keys_b64":\["\([^"]*\)".*/\1/')
bao operator unseal -tls-skip-verify "$key""#;
const AWAIT_LEADER: &str = "until bao status -tls-skip-verify -format=json | grep '\"leader_address\": \"h'; do sleep 0.5; done";

/// Stops the server, and replaces its configuration, its data and the run by recorded ones.
fn unpack(host: &Container, name: &str) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, fixtures::read(name)).unwrap();
    run(&[
        "podman",
        "cp",
        file.path().to_str().unwrap(),
        &format!("{}:/root/run.tar", host.0),
    ]);
    host.shell(
        "systemctl stop openbao; systemctl reset-failed
         rm -rf /etc/openbao /opt/openbao /var/lib/baoctl
         tar -C / -xf /root/run.tar",
    );
}

#[track_caller]
fn baoctl(host: &Container, command: &str) {
    let flags = "--unit=openbao --keys-file=/root/keys.json --yes --confirm-outage=openbao";
    host.shell(&format!("baoctl {command} {flags}"));
}

#[track_caller]
fn finish_and_clean_up(host: &Container, state: &str) {
    if state == "midway" {
        baoctl(host, "resume");
    }
    baoctl(host, "cleanup --grace=0s");
    host.shell("test ! -e /opt/openbao/data/core/_keyring");
    assert_serves(host, "raft");
}

#[test]
fn full_released_migration_resumes_rolls_back_and_cleans_up() {
    let host = Container::start("released", "bao-1", true);
    let names = ["migrate-host", "62831938/migrate-host"].into_iter();
    for (name, state) in names.flat_map(|it| [(it, "midway"), (it, "finished")]) {
        let reset = || {
            unpack(&host, &format!("{name}.{state}"));
            if state == "finished" {
                host.shell(START);
                host.shell(AWAIT_LEADER);
            }
        };
        reset();
        finish_and_clean_up(&host, state);
        reset();
        baoctl(&host, "rollback --lose-writes");
        assert_serves(&host, "file");
        assert_old_data_is_whole(&host);
    }
}

#[test]
fn full_released_join_resumes_rolls_back_and_cleans_up() {
    let [first, joined] =
        ["bao-1", "bao-2"].map(|name| Container::start(&format!("released-{name}"), name, true));
    for (host, other) in [(&first, &joined), (&joined, &first)] {
        let line = other.shell("echo $(hostname -I) $(hostname)");
        host.shell(&format!("echo '{line}' >>/etc/hosts"));
    }
    for state in ["midway", "finished"] {
        let reset = || {
            unpack(&first, "join-host.leader");
            unpack(&joined, &format!("join-host.{state}"));
            for script in [START, AWAIT_LEADER] {
                first.shell(script);
                joined.shell(script);
            }
        };
        reset();
        finish_and_clean_up(&joined, state);
        reset();
        baoctl(&joined, "rollback");
        joined.shell("test ! -e /opt/openbao/data/vault.db");
        first.shell(AWAIT_LEADER);
        assert_serves(&first, "raft");
    }
}

#[test]
fn full_released_timer_is_checked_and_replaced() {
    for name in ["a1a95bef-schedules/host", "62831938/migrate-host.scheduled"] {
        replace_timer(name);
    }
}

fn replace_timer(name: &str) {
    let host = Container::start("released-timer", "bao-1", true);
    unpack(&host, name);
    host.shell(START);
    host.shell(AWAIT_LEADER);
    host.shell("systemctl daemon-reload; systemctl start baoctl-backup-openbao.timer");
    let replace = "backup /var/backups/openbao --schedule yearly --keep 1 ";
    crate::backup::baoctl(&host, "check", 5, &["timer last succeeded", replace]);
    let login = || host.shell("cat /var/lib/baoctl-backup-*/secret-id");
    let snapshots = || host.shell("ls /var/backups/openbao");
    let before = (login(), snapshots());
    crate::backup::baoctl(
        &host,
        "backup --schedule --keep=1 --yes",
        0,
        &["today's shares open"],
    );
    crate::backup::baoctl(&host, "check", 0, &["timer last succeeded"]);
    assert_eq!(login(), before.0);
    // The old job's snapshot is the first of its month.
    assert!(snapshots().starts_with(&before.1) && snapshots().lines().count() == 2);
    host.shell("test $(ls /etc/systemd/system/baoctl-*.timer | wc -l) = 1");
    finish_and_clean_up(&host, "finished");
}

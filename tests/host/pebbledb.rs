//! Servers as the packages of OpenBao 2.7 install them.

use crate::cluster::Machines;
use crate::machine::{Container, NEWER_BAO, assert_ends};
use crate::rolling::{install, remove_hook};
use crate::unit::{CONFIGURATION, LOG_IN, assert_serves};
use crate::unit_faults::baoctl;

pub const USE_PEBBLEDB: &str =
    r#"sed -i 's/storage "file"/storage "pebbledb"/' /etc/openbao/openbao.hcl"#;

#[test]
fn full_unit_on_pebbledb_moves_returns_with_its_writes_and_is_cleaned_up() {
    let host = &Container::boot("pebbledb", &["--hostname=bao-host"]);
    install(host, NEWER_BAO);
    host.shell(&include_str!("install.sh").replace(r#"storage "file""#, r#"storage "pebbledb""#));
    let (before, migrate) = (
        host.shell(CONFIGURATION),
        "migrate-raft --accept-single-backup",
    );
    baoctl(host, &format!("{migrate} --dry-run"), 0, &[]);
    baoctl(host, &format!("{migrate} --until=apply"), 9, &[]);
    baoctl(host, "rollback", 0, &[]);
    assert_serves(host, "pebbledb");

    baoctl(host, migrate, 0, &["0 missing"]);
    assert_serves(host, "raft");
    host.shell(&format!("{LOG_IN}; bao kv put -mount=secret later v=1"));
    baoctl(host, "rollback --keep-writes", 0, &[]);
    assert_serves(host, "pebbledb");
    assert_eq!(host.shell(CONFIGURATION), before);
    assert_eq!(host.shell("find /opt/openbao/data ! -user openbao"), "");

    baoctl(host, migrate, 0, &["0 missing"]);
    baoctl(host, "cleanup --all --grace=0s", 0, &[]);
    assert_eq!(
        host.shell("find /opt/openbao/data /var/lib/baoctl -name 'MANIFEST-*' -o -name _keyring"),
        ""
    );
    assert_serves(host, "raft");
    host.shell(&format!("{LOG_IN}; bao kv get -mount=secret later"));
}

#[test]
fn full_unit_that_a_package_has_switched_to_pebbledb_gets_its_data_back() {
    let host = &Container::host("pebbledb-empty");
    remove_hook(host);
    install(host, NEWER_BAO);
    let restart = "systemctl reset-failed; systemctl restart openbao";
    host.shell(&format!("{USE_PEBBLEDB}; {restart}"));
    baoctl(
        host,
        "migrate-raft",
        0,
        &["in /opt/openbao/data is intact", "0 missing"],
    );
    assert_serves(host, "raft");
    baoctl(host, "rollback --lose-writes", 0, &[]);
    baoctl(host, "cleanup --all --grace=0s", 0, &[]);

    host.shell(&format!(
        "set -e; sed -i 's|/opt/openbao/data|&/pebbledb|' /etc/openbao/openbao.hcl; {restart}
        bao operator init -address=https://127.0.0.1:8200 -tls-skip-verify"
    ));
    baoctl(
        host,
        "migrate-raft",
        0,
        &[
            "initialised as another cluster",
            "also has data of pebbledb storage",
            "0 missing",
        ],
    );
    baoctl(host, "cleanup --grace=0s", 0, &[]);
    assert_serves(host, "raft");
    assert_eq!(
        host.shell("find /opt/openbao/data ! -user openbao -o -name _keyring"),
        ""
    );
}

#[test]
fn full_empty_servers_join_on_any_storage_once_all_are_checked() {
    let all = Machines::start();
    let on_raft = r#"sed -i 's|storage "file"|api_addr = "https://bao-3:8200"\ncluster_addr = "https://bao-3:8201"\nstorage "raft"|' /etc/openbao/openbao.hcl"#;
    let restart = "systemctl reset-failed; systemctl restart openbao";
    install(&all.machines[0], NEWER_BAO);
    all.machines[0].shell("systemctl stop openbao");
    baoctl(&all.machines[0], "migrate-raft", 0, &[]);
    install(&all.machines[1], NEWER_BAO);
    all.machines[1].shell(&format!("{USE_PEBBLEDB}; {restart}"));
    all.machines[2].shell(&format!("{on_raft}; {restart}"));

    let before = all.machines[1].shell(CONFIGURATION);
    let command = all.command(&["migrate-raft"]);
    let command: Vec<&str> = command.iter().map(String::as_str).collect();
    assert_ends(&command, 5, &["install the same version"]);
    assert_eq!(all.machines[1].shell(CONFIGURATION), before);

    install(&all.machines[2], NEWER_BAO);
    all.machines[2].shell(restart);
    all.baoctl(&["migrate-raft"]);
    for machine in &all.machines {
        assert_serves(machine, "raft");
    }
    let command = all.command(&["check"]);
    let said = assert_ends(
        &command.iter().map(String::as_str).collect::<Vec<_>>(),
        0,
        &["3 of 3 voters healthy"],
    );
    assert!(!said.contains("data-other-store"), "{said}");
}

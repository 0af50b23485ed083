//! Servers as the packages of OpenBao 2.7 install them.

use crate::machine::{Container, NEWER_BAO};
use crate::rolling::install;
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
    baoctl(host, &format!("{migrate} --until=switch"), 9, &[]);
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

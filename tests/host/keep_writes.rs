//! `rollback --keep-writes` of a unit.

use serde_json::Value;

use crate::auto_unseal::{CANARY, STATIC, find_canary};
use crate::later_writes::{LaterWrites, NAMESPACES};
use crate::machine::Container;
use crate::rolling::{add_seal_key, remove_hook};
use crate::unit::{CONFIGURATION, assert_serves};
use crate::unit_faults::{baoctl, start_host};

/// Kills the rollback in its trial, then in each action, and prints a line for each kill.
const KILLS: &str = r#"
kill_at() {
    : >/root/events
    baoctl rollback --keep-writes --unit=openbao --yes --confirm-outage=openbao --json >>/root/events &
    until [ "$(grep -c "$1" /root/events)" -ge "$2" ] || grep -qE '"event":"(rolled-back|failed)"' /root/events; do sleep 0.01; done
    kill -9 $! && echo killed
    wait
    if grep '"event":"failed"' /root/events; then exit 1; fi
}
kill_at 'before anything stops' 1
kill_at '"action":"keep-writes"' 1
until baoctl history --unit=openbao | grep -q rolled-back; do kill_at action-started 2; done"#;

pub fn call(host: &Container) -> impl Fn(&str, Option<Value>) -> Option<Value> {
    let keys: Value = serde_json::from_str(&host.shell("cat /root/keys.json")).unwrap();
    move |path, body| {
        let token = &keys["root_token"];
        let command = match body {
            Some(body) => format!("echo '{body}' | bao write -format=json {path} -"),
            None => format!("bao read -format=raw {path}"),
        };
        let said = host.shell(&format!(
            "export BAO_SKIP_VERIFY=true BAO_TOKEN={token}\n{command} || echo refused"
        ));
        (said.trim() != "refused").then(|| serde_json::from_str(&said).unwrap_or_default())
    }
}

#[test]
fn full_unit_keeps_its_writes_through_a_kill_in_each_step_and_after_a_new_seal() {
    let host = start_host("keep");
    let (call, before) = (call(&host), host.shell(CONFIGURATION));
    let mut writes = LaterWrites::prepare(&call, &NAMESPACES);
    baoctl(&host, "migrate-raft", 0, &[]);
    writes.write(&call);
    assert!(host.shell(KILLS).lines().count() > 3);
    assert_eq!(host.shell(CONFIGURATION), before);
    assert_eq!(host.shell("find /opt/openbao/data -user root"), "");
    assert_serves(&host, "file");
    writes.assert_kept(&call, "file");

    baoctl(&host, "migrate-raft", 0, &[]);
    writes.assert_kept(&call, "raft");
    remove_hook(&host);
    add_seal_key(&host);
    host.shell(&format!(
        "echo {CANARY} >/root/seal.key; cat >/root/seal.hcl <<'END'\n{STATIC}END"
    ));
    baoctl(&host, "migrate-seal --seal /root/seal.hcl", 0, &[]);
    baoctl(
        &host,
        "rotate-keys --shares 3 --threshold 2 --out /root/new.json",
        0,
        &[],
    );
    baoctl(
        &host,
        "rollback --keep-writes --seal-key-file /root/seal.key",
        0,
        &["with every write"],
    );
    assert_eq!(find_canary(&host), "");
    writes.assert_kept(&call, "file");
    baoctl(&host, "cleanup --all --grace 0s", 0, &[]);
    assert!(!host.shell("ls /opt/openbao/data").contains("raft"));
    assert_serves(&host, "file");
}

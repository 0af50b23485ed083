//! The time of each command on a host, beside what a user would type instead, for `make bench-host`.

use std::time::Instant;

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use crate::machine::{Container, NEWER_BAO, run};
use crate::rolling::install;
use crate::unit::assert_serves;
use crate::unit_faults::{baoctl, start_host};

/// What each script starts with. The unit's hook unseals the server.
const PRELUDE: &str = r#"set -e
export BAO_SKIP_VERIFY=true
tr -d ' \n' </root/keys.json | sed 's/.*"root_token":"\([^"]*\)".*/\1/' >~/.vault-token
serve() {
    systemctl reset-failed; systemctl restart openbao
    until bao read sys/health >/dev/null 2>&1; do sleep 0.05; done
}
"#;
const MIGRATE: &str = r#"systemctl stop openbao
install -d -o openbao -g openbao /opt/openbao/raft
cat >/tmp/migrate.hcl <<END
storage_source "file" { path = "/opt/openbao/data" }
storage_destination "raft" {
  path    = "/opt/openbao/raft"
  node_id = "one"
}
cluster_addr = "https://127.0.0.1:8201"
END
runuser -u openbao -- bao operator migrate -config=/tmp/migrate.hcl >/dev/null 2>&1
cp -p /etc/openbao/openbao.hcl /root/before.hcl
cat >/etc/openbao/openbao.hcl <<END
storage "raft" {
  path                   = "/opt/openbao/raft"
  node_id                = "one"
  performance_multiplier = 1
}
api_addr     = "https://127.0.0.1:8200"
cluster_addr = "https://127.0.0.1:8201"
END
serve"#;
const ROLL_BACK: &str = "cp -p /root/before.hcl /etc/openbao/openbao.hcl; serve";

/// Writes secrets at paths of several depths.
fn fill(host: &Container, entries: usize) {
    let keys: Value = serde_json::from_str(&host.shell("cat /root/keys.json")).unwrap();
    let format = "--format={{.NetworkSettings.IPAddress}}";
    let address = run(&["podman", "inspect", format, &host.0]);
    host.shell(&format!("{PRELUDE}bao secrets enable kv"));
    baoctl_bao::install_crypto();
    let client = reqwest::Client::builder().danger_accept_invalid_certs(true);
    let client = client.no_proxy().build().unwrap();
    let write = async |number: usize| {
        let directories = "deep/".repeat(number % 7);
        let url = format!("https://{}:8200/v1/kv", address.trim());
        let request = client.put(format!("{url}/{directories}{}/{number}", number / 250));
        let request = request.header("X-Vault-Token", keys["root_token"].as_str().unwrap());
        let value = json!({"value": "x".repeat(100 + number % 900)});
        let answer = request.body(value.to_string()).send().await.unwrap();
        assert_eq!(answer.status(), 204);
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(stream::iter(0..entries).for_each_concurrent(8, write));
}

fn measure(work: impl FnOnce()) -> f64 {
    let began = Instant::now();
    work();
    began.elapsed().as_secs_f64()
}

/// `ENTRIES` names the size.
#[test]
fn full_each_command_is_timed() {
    let entries = std::env::var("ENTRIES").map_or(500, |it| it.parse().unwrap());
    let host = start_host("timed");
    fill(&host, entries);
    let by_hand = |script: &str| measure(|| drop(host.shell(&format!("{PRELUDE}{script}"))));
    let ours = |words: &str| measure(|| baoctl(&host, words, 0, &[]));
    let ours_plain = |words: &str| {
        let command = format!("baoctl {words} --platform=host --keys-file=/root/keys.json");
        measure(|| drop(host.shell(&command)))
    };
    let print = |name: &str, own: f64, peer: f64| {
        println!(
            "{name:<24} {own:>6.2} s {peer:>6.2} s {:>6.2} x",
            own / peer
        );
    };
    println!("{entries} entries: baoctl, the script, and their ratio");

    let (moved, returned) = (by_hand(MIGRATE), by_hand(ROLL_BACK));
    print(
        "check, on file storage",
        ours_plain("check"),
        by_hand("bao status"),
    );
    print("migrate-raft", ours("migrate-raft"), moved);
    print("rollback", ours("rollback --lose-writes"), returned);
    host.shell("cp -a /opt/openbao/data /root/copy");
    ours("migrate-raft");
    print(
        "cleanup",
        ours("cleanup --all --grace=0s"),
        by_hand("rm -r /root/copy"),
    );
    let peers = by_hand("bao operator raft list-peers");
    print("check, on Raft", ours_plain("check"), peers);
    let saved = by_hand("bao operator raft snapshot save /root/saved.snap");
    print("backup", ours_plain("backup /root/backups"), saved);
    let restarted = by_hand("serve");
    print("restart", ours("restart"), restarted);
    install(&host, NEWER_BAO);
    print("upgrade", ours("upgrade --to=2.7.2"), restarted);
    assert_serves(&host, "raft");
}

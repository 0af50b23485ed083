//! Units and containers that unseal themselves.

use std::fs;

use crate::container::{CONFIG, Files};
use crate::machine::{Container, NEWER_BAO, image, run, unique};
use crate::unit::{CONFIGURATION, LOG_IN, assert_serves, kill_everywhere};
use crate::unit_faults::baoctl;

/// The key and the token of the seals, which nothing may show.
pub const CANARY: &str = "Y2FuYXJ5LW9mLXRoaXJ0eS10d28tYnl0ZXMtaW4taXQ=";
pub const STATIC: &str =
    "seal \"static\" {\n  current_key_id = \"one\"\n  current_key = \"env://SEAL_KEY\"\n}\n";
pub const TRANSIT: &str = "export BAO_ADDR=http://127.0.0.1:8300
until bao secrets enable transit; do sleep 0.2; done
bao write -f transit/keys/bao";

pub fn transit_stanza(host: &str) -> String {
    format!(
        "seal \"transit\" {{\n  address = \"http://{host}:8300\"\n  token = \"{CANARY}\"\n  mount_path = \"transit/\"\n  key_name = \"bao\"\n}}\n"
    )
}

/// Starts a machine whose server has this seal, after `prepare` has run.
pub fn start_host(name: &str, prepare: &str, stanza: &str) -> Container {
    let host = Container::boot(name, &["--cap-add=SYS_ADMIN,NET_ADMIN,SYS_PTRACE"]);
    host.shell(&format!("EMPTY=1\n{}", include_str!("install.sh")));
    host.shell(&format!(
        "set -e
(export BAO_TOKEN={CANARY}\n{prepare}\n)
cat >>/etc/openbao/openbao.hcl <<'END'\n{stanza}END
echo SEAL_KEY={CANARY} >/etc/openbao/openbao.env
systemctl restart openbao
BAO_SKIP_VERIFY=true bao operator init -format=json >/root/keys.json
{LOG_IN}
until bao secrets enable -path=secret -version=2 kv; do sleep 0.2; done
for number in 1 2 3 4 5 6 7 8; do
    until bao kv put -mount=secret app-$number password=value-$number; do sleep 0.2; done
done"
    ));
    host
}

fn start_transit_host(name: &str) -> Container {
    let server = format!(
        "setsid bao server -dev -dev-no-store-token -dev-root-token-id={CANARY} -dev-listen-address=127.0.0.1:8300 </dev/null >/dev/null 2>&1 &
        echo $! >/root/transit.pid"
    );
    start_host(
        name,
        &format!("{server}\n{TRANSIT}"),
        &transit_stanza("127.0.0.1"),
    )
}

/// Lists the files of the runs that have the credential.
pub fn find_canary(host: &Container) -> String {
    host.shell(&format!("grep -rlF {CANARY} /var/lib/baoctl || true"))
}

#[test]
fn static_unit_is_killed_everywhere_and_keeps_each_write() {
    let host = start_host("static", ":", STATIC);
    kill_everywhere(&host);
    assert_eq!(find_canary(&host), "");
}

#[test]
fn full_transit_unit_is_killed_everywhere_and_keeps_each_write() {
    let host = start_transit_host("transit");
    kill_everywhere(&host);
    // Only the copies of the configuration for a rollback have the token.
    let found = find_canary(&host);
    assert!(
        found.lines().all(|it| it.contains("/configuration-")),
        "{found}"
    );

    baoctl(&host, "migrate-raft --until=record-keys", 0, &[]);
    host.shell("kill $(cat /root/transit.pid)");
    baoctl(
        &host,
        "resume",
        1,
        &["the `transit` seal does not open", "connection refused"],
    );
    assert_serves(&host, "file");
}

/// Trap 74. The new key is in the unit's environment, which the running server has not read.
#[test]
fn full_wrong_key_is_refused_then_the_unit_that_2_7_stopped_is_rescued_without_initialize() {
    let host = start_host("wrong-key", ":", STATIC);
    let set_key = |key: &str| host.shell(&format!("echo SEAL_KEY={key} >/etc/openbao/openbao.env"));
    set_key(&CANARY.replace('Y', "Z"));
    baoctl(
        &host,
        "migrate-raft",
        1,
        &[
            "the `static` seal does not open",
            "message authentication failed",
        ],
    );
    assert_serves(&host, "file");
    baoctl(&host, "rollback", 0, &[]);
    set_key(CANARY);

    host.shell(r#"echo 'initialize "mount" { request "kv" { operation = "update", path = "sys/mounts/kv" } }' >>/etc/openbao/openbao.hcl"#);
    let before = host.shell(CONFIGURATION);
    run(&[
        "podman",
        "cp",
        NEWER_BAO,
        &format!("{}:/usr/bin/bao", host.0),
    ]);
    host.shell("! systemctl restart openbao");
    baoctl(&host, "migrate-raft", 0, &["0 missing, 0 unexplained"]);
    assert_serves(&host, "raft");
    assert_ne!(host.shell(CONFIGURATION), before);
    host.shell("! grep initialize /etc/openbao/openbao.hcl");
}

/// Moves a container with this seal and these options, without a token, and rolls it back.
fn move_container(files: &Files, stanza: &str, options: &[&str]) {
    let config = format!("{CONFIG}{stanza}");
    fs::write(files.path("openbao.hcl"), &config).unwrap();
    let container = files.start(unique("sealed"), &[options, &[&image()]].concat());
    let init = "export BAO_ADDR=http://127.0.0.1:8200
        until bao status -format=json | grep -q initialized; do sleep 0.2; done
        bao operator init -format=json";
    fs::write(files.path("keys.json"), container.shell(init)).unwrap();
    files.shell(&container, "until bao secrets enable -path=secret kv; do sleep 0.2; done; bao kv put -mount=secret app password=kept");
    let without_keys = |words: &[&str], texts: &[&str]| {
        let mut command = files.command(&container, words);
        command.retain(|it| it != "--keys-file" && *it != files.path("keys.json"));
        assert!(!crate::machine::assert_ends(&command, 0, texts).contains(CANARY));
    };
    without_keys(
        &["migrate-raft", "-v", "--accept=keys-token"],
        &["compared before the server started", "left out"],
    );
    assert_eq!(files.read(&container), "kept\nraft\n");
    without_keys(&["rollback", "--lose-writes"], &[]);
    assert_eq!(files.read(&container), "kept\nfile\n");
    assert_eq!(
        fs::read_to_string(files.path("openbao.hcl")).unwrap(),
        config
    );
}

#[test]
fn container_with_a_key_file_moves_without_a_token() {
    let files = Files::new();
    fs::write(files.path("seal.key"), [7; 32]).unwrap();
    let mount = format!("--volume={}:/openbao/seal.key:ro", files.path("seal.key"));
    move_container(
        &files,
        &STATIC.replace("env://SEAL_KEY", "file:///openbao/seal.key"),
        &[&mount],
    );
}

#[test]
fn full_container_reaches_its_transit_server_in_the_trial() {
    let transit = Container::boot("transit-server", &[]);
    transit.shell(&format!(
        "systemd-run bao server -dev -dev-no-store-token -dev-root-token-id={CANARY} -dev-listen-address=0.0.0.0:8300
         export BAO_TOKEN={CANARY}\n{TRANSIT}"
    ));
    let name = format!("--add-host=transit:{}", transit.shell("hostname -I").trim());
    move_container(&Files::new(), &transit_stanza("transit"), &[&name]);
}

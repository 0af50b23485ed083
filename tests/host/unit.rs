//! A server that systemd runs.

use crate::machine::{
    Container, NEWER_BAO, assert_ends, attempt, kill_in_each_step, outage, run, run_until,
};
use crate::unit_faults::baoctl;

pub const MIGRATE: [&str; 9] = [
    "baoctl",
    "migrate-raft",
    "--platform=host",
    "--keys-file=/root/keys.json",
    "--yes",
    "--confirm-outage=openbao",
    "--json",
    "--max-outage=5m",
    "--accept-single-backup",
];
pub const RESUME: [&str; 6] = [
    "baoctl",
    "resume",
    "--unit=openbao",
    "--yes",
    "--confirm-outage=openbao",
    "--json",
];
pub const ROLLBACK: [&str; 6] = [
    "baoctl",
    "rollback",
    "--unit=openbao",
    "--yes",
    "--confirm-outage=openbao",
    "--lose-writes",
];
/// Lists contents, owner and mode of each configuration file.
pub const CONFIGURATION: &str = "cd /etc/openbao && stat --format='%n %U %G %a' * && sha256sum *";
/// Reads all secrets.
const SECRETS: &str = r#"
[ ! -e /root/me.crt ] || export BAO_CLIENT_CERT=/root/me.crt BAO_CLIENT_KEY=/root/me.key
export BAO_SKIP_VERIFY=true BAO_TOKEN="$(tr -d ' \n' </root/keys.json | sed 's/.*"root_token":"\([^"]*\)".*/\1/')"
for number in 1 2 3 4 5 6 7 8; do bao kv get -mount=secret -field=password "app-$number"; echo; done
bao status | grep 'Storage Type'"#;
/// Compares the data directory with the copy that was made after the seal, byte for byte.
const DIFFERENCES: &str = "mkdir /tmp/copy
tar -C /tmp/copy -xf /var/lib/baoctl/openbao/run/final.tar
diff -r /tmp/copy /opt/openbao/data || true
rm -r /tmp/copy";

/// Returns the values that [`SECRETS`] prints, with the storage of the server.
fn expected(storage: &str) -> Vec<String> {
    let values = (1..=8).map(|number| format!("value-{number}"));
    values.chain([format!("Storage Type {storage}")]).collect()
}

#[track_caller]
pub fn assert_serves(host: &Container, storage: &str) {
    let found = host.shell(SECRETS);
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let found: Vec<String> = found
        .lines()
        .map(words)
        .filter(|it| !it.is_empty())
        .collect();
    assert_eq!(found, expected(storage));
}

/// The old data is as it was at the seal, also after the server ran on it again. Only the migration
/// lock and Raft files may come and go.
#[track_caller]
pub fn assert_old_data_is_whole(host: &Container) {
    let found = host.shell(DIFFERENCES);
    let known = ["raft", "vault.db", "node-id", "_migration"];
    for line in found.lines() {
        let (place, name) = line.rsplit_once(": ").unwrap_or(("", line));
        let is_known = known.contains(&name) || name.starts_with("raft-aside-");
        assert!(place.starts_with("Only in ") && is_known, "{found}");
    }
}

#[test]
fn unit_moves_to_raft_and_back_byte_for_byte() {
    let host = Container::host("unit");
    let before = host.shell(CONFIGURATION);
    let (code, checked, errors) = attempt(
        &host.command(&[
            "baoctl",
            "check",
            "--unit=openbao",
            "--keys-file=/root/keys.json",
        ]),
        "",
    );
    assert_eq!(code, 0, "{checked}{errors}");
    for named in ["/usr/local/bin/unseal-openbao", "/etc/openbao/openbao.env"] {
        assert!(checked.contains(named), "{checked}");
    }

    let events = run_until(&host.command(&MIGRATE), None, &[]);
    println!("outage of the unit: {} s", outage(&events));
    assert_serves(&host, "raft");
    assert_old_data_is_whole(&host);
    let changed = host.shell("cat /etc/openbao/openbao.hcl");
    for comment in [
        "# Ask Kim before you change this file.",
        "# one file per entry",
        "# The end.",
    ] {
        assert!(changed.contains(comment), "{changed}");
    }
    let owners =
        "find /opt/openbao/data ! -user openbao; stat --format=%U-%a /etc/openbao/openbao.hcl";
    assert_eq!(host.shell(owners), "openbao-640\n");
    // The server starts and unseals itself as before.
    host.shell(
        "systemctl restart openbao
         until BAO_SKIP_VERIFY=true bao read sys/health; do sleep 0.2; done",
    );
    assert_serves(&host, "raft");

    run(&host.command(&ROLLBACK));
    assert_old_data_is_whole(&host);
    assert_eq!(host.shell(CONFIGURATION), before);
    assert_serves(&host, "file");
}

#[test]
fn full_unit_that_2_7_has_stopped_is_rescued() {
    let host = Container::host("upgraded");
    let program = format!("{}:/usr/bin/bao", host.0);
    run(&["podman", "cp", NEWER_BAO, &program]);
    host.shell("! systemctl restart openbao");

    run_until(&host.command(&MIGRATE), None, &[]);
    assert_serves(&host, "raft");
    assert_old_data_is_whole(&host);

    baoctl(
        &host,
        "rollback --export=/root/new.snap",
        0,
        &["the old server does not run"],
    );
    baoctl(&host, "migrate-raft", 0, &["0 missing"]);
    assert_serves(&host, "raft");
}

/// Switches the server to Raft without its data, and starts a new cluster with a secret.
const REPLACE: &str = r#"
cd /etc/openbao
sed -i 's/storage "file"/storage "raft"/' openbao.hcl
printf 'api_addr = "https://bao-host:8200"\ncluster_addr = "https://bao-host:8201"\n' >>openbao.hcl
: >openbao.env
systemctl restart openbao
export BAO_SKIP_VERIFY=true
bao operator init -key-shares=1 -key-threshold=1 -format=json >/root/new-keys.json
"#;
/// Unseals the new cluster.
const UNSEAL: &str = r#"
field() { tr -d ' \n' </root/new-keys.json | sed "s/.*\"$1\":\[*\"\([^\"]*\)\".*/\1/"; }
export BAO_SKIP_VERIFY=true BAO_TOKEN="$(field root_token)"
bao operator unseal "$(field unseal_keys_b64)" >/dev/null
until bao read sys/leader | grep -q 'is_self *true'; do sleep 0.2; done
"#;

#[test]
fn full_unit_that_was_switched_to_raft_without_its_data_gets_it_back() {
    let host = Container::host("replaced");
    host.shell(REPLACE);
    host.shell(&format!(
        "{UNSEAL}\nbao secrets enable -path=new kv\nbao kv put -mount=new app password=kept"
    ));
    let before = host.shell(CONFIGURATION);

    run_until(&host.command(&MIGRATE), None, &[]);
    assert_serves(&host, "raft");
    assert_old_data_is_whole(&host);

    // Only the operator has the key of the new cluster.
    let check = |code, text| crate::backup::baoctl(&host, "check", code, &[text]);
    let roll_back = |code, texts: &[&str]| baoctl(&host, "rollback --lose-writes", code, texts);
    roll_back(9, &["unseal its members", "operator unseal"]);
    check(5, "a rollback has stopped");
    host.shell(UNSEAL);
    let status = host.shell("baoctl status --unit=openbao 2>&1 || true");
    assert!(
        status.contains("is active on raft storage, but no request"),
        "{status}"
    );
    roll_back(0, &[]);

    baoctl(&host, "migrate-raft", 0, &["0 missing"]);
    roll_back(9, &["--keys-file"]);
    host.shell("echo \"{\\\"unseal_keys_b64\\\": [\\\"$(head -c32 /dev/urandom | base64)\\\"]}\" >/root/wrong.json");
    let wrong = "baoctl rollback --unit=openbao --keys-file=/root/wrong.json --yes --confirm-outage=openbao";
    assert_ends(
        &host.command(&["sh", "-c", wrong]),
        1,
        &["could not unseal the other cluster", "is sealed now"],
    );
    host.shell(UNSEAL);

    baoctl(&host, "migrate-raft", 0, &["0 missing"]);
    roll_back(9, &["--keys-file"]);
    host.shell("baoctl rollback --unit=openbao --keys-file=/root/new-keys.json --yes --confirm-outage=openbao");

    // The old data needs no key of the other cluster.
    baoctl(&host, "migrate-raft", 0, &["0 missing"]);
    roll_back(9, &["If they are lost"]);
    roll_back(1, &["rolled back", "is sealed now"]);
    check(5, "which is intact");
    baoctl(&host, "migrate-raft", 0, &["0 missing"]);
    assert_serves(&host, "raft");
    roll_back(0, &["Do not initialise"]);
    assert_eq!(host.shell(CONFIGURATION), before);
    let kept = host.shell(&format!(
        "{UNSEAL}\nbao kv get -mount=new -field=password app"
    ));
    assert_eq!(kept.trim(), "kept");
}

/// It is the way for a server that does not read a written store.
#[test]
fn full_unit_moves_by_operator_migrate_too() {
    let host = Container::host("offline");
    run(&host.command(&[&MIGRATE[..], &["--runbook=operator-migrate", "--voters=1"]].concat()));
    assert_serves(&host, "raft");
    assert_old_data_is_whole(&host);
}

#[test]
fn run_that_is_killed_in_each_step_ends_like_an_undisturbed_one() {
    kill_everywhere(&Container::host("killed"));
}

/// Gives a script the root token.
pub const LOG_IN: &str = r#"export BAO_SKIP_VERIFY=true BAO_TOKEN="$(tr -d ' \n' </root/keys.json | sed 's/.*"root_token":"\([^"]*\)".*/\1/')""#;
/// Starts a client that writes until `/root/stop` exists, and notes each acknowledged write.
pub const WRITER: &str = r#"
rm -f /root/stop /root/stopped
(i=0; until [ -e /root/stop ]; do
    i=$((i + 1))
    ! bao write -address=https://127.0.0.1:8200 "secret/data/client/$$-$i" @/root/write.json || echo "$$-$i" >>/root/acknowledged
    sleep 0.3
done; touch /root/stopped) </dev/null >/dev/null 2>&1 &
until [ -s /root/acknowledged ]; do sleep 0.2; done"#;
/// Ends the client, and prints the acknowledged writes that the server does not have.
pub const LOST: &str = "touch /root/stop; until [ -e /root/stopped ]; do sleep 0.2; done
bao list secret/metadata/client >/root/listed && ! grep -vxFf /root/listed /root/acknowledged";

/// Kills a run in the outage and rolls back, then kills one in each step. A client writes throughout.
pub fn kill_everywhere(host: &Container) {
    let before = host.shell(CONFIGURATION);
    let kill = [
        "podman",
        "exec",
        "--interactive",
        &host.0,
        "sh",
        "-c",
        "read _; kill -9 $(pidof baoctl)",
    ];
    host.shell(&format!(
        "{LOG_IN}\necho '{{\"data\": {{\"v\": 1}}}}' >/root/write.json{WRITER}"
    ));
    run_until(
        &host.command(&[&MIGRATE[..], &["--until=apply"]].concat()),
        None,
        &[],
    );
    run_until(&host.command(&ROLLBACK[..5]), None, &[]);
    assert_eq!(host.shell(CONFIGURATION), before);
    assert_serves(host, "file");

    kill_in_each_step(|command, step| {
        let words = if command == RESUME[1] {
            &RESUME[..]
        } else {
            &MIGRATE
        };
        run_until(&host.command(words), Some(step), &kill)
    });
    run(&host.command(&RESUME));
    assert_serves(host, "raft");
    host.shell(&format!("{LOG_IN}\n{LOST}"));
    assert_old_data_is_whole(host);
    run(&host.command(&ROLLBACK));
    assert_eq!(host.shell(CONFIGURATION), before);
    assert_serves(host, "file");
}

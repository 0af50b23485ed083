//! Three machines lose their stores while a client writes.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::cluster::Machines;
use crate::machine::{Container, assert_ends, run};
use crate::unit::{LOG_IN, LOST, WRITER};

const DAMAGE: &str = "systemctl stop openbao; yes | head -c 16384 >/opt/openbao/data/vault.db";
const LOSE_DISK: &str = "systemctl stop openbao; find /opt/openbao/data -mindepth 1 -delete";
const STATUS: &str = "bao status -tls-skip-verify -address=https://127.0.0.1:8200";

/// Starts a cluster with a client on its second machine.
fn start_cluster() -> Machines {
    let machines = Machines::start();
    machines.baoctl(&["migrate-raft"]);
    machines.machines[1].shell(&format!(
        "{LOG_IN}\necho '{{\"data\": {{\"v\": 1}}}}' >/root/write.json\n{WRITER}"
    ));
    machines
}

/// Returns all machines but the leader, which has applied each acknowledged write.
fn list_followers(machines: &Machines) -> Vec<&Container> {
    let all = machines.machines.iter();
    let followers: Vec<_> = all
        .filter(|it| it.shell(STATUS).contains("standby"))
        .collect();
    assert_eq!(followers.len(), 2);
    followers
}

/// Runs a script that stops each follower, and waits until the leader has stepped down.
///
/// Until then, an empty server could join it by itself.
fn lose_quorum<'a>(machines: &'a Machines, script: &str) -> Vec<&'a Container> {
    let followers = list_followers(machines);
    for machine in &followers {
        machine.shell(script);
    }
    let wait = format!(
        "while systemctl -q is-active openbao && ! {STATUS} | grep -q standby; do sleep 0.3; done"
    );
    for machine in &machines.machines {
        machine.shell(&format!("timeout 180 sh -c '{wait}'"));
    }
    followers
}

/// Returns a command that names only the first machine.
fn on_first(machines: &Machines, words: &[&str]) -> Vec<String> {
    let words = machines.command(words).into_iter();
    words.map(|it| it.replace(",bao-2,bao-3", "")).collect()
}

/// Types the command that `check` prints last, with the consent.
fn repair_as_printed(machines: &Machines, expected: &str) {
    let check = machines.command(&["check"]);
    let said = assert_ends(&check, 5, &[]);
    let (_, printed) = said.rsplit_once("`baoctl ").unwrap();
    let printed: Vec<&str> = printed
        .split('`')
        .next()
        .unwrap()
        .split_whitespace()
        .collect();
    let mut words: Vec<&str> = check[..4].iter().map(String::as_str).collect();
    words.extend(printed.iter().map(|it| it.trim_matches('\'')));
    words.extend(["--yes", "--confirm-outage=openbao"]);
    assert_ends(&words, 0, &[expected]);
    crate::commands::record(&printed, 0);
    machines.assert_one_cluster();
}

#[test]
fn damaged_store_and_two_lost_disks_are_repaired() {
    let machines = start_cluster();
    machines.machines[0].shell(DAMAGE);
    repair_as_printed(&machines, "bao-1 is broken");
    // Its unseal script fails on an empty server, and is left out of that start alone.
    machines.machines[0].shell("systemctl show -P ExecStartPost openbao | grep -q unseal-openbao");
    for machine in lose_quorum(&machines, LOSE_DISK) {
        machine.shell("systemctl start --no-block openbao");
    }
    repair_as_printed(&machines, "the quorum is lost");
    machines.machines[1].shell(&format!("{LOG_IN}\n{LOST}"));
    machines.baoctl(&["check"]);
    crate::assert_commands_ran();
}

#[test]
fn full_repair_of_machines_resumes_after_a_kill_in_each_step() {
    let machines = start_cluster();
    lose_quorum(&machines, DAMAGE);
    machines.run_until(&["repair"], Some("recover"), "0");
    machines.baoctl(&["rollback"]);
    for (command, step, wait) in [
        ("repair", "save", "0"),
        ("resume", "recover", "0"),
        ("resume", "join", "1"),
        ("resume", "join", "3"),
    ] {
        let events = machines.run_until(&[command], Some(step), wait);
        assert_eq!(events.last().unwrap()["step"], step, "{events:#?}");
    }
    machines.baoctl(&["resume"]);
    machines.assert_one_cluster();
    machines.machines[1].shell(&format!("{LOG_IN}\n{LOST}"));
}

#[test]
fn full_survivor_continues_alone_only_if_the_others_are_named_as_gone() {
    let machines = start_cluster();
    for machine in list_followers(&machines) {
        machine.shell("systemctl stop openbao");
    }
    machines.machines[0].shell("systemctl restart openbao");
    let repaired = machines.baoctl(&["repair"]);
    assert!(!repaired.contains("move aside"), "{repaired}");
    machines.assert_one_cluster();

    machines.machines[1].shell(&format!("{LOG_IN}\n{LOST}"));
    for machine in &machines.machines[1..] {
        machine.shell("systemctl stop openbao");
    }
    let alone = |words: &[&str]| on_first(&machines, words);
    assert_ends(
        &alone(&["repair"]),
        5,
        &["bao-2 and bao-3 may still run", "--gone"],
    );
    assert_ends(
        &alone(&["repair", "--gone=bao-2,bao-3"]),
        0,
        &["healthy voters: 1 of 1 peer"],
    );

    // Their data is that of the lost cluster, and stays until the operator gives it up.
    assert_ends(&machines.command(&["repair"]), 5, &["--gone"]);
    machines.machines[1].shell("! systemctl is-active openbao");
    machines.baoctl(&["repair", "--gone=bao-2,bao-3"]);
    machines.assert_one_cluster();
    machines.machines[1].shell(&format!("{LOG_IN}\n{LOST}"));
}

#[test]
fn full_machines_that_are_installed_again_join_the_survivor() {
    let machines = Machines::start();
    let others = &machines.machines[1..];
    for machine in others {
        machine.shell("cp -a /etc/openbao/openbao.hcl /root/installed.hcl");
    }
    machines.baoctl(&["migrate-raft"]);
    let status = |machine: &Container| machine.shell("baoctl status --platform=host 2>&1");
    let following = status(&others[0]);
    assert!(!following.contains("not served"), "{following}");
    lose_quorum(&machines, LOSE_DISK);
    let alone = status(&machines.machines[0]);
    assert!(alone.contains("but it has no leader now"), "{alone}");
    let repair = on_first(&machines, &["repair", "--gone=bao-2,bao-3"]);
    assert_ends(&repair, 0, &["healthy voters: 1 of 1 peer"]);
    for machine in others {
        machine.shell(
            "rm -r /var/lib/baoctl; cp -a /root/installed.hcl /etc/openbao/openbao.hcl
             systemctl start openbao",
        );
    }
    machines.baoctl(&["migrate-raft"]);
    machines.assert_one_cluster();
}

/// Runs `nft` in the network of a machine.
fn filter(machine: &Container, rules: &str) {
    let pid = run(&["podman", "inspect", "--format={{.State.Pid}}", &machine.0]);
    run(&["nsenter", "--net", "--target", pid.trim(), "nft", rules]);
}

#[test]
fn full_closed_port_is_named_and_no_store_is_replaced_for_it() {
    let machines = start_cluster();
    let machine = list_followers(&machines)[0];
    let name = machine.shell("hostname");
    let unreached = format!("cannot connect to {}", name.trim());
    let process = || machine.shell("systemctl show -P MainPID openbao; ls /opt/openbao/data");
    let before = process();
    for hook in ["input", "output"] {
        let chain =
            format!("chain {hook} {{ type filter hook {hook} priority 0; tcp dport 8201 drop; }};");
        filter(machine, &format!("table inet closed {{ {chain} }}"));
        std::thread::sleep(Duration::from_secs(10));
        for command in ["check", "repair"] {
            assert_ends(
                &machines.command(&[command]),
                5,
                &[&unreached, ":8201", "open that port"],
            );
        }
        assert_eq!(process(), before);
    }
    filter(machine, "delete table inet closed");
    let repaired = machines.baoctl(&["repair"]);
    assert!(!repaired.contains("move aside"), "{repaired}");
    machines.assert_one_cluster();
}

#[test]
fn full_certificates_that_are_not_reloaded_and_a_port_closed_to_its_own_machine_cost_no_store() {
    let machines = start_cluster();
    let list = |script: &str| -> Vec<String> {
        let all = machines.machines.iter();
        all.map(|it| it.shell(script)).collect()
    };
    let process = || list("systemctl show -P MainPID openbao; ls /opt/openbao/data");
    let before = process();
    list(
        "cd /opt/openbao/tls; cp tls.crt /root/tls.crt
         openssl req -x509 -key tls.key -subj /CN=renewed -days 2 >tls.crt",
    );
    let said = assert_ends(&machines.command(&["check"]), 5, &["cannot tell whether"]);
    assert!(!said.contains("baoctl repair"), "{said}");
    assert_ends(&machines.command(&["repair"]), 5, &["TLS failed", "reload"]);
    assert_eq!(process(), before);
    list("cat /root/tls.crt >/opt/openbao/tls/tls.crt");

    // Its log has a failed handshake now, and its own connections to the others work.
    let machine = list_followers(&machines)[0];
    let stores = || list("ls -i /opt/openbao/data");
    let before = stores();
    let chain = "chain input { type filter hook input priority 0; tcp dport 8201 drop; };";
    filter(machine, &format!("table inet closed {{ {chain} }}"));
    std::thread::sleep(Duration::from_secs(10));
    let repair =
        "baoctl repair --platform=host --keys-file=/root/keys.json --yes --confirm-outage=openbao";
    let kept = ["no store replaced"];
    assert_ends(&machine.command(&["sh", "-c", repair]), 5, &kept);
    assert_eq!(stores(), before);
    filter(machine, "delete table inet closed");
    let repaired = machines.baoctl(&["repair"]);
    assert!(!repaired.contains("move aside"), "{repaired}");
    machines.assert_one_cluster();
}

#[test]
fn full_sealed_machines_are_unsealed_without_a_run_and_an_old_configuration_is_repaired() {
    let machines = Machines::start();
    machines.machines[0].shell("cp /etc/openbao/openbao.hcl /root/file.hcl");
    machines.baoctl(&["migrate-raft"]);
    let history = machines.baoctl(&["history"]).lines().count();
    for machine in &machines.machines {
        machine.shell(": >/etc/openbao/openbao.env; systemctl restart openbao");
    }
    let said = assert_ends(&machines.command(&["repair"]), 0, &["clients are served"]);
    assert!(said.lines().count() < 15, "{said}");
    assert_eq!(machines.baoctl(&["history"]).lines().count(), history);
    machines.assert_one_cluster();

    machines.machines[0]
        .shell("cp /root/file.hcl /etc/openbao/openbao.hcl; systemctl restart openbao || true");
    repair_as_printed(&machines, "was set back");
    machines.baoctl(&["check"]);
}

/// Sends the share to each empty machine 50 times a second, until the result is dropped.
fn repeat_share(machines: &Machines) -> Runtime {
    baoctl_bao::install_crypto();
    let keys: Value = machines.machines[0]
        .shell("cat /root/keys.json")
        .parse()
        .unwrap();
    let client = reqwest::Client::builder()
        .no_proxy()
        .tls_danger_accept_invalid_certs(true);
    let (client, runtime) = (client.build().unwrap(), Runtime::new().unwrap());
    for machine in &machines.machines[1..] {
        let url = format!(
            "https://{}:8200/v1/sys/unseal",
            machine.shell("hostname -I").trim()
        );
        let request = client
            .put(url)
            .json(&json!({"key": keys["unseal_keys_b64"][0]}));
        runtime.spawn(async move {
            loop {
                let _ = request.try_clone().unwrap().send().await;
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
    }
    runtime
}

#[test]
fn full_machines_that_get_shares_while_they_join_end_unsealed_once() {
    let machines = Machines::start();
    let _shares = repeat_share(&machines);
    let run = |command| {
        let said = assert_ends(&machines.command(&[command]), 0, &[]);
        machines.assert_one_cluster();
        for machine in &machines.machines {
            let log = machine.shell("journalctl _PID=$(systemctl show -P MainPID openbao)");
            assert_eq!(log.matches("vault is unsealed").count(), 1, "{said}");
        }
        let restarts = said.matches("unsealed twice as").count();
        println!("{command} restarted {restarts}");
        restarts
    };
    let restarts = run("migrate-raft");
    lose_quorum(&machines, LOSE_DISK);
    // Of four joins, a busy machine may let some pass.
    assert!(restarts + run("repair") > 0);
}

//! Units on Raft get other keys, another seal and a newer package.

use crate::auto_unseal::{CANARY, STATIC, find_canary};
use crate::backup;
use crate::cluster::Machines;
use crate::commands::record;
use crate::machine::{Container, NEWER_BAO, assert_ends, run};
use crate::unit::{CONFIGURATION, assert_serves};
use crate::unit_faults::{baoctl, start_host};

/// Replaces the program as a package does: a running server keeps its own.
pub fn install(host: &Container, program: &str) {
    run(&["podman", "cp", program, &format!("{}:/usr/bin/new", host.0)]);
    host.shell("mv /usr/bin/new /usr/bin/bao");
}

pub fn remove_hook(host: &Container) {
    host.shell(
        "sed -i /^ExecStartPost/d /etc/systemd/system/openbao.service; systemctl daemon-reload",
    );
}

pub fn add_seal_key(host: &Container) {
    host.shell(&format!(
        "echo SEAL_KEY={CANARY} >>/etc/openbao/openbao.env"
    ));
}

#[track_caller]
fn assert_status(host: &Container, field: &str, value: &str) {
    let status = host.shell("BAO_SKIP_VERIFY=true bao status -format=json");
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert_eq!(status[field].to_string().trim_matches('"'), value);
    assert_serves(host, "raft");
}

/// Runs a command that asks nothing.
#[track_caller]
fn observe(host: &Container, command: &str, text: &str) {
    let words = [
        "baoctl",
        command,
        "--platform=host",
        "--keys-file=/root/keys.json",
    ];
    assert_ends(&host.command(&words), 0, &[text]);
    record(&[command], 0);
}

/// Prepares the migration, estimates it, and follows its outage from a second terminal.
fn migrate_in_two_terminals(host: &Container) {
    observe(host, "check", "passed");
    baoctl(
        host,
        "migrate-raft --until record-keys",
        0,
        &["baoctl resume"],
    );
    observe(host, "watch", "outage");
    // A slow stop gives the second terminal the time to connect.
    host.shell(
        "mkdir /etc/systemd/system/openbao.service.d; cd /etc/systemd/system/openbao.service.d
         printf '[Service]\nExecStop=/bin/sleep 5\n' >slow.conf; systemctl daemon-reload",
    );
    std::thread::scope(|scope| {
        let resumed = scope.spawn(|| baoctl(host, "resume", 0, &["baoctl migrate-seal"]));
        host.shell("until grep -q outage-started /var/lib/baoctl/openbao/run/journal.jsonl; do sleep 0.05; done");
        observe(host, "attach", "baoctl migrate-seal");
        resumed.join().unwrap();
        record(&["resume"], 0);
    });
    host.shell("rm -r /etc/systemd/system/openbao.service.d; systemctl daemon-reload");
    observe(host, "check", "the cluster is healthy");
    observe(host, "status", "finished");
    observe(host, "report", "migrate-host");
    observe(host, "report", "baoctl backup --schedule");
}

/// Puts an earlier configuration back as Git does, and lets the printed repair bring the seal again.
fn repair_old_file(host: &Container, file: &str, text: &str) {
    host.shell(&format!("cp /root/{file} /etc/openbao/openbao.hcl"));
    let said = assert_ends(
        &host.command(&["baoctl", "status", "--platform=host"]),
        0,
        &[text],
    );
    host.shell(
        said.lines()
            .find(|it| it.trim().starts_with("cp "))
            .unwrap(),
    );
    host.shell(
        "systemctl restart openbao
         BAO_SKIP_VERIFY=true timeout 60 sh -c 'until bao status | grep -q \"HA Mode *active\"; do sleep 0.2; done'",
    );
    assert_status(host, "type", "static");
}

/// A line on which no server starts is refused while the server serves. Another one is loaded.
fn restart_with_a_new_line(host: &Container) {
    let (file, process) = (
        "/etc/openbao/openbao.hcl",
        "systemctl show -p MainPID openbao",
    );
    let before = host.shell(process);
    host.shell(&format!("echo 'max_lease_ttl = \"48h\"' >>{file}"));
    let cause = "cannot have DefaultLeaseTTL larger";
    crate::backup::baoctl(
        host,
        "check",
        5,
        &[&format!("start of openbao: {file}"), cause],
    );
    baoctl(host, "restart", 1, &[cause]);
    assert_eq!(host.shell(process), before);
    host.shell(&format!("echo 'default_lease_ttl = \"24h\"' >>{file}"));
    baoctl(host, "restart", 0, &["clients waited for each restart"]);
    assert_ne!(host.shell(process), before);
    assert_status(host, "type", "static");
    crate::backup::baoctl(
        host,
        "check",
        0,
        &["a restart would load the same configuration"],
    );
}

#[test]
fn unit_with_an_unseal_script_gets_a_seal_new_keys_and_2_7_and_returns_from_it() {
    let host = start_host("rolling");
    host.shell("cp /etc/openbao/openbao.hcl /root/file.hcl");
    migrate_in_two_terminals(&host);
    backup::schedule(&host);
    host.shell("cp /etc/openbao/openbao.hcl /root/raft.hcl");
    host.shell(&format!("cat >/root/seal.hcl <<'END'\n{STATIC}END"));
    let migrate = "migrate-seal --seal /root/seal.hcl";
    baoctl(&host, migrate, 5, &["unseal-openbao` unseals the server"]);
    remove_hook(&host);
    baoctl(&host, migrate, 1, &["no member was changed", "SEAL_KEY"]);

    add_seal_key(&host);
    let before = host.shell(CONFIGURATION);
    baoctl(&host, migrate, 0, &["remove what unsealed the server"]);
    baoctl(&host, "rollback", 0, &[]);
    assert_eq!(host.shell(CONFIGURATION), before);
    assert_status(&host, "type", "shamir");
    baoctl(&host, migrate, 0, &[]);
    assert_eq!(find_canary(&host), "");
    assert_status(&host, "type", "static");

    let rotate = "rotate-keys --shares 5 --threshold 3 --out /root/new.json";
    baoctl(&host, rotate, 0, &["3 of 5 new recovery keys"]);

    restart_with_a_new_line(&host);

    host.shell("cp /usr/bin/bao /root/bao");
    let upgrade = "upgrade --to 2.7.2";
    baoctl(&host, upgrade, 5, &["install OpenBao 2.7.2 first"]);
    install(&host, NEWER_BAO);
    baoctl(&host, upgrade, 0, &["point of no return is passed"]);
    assert_status(&host, "version", "2.7.2");
    backup::await_next(&host);
    host.shell("mv /root/bao /usr/bin/bao");
    baoctl(&host, "rollback --lose-writes", 0, &[]);
    assert_status(&host, "version", "2.6.2");
    observe(&host, "history", "the old shares never become valid again");
    baoctl(
        &host,
        "cleanup --all --grace=0s",
        0,
        &["remove-source-data", "latest.snap"],
    );
    let old = host.shell("timeout 60 bao server -config=/root/file.hcl 2>&1 || true");
    assert!(old.contains("Storage migration in progress"), "{old}");
    repair_old_file(&host, "file.hcl", "was set back to file storage");
    repair_old_file(&host, "raft.hcl", "no longer has the `static` seal");
    crate::assert_commands_ran();
}

#[test]
fn full_three_machines_get_a_seal_and_2_7_with_the_leader_last() {
    let all = Machines::start();
    all.baoctl(&["migrate-raft"]);
    let standby = &all.machines[2];
    backup::baoctl(
        standby,
        "backup --schedule --yes",
        0,
        &["today's shares open"],
    );
    change_seal_and_version(&all);
}

#[test]
fn full_three_machines_with_consistent_reads_get_a_schedule_a_seal_and_2_7() {
    let mut all = Machines::start();
    all.use_one_file();
    all.baoctl(&["migrate-raft", "--consistent-reads", "--until=record-keys"]);
    let said = all.baoctl(&["resume"]);
    assert_eq!(said.matches("none different").count(), 2, "{said}");
    let (leader, standby) = (&all.machines[0], &all.machines[2]);
    backup::baoctl(standby, "backup /root/own", 5, &["leader's machine"]);
    backup::baoctl(
        standby,
        "backup --schedule --yes",
        0,
        &["only while it leads"],
    );
    backup::baoctl(
        leader,
        "backup --schedule --yes",
        0,
        &["today's shares open"],
    );
    let said = all.baoctl(&["check"]);
    assert_eq!(said.matches("standbys forward reads").count(), 2, "{said}");
    assert_eq!(said.matches("left the snapshot").count(), 1, "{said}");
    all.baoctl(&["repair"]);
    change_seal_and_version(&all);
}

fn change_seal_and_version(all: &Machines) {
    let seal = all.own.path().join("seal.hcl");
    std::fs::write(&seal, STATIC).unwrap();
    all.machines.iter().for_each(remove_hook);
    all.machines.iter().for_each(add_seal_key);
    let migrate = ["migrate-seal", "--seal", seal.to_str().unwrap()];
    all.run_until(&migrate, Some("migrate"), "1");
    let other = all.command(&["migrate-seal", "--seal=shamir"]);
    assert_ends(&other, 5, &["cannot take --seal=shamir"]);
    assert_ends(&all.command(&["resume", "--until=trial"]), 2, &["--until"]);
    all.baoctl(&["resume"]);
    for host in &all.machines {
        assert_status(host, "type", "static");
    }
    let list_processes = || {
        let all = all.machines.iter();
        Vec::from_iter(all.map(|it| it.shell("systemctl show -p MainPID openbao")))
    };
    let before = list_processes();
    all.baoctl(&["restart"]);
    assert!(list_processes().iter().zip(&before).all(|it| it.0 != it.1));

    for host in &all.machines {
        install(host, NEWER_BAO);
    }
    // Names of its own, and a command that is killed in the second round.
    for host in &all.machines {
        host.shell(
            "baoctl runbook show upgrade | sed 's/^name: /&own-/; s/- id: /&own-/' >/etc/own.yaml",
        );
    }
    let upgrade = ["upgrade", "--to=2.7.2", "--runbook=/etc/own.yaml"];
    let first = all.command(&[&upgrade[..], &["--json"]].concat());
    let first: Vec<&str> = first.iter().map(String::as_str).collect();
    let events = crate::machine::run_until(&first, Some("own-followers"), &[]);
    assert_eq!(events.last().unwrap()["step"], "own-followers");
    all.baoctl(&upgrade);
    for host in &all.machines {
        assert_status(host, "version", "2.7.2");
    }
    let lossy = all.command(&["rollback", "--lose-writes"]);
    assert_ends(&lossy, 5, &["on several machines at once"]);
    all.baoctl(&["history"]);
    all.baoctl(&["cleanup", "migrate-raft", "--grace=0s"]);
    all.baoctl(&["cleanup", "--all", "--grace=0s"]);
    all.assert_one_cluster();
}

#[test]
fn full_rollback_of_an_upgrade_by_ssh_gets_its_export_or_its_consent_to_the_loss() {
    let all = Machines::start();
    let host = &all.machines[0];
    let on_first = |words: &[&str], code| {
        let mut words = all.command(&[words, &["--work-dir=/var/lib/own"]].concat());
        words.retain(|it| !it.starts_with("--host="));
        words.push("--host=bao-1".to_owned());
        assert_ends(&words, code, &[]);
    };
    on_first(&["migrate-raft"], 0);
    for flag in ["--lose-writes", "--export=/root/lost.snap"] {
        host.shell("cp /usr/bin/bao /root/bao");
        install(host, NEWER_BAO);
        on_first(&["upgrade", "--to=2.7.2"], 0);
        host.shell("mv /root/bao /usr/bin/bao");
        on_first(&["rollback"], 5);
        on_first(&["rollback", flag], 0);
        assert_status(host, "version", "2.6.2");
    }
    host.shell("baoctl snapshot verify /root/lost.snap --skip-entries");
}

//! Three machines that `baoctl` reaches by `ssh`: one has data, the others join its cluster.

use std::fmt::Write;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use crate::machine::{BAOCTL, Container, assert_ends, attempt, image, outage, run, run_until};
use crate::unit::{CONFIGURATION, LOG_IN, assert_old_data_is_whole, assert_serves};

/// The tests have only patches of OpenBao whose standbys answer `sys/rekey` without a token.
const ACCEPT_REKEY: &str = "--accept=raft-open-rekey";
const JOIN: &str = "join-host";
const NAMES: [&str; 3] = ["bao-1", "bao-2", "bao-3"];
/// Lists the files of the data directory, without Raft files that were moved aside.
const DATA: &str = "cd /opt/openbao/data && find . -path './raft-aside-*' -prune -o -print | sort";

/// The machines, and a directory with the operator's `ssh` and keys.
#[allow(clippy::struct_field_names, reason = "tests index its machines")]
pub struct Machines {
    pub machines: Vec<Container>,
    pub own: tempfile::TempDir,
    /// True if the commands that make a cluster get `--standby-reads`.
    pub has_standby_reads: bool,
}

impl Machines {
    /// Starts servers with a directory as their configuration. Their standbys answer reads.
    pub fn start() -> Self {
        // It also installs `ssh`.
        image();
        let own = tempfile::tempdir().unwrap();
        let path = |name: &str| own.path().join(name).display().to_string();
        run(&[
            "ssh-keygen",
            "-q",
            "-t",
            "ed25519",
            "-N",
            "",
            "-f",
            &path("id"),
        ]);
        let public = fs::read_to_string(path("id.pub")).unwrap();
        let has_data = |name: &str| name == NAMES[0];
        let start = |name| move || Container::start(name, name, !has_data(name));
        let machines = NAMES.map(|name| std::thread::spawn(start(name)));
        let machines = machines.map(|machine| machine.join().unwrap());
        let (mut hosts, mut config) = (String::new(), String::new());
        for (name, machine) in NAMES.iter().zip(&machines) {
            let address = machine.shell("hostname -I");
            let address = address.trim();
            // The first machine lets only a user with `sudo` in.
            let user = if has_data(name) { "admin" } else { "root" };
            writeln!(hosts, "{address} {name}").unwrap();
            writeln!(config, "Host {name}\n  HostName {address}\n  User {user}").unwrap();
        }
        let id = path("id");
        write!(
            config,
            "Host *\n  IdentityFile {id}\n  StrictHostKeyChecking no\n  UserKnownHostsFile /dev/null\n  LogLevel ERROR\n"
        )
        .unwrap();
        fs::write(path("config"), config).unwrap();
        let ssh = format!(
            "#!/bin/sh\nexec /usr/bin/ssh -F {} \"$@\"\n",
            path("config")
        );
        fs::write(path("ssh"), ssh).unwrap();
        fs::set_permissions(path("ssh"), fs::Permissions::from_mode(0o755)).unwrap();
        for machine in &machines {
            machine.shell(&format!(
                "cat >>/etc/hosts <<'END'\n{hosts}END
                 useradd --create-home --shell /bin/sh admin
                 echo 'admin ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/admin
                 echo 'Defaults log_input, log_output, !compress_io' >>/etc/sudoers.d/admin
                 for home in /root /home/admin; do
                     mkdir -p $home/.ssh
                     echo '{public}' >$home/.ssh/authorized_keys
                 done
                 chown -R admin /home/admin/.ssh
                 chmod -R go= /root/.ssh /home/admin/.ssh"
            ));
        }
        let keys = machines[0].shell("cat /root/keys.json");
        fs::write(path("keys.json"), &keys).unwrap();
        for machine in &machines[1..] {
            // Only for the reads of the tests.
            machine.shell(&format!("cat >/root/keys.json <<'END'\n{keys}END"));
        }
        Self {
            machines: machines.into(),
            own,
            has_standby_reads: true,
        }
    }

    /// Starts each server with one file, as the packages do. No command needs a flag then.
    pub fn use_one_file(&mut self) {
        self.has_standby_reads = false;
        for host in &self.machines {
            host.shell(
                "cd /etc/openbao; cat listener.hcl >>openbao.hcl; rm listener.hcl
                 sed -i '/^ExecStart=/s|$|/openbao.hcl|' /etc/systemd/system/openbao.service
                 systemctl daemon-reload; systemctl reset-failed; systemctl restart openbao",
            );
        }
    }

    /// Returns the words that run `baoctl` on all machines.
    pub fn command(&self, words: &[&str]) -> Vec<String> {
        let own = self.own.path().display();
        let path = format!("PATH={own}:{}", std::env::var("PATH").unwrap());
        let state = format!("XDG_STATE_HOME={own}");
        let hosts = format!("--host={}", NAMES.join(","));
        let keys = format!("--keys-file={own}/keys.json");
        let answers = [&keys, "--yes", "--confirm-outage=openbao"];
        let answers = match words[0] {
            "backup" => &answers[..2],
            "status" | "history" | "report" => &answers[..0],
            "check" => &answers[..1],
            _ => &answers,
        };
        let makes_cluster = ["check", "migrate-raft", "restore"].contains(&words[0]);
        let has_flag = self.has_standby_reads && makes_cluster && !words.contains(&"--overwrite");
        let words = [
            &["env", &path, &state, BAOCTL],
            words,
            &[ACCEPT_REKEY][..makes_cluster.into()],
            &["--standby-reads"][..has_flag.into()],
            &[&hosts, "--unit=openbao"],
            answers,
        ]
        .concat();
        words.into_iter().map(str::to_owned).collect()
    }

    /// Runs `baoctl` on all machines. It must succeed.
    #[track_caller]
    pub fn baoctl(&self, words: &[&str]) -> String {
        let command = self.command(words);
        run(&command.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Runs `baoctl … --json`, and kills it as soon as this step begins, on the machines after a while.
    pub fn run_until(&self, words: &[&str], step: Option<&str>, wait: &str) -> Vec<Value> {
        let names: Vec<&str> = self.machines.iter().map(|it| it.0.as_str()).collect();
        let pid = self.own.path().join("pid").display().to_string();
        // On a busy machine, `podman exec` takes longer to start than a step to end.
        let kill = format!(
            "exec 3<&0
             for name in {}; do
               podman exec -i $name sh -c 'read _; sleep {wait}; kill -9 $(pidof baoctl) 2>&-' <&3 &
             done
             read _; kill -9 $(cat {pid}); wait",
            names.join(" ")
        );
        let command = self.command(&[words, &["--json"]].concat());
        let mut shell = vec!["sh", "-c", "echo $$ >$0; exec \"$@\"", &pid];
        shell.extend(command.iter().map(String::as_str));
        run_until(&shell, step, &["sh", "-c", &kill])
    }

    /// Checks that the record of `sudo` on the first machine has none of the operator's keys.
    #[track_caller]
    pub fn assert_sudo_has_no_keys(&self) {
        let log = self.machines[0].shell(
            "find /var/log/sudo-io -type f -size -1000k -name 'std*' -exec cat {} + | tr -cd ' -~'",
        );
        assert!(log.contains("/run/baoctl-keys-"), "{log}");
        let keys = fs::read(self.own.path().join("keys.json")).unwrap();
        let keys: Value = serde_json::from_slice(&keys).unwrap();
        for secret in [&keys["unseal_keys_b64"][0], &keys["root_token"]] {
            assert!(!log.contains(secret.as_str().unwrap()));
        }
    }

    /// Returns configuration and data directory of each machine.
    pub fn observe(&self) -> Vec<(String, String)> {
        let machines = self.machines.iter();
        let observe = |it: &Container| (it.shell(CONFIGURATION), it.shell(DATA));
        machines.map(observe).collect()
    }

    /// Checks that each machine is a voter of one cluster and has all secrets.
    #[track_caller]
    pub fn assert_one_cluster(&self) {
        for machine in &self.machines {
            assert_serves(machine, "raft");
        }
        let peers = self.machines[1].shell(
            r#"export BAO_SKIP_VERIFY=true BAO_TOKEN="$(tr -d ' \n' </root/keys.json | sed 's/.*"root_token":"\([^"]*\)".*/\1/')"
            bao operator raft list-peers"#,
        );
        for name in NAMES {
            let peer = peers.lines().find(|line| line.starts_with(name));
            assert!(
                peer.is_some_and(|it| it.trim_end().ends_with("true")),
                "{peers}"
            );
        }
    }

    /// Rolls all machines back, and compares them with what they were.
    #[track_caller]
    pub fn roll_back(&self, before: &[(String, String)]) {
        self.baoctl(&["rollback", "--lose-writes"]);
        assert_serves(&self.machines[0], "file");
        assert_old_data_is_whole(&self.machines[0]);
        let after = self.observe();
        for (before, after) in before.iter().zip(&after) {
            assert_eq!(before.0, after.0);
        }
        assert_eq!(before[1..], after[1..]);
    }
}

#[test]
fn three_machines_become_one_cluster_and_return_byte_for_byte() {
    let mut machines = Machines::start();
    // With a directory as its configuration, 2.6 lets standbys answer reads whatever that says.
    machines.has_standby_reads = false;
    let refusal = ["ignores `disable_standby_reads`", "--standby-reads"];
    assert_ends(&machines.command(&["migrate-raft"]), 5, &refusal);
    machines.use_one_file();
    let assert_needs_flag = |command: &str, words: &str| {
        let mut command = machines.command(&[command]);
        command.retain(|it| it != ACCEPT_REKEY);
        assert_ends(&command, 5, &[words, "--accept raft-open-rekey"]);
    };
    assert_needs_flag("migrate-raft", "a standby of OpenBao 2.6.2");
    // The first machine knows that others will join, and each has its own address.
    let oidc = |verb: &str, words: &str| {
        let call = format!("bao {verb} -address=https://127.0.0.1:8200 identity/oidc/{words}");
        machines.machines[0].shell(&format!("{LOG_IN}\n{call}"));
    };
    oidc("write", "role/app key=default");
    let edit = |script| machines.machines[0].shell(script);
    edit(r#"sed -i '1i api_addr = "https://bao-1:8200"' /etc/openbao/openbao.hcl"#);
    let refusal = ["server-issuer", "each election changes that"];
    assert_ends(&machines.command(&["migrate-raft"]), 5, &refusal);
    edit("sed -i 1d /etc/openbao/openbao.hcl");
    oidc("delete", "role/app");
    machines.machines[0].shell(&format!(
        "{LOG_IN}\nhead -c 900000 /dev/urandom | base64 | bao write -address=https://127.0.0.1:8200 cubbyhole/large value=-"
    ));
    let before = machines.observe();
    // Another program that has this version and none of its commands.
    let version = run(&[BAOCTL, "--version"]);
    let third = &machines.machines[2];
    third.shell(&format!(
        "printf '#!/bin/sh\\necho {}\\n' >/usr/local/bin/baoctl; chmod +x /usr/local/bin/baoctl",
        version.trim()
    ));
    let count_logins =
        || third.shell("journalctl --sync; journalctl | grep -c 'Accepted publickey' || true");
    let logins: u32 = count_logins().trim().parse().unwrap();
    machines.baoctl(&["check"]);
    assert_eq!(count_logins().trim(), (logins + 1).to_string());
    let sum = run(&["sha256sum", BAOCTL]);
    assert!(
        third
            .shell("sha256sum /usr/local/bin/baoctl")
            .starts_with(&sum[..64])
    );
    // A repeated command resumes the run: with the consent, and with its limits.
    for _ in 0..2 {
        machines.baoctl(&["migrate-raft", "--until=record-keys"]);
    }
    let hasty = machines.command(&["migrate-raft", "--max-outage=1ms"]);
    assert_ends(&hasty, 5, &["--max-outage"]);
    assert_serves(&machines.machines[0], "file");
    let migrate = ["migrate-raft", "--max-outage=5m"];
    let events = machines.run_until(&migrate, None, "0");
    println!("outage of the first machine: {} s", outage(&events));
    // `--host` runs that command on the others.
    if events
        .iter()
        .any(|it| it["event"] == "banner" && it["runbook"] == JOIN)
    {
        crate::commands::record(&["join"], 0);
    }
    crate::assert_commands_ran();
    machines.assert_one_cluster();
    machines.assert_sudo_has_no_keys();
    let status = machines.baoctl(&["status"]);
    assert_eq!(status.matches("finished").count(), 3, "{status}");
    assert_needs_flag("check", "answers sys/rekey/init");
    let health = machines.baoctl(&["check"]);
    assert_eq!(health.matches("1 may fail").count(), 3, "{health}");
    let forwarding = health.matches("standbys forward reads").count();
    assert_eq!(forwarding, 2, "{health}");
    third.shell("grep -q max_entry_size /etc/openbao/openbao.hcl");

    // On its own, the first machine would leave two voters that serve clients.
    let alone = [
        "baoctl",
        "rollback",
        "--unit=openbao",
        "--lose-writes",
        "--keys-file=/root/keys.json",
    ];
    let (code, _, errors) = attempt(&machines.machines[0].command(&alone), "");
    assert_eq!(code, 5, "{errors}");
    assert!(errors.contains("--host"), "{errors}");
    machines.roll_back(&before);
}

#[test]
fn full_machines_that_are_killed_in_each_step_become_one_cluster() {
    let machines = Machines::start();
    let before = machines.observe();
    let migrate = ["migrate-raft", "--max-outage=5m"];
    machines.run_until(&migrate, Some("init"), "0");
    let other = machines.command(&["migrate-raft", "--runbook=own.yaml"]);
    assert_ends(&other, 5, &["cannot take --runbook=own.yaml"]);
    // Those of the second machine, then that of the third, which takes longest.
    for (step, wait) in [
        ("check", "0"),
        ("join", "0"),
        ("verify", "0"),
        ("join", "1"),
        ("join", "3"),
    ] {
        let events = machines.run_until(&["resume"], Some(step), wait);
        let last = events.last().unwrap();
        assert_eq!(last["step"], step, "{events:#?}");
        // A later kill may come after the last machine has joined.
        if step == "check" {
            let limited = machines.command(&["migrate-raft", "--until=record-keys"]);
            assert_ends(&limited, 2, &["on Raft already"]);
        }
    }
    machines.baoctl(&["resume"]);
    machines.assert_one_cluster();
    machines.roll_back(&before);
}

#[test]
fn full_three_machines_return_to_the_first_with_their_writes() {
    let machines = Machines::start();
    let call = crate::keep_writes::call(&machines.machines[0]);
    let mut writes = crate::later_writes::LaterWrites::prepare(&call, &[""]);
    machines.baoctl(&["migrate-raft"]);
    writes.write(&call);
    // Each machine then has a later run.
    machines.baoctl(&["repair"]);
    machines.baoctl(&["rollback", "--keep-writes"]);
    writes.assert_kept(&call, "file");
}

#[test]
fn full_machines_get_backups_and_new_keys_and_do_without_one_that_is_off() {
    let all = Machines::start();
    let hosts = "--host bao-1,bao-2,bao-3 --unit=openbao --keys-file";
    let said = all.baoctl(&["migrate-raft", "--until=record-keys"]);
    assert!(said.contains(&format!("`baoctl resume {hosts}")), "{said}");
    let said = all.baoctl(&["resume"]);
    assert!(
        said.contains(&format!("`baoctl backup --schedule {hosts}")),
        "{said}"
    );
    assert_ends(
        &all.command(&["report"]),
        0,
        &["migrate-host", JOIN, "bao-3: baoctl report"],
    );
    all.baoctl(&["backup", "--schedule"]);
    for machine in &all.machines {
        machine.shell("systemctl is-active baoctl-backup-openbao.timer");
        crate::rolling::remove_hook(machine);
    }

    let rotate = all.command(&["rotate-keys", "--shares=1", "--threshold=1"]);
    let said = assert_ends(&rotate, 0, &["the new shares are only on bao-"]);
    let own = all.own.path().display();
    let copy = said.lines().last().unwrap().replacen("baoctl", BAOCTL, 1);
    run(&["sh", "-ec", &format!("cd {own}; PATH={own}:$PATH; {copy}")]);
    let read = |name| {
        fs::read_to_string(all.own.path().join(name))
            .unwrap()
            .parse::<Value>()
            .unwrap()
    };
    let mut keys = read("new-keys.json");
    keys["root_token"] = read("keys.json")["root_token"].take();
    fs::write(all.own.path().join("keys.json"), keys.to_string()).unwrap();
    all.assert_sudo_has_no_keys();

    assert_ends(
        &all.command(&["report", "rotate-keys"]),
        0,
        &["activate-keys"],
    );

    let third = &all.machines[2];
    third.shell("systemctl restart openbao; until bao status -tls-skip-verify; test $? = 2; do sleep 0.2; done");
    let said = assert_ends(
        &all.command(&["check"]),
        5,
        &[
            &format!("`baoctl repair {hosts}"),
            "needs other shares than these",
        ],
    );
    let unseal = said
        .split('`')
        .find(|it| it.contains("operator unseal"))
        .unwrap();
    third.shell(&format!("{unseal} {}", keys["unseal_keys_b64"][0]));
    third.shell("until bao status -tls-skip-verify | grep -E ' active|Node Address *https'; do sleep 0.2; done");

    all.machines[0].shell("systemctl stop openbao ssh.socket ssh || true");
    let is_active = |it: &Container| it.shell("bao status -tls-skip-verify").contains(" active");
    assert!((0..200).any(|_| all.machines[1..].iter().any(is_active)));
    let replace = [
        "baoctl repair --gone bao-1 --host bao-2,bao-3 ",
        "baoctl migrate-raft --host bao-2,bao-3,NEW ",
        "bao-3: baoctl check",
    ];
    assert_ends(&all.command(&["check"]), 5, &replace);
    assert_ends(
        &all.command(&["upgrade", "--to=2.7.2"]),
        1,
        &["nothing was changed"],
    );
    assert_ends(
        &all.command(&["backup", "/srv/own"]),
        0,
        &["today's shares open", "bao-1: cannot connect"],
    );
    assert_ends(
        &all.command(&["repair", "--gone=bao-1"]),
        0,
        &["2 of 2 peers"],
    );
}

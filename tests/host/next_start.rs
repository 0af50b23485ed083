//! Servers whose next start differs from the one that runs: no command may restart them into it.

use std::fs;
use std::os::unix::fs::chown;

use crate::auto_unseal::{CANARY, STATIC};
use crate::container::{Files, USER};
use crate::machine::{Container, NEWER_BAO, assert_ends, image, run, unique};
use crate::rolling::install;
use crate::unit::assert_serves;
use crate::unit_faults::{baoctl, start_host};

const UPGRADE: &str = "upgrade --to 2.7.2";
const UNIT: &str = "/etc/systemd/system/openbao.service";
const INVOCATION: &str = "systemctl show -p InvocationID openbao";
/// Gives the server each line of a file, and fails with a retired share.
const HOOK: &str = r#"cat >/usr/local/bin/unseal-openbao <<'END'
#!/bin/sh -e
export BAO_ADDR=https://127.0.0.1:8200 BAO_SKIP_VERIFY=true
while read -r share; do bao operator unseal "$share" >/dev/null; done </etc/openbao/shares
END
sed s/^[^=]*=// /etc/openbao/openbao.env >/etc/openbao/shares; : >/etc/openbao/openbao.env"#;

fn start_on_raft(name: &str) -> Container {
    let host = start_host(name);
    baoctl(&host, "migrate-raft", 0, &[]);
    baoctl(&host, "cleanup --grace=0s", 0, &[]);
    host.shell(&format!("cat >/root/seal.hcl <<'END'\n{STATIC}END"));
    host
}

/// Runs a dry run that must be refused with these texts, after a script. `undo` follows.
#[track_caller]
fn assert_refused(host: &Container, script: &str, words: &str, texts: &[&str], undo: &str) {
    host.shell(&format!("set -e\n{script}"));
    baoctl(host, &format!("{words} --dry-run"), 5, texts);
    host.shell(&format!("set -e\n{undo}"));
}

/// Replaces the shares, and puts the new ones into the keys file.
fn rotate(host: &Container, flags: &str) {
    let rotate = format!("rotate-keys {flags} --out /root/new.json");
    baoctl(host, &rotate, 0, &["unseal-openbao"]);
    baoctl(host, "cleanup --grace=0s", 0, &[]);
    host.shell(
        r#"cd /root; token=$(tr -d ' \n' <keys.json | sed 's/.*"root_token":"\([^"]*\)".*/\1/')
        sed "s/\"root_token\":\"\"/\"root_token\":\"$token\"/" new.json >keys.json"#,
    );
}

fn set_service(settings: &str) -> String {
    format!(
        "mkdir -p {UNIT}.d; cat >{UNIT}.d/more.conf <<'END'\n[Service]\n{settings}\nEND\nsystemctl daemon-reload"
    )
}

#[test]
fn unit_is_not_restarted_into_stray_files_a_retired_share_or_an_audit_log_it_cannot_open() {
    let host = start_host("next-start");
    host.shell("cp /etc/openbao/openbao.hcl /root/packaged.hcl");
    baoctl(&host, "migrate-raft", 0, &[]);
    baoctl(&host, "cleanup --grace=0s", 0, &[]);
    host.shell(HOOK);
    let running = host.shell(INVOCATION);

    // A package puts its file back. The printed repair restarts nothing.
    install(&host, NEWER_BAO);
    host.shell("cp /root/packaged.hcl /etc/openbao/openbao.hcl");
    let upgrade = host.command(&["baoctl", "upgrade", "--to=2.7.2", "--unit=openbao"]);
    let said = assert_ends(&upgrade, 5, &["was set back", "leave it running"]);
    host.shell(said.split_once("next:").unwrap().1);

    assert_refused(
        &host,
        &format!("cat >/etc/openbao/seal.hcl <<'END'\n{STATIC}END"),
        "migrate-seal --seal /etc/openbao/seal.hcl",
        &[
            "not loaded, in /etc/openbao/seal.hcl",
            "out of the directory",
        ],
        "rm /etc/openbao/seal.hcl",
    );
    let among = "cd /etc/openbao; baoctl rotate-keys --shares=3 --threshold=2 --unit=openbao \
                 --keys-file=/root/keys.json --yes --confirm-outage=openbao";
    let named = ["/etc/openbao/openbao-keys.json would be in /etc/openbao"];
    assert_ends(&host.command(&["sh", "-c", among]), 5, &named);
    rotate(&host, "--shares 1 --threshold 1");

    host.shell(
        r#"echo 'audit "file" "main" { options = { file_path = "/var/log/openbao/audit.log" } }' >>/etc/openbao/openbao.hcl"#,
    );
    let causes = [
        "does not belong to the given keys, in /etc/openbao/shares",
        "cannot write /var/log/openbao/audit.log",
    ];
    baoctl(&host, UPGRADE, 5, &causes);
    assert_eq!(host.shell(INVOCATION), running);

    host.shell(
        r#"install -d -o openbao /var/log/openbao
        sed 's/.*\["\([^"]*\)".*/\1\n/' /root/new.json >/etc/openbao/shares"#,
    );
    baoctl(&host, UPGRADE, 0, &[]);
    assert_serves(&host, "raft");
    host.shell("grep -q secret/data/app-1 /var/log/openbao/audit.log");
}

#[test]
fn full_unit_is_not_restarted_without_the_key_of_its_listener_or_into_another_directory() {
    let host = start_on_raft("next-inputs");
    let running = host.shell(INVOCATION);
    let expect_refused = |commands: &[&str], why: &str| {
        crate::backup::baoctl(&host, "check", 5, &[why]);
        for command in commands {
            baoctl(&host, command, 5, &[why]);
        }
    };
    crate::backup::baoctl(&host, "check", 0, &[]);

    host.shell("mv /opt/openbao/tls/tls.key /root");
    expect_refused(&["restart"], "cannot read /opt/openbao/tls/tls.key");
    host.shell(
        "set -e; mv /root/tls.key /opt/openbao/tls; install -d -o openbao /opt/openbao/other
        sed -i s,/opt/openbao/data,/opt/openbao/other, /etc/openbao/openbao.hcl",
    );
    let both =
        "runs on the store in /opt/openbao/data, and its next start would open /opt/openbao/other";
    expect_refused(&["restart", "repair"], both);
    assert_eq!(host.shell(INVOCATION), running);

    host.shell("sed -i s,/opt/openbao/other,/opt/openbao/data, /etc/openbao/openbao.hcl");
    baoctl(&host, "restart", 0, &[]);
    assert_serves(&host, "raft");
}

#[test]
fn full_unit_is_refused_for_each_audit_device_log_and_file_that_its_next_start_fails_on() {
    let host = start_on_raft("next-audit");
    install(&host, NEWER_BAO);
    let more = |text: &str| format!("echo '{text}' >/etc/openbao/more.hcl");
    let log = |file: &str| {
        more(&format!(
            r#"audit "file" "b" {{ options = {{ file_path = "{file}" }} }}"#
        ))
    };
    let (remove, reset) = ("rm /etc/openbao/more.hcl", set_service(""));
    let socket = more(r#"audit "socket" "siem" { options = { address = "127.0.0.1:9" } }"#);
    let moved = "sed -i s/audit.log/moved.log/ /etc/openbao/openbao.hcl";
    let other = set_service("ExecStart=\nExecStart=/usr/bin/bao server -config=/etc/other");
    for (script, cause, undo) in [
        (&*socket, "siem/ was never loaded", remove),
        // The user may write there, and `ProtectSystem` does not let the server.
        (
            &log("/etc/openbao/a.log"),
            "cannot write /etc/openbao/a.log",
            remove,
        ),
        // The server would create a directory that it cannot enter.
        (
            &log("/opt/openbao/new/a.log"),
            "cannot write /opt/openbao/new",
            remove,
        ),
        (
            &more(r#"log_file = "/var/log/bao.log""#),
            "cannot write /var/log/bao.log",
            remove,
        ),
        (
            moved,
            "differs from its device in `options`",
            "sed -i s/moved.log/audit.log/ /etc/openbao/openbao.hcl",
        ),
        (
            "chown root /opt/openbao/audit.log; chmod 666 /opt/openbao/audit.log",
            "cannot write /opt/openbao/audit.log",
            "chown openbao /opt/openbao/audit.log",
        ),
        (
            "install -m600 /root/keys.json /etc/openbao",
            "reads /etc/openbao/keys.json as configuration",
            "rm /etc/openbao/keys.json",
        ),
        (
            &format!("echo >>{UNIT}"),
            "systemctl daemon-reload",
            "systemctl daemon-reload",
        ),
        (&other, "other arguments", &reset),
        (
            &set_service("[Unit]\nRequires=gone.service"),
            "requires gone.service, which is missing",
            &reset,
        ),
    ] {
        assert_refused(&host, script, UPGRADE, &[cause], undo);
    }
    let out = "rotate-keys --shares 1 --threshold 1 --out /mnt/keys";
    let named = ["would be in /etc/openbao"];
    assert_refused(
        &host,
        "mount --bind /etc/openbao /mnt",
        out,
        &named,
        "umount /mnt",
    );
    assert_refused(
        &host,
        "rmdir /mnt; ln -s /etc/openbao /mnt",
        out,
        &named,
        ":",
    );

    // The printed way loads a stanza that only the server can test.
    host.shell(&more(
        r#"audit "file" "b" { options = { file_path = "/opt/openbao/b.log", mode = "0640" } }"#,
    ));
    let reload = "systemctl kill -s HUP openbao --kill-who=main";
    let loaded = format!("{reload}; until [ -s /opt/openbao/b.log ]; do sleep 0.1; done");
    assert_refused(&host, ":", UPGRADE, &[reload], &loaded);
    host.shell(r#"echo 'audit "file" "c" { options = { file_path = "/var/log/bao/c.log" } }' >>/etc/openbao/more.hcl"#);
    host.shell(&set_service("LogsDirectory=bao"));
    baoctl(&host, UPGRADE, 0, &[]);
    assert_serves(&host, "raft");
}

#[test]
fn full_hook_with_a_retired_or_unseen_share_is_refused_until_it_may_fail() {
    let host = start_on_raft("next-hook");
    rotate(&host, "--shares 3 --threshold 2");
    install(&host, NEWER_BAO);
    baoctl(
        &host,
        UPGRADE,
        5,
        &["given keys, in /etc/openbao/openbao.env"],
    );
    let hidden = "cd /etc/openbao; rev openbao.env | base64 >hidden; : >openbao.env";
    assert_refused(
        &host,
        hidden,
        UPGRADE,
        &["finds no share"],
        "cd /etc/openbao; base64 -d hidden | rev >openbao.env",
    );

    // A share of another set starts an unseal that no right one can finish.
    let stray = format!("{}A", &CANARY[..43]).replace("aXQA", "aXQB");
    host.shell(&format!(
        "echo BAO_UNSEAL_KEY={stray} >/etc/openbao/openbao.env
        sed -i s/^ExecStartPost=/\\&-/ {UNIT}; systemctl daemon-reload"
    ));
    baoctl(&host, UPGRADE, 0, &["does not belong to the given keys"]);
    assert_serves(&host, "raft");
}

#[test]
fn full_seal_key_that_a_stop_or_a_start_loses_is_refused_and_one_that_a_reboot_removes_needs_a_flag()
 {
    let host = start_on_raft("next-key");
    host.shell(&format!(
        "sed -i /^ExecStartPost/d {UNIT}
        sed s,env://SEAL_KEY,file:///run/bao/key, /root/seal.hcl >/root/file.hcl
        mkdir /run/bao; head -c 32 /dev/urandom | tee /root/key >/run/bao/key"
    ));
    let (migrate, random) = (
        "migrate-seal --seal /root/file.hcl",
        "head -c 32 /dev/urandom",
    );
    let made = format!("ExecStartPre=+sh -c '[ -s /run/bao/key ] || {random} >/run/bao/key'");
    for (settings, cause) in [
        ("RuntimeDirectory=bao", "each stop"),
        (&made, "from random bytes"),
    ] {
        assert_refused(&host, &set_service(settings), migrate, &[cause], ":");
    }
    host.shell(&set_service(""));
    host.shell("systemctl set-environment SEAL_KEY=$(head -c 32 /dev/urandom | base64)");
    let named = ["SEAL_KEY from systemd's own environment"];
    let by_variable = "migrate-seal --seal /root/seal.hcl --dry-run";
    baoctl(&host, by_variable, 5, &named);
    host.shell(&format!("echo SEAL_KEY={CANARY} >/run/seal.env"));
    host.shell(&set_service("EnvironmentFile=/run/seal.env"));
    let named = ["/run/seal.env, which a reboot removes"];
    baoctl(&host, by_variable, 5, &named);

    host.shell(&set_service(
        "RuntimeDirectory=bao\nExecStartPre=+cp /root/key /run/bao/key",
    ));
    baoctl(&host, migrate, 5, &["add --accept host-seal-reboot"]);
    baoctl(
        &host,
        &format!("{migrate} --accept host-seal-reboot"),
        0,
        &["to do: the seal needs /run/bao/key, which a reboot removes"],
    );
    assert_serves(&host, "raft");
}

/// A container on Raft with a start script, and a directory of this machine as `/keys`.
struct Scripted {
    server: Container,
    files: Files,
    options: Vec<String>,
}

impl Scripted {
    fn start(name: &str, more: &[&str]) -> Self {
        let files = Files::new();
        for directory in ["keys", "more"] {
            fs::create_dir(files.path(directory)).unwrap();
            chown(files.path(directory), Some(USER), Some(USER)).unwrap();
        }
        let mount = |from, to| format!("--volume={}:{to}", files.path(from));
        let mut options = vec![mount("keys", "/keys"), mount("more", "/openbao/config")];
        options.extend([mount("start.sh", "/start.sh:ro"), "--entrypoint=sh".into()]);
        options.extend(more.iter().map(|it| (*it).to_owned()));
        options.extend([image(), "/start.sh".into()]);
        fs::write(
            files.path("start.sh"),
            "exec bao server -config=/openbao/config",
        )
        .unwrap();
        let words: Vec<&str> = options.iter().map(String::as_str).collect();
        let server = files.start(unique(name), &words);
        files.fill(&server);
        files.assert_ends(&server, &["migrate-raft"], 0, &[]);
        files.assert_ends(&server, &["cleanup", "--grace=0s"], 0, &[]);
        Self {
            server,
            files,
            options,
        }
    }

    /// Migrates to a seal with this key, which this line of the start script may make.
    #[track_caller]
    fn migrate(&self, line: &str, key: &str, code: i32, texts: &[&str]) {
        let script = format!("set -e\n{line}\nexec bao server -config=/openbao/config\n");
        fs::write(self.files.path("start.sh"), script).unwrap();
        let seal = self.files.path("seal.hcl");
        fs::write(&seal, STATIC.replace("env://SEAL_KEY", key)).unwrap();
        // The mounted directory is a temporary one.
        let words = ["migrate-seal", "--seal", &seal, "--accept=host-seal-reboot"];
        self.files.assert_ends(&self.server, &words, code, texts);
        assert_eq!(self.files.read(&self.server), "kept\nraft\n");
    }
}

fn make_key(file: &str) -> String {
    format!("[ -s {file} ] || head -c 32 /dev/urandom >{file}")
}

#[test]
fn container_gets_no_seal_whose_key_the_next_container_would_replace() {
    let bao = Scripted::start("key-inside", &[]);
    let inside = ["/tmp/seal.key, which is in no volume that outlasts the container"];
    bao.migrate(
        &make_key("/tmp/seal.key"),
        "file:///tmp/seal.key",
        5,
        &inside,
    );
    let each_start = "export SEAL_KEY=$(head -c 32 /dev/urandom | base64)";
    bao.migrate(each_start, "env://SEAL_KEY", 1, &["makes a new key"]);

    bao.server.shell(&make_key("/keys/seal.key"));
    bao.migrate(&make_key("/keys/seal.key"), "file:///keys/seal.key", 0, &[]);
    let Scripted {
        server,
        files,
        options,
    } = bao;
    let name = server.0.clone();
    drop(server);
    let server = files.start(
        name,
        &options.iter().map(String::as_str).collect::<Vec<_>>(),
    );
    files.shell(&server, "until bao read sys/health; do sleep 0.2; done");
    assert_eq!(files.read(&server), "kept\nraft\n");
}

#[test]
fn full_container_is_refused_for_each_place_that_loses_a_key_and_for_stray_files() {
    let memory = unique("memory");
    run(&[
        "podman",
        "volume",
        "create",
        "--opt=type=tmpfs",
        "--opt=device=tmpfs",
        &memory,
    ]);
    let in_memory = format!("--volume={memory}:/memory");
    let bao = Scripted::start(
        "key-places",
        &["--tmpfs=/fast", "--volume=/nameless", &in_memory],
    );
    for place in ["fast", "nameless", "memory"] {
        let file = format!("/{place}/seal.key");
        bao.migrate(
            &make_key(&file),
            &format!("file://{file}"),
            5,
            &["in no volume"],
        );
    }
    bao.server
        .shell("ln -s /tmp/seal.key /keys/link; head -c 32 /dev/urandom >/keys/seal.key");
    let (replaced, key) = (["makes a new key"], "file:///keys/seal.key");
    bao.migrate(
        &make_key("/tmp/seal.key"),
        "file:///keys/link",
        1,
        &replaced,
    );
    bao.migrate("head -c 32 /dev/urandom >/keys/seal.key", key, 1, &replaced);

    let Scripted { server, files, .. } = &bao;
    let stanza = r#"audit "file" "a" { options = { file_path = "/var/log/a.log" } }"#;
    for (text, cause) in [
        (stanza, "cannot write /var/log/a.log"),
        (STATIC, "more/a.hcl"),
    ] {
        fs::write(files.path("more/a.hcl"), text).unwrap();
        bao.migrate(":", key, 5, &[cause]);
    }
    let out = format!("--out={}", files.path("more/keys.json"));
    fs::remove_file(files.path("more/a.hcl")).unwrap();
    let rotate = ["rotate-keys", "--shares=1", "--threshold=1", &out];
    files.assert_ends(server, &rotate, 5, &["would be in /openbao/config"]);

    let unsealing = r#"set -e; export BAO_ADDR=http://127.0.0.1:8200
        bao server -config=/openbao/config &
        until bao status -format=json | grep -q sealed; do sleep 0.2; done
        bao operator unseal "$(cat /keys/share)"; wait"#;
    fs::write(files.path("start.sh"), unsealing).unwrap();
    fs::write(files.path("keys/share"), files.key("unseal_keys_b64")).unwrap();
    run(&["podman", "restart", "--time=0", &server.0]);
    files.shell(server, "until bao read sys/health; do sleep 0.2; done");
    let seal = ["migrate-seal", "--seal", &files.path("seal.hcl")];
    files.assert_ends(server, &seal, 5, &["take the unseal out of that script"]);
    drop(bao);
    run(&["podman", "volume", "rm", &memory]);
}

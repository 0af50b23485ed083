//! Units whose set-up would fail in the outage, or after it.

use crate::machine::{Container, NEWER_BAO, assert_ends, run};
use crate::unit::{CONFIGURATION, assert_serves};

/// Starts a machine in which systemd can make namespaces, as on a real one.
pub fn start_host(name: &str) -> Container {
    let host = Container::boot(name, &["--cap-add=SYS_ADMIN,NET_ADMIN,SYS_PTRACE"]);
    host.shell(include_str!("install.sh"));
    host
}

#[track_caller]
pub fn baoctl(host: &Container, words: &str, code: i32, texts: &[&str]) {
    let flags = "--platform=host --keys-file=/root/keys.json --yes --confirm-outage=openbao";
    let command = format!("baoctl {words} {flags}");
    assert_ends(&host.command(&["sh", "-c", &command]), code, texts);
    crate::commands::record(&words.split(' ').collect::<Vec<_>>(), code);
}

/// Adds settings to the server's unit, and restarts it.
fn set_service(host: &Container, settings: &str) {
    host.shell(&format!(
        "set -e
mkdir -p /etc/systemd/system/openbao.service.d
cat >/etc/systemd/system/openbao.service.d/more.conf <<'END'
[Service]\n{settings}\nEND
systemctl daemon-reload; systemctl reset-failed; systemctl restart openbao"
    ));
}

/// Replaces the server's own unseal by a unit, and adds a client and a unit that does not run.
const DEPENDENTS: &str = r"set -e
mv /etc/openbao/openbao.env /root/key.env; touch /etc/openbao/openbao.env
unit() {
    printf '[Unit]\n%s=%s\nAfter=%s\n[Service]\nType=oneshot\nRemainAfterExit=yes\n' $2 $3 $3
    printf 'EnvironmentFile=/root/key.env\nExecStart=%s\n' $1
}
cd /etc/systemd/system
unit /usr/local/bin/unseal-openbao Requires openbao.service >opener.service
unit /bin/true PartOf opener.service >client.service
unit /bin/true Requires openbao.service >unused.service
printf '[Install]\nWantedBy=multi-user.target\n' >>unused.service
systemctl enable --quiet unused; systemctl start opener client";

#[test]
fn units_that_stopped_with_the_server_run_again_and_2_7_refuses_the_rollback() {
    let host = start_host("dependents");
    host.shell(DEPENDENTS);
    let states = || host.shell("systemctl is-active opener client unused");
    baoctl(
        &host,
        "migrate-raft --until=apply -v",
        9,
        &["client.service, opener.service"],
    );
    baoctl(&host, "resume", 0, &[]);
    assert_eq!(states(), "active\nactive\ninactive\n");
    host.shell(
        "systemctl restart openbao
         until BAO_SKIP_VERIFY=true bao read sys/health; do sleep 0.2; done
         mv /usr/bin/bao /usr/bin/older",
    );

    run(&[
        "podman",
        "cp",
        NEWER_BAO,
        &format!("{}:/usr/bin/bao", host.0),
    ]);
    baoctl(
        &host,
        "rollback --export=/root/new.snap",
        5,
        &["OpenBao 2.7.2"],
    );
    assert_serves(&host, "raft");
    host.shell("mv /usr/bin/older /usr/bin/bao");
    baoctl(&host, "rollback --export=/root/new.snap", 0, &[]);
    assert_serves(&host, "file");
    assert_eq!(states(), "active\nactive\ninactive\n");
}

/// Describes the trial's process as soon as it answers.
const WATCH: &str = r"
until [ -S /var/lib/baoctl-trial-*/api.sock ]; do sleep 0.1; done
cd /proc/$(systemctl show --value -p MainPID 'baoctl-trial-*')
echo $(stat -c %U .) $(grep 'open files' limits) $(grep -c eth0 net/dev) $(ls root/opt/openbao/data/core)";

#[test]
fn trial_unit_is_like_the_real_one_and_read_only_configuration_stops_no_rollback() {
    let host = start_host("trial-unit");
    let hook = "sh -c 'echo ran >>/run/openbao/hooks'";
    let hooks = ["StartPre", "StartPost", "StopPost"].map(|it| format!("Exec{it}={hook}\n"));
    set_service(&host, "RuntimeDirectory=openbao");
    set_service(
        &host,
        &format!(
            "LimitNOFILE=999\nPrivateTmp=no\nReadOnlyPaths=/tmp\nRuntimeDirectory=openbao\n{}",
            hooks.concat()
        ),
    );
    let traces = format!("{CONFIGURATION}; cat /run/openbao/hooks");
    let before = host.shell(&traces);
    let read_only = "mount --bind -o ro /etc/openbao /etc/openbao";
    host.shell(read_only);
    let refusal = "cannot replace /etc/openbao/openbao.hcl: Read-only";
    baoctl(&host, "migrate-raft", 5, &[refusal]);

    // The running server has read its key, and the next one could not.
    host.shell("umount /etc/openbao; chown root /opt/openbao/tls/tls.key");
    baoctl(&host, "migrate-raft", 1, &["tls.key: permission denied"]);
    host.shell("chown openbao /opt/openbao/tls/tls.key");
    host.shell(&format!("({WATCH}) </dev/null >/root/seen 2>&1 &"));
    baoctl(
        &host,
        "resume --until=record-keys",
        0,
        &["entries decrypted"],
    );
    assert_eq!(
        host.shell("cat /root/seen"),
        "openbao Max open files 999 999 files 0\n"
    );
    assert_eq!(host.shell(&traces), before);
    host.shell("! grep sys/raw /opt/openbao/audit.log");
    host.shell("! (ls /run /run/systemd/system /var/lib; systemctl --all) | grep baoctl-trial");

    host.shell(read_only);
    baoctl(&host, "resume", 10, &["Read-only", "rolled back"]);
    assert_serves(&host, "file");
}

#[test]
fn full_unit_that_renders_its_configuration_is_refused_or_rolled_back_at_once() {
    let host = start_host("rendering");
    host.shell("cp /etc/openbao/openbao.hcl /root/template");
    set_service(
        &host,
        "ExecStartPre=+cp /root/template /etc/openbao/openbao.hcl",
    );
    let named = ["/etc/openbao/openbao.hcl is overwritten"];
    baoctl(&host, "migrate-raft", 5, &named);
    host.shell("touch /etc/openbao/openbao.hcl");
    baoctl(&host, "migrate-raft", 10, &named);
    assert_serves(&host, "file");
}

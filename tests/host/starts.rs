//! Servers that shells and scripts start, other places of the configuration, and the Debian package.

use std::fs;

use crate::container::{CONFIG, Files, USER};
use crate::machine::{BAOCTL, Container, LIMITS, assert_ends, image, run, unique};
use crate::unit::assert_serves;

/// A start script with variables, a relative path, a listener that wants a certificate, and a socket.
const SCRIPTED: &str = r#"set -e
cd /opt/openbao/tls
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.crt 2>/dev/null
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=me -addext basicConstraints=CA:false -CA ca.crt -CAkey ca.key \
    -keyout /root/me.key -out /root/me.crt 2>/dev/null
sed -i 's|^}|  tls_client_ca_file = "tls/ca.crt"\n  tls_require_and_verify_client_cert = true\n}|' /etc/openbao/listener.hcl
echo 'listener "unix" { address = "/run/openbao/api.sock" }' >>/etc/openbao/listener.hcl
sed -i 's|^\[Service]|&\nRuntimeDirectory=openbao|' /etc/systemd/system/openbao.service
sed -i 's|"/opt/openbao/data"|"./data"|' /etc/openbao/openbao.hcl
printf '#!/bin/sh\ncd /opt/openbao\nD=/etc\nbao server -config="$D/openbao"\n' >/usr/local/bin/start
chmod 755 /usr/local/bin/start
sed -i 's|^ExecStart=.*|ExecStart=/usr/local/bin/start|; /^ExecStartPost/d; /^Type/d' /etc/systemd/system/openbao.service
systemctl stop openbao; systemctl daemon-reload; systemctl start openbao
. /etc/openbao/openbao.env
export BAO_CLIENT_CERT=/root/me.crt BAO_CLIENT_KEY=/root/me.key
until bao operator unseal -tls-skip-verify "$BAO_UNSEAL_KEY" >/dev/null; do sleep 0.2; done
sed -n 's/.*"root_token": "\(.*\)".*/BAO_ROOT_TOKEN=\1/p' /root/keys.json | cat /etc/openbao/openbao.env - >/root/keys.env"#;

#[test]
fn installed_package_moves_a_unit_with_a_start_script_and_client_certificates() {
    let (host, dist) = (Container::host("script"), tempfile::tempdir().unwrap());
    let dist = dist.path().to_str().unwrap();
    run(&[
        concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/package"),
        BAOCTL,
        dist,
    ]);
    run(&[
        "podman",
        "cp",
        &format!("{dist}/."),
        &format!("{}:/root", host.0),
    ]);
    host.shell("set -e; cd /root; sha256sum --check SHA256SUMS; dpkg --install baoctl_*.deb");
    host.shell(SCRIPTED);
    let baoctl = |variables: &str, words: &str, code, texts: &[&str]| {
        let script = format!(
            "{variables} /usr/bin/baoctl {words} --platform host --keys-file /root/keys.env"
        );
        assert_ends(&host.command(&["sh", "-c", &script]), code, texts)
    };
    baoctl(
        "",
        "check",
        5,
        &[
            "BAO_CLIENT_CERT and BAO_CLIENT_KEY",
            "KillMode=control-group",
        ],
    );
    host.shell("sed -i /^KillMode/d /etc/systemd/system/openbao.service; systemctl daemon-reload");
    let identity = "BAO_CLIENT_CERT=/root/me.crt BAO_CLIENT_KEY=/root/me.key";
    let answers = "--yes --confirm-outage openbao";
    // No process tells the next command the value of the script's variable.
    let mut said = baoctl(
        identity,
        &format!("migrate-raft --until apply {answers}"),
        9,
        &[],
    );
    said += &baoctl(
        identity,
        &format!("resume {answers}"),
        0,
        &["0 missing", "api.sock"],
    );
    println!("{said}");
    for word in ["namespace:", "Secret", "not needed"] {
        assert!(!said.contains(word), "{word}: {said}");
    }
    assert_serves(&host, "raft");
}

#[test]
fn container_with_a_shell_and_a_relative_path_moves() {
    let files = Files::new();
    fs::write(
        files.path("other.hcl"),
        CONFIG.replace("/openbao/file", "openbao/file"),
    )
    .unwrap();
    // The server does not read the file in /openbao/config.
    let config = format!("--volume={}:/etc/bao/server.hcl", files.path("other.hcl"));
    let code = "umask 077 && exec bao server -config=/etc/bao/server.hcl";
    let container = files.start(
        unique("shell"),
        &[
            &config,
            "--publish=127.0.0.1::8200",
            &image(),
            "sh",
            "-c",
            code,
        ],
    );
    files.fill(&container);
    files.assert_ends(&container, &["migrate-raft"], 0, &["0 missing"]);
    assert_eq!(files.read(&container), "kept\nraft\n");
}

#[test]
fn configuration_in_a_variable_or_inside_the_container_is_refused_with_the_way_out() {
    let files = Files::new();
    let create = |name: &str, options: &[&str]| {
        let (name, data) = (
            unique(name),
            format!("--volume={}:/openbao/file", files.path("data")),
        );
        let own = [
            "podman",
            "create",
            "--name",
            &name,
            &data,
            &format!("--user={USER}"),
        ];
        run(&[&own[..], &LIMITS, options, &[&image()]].concat());
        Container(name)
    };
    fs::write(files.path("keys.json"), "7".repeat(63) + "a").unwrap();
    // As the entrypoint of OpenBao's image leaves it.
    let json = r#"{"storage": {"file": {"path": "/openbao/file"}}}"#;
    fs::create_dir(files.path("config")).unwrap();
    fs::write(files.path("config/local.json"), json).unwrap();
    let directory = format!("--volume={}:/openbao/config", files.path("config"));
    let variable = create(
        "variable",
        &[&directory, &format!("--env=BAO_LOCAL_CONFIG={json}")],
    );
    files.assert_ends(
        &variable,
        &["check"],
        1,
        &[
            "variable BAO_LOCAL_CONFIG",
            "config/local.json. Keep that file",
        ],
    );

    // As `configs` of Compose does it.
    let inside = create("inside", &[]);
    fs::create_dir(files.path("openbao")).unwrap();
    fs::rename(files.path("config"), files.path("openbao/config")).unwrap();
    run(&[
        "podman",
        "cp",
        &files.path("openbao"),
        &format!("{}:/", inside.0),
    ]);
    let copy = format!(
        "podman cp {}:/openbao/config/local.json ./local.json",
        inside.0
    );
    files.assert_ends(
        &inside,
        &["check"],
        1,
        &[&copy, "`- ./local.json:/openbao/config/local.json`"],
    );
}

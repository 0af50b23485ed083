//! The static program of the packages, where `nsswitch.conf` lists a module of systemd.

use baoctl_testkit::package::Packages;

use crate::machine::{BAOCTL, Container, assert_ends, run};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Installs the package and the module. Only that module knows names below `localhost`.
const INSTALL: &str = r#"set -e
cd /root
dpkg --install baoctl_*.deb
ldd /usr/bin/baoctl | grep 'statically linked'
dpkg --extract libnss-myhostname.deb module
cp module/usr/lib/*/libnss_myhostname.so.2 /usr/lib
printf 'passwd: myhostname files\nhosts: myhostname files\n' >/etc/nsswitch.conf
mkdir .kube; trust="certificate-authority: /opt/openbao/tls/tls.crt"
cat >.kube/config <<END
clusters:
  - {name: direct, cluster: {$trust, server: "https://api.localhost:8200"}}
  - {name: http, cluster: {$trust, server: "https://api.localhost", proxy-url: "http://proxy.localhost:8200"}}
  - {name: socks, cluster: {$trust, server: "https://api.localhost", proxy-url: "socks5://proxy.localhost:22"}}
contexts:
  - {name: direct, context: {cluster: direct}}
  - {name: http, context: {cluster: http}}
  - {name: socks, context: {cluster: socks}}
END"#;

#[test]
fn packaged_program_looks_up_names_where_nsswitch_lists_myhostname() {
    let packages = Packages::build(BAOCTL);
    let dist = packages.directory().display();
    run(&["make", "-C", ROOT, "myhostname"]);
    let host = Container::host("names");
    for from in [
        format!("{dist}/."),
        format!("{ROOT}/.cache/libnss-myhostname.deb"),
    ] {
        run(&["podman", "cp", &from, &format!("{}:/root", host.0)]);
    }
    host.shell(INSTALL);
    // Without `HOME`, the kubeconfig is found by the user's entry.
    let baoctl = |words: &str, code, text| {
        let script = format!("env -u HOME /usr/bin/baoctl {words}");
        println!(
            "{}",
            assert_ends(&host.command(&["sh", "-c", &script]), code, &[text])
        );
    };
    // OpenBao and sshd are no API server and no proxy: each of these errors needs a connection.
    baoctl(
        "status -n bao --context direct",
        1,
        "invalid peer certificate",
    );
    baoctl("status -n bao --context http", 1, "tunnel");
    baoctl("status -n bao --context socks", 1, "SOCKS");
    baoctl(
        "join https://bao.localhost:8200 --certificate /opt/openbao/tls/tls.crt \
         --keys-file /root/keys.json --dry-run --verbose",
        5,
        "https://bao.localhost:8200 answers",
    );
}

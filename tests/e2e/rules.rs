//! Ordinary releases that nothing has prepared: limits, quotas, policies, and a login that expires.

use std::fs;

use serde_json::{Value, json};

use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::migration::{MIGRATE, verify_migration};
use crate::release::{Kind, PLAIN, Release};

/// A login program. Its certificates for the user `$2` last 30 s, and have the CA in `$1`.
const LOGIN: &str = r#"cd "$(mktemp -d "$0/login.XXXXXX")"; : >index
printf '[ca]\ndefault_ca=ca\ndatabase=index\nrand_serial=yes\ndefault_md=sha256\npolicy=any\nx509_extensions=use\n[any]\nCN=supplied\n[use]\nextendedKeyUsage=clientAuth\n' >config
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -subj "/CN=$2" -out request 2>log
end=@$(($(date +%s) + 30))
openssl ca -batch -notext -config config -outdir . -cert "$1/ca.crt" -keyfile "$1/ca.key" -enddate "$(date -ud $end +%y%m%d%H%M%SZ)" -in request -out certificate 2>log
printf '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"expirationTimestamp": "%s", "clientCertificateData": "%s", "clientKeyData": "%s"}}' \
  "$(date -ud $end +%FT%TZ)" "$(awk '{printf "%s\\n", $0}' certificate)" "$(awk '{printf "%s\\n", $0}' key)"
"#;

fn use_short_certificates(release: &Release) {
    let mut config: Value =
        serde_json::from_slice(&fs::read(release.kubeconfig()).unwrap()).unwrap();
    let user = format!("system:serviceaccount:{}:baoctl", release.namespace);
    config["users"][0]["user"] = json!({"exec": {
        "apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never", "command": "sh",
        "args": ["-ec", LOGIN, release.directory.path(), cluster().kubeconfig.with_file_name("pki"), user],
    }});
    fs::write(release.kubeconfig(), config.to_string()).unwrap();
}

fn read_strategy(release: &Release) -> String {
    release.kubectl(&[
        "get",
        "statefulset",
        "openbao",
        "-o=jsonpath={.spec.updateStrategy.type}",
    ])
}

pub fn full_release_moves_under_limits_quotas_a_policy_and_a_login_that_expires() -> Figures {
    let overlays = &["rules"];
    let release = Release::install(
        "rules",
        Kind {
            overlays,
            entries: 20,
            ..PLAIN
        },
    );
    cluster().apply(&release.namespace, include_str!("rules.yaml"));
    wait_for("the quota to count the source", || {
        release.kubectl(&[
            "get",
            "quota",
            "three-members",
            "-o=jsonpath={.status.used.pods}",
        ]) == "1"
    });
    use_short_certificates(&release);
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    for words in [
        "a second one joined it",
        "+updateStrategy: OnDelete # it stays",
    ] {
        assert!(output.text.contains(words), "{}", output.text);
    }
    assert_eq!(read_strategy(&release), "OnDelete");
    let figures = verify_migration(&release, &output);
    release
        .run(&release.with_consent(&["rollback", "--lose-writes"]))
        .expect(0);
    assert_eq!(read_strategy(&release), "RollingUpdate");
    release.expect_unchanged_source();
    figures
}

pub fn full_rolling_update_of_manifests_ends_with_the_switch_and_returns_with_the_rollback()
-> Figures {
    let kind = Kind {
        overlays: &["rules"],
        driver: "manifests",
        entries: 20,
        ..PLAIN
    };
    let release = Release::install("rolling-update", kind);
    let migrate = ["migrate-raft", "--force-conflicts", "--voters=1"];
    release.run(&release.with_consent(&migrate)).expect(0);
    assert_eq!(read_strategy(&release), "OnDelete");
    release
        .run(&release.with_consent(&["rollback", "--lose-writes"]))
        .expect(0);
    assert_eq!(read_strategy(&release), "RollingUpdate");
    release.expect_unchanged_source();
    Figures::default()
}

//! Which names of the release are addresses of clients.

use super::{RELEASE, STORE, assert_files};

#[test]
fn address_for_clients_in_a_script_that_initialises_gets_the_leader() {
    let script = format!(
        "bao operator init -address http://openbao.vault.svc:8200\nkubectl apply -f - <<A\n{STORE}A\nbao write pki/config/urls ocsp_servers=http://openbao.vault:8200/a\n"
    );
    assert_files(
        &[("r.yaml", RELEASE), ("up.sh", &script)],
        &[
            "+bao operator init -address http://openbao-0.",
            "+server: http://openbao-active.",
            "ocsp_servers=http://openbao-active.",
        ],
    );
}

#[test]
fn names_in_certificates_stay_beside_an_address_that_changes() {
    for line in [
        "bao write pki/roles/a allowed_domains=openbao.vault,openbao.vault.svc",
        "issue \"openbao.vault.svc\" \"$alt_names\"",
        "openssl req -subj /CN=openbao.vault.svc",
        "DNS.1 = openbao.vault.svc",
        "export BAO_TLS_SERVER_NAME=openbao.vault.svc",
    ] {
        let script = format!("  A=https://openbao.vault.svc B=openbao.vault:8200\n  {line}\n");
        let map = format!("kind: ConfigMap\ndata:\n a: |\n{script}");
        for file in [("a.sh", &*script), ("a.yaml", &map)] {
            assert_files(
                &[("r.yaml", RELEASE), file],
                &[
                    "//openbao-active.",
                    "B=openbao-active.",
                    &format!("\n   {line}\n"),
                ],
            );
        }
    }
}

#[test]
fn each_address_of_a_list_changes() {
    assert_files(
        &[
            ("r.yaml", RELEASE),
            ("a.sh", "NO_PROXY=openbao.vault,openbao.vault.svc\n"),
        ],
        &["=openbao-active.vault,openbao-active.vault.svc"],
    );
}

#[test]
fn route_beside_the_release_may_have_a_variable_as_its_namespace() {
    for (file, namespace, word) in [
        ("a/b.yaml", "${NS}", "name: openbao-active"),
        ("a/b.yaml", "other", "!b.yaml"),
        ("far/b.yaml", "${NS}", "!b.yaml"),
    ] {
        let route = format!(
            "kind: HTTPRoute\nmetadata:\n  namespace: {namespace}\nspec:\n  rules:\n    - backendRefs:\n        - name: openbao\n"
        );
        assert_files(&[("a/r.yaml", RELEASE), (file, &route)], &[word]);
    }
}

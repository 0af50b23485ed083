//! Releases of other shapes. Each has several differences that do not depend on each other.

use std::time::Duration;

use serde_json::json;

use crate::client::Client;
use crate::cluster::wait_for;
use crate::faults::migrate_beside_second_operator;
use crate::figures::Figures;
use crate::migration::{BY_RESTORE, MIGRATE, verify_migration};
use crate::operator::in_action;
use crate::release::{Kind, PLAIN, Release};

/// The run dies during the outage. Another machine resumes it from the journal copy in the cluster.
pub fn full_another_machine_resumes_with_custom_names_and_hook_that_retries_forever() -> Figures {
    let kind = Kind {
        overlays: &["other-names", "hook-endless"],
        name: "vault",
        fullname: "vault-prod",
        unseal_secret: "vault-prod-shares",
        unseal_field: "first",
        ..PLAIN
    };
    let release = Release::install("names-of-another-kind", kind);
    let at = in_action("restore", Duration::ZERO);
    let killed = release.run_and_kill(&release.with_consent(&BY_RESTORE), at);
    assert_eq!(killed.code, -1, "{}", killed.text);
    std::fs::remove_dir_all(release.work()).unwrap();
    let resume = release.with_consent(&["resume", "--from-cluster"]);
    verify_migration(&release, &release.run(&resume).expect(0))
}

/// The kubelet would restart sealed servers by the chart's liveness probe. The hook ends at an empty server.
pub fn full_liveness_probe_restarts_no_server_and_second_operator_is_refused() -> Figures {
    let kind = Kind {
        overlays: &["liveness-probe", "hook-gives-up"],
        ..PLAIN
    };
    let release = Release::install("liveness", kind);
    let figures = migrate_beside_second_operator(&release);
    let lines = r#"jsonpath={range .items[*]}{.involvedObject.name} {.message}{"\n"}{end}"#;
    let events = release.kubectl(&["get", "events", "-o", lines]);
    assert!(events.contains(&release.member(1)), "{events}");
    // The source has the probe that its release had until then.
    let source = release.member(0);
    let mut restarts = events.lines().filter(|it| it.contains("failed liveness"));
    assert!(restarts.all(|it| it.starts_with(&source)), "{events}");
    figures
}

/// With the chart's own probe, a sealed member leaves the Service. A rollback undoes that.
pub fn full_consistent_reads_keep_a_sealed_member_out_of_the_service() -> Figures {
    let kind = Kind {
        overlays: &["exec-probe"],
        ..PLAIN
    };
    let release = Release::install("consistent-reads", kind);
    let client = Client::start(&release);
    let migrate = ["migrate-raft"];
    let output = release.run(&release.with_consent(&migrate)).expect(0);
    let client = Some(client.end());
    let figures = verify_migration(&release, &output);
    let said = release.run(&["check"]).expect(0).text;
    assert!(
        said.contains("standbys forward reads") && !said.contains("a sealed member would"),
        "{said}"
    );
    let count_ready = || {
        let ready = "-o=jsonpath={.items[*].endpoints[*].conditions.ready}";
        let slices = release.kubectl(&[
            "get",
            "endpointslices",
            "-lkubernetes.io/service-name=openbao",
            ready,
        ]);
        slices.matches("true").count()
    };
    wait_for("three endpoints", || count_ready() == 3);
    let mut members = (0..3).map(|it| release.member(it));
    let leader = members.find(|it| release.health_status(it) == Some(200));
    release.api(&leader.unwrap()).put("sys/seal", &json!({}));
    wait_for("the sealed member to leave", || count_ready() == 2);
    release
        .run(&release.with_consent(&["rollback", "--keep-writes"]))
        .expect(0);
    let field = "-o=jsonpath={.spec.publishNotReadyAddresses}";
    assert_eq!(
        release.kubectl(&["get", "service/openbao", field]).trim(),
        "true"
    );
    Figures { client, ..figures }
}

/// The Secret holds a token with the policy `docs/policy.hcl` instead of a root token, and three of five
/// shares. The listener has TLS. The hook unseals each restarted voter afterwards.
pub fn full_migrate_raft_with_exec_probe_and_limited_token() -> Figures {
    let kind = Kind {
        overlays: &["tls", "exec-probe"],
        tls: true,
        shares: 5,
        threshold: 3,
        ..PLAIN
    };
    let release = Release::install("token-not-root", kind);
    let api = release.api(&release.member(0));
    let policy = json!({"policy": include_str!("../../docs/policy.hcl")});
    api.put("sys/policies/acl/baoctl", &policy);
    let body =
        json!({"policies": ["baoctl"], "no_default_policy": true, "no_parent": true, "ttl": "2h"});
    let token = api.put("auth/token/create", &body);
    let data = json!({"stringData": {"root-token": token["auth"]["client_token"]}}).to_string();
    release.kubectl(&["patch", "secret", release.kind.unseal_secret, "-p", &data]);
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    let figures = verify_migration(&release, &output);
    release.expect_hook_unseals();
    release.verify();
    figures
}

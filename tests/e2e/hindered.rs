//! One run meets the faults of a cluster's network and nodes in turn, and names each.

use crate::cluster::cluster;
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME, verify_migration};
use crate::operator::CommandOutput;
use crate::release::{PLAIN, Release};
use crate::trial::expect_refusal;

/// A policy of the platform that lets clients in, and nothing between the members.
const FOR_CLIENTS: &str = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: clients}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: openbao}}
  ingress: [{ports: [{port: 8200}]}]";

/// A second Service for the leader, behind an Ingress, with the label of another product.
const WRONG_BACKEND: &str = "
apiVersion: v1
kind: Service
metadata: {name: public}
spec:
  selector: {app.kubernetes.io/instance: openbao, component: server, vault-active: 'true'}
  ports: [{port: 443, targetPort: 8200}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: public}
spec: {defaultBackend: {service: {name: public, port: {number: 443}}}}
";

/// A port that nodes drop, until this is dropped.
struct BlockedPort;

impl BlockedPort {
    fn new(port_and_nodes: &[&str]) -> Self {
        cluster().fault(&[&["block"], port_and_nodes].concat());
        Self
    }
}

impl Drop for BlockedPort {
    fn drop(&mut self) {
        cluster().fault(&["unblock"]);
    }
}

/// Runs a command while only the source's node takes pods.
fn run_without_nodes(release: &Release, args: &[&str]) -> CommandOutput {
    let path = "jsonpath={.spec.nodeName}";
    let own = release.kubectl(&["get", "pod", &release.member(0), "-o", path]);
    let others = format!("--selector=kubernetes.io/hostname!={own}");
    cluster().kubectl(&["taint", "nodes", &others, "full=yes:NoSchedule"]);
    let output = release.run(args);
    cluster().kubectl(&["taint", "nodes", &others, "full-"]);
    output
}

#[track_caller]
fn expect_stop_before_outage(release: &Release, output: &CommandOutput, texts: &[&str]) {
    assert_ne!(output.code, 0, "{}", output.text);
    for words in texts {
        assert!(output.text.contains(words), "{}", output.text);
    }
    assert!(!output.text.contains("outage-started"), "{}", output.text);
    release.expect_unchanged_source();
}

pub fn full_blocked_ports_missing_nodes_and_a_dead_ingress_are_named() -> Figures {
    let release = Release::install("hindered", PLAIN);
    let resume = release.with_consent(&RESUME);
    let checked = run_without_nodes(&release, &["check"]).expect(5);
    assert!(checked.text.contains("--voters"), "{}", checked.text);

    cluster().apply(&release.namespace, FOR_CLIENTS);
    let objects = || release.kubectl(&["get", "networkpolicies,pods,configmaps", "-o", "name"]);
    let before = objects();
    let blocked = BlockedPort::new(&["8201", "node-1"]);
    let output = release.run(&release.with_consent(&MIGRATE));
    drop(blocked);
    let texts = [
        "port 8201 from node node-0 to node-1",
        "from node node-1 to node-2",
        "firewall",
    ];
    expect_stop_before_outage(&release, &output, &texts);
    assert_eq!(objects(), before, "nothing was changed");

    for (port, words) in [("16443", "Kubernetes API"), ("53", "cannot resolve")] {
        let _blocked = BlockedPort::new(&[port]);
        expect_refusal(&release, &RESUME, words);
    }

    let prepare = release.with_consent(&["resume", "--until", "record-keys"]);
    release.run(&prepare).expect(0);
    let texts = [
        "openbao-1 would not start during the outage",
        "untolerated taint",
    ];
    expect_stop_before_outage(&release, &run_without_nodes(&release, &resume), &texts);

    cluster().apply(&release.namespace, WRONG_BACKEND);
    let CommandOutput { code, text, .. } = release.run(&resume);
    let dead = "Service public, the backend of Ingress public, selects no pod";
    assert!(code > 0 && text.contains(dead), "{text}");
    let mended = WRONG_BACKEND.replace("vault-active", "openbao-active");
    cluster().apply(&release.namespace, &mended);
    let figures = verify_migration(&release, &release.run(&resume).expect(0));
    let (policy, left) = (
        "networkpolicy.networking.k8s.io/baoctl-openbao\n",
        objects(),
    );
    assert!(left.contains(policy), "the members need it: {left}");
    figures
}

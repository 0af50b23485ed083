//! What the members need of their cluster and their version: nodes, ports, a listener and a label.

use super::{PUBLISHED, RELEASE, STORE, assert_advice, assert_files};

const MOVES: &str = "run openbao on Raft";

fn with_server(values: &str) -> String {
    format!(
        "{RELEASE}  values:\n    server:\n{}\n",
        textwrap::indent(values, "      ")
    )
}

#[test]
fn cluster_with_too_few_nodes_gets_a_note() {
    let k3d = "apiVersion: k3d.io/v1alpha5\nkind: Simple\n";
    let kind = "apiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\nnodes:\n- role: control-plane\n";
    let workers = |count| format!("{kind}{}", "- role: worker\n".repeat(count));
    for (file, text, nodes) in [
        ("k3d.yaml", k3d.to_owned(), Some("1 node")),
        ("k3d.yaml", format!("{k3d}agents: 2\n"), None),
        ("k3d.yaml", format!("{k3d}agents: $COUNT\n"), None),
        ("kind.yaml", workers(2), Some("2 nodes")),
        ("kind.yaml", workers(3), None),
        (
            "talconfig.yaml",
            "nodes: [{hostname: a}]\n".to_owned(),
            Some("1 node"),
        ),
        (
            "up.sh",
            "k3d cluster create a \\\n  --agents 1\n".to_owned(),
            Some("2 nodes"),
        ),
        ("up.sh", "minikube start --nodes=3\n".to_owned(), None),
        (
            "up.sh",
            "kind create cluster --config $FILE\n".to_owned(),
            None,
        ),
        ("README.md", "kind create cluster\n".to_owned(), None),
    ] {
        let note = match nodes {
            Some(nodes) => format!("{file} makes a cluster with {nodes}"),
            None => "!--voters 1".to_owned(),
        };
        assert_advice(&[("r.yaml", RELEASE), (file, &text)], &[MOVES, &note]);
    }
    let together = with_server("affinity: \"\"");
    assert_advice(
        &[("r.yaml", &together), ("k3d.yaml", k3d)],
        &[MOVES, "!k3d.yaml"],
    );
}

#[test]
fn policy_of_nodes_gets_a_rule_only_if_it_closes_the_port() {
    let policy = |name: &str, rule: &str| {
        format!(
            "kind: CiliumClusterwideNetworkPolicy\nmetadata: {{name: {name}}}\nspec:\n  nodeSelector: {{}}\n  ingress:\n    - {rule}\n"
        )
    };
    let (opens, stays) = ("open port 8201 between the nodes", "!open port");
    for (rule, word) in [
        ("fromEntities: [all]", stays),
        ("fromEntities: [cluster]", stays),
        ("fromEntities: [world, remote-node]", stays),
        (
            "{fromEntities: [cluster], toPorts: [{ports: [{port: '8000', endPort: 9000}]}]}",
            stays,
        ),
        ("fromEntities: [world]", opens),
        (
            "{fromEntities: [all], toPorts: [{ports: [{port: '22'}]}]}",
            opens,
        ),
        (
            "{fromEntities: [all], toPorts: [{ports: [{port: '8201', protocol: UDP}]}]}",
            opens,
        ),
    ] {
        assert_files(
            &[("r.yaml", RELEASE), ("p.yaml", &policy("a", rule))],
            &[MOVES, word],
        );
    }
    let [closed, open] =
        ["world", "cluster"].map(|it| policy(it, &format!("fromEntities: [{it}]")));
    assert_files(
        &[("r.yaml", RELEASE), ("p.yaml", &closed), ("q.yaml", &open)],
        &[MOVES, stays],
    );
}

#[test]
fn members_join_by_the_listener_with_the_api() {
    let metrics = "listener \"tcp\" {\n  address = \"[::]:9101\"\n  tls_disable = true\n  telemetry { metrics_only = true }\n}\n";
    for (address, words) in [
        (
            "[::]:8200",
            ["https://openbao-1.openbao-internal:8200", "!cannot join"],
        ),
        (
            "127.0.0.1:8200",
            ["!internal:9101", "the members cannot join each other"],
        ),
    ] {
        let config = format!(
            "{metrics}listener \"tcp\" {{ address = \"{address}\" }}\nstorage \"file\" {{ path = \"/own\" }}"
        );
        let values = format!(
            "standalone:\n  config: |\n{}",
            textwrap::indent(&config, "    ")
        );
        assert_files(&[("r.yaml", &with_server(&values))], &words);
    }
}

#[test]
fn version_whose_leader_no_service_selects_is_a_hazard() {
    for (chart, tag, is_hazard) in [
        ("0.29.2", "2.0.0", true),
        ("0.29.2", "v2.0.0-beta20240618", true),
        ("0.4.0", "", true),
        ("0.4.0", "2.0.1", false),
        ("0.5.0", "", false),
        ("0.29.2", "2.0", false),
        // Its Service selects the old label.
        ("0.3.0", "2.0.0", false),
    ] {
        let release = with_server(&format!("image: {{tag: \"{tag}\"}}")).replace(
            "chart: openbao}",
            &format!("chart: openbao, version: {chart}}}"),
        );
        let words = if is_hazard {
            [
                "Open hazards",
                "to 2.0.1 or later first, but at most to 2.6",
            ]
        } else {
            [MOVES, "!2.0.1 or later"]
        };
        assert_files(
            &[("r.yaml", &release), ("s.yaml", STORE), PUBLISHED],
            &words,
        );
    }
}

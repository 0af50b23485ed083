//! The network policies that let the job of a schedule reach the members, in the cluster and in Git.

use serde_json::{Value, json};

use super::fields::{list, text};
use super::policy::{DIRECTIONS, Direction, Effect, Members, PLAIN};

/// The label of a schedule's objects and pods; its value is the release.
pub const BACKUP_LABEL: &str = "baoctl/backup";
/// The labels of the members that no upgrade of the chart changes.
const LASTING: [&str; 3] = [
    "app.kubernetes.io/name",
    "app.kubernetes.io/instance",
    "component",
];

/// Returns the effect of a policy for the `own` pods on their connections with the `peers`.
fn judge(policy: &Value, [own, peers]: [&Members; 2], direction: &Direction, port: u16) -> Effect {
    let selector = if policy["kind"] == PLAIN {
        "podSelector"
    } else {
        "endpointSelector"
    };
    let specs = list(&policy["specs"])
        .chain([&policy["spec"]])
        .filter(|it| it.is_object());
    let each = specs.map(|spec| json!({"kind": policy["kind"], "spec": spec}));
    let effects = each.filter(|it| own.are_selected_by(it)).map(|mut it| {
        it["spec"][selector] = json!({});
        peers.judge(&it, direction, port)
    });
    effects.max().unwrap_or(Effect::None)
}

/// Returns a policy for each direction that others close to the CronJob among `objects`, and each denial.
///
/// A policy for a direction that no other restricts would forbid everything else.
pub fn admit_job(
    objects: &[Value],
    members: &Members,
    policies: &[Value],
    port: u16,
) -> (Vec<Value>, Vec<String>) {
    let (mut added, mut denials) = (Vec::new(), Vec::new());
    let Some(cron) = objects.iter().find(|it| it["kind"] == "CronJob") else {
        return (added, denials);
    };
    let (pod, release) = (
        &cron["spec"]["jobTemplate"]["spec"]["template"],
        &cron["metadata"]["labels"][BACKUP_LABEL],
    );
    let job = Members {
        labels: serde_json::from_value(pod["metadata"]["labels"].clone()).unwrap_or_default(),
        service_account: pod["spec"]["serviceAccountName"]
            .as_str()
            .map(str::to_owned),
        ..members.clone()
    };
    let mut lasting = members.labels.clone();
    if LASTING.iter().any(|it| lasting.contains_key(*it)) {
        lasting.retain(|name, _| LASTING.contains(&name.as_str()));
    }
    let (of_members, of_job) = (
        json!({"matchLabels": lasting}),
        json!({"matchLabels": {BACKUP_LABEL: release}}),
    );
    let sides = [
        ([members, &job], &of_members, &of_job),
        ([&job, members], &of_job, &of_members),
    ];
    for (direction, (pods, own, peers)) in DIRECTIONS.iter().zip(sides) {
        let others = policies
            .iter()
            .filter(|it| it["metadata"]["labels"][BACKUP_LABEL].is_null());
        let effects = others.map(|it| (judge(it, pods, direction, port), it));
        match effects.max_by_key(|it| it.0) {
            Some((Effect::Denies, it)) => denials.push(format!(
                "{} {} denies the job port {port} of the members: remove that rule, no other can allow it",
                text(&it["kind"]),
                text(&it["metadata"]["name"])
            )),
            Some((Effect::Closes, _)) => {
                let ports = json!([{"port": port, "protocol": "TCP"}]);
                let mut rules = vec![json!({direction.peers: [{"podSelector": peers}], "ports": ports})];
                let dns = ["UDP", "TCP"].map(|it| json!({"port": 53, "protocol": it}));
                rules.extend((own == &of_job).then(|| json!({"ports": dns})));
                let name = format!("{}-{}", text(&cron["metadata"]["name"]), direction.field);
                added.push(json!({
                    "apiVersion": "networking.k8s.io/v1", "kind": PLAIN,
                    "metadata": {"name": name, "namespace": members.namespace, "labels": {BACKUP_LABEL: release}},
                    "spec": {"podSelector": own, "policyTypes": [direction.kind], direction.field: rules},
                }));
            }
            _ => {}
        }
    }
    (added, denials)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the names of the added policies, and the number of denials.
    fn admit(kind: &str, spec: &Value) -> (String, usize) {
        let metadata = json!({"name": "job", "labels": {BACKUP_LABEL: "bao"}});
        let template = json!({"jobTemplate": {"spec": {"template": {"metadata": metadata}}}});
        let objects = [json!({"kind": "CronJob", "metadata": metadata, "spec": template})];
        let members = Members {
            labels: [("component".into(), "server".into())].into(),
            ..Members::default()
        };
        let mut policies = vec![json!({"kind": kind, "spec": spec})];
        let (added, denials) = admit_job(&objects, &members, &policies, 8200);
        policies.extend(
            added
                .iter()
                .map(|it| json!({"kind": PLAIN, "spec": it["spec"]})),
        );
        assert!(admit_job(&objects, &members, &policies, 8200).0.is_empty());
        let names: Vec<&str> = added
            .iter()
            .map(|it| text(&it["metadata"]["name"]))
            .collect();
        (names.join(" "), denials.len())
    }

    #[test]
    fn job_gets_a_policy_only_for_a_direction_that_is_closed_to_it() {
        let (servers, cilium) = (
            json!({"matchLabels": {"component": "server"}}),
            "CiliumNetworkPolicy",
        );
        let both = json!(["Ingress", "Egress"]);
        for (kind, spec, names, denials) in [
            (
                PLAIN,
                json!({"podSelector": {}, "policyTypes": both}),
                "job-ingress job-egress",
                0,
            ),
            (
                PLAIN,
                json!({"podSelector": servers, "policyTypes": both}),
                "job-ingress",
                0,
            ),
            (
                PLAIN,
                json!({"podSelector": servers, "ingress": [{"from": [{"podSelector": servers}]}]}),
                "job-ingress",
                0,
            ),
            (
                PLAIN,
                json!({"podSelector": servers, "ingress": [{"from": [{"podSelector": {}}]}]}),
                "",
                0,
            ),
            (
                PLAIN,
                json!({"podSelector": {"matchLabels": {"a": "b"}}, "policyTypes": both}),
                "",
                0,
            ),
            (
                cilium,
                json!({"endpointSelector": {}, "egress": [{"toEntities": ["world"]}]}),
                "job-egress",
                0,
            ),
            (
                cilium,
                json!({"endpointSelector": servers, "ingressDeny": [{"fromEntities": ["cluster"]}]}),
                "",
                1,
            ),
        ] {
            assert_eq!(admit(kind, &spec), (names.to_owned(), denials), "{spec}");
        }
    }
}

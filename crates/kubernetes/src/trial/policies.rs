//! Puts trial members under the members' network policies, although one of their labels differs.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use baoctl_platform::chart::fields::list;
use baoctl_platform::chart::policy::{DIRECTIONS, Members, PLAIN};

/// Returns the `spec` of a policy that allows the trial pods what these policies allow the members.
///
/// It selects the trial pods alone. `None` if no `NetworkPolicy` applies to the members.
pub(super) fn copy_policies(
    members: &Members,
    trial: &BTreeMap<String, String>,
    policies: &[Value],
) -> Option<Value> {
    let pods = json!({"matchLabels": trial});
    let (mut spec, mut kinds) = (json!({"podSelector": pods}), Vec::new());
    for direction in &DIRECTIONS {
        let restricts = |it: &&Value| {
            it["kind"] == PLAIN
                && members.are_selected_by(it)
                && list(&it["spec"]["policyTypes"]).any(|it| it == direction.kind)
        };
        let restricting: Vec<&Value> = policies.iter().filter(restricts).collect();
        if restricting.is_empty() {
            continue;
        }
        let rules = restricting.iter();
        let rules = rules.filter_map(|it| it["spec"][direction.field].as_array());
        let mut rules: Vec<Value> = rules.flatten().cloned().collect();
        let is_member = |it: &Value| it["podSelector"].is_object() && members.are_peers_of(it);
        for rule in &mut rules {
            let peers = rule.get_mut(direction.peers).and_then(Value::as_array_mut);
            if let Some(peers) = peers.filter(|it| it.iter().any(is_member)) {
                peers.push(json!({"podSelector": pods}));
            }
        }
        spec[direction.field] = rules.into();
        kinds.push(direction.kind);
    }
    spec["policyTypes"] = json!(kinds);
    (!kinds.is_empty()).then_some(spec)
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_platform::chart::policy::Effect;

    #[test]
    fn trial_pods_may_do_exactly_what_members_may() {
        let with = |component: &str| Members {
            labels: [("component".to_owned(), component.to_owned())].into(),
            ..Members::default()
        };
        let (members, trial) = (with("server"), with("trial"));
        let servers = json!({"matchLabels": {"component": "server"}});
        let real = json!({"kind": PLAIN, "spec": {
            "podSelector": servers,
            "policyTypes": ["Egress"],
            "egress": [{"to": [{"podSelector": servers}], "ports": [{"port": 8200}]}, {"ports": [{"port": 53}]}]
        }});
        let spec = copy_policies(&members, &trial.labels, std::slice::from_ref(&real));
        let copy = json!({"kind": PLAIN, "spec": spec});
        assert!(!members.are_selected_by(&copy));
        for (port, effect) in [
            (53, Effect::Allows),
            (8200, Effect::Allows),
            (8201, Effect::Closes),
        ] {
            assert_eq!(trial.judge(&copy, &DIRECTIONS[1], port), effect);
            assert_eq!(trial.judge(&copy, &DIRECTIONS[0], port), Effect::None);
        }
        assert_eq!(copy_policies(&with("other"), &trial.labels, &[real]), None);
    }
}

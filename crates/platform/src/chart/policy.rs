//! Judges whether network policies let the members reach each other, in the cluster and in files.

use std::collections::BTreeMap;

use serde_json::Value;

use super::fields::list;

/// The kinds that are judged. Those of Cilium belong to [`CILIUM_GROUP`].
pub const PLAIN: &str = "NetworkPolicy";
/// Cilium's policies of one namespace.
pub const CILIUM: &str = "CiliumNetworkPolicy";
/// Cilium's policies of the whole cluster.
pub const CLUSTERWIDE: &str = "CiliumClusterwideNetworkPolicy";
/// The API group of Cilium's kinds.
pub const CILIUM_GROUP: &str = "cilium.io";
/// The label with the name of a pod's namespace, as Cilium sees it.
const NAMESPACE: &str = "io.kubernetes.pod.namespace";
/// The label with the name of a pod's service account, as Cilium sees it.
const SERVICE_ACCOUNT: &str = "io.cilium.k8s.policy.serviceaccount";
/// The beginning of Cilium's labels of a pod's namespace.
const OF_NAMESPACE: &str = "io.cilium.k8s.namespace.labels.";

/// A direction of connections, as policies name it.
#[derive(Debug)]
pub struct Direction {
    /// The field with its rules.
    pub field: &'static str,
    /// The field of a rule with the other side. Cilium's fields begin with it.
    pub peers: &'static str,
    /// Its name in `policyTypes`.
    pub kind: &'static str,
}

/// Both directions. A connection needs both: egress of one member, ingress of the other.
pub const DIRECTIONS: [Direction; 2] = [
    Direction {
        field: "ingress",
        peers: "from",
        kind: "Ingress",
    },
    Direction {
        field: "egress",
        peers: "to",
        kind: "Egress",
    },
];

/// The effect of a policy on connections between the members. Of all policies the strongest counts.
///
/// That is so for each kind alone, and for all kinds together where Cilium enforces them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// It says nothing about them.
    None,
    /// It restricts the direction without allowing them. Another policy can allow them.
    Closes,
    /// It allows them.
    Allows,
    /// It denies them, whatever others allow.
    Denies,
}

/// The members' pods, as policies see them.
#[derive(Debug, Clone, Default)]
pub struct Members {
    /// The labels of each pod.
    pub labels: BTreeMap<String, String>,
    /// Their namespace.
    pub namespace: String,
    /// Their service account, if it is known.
    pub service_account: Option<String>,
    /// The labels of the namespace.
    pub namespace_labels: BTreeMap<String, String>,
    /// The numbers of named ports.
    pub ports: BTreeMap<String, u16>,
}

impl Members {
    /// Returns the effect of a policy that applies to their namespace.
    pub fn judge(&self, policy: &Value, direction: &Direction, port: u16) -> Effect {
        if policy["kind"] == PLAIN {
            return self.judge_plain(&policy["spec"], direction, port);
        }
        let specs = list(&policy["specs"]).chain([&policy["spec"]]);
        let effects = specs.map(|it| self.judge_cilium(it, direction, port));
        effects.max().unwrap_or(Effect::None)
    }

    /// True if the policy applies to the members.
    pub fn are_selected_by(&self, policy: &Value) -> bool {
        if policy["kind"] == PLAIN {
            return selects(&policy["spec"]["podSelector"], |it| self.labels.get(it));
        }
        let mut specs = list(&policy["specs"]).chain([&policy["spec"]]);
        specs.any(|it| self.are_endpoints_of(&it["endpointSelector"]))
    }

    fn judge_plain(&self, spec: &Value, direction: &Direction, port: u16) -> Effect {
        let types = spec["policyTypes"].as_array().filter(|it| !it.is_empty());
        let restricts = match types {
            Some(types) => types.iter().any(|it| it == direction.kind),
            None => direction.kind == "Ingress" || list(&spec[direction.field]).next().is_some(),
        };
        if !restricts || !selects(&spec["podSelector"], |it| self.labels.get(it)) {
            return Effect::None;
        }
        let allows = |rule: &Value| {
            let (peers, ports) = (&rule[direction.peers], &rule["ports"]);
            (peers.get(0).is_none() || list(peers).any(|it| self.are_peers_of(it)))
                && (ports.get(0).is_none() || list(ports).any(|it| self.has_port(it, port)))
        };
        if list(&spec[direction.field]).any(allows) {
            Effect::Allows
        } else {
            Effect::Closes
        }
    }

    /// True if a peer in a rule of a `NetworkPolicy` selects the members.
    pub fn are_peers_of(&self, peer: &Value) -> bool {
        let (pods, namespaces) = (&peer["podSelector"], &peer["namespaceSelector"]);
        // Whether a block of addresses holds for pods depends on the network plugin.
        (pods.is_object() || namespaces.is_object())
            && selects(pods, |it| self.labels.get(it))
            && selects(namespaces, |it| self.namespace_labels.get(it))
    }

    fn judge_cilium(&self, spec: &Value, direction: &Direction, port: u16) -> Effect {
        if !self.are_endpoints_of(&spec["endpointSelector"]) {
            return Effect::None;
        }
        let field = |end: &str| format!("{}{end}", direction.peers);
        let names_members = |rule: &Value| {
            list(&rule[field("Endpoints")]).any(|it| self.are_endpoints_of(it))
                || list(&rule[field("Entities")]).any(|it| it == "all" || it == "cluster")
        };
        // A rule without peers is for all of them, if it has ports.
        let names_peers = |rule: &Value| {
            let mut fields = rule.as_object().into_iter().flatten();
            fields.any(|(name, _)| name != "toPorts" && name.starts_with(direction.peers))
        };
        let matches = |rule: &Value, fits: &dyn Fn(&Value) -> bool| {
            if rule["toPorts"].get(0).is_none() {
                return names_members(rule);
            }
            let mut ports = list(&rule["toPorts"]).filter(|it| fits(it));
            (names_members(rule) || !names_peers(rule))
                && ports.any(|it| list(&it["ports"]).any(|it| self.has_port(it, port)))
        };
        let (allowed, denied) = (direction.field, format!("{}Deny", direction.field));
        // Rules on requests may refuse those of members.
        let is_whole = |it: &Value| it["rules"].is_null() && it["serverNames"].is_null();
        // A rule that demands mutual authentication holds only while that works.
        let allows =
            |it: &Value| it["authentication"]["mode"] != "required" && matches(it, &is_whole);
        if list(&spec[&denied]).any(|it| matches(it, &|_| true)) {
            Effect::Denies
        } else if list(&spec[allowed]).any(allows) {
            Effect::Allows
        } else if (spec[allowed].get(0).is_some() || spec[&denied].get(0).is_some())
            && spec["enableDefaultDeny"][allowed] != false
        {
            Effect::Closes
        } else {
            Effect::None
        }
    }

    /// True if one of Cilium's selectors selects the members.
    fn are_endpoints_of(&self, selector: &Value) -> bool {
        let label = |name: &str| {
            let (source, name) = name.split_once(':').unwrap_or(("any", name));
            if !["any", "k8s"].contains(&source) {
                return None;
            }
            match name.strip_prefix(OF_NAMESPACE) {
                Some(name) => self.namespace_labels.get(name),
                None if name == NAMESPACE => Some(&self.namespace),
                None if name == SERVICE_ACCOUNT => self.service_account.as_ref(),
                None => self.labels.get(name),
            }
        };
        selector.is_object() && selects(selector, label)
    }

    /// True if a port of a rule is this one, or a range with it.
    pub fn has_port(&self, of_rule: &Value, port: u16) -> bool {
        let is_tcp = of_rule["protocol"].as_str().unwrap_or("TCP");
        if !["TCP", "ANY", ""].contains(&is_tcp) {
            return false;
        }
        let number = match &of_rule["port"] {
            Value::Null => return true,
            Value::String(text) => text.parse().ok().or(self.ports.get(text).copied()),
            number => number.as_u64().and_then(|it| u16::try_from(it).ok()),
        };
        let last = of_rule["endPort"].as_u64().filter(|it| *it > 0);
        // To Cilium, port 0 is every port.
        number.is_some_and(|first| {
            first == 0 || (u64::from(first)..=last.unwrap_or(first.into())).contains(&port.into())
        })
    }
}

/// True if a selector selects something with these labels. One that is absent selects everything.
pub fn selects<'a>(selector: &Value, label: impl Fn(&str) -> Option<&'a String>) -> bool {
    let mut equal = selector["matchLabels"].as_object().into_iter().flatten();
    equal.all(|(name, value)| label(name).is_some_and(|it| value == it))
        && list(&selector["matchExpressions"]).all(|it| {
            let value = label(it["key"].as_str().unwrap_or_default());
            let is_among = value.is_some_and(|value| list(&it["values"]).any(|it| it == value));
            match it["operator"].as_str().unwrap_or_default() {
                "In" => is_among,
                "NotIn" => !is_among,
                "Exists" => value.is_some(),
                "DoesNotExist" => value.is_none(),
                _ => false,
            }
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members() -> Members {
        let labels = |all: &[(&str, &str)]| {
            let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
            all.iter().map(owned).collect()
        };
        Members {
            labels: labels(&[
                ("app.kubernetes.io/name", "openbao"),
                ("app.kubernetes.io/instance", "openbao"),
                ("component", "server"),
            ]),
            namespace: "vault".to_owned(),
            service_account: Some("bao".to_owned()),
            namespace_labels: labels(&[
                ("kubernetes.io/metadata.name", "vault"),
                ("team", "platform"),
            ]),
            ports: [
                ("http".to_owned(), 8200),
                ("https-internal".to_owned(), 8201),
            ]
            .into(),
        }
    }

    /// Returns the effects on ports 8200 and 8201, each at ingress and at egress.
    fn effects(kind: &str, spec: &str) -> [[Effect; 2]; 2] {
        let spec: Value = serde_saphyr::from_str(spec).unwrap();
        let policy = serde_json::json!({"kind": kind, "spec": spec});
        [8200, 8201].map(|port| {
            let of = |at: usize| members().judge(&policy, &DIRECTIONS[at], port);
            [of(0), of(1)]
        })
    }

    use Effect::{Allows, Closes, Denies, None as Nothing};

    /// The platform's own policy: clients reach 8200, and nothing else is allowed.
    #[test]
    fn policy_for_clients_alone_closes_raft_in_and_both_ports_out() {
        let spec = r#"
            endpointSelector: {matchLabels: {app.kubernetes.io/name: openbao}}
            ingress:
              - fromEntities: [cluster]
                toPorts: [{ports: [{port: "8200", protocol: TCP}]}]
            egress:
              - toEndpoints: [{matchLabels: {k8s:io.kubernetes.pod.namespace: kube-system, k8s-app: kube-dns}}]
                toPorts: [{ports: [{port: "53", protocol: ANY}]}]
              - toEntities: [kube-apiserver]"#;
        let expected = [[Allows, Closes], [Closes, Closes]];
        assert_eq!(effects(CILIUM, spec), expected);
        assert_eq!(effects(CLUSTERWIDE, spec), expected);
    }

    #[test]
    fn rules_between_the_members_allow_both_ports() {
        let spec = r#"
            endpointSelector: {matchLabels: {any:component: server}}
            ingress:
              - fromEndpoints: [{matchLabels: {k8s:app.kubernetes.io/name: openbao}}]
                toPorts: [{ports: [{port: "8200"}, {port: "8201", protocol: TCP}]}]
            egress:
              - toEndpoints: [{matchExpressions: [{key: k8s:io.kubernetes.pod.namespace, operator: Exists}]}]"#;
        assert_eq!(effects(CILIUM, spec), [[Allows; 2]; 2]);
        let spec = r"
            podSelector: {matchExpressions: [{key: component, operator: In, values: [server]}]}
            policyTypes: [Ingress, Egress]
            ingress:
              - from: [{podSelector: {matchLabels: {component: server}}}]
                ports: [{port: http}, {port: https-internal}]
            egress:
              - to: [{namespaceSelector: {matchLabels: {team: platform}}}]
                ports: [{port: 8000, endPort: 9000}]";
        assert_eq!(effects(PLAIN, spec), [[Allows; 2]; 2]);
    }

    #[test]
    fn rules_for_others_do_not_allow_the_members() {
        let spec = r"
            podSelector: {}
            policyTypes: [Ingress, Egress]
            ingress:
              - from: [{namespaceSelector: {matchLabels: {team: shop}}}]
              - from: [{ipBlock: {cidr: 10.0.0.0/8}}]
              - ports: [{port: 8201, protocol: UDP}, {port: 8200}]
            egress:
              - to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]";
        assert_eq!(effects(PLAIN, spec), [[Allows, Closes], [Closes, Closes]]);
    }

    #[test]
    fn policy_restricts_only_the_directions_that_it_names() {
        let all = "podSelector: {}";
        assert_eq!(effects(PLAIN, all), [[Closes, Nothing]; 2]);
        let only_egress = "{podSelector: {}, policyTypes: [Egress], ingress: [{}]}";
        assert_eq!(effects(PLAIN, only_egress), [[Nothing, Closes]; 2]);
        let other = "{podSelector: {matchLabels: {component: webhook}}}";
        assert_eq!(effects(PLAIN, other), [[Nothing; 2]; 2]);
        // To Cilium, an empty list restricts nothing, and an empty rule allows nothing.
        let empty = "{endpointSelector: {}, ingress: [], egress: [{}]}";
        assert_eq!(effects(CILIUM, empty), [[Nothing, Closes]; 2]);
        let additive = "{endpointSelector: {}, enableDefaultDeny: {ingress: false}, ingress: [{fromEntities: [host]}]}";
        assert_eq!(effects(CILIUM, additive), [[Nothing; 2]; 2]);
    }

    #[test]
    fn deny_rule_is_stronger_than_any_other() {
        let spec = r#"
            endpointSelector: {}
            ingress: [{fromEntities: [all]}]
            ingressDeny:
              - fromEndpoints: [{}]
                toPorts: [{ports: [{port: "8201"}]}]"#;
        assert_eq!(
            effects(CILIUM, spec),
            [[Allows, Nothing], [Denies, Nothing]]
        );
        assert!(Denies > Allows && Allows > Closes && Closes > Nothing);
    }

    #[test]
    fn rule_on_requests_does_not_allow_a_join() {
        let spec = r#"
            endpointSelector: {}
            ingress:
              - toPorts: [{ports: [{port: "0"}], rules: {http: [{method: GET}]}}]"#;
        assert_eq!(effects(CILIUM, spec), [[Closes, Nothing]; 2]);
    }

    #[test]
    fn cilium_selects_by_service_account() {
        let of = |selected: &str, peer: &str| {
            let by = |name| format!("{{matchLabels: {{k8s:{SERVICE_ACCOUNT}: {name}}}}}");
            let (selected, peer) = (by(selected), by(peer));
            let spec =
                format!("endpointSelector: {selected}\ningress: [{{fromEndpoints: [{peer}]}}]");
            effects(CILIUM, &spec)[1][0]
        };
        assert_eq!(of("bao", "shop"), Closes);
        assert_eq!(of("bao", "bao"), Allows);
        assert_eq!(of("shop", "bao"), Nothing);
    }

    #[test]
    fn each_of_several_specs_counts() {
        let spec =
            serde_json::json!({"endpointSelector": {}, "ingress": [{"fromEntities": ["cluster"]}]});
        let policy = serde_json::json!({"kind": CILIUM, "specs": [{"endpointSelector": {}, "ingress": [{}]}, spec]});
        assert_eq!(members().judge(&policy, &DIRECTIONS[0], 8201), Allows);
        assert!(members().are_selected_by(&policy));
    }
}

//! The ports that live policies close between the members, and the run's own policy that opens them.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use itertools::Itertools;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Namespace, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::ResourceExt;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::KubernetesPlatform;
use crate::api::client::{call, ignore_existing, unless_forbidden};
use crate::api::fields::{Labels, pod_labels, pod_of, selector_of};
use crate::api::labels::{MANAGED_BY, OURS, own_metadata};
use crate::api::objects::from_json;
use crate::release::layout::{API_ADDRESS, POD_NAME, first_env, server_container, with_pod_name};
use baoctl_core::journal::Armed;
use baoctl_platform::chart::fields::text;
use baoctl_platform::chart::policy::{
    CILIUM, CILIUM_GROUP, CLUSTERWIDE, DIRECTIONS, Direction, Effect, Members,
};
use baoctl_platform::config::ApiAddress;
use baoctl_platform::{ClientAddress, ClosedServices, Network, Result, bail};

/// Raft's port in the chart.
pub(super) const RAFT_PORT: u16 = 8201;
/// The annotation of the run's policy with the run.
const RUN: &str = "baoctl/run";
/// The value of the label that keeps test pods out of every Service.
const TEST: &str = "baoctl-network-test";

/// A port that policies close between the members in one direction.
#[derive(Debug)]
pub(crate) struct ClosedPort {
    port: u16,
    direction: &'static Direction,
    /// The policies that close it.
    policies: Vec<String>,
    /// True if one of them denies it, whatever others allow.
    pub is_denied: bool,
}

impl fmt::Display for ClosedPort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { port, policies, .. } = self;
        let does = if self.is_denied { "denied" } else { "closed" };
        let (direction, by) = (self.direction.field, policies.join(", "));
        write!(formatter, "port {port} ({direction}) is {does} by {by}")
    }
}

/// Lists the ports that these policies close between the members.
fn find_closed(members: &Members, policies: &[Value], ports: [u16; 2]) -> Vec<ClosedPort> {
    let both = ports.into_iter().cartesian_product(&DIRECTIONS);
    let judge = |(port, direction): (u16, &'static Direction)| {
        let effect = |policy: &Value| members.judge(policy, direction, port);
        let strongest = policies.iter().map(effect).max()?;
        let closing = policies.iter().filter(|it| effect(it) == strongest);
        matches!(strongest, Effect::Closes | Effect::Denies).then(|| ClosedPort {
            port,
            direction,
            policies: closing.map(name_of).collect(),
            is_denied: strongest == Effect::Denies,
        })
    };
    both.filter_map(judge).collect()
}

fn name_of(policy: &Value) -> String {
    let (kind, name) = (text(&policy["kind"]), text(&policy["metadata"]["name"]));
    format!("{kind} {name}")
}

fn is_own(policy: &Value) -> bool {
    policy["metadata"]["labels"][MANAGED_BY] == OURS
}

/// True for a label that `service_registration` sets.
fn is_set_by_server(label: &str) -> bool {
    let states = ["active", "sealed", "initialized", "perf-standby", "version"];
    matches!(label.split_once('-'), Some(("openbao" | "vault", it)) if states.contains(&it))
}

/// True if a Service selects a pod with these labels, in any state of its server.
pub(crate) fn may_select(service: &Service, labels: &Labels) -> bool {
    let selector = selector_of(service);
    let fits =
        |(name, value): (&String, _)| is_set_by_server(name) || labels.get(name) == Some(value);
    !selector.is_empty() && selector.iter().all(fits)
}

/// Returns the labels of test pods: the members', but for those by which a Service finds them.
///
/// Of the labels that a Service needs, it changes the one that the fewest policies need.
pub(crate) fn test_labels(members: &Members, services: &[Service], policies: &[Value]) -> Members {
    let mut test = members.clone();
    for service in services {
        if !may_select(service, &test.labels) {
            continue;
        }
        let selector = service.spec.iter().flat_map(|it| &it.selector).flatten();
        let names = selector.map(|it| it.0).filter(|it| !is_set_by_server(it));
        let without = |name: &String| {
            let mut changed = test.clone();
            changed.labels.insert(name.clone(), TEST.to_owned());
            changed
        };
        let lost = |it: &Members| uncovered(members, it, policies).count();
        if let Some(changed) = names.map(without).min_by_key(lost) {
            test = changed;
        }
    }
    test
}

/// Returns the policies that apply to the members and not to the test pods.
pub(crate) fn uncovered<'a>(
    members: &'a Members,
    test: &'a Members,
    policies: &'a [Value],
) -> impl Iterator<Item = String> + 'a {
    let all = policies.iter();
    all.filter(|it| members.are_selected_by(it) && !test.are_selected_by(it))
        .map(name_of)
}

/// Builds the policy that opens these ports, for the members and the test pods alone.
fn build_policy(
    metadata: &Value,
    selector: &Labels,
    test: &Members,
    closed: &[ClosedPort],
) -> Value {
    let is_same = |(name, value): &(&String, &String)| test.labels.get(*name) == Some(*value);
    let (equal, changed): (BTreeMap<_, _>, BTreeMap<_, _>) = selector.iter().partition(is_same);
    let either = |(key, it)| json!({"key": key, "operator": "In", "values": [it, TEST]});
    let changed = changed.into_iter().map(either).collect_vec();
    let pods = json!({"matchLabels": equal, "matchExpressions": changed});
    let mut spec = json!({"podSelector": pods, "policyTypes": []});
    for direction in &DIRECTIONS {
        let ports: Vec<Value> = closed
            .iter()
            .filter(|it| it.direction.field == direction.field)
            .map(|it| json!({"port": it.port, "protocol": "TCP"}))
            .collect();
        // A policy for a direction that no other restricts would forbid everything else.
        if let (false, Some(types)) = (ports.is_empty(), spec["policyTypes"].as_array_mut()) {
            types.push(direction.kind.into());
            spec[direction.field] =
                json!([{direction.peers: [{"podSelector": pods}], "ports": ports}]);
        }
    }
    json!({"metadata": metadata, "spec": spec})
}

impl KubernetesPlatform {
    fn policy_name(&self) -> String {
        format!("baoctl-{}", self.layout.set)
    }

    /// Returns the members' pods as policies see them.
    pub(crate) async fn policy_members(&self, set: &StatefulSet) -> Result<Members> {
        let namespace = &self.options.namespace;
        let namespaces = self.cluster.all::<Namespace>();
        let doing = format!("reading Namespace {namespace}");
        let read = call(doing, namespaces.get(namespace)).await;
        let own = unless_forbidden(read)?.and_then(|it| it.metadata.labels);
        let name = ("kubernetes.io/metadata.name".to_owned(), namespace.clone());
        let containers = pod_of(set).into_iter().flat_map(|it| &it.containers);
        let ports = containers.flat_map(|it| &it.ports).flatten();
        let ports =
            ports.filter_map(|it| Some((it.name.clone()?, it.container_port.try_into().ok()?)));
        let account = pod_of(set).and_then(|it| it.service_account_name.as_deref());
        Ok(Members {
            service_account: Some(account.unwrap_or("default").to_owned()),
            labels: pod_labels(set),
            namespace: namespace.clone(),
            namespace_labels: own.into_iter().flatten().chain([name]).collect(),
            ports: ports.collect(),
        })
    }

    /// Returns the policies of the release's namespace, and Cilium's for the whole cluster.
    ///
    /// Without the right to read some, the second value is false.
    pub(crate) async fn policies(&self) -> Result<(Vec<Value>, bool)> {
        let plain: Vec<NetworkPolicy> = self.cluster.list().await?;
        let mut all = plain.iter().map(|it| json!(it)).collect_vec();
        let mut is_complete = true;
        for kind in [CILIUM, CLUSTERWIDE] {
            let listed = self.cluster.list_everywhere(CILIUM_GROUP, kind).await;
            let listed = unless_forbidden(listed)?;
            is_complete &= listed.is_some();
            for it in listed.flatten().unwrap_or_default() {
                if kind == CLUSTERWIDE || it.namespace().as_ref() == Some(&self.options.namespace) {
                    // Objects in a list may lack their kind.
                    let mut policy = json!(it);
                    policy["kind"] = kind.into();
                    all.push(policy);
                }
            }
        }
        Ok((all, is_complete))
    }

    /// Lists the ports that live policies close between the members. The second value is false if
    /// there may be others.
    pub(crate) async fn find_closed_ports(&self) -> Result<(Vec<ClosedPort>, bool)> {
        let members = self.policy_members(&self.stateful_set().await?).await?;
        let (policies, is_complete) = self.policies().await?;
        let closed = find_closed(&members, &policies, [self.port, RAFT_PORT]);
        Ok((closed, is_complete))
    }

    /// Returns the name of a run's policy that the members no longer need.
    pub(crate) async fn find_needless_policy(&self) -> Result<Option<String>> {
        let name = self.policy_name();
        if self.cluster.find::<NetworkPolicy>(&name).await?.is_none() {
            return Ok(None);
        }
        let (mut policies, is_complete) = self.policies().await?;
        policies.retain(|it| !is_own(it));
        let members = self.policy_members(&self.stateful_set().await?).await?;
        let closed = find_closed(&members, &policies, [self.port, RAFT_PORT]);
        Ok((is_complete && closed.is_empty()).then_some(name))
    }

    /// Removes a run's policy once the policies of others allow what it allows.
    pub(crate) async fn remove_needless_policy(&self, armed: &Armed) -> Result<()> {
        match self.find_needless_policy().await? {
            Some(_) => self.remove_policy(armed).await,
            None => Ok(()),
        }
    }

    async fn remove_policy(&self, armed: &Armed) -> Result<()> {
        let name = self.policy_name();
        self.cluster.discard::<NetworkPolicy>(&name, 0, armed).await
    }
}

#[async_trait]
impl Network for KubernetesPlatform {
    fn has_network(&self) -> bool {
        true
    }

    async fn read_api_address(&self) -> Result<ApiAddress> {
        let set = self.stateful_set().await?;
        let server = pod_of(&set).and_then(server_container);
        let variable = server.and_then(|it| Some(with_pod_name(it, &first_env(it, &API_ADDRESS)?)));
        let address = variable.or(self.server_config().await?.api_addr);
        Ok(ApiAddress::of_template(address, POD_NAME))
    }

    async fn list_addresses(&self) -> Result<Vec<ClientAddress>> {
        self.list_service_addresses().await
    }

    async fn ask_through(&self, service: &str, port: i32, from: &str) -> Result<()> {
        self.ask_service(service, port, from).await
    }

    async fn list_users_of(&self, service: &str) -> Result<Vec<String>> {
        Box::pin(self.find_users_of(service)).await
    }

    async fn list_unregistered(&self) -> Result<Vec<String>> {
        self.find_unregistered().await
    }

    async fn retake_services(&self, armed: &Armed) -> Result<Vec<String>> {
        self.retake_lost_services(armed).await
    }

    async fn close_services(&self, has_followers: bool, armed: &Armed) -> Result<ClosedServices> {
        self.close_member_services(has_followers, armed).await
    }

    async fn closed_services(&self) -> Result<Vec<String>> {
        self.list_closed_services().await
    }

    async fn open_services(&self, names: &[String], armed: &Armed) -> Result<()> {
        self.set_closed(names, false, armed).await
    }

    async fn closed_ports(&self) -> Result<Vec<String>> {
        let (found, _) = self.find_closed_ports().await?;
        Ok(found.iter().map(ToString::to_string).collect())
    }

    /// Creates the run's policy if others close a port.
    async fn open_ports(&self, run: Uuid, armed: &Armed) -> Result<Option<String>> {
        let set = self.stateful_set().await?;
        let members = self.policy_members(&set).await?;
        // What those do that cannot be read, the connections show.
        let (mut policies, _) = self.policies().await?;
        let ports = [self.port, RAFT_PORT];
        if find_closed(&members, &policies, ports).is_empty() {
            return Ok(None);
        }
        // A policy of an earlier try is replaced.
        policies.retain(|it| !is_own(it));
        let closed = find_closed(&members, &policies, ports);
        if let Some(denied) = closed.iter().find(|it| it.is_denied) {
            bail!(
                "between the members, {denied}. No other policy can allow it: remove that deny rule, then `baoctl resume`"
            );
        }
        let test = test_labels(&members, &self.cluster.list().await?, &policies);
        let selector = set.spec.and_then(|it| it.selector.match_labels);
        let name = self.policy_name();
        // Labels of others would make Flux or Argo CD take it for theirs.
        let mut metadata = json!(own_metadata(&name, &self.options.release));
        metadata["annotations"] = json!({RUN: run.to_string()});
        let selector = selector.unwrap_or(members.labels);
        let policy = build_policy(&metadata, &selector, &test, &closed);
        self.remove_policy(armed).await?;
        let policy: NetworkPolicy = from_json(policy)?;
        ignore_existing(self.cluster.create(&policy, armed).await)?;
        Ok(Some(name))
    }

    /// Removes the test pods, and the policy that this run created.
    async fn close_ports(&self, run: Uuid, armed: &Armed) -> Result<()> {
        self.remove_test_pods(armed).await?;
        self.remove_trial(armed).await?;
        let found: Option<NetworkPolicy> = self.cluster.find(&self.policy_name()).await?;
        if found.is_some_and(|it| it.annotations().get(RUN) == Some(&run.to_string())) {
            self.remove_policy(armed).await?;
        }
        Ok(())
    }

    async fn test_connections(
        &self,
        placed: &BTreeMap<String, String>,
        armed: &Armed,
    ) -> Result<Vec<String>> {
        Box::pin(self.connect_nodes(placed, armed)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_platform::chart::policy::PLAIN;

    fn labelled(all: &[(&str, &str)]) -> Labels {
        all.iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    }

    fn members() -> Members {
        Members {
            labels: labelled(&[
                ("name", "openbao"),
                ("instance", "one"),
                ("component", "server"),
            ]),
            namespace: "vault".to_owned(),
            ..Members::default()
        }
    }

    fn policy(name: &str, spec: &Value) -> Value {
        json!({"kind": PLAIN, "metadata": {"name": name}, "spec": spec})
    }

    /// Ingress is restricted and lets clients in. Egress is not restricted.
    fn for_clients() -> Value {
        let selector = json!({"matchLabels": {"name": "openbao", "component": "server"}});
        policy(
            "clients",
            &json!({"podSelector": selector, "ingress": [{"ports": [{"port": 8200}]}]}),
        )
    }

    #[test]
    fn added_policy_opens_what_is_closed_and_restricts_nothing_new() {
        let service = |selector: Value| -> Service {
            serde_json::from_value(json!({"spec": {"selector": selector}})).unwrap()
        };
        let services = [
            service(json!({"name": "openbao", "instance": "one", "component": "server"})),
            service(json!({"name": "other"})),
            service(json!(null)),
        ];
        let policies = [for_clients()];
        let test = test_labels(&members(), &services, &policies);
        // No policy needs the label that is changed.
        assert_eq!(test.labels["instance"], TEST);
        assert_eq!(uncovered(&members(), &test, &policies).count(), 0);

        let closed = find_closed(&members(), &policies, [8200, 8201]);
        let lines: Vec<String> = closed.iter().map(ToString::to_string).collect();
        assert_eq!(
            lines,
            ["port 8201 (ingress) is closed by NetworkPolicy clients"]
        );
        let own = build_policy(&json!({"name": "own"}), &members().labels, &test, &closed);
        assert_eq!(own["spec"]["policyTypes"], json!(["Ingress"]));
        assert!(own["spec"]["egress"].is_null());
        let own = policy("own", &own["spec"]);
        for pods in [members(), test] {
            assert!(pods.are_selected_by(&own));
            assert!(find_closed(&pods, &[for_clients(), own.clone()], [8200, 8201]).is_empty());
        }
        let mut other = members();
        other.labels.insert("instance".to_owned(), "two".to_owned());
        assert!(!other.are_selected_by(&own));
    }

    #[test]
    fn policy_that_needs_a_label_of_the_services_does_not_cover_test_pods() {
        let selector = json!({"name": "openbao"});
        let service: Service =
            serde_json::from_value(json!({"spec": {"selector": selector}})).unwrap();
        let policies = [for_clients()];
        let test = test_labels(&members(), &[service], &policies);
        let uncovered: Vec<String> = uncovered(&members(), &test, &policies).collect();
        assert_eq!(uncovered, ["NetworkPolicy clients"]);
    }

    #[test]
    fn denied_port_cannot_be_opened() {
        let spec = json!({"endpointSelector": {}, "ingressDeny": [{"fromEntities": ["all"]}]});
        let policy = json!({"kind": CLUSTERWIDE, "metadata": {"name": "no"}, "spec": spec});
        let closed = find_closed(&members(), &[policy], [8200, 8201]);
        assert!(closed.len() == 2 && closed.iter().all(|it| it.is_denied));
    }
}

//! Connections between the nodes of the members, made by a test pod on each.
//!
//! Only they show node firewalls, security groups and faults of the network plugin.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::future::try_join_all;
use itertools::Itertools;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use serde_json::json;
use tokio::time::Instant;

use super::ports::{RAFT_PORT, test_labels, uncovered};
use crate::KubernetesPlatform;
use crate::api::client::ignore_existing;
use crate::api::exec::Shell;
use crate::api::fields::pod_of;
use crate::api::labels::labels;
use crate::api::objects::from_json;
use crate::pods::admission::is_over_quota;
use crate::pods::builder::{TemporaryPod, variable};
use crate::pods::placement::schedule_like_member;
use crate::pods::scratch::{CONTAINER, server_pod};
use crate::volume::helper_pod::limits_of;
use baoctl_core::journal::Armed;
use baoctl_platform::chart::policy::Members;
use baoctl_platform::{Error, Result, Servers, bail};

/// The name of the `ConfigMap`, and the beginning of the pods' names.
pub(crate) const NAME: &str = "baoctl-network";
/// Seconds after which a forgotten test pod ends by itself.
const LIFETIME_SECONDS: i64 = 600;
/// Time for the nodes to reach each other. New policies take effect a moment later.
const LIMIT: Duration = Duration::from_mins(1);
/// The exit code of `bao status` for a sealed server, which therefore has answered.
const SEALED: i32 = 2;

/// A running test pod.
#[derive(Debug)]
struct TestPod {
    name: String,
    node: String,
    address: IpAddr,
}

/// The port of a connection that failed, and what happened.
type Fault = (u16, String);

impl KubernetesPlatform {
    /// Starts a test pod for each member and connects them; returns their nodes.
    pub(super) async fn connect_nodes(
        &self,
        placed: &BTreeMap<String, String>,
        armed: &Armed,
    ) -> Result<Vec<String>> {
        let set = self.stateful_set().await?;
        if pod_of(&set).is_some_and(|it| it.host_network == Some(true)) {
            // The source has the ports of its node.
            return Ok(Vec::new());
        }
        self.remove_test_pods(armed).await?;
        let (mut rounds, mut nodes) = (vec![self.members()], BTreeSet::new());
        while let Some(names) = rounds.pop() {
            let tested = self.connect_test_pods(&set, &names, placed, armed).await;
            self.remove_test_pods(armed).await?;
            match tested {
                // A quota for the members has room for two pods beside the source.
                Err(error) if is_over_quota(&error) && names.len() > 2 => {
                    for (index, one) in names.iter().enumerate() {
                        let pair = |other: &String| vec![other.clone(), one.clone()];
                        rounds.extend(names[..index].iter().map(pair));
                    }
                }
                tested => nodes.extend(tested?),
            }
        }
        Ok(Vec::from_iter(nodes))
    }

    async fn connect_test_pods(
        &self,
        set: &StatefulSet,
        names: &[String],
        placed: &BTreeMap<String, String>,
        armed: &Armed,
    ) -> Result<Vec<String>> {
        let members = self.policy_members(set).await?;
        let (policies, _) = self.policies().await?;
        let test = test_labels(&members, &self.cluster.list().await?, &policies);
        let config: ConfigMap = from_json(json!({
            "metadata": {"name": NAME, "labels": labels(&self.options.release)},
            "data": {"config.hcl": config(self.port)}
        }))?;
        ignore_existing(self.cluster.create(&config, armed).await)?;
        let pods = names
            .iter()
            .map(|it| self.start_test_pod(set, it, placed.get(it), &test));
        let pods = try_join_all(pods).await?;
        let faults = try_join_all(pods.iter().map(|from| self.dial_others(from, &pods))).await?;
        let faults: Vec<Fault> = faults.concat();
        if faults.is_empty() {
            return Ok(pods.into_iter().map(|it| it.node).collect());
        }
        let uncovered: Vec<String> = uncovered(&members, &test, &policies).collect();
        Err(Error::Refused(explain(&faults, &uncovered)))
    }

    async fn start_test_pod(
        &self,
        set: &StatefulSet,
        member: &str,
        placed: Option<&String>,
        test: &Members,
    ) -> Result<TestPod> {
        let running = self.pod(member).await?.and_then(|it| it.spec?.node_name);
        let name = test_pod_name(member);
        let node = running.as_ref().or(placed);
        let pod = test_pod(set, &name, node, &self.options.release, test)?;
        ignore_existing(self.cluster.create_pod(&pod, &self.layout.set, false).await)?;
        let api = self.plain_node(&name, self.port)?;
        let started = match self.await_container(&name, CONTAINER, Some(&api)).await {
            Err(Error::DidNotStart { why, .. }) => bail!(
                "{member} would not start during the outage: its test pod {name} did not start: {why}"
            ),
            answers => answers?,
        };
        let node = started.spec.and_then(|it| it.node_name);
        let address = started.status.and_then(|it| it.pod_ip?.parse().ok());
        let (Some(node), Some(address)) = (node, address) else {
            bail!("pod {name} was deleted while it started");
        };
        Ok(TestPod {
            name,
            node,
            address,
        })
    }

    /// Connects a test pod with all others; returns what still fails at the end.
    async fn dial_others(&self, from: &TestPod, all: &[TestPod]) -> Result<Vec<Fault>> {
        let end = Instant::now() + LIMIT;
        let others = all.iter().filter(|it| it.name != from.name);
        let ports = [self.port, RAFT_PORT];
        let mut left = others.cartesian_product(ports).collect_vec();
        loop {
            let mut faults = Vec::new();
            for (to, port) in std::mem::take(&mut left) {
                if let Some(why) = self.dial(from, to, port).await? {
                    faults.push((port, format!("node {} to {} {why}", from.node, to.node)));
                    left.push((to, port));
                }
            }
            if faults.is_empty() || Instant::now() >= end {
                return Ok(faults);
            }
        }
    }

    /// Connects two test pods; returns why that failed, if it did.
    async fn dial(&self, from: &TestPod, to: &TestPod, port: u16) -> Result<Option<&'static str>> {
        let address = format!("-address=http://{}", SocketAddr::new(to.address, port));
        let shell = Shell::new(&self.cluster, &from.name, CONTAINER);
        let exit = shell.run_program(&["bao", "status", &address]).await?;
        Ok(match exit.code {
            SEALED => None,
            _ if exit.stderr.contains("refused") => Some("is refused"),
            _ => Some("gets no answer"),
        })
    }

    /// Returns the names of the test pods.
    pub(crate) fn test_pods(&self) -> Vec<String> {
        self.members().iter().map(|it| test_pod_name(it)).collect()
    }

    /// Removes the test pods and their configuration.
    pub(crate) async fn remove_test_pods(&self, armed: &Armed) -> Result<()> {
        let pods = self.test_pods();
        self.cluster.discard_all::<Pod>(&pods, armed).await?;
        self.cluster.discard::<ConfigMap>(NAME, 0, armed).await
    }
}

fn test_pod_name(member: &str) -> String {
    format!("{NAME}-{member}")
}

/// Returns the configuration of an empty server that answers on both ports.
fn config(port: u16) -> String {
    let listener = |port| {
        format!("listener \"tcp\" {{\n  address = \"[::]:{port}\"\n  tls_disable = true\n}}\n")
    };
    [port, RAFT_PORT].map(listener).concat() + "storage \"inmem\" {}\n"
}

/// Builds a test pod: a server to connect to, in which `bao status` connects to the others.
fn test_pod(
    set: &StatefulSet,
    name: &str,
    node: Option<&String>,
    release: &str,
    test: &Members,
) -> Result<Pod> {
    let mut all = test.labels.clone();
    all.extend(labels(release));
    let pod = TemporaryPod {
        name,
        labels: all,
        node: node.map(String::as_str),
        lifetime: Some(LIFETIME_SECONDS),
    };
    let mut pod = server_pod(set, pod, NAME)?;
    if node.is_none() {
        schedule_like_member(&mut pod, set);
    }
    let spec = pod.spec.get_or_insert_default();
    // Policies may select by it. Its token is not mounted.
    spec.service_account_name.clone_from(&test.service_account);
    let resources = set.spec.as_ref().and_then(|it| limits_of(&it.template));
    let settings = [("BAO_CLIENT_TIMEOUT", "2s"), ("BAO_MAX_RETRIES", "0")];
    for container in &mut spec.containers {
        container.resources.clone_from(&resources);
        let variables = container.env.get_or_insert_default();
        variables.extend(settings.map(|(name, value)| variable(name, value)));
    }
    Ok(pod)
}

/// Names the nodes and ports, the likely cause, and what to do.
fn explain(faults: &[Fault], uncovered: &[String]) -> String {
    let describe = |(port, what): &Fault| format!("port {port} from {what}");
    let ports = faults.iter().map(|(port, _)| port.to_string());
    let cause = if uncovered.is_empty() {
        "The network policies allow it, so a node firewall, a security group or a policy of another kind \
         closes it"
            .to_owned()
    } else {
        format!(
            "A node firewall, a security group or a policy of another kind closes it. These network policies \
             were not tested, because they do not apply to test pods: {}",
            uncovered.join(", ")
        )
    };
    format!(
        "the members could not reach each other: {}. {cause}. Allow TCP {} between the nodes, then `baoctl \
         resume`. For the firewall of Talos, `baoctl land --network-only` writes the rule to Git",
        faults.iter().map(describe).join("; "),
        ports.sorted().dedup().join(" and ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_pod_has_labels_of_members_and_runs_on_their_node() {
        let set: StatefulSet = serde_json::from_value(json!({
            "metadata": {"name": "bao"},
            "spec": {"serviceName": "x", "selector": {}, "template": {
                "spec": {"containers": [{"name": "openbao", "image": "bao:2.6.2",
                    "resources": {"requests": {"memory": "4Gi"}, "limits": {"memory": "4Gi"}}}]}}}
        }))
        .unwrap();
        let test = Members {
            labels: [("app".to_owned(), "bao".to_owned())].into(),
            service_account: Some("bao".to_owned()),
            ..Members::default()
        };
        let node = "n1".to_owned();
        let pod = test_pod(&set, "t", Some(&node), "openbao", &test).unwrap();
        assert_eq!(pod.metadata.labels.unwrap()["app"], "bao");
        let spec = pod.spec.unwrap();
        assert_eq!(spec.node_name, Some(node));
        assert_eq!(spec.service_account_name, test.service_account);
        assert_eq!(spec.automount_service_account_token, Some(false));
        // The server itself may run beside it.
        let resources = spec.containers[0].resources.clone().unwrap();
        assert_eq!(resources.requests.unwrap()["memory"].0, "32Mi");
        let placed = test_pod(&set, "t", None, "openbao", &test)
            .unwrap()
            .spec
            .unwrap();
        assert!(placed.affinity.is_some());
    }

    #[test]
    fn failed_connection_names_nodes_port_cause_and_command() {
        let fault = (8201, "node n1 to n2 gets no answer".to_owned());
        let text = explain(&[fault], &["NetworkPolicy one".to_owned()]);
        for words in [
            "port 8201 from node n1 to n2 gets no answer",
            "node firewall",
            "NetworkPolicy one",
            "`baoctl resume`",
        ] {
            assert!(text.contains(words), "{words}: {text}");
        }
    }
}

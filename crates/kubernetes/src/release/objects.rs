//! The objects that switch a release, generated from those in the cluster. They contain only what
//! has to change.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Container, EnvVar};
use serde_json::{Value, json};

use super::layout::{API_ADDRESS, CLUSTER_ADDRESS, ConfigKey, first_env, is_pod_name, server_in};
use super::spec::{ReleaseSpec, is_member_address, is_rolling};
use crate::KubernetesPlatform;
use crate::api::apply::is_applied;
use crate::api::labels::{MANAGED_BY, OURS};
use crate::inspect::cluster;
use crate::pods::builder::{field_variable, variable};
use crate::pods::members::spec_replicas;
use baoctl_platform::chart::change::{Budget, ON_DELETE};
use baoctl_platform::chart::fields::text;
use baoctl_platform::chart::member::NODE_ID;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::{RaftSwitch, Result};

/// The fields of a release's objects that a change sets.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ReleaseObjects {
    /// The StatefulSet's name, and its server's container.
    set: String,
    container: String,
    /// The `ConfigMap` and its key.
    source: ConfigKey,
    /// The server's configuration.
    pub(crate) config: String,
    /// The values of the chart that make the same change, for people.
    pub(crate) values: String,
    /// Variables that Raft needs and the release does not set.
    pub(crate) environment: Vec<EnvVar>,
    /// The update strategy; `None` leaves it to its other managers.
    strategy: Option<&'static str>,
    /// The members.
    pub(crate) replicas: u32,
    /// The `PodDisruptionBudget`, unless there is one.
    pub(crate) budget: Option<Value>,
    /// The leader's Service and the Role for it, as far as they are missing.
    pub(crate) leader_service: Vec<Value>,
}

impl ReleaseObjects {
    /// Generates the objects of the release on Raft.
    pub(crate) async fn on_raft(
        platform: &KubernetesPlatform,
        switch: &RaftSwitch,
    ) -> Result<Self> {
        let set = platform.stateful_set().await?;
        let text = platform.config_text().await?;
        let config = ServerConfig::parse(&text)?;
        let container = set.spec.as_ref().and_then(|spec| server_in(&spec.template));
        let covered = cluster::find_budgets(platform, &set).await?;
        let of_others = covered.iter().any(|it| !is_applied(&it.metadata));
        let leader_service = platform.plan_leader_service(&set).await?;
        let register = !leader_service.is_empty() || platform.has_leader_service().await?;
        let edit = platform
            .compute_change(switch, &text, register, Budget::OfChart)
            .await?;
        Ok(Self {
            values: edit.describe(),
            config: edit.config,
            environment: container.map_or_else(Vec::new, |container| {
                missing_variables(container, &config, &platform.layout.service)
            }),
            leader_service,
            strategy: Some(ON_DELETE),
            replicas: switch.replicas,
            budget: (switch.replicas > 1 && !of_others)
                .then(|| build_budget(&set, &platform.layout.set, switch.replicas)),
            ..Self::without_changes(platform)
        })
    }

    /// Generates the objects of the previous release.
    pub(crate) fn of_previous(platform: &KubernetesPlatform, was: &ReleaseSpec) -> Self {
        Self {
            config: was.config.clone(),
            strategy: (!was.on_delete).then_some("RollingUpdate"),
            replicas: was.replicas,
            ..Self::without_changes(platform)
        }
    }

    fn without_changes(platform: &KubernetesPlatform) -> Self {
        Self {
            set: platform.layout.set.clone(),
            container: platform.layout.container.clone(),
            source: platform.config_source.clone(),
            ..Self::default()
        }
    }

    /// Returns the `ConfigMap`.
    pub(crate) fn config_map(&self) -> Value {
        json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": self.source.object},
            "data": {&self.source.key: self.config},
        })
    }

    /// Returns the StatefulSet with this number of replicas.
    pub(crate) fn stateful_set(&self, replicas: u32) -> Value {
        let mut set = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": self.set},
            "spec": {"replicas": replicas},
        });
        if let Some(strategy) = self.strategy {
            set["spec"]["updateStrategy"] = json!({"type": strategy});
        }
        if !self.environment.is_empty() {
            let server = json!({"name": self.container, "env": self.environment});
            set["spec"]["template"] = json!({"spec": {"containers": [server]}});
        }
        set
    }

    /// Returns the release with these objects, without asking the API server.
    pub(crate) fn spec(&self, now: &StatefulSet) -> ReleaseSpec {
        let mut spec = ReleaseSpec::new(now, self.config.clone());
        spec.replicas = self.replicas;
        spec.on_delete |= self.strategy == Some(ON_DELETE);
        for variable in &self.environment {
            spec.has_node_id |= variable.name == NODE_ID[0];
            if variable.name == CLUSTER_ADDRESS[0] {
                spec.cluster_addr.clone_from(&variable.value);
            }
        }
        spec
    }

    /// Describes the changes, one line each.
    pub(crate) fn describe_changes(&self, now: &StatefulSet) -> Vec<String> {
        let Self { set, source, .. } = self;
        let mut changes = vec![format!(
            "ConfigMap {}: {} as in the diff",
            source.object, source.key
        )];
        if let Some(strategy) = self
            .strategy
            .filter(|it| (*it == ON_DELETE) == is_rolling(now))
        {
            changes.insert(0, format!("StatefulSet {set}: updateStrategy {strategy}"));
        }
        for EnvVar { name, value, .. } in &self.environment {
            let value = value.as_deref().unwrap_or("the pod's metadata.name");
            changes.push(format!(
                "StatefulSet {set}: in the environment of {}, {name} = {value}",
                self.container
            ));
        }
        let (replicas, now) = (self.replicas, spec_replicas(now));
        if replicas != now {
            changes.push(format!(
                "StatefulSet {set}: replicas {replicas} instead of {now}"
            ));
        }
        if let Some(budget) = &self.budget {
            changes.push(format!(
                "PodDisruptionBudget {set}: at most {} of the members unavailable at once",
                budget["spec"]["maxUnavailable"]
            ));
        }
        changes.extend(self.leader_service.iter().map(|it| {
            let (kind, name) = (text(&it["kind"]), text(&it["metadata"]["name"]));
            format!("{kind} {name}: for the clients of the leader")
        }));
        changes
    }
}

/// Returns the variables that Raft needs and that are missing.
///
/// One that is set exactly like this is included: an earlier try may have applied it, and it would
/// vanish if it were not applied again.
fn missing_variables(container: &Container, config: &ServerConfig, service: &str) -> Vec<EnvVar> {
    let present = || container.env.iter().flatten();
    let pod = present().find(|it| is_pod_name(it) && it.name != NODE_ID[0]);
    let pod = pod.map_or(NODE_ID[0], |it| it.name.as_str());
    let node_id = field_variable(NODE_ID[0], "metadata.name");
    let scheme = if config.tls { "https" } else { "http" };
    let api = format!("{scheme}://$({pod}).{service}:{}", config.port);
    let api = variable(API_ADDRESS[0], &api);
    let cluster = format!("https://$({pod}).{service}:8201");
    let cluster = variable(CLUSTER_ADDRESS[0], &cluster);
    let cluster_addr = first_env(container, &CLUSTER_ADDRESS).or(config.cluster_addr.clone());
    let is_clustered = cluster_addr.is_some_and(|address| is_member_address(&address));
    [
        (&NODE_ID, false, node_id),
        (&API_ADDRESS, config.api_addr.is_some(), api),
        (&CLUSTER_ADDRESS, is_clustered, cluster),
    ]
    .into_iter()
    .filter(|(names, is_configured, wanted)| {
        let present = present().find(|it| names.contains(&it.name.as_str()));
        // An address that is the same for all members has to go.
        let is_wrong = wanted.name == CLUSTER_ADDRESS[0] && !is_configured;
        is_wrong || present.map_or(!is_configured, |it| it == wanted)
    })
    .map(|(_, _, variable)| variable)
    .collect()
}

/// Builds a `PodDisruptionBudget` that always leaves a majority of members.
fn build_budget(set: &StatefulSet, name: &str, replicas: u32) -> Value {
    let selector = set.spec.as_ref().map(|spec| spec.selector.clone());
    json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"name": name, "labels": {MANAGED_BY: OURS}},
        "spec": {"maxUnavailable": (replicas - 1) / 2, "selector": selector},
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_platform::ReleaseChange;

    const CONFIG: &str =
        "listener \"tcp\" {\n  tls_disable = 1\n}\nstorage \"file\" {\n  path = \"/data\"\n}\n";

    fn set(environment: &Value) -> StatefulSet {
        serde_json::from_value(json!({
            "metadata": {"name": "bao"},
            "spec": {"serviceName": "bao-internal", "replicas": 1, "selector": {"matchLabels": {"app": "bao"}},
                "template": {"spec": {"containers": [
                    {"name": "sidecar"}, {"name": "openbao", "image": "bao:2.6.2", "env": environment}]}}}
        }))
        .unwrap()
    }

    fn objects(set: &StatefulSet) -> ReleaseObjects {
        let container = server_in(&set.spec.as_ref().unwrap().template).unwrap();
        let config = ServerConfig::parse(CONFIG).unwrap();
        ReleaseObjects {
            values: String::new(),
            set: "bao".to_owned(),
            container: "openbao".to_owned(),
            source: ConfigKey {
                object: "bao-config".to_owned(),
                secret: false,
                key: "server.hcl".to_owned(),
            },
            config: CONFIG.replace("file", "raft"),
            environment: missing_variables(container, &config, "bao-internal"),
            leader_service: Vec::new(),
            strategy: Some(ON_DELETE),
            replicas: 3,
            budget: Some(build_budget(set, "bao", 3)),
        }
    }

    fn names(objects: &ReleaseObjects) -> Vec<&str> {
        objects
            .environment
            .iter()
            .map(|it| it.name.as_str())
            .collect()
    }

    #[test]
    fn missing_addresses_and_node_id_are_added() {
        let now = set(&json!([]));
        let objects = objects(&now);
        assert_eq!(
            names(&objects),
            ["BAO_RAFT_NODE_ID", "BAO_API_ADDR", "BAO_CLUSTER_ADDR"]
        );
        assert_eq!(
            objects.environment[1].value.as_deref(),
            Some("http://$(BAO_RAFT_NODE_ID).bao-internal:8200")
        );
        let spec = objects.spec(&now);
        assert_eq!(spec.replicas, 3);
        let was = ReleaseSpec::new(&now, CONFIG.to_owned());
        let switch = RaftSwitch::new(3, None);
        let found = was.problems_after(ReleaseChange::SwitchToRaft(&switch), &spec);
        // This configuration is not a generated one.
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].contains("retry_join"));
    }

    #[test]
    fn common_cluster_address_is_replaced() {
        let service = "https://vault.openbao.svc.cluster.local:8201";
        let theirs = set(&json!([{"name": "BAO_CLUSTER_ADDR", "value": service}]));
        assert!(names(&objects(&theirs)).contains(&"BAO_CLUSTER_ADDR"));
        let text = format!("{CONFIG}cluster_addr = \"{service}\"\n");
        let config = ServerConfig::parse(&text).unwrap();
        let now = set(&json!([]));
        let container = server_in(&now.spec.as_ref().unwrap().template).unwrap();
        let added = missing_variables(container, &config, "bao-internal");
        assert!(added.iter().any(|it| it.name == "BAO_CLUSTER_ADDR"));
    }

    #[test]
    fn existing_variables_stay_and_own_ones_are_applied_again() {
        let theirs = json!([
            {"name": "HOSTNAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "VAULT_API_ADDR", "value": "http://$(POD_IP):8200"},
            {"name": "BAO_CLUSTER_ADDR", "value": "https://$(HOSTNAME).bao-internal:8201"}]);
        let first = objects(&set(&theirs));
        // The address is set as it would be applied. Owning it too takes it from no other manager.
        assert_eq!(names(&first), ["BAO_RAFT_NODE_ID", "BAO_CLUSTER_ADDR"]);
        let mut all = theirs.as_array().unwrap().clone();
        all.push(serde_json::to_value(&first.environment[0]).unwrap());
        let again = objects(&set(&Value::Array(all)));
        assert_eq!(again.environment, first.environment);
    }

    #[test]
    fn objects_contain_only_what_has_to_change() {
        let now = set(&json!([]));
        let objects = objects(&now);
        let map = objects.config_map();
        assert_eq!(map["data"].as_object().unwrap().len(), 1);
        let applied = objects.stateful_set(1);
        assert_eq!(applied["spec"]["replicas"], 1);
        let containers = &applied["spec"]["template"]["spec"]["containers"];
        assert_eq!(containers[0]["name"], "openbao");
        assert!(containers[0]["image"].is_null());
        let budget = objects.budget.as_ref().unwrap();
        assert_eq!(budget["spec"]["maxUnavailable"], 1);
        assert_eq!(budget["spec"]["selector"]["matchLabels"]["app"], "bao");
        assert_eq!(objects.describe_changes(&now).len(), 7);
    }

    #[test]
    fn objects_of_the_previous_release_have_no_environment() {
        let mut objects = objects(&set(&json!([])));
        objects.environment.clear();
        assert!(objects.stateful_set(1)["spec"]["template"].is_null());
    }
}

//! Computes the change of a release. Helm, Git, the manifests and the operator each apply it.

use serde_json::{Value, json};

use super::isolation::end_isolation;
use super::probe::accept_every_state;
use crate::config::{self, RaftPeers, ServerConfig};
use crate::standbys::{ConsistentReads, ReadyServices};
use crate::{LEAST_PEERS, RaftSwitch, Result};

/// Values of the chart, below `server`.
pub const CONFIG: &str = "ha.raft.config";
pub const REPLICAS: &str = "ha.replicas";
pub const BUDGET: &str = "ha.disruptionBudget.enabled";
pub const STRATEGY: &str = "updateStrategyType";
pub const IMAGE_TAG: &str = "image.tag";
/// The only value outside `server`.
pub const UI_NOT_READY: &str = "ui.publishNotReadyAddresses";

/// The update strategy of a release on Raft, and the reason why it stays.
pub const ON_DELETE: &str = "OnDelete";
pub const WHY_ON_DELETE: &str = "it stays: a rolling update would restart the leader before its followers, and does not wait for Raft";

/// A release as the cluster or a repository has it.
#[derive(Default)]
pub struct CurrentRelease<'a> {
    /// The text of the server's configuration, with its templates.
    pub config: &'a str,
    /// The names of the StatefulSet and of its headless Service.
    pub set: &'a str,
    pub service: &'a str,
    /// The listener, once the templates are rendered.
    pub port: u16,
    pub tls: bool,
    /// The file that `BAO_CACERT` names.
    pub ca_file: Option<&'a str>,
    /// The name in the members' certificate, if that is not their host name.
    pub server_name: Option<String>,
    /// True if a Service selects the leader by labels, which the servers then have to set.
    pub has_leader_service: bool,
    /// The path of the liveness probe, if there is one.
    pub liveness_path: Option<&'a str>,
    pub budget: Budget,
    /// True if a change of the template replaces the pods.
    pub is_rolling: bool,
}

/// The `PodDisruptionBudget` of a release.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub enum Budget {
    /// The values decide.
    #[default]
    OfChart,
    /// That of the chart was switched off for a single member.
    OffForSingle,
    /// It has one beside the chart. Kubernetes evicts no pod with two.
    Own,
}

/// What a release is to become.
pub struct WantedRelease<'a> {
    /// Storage, replicas and the version of the image.
    pub switch: &'a RaftSwitch,
    /// The members at the end of the run, which may switch to fewer first.
    pub members: u32,
    pub reads: Option<&'a ConsistentReads>,
}

/// The change of a release.
#[derive(Default)]
pub struct ReleaseEdit {
    /// The server's configuration afterwards.
    pub config: String,
    /// The values of the chart by their path below `server`, in the order in which they are written.
    pub values: Vec<(&'static str, Value)>,
    /// True if [`UI_NOT_READY`] becomes false.
    pub changes_ui: bool,
}

/// Computes the change that makes a release the wanted one.
pub fn change_release(now: &CurrentRelease<'_>, wanted: &WantedRelease<'_>) -> Result<ReleaseEdit> {
    let (switch, scheme) = (wanted.switch, if now.tls { "https" } else { "http" });
    let address = |it| format!("{scheme}://{}-{it}.{}:{}", now.set, now.service, now.port);
    let client_ca = ServerConfig::parse(now.config)?.client_ca;
    let peers = RaftPeers {
        addresses: (0..wanted.members.max(LEAST_PEERS)).map(address).collect(),
        // One CA usually signs the certificates of servers and clients.
        ca_file: now
            .ca_file
            .map(str::to_owned)
            .or(client_ca)
            .filter(|_| now.tls),
        server_name: now.server_name.clone(),
        register: now.has_leader_service,
        ..RaftPeers::default()
    };
    let mut config = config::switch_to_raft(&end_isolation(now.config), switch, &peers)?;
    if wanted.reads.is_some() {
        config = config::disable_standby_reads(&config)?;
    }
    let budget = match (wanted.members, now.budget) {
        // For a single member it lets none be unavailable: no node with it could be drained.
        (1, _) | (_, Budget::Own) => Some(false),
        (_, Budget::OffForSingle) => Some(true),
        (_, Budget::OfChart) => None,
    };
    let mut values = vec![
        ("standalone.enabled", json!(false)),
        ("ha.enabled", json!(true)),
        (REPLICAS, json!(switch.replicas)),
        ("ha.raft.enabled", json!(true)),
        ("ha.raft.setNodeId", json!(true)),
        (CONFIG, config_value(&config)),
        (BUDGET, json!(budget)),
        // The kubelet would restart sealed members, which unseals none.
        (
            "livenessProbe.path",
            json!(now.liveness_path.and_then(accept_every_state)),
        ),
        (STRATEGY, json!(now.is_rolling.then_some(ON_DELETE))),
        (IMAGE_TAG, json!(switch.version)),
    ];
    values.retain(|it| !it.1.is_null());
    let services = wanted.reads.and_then(|it| it.services.as_ref());
    values.extend(services.into_iter().flat_map(list_service_values));
    let changes_ui = services.is_some_and(|it| it.has_ui);
    Ok(ReleaseEdit {
        config,
        values,
        changes_ui,
    })
}

/// Lists the values below `server` that keep sealed members out of the Services.
pub fn list_service_values(services: &ReadyServices) -> Vec<(&'static str, Value)> {
    let mut values = vec![
        ("service.publishNotReadyAddresses", json!(false)),
        ("readinessProbe.path", json!(services.probe_path)),
        (
            "readinessProbe.initialDelaySeconds",
            json!(services.probe_delay),
        ),
        ("readinessProbe.periodSeconds", json!(services.probe_period)),
    ];
    values.retain(|it| !it.1.is_null());
    values
}

impl ReleaseEdit {
    /// Returns the values that helm lays over those of the release.
    pub fn overlay(self) -> Value {
        let mut all = set_values(Value::Null, self.values);
        if self.changes_ui {
            *UI_NOT_READY
                .split('.')
                .fold(&mut all, |it, key| &mut it[key]) = json!(false);
        }
        all
    }

    /// Names the values for the operator.
    pub fn describe(&self) -> String {
        let values = self.values.iter().filter(|it| it.0 != CONFIG);
        let values: Vec<String> = values
            .map(|(path, it)| format!("server.{path}: {it}"))
            .chain(self.changes_ui.then(|| format!("{UI_NOT_READY}: false")))
            .collect();
        format!(
            "{}, and the configuration as server.{CONFIG}",
            values.join(", ")
        )
    }
}

/// Sets values by their path below `server`.
pub fn set_values(mut all: Value, values: Vec<(&str, Value)>) -> Value {
    for (path, value) in values {
        *path
            .split('.')
            .fold(&mut all["server"], |it, key| &mut it[key]) = value;
    }
    all
}

/// Returns a configuration as a value of the chart. One that was a map stays one.
pub fn config_value(config: &str) -> Value {
    let map = serde_json::from_str(config).ok().filter(Value::is_object);
    map.unwrap_or_else(|| json!(config))
}

/// True for a value that switches a part of the chart on.
pub fn is_on(value: &Value) -> bool {
    value == true || value == "true"
}

/// Returns the configuration in the values of `server`: a text, or a map that the chart writes as JSON.
pub fn find_config(server: &Value) -> Option<String> {
    let raft = &server["ha"]["raft"];
    let is_raft = is_on(&server["ha"]["enabled"]) && is_on(&raft["enabled"]);
    let config = if is_raft { raft } else { &server["standalone"] };
    match &config["config"] {
        Value::String(text) => Some(text.clone()),
        map @ Value::Object(_) => Some(map.to_string()),
        _ => None,
    }
}

/// True if a server with this configuration labels its pod, by which a Service finds the leader.
pub fn registers_pod(text: &str) -> bool {
    config::hcl::Object::parse(text).is_ok_and(|body| {
        let mut blocks = body.blocks(&["service_registration"]);
        blocks.any(|it| it.kind() == "kubernetes")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "listener \"tcp\" {\n  tls_client_ca_file = \"/clients.crt\"\n}\nseal \"old\" {}\nstorage \"file\" {\n  path = \"/d\"\n}\n";

    fn change(now: &CurrentRelease<'_>, members: u32, version: Option<&str>) -> ReleaseEdit {
        let mut switch = RaftSwitch::new(members, None);
        switch.version = version.map(str::to_owned);
        let switch = &switch;
        change_release(
            now,
            &WantedRelease {
                switch,
                members,
                reads: None,
            },
        )
        .unwrap()
    }

    #[test]
    fn change_has_one_ca_file_and_carries_image_and_seal() {
        let mut now = CurrentRelease {
            config: FILE,
            tls: true,
            ..CurrentRelease::default()
        };
        let kept = change(&now, 3, None).config;
        assert!(
            kept.contains("leader_ca_cert_file = \"/clients.crt\"")
                && kept.contains("seal \"old\"")
        );
        now.ca_file = Some("/ca.crt");
        let edit = change(&now, 3, Some("2.7.2"));
        assert!(edit.config.contains("leader_ca_cert_file = \"/ca.crt\""));
        assert!(edit.describe().contains("server.ha.replicas: 3, "));
        assert_eq!(edit.overlay()["server"]["image"]["tag"], "2.7.2");
    }

    #[test]
    fn budget_of_the_chart_is_off_for_a_single_member_and_beside_another() {
        let config = r#"{"storage": {"file": {"path": "/d"}}}"#;
        for (members, budget, expected) in [
            (1, Budget::OfChart, json!(false)),
            (3, Budget::OfChart, Value::Null),
            (3, Budget::OffForSingle, json!(true)),
            (3, Budget::Own, json!(false)),
        ] {
            let now = CurrentRelease {
                config,
                budget,
                ..CurrentRelease::default()
            };
            let server = change(&now, members, None).overlay()["server"].take();
            assert_eq!(server["ha"]["disruptionBudget"]["enabled"], expected);
            assert_eq!(server["ha"]["replicas"], members);
            assert!(find_config(&server).unwrap().contains(r#""raft":{"#));
        }
    }
}

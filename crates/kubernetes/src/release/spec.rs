//! A release's properties that matter for a switch of its storage, and the check of a change.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::layout::{CLUSTER_ADDRESS, first_env, has_env, server_in};
use crate::api::fields::pvc_templates;
use crate::pods::members::wanted_replicas;
use baoctl_core::model::{StorageKind, is_same_series};
use baoctl_platform::chart::change::ON_DELETE;
use baoctl_platform::chart::isolation::is_isolated;
use baoctl_platform::chart::member::NODE_ID;
use baoctl_platform::config::{ServerConfig, have_same_seals, seal};
use baoctl_platform::image::{image_of_version, split_image};
use baoctl_platform::{PreviousRelease, RaftSwitch, ReleaseChange, Result, refused};

/// A release as it was, as it is, or as a change would make it.
///
/// The journal keeps it, so that a release can be restored of which no other tool keeps the
/// history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReleaseSpec {
    /// The text of the server's configuration.
    pub(crate) config: String,
    /// The members that should exist.
    pub(crate) replicas: u32,
    image: String,
    /// True if a change leaves running pods alone.
    pub(super) on_delete: bool,
    pvcs: Value,
    service: Option<String>,
    selector: Option<BTreeMap<String, String>>,
    /// The address for Raft traffic in the environment.
    pub(super) cluster_addr: Option<String>,
    /// True if the environment has the Raft node id.
    pub(super) has_node_id: bool,
}

impl ReleaseSpec {
    /// Reads a StatefulSet and the text of its servers' configuration.
    pub(crate) fn new(set: &StatefulSet, config: String) -> Self {
        let spec = set.spec.as_ref();
        let server = spec.and_then(|spec| server_in(&spec.template));
        Self {
            config,
            replicas: wanted_replicas(set),
            image: server.and_then(|it| it.image.clone()).unwrap_or_default(),
            on_delete: !is_rolling(set),
            pvcs: pvcs_of(set),
            service: spec.and_then(|spec| spec.service_name.clone()),
            selector: spec.and_then(|spec| spec.selector.match_labels.clone()),
            cluster_addr: server.and_then(|it| first_env(it, &CLUSTER_ADDRESS)),
            has_node_id: server.is_some_and(|it| has_env(it, &NODE_ID)),
        }
    }

    /// Reads it from the journal; `None` if `helm` keeps the history.
    pub(crate) fn from_record(previous: &PreviousRelease) -> Result<Option<Self>> {
        let Some(content) = previous.content.clone() else {
            return Ok(None);
        };
        serde_json::from_value(content)
            .map(Some)
            .map_err(|error| refused!("cannot read the previous release in the journal: {error}"))
    }

    /// Returns the journal's record of it, named after its contents. It has no credentials.
    pub(crate) fn to_record(&self) -> PreviousRelease {
        let content = json!(Self {
            config: seal::to_record(&self.config),
            ..self.clone()
        });
        PreviousRelease {
            revision: fingerprint(&content.to_string()),
            content: Some(content),
        }
    }

    /// Lists why `after` is not this release with only this change; empty if it is.
    pub(crate) fn problems_after(&self, change: ReleaseChange<'_>, after: &Self) -> Vec<String> {
        let mut found = self.unexpected_changes(change, after);
        let (replicas, hint) = match change {
            ReleaseChange::SwitchToRaft(switch) => (
                switch.replicas,
                " (with the chart, server.ha.replicas must be a number)",
            ),
            ReleaseChange::SwitchBack => (self.replicas, ""),
        };
        if after.replicas != replicas {
            found.push(format!(
                "{} replicas instead of {replicas}{hint}",
                after.replicas
            ));
        }
        let configs = [&self.config, &after.config].map(|it| ServerConfig::parse(it));
        let (was, config) = match configs {
            [Ok(was), Ok(config)] => (was, config),
            [Err(error), _] | [_, Err(error)] => {
                found.push(error.to_string());
                return found;
            }
        };
        found.extend(was.unexpected_changes(&config));
        match change {
            ReleaseChange::SwitchToRaft(switch) => {
                found.extend(after.raft_problems(&config, switch));
            }
            ReleaseChange::SwitchBack if was.storage != config.storage => found.push(format!(
                "the configuration has {} storage instead of {}",
                config.storage, was.storage
            )),
            ReleaseChange::SwitchBack => {}
        }
        found
    }

    /// Lists what `after` changes in this release on Raft, apart from harmless edits of its text.
    ///
    /// What the release lacks already, such as a `retry_join`, is no change.
    pub(crate) fn list_changes(&self, after: &Self) -> Result<Vec<String>> {
        let config = ServerConfig::parse(&self.config)?;
        let switch = RaftSwitch::new(self.replicas, config.max_entry_size);
        let change = match config.kind()? {
            StorageKind::Raft => ReleaseChange::SwitchToRaft(&switch),
            _ => ReleaseChange::SwitchBack,
        };
        let known = self.problems_after(change, self);
        let mut found = self.problems_after(change, after);
        found.retain(|it| !known.contains(it));
        let loses_reads = ServerConfig::parse(&after.config).is_ok_and(|it| !it.forwards_reads);
        if found.is_empty() && self.replicas > 1 && config.forwards_reads && loses_reads {
            found.push("the configuration would lose `disable_standby_reads`".to_owned());
        }
        if found.is_empty() && !have_same_seals(&self.config, &after.config) {
            found.push("the `seal` stanzas differ".to_owned());
        }
        Ok(found)
    }

    /// True if its image is the one that the switch leaves.
    pub(crate) fn has_version_of(&self, switch: &RaftSwitch) -> bool {
        self.image == image_of_version(&self.image, switch.version.as_deref())
    }

    /// True if both images have the same version, but for its patch.
    pub(super) fn has_series_of(&self, other: &Self) -> bool {
        is_same_series(split_image(&self.image).1, split_image(&other.image).1)
    }

    /// Lists what differs although this change must not touch it.
    fn unexpected_changes(&self, change: ReleaseChange<'_>, other: &Self) -> Vec<String> {
        let mut found = Vec::new();
        let version = match change {
            ReleaseChange::SwitchToRaft(switch) => switch.version.as_deref(),
            ReleaseChange::SwitchBack => None,
        };
        let image = image_of_version(&self.image, version);
        if other.image != image {
            found.push(format!("the image is {} instead of {image}", other.image));
        }
        for (what, same) in [
            ("the volume claim templates", self.pvcs == other.pvcs),
            ("the headless Service", self.service == other.service),
            ("the selector", self.selector == other.selector),
        ] {
            if !same {
                found.push(format!("{what} of the StatefulSet would change"));
            }
        }
        found
    }

    /// Lists why servers with this configuration cannot form the wanted cluster.
    fn raft_problems(&self, config: &ServerConfig, switch: &RaftSwitch) -> Vec<String> {
        let mut found = Vec::new();
        if !self.on_delete {
            found.push(
                "the update strategy is not OnDelete: the source would be replaced at once"
                    .to_owned(),
            );
        }
        if config.kind().ok() != Some(StorageKind::Raft) {
            let storage = &config.storage;
            found.push(format!("the configuration has {storage} storage, not Raft"));
            return found;
        }
        let cluster_addr = self.cluster_addr.as_ref().or(config.cluster_addr.as_ref());
        if !cluster_addr.is_some_and(|address| is_member_address(address)) {
            found.push(format!(
                "members cannot reach each other: cluster_addr is {}, which is no address of one member; set BAO_CLUSTER_ADDR to https://$(HOSTNAME).{}:8201",
                cluster_addr.map_or("not set", String::as_str),
                self.service.as_deref().unwrap_or_default()
            ));
        }
        if !self.has_node_id && !config.has_node_id_of_pod() {
            found.push(
                "members have no Raft node id of their own: set BAO_RAFT_NODE_ID to the pod's name (with the chart, \
                 server.ha.raft.setNodeId)"
                    .to_owned(),
            );
        }
        if !config.has_retry_join {
            found.push(
                "followers cannot find their leader: the Raft stanza needs a `retry_join` for each member".to_owned(),
            );
        }
        if config.has_initialize() {
            found.push("each empty member would become a cluster of its own: remove the `initialize` stanzas".to_owned());
        }
        if let Some(needed) = switch.max_entry_size
            && config.max_entry_size.is_none_or(|size| size < needed)
        {
            found.push(format!(
                "the source has large entries: the Raft stanza needs max_entry_size = \"{needed}\""
            ));
        }
        if is_isolated(&self.config) {
            found.push("the configuration still keeps clients out".to_owned());
        }
        found
    }
}

/// True if a change of the template replaces the pods.
pub(crate) fn is_rolling(set: &StatefulSet) -> bool {
    let strategy = set.spec.as_ref().and_then(|it| it.update_strategy.as_ref());
    strategy.and_then(|it| it.type_.as_deref()) != Some(ON_DELETE)
}

/// Returns the beginning of a text's SHA-256, in hex.
pub(crate) fn fingerprint(text: &str) -> String {
    hex::encode(Sha256::digest(text))[..12].to_owned()
}

/// Returns names and sizes of the volume claim templates, without what the API server adds.
fn pvcs_of(set: &StatefulSet) -> Value {
    pvc_templates(set)
        .map(|template| {
            let spec = template.spec.as_ref();
            json!({
                "name": template.metadata.name,
                "modes": spec.and_then(|it| it.access_modes.clone()),
                "size": spec.and_then(|it| it.resources.as_ref()?.requests.clone()),
                "class": spec.and_then(|it| it.storage_class_name.clone()),
            })
        })
        .collect()
}

/// True for an address that differs per member, and that another member can reach.
pub(crate) fn is_member_address(address: &str) -> bool {
    let host = address.split_once("://").map_or(address, |(_, rest)| rest);
    let is_local = ["0.0.0.0", "127.", "localhost", "[::]", "[::1]"]
        .iter()
        .any(|own| host.starts_with(own));
    // A variable of the pod, a template of the server, or a word that the chart replaces.
    let differs = ["$(", "{{", "HOSTNAME", "POD_IP", "HOST_IP"];
    !is_local && differs.iter().any(|part| host.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_platform::ReleaseChange::{SwitchBack, SwitchToRaft};

    const FILE: &str = "storage \"file\" {\n  path = \"/data\"\n}\naudit \"file\" \"file\" {\n  options = { file_path = \"/a\" }\n}\n";

    fn on_raft() -> String {
        FILE.replace(
            "storage \"file\" {",
            "storage \"raft\" {\n  retry_join {\n    leader_api_addr = \"http://bao-0:8200\"\n  }",
        )
    }

    fn switch() -> RaftSwitch {
        RaftSwitch::new(3, None)
    }

    fn spec(image: &str, replicas: u32, size: &str, config: &str) -> ReleaseSpec {
        let set: StatefulSet = serde_json::from_value(json!({
            "metadata": {"name": "bao"},
            "spec": {
                "replicas": replicas, "serviceName": "bao-internal",
                "updateStrategy": {"type": "OnDelete"},
                "selector": {"matchLabels": {"a": "b"}},
                "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {
                    "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}}],
                "template": {"spec": {"containers": [{"name": "openbao", "image": image, "env": [
                    {"name": "BAO_RAFT_NODE_ID", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
                    {"name": "BAO_CLUSTER_ADDR", "value": "https://$(BAO_RAFT_NODE_ID).bao-internal:8201"}]}]}}
            }
        }))
        .unwrap();
        ReleaseSpec::new(&set, config.to_owned())
    }

    #[test]
    fn change_of_storage_alone_is_accepted() {
        let was = spec("bao:2.6.2", 1, "10Gi", FILE);
        let after = spec("bao:2.6.2", 3, "10Gi", &on_raft());
        assert!(
            was.problems_after(SwitchToRaft(&switch()), &after)
                .is_empty()
        );
        assert!(was.problems_after(SwitchBack, &was).is_empty());
        assert_eq!(was.problems_after(SwitchBack, &after).len(), 2);
    }

    #[test]
    fn change_of_image_size_or_audit_is_refused() {
        let was = spec("bao:2.6.2", 1, "10Gi", FILE);
        let found =
            was.problems_after(SwitchToRaft(&switch()), &spec("bao:2.7.0", 1, "20Gi", FILE));
        assert_eq!(found.len(), 4, "{found:?}");
        assert!(found[0].contains("bao:2.7.0 instead of bao:2.6.2"));
        let audit = on_raft().replace("\"/a\"", "\"/b\"");
        let found = was.problems_after(
            SwitchToRaft(&switch()),
            &spec("bao:2.6.2", 3, "10Gi", &audit),
        );
        assert!(found[0].contains("audit"), "{found:?}");
        let broken = spec("bao:2.6.2", 3, "10Gi", "storage \"raft\" {");
        assert_eq!(
            was.problems_after(SwitchToRaft(&switch()), &broken).len(),
            1
        );
    }

    #[test]
    fn members_without_address_or_node_id_are_refused() {
        let was = spec("bao:2.6.2", 1, "10Gi", FILE);
        let mut after = spec("bao:2.6.2", 3, "10Gi", &on_raft());
        after.cluster_addr = Some("https://0.0.0.0:8201".to_owned());
        after.has_node_id = false;
        assert_eq!(was.problems_after(SwitchToRaft(&switch()), &after).len(), 2);
        // A literal is the same for all members; the chart's placeholder is not.
        for (id, faults) in [("bao-0", 2), ("HOSTNAME", 1)] {
            let own = format!("\n  node_id = \"{id}\"\n  retry_join");
            after.config = on_raft().replace("\n  retry_join", &own);
            assert_eq!(
                was.problems_after(SwitchToRaft(&switch()), &after).len(),
                faults,
                "{id}"
            );
        }
    }

    #[test]
    fn own_raft_stanza_needs_retry_join_and_max_entry_size() {
        let was = spec("bao:2.6.2", 1, "10Gi", FILE);
        let bare = FILE.replace("\"file\" {\n  path", "\"raft\" {\n  path");
        let found = was.problems_after(
            SwitchToRaft(&switch()),
            &spec("bao:2.6.2", 3, "10Gi", &bare),
        );
        assert!(found[0].contains("retry_join"), "{found:?}");
        let large = RaftSwitch {
            max_entry_size: Some(2_000_000),
            ..switch()
        };
        for (size, faults) in [
            ("", 1),
            ("max_entry_size = 1500000", 1),
            ("max_entry_size = \"2000000\"", 0),
        ] {
            let own = on_raft().replace("  path", &format!("  {size}\n  path"));
            let found =
                was.problems_after(SwitchToRaft(&large), &spec("bao:2.6.2", 3, "10Gi", &own));
            assert_eq!(found.len(), faults, "{size}: {found:?}");
        }
    }

    #[test]
    fn release_that_was_always_on_raft_differs_by_image_and_seal_only() {
        let release = |image, seal: &str| {
            let mut spec = spec(image, 3, "1Gi", &format!("storage \"raft\" {{}}\n{seal}"));
            spec.has_node_id = false;
            spec
        };
        let seal = "seal \"transit\" { key_name = \"new\" }";
        let changes = |image, other: &str| {
            let now = release("bao:2.7.2", seal);
            now.list_changes(&release(image, other)).unwrap()
        };
        assert!(changes("bao:2.7.2", &format!("# ours\n{seal}")).is_empty());
        assert!(changes("bao:2.6.2", seal)[0].contains("the image is bao:2.6.2"));
        for old in ["", &seal.replace("new", "old")] {
            assert!(changes("bao:2.7.2", old)[0].contains("`seal`"), "{old}");
        }
    }

    #[test]
    fn release_spec_survives_its_record() {
        let was = spec("bao:2.6.2", 1, "10Gi", FILE);
        let record = was.to_record();
        assert_eq!(record.revision.len(), 12);
        let text = serde_json::to_string(&record).unwrap();
        let read: PreviousRelease = serde_json::from_str(&text).unwrap();
        assert_eq!(ReleaseSpec::from_record(&read).unwrap(), Some(was));
        let of_helm = PreviousRelease {
            revision: "3".to_owned(),
            content: None,
        };
        assert_eq!(ReleaseSpec::from_record(&of_helm).unwrap(), None);
    }

    #[test]
    fn address_of_a_service_or_of_loopback_is_no_member_address() {
        for own in [
            "https://vault.openbao.svc.cluster.local:8201",
            "https://10.0.0.5:8201",
            "https://127.0.0.1:8201",
            "https://0.0.0.0:8201",
            "https://[::]:8201",
            "",
        ] {
            assert!(!is_member_address(own), "{own}");
        }
        for own in [
            "https://$(HOSTNAME).bao-internal:8201",
            "https://{{ GetPrivateIP }}:8201",
            "https://POD_IP:8201",
        ] {
            assert!(is_member_address(own), "{own}");
        }
    }
}

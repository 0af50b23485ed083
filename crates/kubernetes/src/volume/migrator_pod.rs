//! The pod of `bao operator migrate`: the release's image between two scripts.
//!
//! The first links the data, or copies the `pebbledb` store. The last moves the Raft files to where
//! the server expects them.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Affinity, Container, Pod, PodTemplateSpec};
use serde_json::json;

use super::helper_pod;
use crate::api::objects::from_json;
use crate::release::layout::{CLUSTER_ADDRESS, POD_NAME, first_env, server_in, with_pod_name};
use crate::release::spec::is_member_address;
use baoctl_platform::Result;
use baoctl_platform::config::{ServerConfig, quote};
use baoctl_platform::migration::PARALLEL;

/// The pod's name.
pub(crate) const NAME: &str = "baoctl-migrate";
// Its containers, in their order.
pub(crate) const PREPARE: &str = "prepare";
pub(crate) const MIGRATE: &str = "migrate";
pub(crate) const FINISH: &str = "finish";
/// The directory of migrations in the data directory. No archive holds it.
pub(crate) const DIRECTORY: &str = ".baoctl-migrate";

const LINK_DATA: &str = concat!(
    "data=$1 directory=$2 config=$3\nset -- \"$4\"\n",
    include_str!("scripts/list_top.sh"),
    "set -eu\n",
    include_str!("scripts/link_data.sh")
);
const COPY_STORE: &str = concat!(
    "directory=$2 config=$3\nset -eu\n",
    include_str!("scripts/store.sh"),
    include_str!("scripts/copy_store.sh")
);
const MOVE_RAFT_IN: &str = concat!(
    include_str!("scripts/functions.sh"),
    // That script exits if there is nothing to move.
    "set -e\n(\n",
    include_str!("scripts/move_raft_aside.sh"),
    ")\n",
    include_str!("scripts/move_raft_in.sh")
);

/// A migration of a member's data, on the release as it is now.
pub(crate) struct MigrationPod<'a> {
    pub template: &'a PodTemplateSpec,
    /// The server's configuration, on Raft.
    pub config: &'a ServerConfig,
    pub member: &'a str,
    /// The headless Service.
    pub service: &'a str,
    /// The volume claim template with the data, and the member's PVC.
    pub pvc_template: &'a str,
    pub pvc: &'a str,
    /// An image for the scripts; `None` for the server's own.
    pub helper_image: Option<&'a str>,
    /// The node of the member's pod.
    pub node: Option<&'a str>,
    /// The name for its output.
    pub label: &'a str,
    /// True if the data is in a `pebbledb` store, not in files.
    pub on_pebbledb: bool,
    /// The directory with the source's files.
    pub source: &'a str,
}

impl MigrationPod<'_> {
    /// Builds the pod.
    ///
    /// It takes from the template what is needed to read the volume, and nothing that makes it
    /// serve clients.
    pub fn build(&self, labels: BTreeMap<String, String>) -> Result<Pod> {
        let mut pod = helper_pod::build(
            self.template,
            NAME,
            self.pvc_template,
            self.pvc,
            None,
            self.helper_image,
        )?;
        pod.metadata.labels = Some(labels);
        let data = &self.config.path;
        let directory = format!("{DIRECTORY}/{}", self.label);
        let text = self.migration_config(&format!("{data}/{directory}"));
        let command = |words: &[&str]| Some(words.iter().map(|it| (*it).to_owned()).collect());
        let container = helper_pod::first_container(&pod);
        let script = |name: &str, script: &str, args: [&str; 2]| Container {
            name: name.to_owned(),
            command: command(&[
                "sh",
                "-c",
                script,
                "sh",
                data,
                args[0],
                args[1],
                self.source,
            ]),
            ..container.clone()
        };
        let file = format!("-config={data}/{directory}/config.hcl");
        let bao = Container {
            name: MIGRATE.to_owned(),
            command: command(&["bao", "operator", "migrate", PARALLEL, &file]),
            image: server_in(self.template).and_then(|it| it.image.clone()),
            resources: helper_pod::limits_of(self.template),
            ..container.clone()
        };
        let prepare = if self.on_pebbledb {
            COPY_STORE
        } else {
            LINK_DATA
        };
        if let Some(spec) = &mut pod.spec {
            spec.init_containers = Some(vec![script(PREPARE, prepare, [&directory, &text]), bao]);
            spec.containers = vec![script(FINISH, MOVE_RAFT_IN, [self.label, &directory])];
            spec.affinity = self.node.map(node_affinity).transpose()?;
        }
        Ok(pod)
    }

    /// Writes the configuration of `bao operator migrate` in this directory.
    fn migration_config(&self, directory: &str) -> String {
        let entry_size = self.config.max_entry_size;
        let entry_size = entry_size.map(|size| format!("  max_entry_size = \"{size}\"\n"));
        let entry_size = entry_size.unwrap_or_default();
        format!(
            "storage_source {} {{\n  path = {}\n}}\n\nstorage_destination \"raft\" {{\n  path = {}\n  node_id = {}\n  \
             performance_multiplier = \"1\"\n{entry_size}}}\n\ncluster_addr = {}\n",
            quote(if self.on_pebbledb { "pebbledb" } else { "file" }),
            quote(&format!("{directory}/source")),
            quote(&format!("{directory}/store")),
            quote(self.member),
            quote(&find_address(self.template, self.member, self.service)),
        )
    }
}

/// Returns the address at which the other members find one. Its server does not change it later.
pub(super) fn find_address(template: &PodTemplateSpec, member: &str, service: &str) -> String {
    let given = server_in(template).and_then(|server| {
        let address = first_env(server, &CLUSTER_ADDRESS).filter(|it| is_member_address(it))?;
        Some(with_pod_name(server, &address).replace(POD_NAME, member))
    });
    given
        .filter(|it| !it.contains("$("))
        .unwrap_or_else(|| format!("https://{member}.{service}:8201"))
}

/// Keeps the pod on the node of the server's pod, where the volume is.
///
/// The scheduler still checks that there is room.
fn node_affinity(node: &str) -> Result<Affinity> {
    let by_name = json!({"key": "metadata.name", "operator": "In", "values": [node]});
    let terms = json!({"nodeSelectorTerms": [{"matchFields": [by_name]}]});
    from_json(json!({
        "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}
    }))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::process::Command;

    use super::super::REMOVE_DIRECTORY;
    use super::super::access::FUNCTIONS;
    use super::*;

    fn run(script: &str, args: &[&str]) -> bool {
        let status = Command::new("sh")
            .args(["-c", script, "sh"])
            .args(args)
            .status();
        status.unwrap().success()
    }

    fn put(data: &Path, file: &str) {
        let file = data.join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "x").unwrap();
    }

    #[test]
    fn migration_scripts_hide_the_migration_lock_and_put_raft_files_in_place() {
        let work = tempfile::tempdir().unwrap();
        let data = work.path().join("data");
        for file in [
            "core/_keyring",
            "core/_migration",
            "core/wal/_one",
            "core/.dotted/_x",
            "logical/a b/_x",
            "_top",
            "raft-aside-x/vault.db",
            ".baoctl-migrate/earlier/store/vault.db",
        ] {
            put(&data, file);
        }
        let directory = ".baoctl-migrate/run";
        let text = "path = \"x\"\n";
        let path = data.to_str().unwrap();
        assert!(run(LINK_DATA, &[path, directory, text, path]));
        let made = data.join(directory);
        let source = made.join("source");
        for linked in [
            "core/_keyring",
            "core/wal/_one",
            "core/.dotted/_x",
            "logical/a b/_x",
            "_top",
        ] {
            assert!(source.join(linked).exists(), "{linked}");
        }
        for hidden in ["core/_migration", "raft-aside-x", ".baoctl-migrate"] {
            assert!(!source.join(hidden).exists(), "{hidden}");
        }
        assert_eq!(fs::read_to_string(made.join("config.hcl")).unwrap(), text);
        assert!(!data.join(".baoctl-migrate/earlier").exists());
        put(&source, "core/_lock");
        assert!(!data.join("core/_lock").exists());
        // Removing the links does not remove the data behind them.
        for _ in 0..2 {
            assert!(run(
                &[FUNCTIONS, REMOVE_DIRECTORY].concat(),
                &[path, DIRECTORY]
            ));
            assert!(!data.join(DIRECTORY).exists() && data.join("core/_keyring").exists());
        }
        assert!(run(LINK_DATA, &[path, directory, text, path]));

        // Without new Raft files nothing is moved.
        assert!(!run(MOVE_RAFT_IN, &[path, "run", directory]));
        assert!(!data.join("vault.db").exists());
        // Raft files of an earlier try are kept.
        put(&data, "vault.db");
        put(&data, "raft/earlier");
        put(&made, "store/vault.db");
        put(&made, "store/raft/raft.db");
        assert!(run(MOVE_RAFT_IN, &[path, "run", directory]));
        assert!(data.join("vault.db").exists() && data.join("raft/raft.db").exists());
        assert!(data.join("raft-aside-run/raft/earlier").exists());
        assert!(!data.join(".baoctl-migrate").exists());
        assert!(data.join("core/_migration").exists());
    }

    #[test]
    fn pebbledb_store_is_copied_without_its_migration_lock() {
        let work = tempfile::tempdir().unwrap();
        let data = work.path().join("data");
        for file in [
            "000002.log",
            "000008.sst",
            "CURRENT",
            "LOCK",
            "MANIFEST-000001",
            "marker.format-version.000001.013",
            "marker.format-version.999999.moved-to-raft",
            "vault.db",
            "raft/raft.db",
            "notes.txt",
        ] {
            put(&data, file);
        }
        let (directory, text) = (".baoctl-migrate/run", "path = \"x\"\n");
        assert!(run(COPY_STORE, &[data.to_str().unwrap(), directory, text]));
        let made = data.join(directory);
        let mut copied: Vec<_> = fs::read_dir(made.join("source"))
            .unwrap()
            .map(|it| it.unwrap().file_name().into_string().unwrap())
            .collect();
        copied.sort();
        assert_eq!(
            copied,
            [
                "000002.log",
                "000008.sst",
                "CURRENT",
                "MANIFEST-000001",
                "marker.format-version.000001.013"
            ]
        );
        assert_eq!(fs::read_to_string(made.join("config.hcl")).unwrap(), text);
        assert!(made.join("store").is_dir());
    }

    #[test]
    fn migration_pod_runs_the_servers_image_and_matches_no_service() {
        let template: PodTemplateSpec = serde_json::from_value(serde_json::json!({
            "metadata": {"labels": {"component": "server"}},
            "spec": {"serviceAccountName": "bao", "containers": [{"name": "openbao", "image": "bao:2.6.2",
                "resources": {"limits": {"memory": "1Gi"}, "requests": {"memory": "1Gi"}},
                "env": [
                    {"name": "HOSTNAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
                    {"name": "BAO_CLUSTER_ADDR", "value": "https://$(HOSTNAME).bao-internal:8201"}],
                "volumeMounts": [{"name": "data", "mountPath": "/d"}]}]}
        }))
        .unwrap();
        let text = "storage \"raft\" {\n  path = \"/d\"\n  max_entry_size = \"4194304\"\n}\n";
        let config = ServerConfig::parse(text).unwrap();
        let migration = MigrationPod {
            template: &template,
            config: &config,
            member: "bao-0",
            service: "headless",
            pvc_template: "data",
            pvc: "data-bao-0",
            helper_image: Some("tools"),
            node: Some("n1"),
            label: "run",
            on_pebbledb: false,
            source: "/d",
        };
        let ours = BTreeMap::from([("ours".to_owned(), "yes".to_owned())]);
        let pod = serde_json::to_value(migration.build(ours).unwrap()).unwrap();
        assert_eq!(
            pod["metadata"]["labels"],
            serde_json::json!({"ours": "yes"})
        );
        let spec = &pod["spec"];
        assert!(spec.get("serviceAccountName").is_none());
        assert_eq!(spec["restartPolicy"], "Never");
        assert_eq!(
            spec["volumes"][0]["persistentVolumeClaim"]["claimName"],
            "data-bao-0"
        );
        let images = ["initContainers", "containers"].map(|of| {
            let all = spec[of].as_array().unwrap().iter();
            all.map(|it| it["image"].as_str().unwrap())
                .collect::<Vec<_>>()
        });
        assert_eq!(images.concat(), ["tools", "bao:2.6.2", "tools"]);
        let bao = &spec["initContainers"][1];
        let file = "-config=/d/.baoctl-migrate/run/config.hcl";
        assert_eq!(
            bao["command"],
            serde_json::json!(["bao", "operator", "migrate", PARALLEL, file])
        );
        assert_eq!(bao["resources"]["limits"]["memory"], "1Gi");
        assert_eq!(bao["resources"]["requests"]["memory"], "32Mi");
        assert!(spec["affinity"].to_string().contains("n1"));

        let config_text = migration.migration_config("/d/.x");
        for line in [
            "storage_source \"file\" {",
            "path = \"/d/.x/source\"",
            "path = \"/d/.x/store\"",
            "node_id = \"bao-0\"",
            "max_entry_size = \"4194304\"",
            "cluster_addr = \"https://bao-0.bao-internal:8201\"",
        ] {
            assert!(config_text.contains(line), "{config_text}");
        }
        let of_store = MigrationPod {
            on_pebbledb: true,
            ..migration
        };
        let config_text = of_store.migration_config("/d/.x");
        assert!(
            config_text.starts_with("storage_source \"pebbledb\" {"),
            "{config_text}"
        );
        let pod = serde_json::to_value(of_store.build(BTreeMap::new()).unwrap()).unwrap();
        let prepare = &pod["spec"]["initContainers"][0]["command"][2];
        assert_eq!(prepare, COPY_STORE);
        // An address by IP would change with the next restart.
        for bad in ["https://$(POD_IP):8201", "https://0.0.0.0:8201", ""] {
            let mut template = template.clone();
            let server = &mut template.spec.as_mut().unwrap().containers[0];
            server.env.as_mut().unwrap()[1].value = Some(bad.to_owned());
            let address = find_address(&template, "bao-0", "headless");
            assert_eq!(address, "https://bao-0.headless:8201", "{bad}");
        }
    }
}

//! The scratch server: an empty Raft server in a pod of its own.
//!
//! It has the release's image, an `emptyDir`, and a listener on the loopback that only a
//! port-forward reaches. With a seal or a change its pod is that of a trial member, and with a
//! change its configuration is the members' too.

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Container, Pod};
use serde_json::json;
use tokio::time::Instant;

use super::builder::{TemporaryPod, containers_of};
use super::placement::attach_seconds;
use super::probe::{server_of, template_image};
use super::status::{self, START_TIMEOUT, await_pod, instance_of};
use crate::KubernetesPlatform;
use crate::api::exec::Shell;
use crate::api::fields::pod_of;
use crate::api::labels::labels;
use crate::api::objects::from_json;
use crate::trial::describe_skip;
use crate::volume::access::{DataDirectory, VolumeAccess};
use crate::volume::migrator::{MIGRATOR_STARTS, POD_SECONDS};
use crate::volume::written_store::upload;
use baoctl_bao::{HttpNode, Node};
use baoctl_core::files::remove_file;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, SilentMeter, StorageKind};
use baoctl_platform::config::seal::copy_stanzas;
use baoctl_platform::config::trial::{TrialAccess, redirect};
use baoctl_platform::config::{ServerConfig, quote};
use baoctl_platform::image::{change_image, image_of_version};
use baoctl_platform::scratch::ScratchStore;
use baoctl_platform::scratch::TestedNodeNames;
use baoctl_platform::{
    RaftSwitch, Result, ScratchOptions, ScratchServer, StartedScratch, TriedTarget, bail,
};
use baoctl_storage::StoreVoter;

/// The name of the pod and of its `ConfigMap`.
pub(crate) const NAME: &str = "baoctl-scratch";
pub(crate) const CONTAINER: &str = "server";
/// The container that receives a written store, and its script.
const RECEIVER: &str = "store";
const AWAIT_STORE: &str =
    r#"until [ -e "$1/.received" ]; do sleep 0.2 2>/dev/null || sleep 1; done"#;
const DATA: &str = "/scratch/data";
const VOTER: &str = "scratch";
const PORT: u16 = 8200;
/// The members' own listeners move to the ports after this one.
const MOVED_PORTS: u16 = 18200;

/// The configuration: no audit devices, open `sys/raw`, a root token for holders of unseal keys.
const CONFIG: &str = r#"ui = false
disable_mlock = true
raw_storage_endpoint = true
api_addr = "http://127.0.0.1:8200"
cluster_addr = "https://127.0.0.1:8201"

listener "tcp" {
  address = "127.0.0.1:8200"
  cluster_address = "127.0.0.1:8201"
  tls_disable = true
  disable_unauthed_generate_root_endpoints = false
}

storage "raft" {
  path = "/scratch/data"
  node_id = "scratch"
  performance_multiplier = "1"
}
"#;

#[async_trait]
impl ScratchServer for KubernetesPlatform {
    async fn start_scratch(
        &self,
        options: ScratchOptions<'_>,
        armed: &Armed,
    ) -> Result<StartedScratch> {
        self.discard_scratch(armed).await?;
        let mut release = self.read_release().await?;
        let image = template_image(&release.set).to_owned();
        let mut new_image = image_of_version(&image, options.version);
        if let Some(change) = options.change {
            let now = release.settings();
            release = release.with_settings(now.change(&now, change)?);
            new_image = change_image(&image, change);
        }
        let (mut data, mut container) = (DATA.to_owned(), CONTAINER);
        let effect = "the trial runs only the program of its members";
        let skipped = describe_skip(&release.set, effect);
        let tries_config = options.change.is_some() && skipped.is_none();
        let skipped = skipped.filter(|_| !options.needs_seal);
        let is_like_member = options.needs_seal || tries_config;
        let mut warnings = Vec::from_iter(skipped);
        let (mut pod, files) = if is_like_member {
            let real = ServerConfig::parse(&release.config)?;
            let is_on_raft = real.kind().is_ok_and(|it| it == StorageKind::Raft);
            (data, container) = (real.path, &self.layout.container);
            release.config = if tries_config && is_on_raft {
                redirect_members_config(&release.config)?
            } else {
                CONFIG.replace(&quote(DATA), &quote(&data)) + &copy_stanzas(&release.config)?
            };
            let pod = self.build_like_member(&release, NAME, VOTER, &mut warnings, armed);
            let pod = Box::pin(pod).await?;
            (pod, self.copy_config_map(release.config).await?)
        } else {
            let files = from_json(json!({"metadata": {}, "data": {"config.hcl": CONFIG}}))?;
            (scratch_pod(&release.set, &self.options.release)?, files)
        };
        if options.store.is_some() {
            self.add_receiver(&mut pod, &data);
        }
        let all = containers_of(pod.spec.get_or_insert_default());
        for same in all.filter(|it| it.image.as_ref() == Some(&image)) {
            same.image = Some(new_image.clone());
        }
        self.create_server(&pod, files, armed).await?;
        let store_seconds = match options.store {
            Some(store) => self.send_store(store, &data, armed).await?,
            None => 0.0,
        };
        let received = options.store.map(|_| Instant::now());
        let node = Arc::new(self.plain_node(NAME, PORT)?);
        let mut started = self.await_container(NAME, container, Some(&node)).await;
        if let (Err(baoctl_platform::Error::DidNotStart { log, .. }), true) =
            (&mut started, is_like_member)
        {
            log.extend(self.suggest_sidecars(&release.set));
        }
        started?;
        let seal = options.change.and_then(|it| it.seal.as_ref());
        Ok(StartedScratch {
            node,
            store_seconds,
            delay_seconds: received.map_or_default(|it| it.elapsed().as_secs_f64()),
            // An init container may write the file.
            may_make_key: seal.is_some_and(|it| it.0.stanza.contains("file://")),
            former_image: Some(image),
            warnings,
        })
    }

    async fn scratch_log(&self, lines: usize) -> Result<Vec<String>> {
        self.log_of(NAME, &self.layout.container, lines).await
    }

    async fn discard_scratch(&self, armed: &Armed) -> Result<()> {
        self.remove_trial(armed).await?;
        self.cluster.discard::<Pod>(NAME, 0, armed).await?;
        self.cluster.discard::<ConfigMap>(NAME, 0, armed).await
    }

    async fn try_target(
        &self,
        switch: &RaftSwitch,
        nodes: TestedNodeNames<'_>,
        _runs_migrate: bool,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<Option<TriedTarget>> {
        let tried = Box::pin(self.run_trial(switch, nodes, meter, armed)).await?;
        Ok(Some(tried))
    }

    async fn measure_attach(&self, member: &str) -> Result<Option<f64>> {
        let placeholder = self.pod(&VolumeAccess::helper_name(member)).await?;
        Ok(placeholder.as_ref().and_then(attach_seconds))
    }

    fn estimate_overhead(&self, start: f64) -> (f64, f64) {
        // A start varies more than what follows from it: on a slow cluster both are longer.
        let pod = f64::midpoint(start, POD_SECONDS);
        (pod, MIGRATOR_STARTS * pod)
    }
}

impl KubernetesPlatform {
    /// Lets the server of a pod start only after a store has arrived in its data directory.
    fn add_receiver(&self, pod: &mut Pod, data: &str) {
        let command = ["sh", "-c", AWAIT_STORE, "sh", data];
        let spec = pod.spec.get_or_insert_default();
        let receivers = spec.containers.iter().map(|server| Container {
            name: RECEIVER.to_owned(),
            image: self.options.helper_image.clone().or(server.image.clone()),
            command: Some(command.map(str::to_owned).into()),
            security_context: server.security_context.clone(),
            image_pull_policy: server.image_pull_policy.clone(),
            resources: server.resources.clone(),
            volume_mounts: server.volume_mounts.clone(),
            env: server.env.clone(),
            ..Container::default()
        });
        let before = spec.init_containers.get_or_insert_default();
        before.extend(receivers);
    }

    /// Writes the store and sends it to the pod. Returns the seconds that it took.
    async fn send_store(&self, store: ScratchStore<'_>, path: &str, armed: &Armed) -> Result<f64> {
        self.await_container(NAME, RECEIVER, None).await?;
        let data = DataDirectory {
            shell: Shell::new(&self.cluster, NAME, RECEIVER),
            path: path.to_owned(),
        };
        let (began, file) = (Instant::now(), store.snapshot.with_added_extension("db"));
        let voter = StoreVoter {
            id: VOTER.to_owned(),
            address: "127.0.0.1:8201".to_owned(),
        };
        store.write(voter, &file).await?;
        let sent = upload(&data, &file, "trial", &SilentMeter, armed).await;
        remove_file(&file)?;
        sent?;
        let seconds = began.elapsed().as_secs_f64();
        // The container may end before it has answered. The server's start shows the effect.
        let _ = data.shell.run(r#": > "$1/.received""#, &[path]).await;
        Ok(seconds)
    }

    /// Waits until a container of a temporary pod runs, and its API answers. Returns the pod.
    pub(crate) async fn await_container(
        &self,
        name: &str,
        container: &str,
        api: Option<&HttpNode>,
    ) -> Result<Pod> {
        let observe = |pod| async move {
            instance_of(&pod, container).ok_or_else(|| status::container_state(&pod, container))?;
            if let Some(api) = api {
                api.seal_status().await.map_err(|it| it.to_string())?;
            }
            Ok(pod)
        };
        let why = match await_pod(&self.cluster, name, START_TIMEOUT, observe).await? {
            Ok(pod) => return Ok(pod),
            Err(fault) => fault.to_string(),
        };
        let pod = self.pod(name).await?.unwrap_or_default();
        let failed = status::failed_container(&pod).map_or(container, |it| it.0);
        Err(self.explain_start(name, failed, why).await)
    }
}

/// Returns the members' configuration for a scratch server, which leads without a long election.
fn redirect_members_config(text: &str) -> Result<String> {
    let storage = [("node_id", VOTER), ("performance_multiplier", "1")];
    let mut port = MOVED_PORTS;
    redirect(text, &storage, TrialAccess::Port(PORT), || {
        port += 2;
        Ok(port)
    })
}

/// Builds the pod of a server with the configuration in a `ConfigMap`.
///
/// It takes from the template what the server needs to run, and nothing that makes it serve
/// clients.
pub(crate) fn server_pod(set: &StatefulSet, own: TemporaryPod<'_>, config: &str) -> Result<Pod> {
    let (Some(pod), Some(server)) = (pod_of(set), server_of(set)) else {
        bail!("the StatefulSet has no container");
    };
    let mut pod_security = json!(pod.security_context.clone().unwrap_or_default());
    pod_security["seccompProfile"] = json!({"type": "RuntimeDefault"});
    let mut security = json!(server.security_context.clone().unwrap_or_default());
    security["privileged"] = json!(false);
    let spec = json!({
        "terminationGracePeriodSeconds": 0,
        "securityContext": pod_security,
        "nodeSelector": pod.node_selector,
        "priorityClassName": pod.priority_class_name,
        "containers": [{
            "name": CONTAINER,
            "image": server.image,
            "imagePullPolicy": server.image_pull_policy,
            "command": ["bao", "server", "-config=/scratch/config/config.hcl"],
            "env": [{"name": "HOME", "value": "/tmp"}],
            "securityContext": security,
            "resources": server.resources,
            "volumeMounts": [
                {"name": "config", "mountPath": "/scratch/config", "readOnly": true},
                {"name": "data", "mountPath": "/scratch/data"},
                {"name": "tmp", "mountPath": "/tmp"}
            ]
        }],
        "volumes": [
            {"name": "config", "configMap": {"name": config}},
            {"name": "data", "emptyDir": {}},
            {"name": "tmp", "emptyDir": {}}
        ]
    });
    own.build_beside(pod, spec)
}

/// Builds the pod of a scratch server that has only the program of the members.
fn scratch_pod(set: &StatefulSet, release: &str) -> Result<Pod> {
    let pod = TemporaryPod {
        name: NAME,
        labels: labels(release),
        node: None,
        lifetime: None,
    };
    server_pod(set, pod, NAME)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scratch_pod_is_out_of_reach_of_clients() {
        let set: StatefulSet = serde_json::from_value(json!({
            "spec": {"serviceName": "x", "selector": {}, "template": {
                "metadata": {"labels": {"component": "server"}},
                "spec": {"serviceAccountName": "bao", "securityContext": {"runAsUser": 100, "fsGroup": 1000},
                    "containers": [{"name": "openbao", "image": "bao:2.6.2",
                        "securityContext": {"capabilities": {"add": ["IPC_LOCK"]}}}]}}}
        }))
        .unwrap();
        let pod = scratch_pod(&set, "openbao").unwrap();
        assert_eq!(pod.metadata.labels, Some(labels("openbao")));
        let spec = pod.spec.as_ref().unwrap();
        assert_eq!(spec.automount_service_account_token, Some(false));
        assert!(spec.service_account_name.is_none());
        assert_eq!(
            spec.security_context.as_ref().unwrap().run_as_user,
            Some(100)
        );
        let server = &spec.containers[0];
        assert_eq!(server.image.as_deref(), Some("bao:2.6.2"));
        let capabilities = server
            .security_context
            .as_ref()
            .unwrap()
            .capabilities
            .as_ref()
            .unwrap();
        assert!(capabilities.add.is_none());
        assert!(CONFIG.contains("address = \"127.0.0.1:8200\""));
    }
}

//! The pod that reaches an external storage: that of a server, with a shell in its place.

use k8s_openapi::api::core::v1::Pod;
use kube::api::DeleteParams;
use serde_json::json;

use super::access::DataDirectory;
use super::helper_pod::{LIFETIME_SECONDS, WORK, WORK_VOLUME, is_usable, limits_of};
use crate::KubernetesPlatform;
use crate::api::client::{call, ignore_missing};
use crate::api::exec::Shell;
use crate::api::labels::{is_ours, labels};
use crate::api::objects::from_json;
use crate::pods::builder::{TemporaryPod, containers_of};
use crate::pods::status::{START_TIMEOUT, await_pod, check_start, instance_of};
use baoctl_platform::external::{FILES, StorageTask, check_may_change, check_output};
use baoctl_platform::{Result, refused};

/// Ends only after a script that runs: a killed copy would leave its migration lock.
const IDLE: &str = "trap 'while [ -e $0/busy ]; do sleep 1; done; exit' TERM; sleep 86400 & wait";
/// Seconds that a deleted pod has for that.
const GRACE: i64 = 600;
const AWAIT_SCRIPT: &str = r#"while read -r pid <"$1/busy" && kill -0 "$pid"; do sleep 1; done"#;

impl KubernetesPlatform {
    /// Returns the last copy of the storage.
    pub(super) fn open_storage_copy(&self) -> DataDirectory {
        DataDirectory {
            shell: Shell::new(&self.cluster, &self.storage_pod, &self.layout.container),
            path: format!("{WORK}/{FILES}"),
        }
    }

    /// Does the task in the pod, and starts that if it does not run. Returns the output.
    pub(super) async fn run_on_storage(&self, task: StorageTask) -> Result<Vec<u8>> {
        check_may_change(self.options.observe_only)?;
        Box::pin(self.start_storage_pod()).await?;
        let is_vault = self.layout.command.contains("vault server");
        let program = if is_vault { "vault" } else { "bao" };
        let script = task.script(&self.config_text().await?, program, WORK)?;
        let (shell, mut output) = (self.open_storage_copy().shell, Vec::new());
        let read = format!("head -c {} | sh", script.len());
        shell
            .stream(&read, &[], script.as_bytes(), &mut output, &mut |_| ())
            .await?;
        let checked = check_output(&output, &format!("pod {}", self.storage_pod));
        if checked.is_err() {
            // Only a new pod reads a corrected Secret.
            self.remove_storage_pod().await?;
        }
        checked.map(|()| output)
    }

    /// Removes the pod, and waits until it is gone.
    pub(crate) async fn remove_storage_pod(&self) -> Result<()> {
        let (name, pods) = (&self.storage_pod, self.cluster.api::<Pod>());
        if self.pod(name).await?.is_some_and(|it| is_ours(&it)) {
            let doing = format!("deleting pod {name}");
            // A script that runs may need a sidecar. Afterwards none may hold up the next pod.
            let shell = self.open_storage_copy().shell;
            let is_idle = shell.run(AWAIT_SCRIPT, &[WORK]).await.is_ok();
            let params = DeleteParams {
                grace_period_seconds: is_idle.then_some(1),
                ..DeleteParams::default()
            };
            ignore_missing(call(doing, pods.delete(name, &params)).await)?;
            self.cluster.await_gone::<Pod>(name, START_TIMEOUT).await?;
        }
        Ok(())
    }

    async fn start_storage_pod(&self) -> Result<()> {
        let (name, layout) = (&self.storage_pod, &self.layout);
        let found = self.pod(name).await?;
        if !found.is_some_and(|it| is_ours(&it) && is_usable(&it, None)) {
            self.remove_storage_pod().await?;
            let pod = self.build_storage_pod().await?;
            self.cluster.create_pod(&pod, &layout.set, false).await?;
        }
        let runs =
            |pod| async move { instance_of(&pod, &layout.container).ok_or(check_start(&pod)?) };
        let started = await_pod(&self.cluster, name, START_TIMEOUT, runs).await?;
        let explain = |why| refused!("pod {name} did not start: {why}");
        started.map(drop).map_err(explain)
    }

    /// Keeps account, variables, Secrets and sidecars: the storage may need any of them.
    async fn build_storage_pod(&self) -> Result<Pod> {
        let mut template = self.stateful_set().await?.spec.unwrap_or_default().template;
        let resources = limits_of(&template);
        let spec = template.spec.get_or_insert_default();
        spec.termination_grace_period_seconds = Some(GRACE);
        spec.affinity.get_or_insert_default().pod_anti_affinity = None;
        let mut volumes = spec.volumes.take().unwrap_or_default();
        volumes.retain(|it| it.persistent_volume_claim.is_none());
        for it in containers_of(spec) {
            let mounts = it.volume_mounts.get_or_insert_default();
            if it.name == self.layout.container {
                mounts.push(from_json(json!({"name": WORK_VOLUME, "mountPath": WORK}))?);
                it.command = Some(["sh", "-c", IDLE, WORK].map(str::to_owned).into());
                it.resources.clone_from(&resources);
                (it.args, it.lifecycle, it.ports) = (None, None, None);
                (it.startup_probe, it.liveness_probe, it.readiness_probe) = (None, None, None);
            }
            for mount in mounts {
                if volumes.iter().all(|it| it.name != mount.name) {
                    volumes.push(from_json(json!({"name": mount.name, "emptyDir": {}}))?);
                }
            }
        }
        spec.volumes = Some(volumes);
        let pod = TemporaryPod {
            name: &self.storage_pod,
            labels: labels(&self.options.release),
            node: None,
            lifetime: Some(LIFETIME_SECONDS),
        };
        Ok(pod.build_like(template))
    }
}

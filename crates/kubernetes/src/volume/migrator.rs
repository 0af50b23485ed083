//! Runs `bao operator migrate` in a pod of its own on a member's volume.

use std::time::Duration;

use futures_util::future::try_join3;
use futures_util::{AsyncBufReadExt, TryStreamExt};
use k8s_openapi::api::core::v1::Pod;
use kube::api::LogParams;
use tokio::time::{Instant, sleep, timeout};

use super::migrator_pod::{FINISH, MIGRATE, MigrationPod, NAME};
use crate::KubernetesPlatform;
use crate::api::labels::labels;
use crate::pods::status;
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::migration::{MigrationLog, SILENCE_TIMEOUT};
use baoctl_platform::{Error, Result};

/// Time for each container to start, and for the last to end, which syncs the Raft files.
const START_TIMEOUT: Duration = Duration::from_mins(5);
/// Seconds that a kubelet takes at least to end or start a pod, as measured.
pub(crate) const POD_SECONDS: f64 = 1.4;
/// The pod's overhead beside the work of `bao`, in starts of a server, as measured.
pub(crate) const MIGRATOR_STARTS: f64 = 2.5;
const POLL_INTERVAL: Duration = Duration::from_millis(250);

impl KubernetesPlatform {
    /// Scales the member away and migrates its data.
    pub async fn migrate(
        &self,
        member: &str,
        label: &str,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        let on_pebbledb = self.is_on_pebbledb(member).await?;
        self.discard_migrator(armed).await?;
        let pod = self.migrator(member, label, on_pebbledb).await?;
        let members = [member.to_owned()];
        if pod.spec.as_ref().is_none_or(|it| it.affinity.is_none()) {
            // The helper pod would keep the volume on its node.
            self.volumes.remove_helper(member).await?;
        }
        let migrated = async {
            self.cluster
                .create_pod(&pod, &self.layout.set, false)
                .await?;
            self.await_migrated(meter, armed).await
        };
        // A sealed server writes nothing, so it need not be gone before its data is read. Nor need
        // the helper pod, on the same node.
        let removed = Box::pin(self.volumes.remove_helper(member));
        try_join3(self.scale_away(&members, armed), removed, migrated).await?;
        self.discard_migrator(armed).await
    }

    /// Waits for the end of the migration, and fails without progress.
    async fn await_migrated(&self, meter: &dyn Meter, armed: &Armed) -> Result<()> {
        let (mut log, mut started, mut since) = (MigrationLog::default(), false, Instant::now());
        loop {
            let Some(pod) = self.pod(NAME).await? else {
                return Err(log.into_error(&format!("its pod {NAME} was deleted")));
            };
            match pod.status.as_ref().and_then(|it| it.phase.as_deref()) {
                Some("Succeeded") => return Ok(()),
                Some("Failed") => return Err(self.migration_error(&pod, log, meter).await),
                _ => {}
            }
            if status::instance_of(&pod, MIGRATE).is_some() {
                self.follow_log(&mut log, started, meter, armed).await?;
                (started, since) = (true, Instant::now());
            } else if since.elapsed() >= START_TIMEOUT {
                let state = status::explain_pod(&self.cluster, NAME, FINISH).await;
                let why = format!("its pod {NAME} makes no progress: {}", state.join("; "));
                return Err(log.into_error(&why));
            } else {
                meter.waiting(&status::container_state(&pod, FINISH));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reads the migration's log until that ends or breaks off.
    ///
    /// With `new_only` it skips the lines that exist.
    async fn follow_log(
        &self,
        log: &mut MigrationLog,
        new_only: bool,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        let params = LogParams {
            container: Some(MIGRATE.to_owned()),
            follow: true,
            tail_lines: new_only.then_some(0),
            ..LogParams::default()
        };
        let pods = self.cluster.api::<Pod>();
        // The pod's state shows the result.
        let Ok(stream) = pods.log_stream(NAME, &params).await else {
            return Ok(());
        };
        let mut lines = stream.lines();
        loop {
            match timeout(SILENCE_TIMEOUT, lines.try_next()).await {
                Ok(Ok(Some(line))) => log.add(line, meter),
                Ok(Ok(None) | Err(_)) => return Ok(()),
                Err(_) => {
                    self.discard_migrator(armed).await?;
                    return Err(std::mem::take(log).into_silence_error());
                }
            }
        }
    }

    async fn migration_error(&self, pod: &Pod, mut log: MigrationLog, meter: &dyn Meter) -> Error {
        let Some((name, ended)) = status::failed_container(pod) else {
            let message = pod.status.as_ref().and_then(|it| it.message.as_deref());
            return log.into_error(message.unwrap_or("its pod failed"));
        };
        for line in self.log_of(NAME, name, 5).await.unwrap_or_default() {
            log.add(line, meter);
        }
        log.into_error(&format!(
            "container `{name}` of its pod {NAME} ended with code {}: {}",
            ended.exit_code,
            ended.reason.as_deref().unwrap_or("no reason given")
        ))
    }

    /// Removes the migration's pod and waits until it is gone.
    ///
    /// The next migration removes its unfinished output.
    pub(crate) async fn discard_migrator(&self, armed: &Armed) -> Result<()> {
        self.cluster.discard::<Pod>(NAME, 1, armed).await
    }

    async fn migrator(&self, member: &str, label: &str, on_pebbledb: bool) -> Result<Pod> {
        let set = self.stateful_set().await?;
        let config = self.server_config().await?;
        let (pvc_template, _) = self.layout.pvc_template_of(&config.path)?;
        let server = self.pod(member).await?;
        MigrationPod {
            template: &set.spec.map_or_default(|spec| spec.template),
            config: &config,
            member,
            service: &self.layout.service,
            pvc_template,
            pvc: &self.volumes.pvc(member),
            helper_image: self.options.helper_image.as_deref(),
            node: server.and_then(|server| server.spec?.node_name).as_deref(),
            label,
            on_pebbledb,
            source: &self.volumes.source_path(),
        }
        .build(labels(&self.options.release))
    }
}

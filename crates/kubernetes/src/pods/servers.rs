//! Stops and restarts the members' servers.
//!
//! A StatefulSet recreates a deleted pod under the same name. So a pod is identified by its uid,
//! and a member that has to stay stopped is scaled away.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::try_join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::exits::Exits;
use super::probe;
use super::status::{self, instance_of, never_ran, unreported_instance};
use crate::api::client::{change, ignore_status};
use crate::api::exec::Shell;
use crate::api::objects::with_uid;
use crate::api::wait::{POLL_INTERVAL, tolerate_transient, wait_for, wait_until};
use crate::{KubernetesPlatform, volume};
use baoctl_bao::Node;
use baoctl_core::journal::Armed;
use baoctl_core::model::name_wait;
use baoctl_platform::{Error, Instance, Result, Servers, ensure};

/// Time for a pod to go: its grace period and some.
const DELETE_TIMEOUT: Duration = Duration::from_mins(3);
/// Time for a new pod to answer: scheduling, volume, image, start.
const START_TIMEOUT: Duration = Duration::from_mins(5);
/// Time for the controller to observe a changed StatefulSet.
const OBSERVE_TIMEOUT: Duration = Duration::from_mins(1);
/// Time for a killed container to end, as the API server sees it. An orderly shutdown takes as
/// long.
const KILL_TIMEOUT: Duration = Duration::from_secs(4);
const END_SERVER: &str = include_str!("end_server.sh");

/// Grace period in seconds. The server is sealed or no longer needed, and clients wait.
///
/// It is not 0: the API forgets such a pod at once, and its server may still run.
const GRACE: u32 = 1;
/// Time for a surplus pod to go. One that takes longer is on a node that does not answer.
const SURPLUS_TIMEOUT: Duration = Duration::from_secs(15);

#[async_trait]
impl Servers for KubernetesPlatform {
    fn members(&self) -> Vec<String> {
        (0..self.options.members)
            .map(|ordinal| self.layout.member(ordinal))
            .collect()
    }

    fn node(&self, member: &str) -> Result<Arc<dyn Node>> {
        Ok(Arc::new(self.shared_node(member)?))
    }

    async fn instance(&self, member: &str) -> Result<Option<Instance>> {
        self.layout.ordinal(member)?;
        let Some(pod) = self.pod(member).await? else {
            return Ok(None);
        };
        let container = &self.layout.container;
        let found = instance_of(&pod, container);
        if found.is_some() || pod.metadata.deletion_timestamp.is_some() {
            return Ok(found);
        }
        let status = self.shared_node(member)?.seal_status().await;
        let answers = status.err().is_none_or(|it| it.is_other_seal());
        Ok(unreported_instance(&pod, container).filter(|_| answers))
    }

    fn diagnosis_hint(&self, member: &str) -> String {
        let kubectl = self.cluster.kubectl();
        format!("see `{kubectl} describe pod {member}` and `{kubectl} logs {member} --previous`")
    }

    fn unseal_hint(&self, member: &str) -> Result<String> {
        let kubectl = self.cluster.kubectl();
        Ok(format!(
            "`{kubectl} exec -it {member} -- bao operator unseal` unseals it"
        ))
    }

    async fn log_tail(&self, member: &str, lines: usize) -> Result<Vec<String>> {
        self.layout.ordinal(member)?;
        self.log_of(member, &self.layout.container, lines).await
    }

    async fn stop_server(&self, member: &str, armed: &Armed) -> Result<()> {
        // The controller would recreate a pod that is only deleted.
        self.scale_away(&[member.to_owned()], armed).await
    }

    async fn restart_server(&self, member: &str, armed: &Armed) -> Result<()> {
        self.run_server(member, true, armed).await
    }

    async fn start_server(&self, member: &str, armed: &Armed) -> Result<()> {
        self.run_server(member, false, armed).await
    }

    /// Kills the server from within its container, which the kubelet restarts at once.
    ///
    /// It does this once only: before a second restart the kubelet waits.
    async fn force_restart(&self, member: &str, _: &Armed) -> Result<bool> {
        let Some(before) = self.instance(member).await?.filter(|it| it.restarts == 0) else {
            return Ok(false);
        };
        self.end_server(member).await;
        let has_ended = || async { Ok(self.instance(member).await?.as_ref() != Some(&before)) };
        if !wait_until(KILL_TIMEOUT, POLL_INTERVAL, has_ended).await? {
            return Ok(false);
        }
        self.await_answer(member, None).await?;
        Ok(true)
    }

    async fn stop_and_move_raft_aside(
        &self,
        members: &[String],
        label: &str,
        armed: &Armed,
    ) -> Result<()> {
        self.scale_away(members, armed).await?;
        let moves = members.iter().map(|member| async move {
            volume::move_raft_aside(&self.volumes, member, label, armed).await?;
            // A helper pod that stays would keep the volume on its node.
            self.volumes.remove_helper(member).await
        });
        try_join_all(moves).await.map(drop)
    }

    async fn restart_empty(&self, member: &str, label: &str, armed: &Armed) -> Result<()> {
        let ordinal = self.layout.ordinal(member)?;
        let old = self.pod(member).await?.and_then(|pod| pod.metadata.uid);
        volume::move_raft_aside(&self.volumes, member, label, armed).await?;
        if let Some(uid) = &old {
            // It still has the moved files open, and must not write to them.
            self.delete_pod(member, uid, armed).await?;
        }
        self.volumes.remove_helper(member).await?;
        self.scale_back(ordinal, armed).await?;
        self.await_answer(member, old.as_deref()).await
    }

    fn has_controller(&self) -> bool {
        true
    }

    async fn has_ordered_start(&self) -> Result<bool> {
        Ok(probe::has_ordered_start(&self.stateful_set().await?))
    }

    async fn prepare_follower(&self, member: &str, armed: &Armed) -> Result<Option<String>> {
        // Pods are large, and so is a future that holds some.
        Box::pin(self.place_follower(member, armed)).await
    }
}

impl KubernetesPlatform {
    /// Starts the member's server. A running one is replaced only if `replaces` is true.
    async fn run_server(&self, member: &str, replaces: bool, armed: &Armed) -> Result<()> {
        let ordinal = self.layout.ordinal(member)?;
        self.volumes.remove_helper(member).await?;
        self.scale_back(ordinal, armed).await?;
        self.await_observed().await?;
        let renewed = self.take_renewed(member);
        if let Some(pod) = self.pod(member).await?
            && let Some(uid) = pod.metadata.uid.as_deref()
        {
            let container = &self.layout.container;
            let runs = instance_of(&pod, container).is_some();
            let new = renewed || never_ran(&pod, container) || (runs && !replaces);
            if pod.metadata.deletion_timestamp.is_some() {
                self.await_deleted(member, uid).await?;
            } else if !(new && self.is_current(&pod).await?) {
                self.delete_pod(member, uid, armed).await?;
            }
        } else if ordinal > 0 {
            // A quota for the members has no room for this pod beside the helper of the first.
            self.volumes.remove_helper(&self.layout.member(0)).await?;
        }
        self.await_answer(member, None).await
    }

    /// Deletes the member's pod and waits until this pod is gone.
    pub(super) async fn stop_pod(&self, member: &str, armed: &Armed) -> Result<()> {
        if let Some(uid) = self.pod(member).await?.and_then(|pod| pod.metadata.uid) {
            self.delete_pod(member, &uid, armed).await?;
        }
        self.mark_renewed(member);
        Ok(())
    }

    /// Stops a member that the release no longer has. It does not wait for a dead node.
    pub(super) async fn stop_surplus_pod(&self, member: &str, armed: &Armed) -> Result<()> {
        let stopped = timeout(SURPLUS_TIMEOUT, self.stop_pod(member, armed));
        stopped.await.unwrap_or(Ok(()))
    }

    /// Ends the server from within its container.
    async fn end_server(&self, member: &str) {
        let shell = Shell::new(&self.cluster, member, &self.layout.container);
        // The shell dies with the container, so its result means nothing.
        let _ = timeout(KILL_TIMEOUT, shell.run(END_SERVER, &[])).await;
        self.forget_status_client(member);
    }

    /// Deletes a pod if it still has this uid, ends its server, and waits until it is gone.
    async fn delete_pod(&self, name: &str, uid: &str, armed: &Armed) -> Result<()> {
        let params = with_uid(Some(uid.to_owned())).grace_period(GRACE);
        let pods = self.cluster.api::<Pod>();
        let own = self.cluster.pod_name(name).await?;
        let deleted = pods.delete(&own, &params);
        let deleted = change(armed, format!("deleting pod {name}"), deleted).await;
        // After a conflict a new pod has the name: the old one is gone.
        let is_deleted = ignore_status(deleted, &[404, 409])?.is_some();
        if is_deleted && self.pod(name).await?.and_then(|it| it.uid()).as_deref() == Some(uid) {
            // Otherwise it runs for another 3 s: the chart's `preStop` hook sleeps, and the shell
            // that is process 1 passes no signal on.
            self.end_server(name).await;
        }
        self.await_deleted(name, uid).await
    }

    async fn await_deleted(&self, name: &str, uid: &str) -> Result<()> {
        let observe = || async {
            match self.pod(name).await {
                Ok(Some(pod)) if pod.metadata.uid.as_deref() == Some(uid) => Ok(Err(None)),
                Err(error) if error.is_transient() => Ok(Err(Some(error))),
                gone => gone.map(|_| Ok(())),
            }
        };
        let gone = wait_for(DELETE_TIMEOUT, POLL_INTERVAL, observe);
        match name_wait(format!("{name} to stop"), gone).await? {
            Ok(()) => Ok(()),
            Err(Some(error)) => Err(error),
            Err(None) => {
                let timeout = DELETE_TIMEOUT.as_secs();
                let why = format!("its old pod still exists after {timeout} s");
                Err(self.start_error(name, why).await)
            }
        }
    }

    /// True if a pod was created from the current template.
    pub(super) async fn is_current(&self, pod: &Pod) -> Result<bool> {
        let set = self.stateful_set().await?;
        let wanted = set.status.and_then(|status| status.update_revision);
        let label = pod.labels().get("controller-revision-hash");
        // A run does not change the template of a Deployment.
        Ok(self.cluster.has_deployment() || wanted.is_some() && wanted.as_ref() == label)
    }

    /// Waits until the controller has observed the current StatefulSet.
    ///
    /// Until then it creates pods from the old one.
    async fn await_observed(&self) -> Result<()> {
        let is_observed = || async {
            let set = self.stateful_set().await?;
            Ok(set.status.and_then(|it| it.observed_generation) >= set.metadata.generation)
        };
        ensure!(
            wait_until(OBSERVE_TIMEOUT, POLL_INTERVAL, is_observed).await?,
            "the controller did not observe StatefulSet {} within {} s: check that the controller manager runs",
            self.layout.set,
            OBSERVE_TIMEOUT.as_secs()
        );
        Ok(())
    }

    /// Waits until the member's server answers `sys/seal-status`, sealed or not.
    ///
    /// Its pod must not have the uid `old`. A server that exits twice with the same error ends the
    /// wait.
    async fn await_answer(&self, member: &str, old: Option<&str>) -> Result<()> {
        let node = self.shared_node(member)?;
        let exits = Mutex::new(Exits::default());
        let observe = || async {
            let Some(pod) = self.pod(member).await? else {
                return Ok(Err("the pod does not exist yet".to_owned()));
            };
            if pod.metadata.deletion_timestamp.is_some()
                || (old.is_some() && pod.metadata.uid.as_deref() == old)
            {
                return Ok(Err("the old pod is not gone yet".to_owned()));
            }
            let container = &self.layout.container;
            Ok(match node.seal_status().await {
                Ok(_) => {
                    self.volumes.note_answer(&pod);
                    Ok(())
                }
                Err(error) if error.is_other_seal() => Ok(()),
                Err(_) if instance_of(&pod, container).is_none() => {
                    if let Some(why) = exits.lock().await.find_repeated(self, &pod).await {
                        return Err(self.start_error(member, why).await);
                    }
                    Err(status::container_state(&pod, container))
                }
                Err(error) => Err(error.to_string()),
            })
        };
        let observe = || async { tolerate_transient(observe().await) };
        let answer = wait_for(START_TIMEOUT, POLL_INTERVAL, observe);
        let Err(last) = name_wait(format!("{member} to start"), answer).await? else {
            return Ok(());
        };
        let timeout = START_TIMEOUT.as_secs();
        let why = format!("its server did not answer within {timeout} s: {last}");
        Err(self.start_error(member, why).await)
    }

    async fn start_error(&self, member: &str, why: String) -> Error {
        self.explain_start(member, &self.layout.container, why)
            .await
    }

    /// Adds the pod's state, its events and a container's log to the reason why it did not start.
    pub(super) async fn explain_start(&self, pod: &str, container: &str, why: String) -> Error {
        let mut log = status::explain_pod(&self.cluster, pod, container).await;
        log.extend(self.log_of(pod, container, 5).await.unwrap_or_default());
        let member = pod.to_owned();
        Error::DidNotStart { member, why, log }
    }
}

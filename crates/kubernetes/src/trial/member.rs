//! A running trial member: waits for its states, and says in its own words why it failed.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use tokio::time::timeout;

use crate::KubernetesPlatform;
use crate::api::exec::Shell;
use crate::pods::status::{
    PodFault, START_TIMEOUT, await_pod, check_start, container_state, container_status,
    explain_pod, failed_container, instance_of,
};
use baoctl_bao::{Health, HttpNode, Keys, Node};
use baoctl_core::journal::Armed;
use baoctl_platform::{Error, Result, refused};

/// Time for each state after that.
const LIMIT: Duration = Duration::from_secs(45);
/// Time for a name server to answer.
const DNS_LIMIT: Duration = Duration::from_secs(8);
/// Lines of the log that are searched, and that are shown.
const SEARCHED: usize = 300;
const SHOWN: usize = 4;

/// A server in a trial pod.
pub(super) struct TrialMember<'a> {
    pub(super) platform: &'a KubernetesPlatform,
    pub(super) name: String,
    pub(super) node: HttpNode,
    /// Host names that it tries in vain, because those members are not in the trial.
    pub(super) absent: Vec<String>,
}

impl TrialMember<'_> {
    fn container(&self) -> &str {
        &self.platform.layout.container
    }

    /// Waits until the container runs; returns the address of the pod.
    pub(super) async fn await_address(&self) -> Result<String> {
        let observe = async |pod: Pod| {
            instance_of(&pod, self.container())?;
            pod.status?.pod_ip
        };
        self.await_state("does not start", START_TIMEOUT, observe)
            .await
    }

    /// Waits until the server answers.
    pub(super) async fn await_answer(&self) -> Result<()> {
        let observe = async |_| self.node.seal_status().await.ok().map(drop);
        let what = "does not answer (with `service_registration` it first has to reach the Kubernetes API: \
                    the network policies must allow that)";
        self.await_state(what, LIMIT, observe).await
    }

    /// Makes the server the leader of a new cluster, and writes to it.
    pub(super) async fn lead(&self, armed: &Armed) -> Result<Keys> {
        let status = self.node.seal_status().await;
        let status = self.or_explain("does not answer", status).await?;
        if status.initialized {
            let why = "initialises itself, as each empty member would: remove `initialize` from all files that it reads";
            return Err(self.failure(why).await);
        }
        let shares = u32::from(!status.recovery_seal);
        let keys = self.node.init(shares, shares, armed).await;
        let keys = self.or_explain("cannot be initialised", keys).await?;
        self.unseal(&keys, armed).await?;
        let observe =
            async |_| matches!(self.node.health().await, Ok(Health::Active)).then_some(());
        self.await_state("does not lead", LIMIT, observe).await?;
        let written = self.node.write_probe(&keys.token, armed).await;
        self.or_explain("refuses a write", written).await?;
        Ok(keys)
    }

    /// Lets the server join by its own `retry_join`. It unseals only when Raft has brought it the
    /// keyring.
    pub(super) async fn join(&self, keys: &Keys, armed: &Armed) -> Result<()> {
        let observe = async |_| {
            if self.node.seal_status().await.ok()?.initialized {
                return Some(true);
            }
            let log = self.log().await;
            log.iter().any(|it| it.contains("x509:")).then_some(false)
        };
        if !self.await_state("finds no leader", LIMIT, observe).await? {
            return Err(self.failure("refuses the certificate of its leader").await);
        }
        self.unseal(keys, armed).await?;
        let observe = async |_| (!self.node.seal_status().await.ok()?.sealed).then_some(());
        let what =
            "gets no data from its leader on Raft's port (`cluster_address` of the listener)";
        self.await_state(what, LIMIT, observe).await
    }

    async fn unseal(&self, keys: &Keys, armed: &Armed) -> Result<()> {
        for share in &keys.shares {
            match self.node.unseal(share, LIMIT, armed).await {
                Err(error) if error.is_outcome_unknown() => {}
                answer => drop(self.or_explain("cannot be unsealed", answer).await?),
            }
        }
        Ok(())
    }

    /// Waits until the readiness probe passes: a StatefulSet starts the next member only then.
    pub(super) async fn await_ready(&self) -> Result<()> {
        let is_ready =
            |pod: &Pod| container_status(pod, self.container()).is_some_and(|it| it.ready);
        let observe = async |pod: Pod| is_ready(&pod).then_some(());
        let what = "fails its readiness probe, so the next member would never start";
        self.await_state(what, LIMIT, observe).await
    }

    /// Returns the server's words if the Kubernetes API forbids it to label its pod.
    ///
    /// The server tries that before it answers. Any other failure of it is an error.
    pub(super) async fn find_denied_registration(&self) -> Result<Option<String>> {
        let observe = async |pod: Pod| {
            if pod.labels().keys().any(|it| it.ends_with("-initialized")) {
                return Some(None);
            }
            let mut log = self.log().await.into_iter();
            log.find(|it| it.contains("statuscode: 403")).map(Some)
        };
        let what = "cannot label its pod, so no Service would find the leader";
        self.await_state(what, LIMIT, observe).await
    }

    /// Checks that a name server answers the pod, and that it knows `host`.
    pub(super) async fn check_dns(&self, host: Option<&str>) -> Result<()> {
        let shell = Shell::new(&self.platform.cluster, &self.name, self.container());
        let ask = async |host: &str| {
            let address = format!("-address=http://{host}:{}", self.platform.port);
            let exit = timeout(DNS_LIMIT, shell.run_program(&["bao", "status", &address])).await;
            exit.ok().transpose().map(|it| it.map(|exit| exit.stderr))
        };
        let answer = match host {
            Some(host) => ask(host).await?,
            None => None,
        };
        let problem = match answer {
            Some(text) => text.contains("lookup ").then_some(text),
            // A policy may drop the connection itself. A name that does not exist needs none.
            None => match ask("baoctl-trial.svc.cluster.local.").await? {
                Some(text) => text.contains("read udp").then_some(text),
                None => Some("no name server answers".to_owned()),
            },
        };
        problem.map_or(Ok(()), |text| {
            Err(refused!(
                "{} cannot resolve the names of the members (see its `dnsPolicy`, and allow port 53 in the \
                 network policies): {}",
                self.name,
                text.trim()
            ))
        })
    }

    /// Observes until there is a result. A container that has ended ends the wait at once.
    async fn await_state<T, F: Future<Output = Option<T>>>(
        &self,
        otherwise: &str,
        limit: Duration,
        observe: impl Fn(Pod) -> F,
    ) -> Result<T> {
        let observe = &observe;
        // A member needs each of its containers.
        let observe = |pod: Pod| async move {
            let failed = failed_container(&pod).map(|(name, _)| container_state(&pod, name));
            match failed.or(check_start(&pod).err()) {
                Some(why) => Ok(Err(why)),
                None => observe(pod).await.map(Ok).ok_or(otherwise.to_owned()),
            }
        };
        let what = match await_pod(&self.platform.cluster, &self.name, limit, observe).await? {
            Ok(Ok(found)) => return Ok(found),
            Ok(Err(why)) | Err(PodFault::Stopped(why)) => format!("does not run: {why}"),
            Err(PodFault::Late(what)) => what,
        };
        Err(self.failure(&what).await)
    }

    async fn or_explain<T>(&self, what: &str, result: baoctl_bao::Result<T>) -> Result<T> {
        match result {
            Ok(value) => Ok(value),
            Err(error) if error.is_transient() && !self.platform.cluster.answers().await => {
                Err(error.into())
            }
            Err(error) => Err(self.failure(&format!("{what}: {error}")).await),
        }
    }

    /// Returns the log of the container that failed, or else the server's.
    async fn log(&self) -> Vec<String> {
        let pod = self.platform.pod(&self.name).await.unwrap_or_default();
        let failed = pod.as_ref().and_then(failed_container);
        let container = failed.map_or(self.container(), |(name, _)| name);
        let log = self.platform.log_of(&self.name, container, SEARCHED).await;
        let mut log = log.unwrap_or_default();
        log.retain(|line| !self.absent.iter().any(|it| line.contains(it)));
        log
    }

    /// Builds the error, with the last errors of the log, or else with the events of the pod.
    async fn failure(&self, what: &str) -> Error {
        let (errors, others): (Vec<_>, Vec<_>) = (self.log().await.into_iter())
            .filter(|it| !it.trim().is_empty())
            .partition(|it| it.to_ascii_lowercase().contains("err"));
        let mut lines = if errors.is_empty() { others } else { errors };
        lines.drain(..lines.len().saturating_sub(SHOWN));
        if lines.is_empty() {
            lines = explain_pod(&self.platform.cluster, &self.name, self.container()).await;
        }
        refused!("{} {what}\n  {}", self.name, lines.join("\n  "))
    }
}

//! The trial of the target: members as the switch will make them form a cluster before the outage.
//!
//! They are empty and have keys of their own. The copy of the data stays on the scratch node, whose
//! open `sys/raw` must not be on the network.

pub(super) mod config;
mod member;
mod pod;
mod policies;

use std::collections::{BTreeMap, BTreeSet};

use futures_util::FutureExt;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Pod, ResourceQuota, Service};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::ResourceExt;
use serde_json::{Value, json};

use self::member::TrialMember;
use self::pod::{LOOPBACK, TrialPods};
use super::KubernetesPlatform;
use super::api::client::unless_forbidden;
use super::api::fields::pod_of;
use super::api::labels::{labels, own_metadata};
use super::api::objects::from_json;
use super::network::ports::{may_select, test_labels, uncovered};
use super::pods::probe::accept_standbys;
use super::release::layout::server_container;
use super::release::target::ReleaseState;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, kubectl};
use baoctl_platform::chart::fields::list;
use baoctl_platform::chart::member::{NODE_ID, named_host};
use baoctl_platform::chart::policy::PLAIN;
use baoctl_platform::config::ServerConfig;
use baoctl_platform::config::hcl::Object;
use baoctl_platform::scratch::TestedNodeNames;
use baoctl_platform::{
    Error, RaftSwitch, Result, Servers, TriedTarget, bail, ensure, find_auto_seal, refused,
};

/// The beginning of the names of the trial's pods, `ConfigMap`s and `NetworkPolicy`.
const NAME: &str = "baoctl-trial";
/// The annotation of a StatefulSet whose servers cannot run without their sidecars or their volume.
const SKIP: &str = "baoctl/skip-trial";
/// The annotation with the sidecars that run in a trial too, separated by commas.
const SIDECARS: &str = "baoctl/trial-sidecars";

impl KubernetesPlatform {
    /// See [`baoctl_platform::ScratchServer::try_target`].
    pub(super) async fn run_trial(
        &self,
        switch: &RaftSwitch,
        nodes: TestedNodeNames<'_>,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<TriedTarget> {
        let set = &self.layout.set;
        let mut tried = TriedTarget {
            summary: "no trial member was started".to_owned(),
            warnings: Vec::new(),
            server_name: self.join_server_name(),
        };
        self.remove_trial(armed).await?;
        let live = self.stateful_set().await?;
        let effect = "only the outage will show whether its members start on Raft";
        if let Some(warning) = describe_skip(&live, effect) {
            tried.warnings.push(warning);
            return Ok(tried);
        }
        meter.waiting("trial members, made as the switch will make them");
        let release = self.render_switched(switch).await?;
        let formed = async {
            let warnings = &mut tried.warnings;
            let mut pods = self.prepare_trial(&release, warnings, armed).await?;
            if find_auto_seal(self).await.is_some() {
                pods.unseal_secret = "";
            }
            Box::pin(self.form_cluster(&pods, switch.replicas, nodes, &mut tried, armed)).await
        };
        let formed = Box::pin(formed).await;
        let removed = self.remove_trial(armed).await;
        let Err(Error::Refused(mut why)) = formed else {
            return formed.and(removed).map(|()| tried);
        };
        if why.contains("serviceaccount/token") {
            why += "\nOn Raft the server labels its pod for the leader's Service. That needs the token of its \
                    ServiceAccount: set `automountServiceAccountToken: true`.";
        }
        tried.warnings.insert(0, why);
        tried.warnings.extend(self.suggest_sidecars(&live));
        Err(refused!(
            "the members would fail during the outage. In a trial of them, {}\nNothing was sealed. Correct that and \
             resume; after a change of the release, roll back and start again. If the server only lacks what a trial has \
             not (sidecars, files on its data volume), skip the trial: {} annotate \
             statefulset {set} {SKIP}=true",
            tried.warnings.join("\n"),
            kubectl(self.cluster.context(), &self.options.namespace),
        ))
    }

    /// Says how a trial gets the sidecars that it has left out.
    pub(super) fn suggest_sidecars(&self, set: &StatefulSet) -> Option<String> {
        let (named, mut left) = (list_named_sidecars(set).ok()?, list_sidecars(set));
        left.retain(|it| !named.contains(it));
        let (kubectl, name) = (self.cluster.kubectl(), set.name_any());
        (!left.is_empty()).then(|| {
            format!(
                "The trial ran without these sidecars: {}. Name those that the server or its seal needs, but none that \
                 initialises or unseals: {kubectl} annotate --overwrite statefulset {name} {SIDECARS}=NAME,NAME",
                left.join(", ")
            )
        })
    }

    /// Builds a pod like a member of this release, for a server that is alone.
    pub(super) async fn build_like_member(
        &self,
        release: &ReleaseState,
        name: &str,
        node_id: &str,
        warnings: &mut Vec<String>,
        armed: &Armed,
    ) -> Result<Pod> {
        let mut pods = self.prepare_trial(release, warnings, armed).await?;
        pods.unseal_secret = "";
        let first = self.layout.member(0);
        let node = self.pod(&first).await?.and_then(|it| it.spec?.node_name);
        let mut pod = pods.build(name, &first, node.as_ref(), BTreeMap::new());
        for server in pod.spec.iter_mut().flat_map(|it| &mut it.containers) {
            server.readiness_probe = None;
            let variables = server.env.iter_mut().flatten();
            for variable in variables.filter(|it| NODE_ID.contains(&&*it.name)) {
                (variable.value, variable.value_from) = (Some(node_id.to_owned()), None);
            }
        }
        Ok(pod)
    }

    /// Finds the labels and host names of the trial pods, and puts them under the members'
    /// policies.
    async fn prepare_trial<'a>(
        &'a self,
        release: &'a ReleaseState,
        warnings: &mut Vec<String>,
        armed: &Armed,
    ) -> Result<TrialPods<'a>> {
        let members = self.policy_members(&release.set).await?;
        let (mut policies, _) = self.policies().await?;
        let mut trial = test_labels(&members, &self.cluster.list().await?, &policies);
        trial.labels.extend(labels(&self.options.release));
        let mut services: Vec<Service> = self.cluster.list().await?;
        if let Some(service) = services.iter().find(|it| may_select(it, &trial.labels)) {
            bail!(
                "Service {} would send clients to a trial member: add a label of the release to its selector",
                service.name_any()
            );
        }
        if let Some(spec) = policies::copy_policies(&members, &trial.labels, &policies) {
            let metadata = own_metadata(&self.trial_name(0), &self.options.release);
            let copy: NetworkPolicy = from_json(json!({"metadata": metadata, "spec": spec}))?;
            self.cluster.create(&copy, armed).await?;
        }
        policies.retain(|it| it["kind"] != PLAIN);
        warnings.extend(uncovered(&members, &trial, &policies).map(|it| {
            format!("{it} was not tried: it selects the members by a label that trial members cannot have")
        }));
        services.retain(|it| may_select(it, &members.labels));
        let specs = services.iter().filter_map(|it| it.spec.as_ref());
        let mut families = specs.filter_map(|it| it.ip_families.as_ref()?.first());
        Ok(TrialPods {
            release,
            config: ServerConfig::parse(&release.config)?,
            layout: &self.layout,
            config_map: &self.config_source.object,
            unseal_secret: &self.secrets.unseal,
            labels: trial.labels,
            real_hosts: self.real_hosts(&services),
            sidecars: list_named_sidecars(&self.stateful_set().await?)?,
            is_ipv6: families.next().is_some_and(|it| it == "IPv6"),
        })
    }

    /// Returns the names of the members and their Services, but for [`Self::resolved_host`].
    fn real_hosts(&self, services: &[Service]) -> BTreeSet<String> {
        let (service, namespace) = (&self.layout.service, &self.options.namespace);
        let members = self.members();
        let members = members.iter().map(|it| format!("{it}.{service}"));
        let mut hosts = BTreeSet::from_iter(self.layout.common_host());
        for name in members.chain(services.iter().map(ResourceExt::name_any)) {
            let ends = ["", ".svc", ".svc.cluster.local"];
            hosts.extend(ends.map(|end| format!("{name}.{namespace}{end}")));
            hosts.insert(name);
        }
        hosts.remove(&self.resolved_host());
        hosts
    }

    /// Returns an unusual name of the first member, which is left to the name server to test that.
    fn resolved_host(&self) -> String {
        let (first, service) = (self.layout.member(0), &self.layout.service);
        format!("{first}.{service}.{}", self.options.namespace)
    }

    /// Lets one member lead on the node of the source, and with several voters another one join it.
    async fn form_cluster(
        &self,
        pods: &TrialPods<'_>,
        voters: u32,
        nodes: TestedNodeNames<'_>,
        tried: &mut TriedTarget,
        armed: &Armed,
    ) -> Result<()> {
        let source = self.pod(&self.layout.member(0)).await?.unwrap_or_default();
        let node = source.spec.and_then(|it| it.node_name);
        let nodes = nodes.shared();
        // The leader starts beside the test pods if its node is known, and no quota counts them.
        let node = match node {
            Some(node) if !self.may_have_quota().await? => Some(node),
            node => node.or(nodes.clone().await.into_iter().next()),
        };
        let node = node.as_ref();
        let leader = self
            .start_trial_member(pods, 0, node, LOOPBACK, armed)
            .await?;
        let address = leader.await_address().await?;
        let start_follower = async {
            if voters == 1 {
                return Ok::<_, Error>(None);
            }
            let other = nodes.await.into_iter().find(|it| Some(it) != node);
            let follower = self.start_trial_member(pods, 1, other.as_ref(), &address, armed);
            Ok(Some((follower.await?, other)))
        };
        let lead = async {
            leader.await_answer().await?;
            let warning = self.check_registration(&leader, pods.release).await?;
            Ok::<_, Error>((warning, leader.lead(armed).await?))
        };
        let (elected, follower) = tokio::join!(lead, start_follower);
        let ((warning, keys), follower) = (elected?, follower?);
        tried.warnings.extend(warning);
        "a trial member of the new release leads".clone_into(&mut tried.summary);
        let Some((follower, other)) = follower else {
            return Ok(());
        };
        follower.await_address().await?;
        follower.await_answer().await?;
        let source_address = source.status.and_then(|it| it.pod_ip);
        let host = source_address.map(|_| self.resolved_host());
        follower.check_dns(host.as_deref()).await?;
        follower.join(&keys, armed).await?;
        let set = pods.release.set.spec.as_ref();
        if set.and_then(|it| it.pod_management_policy.as_deref()) != Some("Parallel") {
            // With `sealedcode` the pod is ready from its start, and for some probes longer.
            if let Some(path) = accept_standbys(&pods.release.set) {
                bail!(
                    "{} fails its readiness probe as a standby, so the next member would not start. \
                     Set the probe's path to '{path}'",
                    follower.name
                );
            }
            leader.await_ready().await?;
            follower.await_ready().await?;
        }
        let from = other.map_or_else(String::new, |it| format!(" from {it}"));
        tried.summary = format!("{}, and a second one joined it{from}", tried.summary);
        Ok(())
    }

    /// True unless the namespace is known to have no `ResourceQuota`.
    async fn may_have_quota(&self) -> Result<bool> {
        let quotas = unless_forbidden(self.cluster.list::<ResourceQuota>().await)?;
        Ok(quotas.is_none_or(|it| !it.is_empty()))
    }

    /// Creates a trial pod that finds the first member at the IP address `leader`.
    async fn start_trial_member(
        &self,
        pods: &TrialPods<'_>,
        ordinal: u32,
        node: Option<&String>,
        leader: &str,
        armed: &Armed,
    ) -> Result<TrialMember<'_>> {
        let (name, member) = (self.trial_name(ordinal), self.layout.member(ordinal));
        let first = self.internal_url(&self.layout.member(0));
        let (text, mut hosts) = config::redirect(&pods.release.config, &first)?;
        hosts.extend(named_host(&first));
        let is_follower = |host: &String| {
            let member = host.split('.').next().unwrap_or_default();
            self.layout.ordinal(member).is_ok_and(|it| it > 0)
        };
        let (absent, leaders): (Vec<_>, Vec<_>) = hosts.into_iter().partition(is_follower);
        let mut peers = BTreeMap::new();
        peers.extend(absent.iter().map(|it| (it.clone(), LOOPBACK.to_owned())));
        peers.extend(leaders.into_iter().map(|it| (it, leader.to_owned())));

        let files = self.copy_config_map(text).await?;
        let pod = pods.build(&name, &member, node, peers);
        self.create_server(&pod, files, armed).await?;
        Ok(TrialMember {
            platform: self,
            node: self.node_like(&member, &name)?,
            name,
            absent,
        })
    }

    /// Returns the members' `ConfigMap` with another configuration beside its other files.
    pub(super) async fn copy_config_map(&self, config: String) -> Result<ConfigMap> {
        let source = &self.config_source;
        let mut map: ConfigMap = self.cluster.find(&source.object).await?.unwrap_or_default();
        let files = map.data.get_or_insert_default();
        files.insert(source.key.clone(), config);
        Ok(map)
    }

    /// Creates the pod of a trial member or the scratch server, and a `ConfigMap` of its name.
    pub(super) async fn create_server(
        &self,
        pod: &Pod,
        mut files: ConfigMap,
        armed: &Armed,
    ) -> Result<()> {
        files.metadata = own_metadata(&pod.name_any(), &self.options.release);
        self.cluster.create(&files, armed).await?;
        self.cluster.create_pod(pod, &self.layout.set, false).await
    }

    /// Checks that the leader gets the label by which its Service finds it. Returns a warning.
    async fn check_registration(
        &self,
        leader: &TrialMember<'_>,
        release: &ReleaseState,
    ) -> Result<Option<String>> {
        let body = Object::parse(&release.config)?;
        let mut blocks = body.blocks(&["service_registration"]);
        let why = if blocks.any(|it| it.kind() == "kubernetes") {
            match leader.find_denied_registration().await? {
                Some(line) if !grants_labels(release) => format!(
                    "may not label its pod\n  {line}\nLet its ServiceAccount get and patch pods (with the chart, \
                     server.serviceAccount.serviceDiscovery.enabled)"
                ),
                _ => return Ok(None),
            }
        } else {
            "does not label its pod: add `service_registration \"kubernetes\" {}`".to_owned()
        };
        let name = &leader.name;
        let why = format!("{name} {why}. Otherwise the leader's Service leads nowhere.");
        // With that Service, the chart moves its Ingress and routes there.
        ensure!(!self.has_leader_service_in(&release.objects), "{why}");
        Ok(self.has_leader_service().await?.then_some(why))
    }

    fn trial_name(&self, ordinal: u32) -> String {
        format!("{NAME}-{}", self.layout.member(ordinal))
    }

    /// Lists what an interrupted trial has left.
    pub(super) async fn trial_leftovers(&self) -> Result<Vec<String>> {
        let (cluster, mut found) = (&self.cluster, Vec::new());
        for name in [0, 1].map(|it| self.trial_name(it)) {
            let kinds = [
                cluster.find::<Pod>(&name).await?.map(|_| "Pod"),
                cluster.find::<ConfigMap>(&name).await?.map(|_| "ConfigMap"),
                cluster.find::<NetworkPolicy>(&name).await?.map(|_| PLAIN),
            ];
            found.extend(kinds.into_iter().flatten().map(|it| format!("{it} {name}")));
        }
        Ok(found)
    }

    /// Removes the trial members, then their policy.
    pub(super) async fn remove_trial(&self, armed: &Armed) -> Result<()> {
        let (cluster, names) = (&self.cluster, [0, 1].map(|it| self.trial_name(it)));
        cluster.discard_all::<Pod>(&names, armed).await?;
        cluster.discard_all::<ConfigMap>(&names, armed).await?;
        cluster.discard::<NetworkPolicy>(&names[0], 0, armed).await
    }
}

/// Returns a warning with this effect, if the operator has switched trial members off.
pub(super) fn describe_skip(set: &StatefulSet, effect: &str) -> Option<String> {
    let (name, value) = (set.name_any(), set.annotations().get(SKIP)?);
    (value == "true").then(|| format!("StatefulSet {name} has the annotation {SKIP}: {effect}"))
}

/// Lists the containers that run beside the server.
fn list_sidecars(set: &StatefulSet) -> Vec<String> {
    let Some(pod) = pod_of(set) else {
        return Vec::new();
    };
    let native = pod
        .init_containers
        .iter()
        .flatten()
        .filter(|it| it.restart_policy.is_some());
    let others = pod
        .containers
        .iter()
        .filter(|it| Some(*it) != server_container(pod));
    native.chain(others).map(|it| it.name.clone()).collect()
}

/// Lists the sidecars of the annotation, and refuses a name that none has.
fn list_named_sidecars(set: &StatefulSet) -> Result<Vec<String>> {
    let names = set
        .annotations()
        .get(SIDECARS)
        .into_iter()
        .flat_map(|it| it.split([',', ' ']));
    let names: Vec<String> = names
        .filter(|it| !it.is_empty())
        .map(str::to_owned)
        .collect();
    let all = list_sidecars(set);
    if let Some(unknown) = names.iter().find(|it| !all.contains(it)) {
        bail!(
            "the annotation {SIDECARS} of the StatefulSet names {unknown:?}, and its sidecars are {all:?}: correct it"
        );
    }
    Ok(names)
}

/// True if the switch itself lets the servers label pods, which they may not do before it.
fn grants_labels(release: &ReleaseState) -> bool {
    let account = pod_of(&release.set)
        .and_then(|it| it.service_account_name.as_deref())
        .unwrap_or("default");
    let allows = |names: &Value, name: &str| list(names).any(|it| it == name || it == "*");
    let patches_pods =
        |rule: &Value| allows(&rule["resources"], "pods") && allows(&rule["verbs"], "patch");
    let objects = release.objects.iter();
    let mut roles = objects.filter(|it| list(&it["rules"]).any(patches_pods));
    roles.any(|role| {
        release.objects.iter().any(|binding| {
            binding["roleRef"]["name"] == role["metadata"]["name"]
                && list(&binding["subjects"]).any(|it| it["name"] == account)
        })
    })
}

//! A release in a cluster: how it is found, and what stays the same during a run.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};

use async_trait::async_trait;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Pod, Secret};
use kube::ResourceExt;
use tokio::sync::{Mutex as AsyncMutex, OnceCell};

use super::api::client::Cluster;
use super::api::forward::Forwards;
use super::api::labels::{RELEASE, is_ours};
use super::automation::owners::{helm_namespace, list_helm_releases};
use super::inspect;
use super::network::connections;
use super::pods::members::wanted_replicas;
use super::pods::scratch;
use super::release::driver::DriverKind;
use super::release::find::find_workload;
use super::release::helm::Helm;
use super::release::helm_driver::TriedUpgrade;
use super::release::layout::{ConfigKey, ServerLayout, source_of};
use super::secrets::{SecretStore, wipe};
use super::volume::access::{Options as VolumeOptions, VolumeAccess};
use super::volume::pebbledb::kept_in_store;
use baoctl_bao::{HttpNode, Transport};
use baoctl_core::files::{self, create_run_directory, file_error};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, StorageKind, Target};
use baoctl_platform::certificate::{is_valid_for, matching_name, sample_names};
use baoctl_platform::config::hcl::Object;
use baoctl_platform::config::{ServerConfig, has_storage};
use baoctl_platform::standbys::ConsistentReads;
use baoctl_platform::{LEAST_PEERS, Platform, Result, ScratchServer, Servers, refused};
use baoctl_storage::DigestList;

/// A volume claim template that no release has.
const NO_VOLUME: &str = "baoctl-none";

/// How to find a release, and what to use on it.
#[derive(Debug, Clone)]
pub struct Options {
    /// The kubeconfig for `helm`; `None` for its default.
    pub kubeconfig: Option<PathBuf>,
    /// The release's namespace.
    pub namespace: String,
    /// The release's name in its labels or in `helm`.
    pub release: String,
    /// The tool that changes the release's configuration; `None` for the one that fits.
    pub driver: Option<DriverKind>,
    /// Lets the driver `manifests` take fields from other managers.
    pub force_conflicts: bool,
    /// The release's chart: a directory, `repo/name` or `oci://...`; `None` for the installed one.
    pub chart: Option<String>,
    /// Values for the release on Raft, instead of generated ones.
    pub values: Option<PathBuf>,
    /// The Secret that the auto-unseal hook reads.
    pub unseal_secret: String,
    /// The image of helper pods; `None` for the server's own.
    pub helper_image: Option<String>,
    /// The directory for the run's own files.
    pub run_dir: PathBuf,
    /// The number of voters after the migration.
    pub members: u32,
    /// Creates nothing in the cluster, not even helper pods.
    pub observe_only: bool,
    /// True for a release whose data moves to another one.
    pub is_source: bool,
}

/// A release that gets the data of another one.
#[derive(Debug)]
pub(super) struct Successor {
    pub(super) release: String,
    /// What selects its members.
    pub(super) selector: BTreeMap<String, String>,
}

/// A release of the chart in a cluster, reached through the API server alone.
#[derive(Debug)]
pub struct KubernetesPlatform {
    pub(super) cluster: Cluster,
    pub(super) options: Options,
    pub(super) driver: DriverKind,
    pub(super) uid: String,
    pub(super) layout: ServerLayout,
    /// The `ConfigMap` key with the server's configuration.
    pub(super) config_source: ConfigKey,
    /// The port of the servers' API. A switch to Raft changes neither port nor TLS.
    pub(super) port: u16,
    pub(super) tls: bool,
    ca: Option<Vec<u8>>,
    /// The members' certificate.
    certificate: Option<Vec<u8>>,
    forwards: Forwards,
    /// For each member, the client that keeps a port-forward for its status.
    status_clients: Mutex<BTreeMap<String, HttpNode>>,
    pub(super) volumes: VolumeAccess,
    pub(super) helm: Helm,
    /// The upgrade that `helm` tried last.
    pub(super) tried_upgrade: AsyncMutex<Option<TriedUpgrade>>,
    pub(super) secrets: SecretStore,
    pub(super) reads: OnceLock<ConsistentReads>,
    /// Members whose pod this process deleted: their next pod is new.
    renewed: Mutex<HashSet<String>>,
    /// The last list of the sealed source's data directory, with the SHA-256 of what the script printed.
    pub(super) sealed_manifest: AsyncMutex<Option<(String, DigestList)>>,
    /// The length of the draft of a store that this process has put on the first volume.
    pub(super) staged_bytes: AsyncMutex<Option<u64>>,
    /// The release that this one's data moves to.
    pub(super) successor: Option<Successor>,
    /// True if the source is on `pebbledb`, once that is known.
    pub(super) source_on_pebbledb: OnceCell<bool>,
    /// True for a source on an external storage, which has no data volume.
    pub(super) is_external: bool,
    /// The pod that reaches such a storage. It has the name of the run's target, which removes it.
    pub(super) storage_pod: String,
}

impl KubernetesPlatform {
    /// Finds the release and reads what stays the same during a run. Changes nothing.
    pub async fn find(cluster: Cluster, options: Options) -> Result<Self> {
        if let Some(path) = &options.values {
            // `helm` reads it only at the switch.
            files::read_text(path).map_err(file_error("read", path))?;
        }
        let (cluster, set) = find_workload(cluster, &options).await?;
        let mut layout = ServerLayout::new(&set)?;
        layout.inline_config.take_if(|_| !options.is_source);
        let (config_source, mut text) = match layout.inline_config.clone() {
            Some(text) => (ConfigKey::default(), text),
            None => find_config(&cluster, &layout).await?,
        };
        if options.is_source && !has_storage(&Object::parse(&text)?) {
            // The charts recommend a second file, in a Secret, for a stanza with credentials.
            for flag in layout.command.split_whitespace() {
                let more = read_mounted(&cluster, &set, flag.strip_prefix("-config=")).await?;
                text.extend(["\n", &String::from_utf8_lossy(&more.unwrap_or_default())]);
            }
            layout.inline_config = Some(text.clone());
        }
        let config = ServerConfig::parse(&text)?;
        let is_external = options.is_source && config.is_external();
        let template = if is_external {
            NO_VOLUME
        } else {
            config.kind()?;
            layout.pvc_template_of(&config.path)?.0
        };
        let ca = layout.ca_file.as_deref().filter(|_| config.tls);
        let certificate = config.certificate.as_deref().filter(|_| config.tls);
        let volumes = VolumeAccess::new(
            &cluster,
            &layout.set,
            VolumeOptions {
                helper_image: options.helper_image.clone(),
                observe_only: options.observe_only,
                release: options.release.clone(),
                pvc_template: template.to_owned(),
                existing_pvc: layout.existing_pvcs.get(template).cloned(),
                data: config.path.clone(),
            },
        );
        let releases = list_helm_releases(&cluster, &options).await?;
        let of_flux = releases.first().and_then(helm_namespace);
        let found = || match DriverKind::of_object(&set.metadata) {
            DriverKind::Helm if of_flux.is_some() => DriverKind::Flux,
            other => other,
        };
        let driver = options.driver.unwrap_or_else(found);
        let helm_namespace = of_flux.unwrap_or_else(|| options.namespace.clone());
        Ok(Self {
            driver,
            uid: match set.uid().filter(|_| is_external) {
                Some(uid) => uid,
                None => volumes.uid(&layout.member(0)).await?,
            },
            is_external,
            storage_pod: format!("baoctl-storage-{}", options.release),
            forwards: Forwards::new(&cluster)?,
            status_clients: Mutex::default(),
            helm: Helm::new(&options, cluster.context(), helm_namespace),
            tried_upgrade: AsyncMutex::default(),
            sealed_manifest: AsyncMutex::default(),
            staged_bytes: AsyncMutex::default(),
            secrets: SecretStore::new(&cluster, &options.release, &options.unseal_secret),
            renewed: Mutex::default(),
            reads: OnceLock::new(),
            successor: None,
            source_on_pebbledb: OnceCell::new_with(config.kind().ok().and_then(kept_in_store)),
            port: config.port,
            tls: config.tls,
            ca: read_mounted(&cluster, &set, ca).await?,
            certificate: read_mounted(&cluster, &set, certificate).await?,
            volumes,
            config_source,
            layout,
            options,
            cluster,
        })
    }

    /// Finds another release in the namespace, whose data moves to this one.
    ///
    /// This release gets the keys of the other, so both have the same Secrets.
    pub async fn find_source(&self, release: &str) -> Result<Self> {
        let options = Options {
            release: release.to_owned(),
            driver: Some(DriverKind::Manual),
            chart: None,
            values: None,
            members: 1,
            is_source: true,
            ..self.options.clone()
        };
        let mut found = Self::find(self.cluster.clone(), options).await?;
        // Of a data directory only the first member has the data.
        if found.is_external || found.server_config().await?.kind()? == StorageKind::Raft {
            found.options.members = wanted_replicas(&found.stateful_set().await?).max(1);
        }
        let selector = self.stateful_set().await?.spec.map(|spec| spec.selector);
        Ok(Self {
            secrets: self.secrets.clone(),
            storage_pod: self.storage_pod.clone(),
            successor: selector.map(|it| Successor {
                release: self.options.release.clone(),
                selector: it.match_labels.unwrap_or_default(),
            }),
            ..found
        })
    }

    /// Returns the cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the release's name.
    pub fn release_name(&self) -> &str {
        &self.options.release
    }

    /// Returns the tool that changes the release's configuration.
    pub const fn driver(&self) -> DriverKind {
        self.driver
    }

    /// Returns the name of the Secret with the unseal keys, and its field if that was named.
    pub fn unseal_secret(&self) -> &str {
        &self.options.unseal_secret
    }

    /// Returns a client for the member's API, through a port-forward of its own.
    pub fn http_node(&self, member: &str) -> Result<HttpNode> {
        self.layout.ordinal(member)?;
        self.node_like(member, member)
    }

    /// Returns a client that asks for the member's status through one lasting port-forward.
    pub(super) fn shared_node(&self, member: &str) -> Result<HttpNode> {
        let mut node = self.http_node(member)?;
        // The old pod of a Deployment may still answer beside the new one.
        if !self.cluster.has_deployment() {
            let mut clients = self
                .status_clients
                .lock()
                .unwrap_or_else(PoisonError::into_inner);
            node.share_status_connection(match clients.entry(member.to_owned()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(self.http_node(member)?),
            });
        }
        Ok(node)
    }

    /// Forgets that port-forward, which may outlast the member's server for a moment.
    pub(super) fn forget_status_client(&self, member: &str) {
        let clients = self.status_clients.lock();
        clients
            .unwrap_or_else(PoisonError::into_inner)
            .remove(member);
    }

    /// Returns a client for the API in a pod that has the listener and certificate of a member.
    pub(super) fn node_like(&self, member: &str, pod: &str) -> Result<HttpNode> {
        let transport = Transport {
            socket: Some(self.forwards.socket(pod, self.port)?),
            ca_pem: self.ca.clone(),
            ..Transport::default()
        };
        Ok(HttpNode::over(pod, &self.url(member), &transport)?)
    }

    /// Returns a client for an API without TLS in any pod.
    pub(super) fn plain_node(&self, pod: &str, port: u16) -> Result<HttpNode> {
        let transport = Transport {
            socket: Some(self.forwards.socket(pod, port)?),
            ..Transport::default()
        };
        let url = format!("http://{pod}:{port}");
        Ok(HttpNode::over(pod, &url, &transport)?)
    }

    /// Returns the member's URL as the other members use it.
    pub(super) fn internal_url(&self, member: &str) -> String {
        let scheme = if self.tls { "https" } else { "http" };
        format!("{scheme}://{member}.{}:{}", self.layout.service, self.port)
    }

    /// Returns the member's URL. With TLS its host has to be a name in the certificate.
    fn url(&self, member: &str) -> String {
        if !self.tls {
            return self.internal_url(member);
        }
        let mut hosts = self.layout.hosts_of(member, &self.options.namespace);
        let certificate = self.certificate.as_deref();
        // A certificate that baoctl can read has a better name: the shell's may be for an Ingress.
        if let Some((_, name)) =
            baoctl_bao::read_variable("TLS_SERVER_NAME").filter(|_| certificate.is_none())
        {
            hosts.insert(0, name);
        }
        hosts.extend(certificate.into_iter().flat_map(sample_names));
        let named = certificate.and_then(|pem| matching_name(pem, &hosts));
        // Without a match the handshake fails, with an error that names those in the certificate.
        format!("https://{}:{}", named.unwrap_or(&hosts[0]), self.port)
    }

    /// Returns the name that a joining member expects in its leader's certificate.
    ///
    /// `None` if that is the leader's own host name.
    pub(super) fn join_server_name(&self) -> Option<String> {
        let common = self.layout.common_host().filter(|_| self.tls);
        let Some(pem) = self.certificate.as_deref() else {
            return common;
        };
        let common = common.filter(|it| is_valid_for(pem, it));
        let members = (0..self.options.members.max(LEAST_PEERS)).map(|it| self.layout.member(it));
        let mut hosts = members.map(|it| format!("{it}.{}", self.layout.service));
        if common.is_some() || hosts.all(|it| is_valid_for(pem, &it)) {
            return common;
        }
        let mut names = sample_names(pem);
        names.sort_by_key(|it| it == "localhost");
        names.push("127.0.0.1".to_owned());
        names.into_iter().find(|it| is_valid_for(pem, it))
    }

    /// Reads the text of the server's configuration.
    pub(super) async fn config_text(&self) -> Result<String> {
        let source = &self.config_source;
        if let Some(text) = self.layout.inline_config.clone() {
            return Ok(text);
        }
        String::from_utf8(read_key(&self.cluster, source).await?)
            .map_err(|_| refused!("{} of {} is not UTF-8 text", source.key, source.object))
    }

    /// Reads the server's configuration.
    pub(super) async fn server_config(&self) -> Result<ServerConfig> {
        ServerConfig::parse(&self.config_text().await?)
    }

    /// Notes that the member's next pod is a new one.
    pub(super) fn mark_renewed(&self, member: &str) {
        let mut renewed = self.renewed.lock().unwrap_or_else(PoisonError::into_inner);
        renewed.insert(member.to_owned());
    }

    /// Removes that note; returns whether it was there.
    pub(super) fn take_renewed(&self, member: &str) -> bool {
        let mut renewed = self.renewed.lock().unwrap_or_else(PoisonError::into_inner);
        renewed.remove(member)
    }

    /// True if baoctl made the object for this release. Where no label says which release it is
    /// of, its name does.
    fn is_own(&self, object: &impl ResourceExt) -> bool {
        let release = object.labels().get(RELEASE);
        is_ours(object) && release.is_none_or(|it| *it == self.options.release)
    }

    /// Removes the helper pod beside the source while that serves.
    ///
    /// The pod can be created again, but it keeps the volume on its node and the node from being
    /// drained.
    pub async fn remove_source_helper(&self) -> Result<()> {
        self.remove_storage_pod().await?;
        self.volumes.remove_helper(&self.layout.member(0)).await
    }

    /// Removes the helper pods beside all members.
    async fn remove_helpers(&self) -> Result<()> {
        for member in self.members() {
            self.volumes.remove_helper(&member).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl Platform for KubernetesPlatform {
    fn scheduler(&self) -> Option<&dyn baoctl_platform::Scheduler> {
        Some(self)
    }

    fn repairs(&self) -> Option<&dyn baoctl_platform::Repairs> {
        Some(self)
    }

    fn stores(&self) -> Option<&dyn baoctl_platform::Stores> {
        Some(self)
    }

    fn surroundings(&self) -> Option<&dyn baoctl_platform::Surroundings> {
        Some(self)
    }

    fn deployments(&self) -> Option<&dyn baoctl_platform::Deployments> {
        Some(self)
    }

    async fn read_storage_option(&self, name: &str) -> Result<Option<String>> {
        baoctl_platform::external::read_option(&self.config_text().await?, name)
    }

    fn target(&self) -> Target {
        Target {
            platform: "kubernetes".to_owned(),
            context: self.cluster.context().to_owned(),
            namespace: self.options.namespace.clone(),
            release: self.options.release.clone(),
            uid: self.uid.clone(),
        }
    }

    fn address(&self) -> String {
        let scheme = if self.tls { "https" } else { "http" };
        let (member, service) = (self.layout.member(0), &self.layout.service);
        let (namespace, port) = (&self.options.namespace, self.port);
        format!("{scheme}://{member}.{service}.{namespace}:{port} (by port-forward)")
    }

    async fn answers(&self) -> bool {
        self.cluster.answers().await
    }

    fn run_dir(&self) -> &Path {
        // This method cannot return an error. A directory that cannot be created shows at its first
        // use.
        let _ = create_run_directory(&self.options.run_dir);
        &self.options.run_dir
    }

    async fn inspect(&self) -> Result<Vec<Finding>> {
        if self.options.is_source {
            return inspect::inspect_source(self).await;
        }
        Box::pin(inspect::inspect_release(self, true)).await
    }

    async fn inspect_guard_rails(&self, answering: &[String]) -> Result<Vec<Finding>> {
        Box::pin(inspect::guard_rails::inspect(self, answering)).await
    }

    async fn leftovers(&self) -> Result<Vec<String>> {
        let mut found = Vec::new();
        let helpers = self.members().into_iter();
        let helpers = helpers.map(|it| VolumeAccess::helper_name(&it));
        if self.options.is_source {
            for name in helpers {
                found.extend(self.pod(&name).await?.map(|_| format!("Pod {name}")));
            }
            return Ok(found);
        }
        let others = self
            .test_pods()
            .into_iter()
            .chain([self.job_helper_name(), scratch::NAME.to_owned()]);
        for name in helpers.chain(others) {
            let pod = self.pod(&name).await?;
            if pod.is_some_and(|pod| self.is_own(&pod)) {
                found.push(format!("Pod {name}"));
            }
        }
        for name in [scratch::NAME, connections::NAME] {
            let map: Option<ConfigMap> = self.cluster.find(name).await?;
            if map.is_some_and(|map| self.is_own(&map)) {
                found.push(format!("ConfigMap {name}"));
            }
        }
        found.extend(self.trial_leftovers().await?);
        // The members may need the policy until Git has one of its own.
        let policy = self.find_needless_policy().await?;
        found.extend(policy.map(|it| format!("NetworkPolicy {it}")));
        let copies = self.job_copies().await?;
        found.extend(copies.into_iter().map(|copy| format!("Job {copy}")));
        Ok(found)
    }

    async fn remove_leftovers(&self, armed: &Armed) -> Result<()> {
        if self.options.is_source {
            return self.remove_helpers().await;
        }
        let found = self.leftovers().await?;
        if found.iter().any(|it| it.ends_with(scratch::NAME)) {
            self.discard_scratch(armed).await?;
        }
        if found.iter().any(|it| it.contains(connections::NAME)) {
            self.remove_test_pods(armed).await?;
        }
        self.remove_trial(armed).await?;
        self.remove_needless_policy(armed).await?;
        for copy in self.job_copies().await? {
            self.remove_job_copy(&copy, armed).await?;
        }
        let helper = self.job_helper_name();
        self.cluster.discard::<Pod>(&helper, 1, armed).await?;
        self.remove_helpers().await
    }
}

/// Finds the server's configuration: the file that the command names, or else the only `.hcl` or
/// `.json`.
pub(super) async fn find_config(
    cluster: &Cluster,
    layout: &ServerLayout,
) -> Result<(ConfigKey, String)> {
    let mut found = Vec::new();
    for (map, mount) in &layout.config_maps {
        let Some(read) = cluster.find::<ConfigMap>(map).await? else {
            continue;
        };
        for (key, text) in read.data.into_iter().flatten() {
            let path = format!("{}/{key}", mount.trim_end_matches('/'));
            let named = layout.command.contains(&path);
            if named || [".hcl", ".json"].iter().any(|end| key.ends_with(end)) {
                let source = ConfigKey {
                    object: map.clone(),
                    secret: false,
                    key,
                };
                found.push((named, source, text));
            }
        }
    }
    found.sort_by_key(|(named, ..)| !named);
    let certain = found.len() == 1 || found.iter().filter(|(named, ..)| *named).count() == 1;
    match found.into_iter().next() {
        Some((_, source, text)) if certain => Ok((source, text)),
        _ => {
            let maps = layout.config_maps.iter().map(|(map, _)| map.as_str());
            Err(refused!(
                "cannot find the server's configuration: StatefulSet {} has to mount one ConfigMap with it (it mounts: {})",
                layout.set,
                maps.collect::<Vec<_>>().join(", ")
            ))
        }
    }
}

/// Reads a file of the server's container; `None` if no `ConfigMap` or Secret is mounted there.
async fn read_mounted(
    cluster: &Cluster,
    set: &StatefulSet,
    file: Option<&str>,
) -> Result<Option<Vec<u8>>> {
    match file.and_then(|file| source_of(set, file)) {
        Some(source) => read_key(cluster, &source).await.map(Some),
        None => Ok(None),
    }
}

/// Reads one key of a `ConfigMap` or Secret.
async fn read_key(cluster: &Cluster, source: &ConfigKey) -> Result<Vec<u8>> {
    let name = &source.object;
    let value = if source.secret {
        let mut secret: Secret = cluster.get(name).await?;
        let value = secret.data.as_mut().and_then(|it| it.remove(&source.key));
        // A private key may stand beside a certificate.
        wipe(&mut secret);
        value.map(|bytes| bytes.0)
    } else {
        let map: ConfigMap = cluster.get(name).await?;
        let value = map.data.unwrap_or_default().remove(&source.key);
        value.map(String::into_bytes)
    };
    value.ok_or_else(|| refused!("{name} has no key {}", source.key))
}

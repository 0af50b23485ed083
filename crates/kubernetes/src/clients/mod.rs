//! Clients of the server: what External Secrets syncs with it, and workloads that have its address.

mod addresses;
mod states;
pub(super) mod unsealers;

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::ResourceExt;
use kube::api::{Api, ApiResource, DynamicObject, ListParams};
use serde_json::json;

use self::addresses::Addresses;
use self::states::{Workloads, count_failures, synced_client};
use self::unsealers::is_unsealer;
use super::KubernetesPlatform;
use super::api::apply::merge_patch;
use super::api::client::{ignore_missing, unless_forbidden};
use super::api::dynamic::visit_pages;
use super::api::labels::is_ours;
use baoctl_core::journal::Armed;
use baoctl_platform::{Client, Clients, FoundClients, Result};

const EXTERNAL_SECRETS: &str = "external-secrets.io";
const GENERATORS: &str = "generators.external-secrets.io";
/// Kinds that have an address for others, with their API group.
const SOURCES: [(&str, &str); 7] = [
    (EXTERNAL_SECRETS, "SecretStore"),
    (EXTERNAL_SECRETS, "ClusterSecretStore"),
    (GENERATORS, "VaultDynamicSecret"),
    (GENERATORS, "Webhook"),
    (GENERATORS, "ClusterGenerator"),
    ("secrets-store.csi.x-k8s.io", "SecretProviderClass"),
    ("", "ConfigMap"),
];
/// Kinds that External Secrets syncs.
const SYNCED: [&str; 2] = ["ExternalSecret", "PushSecret"];
/// A kind of each system that may not be installed.
const SYSTEMS: [(&str, &str); 2] = [
    ("SecretProviderClass", "the Secrets Store CSI driver"),
    (SYNCED[0], "External Secrets"),
];
/// The annotation whose change makes the controller sync, as its documentation has it.
const FORCE_SYNC: &str = "force-sync";

impl KubernetesPlatform {
    /// Finds the clients, and the workloads that unseal the servers.
    pub(super) async fn search_clients(&self) -> Result<(FoundClients, Vec<Client>)> {
        let mut addresses = Addresses::new(&self.layout.set, &self.options.namespace)?;
        let mut found = FoundClients::default();
        for (group, kind) in SOURCES {
            let visit = |object| addresses.add_source(kind, &object);
            self.search(group, kind, &mut found, visit).await?;
        }
        let mut clients = Vec::new();
        for kind in SYNCED {
            let visit = |object| {
                if let Some(service) = addresses.find(&object) {
                    let client = synced_client(kind, &object);
                    clients.push(Client { service, ..client });
                }
            };
            self.search(EXTERNAL_SECRETS, kind, &mut found, visit)
                .await?;
        }
        let (mut workloads, mut unsealers) = (Workloads::default(), Workloads::default());
        let visit = |pod| {
            if self.is_own_pod(&pod) {
                return;
            }
            let service = addresses.find(&pod);
            if is_unsealer(&pod, &self.options.namespace, service.is_some()) {
                unsealers.add_pod(&pod, String::new(), None);
            }
            if let Some(service) = service {
                workloads.add_pod(&pod, service, None);
            }
        };
        self.search("", "Pod", &mut found, visit).await?;
        clients.extend(workloads.into_clients());
        let unsealers = unsealers.into_clients().collect();
        Ok((FoundClients { clients, ..found }, unsealers))
    }

    /// Visits each object of a kind, or says why it cannot.
    async fn search(
        &self,
        group: &str,
        kind: &'static str,
        found: &mut FoundClients,
        visit: impl FnMut(DynamicObject) + Send,
    ) -> Result<()> {
        let visited = self.cluster.visit_everywhere(group, kind, visit).await;
        match unless_forbidden(visited)? {
            None => found.forbidden.push(kind),
            Some(false) => {
                let system = SYSTEMS.iter().find(|it| it.0 == kind);
                found.absent.extend(system.map(|it| it.1));
            }
            Some(true) => {}
        }
        Ok(())
    }

    /// True for the servers themselves, and for pods of a run.
    fn is_own_pod(&self, pod: &DynamicObject) -> bool {
        let mut owners = pod.owner_references().iter();
        is_ours(pod)
            || pod.namespace().as_ref() == Some(&self.options.namespace)
                && owners.any(|it| it.kind == "StatefulSet" && it.name == self.layout.set)
    }

    /// Counts the failures that External Secrets recorded, by namespace and name.
    async fn failures_of(
        &self,
        kind: &str,
        since: Timestamp,
    ) -> Result<BTreeMap<(String, String), u64>> {
        let mut failures = BTreeMap::new();
        let events: Api<Event> = Api::all(self.cluster.client());
        let selector = format!("involvedObject.kind={kind},type=Warning");
        let params = ListParams::default().fields(&selector);
        let visit = |event: Event| {
            let count = count_failures(&event, since);
            let object = event.involved_object;
            let object = (object.namespace, object.name);
            let object = (object.0.unwrap_or_default(), object.1.unwrap_or_default());
            *failures.entry(object).or_default() += count;
        };
        unless_forbidden(visit_pages(&events, params, "listing events", visit).await)?;
        Ok(failures)
    }
}

#[async_trait]
impl Clients for KubernetesPlatform {
    async fn find_clients(&self) -> Result<FoundClients> {
        Ok(self.search_clients().await?.0)
    }

    async fn client_states(
        &self,
        known: &[Client],
        since: Option<Timestamp>,
    ) -> Result<Vec<Client>> {
        let mut states = Vec::new();
        for kind in SYNCED {
            if !known.iter().any(|it| it.kind == kind) {
                continue;
            }
            let mut failures = match since {
                Some(since) => self.failures_of(kind, since).await?,
                None => BTreeMap::new(),
            };
            let visit = |object| {
                let client = synced_client(kind, &object);
                let name = (client.namespace.clone(), client.name.clone());
                let failures = failures.remove(&name).unwrap_or_default();
                states.push(Client { failures, ..client });
            };
            let all = self.cluster.visit_everywhere(EXTERNAL_SECRETS, kind, visit);
            all.await?;
        }
        let with_pods = known.iter().filter(|it| !SYNCED.contains(&&*it.kind));
        let mut workloads = Workloads::default();
        with_pods.clone().for_each(|it| workloads.add(it));
        let pods = ApiResource::erase::<Pod>(&());
        for namespace in with_pods.map(|it| &it.namespace).collect::<BTreeSet<_>>() {
            let pods = self.cluster.dynamic(namespace, &pods);
            let doing = format!("listing pods in {namespace}");
            let visit = |pod| workloads.add_pod(&pod, String::new(), since);
            visit_pages(&pods, ListParams::default(), &doing, visit).await?;
        }
        states.extend(workloads.into_clients());
        let names: BTreeSet<String> = known.iter().map(Client::to_string).collect();
        states.retain(|it| names.contains(&it.to_string()));
        Ok(states)
    }

    async fn sync_client(&self, client: &Client, armed: &Armed) -> Result<()> {
        let resource = self.cluster.resource(EXTERNAL_SECRETS, &client.kind);
        let Some(resource) = resource.await? else {
            return Ok(());
        };
        let now = Timestamp::now().as_millisecond().to_string();
        let patch = json!({"metadata": {"annotations": {FORCE_SYNC: now}}});
        let api = self.cluster.dynamic(&client.namespace, &resource);
        let doing = format!("syncing {client}");
        ignore_missing(merge_patch(&api, &client.name, &patch, doing, armed).await).map(drop)
    }
}

//! The release's configuration, and its switch between storages.

use std::collections::BTreeMap;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::config::seal;
use super::standbys::Standbys;
use super::{Platform, Result, ServerSettings};
use baoctl_bao::{AuditDevice, SealStatus};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, Meter, StorageKind};

/// The release as it is configured, which may differ from what runs (`OnDelete`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    /// The storage stanza. An external storage is read as files, and counts as `file`.
    pub storage: StorageKind,
    /// Members that should exist.
    pub replicas: u32,
    /// Version of the server's program or image.
    #[serde(deserialize_with = "baoctl_core::model::read_version")]
    pub version: String,
    /// Changes with each applied configuration. A rollback returns to it.
    pub revision: String,
    /// The audit stanzas, by path.
    pub audit: BTreeMap<String, AuditDevice>,
    /// The stanzas `seal`, `plugin "kms"`, `initialize` and `ha_storage` in force, with their labels.
    ///
    /// The stanza of an external storage is one too.
    pub foreign_stanzas: Vec<String>,
    /// A fingerprint of the servers' configuration. Empty where it follows from the other fields.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub config: String,
}

impl Release {
    /// Returns the label of the first of [`Self::foreign_stanzas`] with this name.
    pub fn find_stanza(&self, name: &str) -> Option<&str> {
        let mut stanzas = self.foreign_stanzas.iter();
        Some(
            stanzas
                .find_map(|it| it.strip_prefix(name))?
                .trim_matches([' ', '"']),
        )
    }

    /// Returns the name of its storage, also of an external one.
    pub fn storage_name(&self) -> &str {
        self.find_stanza("storage").unwrap_or(self.storage.name())
    }

    /// Says what to do about a server that runs the version or image `running` and not this one.
    pub fn describe_version_change(&self, running: &str) -> String {
        let tag = running
            .split('@')
            .next()
            .and_then(|it| it.rsplit(':').next());
        let is_older = |it: &str| {
            it.starts_with(|it: char| it.is_ascii_digit()) && !self.storage.is_served_by(it)
        };
        if self.storage == StorageKind::Pebbledb && tag.is_some_and(is_older) {
            return format!(
                "do not restart it: it would start empty, on pebbledb storage. Return to {running} and its \
                 configuration first, on Kubernetes with `helm rollback`, then migrate"
            );
        }
        if self.storage.is_served_by(&self.version) || self.find_stanza("storage").is_some() {
            return "restart it first, so that it runs the configured version: a migration must \
                    not change the version as well"
                .to_owned();
        }
        format!(
            "do not restart it: OpenBao {} has no {} storage, and would not start. Return to \
             {running} first, on Kubernetes with `helm rollback`, then migrate",
            self.version,
            self.storage.name()
        )
    }

    /// Lists what has changed between this release and `now`; empty if nothing has.
    pub fn drift(&self, now: &Self) -> Vec<String> {
        let replicas = [self.replicas.to_string(), now.replicas.to_string()];
        let parts = [
            ("replicas", &replicas[0], &replicas[1]),
            ("version", &self.version, &now.version),
            ("configuration", &self.config, &now.config),
            ("revision", &self.revision, &now.revision),
        ];
        let changed = parts.iter().filter(|(_, then, now)| then != now);
        changed
            .map(|(what, then, now)| format!("{what} was {then}, is now {now}"))
            .collect()
    }
}

/// Returns the type of the seal by which the servers unseal themselves; `None` if they take shares.
///
/// A server that runs knows that, also where a variable or a file that baoctl does not read names it.
pub async fn find_auto_seal(platform: &dyn Platform) -> Option<String> {
    let first = platform.members().into_iter().next()?;
    if matches!(platform.instance(&first).await, Ok(Some(_)))
        && let Ok(status) = platform.node(&first).ok()?.seal_status().await
    {
        return status.recovery_seal.then_some(status.kind);
    }
    let release = platform.release().await.ok()?;
    release.find_stanza("seal").map(str::to_owned)
}

/// Says what unseals a member that has this status.
pub fn describe_unseal(
    platform: &dyn Platform,
    member: &str,
    status: &SealStatus,
) -> Result<String> {
    if status.recovery_seal {
        return Ok(format!(
            "a restart unseals it, if its seal works: {}",
            platform.diagnosis_hint(member)
        ));
    }
    platform.unseal_hint(member)
}

/// Raft's settings for how often autopilot looks at the peers, and how often it promotes them.
///
/// The defaults are 2 s and 10 s, for which a new peer waits. An idle leader then uses 2.05 % of a
/// core, instead of 1.90 %.
pub const AUTOPILOT_INTERVALS: [(&str, &str); 2] = [
    ("autopilot_update_interval", "200ms"),
    ("autopilot_reconcile_interval", "250ms"),
];

/// Members that the configuration names at least, as those by which a new one joins.
///
/// A single voter names them too: then others can be added without a change of its configuration.
pub const LEAST_PEERS: u32 = 3;

/// A change of the release to Raft.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftSwitch {
    /// Members that should exist afterwards.
    pub replicas: u32,
    /// `max_entry_size` in bytes, if the data has values over the default of 1 MiB.
    pub max_entry_size: Option<u64>,
    /// Raft's `performance_multiplier`.
    pub performance_multiplier: u32,
    /// Keeps clients out, and opens `sys/raw`. Only the switch of a recorded run has that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub isolated: bool,
    /// The version of the servers afterwards; `None` keeps it. See [`ReleaseControl::can_set_version`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

impl RaftSwitch {
    /// Returns the usual switch to `replicas` members.
    pub const fn new(replicas: u32, max_entry_size: Option<u64>) -> Self {
        Self {
            replicas,
            max_entry_size,
            // The server's default, 5, is for slow hardware. 1 makes init, election and failover
            // some five times faster.
            performance_multiplier: 1,
            isolated: false,
            version: None,
        }
    }
}

/// The calls and changes of a switch to Raft, tried without changing anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwitchPlan {
    /// The calls, one line each.
    pub calls: Vec<String>,
    /// A unified diff of the server's configuration.
    pub diff: String,
    /// True if the operator has to make the calls.
    pub is_manual: bool,
}

impl SwitchPlan {
    /// Returns calls that baoctl makes, with their change of a text. `label` names the new text.
    pub fn new(calls: Vec<String>, name: &str, texts: [&str; 2], label: &str) -> Self {
        let [now, then] = ["now", label].map(|it| format!("{name} ({it})"));
        Self {
            calls,
            diff: seal::diff(texts[0], texts[1], [&now, &then], 3),
            is_manual: false,
        }
    }
}

/// The release before its change: all that is needed to return to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousRelease {
    /// Its revision.
    pub revision: String,
    /// Its contents, where no other tool keeps them. Its form is the platform's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<Value>,
}

impl PreviousRelease {
    /// Returns the operator's file that the run has changed on a host.
    pub fn changed_file(&self) -> Option<&str> {
        self.content.as_ref()?["file"].as_str()
    }

    /// True if baoctl cannot write that file, so that the operator changes it.
    pub fn is_manual(&self) -> bool {
        self.content.as_ref().is_some_and(|it| it["manual"] == true)
    }
}

/// The direction in which the release changes.
#[derive(Debug, Clone, Copy)]
pub enum ReleaseChange<'a> {
    /// To Raft.
    SwitchToRaft(&'a RaftSwitch),
    /// Back to the previous release.
    SwitchBack,
}

/// A Service by which clients reach the members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientService {
    /// Its name.
    pub name: String,
    /// The only member that it sends clients to; `None` if it is every member.
    pub only: Option<String>,
}

/// What only a release in a cluster has: records and objects beside those of its servers.
#[async_trait]
pub trait ClusterRelease: Send + Sync {
    /// Makes the platform's checks for a run that leaves the unseal key where it is.
    async fn inspect_with_key(&self) -> Result<Vec<Finding>>;
    /// Describes [`Self::tidy_up`]; `None` if it has nothing to do.
    fn describe_tidy_up(&self, previous: &PreviousRelease) -> Option<String>;
    /// Completes [`ReleaseControl::switch_back`] with what clients need not wait for.
    ///
    /// Returns a manual step if that fails.
    async fn tidy_up(&self, previous: &PreviousRelease, armed: &Armed) -> Option<String>;
    /// True if that release has the seal stanzas of today's.
    async fn has_same_seal(&self, previous: &PreviousRelease) -> Result<bool>;
    /// Returns the `path` of the storage stanza, if it has one.
    async fn read_storage_path(&self) -> Result<Option<String>>;
    /// Returns the name of the StatefulSet, the servers' configuration, and helm's values or null.
    async fn read_installed(&self) -> Result<Option<(String, String, serde_json::Value)>>;
    /// Returns the image of the servers.
    fn get_image(&self) -> Option<&str>;
    /// Tries [`ReleaseControl::route_clients`] without changing anything.
    async fn try_route(&self, service: &str, to: &str) -> Result<()>;
    /// Lists the reconcilers that apply the unseal Secret, each with the commit that it has fetched.
    async fn list_key_writers(&self) -> Result<Vec<(super::Automation, Option<String>)>>;
}

/// Reads the release's configuration and switches it between storages.
#[async_trait]
pub trait ReleaseControl: Send + Sync {
    /// Returns the release as it is configured now.
    async fn release(&self) -> Result<Release>;
    /// Returns the name of a member in its Raft cluster.
    fn node_id(&self, member: &str) -> Result<String> {
        Ok(member.to_owned())
    }
    /// Returns all that is needed to switch back to the release as it is now.
    async fn previous_release(&self) -> Result<PreviousRelease> {
        Ok(PreviousRelease {
            revision: self.release().await?.revision,
            content: None,
        })
    }

    /// Tries the switch without changing anything: configuration, ports, programs, permissions.
    async fn preview_switch(&self, switch: &RaftSwitch) -> Result<SwitchPlan>;
    /// Renders the chart with this `spec` of a `HelmRelease`, and lists how the result differs from the switch.
    ///
    /// `None` if Flux does not make the release.
    async fn preview_helm_release(
        &self,
        _spec: &Value,
        _: &RaftSwitch,
    ) -> Result<Option<Vec<String>>> {
        Ok(None)
    }
    /// Returns the calls of the switch. They may be those of the last preview.
    async fn switch_calls(&self, switch: &RaftSwitch) -> Result<Vec<String>> {
        Ok(self.preview_switch(switch).await?.calls)
    }
    /// True if the release is as the switch makes it, and otherwise unchanged.
    async fn is_switched(&self, switch: &RaftSwitch, _previous: &PreviousRelease) -> Result<bool> {
        let release = self.release().await?;
        Ok(release.storage == StorageKind::Raft && release.replicas == switch.replicas)
    }
    /// Returns instructions if the operator has to make this change; `None` if the platform does,
    /// or if it is done.
    async fn manual_instructions(
        &self,
        _change: ReleaseChange<'_>,
        _previous: &PreviousRelease,
    ) -> Result<Option<String>> {
        Ok(None)
    }
    /// Switches the release to Raft, or waits until the operator has.
    ///
    /// Missing followers are started. The first member runs on as it is until it is restarted
    /// (`OnDelete`).
    async fn switch_to_raft(
        &self,
        switch: &RaftSwitch,
        previous: &PreviousRelease,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()>;
    /// Refuses a previous release whose history is gone.
    async fn check_previous(&self, _: &PreviousRelease) -> Result<()> {
        Ok(())
    }
    /// Switches back to the previous release, or waits until the operator has.
    ///
    /// Members beyond its replicas are stopped. The first member runs on as it is until it is
    /// restarted.
    async fn switch_back(
        &self,
        previous: &PreviousRelease,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()>;

    /// Lists the Services by which clients reach the members.
    async fn client_services(&self) -> Result<Vec<ClientService>> {
        Ok(Vec::new())
    }
    /// Lets a Service send clients only to this member, or to every member again.
    async fn route_clients(&self, _service: &str, _to: Option<&str>, _: &Armed) -> Result<()> {
        Ok(())
    }

    /// Returns the release as one in a cluster; `None` on other platforms.
    fn in_cluster(&self) -> Option<&dyn ClusterRelease> {
        None
    }
    /// Returns what keeps revisions and addresses for a rollback; `None` if nothing removes them.
    fn rollback_keeper(&self) -> Option<&dyn super::RollbackKeeper> {
        None
    }
    /// Returns what changes the version and the seal; `None` if the platform cannot.
    fn settings(&self) -> &dyn ServerSettings;
    /// Returns what configures and reads standbys; `None` if the platform cannot.
    fn standbys(&self) -> Option<&dyn Standbys> {
        None
    }
    /// True if the platform can apply [`RaftSwitch::version`].
    fn can_set_version(&self) -> bool {
        false
    }
    /// True if servers that start now are out of clients' reach, as [`RaftSwitch::isolated`] makes
    /// them.
    async fn is_isolated(&self) -> Result<bool> {
        Ok(false)
    }
}

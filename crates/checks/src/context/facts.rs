//! Facts that actions record in the journal for later actions. None of them is secret.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::addresses::{TestedAddresses, UsedAddresses};
use super::external::{ConsulPrefix, CountedRows, ExternalStorage, PostgresTable, StorageLock};
use super::{
    Achievement, AutoSeal, AwaitedPromotion, CheckedCluster, CheckedContents, ChosenStore,
    Diagnosis, EndedToken, Error, FollowedSchedule, FormerImage, FormerShares, GivenUpFiles,
    LeaderGap, LeftBehind, MadeToken, NewShares, OfflineRun, OverwritePlan, RecoveredIndex,
    RestartFindings, Result, RetiredShares, ReturnPoint, RolledMembers, ScheduleBranch,
    ScheduleTask, SilentMounts, Timings, TriedChange, TriedSchedule, TriedSettings, VerifiedKeys,
};
use baoctl_bao::{AuditDevice, Mount};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;
use baoctl_core::model::{Finding, ParityCounts, StorageKind};
use baoctl_platform::{Client, Instance, PreviousRelease, Release, TriedTarget};
use baoctl_storage::changes::MountChanges;

/// A finding of an action that later ones rely on, perhaps in another process.
pub trait Fact: Serialize + DeserializeOwned {
    /// Its name in the journal.
    const NAME: &'static str;
    /// The kind of action that records it, for the error when it is missing.
    const FROM: &'static str;
}

/// Decodes the recorded value of a fact.
pub(super) fn decode_fact<F: Fact>(value: &Value) -> Result<F> {
    F::deserialize(value).map_err(|error| Error::UnreadableFact {
        fact: F::NAME,
        from: F::FROM,
        why: error.to_string(),
    })
}

/// Reads a fact from the state of a run.
pub fn fact<F: Fact>(state: &State) -> Option<F> {
    decode_fact(state.fact(F::NAME)?).ok()
}

/// Refuses a journal with a fact that cannot be decoded: it would count as absent.
pub fn check_facts(state: &State) -> Result<()> {
    state
        .facts()
        .try_for_each(|(name, fact)| check_fact(name, &fact.value))
}

macro_rules! facts {
    ($($type:ty: $name:literal from $from:literal,)+) => {
        $(impl Fact for $type {
            const NAME: &'static str = $name;
            const FROM: &'static str = $from;
        })+

        /// Refuses a value that cannot be decoded. Nothing reads a fact with an unknown name.
        pub fn check_fact(name: &str, value: &Value) -> Result<()> {
            match name {
                $($name => decode_fact::<$type>(value).map(drop),)+
                _ => Ok(()),
            }
        }
    };
}

facts! {
    Source: "source" from "preflight",
    AutoSeal: "auto-seal" from "preflight",
    OfflineRun: "offline-run" from "preflight",
    ExternalStorage: "external-storage" from "preflight",
    ConsulPrefix: "consul-prefix" from "preflight",
    PostgresTable: "postgres-table" from "preflight",
    CountedRows: "counted-rows" from "preflight",
    LeftBehind: "left-behind" from "preflight",
    StorageLock: "storage-lock" from "write-migration-lock",
    AwaitedPromotion: "awaited-promotion" from "await-voters",
    Snapshot: "snapshot" from "preflight",
    CheckedContents: "checked-contents" from "preflight` or `trial-restore",
    JoiningServer: "joining-server" from "preflight",
    Checks: "checks" from "preflight",
    UsedAddresses: "used-addresses" from "preflight",
    TestedAddresses: "tested-addresses" from "finished` or `rolled-back",
    Release: "release" from "preflight",
    FollowerNodes: "follower-nodes" from "prepare-followers",
    AttachTime: "attach-time" from "prepare-followers",
    TriedTarget: "tried-target" from "open-ports` or `trial-restore",
    TestedNodes: "tested-nodes" from "open-ports",
    Configuration: "configuration" from "seal-source",
    Timings: "timings" from "trial-restore",
    Backup: "backup" from "back-up",
    KeysFingerprint: "keys-fingerprint" from "read-keys",
    TrialResult: "trial-result" from "trial-restore",
    MadeToken: "made-token" from "trial-restore",
    EndedToken: "ended-token" from "end-token",
    AbandonedData: "abandoned-data" from "abandon-data",
    StoppedCluster: "stopped-cluster" from "stop-other-cluster",
    SealedSource: "sealed-source" from "seal-source",
    PreviousRelease: "previous-release" from "preview-switch",
    SealedCopy: "sealed-copy" from "copy-sealed-data` or `prepare-snapshot",
    TemporaryCluster: "temporary-cluster" from "unseal",
    VoterProcesses: "voter-processes" from "unseal",
    RestoredVoters: "restored-voters" from "restore`, `operator-migrate` or `write-store",
    SplitTables: "split-tables" from "restore",
    NewCluster: "new-cluster" from "unseal",
    LostData: "lost-data" from "list-lost-data",
    SuspendedReconcilers: "suspended-reconcilers" from "resume-automation",
    VolumeBackup: "volume-backup" from "back-up-volume",
    BackupJobs: "backup-jobs" from "run-backup-jobs",
    VerifiedBackups: "verified-backups" from "verify-backups",
    KnownClients: "known-clients" from "list-clients",
    UnlistedClients: "unlisted-clients" from "list-clients",
    SyncedClients: "synced-clients" from "sync-clients",
    MatchingConfiguration: "matching-configuration" from "compare-configuration",
    CommandResult: "command-result" from "command",
    RollbackHooks: "rollback-hooks" from "confirmed",
    EntryComparison: "entry-comparison" from "compare-entries",
    ExactCopy: "exact-copy" from "restore`, `operator-migrate` or `write-store",
    LaterChanges: "later-changes" from "compare-entries",
    CheckedCluster: "checked-cluster" from "preflight",
    FormerImage: "former-image" from "try-change",
    TriedChange: "tried-change" from "try-change",
    TriedSettings: "tried-settings" from "try-change",
    SilentMounts: "silent-mounts" from "roll-members",
    RestartFindings: "restart-findings" from "roll-members",
    LeaderGap: "leader-gap" from "roll-members",
    RolledMembers: "rolled-members" from "roll-members",
    ReturnPoint: "return-point" from "save-return-point",
    NewShares: "new-shares" from "make-keys",
    FormerShares: "former-shares" from "update-unseal-secret",
    RetiredShares: "retired-shares" from "update-unseal-secret",
    VerifiedKeys: "verified-keys" from "verify-keys",
    Diagnosis: "diagnosis" from "examine-members",
    GivenUpFiles: "given-up-files" from "save-stores",
    ChosenStore: "chosen-store" from "save-stores",
    RecoveredIndex: "recovered-index" from "recover-quorum",
    OverwritePlan: "overwrite-plan" from "plan-overwrite",
    ScheduleTask: "schedule-task" from "write-schedule",
    TriedSchedule: "tried-schedule" from "try-schedule",
    ScheduleBranch: "schedule-branch" from "commit-schedule",
    FollowedSchedule: "followed-schedule" from "follow-schedule",
    UnkeptRevision: "unkept-revision" from "keep-revisions",
    ReleaseGuard: "release-guard" from "guard-release",
    SavedValues: "saved-values" from "save-values",
    UnchangedValues: "unchanged-values" from "save-values",
    SnapshotJobs: "snapshot-jobs" from "check-guard-rails",
    PluginFiles: "plugin-files" from "check-guard-rails",
    InRepository: "in-repository" from "write-repository",
    KeptSnapshot: "kept-snapshot" from "keep-snapshot",
    Achievement: "achievement" from "roll-members` or `activate-keys",
}

/// Set if the repository had the change before the run, so that no branch is to be merged.
#[derive(Debug, Serialize, Deserialize)]
pub struct InRepository(pub bool);

/// The manual step for a revision of `helm` that the run could not copy; `None` once it has.
#[derive(Debug, Serialize, Deserialize)]
pub struct UnkeptRevision(pub Option<Remark>);

/// The guard against the old values, or the manual step that places it.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReleaseGuard(pub Remark);

/// The manual step for the file with the changed values; `None` if there is no such file.
#[derive(Debug, Serialize, Deserialize)]
pub struct SavedValues(pub Option<Remark>);

/// Set if the release has the values of its last deployment, so that none are to be saved.
#[derive(Debug, Serialize, Deserialize)]
pub struct UnchangedValues(pub bool);

/// The platform's jobs that save Raft snapshots.
#[derive(Debug, Serialize, Deserialize)]
pub struct SnapshotJobs(pub Vec<String>);

/// Says which copy of the data a cleanup has kept.
#[derive(Debug, Serialize, Deserialize)]
pub struct KeptSnapshot(pub String);

/// The source, a server or a snapshot of one, as preflight found it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// Server version.
    #[serde(deserialize_with = "baoctl_core::model::read_version")]
    pub version: String,
    /// Kind of its storage.
    #[serde(default)]
    pub storage: StorageKind,
    /// Number of unseal shares.
    pub shares: u32,
    /// Number of shares needed to unseal.
    pub threshold: u32,
    /// Id of the cluster. The restored cluster must have the same.
    ///
    /// Where only the seal opens the data and no server runs, it is empty until the trial.
    pub cluster_id: String,
    /// Entries in the data directory.
    pub entries: u64,
    /// Bytes of its files.
    pub bytes: u64,
    /// `max_entry_size` for the Raft values, if a value is over the default of 1 MiB.
    pub max_entry_size: Option<u64>,
    /// Number of child namespaces.
    #[serde(default)]
    pub namespaces: u64,
    /// True if no server served the data when the run started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_down: bool,
    /// The version that the release gets, if the configured one cannot serve the data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub downgrade: Option<String>,
    /// True if its audit devices are left out, because the release declares none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub without_audit: bool,
    /// True if HashiCorp Vault wrote the data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_vault: bool,
    /// The cluster that had taken the place of the source's server, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_cluster: Option<OtherCluster>,
}

impl Source {
    /// True if clients were served when the run started, by the source or by another cluster.
    ///
    /// If not, the run begins no outage, and a rollback ends none.
    pub fn had_clients(&self) -> bool {
        !self.was_down || self.other_cluster == Some(OtherCluster::Serving)
    }
}

/// A cluster on Raft or `pebbledb` beside a data directory: the release was switched without its data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OtherCluster {
    /// It serves clients.
    Serving,
    /// It is empty, sealed or stopped.
    Down,
}

/// The other cluster, once the run begins to stop it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoppedCluster {
    /// Members that had Raft files.
    pub members: Vec<String>,
    /// True once it is stopped, its data is saved and its Raft files are moved aside.
    pub is_saved: bool,
    /// The snapshot of its data, or the archive of a `pebbledb` store; `None` if it was never initialised.
    pub snapshot: Option<PathBuf>,
}

/// The snapshot that is restored instead of a server's data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Its file.
    pub path: PathBuf,
    /// SHA-256 of the file, hex.
    pub sha256: String,
}

/// The results of the preflight checks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checks(pub Vec<Finding>);

/// Nodes with the volume and the image of each follower, prepared before the outage.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowerNodes {
    /// Node by member.
    pub nodes: BTreeMap<String, String>,
}

/// The restored snapshot has the tables of child namespaces as Raft has them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitTables {}

/// The time that the volumes of one follower take to attach to its node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct AttachTime {
    pub seconds: f64,
}

/// Nodes that reach each other on the ports of the members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestedNodes {
    /// Their names. Empty if the members use the network of their nodes.
    pub nodes: Vec<String>,
}

/// The source's mounts, policies and audit devices, read right before it was sealed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// `sys/mounts`.
    pub mounts: BTreeMap<String, Mount>,
    /// `sys/auth`.
    pub auth: BTreeMap<String, Mount>,
    /// ACL policies.
    pub policies: Vec<String>,
    /// `sys/audit`.
    pub audit: BTreeMap<String, AuditDevice>,
    /// The child namespaces, nested ones too, by path, for example `a/b/`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub namespaces: BTreeMap<String, Namespace>,
}

impl Configuration {
    /// Returns the root namespace and each child.
    pub fn scopes(&self) -> impl Iterator<Item = Scope<'_>> {
        let root = Scope {
            path: "",
            prefix: String::new(),
            mounts: &self.mounts,
            auth: &self.auth,
            policies: &self.policies,
        };
        let children = self.namespaces.iter().map(|(path, child)| Scope {
            path,
            prefix: child.prefix(),
            mounts: &child.mounts,
            auth: &child.auth,
            policies: &child.policies,
        });
        [root].into_iter().chain(children)
    }

    /// Returns the storage prefixes of the mounts that fit, in all namespaces.
    pub fn prefixes(&self, fits: impl Fn(&str, &Mount) -> bool) -> Vec<String> {
        let mut prefixes = Vec::new();
        for scope in self.scopes() {
            let fitting = scope.mounts.iter().filter(|(path, it)| fits(path, it));
            let prefix = |mount: &Mount| format!("{}logical/{}/", scope.prefix, mount.uuid);
            prefixes.extend(fitting.map(|(_, mount)| prefix(mount)));
        }
        prefixes
    }
}

/// The mounts, auth methods and policies of one namespace.
#[derive(Debug, Clone)]
pub struct Scope<'a> {
    /// Path of the namespace in the API, for example `a/b/`; empty for the root.
    pub path: &'a str,
    /// Prefix of its storage keys, for example `namespaces/<uuid>/`; empty for the root.
    pub prefix: String,
    /// Its `sys/mounts`.
    pub mounts: &'a BTreeMap<String, Mount>,
    /// Its `sys/auth`.
    pub auth: &'a BTreeMap<String, Mount>,
    /// Its ACL policies.
    pub policies: &'a [String],
}

impl Scope<'_> {
    /// Lists mounts and auth methods, each with its storage prefix and its route in the namespace.
    ///
    /// For example `auth/UUID` and `auth/ldap/`.
    pub fn list_mounts(&self) -> Vec<(String, String, &Mount)> {
        let mut all = Vec::new();
        for (stored, shown, table) in [("logical", "", self.mounts), ("auth", "auth/", self.auth)] {
            for (path, mount) in table {
                let prefix = format!("{}{stored}/{}", self.prefix, mount.uuid);
                all.push((prefix, format!("{shown}{path}"), mount));
            }
        }
        all
    }

    /// Names a policy, with its namespace unless that is the root.
    pub fn describe_policy(&self, name: &str) -> String {
        if self.path.is_empty() {
            format!("policy {name}")
        } else {
            format!("policy {name} in {}", self.path)
        }
    }
}

/// A server without data, before it joins a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoiningServer {
    /// Its name in the cluster.
    pub node_id: String,
    /// True if it ran. A rollback starts it again.
    pub was_running: bool,
    /// Id of the cluster.
    pub cluster_id: String,
    /// The limit of one entry in bytes, if the cluster has entries above OpenBao's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_entry_size: Option<u64>,
}

/// The configuration of a child namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namespace {
    /// Its UUID. Its entries are stored under `namespaces/<uuid>/`.
    pub uuid: String,
    /// Its id in the rows of its mount tables.
    pub id: String,
    /// Its `sys/mounts`.
    pub mounts: BTreeMap<String, Mount>,
    /// Its `sys/auth`.
    pub auth: BTreeMap<String, Mount>,
    /// Its ACL policies.
    pub policies: Vec<String>,
}

impl Namespace {
    /// Returns the prefix of its storage keys.
    pub fn prefix(&self) -> String {
        format!("namespaces/{}/", self.uuid)
    }
}

/// The archive of the live data directory.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Backup {
    /// The tar file.
    pub archive: PathBuf,
    /// SHA-256 of the file, hex.
    pub sha256: String,
    /// Number of entries.
    pub entries: u64,
    /// Size of the file in bytes.
    pub bytes: u64,
    /// Durations of reading, copying and converting.
    #[serde(default)]
    pub timings: Timings,
}

/// The fingerprint of the keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysFingerprint {
    /// A hash, keyed with the run's id.
    pub fingerprint: String,
    /// Number of shares.
    pub shares: usize,
    /// The hash of the first shares that unseal, if the run writes those into the unseal Secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of_threshold: Option<String>,
}

impl KeysFingerprint {
    /// True for the keys that the run has read, or the part of them that it writes.
    pub fn fits(&self, keys: &baoctl_bao::Keys, run: uuid::Uuid) -> bool {
        let found = keys.fingerprint(run);
        self.fingerprint == found || self.of_threshold == Some(found)
    }
}

/// The result of the trial restore: the keys open the data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrialResult {
    /// Its time, UTC.
    pub at: jiff::Timestamp,
    /// Number of entries that were decrypted.
    pub decrypted: u64,
    /// SHA-256 by key of the entries that bind keys and data.
    pub seal_material: BTreeMap<String, String>,
    /// A fingerprint of each data key by its term, keyed with the run's id.
    ///
    /// Empty if the keys could not be read.
    #[serde(default)]
    pub data_keys: BTreeMap<u32, String>,
    /// The scratch node's `core/raft/tls` for the graft, hex.
    ///
    /// It is ciphertext under the same keys as the data. It is in the journal because another machine
    /// that takes the run over has no file of this one. Empty if the node gave none without a token.
    pub raft_tls: String,
}

/// The data of the source that the operator agreed to lose.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbandonedData {
    /// A description of each item; empty for a source without data.
    pub items: Vec<String>,
}

/// The sealed source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSource {
    /// The server process that was sealed.
    pub instance: Option<Instance>,
}

/// The snapshot to restore.
///
/// Its files are in the run's directory on the machine that made it: see `SealedCopyFiles`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedCopy {
    /// SHA-256 of the manifest's text, hex; `None` if it was made from a snapshot.
    pub manifest_digest: Option<String>,
    /// SHA-256 of the converted snapshot, hex; `None` while the copy is a staged one with its changes.
    pub sha256: Option<String>,
    /// Number of entries of the source.
    pub entries: u64,
    /// True if `core/raft/tls` was grafted in.
    pub grafted: bool,
}

/// The temporary cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TemporaryCluster {
    /// Its id. A restore replaces only this cluster.
    pub cluster_id: String,
}

/// The process of each member before the restore. Another process means a restart.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoterProcesses {
    /// Process by member.
    pub instances: BTreeMap<String, Instance>,
}

/// The voters after the source's data was restored or migrated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoredVoters {
    /// The voters that have the data, sealed.
    pub sealed: Vec<String>,
    /// Voters that were absent. They must be emptied and join again.
    pub absent: Vec<String>,
}

/// The new store had exactly the source's entries before its first unseal.
#[derive(Debug, Serialize, Deserialize)]
pub struct ExactCopy {
    /// Number of entries.
    pub entries: u64,
}

/// The changes between the copy of the data and the comparison of the voters.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LaterChanges {
    /// Those on the leader.
    pub by_mount: BTreeMap<String, MountChanges>,
    /// Followers that gave no snapshot, and had applied the leader's Raft index.
    pub by_index: Vec<String>,
}

/// The new, permanent cluster of a run that leaves the source's data behind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewCluster {
    /// Its id.
    pub cluster_id: String,
}

/// The data of the source that the new cluster lacks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostData {
    /// Number of missing paths by mount.
    pub paths: BTreeMap<String, u64>,
    /// Descriptions of missing mounts, auth methods, policies and audit devices.
    pub things: Vec<String>,
    /// The file that lists everything.
    pub file: PathBuf,
}

impl LostData {
    /// Describes it in one sentence.
    pub fn describe(&self) -> String {
        let paths: u64 = self.paths.values().sum();
        if paths == 0 && self.things.is_empty() {
            return "the new cluster has every path that the source had".to_owned();
        }
        let mut words = format!("the new cluster lacks {paths} paths of the source");
        if paths > 0 {
            let by_mount = self.paths.iter();
            let by_mount = by_mount.map(|(mount, lost)| format!("{lost} in {mount}"));
            words = format!("{words} ({})", by_mount.collect::<Vec<_>>().join(", "));
        }
        if !self.things.is_empty() {
            words = format!("{words}, and {}", self.things.join(", "));
        }
        format!("{words}: {} lists each", self.file.display())
    }
}

/// Reconcilers that stay suspended, because they would restore the file server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuspendedReconcilers {
    /// A reminder for each, with the command that resumes it.
    pub reminders: Vec<Remark>,
}

/// The backup of the source's volume by a system of the platform.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeBackup {
    /// The system.
    pub by: String,
}

/// The platform's backup Jobs that the run started on the new cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupJobs {
    /// The CronJobs whose Job completed.
    pub complete: Vec<String>,
    /// Those that failed, each with the reason and the next command.
    pub problems: Vec<String>,
}

/// The snapshots that those Jobs saved.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifiedBackups {
    /// The complete ones, with their number of entries.
    pub snapshots: Vec<String>,
    /// Those that could not be verified, each with the reason and the next command.
    pub problems: Vec<String>,
}

/// The clients of the source, as they were before the outage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownClients(pub Vec<Client>);

/// The reason why that list may lack clients.
#[derive(Debug, Serialize, Deserialize)]
pub struct UnlistedClients(pub Finding);

/// The findings on the programs of registered plugins, on each member of the new cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct PluginFiles(pub Vec<Finding>);

/// What became of the clients with the new cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncedClients {
    /// How many are healthy, and who failed.
    pub summary: String,
    /// The problem of each client that is worse than before the outage.
    pub problems: BTreeMap<String, String>,
    /// The recorded failures of each client since the outage began, in words.
    pub failures: Vec<String>,
}

/// The members whose configuration matches the source's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MatchingConfiguration {
    /// Names of the members.
    pub members: Vec<String>,
}

/// The titles of the programs that have acted before the outage of a rollback, by their index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackHooks(pub BTreeMap<usize, String>);

/// The result of a program of the runbook that ran to its end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandResult {
    /// The action's step.
    pub step: String,
    /// The index of the action in its step, from 0.
    pub action_index: usize,
    /// Size of its output in bytes.
    pub bytes: u64,
    /// The file with the output.
    pub output: PathBuf,
}

/// The comparison of the cluster's entries with the source's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryComparison {
    /// Counts by voter.
    pub by_voter: BTreeMap<String, ParityCounts>,
    /// Number of entries of the source.
    pub entries: u64,
}

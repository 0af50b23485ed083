//! The actions that a runbook can name, with their parameters. `kinds` has their properties.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use baoctl_core::model::{Impact, StorageKind};

/// One action of a step: its kind and its parameters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ActionSpec {
    /// Runs the preflight checks of the source, or of the snapshot, and of the target.
    Preflight {},
    /// Archives the live data directory and verifies the archive.
    BackUp {},
    /// Lets Velero, a driver with `VolumeSnapshots` or a `CronJob` back up the source's volume.
    BackUpVolume {},
    /// Asks you to confirm the loss of the source's data. Without `--lose-data` it refuses.
    AbandonData {},
    /// Reads the unseal keys and the token, and checks that they belong to the source.
    ReadKeys {},
    /// Restores the backup on a scratch node, which shows that the keys open the data.
    TrialRestore {},
    /// Tries the switch to Raft as a dry run.
    PreviewSwitch {
        /// Members of the release afterwards [default: the `replicas` of the runbook].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        replicas: Option<u32>,
    },
    /// Binds the volumes of the followers and pulls their image before the outage.
    PrepareFollowers {},
    /// Opens the ports between the members, and tests them between their nodes.
    OpenPorts {},
    /// Suspends Jobs and reconcilers that act on the release, and awaits their pods' end.
    SuspendAutomation {},
    /// Resumes the suspended Jobs. Reconcilers stay suspended until their source in Git has Raft.
    ResumeAutomation {},
    /// Lets the Services of the release send clients only to the first member.
    RouteToFirst {},
    /// Lets the Services of the release send clients to every member again.
    RouteToAll {},
    /// Lets the Services of a source in another release lead to the new cluster, if `--take-services` says so.
    TakeServices {},
    /// Moves the unseal key out of the Secret that the auto-unseal hook reads.
    StashUnsealKey {},
    /// Stops a cluster that runs on Raft beside the source's data, and keeps what it holds.
    StopOtherCluster {},
    /// Seals the source, or stops all members of one on Raft in another release. The outage starts.
    SealSource {},
    /// Writes the entry that keeps a server from starting on the old data directory.
    WriteMigrationLock {},
    /// Copies the sealed data directory, verifies the copy and converts it to a Raft snapshot.
    CopySealedData {
        /// Put the Raft TLS keyring of the trial restore into the snapshot. Several members need
        /// it.
        #[serde(default, rename = "include-raft-tls")]
        include_raft_tls: bool,
    },
    /// Stops the source of another release, so that it does not serve beside the new cluster.
    StopSource {},
    /// Puts the Raft TLS keyring of the trial restore into the operator's snapshot.
    PrepareSnapshot {},
    /// Switches the release to Raft storage.
    SwitchToRaft {
        /// Members of the release afterwards [default: the `replicas` of the runbook].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        replicas: Option<u32>,
    },
    /// Scales a release on Raft to the `replicas` of the runbook. Its cluster keeps its data.
    AddMembers {},
    /// Stops the source and migrates its data to Raft with `bao operator migrate`.
    OperatorMigrate {},
    /// Starts a scratch node on a Raft store that is written of a copy.
    TrialStore {},
    /// Writes the sealed copy as the Raft store of the first member.
    WriteStore {},
    /// Stops the source and starts the first member on Raft.
    ReplaceSource {},
    /// Waits until every member reports this storage, and starts members that are down.
    AwaitStorage {
        /// The storage.
        storage: StorageKind,
    },
    /// Initialises the first member with the source's number of shares and threshold.
    Init {},
    /// Stores the new keys in the unseal Secret, and on request in a SOPS file.
    StoreKeys {},
    /// Waits until each follower has found its leader, and starts members that are down.
    Join {},
    /// Starts an empty server on Raft and lets it join the cluster that `baoctl join` names.
    JoinCluster {},
    /// Compares every entry of the new member with the cluster that it joined.
    CompareMembers {},
    /// Unseals the members that are sealed.
    Unseal {
        /// The members.
        members: Members,
        /// The unseal key.
        key: Key,
    },
    /// Waits until the cluster has all voters and a leader. Starts and unseals members if needed.
    AwaitVoters {
        /// The number of voters [default: the `replicas` of the runbook].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        voters: Option<u32>,
    },
    /// Restores the data into the temporary cluster.
    Restore {
        /// The step to repeat from if the restore does not reach every voter.
        #[serde(rename = "rewind-to")]
        rewind_to: String,
    },
    /// Moves the mount tables of child namespaces to where a Raft server reads them.
    MoveNamespaces {
        /// The step to repeat from if the server restarts before the move is complete.
        #[serde(rename = "rewind-to")]
        rewind_to: String,
    },
    /// Returns the old unseal key to the Secret that the auto-unseal hook reads.
    ReturnUnsealKey {},
    /// Deletes the keys of the temporary cluster and the run's copy of the old key.
    DeleteTemporaryKeys {},
    /// Compares every entry on each voter with the source.
    CompareEntries {},
    /// Compares mounts, auth methods, policies and audit devices on each voter with the source.
    CompareConfiguration {},
    /// Runs Jobs of the release's namespace again, one after the other, until each is complete.
    RunJobs {
        /// Names of Jobs or `CronJob`s, in order.
        jobs: Vec<String>,
        /// Timeout of each Job, in seconds.
        #[serde(default = "ten_minutes")]
        #[schemars(range(min = 1, max = 86_400))]
        timeout: u32,
    },
    /// Runs the CronJobs that save Raft snapshots once, and names those that fail.
    RunBackupJobs {},
    /// Verifies the snapshots of these Jobs where they are on a PVC, and removes the Jobs.
    VerifyBackups {},
    /// Reports what keeps the new cluster available and audited, and what to repair.
    CheckGuardRails {},
    /// Lists the clients of the source, and whether they are healthy.
    ListClients {},
    /// Waits until each client is as healthy as before the outage, and names the others.
    SyncClients {},
    /// Commits the release on Raft to a branch of its Git repository, if `--repo` names one.
    WriteRepository {},
    /// Lists data of the source that the new cluster does not have.
    ListLostData {},
    /// Opens a harmless copy on a scratch node, with the version and the seal that the members get.
    TryChange {},
    /// Gives the release the version of `baoctl upgrade`. No member restarts by it.
    SetVersion {},
    /// Saves the snapshot that a rollback restores once the new version has led.
    SaveReturnPoint {},
    /// Gives the release the seal of `baoctl migrate-seal` beside its old one, without hook and strict probes.
    AddSeal {},
    /// Leaves the release with the new seal alone, once the data has it. The probes return.
    SettleSeal {},
    /// Restarts one outdated member at a time, each caught up before the next, the leader last.
    RollMembers {
        /// Where it stops.
        to: RollTo,
    },
    /// Makes the shares of `baoctl rotate-keys` and stores them. They are not in force yet.
    MakeKeys {},
    /// Gives the stored shares to the server's verification, which puts them in force.
    ActivateKeys {},
    /// Writes new unseal shares into the unseal Secret, or removes recovery keys that the operator holds.
    UpdateUnsealSecret {},
    /// Starts and unseals each member, and finds the broken ones.
    ExamineMembers {},
    /// Decides what a repair does.
    PlanRepair {},
    /// Saves a snapshot of the leader. Without one, stops all members and saves their stores.
    SaveStores {},
    /// Makes a cluster of one voter from the most advanced store, if the quorum is lost.
    RecoverQuorum {},
    /// Lets members join again without their old Raft files.
    RejoinMembers {},
    /// Tests a snapshot and the data that it would replace, and counts their differences by mount.
    PlanOverwrite {},
    /// Asks for the loss of today's data, and keeps a snapshot of it that no command removes.
    GiveUpData {},
    /// Stops all members, and adds their last writes to that snapshot.
    SaveLastWrites {},
    /// Moves all Raft files aside, and gives the first member the snapshot to restore.
    ReplaceStores {},
    /// Writes the login and the job of a schedule of backups, or removes them.
    WriteSchedule {},
    /// Runs that job once, and tests its snapshot.
    TrySchedule {},
    /// Commits the objects of that schedule to a new branch.
    CommitSchedule {},
    /// Runs a program on this machine, without a shell.
    Command {
        /// One line about what it does.
        title: String,
        /// The program and its arguments. A name with a `/` is relative to the runbook's directory.
        run: Vec<String>,
        /// The strongest impact that it can have.
        impact: DeclaredImpact,
        /// A program that exits with 0 if `run` has nothing left to do. It must change nothing.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        check: Vec<String>,
        /// A program that undoes the effect. It may run more than once.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        undo: Vec<String>,
        /// Timeout of each of the programs, in seconds.
        #[serde(default = "five_minutes")]
        #[schemars(range(min = 1, max = 86_400))]
        timeout: u32,
    },
    /// Asks the operator a question and waits for a yes.
    Pause {
        /// The question.
        question: String,
        /// Let `--yes` answer it.
        #[serde(default)]
        skippable: bool,
    },
    /// Stands for a manual step in an earlier runbook.
    #[schemars(skip)]
    Part {
        /// Its name.
        part: String,
    },
}

/// The impact of a program, as its runbook declares it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DeclaredImpact {
    /// Changes nothing that must be undone: a check, a message.
    Read,
    /// Changes something that can be undone.
    Change,
    /// Interrupts the service, or needs it interrupted.
    Outage,
}

impl DeclaredImpact {
    pub(super) const fn to_impact(self) -> Impact {
        match self {
            Self::Read => Impact::Read,
            Self::Change => Impact::Change,
            Self::Outage => Impact::Outage,
        }
    }
}

const fn five_minutes() -> u32 {
    300
}

const fn ten_minutes() -> u32 {
    600
}

/// The members that an action applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Members {
    /// The first member, which was the source.
    First,
    /// All members but the first.
    Followers,
    /// All members.
    All,
}

/// The end of a round of restarts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RollTo {
    /// Only the leader is outdated.
    Followers,
    /// A member that has restarted leads.
    NewLeader,
    /// No member is outdated.
    All,
}

/// An unseal key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Key {
    /// The key of the source.
    Old,
    /// The key of the temporary cluster.
    Temporary,
    /// The key of a new cluster without the old data.
    New,
}

pub use baoctl_checks::context::{ADD_MEMBERS, JOIN_CLUSTER, STORE_KEYS};

/// The kind of action that stops a cluster which runs without the old data.
pub const STOP_OTHER_CLUSTER: &str = "stop-other-cluster";

//! The actions of a runbook: a file for each, and the table of them all. `support` has what they share.
//!
//! A row has the text and the parameters for the schema, the name, the strongest impact, the role of
//! the undo and the properties. After `=>` come the implementation and the rules of order. A rule that
//! follows from others is left out: `seal-source` needs no `read-keys`, as its `trial-restore` does.

mod abandon_data;
mod add_members;
mod archive_sealed_data;
mod await_storage;
mod await_voters;
mod back_up;
mod back_up_volume;
mod change_seal;
mod check_guard_rails;
pub mod cleanup;
mod command;
mod compare_configuration;
mod compare_entries;
mod compare_members;
mod copy_sealed_data;
mod delete_temporary_keys;
mod end_token;
mod follow_schedule;
mod guard_release;
mod init;
mod join;
mod join_cluster;
mod keep_revisions;
mod keep_writes;
mod kinds;
mod list_lost_data;
mod move_namespaces;
mod open_ports;
mod operator_migrate;
mod pause;
mod preflight;
mod prelude;
mod prepare_followers;
mod prepare_snapshot;
mod read_keys;
mod repair;
mod replace_source;
mod restore;
mod return_repository;
mod return_to_source;
mod roll_members;
mod rotate_keys;
mod route_clients;
mod run_backup_jobs;
mod run_jobs;
mod save_values;
mod schedule;
mod seal_source;
mod set_version;
mod spec;
pub(crate) mod stash_unseal_key;
mod stop_other_cluster;
mod stop_source;
mod store_keys;
mod support;
mod suspend_automation;
mod switch_to_raft;
mod sync_clients;
mod trial_restore;
mod trial_store;
mod try_change;
mod unseal;
mod update_unseal_secret;
mod verify_keys;
pub mod write_migration_lock;
mod write_repository;
mod write_store;

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::repair::unseal_members;
use self::spec::{five_minutes, ten_minutes};
use baoctl_checks::context::{GIVE_UP_DATA, PLAN_OVERWRITE, SAVE_LAST_WRITES};
use baoctl_checks::contract::{
    Action, ActionKind, Evidence, Observation, Outcome, Property, UndoRole,
};
use baoctl_core::model::{Impact, StorageKind};
use baoctl_platform::SealStage;
pub use delete_temporary_keys::DeleteRetiredKeys;
pub use end_token::EndToken;
pub use follow_schedule::FollowSchedule;
pub use guard_release::GuardRelease;
pub use keep_revisions::{KEEP_REVISIONS, KeepRevisions, RemoveKept};
pub use keep_writes::KeepWrites;
pub(crate) use kinds::{Rule, is_kind};
pub use kinds::{has_property, list_kinds_with};
pub use return_repository::{RETURN_REPOSITORY, ReturnRepository};
pub use return_to_source::ReturnToSource;
pub use save_values::SaveValues;
pub use schedule::{plan_commit, plan_schedule};
pub use spec::{
    ADD_MEMBERS, DeclaredImpact, JOIN_CLUSTER, Key, Members, RollTo, STOP_OTHER_CLUSTER, STORE_KEYS,
};
pub use support::backup_test::{check_sealed_entries, verify_backup};
pub use support::live_copy::copy_live_data;
pub use support::next_start::{check_first_start, check_next_start};
pub use support::program::OUTPUT_DIRECTORY;
pub use support::return_point::RETURN_POINT;
pub use support::{
    credentials, last_writes, lost_writes, mounts, new_cluster, previous_release, rollback_trial,
    served_store,
};
pub use trial_store::OTHER_MIGRATIONS;
pub use verify_keys::VerifyKeys;

kinds::table! { |planned|
    /// Runs the preflight checks of the source, or of the snapshot, and of the target.
    Preflight {}: "preflight", Read, Ordered, [NoRewind] => preflight::Preflight;

    /// Archives the live data directory and verifies the archive.
    BackUp {}: "back-up", Read, Ordered, [] => back_up::BackUp;

    /// Lets Velero, a driver with `VolumeSnapshots` or a `CronJob` back up the source's volume.
    BackUpVolume {}: "back-up-volume", Change, Ordered, [] => back_up_volume::BackUpVolume,
        Deadline("seal-source", "clients would wait for it");

    /// Asks you to confirm the loss of the source's data. Without `--lose-data` it refuses.
    AbandonData {}: "abandon-data", Read, Ordered, [Single, Unchecked] => abandon_data::AbandonData,
        Prerequisite("preflight", "the source must be checked first"),
        Deadline("seal-source", "a sealed server cannot list its data"),
        FollowUp("store-keys", "only that starts a cluster without the data");

    /// Reads the unseal keys and the token, and checks that they belong to the source.
    ReadKeys {}: "read-keys", Read, Ordered, [] => read_keys::ReadKeys,
        Prerequisite("preflight", "the keys are compared with the source that it checks");

    /// Restores the backup on a scratch node, which shows that the keys open the data.
    TrialRestore {}: "trial-restore", Change, Leftover, [Harmless] => trial_restore::TrialRestore,
        Prerequisite("read-keys", "there are no keys to test before that");

    /// Tries the switch to Raft as a dry run.
    PreviewSwitch {
        /// Members of the release afterwards [default: the `replicas` of the runbook].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        replicas: Option<u32>,
    }: "preview-switch", Read, Ordered, [NoRewind]
        => switch_to_raft::PreviewSwitch { replicas: replicas.unwrap_or(planned) },
        Deadline("switch-to-raft", "it records the release for a rollback");

    /// Binds the volumes of the followers and pulls their image before the outage.
    PrepareFollowers {}: "prepare-followers", Change, Leftover, [Single, ForFollowers, Harmless]
        => prepare_followers::PrepareFollowers,
        Prerequisite("preflight", "the followers' nodes must be checked first"),
        Deadline("seal-source", "clients would wait for volumes and images");

    /// Opens the ports between the members, and tests them between their nodes.
    OpenPorts {}: "open-ports", Change, Leftover, [ForFollowers]
        => open_ports::OpenPorts { is_late: false },
        Prerequisite("preflight", "the followers' nodes must be checked first"),
        Deadline("seal-source", "closed ports would be found only in the outage");

    /// Does that in a rescue, once clients are served. The followers are not prepared earlier then.
    OpenPortsInRescue {}: "open-ports-in-rescue", Change, Leftover, [Single, ForFollowers]
        => open_ports::OpenPorts { is_late: true },
        Prerequisite("write-store", "a temporary cluster needs its followers earlier"),
        Deadline("join", "the followers would reach no leader");

    /// Suspends Jobs and reconcilers that act on the release, and awaits their pods' end.
    SuspendAutomation {}: "suspend-automation", Change, Ordered, [Single, NoRewind, LeadsToOutage, ForServer]
        => suspend_automation::SuspendAutomation,
        FollowUp("resume-automation", "Jobs of the release would stay suspended");

    /// Resumes the suspended Jobs. Reconcilers stay suspended until their source in Git has Raft.
    ResumeAutomation {}: "resume-automation", Change, Ordered, [Single, ForServer]
        => suspend_automation::ResumeAutomation,
        Prerequisite("suspend-automation", "nothing is suspended before that"),
        Prerequisite("restore or operator-migrate or write-store or store-keys or add-members or roll-members: {to: all} or activate-keys or rejoin-members",
            "a Job could initialise the empty server");

    /// Lets the Services of the release send clients only to the first member.
    RouteToFirst {}: "route-to-first", Change, Ordered, [Single, ForFollowers]
        => route_clients::RouteToFirst,
        Deadline("seal-source", "the outage would be longer"),
        FollowUp("route-to-all", "clients would never reach the other members");

    /// Lets the Services of the release send clients to every member again.
    RouteToAll {}: "route-to-all", Change, Ordered, [Single, ForFollowers]
        => route_clients::RouteToAll,
        Prerequisite("route-to-first", "no Service is changed before that"),
        Prerequisite("join", "clients would reach sealed members");

    /// Lets the Services of a source in another release lead to the new cluster, if `--take-services` says so.
    TakeServices {}: "take-services", Change, Ordered, [] => route_clients::TakeServices,
        Prerequisite("stop-source", "its Services lead to it until then"),
        Prerequisite("unseal: {key: old}", "clients would reach sealed members");

    /// Moves the unseal key out of the Secret that the auto-unseal hook reads.
    StashUnsealKey {}: "stash-unseal-key", Change, Ordered, [Single, NoRewind, ForServer]
        => stash_unseal_key::StashUnsealKey,
        FollowUp("return-unseal-key or store-keys", "the unseal Secret would stay empty"),
        FollowUp("delete-temporary-keys or store-keys", "a copy of the key would stay");

    /// Stops a cluster that runs on Raft beside the source's data, and keeps what it holds.
    StopOtherCluster {}: STOP_OTHER_CLUSTER, Outage, Ordered, [Single]
        => stop_other_cluster::StopOtherCluster,
        Prerequisite("trial-restore", "the keys must be tested before the outage"),
        Prerequisite("suspend-automation", "a Job could start that cluster again"),
        Prerequisite("stash-unseal-key", "a hook could give its key to the new cluster"),
        Deadline("seal-source", "the source's data would be copied beside its server");

    /// Seals the source, or stops all members of one on Raft in another release. The outage starts.
    SealSource {}: "seal-source", Outage, OpensSource, [NoRewind, LeadsToOutage] => seal_source::SealSource,
        Prerequisite("back-up", "the outage must not start without a backup"),
        Prerequisite("trial-restore", "the keys must be tested before the outage"),
        Prerequisite("preview-switch", "the switch must be tried before the outage"),
        Prerequisite("suspend-automation", "a Job could initialise the empty server"),
        Prerequisite("stash-unseal-key", "an auto-unseal hook would unseal it again"),
        FollowUp("replace-source or stop-source", "the source would stay sealed");

    /// Writes the entry that keeps a server from starting on the old data directory.
    WriteMigrationLock {}: "write-migration-lock", Outage, OpensSource, [Single]
        => write_migration_lock::WriteMigrationLock,
        Prerequisite("seal-source", "a running server must not find the lock");

    /// Copies the sealed data directory, verifies the copy and converts it to a Raft snapshot.
    CopySealedData {
        /// Put the Raft TLS keyring of the trial restore into the snapshot. Several members need
        /// it.
        #[serde(default, rename = "include-raft-tls")]
        include_raft_tls: bool,
    }: "copy-sealed-data", Outage, Ordered, [Single]
        => copy_sealed_data::CopySealedData { include_raft_tls },
        Prerequisite("write-migration-lock", "a server could start and change the data");

    /// Archives the sealed data after the outage. With it, the store is written before the outage.
    ArchiveSealedData {}: "archive-sealed-data", Read, Ordered, [Single, ForServer]
        => archive_sealed_data::ArchiveSealedData,
        Prerequisite("copy-sealed-data", "it archives that copy"),
        Prerequisite("write-store", "only a written store needs no archive");

    /// Stops the source of another release, so that it does not serve beside the new cluster.
    StopSource {}: "stop-source", Outage, Ordered, [Single] => stop_source::StopSource,
        Prerequisite("copy-sealed-data", "its data must be safe first"),
        Deadline("unseal: {key: old}", "two servers would act on the same leases");

    /// Puts the Raft TLS keyring of the trial restore into the operator's snapshot.
    PrepareSnapshot {}: "prepare-snapshot", Read, Ordered, [] => prepare_snapshot::PrepareSnapshot,
        Prerequisite("trial-restore", "the keys must be tested before members start"),
        Prerequisite("preview-switch", "the switch must be tried before members start"),
        Prerequisite("suspend-automation", "a Job could initialise the empty server"),
        Prerequisite("stash-unseal-key", "an auto-unseal hook would use the old key");

    /// Switches the release to Raft storage.
    SwitchToRaft {
        /// Members of the release afterwards [default: the `replicas` of the runbook].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        replicas: Option<u32>,
    }: "switch-to-raft", Outage, Ordered, []
        => switch_to_raft::SwitchToRaft { replicas: replicas.unwrap_or(planned) },
        SafeData("copy-sealed-data or prepare-snapshot", "stop-source");

    /// Scales a release on Raft to the `replicas` of the runbook. Its cluster keeps its data.
    AddMembers {}: ADD_MEMBERS, Change, Ordered, [Single] => add_members::AddMembers,
        Prerequisite("back-up", "a cluster must not change without a backup"),
        Prerequisite("read-keys", "new members are unsealed with the keys"),
        Prerequisite("preview-switch", "the change must be tried first"),
        Prerequisite("suspend-automation", "a reconciler could remove the new members"),
        Prerequisite("route-to-first", "clients would reach sealed members"),
        FollowUp("await-voters", "members that do not vote add no safety"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    /// Stops the source and migrates its data to Raft with `bao operator migrate`.
    OperatorMigrate {}: "operator-migrate", Outage, Ordered, []
        => operator_migrate::OperatorMigrate,
        Prerequisite("copy-sealed-data", "the data must be sealed and copied first"),
        Prerequisite("switch-to-raft", "it writes to the store that the release names"),
        Deadline("replace-source", "the server must find the data when it starts"),
        FollowUp("unseal: {key: old}", "the data would stay sealed"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    /// Starts a scratch node on a Raft store that is written of a copy.
    TrialStore {}: "trial-store", Change, Leftover, [Harmless] => trial_store::TrialStore,
        Prerequisite("trial-restore", "the store gets its Raft TLS keyring"),
        Deadline("seal-source", "clients would wait for it"),
        FollowUp("write-store", "only that needs this trial");

    /// Writes the sealed copy as the Raft store of the first member.
    WriteStore {}: "write-store", Outage, Ordered, [] => write_store::WriteStore,
        Prerequisite("trial-store", "the server's version may not read such a store"),
        Prerequisite("copy-sealed-data or prepare-snapshot",
            "the data must be sealed and copied first"),
        Prerequisite("switch-to-raft", "the store names the member as the release does"),
        FollowUp("replace-source", "the server must start on the store"),
        FollowUp("unseal: {key: old}", "the data would stay sealed"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    /// Stops the source and starts the first member on Raft.
    ReplaceSource {}: "replace-source", Outage, Ordered, [Single, NoRewind]
        => replace_source::ReplaceSource,
        Prerequisite("seal-source or write-store", "only a sealed source can be replaced"),
        Prerequisite("switch-to-raft", "the server would start on file storage again"),
        Deadline("await-storage: {storage: raft}", "no member reports Raft before that"),
        Deadline("init", "only an empty Raft server can be initialised");

    /// Waits until every member reports this storage, and starts members that are down.
    AwaitStorage {
        /// The storage.
        storage: StorageKind,
    }: "await-storage", Change, Ordered, [ForServer]
        => await_storage::AwaitStorage { storage },
        Prerequisite("switch-to-raft", "no member reports Raft before that")
            if storage == StorageKind::Raft,
        Deadline("replace-source", "no member reports the old storage after that")
            if storage != StorageKind::Raft;

    /// Initialises the first member with the source's number of shares and threshold.
    Init {}: "init", Once, Ordered, [Single] => init::Init,
        Prerequisite("switch-to-raft", "only an empty Raft server can be initialised"),
        FollowUp("restore or store-keys", "the temporary cluster would stay"),
        FollowUp("delete-temporary-keys or store-keys", "the temporary keys would stay");

    /// Stores the new keys in the unseal Secret, and on request in a SOPS file.
    StoreKeys {}: STORE_KEYS, Change, Ordered, [Unchecked] => store_keys::StoreKeys,
        Prerequisite("abandon-data", "the operator must agree to leave the data behind"),
        Prerequisite("seal-source", "a snapshot is restored with its old keys"),
        Prerequisite("init", "the new keys come from it"),
        FollowUp("unseal: {key: new}", "the new cluster would stay sealed"),
        FollowUp("list-lost-data", "missing data would go unnoticed");

    /// Waits until each follower has found its leader, and starts members that are down.
    Join {}: "join", Change, Ordered, [ForFollowers] => join::Join,
        Prerequisite("init or operator-migrate or write-store or add-members",
            "there is no cluster before that");

    /// Starts an empty server on Raft and lets it join the cluster that `baoctl join` names.
    JoinCluster {}: JOIN_CLUSTER, Change, Ordered, [] => join_cluster::JoinCluster,
        Prerequisite("preflight", "the server must be empty, and the cluster within reach"),
        FollowUp("compare-members", "missing entries would go unnoticed");

    /// Compares every entry of the new member with the cluster that it joined.
    CompareMembers {}: "compare-members", Change, Ordered, [] => compare_members::CompareMembers,
        Prerequisite("join-cluster or rejoin-members", "there is nothing to compare before that");

    /// Unseals the members that are sealed.
    Unseal {
        /// The members.
        members: Members,
        /// The unseal key.
        key: Key,
    }: "unseal", Change, Ordered, [ForServer] => unseal::Unseal { members, key },
        Prerequisite("init", "the temporary key comes from it") if key == Key::Temporary,
        Deadline("restore", "the temporary key opens nothing after that") if key == Key::Temporary,
        FollowUp("restore", "a temporary cluster must not serve clients") if key == Key::Temporary,
        Prerequisite("restore or operator-migrate or write-store",
            "the old key opens only the old data") if key == Key::Old,
        Deadline("resume-automation", "a Job could initialise the sealed server")
            if key == Key::Old,
        Prerequisite("store-keys", "keys must be stored before they are used") if key == Key::New,
        Deadline("resume-automation", "a Job could initialise the sealed server")
            if key == Key::New;

    /// Waits until the cluster has all voters and a leader. Starts and unseals members if needed.
    AwaitVoters {
        /// The number of voters [default: the `replicas` of the runbook].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        voters: Option<u32>,
    }: "await-voters", Change, Ordered, [ForServer]
        => await_voters::AwaitVoters { voters: voters.unwrap_or(planned) },
        Prerequisite("init or operator-migrate or write-store or add-members",
            "there is no cluster before that");

    /// Restores the data into the temporary cluster.
    Restore {
        /// The step to repeat from if the restore does not reach every voter.
        #[serde(rename = "rewind-to")]
        rewind_to: String,
    }: "restore", Once, Ordered, [] => restore::Restore { rewind_to },
        Prerequisite("init", "the data is restored into the temporary cluster"),
        FollowUp("unseal: {key: old}", "the data would stay sealed"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    /// Ends the move of child namespaces in an earlier runbook.
    #[schemars(skip)]
    MoveNamespaces {
        /// The step to repeat from if the server has the tables of file storage.
        #[serde(rename = "rewind-to")]
        rewind_to: String,
    }: "move-namespaces", Change, Ordered, []
        => move_namespaces::MoveNamespaces { rewind_to },
        Prerequisite("restore", "there is nothing to move before that"),
        Deadline("unseal: {key: old}", "the server would break at its next unseal");

    /// Returns the old unseal key to the Secret that the auto-unseal hook reads.
    ReturnUnsealKey {}: "return-unseal-key", Change, Ordered, [Single, ForServer]
        => stash_unseal_key::ReturnUnsealKey,
        Prerequisite("stash-unseal-key", "there is no stashed key before that"),
        Prerequisite("unseal: {key: old}", "an auto-unseal hook could serve too early"),
        Deadline("resume-automation", "a Job that finds no key could write its own");

    /// Deletes the keys of the temporary cluster and the run's copy of the old key.
    DeleteTemporaryKeys {}: "delete-temporary-keys", Change, Ordered, [Single, ForServer]
        => delete_temporary_keys::DeleteTemporaryKeys,
        Prerequisite("unseal: {key: old}", "they are needed until the old key works");

    /// Compares every entry on each voter with the source.
    CompareEntries {}: "compare-entries", Change, Ordered, [] => compare_entries::CompareEntries,
        Prerequisite("unseal: {key: old} or add-members or rejoin-members", "only unsealed data can be compared");

    /// Compares mounts, auth methods, policies and audit devices on each voter with the source.
    CompareConfiguration {}: "compare-configuration", Change, Ordered, [ForServer]
        => compare_configuration::CompareConfiguration,
        Prerequisite("unseal: {key: old}", "only unsealed data can be compared"),
        Prerequisite("seal-source", "a snapshot has no server to compare with");

    /// Runs Jobs of the release's namespace again, one after the other, until each is complete.
    RunJobs {
        /// Names of Jobs or `CronJob`s, in order.
        jobs: Vec<String>,
        /// Timeout of each Job, in seconds.
        #[serde(default = "ten_minutes")]
        #[schemars(range(min = 1, max = 86_400))]
        timeout: u32,
    }: "run-jobs", Change, Ordered, [Unchecked]
        => run_jobs::RunJobs { jobs, timeout },
        Prerequisite("unseal: {key: new}", "the new cluster must serve the Jobs"),
        Deadline("resume-automation", "a resumed Job would run beside its copy");

    /// Runs the CronJobs that save Raft snapshots once, and names those that fail.
    RunBackupJobs {}: "run-backup-jobs", Change, Leftover, [] => run_backup_jobs::RunBackupJobs,
        Prerequisite("resume-automation", "its CronJobs are suspended until then"),
        FollowUp("verify-backups", "its Jobs would stay");

    /// Verifies the snapshots of these Jobs where they are on a PVC, and removes the Jobs.
    VerifyBackups {}: "verify-backups", Change, Ordered, [] => run_backup_jobs::VerifyBackups,
        Prerequisite("run-backup-jobs", "there is no snapshot before that");

    /// Reports what keeps the new cluster available and audited, and what to repair.
    CheckGuardRails {}: "check-guard-rails", Read, Ordered, [AnswersForAddresses]
        => check_guard_rails::CheckGuardRails,
        Prerequisite("resume-automation", "it reports Jobs that are still suspended");

    /// Lists the clients of the source, and whether they are healthy.
    ListClients {}: "list-clients", Read, Ordered, [] => sync_clients::ListClients,
        Deadline("seal-source", "clients fail once the source is sealed");

    /// Waits until each client is as healthy as before the outage, and names the others.
    SyncClients {}: "sync-clients", Change, Ordered, [] => sync_clients::SyncClients,
        Prerequisite("list-clients", "it compares the clients with those before the outage"),
        Prerequisite("compare-entries", "clients would get data that is not compared");

    /// Commits the release on Raft to a branch of its Git repository, if `--repo` names one.
    WriteRepository {}: "write-repository", Change, Leftover, [Commits]
        => write_repository::WriteRepository,
        Prerequisite("restore or operator-migrate or write-store or store-keys or add-members or roll-members: {to: all} or activate-keys",
            "a merge would start an empty cluster");

    /// Lists data of the source that the new cluster does not have.
    ListLostData {}: "list-lost-data", Change, Ordered, [] => list_lost_data::ListLostData,
        Prerequisite("unseal: {key: new}", "the new cluster must be open to be compared");

    /// Opens a harmless copy on a scratch node, with the version and the seal that the members get.
    TryChange {}: "try-change", Change, Leftover, [Harmless] => try_change::TryChange,
        Prerequisite("preflight", "the cluster must be checked first"),
        Prerequisite("back-up", "the copy is made of its snapshot");

    /// Gives the release the version of `baoctl upgrade`. No member restarts by it.
    SetVersion {}: "set-version", Outage, Ordered, [] => set_version::SetVersion,
        Prerequisite("try-change", "the new version may not open the data"),
        Prerequisite("suspend-automation", "a reconciler would set the version back"),
        FollowUp("roll-members: {to: all}", "members would keep the old version");

    /// Saves the snapshot that a rollback restores once the new version has led.
    SaveReturnPoint {}: "save-return-point", Read, Ordered, [] => set_version::SaveReturnPoint,
        Prerequisite("set-version", "only an upgrade returns to it"),
        Deadline("roll-members: {to: new-leader} or roll-members: {to: all}",
            "the old version must still lead");

    /// Gives the release the seal of `baoctl migrate-seal` beside its old one, without hook and strict probes.
    AddSeal {}: "add-seal", Outage, Ordered, []
        => change_seal::ChangeSeal { stage: SealStage::Forward },
        Prerequisite("try-change", "the members may not reach the seal"),
        Prerequisite("suspend-automation", "a reconciler would remove the seal"),
        FollowUp("settle-seal", "the probes would stay away");

    /// Leaves the release with the new seal alone, once the data has it. The probes return.
    SettleSeal {}: "settle-seal", Change, Ordered, []
        => change_seal::ChangeSeal { stage: SealStage::Done },
        Prerequisite("add-seal", "there is no new seal before that"),
        Prerequisite("roll-members: {to: new-leader}", "only a new leader migrates the data"),
        FollowUp("roll-members: {to: all}", "no member would have started with the new seal alone");

    /// Restarts one outdated member at a time, each caught up before the next, the leader last.
    RollMembers {
        /// Where it stops.
        to: RollTo,
    }: "roll-members", Outage, Ordered, [] => roll_members::RollMembers { to },
        Prerequisite("try-change", "a member may not start again");

    /// Makes the shares of `baoctl rotate-keys` and stores them. They are not in force yet.
    MakeKeys {}: "make-keys", Change, Ordered, [] => rotate_keys::MakeKeys,
        Prerequisite("try-change", "the snapshot must open with the old keys"),
        Prerequisite("suspend-automation", "a reconciler would write the old key back"),
        FollowUp("activate-keys", "the stored shares would never be in force");

    /// Gives the stored shares to the server's verification, which puts them in force.
    ActivateKeys {}: "activate-keys", Change, Ordered, [] => rotate_keys::ActivateKeys,
        Prerequisite("make-keys", "shares must be stored before they are in force"),
        FollowUp("update-unseal-secret", "a hook would keep the old key");

    /// Writes new unseal shares into the unseal Secret, or removes recovery keys that the operator holds.
    UpdateUnsealSecret {}: "update-unseal-secret", Change, Ordered, []
        => update_unseal_secret::UpdateUnsealSecret,
        Prerequisite("activate-keys or roll-members: {to: all}", "a hook needs its key until then");

    /// Starts and unseals each member, and finds the broken ones.
    ExamineMembers {}: "examine-members", Change, Leftover, [Single, Harmless, Diagnosis]
        => repair::Repair::Examine,
        Prerequisite("preflight", "the release must be on Raft");

    /// Decides what a repair does.
    PlanRepair {}: "plan-repair", Read, Ordered, [Diagnosis]
        => repair::Repair::Plan,
        Prerequisite("examine-members", "it needs the diagnosis");

    /// Saves a snapshot of the leader. Without one, stops all members and saves their stores.
    SaveStores {}: "save-stores", Outage, Ordered, [Single] => repair::Repair::Save,
        Prerequisite("plan-repair", "the consent shows the plan"),
        Prerequisite("suspend-automation", "a Job could initialise an empty member");

    /// Makes a cluster of one voter from the most advanced store, if the quorum is lost.
    RecoverQuorum {}: "recover-quorum", Outage, Ordered, [PlacesStore] => repair::Repair::Recover,
        Prerequisite("save-stores", "it needs the saved store");

    /// Lets members join again without their old Raft files.
    RejoinMembers {}: "rejoin-members", Change, Ordered, [AnswersForAddresses] => repair::Repair::Rejoin,
        Prerequisite("recover-quorum or replace-stores", "members need a leader to join");

    /// Tests a snapshot and the data that it would replace, and counts their differences by mount.
    PlanOverwrite {}: PLAN_OVERWRITE, Change, Leftover, [Single, Harmless, Diagnosis]
        => repair::PlanOverwrite,
        Prerequisite("examine-members", "it needs today's data"),
        Deadline("save-last-writes", "clients would wait for it"),
        FollowUp("give-up-data", "the operator must agree to the loss");

    /// Asks for the loss of today's data, and keeps a snapshot of it that no command removes.
    GiveUpData {}: GIVE_UP_DATA, Outage, Ordered, [Single] => repair::GiveUpData,
        Prerequisite("plan-overwrite", "the consent shows what would go"),
        FollowUp("rejoin-members", "the snapshot would never serve");

    /// Stops all members, and adds their last writes to that snapshot.
    SaveLastWrites {}: SAVE_LAST_WRITES, Outage, Ordered, [Single]
        => repair::SaveLastWrites,
        Prerequisite("give-up-data", "members would stop without that consent"),
        Prerequisite("suspend-automation", "a Job could initialise an empty member");

    /// Moves all Raft files aside, and gives the first member the snapshot to restore.
    ReplaceStores {}: "replace-stores", Outage, Ordered, [PlacesStore] => repair::ReplaceStores,
        Prerequisite("save-last-writes", "a rollback needs every write");

    /// Writes the login and the job of a schedule of backups, or removes them.
    WriteSchedule {}: "write-schedule", Change, Ordered, [Single] => schedule::ScheduleStage::Write,
        FollowUp("try-schedule", "a job that fails would go unnoticed");

    /// Runs that job once, and tests its snapshot.
    TrySchedule {}: "try-schedule", Change, Ordered, [Single] => schedule::ScheduleStage::Try,
        Prerequisite("write-schedule", "there is no job before that");

    /// Commits the objects of that schedule to a new branch.
    CommitSchedule {}: "commit-schedule", Change, Ordered, [Single]
        => schedule::ScheduleStage::Commit,
        Prerequisite("try-schedule", "Git would get a job that has never run");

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
        /// Continue with a warning if it fails.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        optional: bool,
    }: "command", Outage, Foreign, [Unchecked]
        => command::Command {
            reads: impact == DeclaredImpact::Read,
            limit: Duration::from_secs(timeout.into()),
            title, run, check, undo, optional,
        };

    /// Asks the operator a question and waits for a yes.
    Pause {
        /// The question.
        question: String,
        /// Let `--yes` answer it.
        #[serde(default)]
        skippable: bool,
        /// Let `--approve` with this name answer it: lower-case words with hyphens.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        name: Option<String>,
    }: "pause", Read, Ordered, []
        => pause::Pause { question, skippable, name };

    /// Stands for a manual step in an earlier runbook.
    #[schemars(skip)]
    Part {
        /// Its name.
        part: String,
    }: baoctl_core::earlier::PART, Read, Ordered, [] => pause::Part(part);
}

//! The table of all kinds of action.
//!
//! A row has the variant, its name, its strongest impact, the role of its undo and its properties.
//! After `=>` come its implementation and its rules of order. A rule that follows from others is
//! left out: `seal-source` needs no `read-keys`, as its `trial-restore` does.

use std::time::Duration;

#[allow(clippy::wildcard_imports, reason = "the table names every action")]
use super::*;
use baoctl_checks::contract::{ActionKind, Property, UndoRole};
use baoctl_core::model::{Impact, StorageKind};
use baoctl_platform::SealStage;

/// Lists the kinds of action that have a property.
pub(crate) fn list_kinds_with(property: Property) -> impl Iterator<Item = &'static str> {
    let found = KINDS.iter().filter(move |it| it.has(property));
    found.map(|it| it.name)
}

/// True if this kind of action has the property.
pub fn has_property(kind: &str, property: Property) -> bool {
    list_kinds_with(property).any(|it| it == kind)
}

/// True if a runbook can name this kind of action.
pub(crate) fn is_kind(name: &str) -> bool {
    KINDS.iter().any(|it| it.name == name)
}

/// A rule of an action about others: their names, with `or` between alternatives, and the reason.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rule {
    /// One of them must come earlier.
    Prerequisite(&'static str, &'static str),
    /// None of them may come earlier.
    Deadline(&'static str, &'static str),
    /// One of them must come later.
    FollowUp(&'static str, &'static str),
    /// One of the first must come earlier, or one of the second later: the source is apart then.
    SafeData(&'static str, &'static str),
}

const fn find_row(name: &str) -> &'static ActionKind {
    let mut at = 0;
    while !KINDS[at].name.eq_ignore_ascii_case(name) {
        at += 1;
    }
    &KINDS[at]
}

/// Makes [`KINDS`] and methods of [`ActionSpec`]. A variant without a row does not compile.
macro_rules! kinds {
    (|$voters:ident| $(
        $variant:ident $fields:tt: $name:expr, $impact:ident, $undo:ident, [$($property:ident),*]
            => $action:expr $(, $rule:ident $texts:tt $(if $applies:expr)?)*;
    )*) => {
        const KINDS: &[ActionKind] = &[$(ActionKind {
            name: $name,
            impact: Impact::$impact,
            undo: UndoRole::$undo,
            properties: &[$(Property::$property),*],
        }),*];

        impl ActionSpec {
            #[expect(unused_variables, reason = "few rows depend on a parameter")]
            const fn row(&self) -> &'static ActionKind {
                match self {
                    $(Self::$variant $fields => const { find_row($name) },)*
                }
            }

            /// Returns the rules of order that apply with the action's parameters.
            #[expect(unused_variables, reason = "few rules depend on a parameter")]
            pub(crate) fn rules(&self) -> Vec<Rule> {
                let mut rules = Vec::new();
                match self.clone() {
                    $(Self::$variant $fields => {
                        $($(if $applies)? { rules.push(Rule::$rule $texts); })*
                    })*
                }
                rules
            }

            /// Builds the action with its parameters. `voters` is the number of its runbook.
            pub fn build(&self, $voters: u32) -> Box<dyn Action> {
                match self.clone() {
                    $(Self::$variant $fields => Box::new($action),)*
                }
            }
        }
    };
}

kinds! { |voters|
    Preflight {}: "preflight", Read, Ordered, [NoRewind] => preflight::Preflight;

    BackUp {}: "back-up", Read, Ordered, [] => back_up::BackUp;

    BackUpVolume {}: "back-up-volume", Change, Ordered, [] => back_up_volume::BackUpVolume,
        Deadline("seal-source", "clients would wait for it");

    AbandonData {}: "abandon-data", Read, Ordered, [Single, Unchecked] => abandon_data::AbandonData,
        Prerequisite("preflight", "the source must be checked first"),
        Deadline("seal-source", "a sealed server cannot list its data"),
        FollowUp("store-keys", "only that starts a cluster without the data");

    ReadKeys {}: "read-keys", Read, Ordered, [] => read_keys::ReadKeys,
        Prerequisite("preflight", "the keys are compared with the source that it checks");

    TrialRestore {}: "trial-restore", Change, Leftover, [Harmless] => trial_restore::TrialRestore,
        Prerequisite("read-keys", "there are no keys to test before that");

    PreviewSwitch { replicas }: "preview-switch", Read, Ordered, [NoRewind]
        => switch_to_raft::PreviewSwitch { replicas: replicas.unwrap_or(voters) },
        Deadline("switch-to-raft", "it records the release for a rollback");

    PrepareFollowers {}: "prepare-followers", Change, Leftover, [Single, ForFollowers, Harmless]
        => prepare_followers::PrepareFollowers,
        Prerequisite("preflight", "the followers' nodes must be checked first"),
        Deadline("seal-source", "clients would wait for volumes and images");

    OpenPorts {}: "open-ports", Change, Leftover, [ForFollowers] => open_ports::OpenPorts,
        Prerequisite("preflight", "the followers' nodes must be checked first"),
        Deadline("seal-source", "closed ports would be found only in the outage");

    SuspendAutomation {}: "suspend-automation", Change, Ordered, [Single, NoRewind, LeadsToOutage]
        => suspend_automation::SuspendAutomation,
        FollowUp("resume-automation", "Jobs of the release would stay suspended");

    ResumeAutomation {}: "resume-automation", Change, Ordered, [Single]
        => suspend_automation::ResumeAutomation,
        Prerequisite("suspend-automation", "nothing is suspended before that"),
        Prerequisite("restore or operator-migrate or write-store or store-keys or add-members or roll-members: {to: all} or activate-keys or rejoin-members",
            "a Job could initialise the empty server");

    RouteToFirst {}: "route-to-first", Change, Ordered, [Single, ForFollowers]
        => route_clients::RouteToFirst,
        Deadline("seal-source", "the outage would be longer"),
        FollowUp("route-to-all", "clients would never reach the other members");

    RouteToAll {}: "route-to-all", Change, Ordered, [Single, ForFollowers]
        => route_clients::RouteToAll,
        Prerequisite("route-to-first", "no Service is changed before that"),
        Prerequisite("join", "clients would reach sealed members");

    TakeServices {}: "take-services", Change, Ordered, [] => route_clients::TakeServices,
        Prerequisite("stop-source", "its Services lead to it until then"),
        Prerequisite("unseal: {key: old}", "clients would reach sealed members");

    StashUnsealKey {}: "stash-unseal-key", Change, Ordered, [Single, NoRewind]
        => stash_unseal_key::StashUnsealKey,
        FollowUp("return-unseal-key or store-keys", "the unseal Secret would stay empty"),
        FollowUp("delete-temporary-keys or store-keys", "a copy of the key would stay");

    StopOtherCluster {}: STOP_OTHER_CLUSTER, Outage, Ordered, [Single]
        => stop_other_cluster::StopOtherCluster,
        Prerequisite("trial-restore", "the keys must be tested before the outage"),
        Prerequisite("suspend-automation", "a Job could start that cluster again"),
        Prerequisite("stash-unseal-key", "a hook could give its key to the new cluster"),
        Deadline("seal-source", "the source's data would be copied beside its server");

    SealSource {}: "seal-source", Outage, OpensSource, [NoRewind, LeadsToOutage] => seal_source::SealSource,
        Prerequisite("back-up", "the outage must not start without a backup"),
        Prerequisite("trial-restore", "the keys must be tested before the outage"),
        Prerequisite("preview-switch", "the switch must be tried before the outage"),
        Prerequisite("suspend-automation", "a Job could initialise the empty server"),
        Prerequisite("stash-unseal-key", "an auto-unseal hook would unseal it again"),
        FollowUp("replace-source or stop-source", "the source would stay sealed");

    WriteMigrationLock {}: "write-migration-lock", Outage, OpensSource, [Single]
        => write_migration_lock::WriteMigrationLock,
        Prerequisite("seal-source", "a running server must not find the lock");

    CopySealedData { include_raft_tls }: "copy-sealed-data", Outage, Ordered, [Single]
        => copy_sealed_data::CopySealedData { include_raft_tls },
        Prerequisite("write-migration-lock", "a server could start and change the data");

    StopSource {}: "stop-source", Outage, Ordered, [Single] => stop_source::StopSource,
        Prerequisite("copy-sealed-data", "its data must be safe first"),
        Deadline("unseal: {key: old}", "two servers would act on the same leases");

    PrepareSnapshot {}: "prepare-snapshot", Read, Ordered, [] => prepare_snapshot::PrepareSnapshot,
        Prerequisite("trial-restore", "the keys must be tested before members start"),
        Prerequisite("preview-switch", "the switch must be tried before members start"),
        Prerequisite("suspend-automation", "a Job could initialise the empty server"),
        Prerequisite("stash-unseal-key", "an auto-unseal hook would use the old key");

    SwitchToRaft { replicas }: "switch-to-raft", Outage, Ordered, []
        => switch_to_raft::SwitchToRaft { replicas: replicas.unwrap_or(voters) },
        SafeData("copy-sealed-data or prepare-snapshot", "stop-source");

    AddMembers {}: ADD_MEMBERS, Change, Ordered, [Single] => add_members::AddMembers,
        Prerequisite("back-up", "a cluster must not change without a backup"),
        Prerequisite("read-keys", "new members are unsealed with the keys"),
        Prerequisite("preview-switch", "the change must be tried first"),
        Prerequisite("suspend-automation", "a reconciler could remove the new members"),
        Prerequisite("route-to-first", "clients would reach sealed members"),
        FollowUp("await-voters", "members that do not vote add no safety"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    TrialStore {}: "trial-store", Change, Leftover, [Harmless] => trial_store::TrialStore,
        Prerequisite("trial-restore", "the store gets its Raft TLS keyring"),
        Deadline("seal-source", "clients would wait for it"),
        FollowUp("write-store", "only that needs this trial");

    WriteStore {}: "write-store", Outage, Ordered, [] => write_store::WriteStore,
        Prerequisite("trial-store", "the server's version may not read such a store"),
        Prerequisite("copy-sealed-data or prepare-snapshot",
            "the data must be sealed and copied first"),
        Prerequisite("switch-to-raft", "the store names the member as the release does"),
        FollowUp("replace-source", "the server must start on the store"),
        FollowUp("unseal: {key: old}", "the data would stay sealed"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    OperatorMigrate {}: "operator-migrate", Outage, Ordered, []
        => operator_migrate::OperatorMigrate,
        Prerequisite("copy-sealed-data", "the data must be sealed and copied first"),
        Prerequisite("switch-to-raft", "it writes to the store that the release names"),
        Deadline("replace-source", "the server must find the data when it starts"),
        FollowUp("unseal: {key: old}", "the data would stay sealed"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    ReplaceSource {}: "replace-source", Outage, Ordered, [Single, NoRewind]
        => replace_source::ReplaceSource,
        Prerequisite("seal-source or write-store", "only a sealed source can be replaced"),
        Prerequisite("switch-to-raft", "the server would start on file storage again"),
        Deadline("await-storage: {storage: raft}", "no member reports Raft before that"),
        Deadline("init", "only an empty Raft server can be initialised");

    AwaitStorage { storage }: "await-storage", Change, Ordered, []
        => await_storage::AwaitStorage { storage },
        Prerequisite("switch-to-raft", "no member reports Raft before that")
            if storage == StorageKind::Raft,
        Deadline("replace-source", "no member reports the old storage after that")
            if storage != StorageKind::Raft;

    Init {}: "init", Once, Ordered, [Single] => init::Init,
        Prerequisite("switch-to-raft", "only an empty Raft server can be initialised"),
        FollowUp("restore or store-keys", "the temporary cluster would stay"),
        FollowUp("delete-temporary-keys or store-keys", "the temporary keys would stay");

    StoreKeys {}: STORE_KEYS, Change, Ordered, [Unchecked] => store_keys::StoreKeys,
        Prerequisite("abandon-data", "the operator must agree to leave the data behind"),
        Prerequisite("seal-source", "a snapshot is restored with its old keys"),
        Prerequisite("init", "the new keys come from it"),
        FollowUp("unseal: {key: new}", "the new cluster would stay sealed"),
        FollowUp("list-lost-data", "missing data would go unnoticed");

    Join {}: "join", Change, Ordered, [ForFollowers] => join::Join,
        Prerequisite("init or operator-migrate or write-store or add-members",
            "there is no cluster before that");

    JoinCluster {}: JOIN_CLUSTER, Change, Ordered, [] => join_cluster::JoinCluster,
        Prerequisite("preflight", "the server must be empty, and the cluster within reach"),
        FollowUp("compare-members", "missing entries would go unnoticed");

    CompareMembers {}: "compare-members", Change, Ordered, [] => compare_members::CompareMembers,
        Prerequisite("join-cluster or rejoin-members", "there is nothing to compare before that");

    Unseal { members, key }: "unseal", Change, Ordered, [] => unseal::Unseal { members, key },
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

    AwaitVoters { voters: own }: "await-voters", Change, Ordered, []
        => await_voters::AwaitVoters { voters: own.unwrap_or(voters) },
        Prerequisite("init or operator-migrate or write-store or add-members",
            "there is no cluster before that");

    Restore { rewind_to }: "restore", Once, Ordered, [] => restore::Restore { rewind_to },
        Prerequisite("init", "the data is restored into the temporary cluster"),
        FollowUp("unseal: {key: old}", "the data would stay sealed"),
        FollowUp("compare-entries", "missing entries would go unnoticed");

    MoveNamespaces { rewind_to }: "move-namespaces", Change, Ordered, []
        => move_namespaces::MoveNamespaces { rewind_to },
        Prerequisite("restore", "there is nothing to move before that"),
        Deadline("unseal: {key: old}", "the server would break at its next unseal");

    ReturnUnsealKey {}: "return-unseal-key", Change, Ordered, [Single]
        => stash_unseal_key::ReturnUnsealKey,
        Prerequisite("stash-unseal-key", "there is no stashed key before that"),
        Prerequisite("unseal: {key: old}", "an auto-unseal hook could serve too early"),
        Deadline("resume-automation", "a Job that finds no key could write its own");

    DeleteTemporaryKeys {}: "delete-temporary-keys", Change, Ordered, [Single]
        => delete_temporary_keys::DeleteTemporaryKeys,
        Prerequisite("unseal: {key: old}", "they are needed until the old key works");

    CompareEntries {}: "compare-entries", Change, Ordered, [] => compare_entries::CompareEntries,
        Prerequisite("unseal: {key: old} or add-members or rejoin-members", "only unsealed data can be compared");

    CompareConfiguration {}: "compare-configuration", Change, Ordered, []
        => compare_configuration::CompareConfiguration,
        Prerequisite("unseal: {key: old}", "only unsealed data can be compared"),
        Prerequisite("seal-source", "a snapshot has no server to compare with");

    RunJobs { jobs, timeout }: "run-jobs", Change, Ordered, [Unchecked]
        => run_jobs::RunJobs { jobs, timeout },
        Prerequisite("unseal: {key: new}", "the new cluster must serve the Jobs"),
        Deadline("resume-automation", "a resumed Job would run beside its copy");

    RunBackupJobs {}: "run-backup-jobs", Change, Leftover, [] => run_backup_jobs::RunBackupJobs,
        Prerequisite("resume-automation", "its CronJobs are suspended until then"),
        FollowUp("verify-backups", "its Jobs would stay");

    VerifyBackups {}: "verify-backups", Change, Ordered, [] => run_backup_jobs::VerifyBackups,
        Prerequisite("run-backup-jobs", "there is no snapshot before that");

    CheckGuardRails {}: "check-guard-rails", Read, Ordered, [AnswersForAddresses]
        => check_guard_rails::CheckGuardRails,
        Prerequisite("resume-automation", "it reports Jobs that are still suspended");

    ListClients {}: "list-clients", Read, Ordered, [] => sync_clients::ListClients,
        Deadline("seal-source", "clients fail once the source is sealed");

    SyncClients {}: "sync-clients", Change, Ordered, [] => sync_clients::SyncClients,
        Prerequisite("list-clients", "it compares the clients with those before the outage"),
        Prerequisite("compare-entries", "clients would get data that is not compared");

    WriteRepository {}: "write-repository", Change, Leftover, [Commits]
        => write_repository::WriteRepository,
        Prerequisite("restore or operator-migrate or write-store or store-keys or add-members or roll-members: {to: all} or activate-keys",
            "a merge would start an empty cluster");

    ListLostData {}: "list-lost-data", Change, Ordered, [] => list_lost_data::ListLostData,
        Prerequisite("unseal: {key: new}", "the new cluster must be open to be compared");

    TryChange {}: "try-change", Change, Leftover, [Harmless] => try_change::TryChange,
        Prerequisite("preflight", "the cluster must be checked first"),
        Prerequisite("back-up", "the copy is made of its snapshot");

    SetVersion {}: "set-version", Outage, Ordered, [] => set_version::SetVersion,
        Prerequisite("try-change", "the new version may not open the data"),
        Prerequisite("suspend-automation", "a reconciler would set the version back"),
        FollowUp("roll-members: {to: all}", "members would keep the old version");

    SaveReturnPoint {}: "save-return-point", Read, Ordered, [] => set_version::SaveReturnPoint,
        Prerequisite("set-version", "only an upgrade returns to it"),
        Deadline("roll-members: {to: new-leader} or roll-members: {to: all}",
            "the old version must still lead");

    AddSeal {}: "add-seal", Outage, Ordered, []
        => change_seal::ChangeSeal { stage: SealStage::Forward },
        Prerequisite("try-change", "the members may not reach the seal"),
        Prerequisite("suspend-automation", "a reconciler would remove the seal"),
        FollowUp("settle-seal", "the probes would stay away");

    SettleSeal {}: "settle-seal", Change, Ordered, []
        => change_seal::ChangeSeal { stage: SealStage::Done },
        Prerequisite("add-seal", "there is no new seal before that"),
        Prerequisite("roll-members: {to: new-leader}", "only a new leader migrates the data"),
        FollowUp("roll-members: {to: all}", "no member would have started with the new seal alone");

    RollMembers { to }: "roll-members", Outage, Ordered, [] => roll_members::RollMembers { to },
        Prerequisite("set-version or add-seal", "no member is outdated before that");

    MakeKeys {}: "make-keys", Change, Ordered, [] => rotate_keys::MakeKeys,
        Prerequisite("try-change", "the snapshot must open with the old keys"),
        Prerequisite("suspend-automation", "a reconciler would write the old key back"),
        FollowUp("activate-keys", "the stored shares would never be in force");

    ActivateKeys {}: "activate-keys", Change, Ordered, [] => rotate_keys::ActivateKeys,
        Prerequisite("make-keys", "shares must be stored before they are in force"),
        FollowUp("update-unseal-secret", "a hook would keep the old key");

    UpdateUnsealSecret {}: "update-unseal-secret", Change, Ordered, []
        => update_unseal_secret::UpdateUnsealSecret,
        Prerequisite("activate-keys or roll-members: {to: all}", "a hook needs its key until then");

    Command { title, run, impact, check, undo, timeout }: "command", Outage, Foreign, [Unchecked]
        => command::Command {
            reads: impact == DeclaredImpact::Read,
            limit: Duration::from_secs(timeout.into()),
            title, run, check, undo,
        };

    Pause { question, skippable }: "pause", Read, Ordered, []
        => pause::Pause { question, skippable };

    ExamineMembers {}: "examine-members", Change, Leftover, [Single, Harmless, Diagnosis]
        => repair::Repair::Examine,
        Prerequisite("preflight", "the release must be on Raft");

    PlanRepair {}: "plan-repair", Read, Ordered, [Diagnosis]
        => repair::Repair::Plan,
        Prerequisite("examine-members", "it needs the diagnosis");

    SaveStores {}: "save-stores", Outage, Ordered, [Single] => repair::Repair::Save,
        Prerequisite("plan-repair", "the consent shows the plan"),
        Prerequisite("suspend-automation", "a Job could initialise an empty member");

    RecoverQuorum {}: "recover-quorum", Outage, Ordered, [] => repair::Repair::Recover,
        Prerequisite("save-stores", "it needs the saved store");

    RejoinMembers {}: "rejoin-members", Change, Ordered, [AnswersForAddresses] => repair::Repair::Rejoin,
        Prerequisite("recover-quorum or replace-stores", "members need a leader to join");

    PlanOverwrite {}: baoctl_checks::context::PLAN_OVERWRITE, Change, Leftover, [Single, Harmless, Diagnosis]
        => repair::PlanOverwrite,
        Prerequisite("examine-members", "it needs today's data"),
        Deadline("save-last-writes", "clients would wait for it"),
        FollowUp("give-up-data", "the operator must agree to the loss");

    GiveUpData {}: baoctl_checks::context::GIVE_UP_DATA, Outage, Ordered, [Single] => repair::GiveUpData,
        Prerequisite("plan-overwrite", "the consent shows what would go"),
        FollowUp("rejoin-members", "the snapshot would never serve");

    SaveLastWrites {}: baoctl_checks::context::SAVE_LAST_WRITES, Outage, Ordered, [Single]
        => repair::SaveLastWrites,
        Prerequisite("give-up-data", "members would stop without that consent"),
        Prerequisite("suspend-automation", "a Job could initialise an empty member");

    ReplaceStores {}: "replace-stores", Outage, Ordered, [] => repair::ReplaceStores,
        Prerequisite("save-last-writes", "a rollback needs every write");

    WriteSchedule {}: "write-schedule", Change, Ordered, [Single] => schedule::ScheduleStage::Write,
        FollowUp("try-schedule", "a job that fails would go unnoticed");

    TrySchedule {}: "try-schedule", Change, Ordered, [Single] => schedule::ScheduleStage::Try,
        Prerequisite("write-schedule", "there is no job before that");

    CommitSchedule {}: "commit-schedule", Change, Ordered, [Single]
        => schedule::ScheduleStage::Commit,
        Prerequisite("try-schedule", "Git would get a job that has never run");

    Part { part }: baoctl_core::earlier::PART, Read, Ordered, [] => pause::Part(part);
}

impl ActionSpec {
    /// The name of the action in runbooks and journals.
    pub const fn kind(&self) -> &'static str {
        self.row().name
    }

    /// The strongest effect that the action can have.
    pub const fn impact(&self) -> Impact {
        match self {
            Self::Command { impact, .. } => impact.to_impact(),
            _ => self.row().impact,
        }
    }

    /// Returns its kind, with the impact that its parameters declare.
    pub const fn to_kind(&self) -> ActionKind {
        ActionKind {
            impact: self.impact(),
            ..*self.row()
        }
    }

    /// True if the action is about followers only: a single voter does not need it.
    pub fn needs_followers(&self) -> bool {
        match self {
            Self::Unseal { members, .. } => matches!(members, Members::Followers),
            _ => self.row().has(Property::ForFollowers),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_undo_of_a_trial_does_not_stop_a_rollback() {
        for kind in ["trial-restore", "trial-store", "try-change"] {
            assert!(has_property(kind, Property::Harmless), "{kind}");
        }
        for kind in list_kinds_with(Property::Harmless) {
            assert_eq!(find_row(kind).undo, UndoRole::Leftover, "{kind}");
        }
    }

    #[test]
    fn each_kind_has_the_name_that_runbooks_use() {
        for name in KINDS.iter().map(|it| it.name) {
            match serde_json::from_value::<ActionSpec>(serde_json::json!({name: {}})) {
                Ok(action) => assert_eq!(action.kind(), name),
                Err(error) => assert!(error.to_string().contains("missing field"), "{error}"),
            }
        }
    }
}

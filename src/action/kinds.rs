//! The table of all kinds of action: name, impact, role of the undo, properties and implementation.

use std::time::Duration;

#[allow(clippy::wildcard_imports, reason = "the table names every action")]
use super::*;
use crate::model::Impact;
use crate::platform::SealStage;

/// A property that some kinds of action have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Property {
    /// A runbook has at most one: a second has nothing left to do, or does harm.
    Single,
    /// No rewind may repeat it: a rollback returns to what it found the first time.
    NoRewind,
    /// A single voter does not need it.
    ForFollowers,
    /// It leaves server and release as they were, despite its impact.
    Harmless,
    /// It finds problems that `baoctl check` does not.
    Unchecked,
}

impl Property {
    /// Lists the kinds of action that have the property.
    pub(crate) fn list_kinds(self) -> impl Iterator<Item = &'static str> {
        let found = KINDS.iter().filter(move |it| it.has(self));
        found.map(|it| it.name)
    }

    /// True if this kind of action has the property.
    pub(crate) fn is_of(self, kind: &str) -> bool {
        self.list_kinds().any(|it| it == kind)
    }
}

/// The role of an undo. It decides how a rollback continues after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UndoRole {
    /// It relies on the undos before it, and later ones rely on it.
    Ordered,
    /// It is ordered, and lets the source serve.
    OpensSource,
    /// A program of the runbook, whose effect is unknown.
    Foreign,
    /// It removes something that no server needs.
    Leftover,
}

impl UndoRole {
    /// Returns the role of a kind of action. One that no runbook can name is ordered.
    pub(crate) fn of(kind: &str) -> Self {
        let found = KINDS.iter().find(|it| it.name == kind);
        found.map_or(Self::Ordered, |it| it.undo)
    }

    /// True if it counts as undone only after the ordered undos before it.
    pub(crate) const fn is_ordered(self) -> bool {
        matches!(self, Self::Ordered | Self::OpensSource)
    }
}

/// A row of the table.
struct ActionKind {
    name: &'static str,
    impact: Impact,
    undo: UndoRole,
    /// One bit for each [`Property`].
    properties: u32,
}

impl ActionKind {
    const fn has(&self, property: Property) -> bool {
        self.properties & (1 << property as u32) != 0
    }
}

/// Makes [`KINDS`] and [`ActionSpec::build`] of the table. A variant without a row does not compile.
macro_rules! kinds {
    (|$voters:ident| $(
        $variant:ident $fields:tt: $name:expr, $impact:ident, $undo:ident, [$($property:ident),*]
            => $action:expr;
    )*) => {
        const KINDS: &[ActionKind] = &[$(ActionKind {
            name: $name,
            impact: Impact::$impact,
            undo: UndoRole::$undo,
            properties: 0 $(| (1 << Property::$property as u32))*,
        }),*];

        impl ActionSpec {
            const fn row(&self) -> &'static ActionKind {
                enum Index { $($variant),* }
                match self {
                    $(Self::$variant { .. } => &KINDS[Index::$variant as usize],)*
                }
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
    BackUpVolume {}: "back-up-volume", Change, Ordered, [] => back_up_volume::BackUpVolume;
    AbandonData {}: "abandon-data", Read, Ordered, [Single, Unchecked] => abandon_data::AbandonData;
    ReadKeys {}: "read-keys", Read, Ordered, [] => read_keys::ReadKeys;
    TrialRestore {}: "trial-restore", Change, Leftover, [Harmless] => trial_restore::TrialRestore;
    PreviewSwitch { replicas }: "preview-switch", Read, Ordered, [NoRewind]
        => switch_to_raft::PreviewSwitch { replicas: replicas.unwrap_or(voters) };
    PrepareFollowers {}: "prepare-followers", Change, Leftover, [Single, ForFollowers, Harmless]
        => prepare_followers::PrepareFollowers;
    OpenPorts {}: "open-ports", Change, Leftover, [ForFollowers] => open_ports::OpenPorts;
    SuspendAutomation {}: "suspend-automation", Change, Ordered, [Single, NoRewind]
        => suspend_automation::SuspendAutomation;
    ResumeAutomation {}: "resume-automation", Change, Ordered, [Single]
        => suspend_automation::ResumeAutomation;
    RouteToFirst {}: "route-to-first", Change, Ordered, [Single, ForFollowers]
        => route_clients::RouteToFirst;
    RouteToAll {}: "route-to-all", Change, Ordered, [Single, ForFollowers]
        => route_clients::RouteToAll;
    TakeServices {}: "take-services", Change, Ordered, [] => route_clients::TakeServices;
    StashUnsealKey {}: "stash-unseal-key", Change, Ordered, [Single, NoRewind]
        => stash_unseal_key::StashUnsealKey;
    StopOtherCluster {}: "stop-other-cluster", Outage, Ordered, [Single]
        => stop_other_cluster::StopOtherCluster;
    SealSource {}: "seal-source", Outage, OpensSource, [NoRewind] => seal_source::SealSource;
    WriteMigrationLock {}: "write-migration-lock", Outage, OpensSource, [Single]
        => write_migration_lock::WriteMigrationLock;
    CopySealedData { include_raft_tls }: "copy-sealed-data", Outage, Ordered, [Single]
        => copy_sealed_data::CopySealedData { include_raft_tls };
    StopSource {}: STOP_SOURCE, Outage, Ordered, [Single] => stop_source::StopSource;
    PrepareSnapshot {}: "prepare-snapshot", Read, Ordered, [] => prepare_snapshot::PrepareSnapshot;
    SwitchToRaft { replicas }: "switch-to-raft", Outage, Ordered, []
        => switch_to_raft::SwitchToRaft { replicas: replicas.unwrap_or(voters) };
    AddMembers {}: ADD_MEMBERS, Change, Ordered, [Single] => add_members::AddMembers;
    TrialStore {}: "trial-store", Change, Leftover, [Harmless] => trial_store::TrialStore;
    WriteStore {}: "write-store", Outage, Ordered, [] => write_store::WriteStore;
    OperatorMigrate {}: "operator-migrate", Outage, Ordered, []
        => operator_migrate::OperatorMigrate;
    ReplaceSource {}: "replace-source", Outage, Ordered, [Single, NoRewind]
        => replace_source::ReplaceSource;
    AwaitStorage { storage }: "await-storage", Change, Ordered, []
        => await_storage::AwaitStorage { storage };
    Init {}: "init", Once, Ordered, [Single] => init::Init;
    StoreKeys {}: STORE_KEYS, Change, Ordered, [Unchecked] => store_keys::StoreKeys;
    Join {}: "join", Change, Ordered, [ForFollowers] => join::Join;
    JoinCluster {}: JOIN_CLUSTER, Change, Ordered, [] => join_cluster::JoinCluster;
    CompareMembers {}: "compare-members", Change, Ordered, [] => compare_members::CompareMembers;
    Unseal { members, key }: "unseal", Change, Ordered, [] => unseal::Unseal { members, key };
    AwaitVoters { voters: own }: "await-voters", Change, Ordered, []
        => await_voters::AwaitVoters { voters: own.unwrap_or(voters) };
    Restore { rewind_to }: "restore", Once, Ordered, [] => restore::Restore { rewind_to };
    MoveNamespaces { rewind_to }: "move-namespaces", Change, Ordered, []
        => move_namespaces::MoveNamespaces { rewind_to };
    ReturnUnsealKey {}: "return-unseal-key", Change, Ordered, [Single]
        => stash_unseal_key::ReturnUnsealKey;
    DeleteTemporaryKeys {}: "delete-temporary-keys", Change, Ordered, [Single]
        => delete_temporary_keys::DeleteTemporaryKeys;
    CompareEntries {}: "compare-entries", Change, Ordered, [] => compare_entries::CompareEntries;
    CompareConfiguration {}: "compare-configuration", Change, Ordered, []
        => compare_configuration::CompareConfiguration;
    RunJobs { jobs, timeout }: "run-jobs", Change, Ordered, [Unchecked]
        => run_jobs::RunJobs { jobs, timeout };
    RunBackupJobs {}: "run-backup-jobs", Change, Leftover, [] => run_backup_jobs::RunBackupJobs;
    VerifyBackups {}: "verify-backups", Change, Ordered, [] => run_backup_jobs::VerifyBackups;
    CheckGuardRails {}: "check-guard-rails", Read, Ordered, []
        => check_guard_rails::CheckGuardRails;
    ListClients {}: "list-clients", Read, Ordered, [] => sync_clients::ListClients;
    SyncClients {}: "sync-clients", Change, Ordered, [] => sync_clients::SyncClients;
    WriteRepository {}: "write-repository", Change, Leftover, []
        => write_repository::WriteRepository;
    ListLostData {}: "list-lost-data", Change, Ordered, [] => list_lost_data::ListLostData;
    TryChange {}: "try-change", Change, Leftover, [Harmless] => try_change::TryChange;
    SetVersion {}: "set-version", Outage, Ordered, [] => set_version::SetVersion;
    SaveReturnPoint {}: "save-return-point", Read, Ordered, [] => set_version::SaveReturnPoint;
    AddSeal {}: "add-seal", Outage, Ordered, []
        => change_seal::ChangeSeal { stage: SealStage::Forward };
    SettleSeal {}: "settle-seal", Change, Ordered, []
        => change_seal::ChangeSeal { stage: SealStage::Done };
    RollMembers { to }: "roll-members", Outage, Ordered, [] => roll_members::RollMembers { to };
    MakeKeys {}: "make-keys", Change, Ordered, [] => rotate_keys::MakeKeys;
    ActivateKeys {}: "activate-keys", Change, Ordered, [] => rotate_keys::ActivateKeys;
    UpdateUnsealSecret {}: "update-unseal-secret", Change, Ordered, []
        => update_unseal_secret::UpdateUnsealSecret;
    Command { title, run, impact, check, undo, timeout }: "command", Outage, Foreign, [Unchecked]
        => command::Command {
            reads: impact == DeclaredImpact::Read,
            limit: Duration::from_secs(timeout.into()),
            title, run, check, undo,
        };
    Pause { question, skippable }: "pause", Read, Ordered, []
        => pause::Pause { question, skippable };
    Part { part }: crate::earlier::PART, Read, Ordered, [] => pause::Part(part);
}

impl ActionSpec {
    /// The name of the action in runbooks and journals.
    pub const fn kind(&self) -> &'static str {
        self.row().name
    }

    /// The strongest effect that the action can have.
    pub const fn impact(&self) -> Impact {
        match self {
            Self::Command { impact, .. } => match impact {
                DeclaredImpact::Read => Impact::Read,
                DeclaredImpact::Change => Impact::Change,
                DeclaredImpact::Outage => Impact::Outage,
            },
            _ => self.row().impact,
        }
    }

    /// True if the action is about followers only: a single voter does not need it.
    pub const fn needs_followers(&self) -> bool {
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
            assert!(Property::Harmless.is_of(kind), "{kind}");
        }
        for kind in Property::Harmless.list_kinds() {
            assert_eq!(UndoRole::of(kind), UndoRole::Leftover, "{kind}");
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

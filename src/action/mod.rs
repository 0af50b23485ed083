//! The actions of a runbook, one file per kind. `support` has what they share.

mod abandon_data;
mod add_members;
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
mod contract;
mod copy_sealed_data;
mod delete_temporary_keys;
mod init;
mod join;
mod join_cluster;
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
mod replace_source;
mod restore;
mod return_to_source;
mod roll_members;
mod rotate_keys;
mod route_clients;
mod run_backup_jobs;
mod run_jobs;
mod seal_source;
mod set_version;
mod spec;
mod stash_unseal_key;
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

pub use contract::{Action, Evidence, Observation, Outcome};
pub(crate) use delete_temporary_keys::DeleteRetiredKeys;
pub use return_to_source::ReturnToSource;
pub use spec::{
    ADD_MEMBERS, ActionSpec, DeclaredImpact, JOIN_CLUSTER, Key, Members, RollTo, STOP_SOURCE,
    STORE_KEYS,
};
pub(crate) use support::{credentials, last_writes, mounts, rollback_trial};
pub use support::{live_copy::copy_live_data, lost_writes, program::OUTPUT_DIRECTORY};
pub(crate) use support::{
    new_cluster, return_point::RETURN_POINT, source::ROLLBACK_HINT, undo_role::UndoRole,
};
pub(crate) use verify_keys::VerifyKeys;

use crate::model::Impact;
use crate::platform::SealStage;

impl ActionSpec {
    /// Builds the action with its parameters. `voters` is the number of its runbook.
    pub fn build(&self, voters: u32) -> Box<dyn Action> {
        match self.clone() {
            Self::Preflight {} => Box::new(preflight::Preflight),
            Self::BackUp {} => Box::new(back_up::BackUp),
            Self::BackUpVolume {} => Box::new(back_up_volume::BackUpVolume),
            Self::AbandonData {} => Box::new(abandon_data::AbandonData),
            Self::ReadKeys {} => Box::new(read_keys::ReadKeys),
            Self::TrialRestore {} => Box::new(trial_restore::TrialRestore),
            Self::PreviewSwitch { replicas } => Box::new(switch_to_raft::PreviewSwitch {
                replicas: replicas.unwrap_or(voters),
            }),
            Self::PrepareFollowers {} => Box::new(prepare_followers::PrepareFollowers),
            Self::OpenPorts {} => Box::new(open_ports::OpenPorts),
            Self::SuspendAutomation {} => Box::new(suspend_automation::SuspendAutomation),
            Self::ResumeAutomation {} => Box::new(suspend_automation::ResumeAutomation),
            Self::StashUnsealKey {} => Box::new(stash_unseal_key::StashUnsealKey),
            Self::ReturnUnsealKey {} => Box::new(stash_unseal_key::ReturnUnsealKey),
            Self::StopOtherCluster {} => Box::new(stop_other_cluster::StopOtherCluster),
            Self::SealSource {} => Box::new(seal_source::SealSource),
            Self::StopSource {} => Box::new(stop_source::StopSource),
            Self::WriteMigrationLock {} => Box::new(write_migration_lock::WriteMigrationLock),
            Self::CopySealedData { include_raft_tls } => {
                Box::new(copy_sealed_data::CopySealedData { include_raft_tls })
            }
            Self::PrepareSnapshot {} => Box::new(prepare_snapshot::PrepareSnapshot),
            Self::SwitchToRaft { replicas } => Box::new(switch_to_raft::SwitchToRaft {
                replicas: replicas.unwrap_or(voters),
            }),
            Self::AddMembers {} => Box::new(add_members::AddMembers),
            Self::TrialStore {} => Box::new(trial_store::TrialStore),
            Self::WriteStore {} => Box::new(write_store::WriteStore),
            Self::OperatorMigrate {} => Box::new(operator_migrate::OperatorMigrate),
            Self::ReplaceSource {} => Box::new(replace_source::ReplaceSource),
            Self::AwaitStorage { storage } => Box::new(await_storage::AwaitStorage { storage }),
            Self::RouteToFirst {} => Box::new(route_clients::RouteToFirst),
            Self::RouteToAll {} => Box::new(route_clients::RouteToAll),
            Self::TakeServices {} => Box::new(route_clients::TakeServices),
            Self::Init {} => Box::new(init::Init),
            Self::StoreKeys {} => Box::new(store_keys::StoreKeys),
            Self::Join {} => Box::new(join::Join),
            Self::JoinCluster {} => Box::new(join_cluster::JoinCluster),
            Self::CompareMembers {} => Box::new(compare_members::CompareMembers),
            Self::Unseal { members, key } => Box::new(unseal::Unseal { members, key }),
            Self::AwaitVoters { voters: own } => Box::new(await_voters::AwaitVoters {
                voters: own.unwrap_or(voters),
            }),
            Self::Restore { rewind_to } => Box::new(restore::Restore { rewind_to }),
            Self::MoveNamespaces { rewind_to } => {
                Box::new(move_namespaces::MoveNamespaces { rewind_to })
            }
            Self::DeleteTemporaryKeys {} => Box::new(delete_temporary_keys::DeleteTemporaryKeys),
            Self::CompareEntries {} => Box::new(compare_entries::CompareEntries),
            Self::CompareConfiguration {} => Box::new(compare_configuration::CompareConfiguration),
            Self::ListClients {} => Box::new(sync_clients::ListClients),
            Self::SyncClients {} => Box::new(sync_clients::SyncClients),
            Self::WriteRepository {} => Box::new(write_repository::WriteRepository),
            Self::RunJobs { jobs, timeout } => Box::new(run_jobs::RunJobs { jobs, timeout }),
            Self::RunBackupJobs {} => Box::new(run_backup_jobs::RunBackupJobs),
            Self::VerifyBackups {} => Box::new(run_backup_jobs::VerifyBackups),
            Self::CheckGuardRails {} => Box::new(check_guard_rails::CheckGuardRails),
            Self::ListLostData {} => Box::new(list_lost_data::ListLostData),
            Self::TryChange {} => Box::new(try_change::TryChange),
            Self::SetVersion {} => Box::new(set_version::SetVersion),
            Self::SaveReturnPoint {} => Box::new(set_version::SaveReturnPoint),
            Self::AddSeal {} => Box::new(change_seal::ChangeSeal {
                stage: SealStage::Forward,
            }),
            Self::SettleSeal {} => Box::new(change_seal::ChangeSeal {
                stage: SealStage::Done,
            }),
            Self::RollMembers { to } => Box::new(roll_members::RollMembers { to }),
            Self::MakeKeys {} => Box::new(rotate_keys::MakeKeys),
            Self::ActivateKeys {} => Box::new(rotate_keys::ActivateKeys),
            Self::UpdateUnsealSecret {} => Box::new(update_unseal_secret::UpdateUnsealSecret),
            Self::Command {
                title,
                run,
                impact: _,
                check,
                undo,
                timeout,
            } => Box::new(command::Command {
                title,
                reads: self.impact() == Impact::Read,
                run,
                check,
                undo,
                limit: Duration::from_secs(timeout.into()),
            }),
            Self::Part { part } => Box::new(pause::Part(part)),
            Self::Pause {
                question,
                skippable,
            } => Box::new(pause::Pause {
                question,
                skippable,
            }),
        }
    }
}

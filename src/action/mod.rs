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
mod end_token;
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

pub(crate) use self::repair::unseal_members;
pub use contract::released::Action;
pub use contract::{Evidence, Observation, Outcome};
pub(crate) use delete_temporary_keys::DeleteRetiredKeys;
pub(crate) use end_token::EndToken;
pub(crate) use keep_revisions::{KEEP_REVISIONS, KeepRevisions, RemoveKept};
pub(crate) use keep_writes::KeepWrites;
pub(crate) use kinds::{Property, Rule, UndoRole};
pub(crate) use return_repository::{RETURN_REPOSITORY, ReturnRepository};
pub use return_to_source::ReturnToSource;
pub use spec::released::ActionSpec;
pub use spec::{
    ADD_MEMBERS, DeclaredImpact, JOIN_CLUSTER, Key, Members, RollTo, STOP_SOURCE, STORE_KEYS,
};
pub(crate) use support::majority::ask_all;
pub(crate) use support::previous_release;
pub use support::program::OUTPUT_DIRECTORY;
pub use support::released::{copy_live_data, lost_writes};
pub(crate) use support::seal_opening::open_with_seal;
pub(crate) use support::{credentials, last_writes, mounts, rollback_trial};
pub(crate) use support::{new_cluster, return_point::RETURN_POINT};
pub(crate) use verify_keys::VerifyKeys;
pub(crate) use write_repository::IN_REPOSITORY;

/// The crate's own forms of the items in `released`.
pub(crate) mod internal {
    pub(crate) use crate::action::contract::Action;
    pub(crate) use crate::action::spec::ActionSpec;
    pub(crate) use crate::action::support::{live_copy::copy_live_data, lost_writes};
}

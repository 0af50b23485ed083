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
mod copy_sealed_data;
mod delete_temporary_keys;
mod end_token;
mod follow_schedule;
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
mod schedule;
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

pub use self::repair::unseal_members;
use baoctl_checks::contract::{Action, Evidence, Observation, Outcome};
pub use delete_temporary_keys::DeleteRetiredKeys;
pub use end_token::EndToken;
pub use follow_schedule::FollowSchedule;
pub use keep_revisions::{KEEP_REVISIONS, KeepRevisions, RemoveKept};
pub use keep_writes::KeepWrites;
pub use kinds::has_property;
pub(crate) use kinds::{Rule, is_kind, list_kinds_with};
pub use return_repository::{RETURN_REPOSITORY, ReturnRepository};
pub use return_to_source::ReturnToSource;
pub use schedule::{plan_commit, plan_schedule};
pub use spec::{
    ADD_MEMBERS, ActionSpec, DeclaredImpact, JOIN_CLUSTER, Key, Members, RollTo,
    STOP_OTHER_CLUSTER, STORE_KEYS,
};
pub use support::backup_test::{check_sealed_entries, verify_backup};
pub use support::live_copy::copy_live_data;
pub use support::program::OUTPUT_DIRECTORY;
pub use support::return_point::RETURN_POINT;
pub use support::{
    credentials, last_writes, lost_writes, mounts, new_cluster, previous_release, rollback_trial,
    served_store,
};
pub use verify_keys::VerifyKeys;

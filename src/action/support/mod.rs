//! Functions that several actions share. Nothing here knows an action.

pub(super) mod abandoned_data;
pub(super) mod cluster;
pub(super) mod cluster_copy;
pub(super) mod configuration;
pub(crate) mod credentials;
pub(super) mod data_keys;
pub(super) mod entry_paths;
pub(super) mod jobs;
pub(super) mod keys;
pub(super) mod live_copy;
pub mod lost_writes;
pub(super) mod parity;
pub(super) mod program;
pub(super) mod release;
pub(super) mod run_files;
pub(super) mod sealed_copy;
pub(super) mod snapshot;
pub(super) mod sops;
pub(super) mod source;
pub(super) mod source_cluster;
pub(super) mod stopwatch;
pub(super) mod target_trial;
pub(super) mod trial;
pub(super) mod voters;

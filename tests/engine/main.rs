//! The engine against a scripted platform, in virtual time.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod auto_unseal;
mod backup_jobs;
mod cleanup;
mod commands;
mod crashes;
mod exact;
mod hooks;
mod journal_copy;
mod keep_writes;
mod key_files;
mod lasting_faults;
mod migrate_seal;
mod migrate_vault;
mod next_morning;
mod operator;
mod other_cluster;
mod outside_changes;
mod overwrite;
mod platform;
mod released;
mod repair;
mod reseed;
mod restart;
mod restore_snapshot;
mod rollback;
mod rollback_consent;
mod rotate_keys;
mod scale;
mod scenario;
mod schedule;
mod scripted;
mod serving_case;
mod staged;
mod upgrade;

use baoctl_testkit::behaviour;
use baoctl_testkit::processes;

//! `baoctl` with real `bao` processes on loopback.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod approvals;
mod auto_unseal;
mod backup;
mod cleanup;
mod client_changes;
mod direct;
mod elections;
mod exact;
mod faults;
mod health;
mod hooks;
mod inputs;
mod interview;
mod isolation;
mod kept_keys;
mod killed;
mod leases;
mod local_platform;
mod max_outage;
mod namespaces;
mod next_commands;
mod next_start;
mod offline;
mod offline_kv;
mod old_servers;
mod operator_migrate;
mod own_runbook;
mod pebbledb;
mod postgres;
mod pruning;
mod quick_start;
mod released;
mod replay;
mod rescue;
mod reseed;
mod restore;
mod rollback;
mod rolling;
mod runbooks;
mod scale;
mod seals;
mod snapshot;
mod target;
mod terminal;
mod tls;
mod tokens;
mod traps;
mod two_stores;
mod unsealed_twice;
mod watch;
mod work;

use baoctl_testkit::behaviour;
use baoctl_testkit::later_writes;
use baoctl_testkit::printed;
use baoctl_testkit::processes;
use baoctl_testkit::terminal as pty;

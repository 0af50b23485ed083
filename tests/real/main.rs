//! `baoctl` with real `bao` processes on loopback.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod auto_unseal;
mod backup;
#[path = "../behaviour/mod.rs"]
mod behaviour;
mod cleanup;
mod direct;
mod elections;
mod exact;
mod faults;
mod health;
mod inputs;
mod interview;
mod isolation;
#[path = "../journal/common.rs"]
mod journal;
mod killed;
#[path = "../later_writes/mod.rs"]
mod later_writes;
mod leases;
mod local_platform;
mod max_outage;
mod namespaces;
mod next_commands;
mod offline_kv;
mod old_servers;
mod operator_migrate;
mod own_runbook;
mod pebbledb;
mod postgres;
#[path = "../printed/mod.rs"]
mod printed;
#[path = "../processes/mod.rs"]
mod processes;
mod pruning;
#[path = "../terminal/mod.rs"]
mod pty;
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
mod tokens;
mod traps;
mod two_stores;
mod unsealed_twice;
mod watch;
mod work;

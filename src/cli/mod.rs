//! The command line: one file per command, and the flags that they share.

mod args;
mod attach;
mod backup;
mod check;
mod cleanup;
mod command;
mod completions;
mod docs;
mod earlier;
mod help;
mod history;
mod hosts;
mod input;
mod interview;
mod join;
mod keys;
mod land;
mod man;
mod migrate_raft;
mod migrate_seal;
mod migrate_vault;
mod reads;
mod refused;
mod rehearse;
mod repair;
mod report;
mod reseed;
mod restore;
mod resume;
mod rollback;
mod rotate_keys;
mod run;
mod runbook;
mod scale;
mod snapshot;
mod status;
mod target;
mod upgrade;
mod watch;

#[doc(hidden)]
pub use command::check_command_line;
pub use command::{Cli, main};

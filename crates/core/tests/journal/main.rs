//! The journal file: records, damage, lock and its copy in the cluster.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "it is all test"
)]

mod api;
mod damage;
mod disk;
mod journal_copy;
mod lock;
mod property;

use baoctl_testkit::journal as common;

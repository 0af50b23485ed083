//! `baoctl` on real hosts: a systemd unit on a Debian machine, and containers of Podman and Docker.
//!
//! It needs root, and gets Debian's packages and the image of the machine itself: `make e2e` runs it.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod auto_unseal;
mod backup;
mod cluster;
mod container;
mod container_faults;
mod docker;
mod guide;
mod hooks;
mod keep_writes;
mod machine;
mod next_start;
mod package;
mod pebbledb;
mod postgresql;
mod released;
mod repair;
mod restore;
mod rolling;
mod rootless;
mod starts;
mod terminal;
mod timing;
mod unit;
mod unit_faults;

use baoctl_testkit::commands;
use baoctl_testkit::later_writes;
use baoctl_testkit::printed;
use baoctl_testkit::terminal as pty;

/// The tests that run each command.
const COVERAGE: commands::Coverage = &[
    (
        "unit_with_an_unseal_script_gets_a_seal_new_keys_and_2_7_and_returns_from_it",
        &[
            "check",
            "migrate-raft",
            "watch",
            "resume",
            "attach",
            "status",
            "report",
            "history",
            "cleanup",
            "rollback",
            "rotate-keys",
            "migrate-seal",
            "upgrade",
            "restart",
            "backup",
        ],
    ),
    (
        "three_machines_become_one_cluster_and_return_byte_for_byte",
        &["join"],
    ),
    ("damaged_store_and_two_lost_disks_are_repaired", &["repair"]),
    (
        "new_unit_gets_the_scheduled_snapshot_of_a_lost_one",
        &["restore"],
    ),
];

#[test]
fn each_command_has_a_test() {
    commands::assert_complete(COVERAGE, "--unit", env!("CARGO_BIN_EXE_baoctl"));
}

/// Asserts that this test has run the commands that it answers for.
#[track_caller]
fn assert_commands_ran() {
    let thread = std::thread::current();
    let (_, test) = thread.name().unwrap().rsplit_once("::").unwrap();
    assert!(COVERAGE.iter().any(|it| it.0 == test), "{test}");
    commands::assert_ran(COVERAGE, test);
}

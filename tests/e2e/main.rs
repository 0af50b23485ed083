//! `baoctl` on a real Kubernetes cluster, on releases installed by `helm`, with the least Role.
//!
//! `make e2e` runs the core, `make e2e-full` every case; one alone by its name: `make e2e ARGS=migrate_raft_with_path_probe`.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod api;
mod automation;
#[path = "../behaviour/mod.rs"]
mod behaviour;
mod cases;
mod client;
mod cluster;
mod drivers;
mod faults;
mod flux;
mod helm;
#[path = "../journal/common.rs"]
mod journal;
mod max_outage;
mod namespaces;
mod operator;
mod other_systems;
mod platform;
mod release;
mod rescue;
mod reseed;
mod restore_snapshot;
mod rollback;
mod scale;
mod table;
mod trial;
mod vault;

use libtest_mimic::{Arguments, Trial};

fn main() {
    let mut arguments = Arguments::from_args();
    // One case at a time: a fault must not hit another case.
    arguments.test_threads = Some(1);
    let full = std::env::var_os("BAOCTL_E2E_FULL").is_some();
    let core = cases::CORE.iter().map(|case| (*case, false));
    let more = cases::FULL.iter().map(|case| (*case, !full));
    let trials = core
        .chain(more)
        .map(|((name, case), ignored)| {
            Trial::test(name, move || {
                table::record(name, case);
                Ok(())
            })
            .with_ignored_flag(ignored)
        })
        .collect();
    let conclusion = libtest_mimic::run(&arguments, trials);
    table::print();
    conclusion.exit();
}

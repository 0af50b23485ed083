//! `baoctl` on a real Kubernetes cluster, on releases installed by `helm`, with the least Role.
//!
//! `make e2e` runs the core, `make e2e-full` every case; one alone by its name: `make e2e ARGS=migrate_raft_with_path_probe`.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod api;
mod auto_unseal;
mod automation;
#[path = "../behaviour/mod.rs"]
mod behaviour;
mod cases;
mod client;
mod cluster;
mod direct;
mod drivers;
mod faults;
mod flux;
mod flux_operations;
mod helm;
#[path = "../journal/common.rs"]
mod journal;
mod max_outage;
mod namespaces;
mod operator;
mod other_systems;
mod own_volume;
mod platform;
mod release;
mod rescue;
mod reseed;
mod restore_snapshot;
mod rollback;
mod rolling;
mod scale;
mod table;
mod trial;
mod vault;

use std::sync::RwLock;

use libtest_mimic::{Arguments, Trial};

/// Cases that run side by side, unless `--test-threads` says otherwise. They mostly wait.
const CASES_AT_ONCE: usize = 2;

/// Held for writing by a case whose faults must not hit another case.
static CLUSTER: RwLock<()> = RwLock::new(());

fn main() {
    let mut arguments = Arguments::from_args();
    // Another chart may give its objects outside the namespace the same names in each case.
    let has_own_chart = std::env::var_os("BAOCTL_E2E_CHART").is_none();
    let threads = if has_own_chart { CASES_AT_ONCE } else { 1 };
    arguments.test_threads.get_or_insert(threads);
    let is_core_only = std::env::var_os("BAOCTL_E2E_FULL").is_none();
    let mut trials = Vec::new();
    for (list, is_ignored, is_exclusive) in [
        (cases::CORE, false, false),
        (cases::FULL, is_core_only, false),
        (cases::EXCLUSIVE, is_core_only, true),
    ] {
        trials.extend(list.iter().map(|&(name, case)| {
            let run = move || {
                // A lock that a failed case has poisoned is held all the same.
                let _alone = is_exclusive.then(|| CLUSTER.write());
                let _shared = (!is_exclusive).then(|| CLUSTER.read());
                table::record(name, case);
                Ok(())
            };
            Trial::test(name, run).with_ignored_flag(is_ignored)
        }));
    }
    let conclusion = libtest_mimic::run(&arguments, trials);
    table::print();
    conclusion.exit();
}

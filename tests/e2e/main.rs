//! `baoctl` on a real Kubernetes cluster, on releases installed by `helm`, with the least Role.
//!
//! `make e2e` runs the core, `make e2e-full` every case; one alone by its name: `make e2e-full ARGS=NAME`.
#![allow(clippy::unwrap_used, clippy::print_stdout, clippy::print_stderr)]

mod accidents;
mod addresses;
mod api;
mod argo_cd;
mod auto_unseal;
mod automation;
mod backup;
mod cases;
mod client;
mod cluster;
mod databases;
mod direct;
mod disaster;
mod drivers;
mod faults;
mod figures;
mod flux;
mod flux_operations;
mod guard;
mod helm;
mod helmfile;
mod hindered;
mod init_container;
mod keep_writes;
mod max_outage;
mod migration;
mod monitoring;
mod namespaces;
mod new_chart;
mod operator;
mod other_storages;
mod other_systems;
mod own_volume;
mod pipeline;
mod platform;
mod plugins;
mod reading_client;
mod release;
mod released;
mod repair;
mod rescue;
mod reseed;
mod restart;
mod restore_snapshot;
mod rollback;
mod rolling;
mod round_trip;
mod routes;
mod rules;
mod scale;
mod served;
mod shapes;
mod terminal;
mod timing;
mod token_client;
mod trial;
mod unsealed_source;
mod vault;
mod velero;
mod whole_way;

use std::panic::{catch_unwind, resume_unwind};
use std::sync::RwLock;

use libtest_mimic::{Arguments, Trial};

use baoctl_testkit::behaviour;
use baoctl_testkit::commands;
use baoctl_testkit::later_writes;
use baoctl_testkit::printed;
use baoctl_testkit::terminal as pty;

/// Held for writing by a case whose faults must not hit another case.
static CLUSTER: RwLock<()> = RwLock::new(());

fn main() {
    let check = || {
        commands::assert_complete(cases::COVERAGE, "--namespace", env!("CARGO_BIN_EXE_baoctl"));
        Ok(())
    };
    let mut trials = vec![Trial::test("each_command_has_a_case", check)];
    for (list, is_exclusive) in [(cases::SHARED, false), (cases::EXCLUSIVE, true)] {
        trials.extend(list.iter().map(|&(name, case)| {
            let run = move || {
                // A lock that a failed case has poisoned is held all the same.
                let _alone = is_exclusive.then(|| CLUSTER.write());
                let _shared = (!is_exclusive).then(|| CLUSTER.read());
                let figures = catch_unwind(case);
                if is_exclusive {
                    cluster::cluster().fault(&["recover"]);
                }
                println!("    {}", figures.unwrap_or_else(|it| resume_unwind(it)));
                commands::assert_ran(cases::COVERAGE, name);
                Ok(())
            };
            // nextest gives each case a process, and knows those that run alone by this prefix.
            let prefix = if is_exclusive { "alone::" } else { "" };
            Trial::test(format!("{prefix}{name}"), run)
        }));
    }
    libtest_mimic::run(&Arguments::from_args(), trials).exit();
}

//! Times `migrate-raft --config` from its start to its exit, beside `bao operator migrate`.
//!
//! `ENTRIES=5000,100000` names the sizes, and `RUNS` the repetitions. Both read the same data.
#![allow(missing_docs, clippy::expect_used, clippy::print_stdout)]

mod common;

use std::ffi::OsStr;
use std::fs;

use common::source::start_source;
use common::usage::{Used, measure_if_asked, run, run_migrate};
use common::{Table, Target, median};

fn main() {
    measure_if_asked();
    let sizes = std::env::var("ENTRIES").unwrap_or("5000,100000".to_owned());
    let runs = std::env::var("RUNS").map_or(3, |it| it.parse().expect("RUNS is a number"));
    for entries in sizes.split(',') {
        measure(entries.parse().expect("ENTRIES are numbers"), runs);
    }
}

fn measure(entries: usize, runs: usize) {
    let (bao, own) = (common::bao(), common::directory());
    let source = start_source(&bao, entries, &[]);
    source.signal_members("-KILL");
    let (config, data) = (
        source.node(0).join("config.hcl"),
        source.node(0).join("data"),
    );
    let keys = source
        .directory
        .path()
        .join("work/secrets/openbao-unseal.json");
    let baoctl = |words: &[&OsStr]| {
        let target = ["--yes".as_ref(), "--config".as_ref(), config.as_os_str()];
        run(
            common::baoctl().as_os_str(),
            &[words, &target].concat(),
            own.path(),
        )
    };
    let migrate = |flags: &[&OsStr]| {
        let used = baoctl(&[&["migrate-raft".as_ref()], flags].concat());
        baoctl(&["rollback".as_ref()]);
        // Each run is the first on its volume.
        for entry in fs::read_dir(&data).expect("the data").flatten() {
            let name = entry.file_name().display().to_string();
            if name == ".baoctl" || name.starts_with("raft-aside-") {
                fs::remove_dir_all(entry.path()).expect("a leftover is removed");
            }
        }
        used
    };
    let with_keys = ["--keys-file".as_ref(), keys.as_os_str()];
    let round = |_| {
        [
            migrate(&with_keys),
            migrate(&[]),
            run_migrate(&bao, &data, own.path()),
        ]
    };
    let rounds: Vec<[Used; 3]> = (0..runs).map(round).collect();
    let find = |index: usize, of: fn(&Used) -> f64| median(rounds.iter().map(|it| of(&it[index])));

    let title = format!("{entries} entries, median of {runs}");
    let mut table = Table::new(&title, "baoctl", "bao operator migrate");
    for (index, name) in ["with keys", "without keys"].into_iter().enumerate() {
        let [ours, theirs] = [index, 2].map(|it| find(it, |it| it.seconds));
        let target = Target::below(ours / theirs, 0.5, "x");
        table.row(&format!("{name}, seconds"), ours, theirs, Some(target));
        let own_peak: fn(&Used) -> f64 = |it| it.own_peak_mib.unwrap_or(it.peak_mib);
        let [ours, theirs] = [index, 2].map(|it| find(it, own_peak));
        let target = Target::below(ours, 100.0, "MiB");
        table.row(&format!("{name}, peak MiB"), ours, theirs, Some(target));
        table.row(
            "  or of the trial's bao",
            find(index, |it| it.peak_mib),
            theirs,
            None,
        );
    }
    table.print();
}

//! Measures a verified `baoctl backup` beside `bao operator raft snapshot save`.
//!
//! `ENTRIES=5000,50000` names the sizes.
#![allow(clippy::expect_used, missing_docs)]

mod common;

use std::ffi::OsStr;
use std::fs;

use common::source::{CONSENT, Source};
use common::usage::{Used, best, measure_if_asked, run};
use common::{Table, Target};

const RUNS: usize = 3;

fn main() {
    measure_if_asked();
    let title = format!("verified backup, best of {RUNS}");
    let mut table = Table::new(&title, "baoctl", "snapshot save");
    for entries in std::env::var("ENTRIES")
        .unwrap_or("5000,50000".to_owned())
        .split(',')
    {
        let [ours, theirs] = measure_both(entries);
        let fast = Target::below(ours.seconds / theirs.seconds, 3.0, "x");
        let small = Target::below(ours.peak_mib, 64.0, "MiB");
        table.row(
            &format!("{entries} entries: seconds"),
            ours.seconds,
            theirs.seconds,
            Some(fast),
        );
        table.row(
            &format!("{entries} entries: peak MiB"),
            ours.peak_mib,
            theirs.peak_mib,
            Some(small),
        );
    }
    table.print();
}

fn measure_both(entries: &str) -> [Used; 2] {
    let source = Source::start(&common::bao(), &["--entries", entries]);
    let migrate = ["migrate-raft", "--voters=1"];
    source.run(&[&migrate[..], &CONSENT].concat());
    let directory = source.directory.path();
    let path = |name: &str| directory.join(name).display().to_string();
    let measure = |program: &OsStr, words: &[&str]| {
        let words: Vec<&OsStr> = words.iter().map(OsStr::new).collect();
        best((0..RUNS).map(|_| run(program, &words, directory)))
    };
    let backup = [
        "backup",
        &path("saved"),
        "--json",
        "--work-dir",
        &path("work"),
    ];
    let ours = measure(common::baoctl().as_os_str(), &backup);
    let said = fs::read_to_string(path("log")).expect("its output");
    assert!(said.contains(r#""verified":true"#), "{said}");

    fs::write(path(".vault-token"), source.token()).expect("the token is written");
    let (home, bao) = (
        format!("HOME={}", path("")),
        common::bao().display().to_string(),
    );
    let address = format!("-address=http://{}", source.address(0));
    let save = [
        "-i",
        &home,
        &bao,
        "operator",
        "raft",
        "snapshot",
        "save",
        &address,
        &path("native.snap"),
    ];
    [ours, measure("env".as_ref(), &save)]
}

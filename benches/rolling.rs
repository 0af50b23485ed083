//! Measures a client's longest gap while three voters restart and get a seal, keys and a version, beside a step-down.
//!
//! `RUNS=20` repeats it 20 times, each on a new cluster.
#![allow(missing_docs, clippy::expect_used, clippy::print_stdout)]

mod common;

use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use common::source::{CONSENT, Source, put};
use common::{NEWER_BAO, Table, Target, install, median};

const COMMANDS: [&str; 5] = [
    "step-down",
    "restart",
    "migrate-seal",
    "rotate-keys",
    "upgrade",
];

fn main() {
    let runs = std::env::var("RUNS").map_or(5, |it| it.parse().expect("RUNS is a number"));
    let all: Vec<[f64; 5]> = (0..runs).map(|_| measure_each()).collect();
    let gap = |command: usize| median(all.iter().map(|it| it[command]));
    let title = format!("longest gap, 3 voters, s, median of {runs}");
    let mut table = Table::new(&title, "baoctl", COMMANDS[0]);
    for (command, name) in COMMANDS.into_iter().enumerate().skip(1) {
        let target = Target::below(gap(command) - gap(0), 1.0, "s more");
        table.row(name, gap(command), gap(0), Some(target));
    }
    table.print();
    for (command, name) in COMMANDS.into_iter().enumerate() {
        let gaps: Vec<f64> = all.iter().map(|it| it[command]).collect();
        println!("  {name:<14} {gaps:.2?}");
    }
}

/// Returns the gap of each of `COMMANDS` on a new cluster.
fn measure_each() -> [f64; 5] {
    let own = common::directory();
    let path = |name: &str| own.path().join(name).display().to_string();
    let (program, seal) = (own.path().join("bao"), common::write_seal(own.path()));
    install(&program, &common::bao());
    let source = Source::start(&program, &["--entries=5000"]);
    let run = |words: &[&str]| drop(source.run(&[words, &CONSENT].concat()));
    let measure = |words: &[&str]| {
        run(&["cleanup", "--grace=0s"]);
        measure_gap(&source, || run(words))
    };
    run(&["migrate-raft"]);
    let step_down = measure_gap(&source, || {
        let mut bao = Command::new(&program);
        bao.args(["operator", "step-down"])
            .env("BAO_ADDR", format!("http://{}", source.address(0)))
            .env("BAO_TOKEN", source.token());
        assert!(bao.output().expect("bao runs").status.success());
        // The old leader stands again after 10 s.
        sleep(Duration::from_secs(12));
    });
    let restart = measure(&["restart"]);
    let seal = measure(&["migrate-seal", "--seal", &seal]);
    let out = path("keys.json");
    let keys = measure(&["rotate-keys", "--shares=5", "--threshold=3", "--out", &out]);
    install(&program, Path::new(NEWER_BAO));
    [
        step_down,
        restart,
        seal,
        keys,
        measure(&["upgrade", "--to=2.7.2"]),
    ]
}

/// Returns the longest time without an acknowledged write. After an error the client takes the next member.
fn measure_gap(source: &Source, work: impl FnOnce() + Send) -> f64 {
    let (addresses, token) = ([0, 1, 2].map(|it| source.address(it)), source.token());
    let (mut last, mut longest, mut member) = (Instant::now(), Duration::ZERO, 0);
    std::thread::scope(|threads| {
        let work = threads.spawn(work);
        while !work.is_finished() {
            if put(&addresses[member], &token, "cubbyhole/gap") {
                longest = longest.max(last.elapsed());
                last = Instant::now();
            } else {
                member = (member + 1) % addresses.len();
            }
            sleep(Duration::from_millis(25));
        }
    });
    longest.max(last.elapsed()).as_secs_f64()
}

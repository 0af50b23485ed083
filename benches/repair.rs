//! Measures the time from the only store that is left to the first write, beside OpenBao's `peers.json`.
//!
//! `ENTRIES=5000,50000` names the sizes, and `RUNS=3` the number of runs. It needs Linux.
#![allow(missing_docs, clippy::expect_used, clippy::print_stdout)]

mod common;

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use common::source::{CONSENT, Source, put, send};
use common::usage::read_peak;
use common::{Table, Target, median};
use serde_json::json;

const PAUSE: Duration = Duration::from_millis(20);

fn main() {
    let setting = |name: &str, default: &str| std::env::var(name).unwrap_or(default.to_owned());
    let runs: u32 = setting("RUNS", "3").parse().expect("RUNS is a number");
    let title = format!("lost quorum until a write, s, median of {runs}");
    let (mut table, mut peaks) = (Table::new(&title, "baoctl", "peers.json"), Vec::new());
    for entries in setting("ENTRIES", "5000,50000").split(',') {
        let flags = ["--entries", entries, "--shares=1", "--threshold=1"];
        let source = Source::start(&common::bao(), &flags);
        source.run(&[&["migrate-raft"][..], &CONSENT].concat());
        let all: Vec<[f64; 3]> = (0..runs).map(|_| measure_both(&source)).collect();
        let [ours, theirs] = [0, 1].map(|at| median(all.iter().map(|it| it[at])));
        let target = Target::below(ours / theirs, 2.0, "x");
        table.row(&format!("{entries} entries"), ours, theirs, Some(target));
        peaks.push(all.iter().map(|it| it[2]).fold(0.0, f64::max));
    }
    table.print();
    println!("  peak memory of baoctl, target < 100 MiB: {peaks:.0?}");
}

fn copy(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    let copied = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(copied.expect("cp runs").success());
}

/// Returns the seconds of `repair`, those of `peers.json` on the same files, and the MiB of `repair`.
fn measure_both(source: &Source) -> [f64; 3] {
    source.run(&[&["cleanup", "--all", "--grace=0s"][..], &CONSENT].concat());
    source.lose_disks(&[1, 2]);
    let (data, kept) = (
        source.node(0).join("data"),
        source.directory.path().join("kept"),
    );
    copy(&data, &kept);
    let theirs = recover_by_hand(source);
    copy(&kept, &data);
    let (ours, peak) = repair(source);
    [ours, theirs, peak]
}

fn is_served(source: &Source) -> bool {
    put(&source.address(0), &source.token(), "cubbyhole/gap")
}

/// Does what the documentation of OpenBao says, without a pause.
fn recover_by_hand(source: &Source) -> f64 {
    let (node, began) = (source.node(0), Instant::now());
    let port = &source.read("local.json").expect("the servers")["members"][0]["cluster_port"];
    let peers = json!([{"id": "openbao-0", "address": format!("127.0.0.1:{port}")}]);
    fs::write(node.join("data/raft/peers.json"), peers.to_string()).expect("the peers");
    let mut server = Command::new(common::bao());
    server
        .args(["server", "-config=config.hcl"])
        .current_dir(&node);
    let mut server = server
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("bao runs");
    let keys = source
        .read("secrets/openbao-unseal.json")
        .expect("the keys");
    let share = json!({"key": keys["unseal-key"]}).to_string();
    while !send(&source.address(0), "", "sys/unseal", &share).contains("\"sealed\":false") {
        sleep(PAUSE);
    }
    while !is_served(source) {
        sleep(PAUSE);
    }
    let seconds = began.elapsed().as_secs_f64();
    server
        .kill()
        .and_then(|()| server.wait())
        .expect("bao ends");
    seconds
}

/// Returns the seconds until the first write, and the peak memory of the whole repair in MiB.
fn repair(source: &Source) -> (f64, f64) {
    let (began, mut seconds, mut peak) = (Instant::now(), None, 0.0);
    let mut command = source.command(&[&["repair"][..], &CONSENT].concat());
    let mut process = command.stdout(Stdio::null()).spawn().expect("baoctl runs");
    while process.try_wait().expect("its state").is_none() {
        seconds = seconds.or_else(|| is_served(source).then(|| began.elapsed().as_secs_f64()));
        peak = read_peak(process.id()).unwrap_or(peak);
        sleep(PAUSE);
    }
    assert!(process.wait().expect("its exit code").success());
    (seconds.expect("a write"), peak)
}

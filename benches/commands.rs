//! Times each command from its start to its exit, beside a script of what a user would type instead.
//!
//! `ENTRIES=500,5000` names the sizes. Half of the entries are leases, deep paths and large values,
//! which the samples of `rehearse` lack. It needs Linux and `curl`.
#![allow(missing_docs, clippy::expect_used, clippy::print_stdout)]

mod common;

use std::fs::{self, File};
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use common::by_hand::ByHand;
use common::source::{CONSENT, Source, start_source};
use common::usage::read_peak;
use common::{NEWER_BAO, Table, Target, install};
use itertools::Itertools;
use jiff::Timestamp;
use serde_json::Value;

const MIGRATE: [&str; 1] = ["migrate-raft"];
const LOSE_WRITES: [&str; 2] = ["rollback", "--lose-writes"];
const AWAIT_VOTES: [&str; 2] = ["await-voters", "rejoin-members"];
/// What `baoctl` adds to the stanza, so that new members vote sooner.
const INTERVALS: &str =
    r#"autopilot_update_interval = "200ms" autopilot_reconcile_interval = "250ms""#;
/// The largest share of the script's time, by row and number of entries.
const GOALS: [(&str, usize, f64); 10] = [
    ("migrate-raft", 5000, 0.25),
    ("migrate-raft", 100_000, 0.25),
    ("migrate-raft, child namespaces", 5000, 0.5),
    ("migrate-raft, child namespaces", 100_000, 0.5),
    ("repair of a lost quorum", 100_000, 0.6),
    ("restore", 100_000, 0.6),
    ("scale", 100_000, 0.6),
    ("restart", 5000, 0.5),
    ("upgrade", 5000, 0.5),
    ("migrate-seal", 5000, 1.0),
];
const PEAK_MIB: f64 = 100.0;

fn main() {
    let sizes = std::env::var("ENTRIES").unwrap_or("500,5000,100000".to_owned());
    for entries in sizes.split(',') {
        let entries = entries.parse().expect("ENTRIES are numbers");
        let mut figures = Figures::new(entries);
        let moved = measure_commands(&mut figures);
        // With child namespaces the script's followers panic, so its time is that without them.
        let source = start_source(&common::bao(), entries, &["--namespaces"]);
        figures.add(
            "migrate-raft, child namespaces",
            &time(&source, &MIGRATE),
            moved,
        );
        figures.print();
    }
}

/// Adds a row for each command, and returns the seconds of the script's migration.
fn measure_commands(figures: &mut Figures) -> f64 {
    let own = common::directory();
    let path = |name: &str| own.path().join(name).display().to_string();
    let (bao, seal) = (own.path().join("bao"), common::write_seal(own.path()));
    install(&bao, &common::bao());
    let source = start_source(&bao, figures.entries, &[]);
    let tuned = {
        let hand = ByHand::start(&source, &bao, INTERVALS);
        let moved = hand.run(&["migrate-raft"]);
        hand.run(&["backup"]);
        let [repair, restore] = recover_by_hand(&hand);
        [moved, repair, restore]
    };
    let hand = ByHand::start(&source, &bao, "");
    let ours = |words: &[&str]| time(&source, words);
    let clean_up = || ours(&["cleanup", "--all", "--grace=0s"]);

    figures.add(
        "check, on file storage",
        &ours(&["check"]),
        hand.run(&["check"]),
    );
    let moved = hand.run(&["migrate-raft"]);
    let by_restore = ours(&["migrate-raft", "--runbook=migrate-by-restore"]);
    figures.add("migrate-by-restore", &by_restore, moved);
    figures.add("rollback", &ours(&LOSE_WRITES), hand.run(&["rollback"]));
    let migrated = ours(&MIGRATE);
    figures.add("migrate-raft", &migrated, moved);
    figures.add("  script with our intervals", &migrated, tuned[0]);
    ours(&LOSE_WRITES);

    hand.run(&["move-first"]);
    let scaled = hand.run(&["scale"]);
    ours(&[&MIGRATE[..], &["--voters=1"]].concat());
    figures.add("scale", &ours(&["scale", "--voters=3"]), scaled);
    figures.add("cleanup", &clean_up(), hand.run(&["cleanup"]));
    figures.add("check, on Raft", &ours(&["check"]), hand.run(&["check"]));
    let saved = ours(&["backup", &path("backups")]);
    figures.add("backup", &saved, hand.run(&["backup"]));
    let files = fs::read_dir(path("backups"))
        .expect("the backups")
        .flatten();
    let mut files = files.map(|it| it.path());
    let backup = files.find(|it| it.extension() == Some("snap".as_ref()));
    let backup = backup.expect("a snapshot").display().to_string();

    let [repaired, restored] = recover_by_hand(&hand);
    source.lose_disks(&[1, 2]);
    let repair = ours(&["repair"]);
    figures.add_recovery("repair of a lost quorum", &repair, [repaired, tuned[1]]);
    clean_up();
    source.lose_disks(&[0, 1, 2]);
    let restore = ours(&["restore", &backup, "--lose-writes"]);
    figures.add_recovery("restore", &restore, [restored, tuned[2]]);

    let keys = path("keys.json");
    let changes: [(&[&str], &[&str]); 4] = [
        (&["restart"], &[]),
        (&["upgrade", "--to=2.7.2"], &[]),
        (
            &["rotate-keys", "--shares=5", "--threshold=3", "--out", &keys],
            &[],
        ),
        (&["migrate-seal", "--seal", &seal], &[&seal]),
    ];
    for (words, arguments) in changes {
        clean_up();
        if words[0] == "upgrade" {
            install(&bao, Path::new(NEWER_BAO));
        }
        let theirs = hand.run(&[&words[..1], arguments].concat());
        figures.add(words[0], &ours(words), theirs);
    }
    moved
}

/// Returns the seconds of a repair, and of a restore.
fn recover_by_hand(hand: &ByHand) -> [f64; 2] {
    [["lose-quorum", "repair"], ["lose-all", "restore"]].map(|[accident, cure]| {
        hand.run(&[accident]);
        hand.run(&[cure])
    })
}

/// One command of `baoctl`.
struct Timed {
    seconds: f64,
    /// Seconds until the members vote. The comparison of their entries follows.
    until_votes: Option<f64>,
    peak_mib: f64,
    /// The actions that took half a second or more.
    profile: String,
}

fn time(source: &Source, words: &[&str]) -> Timed {
    let is_run = !["check", "backup"].contains(&words[0]);
    let consent = if is_run { &CONSENT[..] } else { &[] };
    let (log, mut peak_mib) = (source.directory.path().join("output"), 0.0);
    let mut command = source.command(&[words, consent].concat());
    let output = File::create(&log).expect("a file");
    command
        .stderr(output.try_clone().expect("a file"))
        .stdout(output);
    let (began, mut process) = (Timestamp::now(), command.spawn().expect("baoctl runs"));
    while process.try_wait().expect("its state").is_none() {
        peak_mib = read_peak(process.id()).unwrap_or(peak_mib);
        sleep(Duration::from_millis(10));
    }
    let since_start = |time: Timestamp| time.duration_since(began).as_secs_f64();
    let seconds = since_start(Timestamp::now());
    let output = fs::read_to_string(log).expect("its output");
    let has_passed = process.wait().expect("its exit code").success();
    assert!(has_passed, "{words:?}: {output}");
    let events = output.lines().flat_map(serde_json::from_str::<Value>);
    let ends = Vec::from_iter(events.filter(|it| it["event"] == "action-finished"));
    let describe = |end: &Value| {
        let took = end["seconds"].as_f64().filter(|it| *it >= 0.5)?;
        Some(format!("{} {took:.1}", end["action"].as_str()?))
    };
    let awaits_votes = |end: &&Value| AWAIT_VOTES.iter().any(|it| end["action"] == *it);
    let voted = ends.iter().rfind(awaits_votes);
    Timed {
        seconds,
        until_votes: voted.and_then(|it| it["time"].as_str()?.parse().map(since_start).ok()),
        peak_mib,
        profile: ends.iter().filter_map(describe).join(", "),
    }
}

/// The results for one size.
struct Figures {
    entries: usize,
    table: Table,
    details: Vec<String>,
}

impl Figures {
    fn new(entries: usize) -> Self {
        let title = format!("whole command, {entries} entries, s");
        Self {
            entries,
            table: Table::new(&title, "baoctl", "script"),
            details: Vec::new(),
        }
    }

    /// Adds a command beside the script with OpenBao's interval, and with that of `baoctl`.
    fn add_recovery(&mut self, name: &str, ours: &Timed, [theirs, tuned]: [f64; 2]) {
        self.add(name, ours, theirs);
        let voted = ours.until_votes.expect("it waits for votes");
        self.table.row(
            "  until three vote",
            voted,
            theirs,
            Some(Target::below(voted / theirs, 0.5, "x")),
        );
        self.table
            .row("  script with our intervals", voted, tuned, None);
    }

    fn add(&mut self, name: &str, ours: &Timed, theirs: f64) {
        let goal = GOALS.iter().find(|it| (it.0, it.1) == (name, self.entries));
        let target = goal.map(|it| Target::below(ours.seconds / theirs, it.2, "x"));
        self.table.row(name, ours.seconds, theirs, target);
        if !name.starts_with(' ') {
            let (peak, profile) = (ours.peak_mib, &ours.profile);
            let missed = if peak > PEAK_MIB { ", MISSED" } else { "" };
            self.details
                .push(format!("  {name}: {peak:.0} MiB{missed}; {profile}"));
        }
    }

    fn print(&self) {
        self.table.print();
        println!("peak memory, target < {PEAK_MIB} MiB; seconds of the longer actions");
        println!("{}", self.details.join("\n"));
    }
}

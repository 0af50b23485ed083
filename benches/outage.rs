//! Measures the outage of each runbook on real servers, as a client that writes all the time sees it.
//!
//! `ENTRIES=5000,100000,250MB` names the sizes, where `MB` counts values of 1 MB. `RUNS=20` repeats each
//! run 20 times, and `RUNBOOKS` names others to compare with `operator-migrate`. With large data, that
//! is only the default route. `BIG=1` adds 1 GiB, and 1,000,000 entries, which are compared with 100,000.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::cast_precision_loss
)]

mod common;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use common::source::{CONSENT, Source, put, start_with_large_values};
use common::usage::read_peak;
use common::{Table, Target, median};
use serde_json::Value;

const DEFAULT: &str = "migrate-raft";
const RUNBOOKS: &str = "migrate-raft,migrate-by-restore";
/// The runbook to compare with.
const BASELINE: &str = "operator-migrate";
/// The shortest pauses of OpenBao's Go client before its two retries.
const RETRIES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];

/// One outage, in seconds.
struct Outage {
    /// The longest time without an acknowledged write.
    gap: f64,
    /// Writes that failed for a client with two retries.
    errors: usize,
    /// The outage as `baoctl` has it, and its estimate.
    seconds: f64,
    estimate: f64,
    /// The largest resident memory of `baoctl` in the run, in MiB.
    peak_mib: f64,
    /// Seconds by action.
    parts: BTreeMap<String, f64>,
}

fn main() {
    let setting = |name: &str, default: &str| std::env::var(name).unwrap_or(default.to_owned());
    let runs: u32 = setting("RUNS", "5").parse().expect("RUNS is a number");
    let is_big = std::env::var_os("BIG").is_some();
    let sizes = setting(
        "ENTRIES",
        if is_big {
            "5000,100000,250MB,1074MB,1000000"
        } else {
            "5000,100000,250MB"
        },
    );
    let mut of_100_000 = None;
    for entries in sizes.split(',') {
        let source = match entries.strip_suffix("MB") {
            Some(count) => {
                start_with_large_values(&common::bao(), count.parse().expect("a number of MB"))
            }
            None => Source::start(&common::bao(), &["--entries", entries]),
        };
        if let Some(smaller) = of_100_000.filter(|_| entries == "1000000") {
            print_growth(source.migrate(DEFAULT), smaller);
            continue;
        }
        let is_small = entries.parse().is_ok_and(|it: u32| it < 100_000);
        let books = setting("RUNBOOKS", if is_small { RUNBOOKS } else { DEFAULT });
        let books = books.split(',').chain([BASELINE]);
        let mut of: BTreeMap<&str, Vec<Outage>> = books.map(|book| (book, Vec::new())).collect();
        // Alternates, so that a busy moment of the machine affects each.
        for _ in 0..runs {
            for (book, outages) in &mut of {
                outages.push(source.migrate(book));
            }
        }
        let title = format!("longest gap, {entries} entries, s, median of {runs}");
        let mut table = Table::new(&title, "baoctl", BASELINE);
        let gap = |book: &str| median(of[book].iter().map(|it| it.gap));
        for book in of.keys().copied().filter(|it| *it != BASELINE) {
            let limit = match (book, entries) {
                (DEFAULT, "5000") => Some(0.15),
                (DEFAULT, "100000") => Some(0.08),
                (DEFAULT, "250MB") => Some(0.25),
                _ => None,
            };
            let target = limit.map(|it| Target::below(gap(book) / gap(BASELINE), it, "x"));
            table.row(book, gap(book), gap(BASELINE), target);
        }
        table.print();
        if entries == "100000" && of.contains_key(DEFAULT) {
            of_100_000 = Some((
                gap(DEFAULT),
                median(of[DEFAULT].iter().map(|it| it.peak_mib)),
            ));
        }
        for (book, outages) in &of {
            print_details(book, outages);
        }
        if is_small {
            print_rollbacks(&source, entries, runs);
        }
    }
}

/// Prints the outage of a rollback that keeps the writes, beside one that loses them.
fn print_rollbacks(source: &Source, entries: &str, runs: u32) {
    let measure = |_| ["--keep-writes", "--lose-writes"].map(|flag| source.roll_back(flag));
    let gaps: Vec<_> = (0..runs).map(measure).collect();
    let [kept, lost] = [0, 1].map(|at| median(gaps.iter().map(|it| it[at])));
    let title = format!("longest gap, {entries} entries, s, median of {runs}");
    let mut table = Table::new(&title, "--keep-writes", "--lose-writes");
    let target = (entries == "5000").then(|| Target::below(kept - lost, 3.0, "s more"));
    table.row("rollback", kept, lost, target);
    table.print();
}

/// Prints an outage with 1,000,000 entries beside the gap and the peak with a tenth of them.
fn print_growth(outage: Outage, (gap, peak_mib): (f64, f64)) {
    let mut table = Table::new(DEFAULT, "1,000,000 entries", "100,000");
    table.row(
        "longest gap, s",
        outage.gap,
        gap,
        Some(Target::below(outage.gap / gap, 12.0, "x")),
    );
    table.row(
        "peak memory, MiB",
        outage.peak_mib,
        peak_mib,
        Some(Target::below(outage.peak_mib, 256.0, "MiB")),
    );
    table.print();
    print_details(DEFAULT, &[outage]);
}

/// Prints the accuracy of the estimates, and the time of each action.
fn print_details(book: &str, outages: &[Outage]) {
    let is_near = |it: &&Outage| (it.estimate - it.seconds).abs() <= 0.2 * it.seconds;
    let near = outages.iter().filter(is_near).count();
    println!(
        "{book}: estimate within 20 % in {near} of {}",
        outages.len()
    );
    for it in outages {
        println!(
            "  gap {:.2} s, outage {:.2} s, estimate {:.2} s, {} errors with two retries, {:.0} MiB",
            it.gap, it.seconds, it.estimate, it.errors, it.peak_mib
        );
    }
    let mut parts = BTreeMap::<&str, Vec<f64>>::new();
    for (part, took) in outages.iter().flat_map(|it| &it.parts) {
        parts.entry(part).or_default().push(*took);
    }
    for (part, took) in parts {
        println!("  {part:<28} {:>6.2} s", median(took));
    }
}

impl Source {
    /// Returns the largest peak of a `baoctl` on this source, in MiB. That of the kernel includes its servers.
    fn measure_peak(&self, has_ended: &AtomicBool) -> f64 {
        let (directory, mut peak) = (self.directory.path().to_string_lossy(), 0.0_f64);
        let read = |process: std::fs::DirEntry| {
            let words = std::fs::read_to_string(process.path().join("cmdline")).ok();
            words.filter(|it| it.contains("migrate-raft") && it.contains(&*directory))?;
            read_peak(process.file_name().to_str()?.parse().ok()?)
        };
        while !has_ended.load(Ordering::Relaxed) {
            let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
            peak = processes.filter_map(read).fold(peak, f64::max);
            sleep(Duration::from_millis(250));
        }
        peak
    }

    /// Migrates, and returns the longest gap of the rollback with this flag.
    fn roll_back(&self, flag: &str) -> f64 {
        self.run(&[&["migrate-raft"][..], &CONSENT].concat());
        let client = Client {
            address: self.address(0),
            token: &self.token(),
            has_ended: AtomicBool::new(false),
        };
        let words = [&["rollback", flag][..], &CONSENT].concat();
        std::thread::scope(|threads| {
            let gap = threads.spawn(|| client.measure_gap());
            let out = threads.spawn(|| self.run(&words)).join();
            client.has_ended.store(true, Ordering::Relaxed);
            out.and(gap.join()).expect("the rollback ends well")
        })
    }

    fn migrate(&self, book: &str) -> Outage {
        let token = self.token();
        let client = Client {
            address: self.address(0),
            token: &token,
            has_ended: AtomicBool::new(false),
        };
        let words = [&["migrate-raft", "--runbook", book][..], &CONSENT].concat();
        let (out, gap, errors, peak_mib) = std::thread::scope(|threads| {
            let peak = threads.spawn(|| self.measure_peak(&client.has_ended));
            let gap = threads.spawn(|| client.measure_gap());
            let errors = threads.spawn(|| client.count_errors());
            let out = threads.spawn(|| self.run(&words)).join();
            client.has_ended.store(true, Ordering::Relaxed);
            (out, gap.join(), errors.join(), peak.join())
        });
        let out = out.expect("the run ends well");
        self.run(&[&["rollback", "--lose-writes"][..], &CONSENT].concat());
        let mut events = out
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let summary = events
            .find(|it| it["event"] == "summary")
            .expect("a summary");
        let figure = |value: &Value| value.as_f64().expect("a figure");
        let parts = summary["outage_parts"].as_array().expect("its parts");
        let read_part = |it: &Value| {
            (
                it[0].as_str().unwrap_or_default().to_owned(),
                figure(&it[1]),
            )
        };
        Outage {
            gap: gap.expect("the client ends"),
            errors: errors.expect("the client ends"),
            peak_mib: peak_mib.expect("the measurement ends"),
            seconds: figure(&summary["outage_seconds"]),
            estimate: figure(&summary["expected"]["seconds"]),
            parts: parts.iter().map(read_part).collect(),
        }
    }
}

/// Writes to the first member until the run has ended.
struct Client<'a> {
    address: String,
    token: &'a str,
    has_ended: AtomicBool,
}

impl Client<'_> {
    /// Pauses, and returns false once the run has ended.
    fn continues(&self) -> bool {
        sleep(Duration::from_millis(25));
        !self.has_ended.load(Ordering::Relaxed)
    }

    fn write(&self, name: &str) -> bool {
        put(&self.address, self.token, &format!("cubbyhole/{name}"))
    }

    fn measure_gap(&self) -> f64 {
        let (mut last, mut longest) = (Instant::now(), Duration::ZERO);
        while self.continues() {
            if self.write("gap") {
                longest = longest.max(last.elapsed());
                last = Instant::now();
            }
        }
        longest.max(last.elapsed()).as_secs_f64()
    }

    fn count_errors(&self) -> usize {
        let mut errors = 0;
        while self.continues() {
            let retry = |pause: &Duration| {
                sleep(*pause);
                self.write("retried")
            };
            errors += usize::from(!self.write("retried") && !RETRIES.iter().any(retry));
        }
        errors
    }
}

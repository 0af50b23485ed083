//! Measures appends to a short and a long journal beside bare writes.
//!
//! `BENCH_DIR` names a directory for the files, on the disk to be measured.
#![allow(clippy::expect_used, missing_docs)]

mod common;

use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;
use std::time::Instant;

use baoctl_core::journal::{ActionId, Journal, Record};
use baoctl_core::model::ActionStatus;
use baoctl_testkit::journal as journal_common;
use common::{Table, Target, median};
use journal_common::{header, result};

const SHORT: usize = 10;
const LONG: usize = 10_000;
/// Records measured in a row, and the number of repetitions. Each repetition creates a new short
/// journal, so that it stays short.
const RECORDS: usize = 10;
const ROUNDS: usize = 30;

fn main() {
    let directory = common::directory();
    let mut long = Subject::new(&directory.path().join("long"), LONG);
    let mut costs = Vec::new();
    // Alternates, so that a slow moment of the disk affects both journals.
    for round in 0..ROUNDS {
        let mut short = Subject::new(&directory.path().join(format!("short-{round}")), SHORT);
        for _ in 0..RECORDS {
            costs.push((long.add(), short.add()));
        }
    }
    let at = |cost: fn(Cost) -> f64| {
        let long = median(costs.iter().map(|(long, _)| cost(*long)));
        let short = median(costs.iter().map(|(_, short)| cost(*short)));
        (long, short)
    };
    let mut table = Table::new("journal, one record", "at 10,000 records", "at 10 records");
    let (long, short) = at(|cost| cost.journal);
    let flat = Target::below(long / short, 1.5, "x");
    table.row("append, µs", long, short, Some(flat));
    let (long, short) = at(|cost| cost.bare);
    table.row("bare write + fdatasync, µs", long, short, None);
    let (long, short) = at(|cost| cost.journal - cost.bare);
    table.row("difference, µs", long, short, None);
    table.print();
}

/// The time of one record in microseconds.
#[derive(Clone, Copy)]
struct Cost {
    journal: f64,
    bare: f64,
}

/// A journal, and a plain file with the same bytes.
struct Subject {
    journal: Journal,
    records: usize,
    reader: File,
    bare: File,
}

impl Subject {
    /// Creates a journal with `records` records.
    fn new(path: &Path, records: usize) -> Self {
        let journal = Journal::create(path, header()).expect("a journal");
        let mut subject = Self {
            journal,
            records: 1,
            reader: File::open(path).expect("the journal's file"),
            bare: File::create(path.with_extension("bare")).expect("a file"),
        };
        while subject.records < records {
            subject.append();
        }
        subject.copy();
        subject
    }

    /// Adds a record to both.
    fn add(&mut self) -> Cost {
        Cost {
            journal: self.append(),
            bare: self.copy(),
        }
    }

    /// Appends the intent or the result of a new action, which also grows the state.
    fn append(&mut self) -> f64 {
        let action = self.records / 2;
        let record = if self.records.is_multiple_of(2) {
            result("apply", action - 1, "restore", ActionStatus::Done)
        } else {
            Record::Intent {
                action: ActionId::new("apply", action, "restore"),
                calls: vec!["PUT /v1/sys/storage/raft/snapshot-force".into()],
                facts: std::collections::BTreeMap::new(),
                serves_clients: false,
            }
        };
        let begin = Instant::now();
        self.journal.append(record).expect("the record is written");
        let time = begin.elapsed();
        self.records += 1;
        time.as_secs_f64() * 1e6
    }

    /// Copies the new bytes of the journal to the plain file.
    fn copy(&mut self) -> f64 {
        let mut bytes = Vec::new();
        self.reader
            .read_to_end(&mut bytes)
            .expect("the journal is read");
        let begin = Instant::now();
        self.bare
            .write_all(&bytes)
            .and_then(|()| self.bare.sync_data())
            .expect("the bytes are written");
        begin.elapsed().as_secs_f64() * 1e6
    }
}

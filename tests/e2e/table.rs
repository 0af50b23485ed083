//! Table of the cases with their times and outages.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Mutex;
use std::time::Instant;

/// Figures of a case, in seconds.
#[derive(Default, Clone, Copy)]
pub struct Figures {
    /// Outage by the journal: from the seal to the first active node.
    pub outage: Option<f64>,
    /// Longest time between two acknowledged writes through the Service.
    pub client: Option<f64>,
}

struct Row {
    name: &'static str,
    result: &'static str,
    took: f64,
    figures: Figures,
}

static ROWS: Mutex<Vec<Row>> = Mutex::new(Vec::new());

thread_local! {
    static CASE: Cell<&'static str> = const { Cell::new("") };
}

/// Returns the name of the case that this thread runs.
pub fn current_case() -> &'static str {
    CASE.get()
}

/// Runs a case and records its figures.
pub fn record(name: &'static str, case: fn() -> Figures) {
    CASE.set(name);
    let began = Instant::now();
    let end = catch_unwind(AssertUnwindSafe(case));
    ROWS.lock().unwrap().push(Row {
        name,
        result: if end.is_ok() { "ok" } else { "FAILED" },
        took: began.elapsed().as_secs_f64(),
        figures: end.as_ref().copied().unwrap_or_default(),
    });
    if let Err(panic) = end {
        resume_unwind(panic);
    }
}

/// Prints the table.
pub fn print() {
    let rows = ROWS.lock().unwrap();
    if rows.is_empty() {
        return;
    }
    let seconds = |figure: Option<f64>| figure.map_or("-".to_owned(), |it| format!("{it:.1} s"));
    println!(
        "{:<64} {:<7} {:>9} {:>9} {:>9}",
        "case", "result", "took", "outage", "client's"
    );
    for row in rows.iter() {
        println!(
            "{:<64} {:<7} {:>9} {:>9} {:>9}",
            row.name,
            row.result,
            seconds(Some(row.took)),
            seconds(row.figures.outage),
            seconds(row.figures.client),
        );
    }
}

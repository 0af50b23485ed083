//! The `bao` program and the tables that the benchmarks share.
#![allow(
    dead_code,
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::expect_used
)]

pub mod by_hand;
pub mod source;
pub mod usage;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

/// The version that `upgrade` goes to.
pub const NEWER_BAO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/bao/2.7.2/bao");

/// Returns the program that is measured: the one of this build, unless `BAOCTL_BINARY` names another.
pub fn baoctl() -> PathBuf {
    let named = std::env::var_os("BAOCTL_BINARY");
    named.map_or_else(|| env!("CARGO_BIN_EXE_baoctl").into(), PathBuf::from)
}

/// Returns the `bao` program; exits with a hint if there is none.
pub fn bao() -> PathBuf {
    baoctl_machine::local::find_bao(None, baoctl_core::model::StorageKind::File).unwrap_or_else(
        |error| {
            eprintln!("no `bao` to compare with: {error}");
            std::process::exit(2)
        },
    )
}

/// Replaces a program as a package does: running servers keep theirs.
pub fn install(program: &Path, bao: &Path) {
    let script = format!("#!/bin/sh\nexec '{}' \"$@\"\n", bao.display());
    std::fs::write(program, script).expect("a script");
    std::fs::set_permissions(program, PermissionsExt::from_mode(0o755)).expect("a program");
}

/// Writes a `static` seal and its key into a directory, and returns the file with the stanza.
pub fn write_seal(directory: &Path) -> String {
    let [key, seal] = ["key", "seal.hcl"].map(|it| directory.join(it).display().to_string());
    let options = format!("current_key_id = \"one\"\ncurrent_key = \"file://{key}\"");
    std::fs::write(&seal, format!("seal \"static\" {{\n{options}\n}}\n")).expect("a stanza");
    std::fs::write(&key, [7; 32]).expect("a key");
    seal
}

/// Creates a temporary directory, in `BENCH_DIR` if that is set.
pub fn directory() -> TempDir {
    let parent = std::env::var_os("BENCH_DIR").map_or_else(std::env::temp_dir, PathBuf::from);
    tempfile::tempdir_in(parent).expect("a directory for the bench")
}

/// Returns the median; of an even number of figures the upper one.
pub fn median(figures: impl IntoIterator<Item = f64>) -> f64 {
    let mut figures: Vec<f64> = figures.into_iter().collect();
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}

/// The target of a figure.
pub struct Target {
    text: String,
    met: bool,
}

impl Target {
    pub fn below(figure: f64, limit: f64, unit: &str) -> Self {
        Self {
            text: format!("< {limit} {unit}"),
            met: figure < limit,
        }
    }

    pub fn at_least(figure: f64, limit: f64, unit: &str) -> Self {
        Self {
            text: format!(">= {limit} {unit}"),
            met: figure >= limit,
        }
    }
}

/// A table with two figures, their ratio and the target in each row.
pub struct Table(Vec<[String; 6]>);

impl Table {
    pub fn new(title: &str, ours: &str, other: &str) -> Self {
        Self(vec![
            [title, ours, other, "ratio", "target", ""].map(str::to_owned),
        ])
    }

    pub fn row(&mut self, what: &str, ours: f64, other: f64, target: Option<Target>) {
        let (target, verdict) = target.map_or_else(Default::default, |target| {
            let verdict = if target.met { "ok" } else { "MISSED" };
            (target.text, verdict.to_owned())
        });
        self.0.push([
            what.to_owned(),
            figure(ours),
            figure(other),
            format!("{} x", figure(ours / other)),
            target,
            verdict,
        ]);
    }

    pub fn print(&self) {
        let width = |column: usize| {
            let cells = self.0.iter().map(|row| row[column].chars().count());
            cells.max().unwrap_or_default()
        };
        let widths: Vec<usize> = (0..6).map(width).collect();
        println!();
        for row in &self.0 {
            let cells: Vec<_> = row
                .iter()
                .zip(&widths)
                .enumerate()
                .map(|(column, (cell, width))| match column {
                    0 => format!("{cell:<width$}"),
                    _ => format!("{cell:>width$}"),
                })
                .collect();
            println!("{}", cells.join("  ").trim_end());
        }
    }
}

/// Formats a figure with its significant digits.
fn figure(value: f64) -> String {
    match value.abs() {
        ..10.0 => format!("{value:.2}"),
        ..1000.0 => format!("{value:.1}"),
        _ => grouped(value),
    }
}

/// Formats a whole number with its digits in groups of three.
pub fn grouped(value: f64) -> String {
    let digits = format!("{value:.0}");
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

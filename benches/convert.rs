//! Measures speed and peak memory of `baoctl snapshot convert` beside `bao operator migrate`.
//!
//! It also measures the comparison of the migrated store with its source, which is a part of the
//! outage. `cargo bench --bench convert -- exact` measures only that.
//!
//! `BIG=1` adds a data directory of 1,000,000 entries; `BENCH_DIR` sets the directory of all files.
//! Both programs read the data from the page cache, which a first conversion, not shown, has
//! warmed.
#![allow(clippy::cast_precision_loss, clippy::print_stdout)]
#![allow(clippy::expect_used, missing_docs)]

mod common;

use std::fs::{self, File};
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::time::Instant;

use baoctl_core::model::SilentMeter;
use baoctl_storage::changes::{Changes, MountPaths};
use baoctl_storage::data_dir::{self, encode};
use baoctl_storage::raft_store::list_store;
use baoctl_storage::{DataSource, DigestReader, ReadOptions, SourceState, diff_entries};
use common::usage::{Used, best, measure_if_asked, run, run_migrate};
use common::{Table, Target, grouped};

const VALUE_BYTES: usize = 600;
/// Entries per directory: KV v2 has about as many below each of its 4,096 prefixes.
const PER_DIRECTORY: usize = 250;

fn main() {
    measure_if_asked();
    let bao = common::bao();
    let directory = common::directory();
    measure_comparison(&bao, common::directory().path());
    if std::env::args_os().any(|it| it == "exact") {
        return;
    }
    compare(&bao, directory.path(), 20_000, 3);
    compare(&bao, directory.path(), 100_000, 3);
    if std::env::var_os("BIG").is_some() {
        compare(&bao, directory.path(), 1_000_000, 1);
    }
}

fn compare(bao: &Path, directory: &Path, entries: usize, runs: usize) {
    let data = directory.join("data");
    write_data(&data, entries);
    ours(&data, directory);
    let own = best((0..runs).map(|_| ours(&data, directory)));
    let theirs = best((0..runs).map(|_| run_migrate(bao, &data, directory)));
    fs::remove_dir_all(&data).expect("the data directory is removed");

    let (speed, their_speed) = (
        entries as f64 / own.seconds,
        entries as f64 / theirs.seconds,
    );
    let (fast, small) = match entries {
        100_000 => (
            Some(Target::at_least(speed / their_speed, 40.0, "x")),
            Some(Target::below(own.peak_mib, 64.0, "MiB")),
        ),
        1_000_000 => (None, Some(Target::below(own.peak_mib, 256.0, "MiB"))),
        _ => (None, None),
    };
    let mut table = Table::new(
        &format!(
            "{} entries of {VALUE_BYTES} B, best of {runs}",
            grouped(entries as f64)
        ),
        "baoctl",
        "bao operator migrate",
    );
    table.row("entries per second", speed, their_speed, fast);
    table.row("peak memory, MiB", own.peak_mib, theirs.peak_mib, small);
    table.print();
}

/// Measures what a host does for the comparison before the first unseal.
fn measure_comparison(bao: &Path, directory: &Path) {
    const ENTRIES: usize = 100_000;
    let [data, values] = ["data", "values"].map(|name| directory.join(name));
    write_data(&data, ENTRIES);
    ours(&data, directory);
    let options = ReadOptions::new(SourceState::Sealed);
    let listed = data_dir::entries(DataSource::Directory(&data), &options, &SilentMeter);
    listed
        .and_then(|(list, _)| list.save(&values))
        .expect("the digests of the source");
    let open = || DigestReader::new(BufReader::new(File::open(&values).expect("the digests")));
    let migration = run_migrate(bao, &data, directory);
    let seconds = common::median((0..5).map(|_| {
        let begin = Instant::now();
        // The manifest is a list of the same size.
        diff_entries(&mut open(), &mut open()).expect("the manifest");
        let store = list_store(&directory.join("raft/vault.db")).expect("the store");
        let found = Changes::find(
            &mut open(),
            &mut store.digests(),
            &MountPaths::new(),
            &|_| true,
        );
        let found = found.expect("the comparison");
        assert!(
            found.by_mount.is_empty() && found.identical > ENTRIES as u64,
            "{found}"
        );
        begin.elapsed().as_secs_f64()
    }));
    let mut table = Table::new(
        "100,000 entries, median of 5",
        "comparison",
        "bao operator migrate",
    );
    table.row(
        "seconds",
        seconds,
        migration.seconds,
        Some(Target::below(seconds, 1.0, "s")),
    );
    table.print();
}

/// Writes values that do not compress, under keys as long as those of KV v2.
fn write_data(root: &Path, entries: usize) {
    // Without it, the directory is refused as no data of a server.
    fs::create_dir_all(root.join("core")).expect("a directory of the data");
    fs::write(root.join("core/_keyring"), encode(b"keyring")).expect("a file of the data");
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut directory = PathBuf::new();
    for number in 0..entries {
        if number.is_multiple_of(PER_DIRECTORY) {
            let bucket = number / PER_DIRECTORY;
            directory = root.join(format!(
                "logical/5b1f9d0c-5f0e-4c8e-9c55-8c4c3f4f6a10/2d0a7c1e-93b4-4d53-8f0c-6a3b1d2e4f50/versions/{bucket:04x}"
            ));
            fs::create_dir_all(&directory).expect("a directory of the data");
        }
        let value: Vec<u8> = (0..VALUE_BYTES / 8)
            .flat_map(|_| {
                state ^= state << 13;
                state ^= state >> 7;
                state ^= state << 17;
                state.to_le_bytes()
            })
            .collect();
        let name = format!("_{:064x}", u128::from(state) << 32 | number as u128);
        fs::write(directory.join(name), encode(&value)).expect("a file of the data");
    }
}

fn ours(data: &Path, directory: &Path) -> Used {
    let out = directory.join("bench.snap");
    let _ = fs::remove_file(&out);
    let arguments = [
        "snapshot".as_ref(),
        "convert".as_ref(),
        data.as_os_str(),
        "--out".as_ref(),
        out.as_os_str(),
    ];
    run(common::baoctl().as_os_str(), &arguments, directory)
}
